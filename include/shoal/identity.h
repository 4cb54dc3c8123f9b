/* The identity check decides whether this disk may start as its node (proto/gossip.md 4.9,
 * docs/adr/0065). A copy of a disk has the original's node key, and its first packet with that key
 * would displace the original. Before an agent uses the key, it therefore queries with a temporary
 * key whether the node is running.
 *
 * Like the core, this is a pure state machine. Its only effect is EFFECT_STREAM, addressed to any
 * node at an address. */
#ifndef SHOAL_IDENTITY_H
#define SHOAL_IDENTITY_H

#include "shoal/core.h"

/* How often identity_check_tick must be called. */
#define IDENTITY_TICK_MS 50

enum identity_verdict {
    IDENTITY_UNDECIDED,
    IDENTITY_FREE,   /* The agent may start. */
    IDENTITY_IN_USE, /* Another process responded as this node. */
    /* Peers see the node alive elsewhere, but it does not respond to this agent. */
    IDENTITY_UNREACHABLE,
    /* Another copy of this disk has run as the node more recently than this one. */
    IDENTITY_SUPERSEDED,
};

struct identity_config {
    uint64_t node;
    struct address address; /* Where the agent is about to listen. */
    struct signer signer;
};

struct identity_result {
    enum identity_verdict verdict;
    struct address other; /* Address of the other process, unless the verdict is IDENTITY_FREE. */
    uint64_t generation;  /* The node's highest known generation; 0 if none. */
    /* This disk was last used at this agent's address, and the other process has a different
     * address. */
    bool was_here;
    /* True if the verdict is IDENTITY_FREE only because no peer responded. The agent may start, but
     * must continue the check, and must not send with its node key until this is false. */
    bool is_unconfirmed;
};

struct identity_check;

/* The caller owns the result. */
struct identity_check *identity_check_new(const struct identity_config *config,
                                          boot_ms_t now_boot_ms);
void identity_check_free(struct identity_check *check);

/* Adds an address to query. If the list is full, replaces an address that has not responded. */
void identity_check_add_peer(struct identity_check *check, const struct address *address);
/* Loads one EFFECT_TABLE_MEMBER value from disk, before the first tick. Skips a value that does not
 * decode. */
void identity_check_restore(struct identity_check *check, struct bytes payload);

void identity_check_tick(struct identity_check *check, boot_ms_t now_boot_ms,
                         struct effects *effects);
/* Handles EVENT_STREAM and EVENT_STREAM_FAILED. The sender must be authenticated. In a failure
 * event, `refused` means that an agent at the address rejected the cluster key. */
void identity_check_take(struct identity_check *check, boot_ms_t now_boot_ms,
                         const struct event *event);
struct identity_result identity_check_result(const struct identity_check *check,
                                             boot_ms_t now_boot_ms);

/* Returns true once the core has stopped because another process uses its node key. */
bool core_is_displaced(const struct core *core);

#endif
