/* /shoal/v1/alerts: lists, adds, tests and removes the receivers of alerts. No response or log line
 * contains more of a URL than its origin. */
#include <stdio.h>
#include <string.h>

#include "api/vault.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "model/object/backup_entry.h"
#include "model/validation/name.h"
#include "src/api/admin/restore_entries.h"
#include "src/api/hooks.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"
#include "src/api/request/pending.h"
#include "src/features/alerts/api/alerter.h"
#include "src/features/alerts/core/alerts.h"

#define URL_BYTES_MAX     2048
#define ALERTMANAGER_PATH "/api/v2/alerts"

/* ---- Listing */

static void add_receiver(const struct core *core, json_t *items,
                         const struct store_object *receiver)
{
    struct alerts_status status;
    json_auto_t *stored = model_stored_parse(receiver->body.data, receiver->body.size_bytes);
    core_alerts_status(core, receiver->key, &status);
    json_t *item = json_pack("{s:s, s:s, s:s, s:I, s:I, s:s}", "name",
                             receiver->key + strlen(ALERTS_RECEIVER_PREFIX), "format",
                             field_text(stored, "format"), "origin", field_text(stored, "origin"),
                             "firing", (json_int_t)status.firing_count, "pending",
                             (json_int_t)status.pending_count, "error", status.error);
    field_set_time(item, "lastDeliveryTime", status.delivered_wall_ms);
    field_set_time(item, "failingSince", status.failing_wall_ms);
    json_array_append_new(items, item);
}

static void receivers_list(struct api_request *request)
{
    const struct core *core = request->api->host.core;
    json_t *items = json_array();
    uint64_t sender = core_alerts_sender(core);
    char name[256];
    CORE_OBJECTS_FOREACH (receiver, core, ALERTS_RECEIVER_PREFIX)
        add_receiver(core, items, receiver);
    respond_json(request, 200,
                 json_pack("{s:s, s:s, s:o}", "kind", "AlertReceiverList", "sender",
                           sender != 0 ? nodes_name(request->api, sender, name) : "", "items",
                           items));
}

/* ---- Adding and removing */

/* Returns false after sending an error response. */
static bool key_of(struct api_request *request, char ret_key[static ALERTS_KEY_BYTES])
{
    bool is_valid = model_is_namespace_name(request->name);
    snprintf(ret_key, ALERTS_KEY_BYTES, ALERTS_RECEIVER_PREFIX "%s", request->name);
    if (!is_valid)
        respond_error(
            request, ERROR_INVALID,
            "a receiver's name must have at most 63 lowercase letters, digits and dashes");
    return is_valid;
}

/* Returns false after sending an error response. */
static const struct store_object *find(struct api_request *request,
                                       char ret_key[static ALERTS_KEY_BYTES])
{
    if (!key_of(request, ret_key))
        return NULL;
    const struct store_object *receiver = core_get(request->api->host.core, ret_key);
    if (receiver == NULL)
        respond_failure(request, 404, "NotFound", NULL,
                        "there is no receiver named %s; see `shoal alert list`", request->name);
    return receiver;
}

/* Validates the URL, and returns the length of its scheme, host and port. */
static int measure_origin(const char *url, size_t *ret_size_bytes, struct error *error)
{
    if (!string_has_prefix(url, "https://") && !string_has_prefix(url, "http://"))
        return error_set(error, ERROR_INVALID, "the URL must start with https:// or http://");
    const char *host = strchr(url, '/') + 2;
    size_t host_bytes = strcspn(host, "/?#");
    for (const char *c = url; *c != '\0'; c++)
        if (*c <= ' ' || *c > '~')
            return error_set(error, ERROR_INVALID,
                             "spaces and special characters in the URL must be percent-encoded");
    if (host_bytes == 0 || strlen(url) > URL_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "the URL needs a host, and has at most %d bytes",
                         URL_BYTES_MAX);
    if (memchr(host, '@', host_bytes) != NULL)
        return error_set(error, ERROR_INVALID,
                         "a user name in the URL is not supported; put a token in its path");
    *ret_size_bytes = (size_t)(host - url) + host_bytes;
    return 0;
}

/* Appends the body of a receiver, with its URL not yet sealed. */
static int encode(const json_t *request, struct buf *body, struct error *error)
{
    const char *url = field_text(request, "url"), *name = field_text(request, "format");
    enum alerts_format format;
    size_t origin_bytes = 0;
    buf_auto_t whole = BUF_INIT, encoded = BUF_INIT;
    name = name[0] != '\0' ? name : "generic";
    if (!alerts_format_find(name, &format))
        return error_set(error, ERROR_INVALID, "the format must be generic, slack or alertmanager");
    if (measure_origin(url, &origin_bytes, error) < 0)
        return -1;
    const char *rest = url + origin_bytes;
    bool is_base = format == ALERTS_ALERTMANAGER && (rest[0] == '\0' || string_equal(rest, "/"));
    buf_printf(&whole, "%.*s%s", (int)origin_bytes, url, is_base ? ALERTMANAGER_PATH : rest);
    base64_encode(bytes_of_buf(&whole), &encoded);
    json_auto_t *json = json_pack("{s:{s:s}, s:s, s:s%}", "data", "url", buf_text(&encoded),
                                  "format", name, "origin", url, origin_bytes);
    model_json_write(json, body);
    return 0;
}

static int check_room(const struct core *core, const char *key, struct error *error)
{
    size_t count = 0;
    CORE_OBJECTS_FOREACH (receiver, core, ALERTS_RECEIVER_PREFIX)
        count++;
    if (count >= ALERTS_RECEIVERS_MAX && core_get(core, key) == NULL)
        return error_set(error, ERROR_CONFLICT,
                         "a cluster has at most %d receivers; remove one first",
                         ALERTS_RECEIVERS_MAX);
    return 0;
}

static void receivers_put(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    char key[ALERTS_KEY_BYTES];
    buf_auto_t body = BUF_INIT, sealed = BUF_INIT;
    struct error error = ERROR_INIT;
    if (!key_of(request, key))
        return;
    /* The parser's message could quote the URL, so it is not passed on. */
    json_auto_t *document = model_body_parse(bytes_of_buf(&request->body));
    if (encode(document, &body, &error) < 0 || check_room(host->core, key, &error) < 0 ||
        vault_seal(host, key, bytes_of_buf(&body), &sealed, &error) < 0)
        respond_with_error(request, &error);
    else
        pending_submit(request,
                       &(struct core_request){.verb = CORE_APPLY,
                                              .key = key,
                                              .body = bytes_of_buf(&sealed),
                                              .ack = CORE_ACK_SHOWN},
                       receivers_list);
}

static void receivers_delete(struct api_request *request)
{
    char key[ALERTS_KEY_BYTES];
    if (find(request, key) != NULL)
        pending_submit(
            request, &(struct core_request){.verb = CORE_DELETE, .key = key, .ack = CORE_ACK_SHOWN},
            respond_success);
}

static void on_receiver_recorded(struct api_request *request);

/* `is_recorded` is true once this request has made the entry known. */
static void restore_receiver(struct api_request *request, bool is_recorded)
{
    const struct api_host *host = &request->api->host;
    char key[ALERTS_KEY_BYTES];
    buf_auto_t url = BUF_INIT, body = BUF_INIT, sealed = BUF_INIT;
    struct error error = ERROR_INIT;
    json_auto_t *entry = key_of(request, key) ? entry_read(request) : NULL;
    if (entry == NULL)
        return;
    base64_decode(field_text(entry, "value.data.url"), &url);
    json_auto_t *document =
        json_pack("{s:s, s:s}", "url", buf_text(&url), "format", field_text(entry, "value.format"));
    const struct store_object *current = core_get(host->core, key);
    const bool exists = current != NULL;
    if (encode(document, &body, &error) < 0 ||
        vault_seal(host, key, bytes_of_buf(&body), &sealed, &error) < 0)
        respond_with_error(request, &error);
    else if (exists && bytes_equal(current->body, bytes_of_buf(&sealed)))
        entry_respond(request, "unchanged");
    else if (!is_recorded && entry_is_known(request, MODEL_ENTRY_RECEIVER, entry))
        entry_respond(request, "omitted: this cluster has removed or changed it since");
    else if (check_room(host->core, key, &error) < 0)
        respond_with_error(request, &error);
    else if (exists && !field_true(entry, "overwrite"))
        entry_respond(request, "skipped: it exists and differs; --overwrite replaces it");
    else if (!is_recorded && !field_true(entry, "dryRun"))
        entry_record(request, MODEL_ENTRY_RECEIVER, entry, on_receiver_recorded);
    else
        entry_write(request, &(struct core_request){.verb = CORE_APPLY,
                                                    .key = key,
                                                    .body = bytes_of_buf(&sealed),
                                                    .ack = CORE_ACK_SHOWN});
}

static void on_receiver_recorded(struct api_request *request)
{
    restore_receiver(request, true);
}

static void receivers_restore(struct api_request *request)
{
    restore_receiver(request, false);
}

/* ---- Testing */

static void on_tested(void *user, const struct error *error)
{
    struct api_request *request = request_resume(user);
    if (request == NULL)
        return;
    const char *node = request->api->host.node_name;
    if (error != NULL)
        respond_failure(request, 502, "BadGateway", NULL, "node %s cannot send the alert: %s", node,
                        error->message);
    else
        respond_json(request, 200, json_pack("{s:s, s:s}", "kind", "AlertTest", "sender", node));
}

/* Sends a test alert to a receiver. The request is forwarded to the node that sends the real
 * alerts, because another node may have a different network route to the receiver. */
static void receivers_test(struct api_request *request)
{
    struct api *api = request->api;
    char key[ALERTS_KEY_BYTES];
    uint64_t sender = core_alerts_sender(api->host.core);
    const struct store_object *receiver = find(request, key);
    if (receiver == NULL)
        return;
    if (sender != 0 && sender != relay_self(api) && !request->client.from_peer) {
        relay(request, sender, "the node that sends alerts");
        return;
    }
    alerter_test(api, receiver, on_tested, request_await(request, true));
}

/* ---- Hooks */

static void diagnose_receivers(struct problem_scan *scan)
{
    static const struct problem_type receiver_failing = {"ReceiverFailing", PROBLEM_SEVERITY_ERROR,
                                                         HOLD_LONG_S, HINT_RECEIVER_FAILING};
    if (scan->namespace_name[0] != '\0')
        return;
    CORE_OBJECTS_FOREACH (receiver, scan->api->host.core, ALERTS_RECEIVER_PREFIX) {
        struct alerts_status status;
        char name[ALERTS_KEY_BYTES], label[ALERTS_KEY_BYTES], message[ALERTS_ERROR_BYTES + 32];
        core_alerts_status(scan->api->host.core, receiver->key, &status);
        const char *short_name = receiver->key + strlen(ALERTS_RECEIVER_PREFIX);
        TEXT_FORMAT(name, "receiver/%s", short_name);
        TEXT_FORMAT(label, "alert receiver %s", short_name);
        TEXT_FORMAT(message, "alerts are not delivered: %s", status.error);
        if (status.error[0] != '\0')
            scan_add(scan, &(struct finding){.type = &receiver_failing,
                                             .name = name,
                                             .other = short_name,
                                             .label = label,
                                             .message = message});
    }
}

static bool needs_majority(const struct api_request *request)
{
    void (*const handle)(struct api_request *) = request->route->handle;
    return handle == receivers_put || handle == receivers_delete || handle == receivers_restore;
}

static const struct route routes[] = {
    {HTTP1_GET, "/shoal/v1/alerts", receivers_list, NULL, RULE_CLUSTER_VIEWER},
    {HTTP1_PUT, "/shoal/v1/alerts/{name}", receivers_put, NULL, RULE_OWNER},
    {HTTP1_DELETE, "/shoal/v1/alerts/{name}", receivers_delete, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/alerts/{name}/restore", receivers_restore, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/alerts/{name}/test", receivers_test, NULL, RULE_OWNER},
};

const struct api_hooks alerts_api = {
    .tables = {.routes = routes, .routes_count = ARRAY_LENGTH(routes)},
    .needs_majority = needs_majority,
    .create = alerter_new,
    .destroy = alerter_free,
    .changed = alerter_note_change,
    .diagnose = diagnose_receivers,
};
