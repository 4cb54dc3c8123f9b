apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers:
  - name: a
    image: a
    resources:
      requests:
        cpu: 2 cores
        memory: 512MB
        ephemeral-storage: -1Gi
      limits:
        cpu: 1,5
        memory: 99999999999Ei
        ephemeral-storage: 0.5
        gpu: 1
        nvidia.com/gpu: 0.5
  - name: b
    image: a
    resources:
      requests: {cpu: 2, memory: 2Gi, amd.com/gpu: 1, intel.com/gpu: 2}
      limits: {cpu: 1500m, memory: 1Gi, intel.com/gpu: 1}
  - name: c
    image: a
    resources: {limits: {memory: 64m, cpu: true}}
