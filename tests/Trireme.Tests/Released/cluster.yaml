# The cluster file that eng/record-release gives to a release. It uses every field.
apiVersion: trireme.dev/v1alpha1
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
hosts:
  - {name: server-1, role: server, zone: a, ssh: root@192.0.2.11, package: deb, state: present}
  - {name: server-2, role: server, zone: b, ssh: "admin@192.0.2.12:2222", package: rpm}
  - {name: witness, role: witness, zone: c, ssh: office-pi, package: tarball, dataDir: /srv/trireme}
  - {name: worker-1, role: worker, ssh: 192.0.2.21, settings: {advertiseAddress: 192.0.2.21, maxPods: 200}}
  - {name: worker-2, role: worker, ssh: 192.0.2.22, state: absent}
  - {name: worker-3, role: worker, ssh: 192.0.2.23, state: lost}
