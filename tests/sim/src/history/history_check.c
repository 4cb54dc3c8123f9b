/* Invariant 179: no guaranteed write is lost. Each conditional write names the write that its
 * client had read, so the final value of an object reveals all writes that it contains. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/sim/src/history/history.h"

static const char *const verb_names[HISTORY_VERBS_COUNT] = {"creation", "update", "status update",
                                                            "deletion", "apply"};

/* An apply to a shared name leaves no trace in the chain. It is there to threaten other writes. A
 * node accepts applies by itself until it has noticed that it is back. */
static bool is_guaranteed(const struct history *history, const struct history_write *write)
{
    if (write->verb == HISTORY_APPLY && (write->name < HISTORY_SHARED_NAMES || write->was_away))
        return false;
    /* A minority of one node has no successor to confirm its writes. */
    return write->status / 100 == 2 &&
           (write->waits_for_majority || history->sim->options.nodes <= 2 || !write->was_cut_off);
}

/* Returns true if `state` is the result of the write `number`, or of writes that followed it. */
static bool contains(const struct history *history, const struct history_state *state,
                     uint32_t number)
{
    const struct history_write *write = &history->writes[number - 1];
    const bool is_status = write->verb == HISTORY_UPDATE_STATUS;
    uint32_t last = is_status ? state->status : state->spec;
    while (last > number) {
        const struct history_state *base = &history->writes[last - 1].base;
        last = is_status ? base->status : base->spec;
    }
    return last == number && string_equal(state->uid, write->base.uid);
}

/* A tombstone wins every merge, even one that a voter brings back after a takeover
 * (docs/reference/consistency.md). */
static bool may_be_deleted(const struct history *history, uint32_t number)
{
    const struct history_write *write = &history->writes[number - 1];
    for (size_t i = 0; i < history->writes_count; i++) {
        const struct history_write *deletion = &history->writes[i];
        const bool has_failed = deletion->status / 100 == 4 || deletion->status == 503;
        if (deletion->verb == HISTORY_DELETE && !has_failed &&
            string_equal(deletion->base.uid, write->base.uid) &&
            (contains(history, &deletion->base, number) || deletion->spans_takeover))
            return true;
    }
    return false;
}

/* A later apply follows the first one, and keeps its UID. */
static bool may_be_reapplied(const struct history *history, const struct history_state *final,
                             uint32_t number)
{
    const struct history_write *write = &history->writes[number - 1];
    return write->verb == HISTORY_APPLY && final->spec != 0 &&
           string_equal(final->uid, write->base.uid);
}

static bool is_kept(const struct history *history, const struct history_state *final,
                    uint32_t number)
{
    const struct history_write *write = &history->writes[number - 1];
    if (write->verb == HISTORY_DELETE)
        return !string_equal(final->uid, write->base.uid);
    return contains(history, final, number) || may_be_deleted(history, number) ||
           may_be_reapplied(history, final, number);
}

static void check_name(const struct history *history, const json_t *items, uint32_t number)
{
    const struct history_write *write = &history->writes[number - 1];
    struct history_state final = {.spec = 0};
    char name[16];
    TEXT_FORMAT(name, "r%u", write->name);
    for (size_t i = 0; i < json_array_size(items); i++)
        if (string_equal(field_text(json_array_get(items, i), "metadata.name"), name))
            final = history_state_of(json_array_get(items, i));
    if (!is_kept(history, &final, number))
        sim_break(history->sim,
                  "invariant 179: the acknowledged %s of %s at m%u (write %u) is lost; the object "
                  "has writes %u and %u",
                  verb_names[write->verb], name, write->node, number, final.spec, final.status);
}

void history_check(struct history *history)
{
    struct sim *sim = history->sim;
    struct sim_http *http = &history->clients[0].http;
    size_t guaranteed_count = 0;
    sim_http_send(sim, http, &sim->nodes[0],
                  &(struct sim_http_request){.method = "GET", .target = HISTORY_PATH});
    sim_http_await(http);
    json_t *list = sim_http_json(http);
    for (uint32_t number = 1; number <= history->writes_count && !sim->result->broken; number++) {
        if (!is_guaranteed(history, &history->writes[number - 1]))
            continue;
        guaranteed_count++;
        check_name(history, field_at(list, "items"), number);
    }
    json_decref(list);
    sim_trace(sim, "%zu of %zu writes were guaranteed", guaranteed_count, history->writes_count);
    if (guaranteed_count == 0)
        sim_break(sim, "invariant 179: no write was acknowledged");
}
