// Pieces that all pages are made of.
import { h } from 'preact';
import htm from 'htm';
import { signal } from '@preact/signals';
import { duration } from './model.js';

export const html = htm.bind(h);

// Ages grow by themselves.
export const now = signal(Date.now());
setInterval(() => { now.value = Date.now(); }, 1000);
export const Age = ({ time }) => time
  ? html`<time datetime=${time} title=${new Date(time).toLocaleString()}>${duration(now.value - Date.parse(time))}</time>` : '';

// How long something took, or takes until now.
export const Took = ({ from, to }) => (from ? duration((to ? Date.parse(to) : now.value) - Date.parse(from)) : '');

export const Mark = ({ tone, children }) => html`<span class=${`mark ${tone}`}>${children}</span>`;

// What is used, on top of what is asked for, of the whole.
export function Bar({ name, used, asked, whole, show }) {
  const part = (value) => `${whole > 0 ? Math.min(100, (100 * value) / whole) : 0}%`;
  const label = `${show(used || asked)} of ${show(whole)}`;
  return html`<div class="bar" title=${`${name}: ${show(used)} used, ${show(asked)} requested, of ${show(whole)}`}>
    <span>${name}</span><span class="figure">${label}</span>
    <div role="meter" aria-label=${name} aria-valuenow=${used || asked} aria-valuemax=${whole} aria-valuetext=${label}>
      <i class="asked" style=${{ width: part(asked) }}></i><i class="used" style=${{ width: part(used) }}></i></div></div>`;
}

export const Empty = ({ children }) => html`<p class="empty">${children}</p>`;

// `about`: one sentence for who sees such a thing for the first time.
export const Panel = ({ title, count, about, tools, children }) => html`<section class="panel">
  <header><h2>${title}${count !== undefined ? html` <small>${count}</small>` : ''}</h2><div class="tools">${tools}</div></header>
  ${about ? html`<p class="about">${about}</p>` : ''}${children}</section>`;

export const Search = ({ label, value, onText }) => html`<input type="search" placeholder=${label} aria-label=${label} value=${value}
  onInput=${(event) => onText(event.target.value)} />`;
