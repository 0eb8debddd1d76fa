---
apiVersion: v1
kind: Service
metadata:
  name: pegel-registry
  labels: {app: pegel-registry, monitoring: pegel}
spec:
  selector: {app: pegel-registry}
  ports:
    # By this name, the ServiceMonitor of the nodes finds its metrics too.
    - {name: pages, port: 8081}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pegel-registry
  labels: {app: pegel-registry}
spec:
  maxUnavailable: 1
  # Otherwise, two pods that are not ready would keep each other from being moved.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: pegel-registry}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: pegel-registry
  labels: {app: pegel-registry}
spec:
  replicas: 2
  selector:
    matchLabels: {app: pegel-registry}
  template:
    metadata:
      labels: {app: pegel-registry}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: pegel-registry}
      containers:
        - name: registry
          image: $image
          command:
            - pegel
            - registry
            - --listen=0.0.0.0:8081
            - --wait=3600
            - --web-certificate=/etc/kafka/secrets/node.pem
            - --web-tokens=/etc/kafka/secrets/tokens
          env:
            - {name: PEGEL_BOOTSTRAP, value: "pegel-nodes.$namespace.svc:9092"}
            - {name: PEGEL_USER, value: admin}
            - {name: PEGEL_PASSWORD_FILE, value: /etc/kafka/secrets/admin.password}
            - {name: PEGEL_TLS_CA, value: /etc/kafka/secrets/authority.pem}
          ports:
            - {name: pages, containerPort: 8081}
          # It listens once it has read its topic. Not /healthz: while the brokers are away, every
          # copy would be taken out of service, although each can serve the schemas that it knows.
          readinessProbe:
            httpGet: {path: /, port: pages, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secrets, mountPath: /etc/kafka/secrets, readOnly: true}
            - {name: temporary, mountPath: /tmp}
      volumes:
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: pegel-node}
              - secret: {name: pegel-authority}
              - secret: {name: pegel-admin}
        - name: temporary
          emptyDir: {sizeLimit: 256Mi}
