import { render } from 'preact';
import { signal } from '@preact/signals';
import { Apply } from './apply.js';
import { CommandOutput } from './commands.js';
import { html } from './components.js';
import { Events } from './events.js';
import { Gossip } from './gossip.js';
import { Jobs } from './jobs.js';
import { NodeDetails } from './node.js';
import { Overview } from './overview.js';
import { PipelineRun } from './pipeline_run.js';
import { Pipelines } from './pipelines.js';
import { Pod } from './pod.js';
import { connection, watchCluster } from './store.js';
import { pollUsage } from './usage.js';
import { Workload } from './workload.js';

// Maps the first segment of a route, such as '#/pod/default/web-0', to its view.
const pages = {
  '': () => html`<${Overview} />`,
  workload: (kind, namespace, name) => html`<${Workload} key=${name} kind=${kind} namespace=${namespace} name=${name} />`,
  pod: (namespace, name) => html`<${Pod} key=${name} namespace=${namespace} name=${name} />`,
  node: (name) => html`<${NodeDetails} key=${name} name=${name} />`,
  jobs: () => html`<${Jobs} />`,
  pipelines: () => html`<${Pipelines} />`,
  run: (namespace, name, selected) => html`<${PipelineRun} key=${name} namespace=${namespace} name=${name} selected=${selected} />`,
  events: () => html`<${Events} />`,
  gossip: () => html`<${Gossip} />`,
  apply: () => html`<${Apply} />`,
};
const tabs = [['', 'Overview'], ['jobs', 'Jobs'], ['pipelines', 'Pipelines'], ['events', 'Events'], ['gossip', 'Gossip'], ['apply', 'Apply']];
const route = signal(location.hash);
// Selecting another step of the same run keeps the scroll position.
const pageOf = (hash) => (hash.startsWith('#/run/') ? hash.split('/').slice(0, 4).join('/') : hash);
addEventListener('hashchange', () => {
  if (pageOf(route.value) !== pageOf(location.hash)) scrollTo(0, 0);
  route.value = location.hash;
});

const notices = {
  disconnected: 'The agent is not responding. Reconnecting…',
  expired: 'This session has expired. Run shoal dashboard again and open the new link.',
};

function App() {
  const [page = '', ...rest] = route.value.replace(/^#\//, '').split('/').map(decodeURIComponent);
  const view = pages[page] ?? pages[''];
  return html`<nav class="top"><a class="brand" href="#/"><svg viewBox="0 0 32 20" aria-hidden="true"><path d="M1 10c6-10 16-10 22-2l7-6c-1 5-1 11 0 16l-7-6C17 20 7 20 1 10z"/></svg>Shoal</a>
      ${tabs.map(([name, title]) => html`<a href=${`#/${name}`} aria-current=${name === page ? 'page' : undefined}>${title}</a>`)}</nav>
    ${notices[connection.value] ? html`<p class="notice" role="alert">${notices[connection.value]}</p>` : ''}
    <main>${connection.value === 'connecting' ? html`<p class="empty">Loading…</p>` : view(...rest)}</main><${CommandOutput} />`;
}

render(html`<${App} />`, document.body);
watchCluster();
pollUsage();
