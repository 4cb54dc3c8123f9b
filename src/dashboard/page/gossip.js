// Who of the machines doubts whom, as one of them sees it.
import { useEffect, useState } from 'preact/hooks';
import { duration } from './model.js';
import { Empty, Mark, Panel, html } from './components.js';
import { getJson } from './store.js';
import { Table } from './table.js';

const READ_MS = 500;
const tones = { alive: 'good', suspect: 'warn', left: 'dim' };
const RANK = { suspect: 0, dead: 1, alive: 2, left: 3 };

function useView() {
  const [view, setView] = useState(null);
  useEffect(() => {
    const read = () => getJson('/shoal/v1/gossip').then(setView, ({ message }) => setView({ message }));
    const timer = setInterval(read, READ_MS);
    read();
    return () => clearInterval(timer);
  }, []);
  return view;
}

export function Gossip() {
  const view = useView();
  if (!view) return html`<${Empty}>Asking the agent…<//>`;
  if (!view.members) return html`<${Empty}>${view.message}<//>`;
  const names = new Map(view.members.map(({ id, name }) => [id, name]));
  const members = view.members.sort((a, b) => (RANK[a.state] ?? 0) - (RANK[b.state] ?? 0) || (a.name < b.name ? -1 : 1));
  const row = (member) => ({ key: member.id, cells: [html`<a href=${`#/machine/${member.name}`}>${member.name}</a>${member.self ? ' (this one)' : ''}`,
    html`<${Mark} tone=${tones[member.state] ?? 'bad'}>${member.state}<//>`, member.accusers.map((id) => names.get(id) ?? id).join(', '),
    duration(member.inStateForMs), member.self ? '' : `${(member.rttUs / 1000).toFixed(1)} ms`, member.self ? '' : duration(member.lastHeardMsAgo), member.address] });
  return html`<${Panel} title=${`Machines, as ${view.node} sees them`} count=${members.length}
      about="Machines ask each other all the time whether they are well. One that does not answer is doubted; if it does not object within seconds, it counts as dead, and others take over its work.">
    <${Table} columns=${[['Machine', 2], ['State', 1.5], ['Doubted by', 3], ['>For'], ['>Round trip', 1.2], ['>Last heard', 1.3], ['>Address', 2]]} items=${members} row=${row} /><//>`;
}
