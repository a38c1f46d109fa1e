apiVersion: 1
datasources:
  - name: Prometheus
    type: prometheus
    access: proxy
    # compose.yaml sets this variable.
    url: http://127.0.0.1:$PROMETHEUS_PORT
    isDefault: true
