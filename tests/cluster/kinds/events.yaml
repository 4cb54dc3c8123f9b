apiVersion: v1
kind: Event
metadata: {name: thing, labels: {app: thing}}
involvedObject: {apiVersion: v1, kind: ConfigMap, namespace: default, name: thing}
type: Normal
reason: Tested
message: The thing was tested.
