/* A cluster of member tables on a simulated network, with a virtual clock, a single seed and no
 * I/O. Each process is a table and a gossip queue, wired together as in the core. Its table is
 * validated after every step. */
#ifndef TESTS_MEMBER_CLUSTER_H
#define TESTS_MEMBER_CLUSTER_H

#include "base/prng.h"
#include "gossip/gossip.h"
#include "membership/member.h"
#include "seal/identity.h"

#define HOSTS_MAX   128
#define CHANGES_MAX 4096
#define NEVER_MS    UINT64_MAX

/* A status change that a process observed. */
struct change_seen {
    uint64_t at_ms;
    uint64_t subject;
    enum member_status status_old, status_new;
    enum member_change change;
};

struct disk_record {
    uint64_t node;
    struct buf encoded;
};

struct pending; /* A packet that arrived while the process was stopped. */

struct host {
    struct address address;
    bool up;          /* If false, the host sends nothing, not even "connection refused". */
    bool mute_errors; /* Drops packets instead of refusing them, like a firewall. */
    /* The process. `table` is NULL if none is running. */
    uint64_t id;
    uint64_t generation;
    struct member_table *table;
    struct gossip *gossip;
    struct member_output output;
    bool stopped;         /* SIGSTOP */
    size_t watched;       /* Index of the host that this one watches, or SIZE_MAX. */
    size_t watches_count; /* Number of watches requested. */
    struct pending *inbox;
    struct pending *inbox_last;
    size_t inbox_count;
    /* Persistent state and observations. */
    struct disk_record disk[HOSTS_MAX];
    size_t disk_count;
    struct change_seen changes[CHANGES_MAX];
    size_t changes_count;
    uint64_t evictable_ms[HOSTS_MAX]; /* Indexed by the subject's host; NEVER_MS if never. */
    char fatal[512];
    size_t name_conflicts_count;
    bool leave_done;
    size_t syncs_count;
    size_t datagrams_sent, streams_sent;
    size_t datagram_bytes_sent;
    struct wire_member config; /* The record to use at the next start. */
    struct seal_identity identity;
    struct signer signer; /* All zero if the cluster does not sign records. */
};

struct event;

struct cluster {
    uint64_t now_ms;
    struct prng prng;
    struct host hosts[HOSTS_MAX];
    size_t hosts_count;
    struct event *events; /* A binary heap. */
    size_t events_count, events_capacity;
    uint64_t events_sequence;
    /* Faults. */
    uint32_t loss_ppm;
    uint32_t latency_min_ms, latency_max_ms;
    bool blocked[HOSTS_MAX][HOSTS_MAX];     /* [from][to]: drops all traffic. */
    bool udp_blocked[HOSTS_MAX][HOSTS_MAX]; /* [from][to]: drops only datagrams. */
    bool watches;                           /* If false, MEMBER_WATCH requests are ignored. */
    bool send_fails[HOSTS_MAX];             /* Sending fails locally with EPERM. */
    uint64_t first_ping_ms[HOSTS_MAX];      /* First ping to each host since the last reset. */
    uint64_t steps_count;
    struct member_timing timing;
    size_t members_max;
    size_t seeds_count; /* The first `seeds_count` hosts are the seeds of all hosts. */
    /* Lets a test inspect or forge every datagram. Returns false to drop it. */
    bool (*on_datagram)(struct cluster *cluster, size_t from, size_t to, struct bytes payload);
};

/* Creates a cluster whose hosts are up but run no process. The seed may be 0. */
struct cluster *cluster_new(size_t hosts_count, uint64_t seed);
void cluster_free(struct cluster *cluster);

/* Starts a process on the host, with the host's disk contents, a higher generation and the
 * seeds. */
void cluster_start(struct cluster *cluster, size_t host);
/* Starts all processes, and asserts that they all see each other alive within 20 s of virtual
 * time. */
struct cluster *cluster_of_joined(size_t hosts_count, uint64_t seed);

/* Gives every host a node key to sign and verify records. Call before starting any process. */
void cluster_sign(struct cluster *cluster);
struct cluster *cluster_of_signed(size_t hosts_count, uint64_t seed);

void cluster_run(struct cluster *cluster, uint64_t duration_ms);
/* Returns the time until every other running process sees `subject` in `status`, or NEVER_MS on
 * timeout. */
uint64_t cluster_wait_status_everywhere(struct cluster *cluster, size_t subject,
                                        enum member_status status, uint64_t timeout_ms);
uint64_t cluster_wait_evictable_everywhere(struct cluster *cluster, size_t subject,
                                           uint64_t timeout_ms);
/* Waits until all running processes see each other alive and have equal view hashes. */
uint64_t cluster_wait_agreed(struct cluster *cluster, uint64_t timeout_ms);
bool cluster_is_agreed(struct cluster *cluster);
bool cluster_sees(struct cluster *cluster, size_t observer, size_t subject,
                  enum member_status status);

/* Powers off the host, which then sends nothing. */
void cluster_kill_host(struct cluster *cluster, size_t host);
/* Kills the process. The host responds with "connection refused". */
void cluster_kill_process(struct cluster *cluster, size_t host);
void cluster_host_up(struct cluster *cluster, size_t host);
void cluster_wipe_disk(struct cluster *cluster, size_t host);
void cluster_stop(struct cluster *cluster, size_t host); /* SIGSTOP */
void cluster_resume(struct cluster *cluster,
                    size_t host); /* SIGCONT. Timers run first, then the queued packets. */
void cluster_leave(struct cluster *cluster, size_t host);
void cluster_announce_restart(struct cluster *cluster, size_t host);
/* One direction only. */
void cluster_block(struct cluster *cluster, size_t from, size_t to, bool blocked);
/* Closes the host's watch connection, although the watched process is still running. */
void cluster_break_watch(struct cluster *cluster, size_t host);
/* Separates the hosts below `split` from the others. */
void cluster_partition(struct cluster *cluster, size_t split);
void cluster_heal(struct cluster *cluster);

/* Queues a message as if `from` had sent it to `to`. */
void cluster_inject(struct cluster *cluster, size_t from, size_t to,
                    const struct wire_message *message);
/* Delivers a message immediately and returns its verdict. */
enum member_verdict cluster_deliver(struct cluster *cluster, size_t from, size_t to,
                                    enum member_via via, const struct wire_message *message);

/* Delivers a member record by datagram immediately and returns its verdict. */
enum member_verdict cluster_deliver_record(struct cluster *cluster, size_t from, size_t to,
                                           const struct wire_member *record);

/* Returns how often running processes saw `subject` change to `status` since
 * cluster_clear_changes(). */
size_t cluster_count_changes(struct cluster *cluster, size_t subject, enum member_status status);
void cluster_clear_changes(struct cluster *cluster);
struct member_view cluster_view(struct cluster *cluster, size_t observer, size_t subject);
struct instant cluster_instant(const struct cluster *cluster);
struct wire_member cluster_record(struct cluster *cluster, size_t host);

/* These return false for a node that is not in the table. */
bool table_address(const struct member_table *table, uint64_t node, struct address *ret_address);
bool table_is_dead_or_left(const struct member_table *table, uint64_t node);
bool table_is_evictable(const struct member_table *table, uint64_t node);

#endif
