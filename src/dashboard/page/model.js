// Pure functions that interpret and format API objects.

const UNITS = { n: 1e-9, u: 1e-6, m: 1e-3, k: 1e3, M: 1e6, G: 1e9, T: 1e12, P: 1e15, E: 1e18,
  Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40, Pi: 2 ** 50, Ei: 2 ** 60 };

// Parses a Kubernetes quantity, such as "500m" or "22Gi".
export function quantity(text) {
  const match = /^([\d.]+(?:e[+-]?\d+)?)([a-zA-Z]*)$/.exec(String(text ?? '0'));
  return match ? Number(match[1]) * (UNITS[match[2]] ?? 1) : 0;
}

export function bytes(number) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let index = 0;
  for (; number >= 1024 && index < units.length - 1; index++) number /= 1024;
  return `${number >= 10 || index === 0 ? Math.round(number) : number.toFixed(1)} ${units[index]}`;
}
export const cores = (number) => number.toFixed(number >= 10 ? 0 : number >= 1 ? 1 : number >= 0.1 ? 2 : 3);

export function duration(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`;
}

export const counted = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;
export const byName = (list) => [...list].sort((a, b) => (`${a.metadata.namespace} ${a.metadata.name}` < `${b.metadata.namespace} ${b.metadata.name}` ? -1 : 1));
export const newestFirst = (list) => [...list].sort((a, b) => (a.metadata.creationTimestamp < b.metadata.creationTimestamp ? 1 : -1));

// Decodes a value of a Secret. Returns null if it is not UTF-8.
export function decodeText(base64) {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(Uint8Array.from(atob(base64), (character) => character.charCodeAt(0)));
  } catch {
    return null;
  }
}

export const PROJECT_LABEL = 'shoal.dev/compose-project';
export const projectOf = ({ metadata }) => metadata.labels?.[PROJECT_LABEL];

// Shortens a digest to 12 digits, as Docker does.
export const shortImage = (image) => image.replace(/([0-9a-f]{12})[0-9a-f]{52}/g, '$1…');

export const conditionOf = (object, type) => object.status?.conditions?.find((condition) => condition.type === type);

// ---- nodes

export function nodeState(node) {
  const state = node.status?.shoal?.state ?? (conditionOf(node, 'Ready')?.status === 'True' ? 'alive' : 'dead');
  const tone = state === 'alive' ? 'good' : state === 'left' ? 'dim' : state === 'dead' ? 'bad' : 'warn';
  return { state, tone, cordoned: Boolean(node.spec?.unschedulable) };
}

export const GPU_MEMORY = 'shoal.dev/gpu-memory';
// Returns true for an extended resource, such as "nvidia.com/gpu".
export const isDevice = (resource) => resource.includes('/');
export const deviceName = (resource) => (/gpu/i.test(resource) ? 'GPU' : resource.split('/')[1]);

// ---- pods

const STARTING = /^(Pending|ContainerCreating|PodInitializing|Running|Init:\d.*)$/;
export const containerStatuses = ({ status }) => [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];

// The status comes from the API, in the cells that kubectl prints.
export function podState(pod) {
  const { Status: status, Ready: ready, Restarts: restarts } = pod.cells;
  const [readyCount, containersCount] = ready.split('/');
  const running = status === 'Running' && readyCount === containersCount;
  const unschedulable = conditionOf(pod, 'PodScheduled')?.reason === 'Unschedulable';
  const tone = pod.metadata.deletionTimestamp || pod.status?.phase === 'Succeeded' ? 'dim' : running ? 'good' : STARTING.test(status) && !unschedulable ? 'warn' : 'bad';
  return { status, ready, restarts: parseInt(restarts, 10), running, tone, done: ['Succeeded', 'Failed'].includes(pod.status?.phase) };
}

// Returns the names of the PVCs that a pod's spec mounts.
export const claimNames = (spec) => (spec?.volumes ?? []).map((volume) => volume.persistentVolumeClaim?.claimName).filter(Boolean);

// Explains why a pod is not healthy.
export const podMessage = (pod) => (['good', 'dim'].includes(podState(pod).tone) ? ''
  : containerStatuses(pod).map(({ state }) => (state?.waiting ?? state?.terminated)?.message).find(Boolean) ?? pod.status?.message ?? conditionOf(pod, 'Ready')?.message ?? '');

// Returns the devices that are assigned to a pod, as { resource, id }.
export const devicesOf = (pod) => containerStatuses(pod).flatMap((status) => status.allocatedResourcesStatus ?? [])
  .flatMap(({ name, resources }) => resources.map(({ resourceID }) => ({ resource: name, id: resourceID })));

// ---- workloads

const replicaCounts = {
  Deployment: (object) => [object.status?.readyReplicas ?? 0, object.spec?.replicas ?? 1],
  ReplicaSet: (object) => [object.status?.readyReplicas ?? 0, object.spec?.replicas ?? 1],
  StatefulSet: (object) => [object.status?.readyReplicas ?? 0, object.spec?.replicas ?? 1],
  DaemonSet: (object) => [object.status?.numberReady ?? 0, object.status?.desiredNumberScheduled ?? 0],
  Job: (object) => [object.status?.succeeded ?? 0, object.spec?.completions ?? 1],
};

// The kinds that count updated pods. The status omits a count of zero.
const ROLLING_KINDS = ['Deployment', 'StatefulSet', 'DaemonSet'];

export const images = (workload) => [...new Set((workload.spec?.template?.spec?.containers ?? []).map((container) => container.image))];

export function workloadState(workload) {
  const [ready, desired] = (replicaCounts[workload.kind] ?? (() => [0, 0]))(workload);
  const failed = conditionOf(workload, 'Failed')?.status === 'True';
  const finished = failed || conditionOf(workload, 'Complete')?.status === 'True';
  const updated = workload.status?.updatedReplicas ?? workload.status?.updatedNumberScheduled ?? (ROLLING_KINDS.includes(workload.kind) ? 0 : desired);
  const rolling = !finished && (workload.status?.replicas ?? workload.status?.currentNumberScheduled ?? 0) > updated;
  return { ready, desired, finished, failed, rolling, updated,
    tone: failed ? 'bad' : finished ? 'dim' : ready >= desired ? 'good' : 'warn' };
}

// How long a new pod may take to become Ready, as in the API's problems.
const STARTUP_MS = 300000;
const isStarting = (pod, nowMs) => podState(pod).tone === 'warn' && podState(pod).restarts === 0 && nowMs < Date.parse(pod.metadata.creationTimestamp) + STARTUP_MS;

// A workload without a Ready pod is down, unless its pods are only starting.
export function workloadTone(workload, pods, nowMs) {
  const { tone, ready } = workloadState(workload);
  return tone === 'warn' && ready === 0 && workload.kind !== 'Job' && !pods.some((pod) => isStarting(pod, nowMs) || podState(pod).running) ? 'bad' : tone;
}

// The hash of the template of a pod or ReplicaSet, or "" for kinds without revisions.
export const revisionHash = ({ metadata: { labels } }) => labels?.['pod-template-hash'] ?? labels?.['controller-revision-hash'] ?? '';
export const revisionNumber = (revision) => Number(revision.revision ?? revision.metadata.annotations?.['deployment.kubernetes.io/revision'] ?? 0);

// Returns the pod template that a ReplicaSet or ControllerRevision records.
export function revisionTemplate(revision) {
  const template = structuredClone((revision.data ?? revision).spec.template);
  delete template.$patch;
  delete template.metadata?.labels?.['pod-template-hash'];
  return template;
}

// ---- pipeline runs

const PHASE_TONES = { Succeeded: 'good', Failed: 'bad', Running: 'warn', Waiting: 'dim', Skipped: 'dim' };

// `jobOf` returns a step's Job, whose status provides the number of attempts.
export function runState(run, jobOf = () => undefined) {
  const states = new Map((run.status?.steps ?? []).map((state) => [state.name, state]));
  const steps = (run.spec.steps ?? []).map((step) => {
    const state = states.get(step.name) ?? {};
    const phase = state.phase ?? 'Waiting';
    const { failed = 0, active = 0, succeeded = 0 } = (state.job && jobOf(state)?.status) || {};
    return { name: step.name, after: step.after ?? [], when: step.when, phase, tone: PHASE_TONES[phase] ?? 'dim', job: state.job, message: state.message ?? '',
      startTime: state.startTime, completionTime: state.completionTime, outputs: Object.entries(state.outputs ?? {}), results: state.results ?? [],
      attempts: step.grid ? 1 : failed + Math.min(1, active + succeeded), images: images({ spec: step }) };
  });
  const status = run.status?.phase ?? 'Pending';
  return { status, tone: PHASE_TONES[status] ?? 'warn', steps, done: Boolean(run.status?.completionTime),
    finished: steps.filter(({ phase }) => phase !== 'Waiting' && phase !== 'Running').length };
}
