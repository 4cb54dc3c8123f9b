/* The identity check of an agent that is about to start (shoal/identity.h). */
#include "shoal/identity.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/core/step/members/members.h"

/* Maximum addresses to query. TARGETS_MAX adds space for this node's own addresses. */
#define PEERS_QUERIED_MAX 16
#define TARGETS_MAX       (PEERS_QUERIED_MAX + 8)
#define QUERY_MS          500
/* How long to wait for a second peer, because the first may have missed the last restart. */
#define SECOND_PEER_MS 100
/* How long to wait for any peer if this node's address is unchanged. A restart with no reachable
 * peer is delayed by this much. */
#define SILENCE_MS 1000
/* How long to wait for a response from another run of this node at another address. A lost SYN is
 * resent after 1 s. */
#define PROBE_MS 3000
/* How long to wait for any peer if this node's address has changed. Its network may not be up
 * yet. */
#define NETWORK_MS 5000
/* How long to wait for peers to declare this node dead. A two-node cluster needs 4.2 s
 * (proto/gossip.md 9). */
#define DEATH_MS        10000
#define ARENA_BYTES_MAX ((size_t)1 << 20)

struct target {
    struct address address;
    bool is_own; /* The address may belong to another run of this node. */
    bool failed, responded;
    boot_ms_t added_boot_ms, query_boot_ms;
    boot_ms_t alive_until_boot_ms; /* The peer considers this node alive until this time. */
};

struct run {
    uint64_t generation; /* 0 if no agent run is known. */
    uint32_t incarnation;
    struct address address;
};

struct identity_check {
    struct identity_config config;
    boot_ms_t start_boot_ms, first_response_boot_ms;
    /* This node's last run according to its disk, and according to its peers. */
    struct run stored, seen;
    struct target targets[TARGETS_MAX];
    size_t targets_count, replaced_count;
    bool in_use;
    struct address in_use_at;
    struct wire_arena arena;
};

static struct target *find(struct identity_check *check, const struct address *address)
{
    for (size_t i = 0; i < check->targets_count; i++)
        if (address_equal(&check->targets[i].address, address))
            return &check->targets[i];
    return NULL;
}

static void add(struct identity_check *check, const struct address *address, bool is_own,
                boot_ms_t now_boot_ms)
{
    struct target *target = find(check, address);
    if (target != NULL)
        target->is_own = target->is_own || is_own;
    else if (address->port != 0 &&
             check->targets_count < (is_own ? TARGETS_MAX : PEERS_QUERIED_MAX))
        check->targets[check->targets_count++] =
            (struct target){.address = *address, .is_own = is_own, .added_boot_ms = now_boot_ms};
}

struct identity_check *identity_check_new(const struct identity_config *config,
                                          boot_ms_t now_boot_ms)
{
    struct identity_check *check = MEM_NEW(struct identity_check);
    check->config = *config;
    check->start_boot_ms = now_boot_ms;
    check->first_response_boot_ms = BOOT_MS_NEVER;
    wire_arena_init(&check->arena, ARENA_BYTES_MAX);
    return check;
}

void identity_check_free(struct identity_check *check)
{
    if (check != NULL)
        wire_arena_fini(&check->arena);
    mem_free(check);
}

void identity_check_add_peer(struct identity_check *check, const struct address *address)
{
    add(check, address, false, check->start_boot_ms);
    if (address->port == 0 || find(check, address) != NULL)
        return;
    struct target *target = &check->targets[check->replaced_count++ % PEERS_QUERIED_MAX];
    if (!target->is_own && !target->responded)
        *target = (struct target){.address = *address};
}

static void note_run(struct identity_check *check, struct run *run,
                     const struct wire_member *record, boot_ms_t now_boot_ms)
{
    if (record->generation < run->generation ||
        (record->generation == run->generation && record->incarnation <= run->incarnation))
        return;
    *run = (struct run){.generation = record->generation,
                        .incarnation = record->incarnation,
                        .address = swim_address_of(&record->address)};
    /* Query the address even if it is the local one, because a clone may use the original's
     * --advertise. */
    add(check, &run->address, true, now_boot_ms);
}

/* Returns this node's last run. Prefers the run that peers saw, because the one on disk may never
 * have reached them. */
static const struct run *last_run(const struct identity_check *check)
{
    return check->seen.generation != 0 ? &check->seen : &check->stored;
}

void identity_check_restore(struct identity_check *check, struct bytes payload)
{
    struct wire_member record;
    wire_arena_reset(&check->arena);
    if (wire_member_decode(payload, &check->arena, &record) != WIRE_OK)
        return;
    struct address address = swim_address_of(&record.address);
    if (record.node == check->config.node)
        note_run(check, &check->stored, &record, check->start_boot_ms);
    else if (record.status != WIRE_MEMBER_STATUS_LEFT)
        add(check, &address, false, check->start_boot_ms);
}

void identity_check_tick(struct identity_check *check, boot_ms_t now_boot_ms,
                         struct effects *effects)
{
    buf_auto_t payload = BUF_INIT;
    const struct address *own = &check->config.address;
    struct wire_identity_query query = {.node = check->config.node,
                                        .address.port = own->port != 0 ? own->port : 1};
    ARRAY_COPY(query.address.ip, own->ip);
    wire_put_member_query(&payload, &(struct wire_member_query){.node = query.node});
    wire_put_identity_query(&payload, &query);
    for (size_t i = 0; i < check->targets_count; i++) {
        struct target *target = &check->targets[i];
        /* Query the local address only once, before this agent listens on it. */
        if (target->query_boot_ms > now_boot_ms ||
            (target->query_boot_ms != 0 && address_equal(&target->address, own)))
            continue;
        target->query_boot_ms = now_boot_ms + QUERY_MS;
        effects_stream(effects, 0, &target->address, bytes_of_buf(&payload));
    }
}

static void take_message(struct identity_check *check, boot_ms_t now_boot_ms, struct target *target,
                         const struct wire_message *message)
{
    const struct wire_member *record = &message->as.member;
    if (message->type == WIRE_MESSAGE_MEMBER && record->node == check->config.node &&
        member_record_is_authentic(record, &check->config.signer))
        note_run(check, &check->seen, record, now_boot_ms);
    else if (message->type == WIRE_MESSAGE_IDENTITY_REPLY)
        target->alive_until_boot_ms =
            message->as.identity_reply.alive ? now_boot_ms + 4 * QUERY_MS : 0;
}

void identity_check_take(struct identity_check *check, boot_ms_t now_boot_ms,
                         const struct event *event)
{
    struct target *target = find(check, &event->address);
    if (event->kind == EVENT_STREAM && event->node == check->config.node) {
        check->in_use = true;
        check->in_use_at = event->address;
    }
    if (target == NULL)
        return;
    target->failed = event->kind != EVENT_STREAM && !event->refused;
    if (target->failed)
        return;
    target->responded = true;
    if (check->first_response_boot_ms == BOOT_MS_NEVER)
        check->first_response_boot_ms = now_boot_ms;
    struct wire_message message;
    size_t consumed_bytes = 0;
    for (struct bytes rest = event->payload; rest.size_bytes > 0;
         rest = (struct bytes){rest.data + consumed_bytes, rest.size_bytes - consumed_bytes}) {
        wire_arena_reset(&check->arena);
        enum wire_verdict verdict =
            wire_message_decode(rest, &check->arena, &message, &consumed_bytes);
        if (verdict == WIRE_OK)
            take_message(check, now_boot_ms, target, &message);
        else if (verdict != WIRE_UNKNOWN_TYPE)
            break;
    }
}

struct tally {
    /* `open_count` counts peers that have neither responded nor failed. */
    size_t peers_count, responded_count, open_count;
    bool is_probing, is_seen_alive;
};

static struct tally tally_of(const struct identity_check *check, boot_ms_t now_boot_ms)
{
    struct tally tally = {.peers_count = 0};
    for (size_t i = 0; i < check->targets_count; i++) {
        const struct target *target = &check->targets[i];
        bool is_open = !target->responded && !target->failed;
        /* Wait less for this node's own address, because NAT may silently drop the connection. */
        bool is_here = address_equal(&target->address, &check->config.address);
        boot_ms_t until_boot_ms = target->added_boot_ms + (is_here ? QUERY_MS : PROBE_MS);
        tally.peers_count += !target->is_own;
        tally.responded_count += target->responded;
        tally.open_count += is_open && !target->is_own;
        /* Keep probing another host that refuses the connection, because its agent may be
         * restarting. */
        bool is_remote = !ARRAY_EQUAL(target->address.ip, check->config.address.ip);
        tally.is_probing |= target->is_own && now_boot_ms < until_boot_ms &&
                            (is_open || (target->failed && is_remote));
        tally.is_seen_alive |= now_boot_ms < target->alive_until_boot_ms;
    }
    return tally;
}

static enum identity_verdict judge(const struct identity_check *check, boot_ms_t now_boot_ms,
                                   bool was_here)
{
    struct tally tally = tally_of(check, now_boot_ms);
    uint64_t waited_ms = now_boot_ms - check->start_boot_ms;
    bool is_elsewhere = last_run(check)->generation != 0 &&
                        !address_equal(&last_run(check)->address, &check->config.address);
    if (check->in_use)
        return IDENTITY_IN_USE;
    if (tally.is_probing)
        return IDENTITY_UNDECIDED;
    if (was_here && last_run(check)->generation > check->stored.generation)
        return IDENTITY_SUPERSEDED;
    if (is_elsewhere && tally.is_seen_alive)
        return now_boot_ms < check->first_response_boot_ms + DEATH_MS ? IDENTITY_UNDECIDED
                                                                      : IDENTITY_UNREACHABLE;
    bool is_done;
    /* Wait briefly: a peer sends the member record and its reply as separate messages. */
    if (tally.responded_count > 0)
        is_done = now_boot_ms >= check->first_response_boot_ms + SECOND_PEER_MS ||
                  (!is_elsewhere && (tally.responded_count > 1 || tally.open_count == 0));
    else if (is_elsewhere)
        is_done = tally.peers_count == 0 || waited_ms >= NETWORK_MS;
    else
        is_done = tally.open_count == 0 || waited_ms >= SILENCE_MS;
    return is_done ? IDENTITY_FREE : IDENTITY_UNDECIDED;
}

struct identity_result identity_check_result(const struct identity_check *check,
                                             boot_ms_t now_boot_ms)
{
    const struct address *own = &check->config.address;
    const struct address *other = check->in_use ? &check->in_use_at : &last_run(check)->address;
    bool was_here = check->stored.generation != 0 && address_equal(&check->stored.address, own) &&
                    !address_equal(other, own);
    struct tally tally = tally_of(check, now_boot_ms);
    enum identity_verdict verdict = judge(check, now_boot_ms, was_here);
    return (struct identity_result){
        .verdict = verdict,
        .other = *other,
        .generation = check->seen.generation > check->stored.generation ? check->seen.generation
                                                                        : check->stored.generation,
        .was_here = was_here,
        .is_unconfirmed = verdict == IDENTITY_FREE && check->stored.generation != 0 &&
                          tally.peers_count > 0 && tally.responded_count == 0};
}
