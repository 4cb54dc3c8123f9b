// Tables. A long one scrolls in a box of its own, and only the rows near what is seen are drawn: all rows of it have one
// height, and empty space stands for the others.
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Age, Empty, Mark, html, now } from './components.js';
import { duration, linkTo } from './model.js';

const LONG = 100;
const STEP = 10; // rows that are drawn at once when somebody scrolls, and ahead

function useWindow(count) {
  const box = useRef(null);
  const [{ first, last, height }, set] = useState({ first: 0, last: 4 * STEP, height: 38 });
  const long = count > LONG;
  const look = () => {
    const tall = box.current.querySelector('tbody tr:not(.space)')?.offsetHeight || 38;
    const seen = Math.floor(box.current.scrollTop / tall / STEP);
    const from = Math.max(0, Math.min(seen - 1, Math.floor(count / STEP) - 1)) * STEP;
    const to = from + (Math.ceil(box.current.clientHeight / tall / STEP) + 2) * STEP;
    set((old) => (old.first === from && old.last === to && old.height === tall ? old : { first: from, last: to, height: tall }));
  };
  useLayoutEffect(() => {
    if (!long) return undefined;
    const watch = new ResizeObserver(look);
    watch.observe(box.current);
    return () => watch.disconnect();
  }, [long, count]);
  return long ? { box, long, look, first, last: Math.min(last, count), above: first * height, below: Math.max(0, count - last) * height }
    : { box, long, first: 0, last: count, above: 0, below: 0 };
}

const Space = ({ height }) => (height > 0 ? html`<tr class="space" aria-hidden="true"><td style=${{ height: `${height}px` }}></td></tr>` : '');

// `columns`: [name, share of the width]; a leading ">" puts numbers to the right. `row` makes { key, cells } of an item.
export function Table({ columns, items, row }) {
  const { box, long, look, first, last, above, below } = useWindow(items.length);
  const whole = columns.reduce((sum, [, share = 1]) => sum + share, 0);
  const heads = columns.map(([name]) => ({ name: name.replace('>', ''), side: name[0] === '>' ? 'number' : '' }));
  return html`<div ref=${box} class=${long ? 'long' : ''} tabindex=${long ? 0 : undefined} onScroll=${look}><table role="table" aria-rowcount=${items.length + 1}>
    <colgroup>${columns.map(([, share = 1]) => html`<col style=${{ width: `${(100 * share) / whole}%` }} />`)}</colgroup>
    <thead><tr role="row">${heads.map(({ name, side }) => html`<th scope="col" role="columnheader" class=${side}>${name}</th>`)}</tr></thead>
    <tbody><${Space} key="above" height=${above} />
      ${items.slice(first, last).map(row).map(({ key, cells }, at) => html`<tr key=${key} role="row" aria-rowindex=${first + at + 2}>${cells.map((cell, column) =>
        html`<td role="cell" class=${heads[column].side} data-name=${heads[column].name}>${cell}</td>`)}</tr>`)}
      <${Space} key="below" height=${below} /></tbody></table></div>`;
}

// ---- pods

const RANK = { bad: 0, warn: 1, good: 2, dim: 3 };
const byNeed = (a, b) => RANK[a.summary.tone] - RANK[b.summary.tone] || (a.metadata.name < b.metadata.name ? -1 : 1);

// Those that need somebody come first.
export function PodTable({ pods, wanted = '', withMachine = true }) {
  const word = wanted.toLowerCase();
  const has = (pod) => `${pod.metadata.name} ${pod.summary.status} ${pod.spec?.nodeName}`.toLowerCase().includes(word);
  const items = (word ? pods.filter(has) : [...pods]).sort(byNeed);
  if (items.length === 0) return html`<${Empty}>${word ? 'No pod is like that.' : 'No pods.'}<//>`;
  const row = (pod) => {
    const state = pod.summary;
    return { key: pod.metadata.uid, cells: [
      html`<a href=${linkTo(pod)}>${pod.metadata.name}</a>`,
      html`<${Mark} tone=${state.tone}>${state.status}<//>${state.healthy ? '' : html` <span class="why" title=${state.message}>${state.message}</span>`}`,
      `${state.ready}/${state.containers}`, state.restarts,
      ...(withMachine ? [html`<a href=${`#/machine/${pod.spec?.nodeName}`}>${pod.spec?.nodeName}</a>`] : []),
      html`<${Age} time=${pod.metadata.creationTimestamp} />`] };
  };
  return html`<${Table} items=${items} row=${row}
    columns=${[['Pod', 4], ['Status', 4], ['>Ready'], ['>Restarts', 1.2], ...(withMachine ? [['Machine', 1.4]] : []), ['>Age']]} />`;
}

// ---- events

export const timeOf = (event) => event.lastTimestamp ?? event.eventTime ?? event.metadata.creationTimestamp;

function Subject({ object = {} }) {
  const text = `${object.kind?.toLowerCase()}/${object.name}`;
  const link = linkTo({ kind: object.kind, metadata: object });
  return link ? html`<a href=${link}>${text}</a>` : text;
}

// The events as dots from the oldest to now.
export function Timeline({ events }) {
  if (events.length < 2) return '';
  const times = events.map((event) => Date.parse(timeOf(event)));
  const first = Math.min(...times);
  const whole = Math.max(now.value - first, 1);
  return html`<div class="timeline" aria-hidden="true"><small>${duration(whole)} ago</small><div>${events.map((event, at) =>
    html`<i key=${event.metadata.uid ?? event.metadata.name} class=${event.type === 'Warning' ? 'warn' : 'dim'} style=${{ left: `${(100 * (times[at] - first)) / whole}%` }}
      title=${`${event.reason}: ${event.message}`}></i>`)}</div><small>now</small></div>`;
}

export function EventTable({ events, limit = Infinity }) {
  const items = [...events].sort((a, b) => (timeOf(a) < timeOf(b) ? 1 : -1)).slice(0, limit);
  const row = (event) => ({ key: event.metadata.uid ?? event.metadata.name, cells: [
    html`<${Mark} tone=${event.type === 'Warning' ? 'warn' : 'dim'}>${event.reason}<//>`,
    html`<${Subject} object=${event.involvedObject} />`, html`<span title=${event.message}>${event.message}</span>`,
    html`<${Age} time=${timeOf(event)} />`] });
  return items.length === 0 ? html`<${Empty}>Nothing has happened lately.<//>`
    : html`<${Table} columns=${[['What', 2], ['Object', 3], ['Message', 6], ['>Age']]} items=${items} row=${row} />`;
}
