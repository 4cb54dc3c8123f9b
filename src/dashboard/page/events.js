// Recent events of the whole cluster.
import { useState } from 'preact/hooks';
import { Panel, Search, html } from './components.js';
import { all } from './store.js';
import { EventTable } from './table.js';

export function Events() {
  const [query, setQuery] = useState('');
  const events = all('events').filter((event) =>
    `${event.reason} ${event.involvedObject?.kind}/${event.involvedObject?.name} ${event.message}`.toLowerCase().includes(query.toLowerCase()));
  return html`<${Panel} title="Events" count=${events.length} actions=${html`<${Search} label="Filter events" value=${query} onChange=${setQuery} />`}>
    <${EventTable} events=${events} /><//>`;
}
