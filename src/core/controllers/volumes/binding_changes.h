/* Runs the operations that change a PVC's binding (effect/volume_request.h), for clients and for
 * this node's own controllers. binding_changes.c does the reading, copying and writing. What an
 * operation does to the binding is a pure decision, in move_steps.c or adoption_check.c. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_BINDING_CHANGES_H
#define SHOAL_CONTROLLERS_VOLUMES_BINDING_CHANGES_H

#include "effect/volume_request.h"
#include "src/core/controllers/volumes/replication/replication.h"

enum change_state {
    CHANGE_NEW,
    CHANGE_READING,   /* The register is being read, or restored after a reset of the voters. */
    CHANGE_WAITING,   /* The copy waits for a task or a failover of this node's replica to end. */
    CHANGE_COPYING,   /* The driver is copying the data. */
    CHANGE_CANCELING, /* The operation has failed, and the driver is stopping its copy. */
    CHANGE_WRITING,
    CHANGE_DONE,
};

struct binding_change {
    TAILQ_ENTRY(binding_change) link;
    struct volume_request wanted;
    uint64_t client_request; /* The request that waits for a reply, or 0. */
    /* For a controller's change: its deadline, which becomes 0 when the change is done. */
    boot_ms_t *owner_due_boot_ms;
    enum change_state state;
    bool has_uid;       /* The request names the PVC's UID, which is in `claim`. */
    bool is_abandoned;  /* The client has gone. */
    struct error error; /* Why the change has failed. */

    struct group_volume claim; /* The PVC, and the binding that the last decision was based on. */
    struct binding_request request;
    uint32_t responses_count;
    struct model_binding proposed; /* What the last decision has tried to write. */
    /* The error of the last write that may have taken effect, if any. */
    struct error unknown_outcome;

    uint64_t task_number; /* The number of the running copy task, or 0. */
    bool is_copied;       /* This node has the data as of `copied_revision`, with `digest`. */
    uint32_t copied_revision;
    uint64_t digest, copied_bytes;
};

/* ---- binding_changes.c */
/* Starts a controller's change. Once it is CHANGE_DONE, the caller reads and frees it. */
struct binding_change *binding_change_begin(struct control *control, const char *claim_key,
                                            struct volume_request wanted, boot_ms_t *due_boot_ms);
void binding_change_free(struct control *control, struct binding_change *change);
void binding_changes_take_report(struct control *control, const struct replica_report *report);
void binding_changes_abandon(struct control *control, uint64_t ticket);

/* ---- move_steps.c, adoption_check.c */
enum binding_decision {
    DECISION_FAIL, /* `error` says why. */
    DECISION_KEEP, /* The binding needs no change. */
    DECISION_COPY, /* Copy the data to this node, and then decide again. */
    DECISION_WRITE,
};
struct decision_input {
    const struct control_view *view;
    uint64_t self;
    const struct binding_change *change;
};
/* Rejects a move that cannot start, judging by this node's store alone. */
int move_precheck(const struct decision_input *input, struct error *error);
/* Both get the register's value in `binding`, and edit it for DECISION_WRITE, except for raising
 * its revision by one. */
enum binding_decision move_decide(const struct decision_input *input, struct model_binding *binding,
                                  struct error *error);
enum binding_decision rebinding_decide(const struct decision_input *input,
                                       struct model_binding *binding, struct error *error);

/* ---- move_expiry.c, register_restore.c: each does nothing unless it is due */
void move_expiry_run(const struct reconcile_context *ctx);
void register_restore_run(const struct reconcile_context *ctx);

#define MOVE_CANCELED "this move was canceled or replaced by another move"

#endif
