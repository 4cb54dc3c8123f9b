/* The receiving side of replicas and moves. It requests a delta from the volume's node and applies
 * it to the local copy, in a job. If the sender does not know that copy, the request is repeated
 * with an index of it. */
#include "src/agent/volumes/transfer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/json/parse.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_request.h"
#include "src/agent/volumes/filesystem_choice.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/transfer/fetch.h"
#include "src/agent/volumes/transfer/move_receive.h"
#include "src/agent/volumes/volume_reservation.h"
#include "src/agent/volumes/volumes_internal.h"

#define ATTEMPTS_MAX     50
#define ATTEMPT_MS       200
#define HEAD_MS_MAX      5000
#define HEADER_BYTES_MAX 8192
/* The volume's node keeps its capture for this many intervals, so that the next is incremental. */
#define KEEP_INTERVALS 3

/* ---- Requests */

void fetch_init(struct fetch *fetch, struct agent *agent, const char *claim_key,
                const struct model_binding *binding)
{
    *fetch = (struct fetch){.agent = agent,
                            .binding = *binding,
                            .started_wall_ms = agent_now().wall_ms,
                            .dedicated_bytes = pvc_sizing(agent, claim_key).dedicated_bytes};
    TEXT_COPY(fetch->pvc, claim_key);
    model_uid_format(binding->claim_uid, fetch->uid);
}

static void add_id(struct peer_target *target, const char *name, uint64_t id)
{
    char text[17];
    TEXT_FORMAT(text, "%016" PRIx64, id);
    peer_target_query(target, name, text);
}

int fetch_request(struct fetch *fetch, struct peer_target *target, bool waits, struct error *error)
{
    peer_target_query(target, "claim", fetch->pvc);
    add_id(target, "to", fetch->agent->identity.id);
    peer_target_number(target, "revision", fetch->binding.revision);
    fetch->piece = (struct bytes){.data = NULL};
    for (int i = 1; peer_get(fetch->agent->jobs, fetch->binding.node, target, HEAD_MS_MAX,
                             &fetch->cancelled, &fetch->exchange, error) < 0;
         i++) {
        if (!waits || i == ATTEMPTS_MAX || atomic_load(&fetch->cancelled))
            return error_prefix(error, "cannot get the data from node %s",
                                fetch->binding.node_name);
        *error = ERROR_INIT;
        usleep(ATTEMPT_MS * 1000);
    }
    http_set_idle_timeout(fetch->exchange, TRANSFER_SILENCE_MS_MAX);
    return 0;
}

int fetch_read(void *context, struct bytes *ret_piece, struct error *error)
{
    struct fetch *fetch = context;
    *ret_piece = fetch->piece;
    fetch->piece.size_bytes = 0;
    if (ret_piece->size_bytes > 0)
        return 0;
    if (http_read(fetch->exchange, ret_piece, error) < 0)
        return error_prefix(error, "the volume transfer was interrupted");
    atomic_fetch_add(&fetch->received_bytes, ret_piece->size_bytes);
    return 0;
}

/* ---- One delta */

/* Reads the first line that is not empty. */
static json_t *read_header(struct fetch *fetch, struct error *error)
{
    buf_auto_t line = {.limit_bytes = HEADER_BYTES_MAX};
    struct bytes piece = {.data = NULL};
    while (!line.overflowed && (piece.size_bytes > 0 ||
                                (fetch_read(fetch, &piece, error) == 0 && piece.size_bytes > 0))) {
        uint8_t byte = piece.data[0];
        piece = (struct bytes){piece.data + 1, piece.size_bytes - 1};
        if (byte != '\n')
            buf_append_byte(&line, byte);
        else if (line.size_bytes > 0)
            break;
    }
    fetch->piece = piece;
    return json_parse_buf(&line);
}

static int check_header(struct fetch *fetch, const json_t *json, struct error *error)
{
    const struct model_binding *binding = &fetch->binding;
    if (error->code != ERROR_NONE)
        return -1;
    fetch->origin = strtoull(field_text(json, "origin"), NULL, 16);
    fetch->was_refused = field_at(json, "error") != NULL;
    if (fetch->was_refused)
        return error_set(error, ERROR_UNAVAILABLE, "node %s: %.512s", binding->node_name,
                         field_text(json, "error"));
    if (!volume_delta_decode(json, &fetch->header))
        return error_set(error, ERROR_CORRUPT, "the received volume data is corrupt");
    if (fetch->header.sender != binding->node || fetch->header.epoch < binding->epoch)
        return error_set(error, ERROR_CONFLICT, "node %s has an outdated binding for the PVC",
                         binding->node_name);
    return 0;
}

static int request_delta(struct fetch *fetch, enum api_volume_source source, struct error *error)
{
    peer_target_auto_t target = PEER_TARGET("/shoal/v1/volumes/delta");
    peer_target_query(&target, "source", api_volume_source_name(source));
    add_id(&target, "base", fetch->base.digest);
    peer_target_number(&target, "indexed", fetch->base.is_indexed);
    peer_target_number(&target, "maxAgeMs", fetch->age_ms_max);
    peer_target_number(&target, "keepMs", fetch->keep_ms);
    return fetch_request(fetch, &target, source == API_VOLUME_STOPPED, error);
}

/* Returns 1 if the sender needs an index of the replica. */
static int try_delta(struct fetch *fetch, enum api_volume_source source, bool needs_index,
                     struct error *error)
{
    fetch->was_refused = false;
    if (replica_update_base(fetch->update, needs_index, &fetch->base, error) < 0 ||
        request_delta(fetch, source, error) < 0)
        return -1;
    json_auto_t *json = read_header(fetch, error);
    int result = !fetch->base.is_indexed && field_true(json, "unknownBase")
                     ? 1
                     : check_header(fetch, json, error);
    if (result == 0 && source != API_VOLUME_NOTHING)
        result = replica_update_apply(fetch->update, &fetch->header,
                                      &(struct dirtree_source){fetch_read, fetch}, error);
    http_end(fetch->exchange);
    return result;
}

int fetch_delta(struct fetch *fetch, enum api_volume_source source, struct error *error)
{
    int result = try_delta(fetch, source, false, error);
    return result > 0 ? try_delta(fetch, source, true, error) : result;
}

int fetch_open(struct fetch *fetch, uint64_t scrub_ms, struct error *error)
{
    const struct replica_update_options options = {.data_dir = fetch->agent->options->data_dir,
                                                   .name = fetch->binding.volume,
                                                   .pvc = fetch->pvc,
                                                   .uid = fetch->uid,
                                                   .now_wall_ms = fetch->started_wall_ms,
                                                   .scrub_ms = scrub_ms,
                                                   .dedicated_bytes = fetch->dedicated_bytes,
                                                   .is_move = fetch->binding.moving_to ==
                                                              fetch->agent->identity.id,
                                                   .cancelled = &fetch->cancelled};
    return replica_update_open(&options, &fetch->update, error);
}

/* ---- Tasks */

struct transfer {
    struct fetch fetch;
    enum replica_verb verb;
    struct transfer_result result;
    struct error error;
    transfer_done_fn *done; /* NULL if canceled. */
    void *user;
};

static void refresh_replica(struct transfer *transfer)
{
    struct fetch *fetch = &transfer->fetch;
    if (fetch_open(fetch, REPLICA_SCRUB_MS, &transfer->error) == 0)
        (void)fetch_delta(fetch, API_VOLUME_CAPTURE, &transfer->error);
    replica_update_close(fetch->update);
}

static void run(void *context)
{
    struct transfer *transfer = context;
    struct fetch *fetch = &transfer->fetch;
    struct transfer_result *result = &transfer->result;
    if (transfer->verb == REPLICA_REFRESH)
        refresh_replica(transfer);
    else if (transfer->verb == REPLICA_PRECOPY)
        (void)volume_receive_early(fetch, &transfer->error);
    else
        (void)volume_receive_last(fetch, &result->digest, &transfer->error);
    if (transfer->verb != REPLICA_REFRESH && transfer->error.code == ERROR_LIMIT)
        transfer->error.code = ERROR_IO; /* The client of a move would try again. */
    if (!replica_read(fetch->agent->options->data_dir, fetch->binding.volume, &result->replica))
        result->replica.volume[0] = '\0';
    result->received_bytes = atomic_load(&fetch->received_bytes);
}

static void on_ended(void *context)
{
    struct transfer *transfer = context;
    if (transfer->verb == REPLICA_LAST_COPY)
        volumes_end_copy(transfer->fetch.agent);
    if (transfer->done != NULL)
        transfer->done(transfer->user, &transfer->result,
                       transfer->error.code != ERROR_NONE ? &transfer->error : NULL);
    mem_free(transfer);
}

/* Streams share a staging directory, so only one last copy may run at a time. */
static int admit_task(struct agent *agent, const struct replica_task *task,
                      struct bound_pvc *ret_bound, struct error *error)
{
    const struct model_binding *binding = &ret_bound->binding;
    if (agent->closing)
        return error_set(error, ERROR_UNAVAILABLE, "the agent is stopping");
    if (!pvc_find(agent, task->claim_key, ret_bound) || binding->node == agent->identity.id ||
        binding->anywhere)
        return error_set(error, ERROR_UNAVAILABLE, "the PVC is not bound to another node");
    if (task->verb != REPLICA_REFRESH &&
        pvc_check_owner(agent, task->claim_key, binding->claim_uid, binding->volume, error) < 0)
        return error_prefix(error, "node %s", agent->name);
    if (task->verb == REPLICA_LAST_COPY && binding->revision != task->revision)
        return error_set(error, ERROR_CONFLICT, "the PVC's binding has changed");
    if (task->verb == REPLICA_LAST_COPY && !volumes_begin_copy(agent))
        return error_set(error, ERROR_LIMIT, "node %s %s: try again", agent->name,
                         agent->volumes->copying ? "is receiving another volume"
                                                 : "has just started");
    return 0;
}

struct transfer *transfer_start(struct agent *agent, const struct replica_task *task,
                                transfer_done_fn *done, void *user, struct error *error)
{
    struct bound_pvc bound;
    if (admit_task(agent, task, &bound, error) < 0)
        return NULL;
    struct transfer *transfer = MEM_NEW(struct transfer);
    fetch_init(&transfer->fetch, agent, task->claim_key, &bound.binding);
    transfer->verb = task->verb;
    transfer->fetch.age_ms_max = task->age_ms_max;
    transfer->fetch.keep_ms = KEEP_INTERVALS * task->interval_ms;
    transfer->user = user;
    if (jobs_start(agent->jobs, run, on_ended, transfer)) {
        transfer->done = done;
        return transfer;
    }
    on_ended(transfer);
    error_set(error, ERROR_UNAVAILABLE, "cannot start a thread");
    return NULL;
}

uint64_t transfer_received_bytes(struct transfer *transfer)
{
    return atomic_load(&transfer->fetch.received_bytes);
}

void transfer_interrupt(struct transfer *transfer)
{
    atomic_store(&transfer->fetch.cancelled, true);
}

void transfer_cancel(struct transfer *transfer)
{
    transfer_interrupt(transfer);
    transfer->done = NULL;
}
