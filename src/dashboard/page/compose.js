// Pure functions that interpret the objects of a Compose project (src/cli/project/revisions.h and src/cli/compose/include/compose/naming.h).

const annotation = (key) => ({ metadata }) => metadata.annotations?.[key];

// ---- revisions, each of which is a ConfigMap

export const revisionOf = ({ metadata }) => Number(metadata.labels?.['shoal.dev/compose-revision'] ?? 0);
export const resultOf = annotation('shoal.dev/compose-result');
export const causeOf = annotation('kubernetes.io/change-cause');
export const authorOf = annotation('compose.shoal.dev/author');
export const commitOf = annotation('compose.shoal.dev/commit');

// Returns the revisions among some ConfigMaps, newest first.
export const revisionsAmong = (configMaps) => configMaps.filter(revisionOf).sort((a, b) => revisionOf(b) - revisionOf(a));
export const deployedAmong = (revisions) => revisions.find((revision) => resultOf(revision) !== 'reverted');
export const hasSucceeded = (revision) => ['complete', 'unverified'].includes(resultOf(revision));

// A snapshot can be large, so each is parsed once. Any editor can write one, so it may be malformed.
const snapshots = new WeakMap();
function snapshotOf(revision) {
  if (!snapshots.has(revision)) {
    try {
      snapshots.set(revision, JSON.parse(revision.data.snapshot));
    } catch {
      snapshots.set(revision, null);
    }
  }
  return snapshots.get(revision);
}

// ---- names

// The name that an object would have if no other project of its namespace had taken it: "db" for "two-db".
export const baseName = ({ metadata }) => metadata.labels?.['compose.shoal.dev/base-name'] ?? metadata.name;

// The name of a workload's service in the Compose file. Only the data of a revision has the exact spelling, such as "my_db" for "my-db".
export function serviceName(workload, revision) {
  const name = revision && snapshotOf(revision)?.[`${workload.kind}/${workload.metadata.name}`]?.service;
  return typeof name === 'string' ? name : baseName(workload);
}

// ---- published ports

// The ports of well-known protocols other than HTTP, as in src/cli/project/up_urls.c.
const NOT_HTTP = new Set([21, 22, 25, 53, 389, 587, 993, 1433, 1883, 3306, 4222, 5432, 5672, 6379, 8883, 9092, 11211, 27017]);

// Guesses the scheme of a Service's port from the container's port.
export function schemeOf({ port, targetPort = port, protocol = 'TCP' }) {
  if (protocol !== 'TCP') return 'udp';
  return NOT_HTTP.has(targetPort) ? 'tcp' : [443, 8443].includes(targetPort) ? 'https' : 'http';
}
