// What the cluster has, as one watch over all kinds tells it.
import { batch, computed, signal } from '@preact/signals';

export const KINDS = ['nodes', 'pods', 'deployments', 'statefulsets', 'daemonsets', 'replicasets', 'jobs', 'cronjobs', 'services', 'ingresses',
  'horizontalpodautoscalers', 'pipelines', 'pipelineruns', 'events'];

const keyOf = ({ metadata }) => `${metadata.namespace ?? ''}/${metadata.name}/${metadata.uid ?? ''}`;

// Of each kind: its objects by key, a count that rises when they change, and lists made of them once a change.
const tables = new Map(KINDS.map((kind) => {
  const objects = new Map();
  const version = signal(0);
  const list = computed(() => (version.value, [...objects.values()]));
  const named = computed(() => new Map(list.value.map((object) => [`${object.metadata.namespace ?? ''}/${object.metadata.name}`, object])));
  return [kind, { objects, version, list, named, heard: null }];
}));

// 'joining', 'live', 'lost', 'ended': the command that serves this page, or its key, is gone.
export const connection = signal('joining');

// All objects of a kind, not to be changed. Whoever reads them is drawn again when they change.
export const all = (kind) => tables.get(kind).list.value;
export const find = (kind, namespace, name) => tables.get(kind)?.named.value.get(`${namespace ?? ''}/${name}`);

// ---- pods by what people ask for

const grouped = (keysOf) => computed(() => {
  const groups = new Map();
  for (const pod of all('pods'))
    for (const key of keysOf(pod)) {
      const group = groups.get(key);
      if (group) group.push(pod);
      else groups.set(key, [pod]);
    }
  return groups;
});
const byOwner = grouped((pod) => (pod.metadata.ownerReferences ?? []).map((owner) => owner.uid));
const byMachine = grouped((pod) => [pod.spec?.nodeName ?? '']);
const NONE = [];
export const podsOf = (workload) => byOwner.value.get(workload.metadata.uid) ?? NONE;
export const podsOn = (machine) => byMachine.value.get(machine) ?? NONE;

// ---- the watch

// Nobody tells when an event is forgotten. They stand in the order in which they came.
const EVENTS_MAX = 2000;
function forgetEvents() {
  const { objects } = tables.get('events');
  for (const key of objects.keys()) {
    if (objects.size <= EVENTS_MAX) return;
    objects.delete(key);
  }
}

// Changes are drawn together, because a thousand pods may change at once: the first at once, the others after `DRAW_MS`.
const DRAW_MS = 100;
const changed = new Set();
let drawn = 0;
function draw() {
  const kinds = [...changed];
  forgetEvents();
  changed.clear();
  drawn = performance.now();
  batch(() => { for (const kind of kinds) tables.get(kind).version.value++; });
}
function touch(kind) {
  if (changed.size === 0) setTimeout(draw, Math.max(0, drawn + DRAW_MS - performance.now()));
  changed.add(kind);
}

// All objects of the kind have been told: what was not among them went while nobody listened.
function settle(table) {
  for (const key of table.objects.keys()) if (!table.heard.has(key)) table.objects.delete(key);
  table.heard = null;
  // Events are gathered from all machines, which takes longest.
  if ([...tables].every(([kind, { heard }]) => heard === null || kind === 'events')) connection.value = 'live';
}

function take(line) {
  const space = line.indexOf(' ');
  const kind = KINDS[Number(line.slice(0, space))];
  const table = tables.get(kind);
  const { type, object } = JSON.parse(line.slice(space + 1));
  if (type === 'BOOKMARK' || !object?.metadata?.name) { // or a Status: these may not be seen
    if (table.heard) settle(table);
  } else {
    const key = keyOf(object);
    table.heard?.add(key);
    if (type === 'DELETED') table.objects.delete(key);
    else table.objects.set(key, object);
  }
  touch(kind);
}

// Lines are taken for some milliseconds at a time: the page answers while thousands come.
const TURN_MS = 8;
async function takeAll(lines) {
  let since = performance.now();
  for (const line of lines) {
    take(line);
    if (performance.now() - since < TURN_MS) continue;
    await new Promise((resolve) => setTimeout(resolve));
    since = performance.now();
  }
}

async function readWatch() {
  const answer = await fetch('/watch/' + KINDS.join(','));
  if (answer.status === 403) return 'ended';
  if (!answer.ok) throw new Error(await answer.text());
  for (const table of tables.values()) table.heard = new Set();
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '';;) {
    const { value, done } = await reader.read();
    if (done) return 'lost';
    const lines = (rest + value).split('\n');
    rest = lines.pop();
    await takeAll(lines);
  }
}

export async function follow() {
  while (connection.value !== 'ended') {
    connection.value = await readWatch().catch(() => 'lost');
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

export async function getJson(path) {
  const answer = await fetch(path);
  if (!answer.ok) throw new Error((await answer.json().catch(() => ({}))).message ?? answer.statusText);
  return answer.json();
}
