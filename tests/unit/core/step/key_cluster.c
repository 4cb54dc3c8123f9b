#include "tests/unit/core/step/key_cluster.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"

#define START_MS   UINT64_C(1000000)
#define EPOCH_MS   UINT64_C(1760000000000)
#define LATENCY_MS 1
#define DISK_MS    3

struct key_cluster_packet {
    struct key_cluster_packet *next;
    uint64_t at_ms;
    struct event event; /* Owns its payload. */
    size_t from, to;
    uint64_t life; /* Generation of `to`. */
};

static struct instant now_of(const struct key_cluster *cluster)
{
    return (struct instant){.boot_ms = cluster->now_ms, .wall_ms = EPOCH_MS + cluster->now_ms};
}

static struct address address_of(size_t peer)
{
    return (struct address){.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = (uint8_t)(peer + 1)},
                            .port = 7600};
}

static size_t peer_at(const struct address *address)
{
    return (size_t)address->ip[15] - 1;
}

static struct wire_ring_key make_key(uint8_t id)
{
    struct wire_ring_key key = {.fingerprint = UINT64_C(0x1000) + id,
                                .id = id,
                                .phase = WIRE_KEY_PHASE_USED,
                                .changed = 1,
                                .created_wall_ms = EPOCH_MS};
    memset(key.secret, id, sizeof(key.secret));
    return key;
}

/* ---- packets, ordered by delivery time */

static void push(struct key_cluster *cluster, struct key_cluster_packet packet,
                 struct bytes payload)
{
    struct key_cluster_packet *copy = MEM_NEW(struct key_cluster_packet);
    struct buf owned = BUF_INIT;
    *copy = packet;
    if (payload.size_bytes > 0) {
        buf_append(&owned, payload.data, payload.size_bytes);
        copy->event.payload.data = buf_take(&owned, &copy->event.payload.size_bytes);
    }
    struct key_cluster_packet **link = &cluster->packets;
    while (*link != NULL && (*link)->at_ms <= copy->at_ms)
        link = &(*link)->next;
    copy->next = *link;
    *link = copy;
}

static void release(struct key_cluster_packet *packet)
{
    uint8_t *data = NULL;
    memcpy(&data, &packet->event.payload.data, sizeof(data));
    mem_free(data);
    mem_free(packet);
}

bool key_cluster_opens(const struct key_cluster *cluster, size_t peer, uint8_t key_id)
{
    for (size_t i = 0; i < cluster->peers[peer].keys_count; i++)
        if (cluster->peers[peer].key_ids[i] == key_id)
            return true;
    return false;
}

static void send(struct key_cluster *cluster, size_t from, const struct effect *effect)
{
    size_t to = peer_at(&effect->address);
    struct key_peer *target = &cluster->peers[to];
    uint8_t key_id = effect->key_id != 0 ? effect->key_id : cluster->peers[from].key_ids[0];
    bool stream = effect->kind == EFFECT_STREAM;
    bool reached =
        to < cluster->count && target->core != NULL && target->side == cluster->peers[from].side &&
        !(stream && cluster->blocks_streams) && (effect->node == 0 || effect->node == target->node);
    struct key_cluster_packet packet = {
        .at_ms = cluster->now_ms + LATENCY_MS, .from = from, .to = to};
    if (reached && key_cluster_opens(cluster, to, key_id)) {
        packet.life = target->generation;
        packet.event = (struct event){.kind = stream ? EVENT_STREAM : EVENT_DATAGRAM,
                                      .node = cluster->peers[from].node,
                                      .address = address_of(from),
                                      .key_id = key_id};
        push(cluster, packet, effect->payload);
        return;
    }
    target->unopened_count += reached;
    if (!stream)
        return;
    packet.to = from;
    packet.life = cluster->peers[from].generation;
    packet.event = (struct event){
        .kind = EVENT_STREAM_FAILED, .node = effect->node, .address = effect->address};
    push(cluster, packet, (struct bytes){.data = NULL});
}

/* ---- effects */

static void take_keys(struct key_peer *peer, struct bytes payload)
{
    struct wire_key_ring ring;
    struct wire_arena arena;
    wire_arena_init(&arena, 1 << 20);
    ASSERT(wire_key_ring_decode(payload, &arena, &ring) == WIRE_OK);
    wire_arena_fini(&arena);
    peer->keys_count = 0;
}

static bool add_key_id(void *context, const struct core_key *key)
{
    struct key_peer *peer = context;
    peer->key_ids[peer->keys_count++] = key->id;
    return true;
}

static void persist(struct key_cluster *cluster, size_t index, const struct effect *effect)
{
    struct key_peer *peer = &cluster->peers[index];
    if (effect->table == EFFECT_TABLE_KEYS) {
        buf_clear(&peer->ring);
        buf_append(&peer->ring, effect->payload.data, effect->payload.size_bytes);
    } else if (effect->table == EFFECT_TABLE_OBJECT) {
        char key[128] = "";
        if (effect->key.size_bytes < sizeof(key))
            memcpy(key, effect->key.data, effect->key.size_bytes);
        for (size_t i = 0; i < cluster->count; i++)
            if (core_ban_node(key) == cluster->peers[i].node) {
                buf_clear(&peer->bans[i]);
                buf_append(&peer->bans[i], effect->payload.data, effect->payload.size_bytes);
            }
    } else if (effect->table == EFFECT_TABLE_MEMBER) {
        for (size_t i = 0; i < cluster->count; i++) {
            uint8_t key[8];
            for (size_t j = 0; j < 8; j++)
                key[j] = (uint8_t)(cluster->peers[i].node >> (56 - 8 * j));
            if (memcmp(key, effect->key.data, 8) != 0)
                continue;
            buf_clear(&peer->members[i]);
            buf_append(&peer->members[i], effect->payload.data, effect->payload.size_bytes);
        }
    }
    struct key_cluster_packet packet = {
        .at_ms = cluster->now_ms + DISK_MS,
        .from = index,
        .to = index,
        .life = peer->generation,
        .event = {.kind = EVENT_PERSISTED, .sequence = effect->sequence}};
    push(cluster, packet, (struct bytes){.data = NULL});
}

static void carry_out(struct key_cluster *cluster, size_t index, const struct effect *effect)
{
    struct key_peer *peer = &cluster->peers[index];
    switch (effect->kind) {
    case EFFECT_DATAGRAM:
    case EFFECT_STREAM:
        send(cluster, index, effect);
        return;
    case EFFECT_PERSIST:
        persist(cluster, index, effect);
        return;
    case EFFECT_KEYS:
        take_keys(peer, effect->payload);
        core_each_key(peer->core, add_key_id, peer);
        return;
    case EFFECT_REPLY:
        peer->replied = true;
        peer->reply_code = effect->code;
        TEXT_COPY(peer->reply_text, (const char *)effect->text.data);
        return;
    case EFFECT_FATAL:
        peer->fatal = true;
        return;
    case EFFECT_TRACE:
        peer->deaths_seen += strstr((const char *)effect->text.data, "-> dead") != NULL;
        return;
    default:
        return;
    }
}

void key_cluster_step(struct key_cluster *cluster, size_t index, const struct event *event)
{
    struct key_peer *peer = &cluster->peers[index];
    struct effects effects;
    effects_init(&effects);
    core_step(peer->core, now_of(cluster), event, &effects);
    peer->effects_hash = effects_hash(&effects, peer->effects_hash);
    for (size_t i = 0; i < effects.count; i++)
        carry_out(cluster, index, &effects.items[i]);
    effects_fini(&effects);
}

/* ---- lifecycle */

void key_cluster_start(struct key_cluster *cluster, size_t index)
{
    struct key_peer *peer = &cluster->peers[index];
    struct core_config *config = MEM_NEW(struct core_config);
    struct address address = address_of(index);
    struct error error = ERROR_INIT;
    char name[16];
    TEXT_FORMAT(name, "node-%zu", index);
    peer->generation++;
    config->self.node = peer->node;
    config->self.generation = peer->generation;
    config->self.name = (struct bytes){(const uint8_t *)name, strlen(name)};
    memcpy(config->self.address.ip, address.ip, sizeof(address.ip));
    config->self.address.port = address.port;
    config->self.capacity.cpu_milli = 1000;
    config->seed = hash64_pair(cluster->seed, index + peer->generation);
    config->joining = index != 0;
    if (index != 0)
        config->seeds[config->seeds_count++] = address_of(0);
    peer->core = core_new(config, now_of(cluster));
    mem_free(config);
    struct bytes ring = {peer->ring.data, peer->ring.size_bytes};
    struct bytes ring_name = {(const uint8_t *)"ring", 4};
    ASSERT(core_restore(peer->core, EFFECT_TABLE_KEYS, ring_name, ring, &error) == 0);
    for (size_t i = 0; i < cluster->count; i++) {
        struct bytes member = {peer->members[i].data, peer->members[i].size_bytes};
        if (member.size_bytes > 0)
            ASSERT(core_restore(peer->core, EFFECT_TABLE_MEMBER, ring_name, member, &error) == 0);
    }
    for (size_t i = 0; i < cluster->count; i++) {
        struct bytes ban = {peer->bans[i].data, peer->bans[i].size_bytes};
        if (ban.size_bytes > 0)
            ASSERT(core_restore(peer->core, EFFECT_TABLE_OBJECT, ring_name, ban, &error) == 0);
    }
    peer->keys_count = 0;
    core_each_key(peer->core, add_key_id, peer);
    key_cluster_step(cluster, index, &(struct event){.kind = EVENT_START});
    key_cluster_step(cluster, index, &(struct event){.kind = EVENT_ADOPTION_DONE});
}

void key_cluster_stop(struct key_cluster *cluster, size_t index)
{
    core_free(cluster->peers[index].core);
    cluster->peers[index].core = NULL;
}

struct key_cluster *key_cluster_new(size_t count, uint64_t seed)
{
    struct key_cluster *cluster = MEM_NEW(struct key_cluster);
    struct wire_ring_key first = make_key(FIRST_KEY);
    struct wire_key_ring ring = {.keys = &first, .keys_count = 1};
    *cluster = (struct key_cluster){.now_ms = START_MS, .count = count, .seed = seed};
    for (size_t i = 0; i < count; i++) {
        cluster->peers[i].node = hash64_pair(seed, i + 1) | 1;
        cluster->peers[i].generation = 1000;
        wire_key_ring_encode(&ring, &cluster->peers[i].ring);
    }
    for (size_t i = 0; i < count; i++)
        key_cluster_start(cluster, i);
    ck_assert(key_cluster_wait_agreed(cluster, 20000));
    return cluster;
}

void key_cluster_free(struct key_cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        key_cluster_stop(cluster, i);
        buf_fini(&cluster->peers[i].ring);
        for (size_t j = 0; j < KEY_PEERS_MAX; j++)
            buf_fini(&cluster->peers[i].members[j]);
        for (size_t j = 0; j < KEY_PEERS_MAX; j++)
            buf_fini(&cluster->peers[i].bans[j]);
    }
    while (cluster->packets != NULL) {
        struct key_cluster_packet *next = cluster->packets->next;
        release(cluster->packets);
        cluster->packets = next;
    }
    mem_free(cluster);
}

/* ---- time */

static void deliver_due(struct key_cluster *cluster)
{
    while (cluster->packets != NULL && cluster->packets->at_ms <= cluster->now_ms) {
        struct key_cluster_packet *packet = cluster->packets;
        struct key_peer *peer = &cluster->peers[packet->to];
        cluster->packets = packet->next;
        if (peer->core != NULL && peer->generation == packet->life)
            key_cluster_step(cluster, packet->to, &packet->event);
        release(packet);
    }
}

static void tick(struct key_cluster *cluster)
{
    cluster->now_ms++;
    deliver_due(cluster);
    for (size_t i = 0; i < cluster->count; i++)
        if (cluster->peers[i].core != NULL &&
            core_deadline(cluster->peers[i].core) <= cluster->now_ms)
            key_cluster_step(cluster, i, &(struct event){.kind = EVENT_TIMER});
}

void key_cluster_run(struct key_cluster *cluster, uint64_t duration_ms)
{
    for (uint64_t end_ms = cluster->now_ms + duration_ms; cluster->now_ms < end_ms;)
        tick(cluster);
    for (size_t i = 0; i < cluster->count; i++)
        if (cluster->peers[i].core != NULL)
            core_validate(cluster->peers[i].core);
}

static bool wait_until(struct key_cluster *cluster, uint64_t timeout_ms,
                       bool (*holds)(const struct key_cluster *cluster, uint8_t key_id),
                       uint8_t key_id)
{
    for (uint64_t end_ms = cluster->now_ms + timeout_ms; cluster->now_ms < end_ms; tick(cluster))
        if (holds(cluster, key_id))
            return true;
    return false;
}

static bool agreed(const struct key_cluster *cluster, uint8_t ignored)
{
    for (size_t i = 0; i < cluster->count; i++)
        for (size_t j = 0; j < cluster->count; j++) {
            struct core_member member;
            if (cluster->peers[i].core == NULL || cluster->peers[j].core == NULL)
                continue;
            if (!core_member(cluster->peers[i].core, cluster->peers[j].node, &member) ||
                member.status != CORE_MEMBER_ALIVE)
                return false;
        }
    return true;
}

static bool sealing(const struct key_cluster *cluster, uint8_t key_id)
{
    for (size_t i = 0; i < cluster->count; i++)
        if (cluster->peers[i].core != NULL && cluster->peers[i].key_ids[0] != key_id)
            return false;
    return true;
}

static bool gone(const struct key_cluster *cluster, uint8_t key_id)
{
    for (size_t i = 0; i < cluster->count; i++)
        if (cluster->peers[i].core != NULL && key_cluster_opens(cluster, i, key_id))
            return false;
    return true;
}

bool key_cluster_wait_agreed(struct key_cluster *cluster, uint64_t timeout_ms)
{
    return wait_until(cluster, timeout_ms, agreed, 0);
}

bool key_cluster_wait_sealing(struct key_cluster *cluster, uint8_t key_id, uint64_t timeout_ms)
{
    return wait_until(cluster, timeout_ms, sealing, key_id);
}

bool key_cluster_wait_gone(struct key_cluster *cluster, uint8_t key_id, uint64_t timeout_ms)
{
    return wait_until(cluster, timeout_ms, gone, key_id);
}

/* ---- requests */

enum error_code key_cluster_request(struct key_cluster *cluster, size_t index,
                                    struct core_request request)
{
    struct key_peer *peer = &cluster->peers[index];
    request.id = ++cluster->requests;
    peer->replied = false;
    key_cluster_step(cluster, index, &(struct event){.kind = EVENT_REQUEST, .request = request});
    for (int i = 0; i < 1000 && !peer->replied; i++)
        tick(cluster);
    ck_assert(peer->replied);
    return peer->reply_code;
}

static void ban_key(const struct key_cluster *cluster, size_t banned, char key[static 64])
{
    snprintf(key, 64, CORE_BAN_PREFIX "%016llx", (unsigned long long)cluster->peers[banned].node);
}

enum error_code key_cluster_ban(struct key_cluster *cluster, size_t peer, size_t banned)
{
    static const char body[] = "{\"reason\":\"test\"}";
    char key[64];
    ban_key(cluster, banned, key);
    return key_cluster_request(
        cluster, peer,
        (struct core_request){
            .verb = CORE_APPLY, .key = key, .body = {(const uint8_t *)body, strlen(body)}});
}

enum error_code key_cluster_unban(struct key_cluster *cluster, size_t peer, size_t banned)
{
    char key[64];
    ban_key(cluster, banned, key);
    return key_cluster_request(cluster, peer,
                               (struct core_request){.verb = CORE_DELETE, .key = key});
}

enum error_code key_cluster_install(struct key_cluster *cluster, size_t peer, uint8_t key_id)
{
    struct wire_ring_key key = make_key(key_id);
    return key_cluster_request(cluster, peer,
                               (struct core_request){.verb = CORE_KEY_INSTALL, .ring_key = &key});
}

enum error_code key_cluster_use(struct key_cluster *cluster, size_t peer, uint8_t key_id)
{
    return key_cluster_request(cluster, peer,
                               (struct core_request){.verb = CORE_KEY_USE, .key_id = key_id});
}

enum error_code key_cluster_remove(struct key_cluster *cluster, size_t peer, uint8_t key_id,
                                   bool force)
{
    return key_cluster_request(
        cluster, peer,
        (struct core_request){.verb = CORE_KEY_REMOVE, .key_id = key_id, .force = force});
}
