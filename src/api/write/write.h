/* Writes, deletions and admission control. */
#ifndef SHOAL_API_WRITE_WRITE_H
#define SHOAL_API_WRITE_WRITE_H

#include "request/request.h"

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
/* Submits the write and responds with the object. If `present` is not NULL, it takes ownership of
 * the object and returns the response body.
 *
 * The key's coordinator decides the write. If its version differs from the one that this node has
 * at the time of the call, the whole request is handled again on the newer version. A handler must
 * therefore have no side effects before it calls this function.
 *
 * A request that its handler has not admitted (admission/admit.h) is admitted here. */
void write_submit(struct api_request *request, const struct model_kind_info *kind,
                  const struct core_request *core_request, json_t *(*present)(json_t *object));

/* ---- write.c */
/* Copies dryRun and ack from the URL into `request`. Sends an error response and returns false if
 * they are invalid. */
bool write_begin(struct api_request *request, const struct model_kind_info *kind,
                 struct core_request *core_request);
/* The part of `write_begin` that does not depend on the kind. */
bool write_parse_options(struct api_request *request, struct core_request *core_request);
/* Passes the document through the stages of pipeline.h. `request` must have its verb set and have
 * been passed to `write_begin`. */
void write_document(struct api_request *request, const struct resource_path *path, json_t *json,
                    struct core_request *core_request, json_t *(*present)(json_t *object));
void write_object(struct api_request *request, const struct resource_path *path,
                  enum core_verb verb);
/* Returns a new reference to the stored object at `path`, as clients see it. Sends an error
 * response and returns NULL on failure. */
json_t *write_current(struct api_request *request, const struct resource_path *path);
bool write_patch(struct api_request *request, json_t **document,
                 const struct model_schema_object *schema);
bool write_is_apply(const struct api_request *request);
/* Responds with 415 and returns false unless `write_patch` can apply the request. */
bool write_accepts_patch_type(struct api_request *request);
void patch_object(struct api_request *request, const struct resource_path *path);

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
/* Like `write_document`, for the server-side apply of `config`. */
void apply_config(struct api_request *request, const struct resource_path *path, json_t *config,
                  struct core_request *core_request, json_t *(*present)(json_t *object));
void apply_object(struct api_request *request, const struct resource_path *path);

#endif
