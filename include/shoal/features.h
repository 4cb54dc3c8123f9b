/* Features that stay off until every node implements them. Each is a macro CORE_FEATURE_NAME, whose
 * value is the schema version that introduced the feature; pass it to `core_all_support`. Version
 * 0.2.0 has schema 12. Each also needs a row in src/core/step/records/features.c, which rejects
 * early uses, and keeps older agents out while an object uses the feature. */
#ifndef SHOAL_FEATURES_H
#define SHOAL_FEATURES_H

#include "shoal/core.h"

/* Reservations of volumes, default StorageClasses and shared directories (docs/adr/0193). */
#define CORE_FEATURE_STORAGE_CLASSES 13
/* Groups of PVCs, and their selected nodes (docs/adr/0223). */
#define CORE_FEATURE_VOLUME_GROUPS 13
/* Files that are copied into a volume (docs/adr/0224). */
#define CORE_FEATURE_COPIED_FILES 13
/* Leases are extended in the voters' memory (proto/registers.md 5.5). */
#define CORE_FEATURE_LEASE_EXTENSIONS 13
/* The loadBalancerSourceRanges of Services (docs/adr/0241). */
#define CORE_FEATURE_SOURCE_RANGES 13
/* Services that share a floating address (docs/adr/0241). */
#define CORE_FEATURE_SHARED_ADDRESSES 13
/* Every node reports the connections to Services that scale to zero (docs/adr/0203). */
#define CORE_FEATURE_WAKING_CONNECTIONS 13
/* The annotation auth-url of Ingresses (docs/adr/0215). */
#define CORE_FEATURE_FORWARD_AUTH 13
/* Users of an OpenID Connect provider, and their groups (docs/adr/0216). */
#define CORE_FEATURE_OIDC 13
/* CSI drivers, their kinds and their volumes (docs/adr/0234). */
#define CORE_FEATURE_CSI 13
/* In-place resize, pod-level resources and ContainerResource metrics (docs/adr/0239). */
#define CORE_FEATURE_POD_SIZES 13
/* AppArmor profiles, recursiveReadOnly and supplementalGroupsPolicy (docs/adr/0240). */
#define CORE_FEATURE_CONFINEMENT 13
/* Source volumes (docs/adr/0201). */
#define CORE_FEATURE_SOURCE_VOLUMES 13
/* The ranks of a gang restart together (docs/adr/0199). */
#define CORE_FEATURE_GANG_ATTEMPTS 13
/* The successPolicy and managedBy of Jobs (docs/adr/0200). */
#define CORE_FEATURE_JOB_POLICIES 13
/* A namespace can require user namespaces (docs/adr/0220). */
#define CORE_FEATURE_REQUIRED_USER_NAMESPACES 13
/* The resources hugepages-SIZE, and emptyDirs with huge pages. */
#define CORE_FEATURE_HUGE_PAGES 13
/* ES256 service account tokens, and several authority keys at once (docs/adr/0210). */
#define CORE_FEATURE_SIGNING_KEYS 13
/* The field dns01 of ACMEIssuers (docs/adr/0229). */
#define CORE_FEATURE_DNS_CHALLENGES 13
/* Pods of Deployments that complete, devices, Swarm's templates and unsafe sysctls
 * (docs/adr/0225). */
#define CORE_FEATURE_DOCKER_DEFAULTS 13
/* Every node records how the runs of a schedule ended (docs/adr/0227). */
#define CORE_FEATURE_RUN_OUTCOMES 13
/* The ingress proxy serves Gateways (docs/adr/0237). */
#define CORE_FEATURE_GATEWAY_API 13

#endif
