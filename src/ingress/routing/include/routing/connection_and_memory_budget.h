/* Divides the proxy's capacity among namespaces and clients (docs/adr/0056). Performs no I/O.
 *
 * Every connection and request holds a charge for as long as it exists, whatever it waits for. The
 * charge takes one slot and carries the memory that was measured for it. It is in the listener's
 * account until the request is routed, and in its namespace's account from then on.
 *
 * Nothing is limited while the proxy has capacity. When it runs out of slots or memory:
 *
 * 1. The listener yields first, but keeps a reserve. Unrouted connections therefore cannot displace
 *    routed requests beyond that reserve, and routed requests cannot lock out new connections.
 * 2. Among namespaces, the one that holds the most yields.
 * 3. Within an account, the client address that holds the most yields. */
#ifndef SHOAL_ROUTING_CONNECTION_AND_MEMORY_BUDGET_H
#define SHOAL_ROUTING_CONNECTION_AND_MEMORY_BUDGET_H

#include <stddef.h>
#include <stdint.h>

#include <bsd/sys/queue.h>

#include "base/tree.h"
#include "routing/upload_window.h"

enum budget_kind {
    BUDGET_BUFFERS, /* Heads and bodies in transit. */
    BUDGET_STATE,   /* Held even when idle: structs, TLS and HTTP/2 sessions. */
    BUDGET_DISK,    /* Spooled bodies. What is said of memory below applies to them too. */
    BUDGET_KINDS_COUNT,
};

struct budget_limits {
    size_t slots_max;
    size_t bytes_max[BUDGET_KINDS_COUNT];
};

struct budget;

/* A namespace, or the listener. */
struct account {
    struct upload_pool uploads;
    uint64_t password_turn;    /* When one of its passwords was last verified, counted in turns. */
    size_t key_counters_count; /* The pairs of a route and an API key whose requests are counted. */

    /* The rest is private. */
    RB_ENTRY(account) node;
    struct budget *budget;
    char *name;
    size_t references, charges_count, bytes;
    RB_HEAD(parties, party) parties;
    RB_HEAD(ranking, party) ranking;
};

/* An address in the format of `struct address`. Only the /64 of an IPv6 address counts, because a
 * client controls that prefix. All zeros stand for work that the proxy does on its own. */
struct charge_address {
    uint8_t ip[16];
};

/* Embedded in the object that it pays for. A zeroed charge is closed. */
struct charge {
    /* Set by the owner before `charge_open`: */
    void (*evict)(struct charge *charge); /* Destroys the object, which closes the charge. */
    struct charge_address address;        /* The client. `charge_move` applies a change. */
    /* For an HTTP/2 stream, the charge of its connection, which must outlive it. A connection is
     * charged like its oldest routed stream, and to the listener while it has none. */
    struct charge *carrier;

    /* Set by the owner at any time: */
    void *request;        /* Opaque. */
    uint64_t progress_ms; /* When part of a request or response was last transferred. */
    bool is_preferred;    /* Within its account, it and its streams lose their memory last. */
    size_t bytes[BUDGET_KINDS_COUNT];

    struct account *account; /* Read only. NULL while the charge is closed. */

    /* The rest is private. */
    struct party *party;
    uint64_t number; /* Orders the charges by their last move. */
    TAILQ_ENTRY(charge) in_budget, in_party, in_carrier, in_chosen;
    TAILQ_HEAD(charge_list, charge) routed_streams;
    size_t unrouted_streams_count;
    bool is_chosen;
    double score;
};

/* The budget lives as long as the process. */
struct budget *budget_new(const struct budget_limits *limits);
void budget_set_limit(struct budget *budget, enum budget_kind kind, size_t bytes_max);
struct account *budget_listener(struct budget *budget);
/* Returns the account of the namespace with this name, and keeps it until `account_release`. */
struct account *budget_hold_account(struct budget *budget, const char *name);
void account_hold(struct account *account);    /* Adds a reference. */
void account_release(struct account *account); /* Accepts NULL. */

/* These take O(log addresses) and always succeed. The budget may be exceeded afterward, so the
 * caller must call `budget_surplus` as soon as it can safely destroy objects. */
void charge_open(struct charge *charge, struct account *account);
/* Makes the charge the newest one of `address` in the account. */
void charge_move(struct charge *charge, struct account *account, struct charge_address address);
void charge_close(struct charge *charge); /* Idempotent. */
/* Returns true if the charge is in a namespace's account. */
bool charge_is_routed(const struct charge *charge);

/* Returns true if the namespaces can take another slot without displacing a request. */
bool budget_has_room(const struct budget *budget);
/* Returns true if a new request of this namespace and address gets a slot, either a free one or
 * that of someone who holds more. O(namespaces) if none is free. */
bool account_admits(struct account *account, struct charge_address address);
/* Returns the charge to evict while too many slots are taken, and then NULL. It is the address's
 * oldest in the listener's account, which has been idle longest, and its newest in a namespace,
 * which loses the least work. O(namespaces) if there is one.
 *
 * One packet can open a hundred HTTP/2 streams. So that it cannot displace as many connections, an
 * unrouted stream counts as the oldest charge if its connection already has another. */
struct charge *budget_surplus(struct budget *budget);

/* Sets the `bytes` of all charges to 0, so that their owners can add what they hold now. */
void budget_clear_bytes(struct budget *budget);
/* If the memory of this kind exceeds its limit, chooses charges that reduce it to 7/8 of the limit.
 * Of an address's charges, it prefers those that hold much and have been stalled for long.
 * Returns the total before. O(n) within the limit, else O(n log n). */
size_t budget_choose(struct budget *budget, enum budget_kind kind, uint64_t now_ms);
/* Removes and returns a chosen charge that is still open, or returns NULL. */
struct charge *budget_take_chosen(struct budget *budget);

#endif
