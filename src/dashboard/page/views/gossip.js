// Cluster membership, as seen by one node.
import { Status, nodeLink } from '../components.js';
import { html } from '../known.js';
import { duration } from '../model.js';
import { session } from '../session.js';
import { poll } from '../store.js';
import { List } from '../table.js';

export const GOSSIP_PATH = '/shoal/v1/gossip';
const POLL_MS = 500;
const TONES = { alive: 'good', suspect: 'warn', left: 'dim' };
const RANK = { suspect: 0, dead: 1, alive: 2, left: 3 };

const members = () => [...poll(GOSSIP_PATH, POLL_MS).members].sort((a, b) => (RANK[a.state] ?? 0) - (RANK[b.state] ?? 0) || (a.name < b.name ? -1 : 1));
const nameOf = (id) => members().find((member) => member.id === id)?.name ?? id;

export const Gossip = () => html`<${List} title=${`Nodes as seen by ${session.value.node}`} read=${members} identify=${({ id }) => id} textOf=${({ name }) => name}
  description="Nodes probe each other continuously. A node that does not respond becomes suspect. Unless it refutes the suspicion within seconds, it is declared dead and its pods are rescheduled."
  columns=${[['Node', 2, ({ name, self }) => html`${nodeLink(name)}${self && ' (this node)'}`], ['State', 1.5, ({ state }) => html`<${Status} tone=${TONES[state] ?? 'bad'}>${state}<//>`],
    ['Suspected by', 3, ({ accusers }) => accusers.map(nameOf).join(', ')], ['>Duration', 1, ({ inStateForMs }) => duration(inStateForMs)],
    ['>Round trip', 1.2, ({ self, rttUs }) => !self && rttUs > 0 && `${(rttUs / 1000).toFixed(1)} ms`],
    ['>Last contact', 1.3, ({ self, lastHeardMsAgo }) => !self && lastHeardMsAgo >= 0 && duration(lastHeardMsAgo)], ['>Address', 2, ({ address }) => address]]} />`;
