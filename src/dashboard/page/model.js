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

// ---- pods

// As kubectl's column STATUS has it, and why. Objects do not change, so each is looked at once.
const known = new WeakMap();
export function podState(pod) {
  if (!known.has(pod)) known.set(pod, lookAt(pod));
  return known.get(pod);
}

function lookAt(pod) {
  const status = pod.status ?? {};
  const main = status.containerStatuses ?? [];
  const ready = main.filter((container) => container.ready).length;
  const total = pod.spec?.containers?.length ?? main.length;
  const restarts = main.reduce((sum, container) => sum + (container.restartCount ?? 0), 0);
  const stuck = [...(status.initContainerStatuses ?? []), ...main].find((container) =>
    container.state?.waiting?.reason && !['ContainerCreating', 'PodInitializing'].includes(container.state.waiting.reason));
  const ended = main.find((container) => container.state?.terminated && container.state.terminated.exitCode !== 0);
  const notReady = conditionOf(pod, 'Ready');
  let text = status.reason || status.phase || 'Pending';
  let message = status.message || '';
  if (stuck) [text, message] = [stuck.state.waiting.reason, stuck.state.waiting.message || message];
  else if (ended) [text, message] = [ended.state.terminated.reason, ended.state.terminated.message || `exit code ${ended.state.terminated.exitCode}`];
  if (pod.metadata.deletionTimestamp) text = 'Terminating';
  const done = status.phase === 'Succeeded';
  const well = done || (status.phase === 'Running' && ready === total && !stuck);
  if (text === 'Running' && !well) message ||= notReady?.message ?? '';
  const starting = text === 'Pending' || text === 'ContainerCreating' || text === 'PodInitializing' || text === 'Terminating' || text === 'Running';
  return { text: done ? 'Completed' : text, message, ready, total, restarts, done, well,
    tone: done ? 'dim' : well ? 'good' : starting ? 'warn' : 'bad' };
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

// ---- what is not well

// What to do about it, where the message does not say so itself.
const ADVICE = [
  [/ImagePull|InvalidImageName/, 'Check the name of the image, and whether the machines may pull it.'],
  [/CrashLoopBackOff|^Error|backoff limit|^step /, 'Its logs say why it ends.'],
  [/OOMKilled/, 'It needs more memory than its limit.'],
  [/not enough/, 'Ask for less, or add a machine.'],
  [/takes no new pods/, 'Make room on its disk: shoal image prune.'],
  [/machine (dead|suspect)/, 'Its work has moved to others. Start its agent again, or ban the machine.'],
];

// "back-off 10 s ..." and "back-off 20 s ..." are one cause.
const causeOf = (text) => text.replace(/back-off \d+ ?\w+/, 'back-off');

// Of runs that belong together, the last one counts.
function lastOnes(items) {
  const last = new Map();
  for (const item of items) {
    const owner = item.metadata.ownerReferences?.[0]?.uid ?? item.metadata.uid;
    const other = last.get(owner);
    if (!other || other.metadata.creationTimestamp <= item.metadata.creationTimestamp) last.set(owner, item);
  }
  return [...last.values()];
}

export function troubles({ nodes, workloads, jobs, runs, pods }) {
  const found = new Map();
  const add = (link, name, cause) => {
    const key = causeOf(cause);
    if (!found.has(key)) found.set(key, { cause, advice: ADVICE.find(([pattern]) => pattern.test(cause))?.[1] ?? '', subjects: new Map() });
    const { subjects } = found.get(key);
    subjects.set(link, { link, name, count: (subjects.get(link)?.count ?? 0) + 1 });
  };
  for (const node of nodes) {
    const { state } = machineState(node);
    const link = `#/machine/${node.metadata.name}`;
    if (state !== 'alive' && state !== 'left') add(link, node.metadata.name, `machine ${state}`);
    const full = conditionOf(node, 'DiskPressure');
    const cut = conditionOf(node, 'NetworkUnavailable');
    if (state === 'alive' && full?.status === 'True') add(link, node.metadata.name, `takes no new pods: ${full.message}`);
    if (state === 'alive' && cut?.status === 'True') add(link, node.metadata.name, `its pods do not reach other machines: ${cut.message}`);
    for (const { status, reason, message } of state === 'alive' ? node.status?.conditions ?? [] : [])
      if (status === 'True' && ['Error', 'Warning', 'AgentInSafeMode'].includes(reason)) add(link, node.metadata.name, message);
  }
  const ended = new Set(jobs.filter((job) => workloadState(job).ended).map((job) => job.metadata.uid));
  for (const workload of [...workloads, ...jobs.filter((job) => !ended.has(job.metadata.uid))])
    for (const slot of workload.status?.pendingSlots ?? [])
      if (!slot.placed) add(linkTo(workload), workload.metadata.name, slot.reason);
  for (const job of lastOnes(jobs.filter((one) => one.metadata.ownerReferences?.[0]?.kind !== 'PipelineRun')))
    if (workloadState(job).failed) add(linkTo(job), job.metadata.name, `Job failed: ${conditionOf(job, 'Failed').message}`);
  for (const run of lastOnes(runs)) if (run.status?.phase === 'Failed') add(linkTo(run), run.metadata.name, run.status.message);
  for (const pod of pods) {
    const state = podState(pod);
    if (state.well || pod.metadata.ownerReferences?.some((owner) => ended.has(owner.uid))) continue;
    const young = Date.now() - Date.parse(pod.metadata.creationTimestamp) < 5000;
    if (state.text !== 'Terminating' && !(young && state.tone === 'warn'))
      add(linkTo(pod), pod.metadata.name, state.message ? `${state.text}: ${state.message}` : state.text === 'Running' ? 'not ready' : state.text);
  }
  return [...found.values()].map((trouble) => ({ ...trouble, subjects: [...trouble.subjects.values()] }))
    .sort((a, b) => b.subjects.length - a.subjects.length);
}

// The page about an object.
export function linkTo({ kind, metadata }) {
  const place = `${metadata.namespace ?? 'default'}/${metadata.name}`;
  if (kind === 'PipelineRun') return `#/run/${place}`;
  return kind === 'Pod' || !kind ? `#/pod/${place}` : `#/workload/${kind}/${place}`;
}
