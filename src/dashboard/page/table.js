// Tables. A long table scrolls in its own container and is virtualized: only rows near the viewport are rendered.
// All of its rows have the same height, and spacers replace the omitted rows.
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Age, Empty, Status, html, now } from './components.js';
import { duration, linkTo } from './model.js';

const VIRTUALIZE_ABOVE = 100;
const CHUNK_ROWS = 10; // The rendered range moves by this many rows, and extends this far beyond the viewport.

function useVisibleRange(count) {
  const container = useRef(null);
  const [{ first, last, height }, setRange] = useState({ first: 0, last: 4 * CHUNK_ROWS, height: 38 });
  const virtual = count > VIRTUALIZE_ABOVE;
  const updateRange = () => {
    const rowHeight = container.current.querySelector('tbody tr:not(.spacer)')?.offsetHeight || 38;
    const firstVisible = Math.floor(container.current.scrollTop / rowHeight / CHUNK_ROWS);
    const from = Math.max(0, Math.min(firstVisible - 1, Math.floor(count / CHUNK_ROWS) - 1)) * CHUNK_ROWS;
    const to = from + (Math.ceil(container.current.clientHeight / rowHeight / CHUNK_ROWS) + 2) * CHUNK_ROWS;
    setRange((old) => (old.first === from && old.last === to && old.height === rowHeight ? old : { first: from, last: to, height: rowHeight }));
  };
  useLayoutEffect(() => {
    if (!virtual) return undefined;
    const observer = new ResizeObserver(updateRange);
    observer.observe(container.current);
    return () => observer.disconnect();
  }, [virtual, count]);
  return virtual ? { container, virtual, updateRange, first, last: Math.min(last, count), above: first * height, below: Math.max(0, count - last) * height }
    : { container, virtual, first: 0, last: count, above: 0, below: 0 };
}

const Spacer = ({ height }) => (height > 0 ? html`<tr class="spacer" aria-hidden="true"><td style=${{ height: `${height}px` }}></td></tr>` : '');

// `columns` is an array of [title, relative width]. A title that starts with ">" is right-aligned.
// `row` converts an item to { key, cells }.
export function Table({ columns, items, row }) {
  const { container, virtual, updateRange, first, last, above, below } = useVisibleRange(items.length);
  const totalWeight = columns.reduce((sum, [, weight = 1]) => sum + weight, 0);
  const headers = columns.map(([name]) => ({ name: name.replace('>', ''), align: name[0] === '>' ? 'number' : '' }));
  return html`<div ref=${container} class=${virtual ? 'virtual' : ''} tabindex=${virtual ? 0 : undefined} onScroll=${updateRange}><table role="table" aria-rowcount=${items.length + 1}>
    <colgroup>${columns.map(([, weight = 1]) => html`<col style=${{ width: `${(100 * weight) / totalWeight}%` }} />`)}</colgroup>
    <thead><tr role="row">${headers.map(({ name, align }) => html`<th scope="col" role="columnheader" class=${align}>${name}</th>`)}</tr></thead>
    <tbody><${Spacer} key="above" height=${above} />
      ${items.slice(first, last).map(row).map(({ key, cells }, index) => html`<tr key=${key} role="row" aria-rowindex=${first + index + 2}>${cells.map((cell, column) =>
        html`<td role="cell" class=${headers[column].align} data-name=${headers[column].name}>${cell}</td>`)}</tr>`)}
      <${Spacer} key="below" height=${below} /></tbody></table></div>`;
}

// ---- pods

const RANK = { bad: 0, warn: 1, good: 2, dim: 3 };
const bySeverity = (a, b) => RANK[a.summary.tone] - RANK[b.summary.tone] || (a.metadata.name < b.metadata.name ? -1 : 1);

// Unhealthy pods are listed first.
export function PodTable({ pods, query = '', showNode = true }) {
  const needle = query.toLowerCase();
  const matches = (pod) => `${pod.metadata.name} ${pod.summary.status} ${pod.spec?.nodeName}`.toLowerCase().includes(needle);
  const items = (needle ? pods.filter(matches) : [...pods]).sort(bySeverity);
  if (items.length === 0) return html`<${Empty}>${needle ? 'No matching pods.' : 'No pods.'}<//>`;
  const row = (pod) => {
    const state = pod.summary;
    return { key: pod.metadata.uid, cells: [
      html`<a href=${linkTo(pod)}>${pod.metadata.name}</a>`,
      html`<${Status} tone=${state.tone}>${state.status}<//>${state.healthy ? '' : html` <span class="message" title=${state.message}>${state.message}</span>`}`,
      `${state.ready}/${state.containers}`, state.restarts,
      ...(showNode ? [html`<a href=${`#/node/${pod.spec?.nodeName}`}>${pod.spec?.nodeName}</a>`] : []),
      html`<${Age} time=${pod.metadata.creationTimestamp} />`] };
  };
  return html`<${Table} items=${items} row=${row}
    columns=${[['Pod', 4], ['Status', 4], ['>Ready'], ['>Restarts', 1.2], ...(showNode ? [['Node', 1.4]] : []), ['>Age']]} />`;
}

// ---- events

export const timeOf = (event) => event.lastTimestamp ?? event.eventTime ?? event.metadata.creationTimestamp;

function Subject({ object = {} }) {
  const text = `${object.kind?.toLowerCase()}/${object.name}`;
  const link = linkTo({ kind: object.kind, metadata: object });
  return link ? html`<a href=${link}>${text}</a>` : text;
}

// Shows events as dots on a time axis, from the oldest event to now.
export function Timeline({ events }) {
  if (events.length < 2) return '';
  const times = events.map((event) => Date.parse(timeOf(event)));
  const first = Math.min(...times);
  const span = Math.max(now.value - first, 1);
  return html`<div class="timeline" aria-hidden="true"><small>${duration(span)} ago</small><div>${events.map((event, index) =>
    html`<i key=${event.metadata.uid ?? event.metadata.name} class=${event.type === 'Warning' ? 'warn' : 'dim'} style=${{ left: `${(100 * (times[index] - first)) / span}%` }}
      title=${`${event.reason}: ${event.message}`}></i>`)}</div><small>now</small></div>`;
}

export function EventTable({ events, limit = Infinity }) {
  const items = [...events].sort((a, b) => (timeOf(a) < timeOf(b) ? 1 : -1)).slice(0, limit);
  const row = (event) => ({ key: event.metadata.uid ?? event.metadata.name, cells: [
    html`<${Status} tone=${event.type === 'Warning' ? 'warn' : 'dim'}>${event.reason}<//>`,
    html`<${Subject} object=${event.involvedObject} />`, html`<span title=${event.message}>${event.message}</span>`,
    html`<${Age} time=${timeOf(event)} />`] });
  return items.length === 0 ? html`<${Empty}>No recent events.<//>`
    : html`<${Table} columns=${[['Reason', 2], ['Object', 3], ['Message', 6], ['>Age']]} items=${items} row=${row} />`;
}
