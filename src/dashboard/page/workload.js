// A Deployment, StatefulSet, DaemonSet, ReplicaSet or Job: its pods by machine, versions, use, logs and events.
import { useEffect, useState } from 'preact/hooks';
import { Requests, Use } from './chart.js';
import { Button } from './commands.js';
import { LogsOf } from './logs.js';
import { WORKLOAD_RESOURCES, command, images, linkTo, newestHash, versionHash, workloadState } from './model.js';
import { Age, Empty, Mark, Panel, Search, html } from './components.js';
import { all, find, getJson, podsOf } from './store.js';
import { EventTable, PodTable, Table, Timeline } from './table.js';

const SEARCHED = 12; // so many pods are seen at a glance
const MANY = 200; // whose spots are small

export const Gone = ({ what }) => html`<${Empty}>${what} is not there (any more). <a href="#/">Back to the overview</a><//>`;

const EVENTS_SHOWN = 20;
export const Events = ({ events }) => html`<${Panel} title="Events" tools=${html`<a href="#/events">All</a>`}>
  <${Timeline} events=${events} />
  <${EventTable} limit=${EVENTS_SHOWN} events=${events} /><//>`;

export function Pods({ pods, withMachine, children }) {
  const [wanted, setWanted] = useState('');
  const search = pods.length > SEARCHED ? html`<${Search} label="Find a pod" value=${wanted} onText=${setWanted} />` : '';
  return html`<${Panel} title="Pods" count=${pods.length} tools=${search}>${children}
    <${PodTable} pods=${pods} wanted=${wanted} withMachine=${withMachine} /><//>`;
}

// ---- where its pods are: a spot for each, hollow while it has an older version

function Spots({ workload, pods }) {
  const newest = newestHash(workload, all('replicasets'));
  const places = new Map();
  for (const pod of pods) {
    const name = pod.spec?.nodeName ?? 'not placed yet';
    places.set(name, [...(places.get(name) ?? []), pod]);
  }
  const isOld = (pod) => newest !== '' && versionHash(pod) !== newest;
  return html`<ul class="places">${[...places].sort().map(([name, mine]) => {
    return html`<li key=${name}><a href=${`#/machine/${name}`}>${name}</a>
      <span class=${pods.length > MANY ? 'spots many' : 'spots'} aria-hidden="true">${mine.map((pod) => html`<a key=${pod.metadata.uid} tabindex="-1" href=${linkTo(pod)}
        class=${`${pod.summary.tone}${isOld(pod) ? ' old' : ''}`} title=${`${pod.metadata.name}: ${pod.summary.status}${isOld(pod) ? ', older version' : ''}`}></a>`)}</span></li>`;
  })}</ul>${pods.some(isOld) ? html`<p class="about">Hollow: still the version before.</p>` : ''}`;
}

// ---- versions

// Of Deployments they are ReplicaSets, which are watched; those of the others are read when they change.
function useRevisions(workload) {
  const [read, setRead] = useState([]);
  const { namespace, uid, generation } = workload.metadata;
  const watched = workload.kind === 'Deployment';
  const revision = workload.status?.updateRevision;
  useEffect(() => {
    if (!watched) getJson(`/apis/apps/v1/namespaces/${namespace}/controllerrevisions`).then(({ items }) => setRead(items)).catch(() => {});
  }, [watched, namespace, generation, revision]);
  return (watched ? all('replicasets') : read).filter((item) => item.metadata.ownerReferences?.some((owner) => owner.uid === uid))
    .map((item) => ({ number: Number(item.revision ?? item.metadata.annotations?.['deployment.kubernetes.io/revision'] ?? 0),
      images: images(item.spec?.template ? item : item.data ?? {}), time: item.metadata.creationTimestamp }))
    .sort((a, b) => b.number - a.number);
}

function Versions({ workload }) {
  const revisions = useRevisions(workload);
  if (revisions.length < 2) return '';
  const undo = (number) => ['rollout', 'undo', '-n', workload.metadata.namespace, command(workload), '--to-revision', String(number)];
  const row = (revision) => ({ key: revision.number, cells: [html`<code>${revision.images.join(', ')}</code>`, revision.number,
    html`<${Age} time=${revision.time} />`, revision === revisions[0] ? 'in use'
      : html`<${Button} words=${undo(revision.number)} ask=${`Go back to version ${revision.number}?`}>Go back<//>`] });
  return html`<${Panel} title="Versions" count=${revisions.length}>
    <${Table} columns=${[['Image', 5], ['>Version'], ['>Age'], ['>', 1.5]]} items=${revisions} row=${row} /><//>`;
}

// ---- all of it

function Scale({ workload, wanted }) {
  const words = (count) => ['scale', '-n', workload.metadata.namespace, command(workload), '--replicas', String(count)];
  return html`<span class="scale" role="group" aria-label="Replicas"><${Button} label="One less" words=${words(Math.max(0, wanted - 1))}>−<//>
    <span class="count">${wanted}</span><${Button} label="One more" words=${words(wanted + 1)}>+<//></span>`;
}

function Tools({ workload, wanted }) {
  const { kind, metadata: { name, namespace } } = workload;
  const place = ['-n', namespace, command(workload)];
  return html`<div class="tools">${['Deployment', 'StatefulSet', 'ReplicaSet'].includes(kind) ? html`<${Scale} workload=${workload} wanted=${wanted} />` : ''}
    ${!['Job', 'ReplicaSet'].includes(kind) ? html`<${Button} words=${['rollout', 'restart', ...place]} ask=${`Restart all pods of ${name}, some at a time?`}>Restart<//>` : ''}
    <${Button} words=${['delete', ...place]} ask=${`Delete ${name} and its pods?`}>Delete<//></div>`;
}

const servicesOf = ({ metadata, spec }) => all('services').filter((service) => service.metadata.namespace === metadata.namespace && service.spec.selector &&
  Object.entries(service.spec.selector).every(([key, value]) => spec.template?.metadata?.labels?.[key] === value));

export function Workload({ kind, namespace, name }) {
  const workload = find(WORKLOAD_RESOURCES[kind], namespace, name);
  if (!workload) return html`<${Gone} what=${`${kind} ${name}`} />`;
  const state = workloadState(workload);
  const pods = podsOf(workload);
  const isMine = ({ involvedObject: object, related }) => [object, related].some((one) =>
    one?.kind === kind && one.name === name && one.namespace === namespace);
  const progress = state.rolling ? html`<progress value=${state.updated} max=${state.wanted} aria-label="Update"></progress> ${state.updated} of ${state.wanted} updated` : '';
  return html`<header class="title"><h1>${name}</h1><small>${kind} in ${namespace}</small>
      <${Mark} tone=${state.tone}>${state.ready}/${state.wanted} ${kind === 'Job' ? 'done' : 'ready'}<//>${progress}
      <${Tools} workload=${workload} wanted=${state.wanted} /></header>
    <${Pods} pods=${pods}>${pods.length > 1 ? html`<${Spots} workload=${workload} pods=${pods} />` : ''}<//>
    ${pods.length ? html`<${Use} kind="pods" objects=${pods}><${Requests} services=${servicesOf(workload)} /><//>` : ''}
    <${Versions} workload=${workload} />
    ${pods.length ? html`<${LogsOf} pods=${pods} namespace=${namespace} words=${[command(workload)]} />` : ''}
    <${Events} events=${all('events').filter(isMine)} />`;
}
