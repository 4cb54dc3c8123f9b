// The cluster's problems. `shoal status` finds them, so the dashboard and the CLI report the same ones.
import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { execute } from './commands.js';
import { html } from './components.js';
import { linkTo } from './model.js';

// The command lists all pods, so the page polls less often when it is slow, as in a large cluster.
const POLL_MS_MIN = 2000, POLL_MS_MAX = 15000;
const IDLE_FACTOR = 10;

// Suggestions for causes whose message has none.
const HINTS = [
  [/ImagePull|InvalidImageName/, 'Check the image name, and that the nodes are allowed to pull the image.'],
  [/CrashLoopBackOff|^Error/, 'Check the logs to see why the container exits.'],
  [/OOMKilled/, 'The container needs more memory than its limit allows.'],
  [/not enough/, 'Reduce the resource requests, or add a node.'],
  [/^takes no new pods/, 'Free up disk space on the node, for example with shoal image prune.'],
  [/^dead for/, "Restart the node's agent, or ban the node."],
];

// The latest result: { problems, warnings, notes }, { error }, or null before the first one.
const report = signal(null);

async function readReport() {
  const { output } = await execute(['status', '--problems', '-o', 'json']).catch(({ message }) => ({ output: message }));
  try {
    return JSON.parse(output);
  } catch {
    return { error: output };
  }
}

function usePolling() {
  useEffect(() => {
    let timer, mounted = true;
    const poll = async () => {
      const start = performance.now();
      if (!document.hidden) report.value = await readReport();
      if (mounted) timer = setTimeout(poll, Math.min(POLL_MS_MAX, Math.max(POLL_MS_MIN, IDLE_FACTOR * (performance.now() - start))));
    };
    poll();
    return () => { mounted = false; clearTimeout(timer); };
  }, []);
}

function Subject({ label, kind, namespace, name }) {
  const link = linkTo({ kind, metadata: { namespace, name } });
  return link ? html`<a href=${link}>${label}</a>` : label;
}

function Problem({ objects, count, cause }) {
  const hint = HINTS.find(([pattern]) => pattern.test(cause))?.[1];
  return html`<li><div>${objects.map((object, index) => html`${index > 0 ? ', ' : ''}<${Subject} ...${object} />`)}
    ${count > objects.length ? ` and ${count - objects.length} more` : ''}</div>
    <p>${cause}</p>${hint ? html`<p class="hint">${hint}</p>` : ''}</li>`;
}

const counted = ({ length }, noun) => (length === 0 ? [] : [`${length} ${noun}${length === 1 ? '' : 's'}`]);

export function Health({ children }) {
  usePolling();
  const { problems = [], warnings = [], error } = report.value ?? {};
  const [tone, title] = !report.value ? ['dim', 'Checking cluster health…']
    : error !== undefined ? ['warn', 'Cluster health is unknown']
      : [problems.length ? 'bad' : warnings.length ? 'warn' : 'good',
        [...counted(problems, 'problem'), ...counted(warnings, 'warning')].join(', ') || 'The cluster is healthy'];
  const items = [...problems, ...warnings];
  return html`<section class=${`health ${tone}`} aria-live="polite"><h1>${title}</h1>${children}
    ${error ? html`<p>${error}</p>` : ''}
    ${items.length ? html`<ul>${items.map((problem) => html`<${Problem} key=${problem.cause} ...${problem} />`)}</ul>` : ''}</section>`;
}
