// The credentials of `shoal access`: listing, creating and revoking them.
import { useState } from 'preact/hooks';
import { Action, perform } from '../actions.js';
import { request } from '../api.js';
import { Panel, Status, Until } from '../components.js';
import { html } from '../known.js';
import { canCall, scope, session } from '../session.js';
import { poll } from '../store.js';
import { List } from '../table.js';

export const CREDENTIALS_PATH = '/shoal/v1/access';
const POLL_MS = 5000, DAY_S = 86400;
const ROLES = { view: 'read everything except Secrets', edit: 'change workloads', admin: 'also manage access', none: 'only role bindings' };

function NewCredential() {
  const [created, setCreated] = useState(null);
  const submit = (event) => {
    event.preventDefault();
    const { days, ...fields } = Object.fromEntries(new FormData(event.target));
    perform(`Create ${fields.name}`, async () => setCreated(await request(CREDENTIALS_PATH, { method: 'POST', body: { ...fields, ttlSeconds: days * DAY_S } })));
  };
  if (created) return html`<${Panel} title=${`Token of ${created.name}`} description=${`It is shown only once. Its owner logs in with it at ${location.origin}/dashboard/.`}
    actions=${html`<button type="button" onClick=${() => setCreated(null)}>Done</button>`}><pre class="code token">${created.token}</pre><//>`;
  return html`<${Panel} title="New credential"><form class="fields row" onSubmit=${submit}>
    <label>Name<input name="name" required placeholder="alice" autocomplete="off" /></label>
    <label>Role<select name="role">${Object.entries(ROLES).map(([role, meaning]) => html`<option value=${role}>${role}: ${meaning}</option>`)}</select></label>
    <label>Namespace<input key=${scope.value} name="namespace" defaultValue=${scope.value} readonly=${Boolean(session.value.namespace)} placeholder="All namespaces" /></label>
    <label>Days<input name="days" type="number" min="1" max="366" defaultValue="30" required /></label><button class="primary">Create</button></form><//>`;
}

const revoke = ({ name }) => html`<${Action} danger allowed title=${`Revoke ${name}`} confirmation=${`Revoke ${name}? Its tokens and sessions stop working at once.`}
  run=${() => request(`${CREDENTIALS_PATH}/${encodeURIComponent(name)}`, { method: 'DELETE' })}>Revoke<//>`;

export const Credentials = () => html`<${List} title="Credentials" description="A credential lets a person or a program use the dashboard, the CLI and kubectl."
    read=${() => poll(CREDENTIALS_PATH, POLL_MS).items.filter(({ namespace }) => !scope.value || !namespace || namespace === scope.value)}
    identify=${({ name }) => name} textOf=${({ name }) => name} empty="No credentials." columns=${[['Name', 3, ({ name }) => name], ['Role', 1.2, ({ role }) => role],
      ['Namespace', 2, ({ namespace }) => namespace || html`<small>All namespaces</small>`], ['Created by', 2, ({ by }) => by], ['>Tokens', 1, ({ tokens }) => tokens],
      ['>Expires', 1.6, ({ expired, expires }) => (expired ? html`<${Status} tone="dim">Expired<//>` : html`<${Until} time=${expires} />`)], ['>', 1.4, revoke]]} />
  ${canCall('post', CREDENTIALS_PATH) && html`<${NewCredential} />`}`;
