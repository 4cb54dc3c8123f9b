// Pipelines and their runs.
import { useState } from 'preact/hooks';
import { Button, run as runCommand } from './commands.js';
import { linkTo, runState } from './model.js';
import { Age, Empty, Mark, Panel, Took, html } from './components.js';
import { all } from './store.js';
import { Table } from './table.js';

const RUNS_SHOWN = 12;
export const Values = ({ values }) => html`<span class="values">${values.map(([name, value]) => html`<span key=${name}><small>${name}</small> ${value}</span>`)}</span>`;
export const parametersOf = (object) => (object.spec.parameters ?? []).map(({ name, value }) => [name, value ?? '']);

const newestFirst = (a, b) => (a.metadata.creationTimestamp < b.metadata.creationTimestamp ? 1 : -1);
const runsOf = ({ metadata }, runs) => runs.filter((run) => run.spec.pipeline === metadata.name && run.metadata.namespace === metadata.namespace);

const Spots = ({ runs }) => html`<span class="spots">${runs.slice(0, RUNS_SHOWN).reverse().map((run) => html`<a key=${run.metadata.uid}
  href=${linkTo(run)} class=${runState(run).tone} title=${`${run.metadata.name}: ${runState(run).text}`} aria-label=${`${run.metadata.name}: ${runState(run).text}`}></a>`)}</span>`;

// The parameters of a new run, each with its default.
function Start({ pipeline, onEnd }) {
  const [values, setValues] = useState({});
  const parameters = parametersOf(pipeline);
  const begin = async (event) => {
    event.preventDefault();
    const set = Object.entries(values).flatMap(([name, value]) => ['--set', `${name}=${value}`]);
    const { code } = await runCommand(['pipeline', 'run', pipeline.metadata.name, '-n', pipeline.metadata.namespace, ...set]);
    if (code === 0) onEnd();
  };
  return html`<${Panel} title=${`Run ${pipeline.metadata.name}`}><form class="fields" onSubmit=${begin}>
    ${parameters.map(([name, value]) => html`<label key=${name}>${name}<input value=${values[name] ?? value}
      onInput=${(event) => setValues({ ...values, [name]: event.target.value })} /></label>`)}
    <div class="tools"><button type="button" onClick=${onEnd}>Cancel</button><button class="main">Run</button></div></form><//>`;
}

export function Pipelines() {
  const [chosen, choose] = useState(null);
  const runs = [...all('pipelineruns')].sort(newestFirst);
  const start = (item) => (item.spec.parameters?.length ? html`<button type="button" onClick=${() => choose(item)}>Run…</button>`
    : html`<${Button} words=${['pipeline', 'run', item.metadata.name, '-n', item.metadata.namespace]}>Run<//>`);
  const pipelineRow = (item) => ({ key: item.metadata.uid, cells: [html`<b>${item.metadata.name}</b>`, item.metadata.namespace, item.spec.steps.length,
    item.spec.schedule ? html`<code>${item.spec.schedule}</code>${item.spec.suspend ? ' (suspended)' : ''}` : '', html`<${Spots} runs=${runsOf(item, runs)} />`, start(item)] });
  const runRow = (run) => {
    const state = runState(run);
    return { key: run.metadata.uid, cells: [html`<a href=${linkTo(run)}>${run.metadata.name}</a>`, run.spec.pipeline ?? '',
      html`<${Mark} tone=${state.tone}>${state.text}<//> <small>${state.ended}/${state.steps.length} steps</small>`, html`<${Values} values=${parametersOf(run)} />`,
      html`<${Took} from=${run.status?.startTime} to=${run.status?.completionTime} />`, html`<${Age} time=${run.metadata.creationTimestamp} />`] };
  };
  const pipelines = all('pipelines');
  return html`<${Panel} title="Pipelines" count=${pipelines.length} about="Steps that wait for each other: such as train, test, and deploy what is good enough.">
      ${pipelines.length === 0 ? html`<${Empty}>There are no pipelines yet. <a href="#/apply">Apply a file</a> with one, such as examples/pipeline.yaml.<//>`
        : html`<${Table} columns=${[['Name', 3], ['Namespace', 2], ['>Steps'], ['Schedule', 2], ['Past runs', 3], ['>', 1.5]]} items=${pipelines} row=${pipelineRow} />`}<//>
    ${chosen ? html`<${Start} key=${chosen.metadata.uid} pipeline=${chosen} onEnd=${() => choose(null)} />` : ''}
    <${Panel} title="Runs" count=${runs.length}>${runs.length === 0 ? html`<${Empty}>Nothing has run yet.<//>`
      : html`<${Table} columns=${[['Run', 3], ['Pipeline', 2], ['State', 3], ['Parameters', 4], ['>Took'], ['>Age']]} items=${runs} row=${runRow} />`}<//>`;
}
