// The list of nodes, with their state and free capacity.
import { link } from '../components.js';
import { html } from '../known.js';
import { GPU_MEMORY, byName, bytes, cores, deviceName, isDevice, nodeState, quantity } from '../model.js';
import { canCall } from '../session.js';
import { all } from '../store.js';
import { List, ageColumn } from '../table.js';
import { DISKS_PATH, diskOf, latestOf } from '../usage.js';
import { NodeStatus, allocatedOf } from './node.js';

const addressOf = ({ status }) => status?.addresses?.[0]?.address;
const share = (used, capacity, format) => html`${format(used)} <small>of ${format(capacity)}</small>`;
const usageCell = (resource, column, format) => (node) => share(latestOf(node)[column], quantity(node.status?.allocatable?.[resource]), format);

function diskCell(node) {
  const { used, capacity } = diskOf(node.metadata.name);
  return share(used, capacity, bytes);
}

const devicesCell = (node) => Object.entries(node.status?.allocatable ?? {}).filter(([resource]) => isDevice(resource) && resource !== GPU_MEMORY)
  .map(([resource, count]) => html`<div>${deviceName(resource)}: ${share(quantity(allocatedOf(node)[resource]), quantity(count), String)}</div>`);

export const Nodes = () => html`<${List} title="Nodes" read=${() => byName(all('nodes'))} empty="No nodes."
  description=${html`Open a node to drain or remove it. To add one, run <code>shoal node add USER@HOST</code>.`}
  textOf=${(node) => `${node.metadata.name} ${nodeState(node).state} ${addressOf(node)}`}
  columns=${[['Name', 1.8, link], ['Status', 1.5, (node) => html`<${NodeStatus} node=${node} />`], ['Address', 1.7, addressOf],
    ['Version', 2.4, ({ status }) => status?.nodeInfo?.kubeletVersion], ['Devices in use', 1.8, devicesCell], ['>Pods', 0.8, (node) => allocatedOf(node).pods],
    ['>CPU', 1.6, usageCell('cpu', 1, cores)], ['>Memory', 2.3, usageCell('memory', 2, bytes)], canCall('get', DISKS_PATH) && ['>Disk', 2.3, diskCell], ageColumn]} />`;
