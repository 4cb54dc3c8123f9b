# Prometheus alerting rules for a Shoal cluster. See docs/how-to/monitoring.md.
#
# The metrics of an object move to another node when nodes fail or join. The rules drop the label `instance`, so that an
# alert continues when that happens.
groups:
  - name: shoal-nodes
    rules:
      - alert: NodeDown
        expr: max by (node) (kube_node_status_condition{condition="Ready", status="true"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Node {{ $labels.node }} is down."}
      - alert: NodeProblem
        expr: max by (node, condition) (kube_node_status_condition{condition!~"Ready|RouteOverlap", status="true"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.node }} reports {{ $labels.condition }}."}
      - alert: FailoverPaused
        expr: max(shoal_failover_paused) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "A node reaches fewer than half of the nodes."}
      - alert: LimitAlmostReached
        expr: max by (limit) (shoal_limit_used / (shoal_limit_max > 0)) > 0.8
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "More than 80% of the limit {{ $labels.limit }} is used."}
  - name: shoal-workloads
    rules:
      - alert: DeploymentLacksPods
        expr: max by (namespace, deployment) (kube_deployment_spec_replicas - kube_deployment_status_replicas_available) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Deployment {{ $labels.namespace }}/{{ $labels.deployment }} lacks available pods."}
      - alert: RolloutStuck
        expr: max by (namespace, deployment) (kube_deployment_status_condition{condition="Progressing", status="false"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The rollout of {{ $labels.namespace }}/{{ $labels.deployment }} has exceeded its deadline."}
      - alert: StatefulSetLacksPods
        expr: max by (namespace, statefulset) (kube_statefulset_replicas - kube_statefulset_status_replicas_ready) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} lacks Ready pods."}
      - alert: DaemonSetLacksPods
        expr: max by (namespace, daemonset) (kube_daemonset_status_number_unavailable) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} lacks available pods."}
      - alert: JobFailed
        expr: max by (namespace, job_name) (kube_job_failed{condition="true"}) == 1
        labels: {severity: warning}
        annotations: {summary: "Job {{ $labels.namespace }}/{{ $labels.job_name }} has failed."}
      - alert: ContainerRestarting
        expr: max by (namespace, pod, container) (increase(kube_pod_container_status_restarts_total[30m])) > 3
        labels: {severity: warning}
        annotations: {summary: "Container {{ $labels.container }} of {{ $labels.namespace }}/{{ $labels.pod }} keeps restarting."}
      - alert: PodPending
        expr: max by (namespace, pod) (kube_pod_status_phase{phase="Pending"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Pod {{ $labels.namespace }}/{{ $labels.pod }} does not start. See `shoal why`."}
  - name: shoal-data
    rules:
      - alert: VolumeReplicaOld
        expr: >-
          max by (namespace, persistentvolumeclaim) (shoal_volume_replica_age_seconds)
          > 2 * max by (namespace, persistentvolumeclaim) (shoal_volume_replication_interval_seconds)
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "A replica of {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} is too old."}
      - alert: VolumeFailedOver
        expr: >-
          max by (namespace, persistentvolumeclaim)
          (shoal_volume_failover_lost_seconds and time() - shoal_volume_failover_timestamp_seconds < 3600)
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} failed over, and lost up to {{ $value }} s of writes."}
      - alert: BackupOld # For daily backups.
        expr: max by (namespace, persistentvolumeclaim) (shoal_backup_age_seconds) > 2 * 86400
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "An off-site backup is missing or more than two days old."}
      - alert: BackupDamaged
        expr: max by (namespace, persistentvolumeclaim) (shoal_backup_damaged) > 0
        labels: {severity: critical}
        annotations: {summary: "An off-site backup is damaged."}
      - alert: BackupUnchecked
        expr: max by (namespace, persistentvolumeclaim) (shoal_backup_check_age_seconds) > 2 * 86400
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "An off-site backup has not been read back for two days."}
      - alert: CertificateExpiring # For certificates that are valid for 90 days.
        expr: min by (ingress, secret) (shoal_ingress_certificate_expiration_timestamp_seconds) - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "The certificate of Ingress {{ $labels.ingress }} expires within 14 days."}
