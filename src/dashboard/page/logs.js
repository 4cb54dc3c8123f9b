// Logs of one pod, or of all pods of a workload together, as they are written.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { stream } from './commands.js';
import { Empty, Panel, Search, html } from './components.js';

const LINES_MAX = 5000;
const BLOCK_LINES = 200; // lines are drawn in blocks, so that a new line does not lay out all others anew
const DRAW_MS = 200;

// Lines since `first` was read, as they come; `first` counts those that were dropped.
function useLines(words) {
  const [kept, set] = useState({ first: 0, lines: [] });
  useEffect(() => {
    const abort = new AbortController();
    let rest = '';
    let fresh = [];
    const draw = setInterval(() => {
      if (fresh.length === 0) return;
      const more = fresh;
      fresh = [];
      set(({ first, lines }) => {
        const next = [...lines, ...more];
        const surplus = Math.max(0, next.length - LINES_MAX);
        return { first: first + surplus, lines: next.slice(surplus) };
      });
    }, DRAW_MS);
    set({ first: 0, lines: [] });
    stream(['logs', '-f', '--tail', '500', ...words], abort.signal, (text) => {
      const parts = (rest + text).split('\n');
      rest = parts.pop();
      for (const part of parts) fresh.push(part);
    }).catch(() => {});
    return () => { abort.abort(); clearInterval(draw); };
  }, [words.join(' ')]);
  return kept;
}

function blocksOf({ first, lines }, wanted) {
  const word = wanted.toLowerCase();
  const blocks = new Map();
  lines.forEach((line, at) => {
    if (word && !line.toLowerCase().includes(word)) return;
    const block = Math.floor((first + at) / BLOCK_LINES);
    blocks.set(block, `${blocks.get(block) ?? ''}${line}\n`);
  });
  return [...blocks];
}

const MERGED_MAX = 50; // as many as `shoal logs` reads at a time

// Of all pods of a workload.
export const LogsOf = ({ pods, ...rest }) => (pods.length > MERGED_MAX
  ? html`<${Panel} title="Logs"><${Empty}>Of more than ${MERGED_MAX} pods, open one to read what it writes.<//><//>`
  : html`<${Logs} ...${rest} merged=${pods.length > 1} />`);

// `words`: what `shoal logs` is asked for.
export function Logs({ namespace, words, merged }) {
  const kept = useLines(['-n', namespace, ...(merged ? ['--prefix'] : []), ...words]);
  const [wanted, setWanted] = useState('');
  const view = useRef(null);
  const atEnd = useRef(true);
  useEffect(() => { if (atEnd.current) view.current.scrollTop = view.current.scrollHeight; }, [kept, wanted]);
  return useMemo(() => {
    const blocks = blocksOf(kept, wanted);
    const onScroll = ({ target: box }) => { atEnd.current = box.scrollHeight - box.scrollTop - box.clientHeight < 40; };
    return html`<${Panel} title="Logs" tools=${html`<${Search} label="Search in the logs" value=${wanted} onText=${setWanted} />`}>
      <pre class="logs" tabindex="0" aria-label="Logs" ref=${view} onScroll=${onScroll}>${blocks.map(([key, text]) => html`<div key=${key}>${text}</div>`)}
        ${blocks.length === 0 ? (wanted ? 'No line has that.' : 'Nothing was written yet.') : ''}</pre><//>`;
  }, [kept, wanted]);
}
