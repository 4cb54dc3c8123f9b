/* Binds PersistentVolumeClaims to their data. A PVC is bound either to a network volume, or to the
 * node of its first pod until it is moved. A strongly consistent register decides the binding. Its
 * value is copied to a VolumeBinding object, so that every node can read it along with the PVC. */
#ifndef SHOAL_MODEL_OBJECT_VOLUME_H
#define SHOAL_MODEL_OBJECT_VOLUME_H

#include <jansson.h>

#include "base/buf.h"
#include "base/time.h"
#include "model/decode/workload.h"
#include "model/kind.h"
#include "model/kube/shoal.h"
#include "model/table/column.h"
#include "model/types.h"

/* The CSI driver name of volumes that Shoal provisions. */
#define MODEL_VOLUME_DRIVER    "disk.shoal.dev"
#define MODEL_DRIVER_CHARS_MAX 63
/* Returns true unless `driver` is empty or Shoal's own. A volume of such a driver is *external*. */
bool model_driver_is_external(const char *driver);

/* Label on a PVC created by `shoal volume snapshot`. Its value is the source PVC's name, unless
 * that is too long for a label. */
#define MODEL_LABEL_SNAPSHOT_OF "shoal.dev/snapshot-of"

/* A PVC with this annotation gets the data of that retained snapshot of its dataSource. */
#define MODEL_ANNOTATION_RESTORE "shoal.dev/restore-snapshot"
#define MODEL_SNAPSHOT_ID_CHARS  8

/* A PVC with this annotation gets no volume until it adopts one (`shoal volume adopt`). */
#define MODEL_ANNOTATION_ADOPTING "shoal.dev/adopting"
/* On a PersistentVolume: how much of the request its node provides (docs/adr/0266). */
#define MODEL_ANNOTATION_CAPACITY "shoal.dev/capacity"

/* Marks the temporary PVC of `shoal volume restore` with the UID of the PVC that it restores. */
#define MODEL_LABEL_RESTORE_OF "shoal.dev/restore-of"

struct model_binding {
    uint8_t claim_uid[16];
    /* The PVC's creation time. If two PVCs have the same name, the newer one wins. */
    wall_ms_t claim_created_wall_ms;
    uint64_t node;
    char node_name[MODEL_NAMESPACE_CHARS_MAX + 1]; /* For display; may be truncated. */
    char volume[MODEL_NAME_CHARS_MAX + 1];         /* Name of the PersistentVolume. */
    /* The destination of a move in progress, or 0. No pod uses the PVC during a move. */
    uint64_t moving_to;
    char moving_to_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    /* The PVC is bound to a network volume, or to a directory that several nodes have mounted.
     * `node` is then just the node that created the binding. */
    bool anywhere;
    /* The volume is external, although it may have the name that Shoal would give to the PVC's.
     * Implies `anywhere`. */
    bool is_external;
    /* Increases with each phase of a move, so that stale copies can be detected. */
    uint32_t revision;
    /* The last completed move: the source node, and the digest (dirtree/stream.h) of the data that
     * arrived on `node`. Both are 0 if there was no move. */
    uint64_t moved_from, moved_digest;
    /* The revision at which the PVC last got data that does not continue its earlier data, by a
     * failover, an adoption or a restore; 0 if it never did. Epochs only rise, and a move keeps the
     * epoch. */
    uint32_t epoch;
    uint32_t adopted_epoch; /* The last epoch that began with an adoption, or 0. */
    /* The last epoch that began with a restore in place, or 0. Unlike after an adoption, the
     * replicas are overwritten, because the volume's node keeps the replaced data. */
    uint32_t restored_epoch;
    /* `node` has taken over by a failover, but has not turned its replica into the volume yet. Any
     * data that it has under the volume's name is an old copy, which nothing may use. */
    bool promoting;
    /* Pods run only while `node` keeps rewriting the register, so that another node can safely take
     * over once it stops (proto/volumes.md 3). */
    bool leased;
    /* The length of that lease. It changes within a revision, so only the register is reliable. */
    uint32_t lease_ms;
};

/* Returns true if `stored`, the value of the PVC's register, is at least as new as the
 * VolumeBinding `known`. False means that the register lost writes in a voter reset
 * (proto/registers.md 4.6) and must be restored from `known`. */
bool model_binding_is_current(const struct model_binding *stored,
                              const struct model_binding *known);
/* Returns true if an administrator has replaced the data of `epoch`, by an adoption or a restore.
 */
bool model_binding_has_replaced(const struct model_binding *binding, uint32_t epoch);
/* Returns true if the binding confirms that the data arrived, and is not being moved back. `node`
 * sent the data at `revision`, with `digest`. */
bool model_binding_confirms_move(const struct model_binding *binding, uint64_t node,
                                 uint32_t revision, uint64_t digest);

/* Builds the name of the binding register for a PVC or volume `key`: "volume/" followed by the
 * namespace and name (model/object/binding_register.h). */
#define MODEL_BINDING_REGISTER_BYTES MODEL_KEY_TEXT_BYTES_MAX
const char *model_binding_register(const char *key, char text[static MODEL_BINDING_REGISTER_BYTES]);
/* Builds the key of a PVC's VolumeBinding. Returns false if the name is too long. */
bool model_binding_key(const char *claim_key, const uint8_t claim_uid[static 16],
                       char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Builds the key of a PVC's reservation: a VolumeBinding that names a volume but no node, because
 * no pod has used the PVC yet (docs/adr/0193). MODEL_BINDING_OF rejects it. Clients see such a
 * PVC as Bound. Its binding, once it has one, overrides it. */
bool model_reservation_key(const char *claim_key, const uint8_t claim_uid[static 16],
                           char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Reads the name of the volume from a binding or reservation. */
bool model_binding_read_volume(const struct kube_volume_binding *binding,
                               char ret_name[static MODEL_NAME_CHARS_MAX + 1]);
/* Builds the key of the provisioned PersistentVolume from the key of a binding or reservation.
 * Returns false for any other key. */
bool model_binding_volume_key(const char *binding_key,
                              char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Builds "pvc-UID", the name that Kubernetes gives to provisioned volumes. */
void model_binding_volume_name(const uint8_t claim_uid[static 16],
                               char ret_name[static MODEL_NAME_CHARS_MAX + 1]);

/* Returns a new reference to the VolumeBinding's `spec`, which is also the register's value. */
json_t *model_binding_encode(const struct model_binding *binding);
/* Returns false if `spec` is not a valid binding. */
bool model_binding_decode(const struct kube_volume_binding_spec *spec,
                          struct model_binding *ret_binding);
/* Like `model_binding_decode`, but for JSON text, which may be empty. */
bool model_binding_parse(struct bytes text, struct model_binding *ret_binding);
/* Like `model_binding_decode`, but for a stored object, which may be NULL. */
#define MODEL_BINDING_OF(object, ret)                                                              \
    model_binding_decode(KUBE_OF(volume_binding, object)->spec, ret)

/* ---- PVCs and PersistentVolumes */

/* A bitmask of access modes. The bits follow the order in the schema. */
typedef uint32_t model_access_modes_t;
#define MODEL_ACCESS_READ_MANY (UINT32_C(1) << 1) /* ReadOnlyMany */
#define MODEL_ACCESS_MANY      (UINT32_C(1) << 2) /* ReadWriteMany */
#define MODEL_ACCESS_ONCE_POD  (UINT32_C(1) << 3) /* ReadWriteOncePod */
model_access_modes_t model_claim_modes(const struct kube_persistent_volume_claim *pvc);
/* Returns a new array of names, or NULL for an empty list. */
json_t *model_access_modes_encode(struct kube_access_mode_list modes);
/* Returns the `storage` of a capacity or of requests, or 0 if it is missing or invalid. */
uint64_t model_storage_bytes(const struct model_pairs *resources);

/* Returns true if a PVC, as clients see it, is Pending or has only reserved its volume. */
bool model_claim_awaits_data(const json_t *claim);

/* What matching needs to know about a PVC. */
struct model_claim {
    uint64_t size_bytes;
    model_access_modes_t modes;
    const char *class;    /* "" for MODEL_CLASS_BUILTIN, here and in `struct model_pv`. */
    bool class_is_empty;  /* storageClassName is explicitly "", which disables provisioning. */
    const char *volume;   /* Name of the requested volume, or "" for any. */
    const char *source;   /* The PVC in the same namespace to clone, or "". */
    const char *snapshot; /* The value of MODEL_ANNOTATION_RESTORE, or "". */
    bool adopts;          /* The PVC has MODEL_ANNOTATION_ADOPTING. */
    bool selects;
    const struct kube_label_selector *selector;
};
/* The same for a PersistentVolume. */
struct model_pv {
    const char *name;
    uint64_t size_bytes;
    model_access_modes_t modes;
    const char *class;
    struct model_pairs labels;
    bool is_provisioned; /* The volume's data is in a directory that Shoal manages. */
    bool is_external;    /* It belongs to a CSI driver. */
    bool is_remote;      /* A network volume that all nodes can reach. */
    bool is_on_one_node; /* Its node affinity names a single node. */
    const struct kube_object_reference *claim; /* The PVC that it is reserved for. */
    struct kube_node_selector_term_list node_terms;
};
/* These return false if a field is invalid. The results borrow from the first argument. */
bool model_claim_decode(const struct kube_persistent_volume_claim *pvc,
                        struct model_claim *ret_claim);
bool model_pv_decode(const struct kube_persistent_volume *pv, struct model_pv *ret_pv);
/* Returns true if the PVC with `key` and `uid` may bind to this volume under the Kubernetes
 * rules. */
bool model_pv_fits(const struct model_pv *disk, const struct model_claim *claim,
                   const struct model_key *key, const char *uid);

/* Returns true if all nodes that may use the volume see the same files in it, as far as the volume
 * and the access modes of its PVC tell. */
bool model_pv_is_shared(const struct model_pv *disk, model_access_modes_t claim_modes);

/* Returns true if the reclaim policy is Delete. A missing or malformed volume is retained. */
bool model_pv_deletes_data(const struct kube_persistent_volume *pv);

/* Makes the node affinity of a provisioned PersistentVolume name this node. Returns true if that
 * changed `volume`, which may be NULL. */
bool model_pv_set_node(json_t *volume, const char *node_name);

/* Appends a list of access modes, such as "RWO,RWX". */
void model_cell_access_modes(const json_t *modes, struct model_cell *cell);

/* Sets the MODEL_ANNOTATION_CAPACITY of a PersistentVolume, or removes it for 0, and raises
 * spec.capacity to it. Returns true if it has changed. */
bool model_volume_set_capacity(json_t *volume, uint64_t size_bytes);

#endif
