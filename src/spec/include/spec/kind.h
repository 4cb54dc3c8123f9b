/*
 * The kinds that Shoal knows, how people type them, and the text key under which the cluster stores
 * an object: "deployments.apps/default/web", "pods/default/x", "namespaces//prod". Pure tables;
 * nothing here allocates.
 */
#ifndef SHOAL_SPEC_KIND_H
#define SHOAL_SPEC_KIND_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

/* All kinds: X(name of the constant, name of the table spec_kind_... in src/spec/kinds). Their
 * order means nothing outside of the program. docs/extending.md says how to add one. */
#define SPEC_KINDS(X)                                                                              \
    X(POD, pod)                                                                                    \
    X(DEPLOYMENT, deployment)                                                                      \
    X(STATEFULSET, statefulset)                                                                    \
    X(DAEMONSET, daemonset)                                                                        \
    X(REPLICASET, replicaset)                                                                      \
    X(REPLICATIONCONTROLLER, replicationcontroller)                                                \
    X(CONTROLLERREVISION, controllerrevision)                                                      \
    X(HORIZONTALPODAUTOSCALER, horizontalpodautoscaler)                                            \
    X(SCALEDECISION, scaledecision)                                                                \
    X(JOB, job)                                                                                    \
    X(JOBPROGRESS, jobprogress)                                                                    \
    X(CRONJOB, cronjob)                                                                            \
    X(CRONJOBPROGRESS, cronjobprogress)                                                            \
    X(PIPELINE, pipeline)                                                                          \
    X(PIPELINERUN, pipelinerun)                                                                    \
    X(PIPELINERUNPROGRESS, pipelinerunprogress)                                                    \
    X(LOADEDIMAGE, loadedimage)                                                                    \
    X(NAMESPACE, namespace)                                                                        \
    X(LIMITRANGE, limitrange)                                                                      \
    X(RESOURCEQUOTA, resourcequota)                                                                \
    X(PODDISRUPTIONBUDGET, poddisruptionbudget)                                                    \
    X(CONFIGMAP, configmap)                                                                        \
    X(SERVICE, service)                                                                            \
    X(ENDPOINTS, endpoints)                                                                        \
    X(ENDPOINTSLICE, endpointslice)                                                                \
    X(INGRESS, ingress)                                                                            \
    X(INGRESSCLASS, ingressclass)                                                                  \
    X(CANARYPROGRESS, canaryprogress)                                                              \
    X(NETWORKPOLICY, networkpolicy)                                                                \
    X(PRIORITYCLASS, priorityclass)                                                                \
    X(SECRET, secret)                                                                              \
    X(SERVICEACCOUNT, serviceaccount)                                                              \
    X(ROLE, role)                                                                                  \
    X(CLUSTERROLE, clusterrole)                                                                    \
    X(ROLEBINDING, rolebinding)                                                                    \
    X(CLUSTERROLEBINDING, clusterrolebinding)                                                      \
    X(PERSISTENTVOLUMECLAIM, persistentvolumeclaim)                                                \
    X(PERSISTENTVOLUME, persistentvolume)                                                          \
    X(STORAGECLASS, storageclass)                                                                  \
    X(VOLUMEBINDING, volumebinding)                                                                \
    X(NODE, node)                                                                                  \
    X(EVENT, event)

enum spec_kind {
#define SPEC_KIND_CONSTANT(constant, table) SPEC_KIND_##constant,
    SPEC_KINDS(SPEC_KIND_CONSTANT)
#undef SPEC_KIND_CONSTANT
        SPEC_KINDS_COUNT
};

#define SPEC_NAMESPACE_CHARS_MAX 63  /* RFC 1123 label */
#define SPEC_NAME_CHARS_MAX      253 /* RFC 1123 subdomain */
#define SPEC_KEY_TEXT_BYTES_MAX  (64 + 1 + SPEC_NAMESPACE_CHARS_MAX + 1 + SPEC_NAME_CHARS_MAX + 1)
#define SPEC_NAMESPACE_DEFAULT   "default"
#define SPEC_POD_KEYS_MAX        4 /* a CronJob's: spec.jobTemplate.spec.template */

/* Which of a workload's pods. */
struct spec_pod_place {
    const char *name;
    uint32_t ordinal; /* of its slot */
};

struct spec_checker;
struct spec_column;
struct spec_decoder;
struct spec_schema_object;
struct spec_workload;

/* An older version of a kind, in which clients still speak: translated at the door. */
struct spec_former {
    const char *version;                /* "v1" */
    const char *api_version;            /* "autoscaling/v1" */
    void (*to_current)(json_t *object); /* what is wrong stays wrong */
    void (*from_current)(json_t *object);
};

/* All that is known about a kind. What differs between kinds is a member here, not a branch
 * elsewhere. */
struct spec_kind_info {
    enum spec_kind kind;
    const char *group;       /* "" for the core group, "apps" */
    const char *version;     /* "v1" */
    const char *api_version; /* as written in a document: "v1", "apps/v1" */
    const char *name;        /* "Deployment" */
    const char *plural;      /* "deployments" */
    const char *singular;    /* "deployment" */
    const char *short_name;  /* "deploy"; NULL: none */
    bool by_group_only;   /* people type "images.shoal.dev": "images" alone means something else */
    const char *category; /* "all": `get all` lists it; NULL: none */
    bool namespaced;
    bool writable;   /* users may apply and delete it */
    bool scalable;   /* has spec.replicas, and the subresource "scale" */
    bool rolled_out; /* its pods are replaced step by step when their template changes */
    /* Each version of its pod template is kept as an object of this kind, by which any client lists
     * the history and goes back in it: &spec_kind_controllerrevision, or the ReplicaSets of a
     * Deployment. Nothing else is to be done for it, but that `decode` reads
     * revisionHistoryLimit. NULL: no versions are kept. */
    const struct spec_kind_info *revisions;
    bool places_pods;     /* where pods may run depends on its objects */
    bool sealed;          /* its values are sealed before they are stored (api/vault.h) */
    bool holds_data;      /* up to SPEC_DATA_BYTES_MAX, so it may be larger than other objects */
    bool name_is_label;   /* its names are RFC 1123 labels: no dots, at most 63 characters */
    bool name_is_segment; /* its names may be all that fits into a URL: "system:auth-delegator" */
    /* The keys that lead to the object with a pod's metadata and spec, ended by NULL; at most
     * SPEC_POD_KEYS_MAX. A Pod has none: it is that object. NULL: the kind makes no pods. */
    const char *const *pod_keys;
    bool pods_by_others; /* objects that it makes have these pods: a CronJob's Jobs */
    /* The Jobs that its controller will make of an object, as users would write them: they must be
     * allowed to whoever writes it. A new array. NULL: none, or those that `pod_keys` leads to. */
    json_t *(*jobs)(const json_t *object);
    /* Reads what its controller needs of a canonical object's `spec`, beside the pod's. NULL:
     * nothing. */
    void (*decode)(struct spec_decoder *decoder, const json_t *spec,
                   struct spec_workload *ret_workload);
    const struct spec_former *former; /* NULL: none */
    /* Sets what differs between the pods of one template, such as a label or the host name.
     * `metadata` (with labels and annotations) and `pod_spec` are the pod's own. NULL: nothing. */
    void (*individualize)(const json_t *object, const struct spec_pod_place *place,
                          json_t *metadata, json_t *pod_spec);
    /* Those of them by which a Service may select a single pod: the labels with its name, and with
     * the number of its slot. NULL: it has none. */
    const char *name_label, *index_label;
    /* The host name of each pod is the object's name and the number of its slot, unless the
     * template has one. NULL: the pod's name is. */
    bool (*numbers_hosts)(const json_t *object);
    const struct spec_schema_object *schema; /* NULL: nobody writes it */
    /* Reports what may not change from one canonical object to the next, and may change both.
     * NULL: everything may. */
    void (*check_update)(struct spec_checker *checker, json_t *before, json_t *after);
    /* Fields that fieldSelector knows beside metadata.name and metadata.namespace, ended by NULL;
     * NULL: none. */
    const char *const *selectable;
    bool unnamed;                      /* tables do not begin with its name, which says nothing */
    const struct spec_column *columns; /* after "Name" */
    size_t columns_count;
};

#define SPEC_KIND_DECLARATION(constant, table) extern const struct spec_kind_info spec_kind_##table;
SPEC_KINDS(SPEC_KIND_DECLARATION)
#undef SPEC_KIND_DECLARATION

/* `kind` must be a known kind (asserted). Never NULL. */
const struct spec_kind_info *spec_kind_info(enum spec_kind kind);
/* Its objects have pods of their own. */
bool spec_kind_is_workload(const struct spec_kind_info *info);
/* What a user typed, in any letter case: "po", "pod", "Pods", "deploy", "deployments.apps",
 * "deployments.v1.apps". NULL: unknown. */
const struct spec_kind_info *spec_kind_find(const char *typed);
/* A document's apiVersion and kind, exact. NULL: unknown. */
const struct spec_kind_info *spec_kind_find_api(const char *api_version, const char *kind);
/* "v2", or a former one. */
bool spec_kind_has_version(const struct spec_kind_info *info, const char *version);
/* A request path's group ("" for core), version and plural, exact. NULL: unknown. */
const struct spec_kind_info *spec_kind_find_resource(const char *group, const char *version,
                                                     const char *plural);
/* The known word nearest to `typed` for "did you mean"; NULL when nothing is near. */
const char *spec_kind_suggest(const char *typed);

/* Which object. For cluster-wide kinds namespace_name is "". */
struct spec_key {
    enum spec_kind kind;
    char namespace_name[SPEC_NAMESPACE_CHARS_MAX + 1];
    char name[SPEC_NAME_CHARS_MAX + 1];
};

/* False (and an unusable key) when a part is too long, empty where it must not be or contains '/',
 * or when the kind and the presence of a namespace disagree. NULL as namespace means "". */
bool spec_key_set(struct spec_key *key, enum spec_kind kind, const char *namespace_name,
                  const char *name);
/* Always NUL-terminated; returns `text`. */
const char *spec_key_format(const struct spec_key *key, char text[static SPEC_KEY_TEXT_BYTES_MAX]);
/* The inverse; false when `text` is not a key in this exact form. */
bool spec_key_parse(const char *text, struct spec_key *ret_key);
/* The kind of an object by its key alone; NULL: not a key of a known kind. Cheap. */
const struct spec_kind_info *spec_key_kind(const char *text);
/* What all keys of a kind begin with, or of one namespace when that is not NULL:
 * "deployments.apps/", "pods/default/". Returns `text`. */
const char *spec_key_prefix(const struct spec_kind_info *info, const char *namespace_name,
                            char text[static SPEC_KEY_TEXT_BYTES_MAX]);

#endif
