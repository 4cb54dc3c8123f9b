// Resource usage of pods and nodes, and request rates of Services. Each object has a bounded array of [time, ...values].
import { signal } from '@preact/signals';
import { quantity } from './model.js';
import { all, connection, getJson } from './store.js';

const POLL_MS = 15000;
const SAMPLES_MAX = 240;
const samplesByKey = signal(new Map());

const keyOf = (kind, { metadata }) => `${kind}/${metadata.namespace ?? ''}/${metadata.name}`;
export const samplesOf = (kind, object) => samplesByKey.value.get(keyOf(kind, object)) ?? [];

// Returns [cores, bytes] for a node, or for all containers of a pod.
const sum = (item) => (item.containers ?? [item]).reduce(([cpu, memory], { usage }) =>
  [cpu + quantity(usage.cpu), memory + quantity(usage.memory)], [0, 0]);

async function readUsage(kind, add) {
  const { items } = await getJson(`/apis/metrics.k8s.io/v1beta1/${kind}`);
  for (const item of items) add(keyOf(kind, item), sum(item));
}

// Adds [requests per second, mean response time in ms] for each Service behind an Ingress. A node's counters reset when
// its agent restarts.
let previous = { time: 0, routes: new Map() };
async function readRequests(time, add) {
  if (all('ingresses').length === 0) return;
  const { items } = await getJson('/shoal/v1/requests');
  const routes = new Map();
  const services = new Map();
  for (const { node, routes: nodeRoutes } of items)
    for (const { ingress, host, path, service, count, durationMs } of nodeRoutes) {
      const key = [node, ingress, host, path, service].join(' ');
      const before = previous.routes.get(key);
      const from = before?.count <= count ? before : { count: 0, durationMs: 0 };
      const sums = services.get(service) ?? { count: 0, durationMs: 0 };
      services.set(service, { count: sums.count + count - from.count, durationMs: sums.durationMs + durationMs - from.durationMs });
      routes.set(key, { count, durationMs });
    }
  if (previous.time > 0)
    for (const [service, { count, durationMs }] of services) add(`services/${service}`, [count / (time - previous.time), durationMs / Math.max(1, count)]);
  previous = { time, routes };
}

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
export async function pollUsage() {
  while (connection.value === 'connecting') await sleep(100);
  for (;;) {
    const next = new Map();
    const now = Date.now() / 1000;
    const add = (key, values) => next.set(key, [...(samplesByKey.value.get(key) ?? []), [now, ...values]].slice(-SAMPLES_MAX));
    await Promise.all([readUsage('nodes', add), readUsage('pods', add), readRequests(now, add)].map((read) => read.catch(() => {})));
    if (next.size > 0) samplesByKey.value = next;
    await sleep(POLL_MS);
  }
}

// Loads up to an hour of samples from before the page was opened.
export async function loadHistory(kind, object) {
  const { namespace, name } = object.metadata;
  const scope = namespace ? `namespaces/${namespace}/` : '';
  const { hour: history = [] } = await getJson(`/apis/metrics.k8s.io/v1beta1/${scope}${kind}/${name}?sinceSeconds=3600`);
  const current = samplesOf(kind, object);
  const before = history.filter(([time]) => time < (current[0]?.[0] ?? Infinity)).map(([time, milli, kib]) => [time, milli / 1000, kib * 1024]);
  samplesByKey.value = new Map(samplesByKey.value).set(keyOf(kind, object), [...before, ...current].slice(-SAMPLES_MAX));
}

// Sums one column over several series. Their timestamps differ, so they are rounded to `STEP_S`.
const STEP_S = 15;
export function total(series, column) {
  if (series.length <= 1) return (series[0] ?? []).map((row) => [row[0], row[column]]);
  const sums = new Map();
  for (const samples of series) {
    const seen = new Set();
    for (const row of samples) {
      const time = Math.round(row[0] / STEP_S) * STEP_S;
      if (!seen.has(time)) sums.set(time, (sums.get(time) ?? 0) + row[column]);
      seen.add(time);
    }
  }
  return [...sums].sort((a, b) => a[0] - b[0]);
}
