# expect: 8:7 spec.containers.0..imagee.*did you mean image
apiVersion: v1
kind: Pod
metadata: {name: x}
spec:
  containers:
    - name: main
      imagee: shoal.example/web:1
