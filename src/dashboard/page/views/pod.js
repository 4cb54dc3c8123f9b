// Details of a pod: containers, a shell, usage, logs and events.
import { useState } from 'preact/hooks';
import { Delete, canChange } from '../actions.js';
import { Gpus, Usage } from '../chart.js';
import { Images, NotFound, Panel, Status, Title, nodeLink } from '../components.js';
import { html } from '../known.js';
import { RelatedEvents, podStatus } from '../lists.js';
import { Logs } from '../logs.js';
import { containerStatuses, devicesOf, podMessage } from '../model.js';
import { Models, sourcesOf } from '../sources.js';
import { find } from '../store.js';
import { List } from '../table.js';

const STARTING = [undefined, 'ContainerCreating', 'PodInitializing'];

function containerState({ ready, state }) {
  const [name, details] = Object.entries(state ?? {})[0] ?? ['waiting', {}];
  const tone = name === 'running' ? (ready ? 'good' : 'warn') : details.exitCode === 0 ? 'dim' : STARTING.includes(details.reason) ? 'warn' : 'bad';
  return html`<${Status} tone=${tone}>${details.reason || name}<//> <span class="message">${details.message}</span>`;
}

const Containers = ({ pod, onShell }) => html`<${List} title="Containers" read=${() => containerStatuses(pod)} identify=${({ name }) => name} textOf=${({ name }) => name}
  empty="No container has been created yet." columns=${[['Container', 2, ({ name }) => name], ['Image', 4, ({ image }) => html`<${Images} names=${[image]} />`], ['State', 4, containerState],
    devicesOf(pod).length > 0 && ['Devices', 2, (status) => devicesOf({ status: { containerStatuses: [status] } }).map(({ id }) => id).join(', ')],
    ['>Restarts', 1.2, ({ restartCount }) => restartCount],
    canChange('create', pod, 'exec') && ['>', 1.2, ({ name, state }) => state?.running && html`<button type="button" class="action" onClick=${() => onShell(name)}>Shell</button>`]]} />`;

export function Pod({ namespace, name }) {
  const [shell, setShell] = useState(null);
  const pod = find('pods', namespace, name);
  if (!pod) return html`<${NotFound} subject=${`Pod ${name}`} /><${Logs} namespace=${namespace} subject=${{ pod: name }} />`;
  const openShell = async (container) => setShell({ container, Shell: (await import('../shell.js')).Shell });
  const owner = pod.metadata.ownerReferences?.[0];
  const about = html`${pod.spec?.nodeName && html`, on ${nodeLink(pod.spec.nodeName)}`}${pod.status?.podIP && `, ${pod.status.podIP}`}`;
  return html`<${Title} object=${pod} about=${about} actions=${html`<${Delete} object=${pod} confirmation=${owner && `Delete ${name}? Its controller will create a replacement.`} />`}>
      ${podStatus(pod)}<span class="message">${podMessage(pod)}</span><//>
    <${Containers} pod=${pod} onShell=${openShell} />
    ${shell && html`<${Panel} title=${`Shell in ${shell.container}`} actions=${html`<button type="button" onClick=${() => setShell(null)}>Close</button>`}>
      <${shell.Shell} key=${shell.container} namespace=${namespace} name=${name} container=${shell.container} /><//>`}
    ${sourcesOf(pod).length > 0 && html`<${Models} read=${() => [pod]} />`}
    ${pod.status?.phase === 'Running' && html`<${Usage} read=${() => [pod]} /><${Gpus} object=${pod} />`}
    <${Logs} namespace=${namespace} subject=${{ pod: name }} read=${() => [pod]} />
    <${RelatedEvents} object=${pod} />`;
}
