# expect: 14:7 image
apiVersion: v1
kind: Pod
metadata: {name: good}
spec:
  containers: [{name: main, image: 'shoal.example/web:1'}]
---
apiVersion: v1
kind: Pod
metadata: {name: bad}
spec:
  containers:
    - name: main
      image: {a: b}
