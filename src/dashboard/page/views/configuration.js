// ConfigMaps and Secrets. Their values are on the page of each object.
import { html } from '../known.js';
import { byName } from '../model.js';
import { can } from '../session.js';
import { all } from '../store.js';
import { List, ageColumn, nameColumn, namespaceColumn } from '../table.js';

// Every namespace has this ConfigMap, which holds the cluster's CA certificate.
const isBuiltIn = ({ metadata }) => metadata.name === 'kube-root-ca.crt';
const keysColumn = ['>Keys', 1, ({ cells }) => cells.Data];

export const Configuration = () => html`<${List} title="ConfigMaps" description="A ConfigMap holds settings that pods read as environment variables or files. The built-in kube-root-ca.crt is not listed."
    read=${() => byName(all('configmaps').filter((item) => !isBuiltIn(item)))} empty="No ConfigMaps." columns=${[nameColumn(7), namespaceColumn(), keysColumn, ageColumn]} />
  ${can('list', 'secrets') && html`<${List} title="Secrets" description="A Secret holds passwords and keys. Its values are shown only when you ask for them."
    read=${() => byName(all('secrets'))} empty="No Secrets." columns=${[nameColumn(4), ['Type', 3, ({ cells }) => cells.Type], namespaceColumn(), keysColumn, ageColumn]} />`}`;
