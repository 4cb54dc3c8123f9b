/* Features that stay off until every node implements them. Each value is the schema version that
 * introduced the feature; pass it to `core_all_support`. */
#ifndef SHOAL_FEATURES_H
#define SHOAL_FEATURES_H

/* Writes are decided by the key's coordinator (proto/commits.md). */
#define CORE_FEATURE_COMMITS 11
/* The node does not store the defaults that clients are shown and write back
 * (model/object/implied.h). Storing them would restart pods. */
#define CORE_FEATURE_IMPLIED_FIELDS 11
/* A lease's register holds the whole Lease object (proto/registers.md 5.4). */
#define CORE_FEATURE_LEASE_OBJECTS 11
/* The node can hold the Events of a namespace (proto/events.md). */
#define CORE_FEATURE_EVENT_STORE 11
/* A pod's node waits for its readiness gates. */
#define CORE_FEATURE_READINESS_GATES 11
/* Node affinity can select a node by its name. */
#define CORE_FEATURE_MATCH_FIELDS 11
/* PodTemplates, RuntimeClasses, CertificateSigningRequests and aggregated ClusterRoles. */
#define CORE_FEATURE_MORE_KINDS 11
/* Workload pods can be stored, adopted and orphaned, and Pods can wait to be scheduled
 * (docs/adr/0077). */
#define CORE_FEATURE_POD_OBJECTS 11
/* The node decodes values that Kubernetes accepts although they cannot work, and fails their pods
 * (`dubious_count` in model/load.h). */
#define CORE_FEATURE_DUBIOUS_VALUES 11
/* lifecycle.stopSignal can be any signal. */
#define CORE_FEATURE_STOP_SIGNALS 11
/* A Job can have a manual selector, and a deadline of 0 seconds. */
#define CORE_FEATURE_MORE_JOB_VALUES 11
/* The ingress proxy enforces passwords, address lists and rate limits (docs/adr/0089). */
#define CORE_FEATURE_INGRESS_ACCESS 11
/* A deleted Namespace remains until its contents are gone. */
#define CORE_FEATURE_TERMINATING_NAMESPACES 11
/* A tombstone deletes only its UID, and an object records its Namespace's UID (docs/adr/0081). */
#define CORE_FEATURE_SCOPED_DELETIONS 11
/* Certificates are ordered by ACME (docs/adr/0087). */
#define CORE_FEATURE_ACME 11
/* Volumes can have replicas and fail over (docs/adr/0084). */
#define CORE_FEATURE_VOLUME_REPLICAS 11
/* AddressPools, and nodes that hold floating addresses (docs/adr/0086). */
#define CORE_FEATURE_FLOATING_ADDRESSES 11
/* The node runs off-site backups, and reseals their settings in a key rotation (docs/adr/0090). */
#define CORE_FEATURE_OFFSITE_BACKUP 11
/* The node can send alerts, and reseals their receivers in a key rotation (docs/adr/0100). */
#define CORE_FEATURE_ALERTS 11
/* The node honors the annotations that Compose projects need (docs/adr/0091). */
#define CORE_FEATURE_COMPOSE 11
/* The node keeps the images of a namespace from other namespaces (docs/adr/0095). */
#define CORE_FEATURE_NAMESPACE_IMAGES 11
/* Admission webhooks and policies (docs/adr/0113). */
#define CORE_FEATURE_ADMISSION 11
/* APIServices (docs/adr/0112). */
#define CORE_FEATURE_API_SERVICES 11
/* CustomResourceDefinitions and their objects (docs/adr/0110). */
#define CORE_FEATURE_CUSTOM_RESOURCES 11
/* Records are broadcast in relayed batches (docs/adr/0132). */
#define CORE_FEATURE_BATCHES 12

#endif
