/* Captures of volumes in use (docs/adr/0082, 0191). A capture is a directory tree on the volume's
 * node that equals the volume at one instant, as if its pods had been killed then. Clones,
 * snapshots, replicas and backups read captures instead of live data.
 *
 * Call these functions on the event loop's thread. */
#ifndef SHOAL_AGENT_VOLUMES_CAPTURE_H
#define SHOAL_AGENT_VOLUMES_CAPTURE_H

#include <stdint.h>

#include "base/error.h"
#include "volume/captures.h"
#include "volume/volume.h"

struct agent;
struct runtime_pod;

/* Until capture_release(), only `is_revoked` changes, and any thread may read the struct and the
 * tree. Never write to the tree. Its contents come from pods, so do not follow links or open
 * devices. */
struct capture {
    struct volume_capture tree;
    /* The tree may be changing, or its space is needed. Stop reading, and discard what was read. */
    atomic_bool is_revoked;
    /* The tree has every write that completed before this instant, on the clock of agent_now(). */
    struct instant instant;
    /* Grows with each capture that this agent takes. Equal generations have equal contents. */
    uint64_t generation;
    /* Identifies the tree; random and never 0. Within one tree, a file whose inode
     * number and settled ctime are the same as in an earlier capture has not changed. Use the
     * ctime: a file can change while its size and mtime stay the same. */
    uint64_t tree_id;
    bool is_exclusive; /* The reader may turn the tree into a volume. */
};

struct capture_request {
    const char *claim_key; /* persistentvolumeclaims/NAMESPACE/NAME, bound to this node. Copied. */
    /* The capture's instant is at most this long before the request. 0 forces a new capture. */
    uint64_t age_ms_max;
    /* Keeps the tree for this long after its release, so that the next capture is incremental. A
     * recurring consumer passes a few times its interval, and others pass 0. */
    uint64_t keep_ms;
    /* Asks for a new tree that nobody else reads, which the caller may turn into a volume
     * (volume/captures.h). This also works for hostPath and local PersistentVolumes. A volume with
     * a dedicated file system gives a shared tree instead. */
    bool is_exclusive;
    struct volume_sizing sizing; /* For such a new tree; see volume/filesystem.h. */
    /* For a reader that cannot watch `is_revoked`. Called at most once, and may be NULL. */
    void (*on_revoked)(void *user);
};

/* Exactly one of `capture` and `error` is NULL. `error` is valid only during the call:
 * - ERROR_NOT_FOUND: the PVC is not bound to this node, or has no data yet.
 * - ERROR_UNSUPPORTED: Shoal does not manage the data (remote, hostPath or local
 * PersistentVolumes).
 * - ERROR_NO_SPACE: the tree would leave too little of the disk free.
 * - ERROR_TIMEOUT: the pods would have been frozen for too long.
 * - Other codes: a hook failed, an I/O error occurred, or the agent is stopping. */
typedef void capture_done_fn(void *user, const struct capture *capture, const struct error *error);

struct capture_hold;

/* Requests a capture. Calls `done` once, later, unless the hold is released first. Never returns
 * NULL. While a capture is held, a request for a newer one uses a second tree; if both are held, it
 * waits. Failed captures are counted and reported in Events here, so callers need not do so.
 *
 * The PVCs of a pod share one instant if they are requested together, or if their trees are being
 * kept. To read several of them consistently, acquire all before reading the first. */
struct capture_hold *capture_acquire(struct agent *agent, const struct capture_request *request,
                                     capture_done_fn *done, void *user);
/* Cancels the request or releases its capture, and frees `hold`. Call it exactly once for each
 * hold, also after an error, and before volumes_free(). May be called from `done`. Accepts NULL. */
void capture_release(struct capture_hold *hold);

/* Fails with the reason if the capture has been revoked. Call it after the last read, before the
 * result takes effect. Any thread may call it. */
int capture_check(const struct capture *capture, struct error *error);

/* Revokes the captures that are a volume's own directory, if the pod writes to that. Call it before
 * the pod starts. */
void captures_note_pod(struct agent *agent, const struct runtime_pod *pod);
/* Removes the unused snapshots of a file system that has only `free_bytes` left. If `is_urgent` is
 * set, also revokes those that are being read, if space has been lost since they were taken. */
void captures_give_way(struct agent *agent, uint64_t filesystem_id, uint64_t free_bytes,
                       bool is_urgent);
/* Removes the PVC's working copies as they become unused. Returns true once their space is free. */
bool captures_remove_mirrors(struct agent *agent, const char *claim_key);
/* Returns true if a snapshot of the file system is being read. */
bool captures_are_held(const struct agent *agent, uint64_t filesystem_id);

/* Returns a random ID for a directory in volume/captures.h. Any thread may call it. */
uint64_t capture_new_id(void);
/* Returns true once the directories of earlier agents have been removed, so that new ones are safe.
 */
bool captures_are_open(const struct agent *agent);

/* Requests wait until captures_open(), which must follow the adoption of the pods. captures_close()
 * must precede that of the runtime; it runs the event loop until the pods are thawed and their
 * hooks have run. */
void captures_init(struct agent *agent);
void captures_open(struct agent *agent);
void captures_close(struct agent *agent);
void captures_free(struct agent *agent);

#endif
