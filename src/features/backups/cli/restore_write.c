#include "src/features/backups/cli/restore_write.h"

#include <string.h>

#include "base/json/list.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/admission/grants.h"
#include "model/encoding/json_field.h"
#include "model/object/annotation.h"
#include "model/object/storage_class.h"
#include "src/cli/client/catalog.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/features/backups/cli/restore_owners.h"
#include "src/features/backups/model/backup.h"

/* ---- The object to write */

/* Returns the API versions in which the cluster serves a custom resource, the storage version
 * first. The list is empty if the definition cannot be read, or if its versions need conversion.
 * It is null if the definition does not exist. */
static const json_t *served_versions(const struct restore *restore, const char *name)
{
    struct error error = ERROR_INIT; /* The write of the object reports other failures. */
    json_t *served = json_object_get(restore->versions, name), *definition = NULL;
    if (served != NULL)
        return served;
    (void)resource_get(restore->client, &model_kind_customresourcedefinition, "", name, &definition,
                       &error);
    served = error.code == ERROR_NOT_FOUND ? json_null() : json_array();
    const json_t *versions = field_at(definition, "spec.versions");
    bool converts = string_equal(field_text(definition, "spec.conversion.strategy"), "Webhook");
    for (size_t i = 0; i < json_array_size(versions) && !converts; i++) {
        const json_t *version = json_array_get(versions, i);
        if (field_true(version, "served"))
            json_array_insert_new(served,
                                  field_true(version, "storage") ? 0 : json_array_size(served),
                                  json_sprintf("%s/%s", field_text(definition, "spec.group"),
                                               field_text(version, "name")));
    }
    json_decref(definition);
    json_object_set_new(restore->versions, name, served);
    return json_object_get(restore->versions, name);
}

bool restore_use_served_version(const struct restore *restore, json_t *object)
{
    const json_t *served = served_versions(restore, field_text(object, "shoal.definition"));
    if (json_list_has(served, field_text(object, "apiVersion")))
        return true;
    if (json_array_size(served) > 0)
        json_object_set(object, "apiVersion", json_array_get(served, 0));
    return !json_is_null(served);
}

int restore_prepare(const struct restore *restore, const struct backup_object *object,
                    json_t **ret_json, struct error *error)
{
    *ret_json = json_deep_copy(object->json);
    json_t *metadata = json_object_get(*ret_json, "metadata");
    json_object_del(metadata, "deletionTimestamp");
    json_object_del(metadata, "deletionGracePeriodSeconds");
    /* The cluster issues a new token. The old one is bound to its account's UID, and deleting its
     * Secret has revoked it. */
    if (model_kind_info(object->key.kind) == &model_kind_secret &&
        string_equal(field_text(*ret_json, "type"), BACKUP_TOKEN_SECRET_TYPE))
        json_object_del(*ret_json, "data");
    return restore_owners_resolve(restore, object->key.namespace_name, *ret_json, error);
}

/* ---- Writing */

static int send_once(const struct restore *restore, const struct client_request *request,
                     bool warns, unsigned *ret_status, bool *ret_changed, struct error *error)
{
    struct client_response response;
    if (client_request(restore->client, request, &response, error) < 0)
        return -1;
    int result = client_response_check(&response, error);
    *ret_status = (unsigned)response.status;
    *ret_changed = !string_equal(response.result, "unchanged");
    for (size_t i = 0; i < response.warnings_count && warns; i++)
        output_warning(restore->cli, response.warnings[i]);
    client_response_fini(&response);
    return result;
}

/* A custom object that violates its schema was stored before the schema was tightened. It is
 * written all the same if the user may do so. `path` must have a query. */
static int send_document(const struct restore *restore, struct client_request request,
                         struct buf *path, const json_t *document, bool is_custom,
                         bool *ret_changed, struct error *error)
{
    struct error ignored = ERROR_INIT; /* The first error says more. */
    unsigned status = 0;
    request.path = buf_text(path);
    request.json = document;
    const bool warns = is_custom; /* The cluster warns about dropped fields. */
    int result = send_once(restore, &request, warns, &status, ret_changed, error);
    if (is_custom && status == 422) {
        buf_append_text(path, "&schemaValidation=Ignore");
        request.path = buf_text(path);
        result = send_once(restore, &request, warns, &status, ret_changed, &ignored);
        if (result == 0) {
            error_prefix(error, "ignoring a violation of the current schema");
            output_warning(restore->cli, error->message);
        }
    }
    return result;
}

static int write_once(const struct restore *restore, const struct backup_object *object,
                      const json_t *json, bool exists, bool dry_run, bool *ret_changed,
                      struct error *error)
{
    buf_auto_t path = BUF_INIT;
    const struct model_kind_info *kind = backup_object_kind(restore->cli, object);
    resource_path(kind, object->key.namespace_name, exists ? object->key.name : NULL, &path);
    /* A stored custom object keeps the fields that were later removed from its schema. */
    buf_printf(&path, "?fieldManager=shoal&fieldValidation=%s%s",
               kind->is_custom ? "Warn" : "Strict", dry_run ? "&dryRun=All" : "");
    const struct client_request request = {.method = exists ? "PUT" : "POST",
                                           .content_type = "application/json"};
    return send_document(restore, request, &path, json, kind->is_custom, ret_changed, error);
}

/* A Job or CronJob can be older than a quota that it does not fit. The cluster accepts it only if
 * it is suspended, which loses nothing, because it could not start anyway. */
static int create_once(const struct restore *restore, const struct backup_object *object,
                       json_t *json, bool dry_run, bool *ret_changed, struct error *error)
{
    if (write_once(restore, object, json, false, dry_run, ret_changed, error) == 0)
        return 0;
    if (error->cause != CAUSE_QUOTA_TOO_SMALL)
        return -1;
    json_object_set_new(json_object_get(json, "spec"), "suspend", json_true());
    if (write_once(restore, object, json, false, dry_run, ret_changed, &ERROR_INIT) < 0)
        return -1;
    error_prefix(error, "restoring the object as suspended");
    output_warning(restore->cli, error->message);
    *error = ERROR_INIT;
    return 0;
}

/* Returns true if that changes `current`. */
static bool copy_saved_annotation(const struct backup_object *object, const char *name,
                                  json_t *current)
{
    json_t *saved = json_object_get(field_at(object->json, "metadata.annotations"), name);
    if (saved == NULL ||
        json_equal(saved, json_object_get(field_at(current, "metadata.annotations"), name)))
        return false;
    model_annotate(current, name, json_incref(saved));
    return true;
}

int restore_write_usage(const struct restore *restore, const struct backup_object *object,
                        json_t **current, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    if (!model_kind_info(object->key.kind)->defines_namespace || *current == NULL ||
        (restore->overwrite && !object->is_implied))
        return 0;
    /* Like the other grants, host ports are restored only if they are missing. */
    const bool adds_ports = json_object_get(field_at(*current, "metadata.annotations"),
                                            MODEL_ANNOTATION_HOST_PORTS) == NULL &&
                            copy_saved_annotation(object, MODEL_ANNOTATION_HOST_PORTS, *current);
    if (!copy_saved_annotation(object, MODEL_ANNOTATION_USED_BY, *current) && !adds_ports)
        return 0;
    json_t *json = *current;
    *current = NULL;
    resource_path(&model_kind_namespace, NULL, object->key.name, &path);
    buf_printf(&path, "?fieldManager=shoal%s", restore->dry_run ? "&dryRun=All" : "");
    return client_call_json(restore->client, "PUT", buf_text(&path), json, current, error);
}

/* A PVC without a class keeps the built-in one, even if another one has become the default. It
 * names the class only then, so that it otherwise stays as it is in the backup.
 * A dry run shows the default that applies, also to a user who may not list classes. */
static int keep_builtin_class(const struct restore *restore, const struct backup_object *object,
                              json_t *json, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *created = NULL;
    resource_path(&model_kind_persistentvolumeclaim, object->key.namespace_name, NULL, &path);
    buf_append_text(&path, "?dryRun=All");
    /* A quota may forbid the default class. Any other denial also stops the real write. */
    const bool has_failed = client_call_json(restore->client, "POST", buf_text(&path),
                                             json_incref(json), &created, error) < 0;
    if (has_failed && error->code != ERROR_DENIED)
        return -1;
    *error = ERROR_INIT;
    const char *name = field_text(created, "spec.storageClassName");
    if (has_failed || (name[0] != '\0' && !string_equal(name, MODEL_CLASS_BUILTIN)))
        json_object_set_new(json_object_get(json, "spec"), "storageClassName",
                            json_string(MODEL_CLASS_BUILTIN));
    return 0;
}

int restore_write(const struct restore *restore, const struct backup_object *object, json_t *json,
                  const json_t *current, bool dry_run, bool *ret_changed, struct error *error)
{
    const struct model_kind_info *kind = backup_object_kind(restore->cli, object);
    json_t *metadata = json_object_get(json, "metadata");
    if (current == NULL && !dry_run && model_backup_is_claim(kind) &&
        model_claim_lacks_class(json) && keep_builtin_class(restore, object, json, error) < 0)
        return -1;
    if (current == NULL)
        return create_once(restore, object, json, dry_run, ret_changed, error);
    json_object_set_new(metadata, "uid", json_string(field_text(current, "metadata.uid")));
    if (!restore->overwrite) /* Who wrote a field makes no difference. */
        json_object_del(metadata, "managedFields");
    /* A version can conflict with a change of the status, so it is sent only if it is required. */
    if (!kind->is_custom && !kind->defines_resource) {
        int result = write_once(restore, object, json, true, dry_run, ret_changed, error);
        if (result == 0 || error->cause != CAUSE_VERSION_REQUIRED)
            return result;
    }
    json_object_set(metadata, "resourceVersion", field_at(current, "metadata.resourceVersion"));
    return write_once(restore, object, json, true, dry_run, ret_changed, error);
}

int restore_write_status(const struct restore *restore, const struct backup_object *object,
                         struct error *error)
{
    buf_auto_t path = BUF_INIT;
    if (object->status == NULL || restore->dry_run)
        return 0;
    json_auto_t *typed = json_copy(object->json);
    json_auto_t *patch = json_pack("[{s:s, s:s, s:O}]", "op", "add", "path", "/status", "value",
                                   json_object_get(object->status, "status"));
    json_object_update(typed, object->status);
    (void)restore_use_served_version(restore, typed);
    resource_path(catalog_add_stored(restore->cli, typed), object->key.namespace_name,
                  object->key.name, &path);
    buf_append_text(&path, "/status?fieldManager=shoal");
    const struct client_request request = {.method = "PATCH",
                                           .content_type = "application/json-patch+json"};
    int result = send_document(restore, request, &path, patch, true, &(bool){false}, error);
    return result < 0 && error->code != ERROR_NOT_FOUND ? error_prefix(error, "its status") : 0;
}
