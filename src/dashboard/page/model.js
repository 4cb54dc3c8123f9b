// What objects mean for people. Pure: objects in, words and numbers out.

const UNITS = { n: 1e-9, u: 1e-6, m: 1e-3, k: 1e3, M: 1e6, G: 1e9, T: 1e12, P: 1e15, E: 1e18,
  Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40, Pi: 2 ** 50, Ei: 2 ** 60 };

// A Kubernetes quantity as a number: "500m", "22Gi".
export function quantity(text) {
  const match = /^([\d.]+(?:e[+-]?\d+)?)([a-zA-Z]*)$/.exec(String(text ?? '0'));
  return match ? Number(match[1]) * (UNITS[match[2]] ?? 1) : 0;
}

export function bytes(number) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let at = 0;
  for (; number >= 1024 && at < units.length - 1; at++) number /= 1024;
  return `${number >= 10 || at === 0 ? Math.round(number) : number.toFixed(1)} ${units[at]}`;
}
export const cores = (number) => number.toFixed(number >= 10 ? 0 : number >= 1 ? 1 : number >= 0.1 || number === 0 ? 2 : 3);

export function duration(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`;
}

const conditionOf = (object, type) => object.status?.conditions?.find((condition) => condition.type === type);

// ---- machines

export function machineState(node) {
  const state = node.status?.shoal?.state ?? (conditionOf(node, 'Ready')?.status === 'True' ? 'alive' : 'dead');
  const tone = state === 'alive' ? 'good' : state === 'left' ? 'dim' : state === 'dead' ? 'bad' : 'warn';
  return { state, tone, cordoned: Boolean(node.spec?.unschedulable) };
}

export function machineRoom(node, use) {
  const whole = node.status?.allocatable ?? {};
  const asked = node.status?.shoal?.allocated ?? {};
  const [, cpu, memory] = use.at(-1) ?? [0, 0, 0];
  return [
    { name: 'CPU', used: cpu, asked: quantity(asked.cpu), whole: quantity(whole.cpu), show: cores },
    { name: 'Memory', used: memory, asked: quantity(asked.memory), whole: quantity(whole.memory), show: bytes },
    ...Object.keys(whole).filter((name) => name.includes('/')).map((name) => ({
      name, used: 0, asked: quantity(asked[name]), whole: quantity(whole[name]), show: String })),
  ];
}

// ---- workloads

const counts = {
  Deployment: (object) => [object.status?.readyReplicas ?? 0, object.spec?.replicas ?? 1],
  ReplicaSet: (object) => [object.status?.readyReplicas ?? 0, object.spec?.replicas ?? 1],
  StatefulSet: (object) => [object.status?.readyReplicas ?? 0, object.spec?.replicas ?? 1],
  DaemonSet: (object) => [object.status?.numberReady ?? 0, object.status?.desiredNumberScheduled ?? 0],
  Job: (object) => [object.status?.succeeded ?? 0, object.spec?.completions ?? 1],
};

export const command = (workload) => `${workload.kind.toLowerCase()}/${workload.metadata.name}`;
export const images = (workload) => [...new Set((workload.spec?.template?.spec?.containers ?? []).map((container) => container.image))];

export function workloadState(workload) {
  const [ready, wanted] = (counts[workload.kind] ?? (() => [0, 0]))(workload);
  const failed = conditionOf(workload, 'Failed')?.status === 'True';
  const ended = failed || conditionOf(workload, 'Complete')?.status === 'True';
  const updated = workload.status?.updatedReplicas ?? workload.status?.updatedNumberScheduled ?? wanted;
  const rolling = !ended && (workload.status?.replicas ?? workload.status?.currentNumberScheduled ?? 0) > updated;
  return { ready, wanted, ended, failed, rolling, updated,
    tone: failed ? 'bad' : ended ? 'dim' : ready >= wanted ? 'good' : 'warn' };
}

// Which version a pod has, and which one its workload is coming to; "" where there are none.
export const versionHash = ({ metadata: { labels } }) => labels?.['pod-template-hash'] ?? labels?.['controller-revision-hash'] ?? '';
export function newestHash(workload, sets) {
  const number = (set) => Number(set.metadata.annotations?.['deployment.kubernetes.io/revision'] ?? 0);
  if (workload.kind !== 'Deployment') return workload.status?.updateRevision?.slice(workload.metadata.name.length + 1) ?? '';
  const mine = sets.filter((set) => set.metadata.ownerReferences?.some((owner) => owner.uid === workload.metadata.uid));
  return mine.length ? versionHash(mine.reduce((a, b) => (number(b) > number(a) ? b : a))) : '';
}

// ---- runs of pipelines

const PHASES = { Succeeded: 'good', Failed: 'bad', Running: 'warn', Waiting: 'dim', Skipped: 'dim' };

// `jobOf`: the Job of a step, which counts how often it was tried.
export function runState(run, jobOf = () => undefined) {
  const states = new Map((run.status?.steps ?? []).map((state) => [state.name, state]));
  const steps = (run.spec.steps ?? []).map((step) => {
    const state = states.get(step.name) ?? {};
    const phase = state.phase ?? 'Waiting';
    const { failed = 0, active = 0, succeeded = 0 } = (state.job && jobOf(state)?.status) || {};
    return { name: step.name, after: step.after ?? [], when: step.when, phase, tone: PHASES[phase] ?? 'dim', job: state.job, message: state.message ?? '',
      startTime: state.startTime, completionTime: state.completionTime, outputs: Object.entries(state.outputs ?? {}), results: state.results ?? [],
      attempts: step.grid ? 1 : failed + Math.min(1, active + succeeded), images: images({ spec: step }) };
  });
  const text = run.status?.phase ?? 'Pending';
  return { text, tone: PHASES[text] ?? 'warn', steps, done: Boolean(run.status?.completionTime),
    ended: steps.filter(({ phase }) => phase !== 'Waiting' && phase !== 'Running').length };
}

// ---- links

export const WORKLOAD_RESOURCES = { Deployment: 'deployments', DaemonSet: 'daemonsets', StatefulSet: 'statefulsets', ReplicaSet: 'replicasets', Job: 'jobs' };

// Returns the URL of an object's page, or undefined if its kind has none.
export function linkTo({ kind, metadata: { namespace, name } }) {
  if (kind === 'Node') return `#/machine/${name}`;
  if (kind === 'Pod') return `#/pod/${namespace}/${name}`;
  if (kind === 'PipelineRun') return `#/run/${namespace}/${name}`;
  return kind in WORKLOAD_RESOURCES ? `#/workload/${kind}/${namespace}/${name}` : undefined;
}
