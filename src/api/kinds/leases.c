/* Serves Leases (coordination.k8s.io/v1), which are linearizable registers (proto/registers.md 5).
 * Reads and writes go to a majority of the voters. Kubernetes leader election uses create, get and
 * update. Expiration is checked with the voters' clocks, so a client with a wrong clock cannot take
 * a lease that is still held. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "api/volumes.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "kinds.h"
#include "server/pending.h"
#include "write/delete.h"

#define API_VERSION   "coordination.k8s.io/v1"
#define TOKEN         "shoal.dev/fencing-token"
#define KEY_BYTES_MAX 512
/* Arena limit for the largest list: 16,384 registers of at most 1 KiB, plus their keys. */
#define ARENA_BYTES_MAX ((size_t)64 << 20)

enum step { STEP_LIST, STEP_GET, STEP_CREATE, STEP_REPLACE, STEP_DELETE, STEP_DELETE_DRY };

struct lease_op {
    struct api_connection *connection; /* NULL if the client has disconnected. */
    enum step step;
    char key[KEY_BYTES_MAX];
    char name[256];
    /* These fields are set for writes. */
    char holder[256];
    uint32_t duration_ms;
    bool has_version;
    uint64_t version;
};

/* ---- Formatting */

static json_t *micro_time(wall_ms_t wall_ms)
{
    char text[40];
    char day[24];
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm utc;
    if (gmtime_r(&seconds, &utc) == NULL ||
        strftime(day, sizeof(day), "%Y-%m-%dT%H:%M:%S", &utc) == 0)
        return json_null();
    (void)snprintf(text, sizeof(text), "%s.%03u000Z", day, (unsigned)(wall_ms % 1000));
    return json_string(text);
}

static json_t *present_lease(const char *key, const struct wire_register_value *value,
                             uint64_t age_ms)
{
    const struct wire_lease *lease = &value->lease;
    const char *namespace_name = key + strlen("leases/");
    const char *slash = strchr(namespace_name, '/');
    char version[24];
    char token[24];
    (void)snprintf(version, sizeof(version), "%" PRIu64, value->sequence);
    (void)snprintf(token, sizeof(token), "%" PRIu64, lease->token);
    json_t *spec = json_pack("{s:I, s:o, s:o, s:I}", "leaseDurationSeconds",
                             (json_int_t)((lease->duration_ms + 999) / 1000), "acquireTime",
                             micro_time(lease->acquired_wall_ms), "renewTime",
                             micro_time(lease->renewed_wall_ms), "leaseTransitions",
                             (json_int_t)lease->transitions);
    (void)json_object_set_new(spec, "holderIdentity",
                              lease->released ? json_string("") : present_text(lease->holder));
    json_t *own = json_pack("{s:I, s:I, s:b}", "ageMs", (json_int_t)age_ms, "durationMs",
                            (json_int_t)lease->duration_ms, "released", (int)lease->released);
    return json_pack("{s:s, s:s, s:{s:s, s:s#, s:s, s:{s:s}}, s:o, s:o}", "apiVersion", API_VERSION,
                     "kind", "Lease", "metadata", "name", slash + 1, "namespace", namespace_name,
                     (int)(slash - namespace_name), "resourceVersion", version, "annotations",
                     TOKEN, token, "spec", spec, "shoal", own);
}

static json_t *names_of(struct api *api, const uint64_t *nodes, size_t count)
{
    json_t *names = json_array();
    char text[256];
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(names, json_string(nodes_name(api, nodes[i], text)));
    return names;
}

/* Copies a register key received from the voters. Returns false if it is not the key of a Lease. */
static bool lease_key(struct bytes key, char text[static KEY_BYTES_MAX])
{
    if (key.size_bytes >= KEY_BYTES_MAX)
        return false;
    memcpy(text, key.data, key.size_bytes);
    text[key.size_bytes] = '\0';
    return strncmp(text, "leases/", 7) == 0 && strchr(text + 7, '/') != NULL;
}

static void respond_list(struct lease_op *lease_op, const struct wire_register_response *response)
{
    struct api *api = lease_op->connection->api;
    json_t *items = json_array();
    char version[24];
    for (size_t i = 0; i < response->records_count; i++) {
        const struct wire_register_record *record = &response->records[i];
        char key[KEY_BYTES_MAX];
        if (record->has_value && record->value.has_lease && lease_key(record->key, key))
            (void)json_array_append_new(items, present_lease(key, &record->value, record->age_ms));
    }
    (void)snprintf(version, sizeof(version), "%" PRIu64, core_hlc(api->host.core));
    json_t *roster =
        json_pack("{s:I, s:o, s:o}", "epoch", (json_int_t)response->roster.epoch, "voters",
                  names_of(api, response->roster.voters, response->roster.voters_count), "next",
                  names_of(api, response->roster.next, response->roster.next_count));
    respond_json(lease_op->connection, 200,
                 json_pack("{s:s, s:s, s:{s:s}, s:o, s:o}", "apiVersion", API_VERSION, "kind",
                           "LeaseList", "metadata", "resourceVersion", version, "items", items,
                           "roster", roster));
}

/* ---- Register operations */

static void on_response(void *user, enum error_code code, const char *message,
                        struct bytes encoded);

static void submit(struct lease_op *lease_op, const struct core_register_request *strong)
{
    struct api *api = lease_op->connection->api;
    const struct core_request request = {
        .verb = CORE_REGISTER, .key = lease_op->key, .strong = strong};
    pending_wait(lease_op->connection, &lease_op->connection, true);
    api->host.submit(api->host.context, &request, on_response, lease_op);
}

static void respond_lease(struct lease_op *lease_op, const struct wire_register_response *response)
{
    bool found = response->records_count == 1 && response->records[0].has_value &&
                 response->records[0].value.has_lease;
    char holds[24];
    if (!found) {
        respond_failure(lease_op->connection, 404, "NotFound", NULL,
                        "leases.coordination.k8s.io \"%s\" not found", lease_op->name);
        return;
    }
    (void)snprintf(holds, sizeof(holds), "%" PRIu64, response->valid_ms);
    if (response->valid_ms > 0)
        respond_header(lease_op->connection, "Shoal-Lease-Holds-Ms", holds);
    respond_json(
        lease_op->connection, lease_op->step == STEP_CREATE ? 201 : 200,
        present_lease(lease_op->key, &response->records[0].value, response->records[0].age_ms));
}

static void respond_deleted(struct lease_op *lease_op)
{
    respond_json(lease_op->connection, 200,
                 json_pack("{s:s, s:s, s:{}, s:s, s:{s:s, s:s, s:s}}", "kind", "Status",
                           "apiVersion", "v1", "metadata", "status", "Success", "details", "name",
                           lease_op->name, "group", "coordination.k8s.io", "kind", "leases"));
}

static void respond_response(struct lease_op *lease_op, enum error_code code, const char *message,
                             const struct wire_register_response *response)
{
    bool missing = response->records_count == 0;
    if (code == ERROR_CONFLICT && lease_op->step == STEP_CREATE)
        respond_failure(lease_op->connection, 409, "AlreadyExists", NULL,
                        "leases.coordination.k8s.io \"%s\" already exists", lease_op->name);
    else if (code != ERROR_NONE && !(code == ERROR_CONFLICT && missing))
        respond_error(lease_op->connection, code, message);
    else if (lease_op->step == STEP_LIST)
        respond_list(lease_op, response);
    else if (lease_op->step == STEP_DELETE_DRY && !missing && lease_op->has_version &&
             lease_op->version != response->records[0].value.sequence)
        respond_error(lease_op->connection, ERROR_CONFLICT,
                      "the Lease has a different resourceVersion");
    else if ((lease_op->step == STEP_DELETE && code == ERROR_NONE) ||
             (lease_op->step == STEP_DELETE_DRY && !missing))
        respond_deleted(lease_op);
    else
        respond_lease(lease_op, response);
}

static void on_response(void *user, enum error_code code, const char *message, struct bytes encoded)
{
    struct lease_op *lease_op = user;
    struct wire_arena arena;
    struct wire_register_response response = {.records_count = 0};
    wire_arena_init(&arena, ARENA_BYTES_MAX);
    if (lease_op->connection != NULL) {
        lease_op->connection->pending = (struct pending){.state = NULL};
        if (encoded.size_bytes > 0 &&
            wire_register_response_decode(encoded, &arena, &response) != WIRE_OK)
            respond_error(lease_op->connection, ERROR_INTERNAL,
                          "cannot decode the register response");
        else
            respond_response(lease_op, code, message, &response);
    }
    wire_arena_fini(&arena);
    mem_free(lease_op);
}

/* ---- Request parsing */

static bool parse_version(const json_t *metadata, struct lease_op *lease_op)
{
    const char *text = json_string_value(json_object_get(metadata, "resourceVersion"));
    char *end = NULL;
    if (text == NULL || text[0] == '\0')
        return true;
    lease_op->has_version = true;
    lease_op->version = strtoull(text, &end, 10);
    return *end == '\0';
}

/* Parses a Lease into `lease_op`. Returns a validation error, or NULL on success. */
static const char *parse_lease(const json_t *lease, struct lease_op *lease_op)
{
    const json_t *metadata = json_object_get(lease, "metadata");
    const json_t *spec = json_object_get(lease, "spec");
    const char *name = json_string_value(json_object_get(metadata, "name"));
    const json_t *holder = json_object_get(spec, "holderIdentity");
    const json_t *seconds = json_object_get(spec, "leaseDurationSeconds");
    if (!json_is_object(metadata) || name == NULL || name[0] == '\0' || strchr(name, '/') != NULL)
        return "metadata.name: required";
    if (lease_op->name[0] != '\0' && strcmp(lease_op->name, name) != 0)
        return "metadata.name: must match the name in the URL";
    if (!parse_version(metadata, lease_op))
        return "metadata.resourceVersion: invalid value";
    if (holder != NULL && !json_is_null(holder) && !json_is_string(holder))
        return "spec.holderIdentity: must be a string";
    if (holder != NULL && json_string_length(holder) > WIRE_LEASE_HOLDER_BYTES_MAX)
        return "spec.holderIdentity: must be at most 128 bytes";
    bool holds = json_string_length(holder) > 0;
    if (holds && (!json_is_integer(seconds) || json_integer_value(seconds) < 1 ||
                  json_integer_value(seconds) > 600))
        return "spec.leaseDurationSeconds: 1 to 600";
    (void)snprintf(lease_op->name, sizeof(lease_op->name), "%s", name);
    (void)snprintf(lease_op->holder, sizeof(lease_op->holder), "%s",
                   holds ? json_text(holder) : "");
    lease_op->duration_ms = holds ? (uint32_t)json_integer_value(seconds) * 1000 : 0;
    return NULL;
}

static void write_lease(struct lease_op *lease_op, const char *namespace_name, bool creates)
{
    struct api_connection *connection = lease_op->connection;
    json_t *lease = body_json(connection, &ERROR_INIT);
    const char *wrong = !json_is_object(lease) ? "the body must be an object in JSON or protobuf"
                                               : parse_lease(lease, lease_op);
    if (wrong == NULL && creates && lease_op->holder[0] == '\0')
        wrong = "spec.holderIdentity: required to create a lease";
    if (wrong == NULL && !lease_op->has_version && lease_op->holder[0] == '\0')
        wrong = "metadata.resourceVersion: required to release a lease";
    if (creates) {
        lease_op->has_version = false;
        lease_op->version = 0;
    }
    json_decref(lease);
    if (wrong != NULL) {
        respond_failure(connection, 422, "Invalid", NULL, "Lease: %s", wrong);
        mem_free(lease_op);
        return;
    }
    (void)snprintf(lease_op->key, sizeof(lease_op->key), "leases/%s/%s", namespace_name,
                   lease_op->name);
    lease_op->step = creates ? STEP_CREATE : STEP_REPLACE;
    const struct core_register_request strong = {.verb = creates ? CORE_LEASE_ACQUIRE
                                                                 : CORE_LEASE_REPLACE,
                                                 .holder = bytes_of_string(lease_op->holder),
                                                 .duration_ms = lease_op->duration_ms,
                                                 .check_sequence = creates || lease_op->has_version,
                                                 .sequence = lease_op->version};
    submit(lease_op, &strong);
}

static void read_leases(struct lease_op *lease_op, const char *namespace_name)
{
    const struct core_register_request list = {.verb = CORE_REGISTER_LIST};
    const struct core_register_request read = {.verb = CORE_REGISTER_READ};
    bool one = lease_op->name[0] != '\0';
    lease_op->step = one ? STEP_GET : STEP_LIST;
    (void)snprintf(lease_op->key, sizeof(lease_op->key), "leases/%s%s%s", namespace_name,
                   namespace_name[0] == '\0' ? "" : "/", lease_op->name);
    submit(lease_op, one ? &read : &list);
}

/* Deletes a Lease, which releases it at once. A UID precondition fails, because Leases have no
 * UID. */
static void delete_lease(struct lease_op *lease_op, const char *namespace_name)
{
    struct api_connection *connection = lease_op->connection;
    struct delete_options options;
    /* DeleteOptions parsing needs a kind; ConfigMap will do, because it has no dependents. */
    if (!delete_options_parse(connection, model_kind_info(MODEL_KIND_CONFIGMAP), &options)) {
        mem_free(lease_op);
        return;
    }
    if (options.preconditions.has_uid) {
        respond_error(connection, ERROR_CONFLICT, "preconditions.uid: a Lease has no UID");
        mem_free(lease_op);
        return;
    }
    bool dry_run = options.dry_run || request_query(&connection->request, "dryRun") != NULL;
    lease_op->step = dry_run ? STEP_DELETE_DRY : STEP_DELETE;
    lease_op->version = options.preconditions.hlc;
    lease_op->has_version = lease_op->version != 0;
    (void)snprintf(lease_op->key, sizeof(lease_op->key), "leases/%s/%s", namespace_name,
                   lease_op->name);
    submit(lease_op, &(struct core_register_request){.verb = dry_run ? CORE_REGISTER_READ
                                                                     : CORE_REGISTER_DELETE,
                                                     .check_sequence = lease_op->has_version,
                                                     .sequence = lease_op->version});
}

void leases_handle(struct api_connection *connection)
{
    const struct request *request = &connection->request;
    const char *namespace_name = request->url.namespace_name, *name = request->url.name;
    bool reads = request->method == HTTP1_GET || request->method == HTTP1_HEAD;
    bool deletes = request->method == HTTP1_DELETE;
    if (strcmp(request->url.resource, "leases") != 0 || request->url.subresource[0] != '\0' ||
        (name[0] != '\0' && namespace_name[0] == '\0')) {
        respond_failure(connection, 404, "NotFound", NULL, "%s is not served", request->path);
    } else if (request_flag(request, "watch")) {
        respond_failure(connection, 405, "MethodNotAllowed", NULL,
                        "leases cannot be watched; poll them instead");
    } else if (strlen(namespace_name) > MODEL_NAMESPACE_CHARS_MAX ||
               strlen(name) >= sizeof(((struct lease_op *)0)->name)) {
        respond_failure(connection, 422, "Invalid", NULL,
                        "the Lease's name or namespace is too long");
    } else if (reads || (request->method == HTTP1_POST && name[0] == '\0') ||
               ((request->method == HTTP1_PUT || deletes) && name[0] != '\0')) {
        struct lease_op *lease_op = MEM_NEW(struct lease_op);
        lease_op->connection = connection;
        memcpy(lease_op->name, name, strlen(name) + 1);
        if (reads)
            read_leases(lease_op, namespace_name);
        else if (deletes)
            delete_lease(lease_op, namespace_name);
        else
            write_lease(lease_op, namespace_name, request->method == HTTP1_POST);
    } else {
        respond_failure(connection, 405, "MethodNotAllowed", NULL, "%s is not allowed here",
                        http1_method_str(request->method));
    }
}

/* ---- POST /shoal/v1/roster/reset?voters-are-lost=true */

void roster_reset_handle(struct api_connection *connection)
{
    struct api *api = connection->api;
    const struct core_register_request strong = {.verb = CORE_ROSTER_RESET};
    const struct core_request request = {.verb = CORE_REGISTER, .key = "", .strong = &strong};
    if (!request_flag(&connection->request, "voters-are-lost")) {
        respond_failure(connection, 400, "BadRequest", NULL,
                        "set voters-are-lost=true to confirm that the voters are permanently lost");
        return;
    }
    pending_submit(connection, &request, respond_success);
    api_review_volumes(api);
}
