bad:
- PersistentVolume/data: {spec: {csi: null, nfs: {server: 192.0.2.4, path: /}}}
good:
- PersistentVolume/spare: {spec: {nfs: {server: 192.0.2.4, path: /}}}
