// Live logs of one pod, or the merged logs of a workload's pods.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { stream } from './commands.js';
import { Empty, Panel, Search, html } from './components.js';

const LINES_MAX = 5000;
const BLOCK_LINES = 200; // Lines are rendered in blocks, so that a new line causes a layout of only its block.
const RENDER_MS = 200;

// Follows the logs. Returns { first, lines }, where `first` is the number of old lines that were dropped.
function useLines(args) {
  const [log, setLog] = useState({ first: 0, lines: [] });
  useEffect(() => {
    const abort = new AbortController();
    let rest = '';
    let pending = [];
    const timer = setInterval(() => {
      if (pending.length === 0) return;
      const more = pending;
      pending = [];
      setLog(({ first, lines }) => {
        const next = [...lines, ...more];
        const excess = Math.max(0, next.length - LINES_MAX);
        return { first: first + excess, lines: next.slice(excess) };
      });
    }, RENDER_MS);
    setLog({ first: 0, lines: [] });
    stream(['logs', '-f', '--tail', '500', ...args], abort.signal, (text) => {
      const parts = (rest + text).split('\n');
      rest = parts.pop();
      for (const part of parts) pending.push(part);
    }).catch(() => {});
    return () => { abort.abort(); clearInterval(timer); };
  }, [args.join(' ')]);
  return log;
}

function blocksOf({ first, lines }, query) {
  const needle = query.toLowerCase();
  const blocks = new Map();
  lines.forEach((line, index) => {
    if (needle && !line.toLowerCase().includes(needle)) return;
    const block = Math.floor((first + index) / BLOCK_LINES);
    blocks.set(block, `${blocks.get(block) ?? ''}${line}\n`);
  });
  return [...blocks];
}

const MERGED_MAX = 50; // The most pods that `shoal logs` follows at once.

// The merged logs of `pods`.
export const WorkloadLogs = ({ pods, ...rest }) => (pods.length > MERGED_MAX
  ? html`<${Panel} title="Logs"><${Empty}>Logs are not merged for more than ${MERGED_MAX} pods. Open a pod to see its logs.<//><//>`
  : html`<${Logs} ...${rest} merged=${pods.length > 1} />`);

// `args` selects the pods, as in `shoal logs ARGS`.
export function Logs({ namespace, args, merged }) {
  const log = useLines(['-n', namespace, ...(merged ? ['--prefix'] : []), ...args]);
  const [query, setQuery] = useState('');
  const view = useRef(null);
  const atBottom = useRef(true);
  useEffect(() => { if (atBottom.current) view.current.scrollTop = view.current.scrollHeight; }, [log, query]);
  return useMemo(() => {
    const blocks = blocksOf(log, query);
    const onScroll = ({ target: box }) => { atBottom.current = box.scrollHeight - box.scrollTop - box.clientHeight < 40; };
    return html`<${Panel} title="Logs" actions=${html`<${Search} label="Filter logs" value=${query} onChange=${setQuery} />`}>
      <pre class="logs" tabindex="0" aria-label="Logs" ref=${view} onScroll=${onScroll}>${blocks.map(([key, text]) => html`<div key=${key}>${text}</div>`)}
        ${blocks.length === 0 ? (query ? 'No matching lines.' : 'No logs yet.') : ''}</pre><//>`;
  }, [log, query]);
}
