// Drains and removes nodes, as `shoal node drain` and `shoal node remove` do.
import { ask, patch } from '../actions.js';
import { request, warningsOf } from '../api.js';
import { claimNames } from '../model.js';
import { objectPath } from '../resources.js';
import { claimsOn, moveVolumesOff } from './move.js';
import { evictAll, isFinished, isUnmanaged, list, waitFor } from './steps.js';

const CORDON = { spec: { unschedulable: true } };

const podsOn = async (node) => (await list('pods', '', { fieldSelector: `spec.nodeName=${node}` })).filter((pod) => !isFinished(pod));
const isEvictable = (pod) => !pod.metadata.ownerReferences?.some(({ kind }) => kind === 'DaemonSet');

// The agents refresh a replica once the volume's last pod has stopped (docs/adr/0144). Returns what that waits for, if it can happen.
async function pendingReplica(node) {
  const [pods, claims] = await Promise.all([podsOn(node), claimsOn(node).catch((error) => { if (error.status === 403) return []; throw error; })]);
  const pending = claims.find(({ metadata: { namespace, name }, status: { shoal: { replication } } }) => replication?.wanted > 0 &&
    !(replication.problem && replication.replicas.length === 0) && !replication.replicas.some(({ nodeIsUp, complete }) => nodeIsUp && complete) &&
    !pods.some((pod) => pod.metadata.namespace === namespace && claimNames(pod.spec).includes(name)));
  return pending && `a complete replica of volume ${pending.metadata.name}`;
}

export async function drain(report, node, movesVolumes) {
  const { name } = node.metadata;
  const evictable = async () => (await podsOn(name)).filter(isEvictable);
  const stranded = warningsOf(await patch(node, CORDON, undefined, '&dryRun=All')).filter(({ code }) => code && !(movesVolumes && code === 'StrandedByVolume'));
  const unmanaged = (await evictable()).filter(isUnmanaged).map(({ metadata }) => `pod ${metadata.name} in ${metadata.namespace} has no controller, and will not be recreated`);
  ask([...stranded.map(({ text }) => text), ...unmanaged], movesVolumes ? `Move the volumes of ${name} to other nodes, and drain it?` : `Drain ${name}? Its pods are stopped.`);
  await patch(node, CORDON);
  if (movesVolumes) await moveVolumesOff(report, name);
  await evictAll(report, evictable);
  await waitFor(report, () => pendingReplica(name));
}

// A reinstalled node has had several identities with one name, so this sends the ID of the one that is shown.
export async function remove(node) {
  const path = objectPath({ ...node, metadata: { name: node.metadata.uid } });
  const { details } = await request(`${path}?dryRun=All&keepVolumes=true`, { method: 'DELETE' });
  const stranded = (details.causes ?? []).map(({ message }) => message);
  ask(stranded, `Remove ${node.metadata.name} from the cluster?`);
  await request(`${path}?keepVolumes=${stranded.length > 0}`, { method: 'DELETE' });
}
