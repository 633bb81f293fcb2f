# Scrapes a cluster that 'twothirds testnet' has written; see docs/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job for each cluster. The targets are the admin addresses in node.toml.
  - job_name: twothirds
    static_configs:
      - targets: [127.0.0.1:7700, 127.0.0.1:7701, 127.0.0.1:7702, 127.0.0.1:7703]
    # With admin_tls_cert and admin_client_ca:
    # scheme: https
    # tls_config: {ca_file: ca.pem, cert_file: prometheus.pem, key_file: prometheus-key.pem}

  # With admin = "127.0.0.1:7381" in gateway.toml:
  # - job_name: twothirds-gateway
  #   static_configs:
  #     - targets: [127.0.0.1:7381]

  # An HTTP gateway serves its metrics at its only address:
  # - job_name: twothirds-http
  #   static_configs:
  #     - targets: [127.0.0.1:7380]
  #   authorization: {credentials_file: token} # with --tokens
