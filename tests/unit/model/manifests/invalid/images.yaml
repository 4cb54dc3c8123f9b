apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers:
  - {name: a, image: "Nginx"}
  - {name: b, image: "nginx:"}
  - {name: c, image: "nginx:-1"}
  - {name: d, image: "nginx@sha256:12"}
  - {name: e, image: "a//b"}
  - {name: f, image: "reg.example:x/a"}
  - {name: g, image: "http://reg.example/a"}
  - {name: h, image: "a/_b"}
