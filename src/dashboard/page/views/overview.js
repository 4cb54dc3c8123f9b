// The overview: health, totals, nodes, workloads and GPUs.
import { Images, Panel, link, nodeLink } from '../components.js';
import { Health } from '../health.js';
import { html, known, orElse, together, unavailable } from '../known.js';
import { podStatus, workloadStatus } from '../lists.js';
import { byName, bytes, cores, counted, devicesOf, images, nodeState, podState, workloadState } from '../model.js';
import { Queue } from '../queue.js';
import { RESOURCES, kindOf, linkTo } from '../resources.js';
import { allows, can, scope, session } from '../session.js';
import { all, allOf, podsOf } from '../store.js';
import { List, ageColumn, namespaceColumn } from '../table.js';
import { NOT_SAMPLED, seriesIn } from '../usage.js';
import { canApply } from './apply.js';
import { standaloneJobs } from './jobs.js';
import { Capacity, NodeStatus, allocatedOf } from './node.js';

// ---- totals

const Total = ({ name, read }) => html`<div class="total"><small>${name}</small><strong>${known(read)}</strong></div>`;
const share = (items, isCounted) => html`${items.filter(isCounted).length} <small>of ${items.length}</small>`;

function usageSum(column) {
  const series = [...seriesIn('pods', scope.value).values()];
  if (series.length === 0) unavailable(NOT_SAMPLED);
  return series.reduce((sum, samples) => sum + samples.at(-1)[column], 0);
}

const Totals = () => html`<div class="totals">
  ${can('list', 'nodes') && html`<${Total} name="Nodes alive" read=${() => share(all('nodes'), (node) => nodeState(node).state === 'alive')} />`}
  <${Total} name="Pods ready" read=${() => share(all('pods').filter((pod) => !podState(pod).done), (pod) => podState(pod).running)} />
  ${can('list', 'jobs') && html`<${Total} name="Jobs in progress" read=${() => standaloneJobs().filter((job) => !workloadState(job).finished).length} />`}
  <${Total} name="CPU usage of pods" read=${() => html`${cores(usageSum(1))} <small>cores</small>`} />
  <${Total} name="Memory usage of pods" read=${() => bytes(usageSum(2))} /></div>`;

// ---- nodes

const NodeCard = ({ node }) => html`<a class="card" href=${linkTo(node)}><header><strong>${node.metadata.name}</strong>
  <small class="quiet">${known(() => counted(Number(allocatedOf(node).pods), 'pod'))}</small><${NodeStatus} node=${node} /></header><${Capacity} node=${node} /></a>`;

const Nodes = () => can('list', 'nodes') && html`<${Panel} title="Nodes" count=${() => all('nodes').length}>
  ${known(() => html`<div class="cards">${byName(all('nodes')).map((node) => html`<${NodeCard} key=${node.metadata.uid} node=${node} />`)}</div>`)}<//>`;

// ---- workloads

const CONTROLLERS = ['deployments', 'statefulsets', 'daemonsets'];
const OWNABLE = ['replicasets', 'pods']; // These are listed only if nothing owns them.
const LISTED = [...CONTROLLERS, ...OWNABLE];

function forbidden() {
  const allowed = together(...LISTED.map((resource) => () => allows('list', resource)));
  return LISTED.filter((_, index) => !allowed[index]);
}

// The pods and Jobs of a built-in owner are on its page. Those of a custom object are not.
const hasBuiltInOwner = ({ metadata }) => metadata.ownerReferences?.some((owner) => kindOf(owner) === owner.kind);

function workloads() {
  const hidden = forbidden();
  const resources = hidden.length === LISTED.length ? CONTROLLERS.slice(0, 1) : LISTED.filter((resource) => !hidden.includes(resource));
  return byName(allOf(resources).flatMap((items, index) => items.filter((item) => CONTROLLERS.includes(resources[index]) || !hasBuiltInOwner(item))));
}

// A workload's pod count per node, such as "m1 ×2".
const NODES_SHOWN = 5;
export function placement(workload) {
  const counts = new Map();
  for (const { spec } of workload.kind === 'Pod' ? [workload] : podsOf(workload)) if (spec?.nodeName) counts.set(spec.nodeName, (counts.get(spec.nodeName) ?? 0) + 1);
  const more = counts.size - NODES_SHOWN;
  return html`<span class="placement">${[...counts].sort().slice(0, NODES_SHOWN).map(([name, count]) => html`<span key=${name}>${name}${count > 1 && ` ×${count}`}</span>`)}
    ${more > 0 && html`<span>and ${more} more</span>`}</span>`;
}

export function readiness(workload) {
  if (workload.kind === 'Pod') return podStatus(workload);
  return html`${workloadStatus(workload)}${workloadState(workload).rolling && html` <small>updating</small>`}`;
}

const workloadColumns = () => [['Name', 3.4, (item) => html`${link(item)} <small>${item.kind}</small>`], namespaceColumn(), ['Status', 2.8, readiness], ['Nodes', 2, placement],
  ['Image', 3.4, (item) => html`<${Images} names=${images(item.kind === 'Pod' ? { spec: { template: item } } : item)} />`], ageColumn];

function Workloads() {
  const hidden = orElse(forbidden, []).map((resource) => `${RESOURCES.get(resource).kind}s`);
  return html`<${List} title="Workloads" read=${workloads} empty="No workloads." description=${hidden.length > 0 && `Your role cannot list ${hidden.join(', ')}.`}
    actions=${canApply() && html`<a class="button" href="#/apply">Apply a manifest</a>`} columns=${workloadColumns()} />`;
}

// ---- GPUs and other devices

const assignedDevices = () => byName(all('pods').filter((pod) => !podState(pod).done && devicesOf(pod).length > 0));

const Devices = () => orElse(assignedDevices, []).length > 0 && html`<${List} title="Pods with GPUs or other devices" read=${assignedDevices}
  columns=${[['Pod', 3.4, link], namespaceColumn(), ['Node', 1.2, (pod) => nodeLink(pod.spec.nodeName)],
    ['Resource', 2.4, (pod) => [...new Set(devicesOf(pod).map(({ resource }) => resource))].join(', ')],
    ['Devices', 4.2, (pod) => html`<code>${devicesOf(pod).map(({ id }) => id).join(', ')}</code>`], ageColumn]} />`;

export function Overview() {
  const { clusterWide, namespaces } = session.value;
  if (!clusterWide && namespaces.length === 0)
    return html`<${Panel} title="No namespaces" description="Your role does not give you access to any namespace. Ask an administrator for a RoleBinding." />`;
  return html`<${Health} /><${Totals} /><${Nodes} /><${Workloads} /><${Devices} /><${Queue} />`;
}
