// Components shared by all pages.
import { h } from 'preact';
import htm from 'htm';
import { signal } from '@preact/signals';
import { duration } from './model.js';

export const html = htm.bind(h);

// The current time. Components that read it update every second.
export const now = signal(Date.now());
setInterval(() => { now.value = Date.now(); }, 1000);
export const Age = ({ time }) => time
  ? html`<time datetime=${time} title=${new Date(time).toLocaleString()}>${duration(now.value - Date.parse(time))}</time>` : '';

// The time between two timestamps, or since `from` if there is no `to`.
export const Duration = ({ from, to }) => (from ? duration((to ? Date.parse(to) : now.value) - Date.parse(from)) : '');

export const Status = ({ tone, children }) => html`<span class=${`status ${tone}`}>${children}</span>`;

// A meter that shows usage and requests as fractions of capacity.
export function Bar({ name, used, requested, capacity, format }) {
  const percent = (value) => `${capacity > 0 ? Math.min(100, (100 * value) / capacity) : 0}%`;
  const label = `${format(used || requested)} of ${format(capacity)}`;
  return html`<div class="bar" title=${`${name}: ${format(used)} used, ${format(requested)} requested, ${format(capacity)} allocatable`}>
    <span>${name}</span><span class="amount">${label}</span>
    <div role="meter" aria-label=${name} aria-valuenow=${used || requested} aria-valuemax=${capacity} aria-valuetext=${label}>
      <i class="requested" style=${{ width: percent(requested) }}></i><i class="used" style=${{ width: percent(used) }}></i></div></div>`;
}

export const Empty = ({ children }) => html`<p class="empty">${children}</p>`;

// `description` is a short explanation for new users.
export const Panel = ({ title, count, description, actions, children }) => html`<section class="panel">
  <header><h2>${title}${count !== undefined ? html` <small>${count}</small>` : ''}</h2><div class="actions">${actions}</div></header>
  ${description ? html`<p class="description">${description}</p>` : ''}${children}</section>`;

export const Search = ({ label, value, onChange }) => html`<input type="search" placeholder=${label} aria-label=${label} value=${value}
  onInput=${(event) => onChange(event.target.value)} />`;
