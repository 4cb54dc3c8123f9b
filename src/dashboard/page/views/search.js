// Finds objects by name, among the kinds that have a page and that the user may list.
import { useEffect, useRef, useState } from 'preact/hooks';
import { Empty, Panel } from '../components.js';
import { html, known, together } from '../known.js';
import { byName } from '../model.js';
import { allows } from '../session.js';
import { allOf } from '../store.js';
import { Table, ageColumn, nameColumn, namespaceColumn } from '../table.js';

const SEARCHED = ['nodes', 'deployments', 'statefulsets', 'daemonsets', 'jobs', 'cronjobs', 'pipelines', 'pipelineruns', 'pods', 'services', 'ingresses',
  'persistentvolumeclaims', 'configmaps', 'secrets'];

function results(words) {
  const allowed = together(...SEARCHED.map((resource) => () => allows('list', resource)));
  const matches = ({ kind, metadata }) => words.every((word) => `${kind} ${metadata.name}`.toLowerCase().includes(word));
  const items = allOf(SEARCHED.filter((_, index) => allowed[index])).flatMap((objects) => byName(objects.filter(matches)));
  return items.length === 0 ? html`<${Empty}>Nothing matches.<//>`
    : html`<${Table} items=${items} columns=${[nameColumn(5), ['Kind', 2.5, ({ kind }) => kind], namespaceColumn(), ageColumn]} />`;
}

export function ObjectSearch() {
  const [query, setQuery] = useState('');
  const input = useRef(null);
  useEffect(() => input.current.focus(), []);
  const words = query.toLowerCase().split(' ').filter(Boolean);
  return html`<${Panel} title="Search" description="Find objects by a part of their name or kind."><input type="search" class="search" aria-label="Name or kind" ref=${input}
    value=${query} onInput=${(event) => setQuery(event.target.value)} />${words.length > 0 && known(() => results(words))}<//>`;
}
