# Alerting rules for the jobs of prometheus.yml.
groups:
  # Servers evaluate these themselves, with their delays. Drop this group if you also set notifyAlertmanager.
  - name: trireme-cluster
    rules:
      - alert: TriremeQuorumLost
        expr: max(trireme_alert_firing{alert="TriremeQuorumLost"}) == 1
        labels: {severity: critical}
        annotations:
          description: "A server cannot reach an etcd quorum. Run 'trireme status'."
      - alert: TriremeNoFaultTolerance
        expr: max(trireme_alert_firing{alert="TriremeNoFaultTolerance"}) == 1
        labels: {severity: critical}
        annotations:
          description: "The cluster can lose no more servers. Run 'trireme status'."
      - alert: TriremeSnapshotFailed
        expr: max(trireme_alert_firing{alert="TriremeSnapshotFailed"}) == 1
        labels: {severity: warning}
        annotations:
          description: "The scheduled etcd snapshot failed. Run 'trireme notifications status'."
      - alert: TriremeSnapshotOverdue
        expr: max(trireme_alert_firing{alert="TriremeSnapshotOverdue"}) == 1
        labels: {severity: warning}
        annotations:
          description: "An etcd snapshot is overdue. Run 'trireme snapshot save'."
      - alert: TriremeCertificateExpiring
        expr: max(trireme_alert_firing{alert="TriremeCertificateExpiring"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A certificate expires within 30 days. Run 'trireme certs check'."
      - alert: TriremeCAExpiring
        expr: max(trireme_alert_firing{alert="TriremeCAExpiring"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A CA expires within a year. Run 'trireme certs rotate-ca'."
      - alert: TriremeRebootStopped
        expr: max(trireme_alert_firing{alert="TriremeRebootStopped"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A rolling reboot has stopped. Run 'trireme status'."
      - alert: TriremeSettingsRolloutStopped
        expr: max(trireme_alert_firing{alert="TriremeSettingsRolloutStopped"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A settings rollout has stopped. Run 'trireme config status'."
      - alert: TriremeNodeLost
        expr: max(trireme_alert_firing{alert="TriremeNodeLost"}) == 1
        labels: {severity: critical}
        annotations:
          description: "A node has stopped reporting. Run 'trireme notifications status'."
      - alert: TriremeNodeUnhealthy
        expr: max(trireme_alert_firing{alert="TriremeNodeUnhealthy"}) == 1
        labels: {severity: critical}
        annotations:
          description: "A node is not ready, or cannot do one of its jobs. Run 'trireme notifications status'."
      - alert: TriremeNodeDegraded
        expr: max(trireme_alert_firing{alert="TriremeNodeDegraded"}) == 1
        labels: {severity: warning}
        annotations:
          description: "Nodes are slow, short of memory, disk or PIDs, or depend on something that fails. Run 'trireme notifications status'."
      - alert: TriremeWorkloadUnavailable
        expr: max(trireme_alert_firing{alert="TriremeWorkloadUnavailable"}) == 1
        labels: {severity: critical}
        annotations:
          description: "A Deployment, StatefulSet or DaemonSet has no ready replica. Run 'trireme notifications status'."
      - alert: TriremeRolloutStuck
        expr: max(trireme_alert_firing{alert="TriremeRolloutStuck"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A rollout waits for one pod, or its pods cannot be created. Run 'trireme notifications status'."
      - alert: TriremePodStuck
        expr: max(trireme_alert_firing{alert="TriremePodStuck"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A pod does not become ready, keeps crashing or outlives its grace period. Run 'trireme notifications status'."
      - alert: TriremeVolumeStuck
        expr: max(trireme_alert_firing{alert="TriremeVolumeStuck"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A claim is missing, lost or without a volume. Run 'trireme notifications status'."
      - alert: TriremeRouteFailing
        expr: max(trireme_alert_firing{alert="TriremeRouteFailing"}) == 1
        labels: {severity: critical}
        annotations:
          description: "The ingress reports that most requests of a route fail. Run 'trireme notifications status'."
      - alert: TriremeReplicaFailing
        expr: max(trireme_alert_firing{alert="TriremeReplicaFailing"}) == 1
        labels: {severity: warning}
        annotations:
          description: "The ingress reports that it keeps ejecting a replica. Run 'trireme notifications status'."
      - alert: TriremeStorageUnavailable
        expr: max(trireme_alert_firing{alert="TriremeStorageUnavailable"}) == 1
        labels: {severity: critical}
        annotations:
          description: "Replicated storage blocks writes, or its health is unknown. Run 'trireme notifications status'."
      - alert: TriremeStorageDegraded
        expr: max(trireme_alert_firing{alert="TriremeStorageDegraded"}) == 1
        labels: {severity: warning}
        annotations:
          description: "Replicated storage lacks a disk, monitor or copies, or Ceph reports a problem. Run 'trireme notifications status'."
      - alert: TriremeStorageFilling
        expr: max(trireme_alert_firing{alert="TriremeStorageFilling"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A disk of replicated storage is at least 70% full. Run 'trireme notifications status'."
      - alert: TriremeJobFailed
        expr: max(trireme_alert_firing{alert="TriremeJobFailed"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A Job, or the last run of a CronJob, has failed. Run 'trireme notifications status'."
      - alert: TriremeVolumeFilling
        expr: max(trireme_alert_firing{alert="TriremeVolumeFilling"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A claim has used at least 90% of its space or inodes. Run 'trireme notifications status'."
      - alert: TriremeVolumeBackupFailed
        expr: max(trireme_alert_firing{alert="TriremeVolumeBackupFailed"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A scheduled volume backup failed or is overdue. Run 'trireme notifications status'."
      - alert: TriremeCertificateFailing
        expr: max(trireme_alert_firing{alert="TriremeCertificateFailing"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A certificate cannot be ordered or renewed. Run 'trireme notifications status'."
      - alert: TriremeManyOutages
        expr: max(trireme_alert_firing{alert="TriremeManyOutages"}) == 1
        labels: {severity: critical}
        annotations:
          description: "More has failed than is reported separately. Run 'trireme notifications status'."
      - alert: TriremeUpgradeFailed
        expr: max(trireme_alert_firing{alert="TriremeUpgradeFailed"}) == 1
        labels: {severity: warning}
        annotations:
          description: "An upgrade has stopped. Run 'trireme notifications status'."
      - alert: TriremeMaintenanceStalled
        expr: max(trireme_alert_firing{alert="TriremeMaintenanceStalled"}) == 1
        labels: {severity: warning}
        annotations:
          description: "A rollout makes no progress. Run 'trireme rollout status'."
      - alert: TriremeVirtualIPStuck
        expr: max(trireme_alert_firing{alert="TriremeVirtualIPStuck"}) == 1
        labels: {severity: critical}
        annotations:
          description: "virtualIPProgram fails, so the virtual IP cannot fail over. Run 'trireme logs supervisor'."
      - alert: TriremeControllersStalled
        expr: max(trireme_alert_firing{alert="TriremeControllersStalled"}) == 1
        labels: {severity: critical}
        annotations:
          description: "A server cannot tell whether applications work. Run 'trireme notifications status'."

  - name: trireme-components
    rules:
      - alert: TriremeServersUnreachable
        expr: absent(trireme_alert_firing)
        for: 5m
        labels: {severity: critical}
        annotations:
          description: "No server can be scraped, so the other alerts cannot fire."
      - alert: TriremeMachineDown
        expr: max by (node) (up{job="supervisor"}) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          description: "The supervisor of {{ $labels.node }} cannot be scraped."
      - alert: TriremeTargetDown
        expr: |
          max by (job, node) (
            up{job=~"apiserver|etcd|kubelet|kube-(proxy|scheduler|controller-manager)|containerd|ingress|storage-agent|coredns"}
          ) == 0
          and on (node) up{job="supervisor"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          description: "{{ $labels.job }} on {{ $labels.node }} cannot be scraped."
      - alert: TriremeComponentDown
        expr: max by (node, component) (trireme_supervisor_component_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          description: "{{ $labels.component }} is not running on {{ $labels.node }}. Run 'trireme logs' there."
      - alert: TriremeComponentRestarting
        expr: max by (node, component) (increase(trireme_supervisor_restarts_total[15m])) > 4
        labels: {severity: warning}
        annotations:
          description: "{{ $labels.component }} keeps restarting on {{ $labels.node }}."
      - alert: TriremeSupervisorLoopFailing
        expr: max by (node) (trireme_supervisor_failing_loops) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          description: "A supervisor loop keeps failing on {{ $labels.node }}. Run 'trireme logs supervisor' there."
      - alert: TriremeNotificationsFailing
        expr: max(trireme_notification_failing_receivers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          description: "Notifications cannot be delivered. Run 'trireme notifications status'."
      - alert: TriremeAutomationPaused
        expr: max(trireme_automation_paused) == 1
        for: 4h
        labels: {severity: warning}
        annotations:
          description: "Automatic repairs are paused. Run 'trireme automation resume'."
      - alert: TriremeEtcdNearQuota
        expr: max by (node) (etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes) > 0.75
        for: 10m
        labels: {severity: warning}
        annotations:
          description: "The etcd database on {{ $labels.node }} is nearing its quota. Delete objects or raise etcdQuota."
      - alert: TriremeEtcdSlowDisk
        expr: histogram_quantile(0.99, sum by (node, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.25
        for: 15m
        labels: {severity: warning}
        annotations:
          description: "etcd waits over 250 ms for the disk of {{ $labels.node }}."
      - alert: TriremeAPIErrors
        expr: sum(rate(apiserver_request_total{code=~"5.."}[5m])) / sum(rate(apiserver_request_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          description: "Over 5% of API requests fail."

  # These metrics have samples only with replicated storage.
  - name: trireme-storage
    rules:
      - alert: TriremeStorageUnhealthy
        expr: max(trireme_storage_healthy) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          description: "Replicated storage is not healthy. Run 'trireme storage status'."
      - alert: TriremeStorageNoFaultTolerance
        expr: min(trireme_storage_copies_margin) <= 0 or min(trireme_storage_monitor_margin) <= 0
        for: 15m
        labels: {severity: critical}
        annotations:
          description: "Replicated storage can lose no more nodes. Run 'trireme storage status'."
      - alert: TriremeStorageNearlyFull
        expr: max(trireme_storage_fullest_disk_ratio) > 0.8
        for: 5m
        labels: {severity: critical}
        annotations:
          description: "A storage disk is {{ $value | humanizePercentage }} full. Writes block at 90%."
