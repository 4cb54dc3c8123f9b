/* Creates a core, restores its state from the disk before the first step, and frees it. */
#include "shoal/core.h"

#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "model/kind.h"
#include "service/refresh.h"
#include "shoal/durability.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/cluster_controllers.h"
#include "src/core/step/controllers.h"
#include "src/core/step/keys/keys.h"
#include "src/core/step/local_pods.h"
#include "src/core/step/members/links.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/registers/registers.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"
#include "store/archive.h"
#include "store/kept_ports.h"
#include "store/lineage.h"

/* Memory limit for decoding one received message. It is far above what a message within the limits
 * of proto/gossip.toml needs. */
#define ARENA_BYTES_MAX ((size_t)32 << 20)

static_assert(CORE_SCHEMA <= STORE_SCHEMA_MAX, "the store counts the objects of each schema");

/* Returns true if the store must keep the body of a version after a newer one has replaced it. That
 * applies to kinds with pod templates, because controllers look up earlier templates and nodes keep
 * their images, and to the versions for which a kind asks for it. */
static bool needs_earlier_body(const struct store_object *version)
{
    const struct model_kind_info *kind = model_key_kind(version->key);
    return kind != NULL &&
           (kind->pod_keys != NULL ||
            (kind->keeps_replaced != NULL && kind->keeps_replaced(version->body, version->memo)));
}

static struct store *new_store(const struct core_config *config)
{
    const struct store_config limits = {
        .node = config->self.node,
        .generation = config->self.generation,
        .schema = config->self.schema,
        .objects_max = capacity_own_objects_max(config),
        .assignments_max = config->assignments_max,
        .deletions_max = config->tombstones_max,
        .tombstones_max = config->tombstones_max,
        .seed = hash64_pair(config->seed, 5),
        .shared = config->shared,
    };
    struct store *store = store_new(&limits);
    store_limit_history(store, needs_earlier_body);
    store_keep_ports(store, config->safe_mode ? NULL : service_list_ports);
    return store;
}

static struct control *new_control(const struct core_config *config)
{
    const struct control_config control = {
        .node = config->self.node,
        .generation = config->self.generation,
        .seed = hash64_pair(config->seed, 3),
        .capacity = config->self.capacity,
        .forbidden = config->forbidden,
        .userns_problem = config->userns_problem,
    };
    return control_new(&control);
}

struct core *core_new(const struct core_config *config, struct instant now)
{
    ASSERT(config->self.node != 0 && config->self.generation != 0);
    ASSERT(config->seeds_count <= CORE_SEEDS_MAX && config->self.schema <= CORE_SCHEMA);
    struct core *core = MEM_NEW(struct core);
    core->config = *config;
    if (config->self.schema == 0)
        core->config.self.schema = CORE_SCHEMA;
    config = &core->config;
    core->node = config->self.node;
    core->now = now;
    core->start_boot_ms = core->side.step_boot_ms = now.boot_ms;
    core->oldest_schema = config->self.schema;
    core->sync_boot_ms = BOOT_MS_NEVER;
    core->first_exchange_boot_ms = BOOT_MS_NEVER;
    core->assignments_complete_boot_ms = BOOT_MS_NEVER;
    core->services_due_boot_ms = BOOT_MS_NEVER;
    core->keys.check_boot_ms = BOOT_MS_NEVER;
    core->members_changed = true;
    core->candidates_stale = true;
    core->unknown_nodes_stale = true;
    prng_seed(&core->prng, config->seed);
    wire_arena_init(&core->arena, ARENA_BYTES_MAX);
    core->members = swim_new_table(config, now);
    core->gossip = gossip_new(&(struct gossip_config){.coalesce_ms = 0});
    core->heard = gossip_heard_new(hash64_pair(config->seed, 4));
    core->batch_queue =
        gossip_new(&(struct gossip_config){.sends_once = true, .round_gap_ms = GOSSIP_WAIT_MS});
    core->batches = batches_new(config->shared);
    core->store = new_store(config);
    core->control = new_control(config);
    core->control_output = control_output_of(core);
    core->registers = strong_new(config);
    core->services = services_new(config->service_range.last != 0 ? config->service_range
                                                                  : MODEL_SERVICE_RANGE_DEFAULT);
    core->paths = paths_new();
    core->links = links_new();
    core->commits = commits_new(config, now);
    cluster_controllers_init(core);
    member_output_init(&core->member_output);
    resources_note_devices(core, &config->self.capacity);
    return core;
}

void core_free(struct core *core)
{
    if (core == NULL)
        return;
    for (size_t i = 0; i < core->replies_count; i++) {
        MEM_AUTO uint8_t *data = NULL;
        memcpy(&data, &core->replies[i].payload.data, sizeof(data));
    }
    submissions_fini(core);
    cluster_controllers_fini(core);
    acks_fini(core);
    deferred_fini(core);
    pod_deletions_fini(core);
    commits_free(core->commits);
    local_pods_fini(core);
    mem_free(core->replies);
    mem_free(core->withdrawals);
    mem_free(core->withdrawal_queries);
    mem_free(core->candidates);
    mem_free(core->bans.nodes);
    mem_free(core->evictable_nodes.items);
    absences_fini(&core->absences);
    mem_free(core->evictions.items);
    mem_free(core->quarantines.items);
    mem_free(core->unrecorded.items);
    mem_free(core->digests);
    mem_free(core->problems.items);
    buf_fini(&core->devices);
    buf_fini(&core->pending_reset.off);
    control_free(core->control);
    registers_free(core->registers);
    datagram_outbox_fini(&core->outbox);
    paths_free(core->paths);
    links_free(core->links);
    mem_free(core->streamless);
    services_free(core->services);
    mem_free(core->voter_candidates);
    store_free(core->store);
    gossip_free(core->gossip);
    gossip_heard_free(core->heard);
    gossip_free(core->batch_queue);
    batches_free(core->batches);
    member_table_free(core->members);
    member_output_fini(&core->member_output);
    wire_arena_fini(&core->arena);
    mem_free(core);
}

/* ---- Restoring */

static int restore_object(struct core *core, struct bytes payload, struct error *error)
{
    struct wire_message message = {.type = WIRE_MESSAGE_OBJECT};
    struct store_change change;
    enum wire_verdict verdict = wire_object_decode(payload, &core->arena, &message.as.object);
    if (verdict != WIRE_OK)
        return error_set(error, ERROR_CORRUPT, "cannot decode an object on disk: %s",
                         wire_verdict_name(verdict));
    if (message.as.object.schema > core->config.self.schema)
        return error_set(error, ERROR_UNSUPPORTED,
                         "%.*s uses a feature of a newer Shoal: run that version or a newer one",
                         (int)message.as.object.key.size_bytes,
                         (const char *)message.as.object.key.data);
    (void)store_apply(core->store, core->now, STORE_DISK, &message, &change);
    return 0;
}

static int restore_member(struct core *core, struct bytes payload, struct error *error)
{
    struct wire_member member;
    enum wire_verdict verdict = wire_member_decode(payload, &core->arena, &member);
    if (verdict != WIRE_OK)
        return error_set(error, ERROR_CORRUPT, "cannot decode a member record on disk: %s",
                         wire_verdict_name(verdict));
    member_restore(core->members, &member);
    return 0;
}

void core_use_memory(struct core *core, struct store_memory memory)
{
    store_use_memory(core->store, memory);
}

void core_verify_body(const struct core *core, struct bytes body)
{
    store_verify_body(core->store, body);
}

int core_restore(struct core *core, enum effect_table table, struct bytes key, struct bytes payload,
                 struct error *error)
{
    ASSERT(!core->started);
    wire_arena_reset(&core->arena);
    bootstrap_restore(core, table, key, payload);
    switch (table) {
    case EFFECT_TABLE_META:
        sole_voter_restore(core, key, payload);
        links_restore(core->links, key, payload);
        flapping_restore(core, key, payload);
        absences_restore(&core->absences, key, payload);
        return store_restore_meta(core->store, key, payload)
                   ? 0
                   : error_set(error, ERROR_CORRUPT, "cannot decode a deletion record on disk");
    case EFFECT_TABLE_OBJECT:
    case EFFECT_TABLE_HISTORY:
        return restore_object(core, payload, error);
    case EFFECT_TABLE_ASSIGNMENT:
        return local_pods_restore(core, payload, error);
    case EFFECT_TABLE_MEMBER:
        return restore_member(core, payload, error);
    case EFFECT_TABLE_REGISTER:
        return strong_restore(core, key, payload)
                   ? 0
                   : error_set(error, ERROR_CORRUPT,
                               "cannot decode a consensus register stored on disk");
    case EFFECT_TABLE_KEYS:
        return keys_restore(core, payload, error);
    }
    UNREACHABLE();
}
