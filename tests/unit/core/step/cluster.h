/* A cluster of a few complete cores in virtual time, for behavior that spans modules and that the
 * simulator reaches only by chance. A message takes 1 ms and a disk write 2 ms. Tests control
 * connectivity, disks and clocks. */
#ifndef SHOAL_TESTS_STEP_CLUSTER_H
#define SHOAL_TESTS_STEP_CLUSTER_H

#include <check.h>

#include "shoal/quarantine.h"

#define PEERS_MAX        20
#define RUNNING_PODS_MAX 32
#define WALL_0           UINT64_C(1748736000000) /* 2025-06-01 */
#define UNSYNCHRONIZED   EFFECT_META_PREFIX "unsynchronized"

/* A field of a pod's spec, in JSON: the pod is replaced as soon as its node is declared dead. */
#define NO_WAIT                                                                                    \
    "\"tolerations\":[{\"effect\":\"NoExecute\",\"key\":\"node.kubernetes.io/unreachable\","       \
    "\"operator\":\"Exists\",\"tolerationSeconds\":0}]"

struct packet {
    uint64_t due_ms;
    size_t from, to;
    bool stream;
    uint8_t *data;
    size_t size_bytes;
};

/* A pod that a core has started. Used only if `pods_run` is set. */
struct running_pod {
    uint8_t uid[16];
    bool told, stopped;
};

struct disk_record {
    enum effect_table table;
    struct buf key, payload;
};

struct peer {
    struct core *core; /* NULL if the node is not running. */
    uint64_t node;
    int64_t wall_ahead_ms;
    bool disk_stuck, traces_messages;
    bool is_paused;              /* It takes no steps, and loses what is sent to it. */
    bool is_busy;                /* Its steps run no controllers. */
    bool blocks_udp, blocks_tcp; /* In both directions. */
    uint64_t distance_ms;        /* Delays each message from or to it. */
    uint64_t disk_extra_ms;      /* Added to the duration of each commit. */
    /* Object blamed for crashes at the next start; an empty key means none. */
    struct trail_subject culprit;
    size_t objects_max;          /* Applies from the next start; 0 for the default. */
    size_t assignments_max;      /* Likewise. */
    uint64_t generation;         /* Likewise. */
    uint16_t schema;             /* Likewise. */
    struct signer signer;        /* Likewise. */
    bool behind_nat;             /* Likewise. Only its record says so. */
    bool is_temporary;           /* Likewise. */
    bool has_gpu;                /* Applies from the next start. */
    uint8_t more_gpus;           /* Likewise. How many it has beside the first. */
    bool cordoned;               /* Applies from the next start. */
    bool safe_mode;              /* Applies from the next start. */
    bool has_object;             /* The next start finds an object on disk. */
    bool unsynchronized;         /* Survives a restart even without `keeps_disks`. */
    uint64_t written, persisted; /* Disk sequence numbers. */
    uint64_t persisted_due_ms;   /* 0 if no commit is pending. */
    uint64_t due_ms;             /* The core's deadline since its last step; 0 if unknown. */
    uint64_t datagram_bytes, stream_bytes, records_written;
    uint64_t pods_started, pods_stopped, traces_fine;
    struct disk_record *disk;
    size_t disk_count, disk_capacity;
    struct running_pod pods[RUNNING_PODS_MAX];
    size_t pods_count;
    uint64_t wakes, woken_ms; /* Number of wake-ups, and the time of the last one. */
};

struct response {
    uint64_t request; /* 0 until the response arrives. */
    enum error_code code;
    char text[512];
};

struct cluster {
    uint64_t now_ms;
    struct peer peers[PEERS_MAX];
    size_t peers_count;
    bool cut[PEERS_MAX][PEERS_MAX]; /* [from][to] */
    uint32_t loss_percent;          /* Of the datagrams between peers 0 and 1. */
    struct packet *packets;
    size_t packets_count, packets_capacity;
    const struct secrets_host *secrets;  /* Applies from the next start. */
    const struct core_feature *features; /* Applies from the next start. */
    bool has_hostname_labels;            /* Applies from the next start. */
    bool keeps_disks;                    /* A peer that restarts finds all that it has written. */
    bool pods_run;                       /* Each pod becomes Ready 1 ms after it starts. */
    bool lacks_files;       /* The test itself reports on the files of pods with devices. */
    bool pods_stay_unready; /* Pods that start now run, but never become Ready. */
    bool pods_linger;       /* Pods that are told to stop do not exit. */
    uint64_t requests;
    struct response responses[64]; /* Indexed by request number. */
    struct effects effects;
    /* Optional hooks that run before and after each step of the peer `watched`. */
    size_t watched;
    void (*restores)(struct core *core); /* Runs before its first step. */
    void (*step_begins)(void);
    void (*step_ended)(const struct effects *effects);
};

void cluster_init(struct cluster *cluster, size_t peers_count, uint64_t start_ms);
void cluster_fini(struct cluster *cluster);
/* Starts a stopped peer, with the other peers as its seeds. */
void cluster_start(struct cluster *cluster, size_t peer);
/* Stops a peer without notifying the others. */
void cluster_kill(struct cluster *cluster, size_t peer);
void cluster_run(struct cluster *cluster, uint64_t duration_ms);
/* Runs until all running peers agree on membership and state, and returns the elapsed time. Fails
 * the test after `at_most_ms`. */
uint64_t cluster_agree(struct cluster *cluster, uint64_t at_most_ms);
void cluster_cut(struct cluster *cluster, size_t a, size_t b, bool cut);
struct instant cluster_now(const struct cluster *cluster, size_t peer);
/* Runs one step of a peer and executes its effects. */
void cluster_step(struct cluster *cluster, size_t peer, const struct event *event);

/* Submits a write and returns its request number, for use with cluster_response(). */
uint64_t cluster_write(struct cluster *cluster, size_t peer, enum core_verb verb, const char *key,
                       const char *body, enum core_ack ack, uint32_t ack_timeout_ms);
const struct response *cluster_response(const struct cluster *cluster, uint64_t request);
bool cluster_has(const struct cluster *cluster, size_t peer, const char *key);

#endif
