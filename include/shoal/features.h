/* Feature gates keep a change off until every node implements it (docs/development/extending.md).
 * Each gate is a macro CORE_FEATURE_NAME in this file, whose value is the schema version that
 * introduced it. */
#ifndef SHOAL_FEATURES_H
#define SHOAL_FEATURES_H

#include "model/kind.h"
#include "shoal/core.h"

#define CORE_FEATURE_TEMPORARY_NODES 14
#define CORE_FEATURE_FLAPPING_NODES  14
#define CORE_FEATURE_BACKUP_PERIODS  14

/* One way in which objects use a feature. The core rejects such an object while a member lacks the
 * feature, and keeps older agents out while the object exists. */
struct core_feature {
    uint16_t schema;  /* 0 ends a table. */
    const char *name; /* Completes "cannot use ...". */
    /* An object uses the feature if it has this kind or key prefix, contains `text`, and passes
     * `confirms`. Without a kind and a prefix, the row is about every kind that describes pods. */
    const struct model_kind_info *kind;
    const char *prefix;
    const char *text;                    /* Part of the canonical JSON. May be NULL. */
    bool (*confirms)(struct bytes body); /* May be NULL. */
};

/* Visits the objects with which an agent of `schema` would not start, in key order. `feature` is
 * the newest one that the object uses, or NULL if the object is quarantined or uses none that this
 * build knows. O(n). */
typedef void (*core_feature_visit)(void *context, const char *key,
                                   const struct core_feature *feature);
void core_each_above_schema(const struct core *core, uint16_t schema, core_feature_visit visit,
                            void *context);

#endif
