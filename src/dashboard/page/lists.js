// The pods, workloads and events that several pages show.
import { Age, Link, Status, link, nodeLink, now } from './components.js';
import { html, known, orElse } from './known.js';
import { bytes, cores, duration, podMessage, podState, workloadState, workloadTone } from './model.js';
import { kindOf } from './resources.js';
import { can } from './session.js';
import { around, podsOf } from './store.js';
import { List, ageColumn } from './table.js';
import { latestOf } from './usage.js';

// ---- pods

const RANK = { bad: 0, warn: 1, good: 2, dim: 3 };
const bySeverity = (pods) => pods.map((pod) => [`${RANK[podState(pod).tone]} ${pod.metadata.name}`, pod]).sort(([a], [b]) => (a < b ? -1 : 1)).map(([, pod]) => pod);

export const podStatus = (pod) => html`<${Status} tone=${podState(pod).tone}>${podState(pod).status}<//>`;
const usageCell = (column, format) => (pod) => pod.status?.phase === 'Running' && format(latestOf(pod)[column]);

// Unhealthy pods are listed first. `place` is the column that says where a pod is.
export const Pods = ({ title, read, place = ['Node', 1.2, (pod) => nodeLink(pod.spec?.nodeName)], children }) => html`<${List} title=${title || 'Pods'} read=${() => bySeverity(read())}
  empty="No pods." textOf=${(pod) => `${pod.metadata.name} ${podState(pod).status} ${pod.spec?.nodeName}`} columns=${[['Pod', 3.5, link],
    ['Status', 3.5, (pod) => html`${podStatus(pod)} <span class="message" title=${podMessage(pod)}>${podMessage(pod)}</span>`], place,
    ['>Ready', 0.9, (pod) => podState(pod).ready], ['>Restarts', 1.1, (pod) => podState(pod).restarts],
    ['>CPU', 0.9, usageCell(1, cores)], ['>Memory', 1.2, usageCell(2, bytes)], ageColumn]}>${children}<//>`;

// ---- workloads

// Only a workload that lacks pods depends on its pods and the time.
export function workloadToneNow(workload) {
  const { tone } = workloadState(workload);
  return tone === 'warn' ? orElse(() => workloadTone(workload, podsOf(workload), now.value), tone) : tone;
}

function WorkloadStatus({ workload }) {
  const { ready, desired } = workloadState(workload);
  return html`<${Status} tone=${workloadToneNow(workload)}>${ready}/${desired} ${workload.kind === 'Job' ? 'completed' : 'ready'}<//>`;
}
export const workloadStatus = (workload) => html`<${WorkloadStatus} workload=${workload} />`;

// ---- events

const RELATED_EVENTS_MAX = 10;
const timeOf = (event) => event.lastTimestamp ?? event.eventTime ?? event.metadata.creationTimestamp;
const latestFirst = (events) => [...events].sort((a, b) => (timeOf(a) < timeOf(b) ? 1 : -1));
const toneOf = (event) => (event.type === 'Warning' ? 'warn' : 'dim');
const subjectOf = ({ involvedObject: object = {} }) => `${object.kind?.toLowerCase()}/${object.name}`;

// Shows events as dots on a time axis, from the oldest event to now.
function Timeline({ events }) {
  if (events.length < 2) return '';
  const times = events.map((event) => Date.parse(timeOf(event)));
  const first = Math.min(...times);
  const span = Math.max(now.value - first, 1);
  return html`<div class="timeline" aria-hidden="true"><small>${duration(span)} ago</small><div>${events.map((event, index) =>
    html`<i class=${toneOf(event)} style=${{ left: `${(100 * (times[index] - first)) / span}%` }} title=${`${event.reason}: ${event.message}`}></i>`)}</div><small>now</small></div>`;
}

export const EventList = ({ read, columns = [], ...list }) => html`<${List} title="Events" read=${() => latestFirst(read())} empty="No recent events."
  textOf=${(event) => `${event.reason} ${subjectOf(event)} ${event.message}`} ...${list} columns=${[
    ['Reason', 2.2, (event) => html`<${Status} tone=${toneOf(event)}>${event.reason}<//>`], ...columns,
    ['Object', 3.3, (event) => html`<${Link} ...${event.involvedObject}>${subjectOf(event)}<//>`],
    ['Message', 6, ({ message }) => html`<span title=${message}>${message}</span>`], ['>Age', 1, (event) => html`<${Age} time=${timeOf(event)} />`]]} />`;

// The latest events about an object. Those about a node include the events that it has reported.
export function RelatedEvents({ object }) {
  const kind = kindOf(object), { namespace = '', name } = object.metadata;
  const isRelated = ({ involvedObject, related, source }) => (kind === 'Node' && source?.host === name) ||
    [involvedObject, related].some((other) => other && kindOf(other) === kind && other.name === name && (other.namespace ?? '') === namespace);
  const read = () => latestFirst(around('events', namespace).filter(isRelated)).slice(0, RELATED_EVENTS_MAX);
  return can('list', 'events', namespace) && html`<${EventList} title="Latest events" read=${read} actions=${html`<a href="#/events">View all</a>`}>
    <div class="quiet">${known(() => html`<${Timeline} events=${read()} />`)}</div><//>`;
}
