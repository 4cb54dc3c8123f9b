/* A hold asks for a capture. A tree follows one volume, and has a capture between two
 * updates. A round updates some trees under one freeze. Everything belongs to the event loop,
 * except that a round's job uses the contents of its trees. */
#ifndef SHOAL_AGENT_VOLUMES_CAPTURE_INTERNAL_H
#define SHOAL_AGENT_VOLUMES_CAPTURE_INTERNAL_H

#include <bsd/sys/queue.h>
#include <stdatomic.h>
#include <uv.h>

#include "dirtree/mirror.h"
#include "model/kind.h"
#include "os/space.h"
#include "src/agent/volumes/capture.h"
#include "volume/volume.h"

/* The data of a PVC. */
struct capture_source {
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX];
    char *path;
    /* The hybrid logical clock of the binding, which changes when the PVC gets other data. */
    uint64_t binding_hlc;
    uint64_t filesystem_id; /* 0 for a directory. */
};

enum capture_method {
    CAPTURE_MIRROR,   /* A copy, which is completed during the freeze. */
    CAPTURE_SNAPSHOT, /* Of a dedicated file system. */
    CAPTURE_IN_PLACE, /* The directory itself, while no pod writes to it. */
};

struct capture_tree {
    LIST_ENTRY(capture_tree) in_captures;
    struct agent *agent;
    struct capture_source source;
    uint64_t id;            /* Of the mirror's directory (volume/captures.h). */
    struct capture capture; /* `generation` is 0 unless the tree is exact. */
    enum capture_method method;
    struct dirtree_mirror *mirror; /* NULL until a round creates it. */
    struct volume_sizing sizing;   /* For the mirror. */
    enum space_level free_level;   /* Of the mirror's file system. */
    int fd;                        /* The capture, if it is not a mirror; otherwise -1. */
    uint64_t cpu_ms;               /* The CPU time of the last pass. */
    uint64_t snapshot_id;          /* 0 if there is none. */
    uint64_t limit_bytes;          /* The size that the file system enforces, or 0. */
    uint64_t free_bytes_min;       /* The free space that a snapshot needs. */
    bool had_headroom;             /* `free_bytes_min` was free when the round began. */
    uint64_t free_bytes;           /* In the file system, when the snapshot was taken. */
    bool is_idle;                  /* No pod wrote to the volume when the last round began. */
    bool was_revoked;              /* A pod has started while the volume was read in place. */
    struct capture_round *round;   /* The round that is updating the tree, or NULL. */
    bool is_exclusive;             /* Serves one exclusive request. */
    size_t holds_count;
    boot_ms_t keep_boot_ms; /* The tree is removed if it is unused at this time. */
    struct error removal_error;
};

struct capture_round {
    LIST_ENTRY(capture_round) in_captures;
    struct agent *agent;
    struct capture_tree **trees;
    const char **paths; /* The source of each tree. */
    size_t trees_count;
    atomic_bool cancelled;

    /* The job waits for `step_done` while the event loop runs hooks or requests the freeze. */
    uv_sem_t step_done;
    struct capture_hooks *hooks;
    struct runtime_freeze *freeze;
    uint64_t freeze_ms;
    uint32_t freeze_ms_max;
    uint64_t precopy_ms; /* How long the last pass before the freeze took. */

    /* The result. */
    struct instant instant;
    struct error error;
    bool is_too_large; /* The error is that the volumes are too large for a freeze. */
};

enum capture_state { CAPTURE_WAITING, CAPTURE_DECIDED, CAPTURE_ANSWERED };

struct capture_hold {
    TAILQ_ENTRY(capture_hold) in_captures;
    struct captures *captures;
    struct capture_source source; /* `path` is NULL until the request is first examined. */
    boot_ms_t after_boot_ms;      /* The capture must be newer than this. */
    boot_ms_t start_boot_ms;      /* No round starts for the hold before this. */
    uint64_t keep_ms;
    struct volume_sizing sizing;
    void (*on_revoked)(void *user);
    bool is_exclusive;
    capture_done_fn *done;
    void *user;
    enum capture_state state;
    struct capture_tree *tree; /* Once the hold is decided, it has a tree or an error. */
    struct error error;
};

struct captures {
    struct agent *agent;
    uv_timer_t timer;
    bool is_open;     /* The pods are adopted, and the trees of earlier agents are gone. */
    bool is_resuming; /* The post hooks of earlier agents are running, which comes first. */
    struct error open_error;
    TAILQ_HEAD(, capture_hold) holds;
    LIST_HEAD(, capture_tree) trees;
    LIST_HEAD(, capture_round) rounds;
    size_t removals_count; /* Trees whose files are being removed. */
    uint64_t generation;
};

/* ---- capture_trees.c */
/* Fills in the rest of `source` from its `claim_key`. Fails as capture.h describes. */
int capture_source_find(const struct agent *agent, struct capture_source *source,
                        bool allows_host_path, struct error *error);
struct capture_tree *capture_tree_new(struct captures *captures,
                                      const struct capture_source *source, bool is_exclusive);
/* Leaves the tree's files on the disk. */
void capture_tree_free(struct capture_tree *tree);
bool capture_tree_mirrors(const struct capture_tree *tree, const struct capture_source *source);
/* Keeps a shared tree for at least `keep_ms` from now. */
void capture_tree_keep(struct capture_tree *tree, uint64_t keep_ms);
/* Removes the unused trees that have expired, or all mirrors if the disk is almost full. */
void capture_trees_expire(struct captures *captures);

/* ---- capture_snapshot_or_mirror.c, on a job's thread */
/* Drops the tree's capture, and chooses the method for the next one. */
int capture_copy_begin(struct capture_tree *tree, struct error *error);
/* Makes one pass. `ret_cost` is set only for a mirror. */
int capture_copy_update(struct capture_tree *tree, struct dirtree_pass pass,
                        struct dirtree_pass_cost *ret_cost, struct error *error);
/* Frees what the tree has besides a mirror. */
void capture_copy_drop(struct capture_tree *tree);

/* ---- capture_groups.c */
bool capture_needs_round(const struct capture_hold *hold);
/* Returns a round that serves the hold, or NULL if the hold has to wait. */
struct capture_round *capture_round_new(struct captures *captures, const struct capture_hold *hold);
void capture_round_free(struct capture_round *round);

/* ---- capture_freeze_and_copy.c */
/* The job of a round. It calls the runtime, so it must end before the runtime closes. */
void capture_round_run(void *round);

#endif
