// Resource usage of pods, nodes and disks. A series is a bounded array of [seconds, ...values].
import { orElse, unavailable } from './known.js';
import { quantity } from './model.js';
import { apiPath, resourceOf } from './resources.js';
import { scope } from './session.js';
import { poll } from './store.js';

const METRICS = 'metrics.k8s.io/v1beta1';
const POLL_MS = 15000, HOUR_MS = 3600000;
const DISKS_POLL_MS = 60000; // Every node measures its volumes for each request.
const SAMPLES_MAX = 240;
export const NOT_SAMPLED = 'No metrics yet. They are sampled every 15 seconds.';

const nameOf = ({ metadata }) => `${metadata.namespace ?? ''}/${metadata.name}`;
const extended = (series, values) => [...(series ?? []), [Date.now() / 1000, ...values]].slice(-SAMPLES_MAX);

// Returns [cores, bytes] for a node, or for all containers of a pod.
const sum = (item) => (item.containers ?? [item]).reduce(([cpu, memory], { usage }) => [cpu + quantity(usage.cpu), memory + quantity(usage.memory)], [0, 0]);
const gpus = (item) => [...new Map((item.containers ?? [item]).flatMap((part) => part.gpus ?? []).map((gpu) => [gpu.id, gpu])).values()];
const addUsage = ({ items }, before) => new Map(items.map((item) => [nameOf(item), extended(before?.get(nameOf(item)), [...sum(item), gpus(item)])]));

// Returns the series of [seconds, cores, bytes, GPUs] of all pods or nodes, by name.
export const seriesIn = (resource, namespace) => poll(apiPath(METRICS, namespace, resource), POLL_MS, { reduce: addUsage });
export const samplesOf = (object) => seriesIn(resourceOf(object.kind), scope.value && object.metadata.namespace).get(nameOf(object)) ?? [];
export const latestOf = (object) => samplesOf(object).at(-1) ?? unavailable(NOT_SAMPLED);

// Like `samplesOf`, but starts up to an hour before the page was opened.
export function historyOf(object) {
  const path = `${apiPath(METRICS, object.metadata.namespace, resourceOf(object.kind), object.metadata.name)}?sinceSeconds=${HOUR_MS / 1000}`;
  const current = samplesOf(object), hour = orElse(() => poll(path, HOUR_MS)?.hour) ?? [];
  return [...hour.filter(([time]) => time < current[0][0]).map(([time, milli, kib]) => [time, milli / 1000, kib * 1024]), ...current].slice(-SAMPLES_MAX);
}

// Returns what each node reports about its disk and its volumes. Nodes that do not respond are missing.
export const DISKS_PATH = '/shoal/v1/volumes';
export const disks = () => poll(DISKS_PATH, DISKS_POLL_MS).items;
export function diskOf(node) {
  const { usedBytes, capacityBytes } = disks().find((disk) => disk.node === node)?.filesystem ?? unavailable('The node has not reported its disk usage.');
  return { used: usedBytes, capacity: capacityBytes };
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
