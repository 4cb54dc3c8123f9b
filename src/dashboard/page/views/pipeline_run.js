// Details of a pipeline run. The steps are an ordered list, which is displayed as a graph.
import { Delete } from '../actions.js';
import { Duration, Empty, Facts, NotFound, Panel, Status, Title, commas } from '../components.js';
import { layout } from '../graph.js';
import { html, orElse } from '../known.js';
import { Pods } from '../lists.js';
import { Logs } from '../logs.js';
import { runState } from '../model.js';
import { linkTo } from '../resources.js';
import { find, podsOf } from '../store.js';
import { Table } from '../table.js';
import { Values, parametersOf } from './pipelines.js';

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
  const columns = names.map((name) => [name, 1, (result) => (isBest(result) ? html`<b>${result[name]}</b>` : result[name])]);
  return html`<${Panel} title="Grid results" count=${() => results.length} description=${`The step ran once for each combination of parameters.${outputs.length ? ' The best result provides its outputs.' : ''}`}>
    <div class="labeled"><${Table} columns=${columns} items=${results} identify=${(result) => results.indexOf(result)} /></div><//>`;
}

function StepDetails({ run, step }) {
  const { namespace } = run.metadata;
  const pods = () => [find('jobs', namespace, step.job)].filter(Boolean).flatMap(podsOf);
  return html`<${Panel} title=${`Step ${step.name}`} actions=${html`<${Status} tone=${step.tone}>${step.phase}<//>`}><${Facts} facts=${[['Message', step.message],
      ['Depends on', step.after.length ? commas(step.after.map((name) => html`<a href=${`${linkTo(run)}/${name}`}>${name}</a>`)) : 'None'],
      ['Condition', step.when && html`<code>${step.when}</code>`], ['Outputs', step.outputs.length && html`<${Values} values=${step.outputs} />`],
      ['Image', html`<code>${step.images.join(', ')}</code>`]]} /><//>
    ${step.results.length > 0 && html`<${Results} ...${step} />`}
    ${step.job && html`<${Pods} read=${pods} /><${Logs} key=${step.job} namespace=${namespace} subject=${{ owner: `jobs.batch/${namespace}/${step.job}` }} read=${pods} />`}`;
}

export function PipelineRun({ namespace, name, selected }) {
  const run = find('pipelineruns', namespace, name);
  if (!run) return html`<${NotFound} subject=${`Run ${name}`} />`;
  const state = runState(run, (step) => orElse(() => find('jobs', namespace, step.job)));
  const step = state.steps.find((candidate) => candidate.name === selected) ?? state.steps.find(({ phase }) => phase === 'Failed' || phase === 'Running') ?? state.steps.at(-1);
  const parameters = parametersOf(run);
  return html`<${Title} object=${run} about=${run.spec.pipeline && html`, a run of <a href="#/pipelines">${run.spec.pipeline}</a>`}
      actions=${html`<${Delete} object=${run} confirmation=${state.done ? `Delete ${name} and its logs and outputs?` : `Stop and delete ${name}?`}>${state.done ? 'Delete' : 'Stop'}<//>`}>
      <${Status} tone=${state.tone}>${state.status}<//><span><${Duration} from=${run.status?.startTime} to=${run.status?.completionTime} /></span><//>
    <${Panel} title="Steps" count=${() => `${state.finished} of ${state.steps.length} finished`} description=${parameters.length > 0 && html`Parameters: <${Values} values=${parameters} />`}>
      ${step ? html`<${Graph} run=${run} steps=${state.steps} selected=${step.name} />` : html`<${Empty}>This run has no steps.<//>`}<//>
    ${step && html`<${StepDetails} run=${run} step=${step} />`}`;
}
