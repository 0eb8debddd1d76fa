# Grafana is at http://localhost:3000 (no login), Prometheus at :9090, Alertmanager at :9393.
# For Docker Engine on Linux; `pegel monitor --compose` writes this file for either kind.
services:
  prometheus:
    image: prom/prometheus:v2.55.1
    network_mode: host
    volumes:
      - ./prometheus:/etc/prometheus:ro,z
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --web.listen-address=127.0.0.1:9090
  alertmanager:
    image: prom/alertmanager:v0.27.0
    network_mode: host
    volumes:
      - ./prometheus/alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro,z
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --web.listen-address=127.0.0.1:9393
      - --cluster.listen-address=
  grafana:
    image: grafana/grafana:11.3.0
    network_mode: host
    environment:
      GF_SERVER_HTTP_ADDR: "127.0.0.1"
      GF_SERVER_HTTP_PORT: "3000"
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: "Viewer"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: "/etc/pegel/dashboards/pegel-cluster.json"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_PLUGINS_PREINSTALL_AUTO_UPDATE: "false"
      PEGEL_PROMETHEUS_URL: "http://localhost:9090"
      PEGEL_DASHBOARDS: "/etc/pegel/dashboards"
    volumes:
      - ./provisioning:/etc/grafana/provisioning:ro,z
      - ./dashboards:/etc/pegel/dashboards:ro,z
