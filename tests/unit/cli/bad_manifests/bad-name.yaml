# expect: 4:12 metadata.name
apiVersion: v1
kind: Pod
metadata: {name: Not_A_Name}
spec: {containers: [{name: main, image: 'shoal.example/web:1'}]}
