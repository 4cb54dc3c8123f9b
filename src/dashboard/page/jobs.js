// Jobs, and what starts them at set times.
import { Button } from './commands.js';
import { linkTo, workloadState } from './model.js';
import { Age, Empty, Mark, Panel, Took, html } from './components.js';
import { all } from './store.js';
import { Table } from './table.js';

const RUNS_SHOWN = 12;
const toneOf = (state) => (state.failed ? 'bad' : state.ended ? 'good' : 'warn');
const newestFirst = (a, b) => (a.metadata.creationTimestamp < b.metadata.creationTimestamp ? 1 : -1);

// The last runs as spots, the newest at the right.
const Runs = ({ jobs }) => html`<span class="spots">${jobs.slice(0, RUNS_SHOWN).reverse().map((job) => html`<a key=${job.metadata.uid} href=${linkTo(job)}
  class=${toneOf(workloadState(job))} title=${job.metadata.name} aria-label=${job.metadata.name}></a>`)}</span>`;

function Schedules({ schedules, jobs }) {
  const runNow = ({ metadata: { name, namespace } }) =>
    ['create', 'job', '-n', namespace, `${name.slice(0, 40)}-${Math.floor(Date.now() / 1000)}`, `--from=cronjob/${name}`];
  const row = (item) => ({ key: item.metadata.uid, cells: [item.metadata.name, item.metadata.namespace,
    html`<code>${item.spec.schedule}</code> ${item.spec.timeZone ?? ''} ${item.spec.suspend ? '(suspended)' : ''}`,
    html`<${Runs} jobs=${jobs.filter((job) => job.metadata.ownerReferences?.some((owner) => owner.uid === item.metadata.uid))} />`,
    html`<${Age} time=${item.status?.lastScheduleTime} />`, html`<${Button} words=${() => runNow(item)}>Run now<//>`] });
  return html`<${Panel} title="Schedules" count=${schedules.length} about="A CronJob starts a Job at set times.">
    ${schedules.length === 0 ? html`<${Empty}>There are no CronJobs.<//>`
      : html`<${Table} columns=${[['Name', 3], ['Namespace', 2], ['Schedule', 2], ['Past runs', 3], ['>Last'], ['>', 1.6]]} items=${schedules} row=${row} />`}<//>`;
}

export function Jobs() {
  const jobs = all('jobs').filter((job) => job.metadata.ownerReferences?.[0]?.kind !== 'PipelineRun').sort(newestFirst);
  const row = (job) => {
    const state = workloadState(job);
    const { startTime, completionTime } = job.status ?? {};
    return { key: job.metadata.uid, cells: [html`<a href=${linkTo(job)}>${job.metadata.name}</a>`, job.metadata.namespace,
      html`<${Mark} tone=${toneOf(state)}>${state.failed ? 'failed' : `${state.ready}/${state.wanted} done`}<//>`,
      state.failed ? '' : html`<${Took} from=${startTime} to=${completionTime} />`,
      html`<${Age} time=${job.metadata.creationTimestamp} />`] };
  };
  return html`<${Schedules} schedules=${all('cronjobs')} jobs=${jobs} />
    <${Panel} title="Jobs" count=${jobs.length} about=${html`A Job runs pods until they have done their work. Those of pipelines are <a href="#/pipelines">there</a>.`}>
      ${jobs.length === 0 ? html`<${Empty}>There are no Jobs.<//>`
        : html`<${Table} columns=${[['Name', 4], ['Namespace', 2], ['State', 2], ['>Took'], ['>Age']]} items=${jobs} row=${row} />`}<//>`;
}
