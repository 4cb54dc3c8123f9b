// Any object as YAML, with its earlier versions.
import { useState } from 'preact/hooks';
import { Delete } from '../actions.js';
import { Empty, NotFound, Panel, Title } from '../components.js';
import { customResources } from '../discovery.js';
import { html, unavailable } from '../known.js';
import { RelatedEvents } from '../lists.js';
import { decodeText } from '../model.js';
import { objectPath, resourceOf } from '../resources.js';
import { can } from '../session.js';
import { find, poll } from '../store.js';
import { Revisions, Yaml, manifestOf, tidy } from '../yaml.js';
import { CustomSummary } from './custom.js';

const POLL_MS = 3000;
const WITHOUT_HISTORY = ['Node', 'Pod', 'Secret', 'Event'];
// Deleting the other kinds has consequences that their own page, or the CLI, explains.
const DELETABLE = ['ConfigMap', 'Secret', 'Service', 'Ingress', 'CronJob', 'Pipeline'];

const SecretValues = ({ secret }) => Object.entries(poll(objectPath(secret), POLL_MS)?.data ?? {}).map(([key, value]) =>
  html`<h3>${key}</h3><pre class="code">${decodeText(value) ?? `(${atob(value).length} bytes of binary data)`}</pre>`);

// The values are not even requested until the user asks for them.
function Secret({ namespace, name }) {
  const [shown, show] = useState(false);
  const secret = find('secrets', namespace, name);
  if (!secret) return html`<${NotFound} subject=${`Secret ${name}`} />`;
  return html`<${Title} object=${secret} about=${`, ${secret.cells.Type}`} actions=${html`<${Delete} object=${secret} />`} />
    <${Panel} title="Values" count=${() => secret.cells.Data} actions=${can('get', 'secrets', namespace) && html`<button type="button" onClick=${() => show(!shown)}>${shown ? 'Hide' : 'Show'} values</button>`}>
      ${shown ? html`<${SecretValues} secret=${secret} />` : html`<${Empty}>The values are hidden.<//>`}<//>
    <${Panel} title="Metadata"><${Yaml} value=${tidy(secret).metadata} /><//>`;
}

function History({ object }) {
  const read = () => (poll(objectPath(object, 'history'), POLL_MS) ?? unavailable('This object is generated and has no history.')).items
    .map(({ resourceVersion, writtenAt, writer, outcome, object: version }, index) =>
      ({ id: resourceVersion, name: index === 0 ? 'Current' : `${index} earlier`, time: writtenAt, writer, outcome, value: manifestOf(version) }));
  return html`<${Revisions} title="History" description="The latest versions that this node has seen." read=${read}
    columns=${[['Written on', 2, ({ writer }) => writer], ['', 3, ({ outcome }) => outcome === 'ConflictLost' && html`<span class="warn">Lost to a concurrent write</span>`]]} />`;
}

export function ObjectDetails({ kind, namespace, name }) {
  if (kind === 'Secret') return html`<${Secret} namespace=${namespace} name=${name} />`;
  const isCustom = kind.includes('.');
  if (isCustom) customResources();
  const object = resourceOf(kind) && name && poll(objectPath({ kind, metadata: { namespace, name } }), POLL_MS);
  if (!object) return html`<${NotFound} subject=${`${kind} ${name}`} />`;
  return html`<${Title} object=${object} actions=${DELETABLE.includes(kind) && html`<${Delete} object=${object} />`} />
    ${isCustom && html`<${CustomSummary} object=${object} />`}
    <${Panel} title="YAML"><${Yaml} value=${tidy(object)} /><//>
    ${!WITHOUT_HISTORY.includes(kind) && can('get', `${resourceOf(kind)}/history`, namespace) && html`<${History} object=${object} />`}
    <${RelatedEvents} object=${object} />`;
}
