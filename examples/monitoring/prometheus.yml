# For a Prometheus in the cluster, with the service account of rbac.yaml.
global:
  scrape_interval: 30s
  evaluation_interval: 30s

rule_files:
  - trireme-rules.yml

scrape_configs:
  - job_name: supervisor
    metrics_path: /metrics/supervisor
    <<: &nodes
      scheme: https
      authorization:
        credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token
      tls_config:
        ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
      kubernetes_sd_configs:
        - role: node
    relabel_configs:
      - &name
        source_labels: [__meta_kubernetes_node_name]
        target_label: node
      - &supervisor_port
        source_labels: [__address__]
        regex: (.+):\d+
        replacement: $1:7446
        target_label: __address__

  - job_name: apiserver
    <<: *nodes
    relabel_configs:
      - *name
      - &servers_only
        source_labels: [__meta_kubernetes_node_labelpresent_node_role_kubernetes_io_control_plane]
        regex: "true"
        action: keep
      - source_labels: [__address__]
        regex: (.+):\d+
        replacement: $1:6443
        target_label: __address__

  - job_name: kubelet
    metrics_path: /metrics
    <<: *nodes
    relabel_configs: [*name]

  - job_name: cadvisor
    metrics_path: /metrics/cadvisor
    <<: *nodes
    relabel_configs: [*name]

  - job_name: kube-proxy
    metrics_path: /metrics/proxy
    <<: *nodes
    relabel_configs: [*name, *supervisor_port]

  - job_name: containerd
    metrics_path: /metrics/containerd
    <<: *nodes
    relabel_configs: [*name, *supervisor_port]

  - job_name: storage-agent
    metrics_path: /metrics/storage-agent
    <<: *nodes
    relabel_configs: [*name, *supervisor_port]

  - job_name: etcd
    metrics_path: /metrics/etcd
    <<: *nodes
    relabel_configs: [*name, *supervisor_port, *servers_only]

  - job_name: kube-scheduler
    metrics_path: /metrics/scheduler
    <<: *nodes
    relabel_configs: [*name, *supervisor_port, *servers_only]

  - job_name: kube-controller-manager
    metrics_path: /metrics/controller-manager
    <<: *nodes
    relabel_configs: [*name, *supervisor_port, *servers_only]

  - job_name: ingress
    metrics_path: /metrics/ingress
    <<: *nodes
    relabel_configs: [*name, *supervisor_port, *servers_only]

  # A witness is not a node. Each server relays its metrics, with their own job and node labels.
  - job_name: witnesses
    metrics_path: /metrics/witnesses
    honor_labels: true
    <<: *nodes
    relabel_configs: [*name, *supervisor_port, *servers_only]

  - job_name: coredns
    metrics_path: /metrics/dns
    <<: *nodes
    relabel_configs: [*name, *supervisor_port]
