bad:
- Inventory: {server: "https://nginx.example.org", addresses: [192.0.2.100]}
- ConfigMap/kubeadm-config: {data: {ClusterConfiguration: "controlPlaneEndpoint: 192.0.2.100:6443"}}
good:
- Inventory: {server: "https://192.0.2.100", addresses: [192.0.2.100]}
  Pod/vip: {runsOn: [s1, s2], spec: {hostNetwork: true, containers: [{name: c, image: kube-vip, env: [{name: address, value: 192.0.2.100}]}]}}
