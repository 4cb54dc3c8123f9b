/* Translates a pod spec and its image configurations into the runtime's pod description. Everything
 * except pod_images.c is pure, so that tests can check that the runtime accepts every valid
 * manifest (tests/unit/agent). */
#ifndef SHOAL_AGENT_PODSPEC_PODSPEC_H
#define SHOAL_AGENT_PODSPEC_PODSPEC_H

#include <jansson.h>
#include <stdint.h>
#include <string.h>

#include "base/arena.h"
#include "image/image.h"
#include "model/decode/pod.h"
#include "model/pod/downward_api.h"
#include "runtime/pod.h"

/* Subdirectory of the data directory for ConfigMap files (config_volumes.h). */
#define PODSPEC_CONFIGS_NAME "configs"

struct podspec_grant;

struct podspec {
    struct model_pod spec;
    char object_uid[37]; /* The UID of the stored Pod object, or "". */
    /* One per container, init containers first. Owned. */
    struct image *images[RUNTIME_CONTAINERS_MAX];
    size_t images_count;
    /* In the arena; NULL for a container without devices (grant.h). */
    struct podspec_grant *grants[RUNTIME_CONTAINERS_MAX];
    /* Indexed by volume. Owned; NULL for other kinds of volume. */
    struct image *volume_images[RUNTIME_VOLUMES_MAX];
    json_t *configs; /* Objects that the pod uses (model/pod/config_refs.h). Owned; may be NULL. */
    json_t *claims;  /* Data locations (see `pvc_data`) by PVC name. Owned. */
    json_t *claim_epochs;     /* `model_binding.epoch` by PVC name. Owned. */
    json_t *external_claims;  /* The PersistentVolumes of CSI drivers, by PVC name. Owned. */
    bool has_claim_elsewhere; /* A PVC was bound to another node after the pod was placed. */
    json_t *servers;          /* The addresses of remote volumes' servers, by name. Owned. */
    struct arena arena;
    char id[RUNTIME_POD_ID_CHARS + 1];
    char uid[37];
    struct model_pod_facts facts;         /* Set by `podspec_set_facts`. */
    uint32_t users_base;                  /* Set by `podspec_set_facts`. */
    struct runtime_container *containers; /* Those of `pod`. */
    struct runtime_pod pod;               /* Set by `podspec_translate`. */
};

/* The pod's identity and the node that it runs on. */
struct podspec_place {
    const uint8_t *uid; /* 16 bytes. */
    const char *key;    /* "namespace/name" */
    /* Opaque data that the runtime stores with the pod. Must outlive the podspec. */
    struct bytes tag;
    const char *node_name;
    const char *host_ip;
    char dns_ip[16];                /* The gateway and DNS server of this node's pods. */
    const char *data_dir, *run_dir; /* Locations of the config files (config_volumes.h). */
    uint32_t users_base; /* For a pod with a user namespace; see `runtime_choose_users`. */
    /* Resources for all pods together. The first three are the advertised capacity;
     * `pods_memory_bytes` is based on the host's actual memory. */
    uint64_t cpu_milli, memory_bytes, ephemeral_bytes;
    uint64_t pods_memory_bytes;
};

/* Returns NULL with ERROR_CORRUPT if the bytes are not a pod or pod template, or with ERROR_LIMIT
 * if it has too many containers or volumes. */
struct podspec *podspec_new(struct bytes canonical, struct error *error);
void podspec_free(struct podspec *podspec); /* Accepts NULL. */
/* Adds variables to every container. The containers' own take precedence. Borrows the strings. */
void podspec_add_variables(struct podspec *podspec, const struct model_pair *variables,
                           size_t count);
/* Adds a volume, and mounts it in each container that has no mount at `path`, nor below it if
 * `needs_subtree`. */
void podspec_add_volume(struct podspec *podspec, const struct model_volume *volume,
                        const char *path, bool needs_subtree);
/* Returns a copy of the string that lives as long as the podspec. */
static inline const char *podspec_strdup(struct podspec *podspec, const char *text)
{
    return (const char *)arena_copy(&podspec->arena, text, strlen(text)).data;
}

/* Formats a UID as Kubernetes does: 8-4-4-4-12. */
void podspec_format_uid(const uint8_t uid[static 16], char text[static 37]);
uint8_t podspec_ip_protocol(enum kube_protocol protocol);
/* Fills in `id`, `uid` and `facts`. */
void podspec_set_facts(struct podspec *podspec, const struct podspec_place *place);
/* Calls `podspec_set_facts` and fills in `pod`. Requires the images of all containers. */
int podspec_translate(struct podspec *podspec, const struct podspec_place *place,
                      struct error *error);

/* Defined in podspec_container.c. */

/* The step of `podspec_translate` that fills in a container. `index` counts init containers first.
 */
int podspec_build_container(struct podspec *podspec, const struct podspec_place *place,
                            size_t index, struct runtime_container *container, struct error *error);

static inline uint32_t podspec_ms(uint64_t seconds)
{
    return seconds > UINT32_MAX / 1000 ? UINT32_MAX : (uint32_t)seconds * 1000;
}

/* Defined in podspec_volumes.c. */

/* The step of `podspec_translate` that fills in `pod.volumes`. */
int podspec_build_volumes(struct podspec *podspec, const struct podspec_place *place,
                          struct error *error);
/* Returns true if the volume, or the PersistentVolume of its claim, is on a server. Requires
 * `claims`. The address is NULL unless it is in `servers`. The strings belong to the podspec. */
bool podspec_remote(const struct podspec *podspec, const struct model_volume *volume,
                    struct runtime_remote *ret_remote);

#endif
