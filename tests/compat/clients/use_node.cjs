// The steps of expected.txt with the official JavaScript client: use_node.cjs PATH_OF_THE_LIBRARY.
const { once } = require('node:events');
const { PassThrough } = require('node:stream');

const name = 'node', namespace = 'default';

function sink() {
  const stream = new PassThrough();
  stream.text = '';
  stream.on('data', (data) => { stream.text += data; });
  return stream;
}

async function watchAndPatch(k8s, config, api) {
  const { resourceVersion } = (await api.listNamespacedConfigMap({ namespace })).metadata;
  const types = [];
  const deleted = new Promise((resolve, reject) => {
    new k8s.Watch(config).watch(`/api/v1/namespaces/${namespace}/configmaps`, { fieldSelector: `metadata.name=${name}`, resourceVersion },
      (type) => types.push(type) && type === 'DELETED' && resolve(), reject);
  });
  await api.createNamespacedConfigMap({ namespace, body: { metadata: { name }, data: { a: '1' } } });
  await api.patchNamespacedConfigMap({ name, namespace, body: { data: { b: '2' } } },
    k8s.setHeaderOptions('Content-Type', k8s.PatchStrategy.MergePatch));
  const { data } = await api.patchNamespacedConfigMap({ name, namespace, body: [{ op: 'replace', path: '/data/c', value: '3' }] });
  console.log('patch:', ...Object.entries(data).map((entry) => entry.join('=')).sort());
  await api.deleteNamespacedConfigMap({ name, namespace });
  await deleted;
  console.log('watch:', ...types);
}

async function exec(k8s, config) {
  const input = new PassThrough(), output = sink(), errors = sink();
  input.end('out\n'); // `cat` needs the end of the input, which only v5.channel.k8s.io can signal.
  const status = await new Promise((resolve, reject) => {
    new k8s.Exec(config).exec(namespace, 'web', 'main', ['sh', '-c', 'cat; echo err >&2; exit 3'], output, errors, input, false, resolve)
      .catch(reject);
  });
  console.log('exec:', output.text.trim(), errors.text.trim(), status.details.causes[0].message);
}

async function forward(k8s, config) {
  const input = new PassThrough(), output = sink();
  const socket = await new k8s.PortForward(config).portForward(namespace, 'web', [8080], output, null, input);
  input.write('GET / HTTP/1.0\r\n\r\n');
  await once(socket, 'close');
  console.log('forward:', output.text.trim().split('\n').at(-1));
}

async function main() {
  const k8s = await import(process.argv[2]);
  const config = new k8s.KubeConfig();
  config.loadFromDefault();
  const api = config.makeApiClient(k8s.CoreV1Api);
  console.log('list:', ...(await api.listNamespacedPod({ namespace, labelSelector: 'app=web' })).items.map((pod) => pod.metadata.name));
  await watchAndPatch(k8s, config, api);
  await exec(k8s, config);
  await forward(k8s, config);
  const log = sink(), ended = once(log, 'end');
  await new k8s.Log(config).log(namespace, 'web', 'main', log, { tailLines: 2 });
  await ended;
  console.log('log:', ...log.text.trim().split('\n'));
  process.exit(0);
}

main();
