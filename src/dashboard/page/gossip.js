// Cluster membership, as seen by one node.
import { useEffect, useState } from 'preact/hooks';
import { Empty, Panel, Status, html } from './components.js';
import { duration } from './model.js';
import { getJson } from './store.js';
import { Table } from './table.js';

const POLL_MS = 500;
const tones = { alive: 'good', suspect: 'warn', left: 'dim' };
const RANK = { suspect: 0, dead: 1, alive: 2, left: 3 };

function useGossipStatus() {
  const [view, setView] = useState(null);
  useEffect(() => {
    const read = () => getJson('/shoal/v1/gossip').then(setView, ({ message }) => setView({ message }));
    const timer = setInterval(read, POLL_MS);
    read();
    return () => clearInterval(timer);
  }, []);
  return view;
}

export function Gossip() {
  const view = useGossipStatus();
  if (!view) return html`<${Empty}>Loading…<//>`;
  if (!view.members) return html`<${Empty}>${view.message}<//>`;
  const names = new Map(view.members.map(({ id, name }) => [id, name]));
  const members = view.members.sort((a, b) => (RANK[a.state] ?? 0) - (RANK[b.state] ?? 0) || (a.name < b.name ? -1 : 1));
  const row = (member) => ({ key: member.id, cells: [html`<a href=${`#/node/${member.name}`}>${member.name}</a>${member.self ? ' (this node)' : ''}`,
    html`<${Status} tone=${tones[member.state] ?? 'bad'}>${member.state}<//>`, member.accusers.map((id) => names.get(id) ?? id).join(', '),
    duration(member.inStateForMs), member.self ? '' : `${(member.rttUs / 1000).toFixed(1)} ms`, member.self ? '' : duration(member.lastHeardMsAgo), member.address] });
  return html`<${Panel} title=${`Nodes as seen by ${view.node}`} count=${members.length}
      description="Nodes probe each other continuously. A node that does not respond becomes suspect. Unless it refutes the suspicion within seconds, it is declared dead and its pods are rescheduled.">
    <${Table} columns=${[['Node', 2], ['State', 1.5], ['Suspected by', 3], ['>Duration'], ['>Round trip', 1.2], ['>Last contact', 1.3], ['>Address', 2]]} items=${members} row=${row} /><//>`;
}
