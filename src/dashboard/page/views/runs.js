// The Jobs of `shoal run`, and the files of their workspaces (docs/adr/0315).
import { useState } from 'preact/hooks';
import { Age, Facts, Link, Panel, commas } from '../components.js';
import { html, unavailable } from '../known.js';
import { bytes } from '../model.js';
import { can } from '../session.js';
import { find, poll } from '../store.js';
import { List } from '../table.js';

const POLL_MS = 30000;
const NODE_DIRECTORY = '.shoal-files';

export const isRun = ({ kind, metadata }) => kind === 'Job' && metadata.labels?.['shoal.dev/run'] === 'true';
export const commandOf = ({ metadata }) => metadata.annotations?.['shoal.dev/run-command'] ?? '';
// The API records the writer, unless that is an administrator. The client records its login name.
export const ownerOf = ({ metadata: { annotations } }) => annotations?.['shoal.dev/written-by'] ?? annotations?.['shoal.dev/run-user'] ?? '';

// Each rank has a PVC, unless it was empty and has been deleted.
const workspacesOf = ({ metadata: { namespace, name }, spec }) => (can('list', 'persistentvolumeclaims', namespace)
  ? Array.from({ length: Math.min(spec.completions ?? 1, 64) }, (_, rank) => find('persistentvolumeclaims', namespace, `workspace-${name}-${rank}`)).filter(Boolean) : []);

export const workspaceLinks = (job) => commas(workspacesOf(job).map(({ metadata }) =>
  html`<${Link} kind="PersistentVolumeClaim" namespace=${metadata.namespace} name=${metadata.name} />`));

// One directory of a volume at a time. The API allows this to those who could read the volume from a pod.
export function Files({ claim }) {
  const { namespace, name } = claim.metadata;
  const [directory, setDirectory] = useState([]);
  if (!claim.status?.shoal?.node || !can('create', 'pods', namespace) || !can('create', 'pods/exec', namespace)) return '';
  const listing = () => poll(`/shoal/v1/volumes/files?${new URLSearchParams({ namespace, name, path: directory.join('/') })}`, POLL_MS) ?? unavailable('The directory does not exist.');
  const read = () => listing().items.filter(({ path }) => path !== NODE_DIRECTORY).map((item) => ({ ...item, name: item.path.split('/').at(-1) }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const entry = (item) => (item.type === 'directory' ? html`<button type="button" onClick=${() => setDirectory([...directory, item.name])}>${item.name}/</button>` : item.name);
  return html`<${List} title="Files" read=${read} identify=${({ path }) => path} textOf=${({ path }) => path} empty="No files."
    description=${html`To copy them, run <code>shoal cp -n ${namespace} pvc/${name}:${directory.join('/')} .</code>`}
    actions=${directory.length > 0 && html`<button type="button" onClick=${() => setDirectory(directory.slice(0, -1))}>Parent directory</button>`}
    columns=${[['Name', 6, entry], ['>Size', 1, ({ type, sizeBytes }) => type === 'file' && bytes(sizeBytes)],
      ['>Modified', 1, ({ modifiedMs }) => html`<${Age} time=${new Date(modifiedMs).toISOString()} />`]]} />`;
}

export function Run({ job }) {
  const { namespace, name } = job.metadata;
  const [first] = workspacesOf(job);
  return html`<${Panel} title="Run"><${Facts} facts=${[['Command', html`<code>${commandOf(job)}</code>`], ['Owner', ownerOf(job)],
      ['Fetch the results', first && html`<code>shoal cp -n ${namespace} job/${name}: .</code>`]]} /><//>
    ${first && html`<${Files} claim=${first} />`}`;
}
