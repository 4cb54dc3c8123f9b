// The images that pods use, those that belong to a namespace, and those that a node stores.
import { Age, Panel } from '../components.js';
import { html, unavailable } from '../known.js';
import { bytes, containerStatuses, podState } from '../model.js';
import { resourcePath } from '../resources.js';
import { can, canCall, scope, session } from '../session.js';
import { ImageName } from '../sources.js';
import { all, poll } from '../store.js';
import { List } from '../table.js';

const IMAGES_PATH = '/shoal/v1/images';
const POLL_MS = 10000;

const short = (digest) => html`<code title=${digest}>${digest.replace(/.*sha256:/, '').slice(0, 12)}</code>`;
const distinct = (items, valueOf) => [...new Set(items.map(valueOf).filter(Boolean))].sort();

// Returns one { image, uses } for each image name, where a use is { pod, digest }.
function imagesInUse() {
  const uses = new Map();
  for (const pod of all('pods').filter((candidate) => !podState(candidate).done))
    for (const { image, imageID } of containerStatuses(pod)) (uses.get(image) ?? uses.set(image, []).get(image)).push({ pod, digest: imageID });
  return [...uses.keys()].filter(Boolean).sort().map((image) => ({ image, uses: uses.get(image) }));
}

const InUse = () => html`<${List} title="Images in use" read=${imagesInUse} identify=${({ image }) => image} textOf=${({ image }) => image} empty="No pods are running."
  columns=${[['Image', 4, ({ image }) => html`<code>${image}</code>`], ['Digest', 1.8, ({ uses }) => distinct(uses, ({ digest }) => digest).map((digest) => html`<div>${short(digest)}</div>`)],
    scope.value === '' && ['Namespaces', 2, ({ uses }) => distinct(uses, ({ pod }) => pod.metadata.namespace).join(', ')],
    ['Nodes', 2, ({ uses }) => distinct(uses, ({ pod }) => pod.spec?.nodeName).join(', ')], ['>Containers', 1.2, ({ uses }) => uses.length]]} />`;

const names = ({ references }) => (references ? references.split(' ').map((name) => html`<${ImageName} key=${name} name=${name} />`) : html`<small>Unnamed</small>`);

const ImageList = ({ path, columns = [], ...list }) => html`<${List} ...${list} identify=${({ id }) => id} textOf=${({ references }) => references}
  read=${() => (poll(path, POLL_MS) ?? unavailable('This node cannot list these images.')).items} columns=${[['Names', 4, names], ['Digest', 1.8, ({ manifest }) => short(manifest)],
    ['>Size', 1.4, ({ sizeBytes }) => bytes(sizeBytes)], ...columns, ['>Age', 1, ({ loadedAt }) => html`<${Age} time=${loadedAt} />`]]} />`;

function OfNamespace() {
  if (scope.value === '') return html`<${Panel} title="Images of a namespace" description="Choose a namespace to see the images that were built or loaded in it." />`;
  return can('list', 'namespacedimages') && html`<${ImageList} title=${`Images of ${scope.value}`} path=${resourcePath('namespacedimages', scope.value)}
    description="These images were built or loaded in this namespace, and only its pods can use them." empty="No images." />`;
}

const OnNode = () => canCall('get', IMAGES_PATH) && html`<${ImageList} title=${`Images on ${session.value.node}`} path=${IMAGES_PATH} empty="This node stores no images."
  description="Each node stores the images that it needs, and shares them with the others." columns=${[['>Containers', 1.4, ({ containers }) => containers]]} />`;

export const Images = () => html`<${InUse} /><${OfNamespace} /><${OnNode} />`;
