# For a Prometheus outside the cluster. It needs no Kubernetes discovery, which Debian's build lacks.
# Put ca.crt and a token of the service account of rbac.yaml beside this file, and enter your servers' addresses.
global:
  scrape_interval: 30s
  evaluation_interval: 30s

rule_files:
  - trireme-rules.yml

scrape_configs:
  - job_name: trireme
    scheme: https
    honor_labels: true
    <<: &credentials
      authorization:
        type: Bearer # Prometheus 2.42 has no default for this in service discovery
        credentials_file: token
      tls_config:
        ca_file: ca.crt
    # Each server lists all targets, and Prometheus removes the duplicates.
    http_sd_configs:
      - url: https://192.0.2.1:7446/metrics/targets
        <<: *credentials
      - url: https://192.0.2.2:7446/metrics/targets
        <<: *credentials
