apiVersion: v1
kind: Pod
metadata: {name: server}
spec:
  volumes:
  - {name: model, image: {reference: 'registry.example/models/small:3'}}
  - {name: newest, image: {reference: registry.example/models/large}}
  - {name: here, image: {reference: 'shoal.example/words:1', pullPolicy: Never}}
  containers:
  - name: a
    image: a:1
    volumeMounts:
    - {name: model, mountPath: /model, subPath: weights}
    - {name: newest, mountPath: /newest}
