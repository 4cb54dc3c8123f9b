// Finds and reads logs. A stream is { path, label, follows }: the output of one container, and the name to put before its lines.
import { interpret } from './ansi.js';
import { request, send, sleep } from './api.js';
import { containerStatuses, counted } from './model.js';
import { objectPath, resourcePath } from './resources.js';

export const LINES_MAX = 5000;
export const CONTAINERS_MAX = 30; // Each takes one of the requests that the browser can have open.
const RETAINED_MAX = 100; // These requests end, so the browser can queue them.
const LINE_CHARS_MAX = 16384, TAIL_LINES = 500;
const YIELD_CHARS = 131072; // The page stays responsive during a flood of output.
const RETRY_MS = 3000;

const hasStarted = ({ state, lastState }) => state?.running || state?.terminated || lastState?.terminated;
const hasPrevious = ({ lastState }) => lastState?.terminated;

// Returns a Map of streams for the current or the previous run of each container. A restart makes a new stream. `nameOf` labels a pod.
export const currentStreams = (pods, previous, nameOf = (pod) => pod.metadata.name) => new Map(pods.flatMap((pod) => containerStatuses(pod).filter(previous ? hasPrevious : hasStarted)
  .map(({ name, restartCount }) => [`${pod.metadata.uid} ${name} ${restartCount}`, { follows: !previous,
    path: `${objectPath(pod, 'log')}?${new URLSearchParams({ container: name, previous })}`,
    label: [pods.length > 1 && nameOf(pod, pods), containerStatuses(pod).length > 1 && name].filter(Boolean).join('/') }])));

// Returns the logs that a node has, given the first page of its list.
async function logsOfNode(first, query, scope) {
  const logs = [];
  for (let page = first; page;) {
    logs.push(...(page.items ?? []).map((item) => ({ ...item, node: first.node })));
    page = page.continue && await request(`/shoal/v1/logs?${new URLSearchParams({ ...query, node: first.node, scope, continue: page.continue })}`);
  }
  return logs;
}

// Returns { streams, notes } for every run of the subject's pods, including deleted ones, as `shoal logs --since` does.
export async function retainedStreams(namespace, subject, sinceSeconds) {
  const query = { namespace, ...subject, sinceSeconds };
  const { scope, pages, unavailable } = await request(`/shoal/v1/logs?${new URLSearchParams(query)}`);
  const logs = (await Promise.all(pages.map((page) => logsOfNode(page, query, scope)))).flat().sort((a, b) => b.startedMs - a.startedMs);
  const streams = logs.flatMap(({ pod, archive, node, containers, otherContainers }) => [...otherContainers, ...containers].map((container, _, names) => ({
    path: `${resourcePath('pods', namespace, pod, 'log')}?${new URLSearchParams({ container, restarts: true, ...(sinceSeconds && { sinceSeconds }), ...(archive && { archive, node, scope }) })}`,
    label: [!subject.pod && pod, names.length > 1 && container].filter(Boolean).join('/') })));
  const notes = [...unavailable.map((node) => `Node ${node} did not respond, so its logs may be missing.`),
    streams.length > RETAINED_MAX && `${counted(streams.length - RETAINED_MAX, 'older log')} not shown. Choose a shorter period, or open a pod.`];
  return { streams: new Map(streams.slice(0, RETAINED_MAX).map((stream) => [stream.path, stream])), notes: notes.filter(Boolean) };
}

// RFC 3339 times omit trailing zeros, so they must be padded to sort as strings.
const sortable = (time) => `${time.slice(0, 19)}${time.slice(20, -1).padEnd(9, '0')}`;

// A progress bar redraws one line without end, so a long line keeps its latest versions. Any other line keeps its start.
function shortened(text) {
  if (text.length <= LINE_CHARS_MAX) return text;
  const redrawn = text.slice(-LINE_CHARS_MAX / 2).match(/\r[^]+/);
  return redrawn ? `${text.split(' ', 1)[0]} ${redrawn[0]}` : text.slice(0, LINE_CHARS_MAX);
}

// Calls `take(timestamp, text, isComplete)` for each line, and whenever the unfinished last line grows.
async function readLines(response, take) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '', chars = 0, chunk; !(chunk = await reader.read()).done;) {
    const lines = (rest + chunk.value).split('\n').map(shortened);
    rest = lines.at(-1);
    for (const [index, line] of lines.entries()) {
      const space = line.indexOf(' ');
      if (space > 0) take(line.slice(0, space), line.slice(space + 1), index < lines.length - 1);
      if ((chars += line.length) < YIELD_CHARS) continue;
      chars = 0;
      await sleep(0);
    }
  }
}

// Passes { time, prefix, raw, spans, text } to `add` until the log ends, and the same object again if its line has grown. After an
// error, a stream that follows its log continues behind the last complete line.
export async function readStream({ path, label, follows }, abort, add, setError) {
  const prefix = label && `[${label}] `;
  let last = '', resumed, style, line = {};
  function take(timestamp, raw, isComplete) {
    if (sortable(timestamp) <= resumed) return;
    const { spans, style: next } = interpret(raw, style);
    add(Object.assign(line, { time: sortable(timestamp), prefix, raw, spans, text: spans.map(({ text }) => text).join('') }));
    if (isComplete) [last, style, line] = [timestamp, next, {}];
  }
  for (; !abort.aborted; await sleep(RETRY_MS, abort)) {
    resumed = last && sortable(last);
    try {
      const start = last ? `sinceTime=${last.slice(0, 19)}Z` : `tailLines=${follows ? TAIL_LINES : LINES_MAX}`;
      const response = await send(`${path}&follow=${Boolean(follows)}&timestamps=true&${start}`, { signal: abort, accept: '*/*' });
      setError(null);
      await readLines(response, take);
      return;
    } catch ({ status, message }) {
      const neverStarted = !follows && status === 400;
      setError(abort.aborted || neverStarted ? null : `${label && `${label}: `}${message}`);
      if (!follows) return;
    }
  }
}
