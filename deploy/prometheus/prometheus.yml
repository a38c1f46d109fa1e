# A Prometheus that watches Cairn's nodes. Give each node a fixed port (http.port, see docs/operations/monitoring.md) and an address
# that this machine reaches, and list the nodes below.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - cairn.rules.yml

# Alerts reach a person only through an Alertmanager.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["127.0.0.1:9093"]

scrape_configs:
  - job_name: cairn
    static_configs:
      - targets: ["127.0.0.1:9477"]
