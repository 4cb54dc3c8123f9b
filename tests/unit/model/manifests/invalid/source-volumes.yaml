apiVersion: v1
kind: Pod
metadata: {name: server}
spec:
  volumes:
  - {name: a, csi: {driver: ../source.shoal.dev}}
  - {name: b, csi: {driver: source.shoal.dev}}
  - {name: c, csi: {driver: source.shoal.dev, readOnly: false, volumeAttributes: {url: 'hf://a/b'}}}
  - {name: d, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'file:///etc/shadow'}}}
  - {name: e, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'http://example.com/a'}}}
  - {name: f, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'https://example.com/a', sha256: abc, include: '*'}}}
  - {name: g, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'hf://a/b', secret: other, region: eu, endpoint: example.com}}}
  - {name: h, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'https://huggingface.co/a/b'}}}
  - {name: i, csi: {driver: source.shoal.dev, volumeAttributes: {url: 'https://huggingface.co/a/b/resolve/main/c'}}}
  containers: [{name: a, image: 'a:1'}]
