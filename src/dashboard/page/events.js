// What happened lately, in the whole cluster.
import { useState } from 'preact/hooks';
import { Panel, Search, html } from './components.js';
import { all } from './store.js';
import { EventTable } from './table.js';

export function Events() {
  const [wanted, setWanted] = useState('');
  const events = all('events').filter((event) =>
    `${event.reason} ${event.involvedObject?.kind}/${event.involvedObject?.name} ${event.message}`.toLowerCase().includes(wanted.toLowerCase()));
  return html`<${Panel} title="Events" count=${events.length} tools=${html`<${Search} label="Find an event" value=${wanted} onText=${setWanted} />`}>
    <${EventTable} events=${events} /><//>`;
}
