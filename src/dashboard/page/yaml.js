// Objects as YAML, and the differences between their revisions.
import { CORE_SCHEMA, FAILSAFE_SCHEMA, NOT_RESOLVED, defineMappingTag, defineScalarTag, dump, loadAll, mapTag, mergeTag, nullCoreTag } from 'js-yaml';
import { useMemo, useState } from 'preact/hooks';
import { Age, Empty, Panel } from './components.js';
import { diff } from './diff.js';
import { html, known } from './known.js';
import { Table } from './table.js';

export const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

const without = (object, ...keys) => Object.fromEntries(Object.entries(object ?? {}).filter(([key]) => !keys.includes(key)));

// Omits the fields that only record how the object was written, and those of `metadata` that are listed.
export function tidy(object, ...metadataKeys) {
  const annotations = without(object.metadata.annotations, LAST_APPLIED);
  return { apiVersion: object.apiVersion, kind: object.kind,
    metadata: { ...without(object.metadata, 'managedFields', 'annotations', ...metadataKeys), ...(Object.keys(annotations).length ? { annotations } : {}) }, ...without(object, 'metadata') };
}
// Keeps only what a manifest would contain.
export const manifestOf = (object) => without(tidy(object, 'creationTimestamp', 'generation', 'resourceVersion', 'uid'), 'status');

// Keeps unquoted words such as 0400, yes and 2026-01-31 as they are written, because js-yaml and the API interpret them differently.
class Word extends String {}
const wordTag = defineScalarTag('!word', { implicit: true, identify: (value) => value instanceof Word, represent: String,
  resolve: (text) => (/^[-+.]*\w[-+.:\w]*$/.test(text) ? new Word(text) : NOT_RESOLVED) });
const keyOf = (key) => (key instanceof Word ? String(key) : key);
const wordMapTag = defineMappingTag(mapTag.tagName, { ...mapTag,
  addPair: (map, key, value) => mapTag.addPair(map, keyOf(key), value), has: (map, key) => mapTag.has(map, keyOf(key)) });
export const VERBATIM = { noRefs: true, schema: FAILSAFE_SCHEMA.withTags(mergeTag, nullCoreTag, wordTag, wordMapTag) };

// Returns undefined for a text without a document.
export function fromYaml(text, options) {
  const documents = loadAll(text, { schema: CORE_SCHEMA.withTags(mergeTag) });
  if (documents.length > 1) throw new Error('Expected one YAML document, but found several.');
  // Duplicate keys have been rejected above. With `json`, a Word can replace a key that `<<` has merged.
  return options && documents.length > 0 ? loadAll(text, { ...options, json: true })[0] : documents[0];
}

export const toYaml = (value) => (value ? dump(value, { lineWidth: -1, noRefs: true, seqNoIndent: true, skipInvalid: true }) : '');

export const Yaml = ({ value }) => html`<pre class="code" tabindex="0">${toYaml(value)}</pre>`;

const CLASSES = { '+': 'added', '-': 'removed', '…': 'message' };
export function TextDiff({ texts }) {
  const lines = useMemo(() => diff(...texts), texts);
  return texts[0] === texts[1] ? html`<${Empty}>No differences.<//>`
    : html`<pre class="code diff" tabindex="0">${lines.map(({ mark, text }) => html`<div class=${CLASSES[mark]}>${mark} ${text}</div>`)}</pre>`;
}
export const Diff = ({ before, after }) => html`<${TextDiff} texts=${[toYaml(before), toYaml(after)]} />`;

// Lists revisions and compares any two. `read` returns { id, name, time, value }, newest first.
export function Revisions({ title, description, read, columns }) {
  const [chosen, choose] = useState({});
  return html`<${Panel} title=${title} count=${() => read().length} description=${description}>${known(() => {
    const revisions = read();
    const pick = (side, fallback) => revisions.find(({ id }) => id === chosen[side]) ?? fallback;
    const sides = { From: pick('From', revisions[1]), To: pick('To', revisions[0]) };
    const radio = (side) => revisions.length > 1 && [side, 0.6, (revision) => html`<input type="radio" name=${`${title} ${side}`} aria-label=${`Compare ${side.toLowerCase()} ${revision.name}`}
      checked=${revision === sides[side]} onChange=${() => choose({ ...chosen, [side]: revision.id })} />`];
    return html`<${Table} items=${revisions} identify=${({ id }) => id} columns=${[['Revision', 1.6, ({ name }) => name], radio('From'), radio('To'),
      ['Age', 1, ({ time }) => html`<${Age} time=${time} />`], ...columns]} />
      ${revisions.length > 1 && html`<${Diff} before=${sides.From.value} after=${sides.To.value} />`}`;
  })}<//>`;
}
