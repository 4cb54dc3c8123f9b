// One machine: its room, what it runs, and what happened there.
import { Use } from './chart.js';
import { Button } from './commands.js';
import { machineRoom, machineState } from './model.js';
import { Bar, Mark, Panel, html } from './components.js';
import { all, find, podsOn } from './store.js';
import { useOf } from './usage.js';
import { Events, Gone, Pods } from './workload.js';

export function Machine({ name }) {
  const node = find('nodes', '', name);
  if (!node) return html`<${Gone} what=${`Machine ${name}`} />`;
  const { state, tone, cordoned } = machineState(node);
  const labels = Object.entries(node.metadata.labels ?? {});
  const isHere = (event) => event.involvedObject?.name === name || event.source?.host === name;
  return html`<header class="title"><h1>${name}</h1><small>Machine, ${node.status?.addresses?.[0]?.address}</small><${Mark} tone=${tone}>${state}<//>
      ${cordoned ? html`<${Mark} tone="warn">takes no new pods<//>` : ''}
      <div class="tools">${cordoned ? html`<${Button} words=${['uncordon', name]}>Uncordon<//>` : html`<${Button} words=${['cordon', name]}>Cordon<//>`}
        <${Button} words=${['drain', name, '--ignore-daemonsets', '--delete-emptydir-data']} ask=${`Move all pods of ${name} to other machines?`}>Drain<//></div></header>
    <${Panel} title="Room" about="Full colour: in use. Pale: asked for by its pods, and kept free for them.">
      ${machineRoom(node, useOf('nodes', node)).map((bar) => html`<${Bar} ...${bar} />`)}<//>
    <${Use} kind="nodes" objects=${[node]} />
    <${Pods} pods=${podsOn(name)} withMachine=${false} />
    <${Panel} title="Labels" about="Pods choose machines by them."><p class="labels">${labels.map(([key, value]) => html`<code>${key}=${value}</code> `)}</p><//>
    <${Events} events=${all('events').filter(isHere)} />`;
}
