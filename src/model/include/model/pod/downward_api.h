/* Resolves values from the downward API, ConfigMaps and Secrets. */
#ifndef SHOAL_MODEL_POD_DOWNWARD_API_H
#define SHOAL_MODEL_POD_DOWNWARD_API_H

#include <jansson.h>

#include "base/buf.h"
#include "model/decode/pod.h"

/* Information that is known only on the node that runs the pod. */
struct model_pod_facts {
    const char *pod_name;
    const char *pod_uid;
    const char *node_name;
    const char *host_ip;
    const char *pod_ip; /* The pod's IP, or a placeholder that the runtime replaces later. */
    /* The node's allocatable resources, used for containers without a limit. */
    uint64_t cpu_milli, memory_bytes, ephemeral_bytes;
    const json_t *configs; /* See model/pod/config_refs.h. If NULL, lookups find nothing. */
};

/* Names that resourceFieldRef can select, apart from huge pages. NULL-terminated. */
extern const char *const model_amount_names[];

struct model_value model_downward_value(const struct kube_object_field_selector *field,
                                        const struct kube_resource_field_selector *amount);
/* Returns the source of a variable with valueFrom. It may point into `object`, an empty buffer. */
struct model_value model_env_value(const struct kube_env_var *variable, struct buf *object);
/* Returns the ConfigMap or Secret that an entry of envFrom names, without a key. The result may
 * point into `object`, an empty buffer. */
struct model_value model_env_from_value(const struct kube_env_from_source *from,
                                        struct buf *object);
bool model_value_is_valid(struct model_value value);

/* Appends the resolved value. `own` is the container that uses it, or NULL for files. Returns false
 * and appends nothing if the key is missing. */
bool model_value_append(const struct model_value *value, const struct model_pod *pod,
                        const struct kube_container *own, const struct model_pod_facts *facts,
                        struct buf *text);

#endif
