// The user, the namespace filter, and what the user's role allows. The API enforces permissions; the page asks about them only to
// hide what would fail.
import { batch, computed, signal } from '@preact/signals';
import { SESSION_PATH, request, sleep } from './api.js';
import { LOADING, Unknown, orElse } from './known.js';
import { RESOURCES } from './resources.js';

const HEARTBEAT_MS = 3000;
const TIMEOUT_MS = 8000;
const SERVERS_PATH = '/shoal/v1/servers';
const SERVERS_MS = 30000;
const REVIEW_MS = 60000; // How long the result of an access review is reused.

// { user, role, namespace, namespaces, node, expires, builtInGroups, clusterWide }, or null until the first response.
export const session = signal(null);
export const connected = signal(true);
// The other addresses of the dashboard as { name, address }. They are fetched in advance, for when this node stops responding.
export const otherServers = signal([]);

// An address becomes the host of a link, so it may contain nothing else.
const ADDRESS = /^([\d.]+|\[[\da-f:.]+\]):\d+$/;
let serversDue = 0;
async function refreshServers() {
  if (Date.now() < serversDue) return;
  const allowed = await review({ nonResourceAttributes: { verb: 'get', path: SERVERS_PATH } });
  const { items = [], floating = [] } = allowed ? await request(SERVERS_PATH) : {};
  serversDue = Date.now() + SERVERS_MS;
  otherServers.value = [...floating.map((address) => ({ name: address, address })), ...items.filter(({ self }) => !self).sort((a, b) => (a.name < b.name ? -1 : 1))]
    .filter(({ address }) => ADDRESS.test(address) && address !== location.host);
}

const review = async (spec) => (await request('/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', { method: 'POST', body: { spec } })).status.allowed;

// Notices that the session has ended, or that the node no longer responds. A watch on a dead connection would just stay silent.
export async function keepSession() {
  for (;;) {
    try {
      const current = await request(SESSION_PATH, { signal: AbortSignal.timeout(TIMEOUT_MS) });
      const clusterWide = session.peek()?.clusterWide ?? await review({ resourceAttributes: { verb: 'list', resource: 'pods' } });
      batch(() => {
        if (JSON.stringify({ ...current, clusterWide }) !== JSON.stringify(session.peek())) session.value = { ...current, clusterWide };
        connected.value = true;
      });
      refreshServers().catch(() => {}); // The next heartbeat retries.
    } catch {
      connected.value = false;
    }
    await sleep(HEARTBEAT_MS);
  }
}

// ---- the namespace filter

const chosen = signal(sessionStorage.getItem('namespace') ?? '');
export function chooseNamespace(name) {
  sessionStorage.setItem('namespace', name);
  chosen.value = name;
}

// The namespace that lists show, or '' for all. Users without cluster-wide access see one namespace at a time.
export const scope = computed(() => {
  const { clusterWide, namespaces } = session.value;
  return clusterWide || namespaces.includes(chosen.value) ? chosen.value : namespaces[0] ?? '';
});

// ---- permissions

const reviews = new Map();
function reviewed(spec) {
  const key = JSON.stringify(spec);
  if (!reviews.has(key)) reviews.set(key, { result: signal(LOADING), due: 0 });
  const entry = reviews.get(key);
  if (connected.value && Date.now() >= entry.due) {
    entry.due = Date.now() + REVIEW_MS;
    review(spec).then((allowed) => { entry.result.value = allowed; }, async () => {
      await sleep(HEARTBEAT_MS);
      entry.due = 0;
      if (entry.result.peek() instanceof Unknown) entry.result.value = new Unknown('unavailable', 'Your permissions are unknown.'); // Its readers ask again.
    });
  }
  if (entry.result.value instanceof Unknown) throw entry.result.value;
  return entry.result.value;
}

// Returns whether the role allows an action on a resource such as 'pods' or 'pods/log'. Throws until that is known.
export function allows(verb, target, namespace = scope.value) {
  const [name, subresource] = target.split('/');
  const { plural: resource, group, namespaced } = RESOURCES.get(name);
  return reviewed({ resourceAttributes: { verb, group, resource, subresource, namespace: namespaced ? namespace : '' } });
}

// These return false until the answer is known.
export const can = (...action) => orElse(() => allows(...action), false);
export const canCall = (verb, path) => orElse(() => reviewed({ nonResourceAttributes: { verb, path } }), false);
