/* /shoal/v1/backups, and what off-site backups add to other responses (docs/adr/0090). */
#include "src/features/backups/api/offsite.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/backup_entry.h"
#include "model/object/volume.h"
#include "shoal/volume_moves.h"
#include "src/api/admin/restore_entries.h"
#include "src/api/changes/changes.h"
#include "src/api/hooks.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"
#include "src/api/request/outflow.h"
#include "src/api/request/pending.h"
#include "src/features/backups/core/backups.h"

static bool read_plan(struct api_request *request, struct model_backup_plan *ret_plan)
{
    if (core_backup_plan(request->api->host.core, ret_plan))
        return true;
    respond_failure(request, 404, "NotFound", NULL, MODEL_BACKUP_NOT_CONFIGURED);
    return false;
}

/* ---- Status */

static json_t *describe(struct api *api, const struct model_backup_plan *plan,
                        const struct core_backup *backup)
{
    const struct model_backup_record *record = &backup->record;
    struct core_member member;
    char name[256];
    bool is_up = core_member(api->host.core, backup->node, &member) &&
                 member.status != CORE_MEMBER_DEAD && member.status != CORE_MEMBER_LEFT;
    bool is_new = record->storage != plan->storage;
    json_t *json = json_pack(
        "{s:s, s:s, s:b, s:s, s:s, s:s, s:{s:b, s:b}}", "claim", record->claim, "node",
        nodes_name(api, backup->node, name), "nodeIsUp", (int)is_up, "error", record->error,
        "warning", record->warning, "damage", record->damage, "pending", "run",
        (int)(is_new || record->requests[MODEL_BACKUP_RUN] != plan->requests[MODEL_BACKUP_RUN]),
        "verify",
        (int)(is_new ||
              record->requests[MODEL_BACKUP_VERIFY] != plan->requests[MODEL_BACKUP_VERIFY]));
    if (!is_new && record->undeleted_count > 0)
        json_object_set_new(json, "undeleted", json_integer((json_int_t)record->undeleted_count));
    field_set_time(json, "lastBackupTime", record->data_wall_ms);
    field_set_time(json, "lastCheckedTime",
                   model_backup_checked_time(record, api_now(api).wall_ms));
    field_set_time(json, "lastVerifiedTime", record->verified_wall_ms);
    return json;
}

static json_t *offsite_summary(struct api *api)
{
    struct model_backup_plan plan;
    struct core_backup backup;
    if (!core_backup_plan(api->host.core, &plan))
        return NULL;
    core_backup_of_cluster(api->host.core, &backup);
    return describe(api, &plan, &backup);
}

static bool has_driver(const struct core *core, const struct store_object *pvc)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *binding = NULL;
    return model_binding_key(pvc->key, pvc->uid, key) && (binding = core_get(core, key)) != NULL &&
           KUBE_OF(volume_binding, binding)->spec->external;
}

/* Responds with the settings, without the secret ones, and the state of each backup. */
static void offsite_status(struct api_request *request)
{
    struct api *api = request->api;
    struct model_backup_plan plan;
    if (!read_plan(request, &plan))
        return;
    json_t *items = json_pack("[o]", offsite_summary(api));
    /* The keys of the PVCs that are bound to volumes of CSI drivers. */
    json_t *omitted = json_array();
    CORE_OBJECTS_FOREACH (pvc, api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_persistentvolumeclaim, NULL)) {
        struct core_backup backup;
        if (core_backup_of_volume(api->host.core, pvc, &backup) && !backup.is_excluded)
            json_array_append_new(items, describe(api, &plan, &backup));
        else if (has_driver(api->host.core, pvc))
            json_array_append_new(omitted, json_string(pvc->key));
    }
    json_auto_t *settings =
        model_body_parse(core_get(api->host.core, MODEL_BACKUP_SETTINGS_KEY)->body);
    json_t *status = json_pack(
        "{s:s, s:s, s:s, s:o, s:o}", "kind", "BackupStatus", "url", field_text(settings, "url"),
        "schedule", field_text(settings, "schedule"), "items", items, "omitted", omitted);
    model_backup_retention_write(&plan.retention, status);
    respond_json(request, 200, status);
}

/* ---- Requests */

/* Makes the lack of backups a problem, until they are disabled. */
static void offsite_expect(struct api_request *request)
{
    pending_submit(request,
                   &(struct core_request){.verb = CORE_APPLY,
                                          .key = MODEL_BACKUP_EXPECTED_KEY,
                                          .body = bytes_of_string("{}")},
                   respond_success);
}

static void delete_key(struct api_request *request, const char *key,
                       void (*done)(struct api_request *request))
{
    if (core_get(request->api->host.core, key) == NULL)
        done(request);
    else
        pending_submit(
            request, &(struct core_request){.verb = CORE_DELETE, .key = key, .ack = CORE_ACK_SHOWN},
            done);
}

static void delete_settings(struct api_request *request)
{
    delete_key(request, MODEL_BACKUP_SETTINGS_KEY, respond_success);
}

static void offsite_disable(struct api_request *request)
{
    struct model_backup_plan plan;
    if (core_get(request->api->host.core, MODEL_BACKUP_EXPECTED_KEY) != NULL ||
        read_plan(request, &plan))
        delete_key(request, MODEL_BACKUP_EXPECTED_KEY, delete_settings);
}

static void request_task(struct api_request *request, enum model_backup_task task)
{
    struct model_backup_plan plan;
    char body[48];
    if (!read_plan(request, &plan))
        return;
    /* The version identifies the request, and only a new body gets a new version. */
    TEXT_FORMAT(body, "{\"after\":\"%" PRIu64 "\"}", plan.requests[task]);
    const struct core_request core_request = {.verb = CORE_APPLY,
                                              .key = model_backup_request_key(task),
                                              .body = bytes_of_string(body),
                                              .ack = CORE_ACK_SHOWN};
    pending_submit(request, &core_request, respond_success);
}

static void offsite_request_run(struct api_request *request)
{
    request_task(request, MODEL_BACKUP_RUN);
}

static void offsite_request_verify(struct api_request *request)
{
    request_task(request, MODEL_BACKUP_VERIFY);
}

/* ---- Restoring */

static bool find_node(struct api_request *request, uint64_t *ret_node)
{
    const char *name = request_query(request, "node");
    *ret_node = relay_self(request->api);
    size_t count = name != NULL ? nodes_count_named(request->api, name, true, ret_node) : 1;
    if (count == 0)
        respond_failure(request, 404, "NotFound", NULL, "node \"%s\" is down or does not exist",
                        name);
    else if (count > 1)
        respond_error(request, ERROR_CONFLICT, "several nodes have that name; rename one first");
    return count == 1;
}

static void operate_here(struct api_request *request, const json_t *body)
{
    const struct api_host *host = &request->api->host;
    const struct outflow_source source = {.read = host->offsite->operation_read,
                                          .close = host->offsite->operation_close};
    struct error error = ERROR_INIT;
    void *operation = NULL;
    if (host->offsite->operation_open(host->context, request->name, body, outflow_on_more, request,
                                      &operation, &error) < 0 &&
        error.code == ERROR_UNAVAILABLE)
        respond_header(request, "Retry-After", "1");
    outflow_begin(request, source, operation, &error);
}

/* Runs an operation of the agent on the node `?node=NAME`, by default this one. */
static void offsite_start_operation(struct api_request *request)
{
    uint64_t node = 0;
    if (!find_node(request, &node))
        return;
    /* The parser's message could quote the password, so it is not passed on. */
    json_auto_t *body = model_body_parse(bytes_of_buf(&request->body));
    if (!json_is_object(body))
        respond_failure(request, 400, "BadRequest", NULL, "the body must be a JSON object");
    else if (node == relay_self(request->api))
        operate_here(request, body);
    else
        relay(request, node, "the node that restores the data");
}

static void ignore_companion(void *context, const char *pvc_key)
{
}

/* Responds with what speaks against restoring `?namespace=N&claim=C` on `&node=NAME`. */
static void offsite_check_placement(struct api_request *request)
{
    struct core *core = request->api->host.core;
    const char *name = request_query(request, "claim");
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    buf_auto_t obstacle = BUF_INIT, drawback = BUF_INIT;
    uint64_t node = 0;
    if (name == NULL || !model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM,
                                       request_query(request, "namespace"), name)) {
        respond_failure(request, 400, "BadRequest", NULL, "specify a namespace and a claim");
        return;
    }
    if (!find_node(request, &node))
        return;
    /* A drawback, such as a lack of free memory, may go away by itself. */
    if (core_pvc_can_bind(core, model_key_format(&key, text), node, &obstacle))
        (void)core_pvc_can_move(core, text, node, ignore_companion, NULL, &drawback);
    respond_json(request, 200,
                 json_pack("{s:o, s:o}", "obstacle", present_text(bytes_of_buf(&obstacle)),
                           "drawback", present_text(bytes_of_buf(&drawback))));
}

/* ---- Hooks */

/* A PVC's status includes the time of its last backup, so watches must report a new record. */
static void note_record(struct api *api, const struct effect *effect)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = NULL;
    struct model_backup_record record;
    if (effect->table != EFFECT_TABLE_OBJECT)
        return;
    const bool is_record = bytes_have_prefix(effect->key, MODEL_BACKUP_VOLUME_PREFIX);
    if (bytes_equal_string(effect->key, MODEL_BACKUP_SETTINGS_KEY) ||
        (is_record && effect->change == EFFECT_VANISHED))
        changes_mark_kind(api, MODEL_KIND_PERSISTENTVOLUMECLAIM);
    if (!is_record)
        return;
    TEXT_FORMAT(key, "%.*s", (int)effect->key.size_bytes, (const char *)effect->key.data);
    if ((object = core_get(api->host.core, key)) == NULL)
        return;
    model_backup_record_decode(object->body, &record);
    if (core_get(api->host.core, record.claim) != NULL)
        change_recheck(api, record.claim);
}

static void add_summary(struct api *api, json_t *gossip_status)
{
    json_object_set_new(gossip_status, "backup", offsite_summary(api)); /* Ignores NULL. */
}

static void offsite_add_time(struct api *api, const struct store_object *pvc, json_t *status)
{
    struct core_backup backup;
    if (core_get(api->host.core, MODEL_BACKUP_SETTINGS_KEY) != NULL &&
        core_backup_of_volume(api->host.core, pvc, &backup))
        field_set_time(status, "lastBackupTime", backup.record.data_wall_ms);
}

/* Nodes report the backups that fail. */
static void diagnose_backups(struct problem_scan *scan)
{
    static const struct problem_type off = {"BackupsOff", PROBLEM_SEVERITY_WARNING, HOLD_LONG_S,
                                            HINT_BACKUPS_OFF};
    const struct core *core = scan->api->host.core;
    if (scan->namespace_name[0] == '\0' && core_get(core, MODEL_BACKUP_EXPECTED_KEY) != NULL &&
        core_get(core, MODEL_BACKUP_SETTINGS_KEY) == NULL)
        scan_add(scan, &(struct finding){
                           .type = &off,
                           .name = "backups",
                           .label = "off-site backups",
                           .message = "they are off, because a restore does not configure them"});
}

static bool needs_majority(const struct api_request *request)
{
    void (*const handle)(struct api_request *) = request->route->handle;
    return handle == entry_defer_node || handle == entry_restore_record ||
           handle == offsite_disable || handle == offsite_request_verify ||
           (handle == offsite_start_operation && string_equal(request->name, "configure"));
}

static const struct route routes[] = {
    {HTTP1_GET, "/shoal/v1/backups", offsite_status, NULL, RULE_CLUSTER_VIEWER},
    {HTTP1_DELETE, "/shoal/v1/backups", offsite_disable, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/backups/expect", offsite_expect, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/backups/nodes/{name}/restore", entry_defer_node, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/backups/operations/{name}", offsite_start_operation, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/backups/placement", offsite_check_placement, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/backups/records/{name}/restore", entry_restore_record, NULL,
     RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/backups/run", offsite_request_run, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/backups/verify", offsite_request_verify, NULL, RULE_OWNER},
};

const struct api_hooks backups_api = {
    .tables = {.routes = routes, .routes_count = ARRAY_LENGTH(routes)},
    .needs_majority = needs_majority,
    .changed = note_record,
    .diagnose = diagnose_backups,
    .put_metrics = metrics_put_backups,
    .describe_cluster = add_summary,
    .describe_pvc = offsite_add_time,
};
