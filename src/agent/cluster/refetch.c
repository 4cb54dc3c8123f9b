#include "src/agent/cluster/refetch.h"

#include <inttypes.h>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "disk/salvage.h"
#include "seal/random.h"
#include "shoal/refetch.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_file.h"
#include "src/agent/keys/keys.h"
#include "transport/net.h"

#define REFETCH_TIMEOUT_MS 30000

/* The replacement of one object. */
struct refetch {
    struct agent *agent;
    struct disk_batch *changes;
    struct bytes damaged;
    struct buf replacement;
    size_t awaited_count; /* Peers that may still respond. */
    bool is_refused;
};

/* A banned node may still have the cluster key, and a peer's address. */
static bool is_stored_member(struct disk *disk, uint64_t node)
{
    uint8_t id[8];
    char ban[sizeof(CORE_BAN_PREFIX) + 16];
    buf_auto_t value = BUF_INIT;
    store_be(id, node, sizeof(id));
    TEXT_FORMAT(ban, CORE_BAN_PREFIX "%016" PRIx64, node);
    return disk_get(disk, DISK_MEMBERS, (struct bytes){id, sizeof(id)}, &value, &ERROR_INIT) == 0 &&
           disk_get(disk, DISK_OBJECTS, bytes_of_string(ban), &value, &ERROR_INIT) < 0;
}

static void on_refetched(void *context, const struct net_origin *from, struct bytes payload)
{
    struct refetch *refetch = context;
    if (refetch->awaited_count == 0)
        return;
    refetch->awaited_count--;
    if (is_stored_member(refetch->agent->disk, from->id) &&
        refetch_take_response(refetch->damaged, payload, &refetch->replacement))
        refetch->awaited_count = 0;
}

static void on_refetch_failed(void *context, uint64_t to_id, const struct address *address,
                              const struct error *error)
{
    struct refetch *refetch = context;
    refetch->awaited_count -= refetch->awaited_count > 0;
}

static void on_refetch_timeout(uv_timer_t *timer)
{
    struct refetch *refetch = timer->data;
    refetch->awaited_count = 0;
}

/* Uses a temporary identity, because this data directory may be a copy of a running node. */
static void request_copies(struct refetch *refetch, struct bytes query)
{
    struct agent *agent = refetch->agent;
    struct address peers[PEER_FILE_PEERS_MAX];
    struct seal_identity temporary;
    struct net *net = NULL;
    const struct net_callbacks callbacks = {.context = refetch,
                                            .on_stream_message = on_refetched,
                                            .on_stream_failed = on_refetch_failed};
    seal_random_identity(&temporary);
    const int result = net_open_joiner(agent->loop, keys_current(agent), &temporary, &callbacks,
                                       &net, &ERROR_INIT);
    seal_identity_fini(&temporary);
    if (result < 0)
        return;
    for (size_t i = peer_file_list(agent, peers); i-- > 0;)
        refetch->awaited_count +=
            net_send_stream_message(net, 0, &peers[i], query, &ERROR_INIT) == 0;
    uv_timer_t *timer = MEM_NEW(uv_timer_t);
    loop_timer_init(agent, timer, refetch);
    uv_timer_start(timer, on_refetch_timeout, REFETCH_TIMEOUT_MS, 1);
    while (refetch->awaited_count > 0 && !agent->closing)
        uv_run(agent->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)timer, loop_free_handle);
    net_close(net, NULL, NULL);
}

static bool settle_history(void *context, struct bytes key, struct bytes value)
{
    struct refetch *refetch = context;
    const enum refetch_history verdict =
        refetch_judge_history(bytes_of_buf(&refetch->replacement), value);
    if (verdict == REFETCH_DROP)
        disk_batch_delete(refetch->changes, DISK_HISTORY, key);
    refetch->is_refused = verdict == REFETCH_REFUSE;
    return !refetch->is_refused;
}

static bool refetch_object(void *context, struct bytes key, struct bytes damaged)
{
    struct refetch *refetch = context;
    buf_auto_t query = BUF_INIT;
    if (!refetch_put_query(key, damaged, &query))
        return false;
    agent_warn("%.*s is damaged in state.mdb; requesting it from the other nodes",
               (int)key.size_bytes, (const char *)key.data);
    refetch->damaged = damaged;
    buf_clear(&refetch->replacement);
    uv_update_time(refetch->agent->loop); /* Verifying the file may have taken seconds. */
    request_copies(refetch, bytes_of_buf(&query));
    if (refetch->replacement.size_bytes == 0)
        return false;
    disk_batch_put(refetch->changes, DISK_OBJECTS, key, bytes_of_buf(&refetch->replacement));
    return disk_each(refetch->agent->disk, DISK_HISTORY, settle_history, refetch, &ERROR_INIT) ==
               0 &&
           !refetch->is_refused;
}

int refetch_run(struct agent *agent, struct error *error)
{
    struct refetch refetch = {.agent = agent, .changes = disk_batch_new()};
    int result = disk_each_damaged(agent->disk, refetch_object, &refetch, error);
    if (result == 0 && disk_batch_count(refetch.changes) > 0 &&
        (result = disk_commit(agent->disk, refetch.changes, error)) == 0)
        agent_warn("replaced the damaged objects; check this node's disk");
    buf_fini(&refetch.replacement);
    disk_batch_free(refetch.changes);
    return result;
}
