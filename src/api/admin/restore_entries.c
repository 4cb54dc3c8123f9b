#include "src/api/admin/restore_entries.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "model/object/backup_entry.h"
#include "model/validation/node.h"
#include "src/api/request/pending.h"

json_t *entry_read(struct api_request *request)
{
    /* The parser's message could quote a secret, so it is not passed on. */
    json_t *body = model_body_parse(bytes_of_buf(&request->body));
    if (json_is_object(field_at(body, "value")))
        return body;
    json_decref(body);
    respond_failure(request, 400, "BadRequest", NULL, "expected {\"value\": {...}}");
    return NULL;
}

static const char *record_key(const char *cluster, const char *type, const char *name,
                              char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    uint64_t hash = hash64(cluster, strnlen(cluster, MODEL_BACKUP_CLUSTER_CHARS), 0);
    hash = hash64_string(name, hash64_string(type, hash));
    snprintf(ret_key, MODEL_KEY_TEXT_BYTES_MAX, MODEL_BACKUP_RESTORED_PREFIX "%016" PRIx64, hash);
    return ret_key;
}

bool entry_is_known(const struct api_request *request, const char *type, const json_t *entry)
{
    const struct api_host *host = &request->api->host;
    const char *cluster = field_text(entry, "cluster");
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return string_has_prefix(host->cluster_id, cluster) ||
           core_get(host->core, record_key(cluster, type, request->name, key)) != NULL ||
           core_get(host->core, record_key(host->cluster_id, type, request->name, key)) != NULL;
}

void entry_record(struct api_request *request, const char *type, const json_t *entry,
                  void (*done)(struct api_request *request))
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    (void)record_key(field_text(entry, "cluster"), type, request->name, key);
    pending_submit(
        request,
        &(struct core_request){
            .verb = CORE_APPLY, .key = key, .body = bytes_of_string("{}"), .ack = CORE_ACK_SHOWN},
        done);
}

void entry_respond(struct api_request *request, const char *result)
{
    respond_json(request, 200, json_pack("{s:s}", "result", result));
}

void entry_write(struct api_request *request, const struct core_request *write)
{
    json_auto_t *body = model_body_parse(bytes_of_buf(&request->body));
    if (field_true(body, "dryRun"))
        entry_respond(request, "restored");
    else
        pending_submit_json(request, write, json_pack("{s:s}", "result", "restored"));
}

void entry_restore_record(struct api_request *request)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, MODEL_BACKUP_RESTORED_PREFIX "%.16s", request->name);
    if (strlen(request->name) != 16 || strspn(request->name, "0123456789abcdef") != 16)
        respond_error(request, ERROR_INVALID, "the name of a record is 16 hexadecimal digits");
    else
        entry_write(request, &(struct core_request){
                                 .verb = CORE_APPLY, .key = key, .body = bytes_of_string("{}")});
}

void entry_defer_node(struct api_request *request)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    struct model_key node;
    buf_auto_t text = BUF_INIT;
    json_auto_t *body = entry_read(request);
    if (body == NULL)
        return;
    if (!model_key_set(&node, MODEL_KIND_NODE, "", request->name))
        error_set(&error, ERROR_INVALID, "the name of the node is invalid");
    if (error.code != ERROR_NONE || model_node_check_edits(field_at(body, "value"), &error) < 0) {
        respond_with_error(request, &error);
        return;
    }
    TEXT_FORMAT(key, MODEL_BACKUP_NODE_PREFIX "%s", node.name);
    /* The time also makes a repeated restore a new version. */
    json_object_set_new(field_at(body, "value"), "time",
                        json_integer((json_int_t)api_now(request->api).wall_ms));
    model_json_write(field_at(body, "value"), &text);
    entry_write(request, &(struct core_request){
                             .verb = CORE_APPLY, .key = key, .body = bytes_of_buf(&text)});
}
