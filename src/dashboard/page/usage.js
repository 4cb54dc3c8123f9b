// What pods and machines use, and how many requests Services get: by kind and name, a ring of [time, ...figures].
import { signal } from '@preact/signals';
import { quantity } from './model.js';
import { all, connection, getJson } from './store.js';

const USE_MS = 15000;
const USE_KEPT = 240;
const uses = signal(new Map());

const keyOf = (kind, { metadata }) => `${kind}/${metadata.namespace ?? ''}/${metadata.name}`;
export const useOf = (kind, object) => uses.value.get(keyOf(kind, object)) ?? [];

// [cores, bytes] of a machine, or of all containers of a pod.
const sum = (item) => (item.containers ?? [item]).reduce(([cpu, memory], { usage }) =>
  [cpu + quantity(usage.cpu), memory + quantity(usage.memory)], [0, 0]);

async function readUse(kind, add) {
  const { items } = await getJson(`/apis/metrics.k8s.io/v1beta1/${kind}`);
  for (const item of items) add(keyOf(kind, item), sum(item));
}

// [requests a second, milliseconds until the answer's end] of each Service behind an Ingress. Machines count from the start of
// their agents.
let counted = { time: 0, routes: new Map() };
async function readRequests(time, add) {
  if (all('ingresses').length === 0) return;
  const { items } = await getJson('/shoal/v1/requests');
  const routes = new Map();
  const services = new Map();
  for (const { node, routes: mine } of items)
    for (const { ingress, host, path, service, count, durationMs } of mine) {
      const key = [node, ingress, host, path, service].join(' ');
      const before = counted.routes.get(key);
      const from = before?.count <= count ? before : { count: 0, durationMs: 0 };
      const known = services.get(service) ?? { count: 0, durationMs: 0 };
      services.set(service, { count: known.count + count - from.count, durationMs: known.durationMs + durationMs - from.durationMs });
      routes.set(key, { count, durationMs });
    }
  if (counted.time > 0)
    for (const [service, { count, durationMs }] of services) add(`services/${service}`, [count / (time - counted.time), durationMs / Math.max(1, count)]);
  counted = { time, routes };
}

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
export async function meter() {
  while (connection.value === 'joining') await pause(100);
  for (;;) {
    const next = new Map();
    const now = Date.now() / 1000;
    const add = (key, figures) => next.set(key, [...(uses.value.get(key) ?? []), [now, ...figures]].slice(-USE_KEPT));
    await Promise.all([readUse('nodes', add), readUse('pods', add), readRequests(now, add)].map((read) => read.catch(() => {})));
    if (next.size > 0) uses.value = next;
    await pause(USE_MS);
  }
}

// What its machine remembers from before this page was open: an hour at most.
export async function recall(kind, object) {
  const { namespace, name } = object.metadata;
  const scope = namespace ? `namespaces/${namespace}/` : '';
  const { hour = [] } = await getJson(`/apis/metrics.k8s.io/v1beta1/${scope}${kind}/${name}?sinceSeconds=3600`);
  const known = useOf(kind, object);
  const before = hour.filter(([time]) => time < (known[0]?.[0] ?? Infinity)).map(([time, milli, kib]) => [time, milli / 1000, kib * 1024]);
  uses.value = new Map(uses.value).set(keyOf(kind, object), [...before, ...known].slice(-USE_KEPT));
}

// The sum over several rings. Those of the past were not read at the same times, so times are rounded to `STEP_S`.
const STEP_S = 15;
export function total(rings, column) {
  if (rings.length <= 1) return (rings[0] ?? []).map((row) => [row[0], row[column]]);
  const sums = new Map();
  for (const ring of rings) {
    const seen = new Set();
    for (const row of ring) {
      const time = Math.round(row[0] / STEP_S) * STEP_S;
      if (!seen.has(time)) sums.set(time, (sums.get(time) ?? 0) + row[column]);
      seen.add(time);
    }
  }
  return [...sums].sort((a, b) => a[0] - b[0]);
}
