// The preview of a change to one object: its warnings, what happens to its pods, and the differences.
import { request, warningsOf } from './api.js';
import { Panel } from './components.js';
import { html } from './known.js';
import { counted } from './model.js';
import { Diff, manifestOf } from './yaml.js';

// Returns { after, warnings, pods } for the response to a dry run of the object at `path`.
export async function outcomeOf(path, response) {
  const after = await response.json();
  const plan = after.kind === 'Pod' || after.spec?.template ? await request(`${path}/plan`, { method: 'POST', body: after }).catch(() => ({})) : {};
  return { after, warnings: warningsOf(response), pods: plan.pods };
}

// The plural forms of the actions in a plan.
const ACTIONS = { starts: 'start', 'is replaced': 'are replaced', stops: 'stop', stays: 'stay', waits: 'wait', 'is not due': 'are not due' };
const planOf = (pods) => Object.entries(ACTIONS).map(([action, plural]) => {
  const affected = pods.filter((pod) => pod.action === action), reason = affected.at(-1)?.reason;
  return affected.length > 0 && html`<p>${counted(affected.length, 'pod')} ${affected.length === 1 ? action : plural}${reason ? `: ${reason}` : ` on ${[...new Set(affected.map(({ node }) => node))].join(', ')}`}</p>`;
});

const secretKeys = (before, after) => Object.keys({ ...before?.data, ...after.data }).filter((key) => before?.data?.[key] !== after.data?.[key]);

// The values of a Secret are never shown.
export const ObjectDiff = ({ before, after }) => (after.kind === 'Secret'
  ? html`<p>The values of a Secret are not shown. Keys that change: ${secretKeys(before, after).join(', ') || 'none'}.</p>`
  : html`<${Diff} before=${before && manifestOf(before)} after=${manifestOf(after)} />`);

export const Change = ({ title, before, after, warnings, pods = [] }) => html`<${Panel} title=${title} count=${() => (before ? 'exists' : 'will be created')}>
  ${warnings.map(({ text }) => html`<p class="warn">Warning: ${text}</p>`)}${planOf(pods)}
  <${ObjectDiff} before=${before} after=${after} /><//>`;
