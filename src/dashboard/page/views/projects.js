// Compose projects. A project is the objects of one namespace that have its label.
import { NotFound, Panel, Status, link, projectLink } from '../components.js';
import { html, known, orElse, together } from '../known.js';
import { Pods, workloadToneNow } from '../lists.js';
import { Logs } from '../logs.js';
import { PROJECT_LABEL, byName, projectOf, workloadState } from '../model.js';
import { can } from '../session.js';
import { all, within } from '../store.js';
import { List, ageColumn, namespaceColumn } from '../table.js';
import { workloadColumns } from './overview.js';
import { addressesOf } from './services.js';
import { Claims } from './volumes.js';

const WORKLOADS = ['deployments', 'statefulsets', 'daemonsets', 'jobs'];

// `project` is { namespace, name }.
const objectsOf = (project, ...resources) => byName(together(...resources.map((resource) => () => within(resource, project.namespace))).flat()
  .filter((object) => projectOf(object) === project.name));
const workloadsOf = (project) => objectsOf(project, ...WORKLOADS);
const addresses = (project) => addressesOf(project.namespace, objectsOf(project, 'services'));

function projectStatus(project) {
  const workloads = workloadsOf(project);
  const tones = workloads.map(workloadToneNow);
  const healthy = workloads.filter((workload) => ['good', 'dim'].includes(workloadState(workload).tone));
  return html`<${Status} tone=${['bad', 'warn'].find((tone) => tones.includes(tone)) ?? 'good'}>${healthy.length}/${workloads.length} services ready<//>`;
}

function projects() {
  const members = together(...WORKLOADS.map((resource) => () => all(resource))).flat().filter(projectOf);
  return byName(new Map(members.map((object) => [`${object.metadata.namespace}/${projectOf(object)}`, { metadata: { namespace: object.metadata.namespace, name: projectOf(object) } }])).values());
}

export const Projects = () => html`<${List} title="Projects" description=${html`A project is what <code>shoal up</code> creates from a Compose file.`} read=${projects} empty="No projects."
  columns=${[['Name', 2.5, ({ metadata }) => projectLink(metadata.namespace, metadata.name)], namespaceColumn(), ['Status', 2.5, ({ metadata }) => projectStatus(metadata)],
    ['Addresses', 4, ({ metadata }) => addresses(metadata)]]} />`;

// Each revision is a ConfigMap.
const revisionOf = ({ metadata }) => Number(metadata.labels?.['shoal.dev/compose-revision'] ?? 0);
const RESULT_TONES = new Map([['complete', 'good'], ['failed', 'bad'], ['reverted', 'bad'], ['pending', 'warn']]);
const result = ({ metadata: { annotations: { 'shoal.dev/compose-result': text } = {} } }) => html`<${Status} tone=${RESULT_TONES.get(text) ?? 'dim'}>${text}<//>`;

const ProjectRevisions = ({ namespace, name }) => html`<${List} title="Revisions" empty="No revisions."
  description=${html`To roll back the whole project, run <code>shoal rollback ${name} -n ${namespace}</code>. To roll back one service, open it.`}
  read=${() => objectsOf({ namespace, name }, 'configmaps').filter(revisionOf).sort((a, b) => revisionOf(b) - revisionOf(a))}
  columns=${[['Revision', 1.5, revisionOf], ['Result', 2, result], ['Cause', 4.5, ({ metadata }) => metadata.annotations?.['kubernetes.io/change-cause']], ageColumn]} />`;

export function Project(project) {
  const { namespace, name } = project;
  const subject = { labelSelector: `${PROJECT_LABEL}=${name}` };
  if (workloadsOf(project).length === 0) return html`<${NotFound} subject=${`Project ${name}`} />`;
  const configuration = () => objectsOf(project, ...['configmaps', 'secrets'].filter((resource) => can('list', resource, namespace))).filter((object) => !revisionOf(object));
  const pods = () => objectsOf(project, 'pods');
  return html`<header class="title"><div><h1>${name}</h1><small>Compose project in ${namespace}</small></div>${known(() => projectStatus(project))}</header>
    ${orElse(() => addresses(project), []).length > 0 && html`<${Panel} title="Addresses">${addresses(project)}<//>`}
    <${List} title="Services" read=${() => workloadsOf(project)} columns=${workloadColumns()} />
    <${Pods} read=${pods} />
    <${Claims} read=${() => objectsOf(project, 'persistentvolumeclaims')} />
    <${List} title="Configuration" read=${configuration} empty="No ConfigMaps or Secrets." columns=${[['Name', 6, link], ['Kind', 2, ({ kind }) => kind], ageColumn]} />
    <${ProjectRevisions} ...${project} />
    <${Logs} namespace=${namespace} subject=${subject} read=${pods} />`;
}
