namespaces:
  object: {}
  settled: Active
  change: {metadata: {annotations: {a: b}}}

nodes:
  object: {}
  change: {spec: {unschedulable: true}}

limitranges:
  object: {spec: {limits: [{type: Container, max: {cpu: "2"}}]}}
  change: {spec: {limits: [{type: Container, max: {cpu: "3"}}]}}
  mutate: [full]
  variants:
    inverted: {spec: {limits: [{type: Container, min: {cpu: "2"}, max: {cpu: "1"}}]}}
    full: {spec: {limits: [{type: Container, min: {memory: 1Mi}, default: {memory: 1Gi}}, {type: Pod, max: {cpu: "1"}}]}}

resourcequotas:
  object: {spec: {hard: {pods: "5"}}}
  settled: used
  change: {spec: {hard: {pods: "6"}}}
  mutate: [full]
  variants:
    scopes: {spec: {scopes: [BestEffort]}}
    full: {spec: {hard: {requests.cpu: 1500m, limits.memory: 1Gi, count/jobs.batch: "1"}}}

poddisruptionbudgets.v1.policy:
  object: {spec: {minAvailable: 1, selector: {matchLabels: {app: sample}}}}
  settled: observedGeneration
  change: {spec: {minAvailable: 50%}}
  mutate: [full]
  variants:
    both: {spec: {maxUnavailable: 1}}
    full: {spec: {minAvailable: null, maxUnavailable: 1, unhealthyPodEvictionPolicy: AlwaysAllow}}

priorityclasses.v1.scheduling.k8s.io:
  object: {value: 10}
  change: {description: a}
  updates:
    value: {value: 11}
  mutate: [full]
  variants:
    too-high: {value: 1000000001}
    reserved-name: {metadata: {name: system-a}}
    full: {value: 10, preemptionPolicy: Never}

runtimeclasses.v1.node.k8s.io:
  object: {handler: crun}
  change: {overhead: {podFixed: {cpu: 100m}}}
  updates:
    handler: {handler: other}
  mutate: [full]
  variants:
    full: {handler: crun, scheduling: {nodeSelector: {a: b}}}

leases.v1.coordination.k8s.io:
  object: {spec: {holderIdentity: a, leaseDurationSeconds: 15}}
  change: {spec: {renewTime: "2020-01-01T00:00:00.000001Z"}}
  mutate: [full]
  variants:
    full: {spec: {leaseDurationSeconds: 15, leaseTransitions: 1, acquireTime: "2020-01-01T00:00:00.000001Z"}}

# An Event must be in the namespace of its subject.
events:
  object:
    involvedObject: {kind: Pod, name: a, namespace: NAMESPACE}
    reason: Tested
    message: a
    type: Normal
  change: {count: 2}
  variants:
    other-namespace: {involvedObject: {namespace: other}}

events.v1.events.k8s.io:
  object:
    regarding: {kind: Pod, name: a, namespace: NAMESPACE}
    eventTime: "2020-01-01T00:00:00.000001Z"
    reportingController: example.com/test
    reportingInstance: a
    action: Test
    reason: Tested
    type: Normal
  change: {series: {count: 2, lastObservedTime: "2020-01-01T00:00:01.000001Z"}}
  updates:
    reason: {reason: Other}
  mutate: [full]
  variants:
    full: {reportingController: example.com/test, reportingInstance: a, action: Test, reason: Tested, type: Warning}

apiservices.v1.apiregistration.k8s.io:
  object:
    metadata: {name: v1.aggregated.example.com}
    spec:
      group: aggregated.example.com
      version: v1
      groupPriorityMinimum: 100
      versionPriority: 10
      service: {namespace: default, name: absent}
  settled: ServiceNotFound
  change: {spec: {versionPriority: 20}}
  mutate: [full]
  variants:
    other-name: {metadata: {name: v2.aggregated.example.com}}
    local: {spec: {service: null}}
    local-unverified: {spec: {service: null, insecureSkipTLSVerify: true}}
    bundle-unverified: {spec: {caBundle: YQ==, insecureSkipTLSVerify: true}}
    high-priority: {spec: {groupPriorityMinimum: 20001, versionPriority: 1001}}
    full:
      spec:
        group: aggregated.example.com
        version: v1
        groupPriorityMinimum: 100
        versionPriority: 10
        service: {namespace: default, name: absent, port: 8443}
