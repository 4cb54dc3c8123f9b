# expect: 3:1 Deploymnet.*Deployment
apiVersion: apps/v1
kind: Deploymnet
metadata: {name: x}
