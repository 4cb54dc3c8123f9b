// Tables. A long table scrolls in its own container and is virtualized: only rows near the viewport are rendered.
// All of its rows have the same height, and spacers replace the omitted rows.
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Age, Empty, Panel, Search, link } from './components.js';
import { html, known, orElse } from './known.js';
import { scope } from './session.js';
import { keyOf } from './store.js';

const VIRTUALIZE_ABOVE = 100;
const CHUNK_ROWS = 5; // The rendered range moves by this many rows, and extends this far beyond the viewport.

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

// Returns the rows from `first` to `last`. While `props` stays the same, as it does during scrolling, a row that was already
// visible is reused, so that Preact skips it.
function useRows(props, first, last, render) {
  const cache = useRef({});
  const old = cache.current;
  const rows = props.items.slice(first, last).map((item, offset) => (old.props === props && old.rows[first + offset - old.first]) || render(item, first + offset));
  cache.current = { props, first, rows };
  return rows;
}

const Spacer = ({ height }) => (height > 0 ? html`<tr class="spacer" aria-hidden="true"><td style=${{ height: `${height}px` }}></td></tr>` : '');

// `columns` is an array of [title, relative width, function that renders an item's cell]; false entries are omitted. A title that
// starts with ">" is right-aligned. A cell whose value is unknown shows a placeholder.
export function Table(props) {
  const { columns: given, items, identify = keyOf } = props;
  const { container, virtual, updateRange, first, last, above, below } = useVisibleRange(items.length);
  const columns = given.filter(Boolean).map(([title, weight, cell]) => ({ name: title.replace('>', ''), align: title[0] === '>' ? 'number' : '', weight, cell }));
  const totalWeight = columns.reduce((sum, { weight }) => sum + weight, 0);
  const rows = useRows(props, first, last, (item, index) => html`<tr key=${identify(item)} role="row" aria-rowindex=${index + 2}>${columns.map(({ name, align, cell }) =>
    html`<td role="cell" class=${align} data-name=${name}>${known(() => cell(item))}</td>`)}</tr>`);
  return html`<div ref=${container} class=${virtual ? 'virtual' : ''} tabindex=${virtual ? 0 : undefined} onScroll=${updateRange}><table role="table" aria-rowcount=${items.length + 1}>
    <colgroup>${columns.map(({ weight }) => html`<col style=${{ width: `${(100 * weight) / totalWeight}%` }} />`)}</colgroup>
    <thead><tr role="row">${columns.map(({ name, align }) => html`<th scope="col" role="columnheader" class=${align}>${name}</th>`)}</tr></thead>
    <tbody><${Spacer} key="above" height=${above} />${rows}<${Spacer} key="below" height=${below} /></tbody></table></div>`;
}

export const nameColumn = (weight = 3) => ['Name', weight, link];
export const namespaceColumn = () => scope.value === '' && ['Namespace', 1.6, ({ metadata }) => metadata.namespace];
export const ageColumn = ['>Age', 1, ({ metadata }) => html`<${Age} time=${metadata.creationTimestamp} />`];

const SEARCH_ABOVE = 12; // Longer lists get a filter box.
const nameOf = ({ kind, metadata }) => `${metadata.namespace}/${metadata.name} ${kind}`;

// A panel with a table. `read` returns the items, `empty` is shown if there are none, and the filter box searches `textOf(item)`.
export function List({ title, description, actions, read, empty, textOf = nameOf, children, ...table }) {
  const [query, setQuery] = useState('');
  const search = (query || orElse(read, []).length > SEARCH_ABOVE) && html`<${Search} label="Filter" value=${query} onChange=${setQuery} />`;
  return html`<${Panel} title=${title} count=${() => read().length} description=${description} actions=${html`${search}${actions}`}>${children}${known(() => {
    const items = query ? read().filter((item) => textOf(item).toLowerCase().includes(query.toLowerCase())) : read();
    return items.length ? html`<${Table} items=${items} ...${table} />` : html`<${Empty}>${query ? 'Nothing matches the filter.' : empty}<//>`;
  })}<//>`;
}
