// Cluster data. Reading starts a watch or a poll, which stops when no view uses it any more. Every read returns current data or
// throws an `Unknown` (known.js), and components that read render again when the result changes.
import { effect, signal } from '@preact/signals';
import { ifNotFound, linesOf, request, send, sleep } from './api.js';
import { LOADING, Unknown, together } from './known.js';
import { RESOURCES, resourcePath } from './resources.js';
import { connected, scope } from './session.js';

const RETRY_MS = 2000, FORBIDDEN_RETRY_MS = 30000;
const UNUSED_MS = 10000; // How long a source outlives its view.
const HIDDEN_MS = 60000; // A hidden tab then closes its requests, because a node limits the open requests of each tenant.
const DISCONNECTED = new Unknown('unavailable', 'Unknown while the node is not responding.');

// ---- sources

const sources = new Map();
const view = signal(0); // Increases on navigation, which makes every reader read again.

function stop(isUnwanted) {
  for (const [key, source] of sources)
    if (isUnwanted(source)) {
      sources.delete(key);
      source.abort.abort();
    }
}
effect(() => { if (!connected.value) stop(() => true); });

let sweepTimer;
export function changeView() {
  view.value = view.peek() + 1;
  clearTimeout(sweepTimer);
  sweepTimer = setTimeout(() => stop((source) => source.view !== view.peek()), UNUSED_MS);
}

let hiddenTimer;
document.addEventListener('visibilitychange', () => {
  clearTimeout(hiddenTimer);
  if (document.hidden) hiddenTimer = setTimeout(() => sources.forEach((source) => source.abort.abort()), HIDDEN_MS);
});

// Calls `run` again and again until the source is stopped. Aborting a run starts the next one early.
async function keep(key, source, run) {
  while (sources.get(key) === source) {
    const { signal: abort } = source.abort = new AbortController();
    try {
      await run(source.state, abort);
    } catch ({ status, message }) {
      if (!abort.aborted) source.state.value = new Unknown(status === 403 ? 'forbidden' : 'unavailable',
        status === 403 ? 'Your role does not allow you to see this.' : status ? `Unavailable: ${message}` : DISCONNECTED.message);
      await sleep(status === 403 ? FORBIDDEN_RETRY_MS : RETRY_MS, abort);
    }
    while (document.hidden) await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, { once: true }));
  }
}

function read(key, run, isPoll) {
  if (!connected.value) throw DISCONNECTED;
  if (!sources.has(key)) {
    sources.set(key, { state: signal(LOADING), isPoll });
    keep(key, sources.get(key), run);
  }
  const source = sources.get(key);
  source.view = view.value;
  if (source.state.value instanceof Unknown) throw source.state.value;
  return source.state.value;
}

// ---- polls

// Returns the response to a GET request, or null for 404. `reduce` may combine it with the previous result. With `post`, the request
// is a POST with that body.
export const poll = (path, intervalMs, { reduce = (body) => body, accept, post } = {}) => read(JSON.stringify([path, post]), async (state, abort) => {
  const body = await request(path, { signal: abort, accept, method: post && 'POST', body: post }).catch(ifNotFound(null));
  state.value = reduce(body, state.peek() instanceof Unknown ? undefined : state.peek());
  await sleep(intervalMs, abort);
}, true);

export const pollNow = () => sources.forEach((source) => { if (source.isPoll) source.abort.abort(); });

// ---- watches

// These are watched as the tables that kubectl prints, and each object gets the `cells` of its row. Pods then show the same status as
// in the CLI, and the data of ConfigMaps and Secrets is not transferred.
const TABLES = { pods: 'Object', configmaps: 'Metadata', secrets: 'Metadata' };
export const AS_TABLE = 'application/json;as=Table;v=v1;g=meta.k8s.io';
// Custom resources are tables too. Their cells can be ages, which become outdated without an event, so their watches restart.
const CUSTOM_WATCH_S = 60;

// Returns the object of a table's row, with its `cells` by name and its `columns`.
export const objectOfRow = ({ object, cells }, columns) => ({ ...object, columns, cells: Object.fromEntries(columns.map(({ name }, index) => [name, cells[index]])) });

const EVENTS_MAX = 2000; // A watch does not report expired events, so the oldest ones are dropped.
const RENDER_MS = 100; // Changes are batched, because a thousand pods may change at once.
const YIELD_MS = 8; // The page stays responsive during a large sync.

async function* eventsOf(response) {
  for await (const lines of linesOf(response)) {
    let since = performance.now();
    for (const line of lines) {
      yield JSON.parse(line);
      if (performance.now() - since < YIELD_MS) continue;
      await sleep(0);
      since = performance.now();
    }
  }
}

async function watch(resource, namespace, state, abort) {
  const { kind, apiVersion, custom } = RESOURCES.get(resource), table = custom ? 'Metadata' : TABLES[resource];
  const options = `${table ? `&includeObject=${table}` : ''}${custom ? `&timeoutSeconds=${CUSTOM_WATCH_S}` : ''}`;
  const response = await send(`${resourcePath(resource, namespace)}?watch=1&sendInitialEvents=true${options}`, { signal: abort, accept: table && AS_TABLE });
  const objects = new Map();
  let columns, timer, complete = false, published = 0;
  const publish = () => {
    for (const key of objects.keys()) if (resource === 'events' && objects.size > EVENTS_MAX) objects.delete(key);
    [timer, published] = [undefined, performance.now()];
    state.value = [...objects.values()];
  };
  try {
    for await (const { type, object } of eventsOf(response)) {
      if (type === 'ERROR') break; // The watch has fallen behind.
      if (type === 'BOOKMARK') { // It follows the initial objects.
        complete = true;
      } else {
        columns ??= object.columnDefinitions;
        const item = { ...(table ? objectOfRow(object.rows[0], columns) : object), kind, apiVersion };
        if (type === 'DELETED') objects.delete(keyOf(item));
        else objects.set(keyOf(item), item);
      }
      if (complete) timer ??= setTimeout(publish, Math.max(0, published + RENDER_MS - performance.now()));
    }
  } finally {
    clearTimeout(timer);
  }
  await sleep(RENDER_MS, abort);
}

export const keyOf = ({ metadata }) => `${metadata.namespace ?? ''}/${metadata.name}/${metadata.uid ?? ''}`;

// Returns the objects of a resource as a read-only array. `namespace` is '' for all namespaces.
export function all(resource, namespace = scope.value) {
  const watched = RESOURCES.get(resource).namespaced ? namespace : '';
  return read(`${resource} ${watched}`, (state, abort) => watch(resource, watched, state, abort));
}
export const allOf = (resources, namespace) => together(...resources.map((resource) => () => all(resource, namespace)));

// Returns a superset of the objects in a namespace. It reuses the watch of the namespace filter if possible.
export const around = (resource, namespace) => all(resource, scope.value === '' ? '' : namespace);
export const within = (resource, namespace) => around(resource, namespace).filter(({ metadata }) => metadata.namespace === namespace);

// ---- indexes

// Returns a function that finds the objects of a list by one of their keys. Each version of a list is indexed once.
function indexBy(keysOf) {
  const indexes = new WeakMap();
  return (list, wanted) => {
    if (!indexes.has(list)) {
      const index = new Map();
      for (const object of list) for (const key of keysOf(object)) (index.get(key) ?? index.set(key, []).get(key)).push(object);
      indexes.set(list, index);
    }
    return indexes.get(list).get(wanted) ?? [];
  };
}
const byName = indexBy(({ metadata }) => [`${metadata.namespace ?? ''}/${metadata.name}`]);
// A Deployment's pod is owned by a ReplicaSet, and names the Deployment in an annotation.
const byOwner = indexBy(({ metadata }) => new Set([...(metadata.ownerReferences ?? []).map(({ uid }) => uid), metadata.annotations?.['shoal.dev/workload-uid']]));
const byNode = indexBy((pod) => [pod.spec?.nodeName]);

export const find = (resource, namespace, name) => byName(around(resource, namespace), `${namespace}/${name}`).at(-1);
export const ownedBy = (resource, { metadata }) => byOwner(around(resource, metadata.namespace), metadata.uid);
export const podsOf = (workload) => ownedBy('pods', workload);
export const podsOn = (node) => byNode(all('pods'), node);
