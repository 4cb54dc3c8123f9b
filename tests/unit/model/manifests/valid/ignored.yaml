# What has no meaning here but does no harm: kept, with a warning each, or silent where it says what happens anyway.
apiVersion: v1
kind: Pod
metadata: {name: ignored}
spec:
  serviceAccountName: builder
  automountServiceAccountToken: false
  enableServiceLinks: false
  dnsPolicy: Default
  schedulerName: default-scheduler
  priorityClassName: high
  preemptionPolicy: PreemptLowerPriority
  hostPID: false
  shareProcessNamespace: false
  hostUsers: true
  os: {name: linux}
  imagePullSecrets: [{name: key}]
  affinity: {}
  securityContext: {}
  containers:
  - name: a
    image: a:1
    tty: false
    stdin: false
    resources: {}
    env: []
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: FallbackToLogsOnError
    securityContext: {procMount: Default, privileged: false}
    ports:
    - {containerPort: 80}
    - {containerPort: 80, name: again}
    volumeMounts: []
