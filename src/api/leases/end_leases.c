/* Ends the leases of a node that an administrator has confirmed as off (docs/adr/0307).
 *
 * Each lease is released once, by its token. The confirmation is not stored, so it cannot affect a
 * lease that the node acquires after it has returned. The voters reject the release if the node
 * has renewed the lease in the last seconds, which shows that the confirmation is false. */
#include <inttypes.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "model/object/volume_policy.h"
#include "src/api/auth/authorize.h"
#include "src/api/leases/leases.h"
#include "src/api/nodes/nodes.h"
#include "src/api/request/request.h"

#define ARENA_BYTES_MAX ((size_t)64 << 20)
#define NODE_ID_CHARS   16

struct ending {
    json_t *leases; /* Each has a "name" and a "token". */
    size_t ended_count;
};

static bool is_named(const struct core_member *member, const char *text)
{
    char id[NODE_ID_CHARS + 1];
    TEXT_FORMAT(id, "%016" PRIx64, member->node);
    return bytes_equal_string(member->record->name, text) || string_equal(id, text);
}

/* A reinstalled node may be running under the same name, and keeps its leases. */
static bool is_silent_and_named(const struct core_member *member, const char *text)
{
    return (member->status == CORE_MEMBER_DEAD || member->status == CORE_MEMBER_LEFT) &&
           !member->self && is_named(member, text);
}

/* Shoal's leases name the holder's node first. Those of clients have other keys. */
static bool is_held_by(const struct core *core, const struct wire_register_record *record,
                       const char *text)
{
    const struct wire_lease *lease = &record->value.lease;
    struct core_member member;
    uint64_t node = 0;
    return (bytes_have_prefix(record->key, "pods/") ||
            bytes_have_prefix(record->key, "cronjobs/")) &&
           record->value.has_lease && !lease->released &&
           lease->holder.size_bytes > NODE_ID_CHARS &&
           model_node_id_parse((const char *)lease->holder.data, NODE_ID_CHARS, &node) ==
               NODE_ID_CHARS &&
           core_member(core, node, &member) && is_silent_and_named(&member, text);
}

static void on_released(void *user, enum error_code code, const char *message, struct bytes value);

static void release_next(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    const struct ending *ending = request->pending.state;
    const json_t *lease = json_array_get(ending->leases, ending->ended_count);
    if (lease == NULL || request_strict_flag(request, "dryRun")) {
        respond_json(request, 200, json_pack("{s:O}", "leases", ending->leases));
        return;
    }
    const struct core_register_request strong = {
        .verb = CORE_LEASE_RELEASE,
        .token = (uint64_t)json_integer_value(json_object_get(lease, "token")),
        .age_ms_min = MODEL_LEASE_QUIET_MS};
    const struct core_request release = {
        .verb = CORE_REGISTER, .key = field_text(lease, "name"), .strong = &strong};
    host->submit(host->context, &release, on_released, request_await(request, true));
}

static void on_released(void *user, enum error_code code, const char *message, struct bytes value)
{
    struct api_request *request = request_resume(user);
    if (request == NULL)
        return;
    struct ending *ending = request->pending.state;
    if (code == ERROR_CONFLICT) {
        respond_failure(request, 409, "Conflict", NULL,
                        "the voters have seen a renewal of the lease %s in the last %d seconds, so "
                        "its node seems to be running. Power it off, and try again",
                        field_text(json_array_get(ending->leases, ending->ended_count), "name"),
                        MODEL_LEASE_QUIET_MS / 1000);
    } else if (code != ERROR_NONE) {
        respond_error(request, code, message);
    } else {
        ending->ended_count++;
        release_next(request);
    }
}

static void on_leases_listed(void *user, enum error_code code, const char *message,
                             struct bytes encoded)
{
    struct api_request *request = request_resume(user);
    struct wire_register_response response = {.records_count = 0};
    struct wire_arena arena;
    if (request == NULL)
        return;
    if (code != ERROR_NONE) {
        respond_error(request, code, message);
        return;
    }
    const char *text = string_or_empty(request_query(request, "node"));
    bool is_found = false;
    CORE_MEMBERS_FOREACH (member, request->api->host.core)
        is_found = is_found || is_silent_and_named(member, text);
    if (!is_found) {
        respond_failure(request, 404, "NotFound", NULL, "no node \"%.80s\" is dead or removed",
                        text);
        return;
    }
    struct ending *ending = request->pending.state;
    wire_arena_init(&arena, ARENA_BYTES_MAX);
    const bool is_decoded = wire_register_response_decode(encoded, &arena, &response) == WIRE_OK;
    for (size_t i = 0; is_decoded && i < response.records_count; i++) {
        const struct wire_register_record *record = &response.records[i];
        if (is_held_by(request->api->host.core, record, text))
            json_array_append_new(ending->leases,
                                  json_pack("{s:o, s:I}", "name", present_text(record->key),
                                            "token", (json_int_t)record->value.lease.token));
    }
    wire_arena_fini(&arena);
    if (is_decoded)
        release_next(request);
    else
        respond_error(request, ERROR_INTERNAL, "cannot decode the register response");
}

static void ending_fini(void *state)
{
    json_decref(((struct ending *)state)->leases);
}

void leases_end_handle(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    const struct core_register_request strong = {.verb = CORE_REGISTER_LIST};
    const struct core_request list = {.verb = CORE_REGISTER, .key = "", .strong = &strong};
    struct ending *ending =
        request_suspend(request, sizeof(*ending), (struct pending){.release = ending_fini});
    *ending = (struct ending){.leases = json_array()};
    if (!request_strict_flag(request, "dryRun"))
        access_log(request, "POST", request->path);
    host->submit(host->context, &list, on_leases_listed, request_await(request, true));
}
