# expect: [45]:[0-9]+ .
apiVersion: v1
kind: Pod
metadata: {name: x
spec: ]
