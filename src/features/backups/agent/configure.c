/* Changes the settings, after testing the storage and the password. */

#include "base/array.h"
#include "base/bytes.h"
#include "model/encoding/json_slice.h"
#include "shoal/features.h"
#include "src/agent/agent_internal.h"
#include "src/agent/state/submit.h"
#include "src/features/backups/agent/operations.h"
#include "src/features/backups/core/backups.h"

#define SETTINGS_BYTES_MAX ((size_t)64 << 10)

/* The retention is not encrypted, so it outlasts the loss of the key to the other settings. It also
 * outlasts `shoal backup disable`, because the series continues afterward, and the defaults could
 * remove years of it. */
static int set_retention(const struct core *core, const json_t *changes, json_t *settings,
                         struct error *error)
{
    struct model_backup_plan plan;
    struct core_backup cluster;
    core_backup_of_cluster(core, &cluster);
    if (!core_backup_plan(core, &plan))
        plan.retention = cluster.record.retention;
    if (plan.retention.last_count == 0)
        plan.retention = model_backup_retention_initial(
            changes, core_all_support(core, CORE_FEATURE_BACKUP_PERIODS));
    if (model_backup_retention_read(changes, &plan.retention, error) < 0)
        return -1;
    model_backup_retention_write(&plan.retention, settings);
    return 0;
}

/* Settings that the request omits keep their values. */
static int prepare(struct operation *operation, struct error *error)
{
    static const char *const names[] = {
        "url",         "region",          "ca",          "schedule", "password",
        "accessKeyId", "secretAccessKey", "sessionToken"};
    json_auto_t *changes = slice_parse(operation->request->settings);
    struct model_backup_plan plan;
    struct error ignored = ERROR_INIT;
    json_t *settings = backup_settings_read(operation->agent, &ignored);
    if (settings == NULL)
        settings = json_pack("{s:s}", "schedule", MODEL_BACKUP_SCHEDULE_DEFAULT);
    operation->settings = settings;
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (json_object_get(changes, names[i]) != NULL)
            json_object_set(settings, names[i], json_object_get(changes, names[i]));
    if (set_retention(operation->agent->core, changes, settings, error) < 0)
        return -1;
    if (json_dumpb(settings, NULL, 0, JSON_COMPACT) > SETTINGS_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "the settings exceed %zu KiB",
                         SETTINGS_BYTES_MAX >> 10);
    return model_backup_plan_decode(settings, &plan, error);
}

static int enter(const struct operation *operation, struct target *target, struct error *error)
{
    if (target_enter(target, TARGET_CLUSTER_PATH, false, error) == 0)
        return 0;
    if (error->code != ERROR_NOT_FOUND)
        return -1;
    if (target->is_on_local_disk && !operation->request->force)
        return error_set(error, ERROR_INVALID,
                         "%s is on a disk of node %s; mount other storage there on every node, or "
                         "use --force",
                         target->url, operation->agent->name);
    *error = ERROR_INIT;
    return target_enter(target, TARGET_CLUSTER_PATH, true, error);
}

/* Backups work without the permission to delete, so its absence is only reported. */
static int try_removal(struct operation *operation, struct target *target, const char *id,
                       struct error *error)
{
    if (repository_forget(target->repository, &id, 1, error) == 0)
        return 0;
    if (error->code != ERROR_DENIED)
        return -1;
    operation_print(operation, json_pack("{s:b}", "refusesDeletion", true));
    return 0;
}

/* Writes, reads and removes a snapshot, which tests every permission that backups use. */
static int run(struct operation *operation, struct target *target, struct error *error)
{
    const struct repository_source source = {.name = "test", .contents = bytes_of_string("test\n")};
    const struct repository_backup_options options = {
        .sources = &source, .sources_count = 1, .time_ms = agent_now().wall_ms};
    struct repository_backup_result result;
    buf_auto_t contents = BUF_INIT;
    const char *id = result.id;
    if (enter(operation, target, error) < 0)
        return -1;
    bool works = repository_backup(target->repository, &options, &result, error) == 0 &&
                 repository_read_file(target->repository, id, source.name, &contents, error) == 0 &&
                 try_removal(operation, target, id, error) == 0;
    /* A conflicting lock means that a backup or a verification is using the storage. */
    return works || error->code == ERROR_CONFLICT ? 0 : -1;
}

static void on_written(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct operation *operation = user;
    if (code != ERROR_NONE)
        error_set(&operation->error, code, "%s", message);
    operation_end(operation);
}

static void finish(struct operation *operation)
{
    buf_auto_t body = BUF_INIT;
    if (operation->error.code != ERROR_NONE ||
        backup_settings_seal(operation->agent, operation->settings, &body, &operation->error) < 0)
        operation_end(operation);
    else
        host_submit(operation->agent,
                    &(struct core_request){.verb = CORE_APPLY,
                                           .key = MODEL_BACKUP_SETTINGS_KEY,
                                           .body = bytes_of_buf(&body),
                                           .ack = CORE_ACK_SHOWN},
                    on_written, operation);
}

const struct operation_type operation_configure = {
    .name = "configure", .prepare = prepare, .run = run, .finish = finish};
