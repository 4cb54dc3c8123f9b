import { render } from 'preact';
import { signal } from '@preact/signals';
import { Apply } from './apply.js';
import { Output } from './commands.js';
import { Events } from './events.js';
import { Gossip } from './gossip.js';
import { Jobs } from './jobs.js';
import { Machine } from './node.js';
import { Overview } from './overview.js';
import { html } from './components.js';
import { Pipelines } from './pipelines.js';
import { Pod } from './pod.js';
import { Run } from './pipeline_run.js';
import { connection, follow } from './store.js';
import { meter } from './usage.js';
import { Workload } from './workload.js';

// '#/pod/default/web-0'
const pages = {
  '': () => html`<${Overview} />`,
  workload: (kind, namespace, name) => html`<${Workload} key=${name} kind=${kind} namespace=${namespace} name=${name} />`,
  pod: (namespace, name) => html`<${Pod} key=${name} namespace=${namespace} name=${name} />`,
  machine: (name) => html`<${Machine} key=${name} name=${name} />`,
  jobs: () => html`<${Jobs} />`,
  pipelines: () => html`<${Pipelines} />`,
  run: (namespace, name, chosen) => html`<${Run} key=${name} namespace=${namespace} name=${name} chosen=${chosen} />`,
  events: () => html`<${Events} />`,
  gossip: () => html`<${Gossip} />`,
  apply: () => html`<${Apply} />`,
};
const tabs = [['', 'Overview'], ['jobs', 'Jobs'], ['pipelines', 'Pipelines'], ['events', 'Events'], ['gossip', 'Gossip'], ['apply', 'Apply']];
const place = signal(location.hash);
// Another step of the same run stays where it is.
const pageOf = (hash) => (hash.startsWith('#/run/') ? hash.split('/').slice(0, 4).join('/') : hash);
addEventListener('hashchange', () => {
  if (pageOf(place.value) !== pageOf(location.hash)) scrollTo(0, 0);
  place.value = location.hash;
});

const said = {
  lost: 'The agent does not answer. Trying again…',
  ended: 'This page has ended. Run shoal dashboard again and open its link.',
};

function App() {
  const [page = '', ...rest] = place.value.replace(/^#\//, '').split('/').map(decodeURIComponent);
  const show = pages[page] ?? pages[''];
  return html`<nav class="top"><a class="brand" href="#/"><svg viewBox="0 0 32 20" aria-hidden="true"><path d="M1 10c6-10 16-10 22-2l7-6c-1 5-1 11 0 16l-7-6C17 20 7 20 1 10z"/></svg>Shoal</a>
      ${tabs.map(([name, title]) => html`<a href=${`#/${name}`} aria-current=${name === page ? 'page' : undefined}>${title}</a>`)}</nav>
    ${said[connection.value] ? html`<p class="notice" role="alert">${said[connection.value]}</p>` : ''}
    <main>${connection.value === 'joining' ? html`<p class="empty">Asking the agent…</p>` : show(...rest)}</main><${Output} />`;
}

render(html`<${App} />`, document.body);
follow();
meter();
