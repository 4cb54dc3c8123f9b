// Moves the volumes of a node to other nodes, as `shoal node drain --move-volumes` does (src/cli/volumes/volume_move.c).
import { request } from '../api.js';
import { resourcePath } from '../resources.js';
import { DISKS_PATH } from '../usage.js';
import { evictAll, isUnmanaged, list, postForLines, usersOf, volumesPath, waitFor } from './steps.js';

const nodeOf = (claim) => claim.status?.shoal?.node;
export const claimsOn = async (node) => (await list('persistentvolumeclaims', '')).filter((claim) => nodeOf(claim) === node);

// Returns the PVC and those that pods mount together with it. Throws if they cannot move to the node.
async function groupOf(claim, node) {
  const claims = [claim];
  for (const member of claims) {
    const { obstacle, companions = {} } = await request(volumesPath('move', member, { node }));
    if (obstacle) throw new Error(obstacle);
    for (const name of Object.keys(companions).filter((other) => !claims.some(({ metadata }) => metadata.name === other)))
      claims.push(await request(resourcePath('persistentvolumeclaims', claim.metadata.namespace, name)));
  }
  return claims;
}

// Prefers a node that has a replica, and then the one with the most free space.
async function plan(claim) {
  const [nodes, { items: disks }] = await Promise.all([list('nodes'), request(DISKS_PATH)]);
  const hasReplica = ({ node }) => Number(claim.status.shoal.replication?.replicas.some((replica) => replica.node === node && replica.time) ?? false);
  const candidates = disks.filter(({ node }) => node !== nodeOf(claim) && nodes.some(({ metadata, spec }) => metadata.name === node && !spec?.unschedulable))
    .sort((a, b) => hasReplica(b) - hasReplica(a) || b.availableBytes - a.availableBytes);
  let obstacle;
  for (const { node } of candidates) {
    const claims = await groupOf(claim, node).catch(({ message }) => { obstacle ??= message; });
    if (claims) return { node, claims };
  }
  throw new Error(obstacle ?? 'all other nodes are down or cordoned');
}

// An early copy may be skipped, because it only shortens the downtime.
async function copy(action, claim, node) {
  const { error, skipped, node: finishedOn } = (await postForLines(volumesPath(action, claim, { node }))).at(-1) ?? {};
  if (!finishedOn && !(skipped && action === 'precopy')) throw new Error(error ?? skipped ?? `the connection to node ${node} was lost`);
}

async function move(report, first) {
  const { node, claims } = await plan(first);
  const unmanaged = (await usersOf(claims)).find(isUnmanaged);
  if (unmanaged) throw new Error(`pod ${unmanaged.metadata.name} uses it and has no controller. Delete the pod first.`);
  const post = (action, claim) => request(volumesPath(action, claim, { node }), { method: 'POST' });
  report(`Copying volume ${first.metadata.name} to ${node}`);
  for (const claim of claims) await copy('precopy', claim, node);
  try {
    for (const claim of claims) await post('move', claim);
    await evictAll(report, () => post('renew', first).then(() => usersOf(claims)));
    for (const claim of claims) // A node receives one volume at a time.
      await waitFor(report, () => copy('copy', claim, node).catch((error) => {
        if (error.status !== 429) throw error;
        return post('renew', claim).then(() => `node ${node} to receive volume ${claim.metadata.name}`);
      }));
  } catch (error) {
    await Promise.allSettled(claims.map((claim) => request(volumesPath('move', claim), { method: 'DELETE' }))); // The agents also cancel it by themselves.
    throw error;
  }
}

export async function moveVolumesOff(report, node) {
  for (const { metadata: { namespace, name } } of await claimsOn(node)) {
    const claim = await request(resourcePath('persistentvolumeclaims', namespace, name)); // It may have moved with another.
    if (nodeOf(claim) === node) await move(report, claim).catch(({ message }) => { throw new Error(`Cannot move volume ${name} in ${namespace}: ${message}`); });
  }
}
