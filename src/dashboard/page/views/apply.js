// Previews the changes that a manifest would make, and then applies it.
import { signal } from '@preact/signals';
import { dump } from 'js-yaml';
import { useEffect, useState } from 'preact/hooks';
import { FIELD_MANAGER, ask, perform } from '../actions.js';
import { harmsOf, ifNotFound, request, send } from '../api.js';
import { Panel } from '../components.js';
import { html } from '../known.js';
import { counted } from '../model.js';
import { Change, outcomeOf } from '../preview.js';
import { apiPath } from '../resources.js';
import { can, scope } from '../session.js';
import { VERBATIM, fromYaml } from '../yaml.js';

const EXAMPLE = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: hello
spec:
  replicas: 3
  selector:
    matchLabels: {app: hello}
  template:
    metadata:
      labels: {app: hello}
    spec:
      containers:
      - name: web
        image: nginx
---
apiVersion: v1
kind: Service
metadata:
  name: hello
spec:
  type: LoadBalancer       # Every node listens on this port.
  selector: {app: hello}
  ports:
  - port: 80
`;

// Files can be dropped on any page.
const droppedFiles = signal(null);
addEventListener('dragover', (event) => event.preventDefault());
addEventListener('drop', (event) => {
  if (event.dataTransfer.files.length === 0) return;
  event.preventDefault();
  droppedFiles.value = event.dataTransfer.files;
  location.hash = '#/apply';
});

const defaultNamespace = () => scope.value || 'default';
export const canApply = () => can('patch', 'deployments', defaultNamespace());

const itemsOf = (list) => fromYaml(list, VERBATIM).items.map((item) => dump(item, VERBATIM));

// Returns { body, object } for each object. The API gets the original text, so that it interprets the YAML as it does for the CLI.
const documentsOf = (text) => text.split(/^---(?=\s|$)/m).flatMap((body) => {
  const object = fromYaml(body);
  return object?.kind === 'List' ? itemsOf(body).map((item) => ({ body: item, object: fromYaml(item) })) : object ? [{ body, object }] : [];
});

async function locate({ apiVersion, kind, metadata }) {
  if (!apiVersion || !kind || !metadata?.name) throw new Error('Each object needs apiVersion, kind and metadata.name.');
  const resource = (await request(apiPath(apiVersion))).resources.find((candidate) => candidate.kind === kind && !candidate.name.includes('/'));
  if (!resource) throw new Error(`${apiVersion} has no kind ${kind}.`);
  const namespace = resource.namespaced ? metadata.namespace ?? defaultNamespace() : '';
  return { namespace, title: `${kind} ${metadata.name}${namespace && ` in ${namespace}`}`, path: apiPath(apiVersion, namespace, resource.name, metadata.name) };
}

const write = ({ path, body }, query = '') => send(`${path}?${FIELD_MANAGER}&fieldValidation=Strict&force=true${query}`, { method: 'PATCH', body, type: 'application/apply-patch+yaml' });

// Returns each object with its current state, the result of a dry run, and what would happen to its pods.
async function preview(text) {
  const changes = [], namespaces = new Set();
  for (const { body, object } of documentsOf(text)) {
    const change = { body, after: object, warnings: [], ...await locate(object) };
    changes.push(change);
    if (namespaces.has(change.namespace)) continue; // A dry run is impossible in a namespace that does not exist yet.
    change.before = await request(change.path).catch(ifNotFound(null));
    if (object.kind === 'Namespace' && !change.before) namespaces.add(object.metadata.name);
    const response = await write(change, '&dryRun=All').catch(({ message }) => { throw new Error(`${change.title}: ${message}`); });
    Object.assign(change, await outcomeOf(change.path, response));
  }
  return changes;
}

async function apply(changes) {
  ask(harmsOf(changes.flatMap(({ warnings }) => warnings)));
  for (const [index, change] of changes.entries())
    await write(change).catch(({ message }) => { throw new Error(`${change.title}: ${message} (${counted(index, 'earlier object')} applied)`); });
}

export function Apply() {
  const [text, setText] = useState('');
  const [result, setResult] = useState({});
  const check = async (input) => {
    setText(input);
    setResult({});
    setResult({ input, namespace: defaultNamespace(), ...await preview(input).then((changes) => ({ changes }), ({ message }) => ({ error: message })) });
  };
  const readFiles = async (files) => check((await Promise.all([...files].map((file) => file.text()))).join('\n---\n'));
  useEffect(() => {
    if (droppedFiles.value) readFiles(droppedFiles.value);
    droppedFiles.value = null;
  }, [droppedFiles.value]);
  const { changes = [], error } = result.input === text && result.namespace === defaultNamespace() ? result : {};
  const submit = async () => { if (await perform(`Apply ${counted(changes.length, 'object')}`, () => apply(changes))) setResult({}); };
  return html`<${Panel} title="Apply a manifest" description=${`Create or update objects from Kubernetes YAML. Objects without a namespace go to ${defaultNamespace()}.`}
      actions=${html`<button type="button" onClick=${() => check(EXAMPLE)}>Load example</button>
        <label class="button">Choose files<input type="file" multiple accept=".yaml,.yml,.json" onChange=${(event) => readFiles(event.target.files)} /></label>`}>
    <textarea class="manifest" aria-label="Manifest" placeholder="Paste YAML or drop files here." value=${text} spellcheck=${false} onInput=${(event) => setText(event.target.value)}></textarea>
    <div class="actions"><button type="button" disabled=${!text.trim()} onClick=${() => check(text)}>Preview changes</button>
      <button type="button" class="primary" disabled=${changes.length === 0} onClick=${submit}>Apply</button></div>
    ${error && html`<pre class="error">${error}</pre>`}<//>${changes.map((change) => html`<${Change} ...${change} />`)}`;
}
