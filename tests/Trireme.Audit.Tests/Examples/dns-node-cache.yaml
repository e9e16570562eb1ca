bad:
- DaemonSet/node-local-dns: null
good:
- DaemonSet/node-local-dns: null
  Inventory: {version: v1.36.0+trireme}
