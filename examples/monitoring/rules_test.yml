# Run with: promtool test rules rules_test.yml
rule_files: [rules.yml]
tests:
  - name: a node that is down is reported by another one
    interval: 1m
    input_series:
      - {series: 'kube_node_status_condition{instance="m2", node="m2", condition="Ready", status="true"}', values: 1 1 stale}
      - {series: 'kube_node_status_condition{instance="m1", node="m2", condition="Ready", status="true"}', values: _ _ 0x5}
    alert_rule_test:
      - {eval_time: 2m, alertname: NodeDown}
      - eval_time: 3m
        alertname: NodeDown
        exp_alerts: [{exp_labels: {node: m2, severity: critical}, exp_annotations: {summary: Node m2 is down.}}]
  - name: an alert continues when another node reports the Deployment
    interval: 1m
    input_series:
      - {series: 'kube_deployment_spec_replicas{instance="m1", namespace="shop", deployment="web"}', values: 3x9 stale}
      - {series: 'kube_deployment_status_replicas_available{instance="m1", namespace="shop", deployment="web"}', values: 2x9 stale}
      - {series: 'kube_deployment_spec_replicas{instance="m2", namespace="shop", deployment="web"}', values: _x10 3x10}
      - {series: 'kube_deployment_status_replicas_available{instance="m2", namespace="shop", deployment="web"}', values: _x10 2x10}
    alert_rule_test:
      - {eval_time: 14m, alertname: DeploymentLacksPods}
      - eval_time: 16m
        alertname: DeploymentLacksPods
        exp_alerts:
          - exp_labels: {namespace: shop, deployment: web, severity: warning}
            exp_annotations: {summary: Deployment shop/web lacks available pods.}
  - name: only a failed Job and a container that keeps restarting cause alerts
    interval: 1m
    input_series:
      - {series: 'kube_job_failed{namespace="shop", job_name="report", condition="true"}', values: 1x30}
      - {series: 'kube_job_failed{namespace="shop", job_name="report", condition="false"}', values: 0x30}
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="a", container="main"}', values: 0+1x30}
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="b", container="main"}', values: 7x15 8x15}
    alert_rule_test:
      - eval_time: 1m
        alertname: JobFailed
        exp_alerts:
          - exp_labels: {namespace: shop, job_name: report, severity: warning}
            exp_annotations: {summary: Job shop/report has failed.}
      - eval_time: 30m
        alertname: ContainerRestarting
        exp_alerts:
          - exp_labels: {namespace: shop, pod: a, container: main, severity: warning}
            exp_annotations: {summary: Container main of shop/a keeps restarting.}
  - name: a failover is reported for an hour
    interval: 1m
    input_series:
      - {series: 'shoal_volume_failover_timestamp_seconds{namespace="shop", persistentvolumeclaim="db"}', values: 0x70}
      - {series: 'shoal_volume_failover_lost_seconds{namespace="shop", persistentvolumeclaim="db"}', values: 40x70}
    alert_rule_test:
      - eval_time: 1m
        alertname: VolumeFailedOver
        exp_alerts:
          - exp_labels: {namespace: shop, persistentvolumeclaim: db, severity: warning}
            exp_annotations: {summary: "shop/db failed over, and lost up to 40 s of writes."}
      - {eval_time: 65m, alertname: VolumeFailedOver, exp_alerts: []}
  - name: a replica is compared with the interval of its own volume
    interval: 1m
    input_series:
      - {series: 'shoal_volume_replication_interval_seconds{namespace="shop", persistentvolumeclaim="db"}', values: 60x30}
      - {series: 'shoal_volume_replica_age_seconds{namespace="shop", persistentvolumeclaim="db", replica_node="m2"}', values: 0+60x30}
      - {series: 'shoal_volume_replication_interval_seconds{namespace="shop", persistentvolumeclaim="files"}', values: 3600x30}
      - {series: 'shoal_volume_replica_age_seconds{namespace="shop", persistentvolumeclaim="files", replica_node="m2"}', values: 0+60x30}
    alert_rule_test:
      - eval_time: 20m
        alertname: VolumeReplicaOld
        exp_alerts:
          - exp_labels: {namespace: shop, persistentvolumeclaim: db, severity: warning}
            exp_annotations: {summary: A replica of shop/db is too old.}
