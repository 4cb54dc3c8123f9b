// Jobs and CronJobs.
import { Button } from './commands.js';
import { Age, Duration, Empty, Panel, Status, html } from './components.js';
import { linkTo, workloadState } from './model.js';
import { all } from './store.js';
import { Table } from './table.js';

const RUNS_SHOWN = 12;
const toneOf = (state) => (state.failed ? 'bad' : state.finished ? 'good' : 'warn');
const newestFirst = (a, b) => (a.metadata.creationTimestamp < b.metadata.creationTimestamp ? 1 : -1);

// One tile for each recent run, with the newest on the right.
const Runs = ({ jobs }) => html`<span class="tiles">${jobs.slice(0, RUNS_SHOWN).reverse().map((job) => html`<a key=${job.metadata.uid} href=${linkTo(job)}
  class=${toneOf(workloadState(job))} title=${job.metadata.name} aria-label=${job.metadata.name}></a>`)}</span>`;

function CronJobs({ cronJobs, jobs }) {
  const runNow = ({ metadata: { name, namespace } }) =>
    ['create', 'job', '-n', namespace, `${name.slice(0, 40)}-${Math.floor(Date.now() / 1000)}`, `--from=cronjob/${name}`];
  const row = (item) => ({ key: item.metadata.uid, cells: [item.metadata.name, item.metadata.namespace,
    html`<code>${item.spec.schedule}</code> ${item.spec.timeZone ?? ''} ${item.spec.suspend ? '(suspended)' : ''}`,
    html`<${Runs} jobs=${jobs.filter((job) => job.metadata.ownerReferences?.some((owner) => owner.uid === item.metadata.uid))} />`,
    html`<${Age} time=${item.status?.lastScheduleTime} />`, html`<${Button} args=${() => runNow(item)}>Run now<//>`] });
  return html`<${Panel} title="CronJobs" count=${cronJobs.length} description="A CronJob creates Jobs on a schedule.">
    ${cronJobs.length === 0 ? html`<${Empty}>No CronJobs.<//>`
      : html`<${Table} columns=${[['Name', 3], ['Namespace', 2], ['Schedule', 2], ['Recent runs', 3], ['>Last run'], ['>', 1.6]]} items=${cronJobs} row=${row} />`}<//>`;
}

export function Jobs() {
  const jobs = all('jobs').filter((job) => job.metadata.ownerReferences?.[0]?.kind !== 'PipelineRun').sort(newestFirst);
  const row = (job) => {
    const state = workloadState(job);
    const { startTime, completionTime } = job.status ?? {};
    return { key: job.metadata.uid, cells: [html`<a href=${linkTo(job)}>${job.metadata.name}</a>`, job.metadata.namespace,
      html`<${Status} tone=${toneOf(state)}>${state.failed ? 'Failed' : `${state.ready}/${state.desired} completed`}<//>`,
      state.failed ? '' : html`<${Duration} from=${startTime} to=${completionTime} />`,
      html`<${Age} time=${job.metadata.creationTimestamp} />`] };
  };
  return html`<${CronJobs} cronJobs=${all('cronjobs')} jobs=${jobs} />
    <${Panel} title="Jobs" count=${jobs.length} description=${html`A Job runs pods to completion. Jobs that belong to a pipeline are under <a href="#/pipelines">Pipelines</a>.`}>
      ${jobs.length === 0 ? html`<${Empty}>No Jobs.<//>`
        : html`<${Table} columns=${[['Name', 4], ['Namespace', 2], ['Status', 2], ['>Duration'], ['>Age']]} items=${jobs} row=${row} />`}<//>`;
}
