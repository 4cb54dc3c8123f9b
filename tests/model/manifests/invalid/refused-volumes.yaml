apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers: [{name: a, image: a}]
  volumes:
  - {name: v, configMap: {name: a}}
  - {name: w, persistentVolumeClaim: {claimName: a}}
  - {name: x, emptyDir: {medium: HugePages-2Mi}}
