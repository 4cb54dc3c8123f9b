// Pipelines and their runs.
import { useState } from 'preact/hooks';
import { Button, run as runCommand } from './commands.js';
import { Age, Duration, Empty, Panel, Status, html } from './components.js';
import { linkTo, runState } from './model.js';
import { all } from './store.js';
import { Table } from './table.js';

const RUNS_SHOWN = 12;
export const Values = ({ values }) => html`<span class="values">${values.map(([name, value]) => html`<span key=${name}><small>${name}</small> ${value}</span>`)}</span>`;
export const parametersOf = (object) => (object.spec.parameters ?? []).map(({ name, value }) => [name, value ?? '']);

const newestFirst = (a, b) => (a.metadata.creationTimestamp < b.metadata.creationTimestamp ? 1 : -1);
const runsOf = ({ metadata }, runs) => runs.filter((run) => run.spec.pipeline === metadata.name && run.metadata.namespace === metadata.namespace);

const Tiles = ({ runs }) => html`<span class="tiles">${runs.slice(0, RUNS_SHOWN).reverse().map((run) => html`<a key=${run.metadata.uid}
  href=${linkTo(run)} class=${runState(run).tone} title=${`${run.metadata.name}: ${runState(run).status}`} aria-label=${`${run.metadata.name}: ${runState(run).status}`}></a>`)}</span>`;

// A form for the parameters of a new run, filled in with their defaults.
function RunForm({ pipeline, onClose }) {
  const [values, setValues] = useState({});
  const parameters = parametersOf(pipeline);
  const submit = async (event) => {
    event.preventDefault();
    const set = Object.entries(values).flatMap(([name, value]) => ['--set', `${name}=${value}`]);
    const { code } = await runCommand(['pipeline', 'run', pipeline.metadata.name, '-n', pipeline.metadata.namespace, ...set]);
    if (code === 0) onClose();
  };
  return html`<${Panel} title=${`Run ${pipeline.metadata.name}`}><form class="fields" onSubmit=${submit}>
    ${parameters.map(([name, value]) => html`<label key=${name}>${name}<input value=${values[name] ?? value}
      onInput=${(event) => setValues({ ...values, [name]: event.target.value })} /></label>`)}
    <div class="actions"><button type="button" onClick=${onClose}>Cancel</button><button class="primary">Run</button></div></form><//>`;
}

export function Pipelines() {
  const [selected, select] = useState(null);
  const runs = [...all('pipelineruns')].sort(newestFirst);
  const runButton = (item) => (item.spec.parameters?.length ? html`<button type="button" onClick=${() => select(item)}>Run…</button>`
    : html`<${Button} args=${['pipeline', 'run', item.metadata.name, '-n', item.metadata.namespace]}>Run<//>`);
  const pipelineRow = (item) => ({ key: item.metadata.uid, cells: [html`<b>${item.metadata.name}</b>`, item.metadata.namespace, item.spec.steps.length,
    item.spec.schedule ? html`<code>${item.spec.schedule}</code>${item.spec.suspend ? ' (suspended)' : ''}` : '', html`<${Tiles} runs=${runsOf(item, runs)} />`, runButton(item)] });
  const runRow = (run) => {
    const state = runState(run);
    return { key: run.metadata.uid, cells: [html`<a href=${linkTo(run)}>${run.metadata.name}</a>`, run.spec.pipeline ?? '',
      html`<${Status} tone=${state.tone}>${state.status}<//> <small>${state.finished}/${state.steps.length} steps</small>`, html`<${Values} values=${parametersOf(run)} />`,
      html`<${Duration} from=${run.status?.startTime} to=${run.status?.completionTime} />`, html`<${Age} time=${run.metadata.creationTimestamp} />`] };
  };
  const pipelines = all('pipelines');
  return html`<${Panel} title="Pipelines" count=${pipelines.length} description="A pipeline runs steps in dependency order, for example to train, test and deploy a model.">
      ${pipelines.length === 0 ? html`<${Empty}>No pipelines yet. <a href="#/apply">Apply a manifest</a>, such as examples/pipeline.yaml, to create one.<//>`
        : html`<${Table} columns=${[['Name', 3], ['Namespace', 2], ['>Steps'], ['Schedule', 2], ['Recent runs', 3], ['>', 1.5]]} items=${pipelines} row=${pipelineRow} />`}<//>
    ${selected ? html`<${RunForm} key=${selected.metadata.uid} pipeline=${selected} onClose=${() => select(null)} />` : ''}
    <${Panel} title="Runs" count=${runs.length}>${runs.length === 0 ? html`<${Empty}>No runs yet.<//>`
      : html`<${Table} columns=${[['Run', 3], ['Pipeline', 2], ['Status', 3], ['Parameters', 4], ['>Duration'], ['>Age']]} items=${runs} row=${runRow} />`}<//>`;
}
