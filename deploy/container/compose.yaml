# A node with Prometheus and Grafana: see docs/getting-started/container.md. All three listen only on the host's loopback address.
name: cairn

services:
  cairn:
    image: cairn
    pull_policy: never
    build:
      context: ../..
      args:
        BASE: ${CAIRN_BASE:-debian:13-slim}
    container_name: cairn
    command: [up, -o, "http=127.0.0.1:9477", /mnt/cairn/archive]
    network_mode: host
    pid: host
    devices: ["/dev/fuse:/dev/fuse"]
    cap_add: [SYS_ADMIN, SYS_PTRACE, DAC_READ_SEARCH]
    security_opt: ["apparmor=unconfined"]
    volumes:
      # This is no named volume, so that `docker compose down --volumes` cannot delete the files.
      - ${CAIRN_DATA:-/srv/cairn}:/var/lib/cairn
      - ${CAIRN_MOUNTS:-/mnt/cairn}:/mnt/cairn:rshared
      - /sys/devices/virtual/bdi:/sys/devices/virtual/bdi
    stop_grace_period: 4m
    restart: unless-stopped

  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --web.listen-address=127.0.0.1:9090
    network_mode: host
    volumes:
      - ../prometheus:/etc/prometheus:ro
      - prometheus:/prometheus
    restart: unless-stopped

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    environment:
      GF_SERVER_HTTP_ADDR: 127.0.0.1
      # Every user of the host may look, as on the node's own page. There is no administrator with a default password.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/cairn/cairn.json
    network_mode: host
    volumes:
      - ../grafana:/etc/grafana/cairn:ro
      - ./grafana-dashboards.yaml:/etc/grafana/provisioning/dashboards/cairn.yaml:ro
      - ./grafana-datasource.yaml:/etc/grafana/provisioning/datasources/cairn.yaml:ro
    restart: unless-stopped

volumes:
  prometheus:
