// The receivers of alerts, and whether deliveries to them succeed.
import { Action } from '../actions.js';
import { request } from '../api.js';
import { Age, Status } from '../components.js';
import { html } from '../known.js';
import { canCall } from '../session.js';
import { poll } from '../store.js';
import { List } from '../table.js';

export const ALERTS_PATH = '/shoal/v1/alerts';
const POLL_MS = 5000;

const delivery = ({ error, lastDeliveryTime }) => (error ? html`<${Status} tone="bad">Failing<//> <span class="message">${error}</span>`
  : lastDeliveryTime ? html`<${Status} tone="good">Delivered<//> <${Age} time=${lastDeliveryTime} suffix=" ago" />` : html`<${Status} tone="dim">Nothing sent yet<//>`);

function test({ name }) {
  const path = `${ALERTS_PATH}/${encodeURIComponent(name)}/test`;
  return html`<${Action} allowed=${canCall('post', path)} title=${`Send a test alert to ${name}`} run=${() => request(path, { method: 'POST' })}>Test<//>`;
}

export const Alerts = () => html`<${List} title="Alert receivers" read=${() => poll(ALERTS_PATH, POLL_MS).items} identify=${({ name }) => name} textOf=${({ name }) => name}
  description=${html`Receivers are notified of the <a href="#/">problems</a> that last. <code>shoal alert add</code> adds one.`} empty="No receivers."
  columns=${[['Name', 2, ({ name }) => name], ['Address', 3, ({ origin }) => origin], ['Format', 1.5, ({ format }) => format], ['Status', 4, delivery],
    ['>Firing', 1, ({ firing }) => firing], ['>', 1, test]]} />`;
