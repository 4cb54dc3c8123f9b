// Buttons that change something, and the message that reports the result.
import { signal } from '@preact/signals';
import { harmsOf, request, send, warningsOf } from './api.js';
import { html } from './known.js';
import { kindOf, objectPath, resourceOf, resourcePath } from './resources.js';
import { can } from './session.js';
import { pollNow } from './store.js';

const SUCCESS_MS = 4000;
const latest = signal(null); // { title, tone, text }

// A drain or a restore consists of many requests, and stops halfway if the page is closed.
let runningCount = 0;
addEventListener('beforeunload', (event) => { if (runningCount > 0) event.preventDefault(); });

const CANCELED = new Error('canceled');

// Runs `action`, which gets a function to report its progress. Resolves to true if it succeeds.
export async function perform(title, action) {
  const report = (message) => { latest.value = { title, tone: 'warn', text: 'In progress', message }; };
  report();
  runningCount++;
  const result = await action(report).then(() => ({ title, tone: 'good', text: 'Done' }), (error) => (error === CANCELED ? null : { title, tone: 'bad', text: 'Failed', message: error.message }));
  runningCount--;
  latest.value = result;
  pollNow();
  if (result?.tone !== 'good') return false;
  setTimeout(() => { if (latest.value === result) latest.value = null; }, SUCCESS_MS);
  return true;
}

const promptOf = (warnings, question) => [...warnings.map((warning) => `Warning: ${warning}`), question ?? 'Continue anyway?'].join('\n\n');
// Cancels the action that is being performed unless the user agrees, or there is nothing to ask.
export function ask(warnings, question) {
  if ((warnings.length > 0 || question) && !confirm(promptOf(warnings, question))) throw CANCELED;
}

export function ActionResult() {
  if (!latest.value) return '';
  const { title, tone, text, message } = latest.value;
  return html`<aside class="toast" role="status"><header><b>${title}</b><span class=${`status ${tone}`}>${text}</span>
    <button type="button" aria-label="Close" onClick=${() => { latest.value = null; }}>×</button></header>${message && html`<p>${message}</p>`}</aside>`;
}

// A button that is shown only if `allowed`. `title` describes the action, and `confirmation` is an optional prompt.
export const Action = ({ allowed, title, confirmation, run, danger, children }) => allowed && html`<button type="button" class=${danger ? 'action danger' : 'action'}
  title=${title} onClick=${() => { if (!confirmation || confirm(confirmation)) perform(title, run); }}>${children}</button>`;

export const canChange = (verb, object, subresource) => can(verb, [resourceOf(kindOf(object)), subresource].filter(Boolean).join('/'), object.metadata.namespace);

export const FIELD_MANAGER = 'fieldManager=shoal';
// An array is a JSON patch, and an object is a merge patch.
export const patch = (object, body, subresource, query = '') => send(`${objectPath(object, subresource)}?${FIELD_MANAGER}${query}`,
  { method: 'PATCH', body, type: `application/${Array.isArray(body) ? 'json' : 'merge'}-patch+json` });
// Like `patch`, but first asks about the harm that a dry run reports, and `question` if there is one.
export async function patchAsking(question, object, body, subresource) {
  ask(harmsOf(warningsOf(await patch(object, body, subresource, '&dryRun=All'))), question);
  await patch(object, body, subresource);
}
export const create = (resource, namespace, body) => request(`${resourcePath(resource, namespace)}?${FIELD_MANAGER}`, { method: 'POST', body });

export const Delete = ({ object, confirmation = `Delete ${object.metadata.name}?`, children = 'Delete' }) => html`<${Action} danger allowed=${canChange('delete', object)}
  title=${`Delete ${object.metadata.name}`} confirmation=${confirmation}
  run=${() => request(objectPath(object), { method: 'DELETE', body: { propagationPolicy: 'Background' } })}>${children}<//>`;
