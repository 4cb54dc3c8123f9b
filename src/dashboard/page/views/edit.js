// Edits an object as YAML. The change is previewed first, and never overwrites one that somebody else made in the meantime.
import { dump } from 'js-yaml';
import { useEffect, useState } from 'preact/hooks';
import { FIELD_MANAGER, ask, perform } from '../actions.js';
import { harmsOf, ifNotFound, request, send } from '../api.js';
import { Empty, NotFound, Panel, projectLink } from '../components.js';
import { customResources } from '../discovery.js';
import { LOADING, html, unavailable } from '../known.js';
import { decodeText, projectOf } from '../model.js';
import { Change, ObjectDiff, outcomeOf } from '../preview.js';
import { linkTo, objectPath, resourceOf } from '../resources.js';
import { LAST_APPLIED, TextDiff, VERBATIM, fromYaml, manifestOf, toYaml } from '../yaml.js';

const ATTEMPTS_MAX = 5; // The status of an object can change between reading and writing it.

// The values of a Secret are edited as text, unless they are binary.
function textOf(object) {
  if (object.kind !== 'Secret' || object.apiVersion !== 'v1') return toYaml(manifestOf(object));
  const { data = {}, ...rest } = manifestOf(object);
  const values = Object.entries(data).map(([key, value]) => [key, value, decodeText(value)]);
  const binary = values.filter(([, , text]) => text === null);
  return toYaml({ ...rest, ...(binary.length > 0 && { data: Object.fromEntries(binary) }),
    stringData: Object.fromEntries(values.filter(([, , text]) => text !== null).map(([key, , text]) => [key, text])) });
}

// Adds what the editor omits. The API interprets the YAML, as it does for the CLI.
function bodyOf(text, current) {
  const edited = fromYaml(text, VERBATIM);
  if (!edited?.metadata) throw new Error('The object needs apiVersion, kind and metadata.name.');
  const { uid, resourceVersion, annotations = {} } = current.metadata;
  Object.assign(edited.metadata, { uid, resourceVersion });
  if (LAST_APPLIED in annotations) edited.metadata.annotations = { ...edited.metadata.annotations, [LAST_APPLIED]: annotations[LAST_APPLIED] };
  // Without a status subresource, the status of a custom object is replaced too.
  return dump({ ...(current.status && { status: fromYaml(JSON.stringify(current.status), VERBATIM) }), ...edited }, { ...VERBATIM, skipInvalid: true });
}

// Replaces the object with `text`, provided that nothing but its status has changed since `base`. Otherwise the Error has `current`.
async function replace(base, text, query = '') {
  for (let attempt = 1; ; attempt++) {
    const current = await request(objectPath(base));
    if (current.metadata.uid !== base.metadata.uid || textOf(current) !== textOf(base))
      throw Object.assign(new Error(`${base.metadata.name} was changed while you were editing it. Nothing was saved.`), { current });
    try {
      return await send(`${objectPath(base)}?${FIELD_MANAGER}&fieldValidation=Strict${query}`, { method: 'PUT', body: bodyOf(text, current), type: 'application/yaml' });
    } catch (error) {
      if (error.status !== 409 || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

const Conflict = ({ base, current, onReload }) => html`<${Panel} title="Changes by someone else"
  actions=${html`<button type="button" class="primary" onClick=${onReload}>Edit the current version</button>`}><${ObjectDiff} before=${base} after=${current} /><//>`;

function Editor({ first }) {
  const [{ base, text, unsaved }, setDraft] = useState(() => ({ base: first, text: textOf(first) }));
  const [result, setResult] = useState({});
  const { kind, metadata: { namespace, name } } = base;
  const { change, error } = result.text === text ? result : {};
  const preview = () => replace(base, text, '&dryRun=All').then((response) => outcomeOf(objectPath(base), response))
    .then((outcome) => setResult({ text, change: outcome }), (failure) => setResult({ text, error: failure }));
  const save = async () => {
    const saved = await perform(`Save ${name}`, async () => {
      ask(harmsOf(change.warnings));
      await replace(base, text).catch((failure) => { setResult({ text, error: failure }); throw failure; });
    });
    if (saved) location.hash = linkTo(base);
  };
  const reload = () => {
    setDraft({ base: error.current, text: textOf(error.current), unsaved: [textOf(base), text] });
    setResult({});
  };
  const description = projectOf(base) && html`The next <code>shoal up</code> of project ${projectLink(namespace, projectOf(base))} can undo this change, so change its Compose file too.`;
  return html`<${Panel} title=${`Edit ${kind} ${name}${namespace ? ` in ${namespace}` : ''}`} description=${description}>
      <textarea class="manifest tall" aria-label="YAML" value=${text} spellcheck=${false} autocapitalize="off" autocomplete="off"
        onInput=${(event) => setDraft({ base, unsaved, text: event.target.value })}></textarea>
      <div class="actions"><a class="button" href=${linkTo(base)}>Cancel</a><button type="button" disabled=${text === textOf(base)} onClick=${preview}>Preview changes</button>
        <button type="button" class="primary" disabled=${!change} onClick=${save}>Save</button></div>
      ${error && html`<pre class="error" role="alert">${error.message}</pre>`}<//>
    ${error?.current && html`<${Conflict} base=${base} current=${error.current} onReload=${reload} />`}
    ${change && html`<${Change} title=${`${kind} ${name}`} before=${base} ...${change} />`}
    ${unsaved && html`<${Panel} title="Your earlier changes" description="They were not saved. Make them again above if they still apply."><${TextDiff} texts=${unsaved} /><//>`}`;
}

// Reads the object only once, so that the draft survives a lost connection.
function Loader({ kind, namespace, name }) {
  const [found, setFound] = useState(null);
  useEffect(() => {
    request(objectPath({ kind, metadata: { namespace, name } })).catch(ifNotFound(null)).then((object) => setFound({ object }), (error) => setFound({ error }));
  }, []);
  if (!found) throw LOADING;
  if (found.error) unavailable(found.error.status === 403 ? 'Your role does not allow you to see this.' : `Unavailable: ${found.error.message}`);
  if (found.object?.immutable) return html`<${Empty}>${kind} ${name} is immutable. ${projectOf(found.object)
    ? html`Change the Compose file or its <code>.env</code>, and run <code>shoal up</code>.` : 'Create another one, and make the workload use it.'}<//>`;
  return found.object ? html`<${Editor} first=${found.object} />` : html`<${NotFound} subject=${`${kind} ${name}`} />`;
}

export function Edit({ kind, namespace, name }) {
  const [shown, show] = useState(kind !== 'Secret'); // Anyone can send a link, so it must not reveal a Secret.
  if (kind.includes('.') && !resourceOf(kind)) customResources();
  if (!resourceOf(kind) || !name) return html`<${NotFound} subject=${`${kind} ${name}`} />`;
  return shown ? html`<${Loader} kind=${kind} namespace=${namespace} name=${name} />` : html`<${Panel} title=${`Edit Secret ${name} in ${namespace}`}
    description="The editor shows the values of the Secret." actions=${html`<button type="button" onClick=${() => show(true)}>Show values</button>`} />`;
}
