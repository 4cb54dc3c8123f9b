// Live logs of one pod, or the merged logs of several.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { linesOf, send, sleep } from './api.js';
import { Empty, Panel, Search } from './components.js';
import { html, known } from './known.js';
import { containerStatuses } from './model.js';
import { objectPath } from './resources.js';
import { can } from './session.js';

const LINES_MAX = 5000, LINE_CHARS_MAX = 16384, TAIL_LINES = 500;
const CONTAINERS_MAX = 30; // Each takes one of the requests that the browser can have open.
const BLOCK_LINES = 200; // Lines are rendered in blocks, so that a new line causes a layout of only its block.
const RENDER_MS = 200, RETRY_MS = 3000;

// Returns one stream for each container that has started. A restart makes a new stream.
function streamsOf(pods) {
  const streams = pods.flatMap((pod) => containerStatuses(pod).filter(({ state, lastState }) => state?.running || state?.terminated || lastState?.terminated)
    .map(({ name, restartCount }, _, started) => ({ key: `${pod.metadata.uid} ${name} ${restartCount}`, path: `${objectPath(pod, 'log')}?container=${encodeURIComponent(name)}`,
      label: [pods.length > 1 && pod.metadata.name, started.length > 1 && name].filter(Boolean).join('/') })));
  return new Map(streams.map((stream) => [stream.key, stream]));
}

// RFC 3339 times omit trailing zeros, so they must be padded to sort as strings.
const sortable = (time) => `${time.slice(0, 19)}${time.slice(20, -1).padEnd(9, '0')}`;

// Passes { time, text } to `add` until the container exits. After an error, continues behind the last line.
async function follow({ path, label }, abort, add, setError) {
  for (let last = ''; !abort.aborted; await sleep(RETRY_MS, abort)) {
    const resumed = last && sortable(last);
    try {
      const response = await send(`${path}&follow=true&timestamps=true&${last ? `sinceTime=${last.slice(0, 19)}Z` : `tailLines=${TAIL_LINES}`}`, { signal: abort, accept: '*/*' });
      setError(null);
      for await (const lines of linesOf(response, LINE_CHARS_MAX))
        for (const line of lines) {
          [last] = line.split(' ', 1);
          if (sortable(last) > resumed) add({ time: sortable(last), text: `${label && `[${label}] `}${line.slice(last.length + 1)}` });
        }
      return;
    } catch ({ message }) {
      setError(abort.aborted ? null : `${label && `${label}: `}${message}`);
    }
  }
}

// Returns { first, lines } and the errors. `first` is the number of old lines that were dropped.
function useLines(streams) {
  const [log, setLog] = useState({ first: 0, lines: [] });
  const [errors, setErrors] = useState({});
  const { open, pending } = useRef({ open: new Map(), pending: [] }).current;
  useEffect(() => {
    for (const [key, abort] of open) if (!streams.has(key) && open.delete(key)) abort.abort();
    for (const [key, stream] of streams)
      if (!open.has(key)) follow(stream, open.set(key, new AbortController()).get(key).signal, (line) => pending.push(line), (error) => setErrors((old) => ({ ...old, [key]: error })));
  }, [[...streams.keys()].join()]);
  useEffect(() => {
    const timer = setInterval(() => {
      const more = pending.splice(0);
      if (more.length) setLog(({ first, lines }) => {
        const next = [...lines, ...more].sort((a, b) => (a.time < b.time ? -1 : Number(a.time > b.time)));
        const excess = Math.max(0, next.length - LINES_MAX);
        return { first: first + excess, lines: next.slice(excess) };
      });
    }, RENDER_MS);
    return () => { clearInterval(timer); open.forEach((abort) => abort.abort()); };
  }, []);
  return [log, [...streams.keys()].map((key) => errors[key]).filter(Boolean)];
}

function blocksOf({ first, lines }, query) {
  const needle = query.toLowerCase();
  const blocks = new Map();
  lines.forEach(({ text: line }, index) => {
    if (needle && !line.toLowerCase().includes(needle)) return;
    const block = Math.floor((first + index) / BLOCK_LINES);
    blocks.set(block, `${blocks.get(block) ?? ''}${line}\n`);
  });
  return [...blocks];
}

function Lines({ streams, query }) {
  const [log, errors] = useLines(streams);
  const view = useRef(null);
  const atBottom = useRef(true);
  useEffect(() => { if (atBottom.current) view.current.scrollTop = view.current.scrollHeight; }, [log, query]);
  const onScroll = ({ target: box }) => { atBottom.current = box.scrollHeight - box.scrollTop - box.clientHeight < 40; };
  const blocks = useMemo(() => blocksOf(log, query).map(([key, text]) => html`<div key=${key}>${text}</div>`), [log, query]);
  return html`${errors.map((error) => html`<p class="error">${error}</p>`)}<pre class="logs" tabindex="0" aria-label="Logs" ref=${view} onScroll=${onScroll}>${blocks}
    ${blocks.length === 0 && html`<span class="message">${log.lines.length ? 'No matching lines.' : 'Waiting for output…'}</span>`}</pre>`;
}

// The logs of the pods that `read` returns.
export function Logs({ namespace, read }) {
  const [query, setQuery] = useState('');
  return can('get', 'pods/log', namespace) && html`<${Panel} title="Logs" actions=${html`<${Search} label="Filter logs" value=${query} onChange=${setQuery} />`}>${known(() => {
    const streams = read().length > CONTAINERS_MAX ? null : streamsOf(read());
    if (!streams || streams.size > CONTAINERS_MAX) return html`<${Empty}>Logs are not merged for more than ${CONTAINERS_MAX} containers. Open a pod to see its logs.<//>`;
    return html`<${Lines} streams=${streams} query=${query} />`;
  })}<//>`;
}
