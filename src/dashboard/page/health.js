// The problems that the user may see. The API finds them, so the dashboard, `shoal status` and alerts report the same ones.
import { useState } from 'preact/hooks';
import { EditLink, Link, commas } from './components.js';
import { html, known, orElse, unavailable } from './known.js';
import { counted } from './model.js';
import { linkTo } from './resources.js';
import { can, scope } from './session.js';
import { poll } from './store.js';

const POLL_MS = 3000;
const SHOWN_AT_FIRST = 5;
const TONES = { error: 'bad', warning: 'warn', note: 'dim' };

const problems = () => (poll(`/shoal/v1/problems?${new URLSearchParams({ namespace: scope.value })}`, POLL_MS) ?? unavailable('This node does not report problems.')).items;
// A state that healthy clusters pass through, such as a pod that is starting, is not shown as an error.
const severityOf = ({ severity, routine }) => (routine && severity === 'error' ? 'warning' : severity);
const withSeverity = (wanted) => problems().filter((problem) => severityOf(problem) === wanted).map((problem) => ({ ...problem, severity: wanted }));

// Hints mark commands with backticks.
const withCode = (text) => text.split('`').map((part, index) => (index % 2 ? html`<code>${part}</code>` : part));

const Detail = ({ message, count, objects, hint }) => html`<p>${commas(objects.map((object) => html`<${Link} ...${object}>${object.label}<//>`))}
  ${count > objects.length && ` and ${count - objects.length} more`}${objects.length > 0 && ': '}${withCode(message)}</p>${hint && html`<p class="message">${withCode(hint)}</p>`}`;

// Links to where the problem can be repaired. The object's page has its logs and its buttons.
function Repair({ kind, name, namespace }) {
  const object = { kind, metadata: { namespace, name } };
  return linkTo(object) && html`<p class="repair"><a class="button" href=${linkTo(object)}>Open ${name}</a>${kind !== 'Node' && html`<${EditLink} object=${object}>Edit ${name}<//>`}</p>`;
}

// Consecutive details with the same hint share it.
const Problem = ({ severity, reason, namespace, object, details }) => html`<li><span class=${`status ${TONES[severity]}`}>${reason}</span>
  <div>${details.map((detail, index) => html`<${Detail} ...${detail} hint=${detail.hint !== details[index + 1]?.hint && detail.hint} />`)}
    ${object && html`<${Repair} ...${object} namespace=${namespace} />`}</div><small>${scope.value === '' && namespace}</small></li>`;

// A user who cannot see the nodes cannot know that the whole cluster is healthy.
function headline() {
  const counts = [['error', 'problem'], ['warning', 'warning']].map(([severity, noun]) => [withSeverity(severity).length, noun]).filter(([count]) => count > 0);
  const found = counts.map(([count, noun]) => counted(count, noun)).join(', ');
  if (scope.value) return `${found || 'No problems'} in ${scope.value}`;
  return found || (can('list', 'nodes') ? 'The cluster is healthy' : 'No problems');
}

export function Health() {
  const [expanded, expand] = useState(false);
  const items = orElse(() => Object.keys(TONES).flatMap(withSeverity), null);
  const tone = items ? TONES[items.find(({ severity }) => severity !== 'note')?.severity] ?? 'good' : 'dim';
  const shown = items?.slice(0, expanded ? undefined : SHOWN_AT_FIRST) ?? [];
  return html`<section class=${`panel health ${tone}`} aria-live="polite"><h1>${known(headline)}</h1>
    ${shown.length > 0 && html`<ul>${shown.map((problem) => html`<${Problem} ...${problem} />`)}</ul>`}
    ${items?.length > shown.length && html`<button type="button" onClick=${() => expand(true)}>Show ${items.length - shown.length} more</button>`}</section>`;
}
