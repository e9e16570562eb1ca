# The cluster file that eng/record-release gives to a release. It uses every field.
apiVersion: trireme.dev/v1alpha2
kind: Cluster
name: shop
release: releases/current
publicKey: release.pub
sshConfig: ssh-config
settings:
  virtualIP: 192.0.2.10
  maxPods: 60
  snapshotTarget: null
  auditPolicy: {file: policy.yaml}
  notifyWebhook: {from: cluster}
trust:
  keys: [{file: release.pub}]
loadBalancer:
  addresses: 192.0.2.200-192.0.2.249
dns:
  custom: {corp.server: "corp.example.org {\n  forward . 192.0.2.53\n}\n"}
  coredns: {NodeHosts: "192.0.2.11 server-1\n"}
failover: {fastFailover: false, rebalancing: false, connectionDraining: false, surgeDrains: false}
storage: {enabled: true, allowLowMemory: true}
applications:
  - {name: store, namespace: kept, chart: store, repo: "https://charts.example.org", version: 1.2.3, values: [values.yaml]}
  - {manifests: objects.yaml, namespace: kept}
hosts:
  - {name: server-1, role: server, zone: a, ssh: root@192.0.2.11, package: deb, state: present, disks: [{size: 100Gi}]}
  - {name: server-2, role: server, zone: b, ssh: "admin@192.0.2.12:2222", package: rpm, disks: [{size: 50Gi, file: /srv/osd}]}
  - {name: witness, role: witness, zone: c, ssh: office-pi, package: tarball, dataDir: /srv/trireme}
  - {name: worker-1, role: worker, ssh: 192.0.2.21, settings: {advertiseAddress: 192.0.2.21, maxPods: 200}, disks: [{device: /dev/disk/by-id/example}]}
  - {name: worker-2, role: worker, ssh: 192.0.2.22, state: absent}
  - {name: worker-3, role: worker, ssh: 192.0.2.23, state: lost}
