// Details of a pipeline run. The steps are an ordered list, which is displayed as a graph.
import { Button } from './commands.js';
import { Duration, Empty, Panel, Status, html } from './components.js';
import { layout } from './graph.js';
import { WorkloadLogs } from './logs.js';
import { linkTo, runState } from './model.js';
import { Values, parametersOf } from './pipelines.js';
import { find, podsOf } from './store.js';
import { PodTable, Table } from './table.js';
import { NotFound } from './workload.js';

// The size of a step, and the distance between the origins of adjacent steps, in pixels. These must match app.css.
const STEP_WIDTH = 168, STEP_HEIGHT = 82, COLUMN_PITCH = 202, ROW_PITCH = 98;

const centerY = ({ row }) => row * ROW_PITCH + STEP_HEIGHT / 2;

// Returns the SVG path of an edge: curves between columns, and a horizontal line through each waypoint.
function path(positions) {
  return positions.slice(1).reduce((text, position, index) => {
    const from = positions[index];
    const x = from.column * COLUMN_PITCH + STEP_WIDTH;
    const to = position.column * COLUMN_PITCH;
    const bend = (to - x) / 2;
    return `${text} C${x + bend} ${centerY(from)} ${to - bend} ${centerY(position)} ${to} ${centerY(position)}${position.isWaypoint ? ` H${to + STEP_WIDTH}` : ''}`;
  }, `M${positions[0].column * COLUMN_PITCH + STEP_WIDTH} ${centerY(positions[0])}`);
}

function Step({ run, step, position, selected }) {
  const attempts = step.attempts > 1 ? `, attempt ${step.attempts}` : '';
  return html`<li style=${{ gridColumn: position.column + 1, gridRow: position.row + 1 }}><a class=${`step ${step.tone}`} href=${`${linkTo(run)}/${step.name}`}
      aria-current=${selected ? 'true' : undefined}>
    <strong>${step.name}</strong>
    <span><${Status} tone=${step.tone}>${step.phase}<//> <small><${Duration} from=${step.startTime} to=${step.completionTime} />${attempts}</small></span>
    <small class="after">${step.after.length ? `after ${step.after.join(', ')}` : 'no dependencies'}</small>
    ${step.outputs.length ? html`<${Values} values=${step.outputs.slice(0, 3)} />` : html`<small class="message">${step.message}</small>`}</a></li>`;
}

function Graph({ run, steps, selected }) {
  const { positions, edges, columns, rows } = layout(steps);
  const toneOf = (name) => steps.find((step) => step.name === name).tone;
  const size = { width: `${columns * COLUMN_PITCH - COLUMN_PITCH + STEP_WIDTH}px`, height: `${rows * ROW_PITCH - ROW_PITCH + STEP_HEIGHT}px` };
  return html`<div class="graph" tabindex="0" role="group" aria-label="Steps"><div style=${{ minWidth: size.width }}>
    <svg style=${size} aria-hidden="true">${edges.map(({ from, to, positions: points }) => html`<path key=${`${from} ${to}`} class=${toneOf(from)} d=${path(points)} />`)}</svg>
    <ol>${steps.map((step) => html`<${Step} key=${step.name} run=${run} step=${step} position=${positions.get(step.name)} selected=${step.name === selected} />`)}</ol></div></div>`;
}

// The results of a grid search, one row per combination. The best row provides the step's outputs.
function Results({ results, outputs }) {
  const names = [...new Set(results.flatMap(Object.keys))];
  const isBest = (result) => outputs.length > 0 && outputs.every(([name, value]) => result[name] === value);
  const row = (result) => ({ key: result.index, cells: names.map((name) => (isBest(result) ? html`<b>${result[name]}</b>` : result[name] ?? '')) });
  return html`<${Panel} title="Grid results" count=${results.length} description=${`The step ran once for each combination of parameters.${outputs.length ? ' The best result provides its outputs.' : ''}`}>
    <div class="labeled"><${Table} columns=${names.map((name) => [name])} items=${results.map((result, index) => ({ ...result, index }))} row=${row} /></div><//>`;
}

function StepDetails({ run, step }) {
  const namespace = run.metadata.namespace;
  const job = find('jobs', namespace, step.job);
  const pods = job ? podsOf(job) : [];
  return html`<${Panel} title=${`Step ${step.name}`} actions=${html`<${Status} tone=${step.tone}>${step.phase}<//>`}>
      <dl>${step.message ? html`<dt>Message</dt><dd>${step.message}</dd>` : ''}
        <dt>Depends on</dt><dd>${step.after.length ? step.after.map((name, index) => html`${index ? ', ' : ''}<a href=${`${linkTo(run)}/${name}`}>${name}</a>`) : 'None'}</dd>
        ${step.when ? html`<dt>Condition</dt><dd><code>${step.when}</code></dd>` : ''}
        ${step.outputs.length ? html`<dt>Outputs</dt><dd><${Values} values=${step.outputs} /></dd>` : ''}
        <dt>Image</dt><dd><code>${step.images.join(', ')}</code></dd></dl>
      ${pods.length ? html`<${PodTable} pods=${pods} />` : ''}<//>
    ${step.results.length ? html`<${Results} ...${step} />` : ''}
    ${step.job ? html`<${WorkloadLogs} key=${step.job} pods=${pods} namespace=${namespace} args=${[`job/${step.job}`]} />` : ''}`;
}

export function PipelineRun({ namespace, name, selected }) {
  const run = find('pipelineruns', namespace, name);
  if (!run) return html`<${NotFound} subject=${`Run ${name}`} />`;
  const state = runState(run, (step) => find('jobs', namespace, step.job));
  const step = state.steps.find((candidate) => candidate.name === selected) ?? state.steps.find(({ phase }) => phase === 'Failed' || phase === 'Running') ?? state.steps.at(-1);
  const parameters = parametersOf(run);
  return html`<header class="title"><h1>${name}</h1><small>Run of <a href="#/pipelines">${run.spec.pipeline ?? 'an inline pipeline'}</a> in ${namespace}</small>
      <${Status} tone=${state.tone}>${state.status}<//> <${Duration} from=${run.status?.startTime} to=${run.status?.completionTime} />
      <div class="actions"><${Button} args=${['delete', '-n', namespace, `pipelinerun/${name}`]}
        confirmation=${state.done ? `Delete ${name} and its logs and outputs?` : `Stop and delete ${name}?`}>${state.done ? 'Delete' : 'Stop'}<//></div></header>
    <${Panel} title="Steps" count=${`${state.finished} of ${state.steps.length} finished`}>
      ${parameters.length ? html`<p class="description">Parameters: <${Values} values=${parameters} /></p>` : ''}
      ${state.steps.length ? html`<${Graph} run=${run} steps=${state.steps} selected=${step.name} />` : html`<${Empty}>This run has no steps.<//>`}<//>
    ${step ? html`<${StepDetails} run=${run} step=${step} />` : ''}`;
}
