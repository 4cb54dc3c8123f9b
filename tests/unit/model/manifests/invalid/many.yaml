apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  a1: 1
  a2: 1
  a3: 1
  a4: 1
  a5: 1
  a6: 1
  a7: 1
  a8: 1
  a9: 1
  b1: 1
  b2: 1
  b3: 1
  b4: 1
  b5: 1
  b6: 1
  b7: 1
  b8: 1
  b9: 1
  c1: 1
  c2: 1
  c3: 1
  c4: 1
