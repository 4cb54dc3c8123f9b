/* A fixture of a few nodes with registers. The network is lossless except for partitioned nodes,
 * and disks can sync on demand. */
#ifndef SHOAL_TESTS_REGISTER_GROUP_H
#define SHOAL_TESTS_REGISTER_GROUP_H

#include <check.h>

#include "register/register.h"

#define GROUP_MAX 9

struct group_message {
    uint32_t from, to;
    struct bytes payload; /* Owned. */
};

struct group_record {
    struct bytes key, payload; /* Owned. */
};

struct group_node {
    uint64_t id;
    struct registers *registers;
    bool cut;        /* Sends and receives nothing. */
    bool seems_live; /* Peers consider it live even while partitioned. */
    bool slow_disk;  /* Syncs only in group_sync(). */
    bool gone;
    uint64_t persist_sequence;
    struct group_record *disk; /* All records, synced or not. */
    size_t disk_count, disk_capacity;
};

struct group {
    struct group_node nodes[GROUP_MAX];
    uint32_t count, acting;
    uint64_t now_ms, requests;
    size_t registers_max; /* Applies to nodes started later; 0 for the default. */
    bool (*is_obsolete)(void *context, const struct register_idle *idle);
    struct group_message *queue;
    size_t queue_count, queue_capacity;
    uint64_t sent;         /* Number of messages sent. */
    bool holds_last_pages; /* Holds the empty last page of each list until group_deliver_held(). */
    struct group_message *held;
    size_t held_count, held_capacity;
    uint32_t foreign_count; /* Number of times a roster from another cluster replaced ours. */
    struct wire_arena arena;
    struct register_member members[GROUP_MAX];
    /* The most recent response. */
    bool answered;
    struct register_result result;
    char text[512];
    uint8_t value[2048]; /* Storage for the result's value. */
    char keys[512];      /* Keys of a list result, each followed by a space. */
};

/* Creates `count` nodes with IDs 0x101, 0x102 and so on, of which `voters` start as voters. If
 * `voters` is 0, node 0 creates the roster. */
struct group *group_new(uint32_t count, uint32_t voters);
void group_free(struct group *group);
/* Advances the clock and delivers all messages. */
void group_run(struct group *group, uint64_t for_ms);
void group_sync(struct group *group, uint32_t node);
/* Delivers the held messages, even across a partition. */
void group_deliver_held(struct group *group);
/* Drops the message that was sent last. */
void group_lose_last(struct group *group);
/* Restarts a node from what it has written to disk. */
void group_restart(struct group *group, uint32_t node);
/* Resets the roster, as an operator would after losing the other voters. */
void group_reset(struct group *group, uint32_t node);
/* Submits a request at a node. The response will be in `group->result`. */
void group_submit(struct group *group, uint32_t node, struct register_request request);
/* Submits a request and waits for the response. */
enum register_outcome group_ask(struct group *group, uint32_t node,
                                struct register_request request);
enum register_outcome group_read(struct group *group, uint32_t node, const char *key);
/* A `sequence` of -1 writes unconditionally. */
enum register_outcome group_write(struct group *group, uint32_t node, const char *key,
                                  const char *body, int64_t sequence);
enum register_outcome group_acquire(struct group *group, uint32_t node, const char *key,
                                    const char *holder, uint32_t duration_ms);
enum register_outcome group_renew(struct group *group, uint32_t node, const char *key,
                                  uint64_t token);
enum register_outcome group_release(struct group *group, uint32_t node, const char *key,
                                    uint64_t token);
enum register_outcome group_delete(struct group *group, uint32_t node, const char *key);
/* Number of records on the node. */
uint64_t group_records(const struct group *group, uint32_t node);
/* Body of the last result, or "" if it has none. */
const char *group_body(const struct group *group);
/* Delivers a message as if another node had sent it. Returns false if it is rejected as invalid. */
bool group_inject(struct group *group, uint32_t to, uint64_t from, const struct buf *payload);

static inline struct bytes text_bytes(const char *text)
{
    return (struct bytes){.data = (const uint8_t *)text, .size_bytes = __builtin_strlen(text)};
}

#define ck_outcome(outcome, expected)                                                              \
    ck_assert_str_eq(register_outcome_name(outcome), register_outcome_name(expected))

#endif
