bad:
- Inventory: {version: v1.36.0+trireme}
  PersistentVolume/data: {spec: {claimRef: {namespace: default, name: data}}}
good:
- Inventory: {version: v1.36.0+trireme}
  PersistentVolume/data: {spec: {claimRef: {namespace: default, name: data}}}
  PersistentVolumeClaim/data: {metadata: {annotations: {trireme.dev/backup-interval: "0"}}}
