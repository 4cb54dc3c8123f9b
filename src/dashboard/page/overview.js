// The overview: cluster health, nodes, workloads and external addresses.
import { useState } from 'preact/hooks';
import { Bar, Empty, Panel, Search, Status, html } from './components.js';
import { Health } from './health.js';
import { images, linkTo, nodeCapacity, nodeState, runState, workloadState } from './model.js';
import { all, podsOf, podsOn } from './store.js';
import { Table } from './table.js';
import { samplesOf } from './usage.js';

const byName = (a, b) => (a.metadata.name < b.metadata.name ? -1 : 1);

// Omits ReplicaSets that are revisions of a Deployment.
const workloads = () => [...['deployments', 'statefulsets', 'daemonsets'].flatMap(all),
  ...all('replicasets').filter((set) => !set.metadata.ownerReferences?.length)];

function NodeCard({ node }) {
  const { state, tone, cordoned } = nodeState(node);
  const name = node.metadata.name;
  const count = podsOn(name).filter((pod) => !pod.summary.done).length;
  return html`<a class="card" href=${`#/node/${name}`}>
    <header><strong>${name}</strong><${Status} tone=${cordoned && tone === 'good' ? 'warn' : tone}>${cordoned ? 'cordoned' : state}<//></header>
    ${nodeCapacity(node, samplesOf('nodes', node)).map((bar) => html`<${Bar} ...${bar} />`)}
    <footer>${count} ${count === 1 ? 'pod' : 'pods'}</footer></a>`;
}

// A workload's pod count per node, such as "m1 ×2".
const NODES_SHOWN = 5;
function Placement({ pods }) {
  const counts = new Map();
  for (const pod of pods) counts.set(pod.spec?.nodeName, (counts.get(pod.spec?.nodeName) ?? 0) + 1);
  const more = counts.size - NODES_SHOWN;
  return html`<span class="placement">${[...counts].sort().slice(0, NODES_SHOWN).map(([name, count]) => html`<span key=${name}>${name}${count > 1 ? ` ×${count}` : ''}</span>`)}
    ${more > 0 ? html`<span>and ${more} more</span>` : ''}</span>`;
}

// The addresses of Ingresses, and of NodePort and LoadBalancer Services.
function ExternalAddresses({ nodes }) {
  const address = nodes.find((node) => nodeState(node).state === 'alive')?.status?.addresses?.[0]?.address ?? location.hostname;
  const routes = all('ingresses').flatMap((ingress) => (ingress.spec?.rules ?? []).flatMap((rule) => (rule.http?.paths ?? []).map((path) => {
    const secure = ingress.spec.tls?.some((entry) => !entry.hosts || entry.hosts.includes(rule.host));
    return { key: `${ingress.metadata.uid}${rule.host}${path.path}`, url: `${secure ? 'https' : 'http'}://${rule.host || address}${path.path ?? '/'}`,
      backend: `${path.backend?.service?.name} (Ingress ${ingress.metadata.name})` };
  })));
  const ports = all('services').filter((service) => ['NodePort', 'LoadBalancer'].includes(service.spec?.type)).flatMap((service) => service.spec.ports.map((port) => ({
    key: `${service.metadata.uid}${port.port}`, url: `http://${address}:${service.spec.type === 'LoadBalancer' ? port.port : port.nodePort}`,
    backend: `${service.metadata.name} (${port.protocol ?? 'TCP'} port ${service.spec.type === 'LoadBalancer' ? port.port : port.nodePort} on every node)` })));
  const items = [...routes, ...ports];
  const row = ({ key, url, backend }) => ({ key, cells: [html`<a href=${url} target="_blank" rel="noreferrer">${url}</a>`, backend] });
  return items.length === 0 ? '' : html`<${Panel} title="External addresses" count=${items.length}>
    <${Table} columns=${[['Address'], ['Service']]} items=${items} row=${row} /><//>`;
}

// The row of a pod that has no controller.
const podRow = (pod) => ({ key: pod.metadata.uid, cells: [html`<a href=${linkTo(pod)}>${pod.metadata.name}</a> <small>Pod</small>`,
  pod.metadata.namespace, html`<${Status} tone=${pod.summary.tone}>${pod.summary.status}<//>`, pod.spec?.nodeName,
  html`<code>${pod.spec.containers.map((container) => container.image).join(', ')}</code>`] });

function workloadRow(workload) {
  if (workload.kind === 'Pod') return podRow(workload);
  const state = workloadState(workload);
  return { key: workload.metadata.uid, cells: [
    html`<a href=${linkTo(workload)}>${workload.metadata.name}</a> <small>${workload.kind}</small>`, workload.metadata.namespace,
    html`<${Status} tone=${state.tone}>${state.ready}/${state.desired}<//>${state.rolling ? html` <small>updating</small>` : ''}`,
    html`<${Placement} pods=${podsOf(workload)} />`, html`<code>${images(workload).join(', ')}</code>`] };
}

const SEARCH_THRESHOLD = 12;
function Workloads({ list }) {
  const [query, setQuery] = useState('');
  const items = list.filter((item) => `${item.metadata.namespace}/${item.metadata.name} ${item.kind}`.toLowerCase().includes(query.toLowerCase()));
  const search = list.length > SEARCH_THRESHOLD ? html`<${Search} label="Filter workloads" value=${query} onChange=${setQuery} />` : '';
  return html`<${Panel} title="Workloads" count=${list.length} actions=${html`${search}<a class="button" href="#/apply">Apply a manifest</a>`}>
    ${list.length === 0 ? html`<${Empty}>No workloads yet. <a href="#/apply">Apply a manifest</a> to create one.<//>`
      : html`<${Table} columns=${[['Name', 4], ['Namespace', 2], ['Ready', 2], ['Nodes', 3], ['Image', 4]]} items=${items} row=${workloadRow} />`}<//>`;
}

// The Jobs and pipeline runs in progress.
function InProgress() {
  const jobs = all('jobs').filter((job) => !workloadState(job).finished && job.metadata.ownerReferences?.[0]?.kind !== 'PipelineRun')
    .map((job) => ({ link: linkTo(job), name: job.metadata.name }));
  const runs = all('pipelineruns').filter((run) => !runState(run).done).map((run) => ({ link: linkTo(run), name: run.metadata.name }));
  const items = [...runs, ...jobs];
  return items.length === 0 ? '' : html`<p>In progress: ${items.slice(0, 5).map(({ link, name }, index) => html`${index ? ', ' : ''}<a key=${link} href=${link}>${name}</a>`)}
    ${items.length > 5 ? html` and <a href="#/jobs">${items.length - 5} more</a>` : ''}</p>`;
}

const Totals = ({ nodes, pods }) => html`<p>${nodes.filter((node) => nodeState(node).state === 'alive').length} of ${nodes.length} nodes alive,
  ${' '}${pods.filter(({ summary }) => summary.healthy && !summary.done).length} pods running</p>`;

export function Overview() {
  const nodes = [...all('nodes')].sort(byName);
  const pods = all('pods');
  const list = workloads().sort(byName);
  const barePods = pods.filter((pod) => !pod.metadata.ownerReferences?.length);
  return html`<${Health}><${Totals} nodes=${nodes} pods=${pods} /><${InProgress} /><//>
    <${Panel} title="Nodes" count=${nodes.length}><div class="cards">${nodes.map((node) => html`<${NodeCard} key=${node.metadata.uid ?? node.metadata.name} node=${node} />`)}</div><//>
    <${Workloads} list=${[...list, ...barePods]} />
    <${ExternalAddresses} nodes=${nodes} />`;
}
