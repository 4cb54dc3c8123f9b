/* Selects logs by their origin (api/log_origin.h), which is a JSON object: {"scope": the identity
 * of the namespace, "owners": [object key, ...], "metadata": {"labels": {...}}}. */
#ifndef SHOAL_API_STREAMS_LOG_ORIGIN_H
#define SHOAL_API_STREAMS_LOG_ORIGIN_H

#include "base/log_source.h"
#include "model/object/owner.h"
#include "model/object/selectors.h"
#include "src/api/request/request.h"

/* Distinguishes a namespace from earlier ones with the same name. */
struct log_scope {
    char id[MODEL_UID_TEXT_BYTES]; /* "" if the namespace does not exist. */
    wall_ms_t created_wall_ms;
};

struct log_filter {
    struct log_scope scope;
    const char *pod_name; /* May be NULL, like the following. */
    const char *owner_key;
    const struct model_query *labels;
};

struct log_scope log_scope_of(struct api *api, const char *namespace_name);
/* Returns the scope of a peer's query: that of the node that authorized it, if it names one. */
struct log_scope log_scope_of_query(struct api_request *request, const char *namespace_name);
bool log_filter_matches(const struct log_filter *filter, const struct log_source *source);

#endif
