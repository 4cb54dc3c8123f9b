/* The table of the external volumes that this node uses or cleans up (docs/adr/0235). */
#ifndef SHOAL_CONTROLLERS_VOLUMES_CSI_ATTACHMENT_TABLE_H
#define SHOAL_CONTROLLERS_VOLUMES_CSI_ATTACHMENT_TABLE_H

#include <sys/queue.h>

#include "controllers/control.h"
#include "model/object/volume_attachment.h"
#include "placement/reason.h"
#include "store/objects.h"

struct control_pod;

/* A PVC of a local pod that is or will be bound to an external volume. */
struct external_claim {
    uint8_t uid[16];
    char driver[MODEL_DRIVER_CHARS_MAX + 1];
    char volume_id[MODEL_VOLUME_ID_BYTES]; /* "" until the pod uses the attachment. */
};

/* The value in the register of an exclusive volume. Only the holder changes the attachment. It
 * records a VolumeAttachment before it creates it, and forgets one only when it has its tombstone.
 */
struct attachment_record {
    uint64_t holder; /* The node that has the lease, or 0. */
    uint64_t node;   /* The node that the volume may be attached to, or 0. */
    char node_name[MODEL_NAME_CHARS_MAX + 1];
    uint8_t uid[16];   /* The UID of the VolumeAttachment for that node. */
    bool is_detaching; /* Its deletion may have been requested, so it must not be used again. */
    /* The holder may have mounted a block device that no attacher can take from it. The expiry of
     * its lease then frees nothing. */
    bool is_pinned;
    /* The length of the lease. It never decreases while the holder uses the volume. */
    uint32_t lease_ms;
};

/* This node's knowledge of the register, and its lease. */
struct attachment_lease {
    struct attachment_record record;
    bool is_known; /* `record`, `sequence` and `age_ms` are from the last response. */
    uint64_t sequence, age_ms;
    uint64_t request; /* The number of the outstanding request, or 0. */
    boot_ms_t sent_boot_ms;
    bool lacks_majority; /* The last request had no definite result. */
    /* Pods may use the volume until this time. 0 if this agent has not held the lease, or has
     * released it. */
    boot_ms_t until_boot_ms;
    struct wire_chosen_ballot ballot; /* Zeroed if the lease cannot be extended. */
    /* Identifies the outstanding extension; 0 if there is none. */
    uint64_t ticket;
    boot_ms_t extend_boot_ms;
};

struct attachment {
    TAILQ_ENTRY(attachment) link;
    char id[MODEL_VOLUME_ID_BYTES];
    char volume[MODEL_NAME_CHARS_MAX + 1];    /* A PersistentVolume with that ID. */
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX]; /* Its PVC, or "". */
    uint8_t claim_uid[16];
    /* The table's `revision` when `has_aliases` and `needs_lease` were computed. */
    uint64_t revision;
    bool has_aliases;  /* Several PersistentVolumes have the ID. */
    bool needs_lease;  /* One of them allows only one node. */
    bool is_exclusive; /* It follows `needs_lease`, but stays set while the volume is in use. */
    bool has_started_pods;
    uint32_t wanted_lease_ms; /* The longest that one of its pods asks for. */
    bool is_annotated;        /* A PersistentVolume is pinned to this node, or about to be. */
    bool is_stale;            /* Another node may have used the volume since it was mounted here. */
    bool is_mounted;          /* As the agent last reported, along with `expanded_bytes`. */
    uint64_t expanded_bytes;
    bool is_network; /* The agent has seen that it is no block device. */
    boot_ms_t tracked_boot_ms, due_boot_ms;
    /* Pods start once this disk write is durable, so that a restarted agent knows their volumes. */
    uint64_t disk_sequence;
    struct attachment_lease lease;
    /* The UID of the VolumeAttachment that this agent is about to create, and that of the recorded
     * one which it replaces. Each is zeroed if there is none. */
    uint8_t new_uid[16], replaced_uid[16];
    /* The UID of the last VolumeAttachment whose deletion this agent has requested. The request may
     * still take effect. */
    uint8_t deleted_uid[16];
    /* The UID of the VolumeAttachment that this agent uses, if nodes share the volume. */
    uint8_t shared_uid[16];
    bool is_ready; /* Pods may start, if the lease allows it. */
    /* Why pods may not start; "" if the wait is likely to be short. */
    struct place_reason obstacle;
};

struct attachments {
    TAILQ_HEAD(, attachment) list;
    boot_ms_t due_boot_ms;
    uint64_t revision; /* Rises with each change to a PersistentVolume. */
    bool knows_mounts; /* The agent has reported which volumes are mounted. */
};

void attachments_init(struct attachments *attachments);
void attachments_fini(struct attachments *attachments);
/* O(attachments). */
struct attachment *attachment_find(const struct control *control, const char *id);
/* Returns the entry for a PersistentVolume, or NULL unless `pv` is an external one. */
struct attachment *attachment_ensure(struct control *control, const struct control_view *view,
                                     const struct store_object *pv);
/* Visits the PersistentVolumes with the same driver and handle as `pv`, including itself. O(all
 * PersistentVolumes). */
void attachment_each_alias(const struct store *store, const struct store_object *pv,
                           void (*visit)(void *context, const struct store_object *alias),
                           void *context);
void attachment_remove(struct attachments *attachments, struct attachment *attachment);
/* Schedules a reconciliation no later than `boot_ms`. */
void attachment_schedule(struct control *control, struct attachment *attachment, boot_ms_t boot_ms);
/* Takes the response to an extension of a volume's lease. Ignores any other ticket. */
void attachments_note_extension(struct control *control,
                                const struct control_lease_response *response,
                                boot_ms_t now_boot_ms);

/* Returns true if this node may be writing to the volume. */
bool attachment_is_in_use(const struct control *control, const struct attachment *attachment);
/* Returns true if the pod is unfinished, and uses the volume or waits for it. */
bool attachment_serves(const struct attachment *attachment, const struct control_pod *pod);
/* Returns the time until which the pod's external volumes let it run: BOOT_MS_NEVER if there is no
 * limit, and 0 if only the shim knows. */
boot_ms_t attachments_until(const struct control *control, const struct control_pod *pod);

#endif
