bad:
- Inventory: {server: "https://192.0.2.1:6443"}
- Inventory: {server: "https://api.example.org", addresses: [192.0.2.4]}
- Node/w1: {facts: {kubeletServer: "https://192.0.2.2:6443"}}
- ConfigMap/kube-proxy: {data: {kubeconfig.conf: "    server: https://s1:6443"}}
good:
- Inventory: {server: "https://api.example.org", addresses: [192.0.2.1, 192.0.2.2]}
- Node/w1: {facts: {kubeletServer: "https://127.0.0.1:6443"}}
