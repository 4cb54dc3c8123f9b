// PersistentVolumeClaims with their replicas and snapshots, the disks of the nodes, and off-site backups.
import { useState } from 'preact/hooks';
import { Action, perform } from '../actions.js';
import { request } from '../api.js';
import { Age, Bar, Empty, Facts, Link, NotFound, Panel, Status, Title, commas, link, nodeLink } from '../components.js';
import { html, known, orElse, unavailable } from '../known.js';
import { RelatedEvents } from '../lists.js';
import { byName, bytes, claimNames, duration, nodeState, podState, quantity } from '../model.js';
import { BACKUPS_PATH, failOver, listBackups, restore } from '../procedures/volumes.js';
import { can, canCall, scope } from '../session.js';
import { all, around, find, poll } from '../store.js';
import { List, Table, namespaceColumn } from '../table.js';
import { DISKS_PATH, diskOf, disks } from '../usage.js';
import { Files } from './runs.js';

export const MOVE_PATH = `${DISKS_PATH}/move`;
const POLL_MS = 10000;
const ago = (time) => time && html`<${Age} time=${time} suffix=" ago" />`;

// ---- claims

// A removed node is not listed.
const isStranded = ({ status }) => Boolean(status?.shoal?.node) && can('list', 'nodes') &&
  orElse(() => !all('nodes').some((node) => node.metadata.name === status.shoal.node && !['dead', 'left'].includes(nodeState(node).state)), false);

function phase(claim) {
  const [tone, text] = claim.metadata.deletionTimestamp ? ['warn', 'Terminating'] : isStranded(claim) ? ['bad', 'Node is down']
    : [claim.status?.phase === 'Bound' ? 'good' : 'warn', claim.status?.phase];
  return html`<${Status} tone=${tone}>${text}<//>`;
}
const size = ({ spec }) => bytes(quantity(spec.resources?.requests?.storage));
const measured = ({ bytes: count, incomplete }) => `${incomplete ? '≥ ' : ''}${bytes(count)}`;

const used = ({ spec, status }) => status?.phase === 'Bound' && measured(
  disks().find(({ node }) => node === status.shoal?.node)?.volumes.find(({ name }) => name === spec.volumeName) ?? unavailable('No node has measured this volume.'));

const users = ({ metadata }) => commas(around('pods', metadata.namespace).filter((pod) => pod.metadata.namespace === metadata.namespace && !podState(pod).done &&
  claimNames(pod.spec).includes(metadata.name)).map(link));

function replicas({ status }) {
  const replication = status?.shoal?.replication;
  return replication && html`${replication.replicas.map(({ node, nodeIsUp, error, time }) => html`<div><${Status} tone=${error || !nodeIsUp ? 'bad' : time ? 'good' : 'warn'}>${node}<//>
    ${' '}<small>${error ?? ago(time) ?? 'copying'}</small></div>`)}${replication.problem && html`<div class="warn">${replication.problem}</div>`}`;
}

export const Claims = ({ read, name = link }) => html`<${List} title="Volumes" description="Each PersistentVolumeClaim has a volume on one node, and may have replicas on others."
  read=${() => byName(read())} empty="No PersistentVolumeClaims." columns=${[['Name', 2, name], namespaceColumn(), ['Status', 1.4, phase],
    ['Node', 1, ({ status }) => nodeLink(status?.shoal?.node)], ['Used by', 2.4, users], ['Replicas', 2, replicas],
    ['>Backup', 1.3, ({ status }) => ago(status?.shoal?.lastBackupTime)], canCall('get', DISKS_PATH) && ['>Used', 1.2, used], ['>Size', 1.1, size]]} />`;

const restoreColumn = (claim, sourceOf) => canCall('post', `${DISKS_PATH}/adopt`) && !isStranded(claim) && ['>', 1, (item) =>
  html`<${Action} danger allowed title=${`Restore ${claim.metadata.name}`} run=${(report) => restore(report, claim, sourceOf(item))}>Restore<//>`];

function Snapshots({ claim }) {
  const { namespace, name } = claim.metadata;
  const read = () => (poll(`${DISKS_PATH}/snapshots?${new URLSearchParams({ namespace, name })}`, POLL_MS) ?? unavailable("The volume's node is not responding.")).items;
  return html`<${List} title="Snapshots" read=${() => [...read()].reverse()} identify=${({ id }) => id} textOf=${({ id }) => String(id)} empty="No retained snapshots."
    columns=${[['Snapshot', 3, ({ id }) => html`<code>${id}</code>`], ['>Size', 1, ({ sizeBytes }) => bytes(sizeBytes)], ['>Added', 1, ({ addedBytes }) => bytes(addedBytes)],
      ['>Age', 1, ({ timeMs }) => html`<${Age} time=${new Date(timeMs).toISOString()} />`], restoreColumn(claim, ({ id, timeMs }) => ({ snapshot: id, time: timeMs }))]} />`;
}

// Listing reads the backup storage, which can be slow and cost money, so it is done only on request.
function VolumeBackups({ claim }) {
  const [backups, setBackups] = useState(null);
  const load = () => perform('List the backups', async () => setBackups((await listBackups(claim)).sort((a, b) => (a.time < b.time ? 1 : -1))));
  const actions = html`<button type="button" onClick=${load}>List backups</button>`;
  if (!backups) return html`<${Panel} title="Off-site backups" actions=${actions} />`;
  return html`<${List} title="Off-site backups" actions=${actions} read=${() => backups} identify=${({ id }) => id} textOf=${({ id }) => id} empty="No backups."
    columns=${[['Backup', 1.5, ({ id }) => html`<code>${id.slice(0, 8)}</code>`], ['Cluster', 1.5, ({ cluster }) => html`<code>${cluster}</code>`], ['>Size', 1, ({ sizeBytes }) => bytes(sizeBytes)],
      ['>Age', 1, ({ time }) => html`<${Age} time=${time} />`], restoreColumn(claim, (backup) => ({ backup, time: backup.time }))]} />`;
}

export function Volume({ namespace, name }) {
  const claim = find('persistentvolumeclaims', namespace, name);
  if (!claim) return html`<${NotFound} subject=${`PersistentVolumeClaim ${name}`} />`;
  const { node, replication, lastBackupTime } = claim.status?.shoal ?? {};
  return html`<${Title} object=${claim} actions=${html`<${Action} danger title=${`Fail over ${name}`} run=${(report) => failOver(report, claim)}
      allowed=${isStranded(claim) && replication?.replicas.length > 0 && canCall('post', `${DISKS_PATH}/failover`)}>Fail over<//>`}>${phase(claim)}<//>
    <${Panel} title="Volume"><${Facts} facts=${[['Node', nodeLink(node)], ['Size', size(claim)], ['Used', node && canCall('get', DISKS_PATH) && known(() => used(claim))],
      ['Storage class', claim.spec.storageClassName], ['Used by', known(() => (users(claim).length ? users(claim) : 'No pod'))], ['Replicas', replicas(claim)],
      ['Replication', replication && `Every ${duration(replication.intervalMs)}, with ${replication.failover} failover`], ['Last backup', ago(lastBackupTime)]]} /><//>
    ${!isStranded(claim) && html`<${Files} claim=${claim} />`}
    ${node && html`<${Snapshots} claim=${claim} />`}
    ${node && canCall('post', `${BACKUPS_PATH}/operations/list`) && orElse(() => poll(BACKUPS_PATH, POLL_MS)) && html`<${VolumeBackups} claim=${claim} />`}
    <${RelatedEvents} object=${claim} />`;
}

// ---- disks

const sumOf = (volumes) => measured({ bytes: volumes.reduce((sum, volume) => sum + volume.bytes, 0), incomplete: volumes.some(({ incomplete }) => incomplete) });
const UNBOUND = ['Orphaned', 'Released', 'Recovering'];

const Disks = () => html`<${List} title="Disks" description="The file system of each node's data directory. Usage also counts images, logs and replicas. Nodes that do not respond are not listed."
  read=${() => [...disks()].sort((a, b) => (a.node < b.node ? -1 : 1))} identify=${({ node }) => node} textOf=${({ node }) => node} columns=${[['Node', 1.5, ({ node }) => nodeLink(node)],
    ['Usage', 4, ({ node }) => html`<${Bar} exhaustible format=${bytes} read=${() => diskOf(node)} />`], ['>Volumes', 1.5, ({ volumes }) => sumOf(volumes)],
    ['>Without a PVC', 1.8, ({ volumes }) => sumOf(volumes.filter(({ state }) => UNBOUND.includes(state)))], ['>Trash', 1.2, ({ discarded }) => sumOf(discarded)]]} />`;

// ---- off-site backups

// `claim` is the key of a PVC, or '' for the cluster's objects.
function backupSubject({ claim }) {
  const [, namespace, name] = claim.split('/');
  return claim ? html`<${Link} kind="PersistentVolumeClaim" namespace=${namespace} name=${name} /> <small>${namespace}</small>` : 'Objects and images';
}

function backupStatus({ error, damage, warning, pending, lastBackupTime }) {
  const [tone, text] = error || damage ? ['bad', 'Failed'] : pending.run || !lastBackupTime ? ['warn', 'Pending'] : [warning ? 'warn' : 'good', 'Backed up'];
  return html`<${Status} tone=${tone}>${text}<//> <span class="message">${error || damage || warning}</span>`;
}

function BackupStatus() {
  const backups = poll(BACKUPS_PATH, POLL_MS);
  if (!backups) return html`<${Empty}>Off-site backups are not configured. See <code>shoal backup --help</code>.<//>`;
  return html`<header class="summary"><${Facts} facts=${[['Storage', html`<code>${backups.url}</code>`], ['Schedule', backups.schedule && html`<code>${backups.schedule}</code>`]]} />
      <${Action} allowed=${canCall('post', `${BACKUPS_PATH}/run`)} title="Request a backup" run=${() => request(`${BACKUPS_PATH}/run`, { method: 'POST' })}>Back up now<//></header>
    <${Table} items=${backups.items.filter(({ claim }) => !claim || !scope.value || claim.split('/')[1] === scope.value)} identify=${({ claim }) => claim}
      columns=${[['Contents', 3, backupSubject], ['Node', 1, ({ node }) => nodeLink(node)], ['Status', 4, backupStatus],
        ['>Last backup', 1.4, ({ lastBackupTime }) => ago(lastBackupTime)], ['>Last verified', 1.4, ({ lastVerifiedTime }) => ago(lastVerifiedTime)]]} />`;
}

export const Volumes = () => html`<${Claims} read=${() => all('persistentvolumeclaims')} />${canCall('get', BACKUPS_PATH) && html`<${Panel} title="Off-site backups"><${BackupStatus} /><//>`}
  ${canCall('get', DISKS_PATH) && html`<${Disks} />`}`;
