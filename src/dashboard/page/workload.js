// Details of a Deployment, StatefulSet, DaemonSet, ReplicaSet or Job: pods by node, revisions, usage, logs and events.
import { useEffect, useState } from 'preact/hooks';
import { Requests, Usage } from './chart.js';
import { Button } from './commands.js';
import { Age, Empty, Panel, Search, Status, html } from './components.js';
import { WorkloadLogs } from './logs.js';
import { WORKLOAD_RESOURCES, currentRevisionHash, images, linkTo, resourceName, revisionHash, workloadState } from './model.js';
import { all, find, getJson, podsOf } from './store.js';
import { EventTable, PodTable, Table, Timeline } from './table.js';

const SEARCH_THRESHOLD = 12; // Longer lists get a filter box.
const COMPACT_THRESHOLD = 200; // With more pods, the tiles are smaller.

export const NotFound = ({ subject }) => html`<${Empty}>${subject} was not found. It may have been deleted. <a href="#/">Back to the overview</a><//>`;

const EVENTS_SHOWN = 20;
export const Events = ({ events }) => html`<${Panel} title="Events" actions=${html`<a href="#/events">View all</a>`}>
  <${Timeline} events=${events} />
  <${EventTable} limit=${EVENTS_SHOWN} events=${events} /><//>`;

export function Pods({ pods, showNode, children }) {
  const [query, setQuery] = useState('');
  const search = pods.length > SEARCH_THRESHOLD ? html`<${Search} label="Filter pods" value=${query} onChange=${setQuery} />` : '';
  return html`<${Panel} title="Pods" count=${pods.length} actions=${search}>${children}
    <${PodTable} pods=${pods} query=${query} showNode=${showNode} /><//>`;
}

// ---- placement: one tile per pod, outlined if the pod runs an old revision

function Tiles({ workload, pods }) {
  const currentHash = currentRevisionHash(workload, all('replicasets'));
  const podsByNode = new Map();
  for (const pod of pods) {
    const name = pod.spec?.nodeName ?? 'unscheduled';
    podsByNode.set(name, [...(podsByNode.get(name) ?? []), pod]);
  }
  const isOld = (pod) => currentHash !== '' && revisionHash(pod) !== currentHash;
  return html`<ul class="node-tiles">${[...podsByNode].sort().map(([name, nodePods]) => {
    return html`<li key=${name}><a href=${`#/node/${name}`}>${name}</a>
      <span class=${pods.length > COMPACT_THRESHOLD ? 'tiles compact' : 'tiles'} aria-hidden="true">${nodePods.map((pod) => html`<a key=${pod.metadata.uid} tabindex="-1" href=${linkTo(pod)}
        class=${`${pod.summary.tone}${isOld(pod) ? ' old' : ''}`} title=${`${pod.metadata.name}: ${pod.summary.status}${isOld(pod) ? ', old revision' : ''}`}></a>`)}</span></li>`;
  })}</ul>${pods.some(isOld) ? html`<p class="description">Outlined pods still run an old revision.</p>` : ''}`;
}

// ---- revisions

// A Deployment's revisions are ReplicaSets, which are watched. ControllerRevisions are fetched when the workload changes.
function useRevisions(workload) {
  const [fetched, setFetched] = useState([]);
  const { namespace, uid, generation } = workload.metadata;
  const watched = workload.kind === 'Deployment';
  const revision = workload.status?.updateRevision;
  useEffect(() => {
    if (!watched) getJson(`/apis/apps/v1/namespaces/${namespace}/controllerrevisions`).then(({ items }) => setFetched(items)).catch(() => {});
  }, [watched, namespace, generation, revision]);
  return (watched ? all('replicasets') : fetched).filter((item) => item.metadata.ownerReferences?.some((owner) => owner.uid === uid))
    .map((item) => ({ number: Number(item.revision ?? item.metadata.annotations?.['deployment.kubernetes.io/revision'] ?? 0),
      images: images(item.spec?.template ? item : item.data ?? {}), time: item.metadata.creationTimestamp }))
    .sort((a, b) => b.number - a.number);
}

function Revisions({ workload }) {
  const revisions = useRevisions(workload);
  if (revisions.length < 2) return '';
  const undo = (number) => ['rollout', 'undo', '-n', workload.metadata.namespace, resourceName(workload), '--to-revision', String(number)];
  const row = (revision) => ({ key: revision.number, cells: [html`<code>${revision.images.join(', ')}</code>`, revision.number,
    html`<${Age} time=${revision.time} />`, revision === revisions[0] ? 'Current'
      : html`<${Button} args=${undo(revision.number)} confirmation=${`Roll back to revision ${revision.number}?`}>Roll back<//>`] });
  return html`<${Panel} title="Revisions" count=${revisions.length}>
    <${Table} columns=${[['Image', 5], ['>Revision'], ['>Age'], ['>', 1.5]]} items=${revisions} row=${row} /><//>`;
}

// ---- the page

function Scale({ workload, desired }) {
  const args = (count) => ['scale', '-n', workload.metadata.namespace, resourceName(workload), '--replicas', String(count)];
  return html`<span class="scale" role="group" aria-label="Replicas"><${Button} label="Scale down" args=${args(Math.max(0, desired - 1))}>−<//>
    <span class="count">${desired}</span><${Button} label="Scale up" args=${args(desired + 1)}>+<//></span>`;
}

function Actions({ workload, desired }) {
  const { kind, metadata: { name, namespace } } = workload;
  const target = ['-n', namespace, resourceName(workload)];
  return html`<div class="actions">${['Deployment', 'StatefulSet', 'ReplicaSet'].includes(kind) ? html`<${Scale} workload=${workload} desired=${desired} />` : ''}
    ${!['Job', 'ReplicaSet'].includes(kind) ? html`<${Button} args=${['rollout', 'restart', ...target]} confirmation=${`Start a rolling restart of ${name}?`}>Restart<//>` : ''}
    <${Button} args=${['delete', ...target]} confirmation=${`Delete ${name} and its pods?`}>Delete<//></div>`;
}

const servicesOf = ({ metadata, spec }) => all('services').filter((service) => service.metadata.namespace === metadata.namespace && service.spec.selector &&
  Object.entries(service.spec.selector).every(([key, value]) => spec.template?.metadata?.labels?.[key] === value));

export function Workload({ kind, namespace, name }) {
  const workload = find(WORKLOAD_RESOURCES[kind], namespace, name);
  if (!workload) return html`<${NotFound} subject=${`${kind} ${name}`} />`;
  const state = workloadState(workload);
  const pods = podsOf(workload);
  const isRelated = ({ involvedObject: object, related }) => [object, related].some((reference) =>
    reference?.kind === kind && reference.name === name && reference.namespace === namespace);
  const progress = state.rolling ? html`<progress value=${state.updated} max=${state.desired} aria-label="Rollout progress"></progress> ${state.updated} of ${state.desired} updated` : '';
  return html`<header class="title"><h1>${name}</h1><small>${kind} in ${namespace}</small>
      <${Status} tone=${state.tone}>${state.ready}/${state.desired} ${kind === 'Job' ? 'completed' : 'ready'}<//>${progress}
      <${Actions} workload=${workload} desired=${state.desired} /></header>
    <${Pods} pods=${pods}>${pods.length > 1 ? html`<${Tiles} workload=${workload} pods=${pods} />` : ''}<//>
    ${pods.length ? html`<${Usage} kind="pods" objects=${pods}><${Requests} services=${servicesOf(workload)} /><//>` : ''}
    <${Revisions} workload=${workload} />
    ${pods.length ? html`<${WorkloadLogs} pods=${pods} namespace=${namespace} args=${[resourceName(workload)]} />` : ''}
    <${Events} events=${all('events').filter(isRelated)} />`;
}
