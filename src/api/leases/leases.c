/* The backend of Leases. Every read and write goes to a majority of the voters. A write reads the
 * register, compares the object's version, and then replaces that value by compare-and-set. */
#include "src/api/leases/leases.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "shoal/majority.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/pending.h"
#include "src/api/status/status.h"

/* Arena limit for the largest list, 16,384 registers. Their contents are not copied. */
#define ARENA_BYTES_MAX ((size_t)64 << 20)
/* How often a write with an unknown outcome is sent. Each attempt can take five seconds. */
#define ATTEMPTS_MAX 5

/* The core's reply to a request for one register, or to a list. */
struct outcome {
    enum error_code code;
    const char *message;
    struct wire_register_response response;
};

struct lease_op {
    struct api *api;
    void (*step)(struct lease_op *op, const struct outcome *outcome);
    char register_key[LEASE_KEY_BYTES];
    backend_done done;
    backend_listed listed;
    void *user;
    /* The following fields are set for a write. */
    struct backend_write write;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t sequence; /* Of the value that the write replaces. */
    char base_writes[LEASE_WRITES_BYTES], writes[LEASE_WRITES_BYTES];
    unsigned attempts;
    struct error unknown; /* Why the outcome is unknown. */
};

static void on_response(void *user, enum error_code code, const char *message, struct bytes encoded)
{
    struct lease_op *op = user;
    struct outcome outcome = {.code = code, .message = message};
    struct wire_arena arena;
    wire_arena_init(&arena, ARENA_BYTES_MAX);
    if (encoded.size_bytes > 0 &&
        wire_register_response_decode(encoded, &arena, &outcome.response) != WIRE_OK)
        outcome = (struct outcome){.code = ERROR_INTERNAL,
                                   .message = "cannot decode the register response"};
    op->step(op, &outcome);
    wire_arena_fini(&arena);
}

static void submit(struct lease_op *op, const struct core_register_request *strong,
                   void (*step)(struct lease_op *op, const struct outcome *outcome))
{
    const struct core_request request = {
        .verb = CORE_REGISTER, .key = op->register_key, .strong = strong};
    op->step = step;
    op->api->host.submit(op->api->host.context, &request, on_response, op);
}

static void read_register(struct lease_op *op,
                          void (*step)(struct lease_op *op, const struct outcome *outcome))
{
    submit(op, &(struct core_register_request){.verb = CORE_REGISTER_READ}, step);
}

static uint64_t sequence_of(const struct outcome *outcome)
{
    return outcome->response.records_count == 1 ? outcome->response.records[0].value.sequence : 0;
}

static bool view_of(const struct lease_op *op, const struct outcome *outcome,
                    struct lease_view *ret_view)
{
    *ret_view = (struct lease_view){.text = NULL};
    return outcome->response.records_count == 1 &&
           lease_view_read(op->api, bytes_of_string(op->register_key),
                           &outcome->response.records[0], ret_view);
}

static void finish(struct lease_op *op, const struct backend_reply *reply)
{
    op->done(op->user, reply);
    json_decref(op->write.object);
    mem_free(op);
}

static void fail(struct lease_op *op, enum error_code code, const char *message)
{
    finish(op, &(struct backend_reply){.code = code, .message = message});
}

/* Replies with the Lease that the register holds. */
static void finish_with_current(struct lease_op *op, enum error_code code,
                                const struct outcome *outcome)
{
    struct lease_view view;
    bool found = view_of(op, outcome, &view);
    finish(op, &(struct backend_reply){.code = code,
                                       .message = code == ERROR_NONE ? "" : "the Lease has changed",
                                       .object = found ? &view.object : NULL,
                                       .holds_ms = outcome->response.valid_ms});
    lease_view_fini(&view);
}

/* Replies with the object of the write itself. */
static void finish_with_own(struct lease_op *op, uint64_t version)
{
    MEM_AUTO char *text = backend_dump(op->write.object);
    const struct text_object object = {
        .key = op->key, .text = text, .version = version, .deleted = op->write.deletes};
    finish(op, &(struct backend_reply){.message = "", .object = &object});
}

/* ---- Get */

static void on_got(struct lease_op *op, const struct outcome *outcome)
{
    if (outcome->code == ERROR_NONE)
        finish_with_current(op, ERROR_NONE, outcome);
    else
        fail(op, outcome->code, outcome->message);
}

static struct lease_op *op_new(struct api *api, const char *key, backend_done done, void *user)
{
    struct lease_op *op = MEM_NEW(struct lease_op);
    *op = (struct lease_op){.api = api, .done = done, .user = user};
    TEXT_COPY(op->key, key);
    lease_register_key(key, op->register_key);
    return op;
}

static void get(struct api *api, const char *key, backend_done done, void *user)
{
    read_register(op_new(api, key, done, user), on_got);
}

/* ---- Put */

static void write_register(struct lease_op *op);

/* Settles an unknown outcome, which the loser of a race can get, from the writes that the Lease
 * records. `outcome` has a value that replaced the base, so the write can no longer take effect. */
static void settle(struct lease_op *op, const struct outcome *outcome)
{
    struct lease_view view;
    bool found = view_of(op, outcome, &view);
    enum lease_fate fate = lease_writes_fate(op->base_writes, op->writes, view.writes);
    if (op->write.deletes ? !found : fate == LEASE_WRITE_APPLIED)
        finish_with_own(op, status_revision_of(op->write.object));
    else if (fate == LEASE_WRITE_LOST)
        finish_with_current(op, ERROR_EXISTS, outcome);
    else
        fail(op, op->unknown.code, op->unknown.message);
    lease_view_fini(&view);
}

static void on_written(struct lease_op *op, const struct outcome *outcome)
{
    struct lease_view view = {.text = NULL};
    bool replaced = outcome->code == ERROR_CONFLICT && sequence_of(outcome) != op->sequence;
    if (outcome->code == ERROR_TIMEOUT)
        error_set(&op->unknown, outcome->code, "%s", outcome->message);
    if (outcome->code == ERROR_NONE && (op->write.deletes || !view_of(op, outcome, &view)))
        finish_with_own(op, status_revision_of(op->write.object));
    else if (outcome->code == ERROR_NONE)
        finish_with_current(op, ERROR_NONE, outcome);
    else if (outcome->code == ERROR_TIMEOUT && ++op->attempts < ATTEMPTS_MAX)
        write_register(op); /* The compare-and-set lets at most one attempt take effect. */
    else if (op->unknown.code != ERROR_NONE && replaced)
        settle(op, outcome);
    else if (op->unknown.code != ERROR_NONE)
        fail(op, op->unknown.code, op->unknown.message);
    else if (replaced)
        finish_with_current(op, ERROR_EXISTS, outcome);
    else
        fail(op, outcome->code, outcome->message);
    lease_view_fini(&view);
}

static void write_register(struct lease_op *op)
{
    json_t *lease = op->write.object;
    char holder[LEASE_HOLDER_BYTES];
    bool has_object = !op->write.deletes;
    MEM_AUTO char *text = has_object ? lease_encode(lease, op->writes) : NULL;
    const struct core_register_request strong = {
        .verb = op->write.deletes ? CORE_REGISTER_DELETE : CORE_LEASE_REPLACE,
        .holder = bytes_of_string(lease_holder(lease, holder)),
        .duration_ms = lease_duration_ms(lease),
        .check_sequence = true,
        .sequence = op->sequence,
        .object = bytes_of_string(string_or_empty(text)),
        .overrides = !op->write.unconditional || op->write.base_version == 0};
    if (has_object && text == NULL)
        fail(op, ERROR_INVALID, "the Lease is too large: its JSON must fit in about 3,800 bytes");
    else if (op->write.dry_run)
        finish_with_own(op, op->write.base_version);
    else
        submit(op, &strong, on_written);
}

static void begin_write(struct lease_op *op)
{
    uint32_t id = 0;
    if (!op->write.dry_run)
        (void)backend_stamp(op->api, op->write.object, op->write.base_version);
    op->api->host.random(op->api->host.context, &id, sizeof(id));
    lease_writes_add(op->base_writes, relay_self(op->api), id, op->writes);
    write_register(op);
}

static void on_base_read(struct lease_op *op, const struct outcome *outcome)
{
    struct lease_view view;
    uint64_t version = view_of(op, outcome, &view) ? view.object.version : 0;
    op->sequence = sequence_of(outcome);
    ARRAY_COPY(op->base_writes, view.writes);
    if (outcome->code != ERROR_NONE)
        fail(op, outcome->code, outcome->message);
    else if (version != op->write.base_version)
        finish_with_current(op, ERROR_EXISTS, outcome);
    else
        begin_write(op);
    lease_view_fini(&view);
}

static void put(struct api *api, const struct backend_write *write, backend_done done, void *user)
{
    struct lease_op *op = op_new(api, write->key, done, user);
    op->write = *write;
    op->write.key = op->key;
    json_incref(op->write.object);
    read_register(op, on_base_read);
}

/* ---- List */

static json_t *names_of(struct api *api, const uint64_t *nodes, size_t count)
{
    json_t *names = json_array();
    char text[256];
    for (size_t i = 0; i < count; i++)
        json_array_append_new(names, json_string(nodes_name(api, nodes[i], text)));
    return names;
}

static void on_listed(struct lease_op *op, const struct outcome *outcome)
{
    const struct wire_register_response *response = &outcome->response;
    const struct wire_roster *roster = &response->roster;
    struct text_table objects;
    text_table_init(&objects);
    for (size_t i = 0; i < response->records_count; i++) {
        struct lease_view view;
        if (lease_view_read(op->api, response->records[i].key, &response->records[i], &view))
            (void)text_table_put(&objects, &view.object, 0);
        lease_view_fini(&view);
    }
    json_auto_t *fields =
        json_pack("{s:{s:I, s:o, s:o}}", "roster", "epoch", (json_int_t)roster->epoch, "voters",
                  names_of(op->api, roster->voters, roster->voters_count), "next",
                  names_of(op->api, roster->next, roster->next_count));
    op->listed(op->user, &(struct backend_listing){.code = outcome->code,
                                                   .message = outcome->message,
                                                   .objects = &objects,
                                                   .complete = true,
                                                   .fields = fields});
    text_table_fini(&objects);
    mem_free(op);
}

static void list(struct api *api, const char *namespace_name, uint64_t within_ms,
                 backend_listed listed, void *user)
{
    struct lease_op *op = MEM_NEW(struct lease_op);
    *op = (struct lease_op){.api = api, .listed = listed, .user = user};
    TEXT_FORMAT(op->register_key, "leases/%s%s", namespace_name,
                namespace_name[0] != '\0' ? "/" : "");
    submit(op, &(struct core_register_request){.verb = CORE_REGISTER_LIST}, on_listed);
}

/* ---- The backend */

static void present(json_t *lease, uint64_t age_ms)
{
    json_object_set_new(json_object_get(lease, "shoal"), "ageMs", json_integer((json_int_t)age_ms));
}

const struct backend leases_backend = {.get = get,
                                       .put = put,
                                       .list = list,
                                       .normalize = lease_normalize,
                                       .present = present,
                                       .serve_implicit = nodes_lease_serve,
                                       .always_renews = true};

/* ---- /shoal/v1/roster/reset */

void roster_reset_plan(struct api_request *request)
{
    buf_auto_t names = BUF_INIT;
    (void)core_needs_takeover(request->api->host.core, &names);
    respond_json(request, 200,
                 json_pack("{s:b, s:o}", "lockedOut",
                           (int)core_is_locked_out(request->api->host.core), "mustBeOff",
                           present_text(bytes_of_buf(&names))));
}

void roster_reset_handle(struct api_request *request)
{
    const struct core_register_request strong = {.verb = CORE_ROSTER_RESET};
    const char *off = request_query(request, "nodesAreOff");
    if (off == NULL) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "set nodesAreOff to the names of the nodes that are powered off");
        return;
    }
    pending_submit(
        request,
        &(struct core_request){
            .verb = CORE_REGISTER, .key = "", .body = bytes_of_string(off), .strong = &strong},
        respond_success);
}
