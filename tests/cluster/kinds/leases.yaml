apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: thing, labels: {app: thing}}
spec: {holderIdentity: someone, leaseDurationSeconds: 15}
