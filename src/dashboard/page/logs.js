// The logs of one pod, or the merged logs of several.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { Empty, Panel, Search } from './components.js';
import { LOADING, html, known } from './known.js';
import { CONTAINERS_MAX, LINES_MAX, currentStreams, readStream, retainedStreams } from './log_streams.js';
import { can } from './session.js';

const BLOCK_LINES = 200; // Lines are rendered in blocks, so that a new line causes a layout of only its block.
const RENDER_MS = 200;
const STYLED_SPANS_MAX = 10000; // Each is an element, so older lines lose their colors.

// Returns { first, lines }, the errors, and whether every stream has ended. `first` is the number of old lines that were dropped.
function useLines(streams) {
  const [log, setLog] = useState({ first: 0, lines: [] });
  const [errors, setErrors] = useState({});
  const [ended, setEnded] = useState({});
  const { open, pending } = useRef({ open: new Map(), pending: [] }).current;
  useEffect(() => {
    for (const [key, abort] of open) if (!streams.has(key) && open.delete(key)) abort.abort();
    for (const [key, stream] of streams)
      if (!open.has(key)) readStream(stream, open.set(key, new AbortController()).get(key).signal, (line) => pending.push(line), (error) => setErrors((old) => ({ ...old, [key]: error })))
        .then(() => setTimeout(() => setEnded((old) => ({ ...old, [key]: true })), RENDER_MS));
  }, [[...streams.keys()].join()]);
  useEffect(() => {
    const timer = setInterval(() => {
      const more = pending.splice(0);
      if (more.length) setLog(({ first, lines }) => {
        const next = [...new Set([...lines, ...more])].sort((a, b) => (a.time < b.time ? -1 : Number(a.time > b.time)));
        const excess = Math.max(0, next.length - LINES_MAX);
        return { first: first + excess, lines: next.slice(excess) };
      });
    }, RENDER_MS);
    return () => { clearInterval(timer); open.forEach((abort) => abort.abort()); };
  }, []);
  return [log, [...streams.keys()].map((key) => errors[key]).filter(Boolean), [...streams.keys()].every((key) => ended[key])];
}

const headOf = ({ time, prefix }, timestamps) => `${timestamps ? `${time.slice(0, 19)}.${time.slice(19, 22)}Z ` : ''}${prefix}`;
const matches = ({ prefix, text }, query) => !query || `${prefix}${text}`.toLowerCase().includes(query.toLowerCase());
const styledCount = ({ spans }) => spans.filter(({ style }) => style).length;

// A block's children are strings, with styled spans between them.
function blocksOf({ first, lines }, query, timestamps) {
  const shown = [...lines.entries()].filter(([, line]) => matches(line, query)), blocks = new Map();
  let remaining = shown.reduce((count, [, line]) => count + styledCount(line), 0);
  for (const [index, line] of shown) {
    const key = Math.floor((first + index) / BLOCK_LINES), children = blocks.get(key) ?? blocks.set(key, ['']).get(key);
    for (const { text, style } of [{ text: headOf(line, timestamps) }, ...(remaining > STYLED_SPANS_MAX ? [line] : line.spans), { text: '\n' }])
      if (style) children.push(html`<span style=${style}>${text}</span>`, '');
      else children[children.length - 1] += text;
    remaining -= styledCount(line);
  }
  return [...blocks].map(([key, children]) => html`<div key=${key}>${children}</div>`);
}

// The file is created only when the link is followed.
function Download({ read }) {
  const fill = ({ currentTarget: anchor }) => {
    URL.revokeObjectURL(anchor.href);
    anchor.href = URL.createObjectURL(new Blob(read(), { type: 'text/plain' }));
  };
  return html`<a href=${location.hash} download="logs.txt" onClick=${fill}>Download</a>`;
}

// `notes` say what is missing, and `empty` is shown if no stream has a line.
function Lines({ streams, notes = [], empty, query, timestamps }) {
  const [log, errors, ended] = useLines(streams);
  const view = useRef(null);
  const atBottom = useRef(true);
  useEffect(() => { if (atBottom.current) view.current.scrollTop = view.current.scrollHeight; }, [log, query]);
  const onScroll = ({ target: box }) => { atBottom.current = box.scrollHeight - box.scrollTop - box.clientHeight < 40; };
  const blocks = useMemo(() => blocksOf(log, query, timestamps), [log, query, timestamps]);
  const original = () => log.lines.filter((line) => matches(line, query)).map((line) => `${headOf(line, timestamps)}${line.raw}\n`);
  return html`${errors.map((error) => html`<p class="error">${error}</p>`)}${notes.map((note) => html`<p class="warn">${note}</p>`)}
    <pre class="logs" tabindex="0" aria-label="Logs" ref=${view} onScroll=${onScroll}>${blocks}
    ${blocks.length === 0 && html`<span class="message">${log.lines.length ? 'No matching lines.' : (ended && empty) || 'Waiting for output…'}</span>`}</pre>
    ${blocks.length > 0 && html`<p class="description">${log.lines.length === LINES_MAX && `Only the last ${LINES_MAX} lines are shown. `}<${Download} read=${original} /></p>`}`;
}

function CurrentLogs({ pods, previous, nameOf, ...display }) {
  const streams = pods.length > CONTAINERS_MAX ? null : currentStreams(pods, previous, nameOf);
  if (!streams || streams.size > CONTAINERS_MAX) return html`<${Empty}>Logs are not merged for more than ${CONTAINERS_MAX} containers. Open a pod to see its logs.<//>`;
  // After a restart, another run is the previous one.
  return html`<${Lines} key=${previous && [...streams.keys()].join()} streams=${streams} empty=${previous && 'No output from a previous run.'} ...${display} />`;
}

function RetainedLogs({ namespace, subject, sinceS, ...display }) {
  const [found, setFound] = useState(null);
  useEffect(() => { retainedStreams(namespace, subject, sinceS).then(setFound, ({ message }) => setFound({ error: message })); }, []);
  if (!found) throw LOADING;
  return found.error ? html`<p class="error">${found.error}</p>` : html`<${Lines} ...${found} empty="No retained output." ...${display} />`;
}

// The periods in seconds, which also cover earlier runs and deleted pods. Zero is unlimited.
const PERIODS = { 'Last hour': 3600, 'Last 24 hours': 86400, 'All retained': 0 };
const RUNS = ['Live', 'Previous run'];

// `read` returns the current pods, and is omitted if their object was deleted. `subject` selects retained logs by `pod`, `owner` or
// `labelSelector`. `nameOf(pod, pods)` returns the name to put before the lines of a current pod, if not its own.
export function Logs({ namespace, subject, read, nameOf }) {
  const [query, setQuery] = useState('');
  const [timestamps, showTimestamps] = useState(false);
  const [chosen, choose] = useState(null);
  const choices = [...(read ? RUNS : []), ...Object.keys(PERIODS)];
  const choice = choices.includes(chosen) ? chosen : read ? RUNS[0] : choices.at(-1);
  const actions = html`<select aria-label="Logs to show" onChange=${({ target }) => choose(target.value)}>
      ${choices.map((name) => html`<option key=${name} selected=${name === choice}>${name}</option>`)}</select>
    <label><input type="checkbox" checked=${timestamps} onChange=${({ target }) => showTimestamps(target.checked)} />Timestamps</label>
    <${Search} label="Filter logs" value=${query} onChange=${setQuery} />`;
  return can('get', 'pods/log', namespace) && html`<${Panel} title="Logs" actions=${actions}>${RUNS.includes(choice)
    ? known(() => html`<${CurrentLogs} key=${choice} pods=${read()} nameOf=${nameOf} previous=${choice !== RUNS[0]} query=${query} timestamps=${timestamps} />`)
    : html`<${RetainedLogs} key=${choice} namespace=${namespace} subject=${subject} sinceS=${PERIODS[choice]} query=${query} timestamps=${timestamps} />`}<//>`;
}
