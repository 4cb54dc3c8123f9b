// Components shared by all pages.
import { signal } from '@preact/signals';
import { customResources } from './discovery.js';
import { html, known, orElse } from './known.js';
import { duration, projectOf, shortImage } from './model.js';
import { editLink, kindOf, linkTo, resourceOf, route, yamlLink } from './resources.js';
import { can } from './session.js';

// The current time. Components that read it update every second.
export const now = signal(Date.now());
setInterval(() => { now.value = Date.now(); }, 1000);
const Time = ({ time, children }) => html`<time datetime=${time} title=${new Date(time).toLocaleString()}>${children}</time>`;
export const Age = ({ time, suffix = '' }) => time && html`<${Time} time=${time}>${duration(now.value - Date.parse(time))}${suffix}<//>`;
export const Until = ({ time }) => time && html`<${Time} time=${time}>in ${duration(Date.parse(time) - now.value)}<//>`;

// The time between two timestamps, or since `from` if there is no `to`.
export const Duration = ({ from, to }) => (from ? duration((to ? Date.parse(to) : now.value) - Date.parse(from)) : '');

export const Status = ({ tone, children }) => html`<span class=${`status ${tone}`}>${children}</span>`;
export const Empty = ({ children }) => html`<p class="empty">${children}</p>`;
export const NotFound = ({ subject }) => html`<${Empty}>${subject} was not found. It may have been deleted. <a href="#/">Back to the overview</a><//>`;
export const commas = (items) => items.flatMap((item, index) => (index ? [', ', item] : [item]));

// The name of an object, as a link if it has a page that the user may open.
export function Link({ kind, apiVersion, namespace, name, children = name }) {
  if (kindOf({ kind, apiVersion }) !== kind) orElse(customResources);
  const href = linkTo({ kind, apiVersion, metadata: { namespace, name } });
  return href && (kind !== 'Node' || can('list', 'nodes')) ? html`<a href=${href}>${children}</a>` : children;
}
export const link = ({ kind, apiVersion, metadata: { namespace, name } }) => html`<${Link} kind=${kind} apiVersion=${apiVersion} namespace=${namespace} name=${name} />`;
export const nodeLink = (name) => name && html`<${Link} kind="Node" name=${name} />`;

const Owners = ({ metadata: { namespace, ownerReferences = [] } }) => ownerReferences.length > 0 &&
  html`, owned by ${commas(ownerReferences.map((owner) => html`<${Link} ...${owner} namespace=${namespace} />`))}`;

export const Images = ({ names }) => html`<code title=${names.join(', ')}>${names.map(shortImage).join(', ')}</code>`;

export const projectLink = (namespace, name) => html`<a href=${route('project', namespace, name)}>${name}</a>`;

// A built-in controller would undo a change to an object that it owns.
const isGenerated = ({ kind, metadata }) => kind === 'Event' || metadata.ownerReferences?.some((owner) => owner.controller && kindOf(owner) === owner.kind);
const canEdit = (object) => Boolean(resourceOf(kindOf(object))) && !isGenerated(object) &&
  ['get', 'update'].every((verb) => can(verb, resourceOf(kindOf(object)), object.metadata.namespace));
export const EditLink = ({ object, children = 'Edit' }) => canEdit(object) && html`<a class="button" href=${editLink(object)}>${children}</a>`;

// The heading of an object's page.
export const Title = ({ object, about, actions, children }) => html`<header class="title"><div><h1>${object.metadata.name}</h1>
    <small>${object.kind}${object.metadata.namespace && ` in ${object.metadata.namespace}`}<${Owners} metadata=${object.metadata} />${projectOf(object) &&
      html`, project ${projectLink(object.metadata.namespace, projectOf(object))}`}${about}</small></div>${children}
  <div class="actions">${actions}<${EditLink} object=${object} />${location.hash !== yamlLink(object) && can('get', resourceOf(kindOf(object)), object.metadata.namespace) &&
    html`<a class="button" href=${yamlLink(object)}>YAML</a>`}</div></header>`;

// A meter. `read` returns { used, capacity }, and `requested` is an optional fraction that is drawn behind it. If
// `exhaustible`, a nearly full meter is red.
export function Bar({ name, read, requested = 0, format, suffix = '', exhaustible }) {
  const { used = 0, capacity = 0 } = orElse(read, {}); // An unknown value draws nothing.
  const fraction = capacity > 0 ? used / capacity : 0;
  const width = (part) => ({ width: `${Math.min(100, 100 * part)}%` });
  return html`<div class="bar"><span>${name}</span><span class="amount">${known(() => `${format(read().used)} of ${format(read().capacity)}${suffix}`)}</span>
    <div aria-hidden="true"><i class="requested" style=${width(requested)}></i><i class=${exhaustible && fraction > 0.9 ? 'used full' : 'used'} style=${width(fraction)}></i></div></div>`;
}

// `count` is a function. `description` is a short explanation for new users.
export const Panel = ({ title, count, description, actions, children }) => html`<section class="panel">
  <header><h2>${title}${count && html` <small>${known(count)}</small>`}</h2><div class="actions">${actions}</div></header>
  ${description && html`<p class="description">${description}</p>`}${children}</section>`;

// `facts` is an array of [name, value]. Entries without a value are omitted.
export const Facts = ({ facts }) => html`<dl>${facts.filter(([, value]) => value).map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>`;

export const Search = ({ label, value, onChange }) => html`<input type="search" placeholder=${label} aria-label=${label} value=${value}
  onInput=${(event) => onChange(event.target.value)} />`;

export const Logo = () => html`<svg viewBox="0 0 32 20" aria-hidden="true"><path d="M1 10c6-10 16-10 22-2l7-6c-1 5-1 11 0 16l-7-6C17 20 7 20 1 10z"/></svg>`;

// A name such as "shoal:namespace:shop:alice" has no spaces, so a narrow cell would break it inside a word.
export const UserName = ({ name = '' }) => name.split(/(?<=[:/@])/).map((part) => html`${part}<wbr />`);
