apiVersion: v1
kind: Pod
metadata: {name: server}
spec:
  volumes:
  - name: model
    csi:
      driver: source.shoal.dev
      readOnly: true
      volumeAttributes: {url: 'hf://org/model@v1', include: '*.json,*.safetensors'}
      nodePublishSecretRef: {name: hub}
  - name: data
    csi:
      driver: source.shoal.dev
      volumeAttributes: {url: 's3://data/train/', endpoint: 'http://s3.storage:9000', region: eu-west-1, version: '2'}
  containers:
  - name: a
    image: a:1
    volumeMounts: [{name: model, mountPath: /model}]
