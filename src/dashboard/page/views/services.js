// Ingresses and Services, with the addresses at which they are reached.
import { Link, Status } from '../components.js';
import { schemeOf } from '../compose.js';
import { html, unavailable } from '../known.js';
import { byName, projectOf } from '../model.js';
import { resourcePath } from '../resources.js';
import { can, scope } from '../session.js';
import { all, poll, within } from '../store.js';
import { List, ageColumn, nameColumn, namespaceColumn } from '../table.js';

const POLL_MS = 5000;
const LOCAL_PORTS = { http: 'shoal.dev/local-http-port', https: 'shoal.dev/local-https-port' };

export const lines = (items) => items.map((item) => html`<div>${item}</div>`);

function publishedHost({ status }) {
  const { ip, hostname } = status?.loadBalancer?.ingress?.[0] ?? {};
  return ip?.includes(':') ? `[${ip}]` : ip ?? hostname;
}

// ---- Ingresses

// The scheme is never taken from an object, so a link cannot run a script.
export function routesOf(ingress) {
  const { rules = [], tls = [], defaultBackend } = ingress.spec ?? {};
  const fallback = defaultBackend ? [{ http: { paths: [{ backend: defaultBackend }] } }] : [];
  return [...rules, ...fallback].flatMap(({ host, http }) => (http?.paths ?? []).map(({ path = '/', backend }) => {
    const secure = tls.some(({ hosts }) => !hosts || hosts.includes(host));
    return { url: `${secure ? 'https' : 'http'}://${host || publishedHost(ingress) || '*'}${path}`, service: backend?.service };
  }));
}

// A local cluster publishes Ingresses on other ports of localhost, and names them in its nodes.
function reachableUrl(url) {
  const [, scheme, host, path] = url.match(/^(https?):\/\/([^/]*)(.*)$/s);
  const port = Number((can('list', 'nodes') ? all('nodes') : []).map(({ metadata }) => metadata.annotations?.[LOCAL_PORTS[scheme]]).find(Boolean));
  if (!port) return url;
  return `${scheme}://${/^([\d.]+|\*)$/.test(host) ? 'localhost' : host}${port === (scheme === 'http' ? 80 : 443) ? '' : `:${port}`}${path}`;
}

const urlLink = (url) => (url.includes('*') || !/^https?:/.test(url) ? url : html`<a href=${url} target="_blank" rel="noreferrer">${url}</a>`);
const address = (route) => urlLink(reachableUrl(route.url));

const backend = (namespace) => ({ service }) => service && html`<${Link} kind="Service" namespace=${namespace} name=${service.name} />:${service.port?.number ?? service.port?.name}`;

// The API diagnoses Ingresses only on request, and not in a watch.
export function diagnosisOf({ metadata: { namespace, uid } }) {
  const { items } = poll(resourcePath('ingresses', scope.value && namespace), POLL_MS, { accept: 'application/json;shoal=diagnostics' });
  return items.find(({ metadata }) => metadata.uid === uid)?.status?.shoal ?? unavailable('The Ingress has not been checked yet.');
}

function ingressStatus(ingress) {
  const { served, problems } = diagnosisOf(ingress);
  return html`<${Status} tone=${served ? (problems.length ? 'warn' : 'good') : 'bad'}>${served ? (problems.length ? 'Degraded' : 'Served') : 'Not served'}<//>
    <div class="message">${lines(problems)}</div>`;
}

// ---- Services

const ports = ({ spec }) => lines((spec.ports ?? []).map(({ port, targetPort = port, protocol = 'TCP' }) => `${port}${targetPort === port ? '' : ` → ${targetPort}`}/${protocol}`));

function external(service) {
  const { type, externalName, ports: list = [] } = service.spec;
  if (type === 'NodePort') return lines(list.map(({ nodePort }) => nodePort && `Port ${nodePort} of any node`));
  if (type !== 'LoadBalancer' || !publishedHost(service)) return externalName;
  // The ports of a project get the URLs that `shoal up` prints.
  return lines(list.map((port) => (projectOf(service) ? urlLink(`${schemeOf(port)}://${publishedHost(service)}:${port.port}`) : `${publishedHost(service)}:${port.port}`)));
}

function endpoints({ metadata: { namespace, name }, spec }) {
  if (namespace === 'kube-system' && name === 'kube-dns') return html`<${Status} tone="good">Every node<//>`; // It has no pods.
  const found = all('endpointslices').filter(({ metadata }) => metadata.namespace === namespace && metadata.labels?.['kubernetes.io/service-name'] === name)
    .flatMap((slice) => slice.endpoints ?? []);
  if (found.length === 0) return html`<${Status} tone=${spec.selector ? 'warn' : 'dim'}>None<//>`; // Its workload may be scaled to zero.
  const ready = found.filter(({ conditions }) => conditions?.ready !== false).length;
  return html`<${Status} tone=${ready === 0 ? 'bad' : ready < found.length ? 'warn' : 'good'}>${ready}/${found.length} ready<//>`;
}

// ---- the addresses of some Services

// Returns the Services that select the pods of a workload.
export const servicesOf = ({ metadata, spec }) => within('services', metadata.namespace).filter((service) =>
  service.spec.selector && Object.entries(service.spec.selector).every(([key, value]) => spec.template?.metadata?.labels?.[key] === value));

// Returns the URLs of the Ingresses that route to the Services, and the external ports of the Services.
export function addressesOf(namespace, services) {
  const names = services.map(({ metadata }) => metadata.name);
  const ingresses = can('list', 'ingresses', namespace) ? within('ingresses', namespace) : [];
  return [...ingresses.flatMap(routesOf).filter(({ service }) => names.includes(service?.name)).map((target) => html`<div>${address(target)}</div>`),
    ...services.map(external).filter(Boolean)];
}

export const Services = () => html`<${List} title="Ingresses" description="An Ingress routes HTTP requests from outside the cluster to Services." empty="No Ingresses."
    read=${() => byName(all('ingresses'))} columns=${[nameColumn(2), namespaceColumn(), ['Address', 4, (item) => lines(routesOf(item).map(address))],
      ['Service', 2, (item) => lines(routesOf(item).map(backend(item.metadata.namespace)))], ['Status', 3, ingressStatus], ageColumn]} />
  <${List} title="Services" description="A Service gives a set of pods a stable name and address." read=${() => byName(all('services'))} empty="No Services."
    columns=${[nameColumn(2), namespaceColumn(), ['Type', 1.6, ({ spec }) => spec.type], ['Cluster IP', 2.3, ({ spec }) => spec.clusterIP], ['Ports', 2.1, ports], ['External', 2.6, external],
      can('list', 'endpointslices') && ['Endpoints', 1.6, (item) => item.spec.type !== 'ExternalName' && endpoints(item)], ageColumn]} />`;
