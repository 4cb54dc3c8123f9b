# Rules about nodes and other pods that say nothing, or too much.
apiVersion: v1
kind: Pod
metadata: {name: affinity}
spec:
  containers: [{name: a, image: a:1}]
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        - matchExpressions:
          - {key: zone, operator: In}
          - {key: zone, operator: Exists, values: [a]}
          - {key: cores, operator: Gt, values: [many]}
          - {key: cores, operator: Gt, values: ["1", "2"]}
          - {key: zone, operator: Like, values: [a]}
        - matchFields: [{key: metadata.uid, operator: In, values: [m1]}]
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 0, preference: {}}]
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {}}, {topologyKey: a b, matchLabelKeys: [app]}]
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 101}]
  topologySpreadConstraints:
  - {maxSkew: 0, topologyKey: zone, whenUnsatisfiable: Never}
  - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, minDomains: 2}
