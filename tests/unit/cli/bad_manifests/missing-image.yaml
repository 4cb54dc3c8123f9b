# expect: [0-9]+:[0-9]+ image
apiVersion: v1
kind: Pod
metadata: {name: x}
spec:
  containers:
    - name: main
