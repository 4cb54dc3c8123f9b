/* Restores objects from a backup into a running cluster with ordinary writes (docs/adr/0070). */
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/volume_attachment.h"
#include "src/cli/client/resource.h"
#include "src/features/backups/cli/restore_keys.h"
#include "src/features/backups/cli/restore_order.h"
#include "src/features/backups/cli/restore_owners.h"

static bool claim_exists(const struct restore *restore, const char *namespace_name,
                         const char *name)
{
    struct error error = ERROR_INIT;
    json_auto_t *claim = NULL;
    for (size_t i = 0; i < restore->objects->count && restore->dry_run; i++) {
        const struct backup_object *object = &restore->objects->items[i];
        if (object->has_data && !object->is_handled && string_equal(object->key.name, name) &&
            string_equal(object->key.namespace_name, namespace_name))
            return true;
    }
    return resource_get(restore->client, &model_kind_persistentvolumeclaim, namespace_name, name,
                        &claim, &error) == 0;
}

/* Returns true if the StatefulSet would have to create a PVC for one of its replicas. */
static bool lacks_claim(const struct restore *restore, const struct backup_object *set)
{
    const json_t *templates = field_at(set->json, "spec.volumeClaimTemplates");
    json_int_t first = json_integer_value(field_at(set->json, "spec.ordinals.start"));
    json_int_t replicas = json_integer_value(field_at(set->json, "spec.replicas"));
    buf_auto_t name = BUF_INIT;
    bool lacks = false;
    JSON_ARRAY_FOREACH (template, templates)
        for (json_int_t replica = 0; replica < replicas && !lacks; replica++) {
            buf_clear(&name);
            buf_printf(&name, "%s-%s-%" JSON_INTEGER_FORMAT, field_text(template, "metadata.name"),
                       set->key.name, first + replica);
            lacks = !claim_exists(restore, set->key.namespace_name, buf_text(&name));
        }
    return lacks;
}

static bool lacks_volume(const struct restore *restore, const struct backup_object *pvc)
{
    return !pvc->has_data && field_text(pvc->json, "spec.volumeName")[0] == '\0';
}

/* Rules for the kinds whose objects could be restored without their volume data. */
static const struct data_rule {
    bool (*lacks_data)(const struct restore *restore, const struct backup_object *object);
    const char *reason;
    /* An off-site backup has the data, so naming the object is no request to start empty. */
    const char *offsite_reason;
    /* Report the skipped object even if a controller will recreate it, because its data stays
     * missing. */
    bool reports_generated;
} data_rules[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_STATEFULSET] =
        {.lacks_data = lacks_claim,
         .reason = "it would create its PVCs empty; adopt their volumes and "
                   "run this again, or name it to start empty",
         .offsite_reason =
             "it would create its PVCs empty; restore or create them, and run this again"},
    [MODEL_KIND_PERSISTENTVOLUMECLAIM] =
        {.lacks_data = lacks_volume,
         .reason = "a backup has no volume data; if `shoal volume list` still shows it, run `shoal "
                   "volume adopt`, or name the PVC to restore it empty",
         .reports_generated = true},
};

static enum restore_stage failed_stage(const struct backup_objects *objects,
                                       const char *namespace_name)
{
    const json_t *stage = json_object_get(objects->failures, namespace_name);
    return stage != NULL ? (enum restore_stage)json_integer_value(stage) : STAGES_COUNT;
}

/* Returns true if the restore has failed before the pods of one of the object's webhooks. */
static bool lacks_webhook_pods(const struct restore *restore, const struct backup_object *object)
{
    JSON_ARRAY_FOREACH (webhook, json_object_get(object->json, "webhooks")) {
        const char *name = field_text(webhook, "clientConfig.service.namespace");
        if (name[0] != '\0' && failed_stage(restore->objects, name) <= STAGE_WORKLOADS)
            return true;
    }
    return false;
}

/* The cluster records who creates such an object, and others act on that user's authority. */
static const bool records_writer[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_CERTIFICATESIGNINGREQUEST] = true,
};

/* With an old node ID, a CSI driver would attach volumes to another host. */
static const bool describes_node[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_CSINODE] = true,
    [MODEL_KIND_VOLUMEATTACHMENT] = true,
};

/* Returns why the cluster is complete without the object, or NULL. */
static const char *why_omit(const struct backup_object *object, const json_t *current)
{
    if (current != NULL && restore_keys_is_record(object))
        return "the cluster keeps its own record of replaced tokens";
    if (object->is_named)
        return NULL;
    if (describes_node[object->key.kind])
        return "it describes a node as it was then; name it to restore it";
    if (field_at(object->json, "shoal.workload") != NULL)
        return "its workload creates a new pod; name it to restore it as a standalone Pod";
    if (field_at(object->json, "metadata.deletionTimestamp") != NULL)
        return "it was being deleted; name it to restore it";
    return NULL;
}

/* Returns why the object is not restored, or NULL if it is. */
static const char *why_skip(const struct restore *restore, const struct backup_object *object)
{
    const struct model_kind_info *kind = model_kind_info(object->key.kind);
    const struct data_rule *rule = &data_rules[kind->kind];
    bool is_strict = restore->objects->is_offsite && rule->offsite_reason != NULL;
    if ((is_strict || !object->is_named) && rule->lacks_data != NULL &&
        rule->lacks_data(restore, object))
        return is_strict ? rule->offsite_reason : rule->reason;
    if (object->is_named)
        return NULL;
    if (lacks_webhook_pods(restore, object))
        return "the namespace of its Service is incomplete, so it could block the next attempt";
    if (kind->runs_to_completion ||
        (kind->standalone &&
         !string_equal(field_text(object->json, "spec.restartPolicy"), "Always")))
        return "it would run again; name it to restore it";
    if (records_writer[kind->kind])
        return "it would name you as its requester; name it to restore it";
    return NULL;
}

static void print(const struct restore *restore, const struct backup_object *object,
                  const char *outcome, const char *reason)
{
    buf_auto_t line = BUF_INIT;
    resource_title(backup_object_kind(restore->cli, object), object->key.name, &line);
    if (object->key.namespace_name[0] != '\0')
        buf_printf(&line, " in %s", object->key.namespace_name);
    buf_printf(&line, " %s%s%s%s", outcome, restore->dry_run ? " (dry run)" : "",
               reason != NULL ? ": " : "", reason != NULL ? reason : "");
    cli_print(restore->cli, buf_text(&line));
}

static int skip(const struct restore *restore, struct backup_object *object, const char *reason)
{
    object->is_skipped = true;
    print(restore, object, "skipped", reason);
    return 0;
}

/* ---- One object */

static int create(const struct restore *restore, struct backup_object *object, json_t *json,
                  struct error *error)
{
    bool changed = false;
    const char *reason = why_skip(restore, object);
    if (reason == NULL)
        reason = restore_keys_why_skip(restore, object, NULL);
    if (reason != NULL)
        return skip(restore, object, reason);
    /* In a dry run, ignore a missing namespace, which a real run would have created. */
    if (restore_write(restore, object, json, NULL, restore->dry_run, &changed, error) < 0 &&
        !(restore->dry_run && error->code == ERROR_NOT_FOUND))
        return -1;
    object->awaits_owners = restore_owners_are_pending(json);
    if (restore_write_status(restore, object, error) < 0)
        return -1;
    print(restore, object, "restored", restore_keys_note(restore, object, NULL));
    return 0;
}

static int replace(const struct restore *restore, struct backup_object *object, json_t *json,
                   const json_t *current, struct error *error)
{
    bool changed = true;
    bool dry_run = restore->dry_run || !restore->overwrite;
    if (field_at(current, "metadata.deletionTimestamp") != NULL ||
        string_equal(field_text(current, "status.phase"), "Terminating"))
        return error_set(error, ERROR_CONFLICT,
                         "the object is being deleted; try again when it is gone");
    const char *reason = restore_keys_why_skip(restore, object, current);
    if (reason != NULL)
        return skip(restore, object, reason);
    /* An earlier run may have stopped before the owners existed. */
    if (!restore->overwrite && restore_owners_are_pending(current))
        restore_owners_copy(json, current);
    object->awaits_owners = restore_owners_are_pending(restore->overwrite ? json : current);
    if (object->is_implied)
        return 0;
    if (restore_write(restore, object, json, current, dry_run, &changed, error) < 0 &&
        restore->overwrite)
        return -1;
    if (restore->dry_run && model_kind_info(object->key.kind)->defines_namespace)
        /* The usage, which a real run would have written by now, is no difference. */
        changed = changed && !(json_equal(field_at(json, "metadata.labels"),
                                          field_at(current, "metadata.labels")) &&
                               json_equal(field_at(json, "metadata.annotations"),
                                          field_at(current, "metadata.annotations")));
    /* An earlier run may have stopped between the two writes. */
    if ((!changed || restore->overwrite) && json_object_get(current, "status") == NULL &&
        restore_write_status(restore, object, error) < 0)
        return -1;
    if (changed && !restore->overwrite)
        return skip(restore, object, "it exists and differs; --overwrite replaces it");
    print(restore, object, changed ? "replaced" : "unchanged",
          restore_keys_note(restore, object, current));
    return 0;
}

/* No key will ever decrypt such a Secret, so only a readable one of the same name lets the restore
 * continue. */
static int skip_sealed(const struct restore *restore, struct backup_object *object,
                       struct error *error)
{
    const struct model_key *key = &object->key;
    json_auto_t *current = NULL;
    if (resource_get(restore->client, backup_object_kind(restore->cli, object), key->namespace_name,
                     key->name, &current, error) < 0)
        return error->code != ERROR_NOT_FOUND
                   ? -1
                   : error_set(
                         error, ERROR_UNAVAILABLE,
                         "it could not be decrypted when it was backed up; create it yourself");
    return skip(restore, object, "it exists, and the backup does not have its values; check them");
}

/* A dry run has not created the definitions in the backup. */
static bool would_restore_definition(const struct restore *restore, const json_t *json)
{
    for (size_t i = 0; i < restore->objects->count && restore->dry_run; i++) {
        const struct model_key *key = &restore->objects->items[i].key;
        if (model_kind_info(key->kind)->defines_resource &&
            string_equal(key->name, field_text(json, "shoal.definition")))
            return true;
    }
    return false;
}

/* A new PersistentVolume is kept for its PVC. One that an earlier run has created does not differ.
 */
static void keep_for_claim(const struct backup_object *object, json_t *json, const json_t *current)
{
    if (object->claim_ref != NULL &&
        (current == NULL || json_equal(field_at(current, "spec.claimRef"), object->claim_ref)))
        json_object_set(field_at(json, "spec"), "claimRef", object->claim_ref);
}

/* Lets the restored PVC bind to the volume of a CSI driver. With the UID of a deleted PVC, the
 * volume would be released instead, and the driver might delete its data. */
static void unbind_external(json_t *json, const json_t *current)
{
    if (!model_driver_is_external(field_text(json, "spec.csi.driver")))
        return;
    json_object_del(field_at(json, "metadata.annotations"), MODEL_ANNOTATION_RELEASED);
    json_object_del(field_at(json, "spec.claimRef"), "uid");
    json_object_del(field_at(json, "spec.claimRef"), "resourceVersion");
    if (string_equal(field_text(current, "status.phase"), "Bound"))
        json_object_set(field_at(json, "spec"), "claimRef", field_at(current, "spec.claimRef"));
}

static int restore_one(const struct restore *restore, struct backup_object *object,
                       struct error *error)
{
    const struct model_key *key = &object->key;
    json_t *json = NULL, *current = NULL;
    if (object->is_sealed && restore->objects->is_offsite)
        return skip_sealed(restore, object, error);
    if (object->is_sealed)
        return error_set(error, ERROR_UNAVAILABLE,
                         "no key on this node or in the backup decrypts the Secret; use a backup "
                         "created with --with-keys");
    const struct model_kind_info *kind = model_kind_info(key->kind);
    if (kind->is_custom && !restore_use_served_version(restore, object->json) &&
        !would_restore_definition(restore, object->json))
        return skip(restore, object,
                    "its CustomResourceDefinition does not exist; create it, and run this again");
    if (resource_get_without_secrets(restore->client, backup_object_kind(restore->cli, object),
                                     key->namespace_name, key->name, &current, error) < 0 &&
        error->code != ERROR_NOT_FOUND)
        /* A user may be allowed to restore custom objects, but not to read their definition. */
        return object->is_implied && kind->defines_resource && error->code == ERROR_DENIED ? 0 : -1;
    if (restore_write_usage(restore, object, &current, error) < 0)
        return -1;
    const char *reason = current != NULL && object->is_implied ? NULL : why_omit(object, current);
    int result = reason != NULL ? 0 : restore_prepare(restore, object, &json, error);
    keep_for_claim(object, json, current);
    unbind_external(json, current);
    if (current == NULL)
        restore_decline_address(restore->objects, object, json);
    if (reason != NULL)
        print(restore, object, "omitted", reason);
    else if (result == 0)
        result = current == NULL ? create(restore, object, json, error)
                                 : replace(restore, object, json, current, error);
    json_decref(json);
    json_decref(current);
    return result;
}

/* ---- Failures */

static void stop_after(const struct backup_objects *objects, const char *namespace_name,
                       enum restore_stage stage)
{
    if (stage < failed_stage(objects, namespace_name))
        json_object_set_new(objects->failures, namespace_name, json_integer(stage));
}

static bool is_stopped_before(const struct backup_objects *objects, const char *namespace_name,
                              enum restore_stage stage)
{
    return failed_stage(objects, "") < stage || failed_stage(objects, namespace_name) < stage;
}

void backup_objects_stop(const struct backup_objects *objects, const char *namespace_name)
{
    stop_after(objects, namespace_name, STAGE_SETTINGS);
}

bool backup_objects_is_stopped(const struct backup_objects *objects, const char *namespace_name)
{
    return is_stopped_before(objects, namespace_name, STAGES_COUNT);
}

static int report_failures(struct cli *cli, const struct backup_objects *objects)
{
    struct error error = ERROR_INIT;
    buf_auto_t names = BUF_INIT;
    JSON_OBJECT_FOREACH (name, stage, objects->failures)
        buf_printf(&names, "%s%s", names.size_bytes > 0 ? ", " : "", name);
    error_set(&error, ERROR_INVALID,
              "the restore is incomplete in namespace%s %.700s; fix the errors and run it "
              "again, or select fewer objects",
              json_object_size(objects->failures) > 1 ? "s" : "", buf_text(&names));
    if (backup_objects_is_stopped(objects, ""))
        error_set(&error, ERROR_INVALID,
                  "the restore is incomplete; fix the errors and run it again, or select "
                  "fewer objects");
    return cli_fail(cli, &error);
}

/* ---- All objects */

/* Returns true if the object is skipped because its controller recreates it. */
static bool is_left_to_controller(const struct backup_object *object)
{
    return object->is_generated && !object->is_named &&
           !data_rules[object->key.kind].reports_generated;
}

static const char *scope_of(const struct backup_object *object)
{
    return model_kind_info(object->key.kind)->defines_namespace ? object->key.name
                                                                : object->key.namespace_name;
}

/* The labels of a Namespace choose its Pod Security level and its admission policies. */
static const bool limits_users[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_NAMESPACE] = true,
    [MODEL_KIND_RESOURCEQUOTA] = true,
    [MODEL_KIND_LIMITRANGE] = true,
};

bool backup_objects_lack_policy(const struct backup_objects *objects, const char *namespace_name,
                                bool is_admin)
{
    const bool is_anywhere = namespace_name[0] == '\0' && !is_admin;
    for (size_t i = 0; i < objects->count; i++) {
        const struct backup_object *object = &objects->items[i];
        if (object->is_skipped &&
            (restore_stage_of(object) == STAGE_ADMISSION ||
             (limits_users[object->key.kind] &&
              (is_anywhere || string_equal(scope_of(object), namespace_name)))))
            return true;
    }
    return is_anywhere ? json_object_size(objects->failures) > 0
                       : backup_objects_is_stopped(objects, namespace_name);
}

/* Reports the error, and stops the object's namespace after `stage`. */
static void fail_object(const struct restore *restore, const struct backup_object *object,
                        enum restore_stage stage, struct error *error)
{
    error_prefix(error, "%s %s%s%s", backup_object_kind(restore->cli, object)->singular,
                 object->key.namespace_name, object->key.namespace_name[0] != '\0' ? "/" : "",
                 object->key.name);
    cli_fail(restore->cli, error);
    stop_after(restore->objects, scope_of(object), stage);
}

/* Returns false if an object failed. */
static bool restore_stage(const struct restore *restore, struct backup_object *const *sorted,
                          enum restore_stage stage)
{
    bool succeeded = true;
    for (size_t i = 0; i < restore->objects->count; i++) {
        struct backup_object *object = sorted[i];
        struct error error = ERROR_INIT;
        if (restore_stage_of(object) != stage || object->is_handled ||
            is_left_to_controller(object) ||
            is_stopped_before(restore->objects, scope_of(object),
                              stage < STAGE_DEPENDENTS ? stage : STAGE_DEPENDENTS) ||
            restore_one(restore, object, &error) == 0)
            continue;
        /* A custom object may need a webhook that one of the workloads serves. */
        fail_object(restore, object, stage == STAGE_CUSTOM ? STAGE_DEPENDENTS : stage, &error);
        succeeded = false;
    }
    return succeeded;
}

/* Puts back the references to the owners that exist by now. Only the last attempt reports failures,
 * because an object may need a webhook that one of the workloads serves. */
static void link_owners(const struct restore *restore)
{
    for (size_t i = 0; i < restore->objects->count && !restore->dry_run; i++) {
        struct backup_object *object = &restore->objects->items[i];
        struct error error = ERROR_INIT;
        if (object->awaits_owners && restore_owners_link(restore, object, &error) < 0 &&
            !restore->is_early)
            fail_object(restore, object, STAGE_DEPENDENTS, &error);
    }
}

/* Restores the stages from `first` through `last`. Returns false if an object failed. */
static bool restore_stages(struct cli *cli, const struct cli_arguments *arguments,
                           struct client *client, const struct backup_objects *objects,
                           enum restore_stage first, enum restore_stage last)
{
    struct restore restore = {.cli = cli,
                              .client = client,
                              .arguments = arguments,
                              .objects = objects,
                              .versions = json_object(),
                              .overwrite = cli_flag(arguments, "overwrite", false),
                              .dry_run = cli_flag(arguments, "dry-run", false)};
    MEM_AUTO struct backup_object **sorted = MEM_NEW_ARRAY(struct backup_object *, objects->count);
    bool succeeded = true;
    for (size_t i = 0; i < objects->count; i++)
        sorted[i] = &objects->items[i];
    qsort(sorted, objects->count, sizeof(*sorted), restore_compare_objects);
    for (enum restore_stage stage = first; stage <= last; stage++) {
        restore.is_early = stage < STAGE_WORKLOADS;
        succeeded = restore_stage(&restore, sorted, stage) && succeeded;
        if (stage == STAGE_CUSTOM || stage == STAGE_DEPENDENTS)
            link_owners(&restore);
    }
    json_decref(restore.versions);
    return succeeded;
}

int backup_objects_restore(struct cli *cli, const struct cli_arguments *arguments,
                           const struct backup_objects *objects)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_auto_t *version = NULL;
    if (objects->count == 0) {
        error_set(&error, ERROR_NOT_FOUND,
                  "no matching objects found in the backup; use --list to see its contents");
        return cli_fail(cli, &error);
    }
    /* Check the connection first, so that an unreachable agent causes only one error. */
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        client_get(client, "/version", &version, &error) < 0) {
        backup_objects_stop(objects, "");
        return cli_fail(cli, &error);
    }
    (void)restore_stages(cli, arguments, client, objects, STAGE_NAMESPACES, STAGE_DEPENDENTS);
    return json_object_size(objects->failures) > 0 ? report_failures(cli, objects) : CLI_OK;
}

int backup_objects_restore_admission(struct cli *cli, const struct cli_arguments *arguments,
                                     const struct backup_objects *objects)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    if (objects->count == 0 || is_stopped_before(objects, "", STAGE_DEPENDENTS))
        return CLI_OK; /* The failure has been reported. */
    if (cli_connect(cli, arguments, &client, &error) < 0)
        return cli_fail(cli, &error);
    return restore_stages(cli, arguments, client, objects, STAGE_ADMISSION, STAGE_ADMISSION)
               ? CLI_OK
               : report_failures(cli, objects);
}

int backup_objects_conclude(struct cli *cli, const struct backup_objects *objects, int code)
{
    struct error error = ERROR_INIT;
    size_t count = objects->skipped_count;
    for (size_t i = 0; i < objects->count; i++)
        count += objects->items[i].is_skipped;
    if (count == 0)
        return code;
    error_set(&error, ERROR_CONFLICT,
              "%zu item%s skipped; each line with \"skipped\" says why, and how to restore it",
              count, count == 1 ? " was" : "s were");
    cli_fail(cli, &error);
    return code != CLI_OK ? code : RESTORE_EXIT_SKIPPED;
}
