apiVersion: v1
kind: Pod
metadata: {name: server}
spec:
  containers: [{name: a, image: 'a:1'}]
  volumes:
  - {name: v0, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b0'}}}
  - {name: v1, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b1'}}}
  - {name: v2, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b2'}}}
  - {name: v3, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b3'}}}
  - {name: v4, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b4'}}}
  - {name: v5, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b5'}}}
  - {name: v6, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b6'}}}
  - {name: v7, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b7'}}}
  - {name: v8, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b8'}}}
  - {name: v9, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b9'}}}
  - {name: v10, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b10'}}}
  - {name: v11, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b11'}}}
  - {name: v12, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b12'}}}
  - {name: v13, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b13'}}}
  - {name: v14, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b14'}}}
  - {name: v15, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b15'}}}
  - {name: v16, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b16'}}}
  - {name: v17, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b17'}}}
  - {name: v18, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b18'}}}
  - {name: v19, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b19'}}}
  - {name: v20, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b20'}}}
  - {name: v21, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b21'}}}
  - {name: v22, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b22'}}}
  - {name: v23, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b23'}}}
  - {name: v24, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b24'}}}
  - {name: v25, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b25'}}}
  - {name: v26, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b26'}}}
  - {name: v27, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b27'}}}
  - {name: v28, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b28'}}}
  - {name: v29, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b29'}}}
  - {name: v30, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b30'}}}
  - {name: v31, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b31'}}}
  - {name: v32, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b32'}}}
