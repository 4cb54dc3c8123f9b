// One pod: its containers, a shell in them, use, logs and events.
import { useState } from 'preact/hooks';
import { Use } from './chart.js';
import { Button } from './commands.js';
import { Logs } from './logs.js';
import { linkTo } from './model.js';
import { Mark, Panel, html } from './components.js';
import { all, find } from './store.js';
import { Table } from './table.js';
import { Events, Gone } from './workload.js';

function Containers({ pod, onShell }) {
  const statuses = [...(pod.status?.initContainerStatuses ?? []), ...(pod.status?.containerStatuses ?? [])];
  const hasDevices = statuses.some((status) => status.allocatedResourcesStatus?.length);
  const row = (status) => {
    const [what, details] = Object.entries(status.state ?? { waiting: {} })[0] ?? ['waiting', {}];
    const devices = (status.allocatedResourcesStatus ?? []).flatMap((kind) => kind.resources.map((item) => `${kind.name} ${item.resourceID}`));
    return { key: status.name, cells: [status.name, html`<code>${status.image}</code>`,
      html`<${Mark} tone=${status.ready ? 'good' : what === 'running' ? 'warn' : details.exitCode === 0 ? 'dim' : 'bad'}>${details.reason || what}<//> <span class="why">${details.message ?? ''}</span>`,
      ...(hasDevices ? [devices.join(', ')] : []), status.restartCount,
      what === 'running' ? html`<button type="button" onClick=${() => onShell(status.name)}>Shell</button>` : ''] };
  };
  return html`<${Table} columns=${[['Container', 2], ['Image', 4], ['State', 4], ...(hasDevices ? [['Devices', 2]] : []), ['>Restarts', 1.2], ['>', 1.2]]}
    items=${statuses} row=${row} />`;
}

const Owner = ({ pod }) => pod.metadata.ownerReferences?.slice(0, 1).map((owner) => html`, of <a
  href=${linkTo({ kind: owner.kind, metadata: { name: owner.name, namespace: pod.metadata.namespace } })}>${owner.name}</a>`) ?? '';

export function Pod({ namespace, name }) {
  const [shell, setShell] = useState(null);
  const pod = find('pods', namespace, name);
  if (!pod) return html`<${Gone} what=${`Pod ${name}`} />`;
  const state = pod.summary;
  const openShell = async (container) => {
    const { Shell } = await import('./shell.js');
    setShell({ Shell, container });
  };
  const isMine = ({ involvedObject: object }) => object?.kind === 'Pod' && object.name === name && object.namespace === namespace;
  return html`<header class="title"><h1>${name}</h1><small>Pod in ${namespace}<${Owner} pod=${pod} />, on <a href=${`#/machine/${pod.spec?.nodeName}`}>${pod.spec?.nodeName}</a>${pod.status?.podIP ? `, ${pod.status.podIP}` : ''}</small>
      <${Mark} tone=${state.tone}>${state.status}<//> ${state.healthy ? '' : state.message}
      <div class="tools"><${Button} words=${['delete', '-n', namespace, `pod/${name}`]} ask=${pod.metadata.ownerReferences?.length ? `Delete ${name}? Its workload starts another.` : `Delete ${name}?`}>Delete<//></div></header>
    <${Panel} title="Containers"><${Containers} pod=${pod} onShell=${openShell} /><//>
    ${shell ? html`<${Panel} title=${`Shell in ${shell.container}`}><${shell.Shell} key=${shell.container} namespace=${namespace} name=${name} container=${shell.container} /><//>` : ''}
    <${Use} kind="pods" objects=${[pod]} />
    <${Logs} namespace=${namespace} words=${[name]} />
    <${Events} events=${all('events').filter(isMine)} />`;
}
