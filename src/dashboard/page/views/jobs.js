// Runs, Jobs and CronJobs.
import { Action, create } from '../actions.js';
import { Age, Duration, Status, UserName } from '../components.js';
import { html } from '../known.js';
import { byName, newestFirst, workloadState } from '../model.js';
import { Queue } from '../queue.js';
import { linkTo } from '../resources.js';
import { can } from '../session.js';
import { all, ownedBy } from '../store.js';
import { List, ageColumn, nameColumn, namespaceColumn } from '../table.js';
import { commandOf, isRun, ownerOf, workspaceLinks } from './runs.js';

const RUNS_SHOWN = 12;
const toneOf = (job) => (workloadState(job).failed ? 'bad' : workloadState(job).finished ? 'good' : 'warn');

// One tile for each recent run, with the newest on the right.
export const RunTiles = ({ runs, tone }) => html`<span class="tiles">${newestFirst(runs).slice(0, RUNS_SHOWN).reverse().map((run) =>
  html`<a key=${run.metadata.uid} href=${linkTo(run)} class=${tone(run)} title=${run.metadata.name} aria-label=${run.metadata.name}></a>`)}</span>`;

export const schedule = ({ spec }) => spec.schedule && html`<code>${spec.schedule}</code> ${spec.timeZone} ${spec.suspend && '(suspended)'}`;

// Creates the same Job as `kubectl create job --from`.
const runNow = ({ apiVersion, kind, metadata: { name, namespace, uid }, spec: { jobTemplate } }) => create('jobs', namespace, { spec: jobTemplate.spec,
  metadata: { generateName: `${name.slice(0, 40)}-`, labels: jobTemplate.metadata?.labels, ownerReferences: [{ apiVersion, kind, name, uid, controller: true }],
    annotations: { ...jobTemplate.metadata?.annotations, 'cronjob.kubernetes.io/instantiate': 'manual' } } });

export const standaloneJobs = () => all('jobs').filter((job) => job.metadata.ownerReferences?.[0]?.kind !== 'PipelineRun');

function jobStatus(job) {
  const { failed, ready, desired } = workloadState(job);
  return html`<${Status} tone=${toneOf(job)}>${failed ? 'Failed' : `${ready}/${desired} completed`}<//>`;
}

const Runs = () => html`<${List} title="Runs" description=${html`Commands that were started with <code>shoal run</code>.`} read=${() => newestFirst(all('jobs').filter(isRun))} empty="No runs."
  textOf=${(job) => `${job.metadata.name} ${commandOf(job)} ${ownerOf(job)}`} columns=${[nameColumn(2), namespaceColumn(),
    ['Command', 4, (job) => html`<code title=${commandOf(job)}>${commandOf(job)}</code>`], ['Owner', 1.6, (job) => html`<${UserName} name=${ownerOf(job)} />`], ['Status', 2, jobStatus], ['Files', 2.6, workspaceLinks], ageColumn]} />`;

export const Jobs = () => html`<${Queue} /><${Runs} /><${List} title="CronJobs" description="A CronJob creates Jobs on a schedule." read=${() => byName(all('cronjobs'))} empty="No CronJobs."
    columns=${[nameColumn(), namespaceColumn(), ['Schedule', 2, schedule], ['Recent runs', 3, (item) => html`<${RunTiles} runs=${ownedBy('jobs', item)} tone=${toneOf} />`],
      ['>Last scheduled', 1.6, ({ status }) => html`<${Age} time=${status?.lastScheduleTime} />`],
      ['>', 1.4, (item) => html`<${Action} allowed=${can('create', 'jobs', item.metadata.namespace)} title=${`Run ${item.metadata.name}`} run=${() => runNow(item)}>Run now<//>`]]} />
  <${List} title="Jobs" description=${html`A Job runs pods to completion. Jobs that belong to a pipeline are under <a href="#/pipelines">Pipelines</a>.`}
    read=${() => newestFirst(standaloneJobs().filter((job) => !isRun(job)))} empty="No Jobs." columns=${[nameColumn(4), namespaceColumn(), ['Status', 2, jobStatus],
      ['>Duration', 1, (job) => !workloadState(job).failed && html`<${Duration} from=${job.status?.startTime} to=${job.status?.completionTime} />`], ageColumn]} />`;
