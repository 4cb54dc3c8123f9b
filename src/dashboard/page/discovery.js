// The custom resources that the cluster serves, and those that the user may list.
import { together, unavailable } from './known.js';
import { register } from './resources.js';
import { scope, session } from './session.js';
import { poll } from './store.js';

const POLL_MS = 15000;
const AS_DISCOVERY = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
const RULES_PATH = '/apis/authorization.k8s.io/v1/selfsubjectrulesreviews';

const canWatch = ({ verbs }) => verbs.includes('list') && verbs.includes('watch');

// A group's versions are in the order of preference. A resource need not be in all of them.
function resourcesOf({ metadata: { name: group }, versions }) {
  const resources = new Map();
  for (const { version, resources: entries = [] } of versions)
    for (const { resource: plural, responseKind, scope: level } of entries.filter(canWatch))
      if (!resources.has(plural)) resources.set(plural, { plural, kind: responseKind?.kind, apiVersion: `${group}/${version}`, group, namespaced: level === 'Namespaced' });
  return [...resources.values()];
}

const reduce = (discovery) => (discovery ?? unavailable('This node does not list its resources.')).items
  .filter(({ metadata }) => !Object.hasOwn(session.peek().builtInGroups, metadata.name)).flatMap(resourcesOf).map(register)
  .sort((a, b) => (`${a.group} ${a.kind}` < `${b.group} ${b.kind}` ? -1 : 1));

// Once this has returned, resources.js knows the returned resources.
export const customResources = () => poll('/apis', POLL_MS, { accept: AS_DISCOVERY, reduce });

// One review covers all resources, of which there may be hundreds. Shoal's rules name each resource, and have no wildcards.
export function listableCustomResources() {
  const [resources, rules] = together(customResources, () => poll(RULES_PATH, POLL_MS, { post: { spec: { namespace: scope.value } } }).status.resourceRules);
  const listable = new Set(rules.filter(canWatch).map((rule) => `${rule.resources[0]}.${rule.apiGroups[0]}`));
  return resources.filter(({ name }) => listable.has(name));
}
