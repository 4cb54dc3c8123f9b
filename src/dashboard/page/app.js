// The frame of the page: navigation, the namespace filter and the user.
import { render } from 'preact';
import { effect, signal } from '@preact/signals';
import { ActionResult } from './actions.js';
import { logOut, token } from './api.js';
import { Logo, commas } from './components.js';
import { listableCustomResources } from './discovery.js';
import { html, orElse } from './known.js';
import { can, canCall, chooseNamespace, connected, keepSession, otherServers, scope, session } from './session.js';
import { all, changeView } from './store.js';
import { ALERTS_PATH, Alerts } from './views/alerts.js';
import { Apply, canApply } from './views/apply.js';
import { Configuration } from './views/configuration.js';
import { CREDENTIALS_PATH, Credentials } from './views/credentials.js';
import { Custom } from './views/custom.js';
import { Edit } from './views/edit.js';
import { Events } from './views/events.js';
import { GOSSIP_PATH, Gossip } from './views/gossip.js';
import { Images } from './views/images.js';
import { Jobs } from './views/jobs.js';
import { Login, finishSingleSignOn, followLoginLink } from './views/login.js';
import { NodeDetails } from './views/node.js';
import { Nodes } from './views/nodes.js';
import { ObjectDetails } from './views/object.js';
import { Overview } from './views/overview.js';
import { PipelineRun } from './views/pipeline_run.js';
import { Pipelines } from './views/pipelines.js';
import { Pod } from './views/pod.js';
import { Project, Projects } from './views/projects.js';
import { ObjectSearch } from './views/search.js';
import { Services } from './views/services.js';
import { Serving } from './views/serving.js';
import { Volume, Volumes } from './views/volumes.js';
import { Workload } from './views/workload.js';

const lists = (...resources) => () => resources.some((resource) => can('list', resource));

// The views, by the first segment of a route such as '#/pod/default/web-0'. The other segments are the view's `parameters`.
// A view with a `title` is in the menu if `shown` returns true.
const VIEWS = new Map(Object.entries({
  '': { view: Overview, title: 'Overview', shown: () => true },
  search: { view: ObjectSearch, title: 'Search', shown: () => true },
  projects: { view: Projects, title: 'Projects', shown: lists('deployments') },
  nodes: { view: Nodes, title: 'Nodes', shown: lists('nodes') },
  jobs: { view: Jobs, title: 'Jobs', shown: lists('jobs', 'cronjobs') },
  pipelines: { view: Pipelines, title: 'Pipelines', shown: lists('pipelineruns') },
  services: { view: Services, title: 'Services', shown: lists('services', 'ingresses') },
  serving: { view: Serving, title: 'Serving', shown: lists('ingresses', 'horizontalpodautoscalers') },
  volumes: { view: Volumes, title: 'Volumes', shown: lists('persistentvolumeclaims') },
  images: { view: Images, title: 'Images', shown: lists('pods') },
  configuration: { view: Configuration, title: 'Configuration', shown: lists('configmaps', 'secrets') },
  custom: { view: Custom, parameters: ['name'], title: 'Custom resources', shown: () => orElse(listableCustomResources, []).length > 0 },
  events: { view: Events, title: 'Events', shown: lists('events') },
  alerts: { view: Alerts, title: 'Alerts', shown: () => canCall('get', ALERTS_PATH) },
  gossip: { view: Gossip, title: 'Gossip', shown: () => canCall('get', GOSSIP_PATH) },
  credentials: { view: Credentials, title: 'Credentials', shown: () => canCall('get', CREDENTIALS_PATH) },
  apply: { view: Apply, title: 'Apply', shown: canApply },
  workload: { view: Workload, parameters: ['kind', 'namespace', 'name'] },
  object: { view: ObjectDetails, parameters: ['kind', 'namespace', 'name'] },
  edit: { view: Edit, parameters: ['kind', 'namespace', 'name'] },
  project: { view: Project, parameters: ['namespace', 'name'] },
  pod: { view: Pod, parameters: ['namespace', 'name'] },
  volume: { view: Volume, parameters: ['namespace', 'name'] },
  run: { view: PipelineRun, parameters: ['namespace', 'name', 'selected'] },
  node: { view: NodeDetails, parameters: ['name'] },
}));

// Selecting another step of the same run stays on the page.
const pageOf = (hash) => (hash.startsWith('#/run/') ? hash.split('/').slice(0, 4).join('/') : hash);
finishSingleSignOn();
followLoginLink();
const route = signal(location.hash);
addEventListener('hashchange', () => {
  followLoginLink();
  if (pageOf(route.value) !== pageOf(location.hash)) scrollTo(0, 0);
  route.value = location.hash;
  changeView();
});

function NamespaceFilter() {
  const { clusterWide, namespaces } = session.value;
  const listed = clusterWide && can('list', 'namespaces') ? orElse(() => all('namespaces').map(({ metadata }) => metadata.name), []) : namespaces;
  const names = [...new Set([...listed, scope.value])].filter(Boolean).sort();
  return html`<label class="filter"><small>Namespace</small><select aria-label="Namespace" disabled=${!clusterWide && names.length < 2}
    onChange=${({ target }) => { chooseNamespace(target.value); changeView(); }}>
    ${[...(clusterWide ? [''] : []), ...names].map((name) => html`<option key=${name} value=${name} selected=${name === scope.value}>${name || 'All namespaces'}</option>`)}</select></label>`;
}

function User() {
  const { user, role, namespace, node, expires } = session.value;
  return html`<footer title=${`The session ends at ${new Date(expires).toLocaleString()}.`}><div><b>${user.replace('system:serviceaccount:', '')}</b>
    <small>${role === 'none' ? 'role bindings' : role}${namespace && ` in ${namespace}`} · via ${node}</small></div><button type="button" onClick=${logOut}>Log out</button></footer>`;
}

const Menu = ({ current }) => html`<nav>${[...VIEWS].filter(([, { shown }]) => shown?.()).map(([name, { title }]) =>
  html`<a key=${name} href=${`#/${name}`} aria-current=${name === current ? 'page' : undefined}>${title}</a>`)}</nav>`;

function View({ name, segments }) {
  const { view, parameters = [] } = VIEWS.get(name) ?? VIEWS.get('');
  return html`<${view} ...${Object.fromEntries(parameters.map((parameter, index) => [parameter, decodeURIComponent(segments[index] ?? '')]))} />`;
}

const SERVERS_SHOWN = 8;

// The links open the same view. They carry no token, so the other address may ask the user to log in.
function Disconnected() {
  const links = otherServers.value.slice(0, SERVERS_SHOWN).map(({ name, address }) => html`<a href=${`https://${address}/dashboard/${route.value}`}>${name}</a>`);
  return html`<p class="notice" role="alert">${session.value ? `Node ${session.value.node}` : 'The node'} is not responding. Reconnecting…
    ${links.length > 0 && html` You can continue on ${commas(links)}.`}</p>`;
}

function App() {
  if (!token.value) return html`<${Login} />`;
  const notice = !connected.value && html`<${Disconnected} />`;
  if (!session.value) return notice || html`<main><span class="unknown loading"><span>Loading…</span></span></main>`;
  const [name, ...segments] = route.value.replace(/^#\//, '').split('/');
  return html`<div class="frame"><aside class="sidebar"><a class="brand" href="#/"><${Logo} />Shoal</a><${NamespaceFilter} /><${Menu} current=${name} /><${User} /></aside>
    <div>${notice}<main><${View} key=${pageOf(route.value)} name=${name} segments=${segments} /></main></div></div><${ActionResult} />`;
}

effect(() => { if (token.value) keepSession(); });
render(html`<${App} />`, document.body);
