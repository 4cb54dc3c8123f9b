// The resources that the page knows, with their API paths and their pages. The name and the kind of a custom resource end with its
// group, as in 'services.serving.knative.dev' and 'Service.serving.knative.dev', so they cannot be confused with a built-in one.

const CORE = { pods: 'Pod', nodes: 'Node', namespaces: 'Namespace', services: 'Service', events: 'Event', configmaps: 'ConfigMap', secrets: 'Secret',
  persistentvolumeclaims: 'PersistentVolumeClaim' };
const VERSIONS = {
  v1: CORE,
  'apps/v1': { deployments: 'Deployment', statefulsets: 'StatefulSet', daemonsets: 'DaemonSet', replicasets: 'ReplicaSet', controllerrevisions: 'ControllerRevision' },
  'autoscaling/v2': { horizontalpodautoscalers: 'HorizontalPodAutoscaler' },
  'batch/v1': { jobs: 'Job', cronjobs: 'CronJob' },
  'discovery.k8s.io/v1': { endpointslices: 'EndpointSlice' },
  'networking.k8s.io/v1': { ingresses: 'Ingress' },
  'shoal.dev/v1': { pipelines: 'Pipeline', pipelineruns: 'PipelineRun', namespacedimages: 'NamespacedImage' },
};

export const groupOf = (apiVersion) => (apiVersion.includes('/') ? apiVersion.split('/')[0] : '');

// Maps the name of a resource to { plural, kind, apiVersion, group, namespaced, custom }.
export const RESOURCES = new Map(Object.entries(VERSIONS).flatMap(([apiVersion, kinds]) => Object.entries(kinds).map(([plural, kind]) =>
  [plural, { plural, kind, apiVersion, group: groupOf(apiVersion), namespaced: plural !== 'nodes' && plural !== 'namespaces' }])));
const PLURALS = new Map([...RESOURCES].map(([plural, { kind }]) => [kind, plural]));
export const resourceOf = (kind) => PLURALS.get(kind);

// Adds a custom resource that discovery has reported, and returns it with its `name`.
export function register(resource) {
  const name = `${resource.plural}.${resource.group}`;
  RESOURCES.set(name, { ...resource, name, custom: true });
  PLURALS.set(`${resource.kind}.${resource.group}`, name);
  return RESOURCES.get(name);
}

// Returns the kind of an object or a reference, as `resourceOf` takes it. Without an apiVersion, the kind is built in.
export const kindOf = ({ kind, apiVersion }) =>
  (!apiVersion || RESOURCES.get(PLURALS.get(kind))?.group === groupOf(apiVersion) ? kind : `${kind}.${groupOf(apiVersion)}`);

// Names come from objects and from the URL, so every segment is escaped.
function joined(segments) {
  if (segments.some((segment) => segment === '.' || segment === '..')) throw new Error('a name is invalid');
  return segments.filter(Boolean).map(encodeURIComponent).join('/');
}
export const apiPath = (apiVersion, namespace, ...segments) =>
  `/${joined([apiVersion.includes('/') ? 'apis' : 'api', ...apiVersion.split('/'), namespace && 'namespaces', namespace, ...segments])}`;
export function resourcePath(resource, namespace, ...segments) {
  const { plural, apiVersion, namespaced } = RESOURCES.get(resource);
  return apiPath(apiVersion, namespaced ? namespace : '', plural, ...segments);
}
export const objectPath = (object, subresource) => resourcePath(resourceOf(kindOf(object)), object.metadata.namespace, object.metadata.name, subresource);

export const route = (...segments) => `#/${segments.map((segment = '') => encodeURIComponent(segment)).join('/')}`;
export const yamlLink = (object) => route('object', kindOf(object), object.metadata.namespace, object.metadata.name);
export const editLink = (object) => route('edit', kindOf(object), object.metadata.namespace, object.metadata.name);

const WORKLOAD_KINDS = ['Deployment', 'DaemonSet', 'StatefulSet', 'ReplicaSet', 'Job'];
const PAGES = new Map([['Pod', 'pod'], ['PipelineRun', 'run'], ['PersistentVolumeClaim', 'volume']]);

// Returns the URL of an object's page, or undefined if it has none.
export function linkTo(object) {
  const kind = kindOf(object), { namespace, name } = object.metadata;
  if (!PLURALS.has(kind) || !name) return undefined;
  if (kind === 'Node') return route('node', name);
  if (PAGES.has(kind)) return route(PAGES.get(kind), namespace, name);
  return route(WORKLOAD_KINDS.includes(kind) ? 'workload' : 'object', kind, RESOURCES.get(resourceOf(kind)).namespaced ? namespace : '', name);
}
