# Prometheus for a floe cluster of three nodes: put their addresses in. Where HTTP speaks TLS, give the nodes a listener
# without (floe start --metrics HOST:PORT --allow-from CIDR), or say `scheme: https` and `tls_config: {ca_file: ca.crt}`.
# If a node sets `listeners`, add "metrics" to that list, or --metrics opens nothing.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - floe.rules.yml

scrape_configs:
  - job_name: floe
    # With TLS or tokens, alerts fire without a token, but name no topic, subscriber, group or link. For the names, run
    # `floe token add prometheus --role read --publish '>' --out prometheus.token` and enable the next line.
    # authorization: {credentials_file: prometheus.token}
    static_configs:
      - targets: ["10.0.0.1:7480", "10.0.0.2:7480", "10.0.0.3:7480"]
