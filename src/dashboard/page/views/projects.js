// Compose projects. A project is the objects of one namespace that have its label.
import { Images, Link, NotFound, Status, UserName, link, projectLink } from '../components.js';
import { authorOf, baseName, causeOf, commitOf, deployedAmong, hasSucceeded, resultOf, revisionOf, revisionsAmong, serviceName } from '../compose.js';
import { html, known, together } from '../known.js';
import { Pods, workloadToneNow } from '../lists.js';
import { Logs } from '../logs.js';
import { PROJECT_LABEL, byName, images, projectOf, workloadState } from '../model.js';
import { resourcePath } from '../resources.js';
import { can } from '../session.js';
import { all, poll, within } from '../store.js';
import { List, ageColumn, namespaceColumn } from '../table.js';
import { placement, readiness } from './overview.js';
import { addressesOf, servicesOf } from './services.js';
import { Claims } from './volumes.js';

const WORKLOADS = ['deployments', 'statefulsets', 'daemonsets', 'jobs', 'cronjobs'];
const REVISION_POLL_MS = 300000; // Its data is immutable.

// The Jobs of a scheduled service have the project's label too.
const isService = (workload) => projectOf(workload) && !workload.metadata.ownerReferences?.length;

// `project` is { namespace, name }.
const objectsOf = (project, ...resources) => byName(together(...resources.map((resource) => () => within(resource, project.namespace))).flat()
  .filter((object) => projectOf(object) === project.name));
const workloadsOf = (project) => objectsOf(project, ...WORKLOADS).filter(isService);
const revisionsOf = (project) => revisionsAmong(objectsOf(project, 'configmaps'));
const addresses = (project) => addressesOf(project.namespace, objectsOf(project, 'services'));

function projectStatus(project) {
  const workloads = workloadsOf(project);
  const tones = workloads.map(workloadToneNow);
  const healthy = workloads.filter((workload) => ['good', 'dim'].includes(workloadState(workload).tone));
  return html`<${Status} tone=${['bad', 'warn'].find((tone) => tones.includes(tone)) ?? 'good'}>${healthy.length}/${workloads.length} services ready<//>`;
}

function projects() {
  const members = together(...WORKLOADS.map((resource) => () => all(resource))).flat().filter(isService);
  return byName(new Map(members.map((object) => [`${object.metadata.namespace}/${projectOf(object)}`, { metadata: { namespace: object.metadata.namespace, name: projectOf(object) } }])).values());
}

export const Projects = () => html`<${List} title="Projects" description=${html`A project is what <code>shoal up</code> creates from a Compose file.`} read=${projects} empty="No projects."
  columns=${[['Name', 2.5, ({ metadata }) => projectLink(metadata.namespace, metadata.name)], namespaceColumn(), ['Status', 2.5, ({ metadata }) => projectStatus(metadata)],
    ['URLs', 4, ({ metadata }) => addresses(metadata)]]} />`;

// ---- services

// A watch omits the data of ConfigMaps, so the deployed revision is requested by itself.
function deployedRevision(project) {
  const listed = ['list', 'get'].every((verb) => can(verb, 'configmaps', project.namespace)) && deployedAmong(revisionsOf(project));
  return listed && poll(resourcePath('configmaps', project.namespace, listed.metadata.name), REVISION_POLL_MS);
}

const nameIn = (project) => (workload) => serviceName(workload, deployedRevision(project));
const linkAs = ({ kind, metadata: { namespace, name } }, text) => html`<${Link} kind=${kind} namespace=${namespace} name=${name}>${text}<//>`;

// The pods of a CronJob are described by its Job template.
const runnerOf = (workload) => workload.spec.jobTemplate ?? workload;
const serviceStatus = (workload) => (workload.kind !== 'CronJob' ? readiness(workload)
  : html`<${Status} tone="dim">${workload.spec.suspend ? 'stopped' : 'scheduled'}<//> <code>${workload.spec.schedule}</code>`);

function Services({ project }) {
  const nameOf = nameIn(project);
  return html`<${List} title="Services" read=${() => workloadsOf(project).sort((a, b) => nameOf(a).localeCompare(nameOf(b)))} textOf=${nameOf}
    columns=${[['Service', 2, (workload) => linkAs(workload, nameOf(workload))], ['Status', 2.6, serviceStatus],
      ['URLs', 3.6, (workload) => addressesOf(project.namespace, servicesOf(workload))], ['Nodes', 1.4, placement],
      ['Image', 3.4, (workload) => html`<${Images} names=${images(runnerOf(workload))} />`], ageColumn]} />`;
}

// Returns the name to put before a pod's log lines: that of its service, and the end of its own if the service has several pods.
function logName(project, pod, pods) {
  const appOf = ({ metadata }) => metadata.labels?.app;
  const workload = workloadsOf(project).find(({ metadata }) => metadata.name === appOf(pod));
  if (!workload) return pod.metadata.name;
  const isAlone = pods.filter((other) => appOf(other) === appOf(pod)).length === 1;
  return isAlone ? nameIn(project)(workload) : `${nameIn(project)(workload)}-${pod.metadata.name.split('-').at(-1)}`;
}

// ---- revisions

const RESULT_TONES = new Map([['complete', 'good'], ['failed', 'bad'], ['reverted', 'bad'], ['pending', 'warn']]);

function Revisions({ project }) {
  const command = `shoal rollback ${project.name} -n ${project.namespace}`;
  const rollback = (revision) => (revision === deployedAmong(revisionsOf(project)) ? html`<small>Current</small>`
    : hasSucceeded(revision) && html`<code>${command} --to-revision ${revisionOf(revision)}</code>`);
  return html`<${List} title="Revisions" empty="No revisions." read=${() => revisionsOf(project)}
    description=${html`To return to the last other revision that succeeded, run <code>${command}</code>. To roll back one service, open it.`}
    textOf=${(revision) => `${authorOf(revision)} ${commitOf(revision)} ${resultOf(revision)}`}
    columns=${[['Revision', 1, revisionOf], ['Result', 1.5, (revision) => html`<${Status} tone=${RESULT_TONES.get(resultOf(revision)) ?? 'dim'}>${resultOf(revision)}<//>`],
      ['Author', 2.6, (revision) => html`<${UserName} name=${authorOf(revision)} />`], ['Commit', 2, (revision) => commitOf(revision) && html`<code>${commitOf(revision)}</code>`], ['Cause', 2.2, causeOf],
      ['To roll back', 4, rollback], ageColumn]} />`;
}

export function Project(project) {
  const { namespace, name } = project;
  const subject = { labelSelector: `${PROJECT_LABEL}=${name}` };
  if (workloadsOf(project).length === 0) return html`<${NotFound} subject=${`Project ${name}`} />`;
  const configuration = () => objectsOf(project, ...['configmaps', 'secrets'].filter((resource) => can('list', resource, namespace))).filter((object) => !revisionOf(object));
  const pods = () => objectsOf(project, 'pods');
  return html`<header class="title"><div><h1>${name}</h1><small>Compose project in ${namespace}</small></div>${known(() => projectStatus(project))}</header>
    <${Services} project=${project} />
    <${Revisions} project=${project} />
    <${Logs} namespace=${namespace} subject=${subject} read=${pods} nameOf=${(pod, shown) => logName(project, pod, shown)} />
    <${Claims} read=${() => objectsOf(project, 'persistentvolumeclaims')} name=${(claim) => linkAs(claim, baseName(claim))} />
    <${Pods} read=${pods} />
    <${List} title="Configuration" read=${configuration} empty="No ConfigMaps or Secrets." columns=${[['Name', 6, link], ['Kind', 2, ({ kind }) => kind], ageColumn]} />`;
}
