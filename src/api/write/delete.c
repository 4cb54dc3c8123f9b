/* Deletes a single object, with its propagation policy and grace period. */
#include "src/api/write/delete.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/adoption.h"
#include "shoal/evictions.h"
#include "shoal/quarantine.h"
#include "src/api/admission/admit.h"
#include "src/api/admission/port_conflicts.h"
#include "src/api/request/failures.h"
#include "src/api/write/write.h"

/* ---- DeleteOptions */

#define GRACE_S_MAX 86400
#define JOB_WARNING                                                                                \
    "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background " \
    "to remove them or set propagationPolicy=Orphan to suppress this warning"

/* Parses the propagation policy for the object's dependents. */
static bool parse_propagation(struct api_request *request, const struct model_kind_info *kind,
                              const json_t *json, struct delete_options *options)
{
    const char *policy = field_text(json, "propagationPolicy");
    if (policy[0] == '\0' && request_query(request, "propagationPolicy") != NULL)
        policy = request_query(request, "propagationPolicy");
    options->orphans = string_equal(policy, "Orphan") || field_true(json, "orphanDependents");
    options->foreground = string_equal(policy, "Foreground");
    if (!options->orphans && policy[0] != '\0' &&
        !STRING_IS_ONE_OF(policy, "Background", "Foreground")) {
        respond_bad_option(request, "propagationPolicy", "FieldValueNotSupported",
                           "must be Background, Foreground or Orphan");
        return false;
    }
    if (policy[0] == '\0' && !json_is_boolean(json_object_get(json, "orphanDependents")) &&
        model_orphans_pods_by_default(kind)) {
        options->orphans = true;
        if (kind->runs_to_completion)
            respond_warning(request, JOB_WARNING);
    }
    return true;
}

/* Parses the grace period in seconds; -1 if none is given. Responds and returns false if it is
 * invalid. */
static bool parse_grace(struct api_request *request, const json_t *json, json_int_t *ret_s)
{
    const char *text = request_query(request, "gracePeriodSeconds");
    const json_t *given = json_object_get(json, "gracePeriodSeconds");
    char *end = NULL;
    *ret_s = -1;
    if (json_is_integer(given))
        *ret_s = json_integer_value(given);
    else if (text != NULL && text[0] != '\0')
        *ret_s = strtoll(text, &end, 10);
    bool wrong = (given != NULL && !json_is_null(given) && !json_is_integer(given)) ||
                 (end != NULL && *end != '\0') || *ret_s < -1 || *ret_s > GRACE_S_MAX;
    if (wrong)
        respond_failure(request, 422, "Invalid", NULL,
                        "gracePeriodSeconds: must be a number from 0 to %d", GRACE_S_MAX);
    return !wrong;
}

bool delete_options_read(struct api_request *request, const struct model_kind_info *kind,
                         const json_t *json, struct delete_options *ret_options)
{
    json_int_t grace_s = -1;
    *ret_options = (struct delete_options){.grace_ms = 0};
    if (!body_preconditions(request, json_object_get(json, "preconditions"),
                            &ret_options->preconditions) ||
        !parse_grace(request, json, &grace_s) ||
        !parse_propagation(request, kind, json, ret_options))
        return false;
    if (grace_s >= 0)
        ret_options->grace_ms = grace_s > 0 ? (uint32_t)grace_s * 1000 : CORE_GRACE_FORCED_MS;
    ret_options->dry_run = json_array_size(json_object_get(json, "dryRun")) > 0;
    return true;
}

bool delete_options_parse(struct api_request *request, const struct model_kind_info *kind,
                          struct delete_options *ret_options)
{
    json_auto_t *json = NULL;
    if (request->body.size_bytes > 0) {
        json = body_document(request);
        if (json == NULL)
            return false;
    }
    return delete_options_read(request, kind, json, ret_options);
}

/* ---- Deleting an object */

/* Returns true for an object that is not stored, and that Kubernetes would create again at once. */
static bool is_regenerated(struct api *api, const struct resource_path *path)
{
    json_auto_t *generated = api_kind(path->kind)->follows_services ? object_find(api, path) : NULL;
    return generated != NULL || implicit_exists(api, path);
}

static bool check_deletion(struct write *write)
{
    struct api_request *request = write->request;
    const struct resource_path *path = &write->path;
    const struct api_kind *hooks = api_kind(path->kind);
    struct model_key key;
    struct store_object stored;
    if (!write_path_key(write, &key)) {
        respond_failure(request, 400, "BadRequest", NULL, "invalid object name");
        return false;
    }
    write->core_request.key = model_key_format(&key, write->key);
    if (hooks->is_permanent != NULL && hooks->is_permanent(path->name))
        respond_failure(request, 403, "Forbidden", NULL, "the %s %s cannot be deleted",
                        path->kind->singular, path->name);
    else if (!core_raw_object(write->api->host.core, write->key, &stored) &&
             is_regenerated(write->api, path))
        implicit_respond_deleted(request, path);
    else if (exposure_allows_deletion(request, path) &&
             status_is_unchanged_since(request, path, write->preconditions.hlc))
        return write_continue(write, write_submit_stages);
    return false;
}

bool delete_submit(struct write *write, const struct delete_options *options)
{
    static const struct write_stage stages[] = {
        {WRITE_VALIDATING, check_deletion},
        WRITE_STAGES_END,
    };
    struct core_request *request = &write->core_request;
    write->preconditions = options->preconditions;
    request->verb = CORE_DELETE;
    request->dry_run = request->dry_run || options->dry_run;
    request->grace_ms = options->grace_ms;
    request->orphans = options->orphans;
    request->foreground = options->foreground;
    request->precondition_hlc = write->preconditions.hlc;
    request->precondition_uid = write->preconditions.has_uid ? write->preconditions.uid : NULL;
    return write_continue(write, stages);
}

/* Kubernetes returns the deleted object only for these kinds. Typed clients depend on it. */
static bool returns_object(const struct model_kind_info *kind)
{
    static const bool kinds[MODEL_KINDS_COUNT] = {
        [MODEL_KIND_NAMESPACE] = true,
        [MODEL_KIND_PERSISTENTVOLUMECLAIM] = true,
        [MODEL_KIND_PERSISTENTVOLUME] = true,
        [MODEL_KIND_POD] = true,
        [MODEL_KIND_PODTEMPLATE] = true,
        [MODEL_KIND_RESOURCEQUOTA] = true,
        [MODEL_KIND_SERVICEACCOUNT] = true,
        [MODEL_KIND_SERVICE] = true,
        [MODEL_KIND_STORAGECLASS] = true,
        [MODEL_KIND_CSIDRIVER] = true,
        [MODEL_KIND_CSINODE] = true,
        [MODEL_KIND_VOLUMEATTACHMENT] = true,
        [MODEL_KIND_VOLUMEATTRIBUTESCLASS] = true,
    };
    return kinds[kind->kind];
}

void delete_show_started(struct api *api, const struct model_kind_info *kind, uint32_t grace_ms,
                         json_t *object)
{
    json_t *metadata = json_object_get(object, "metadata");
    bool lingers = kind->standalone || kind->defines_namespace ||
                   json_object_get(metadata, "finalizers") != NULL;
    if (!lingers || json_object_get(metadata, "deletionTimestamp") != NULL)
        return;
    int64_t grace_s = kind->standalone
                          ? delete_grace_s(object, grace_ms != 0 ? (int64_t)grace_ms / 1000 : -1)
                          : 0;
    int64_t generation = field_number(metadata, "generation", 0);
    field_set_time(metadata, "deletionTimestamp", api_now(api).wall_ms + (uint64_t)grace_s * 1000);
    if (kind->defines_namespace)
        json_object_set_new(json_object_get(object, "status"), "phase", json_string("Terminating"));
    else
        json_object_set_new(metadata, "deletionGracePeriodSeconds", json_integer(grace_s));
    if (generation > 0)
        json_object_set_new(metadata, "generation", json_integer(generation + 1));
}

static bool read_deletion(struct write *write)
{
    struct delete_options options;
    write->present = returns_object(write->path.kind) ? NULL : delete_status;
    return delete_options_parse(write->request, write->path.kind, &options) &&
           delete_submit(write, &options);
}

void delete_object(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, write_read_options},
        {WRITE_READING, read_deletion},
        WRITE_STAGES_END,
    };
    const struct api_kind *kind = api_kind(path->kind);
    if (kind->is_builtin != NULL && kind->is_builtin(path->name))
        respond_failure(request, 403, "Forbidden", NULL,
                        "%s \"%s\" is built in and cannot be changed", path->kind->plural,
                        path->name);
    else
        write_start(request, stages);
}
