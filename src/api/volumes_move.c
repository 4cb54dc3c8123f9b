/*
 * Moving the data of a claim to another machine, in two requests. The claim's register decides; the
 * VolumeBinding, which everybody sees, follows it (spec/volume.h).
 *
 *     POST /shoal/v1/volumes/move?namespace=N&claim=C&machine=M
 *         Notes that the data goes to M: from now on no pod with the claim starts. The machine that
 *         has the data ends a move.
 *     POST /shoal/v1/volumes/copy?namespace=N&claim=C
 *         M gets the data and binds the claim to itself. Whatever breaks before that leaves the
 *         claim and its data where they were.
 *     GET /shoal/v1/volumes/data?claim=KEY&to=NODE
 *         The data, for M alone.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "kinds.h"
#include "outflow.h"
#include "spec/canonical.h"
#include "spec/field.h"
#include "spec/quantity.h"
#include "spec/stored.h"
#include "spec/volume.h"

#define ARENA_BYTES_MAX ((size_t)64 << 10)
/* Tells the client that the copy goes on, and the connection that it is in use. */
#define PROGRESS_MS 500

struct move {
    struct api *api;
    struct api_connection *connection; /* NULL: the client is gone */
    char claim[SPEC_KEY_TEXT_BYTES_MAX], binding_key[SPEC_KEY_TEXT_BYTES_MAX];
    uint8_t claim_uid[16];
    char name[SPEC_BINDING_REGISTER_BYTES]; /* of the register */
    uint64_t to;
    char to_name[SPEC_NAMESPACE_CHARS_MAX + 1];
    bool copies;
    void *copy;                  /* while data comes */
    bool streams;                /* the answer has begun */
    struct spec_binding binding; /* what the register says, or is to say */
    uint64_t sequence;           /* of what it said */
};

static const struct api_host *host_of(const struct move *move)
{
    return &move->api->host;
}

/* ---- the answer; frees */

static void tell(const struct move *move, json_t *line)
{
    char *text = json_dumps(line, JSON_COMPACT);
    json_decref(line);
    respond_chunk(move->connection, (struct bytes){(const uint8_t *)text, strlen(text)});
    respond_chunk(move->connection, (struct bytes){(const uint8_t *)"\n", 1});
    free(text);
}

static void end(struct move *move, enum error_code code, const char *message)
{
    struct api_connection *connection = move->connection;
    json_t *json = code == ERROR_NONE ? json_pack("{s:s, s:s}", "machine", move->binding.node_name,
                                                  "movingTo", move->binding.moving_to_name)
                                      : json_pack("{s:s}", "error", message);
    if (connection != NULL)
        connection->ongoing = (struct ongoing){.state = NULL};
    if (connection != NULL && move->streams) {
        tell(move, json_incref(json));
        respond_end(connection);
    } else if (connection != NULL && code != ERROR_NONE) {
        respond_error(connection, code, message);
    } else if (connection != NULL) {
        respond_json(connection, 200, json_incref(json));
    }
    json_decref(json);
    mem_free(move);
}

static void abandon(void *state)
{
    struct move *move = state;
    move->connection = NULL;
    if (move->copy == NULL)
        return; /* an answer of the brain is on its way */
    host_of(move)->volume_copy_cancel(host_of(move)->context, move->copy);
    mem_free(move);
}

static void wait_for_brain(struct move *move)
{
    move->connection->ongoing =
        (struct ongoing){.state = move, .abandon = abandon, .times_out = !move->streams};
}

/* ---- telling everybody what the register says */

static void on_volume_told(void *user, enum error_code code, const char *message,
                           struct bytes object)
{
    (void)user, (void)code, (void)message, (void)object; /* it is for people only */
}

static void replace(const struct move *move, const struct brain_object *object, const json_t *json,
                    void (*reply)(void *user, enum error_code code, const char *message,
                                  struct bytes object),
                    void *user)
{
    size_t size_bytes = 0;
    char *text = spec_dump_made(json, &size_bytes);
    const struct brain_request request = {.verb = BRAIN_REPLACE,
                                          .key = object->key,
                                          .body = {(const uint8_t *)text, size_bytes},
                                          .precondition_hlc = object->version.hlc,
                                          .ack = BRAIN_ACK_SHOWN};
    host_of(move)->submit(host_of(move)->context, &request, reply, user);
    mem_free(text);
}

/* The PersistentVolume names the machine, too. */
static void tell_volume(const struct move *move)
{
    char key[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object object;
    if (!spec_binding_volume_key(move->binding_key, key) ||
        !brain_object(host_of(move)->brain(host_of(move)->context), key, &object))
        return;
    json_t *json = present_body(move->api, &object);
    json_t *terms = field_at(json, "spec.nodeAffinity.required.nodeSelectorTerms");
    json_t *expressions = field_at(json_array_get(terms, 0), "matchExpressions");
    json_t *values = field_at(json_array_get(expressions, 0), "values");
    const char *now = json_string_value(json_array_get(values, 0));
    if (now != NULL && strcmp(now, move->binding.node_name) != 0) {
        (void)json_array_set_new(values, 0, json_string(move->binding.node_name));
        replace(move, &object, json, on_volume_told, NULL);
    }
    json_decref(json);
}

/* A machine that does not show it within a while hears of it later: it does not send the data
 * before, nor does it start a pod that has no data there. */
static void on_told(void *user, enum error_code code, const char *message, struct bytes object)
{
    (void)object;
    end(user, code == ERROR_TIMEOUT ? ERROR_NONE : code, message);
}

static void tell_all(struct move *move)
{
    struct brain_object object;
    if (!brain_object(host_of(move)->brain(host_of(move)->context), move->binding_key, &object)) {
        end(move, ERROR_NOT_FOUND, "the claim was deleted meanwhile");
        return;
    }
    json_t *json = spec_stored_parse(object.body.data, object.body.size_bytes);
    json_t *wanted = spec_binding_encode(&move->binding);
    bool same = json_equal(json_object_get(json, "spec"), wanted);
    (void)json_object_set_new(json, "spec", wanted);
    if (!same) {
        wait_for_brain(move);
        tell_volume(move);
        /* Writing steps the brain: the object may have moved. */
        if (brain_object(host_of(move)->brain(host_of(move)->context), move->binding_key, &object))
            replace(move, &object, json, on_told, move);
        else
            end(move, ERROR_NOT_FOUND, "the claim was deleted meanwhile");
    } else {
        end(move, ERROR_NONE, NULL);
    }
    json_decref(json);
}

/* ---- the register */

static void ask_register(struct move *move, const struct brain_register_request *strong,
                         struct bytes body,
                         void (*reply)(void *user, enum error_code code, const char *message,
                                       struct bytes answer))
{
    const struct brain_request request = {
        .verb = BRAIN_REGISTER, .key = move->name, .body = body, .strong = strong};
    wait_for_brain(move);
    host_of(move)->submit(host_of(move)->context, &request, reply, move);
}

static void on_written(void *user, enum error_code code, const char *message, struct bytes answer)
{
    struct move *move = user;
    (void)answer;
    if (move->connection == NULL)
        mem_free(move);
    else if (code == ERROR_CONFLICT)
        end(move, code, "somebody else moves this claim, or has ended this move");
    else if (code != ERROR_NONE)
        end(move, code, message);
    else
        tell_all(move);
}

/* Only if nobody has written since it was read. */
static void write_binding(struct move *move)
{
    size_t size_bytes = 0;
    json_t *json = spec_binding_encode(&move->binding);
    char *text = spec_dump_made(json, &size_bytes);
    ask_register(move,
                 &(struct brain_register_request){.verb = BRAIN_REGISTER_WRITE,
                                                  .check_sequence = true,
                                                  .sequence = move->sequence},
                 (struct bytes){(const uint8_t *)text, size_bytes}, on_written);
    mem_free(text);
    json_decref(json);
}

/* ---- copying: on the machine that gets the data */

static void on_copied(void *user, const struct error *error)
{
    struct move *move = user;
    move->copy = NULL;
    if (error != NULL) {
        end(move, error->code, error->message);
        return;
    }
    move->binding.node = move->binding.moving_to;
    memcpy(move->binding.node_name, move->binding.moving_to_name, sizeof(move->binding.node_name));
    move->binding.moving_to = 0;
    move->binding.moving_to_name[0] = '\0';
    write_binding(move);
}

static void on_progress(void *state)
{
    struct move *move = state;
    const struct api_host *host = host_of(move);
    move->connection->ongoing.due_boot_ms = host->now(host->context).boot_ms + PROGRESS_MS;
    tell(move, json_pack("{s:I}", "copiedBytes",
                         (json_int_t)host->volume_copied_bytes(host->context, move->copy)));
}

static void copy(struct move *move)
{
    const struct api_host *host = host_of(move);
    struct error error = ERROR_INIT;
    const struct api_volume_copy wanted = {.claim = move->claim,
                                           .claim_uid = move->claim_uid,
                                           .volume = move->binding.volume,
                                           .from = move->binding.node};
    if (host->volume_copy(host->context, &wanted, on_copied, move, &move->copy, &error) < 0) {
        end(move, error.code, error.message);
        return;
    }
    move->connection->ongoing =
        (struct ongoing){.state = move,
                         .abandon = abandon,
                         .due = on_progress,
                         .due_boot_ms = host->now(host->context).boot_ms + PROGRESS_MS};
    host->wake(host->context);
    move->streams = true;
    respond_begin(move->connection, 200, "application/json");
}

/* ---- what the register says first */

static void decide(struct move *move)
{
    struct spec_binding *binding = &move->binding;
    uint64_t to = binding->node == move->to ? 0 : move->to;
    char own[SPEC_NAME_CHARS_MAX + 1];
    spec_binding_volume_name(move->claim_uid, own);
    if (strcmp(binding->volume, own) != 0) {
        end(move, ERROR_INVALID,
            "its PersistentVolume was not made for this claim, and stays where it is; a snapshot "
            "of the claim can be moved");
    } else if (move->copies && binding->moving_to == relay_self(move->api)) {
        copy(move);
    } else if (move->copies && binding->node != relay_self(move->api)) {
        end(move, ERROR_CONFLICT, "its data is not to be moved to this machine any more");
    } else if (move->copies || binding->moving_to == to) {
        tell_all(move); /* that broke off the last time */
    } else {
        binding->moving_to = to;
        memcpy(binding->moving_to_name, to != 0 ? move->to_name : "",
               to != 0 ? strlen(move->to_name) + 1 : 1);
        write_binding(move);
    }
}

static void on_read(void *user, enum error_code code, const char *message, struct bytes encoded)
{
    struct move *move = user;
    struct wire_arena arena;
    struct wire_register_answer answer = {.records_count = 0};
    wire_arena_init(&arena, ARENA_BYTES_MAX);
    bool decoded =
        code == ERROR_NONE && wire_register_answer_decode(encoded, &arena, &answer) == WIRE_OK;
    json_t *json = NULL;
    if (decoded && answer.records_count == 1 && answer.records[0].has_value) {
        const struct wire_register_value *value = &answer.records[0].value;
        json = spec_stored_parse(value->body.data, value->body.size_bytes);
        move->sequence = value->sequence;
    }
    if (move->connection == NULL)
        mem_free(move);
    else if (code != ERROR_NONE)
        end(move, code, message);
    else if (json == NULL || !spec_binding_decode(json, &move->binding) ||
             memcmp(move->binding.claim_uid, move->claim_uid, sizeof(move->claim_uid)) != 0)
        end(move, ERROR_CONFLICT, "it has no data yet: the first pod that uses it decides where");
    else
        decide(move);
    json_decref(json);
    wire_arena_fini(&arena);
}

/* ---- requests */

/* The claim that is asked for, and what everybody knows of it; NULL: it was answered. */
static struct move *begin(struct api_connection *connection, struct spec_binding *ret_binding)
{
    const struct api_host *host = &connection->api->host;
    const char *namespace_name = request_query(&connection->request, "namespace");
    const char *name = request_query(&connection->request, "claim");
    struct spec_key key;
    struct brain_object object;
    struct move *move = MEM_NEW(struct move);
    *move = (struct move){.api = connection->api, .connection = connection};
    if (name == NULL ||
        !spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUMECLAIM,
                      namespace_name != NULL ? namespace_name : "default", name) ||
        !brain_object(host->brain(host->context), spec_key_format(&key, move->claim), &object)) {
        respond_not_found(connection, &spec_kind_persistentvolumeclaim, name != NULL ? name : "");
        mem_free(move);
        return NULL;
    }
    memcpy(move->claim_uid, object.uid, sizeof(move->claim_uid));
    (void)spec_binding_register(move->claim, move->name);
    if (!spec_binding_key(move->claim, object.uid, move->binding_key) ||
        !brain_object(host->brain(host->context), move->binding_key, &object) ||
        !spec_binding_read(object.body, ret_binding)) {
        end(move, ERROR_CONFLICT, "it has no data yet: the first pod that uses it decides where");
        return NULL;
    }
    if (ret_binding->anywhere) {
        end(move, ERROR_INVALID, "its data is on a server, which every machine reaches");
        return NULL;
    }
    return move;
}

struct search {
    const char *name;
    struct brain_member member;
    bool found;
};

static bool match(void *context, const struct brain_member *member)
{
    struct search *search = context;
    const struct bytes name = member->record->name;
    search->found = member->status == BRAIN_MEMBER_ALIVE &&
                    name.size_bytes == strlen(search->name) &&
                    memcmp(name.data, search->name, name.size_bytes) == 0;
    if (search->found)
        search->member = *member;
    return !search->found;
}

/* The size that the claim asks for fits on the machine's disk. */
static bool has_room(const struct move *move, const struct brain_member *member)
{
    struct brain_object object;
    struct spec_claim claim = {.size_bytes = 0};
    uint64_t disk_bytes = member->record->capacity.ephemeral_bytes;
    bool known = brain_object(host_of(move)->brain(host_of(move)->context), move->claim, &object) &&
                 spec_claim_decode(object.body, &claim);
    bool fits = !known || disk_bytes == 0 || claim.size_bytes <= disk_bytes;
    spec_claim_fini(&claim);
    return fits;
}

void volumes_move(struct api_connection *connection)
{
    const struct api_host *host = &connection->api->host;
    const char *machine = request_query(&connection->request, "machine");
    struct search search = {.name = machine != NULL ? machine : ""};
    struct spec_binding binding;
    brain_each_member(host->brain(host->context), match, &search);
    if (!search.found) {
        respond_failure(connection, 404, "NotFound", NULL, "there is no living machine \"%s\"",
                        search.name);
        return;
    }
    struct move *move = begin(connection, &binding);
    if (move == NULL)
        return;
    move->to = search.member.node;
    (void)snprintf(move->to_name, sizeof(move->to_name), "%s", search.name);
    if (binding.node != move->to && !has_room(move, &search.member))
        end(move, ERROR_NO_SPACE, "the disk of that machine is smaller than the claim");
    else
        ask_register(move, &(struct brain_register_request){.verb = BRAIN_REGISTER_READ},
                     (struct bytes){.data = NULL}, on_read);
}

void volumes_copy(struct api_connection *connection)
{
    struct spec_binding binding;
    struct move *move = begin(connection, &binding);
    if (move == NULL)
        return;
    uint64_t target = binding.moving_to != 0 ? binding.moving_to : binding.node;
    if (target != relay_self(connection->api)) {
        if (connection->from_peer) {
            end(move, ERROR_UNAVAILABLE, "that machine has not heard of the move yet: try again");
        } else {
            mem_free(move);
            relay(connection, target, "the machine that is to have the data");
        }
        return;
    }
    move->copies = true;
    ask_register(move, &(struct brain_register_request){.verb = BRAIN_REGISTER_READ},
                 (struct bytes){.data = NULL}, on_read);
}

void volumes_data(struct api_connection *connection)
{
    const struct api_host *host = &connection->api->host;
    const char *claim = request_query(&connection->request, "claim");
    const char *to = request_query(&connection->request, "to");
    struct error error = ERROR_INIT;
    void *volume = NULL;
    struct outflow *outflow =
        outflow_new(connection, &(struct outflow_source){.read = host->volume_read,
                                                         .close = host->volume_close});
    if (host->volume_open(host->context, claim != NULL ? claim : "",
                          to != NULL ? strtoull(to, NULL, 16) : 0, outflow_on_more, outflow,
                          &volume, &error) < 0) {
        outflow_free(outflow);
        respond_error(connection, error.code, error.message);
        return;
    }
    outflow_begin(outflow, volume);
}
