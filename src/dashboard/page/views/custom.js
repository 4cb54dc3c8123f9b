// Custom resources. Everything that is specific to one comes from discovery and from its printer columns.
import { Age, Empty, Facts, Panel, Status } from '../components.js';
import { customResources, listableCustomResources } from '../discovery.js';
import { html, orElse, unavailable } from '../known.js';
import { byName } from '../model.js';
import { objectPath, route } from '../resources.js';
import { AS_TABLE, all, objectOfRow, poll } from '../store.js';
import { List, Table, ageColumn, nameColumn, namespaceColumn } from '../table.js';

const POLL_MS = 3000;

const Kinds = () => html`<${List} title="Custom resources" description="Operators add these kinds of objects. Only those that you may list are shown."
  read=${listableCustomResources} empty="No custom resources." identify=${({ name }) => name} textOf=${({ kind, name }) => `${kind} ${name}`} columns=${[
    ['Kind', 3, ({ kind, name }) => html`<a href=${route('custom', name)}>${kind}</a>`], ['API version', 4, ({ apiVersion }) => apiVersion],
    ['Scope', 1.5, ({ namespaced }) => (namespaced ? 'Namespace' : 'Cluster')]]} />`;

// Every list has a name and an age, so the definition's own columns for them are omitted.
const printerColumns = (object) => object?.columns.filter(({ name }) => !/^(name|age)$/i.test(name)) ?? [];
const cellOf = ({ cells }, { name }) => String(cells[name] ?? '');

// Like kubectl without `-o wide`, the list omits the columns that have a priority.
function Objects({ resource: { name, kind, apiVersion, namespaced } }) {
  const columns = printerColumns(orElse(() => all(name)[0])).filter(({ priority }) => !priority);
  return html`<${List} title=${kind} description=${apiVersion} read=${() => byName(all(name))} empty="No objects." actions=${html`<a href="#/custom">All kinds</a>`}
    textOf=${(object) => `${object.metadata.namespace}/${object.metadata.name} ${columns.map((column) => cellOf(object, column))}`}
    columns=${[nameColumn(), namespaced && namespaceColumn(), ...columns.map((column) => [column.name, 2, (object) => cellOf(object, column)]), ageColumn]} />`;
}

export function Custom({ name }) {
  if (!name) return html`<${Kinds} />`;
  const resource = customResources().find((candidate) => candidate.name === name);
  return resource ? html`<${Objects} resource=${resource} />` : html`<${Empty}>The resource ${name} was not found. <a href="#/custom">All kinds</a><//>`;
}

// Conditions are a convention, so a schema may give the field another meaning.
function Conditions({ object }) {
  const conditions = [object.status?.conditions].flat().filter((condition) => typeof condition?.type === 'string');
  const text = (field) => (condition) => String(condition[field] ?? '');
  return conditions.length > 0 && html`<${Panel} title="Conditions"><${Table} items=${conditions} identify=${({ type }) => type} columns=${[['Type', 2, text('type')],
    ['Status', 1, text('status')], ['Reason', 2, text('reason')], ['Message', 5, text('message')],
    ['>Age', 1, ({ lastTransitionTime }) => html`<${Age} time=${lastTransitionTime} />`]]} /><//>`;
}

function Columns({ object }) {
  const table = poll(`${objectPath(object)}?includeObject=None`, POLL_MS, { accept: AS_TABLE }) ?? unavailable('The object has been deleted.');
  const row = objectOfRow(table.rows[0], table.columnDefinitions);
  const { creationTimestamp, deletionTimestamp, finalizers = [] } = object.metadata;
  return html`<${Facts} facts=${[...printerColumns(row).map((column) => [column.name, cellOf(row, column)]), ['Age', html`<${Age} time=${creationTimestamp} />`],
    ['Deletion', deletionTimestamp && html`<${Status} tone="warn">Waiting for ${finalizers.join(', ')}<//>`]]} />`;
}

export const CustomSummary = ({ object }) => html`<${Panel} title="Summary"><${Columns} object=${object} /><//><${Conditions} object=${object} />`;
