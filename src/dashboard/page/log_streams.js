// Finds and reads logs. A stream is { path, label, follows }: the output of one container, and the name to put before its lines.
import { linesOf, request, send, sleep } from './api.js';
import { containerStatuses, counted } from './model.js';
import { objectPath, resourcePath } from './resources.js';

export const LINES_MAX = 5000;
export const CONTAINERS_MAX = 30; // Each takes one of the requests that the browser can have open.
const RETAINED_MAX = 100; // These requests end, so the browser can queue them.
const LINE_CHARS_MAX = 16384, TAIL_LINES = 500;
const RETRY_MS = 3000;

const hasStarted = ({ state, lastState }) => state?.running || state?.terminated || lastState?.terminated;
const hasPrevious = ({ lastState }) => lastState?.terminated;

// Returns a Map of streams for the current or the previous run of each container. A restart makes a new stream.
export const currentStreams = (pods, previous) => new Map(pods.flatMap((pod) => containerStatuses(pod).filter(previous ? hasPrevious : hasStarted)
  .map(({ name, restartCount }) => [`${pod.metadata.uid} ${name} ${restartCount}`, { follows: !previous,
    path: `${objectPath(pod, 'log')}?${new URLSearchParams({ container: name, previous })}`,
    label: [pods.length > 1 && pod.metadata.name, containerStatuses(pod).length > 1 && name].filter(Boolean).join('/') }])));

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
    path: `${resourcePath('pods', namespace, pod, 'log')}?${new URLSearchParams({ container, restarts: true, sinceSeconds, ...(archive && { archive, node, scope }) })}`,
    label: [!subject.pod && pod, names.length > 1 && container].filter(Boolean).join('/') })));
  const notes = [...unavailable.map((node) => `Node ${node} did not respond, so its logs may be missing.`),
    streams.length > RETAINED_MAX && `${counted(streams.length - RETAINED_MAX, 'older log')} not shown. Choose a shorter period, or open a pod.`];
  return { streams: new Map(streams.slice(0, RETAINED_MAX).map((stream) => [stream.path, stream])), notes: notes.filter(Boolean) };
}

// RFC 3339 times omit trailing zeros, so they must be padded to sort as strings.
const sortable = (time) => `${time.slice(0, 19)}${time.slice(20, -1).padEnd(9, '0')}`;

// Passes { time, text } to `add` until the log ends. After an error, a stream that follows its log continues behind the last line.
export async function readStream({ path, label, follows }, abort, add, setError) {
  for (let last = ''; !abort.aborted; await sleep(RETRY_MS, abort)) {
    const resumed = last && sortable(last);
    try {
      const start = last ? `sinceTime=${last.slice(0, 19)}Z` : `tailLines=${follows ? TAIL_LINES : LINES_MAX}`;
      const response = await send(`${path}&follow=${Boolean(follows)}&timestamps=true&${start}`, { signal: abort, accept: '*/*' });
      setError(null);
      for await (const lines of linesOf(response, LINE_CHARS_MAX))
        for (const line of lines) {
          [last] = line.split(' ', 1);
          if (sortable(last) > resumed) add({ time: sortable(last), text: `${label && `[${label}] `}${line.slice(last.length + 1)}` });
        }
      return;
    } catch ({ status, message }) {
      const neverStarted = !follows && status === 400;
      setError(abort.aborted || neverStarted ? null : `${label && `${label}: `}${message}`);
      if (!follows) return;
    }
  }
}
