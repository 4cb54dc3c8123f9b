/* The clients of the `--history` mode. Each sends one request at a time to its own node. */
#include <stdio.h>
#include <string.h>

#include "base/json/dump.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "shoal/majority.h"
#include "tests/sim/src/history/history.h"

#define PAUSE_MS_MAX 500
/* All clients try to create the same name during one such period. */
#define RACE_MS 400
/* How soon a node must notice that it has lost the majority. */
#define REJECT_MS 5000
/* How soon it must notice that it has regained the majority. */
#define RETURN_MS 15000

static bool is_cut_off(const struct history *history, const struct sim_node *node)
{
    return history->partition_ms != 0 && (history->is_partial || history->sim->side[node->index]);
}

bool history_must_reject(const struct history *history, const struct sim_node *node)
{
    return is_cut_off(history, node) && !history->is_partial &&
           history->sim->now_ms >= history->partition_ms + REJECT_MS;
}

struct history_state history_state_of(const json_t *object)
{
    struct history_state state = {
        .spec = (uint32_t)json_integer_value(field_at(object, "spec.write")),
        .status = (uint32_t)json_integer_value(field_at(object, "status.write"))};
    TEXT_COPY(state.uid, field_text(object, "metadata.uid"));
    return state;
}

/* ---- Requests */

static json_t *body_of(const struct history_write *write, uint32_t number, json_t *read)
{
    if (write->verb == HISTORY_DELETE)
        return json_pack("{s:{s:s, s:s}}", "preconditions", "uid", write->base.uid,
                         "resourceVersion", field_text(read, "metadata.resourceVersion"));
    if (write->verb == HISTORY_UPDATE || write->verb == HISTORY_UPDATE_STATUS) {
        json_object_set_new(read, write->verb == HISTORY_UPDATE ? "spec" : "status",
                            json_pack("{s:i}", "write", (int)number));
        return json_incref(read);
    }
    /* An apply to a shared name leaves the number of the last conditional write as it is. */
    const bool is_aside = write->verb == HISTORY_APPLY && write->name < HISTORY_SHARED_NAMES;
    return json_pack("{s:s, s:s, s:{s:o}, s:{s:i}}", "apiVersion", "example.com/v1", "kind",
                     "Register", "metadata", "name", json_sprintf("r%u", write->name), "spec",
                     is_aside ? "applied" : "write", (int)number);
}

/* `read` is the object on which the write is based, or NULL. */
static void send_write(struct history *history, struct history_client *client,
                       enum history_verb verb, json_t *read)
{
    static const char *const methods[HISTORY_VERBS_COUNT] = {"POST", "PUT", "PUT", "DELETE",
                                                             "PATCH"};
    MEM_GROW(history->writes, history->writes_count, history->writes_capacity);
    struct history_write *write = &history->writes[history->writes_count++];
    *write = (struct history_write){
        .verb = verb,
        .name = client->name,
        .node = client->node->index,
        .base = history_state_of(read),
        .waits_for_majority = verb != HISTORY_APPLY && prng_below(&history->prng, 3) == 0,
        .was_cut_off = is_cut_off(history, client->node),
        .was_away = client->is_away,
        .must_fail = verb != HISTORY_APPLY && history_must_reject(history, client->node)};
    client->write = (uint32_t)history->writes_count;
    struct buf target = BUF_INIT;
    buf_printf(&target, HISTORY_PATH);
    if (verb != HISTORY_CREATE)
        buf_printf(&target, "/r%u%s", write->name, verb == HISTORY_UPDATE_STATUS ? "/status" : "");
    buf_printf(&target, "%s",
               verb == HISTORY_APPLY       ? SIM_APPLY_QUERY
               : write->waits_for_majority ? "?ack=majority"
                                           : "");
    json_t *body = body_of(write, client->write, read);
    char *text = json_dump_text(body, JSON_COMPACT);
    sim_trace(history->sim, "write %u at m%u: %s %s after writes %u and %u of UID %.8s",
              client->write, write->node, methods[verb], buf_text(&target), write->base.spec,
              write->base.status, write->base.uid);
    sim_http_send(
        history->sim, &client->http, client->node,
        &(struct sim_http_request){.method = methods[verb],
                                   .target = buf_text(&target),
                                   .content_type = verb == HISTORY_APPLY ? SIM_APPLY : SIM_JSON,
                                   .body = text});
    mem_free(text);
    json_decref(body);
    buf_fini(&target);
}

/* Every other name is applied. */
static void race(struct history *history, struct history_client *client, uint32_t name)
{
    client->name = client->raced_name = name;
    if (name % 2 == 0)
        send_write(history, client, HISTORY_CREATE, NULL);
    else if (history->partition_ms == 0 || !history->is_partial)
        send_write(history, client, HISTORY_APPLY, NULL);
}

static void act(struct history *history, struct history_client *client)
{
    char target[sizeof(HISTORY_PATH) + 16];
    const uint32_t raced_name =
        HISTORY_SHARED_NAMES + (uint32_t)((history->sim->now_ms - history->begin_ms) / RACE_MS);
    client->next_ms = 0;
    if (client->raced_name != raced_name && prng_below(&history->prng, 2) == 0) {
        race(history, client, raced_name);
        return;
    }
    client->name = (uint32_t)prng_below(&history->prng, HISTORY_SHARED_NAMES);
    client->is_reading = true;
    TEXT_FORMAT(target, HISTORY_PATH "/r%u", client->name);
    sim_http_send(history->sim, &client->http, client->node,
                  &(struct sim_http_request){.method = "GET", .target = target});
}

/* ---- Responses */

static enum history_verb choose_verb(struct history *history, const struct history_client *client)
{
    const uint64_t choice = prng_below(&history->prng, 12);
    if (choice < (is_cut_off(history, client->node) ? 4 : 1) && !history->is_partial)
        return HISTORY_APPLY;
    return choice == 4 ? HISTORY_DELETE : choice % 3 == 0 ? HISTORY_UPDATE_STATUS : HISTORY_UPDATE;
}

static void take_read(struct history *history, struct history_client *client)
{
    const int status = client->http.response.status;
    json_t *object = status == 200 ? sim_http_json(&client->http) : NULL;
    client->is_reading = false;
    if (object != NULL)
        send_write(history, client, choose_verb(history, client), object);
    else if (status == 404)
        send_write(history, client, HISTORY_CREATE, NULL);
    json_decref(object);
}

static bool is_expected(const struct history_write *write)
{
    if (write->status == 404 || write->status == 409)
        return true;
    if (write->verb == HISTORY_APPLY && write->was_cut_off && !write->spans_fault)
        return write->status / 100 == 2 || (write->status == 504 && write->has_rejoined);
    if (write->must_fail)
        return write->status == 503;
    return write->status == 0 || write->status / 100 == 2 || write->status == 503 ||
           write->status == 504;
}

static void take_write(struct history *history, struct history_client *client)
{
    struct history_write *write = &history->writes[client->write - 1];
    json_t *object = sim_http_json(&client->http);
    write->status = object != NULL ? client->http.response.status : 0;
    /* The partition may have healed before the request arrived. */
    write->must_fail = write->must_fail && history_must_reject(history, client->node);
    /* A node that has its majority back may not write alone, but its request may have been lost. */
    write->has_rejoined = history->partition_ms == 0 && client->node->core != NULL &&
                          core_sees_majority(client->node->core);
    if (write->base.uid[0] == '\0' && write->status / 100 == 2)
        memcpy(write->base.uid, history_state_of(object).uid, sizeof(write->base.uid));
    sim_trace(history->sim, "write %u gets %d %s", client->write, write->status,
              field_text(object, write->status / 100 == 2 ? "metadata.uid" : "message"));
    if (!is_expected(write))
        sim_break(history->sim, "invariant 179: write %u at m%u gets %d: %s", client->write,
                  write->node, write->status, field_text(object, "message"));
    history->sim->result->writes_acknowledged += write->status / 100 == 2;
    client->write = 0;
    json_decref(object);
}

static bool is_absent(const struct history *history, const struct sim_node *node)
{
    return node->core == NULL || node->stalled || is_cut_off(history, node);
}

static void note_absence(struct history *history, struct history_client *client)
{
    const struct sim_node *node = client->node;
    const struct sim *sim = history->sim;
    if (client->absent_ms == 0 || is_absent(history, node) ||
        (history->joined_count == 2 && is_absent(history, &sim->nodes[1 - node->index])))
        client->absent_ms = sim->now_ms;
    client->is_away =
        node->core == NULL || is_cut_off(history, node) ||
        ((client->is_away || history->joined_count == 2) &&
         sim->now_ms < client->absent_ms + RETURN_MS && !core_sees_majority(node->core));
    if (client->write == 0)
        return;
    struct history_write *write = &history->writes[client->write - 1];
    write->was_away = write->was_away || client->is_away;
}

bool history_tick(struct history *history)
{
    const uint64_t now_ms = history->sim->now_ms;
    bool is_idle = true;
    for (size_t i = 0; i < history->joined_count * HISTORY_CLIENTS; i++) {
        struct history_client *client = &history->clients[i];
        is_idle = is_idle && !client->is_reading && client->write == 0;
        note_absence(history, client);
        if (sim_http_is_busy(&client->http))
            continue;
        if (client->is_reading)
            take_read(history, client);
        else if (client->write != 0)
            take_write(history, client);
        else if (client->next_ms == 0)
            client->next_ms = now_ms + prng_below(&history->prng, PAUSE_MS_MAX);
        else if (now_ms >= client->next_ms && !history->is_stopping && client->node->core != NULL)
            act(history, client);
    }
    return is_idle;
}

void history_note_fault(struct history *history)
{
    for (size_t i = 0; i < history->joined_count * HISTORY_CLIENTS; i++) {
        struct history_client *client = &history->clients[i];
        note_absence(history, client); /* The node may restart before the next tick. */
        if (client->write == 0)
            continue;
        struct history_write *write = &history->writes[client->write - 1];
        write->spans_fault = true;
        write->was_cut_off = write->was_cut_off || is_cut_off(history, client->node);
    }
}
