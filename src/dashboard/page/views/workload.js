// Details of a Deployment, StatefulSet, DaemonSet, ReplicaSet or Job: pods by node, usage, revisions, logs and events.
import { Action, Delete, canChange, patchAsking } from '../actions.js';
import { Usage } from '../chart.js';
import { Facts, Images, Link, NotFound, Panel, Title, commas, link, nodeLink } from '../components.js';
import { html, orElse } from '../known.js';
import { Pods, RelatedEvents, workloadStatus } from '../lists.js';
import { Logs } from '../logs.js';
import { claimNames, images, podState, revisionHash, revisionNumber, revisionTemplate, workloadState } from '../model.js';
import { Queue } from '../queue.js';
import { RESOURCES, linkTo, resourceOf } from '../resources.js';
import { can } from '../session.js';
import { find, ownedBy, podsOf } from '../store.js';
import { Revisions } from '../yaml.js';
import { Run, isRun } from './runs.js';
import { addressesOf, servicesOf } from './services.js';
import { WorkloadServing } from './serving.js';

const COMPACT_ABOVE = 200; // With more pods, the tiles are smaller.
// The resource that holds the revisions of each kind that has rollouts.
const REVISIONS = { Deployment: 'replicasets', StatefulSet: 'controllerrevisions', DaemonSet: 'controllerrevisions' };

const revisionsOf = (workload) => [...ownedBy(REVISIONS[workload.kind], workload)].sort((a, b) => revisionNumber(b) - revisionNumber(a));

// One tile per pod, outlined if the pod runs an old revision.
function Tiles({ workload }) {
  const pods = podsOf(workload);
  const newest = workload.kind === 'Deployment' && orElse(() => revisionsOf(workload)[0]);
  const currentHash = newest ? revisionHash(newest) : workload.status?.updateRevision;
  const isOld = (pod) => Boolean(currentHash) && revisionHash(pod) !== currentHash;
  const nodes = [...new Set(pods.map((pod) => pod.spec?.nodeName))].sort();
  const tile = (pod) => html`<a key=${pod.metadata.uid} tabindex="-1" href=${linkTo(pod)} class=${`${podState(pod).tone}${isOld(pod) ? ' old' : ''}`}
    title=${`${pod.metadata.name}: ${podState(pod).status}${isOld(pod) ? ', old revision' : ''}`}></a>`;
  return pods.length > 1 && html`<ul class="node-tiles">${nodes.map((node) => html`<li key=${node}>${nodeLink(node) ?? 'unscheduled'}
    <span class=${pods.length > COMPACT_ABOVE ? 'tiles compact' : 'tiles'} aria-hidden="true">${pods.filter((pod) => pod.spec?.nodeName === node).map(tile)}</span></li>`)}</ul>
    ${pods.some(isOld) && html`<p class="description">Outlined pods still run an old revision.</p>`}`;
}

function Rollouts({ workload }) {
  const read = () => revisionsOf(workload).map((revision, index) => ({ id: revision.metadata.uid, name: String(revisionNumber(revision)), current: index === 0,
    time: revision.metadata.creationTimestamp, value: revisionTemplate(revision) }));
  const rollBack = ({ name, current, value }) => (current ? html`<small>Current</small>` : html`<${Action} allowed=${canChange('patch', workload)} title=${`Roll back to revision ${name}`}
    run=${() => patchAsking(`Roll back to revision ${name}?`, workload, [{ op: 'replace', path: '/spec/template', value }])}>Roll back<//>`);
  return html`<${Revisions} title="Revisions" read=${read}
    columns=${[['Image', 5, ({ value }) => html`<${Images} names=${images({ spec: { template: value } })} />`], ['>', 1.5, rollBack]]} />`;
}

function Actions({ workload, desired }) {
  const { kind, metadata: { name } } = workload;
  const scale = (replicas, sign) => html`<${Action} allowed title=${`Scale ${name} to ${replicas}`} run=${() => patchAsking(undefined, workload, { spec: { replicas } }, 'scale')}>${sign}<//>`;
  const restart = () => patchAsking(`Start a rolling restart of ${name}?`, workload,
    { spec: { template: { metadata: { annotations: { 'kubectl.kubernetes.io/restartedAt': new Date().toISOString() } } } } });
  return html`${['Deployment', 'StatefulSet', 'ReplicaSet'].includes(kind) && canChange('patch', workload, 'scale') && html`<span class="scale" role="group" aria-label="Replicas">
      ${scale(Math.max(0, desired - 1), '−')}<span class="count">${desired}</span>${scale(desired + 1, '+')}</span>`}
    <${Action} allowed=${kind in REVISIONS && canChange('patch', workload)} title=${`Restart ${name}`} run=${restart}>Restart<//>
    <${Delete} object=${workload} confirmation=${`Delete ${name} and its pods?`} />`;
}

// The Services, addresses and volumes of a workload, as far as the user may list them.
function Connections({ workload, services }) {
  const { namespace } = workload.metadata;
  const claims = [...new Set([workload.spec.template, ...orElse(() => podsOf(workload), [])].flatMap((pod) => claimNames(pod?.spec)))];
  const addresses = orElse(() => addressesOf(namespace, services), []);
  return services.length + claims.length > 0 && html`<${Panel} title="Connections"><${Facts} facts=${[['Addresses', addresses.length && addresses],
    ['Services', services.length && commas(services.map(link))],
    ['Volumes', claims.length && commas(claims.map((name) => html`<${Link} kind="PersistentVolumeClaim" namespace=${namespace} name=${name} />`))]]} /><//>`;
}

// Nodes record the workload of each log. That of a ReplicaSet's pod may be its Deployment, so a ReplicaSet uses its labels.
function logSubject(kind, namespace, name, workload) {
  const { plural, group } = RESOURCES.get(resourceOf(kind));
  const labels = kind === 'ReplicaSet' && workload?.spec.selector?.matchLabels;
  return labels ? { labelSelector: Object.entries(labels).map((pair) => pair.join('=')).join() } : { owner: `${plural}.${group}/${namespace}/${name}` };
}

export function Workload({ kind, namespace, name }) {
  const workload = find(resourceOf(kind), namespace, name);
  const subject = logSubject(kind, namespace, name, workload);
  if (!workload) return html`<${NotFound} subject=${`${kind} ${name}`} /><${Logs} namespace=${namespace} subject=${subject} />`;
  const state = workloadState(workload);
  const services = can('list', 'services', namespace) ? orElse(() => servicesOf(workload), []) : [];
  const pods = () => podsOf(workload);
  return html`<${Title} object=${workload} actions=${html`<${Actions} workload=${workload} desired=${state.desired} />`}>
      ${workloadStatus(workload)}
      ${state.rolling && html`<span><progress value=${state.updated} max=${state.desired} aria-label="Rollout progress"></progress> ${state.updated} of ${state.desired} updated</span>`}<//>
    ${!state.finished && state.ready < state.desired && html`<${Queue} workload=${workload} />`}
    ${isRun(workload) && html`<${Run} job=${workload} />`}
    <${Pods} read=${pods}><div class="quiet"><${Tiles} workload=${workload} /></div><//>
    <${Connections} workload=${workload} services=${services} />
    <${WorkloadServing} workload=${workload} services=${services} />
    ${!state.finished && state.desired > 0 && html`<${Usage} read=${pods} />`}
    ${kind in REVISIONS && can('list', REVISIONS[kind], namespace) && html`<${Rollouts} workload=${workload} />`}
    <${Logs} namespace=${namespace} subject=${subject} read=${pods} />
    <${RelatedEvents} object=${workload} />`;
}
