// Details of a node: capacity, usage, pods, volumes, labels and events.
import { Action, canChange, patch } from '../actions.js';
import { Gpus, Usage } from '../chart.js';
import { Bar, NotFound, Panel, Status, Title } from '../components.js';
import { html, orElse, unavailable } from '../known.js';
import { Pods, RelatedEvents } from '../lists.js';
import { GPU_MEMORY, bytes, cores, deviceName, isDevice, nodeState, quantity } from '../model.js';
import { drain, remove } from '../procedures/nodes.js';
import { can, canCall, scope } from '../session.js';
import { all, find, podsOn } from '../store.js';
import { DISKS_PATH, diskOf, latestOf } from '../usage.js';
import { Claims, MOVE_PATH } from './volumes.js';

export function NodeStatus({ node }) {
  const { state, tone, cordoned } = nodeState(node);
  return html`<${Status} tone=${cordoned && tone === 'good' ? 'warn' : tone}>${cordoned ? (tone === 'good' ? 'cordoned' : `${state}, cordoned`) : state}<//>`;
}

export const allocatedOf = (node) => node.status?.shoal?.allocated ?? unavailable('The node has not reported its pods.');

export function Capacity({ node }) {
  const allocatable = node.status?.allocatable ?? {};
  const capacity = (resource) => quantity(allocatable[resource]);
  const usage = (name, resource, column, format) => html`<${Bar} name=${name} format=${format} exhaustible=${resource === 'memory'} requested=${quantity(node.status?.shoal?.allocated?.[resource]) / capacity(resource)}
    read=${() => ({ used: latestOf(node)[column], capacity: capacity(resource) })} />`;
  return html`${usage('CPU', 'cpu', 1, cores)}${usage('Memory', 'memory', 2, bytes)}
    ${canCall('get', DISKS_PATH) && html`<${Bar} name="Disk" exhaustible format=${bytes} read=${() => diskOf(node.metadata.name)} />`}
    ${Object.keys(allocatable).filter(isDevice).map((resource) => html`<${Bar} suffix=" allocated"
      name=${resource === GPU_MEMORY ? 'GPU memory' : deviceName(resource)} format=${resource === GPU_MEMORY ? bytes : String}
      read=${() => ({ used: quantity(allocatedOf(node)[resource]), capacity: capacity(resource) })} />`)}`;
}

const claimsOn = (name) => all('persistentvolumeclaims', '').filter(({ status }) => status?.shoal?.node === name);
const hasClaims = (name) => can('list', 'persistentvolumeclaims', '') && orElse(() => claimsOn(name), []).length > 0;

// A node stores its own cordon state, so only a running node can be changed. Only a stopped one can be removed.
function Actions({ node }) {
  const { name } = node.metadata;
  const { state, cordoned } = nodeState(node);
  if (['dead', 'left'].includes(state)) return html`<${Action} danger allowed=${canChange('delete', node)} title=${`Remove ${name}`} run=${() => remove(node)}>Remove<//>`;
  const verb = cordoned ? 'Uncordon' : 'Cordon';
  const canDrain = canChange('patch', node) && can('create', 'pods/eviction', '');
  return html`<${Action} allowed=${canChange('patch', node)} title=${`${verb} ${name}`} run=${() => patch(node, { spec: { unschedulable: !cordoned } })}>${verb}<//>
    <${Action} allowed=${canDrain} title=${`Drain ${name}`} run=${(report) => drain(report, node, false)}>Drain<//>
    <${Action} allowed=${canDrain && canCall('post', MOVE_PATH) && hasClaims(name)} title=${`Drain ${name}`} run=${(report) => drain(report, node, true)}>Move volumes and drain<//>`;
}

export function NodeDetails({ name }) {
  const node = find('nodes', '', name);
  if (!node) return html`<${NotFound} subject=${`Node ${name}`} />`;
  return html`<${Title} object=${node} about=${`, ${node.status?.addresses?.[0]?.address}, ${node.status?.nodeInfo?.kubeletVersion}`}
      actions=${html`<${Actions} node=${node} />`}>
      <${NodeStatus} node=${node} /><//>
    <${Panel} title="Capacity" description="The solid bar shows current usage. The light bar shows what pods have requested."><${Capacity} node=${node} /><//>
    <${Usage} read=${() => [node]} />
    <${Gpus} object=${node} />
    <${Pods} title=${scope.value && `Pods in ${scope.value}`} read=${() => podsOn(name)} place=${['Namespace', 1.4, ({ metadata }) => metadata.namespace]} />
    ${hasClaims(name) && html`<${Claims} read=${() => claimsOn(name)} />`}
    <${Panel} title="Labels" description="Pods can select nodes by label."><p class="labels">${Object.entries(node.metadata.labels ?? {}).map(([key, value]) => html`<code>${key}=${value}</code>`)}</p><//>
    <${RelatedEvents} object=${node} />`;
}
