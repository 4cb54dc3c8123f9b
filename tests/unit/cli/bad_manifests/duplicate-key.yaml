# expect: 7:3 duplicate key .restartPolicy
apiVersion: v1
kind: Pod
metadata: {name: x}
spec:
  {restartPolicy: Never,
  restartPolicy: Always, containers: [{name: main, image: x}]}
