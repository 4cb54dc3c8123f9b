apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers: [{name: c0, image: a}, {name: c1, image: a}, {name: c2, image: a}, {name: c3, image: a}, {name: c4, image: a}, {name: c5, image: a}, {name: c6, image: a}, {name: c7, image: a}, {name: c8, image: a}, {name: c9, image: a}, {name: c10, image: a}, {name: c11, image: a}, {name: c12, image: a}, {name: c13, image: a}, {name: c14, image: a}, {name: c15, image: a}, {name: c16, image: a}, {name: c17, image: a}, {name: c18, image: a}, {name: c19, image: a}]
  initContainers: [{name: i0, image: a}, {name: i1, image: a}, {name: i2, image: a}, {name: i3, image: a}, {name: i4, image: a}, {name: i5, image: a}, {name: i6, image: a}, {name: i7, image: a}, {name: i8, image: a}, {name: i9, image: a}, {name: i10, image: a}, {name: i11, image: a}, {name: i12, image: a}, {name: i13, image: a}, {name: i14, image: a}, {name: i15, image: a}, {name: i16, image: a}, {name: i17, image: a}, {name: i18, image: a}, {name: i19, image: a}]
---
apiVersion: v1
kind: Pod
metadata: {name: b}
spec:
  containers: [{name: c0, image: a}, {name: c1, image: a}, {name: c2, image: a}, {name: c3, image: a}, {name: c4, image: a}, {name: c5, image: a}, {name: c6, image: a}, {name: c7, image: a}, {name: c8, image: a}, {name: c9, image: a}, {name: c10, image: a}, {name: c11, image: a}, {name: c12, image: a}, {name: c13, image: a}, {name: c14, image: a}, {name: c15, image: a}, {name: c16, image: a}, {name: c17, image: a}, {name: c18, image: a}, {name: c19, image: a}, {name: c20, image: a}, {name: c21, image: a}, {name: c22, image: a}, {name: c23, image: a}, {name: c24, image: a}, {name: c25, image: a}, {name: c26, image: a}, {name: c27, image: a}, {name: c28, image: a}, {name: c29, image: a}, {name: c30, image: a}, {name: c31, image: a}, {name: c32, image: a}]
