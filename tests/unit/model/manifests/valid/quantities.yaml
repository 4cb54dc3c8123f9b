# The same amounts in many spellings.
apiVersion: v1
kind: Pod
metadata: {name: quantities}
spec:
  containers:
  - {name: a, image: "a:1", resources: {limits: {cpu: 2, memory: 1Gi}}}
  - {name: b, image: "a:1", resources: {limits: {cpu: "2", memory: 1024Mi}}}
  - {name: c, image: "a:1", resources: {limits: {cpu: 2000m, memory: 1048576Ki}}}
  - {name: d, image: "a:1", resources: {limits: {cpu: 2.0, memory: 1073741824}}}
  - {name: e, image: "a:1", resources: {limits: {cpu: 2e0, memory: "1073741824000m"}}}
  - {name: f, image: "a:1", resources: {limits: {cpu: 100u, memory: 128M}}}
  - {name: g, image: "a:1", resources: {limits: {cpu: 1k, memory: 0}}}
