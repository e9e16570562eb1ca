# The step 'full_node' of tests/system/kernel-volumes: 110 pods on a kernel with default limits and cgroup v2.
# shellcheck shell=bash

ready_pods() { k get deployment full -o 'jsonpath={.status.readyReplicas}'; }

# Each pod holds an inotify instance, as a program that reloads its configuration does. On overlayfs, tail would poll.
step_full_node() {
  local address count wait_interval=0.5
  # A DNS replica may have come before the guest was cordoned, and would take one of the places.
  kubectl -n kube-system delete pods --field-selector spec.nodeName=guest --wait=false > /dev/null
  create apps/v1 Deployment full "replicas: 0, selector: {matchLabels: {app: full}}, template: {metadata: {labels: {app: full}}, spec: {
    nodeSelector: {kubernetes.io/hostname: guest}, terminationGracePeriodSeconds: 1,
    tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}],
    containers: [{name: c, image: 'localhost/kernel-volumes:1', resources: {limits: {memory: 16Mi}},
      command: [/bin/sh, -c, 'hostname > /index.html; httpd -h /; touch /dev/shm/f; exec /bin/tail -f /dev/shm/f']}]}}"
  # Switching between processes is so slow on an emulated CPU that ten starts at once exceed the runtime's timeouts.
  for count in $(seq 110); do
    k scale deployment full "--replicas=$count" > /dev/null
    await outputs "$count" ready_pods
  done
  ok "110 pods are ready"
  # The pods have no probe, so the last one can be ready before it listens.
  for address in $(k get pods -l app=full -o 'jsonpath={.items[*].status.podIP}'); do
    await prints '^full-' lab exec server-1 -- curl -fsS --noproxy '*' --max-time 20 "http://$address/"
  done
  guest '[ $(grep -lx 16777216 $(find /sys/fs/cgroup -name memory.max) | wc -l) -ge 110 ]'
  # Without one, tail would poll.
  guest '[ $(for pid in $(pidof tail); do find /proc/$pid/fd -lname anon_inode:inotify; done | wc -l) = 110 ]'
  satisfies '[.items[].status.containerStatuses[].restartCount] | add == 0' k get pods -l app=full -o json
  lacks 'Problem=True|Pressure=True|Ready=[FU]' kubectl get node guest -o 'jsonpath={range .status.conditions[*]}{.type}={.status} {end}'
  ok "each serves and has its memory limit, none has restarted, and the node is well"
}
