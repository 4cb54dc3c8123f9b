apiVersion: v1
kind: Pod
metadata:
  name: web
  annotations: {shoal.dev/files: '{"from":{"a":1}}'}
spec: {containers: [{name: main, image: "web:1", unknown: true}]}
