/* Writes, deletions and admission control. */
#ifndef SHOAL_API_WRITE_WRITE_H
#define SHOAL_API_WRITE_WRITE_H

#include "src/api/write/stages.h"

/* ---- ack.c */
/* Maximum ackTimeout. It must be shorter than REQUEST_TIMEOUT_MS. */
#define ACK_TIMEOUT_S_MAX 25
/* Parses the ack parameters. A timeout of 0 selects the default. Sends an error
 * response and returns false if they are invalid. */
bool ack_parse(struct api_request *request, enum core_ack *ret_ack, uint32_t *ret_timeout_ms);

/* ---- pod_security_admission.c */
/* Runs the admission checks. Sends an error response and returns false on
 * denial. */
bool admission_allows(struct api_request *request, const char *key,
                      const struct model_object *object);
/* Checks an object with a pod template against the level of its namespace and the trust in it. */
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
bool write_is_resize(
    const struct api_request *request); /* It is for the subresource pods/resize. */
/* Checks that the request may replace `before` with `after`. Responds and returns false if not. */
bool write_may_update(struct api_request *request, struct bytes before, struct bytes after);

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

/* ---- server_side_apply.c */
/* Parses the body of a server-side apply, after `write_parse_options` has accepted it. Sends an
 * error response and returns NULL on failure. */
json_t *apply_read_config(struct api_request *request, const struct model_schema_object *schema);
/* A stage that merges `config` into the stored object, and continues as `write_document` does. */
bool apply_merge(struct write *write);
extern const struct write_stage apply_stages[];

/* ---- pod_security_admission.c */
/* Warns about existing workloads that violate the namespace's new Pod Security level. Always
 * returns true. */
bool namespace_admit(struct api_request *request, const struct model_object *namespace);

/* ---- custom_objects.c */
/* These two return like `conversion_require`, and do nothing for a built-in kind. The first gives
 * `*stored`, a result of `write_stored`, the form in which field managers compare it. The second
 * turns a result of `custom_load` into the body to store. */
bool custom_live(struct api_request *request, const struct resource_path *path, json_t **stored);
/* The `choose` hook of custom objects. */
bool custom_choose(struct api_request *request, const struct resource_path *path, json_t *json);
/* Like `model_load_json_as`. `custom_choose` must have succeeded. */
int custom_load(struct api_request *request, const struct resource_path *path, json_t *json,
                enum model_unknown unknown, struct model_object *ret_object,
                struct model_issues *ret_issues);
bool custom_store(struct api_request *request, const struct resource_path *path,
                  struct model_object *object);

/* ---- preconditions.c */
bool status_is_unchanged_since(struct api_request *request, const struct resource_path *path,
                               uint64_t revision);
/* Checks that the status of the object at `path` has not changed since the resourceVersion in
 * `document`, if it has one. Responds with 409 and returns false otherwise. */
bool status_is_unchanged(struct api_request *request, const struct resource_path *path,
                         const json_t *document);

/* ---- reviewed_objects.c */
/* Builds the objects that mutating webhooks see, if any applies. */
bool admit_show_document(struct write *write);
/* Runs the mutating phase on them, and may replace the document. */
bool admit_mutate_document(struct write *write);
/* Admits a write that is ready for the core, unless it is admitted already. Runs the validating
 * phase on the object that would result, or both phases on a deletion. */
bool admit_submission(struct write *write);

#endif
