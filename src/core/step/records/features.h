/* The table of features (shoal/features.h), and the objects that use them (proto/state.md 3.13). */
#ifndef SHOAL_STEP_RECORDS_FEATURES_H
#define SHOAL_STEP_RECORDS_FEATURES_H

#include "model/kind.h"
#include "shoal/core.h"

struct store_request;

/* One way to use a feature. A feature may have several rows. */
struct feature {
    const char *id; /* The name of its macro. */
    uint16_t schema;
    /* Completes "cannot use ...". NULL if no object uses the feature, because its code falls back
     * to the earlier behavior whenever an older agent is a member. */
    const char *name;
    /* An object uses the feature if it has this kind or key prefix, contains `text`, and passes
     * `confirms`. Without a kind and a prefix, the row is about every kind that describes pods. */
    const struct model_kind_info *kind;
    const char *prefix;
    const char *text;                    /* May be NULL. */
    bool (*confirms)(struct bytes body); /* May be NULL. */
};

/* Returns a row, or NULL after the last one. */
const struct feature *feature_at(size_t index);
/* Returns the newest feature that the object uses, or NULL. */
const struct feature *feature_used_by(const char *key, struct bytes body);

/* Sets `write->schema`, once the body is final. Fails with ERROR_UNSUPPORTED if a user starts to
 * use a feature that some member lacks. */
int features_stamp(const struct core *core, bool by_user, struct store_request *write,
                   struct error *error);

#endif
