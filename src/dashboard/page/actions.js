// Buttons that change something, and the message that reports the result.
import { signal } from '@preact/signals';
import { request } from './api.js';
import { html } from './known.js';
import { kindOf, objectPath, resourceOf, resourcePath } from './resources.js';
import { can } from './session.js';
import { pollNow } from './store.js';

const SUCCESS_MS = 4000;
const latest = signal(null); // { title, tone, text }

// Runs `action` and reports its progress. Resolves to true if it succeeds.
export async function perform(title, action) {
  latest.value = { title, tone: 'warn', text: 'In progress' };
  const result = await action().then(() => ({ title, tone: 'good', text: 'Done' }), ({ message }) => ({ title, tone: 'bad', text: 'Failed', message }));
  latest.value = result;
  pollNow();
  if (result.tone === 'good') setTimeout(() => { if (latest.value === result) latest.value = null; }, SUCCESS_MS);
  return result.tone === 'good';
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
export const patch = (object, body, subresource) => request(`${objectPath(object, subresource)}?${FIELD_MANAGER}`,
  { method: 'PATCH', body, type: `application/${Array.isArray(body) ? 'json' : 'merge'}-patch+json` });
export const create = (resource, namespace, body) => request(`${resourcePath(resource, namespace)}?${FIELD_MANAGER}`, { method: 'POST', body });

export const Delete = ({ object, confirmation = `Delete ${object.metadata.name}?`, children = 'Delete' }) => html`<${Action} danger allowed=${canChange('delete', object)}
  title=${`Delete ${object.metadata.name}`} confirmation=${confirmation}
  run=${() => request(objectPath(object), { method: 'DELETE', body: { propagationPolicy: 'Background' } })}>${children}<//>`;
