/* DeleteOptions and the handlers that delete objects. */
#ifndef SHOAL_API_WRITE_DELETE_H
#define SHOAL_API_WRITE_DELETE_H

#include "src/api/auth/authorize.h"
#include "src/api/write/stages.h"

struct delete_options {
    struct preconditions preconditions;
    uint32_t grace_ms; /* Termination grace period; 0 uses the value in the pod spec. */
    bool orphans;      /* Keep the dependents. */
    bool foreground;   /* Keep the object until its dependents are gone. */
    bool dry_run;
};

/* Parses meta/v1 DeleteOptions from the body or URL. Sends an error response and returns false if
 * they are invalid. */
bool delete_options_parse(struct api_request *request, const struct model_kind_info *kind,
                          struct delete_options *ret_options);
/* Like `delete_options_parse`, but reads the parsed object `json`, which may be NULL. */
bool delete_options_read(struct api_request *request, const struct model_kind_info *kind,
                         const json_t *json, struct delete_options *ret_options);
/* Ends a stage: selects the stages that delete the object. */
bool delete_submit(struct write *write, const struct delete_options *options);

/* Marks `object`, the result of a deletion, as terminating if Kubernetes would: it is a Pod or a
 * Namespace, or has finalizers. `grace_ms` is as in `delete_options`. */
void delete_show_started(struct api *api, const struct model_kind_info *kind, uint32_t grace_ms,
                         json_t *object);

/* ---- delete_collection.c */
void delete_collection(struct api_request *request); /* Deletes from the request's subject. */
#endif
