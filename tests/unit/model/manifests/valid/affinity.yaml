# Rules about nodes and other pods; an empty selector selects every pod, a missing one none.
apiVersion: apps/v1
kind: Deployment
metadata: {name: rules}
spec:
  selector: {matchLabels: {app: a}}
  template:
    metadata: {labels: {app: a, tenant: x}}
    spec:
      containers: [{name: a, image: a:1}]
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 1, preference: {matchExpressions: [{key: disk, operator: In, values: [ssd]}]}}
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: topology.kubernetes.io/zone, labelSelector: {}, namespaceSelector: {}, matchLabelKeys: [tenant]}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: a}}, namespaces: [x, default]}
          preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 100, podAffinityTerm: {topologyKey: zone, labelSelector: {matchExpressions: [{key: app, operator: Exists}]}, mismatchLabelKeys: [tenant]}}
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: a}}, minDomains: 2, nodeTaintsPolicy: Honor, matchLabelKeys: [pod-template-hash]}
      - {maxSkew: 2, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, nodeAffinityPolicy: Ignore}
