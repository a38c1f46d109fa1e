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
    security_opt: ["apparmor=unconfined", "label=disable"]
    volumes:
      # This is no named volume, so that `docker compose down --volumes` cannot delete the files.
      - ${CAIRN_DATA:-/srv/cairn}:/var/lib/cairn
      - ${CAIRN_MOUNTS:-/mnt/cairn}:/mnt/cairn:rshared
      - /sys/devices/virtual/bdi:/sys/devices/virtual/bdi
    stop_grace_period: 4m
    restart: unless-stopped

  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.13.5}
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      # Cockpit has this port too.
      - --web.listen-address=127.0.0.1:${PROMETHEUS_PORT:-9090}
    network_mode: host
    volumes:
      # Under SELinux, z gives the files a label that containers may read.
      - ../prometheus:/etc/prometheus:ro,z
      - prometheus:/prometheus
    restart: unless-stopped

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.4.15}
    environment:
      PROMETHEUS_PORT: ${PROMETHEUS_PORT:-9090}
      GF_SERVER_HTTP_ADDR: 127.0.0.1
      # Every user of the host may look, as on the node's own page. There is no administrator with a default password.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/cairn/cairn.json
    network_mode: host
    volumes:
      - ../grafana:/etc/grafana/cairn:ro,z
      - ./grafana-dashboards.yaml:/etc/grafana/provisioning/dashboards/cairn.yaml:ro,z
      - ./grafana-datasource.yaml:/etc/grafana/provisioning/datasources/cairn.yaml:ro,z
    restart: unless-stopped

volumes:
  prometheus:
