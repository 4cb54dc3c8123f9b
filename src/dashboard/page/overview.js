// What is not well, the machines, and what runs on them.
import { useState } from 'preact/hooks';
import { Health } from './health.js';
import { images, linkTo, machineRoom, machineState, runState, workloadState } from './model.js';
import { Bar, Empty, Mark, Panel, Search, html } from './components.js';
import { all, podsOf, podsOn } from './store.js';
import { Table } from './table.js';
import { useOf } from './usage.js';

const byName = (a, b) => (a.metadata.name < b.metadata.name ? -1 : 1);

// Of ReplicaSets those that users wrote; the others are versions of Deployments.
const workloads = () => [...['deployments', 'statefulsets', 'daemonsets'].flatMap(all),
  ...all('replicasets').filter((set) => !set.metadata.ownerReferences?.length)];

function Machine({ node }) {
  const { state, tone, cordoned } = machineState(node);
  const name = node.metadata.name;
  const count = podsOn(name).filter((pod) => !pod.summary.done).length;
  return html`<a class="card" href=${`#/machine/${name}`}>
    <header><strong>${name}</strong><${Mark} tone=${cordoned && tone === 'good' ? 'warn' : tone}>${cordoned ? 'takes no new pods' : state}<//></header>
    ${machineRoom(node, useOf('nodes', node)).map((bar) => html`<${Bar} ...${bar} />`)}
    <footer>${count} ${count === 1 ? 'pod' : 'pods'}</footer></a>`;
}

// How many pods it has on which machine: "m1 ×2".
const PLACES_SHOWN = 5;
function Where({ pods }) {
  const places = new Map();
  for (const pod of pods) places.set(pod.spec?.nodeName, (places.get(pod.spec?.nodeName) ?? 0) + 1);
  const more = places.size - PLACES_SHOWN;
  return html`<span class="where">${[...places].sort().slice(0, PLACES_SHOWN).map(([name, count]) => html`<span key=${name}>${name}${count > 1 ? ` ×${count}` : ''}</span>`)}
    ${more > 0 ? html`<span>and ${more} more</span>` : ''}</span>`;
}

// Where people from outside reach what runs here.
function Doors({ nodes }) {
  const machine = nodes.find((node) => machineState(node).state === 'alive')?.status?.addresses?.[0]?.address ?? location.hostname;
  const web = all('ingresses').flatMap((ingress) => (ingress.spec?.rules ?? []).flatMap((rule) => (rule.http?.paths ?? []).map((path) => {
    const secure = ingress.spec.tls?.some((entry) => !entry.hosts || entry.hosts.includes(rule.host));
    return { key: `${ingress.metadata.uid}${rule.host}${path.path}`, url: `${secure ? 'https' : 'http'}://${rule.host || machine}${path.path ?? '/'}`,
      to: `${path.backend?.service?.name}, by Ingress ${ingress.metadata.name}` };
  })));
  const ports = all('services').filter((service) => ['NodePort', 'LoadBalancer'].includes(service.spec?.type)).flatMap((service) => service.spec.ports.map((port) => ({
    key: `${service.metadata.uid}${port.port}`, url: `http://${machine}:${service.spec.type === 'LoadBalancer' ? port.port : port.nodePort}`,
    to: `${service.metadata.name}, by port ${service.spec.type === 'LoadBalancer' ? port.port : port.nodePort} (${port.protocol ?? 'TCP'}) of every machine` })));
  const items = [...web, ...ports];
  const row = ({ key, url, to }) => ({ key, cells: [html`<a href=${url} target="_blank" rel="noreferrer">${url}</a>`, to] });
  return items.length === 0 ? '' : html`<${Panel} title="Open to the outside" count=${items.length}>
    <${Table} columns=${[['Address'], ['Leads to']]} items=${items} row=${row} /><//>`;
}

// One that nobody looks after.
const podRow = (pod) => ({ key: pod.metadata.uid, cells: [html`<a href=${linkTo(pod)}>${pod.metadata.name}</a> <small>Pod</small>`,
  pod.metadata.namespace, html`<${Mark} tone=${pod.summary.tone}>${pod.summary.status}<//>`, pod.spec?.nodeName,
  html`<code>${pod.spec.containers.map((container) => container.image).join(', ')}</code>`] });

function row(workload) {
  if (workload.kind === 'Pod') return podRow(workload);
  const state = workloadState(workload);
  return { key: workload.metadata.uid, cells: [
    html`<a href=${linkTo(workload)}>${workload.metadata.name}</a> <small>${workload.kind}</small>`, workload.metadata.namespace,
    html`<${Mark} tone=${state.tone}>${state.ready}/${state.wanted}<//>${state.rolling ? html` <small>updating</small>` : ''}`,
    html`<${Where} pods=${podsOf(workload)} />`, html`<code>${images(workload).join(', ')}</code>`] };
}

const SEARCHED = 12;
function Workloads({ list }) {
  const [wanted, setWanted] = useState('');
  const items = list.filter((item) => `${item.metadata.namespace}/${item.metadata.name} ${item.kind}`.toLowerCase().includes(wanted.toLowerCase()));
  const search = list.length > SEARCHED ? html`<${Search} label="Find a workload" value=${wanted} onText=${setWanted} />` : '';
  return html`<${Panel} title="Workloads" count=${list.length} tools=${html`${search}<a class="button" href="#/apply">Apply a file</a>`}>
    ${list.length === 0 ? html`<${Empty}>Nothing runs yet. <a href="#/apply">Apply a file</a> to begin.<//>`
      : html`<${Table} columns=${[['Name', 4], ['Namespace', 2], ['Ready', 2], ['Where', 3], ['Image', 4]]} items=${items} row=${row} />`}<//>`;
}

// Jobs and pipelines that are at work now.
function Busy() {
  const jobs = all('jobs').filter((job) => !workloadState(job).ended && job.metadata.ownerReferences?.[0]?.kind !== 'PipelineRun')
    .map((job) => ({ link: linkTo(job), name: job.metadata.name }));
  const runs = all('pipelineruns').filter((run) => !runState(run).done).map((run) => ({ link: linkTo(run), name: run.metadata.name }));
  const items = [...runs, ...jobs];
  return items.length === 0 ? '' : html`<p>At work: ${items.slice(0, 5).map(({ link, name }, at) => html`${at ? ', ' : ''}<a key=${link} href=${link}>${name}</a>`)}
    ${items.length > 5 ? html` and <a href="#/jobs">${items.length - 5} more</a>` : ''}</p>`;
}

const Totals = ({ nodes, pods }) => html`<p>${nodes.filter((node) => machineState(node).state === 'alive').length} of ${nodes.length} machines alive,
  ${' '}${pods.filter(({ summary }) => summary.healthy && !summary.done).length} pods running</p>`;

export function Overview() {
  const nodes = [...all('nodes')].sort(byName);
  const pods = all('pods');
  const list = workloads().sort(byName);
  const alone = pods.filter((pod) => !pod.metadata.ownerReferences?.length);
  return html`<${Health}><${Totals} nodes=${nodes} pods=${pods} /><${Busy} /><//>
    <${Panel} title="Machines" count=${nodes.length}><div class="cards">${nodes.map((node) => html`<${Machine} key=${node.metadata.uid ?? node.metadata.name} node=${node} />`)}</div><//>
    <${Workloads} list=${[...list, ...alone]} />
    <${Doors} nodes=${nodes} />`;
}
