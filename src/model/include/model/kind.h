/* The supported kinds, the names that users type for them, and the keys under which objects are
 * stored: "deployments.apps/default/web", "pods/default/x", "namespaces//prod". Nothing here
 * allocates. */
#ifndef SHOAL_MODEL_KIND_H
#define SHOAL_MODEL_KIND_H

#include <string.h>

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

/* All kinds, as X(A, b), which names the enum value MODEL_KIND_A and the table `model_kind_b` in
 * src/model/kinds. The order is never stored or sent. */
#define MODEL_KINDS(X)                                                                             \
    X(POD, pod)                                                                                    \
    X(PODTEMPLATE, podtemplate)                                                                    \
    X(DEPLOYMENT, deployment)                                                                      \
    X(STATEFULSET, statefulset)                                                                    \
    X(DAEMONSET, daemonset)                                                                        \
    X(REPLICASET, replicaset)                                                                      \
    X(REPLICATIONCONTROLLER, replicationcontroller)                                                \
    X(CONTROLLERREVISION, controllerrevision)                                                      \
    X(HORIZONTALPODAUTOSCALER, horizontalpodautoscaler)                                            \
    X(SCALEDECISION, scaledecision)                                                                \
    X(PODADMISSION, podadmission)                                                                  \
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
    X(ADDRESSPOOL, addresspool)                                                                    \
    X(CANARYPROGRESS, canaryprogress)                                                              \
    X(ACMEISSUER, acmeissuer)                                                                      \
    X(ACMEACCOUNT, acmeaccount)                                                                    \
    X(ACMEORDER, acmeorder)                                                                        \
    X(NETWORKPOLICY, networkpolicy)                                                                \
    X(PRIORITYCLASS, priorityclass)                                                                \
    X(RUNTIMECLASS, runtimeclass)                                                                  \
    X(SECRET, secret)                                                                              \
    X(SERVICEACCOUNT, serviceaccount)                                                              \
    X(ROLE, role)                                                                                  \
    X(CLUSTERROLE, clusterrole)                                                                    \
    X(ROLEBINDING, rolebinding)                                                                    \
    X(CLUSTERROLEBINDING, clusterrolebinding)                                                      \
    X(CERTIFICATESIGNINGREQUEST, certificatesigningrequest)                                        \
    X(PERSISTENTVOLUMECLAIM, persistentvolumeclaim)                                                \
    X(PERSISTENTVOLUME, persistentvolume)                                                          \
    X(STORAGECLASS, storageclass)                                                                  \
    X(CSIDRIVER, csidriver)                                                                        \
    X(CSINODE, csinode)                                                                            \
    X(CSISTORAGECAPACITY, csistoragecapacity)                                                      \
    X(VOLUMEATTACHMENT, volumeattachment)                                                          \
    X(VOLUMEATTRIBUTESCLASS, volumeattributesclass)                                                \
    X(VOLUMEBINDING, volumebinding)                                                                \
    X(VOLUMEREPLICATION, volumereplication)                                                        \
    X(VOLUMEREPLICA, volumereplica)                                                                \
    X(MUTATINGWEBHOOKCONFIGURATION, mutatingwebhookconfiguration)                                  \
    X(VALIDATINGWEBHOOKCONFIGURATION, validatingwebhookconfiguration)                              \
    X(VALIDATINGADMISSIONPOLICY, validatingadmissionpolicy)                                        \
    X(VALIDATINGADMISSIONPOLICYBINDING, validatingadmissionpolicybinding)                          \
    X(LEASE, lease)                                                                                \
    X(NODE, node)                                                                                  \
    X(EVENT, event)                                                                                \
    X(APISERVICE, apiservice)                                                                      \
    X(CUSTOMRESOURCEDEFINITION, customresourcedefinition)                                          \
    X(CUSTOM, custom)

enum model_kind {
#define MODEL_KIND_CONSTANT(constant, table) MODEL_KIND_##constant,
    MODEL_KINDS(MODEL_KIND_CONSTANT)
#undef MODEL_KIND_CONSTANT
        MODEL_KINDS_COUNT
};

/* The last kind stands for all custom resources (model/custom/definition.h), and has no names.
 * Loops that show kinds to users stop before it. */
#define MODEL_NAMED_KINDS_COUNT (MODEL_KINDS_COUNT - 1)

/* The key of a custom object starts with this prefix, its kind and its group, which is all that an
 * owner reference says: "custom:Widget.example.com/default/a". */
#define MODEL_CUSTOM_PREFIX "custom:"

#define MODEL_KEY_TYPE_CHARS_MAX  64
#define MODEL_NAMESPACE_CHARS_MAX 63  /* RFC 1123 label */
#define MODEL_NAME_CHARS_MAX      253 /* RFC 1123 subdomain */
#define MODEL_KEY_TEXT_BYTES_MAX                                                                   \
    (MODEL_KEY_TYPE_CHARS_MAX + 1 + MODEL_NAMESPACE_CHARS_MAX + 1 + MODEL_NAME_CHARS_MAX + 1)
#define MODEL_NAMESPACE_DEFAULT "default"
/* Number of keys in the longest template path, spec.jobTemplate.spec.template. */
#define MODEL_POD_KEYS_MAX 4

#define MODEL_APPLY_PRIORITY_MAX 2

/* Identifies one pod of a workload. */
struct model_pod_identity {
    const char *name;
    uint32_t ordinal; /* Slot number. */
};

struct model_checker;
struct model_column;
struct model_custom_version;
struct derivation;
struct memo;
struct model_schema_object;
struct model_workload;

/* A second API version of a kind that clients use. The API server converts to and from it. */
struct model_legacy_version {
    const char *group;       /* NULL if it is the kind's group. */
    const char *version;     /* "v1" */
    const char *api_version; /* "autoscaling/v1" */
    /* Converts an object to the current version in place, without validating it. */
    void (*to_current)(json_t *object);
    void (*from_current)(json_t *object);
    /* Optional. Applies the rules that hold only for writes in this version. Both objects are valid
     * and in the current version; `before` is NULL for a create. Returns what is wrong with the
     * field `*ret_field`, or NULL. */
    const char *(*check_write)(const json_t *before, const json_t *after, const char **ret_field);
};

/* Describes a kind. Put behavior that differs between kinds here, instead of testing for specific
 * kinds elsewhere. */
struct model_kind_info {
    enum model_kind kind;
    const char *group;            /* "apps", or "" for the core group. */
    const char *version;          /* "v1" */
    const char *api_version;      /* As written in a document: "v1", "apps/v1". */
    const char *name;             /* "Deployment" */
    const char *plural;           /* "deployments" */
    const char *singular;         /* "deployment" */
    const char *short_name;       /* "deploy"; NULL if there is none. */
    const char *other_short_name; /* A second one, or NULL. */
    /* Users must include the API group, as in "images.shoal.dev", because the plain name is
     * ambiguous. */
    bool by_group_only;
    const char *category; /* "all" if `get all` lists this kind, otherwise NULL. */
    bool namespaced;
    bool writable;     /* Users may apply and delete it. */
    bool unreplicated; /* Its objects are kept on some nodes only, outside the replicated store. */
    bool scalable;     /* Has spec.replicas and the "scale" subresource. */
    bool has_rollouts; /* A template change starts a rolling update. */
    /* The kind that stores the history of the pod template for rollbacks: ControllerRevision, or
     * ReplicaSet for a Deployment. NULL if no history is kept. If set, `decode` must read
     * revisionHistoryLimit. */
    const struct model_kind_info *revisions;
    /* For a kind that stores revisions. `revision_label` is the label that holds the template hash.
     * `shares_revisions` is true if several workload kinds use this kind. */
    const char *revision_label;
    bool shares_revisions;
    /* Kinds with a higher value are applied first. At most MODEL_APPLY_PRIORITY_MAX. */
    uint8_t apply_priority;
    bool is_custom; /* Stands for all custom resources, or for one of them. */
    /* For one custom resource: the first part of its keys, and the version that this table
     * describes. Such a table is built at run time. `custom` is NULL in a client. */
    const char *key_type;
    const struct model_custom_version *custom;
    bool defines_resource;  /* Each object of this kind defines a custom resource. */
    uint32_t values_max;    /* Limit for the JSON values of an object; 0 for the usual one. */
    bool defines_namespace; /* Each object of this kind defines a namespace. */
    bool owns_volume_data;  /* Deleting an object can delete the data of a volume. */
    bool routes_to_pods;    /* Forwards spec.ports to the pods that match spec.selector. */
    bool autoscales;        /* Objects of this kind change the replica count of another object. */
    bool affects_priority;  /* Its objects affect the priority of pods. */
    bool affects_placement; /* Its objects affect pod placement. */
    bool sealed;            /* Its values are sealed before they are stored (api/vault.h). */
    bool holds_data;    /* May hold MODEL_DATA_BYTES_MAX of data and exceed the usual size limit. */
    bool name_is_label; /* Names are RFC 1123 labels: no dots, at most 63 characters. */
    bool name_is_segment; /* Names may be any URL path segment: "system:auth-delegator". */
    /* The labels into which the server copies the name, as Kubernetes names them in errors. May be
     * NULL. */
    const char *labels_with_name;
    bool allows_plain_finalizers; /* Finalizers need no domain prefix. */
    /* NULL-terminated path to the pod template, with at most MODEL_POD_KEYS_MAX keys. Empty for a
     * Pod. NULL if the kind has no pods. */
    const char *const *pod_keys;
    /* Its pods belong to child objects, such as a CronJob's Jobs. */
    bool has_indirect_pods;
    bool standalone;         /* The object is itself a pod, rather than a template for pods. */
    bool runs_per_node;      /* Runs one pod on each eligible node, and has no replica count. */
    bool runs_to_completion; /* The workload creates no more pods once it has completed. */
    /* Returns a new array with the manifests of the Jobs that the controller will create for
     * `object`. Used to check the writer's permissions. The callback is NULL if the kind creates no
     * Jobs, or if `pod_keys` already locates their pod template. */
    json_t *(*jobs)(const json_t *object);
    /* Decodes the fields of a canonical `spec` that the controller needs. NULL for a Pod. */
    void (*decode)(struct derivation *decoder, struct bytes spec,
                   struct model_workload *ret_workload);
    const struct model_legacy_version *legacy_version; /* NULL if there is none. */
    /* Sets the fields that differ between pods of one template, such as a label or the hostname.
     * `metadata` (with labels and annotations) and `pod_spec` belong to the pod. May be NULL. */
    void (*individualize)(const json_t *object, const struct model_pod_identity *place,
                          json_t *metadata, json_t *pod_spec);
    /* Keys of the labels that hold a pod's name and slot number, so that a Service can select a
     * single pod. NULL if the kind has no such labels. */
    const char *name_label, *index_label;
    /* Returns true if pods default to the hostname "NAME-SLOT" instead of the pod name. May be
     * NULL. */
    bool (*has_indexed_hostnames)(const json_t *object);
    /* Returns true if the store must keep this body after its version was replaced (proto/state.md
     * 3.5). May be NULL. A kind with `pod_keys` keeps all. */
    bool (*keeps_replaced)(struct bytes body, struct memo *memo);
    const struct model_schema_object *schema; /* NULL if users cannot write this kind. */
    /* Reports changes to immutable fields. May modify both canonical objects. NULL if all fields
     * are mutable. */
    void (*check_update)(struct model_checker *checker, json_t *before, json_t *after);
    /* NULL-terminated list of the fields that fieldSelector supports, besides metadata.name and
     * metadata.namespace. May be NULL. */
    const char *const *selectable;
    /* Omit the "Name" column from tables, because this kind's names mean nothing to users. */
    bool unnamed;
    const struct model_column *columns; /* The columns after "Name". */
    size_t columns_count;
};

#define MODEL_KIND_DECLARATION(constant, table)                                                    \
    extern const struct model_kind_info model_kind_##table;
MODEL_KINDS(MODEL_KIND_DECLARATION)
#undef MODEL_KIND_DECLARATION

/* Returns the description of `kind`, which must be valid. Never NULL. */
const struct model_kind_info *model_kind_info(enum model_kind kind);
/* Declares a pointer to the description of each kind. The outer `for` runs only once. */
#define MODEL_KINDS_FOREACH(info)                                                                  \
    for (int info##_next = 0; info##_next == 0;)                                                   \
        for (const struct model_kind_info *info;                                                   \
             info##_next < MODEL_KINDS_COUNT &&                                                    \
             (info = model_kind_info((enum model_kind)info##_next++)) != NULL;)
/* Returns true if objects of this kind directly own pods. */
bool model_kind_is_workload(const struct model_kind_info *info);
/* Looks up a kind as users type it, ignoring case: "po", "Pods", "deployments.apps",
 * "deployments.v1.apps". Returns NULL if it is unknown. */
const struct model_kind_info *model_kind_find(const char *typed);
/* Looks up a document's exact apiVersion and kind. Returns NULL if they are unknown. */
const struct model_kind_info *model_kind_find_api(const char *api_version, const char *kind);
/* Returns the kind's legacy version if it has this group and version, otherwise NULL. */
const struct model_legacy_version *model_kind_legacy_version(const struct model_kind_info *info,
                                                             const char *group,
                                                             const char *version);
/* Returns true if the group and version are the kind's current or legacy ones. */
bool model_kind_has_version(const struct model_kind_info *info, const char *group,
                            const char *version);
/* Looks up the exact group ("" for core), version and plural of a request path. Returns NULL if
 * they are unknown. */
const struct model_kind_info *model_kind_find_resource(const char *group, const char *version,
                                                       const char *plural);
/* Returns the kind name closest to `typed` for "did you mean", or NULL if none is close. */
const char *model_kind_suggest(const char *typed);

/* Identifies an object. `namespace_name` is "" for cluster-scoped kinds. */
struct model_key {
    enum model_kind kind;
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    char name[MODEL_NAME_CHARS_MAX + 1];
    char type[MODEL_KEY_TYPE_CHARS_MAX + 1]; /* The `key_type` of a custom object; otherwise "". */
};

/* Formats the `key_type` of a custom resource, abbreviated if necessary. Returns `text`. */
const char *model_key_type(const char *group, const char *kind,
                           char text[static MODEL_KEY_TYPE_CHARS_MAX + 1]);
/* Returns true if a CustomResourceDefinition may use this API group: it has a dot, and Shoal serves
 * no resources of its own in it. */
bool model_group_is_custom(const char *group);

/* Fills `key`. Returns false, leaving it unusable, if a part is too long, missing or contains '/',
 * or if the namespace does not match the kind's scope. A NULL namespace means "". The names of a
 * kind with `name_is_segment` can be longer than a key's, which then holds an abbreviation. */
bool model_key_set(struct model_key *key, enum model_kind kind, const char *namespace_name,
                   const char *name);
/* Like `model_key_set`, but also for the table of a custom resource. */
bool model_key_of(struct model_key *key, const struct model_kind_info *info,
                  const char *namespace_name, const char *name);
/* Fills the key of a custom object from the fields of a document or reference. It is
 * cluster-scoped if the namespace is "". Returns false if the group is not custom. */
bool model_key_of_custom(struct model_key *key, const char *api_version, const char *kind,
                         const char *namespace_name, const char *name);
/* Formats the key as a NUL-terminated string. Returns `text`. */
const char *model_key_format(const struct model_key *key,
                             char text[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Parses a formatted key. Returns false if `text` is not in exactly that form. */
bool model_key_parse(const char *text, struct model_key *ret_key);
/* Returns the kind of a formatted key, or NULL if it is unknown. Cheap. */
const struct model_kind_info *model_key_kind(const char *text);
/* Formats the key prefix of a kind, restricted to `namespace_name` unless that is NULL:
 * "deployments.apps/", "pods/default/". Returns `text`. */
const char *model_key_prefix(const struct model_kind_info *info, const char *namespace_name,
                             char text[static MODEL_KEY_TEXT_BYTES_MAX]);

/* Like `model_key_format` and `model_key_prefix`, with a buffer that lasts until the end of the
 * enclosing block or loop. */
#define MODEL_KEY_TEXT(key) model_key_format(key, (char[MODEL_KEY_TEXT_BYTES_MAX]){""})
#define MODEL_KEY_PREFIX(kind, namespace_name)                                                     \
    model_key_prefix(kind, namespace_name, (char[MODEL_KEY_TEXT_BYTES_MAX]){""})

/* Returns the name in a formatted key, which must be valid. */
static inline const char *model_key_name(const char *text)
{
    return strrchr(text, '/') + 1;
}

#endif
