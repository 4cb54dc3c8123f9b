/* The replicated records of a workload's templates (proto/placement.md 19). They are JobProgress
 * objects, which clients cannot write. UID.template.HASH is a *saved template*: a version of the
 * workload that has this template. */
#ifndef SHOAL_CONTROLLERS_TEMPLATES_SAVED_TEMPLATES_H
#define SHOAL_CONTROLLERS_TEMPLATES_SAVED_TEMPLATES_H

#include "src/core/controllers/control_internal.h"

struct saved_template {
    uint64_t template_hash;
    uint64_t generation; /* Of the workload's version; 0 if there is no such template. */
    struct bytes body;   /* That version, borrowed. */
    uint64_t writer;     /* The node that wrote the record, or 0. */
};

struct saved_key {
    char text[MODEL_KEY_TEXT_BYTES_MAX];
};

struct saved_key saved_template_key(const struct control_workload *workload,
                                    uint64_t template_hash);
/* Parses no JSON. The result is zeroed if `object` is NULL or malformed. */
struct saved_template saved_read(const struct store_object *object);
/* Appends the hash of each saved template, as a uint64_t. */
void saved_list(const struct store *store, const struct control_workload *workload,
                struct buf *hashes);
/* Deletes the record if `saved` is NULL. */
bool saved_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                 const char *key, const struct saved_template *saved);
/* Returns true if the object holds a template of a workload that still has an unfinished pod. */
bool saved_awaits_pods(const struct store *store, const char *key);

#endif
