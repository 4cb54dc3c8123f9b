/* Loads the state at startup, and writes the core's changes. These collect in one batch while a
 * worker commits the previous one, so that many writes share an fsync. EVENT_PERSISTED tells the
 * core what is durable. */
#include "src/agent/state/persistence.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "disk/mapped.h"
#include "pool/pool.h"
#include "seal/random.h"
#include "shoal/durability.h"
#include "src/agent/agent_internal.h"
#include "src/agent/keys/key_ring_file.h"
#include "src/agent/keys/keys.h"
#include "src/agent/restart.h"
#include "src/agent/state/crash_quarantine.h"
#include "src/agent/state/crashes.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/repair.h"
#include "src/agent/state/second_copies.h"
#include "src/agent/state/state_internal.h"
#include "src/agent/state/step.h"
#include "src/agent/state/submit.h"
#include "src/agent/state/unused_cluster.h"
#include "transport/token_file.h"
#include "volume/volume.h"

/* Delay before a batch is retried after a failed commit, such as on a full disk. */
#define COMMIT_RETRY_MS 1000
/* Large commits are slow, so the retry delay grows by COMMIT_RETRY_MS for every RETRY_BYTES in the
 * batch. */
#define RETRY_BYTES ((size_t)64 << 20)

/* How long a write waits for concurrent ones that are still with their coordinators, so that they
 * share its commit. PostgreSQL calls this commit_delay. */
#define COMMIT_DELAY_MS 2

/* How long a large object stays in the resident set after it was read from the state file. One
 * that nobody reads is verified in each such period. */
#define MAPPED_OPEN_MS 5000

static const enum disk_table disk_tables[] = {
    [EFFECT_TABLE_MEMBER] = DISK_MEMBERS,     [EFFECT_TABLE_OBJECT] = DISK_OBJECTS,
    [EFFECT_TABLE_HISTORY] = DISK_HISTORY,    [EFFECT_TABLE_ASSIGNMENT] = DISK_ASSIGNMENTS,
    [EFFECT_TABLE_REGISTER] = DISK_REGISTERS, [EFFECT_TABLE_META] = DISK_META,
};

/* How long a change may wait for others to share its commit, unless the core is waiting for it.
 * Objects that nothing waits for come from peers (docs/adr/0127). */
static const uint64_t gather_ms_by_table[ARRAY_LENGTH(disk_tables)] = {
    [EFFECT_TABLE_MEMBER] = 100,
    [EFFECT_TABLE_OBJECT] = 10,
    [EFFECT_TABLE_HISTORY] = 10,
};

/* ---- Identity */

static int load_identity(struct agent *agent, struct disk_batch *batch, struct error *error)
{
    buf_auto_t value = BUF_INIT;
    uint8_t seed[SEAL_SEED_BYTES];
    int result = disk_get(agent->disk, DISK_META, bytes_of_string("node-seed"), &value, error);
    if (result == 0 && value.size_bytes != sizeof(seed))
        result = error_set(error, ERROR_CORRUPT, "the node key in %s has the wrong size",
                           agent->options->data_dir);
    else if (result == 0 && !seal_identity_from_seed(value.data, &agent->identity))
        result = error_set(error, ERROR_CORRUPT, "the node key in %s is invalid",
                           agent->options->data_dir);
    else if (result < 0 && error->code == ERROR_NOT_FOUND) {
        seal_random_identity(&agent->identity);
        seal_identity_seed(&agent->identity, seed);
        disk_batch_put(batch, DISK_META, bytes_of_string("node-seed"),
                       (struct bytes){seed, sizeof(seed)});
        /* A new node has no volumes yet. */
        (void)volume_records_exist(agent->options->data_dir, true);
        result = 0;
    }
    if (result == 0) {
        seal_identity_seed(&agent->identity, seed);
        disk_batch_put(batch, DISK_COPIES, bytes_of_string("node-seed"),
                       (struct bytes){seed, sizeof(seed)});
    }
    agent->state->origin.volumes_unrecorded =
        !volume_records_exist(agent->options->data_dir, false);
    return result;
}

static int load_generation(struct agent *agent, struct disk_batch *batch, struct error *error)
{
    struct buf value = BUF_INIT;
    char text[32];
    uint64_t last = 0;
    if (disk_get(agent->disk, DISK_META, bytes_of_string("generation"), &value, error) == 0)
        last = strtoull(buf_text(&value), NULL, 10);
    else if (error->code != ERROR_NOT_FOUND)
        return -1;
    buf_fini(&value);
    uint64_t now_s = agent_now().wall_ms / 1000;
    if (now_s > UINT32_MAX * UINT64_C(2)) /* Ignore a clock that is before 1970 or after 2242. */
        now_s = 0;
    agent->generation = last + 1 > now_s ? last + 1 : now_s;
    TEXT_FORMAT(text, "%" PRIu64, agent->generation);
    disk_batch_put(batch, DISK_META, bytes_of_string("generation"), bytes_of_string(text));
    return 0;
}

void state_init(struct agent *agent)
{
    agent->state = MEM_NEW(struct state);
    agent_timer_init(agent, &agent->state->commit_retry);
    agent_timer_init(agent, &agent->state->commit_gather);
    agent_timer_init(agent, &agent->state->map_timer);
    agent_timer_init(agent, &agent->state->close_timer);
    mapped_init(agent_restart);
}

static int open_or_repair(struct agent *agent, bool has_peers, struct error *error)
{
    const struct disk_config config = {.path = agent->options->data_dir};
    buf_auto_t report = BUF_INIT;
    if (disk_open(&config, &agent->disk, error) == 0)
        return 0;
    if (error->code != ERROR_CORRUPT)
        return -1;
    *error = ERROR_INIT;
    const int result = repair_state(config.path, has_peers, false, &report, error);
    if (report.size_bytes > 0)
        agent_warn("%.*s", (int)strcspn(buf_text(&report), "\n"), buf_text(&report));
    return result < 0 ? -1 : disk_open(&config, &agent->disk, error);
}

static int open_with_token(struct agent *agent, const struct seal_cluster *token, bool has_peers,
                           struct error *error)
{
    if (open_or_repair(agent, has_peers, error) < 0 ||
        unused_cluster_set_aside(agent, token, error) < 0)
        return -1;
    struct disk_batch *batch = disk_batch_new();
    int result = load_identity(agent, batch, error);
    if (result == 0)
        result = load_generation(agent, batch, error);
    if (result == 0)
        result = keys_load(agent, token, batch, error);
    /* Commit before sending any packet, so that a generation is never used twice. */
    if (result == 0)
        result = disk_commit(agent->disk, batch, error);
    disk_batch_free(batch);
    agent->state->filling = disk_batch_new();
    agent->state->writing = disk_batch_new();
    return result;
}

int state_open(struct agent *agent, bool has_peers, struct error *error)
{
    const char *file = agent->options->token_file;
    struct seal_cluster token; /* It is read only once, because the file may be a pipe. */
    if (file != NULL && net_token_file_read(file, &token, error) == 0) {
        const int result = open_with_token(agent, &token, has_peers, error);
        seal_cluster_fini(&token);
        return result;
    }
    if (file != NULL && error->errnum != ENOENT)
        return -1;
    *error = ERROR_INIT;
    return open_with_token(agent, NULL, has_peers, error);
}

/* ---- Large objects */

static void close_mapped(uv_timer_t *timer)
{
    mapped_verify_oldest();
    if (mapped_is_used())
        uv_timer_start(timer, close_mapped, mapped_close_some() ? 1 : MAPPED_OPEN_MS, 0);
}

static void map_committed(uv_timer_t *timer);

static void map_some(void *context)
{
    struct agent *agent = context;
    if (mapped_map_some(agent->disk, agent->state->committed_sequence))
        uv_timer_start(&agent->state->map_timer, map_committed, 1, 0);
}

static void map_committed(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    if (!mapped_is_used())
        return;
    crashes_run(&crashes_state_file, map_some, agent);
    if (!uv_is_active((uv_handle_t *)&agent->state->close_timer))
        uv_timer_start(&agent->state->close_timer, close_mapped, MAPPED_OPEN_MS, 0);
}

/* ---- The core's tables */

/* A repair cannot fetch a lost ban from a peer, which may be the banned node. Each ban therefore
 * has a copy in another table, and so in another page (docs/adr/0268). */
static void copy_if_ban(struct agent *agent, enum effect_table table, struct bytes key,
                        struct bytes value)
{
    if (table != EFFECT_TABLE_OBJECT || !bytes_have_prefix(key, CORE_BAN_PREFIX))
        return;
    if (value.size_bytes > 0)
        disk_batch_put(agent->state->filling, DISK_META, key, value);
    else
        disk_batch_delete(agent->state->filling, DISK_META, key);
}

struct restoring {
    struct agent *agent;
    enum effect_table table;
    struct error *error;
    int result;
};

static bool restore_one(void *context, struct bytes key, struct bytes value)
{
    struct restoring *restoring = context;
    size_t prefix_bytes = strlen(EFFECT_META_PREFIX);
    if (restoring->table == EFFECT_TABLE_META &&
        (key.size_bytes < prefix_bytes || memcmp(key.data, EFFECT_META_PREFIX, prefix_bytes) != 0))
        return true;
    copy_if_ban(restoring->agent, restoring->table, key, value);
    restoring->result =
        core_restore(restoring->agent->core, restoring->table, key, value, restoring->error);
    mapped_note_change(disk_tables[restoring->table], key, value, 0);
    map_committed(&restoring->agent->state->map_timer);
    return restoring->result == 0;
}

int state_restore(struct agent *agent, struct error *error)
{
    static const enum effect_table order[] = {EFFECT_TABLE_META,       EFFECT_TABLE_HISTORY,
                                              EFFECT_TABLE_OBJECT,     EFFECT_TABLE_MEMBER,
                                              EFFECT_TABLE_ASSIGNMENT, EFFECT_TABLE_REGISTER};
    core_use_memory(agent->core, (struct store_memory){mapped_copy, mapped_release, mapped_verify});
    for (size_t i = 0; i < ARRAY_LENGTH(order); i++) {
        struct restoring restoring = {.agent = agent, .table = order[i], .error = error};
        if (disk_each(agent->disk, disk_tables[order[i]], restore_one, &restoring, error) < 0)
            return -1;
        if (restoring.result < 0 && error->code == ERROR_UNSUPPORTED)
            return error_prefix(error, "%s/state.mdb", agent->options->data_dir);
        if (restoring.result < 0)
            return error_prefix(
                error,
                "%s/state.mdb is damaged (move only this file away and start the "
                "agent with --join, or run `shoal admin state restore`; keep the rest of the "
                "directory, which holds the volumes)",
                agent->options->data_dir);
    }
    agent->state->origin.restored_at = agent_now();
    agent->state->origin.restored_hlc = core_hlc(agent->core);
    return copies_fill(agent->disk, agent->state->filling, error);
}

static void on_gathered(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    agent->state->filling_urgent = true;
    state_commit(agent);
}

static void commit_within(struct agent *agent, uint64_t delay_ms)
{
    uv_timer_t *timer = &agent->state->commit_gather;
    if (delay_ms == 0 || agent->closing)
        agent->state->filling_urgent = true;
    else if (!uv_is_active((uv_handle_t *)timer) || uv_timer_get_due_in(timer) > delay_ms)
        uv_timer_start(timer, on_gathered, delay_ms, 0);
}

void state_persist(struct agent *agent, const struct effect *effect)
{
    if (effect->table == EFFECT_TABLE_KEYS) {
        buf_clear(&agent->state->filling_ring);
        buf_append(&agent->state->filling_ring, effect->payload.data, effect->payload.size_bytes);
    } else if (effect->payload.size_bytes > 0) {
        disk_batch_put(agent->state->filling, disk_tables[effect->table], effect->key,
                       effect->payload);
    } else {
        disk_batch_delete(agent->state->filling, disk_tables[effect->table], effect->key);
    }
    if (effect->table != EFFECT_TABLE_KEYS)
        mapped_note_change(disk_tables[effect->table], effect->key, effect->payload,
                           effect->sequence);
    copy_if_ban(agent, effect->table, effect->key, effect->payload);
    if (effect->table == EFFECT_TABLE_OBJECT)
        copies_follow(agent->state->filling, effect->key, effect->payload);
    agent->state->filling_sequence = effect->sequence;
    commit_within(agent,
                  effect->table == EFFECT_TABLE_KEYS ? 0 : gather_ms_by_table[effect->table]);
}

void state_put_meta(struct agent *agent, const char *key, const char *value)
{
    disk_batch_put(agent->state->filling, DISK_META, bytes_of_string(key), bytes_of_string(value));
    disk_batch_put(agent->state->filling, DISK_COPIES, bytes_of_string(key),
                   bytes_of_string(value));
    agent->state->filling_urgent = true;
}

const struct state_origin *state_origin(const struct agent *agent)
{
    return &agent->state->origin;
}

const struct error *state_error(const struct agent *agent)
{
    return &agent->state->disk_error;
}

static int write_changes(struct agent *agent, const struct disk_batch *batch,
                         const struct buf *ring, struct error *error)
{
    if (disk_batch_count(batch) > 0 && disk_commit(agent->disk, batch, error) < 0)
        return -1;
    return ring->size_bytes == 0
               ? 0
               : ring_file_write(agent->options->data_dir, keys_current(agent)->id,
                                 bytes_of_buf(ring), error);
}

static void write_batch(void *context)
{
    struct agent *agent = context;
    if (agent->state->commit_error.code != ERROR_NONE)
        disk_batch_compact(agent->state->writing, agent->disk);
    agent->state->commit_error = ERROR_INIT;
    (void)write_changes(agent, agent->state->writing, &agent->state->writing_ring,
                        &agent->state->commit_error);
}

static void commit_in_worker(void *context)
{
    crashes_run(&crashes_state_file, write_batch, context);
}

static void start_commit(struct agent *agent);

/* Retries a failed commit, merging newer changes into the batch so that they can be compacted. */
static void on_commit_retry(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    disk_batch_absorb(agent->state->writing, agent->state->filling);
    if (agent->state->filling_ring.size_bytes > 0) {
        buf_fini(&agent->state->writing_ring);
        agent->state->writing_ring = agent->state->filling_ring;
        agent->state->filling_ring = BUF_INIT;
    }
    agent->state->writing_sequence = agent->state->filling_sequence;
    start_commit(agent);
}

static void commit_failed(struct agent *agent)
{
    agent->state->disk_error = agent->state->commit_error;
    host_disk_failed(agent, &agent->state->disk_error);
    /* Only a restart repairs the file, or replaces the changes that a full batch has lost. */
    if (agent->state->disk_error.code == ERROR_CORRUPT && !agent->closing)
        agent_restart();
    if (agent->state->disk_error.code == ERROR_LIMIT) {
        agent->fatal = agent->state->disk_error;
        agent_stop(agent);
    }
    if (agent->closing)
        return;
    uint64_t delay_ms =
        COMMIT_RETRY_MS * (1 + disk_batch_bytes(agent->state->writing) / RETRY_BYTES);
    uv_timer_start(&agent->state->commit_retry, on_commit_retry, delay_ms, 0);
}

static void commit_done(void *context)
{
    struct agent *agent = context;
    agent_failure(agent, "StateNotWritable",
                  "the state cannot be written, so the node rejects writes and starts no pods",
                  &agent->state->commit_error);
    if (agent->state->commit_error.code != ERROR_NONE) {
        commit_failed(agent);
        return;
    }
    if (agent->state->disk_error.code != ERROR_NONE)
        agent_log("state can be written again");
    agent->state->disk_error = ERROR_INIT;
    agent->state->committing = false;
    disk_batch_clear(agent->state->writing);
    buf_clear(&agent->state->writing_ring);
    if (agent->closing)
        return;
    agent->state->committed_sequence = agent->state->writing_sequence;
    map_committed(&agent->state->map_timer);
    agent_step(agent, &(struct event){.kind = EVENT_PERSISTED,
                                      .sequence = agent->state->writing_sequence});
    quarantine_committed(agent);
}

static void start_commit(struct agent *agent)
{
    pool_submit(agent->loop, POOL_STORE, commit_in_worker, commit_done, agent);
}

void state_commit(struct agent *agent)
{
    if (agent->state->committing || (disk_batch_count(agent->state->filling) == 0 &&
                                     agent->state->filling_ring.size_bytes == 0))
        return;
    if (!agent->state->filling_urgent && !agent->closing) {
        if (!core_awaits_objects_on_disk(agent->core))
            return;
        if (core_awaits_verdicts(agent->core))
            commit_within(agent, COMMIT_DELAY_MS);
        else /* The timer runs after all input that is ready, which may hold more writes. */
            uv_timer_start(&agent->state->commit_gather, on_gathered, 0, 0);
        return;
    }
    agent->state->filling_urgent = false;
    uv_timer_stop(&agent->state->commit_gather);
    struct disk_batch *batch = agent->state->filling;
    struct buf ring = agent->state->filling_ring;
    agent->state->filling = agent->state->writing;
    agent->state->filling_ring = agent->state->writing_ring;
    agent->state->writing = batch;
    agent->state->writing_ring = ring;
    agent->state->writing_sequence = agent->state->filling_sequence;
    agent->state->committing = true;
    start_commit(agent);
}

/* The event loop has stopped, so no commit is in progress. */
void state_free(struct agent *agent)
{
    struct error error = ERROR_INIT;
    if (agent->disk != NULL && agent->state->writing != NULL) {
        if (write_changes(agent, agent->state->writing, &agent->state->writing_ring, &error) < 0 ||
            write_changes(agent, agent->state->filling, &agent->state->filling_ring, &error) < 0)
            agent_warn("cannot write the last changes: %s", error.message);
    }
    buf_fini(&agent->state->filling_ring);
    buf_fini(&agent->state->writing_ring);
    disk_batch_free(agent->state->filling);
    disk_batch_free(agent->state->writing);
    disk_close(agent->disk);
    mem_free(agent->state);
}
