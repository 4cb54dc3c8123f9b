# expect: 11:11 cpu.*2 cores
apiVersion: v1
kind: Pod
metadata: {name: x}
spec:
  containers:
    - name: main
      image: shoal.example/web:1
      resources:
        requests:
          cpu: 2 cores
