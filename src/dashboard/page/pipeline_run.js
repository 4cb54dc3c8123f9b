// One run of a pipeline: its steps as a list that is drawn as a graph, and the one that was chosen.
import { Button } from './commands.js';
import { layOut } from './graph.js';
import { LogsOf } from './logs.js';
import { linkTo, runState } from './model.js';
import { Empty, Mark, Panel, Took, html } from './components.js';
import { parametersOf, Values } from './pipelines.js';
import { find, podsOf } from './store.js';
import { PodTable, Table } from './table.js';
import { Gone } from './workload.js';

// As app.css has them: a step, and from one to the next.
const WIDE = 168, TALL = 82, OVER = 202, DOWN = 98;

const middle = ({ row }) => row * DOWN + TALL / 2;

// From the right of a step to the left of the next, level where it passes others.
function path(places) {
  return places.slice(1).reduce((text, place, at) => {
    const from = places[at];
    const x = from.column * OVER + WIDE;
    const to = place.column * OVER;
    const bend = (to - x) / 2;
    return `${text} C${x + bend} ${middle(from)} ${to - bend} ${middle(place)} ${to} ${middle(place)}${place.passes ? ` H${to + WIDE}` : ''}`;
  }, `M${places[0].column * OVER + WIDE} ${middle(places[0])}`);
}

function Step({ run, step, place, chosen }) {
  const attempts = step.attempts > 1 ? `, attempt ${step.attempts}` : '';
  return html`<li style=${{ gridColumn: place.column + 1, gridRow: place.row + 1 }}><a class=${`step ${step.tone}`} href=${`${linkTo(run)}/${step.name}`}
      aria-current=${chosen ? 'true' : undefined}>
    <strong>${step.name}</strong>
    <span><${Mark} tone=${step.tone}>${step.phase}<//> <small><${Took} from=${step.startTime} to=${step.completionTime} />${attempts}</small></span>
    <small class="after">${step.after.length ? `after ${step.after.join(', ')}` : 'at the beginning'}</small>
    ${step.outputs.length ? html`<${Values} values=${step.outputs.slice(0, 3)} />` : html`<small class="why">${step.message}</small>`}</a></li>`;
}

function Graph({ run, steps, chosen }) {
  const { places, lines, columns, rows } = layOut(steps);
  const toneOf = (name) => steps.find((step) => step.name === name).tone;
  const size = { width: `${columns * OVER - OVER + WIDE}px`, height: `${rows * DOWN - DOWN + TALL}px` };
  return html`<div class="graph" tabindex="0" role="group" aria-label="Steps"><div style=${{ minWidth: size.width }}>
    <svg style=${size} aria-hidden="true">${lines.map(({ from, to, places: along }) => html`<path key=${`${from} ${to}`} class=${toneOf(from)} d=${path(along)} />`)}</svg>
    <ol>${steps.map((step) => html`<${Step} key=${step.name} run=${run} step=${step} place=${places.get(step.name)} chosen=${step.name === chosen} />`)}</ol></div></div>`;
}

// What a grid has tried, the columns being all names in it. The best one is what the step hands on.
function Results({ results, outputs }) {
  const names = [...new Set(results.flatMap(Object.keys))];
  const isBest = (result) => outputs.length > 0 && outputs.every(([name, value]) => result[name] === value);
  const row = (result) => ({ key: result.at, cells: names.map((name) => (isBest(result) ? html`<b>${result[name]}</b>` : result[name] ?? '')) });
  return html`<${Panel} title="Combinations" count=${results.length} about=${`The step ran once for each.${outputs.length ? ' The best one is handed on.' : ''}`}>
    <div class="named"><${Table} columns=${names.map((name) => [name])} items=${results.map((result, at) => ({ ...result, at }))} row=${row} /></div><//>`;
}

function Details({ run, step }) {
  const namespace = run.metadata.namespace;
  const job = find('jobs', namespace, step.job);
  const pods = job ? podsOf(job) : [];
  return html`<${Panel} title=${`Step ${step.name}`} tools=${html`<${Mark} tone=${step.tone}>${step.phase}<//>`}>
      <dl>${step.message ? html`<dt>Why</dt><dd>${step.message}</dd>` : ''}
        <dt>Waits for</dt><dd>${step.after.length ? step.after.map((name, at) => html`${at ? ', ' : ''}<a href=${`${linkTo(run)}/${name}`}>${name}</a>`) : 'nothing'}</dd>
        ${step.when ? html`<dt>Runs only if</dt><dd><code>${step.when}</code></dd>` : ''}
        ${step.outputs.length ? html`<dt>Results</dt><dd><${Values} values=${step.outputs} /></dd>` : ''}
        <dt>Image</dt><dd><code>${step.images.join(', ')}</code></dd></dl>
      ${pods.length ? html`<${PodTable} pods=${pods} />` : ''}<//>
    ${step.results.length ? html`<${Results} ...${step} />` : ''}
    ${step.job ? html`<${LogsOf} key=${step.job} pods=${pods} namespace=${namespace} words=${[`job/${step.job}`]} />` : ''}`;
}

export function Run({ namespace, name, chosen }) {
  const run = find('pipelineruns', namespace, name);
  if (!run) return html`<${Gone} what=${`Run ${name}`} />`;
  const state = runState(run, (step) => find('jobs', namespace, step.job));
  const step = state.steps.find((one) => one.name === chosen) ?? state.steps.find(({ phase }) => phase === 'Failed' || phase === 'Running') ?? state.steps.at(-1);
  const parameters = parametersOf(run);
  return html`<header class="title"><h1>${name}</h1><small>Run of <a href="#/pipelines">${run.spec.pipeline ?? 'its own steps'}</a> in ${namespace}</small>
      <${Mark} tone=${state.tone}>${state.text}<//> <${Took} from=${run.status?.startTime} to=${run.status?.completionTime} />
      <div class="tools"><${Button} words=${['delete', '-n', namespace, `pipelinerun/${name}`]}
        ask=${state.done ? `Delete ${name} with its logs and results?` : `Stop ${name}, and delete it?`}>${state.done ? 'Delete' : 'Stop'}<//></div></header>
    <${Panel} title="Steps" count=${`${state.ended} of ${state.steps.length} have ended`}>
      ${parameters.length ? html`<p class="about">With <${Values} values=${parameters} /></p>` : ''}
      ${state.steps.length ? html`<${Graph} run=${run} steps=${state.steps} chosen=${step.name} />` : html`<${Empty}>It has no steps.<//>`}<//>
    ${step ? html`<${Details} run=${run} step=${step} />` : ''}`;
}
