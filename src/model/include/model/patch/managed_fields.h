/* Server-side apply and metadata.managedFields, as in Kubernetes. To keep objects small, the fields
 * that `shoal apply` writes are not listed. Until there is an Apply entry, all unlisted fields
 * belong to the original applier. The first apply by another manager moves them to a
 * "before-first-apply" entry. */
#ifndef SHOAL_MODEL_PATCH_MANAGED_FIELDS_H
#define SHOAL_MODEL_PATCH_MANAGED_FIELDS_H

#include <jansson.h>

#include "model/load.h"
#include "model/schema/schema.h"

/* The field manager of `shoal apply`. */
#define MODEL_MANAGER_SHOAL "shoal"
/* The Kubernetes limit for a manager's name. */
#define MODEL_MANAGER_CHARS_MAX 128

/* Converts custom objects whose definition has a conversion webhook. */
struct model_converter {
    /* Replaces `*object`, which may be shared. Leaves it as it is after a failure. */
    void (*convert)(struct model_converter *converter, const char *api_version, json_t **object);
};

struct model_writer {
    const char *manager;               /* Manager name, such as "kubectl-edit". */
    const char *api_version;           /* The version of the request. */
    const char *subresource;           /* "" if there is none. */
    const char *time;                  /* RFC 3339, or "" to record none. */
    struct model_converter *converter; /* Needed only for those objects. */
};

/* Applies `config` to `live` (NULL if the object does not exist) and returns a new reference.
 * `config` takes precedence, and fields that the manager applied earlier but now omits are removed.
 * Both inputs are API objects. The result lacks the managedFields of `live`. */
json_t *model_apply_merge(json_t *live, json_t *config, const struct model_kind_info *kind,
                          const struct model_writer *writer);

/* The documents of one write. None of them is modified. */
struct model_managed_write {
    const struct model_kind_info *kind;
    json_t *live;  /* The stored object, or NULL for a create. */
    json_t *after; /* The object to store, validated and defaulted. */
    /* For an apply: its body. */
    json_t *config;
    /* For other writes, optional: the object as the client sent it. It may replace the entries,
     * and it tells the client's values from those that the server chose. */
    const json_t *request;
    /* For other writes, optional: `live` as clients read it. Writing back a computed value does not
     * make a client its owner. */
    json_t *shown;
};

/* Returns true if an apply to `live`, which may be NULL, records no managers at all. */
bool model_apply_is_unlisted(const json_t *live, const struct model_writer *writer);

/* Called for a field that an apply changes, but that the manager of `entry` owns. */
typedef void (*model_conflict)(void *context, const json_t *entry, const char *path);

/* Compute managedFields after an apply, and after any other write. They return a new reference, or
 * NULL if there are no entries. An apply is forced if `conflict` is NULL. */
json_t *model_apply_managed(const struct model_managed_write *write,
                            const struct model_writer *writer, model_conflict conflict,
                            void *context);
json_t *model_update_managed(const struct model_managed_write *write,
                             const struct model_writer *writer);

/* Sorts entries as Kubernetes does: applies first, then by time and manager. */
void model_managed_sort(json_t *entries);
/* Returns true if an entry of managedFields lists fields of the status. */
bool model_manages_status(const json_t *entry);

/* Inserts `managed` (may be NULL) into the object's canonical JSON, which must not have
 * managedFields yet. */
void model_object_set_managed(struct model_object *object, json_t *managed);

/* Returns the dotted path of the field that the scale subresource writes. `kind` owns it. */
const char *model_replicas_path(const struct model_kind_info *kind);

#endif
