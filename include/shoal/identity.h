/*
 * The identity check: may this disk start as its node (proto/gossip.md 4.9, docs/adr/0065)? A copy
 * of a disk has the original's node key, and its first packet under that key would displace the
 * original. So before an agent uses the key, it asks under a temporary one whether the node runs.
 *
 * A pure state machine like the core. Its only effects are EFFECT_STREAM, to whoever is at an
 * address.
 */
#ifndef SHOAL_IDENTITY_H
#define SHOAL_IDENTITY_H

#include "shoal/brain.h"

/* How often identity_check_tick must be called. */
#define IDENTITY_TICK_MS 50

enum identity_verdict {
    IDENTITY_UNDECIDED,
    IDENTITY_FREE,        /* the agent may start */
    IDENTITY_IN_USE,      /* the node responded from another process */
    IDENTITY_UNREACHABLE, /* peers keep seeing it alive elsewhere, but it does not respond here */
    IDENTITY_SUPERSEDED,  /* it has run elsewhere, on a copy, since this disk last ran here */
};

struct identity_config {
    uint64_t node;
    struct address address; /* where the agent is about to listen */
    struct signer signer;
};

struct identity_result {
    enum identity_verdict verdict;
    struct address other; /* of the other process, unless the verdict is IDENTITY_FREE */
    uint64_t generation;  /* the largest that the node is known to have had; 0: none */
    bool was_here; /* this disk last ran at this address, and the other process is elsewhere */
    /* IDENTITY_FREE only because no peer responded. The agent may start, but must continue the
     * check and send nothing under its key until this is false. */
    bool is_unconfirmed;
};

struct identity_check;

/* The caller owns the result. */
struct identity_check *identity_check_new(const struct identity_config *config,
                                          boot_ms_t now_boot_ms);
void identity_check_free(struct identity_check *check);

/* Asks at this address too. When there are too many, it replaces one that has not responded. */
void identity_check_add_peer(struct identity_check *check, const struct address *address);
/* Before the first tick: each value of EFFECT_TABLE_MEMBER on the disk. One that does not decode is
 * skipped. */
void identity_check_restore(struct identity_check *check, struct bytes payload);

/* Sends the queries that are due. */
void identity_check_tick(struct identity_check *check, boot_ms_t now_boot_ms,
                         struct effects *effects);
/* Takes EVENT_STREAM and EVENT_STREAM_FAILED. The sender must be authenticated. A failure is
 * `refused` if an agent is there but does not accept the key of the cluster. */
void identity_check_take(struct identity_check *check, boot_ms_t now_boot_ms,
                         const struct event *event);
struct identity_result identity_check_result(const struct identity_check *check,
                                             boot_ms_t now_boot_ms);

/* Returns true once the core has stopped because another process uses its node key. */
bool brain_is_displaced(const struct brain *brain);

#endif
