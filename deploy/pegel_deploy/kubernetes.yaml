# Apply this folder with `kubectl apply --kustomize .`; kustomization.yaml adds settings and secrets.
apiVersion: v1
kind: Service
metadata:
  name: pegel-nodes
  labels: {app: pegel, monitoring: pegel}
spec:
  # A DNS name for each pod. Nodes have to find each other before they can be ready. The name of
  # this Service has the addresses of all pods, so it also works while no pod is ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: pegel}
  ports:
    - {name: clients, port: 9092}
    - {name: controllers, port: 9093}
    - {name: pages, port: 9644}
---
apiVersion: v1
kind: Service
metadata:
  name: pegel
  labels: {app: pegel}
spec:
  # Only pods that are ready: the pod of a dead Kubernetes node stays until somebody deletes it.
  selector: {app: pegel}
  ports:
    - {name: clients, port: 9092}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pegel
  labels: {app: pegel}
spec:
  maxUnavailable: 1
  # Otherwise, two pods that are not ready would keep each other from being moved.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: pegel}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pegel
  labels: {app: pegel}
spec:
  serviceName: pegel-nodes
  replicas: $nodes
  ordinals: {start: 1}
  # All at once at the start, as one node alone has no majority. Updates still go one by one.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: pegel}
  template:
    metadata:
      labels: {app: pegel}
    spec:
      # What preStop waits at most, and a minute to hand leadership over and to close the logs.
      terminationGracePeriodSeconds: 150
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: pegel}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: pegel}
      containers:
        - name: pegel
          image: $image
          command:
            - sh
            - -c
            - |
              # Pods that were added later only have a broker.
              [ "$$KAFKA_NODE_ID" -le $voters ] || export KAFKA_PROCESS_ROLES=broker
              exec pegel deploy container
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: KAFKA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            # Empty before Kubernetes 1.35, which was the first to give pods this label.
            - name: KAFKA_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: KAFKA_ADVERTISED_LISTENERS
              value: SASL_SSL://$$(POD_NAME).pegel-nodes.$namespace.svc:9092
            # For preStop and `kubectl exec pegel-1 -- pegel ...`, also while no pod is ready.
            - {name: PEGEL_BOOTSTRAP, value: "pegel-nodes.$namespace.svc:9092,localhost:9092"}
            - {name: PEGEL_USER, value: admin}
            - {name: PEGEL_PASSWORD_FILE, value: /etc/kafka/secrets/admin.password}
            - {name: PEGEL_TLS_CA, value: /etc/kafka/secrets/authority.pem}
          ports:
            - {name: clients, containerPort: 9092}
            - {name: controllers, containerPort: 9093}
            - {name: pages, containerPort: 9644}
          # The node goes on serving for up to 90 seconds while the cluster cannot spare it.
          lifecycle:
            preStop:
              exec: {command: [pegel, deploy, before-stop, "90"]}
          # After a crash, a node checks the ends of its logs first. It gets an hour for that.
          startupProbe:
            httpGet: {path: /healthz, port: pages, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /healthz, port: pages, scheme: HTTPS}
            timeoutSeconds: 10
            failureThreshold: 3
          # Ready means that this pod has caught up: updates and evictions wait for that.
          readinessProbe:
            httpGet: {path: "/readyz?replicas=in-sync", port: pages, scheme: HTTPS}
            # The next pod must not stop while DNS caches have this pod's old address. Evictions
            # would ignore minReadySeconds, and in older versions so would a Parallel StatefulSet.
            initialDelaySeconds: $name_delay
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: settings, mountPath: /mnt/shared/config, readOnly: true}
            - {name: secrets, mountPath: /etc/kafka/secrets, readOnly: true}
            - {name: temporary, mountPath: /tmp}
      volumes:
        - name: settings
          configMap: {name: pegel}
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: pegel-node}
              - secret: {name: pegel-authority}
              - secret: {name: pegel-admin}
        - name: temporary
          emptyDir: {sizeLimit: 256Mi}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        $storage_class
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: $storage}
