// Models and other source volumes, by their URLs.
import { useEffect, useState } from 'preact/hooks';
import { Bar, Status, commas, link } from './components.js';
import { html, orElse, together } from './known.js';
import { containerStatuses, podState } from './model.js';
import { allows } from './session.js';
import { all, allOf, podsOf } from './store.js';
import { List, namespaceColumn } from './table.js';

const URL_CHARS_MAX = 160; // As in the messages of pods.
const WORKLOADS = ['deployments', 'statefulsets', 'daemonsets', 'jobs'];

export const sourcesOf = ({ spec }) => ((spec?.template?.spec ?? spec)?.volumes ?? []).map(({ csi }) => csi).filter((csi) => csi?.driver === 'source.shoal.dev');
// The query may be a signature.
const urlOf = ({ volumeAttributes }) => (volumeAttributes?.url ?? '').split('?')[0];

// Returns the workloads that have sources, and such pods as belong to none of them.
export function sourceUsers() {
  const allowed = together(...WORKLOADS.map((resource) => () => allows('list', resource)));
  const [pods, ...lists] = allOf(['pods', ...WORKLOADS.filter((_, index) => allowed[index])]).map((list) => list.filter((object) => sourcesOf(object).length > 0));
  const owned = new Set(lists.flat().flatMap(podsOf));
  return [...lists.flat(), ...pods.filter((pod) => !owned.has(pod))];
}

// Returns one { url, metadata, users, pods } for each URL of a namespace. During an update, a workload has the old and the new one.
function modelsOf(users) {
  const models = new Map();
  for (const user of users) {
    const { namespace } = user.metadata, pods = (user.kind === 'Pod' ? [user] : podsOf(user)).filter((pod) => !podState(pod).done);
    for (const url of new Set([user, ...pods].flatMap(sourcesOf).map(urlOf))) {
      const key = `${namespace} ${url}`, model = models.get(key) ?? models.set(key, { url, metadata: { namespace, name: url }, users: [], pods: [] }).get(key);
      model.users.push(user);
      model.pods.push(...pods);
    }
  }
  return [...models.keys()].sort().map((key) => models.get(key));
}

// A pod reports the download that it waits for, or that its replacement does.
function downloadOf(pod, url) {
  const reports = [...containerStatuses(pod).map(({ state }) => state?.waiting), pod.status];
  const subject = `source "${url.slice(0, URL_CHARS_MAX)}": `;
  const text = reports.find((report) => report?.message?.includes(subject))?.message.split(subject)[1];
  if (!text) return undefined;
  const [, used, capacity, note] = /^(\d+) of (\d+) MB(.*)/.exec(text) ?? [];
  return used ? html`<${Bar} name=${`${pod.spec.nodeName}${note}`} read=${() => ({ used, capacity })} format=${String} suffix=" MB" />`
    : html`<div><${Status} tone=${/^(resolving|waiting)/.test(text) ? 'warn' : 'bad'}>${pod.spec.nodeName}<//> <span class="message">${text}</span></div>`;
}

function modelState({ url, pods }) {
  const downloads = new Map(pods.map((pod) => [pod.spec.nodeName, downloadOf(pod, url)]).filter(([, download]) => download));
  const mounts = (pod) => sourcesOf(pod).map(urlOf).includes(url) && containerStatuses(pod).some(({ state, restartCount }) => state?.running || restartCount > 0);
  const nodes = [...new Set(pods.filter(mounts).map(({ spec }) => spec.nodeName))].sort();
  if (nodes.length + downloads.size === 0) return html`<${Status} tone="dim">${pods.length ? 'Waiting for a pod to start' : 'Not in use'}<//>`;
  return html`${nodes.length > 0 && html`<${Status} tone="good">Mounted on ${nodes.join(', ')}<//>`}${[...downloads.values()]}`;
}

// `read` returns workloads or pods.
export const Models = ({ read }) => html`<${List} title="Models and data" read=${() => modelsOf(read())} empty="No workload has a source volume."
  columns=${[['URL', 4, ({ url }) => html`<code>${url}</code>`], namespaceColumn(), ['Used by', 2, ({ users }) => commas(users.map(link))], ['Status', 4, modelState]]} />`;

// As `model_source_name` computes it.
async function hashOf({ volumeAttributes, nodePublishSecretRef }) {
  const description = { ...volumeAttributes, secret: nodePublishSecretRef?.name };
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(JSON.stringify(description, Object.keys(description).sort())));
  return [...new Uint8Array(digest, 0, 16)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
}

// The name of a stored image. That of a source is a hash, so its URL is shown if a workload or a pod still has it.
export function ImageName({ name }) {
  const [url, setUrl] = useState();
  const hash = /^sources\.shoal\.dev\/.*\.(\w+):data$/.exec(name)?.[1];
  const sources = hash ? orElse(() => [...sourceUsers(), ...all('pods')], []).flatMap(sourcesOf) : [];
  useEffect(() => sources.forEach(async (source) => { if (await hashOf(source) === hash) setUrl(urlOf(source)); }), [JSON.stringify(sources)]);
  return html`<div><code title=${name}>${url ?? name}</code></div>`;
}
