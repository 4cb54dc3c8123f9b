// The resources that the page knows, with their API paths and their pages.

const CORE = { pods: 'Pod', nodes: 'Node', namespaces: 'Namespace', services: 'Service', events: 'Event', configmaps: 'ConfigMap', secrets: 'Secret',
  persistentvolumeclaims: 'PersistentVolumeClaim' };
const VERSIONS = {
  v1: CORE,
  'apps/v1': { deployments: 'Deployment', statefulsets: 'StatefulSet', daemonsets: 'DaemonSet', replicasets: 'ReplicaSet', controllerrevisions: 'ControllerRevision' },
  'batch/v1': { jobs: 'Job', cronjobs: 'CronJob' },
  'discovery.k8s.io/v1': { endpointslices: 'EndpointSlice' },
  'networking.k8s.io/v1': { ingresses: 'Ingress' },
  'shoal.dev/v1': { pipelines: 'Pipeline', pipelineruns: 'PipelineRun', namespacedimages: 'NamespacedImage' },
};

// Maps a plural name to { kind, apiVersion, group, namespaced }.
export const RESOURCES = new Map(Object.entries(VERSIONS).flatMap(([apiVersion, kinds]) => Object.entries(kinds).map(([plural, kind]) =>
  [plural, { kind, apiVersion, group: apiVersion.includes('/') ? apiVersion.split('/')[0] : '', namespaced: plural !== 'nodes' && plural !== 'namespaces' }])));
const PLURALS = new Map([...RESOURCES].map(([plural, { kind }]) => [kind, plural]));
export const resourceOf = (kind) => PLURALS.get(kind);

// Names come from objects and from the URL, so every segment is escaped.
function joined(segments) {
  if (segments.some((segment) => segment === '.' || segment === '..')) throw new Error('a name is invalid');
  return segments.filter(Boolean).map(encodeURIComponent).join('/');
}
export const apiPath = (apiVersion, namespace, ...segments) =>
  `/${joined([apiVersion.includes('/') ? 'apis' : 'api', ...apiVersion.split('/'), namespace && 'namespaces', namespace, ...segments])}`;
export function resourcePath(resource, namespace, ...segments) {
  const { apiVersion, namespaced } = RESOURCES.get(resource);
  return apiPath(apiVersion, namespaced ? namespace : '', resource, ...segments);
}
export const objectPath = ({ kind, metadata }, subresource) => resourcePath(resourceOf(kind), metadata.namespace, metadata.name, subresource);

export const route = (...segments) => `#/${segments.map((segment = '') => encodeURIComponent(segment)).join('/')}`;
export const yamlLink = ({ kind, metadata: { namespace, name } }) => route('object', kind, namespace, name);

const WORKLOAD_KINDS = ['Deployment', 'DaemonSet', 'StatefulSet', 'ReplicaSet', 'Job'];
const PAGES = new Map([['Pod', 'pod'], ['PipelineRun', 'run'], ['PersistentVolumeClaim', 'volume']]);

// Returns the URL of an object's page, or undefined if it has none.
export function linkTo(object) {
  const { kind, metadata: { namespace, name } } = object;
  if (!PLURALS.has(kind) || !name) return undefined;
  if (kind === 'Node') return route('node', name);
  if (PAGES.has(kind)) return route(PAGES.get(kind), namespace, name);
  return WORKLOAD_KINDS.includes(kind) ? route('workload', kind, namespace, name) : yamlLink(object);
}
