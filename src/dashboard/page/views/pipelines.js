// Pipelines and their runs.
import { useState } from 'preact/hooks';
import { create, perform } from '../actions.js';
import { Duration, Panel, Status, link } from '../components.js';
import { html } from '../known.js';
import { byName, newestFirst, runState } from '../model.js';
import { can } from '../session.js';
import { all } from '../store.js';
import { List, ageColumn, nameColumn, namespaceColumn } from '../table.js';
import { RunTiles, schedule } from './jobs.js';

export const Values = ({ values }) => html`<span class="values">${values.map(([name, value]) => html`<span key=${name}><small>${name}</small> ${value}</span>`)}</span>`;
export const parametersOf = (object) => (object.spec.parameters ?? []).map(({ name, value }) => [name, value ?? '']);

const runsOf = ({ metadata }) => all('pipelineruns').filter((run) => run.spec.pipeline === metadata.name && run.metadata.namespace === metadata.namespace);

// A form for the parameters of a new run, filled in with their defaults.
function RunForm({ pipeline, onClose }) {
  const [values, setValues] = useState(new Map());
  const { name, namespace } = pipeline.metadata;
  const submit = async (event) => {
    event.preventDefault();
    const spec = { pipeline: name, parameters: [...values].map(([parameter, value]) => ({ name: parameter, value })) };
    if (await perform(`Run ${name}`, () => create('pipelineruns', namespace, { metadata: { generateName: `${name}-` }, spec }))) onClose();
  };
  return html`<${Panel} title=${`Run ${name}`}><form class="fields" onSubmit=${submit}>
    ${parametersOf(pipeline).map(([parameter, value]) => html`<label key=${parameter}>${parameter}<input value=${values.get(parameter) ?? value}
      onInput=${({ target }) => setValues(new Map(values).set(parameter, target.value))} /></label>`)}
    <div class="actions"><button type="button" onClick=${onClose}>Cancel</button><button class="primary">Run</button></div></form><//>`;
}

function runStatus(run) {
  const { tone, status, finished, steps } = runState(run);
  return html`<${Status} tone=${tone}>${status}<//> <small>${finished}/${steps.length} steps</small>`;
}

export function Pipelines() {
  const [selected, select] = useState(null);
  return html`<${List} title="Pipelines" description="A pipeline runs steps in dependency order, for example to train, test and deploy a model."
      read=${() => byName(all('pipelines'))} empty="No pipelines." columns=${[nameColumn(), namespaceColumn(), ['Steps', 1, ({ spec }) => spec.steps.length], ['Schedule', 2, schedule],
        ['Recent runs', 3, (item) => html`<${RunTiles} runs=${runsOf(item)} tone=${(run) => runState(run).tone} />`],
        ['>', 1.2, (item) => can('create', 'pipelineruns', item.metadata.namespace) && html`<button type="button" class="action" onClick=${() => select(item)}>Run…</button>`]]} />
    ${selected && html`<${RunForm} key=${selected.metadata.uid} pipeline=${selected} onClose=${() => select(null)} />`}
    <${List} title="Runs" read=${() => newestFirst(all('pipelineruns'))} empty="No runs yet." columns=${[['Run', 3, link], namespaceColumn(), ['Pipeline', 2, ({ spec }) => spec.pipeline],
      ['Status', 3, runStatus], ['Parameters', 3.5, (run) => html`<${Values} values=${parametersOf(run)} />`],
      ['>Duration', 1.2, ({ status }) => html`<${Duration} from=${status?.startTime} to=${status?.completionTime} />`], ageColumn]} />`;
}
