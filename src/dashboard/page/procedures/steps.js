// The steps that the procedures share. A procedure is a series of requests, the same as those of a command of the CLI. It takes
// `report`, a function that shows its progress, and reads with requests of its own, so that it continues when the view changes.
import { linesOf, request, send, sleep } from '../api.js';
import { claimNames } from '../model.js';
import { resourcePath } from '../resources.js';

export const POLL_MS = 500;
const TIMEOUT_MS = 300000; // The CLI's default.

// Calls `step` until it returns nothing. Until then, it returns what it is waiting for.
export async function waitFor(report, step, timeoutMs = TIMEOUT_MS) {
  for (const until = Date.now() + timeoutMs; ; await sleep(POLL_MS)) {
    const waiting = await step();
    if (!waiting) return;
    if (Date.now() >= until) throw new Error(`Timed out while waiting for ${waiting}.`);
    report(`Waiting for ${waiting}`);
  }
}

export const list = async (resource, namespace, query = {}) => (await request(`${resourcePath(resource, namespace)}?${new URLSearchParams(query)}`)).items;
export const volumesPath = (action, { metadata: { namespace, name } }, query) => `/shoal/v1/volumes/${action}?${new URLSearchParams({ namespace, claim: name, ...query })}`;

// Returns the values of a response that has one on each line.
export async function postForLines(path, body) {
  const values = [];
  for await (const lines of linesOf(await send(path, { method: 'POST', body }))) values.push(...lines.filter(Boolean).map((line) => JSON.parse(line)));
  return values;
}

export const isFinished = (pod) => ['Succeeded', 'Failed'].includes(pod.status?.phase);
export const isUnmanaged = (pod) => !pod.metadata.ownerReferences?.length;

// Returns the pods that run with any of these PVCs, which are in one namespace.
export const usersOf = async (claims) => (await list('pods', claims[0].metadata.namespace)).filter((pod) => pod.spec.nodeName && !isFinished(pod) &&
  claims.some(({ metadata }) => claimNames(pod.spec).includes(metadata.name)));

// Evicts the pods that `read` returns, until it returns none. A PodDisruptionBudget can delay an eviction.
export const evictAll = (report, read) => waitFor(report, async () => {
  const pods = await read();
  let blocked;
  for (const { metadata: { namespace, name } } of pods.filter(({ metadata }) => !metadata.deletionTimestamp))
    await request(resourcePath('pods', namespace, name, 'eviction'), { method: 'POST', body: { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } } }).catch((error) => {
      if (error.status === 429) blocked = `pod ${name}: ${error.causes[0]?.message ?? error.message}`;
      else if (error.status !== 404) throw error;
    });
  return blocked ?? (pods.length > 0 && `pod ${pods[0].metadata.name}${pods.length > 1 ? ` and ${pods.length - 1} more` : ''} to stop`);
});
