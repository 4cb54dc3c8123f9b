/* The state of replication/, which `struct core` embeds. */
#ifndef SHOAL_STEP_REPLICATION_STATE_H
#define SHOAL_STEP_REPLICATION_STATE_H

#include "register/roster.h"
#include "shoal/core.h"

/* The maximum and the desired number of peer clocks to compare with the local clock. */
#define CLOCK_SAMPLES_MAX  16
#define CLOCK_PEERS_WANTED 3
/* Maximum difference between clocks that count as agreeing. */
#define CLOCK_TOLERANCE_MS 500

/* See replication/clock_samples.c. A "base" is a wall time minus this node's boot time. */
enum clock_trust { CLOCK_TRUST_NONE, CLOCK_TRUST_ASSUMED, CLOCK_TRUST_CONFIRMED };
struct clock_sample {
    uint64_t node;
    boot_ms_t taken_boot_ms;
    bool is_set;            /* The peer's system clock is plausible. */
    int64_t system_base_ms; /* The peer's system clock minus this node's boot time. */
    int64_t base_ms;        /* The time that the peer uses, minus this node's boot time. */
    enum clock_trust trust; /* How much the peer trusts the time that it uses. */
};
struct clock {
    struct clock_sample samples[CLOCK_SAMPLES_MAX];
    size_t samples_count;
    int64_t system_base_ms, base_ms;
    enum clock_trust trust;
    bool overridden; /* The time in use is not the system clock. */
    bool refuted;    /* Peers have disagreed with the system clock since it was last set. */
    /* The system clock is implausible for the stored data, and peers are being queried. */
    bool unverified;
    boot_ms_t doubt_boot_ms;    /* When the system clock was last set, or contradicted by peers. */
    boot_ms_t override_boot_ms; /* When the override began. */
    boot_ms_t query_boot_ms;    /* When to send the next query along with a digest. */
    boot_ms_t poll_boot_ms;     /* When to poll peers next while the system clock is in doubt. */
    uint64_t poll_ms;
    /* System clock minus the peers' time: the current value and the last reported one. */
    int64_t ahead_ms, reported_ms;
};

/* See replication/initial_sync.c. */
struct bootstrap {
    bool has_state;    /* The disk had records when the agent started. */
    bool pending;      /* The first synchronization is not complete. */
    uint64_t sequence; /* Of the last disk write of `pending`. */
    /* Bit i is set once bucket i has matched that of a synchronized peer. */
    uint64_t equal_buckets;
    uint64_t source; /* The peer that replied since the last anti-entropy round; 0 if none. */
    boot_ms_t replied_boot_ms; /* When a synchronized peer last replied; 0 if none has. */
    boot_ms_t drawn_boot_ms;   /* When a round last chose a random peer instead of `source`. */
    bool is_full;              /* A peer's record was rejected because of a limit. */
};

/* See replication/damaged_voter.c. */
struct damage {
    bool has_lost_objects;
    bool had_no_peers;    /* According to the repair. */
    const char *reported; /* The reason of the problem that is set, or NULL. */
    /* The buckets that have matched those of each voter, in the order of the roster of `epoch`. */
    uint64_t epoch, equal_buckets[ROSTER_VOTERS_MAX];
};

/* See replication/transfers.c. */
struct transfer_pace {
    uint64_t source, generation; /* The source is 0 if no transfer is in progress. */
    boot_ms_t changed_boot_ms;   /* When one last began or ended. */
    boot_ms_t waiting_boot_ms;   /* Since when it has waited for a page or for the disk. */
    uint64_t slack_ms;           /* Extends the timeout after slow pages. */
    /* The disk sequence numbers of the last two pages, and that of the previous step. */
    uint64_t older_sequence, newer_sequence, settled_sequence;
    uint64_t settled_learned; /* `records_learned` after the previous step. */
    uint32_t full_pages_count;
    bool is_behind;
    bool is_unfinished; /* The last one failed, and this node has not caught up since. */
    bool is_stalled;    /* One was given up because of the disk, and nothing has replaced it. */
    bool is_stall_reported;
    bool was_completed; /* One has reached its end in this run. */
    /* A stream message to the source has failed since the last page. */
    bool has_stream_failed;
};

/* See replication/deletion_archive.c. */
struct archive {
    struct wire_archive_cursor cursor; /* The page that was last requested. */
    uint64_t source;                   /* The node whose archive is being copied; 0 if none. */
    uint64_t hash_before;              /* The hash of this node's archive when the copy began. */
    boot_ms_t next_boot_ms;            /* Earliest time to copy a peer's archive again. */
    uint64_t pause_ms;
    bool caught_up;        /* The archive has matched a peer's at least once since startup. */
    size_t reported_count; /* The last reported number of set-aside objects. */
};

#endif
