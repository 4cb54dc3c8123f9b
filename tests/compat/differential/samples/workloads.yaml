# The node selector keeps pods pending on Shoal, as they are on the reference, which has no nodes.
pods:
  object:
    spec: &pod
      nodeSelector: {absent: label}
      containers: [{name: main, image: "example.com/web:1"}]
  change: {spec: {activeDeadlineSeconds: 1000}}
  strategic: {spec: {containers: [{name: main, image: "example.com/web:2"}]}}
  status: {conditions: [{type: example.com/Gate, status: "True"}]}
  updates:
    hostname: {spec: {hostname: other}}
    node-selector: {spec: {nodeSelector: {other: label}}}
  mutate: [container, probes, security, scheduling, volumes, network, sizes, confinement, csi]
  variants:
    no-containers: {spec: {containers: []}}
    same-names: {spec: {containers: [{name: a, image: "a:1"}, {name: a, image: "a:1"}]}}
    latest: {spec: {containers: [{name: main, image: web}]}}
    limits-only: {spec: {containers: [{name: main, image: "a:1", resources: {limits: {cpu: "0.5", memory: 1024Mi}}}]}}
    requests-above-limits:
      spec: {containers: [{name: main, image: "a:1", resources: {limits: {cpu: 1}, requests: {cpu: 2}}}]}
    host-network: {spec: {hostNetwork: true, containers: [{name: main, image: "a:1", ports: [{containerPort: 8080}]}]}}
    undeclared-port: {spec: {containers: [{name: main, image: "a:1", readinessProbe: {tcpSocket: {port: http}}}]}}
    no-token: {spec: {automountServiceAccountToken: false}}
    absent-account: {spec: {serviceAccountName: absent}}
    absent-priority-class: {spec: {priorityClassName: absent}}
    container:
      spec:
        automountServiceAccountToken: false
        restartPolicy: OnFailure
        terminationGracePeriodSeconds: 5
        activeDeadlineSeconds: 100
        imagePullSecrets: [{name: registry}]
        initContainers: [{name: sidecar, image: "a:1", restartPolicy: Always}]
        containers:
        - name: main
          image: "example.com/web:1"
          imagePullPolicy: Never
          command: [sh]
          args: [-c]
          workingDir: /tmp
          terminationMessagePolicy: FallbackToLogsOnError
          ports: [{name: http, containerPort: 80, hostPort: 8080, protocol: UDP}]
          resources: {requests: {cpu: 100m}, limits: {memory: 64Mi}}
          envFrom: [{prefix: A_, configMapRef: {name: a}}, {secretRef: {name: a, optional: true}}]
          env:
          - {name: A, value: a}
          - {name: B, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          - {name: C, valueFrom: {resourceFieldRef: {resource: limits.memory}}}
          - {name: D, valueFrom: {secretKeyRef: {name: a, key: a}}}
    pod-limits: {spec: {resources: {limits: {cpu: 1, memory: 1Gi}}}}
    pod-limits-and-container-requests:
      spec: {resources: {limits: {cpu: 2}}, containers: [{name: main, image: "a:1", resources: {requests: {cpu: 1, memory: 1Mi}}}]}
    pod-requests-too-low:
      spec: {resources: {requests: {cpu: 1}}, containers: [{name: main, image: "a:1", resources: {requests: {cpu: 2}}}]}
    pod-limits-too-low:
      spec: {resources: {limits: {cpu: 1}}, containers: [{name: main, image: "a:1", resources: {requests: {cpu: 1}, limits: {cpu: 2}}}]}
    pod-storage: {spec: {resources: {limits: {ephemeral-storage: 1Gi}}}}
    resize-without-restarts:
      spec:
        restartPolicy: Never
        containers: [{name: main, image: "a:1", resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}]
    apparmor-without-container: {metadata: {annotations: {container.apparmor.security.beta.kubernetes.io/absent: unconfined}}}
    apparmor-annotation: {metadata: {annotations: {container.apparmor.security.beta.kubernetes.io/main: localhost/a}}}
    csi:
      spec:
        automountServiceAccountToken: false
        volumes:
        - name: a
          csi: {driver: a.example.com, readOnly: true, fsType: ext4, volumeAttributes: {a: b}, nodePublishSecretRef: {name: a}}
    sizes:
      spec:
        automountServiceAccountToken: false
        resources: {requests: {cpu: "1"}, limits: {memory: 1Gi}}
        containers: [{name: main, image: "a:1", resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]}]
    confinement:
      spec:
        automountServiceAccountToken: false
        securityContext: {supplementalGroupsPolicy: Strict, appArmorProfile: {type: RuntimeDefault}}
        volumes: [{name: a, emptyDir: {}}]
        containers:
        - name: main
          image: "a:1"
          securityContext: {appArmorProfile: {type: Localhost, localhostProfile: a}}
          volumeMounts: [{name: a, mountPath: /a, readOnly: true, recursiveReadOnly: Enabled}]
    probes:
      spec:
        automountServiceAccountToken: false
        containers:
        - name: main
          image: "a:1"
          livenessProbe: {httpGet: {port: 80, httpHeaders: [{name: A, value: a}]}, periodSeconds: 5}
          readinessProbe: {tcpSocket: {port: 82}, successThreshold: 2, initialDelaySeconds: 1}
          startupProbe: {grpc: {port: 81}, failureThreshold: 9, timeoutSeconds: 2}
          lifecycle: {postStart: {exec: {command: [a]}}, preStop: {sleep: {seconds: 1}}}
    security:
      spec:
        automountServiceAccountToken: false
        securityContext:
          runAsUser: 1
          runAsGroup: 1
          fsGroup: 1
          fsGroupChangePolicy: Always
          supplementalGroups: [2]
          seccompProfile: {type: RuntimeDefault}
          sysctls: [{name: net.ipv4.tcp_syncookies, value: "1"}]
        containers:
        - name: main
          image: "a:1"
          securityContext:
            allowPrivilegeEscalation: false
            privileged: false
            readOnlyRootFilesystem: false
            runAsNonRoot: true
            capabilities: {add: [NET_ADMIN], drop: [ALL]}
    scheduling:
      spec:
        automountServiceAccountToken: false
        tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute, tolerationSeconds: 5}]
        topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {a: b}}}
        affinity:
          nodeAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              nodeSelectorTerms: [{matchExpressions: [{key: a, operator: In, values: [b]}]}]
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 1, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {a: b}}}}
    volumes:
      spec:
        automountServiceAccountToken: false
        containers: [{name: main, image: "a:1", volumeMounts: [{name: a, mountPath: /a, subPath: b, readOnly: true}]}]
        volumes:
        - {name: a, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: b, configMap: {name: a, items: [{key: a, path: a, mode: 256}]}}
        - {name: c, secret: {secretName: a}}
        - {name: d, hostPath: {path: /tmp}}
        - {name: e, persistentVolumeClaim: {claimName: a}}
        - {name: f, downwardAPI: {items: [{path: a, fieldRef: {fieldPath: metadata.labels}}]}}
        - {name: g, projected: {sources: [{serviceAccountToken: {path: a}}]}}
    network:
      spec:
        automountServiceAccountToken: false
        hostname: a
        subdomain: b
        enableServiceLinks: false
        dnsPolicy: None
        dnsConfig: {nameservers: [192.0.2.1], searches: [example.com], options: [{name: ndots, value: "2"}]}
        hostAliases: [{ip: 192.0.2.2, hostnames: [a]}]

podtemplates:
  object:
    template: &template
      metadata: {labels: {app: sample}}
      spec: *pod
  change: {template: {metadata: {labels: {version: two}}}}

deployments.v1.apps:
  object:
    spec: &replicated
      replicas: 0
      selector: {matchLabels: {app: sample}}
      template: *template
  settled: NewReplicaSetAvailable
  change: {spec: {minReadySeconds: 5}}
  strategic: &new-image {spec: {template: {spec: {containers: [{name: main, env: [{name: A, value: a}]}]}}}}
  updates: &selector-update
    selector: {spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}}}}
  mutate: [full]
  variants:
    <<: &selector-variants
      no-selector: {spec: {selector: null}}
      empty-selector: {spec: {selector: {matchLabels: null}}}
      other-selector: {spec: {selector: {matchLabels: {app: other}}}}
      never-restarts: {spec: {template: {spec: {restartPolicy: Never}}}}
      service-account: {spec: {template: {spec: {serviceAccountName: a}}}}
      limits-only:
        spec: {template: {spec: {containers: [{name: main, image: "a:1", resources: {limits: {cpu: 1}}}]}}}
    recreate: {spec: {strategy: {type: Recreate}}}
    no-progress: {spec: {strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 0}}}}
    full:
      spec:
        replicas: 2
        minReadySeconds: 1
        paused: true
        progressDeadlineSeconds: 60
        revisionHistoryLimit: 2
        strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 50%}}

replicasets.v1.apps:
  object: {spec: *replicated}
  settled: observedGeneration
  change: {spec: {minReadySeconds: 5}}
  strategic: *new-image
  updates: *selector-update
  mutate: [full]
  variants:
    <<: *selector-variants
    full: {spec: {replicas: 2, minReadySeconds: 1}}

replicationcontrollers:
  object: {spec: {replicas: 0, template: *template}}
  settled: observedGeneration
  change: {spec: {minReadySeconds: 5}}
  strategic: *new-image
  updates:
    selector: {spec: {selector: {a: b}, template: {metadata: {labels: {a: b}}}}}
  mutate: [full]
  variants:
    no-labels: {metadata: {labels: null}}
    no-template: {spec: {template: null}}
    full: {spec: {replicas: 2, minReadySeconds: 1, selector: {app: sample}}}

statefulsets.v1.apps:
  object: {spec: *replicated}
  settled: observedGeneration
  change: {spec: {minReadySeconds: 5}}
  strategic: *new-image
  updates:
    <<: *selector-update
    service: {spec: {serviceName: other}}
  mutate: [full]
  variants:
    <<: *selector-variants
    on-delete: {spec: {updateStrategy: {type: OnDelete}}}
    full:
      spec:
        replicas: 2
        serviceName: a
        podManagementPolicy: Parallel
        updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}
        persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
        volumeClaimTemplates:
        - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}

daemonsets.v1.apps:
  object: {spec: {selector: {matchLabels: {app: sample}}, template: *template}}
  settled: observedGeneration
  change: {spec: {minReadySeconds: 5}}
  strategic: *new-image
  updates: *selector-update
  mutate: [full]
  variants:
    <<: *selector-variants
    on-delete: {spec: {updateStrategy: {type: OnDelete}}}
    full:
      spec:
        revisionHistoryLimit: 2
        updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}

controllerrevisions.v1.apps:
  # Kubernetes compares the data byte for byte, so it rejects every patch unless the data is compact JSON.
  object: {revision: 1, data: {}}
  change: {revision: 2}
  updates:
    data: {data: {a: c}}

jobs.v1.batch:
  object:
    spec:
      suspend: true
      template: &job-template
        spec: {<<: *pod, restartPolicy: Never}
  settled: JobSuspended
  change: {spec: {parallelism: 2}}
  updates:
    completions: {spec: {completions: 5}}
    template: {spec: {template: {spec: {hostname: a}}}}
    resume:
      spec:
        suspend: false
        template:
          metadata: {labels: {queue: a}, annotations: {workload: b}}
          spec: {nodeSelector: {disk: ssd}, tolerations: [{operator: Exists}]}
    managed-by: {spec: {managedBy: example.com/queue}}
  mutate: [full, success-policy, managed-by]
  variants:
    always-restarts: {spec: {template: {spec: {restartPolicy: Always}}}}
    no-labels: {metadata: {labels: null}}
    selector: {spec: {selector: {matchLabels: {a: b}}}}
    manual-selector:
      spec: {manualSelector: true, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}}}
    full:
      spec:
        completions: 3
        parallelism: 2
        completionMode: Indexed
        backoffLimit: 1
        activeDeadlineSeconds: 100
        ttlSecondsAfterFinished: 100
        podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [1]}}]}
    success-policy:
      spec: &success-policy
        completions: 4
        completionMode: Indexed
        successPolicy: {rules: [{succeededIndexes: "0,2-3", succeededCount: 2}]}
    success-count-too-high: {spec: {<<: *success-policy, successPolicy: {rules: [{succeededCount: 5}]}}}
    success-indexes-unordered: {spec: {<<: *success-policy, successPolicy: {rules: [{succeededIndexes: "2,1"}]}}}
    success-rule-empty: {spec: {<<: *success-policy, successPolicy: {rules: [{}]}}}
    success-policy-not-indexed: {spec: {successPolicy: {rules: [{succeededCount: 1}]}}}
    managed-by: {spec: {managedBy: example.com/queue}}

cronjobs.v1.batch:
  object: {spec: {schedule: "0 0 1 1 *", jobTemplate: {spec: {template: *job-template}}}}
  change: {spec: {suspend: true}}
  status: {lastScheduleTime: "2020-01-01T00:00:00Z"}
  mutate: [full]
  variants:
    name-of-53: {metadata: {name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}}
    full:
      spec:
        schedule: "@hourly"
        timeZone: Europe/Berlin
        concurrencyPolicy: Replace
        startingDeadlineSeconds: 100
        successfulJobsHistoryLimit: 1
        failedJobsHistoryLimit: 2

horizontalpodautoscalers.v2.autoscaling:
  object:
    spec: &autoscaler {maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: absent}}
  settled: AbleToScale
  change: {spec: {maxReplicas: 4}}
  mutate: [full, container]
  variants:
    inverted: {spec: {minReplicas: 4}}
    container:
      spec:
        metrics:
          - type: ContainerResource
            containerResource: {name: cpu, container: main, target: {type: Utilization, averageUtilization: 50}}
    pods: {spec: {metrics: [{type: Pods, pods: {metric: {name: a}, target: {type: AverageValue, averageValue: "1"}}}]}}
    pods-total: {spec: {metrics: [{type: Pods, pods: {metric: {name: a}, target: {type: Value, value: "1"}}}]}}
    object:
      spec:
        metrics:
          - type: Object
            object: {describedObject: {kind: Service, name: a}, metric: {name: a}, target: {type: Value, value: 1k}}
    external:
      spec:
        metrics:
          - type: External
            external: {metric: {name: a, selector: {matchLabels: {a: b}}}, target: {type: Value, value: 500m}}
    full:
      spec:
        minReplicas: 2
        maxReplicas: 3
        metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]
        behavior: {scaleDown: {stabilizationWindowSeconds: 10, policies: [{type: Pods, value: 1, periodSeconds: 10}]}}

horizontalpodautoscalers.v1.autoscaling:
  # Kubernetes' controller adds an annotation after 15 s. Without one of its own, the sample could lose the race to own the map.
  object: {metadata: {annotations: {first: a}}, spec: *autoscaler}
  settled: desiredReplicas
  change: {spec: {targetCPUUtilizationPercentage: 60}}
