// Requests, autoscalers, canaries and models: of all workloads, or of one.
import { Chart } from '../chart.js';
import { Link, Status, commas, link } from '../components.js';
import { html, orElse, unavailable } from '../known.js';
import { byName, conditionOf, quantity } from '../model.js';
import { resourcePath } from '../resources.js';
import { can, scope } from '../session.js';
import { Models, sourceUsers, sourcesOf } from '../sources.js';
import { all, poll, within } from '../store.js';
import { List, nameColumn, namespaceColumn } from '../table.js';
import { current, intervals, isRouted, recent, traffic } from '../traffic.js';
import { diagnosisOf, lines, routesOf } from './services.js';

const rounded = (number) => String(Number(number.toFixed(number >= 100 ? 0 : number >= 1 ? 1 : 2)));
const latency = (ms) => (ms < 1000 ? `${rounded(ms)} ms` : `${rounded(ms / 1000)} s`);

// ---- requests

function percentile95({ bucketed, buckets }) {
  if (!bucketed) unavailable('Nodes of an earlier version do not report this.');
  let seen = 0;
  const [bound] = buckets.find(([, inBucket]) => (seen += inBucket) >= 0.95 * bucketed) ?? [];
  return bound ? `≤ ${latency(bound)}` : `> ${latency(buckets.at(-1)[0])}`;
}

const rate = ({ count, seconds }) => count / seconds;
const mean = ({ count, durationMs }) => durationMs / count;
const errors = ({ count, failed }) => html`<span class=${failed ? 'bad' : ''}>${rounded((100 * failed) / count)}%</span>`;
function finished(service) {
  const sums = recent([service]);
  return sums.count > 0 ? sums : unavailable('No request has finished recently.');
}

function Charts({ services }) {
  const samples = intervals(services);
  const chart = (title, valueOf, format = rounded) => html`<${Chart} title=${title} format=${format}
    points=${samples.map((sample) => [sample.time, valueOf(sample)]).filter(([, value]) => Number.isFinite(value))} />`;
  return html`<div class="charts">${chart('Requests per second', rate)}${chart('Errors per second', ({ failed, seconds }) => failed / seconds)}
    ${chart('Mean latency', mean, latency)}${chart('Waiting requests', ({ waiting }) => waiting)}</div>`;
}

const Requests = ({ read, namespace, children }) => html`<${List} title="Requests" read=${read} empty="No route leads to a Service."
  description="Requests through the Ingresses and Gateways of all nodes. The table covers up to the last minute."
  columns=${[['Service', 3, link], namespaceColumn(), ['>Per second', 1.5, (item) => rounded(rate(recent([item])))], ['>Errors', 1.2, (item) => errors(finished(item))],
    ['>Mean latency', 1.7, (item) => latency(mean(finished(item)))], ['>95th percentile', 1.9, (item) => percentile95(finished(item))],
    ['>Open', 1, (item) => current([item]).open], ['>Waiting', 1.2, (item) => current([item]).waiting]]}>
  ${orElse(() => traffic(namespace).silent > 0) && html`<p class="warn">Some nodes did not respond, so their requests are missing.</p>`}${children}<//>`;

const keyName = ({ key }) => (key === null ? html`<span class="bad">Wrong keys</span>` : key || html`<span class="dim">No key</span>`);

const Keys = () => orElse(() => traffic().keys.length > 0) && html`<${List} title="API keys" read=${() => byName(traffic().keys)}
  description="Requests by key and model, since the ingress proxy of each node started."
  columns=${[['Host', 3, ({ host }) => host || '*'], namespaceColumn(), ['Model', 3, ({ model }) => model], ['Key', 2, keyName], ['>Requests', 1.5, ({ count }) => count]]} />`;

// ---- autoscalers

const AUTOSCALERS = 'horizontalpodautoscalers', POLL_MS = 5000;
const autoscalersIn = (namespace) => poll(resourcePath(AUTOSCALERS, namespace), POLL_MS).items.map((item) => ({ ...item, kind: 'HorizontalPodAutoscaler' }));

const metricSource = (metric) => metric?.resource ?? metric?.containerResource ?? metric?.pods ?? metric?.object ?? metric?.external ?? {};
const metricName = ({ name, metric }) => name ?? metric?.name;
const metricKey = (source) => [metricName(source), source.container, source.describedObject?.name].join();

const metrics = ({ spec, status }) => lines((spec.metrics ?? []).map(metricSource).map((source) => {
  const field = { Utilization: 'averageUtilization', AverageValue: 'averageValue', Value: 'value' }[source.target.type];
  const format = (value) => (field === 'averageUtilization' ? `${value}%` : /^\d+m$/.test(value) ? quantity(value).toLocaleString('en') : value);
  const value = (status?.currentMetrics ?? []).map(metricSource).find((other) => metricKey(other) === metricKey(source))?.current?.[field];
  return `${metricName(source)}: ${value === undefined ? 'unknown' : format(value)}, target ${format(source.target[field])}`;
}));

function autoscalerState(autoscaler) {
  const [able, active, limited] = ['AbleToScale', 'ScalingActive', 'ScalingLimited'].map((type) => conditionOf(autoscaler, type));
  const { currentReplicas = 0, desiredReplicas = 0 } = autoscaler.status, failed = [able, active].find((condition) => condition?.status === 'False');
  const [tone, state, cause] = failed ? ['warn', 'Inactive', failed] : currentReplicas !== desiredReplicas ? ['warn', `Scaling to ${desiredReplicas}`]
    : desiredReplicas === 0 ? ['dim', 'Scaled to zero'] : limited?.reason === 'TooManyReplicas' ? ['warn', 'At maximum', limited] : ['good', 'Active'];
  return html`<${Status} tone=${tone}>${state}<//><div class="message">${cause?.message}</div>`;
}

const Autoscalers = ({ read }) => html`<${List} title="Autoscalers" read=${read} empty="No autoscalers." columns=${[nameColumn(2), namespaceColumn(),
  ['Workload', 2, ({ metadata, spec }) => html`<${Link} ...${spec.scaleTargetRef} namespace=${metadata.namespace} />`],
  ['Replicas', 1.6, ({ spec, status }) => `${status.currentReplicas ?? 0} (${spec.minReplicas ?? 1} to ${spec.maxReplicas})`], ['Metrics', 4, metrics], ['Status', 3, autoscalerState]]} />`;

// ---- canaries

const setting = ({ metadata: { annotations = {} } }, name) => annotations[`nginx.ingress.kubernetes.io/${name}`] ?? annotations[`shoal.dev/${name}`];
const isCanary = (ingress) => setting(ingress, 'canary') === 'true';
const backendsOf = (ingress) => [...new Set(routesOf(ingress).map(({ service }) => service?.name).filter(Boolean))];
const canaryOf = (ingress) => diagnosisOf(ingress).canary ?? unavailable('The canary is not served.');

function share(ingress) {
  const percent = (100 * canaryOf(ingress).weight) / (setting(ingress, 'canary-weight-total') ?? 100);
  return setting(ingress, 'canary-stopped') ? '0%' : [`${rounded(percent)}%`, setting(ingress, 'canary-mirror') === 'true' && 'mirrored',
    ...['header', 'cookie'].map((by) => setting(ingress, `canary-by-${by}`) && `by ${by}`)].filter(Boolean).join(', ');
}

function canaryState(ingress) {
  const { served, problems, canary } = diagnosisOf(ingress), steps = setting(ingress, 'canary-steps')?.split(',');
  const [tone, state] = setting(ingress, 'canary-stopped') ? ['bad', 'Stopped'] : !served ? ['bad', 'Not served']
    : [problems.length ? 'warn' : 'good', !steps ? 'Active' : canary?.step ? `Step ${canary.step} of ${steps.length}` : 'Waiting'];
  return html`<${Status} tone=${tone}>${state}<//><div class="message">${lines(problems)}</div>`;
}

const Canaries = ({ read }) => html`<${List} title="Canaries" read=${read} empty="No canaries." columns=${[nameColumn(2), namespaceColumn(),
  ['Service', 2, (item) => commas(backendsOf(item).map((name) => html`<${Link} kind="Service" namespace=${item.metadata.namespace} name=${name} />`))],
  ['Share', 1.6, share], ['Steps', 3, (item) => setting(item, 'canary-steps')], ['Status', 4, canaryState]]} />`;

// Returns the canaries of the routes that lead to the Services, whichever version those are.
function canariesOf(namespace, services) {
  const ingresses = within('ingresses', namespace), address = ({ url }) => url.replace(/^https?/, '');
  const own = ingresses.flatMap(routesOf).filter(({ service }) => services.some(({ metadata }) => metadata.name === service?.name)).map(address);
  return ingresses.filter((ingress) => isCanary(ingress) && routesOf(ingress).some((route) => own.includes(address(route))));
}

// ---- pages

// Shows only the panels that apply to the workload.
export function WorkloadServing({ workload, services }) {
  const { kind, metadata: { namespace, name } } = workload;
  const optional = (resource, read) => (can('list', resource, namespace) ? orElse(read, []) : []);
  const routed = optional('ingresses', () => services.filter(isRouted)), canaries = optional('ingresses', () => canariesOf(namespace, services));
  const autoscalers = optional(AUTOSCALERS, () => autoscalersIn(namespace).filter(({ spec: { scaleTargetRef: target } }) => target.kind === kind && target.name === name));
  return html`${sourcesOf(workload).length > 0 && html`<${Models} read=${() => [workload]} />`}
    ${routed.length > 0 && html`<${Requests} namespace=${namespace} read=${() => routed}><${Charts} services=${routed} /><//>`}
    ${autoscalers.length > 0 && html`<${Autoscalers} read=${() => autoscalers} />`}${canaries.length > 0 && html`<${Canaries} read=${() => canaries} />`}`;
}

export const Serving = () => html`<${Requests} read=${() => byName(all('services').filter(isRouted))} /><${Keys} /><${Models} read=${sourceUsers} />
  <${Autoscalers} read=${() => byName(autoscalersIn(scope.value))} /><${Canaries} read=${() => byName(all('ingresses').filter(isCanary))} />`;
