/* Writes, deletions and admission control. */
#ifndef SHOAL_API_WRITE_WRITE_H
#define SHOAL_API_WRITE_WRITE_H

#include "stages.h"

/* ---- ack.c */
/* Maximum ackTimeout. It must be shorter than REQUEST_TIMEOUT_MS. */
#define ACK_TIMEOUT_S_MAX 25
/* Parses the ack parameters. A timeout of 0 selects the default. Sends an error
 * response and returns false if they are invalid. */
bool ack_parse(struct api_request *request, enum core_ack *ret_ack, uint32_t *ret_timeout_ms);

/* ---- limit_ranges.c */
/* Gives a LimitRange without a name a random one, as Kubernetes does. */
bool limitrange_choose(struct api_request *request, const struct resource_path *path, json_t *json);
/* Applies the defaults of the namespace's LimitRanges to a document before validation. */
void limitranges_complete(struct api *api, const struct resource_path *path, json_t *json);
/* Adds an error to `issues` for each violation of a LimitRange. */
void limitranges_check(struct api *api, const struct model_object *object,
                       struct model_issues *issues);
/* Checks the object against the LimitRanges. Sends an error response and returns false if it
 * fails. */
bool limitranges_allow(struct api_request *request, const struct model_object *object);

/* ---- quotas.c */
/* Checks the object against the ResourceQuotas of its namespace. Sends an error response and
 * returns false if it does not fit. */
bool quotas_allow(struct api_request *request, const char *key, const struct model_object *object);
json_t *quota_status(struct api *api, const struct core_object *object);

/* ---- disruption_budgets.c */
json_t *budget_status(struct api *api, const struct core_object *object);

/* ---- admission.c */
/* Runs the admission checks. Sends an error response and returns false on
 * denial. */
bool admission_allows(struct api_request *request, const char *key,
                      const struct model_object *object);
/* Checks an object with a pod template against the user's privileges and against Pod Security. */
bool admission_allows_privileges(struct api_request *request, const struct model_object *object);
/* The checks of `admission_allows` that are skipped if a write neither changes nor adds pods. */
bool admission_allows_usage(struct api_request *request, const char *key,
                            const struct model_object *object);

/* ---- submit.c */
/* Admit and commit `core_request`, and respond. The key's coordinator decides the commit. If its
 * version differs from this node's, the write reads the newer one and tries again. */
extern const struct write_stage write_submit_stages[];

/* ---- validate.c */
/* Fills in fields that clients omit because the URL implies them (client-go sends neither kind nor
 * apiVersion), and generates a name for generateName. */
void write_complete(const struct write *write, json_t *json);
/* Responds and returns false unless the completed document names the object in the URL. */
bool write_matches_url(const struct write *write, const json_t *json);
/* A stage that applies defaults to a copy of `document`, validates it, and sets `object`. */
bool write_validate(struct write *write);

/* ---- pipeline.c. These end a stage: they select the stages that store `document`. */
bool write_document(struct write *write);
bool write_binding(struct write *write); /* Assigns a pod to a node, which no update may do. */

/* ---- write.c. A function that returns false or NULL has responded, or has recorded a need. */
/* Copies dryRun and ack from the URL into `core_request`. */
bool write_parse_options(struct api_request *request, struct core_request *core_request);
/* Like `write_parse_options`, and checks that the kind is writable. */
bool write_begin(struct api_request *request, const struct model_kind_info *kind,
                 struct core_request *core_request);
bool write_read_options(struct write *write); /* `write_begin` as the first stage of a write. */
/* Returns true if the write of a custom object has schemaValidation=Ignore, and may have it. */
bool write_skips_schema(const struct api_request *request);
/* Returns a new reference to the stored object, as clients see it. */
json_t *write_current(struct write *write);
/* Applies the request's patch to `*document`, which it may replace. */
bool write_patch(struct api_request *request, json_t **document,
                 const struct model_schema_object *schema);
bool write_is_apply(const struct api_request *request);
/* Responds with 415 and returns false unless `write_patch` can apply the request. */
bool write_accepts_patch_type(struct api_request *request);
void write_object(struct api_request *request); /* Handles POST and PUT. */
void patch_object(struct api_request *request);

/* ---- delete.c */
void delete_object(struct api_request *request, const struct resource_path *path);

/* ---- scale.c */
/* Returns the Scale of an object as clients see it. Takes ownership of `object`. */
json_t *scale_of_object(const struct model_kind_info *kind, json_t *object);
void scale_handle(struct api_request *request, const struct resource_path *path);

/* ---- apply.c */
/* Parses the body of a server-side apply, after `write_parse_options` has accepted it. Sends an
 * error response and returns NULL on failure. */
json_t *apply_read_config(struct api_request *request, const struct model_schema_object *schema);
/* A stage that merges `config` into the stored object, and continues as `write_document` does. */
bool apply_merge(struct write *write);
extern const struct write_stage apply_stages[];

#endif
