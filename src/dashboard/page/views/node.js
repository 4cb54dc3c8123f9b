// Details of a node: capacity, usage, pods, labels and events.
import { Action, canChange, patch } from '../actions.js';
import { Usage } from '../chart.js';
import { Bar, NotFound, Panel, Status, Title } from '../components.js';
import { html, unavailable } from '../known.js';
import { Pods, RelatedEvents } from '../lists.js';
import { bytes, cores, deviceName, isDevice, nodeState, quantity } from '../model.js';
import { canCall, scope } from '../session.js';
import { find, podsOn } from '../store.js';
import { DISKS_PATH, diskOf, latestOf } from '../usage.js';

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
    ${Object.keys(allocatable).filter(isDevice).map((resource) => html`<${Bar} name=${deviceName(resource)} format=${String} suffix=" allocated"
      read=${() => ({ used: quantity(allocatedOf(node)[resource]), capacity: capacity(resource) })} />`)}`;
}

export function NodeDetails({ name }) {
  const node = find('nodes', '', name);
  if (!node) return html`<${NotFound} subject=${`Node ${name}`} />`;
  const { cordoned } = nodeState(node);
  const verb = cordoned ? 'Uncordon' : 'Cordon';
  return html`<${Title} object=${node} about=${`, ${node.status?.addresses?.[0]?.address}, ${node.status?.nodeInfo?.kubeletVersion}`}
      actions=${html`<${Action} allowed=${canChange('patch', node)} title=${`${verb} ${name}`} run=${() => patch(node, { spec: { unschedulable: !cordoned } })}>${verb}<//>`}>
      <${NodeStatus} node=${node} /><//>
    <${Panel} title="Capacity" description="The solid bar shows current usage. The light bar shows what pods have requested."><${Capacity} node=${node} /><//>
    <${Usage} read=${() => [node]} />
    <${Pods} title=${scope.value && `Pods in ${scope.value}`} read=${() => podsOn(name)} place=${['Namespace', 1.4, ({ metadata }) => metadata.namespace]} />
    <${Panel} title="Labels" description="Pods can select nodes by label."><p class="labels">${Object.entries(node.metadata.labels ?? {}).map(([key, value]) => html`<code>${key}=${value}</code>`)}</p><//>
    <${RelatedEvents} object=${node} />`;
}
