// Details of a pod: containers, a shell, usage, logs and events.
import { useState } from 'preact/hooks';
import { Usage } from './chart.js';
import { Button } from './commands.js';
import { Panel, Status, html } from './components.js';
import { Logs } from './logs.js';
import { linkTo } from './model.js';
import { all, find } from './store.js';
import { Table } from './table.js';
import { Events, NotFound } from './workload.js';

function Containers({ pod, onShell }) {
  const statuses = [...(pod.status?.initContainerStatuses ?? []), ...(pod.status?.containerStatuses ?? [])];
  const hasDevices = statuses.some((status) => status.allocatedResourcesStatus?.length);
  const row = (status) => {
    const [state, details] = Object.entries(status.state ?? { waiting: {} })[0] ?? ['waiting', {}];
    const devices = (status.allocatedResourcesStatus ?? []).flatMap((kind) => kind.resources.map((item) => `${kind.name} ${item.resourceID}`));
    return { key: status.name, cells: [status.name, html`<code>${status.image}</code>`,
      html`<${Status} tone=${status.ready ? 'good' : state === 'running' ? 'warn' : details.exitCode === 0 ? 'dim' : 'bad'}>${details.reason || state}<//> <span class="message">${details.message ?? ''}</span>`,
      ...(hasDevices ? [devices.join(', ')] : []), status.restartCount,
      state === 'running' ? html`<button type="button" onClick=${() => onShell(status.name)}>Shell</button>` : ''] };
  };
  return html`<${Table} columns=${[['Container', 2], ['Image', 4], ['State', 4], ...(hasDevices ? [['Devices', 2]] : []), ['>Restarts', 1.2], ['>', 1.2]]}
    items=${statuses} row=${row} />`;
}

const Owner = ({ pod }) => pod.metadata.ownerReferences?.slice(0, 1).map((owner) => html`, owned by <a
  href=${linkTo({ kind: owner.kind, metadata: { name: owner.name, namespace: pod.metadata.namespace } })}>${owner.name}</a>`) ?? '';

export function Pod({ namespace, name }) {
  const [shell, setShell] = useState(null);
  const pod = find('pods', namespace, name);
  if (!pod) return html`<${NotFound} subject=${`Pod ${name}`} />`;
  const state = pod.summary;
  const openShell = async (container) => {
    const { Shell } = await import('./shell.js');
    setShell({ Shell, container });
  };
  const isRelated = ({ involvedObject: object }) => object?.kind === 'Pod' && object.name === name && object.namespace === namespace;
  return html`<header class="title"><h1>${name}</h1><small>Pod in ${namespace}<${Owner} pod=${pod} />, on <a href=${`#/node/${pod.spec?.nodeName}`}>${pod.spec?.nodeName}</a>${pod.status?.podIP ? `, ${pod.status.podIP}` : ''}</small>
      <${Status} tone=${state.tone}>${state.status}<//> ${state.healthy ? '' : state.message}
      <div class="actions"><${Button} args=${['delete', '-n', namespace, `pod/${name}`]} confirmation=${pod.metadata.ownerReferences?.length ? `Delete ${name}? Its controller will create a replacement.` : `Delete ${name}?`}>Delete<//></div></header>
    <${Panel} title="Containers"><${Containers} pod=${pod} onShell=${openShell} /><//>
    ${shell ? html`<${Panel} title=${`Shell in ${shell.container}`}><${shell.Shell} key=${shell.container} namespace=${namespace} name=${name} container=${shell.container} /><//>` : ''}
    <${Usage} kind="pods" objects=${[pod]} />
    <${Logs} namespace=${namespace} args=${[name]} />
    <${Events} events=${all('events').filter(isRelated)} />`;
}
