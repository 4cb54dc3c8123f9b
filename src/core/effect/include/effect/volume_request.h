/* The operations of CORE_VOLUME, which change the binding of a PVC (proto/volumes.md 1). Each
 * reads the PVC's register, rewrites it by compare-and-set if necessary, and publishes the result.
 *
 * The reply's payload is the binding as JSON (`model_binding_decode`), plus "copiedBytes". It is
 * sent once every live node has a changed binding. Any operation fails with ERROR_NOT_FOUND if the
 * PVC is deleted or lacks `precondition_uid`, and with ERROR_UNAVAILABLE or ERROR_TIMEOUT if no
 * majority of the voters responds. After ERROR_TIMEOUT, the binding may have changed. */
#ifndef SHOAL_EFFECT_VOLUME_REQUEST_H
#define SHOAL_EFFECT_VOLUME_REQUEST_H

#include <stdint.h>

enum volume_verb {
    VOLUME_READ, /* Restores the register if it was lost in a reset of the voters. */

    /* Copies the data to this node while the pods run, to shorten VOLUME_MOVE_FINISH. Fails with
     * ERROR_UNSUPPORTED if the move can proceed without that. */
    VOLUME_MOVE_PRECOPY,
    /* Marks the PVC as moving to `node`, which keeps its pods from starting. The move expires
     * unless that node gets a VOLUME_MOVE_RENEWED every few seconds. */
    VOLUME_MOVE_BEGIN,
    /* Copies the rest of the data once the pods have stopped, and binds the PVC to this node. Fails
     * with ERROR_LIMIT if this node is busy with another copy. */
    VOLUME_MOVE_FINISH,
    /* Cancels the move that it first finds, if any. The reply shows where the data is. */
    VOLUME_MOVE_CANCEL,
    VOLUME_MOVE_EXPIRE, /* Cancels the move only if the binding still has `revision`. */

    VOLUME_BIND,       /* Binds an unbound PVC to the volume that this node has for it. */
    VOLUME_BIND_CLONE, /* The same for a clone. Succeeds if another node has bound it first. */
    /* Binds the PVC to this node under a new epoch, because it gets other data here. Fails with
     * ERROR_CONFLICT unless the binding still has `revision`, and with ERROR_EXISTS if it names
     * another node and `replace` is not set. */
    VOLUME_ADOPT,
    /* Binds the PVC to this node if it is still bound to `node`, which is this node or a former
     * identity of its disk. Raises `revision` and `epoch` to those that the disk has seen. */
    VOLUME_RECOVER,
};

struct volume_request {
    enum volume_verb verb;
    /* Fails as the operation would, whatever the revision, and otherwise changes nothing. */
    bool is_check;
    uint64_t ticket; /* Chosen by the caller, for VOLUME_REQUEST_ABANDONED; may be 0. */
    uint64_t node;
    uint32_t revision, epoch;
    bool replace;
    bool is_in_place; /* For VOLUME_ADOPT: this node keeps the replaced data, as in a restore. */
};

/* The error for a PVC that already has data. The format takes the node's name. */
#define VOLUME_HAS_DATA                                                                            \
    "the PVC already has a volume on %s. Use --replace to keep it as an orphaned volume, or "      \
    "use a new PVC"

#endif
