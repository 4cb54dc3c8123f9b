// Replaces the data of a PVC, as `shoal volume restore --replace` and `shoal volume failover` do.
import { ask, create } from '../actions.js';
import { ifNotFound, request, sleep } from '../api.js';
import { counted, duration } from '../model.js';
import { objectPath } from '../resources.js';
import { DISKS_PATH } from '../usage.js';
import { POLL_MS, list, postForLines, usersOf, volumesPath, waitFor } from './steps.js';

export const BACKUPS_PATH = '/shoal/v1/backups';
const RESTORE_OF = 'shoal.dev/restore-of'; // The label of a temporary PVC, with the UID of the PVC that is restored.
const GOSSIP_TIMEOUT_MS = 10000;
const SILENCE_TIMEOUT_MS = 10000;
const COPY_TIMEOUT_MS = 6 * 3600000; // The pods keep running while a snapshot is copied, however large it is.

const claimKey = ({ metadata: { namespace, name } }) => `persistentvolumeclaims/${namespace}/${name}`;

// Runs an operation on the backup storage, and returns its output.
async function operate(name, query, body) {
  const lines = await postForLines(`${BACKUPS_PATH}/operations/${name}?${new URLSearchParams(query)}`, body);
  const { done, error = "the agent's response is incomplete" } = lines.pop() ?? {};
  if (!done) throw new Error(error);
  return lines;
}

export const listBackups = (claim) => operate('list', {}, { claim: claimKey(claim) });

const adopt = (claim, query) => request(volumesPath('adopt', claim, { ...query, discard: true }), { method: 'POST' });

// Creates the PVC that receives the data.
const createTemporary = ({ metadata: { namespace, name, uid }, spec: { accessModes, resources } }, annotations, dataSource) => create('persistentvolumeclaims', namespace, {
  metadata: { generateName: `${name.slice(0, 40)}-restore-`, labels: { [RESTORE_OF]: uid }, annotations: { 'shoal.dev/backup': 'false', ...annotations } },
  spec: { storageClassName: 'discard.shoal.dev', accessModes, resources, dataSource } });

const deleteClaim = ({ metadata }) => request(objectPath({ kind: 'PersistentVolumeClaim', metadata }), { method: 'DELETE' }).catch(ifNotFound());

async function download(report, claim, temporary, backup) {
  const { node } = claim.status.shoal;
  let volume;
  report(`Downloading the backup to ${node}`);
  await waitFor(report, async () => {
    [{ volume }] = await operate('volume', { node }, { claim: claimKey(temporary), source: claimKey(claim), cluster: backup.cluster, snapshot: backup.id }).catch(ifNotFound([{}]));
    return !volume && `node ${node} to learn of ${temporary.metadata.name}`;
  }, GOSSIP_TIMEOUT_MS);
  await adopt(temporary, { node, volume });
}

async function checkCopy({ metadata: { namespace, name, uid } }) {
  const events = await list('events', namespace, { fieldSelector: `involvedObject.name=${name},reason=ProvisioningFailed` });
  const failure = events.find(({ involvedObject }) => involvedObject.uid === uid);
  if (failure) throw new Error(failure.message);
}

// Returns the node and the name of the temporary PVC's volume, once it has the data and would go to the trash with its PVC.
async function awaitData(report, temporary) {
  let found;
  await waitFor(report, async () => {
    const { spec, status } = await request(objectPath(temporary));
    if (status?.phase !== 'Bound') return checkCopy(temporary).then(() => `the data to be copied to ${temporary.metadata.name}`);
    found = { node: status.shoal?.node, volume: spec.volumeName };
    const volume = (await request(DISKS_PATH)).items.find(({ node }) => node === found.node)?.volumes.find(({ name }) => name === found.volume);
    return !(volume?.state === 'Bound' && volume.reclaimPolicy === 'Delete') && `node ${found.node}`;
  }, COPY_TIMEOUT_MS);
  return found;
}

const keepsRunning = (pod) => !pod.metadata.deletionTimestamp && pod.spec.restartPolicy === 'Always';
const isReady = (pod) => pod.status.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');
// A Pod without a controller keeps its UID when it starts again.
const runOf = (pod) => JSON.stringify([pod.metadata.uid, pod.status.containerStatuses?.[0]?.state?.running]);

const awaitRestart = (report, claim, before) => waitFor(report, async () => {
  const restarted = (await usersOf([claim])).filter((pod) => keepsRunning(pod) && isReady(pod) && !before.map(runOf).includes(runOf(pod)));
  return restarted.length < before.length && `${counted(before.length - restarted.length, 'pod')} to become ready with the restored data`;
});

// Waits until the replicas have the data of `epoch`. Until then, a failover would undo the restore.
const awaitReplicas = (report, claim, epoch) => waitFor(report, async () => {
  const { replication } = (await request(objectPath({ kind: 'PersistentVolumeClaim', metadata: claim.metadata }))).status.shoal;
  const lacking = replication?.replicas.filter(({ surplus, instantMs, replaced }) => !surplus && (!instantMs || replaced)) ?? [];
  const refreshing = lacking.find(({ nodeIsUp }) => nodeIsUp);
  if (replication?.epoch < epoch) return 'the replicas';
  if (refreshing) return `the replica on ${refreshing.node} to get the restored data${refreshing.error ? ` (${refreshing.error})` : ''}`;
  if (lacking.length > 0) throw new Error(`The data was restored, but not to the replica on ${lacking[0].node}, which is down. Until it is refreshed, it is not promoted automatically.`);
});

// A temporary PVC gets the data while the pods run. The node then stops them and exchanges the data of the two PVCs.
// `source` is { time, snapshot } with the ID of a scheduled snapshot, or { time, backup } with an item of `listBackups`.
export async function restore(report, claim, { time, snapshot, backup }) {
  const { namespace, name, uid } = claim.metadata;
  ask([], `Replace the data of ${name} with that of ${new Date(time).toLocaleString()}? Its pods are restarted, and its current data goes to the trash.`);
  await Promise.all((await list('persistentvolumeclaims', namespace, { labelSelector: `${RESTORE_OF}=${uid}` })).map(deleteClaim)); // Those of interrupted restores.
  const temporary = await (backup ? createTemporary(claim, { 'shoal.dev/adopting': 'true' })
    : createTemporary(claim, { 'shoal.dev/restore-snapshot': snapshot }, { kind: 'PersistentVolumeClaim', name }));
  let pods, epoch, outcome = 'The data is unchanged';
  try {
    if (backup) await download(report, claim, temporary, backup);
    const data = await awaitData(report, temporary);
    pods = (await usersOf([claim])).filter(keepsRunning);
    report('Stopping the pods and replacing the data');
    outcome = 'The volume may have either the old or the new data, so restore it again';
    ({ epoch } = await adopt(claim, { ...data, replace: true, exchange: true }));
  } catch ({ message }) {
    await deleteClaim(temporary).catch(() => {}); // The next restore deletes it otherwise.
    throw new Error(`${outcome}: ${message}`);
  }
  await deleteClaim(temporary);
  await awaitRestart(report, claim, pods);
  await awaitReplicas(report, claim, epoch);
}

// A node that can send but not receive is declared dead, although its pods keep writing. Its packets show that it is not off.
// A node that has just lost power has recent packets too, so this waits as long as `shoal node remove` does.
async function requireSilence(report, node) {
  for (const until = Date.now() + SILENCE_TIMEOUT_MS; ; await sleep(POLL_MS)) {
    const { heardBy, notChecked } = await request(`/shoal/v1/heard?${new URLSearchParams({ node })}`);
    if (heardBy.length === 0 && notChecked.length === 0) return;
    report(`Checking that ${node} is off`);
    if (Date.now() < until) continue;
    if (heardBy.length > 0) throw new Error(`Node ${node} is not off, because ${heardBy[0]} still receives packets from it. Nothing was changed. Power it off, and try again.`);
    return ask([`it is unknown whether ${notChecked.join(', ')} still receives packets from ${node}`], 'Fail over anyway?');
  }
}

export async function failOver(report, claim) {
  const plan = await request(volumesPath('failover', claim));
  const unfenced = [...new Set(plan.claims.filter(({ fenced }) => !fenced).map(({ from }) => from))];
  const nodeIsOff = unfenced.length > 0;
  ask([...plan.claims.map(({ name, instantMs, replaced }) => `the writes to ${name} of the last ${duration(plan.nowMs - instantMs)} may be lost${replaced ? ', and a restore or adoption in that time is undone' : ''}`),
    plan.newer && `${plan.newer} has a newer replica, which will be overwritten`,
    plan.unfit && `the pod cannot run on ${plan.nodeName}: ${plan.unfit}`,
    nodeIsOff && 'a node that is only unreachable keeps writing, so that data would have two writers'].filter(Boolean),
  // As in `shoal node remove`, only the answer to this question states that the nodes are off.
  nodeIsOff ? `The volume fails over to ${plan.nodeName}. ${unfenced.length > 1 ? 'Are' : 'Is'} ${unfenced.join(', ')} powered off?` : `Fail over to the replica on ${plan.nodeName}?`);
  for (const node of unfenced) await requireSilence(report, node);
  await waitFor(report, async () => {
    const { done, waitsFor } = await request(volumesPath('failover', claim, { nodeIsOff }), { method: 'POST', body: plan });
    return !done && `the failover: ${waitsFor}`;
  });
}
