// Details of a node: capacity, usage, pods, labels and events.
import { Usage } from './chart.js';
import { Button } from './commands.js';
import { Bar, Panel, Status, html } from './components.js';
import { nodeCapacity, nodeState } from './model.js';
import { all, find, podsOn } from './store.js';
import { samplesOf } from './usage.js';
import { Events, NotFound, Pods } from './workload.js';

export function NodeDetails({ name }) {
  const node = find('nodes', '', name);
  if (!node) return html`<${NotFound} subject=${`Node ${name}`} />`;
  const { state, tone, cordoned } = nodeState(node);
  const labels = Object.entries(node.metadata.labels ?? {});
  const isRelated = (event) => event.involvedObject?.name === name || event.source?.host === name;
  return html`<header class="title"><h1>${name}</h1><small>Node, ${node.status?.addresses?.[0]?.address}</small><${Status} tone=${tone}>${state}<//>
      ${cordoned ? html`<${Status} tone="warn">cordoned<//>` : ''}
      <div class="actions">${cordoned ? html`<${Button} args=${['uncordon', name]}>Uncordon<//>` : html`<${Button} args=${['cordon', name]}>Cordon<//>`}
        <${Button} args=${['drain', name, '--ignore-daemonsets', '--delete-emptydir-data']} confirmation=${`Drain ${name}? Its pods will be evicted and their emptyDir data deleted.`}>Drain<//></div></header>
    <${Panel} title="Capacity" description="The solid bar shows current usage. The light bar shows what pods have requested.">
      ${nodeCapacity(node, samplesOf('nodes', node)).map((bar) => html`<${Bar} ...${bar} />`)}<//>
    <${Usage} kind="nodes" objects=${[node]} />
    <${Pods} pods=${podsOn(name)} showNode=${false} />
    <${Panel} title="Labels" description="Pods can select nodes by label."><p class="labels">${labels.map(([key, value]) => html`<code>${key}=${value}</code> `)}</p><//>
    <${Events} events=${all('events').filter(isRelated)} />`;
}
