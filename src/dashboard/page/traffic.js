// The requests that Services receive through the ingress proxies of all nodes.
import { unavailable } from './known.js';
import { scope } from './session.js';
import { poll } from './store.js';

const POLL_MS = 5000;
const SAMPLES_MAX = 120, RECENT_S = 60;
const COUNTERS = ['count', 'failed', 'durationMs'], GAUGES = ['open', 'waiting'];

// `buckets` has pairs of an upper bound in ms and a count. A node of an earlier version reports neither them nor the gauges, so
// `bucketed` counts the requests of the other nodes.
function sum(parts) {
  const buckets = new Map();
  for (const [bound, count] of parts.flatMap((part) => part.buckets ?? [])) buckets.set(bound, (buckets.get(bound) ?? 0) + count);
  return { buckets: [...buckets], ...Object.fromEntries([...COUNTERS, ...GAUGES, 'bucketed'].map((name) => [name, parts.reduce((total, part) => total + (part[name] ?? 0), 0)])) };
}

// The counters of a route that was not in the previous response cover an unknown time. They also reset with their proxy.
function increase(route, previous) {
  const from = previous?.count <= route.count ? previous : route;
  return { ...route, ...Object.fromEntries(COUNTERS.map((name) => [name, route[name] - from[name]])),
    bucketed: from.buckets && route.buckets && route.count - from.count,
    buckets: from.buckets && route.buckets?.map(([bound, count], index) => [bound, count - from.buckets[index][1]]) };
}

// Sums the requests of all nodes for each host, model and API key. A row without a `key` has the wrong keys of its host.
function keysOf(routes) {
  const rows = new Map();
  const add = ({ ingress, host }, model, key, count) => {
    const [namespace] = ingress.split('/'), uid = JSON.stringify([namespace, host, model, key]);
    rows.set(uid, { metadata: { uid, namespace, name: `${host} ${model} ${key ?? ''}` }, host, model, key, count: count + (rows.get(uid)?.count ?? 0) });
  };
  for (const route of routes) {
    for (const [key, count] of Object.entries(route.keys ?? {})) add(route, route.model, key, count);
    if (route.wrongKeys > 0) add(route, '', null, route.wrongKeys);
  }
  return [...rows.values()];
}

function addSample({ nodes, items }, previous) {
  const time = Date.now() / 1000, routes = new Map(), services = new Map();
  for (const { node, routes: nodeRoutes } of items)
    for (const route of nodeRoutes) {
      const key = [node, route.ingress, route.host, route.path, route.service].join(' ');
      services.set(route.service, sum([services.get(route.service) ?? {}, increase(route, previous?.routes.get(key))]));
      routes.set(key, route);
    }
  const earlier = time - previous?.time < RECENT_S ? previous.samples : []; // A hidden tab does not poll.
  return { time, routes, keys: keysOf([...routes.values()]), silent: nodes - items.length, samples: [...earlier, { time, services }].slice(-SAMPLES_MAX) };
}

// Returns the `samples`, the requests by `keys`, and the number of `silent` nodes. Like `around`, it may cover more than the namespace.
export const traffic = (namespace = scope.value) => poll(`/shoal/v1/requests?namespace=${encodeURIComponent(scope.value && namespace)}`, POLL_MS, { reduce: addSample });

const partsOf = ({ services: all }, services) => services.map(({ metadata }) => all.get(`${metadata.namespace}/${metadata.name}`)).filter(Boolean);
const samplesOf = (services) => traffic(services[0].metadata.namespace).samples;
export const isRouted = (service) => partsOf(samplesOf([service]).at(-1), [service]).length > 0;

// These take some Services of one namespace, and return their sums: now, for each interval, and for the last minute.
export const current = (services) => sum(partsOf(samplesOf(services).at(-1), services));
export const intervals = (services) => samplesOf(services).map((sample, index, samples) =>
  ({ ...sum(partsOf(sample, services)), time: sample.time, seconds: sample.time - samples[index - 1]?.time })).slice(1);
export function recent(services) {
  const samples = samplesOf(services).filter(({ time }, _, all) => time >= all.at(-1).time - RECENT_S);
  if (samples.length < 2) unavailable('Measuring…');
  return { ...sum(samples.slice(1).flatMap((sample) => partsOf(sample, services))), seconds: samples.at(-1).time - samples[0].time };
}
