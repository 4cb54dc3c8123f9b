/*
 * Where the data of PersistentVolumeClaims is. A claim is bound to the machine of the first pod
 * that uses it, until somebody moves it; or to a volume on a server, which every machine reaches.
 * That is decided by a strong register, whose value also stands in an object of its own, a
 * VolumeBinding, so that every member knows it; readers of the claim join the two.
 */
#ifndef SHOAL_SPEC_VOLUME_H
#define SHOAL_SPEC_VOLUME_H

#include <jansson.h>

#include "base/buf.h"
#include "base/time.h"
#include "spec/column.h"
#include "spec/kind.h"
#include "spec/types.h"
#include "spec/workload.h"

/* The CSI driver that volumes name whose data Shoal keeps itself. */
#define SPEC_VOLUME_DRIVER "disk.shoal.dev"

/* A claim that `shoal volume snapshot` made has the name of its source here, if that fits. */
#define SPEC_LABEL_SNAPSHOT_OF "shoal.dev/snapshot-of"

/* A claim with this annotation gets no volume until it adopts one (`shoal volume adopt`). */
#define SPEC_ANNOTATION_ADOPTING "shoal.dev/adopting"

struct spec_binding {
    uint8_t claim_uid[16];
    wall_ms_t claim_created_wall_ms; /* of two claims of one name the later one counts */
    uint64_t node;
    char node_name[SPEC_NAMESPACE_CHARS_MAX + 1]; /* for people; its beginning */
    char volume[SPEC_NAME_CHARS_MAX + 1];         /* of the PersistentVolume */
    /* The node that is to have the data; 0: it stays. Meanwhile no pod uses the claim. */
    uint64_t moving_to;
    char moving_to_name[SPEC_NAMESPACE_CHARS_MAX + 1];
    bool anywhere; /* the data is on a server: `node` says only who bound the claim */
    /* Rises with each step of a move, so that a stale copy of the binding can be recognized. */
    uint32_t revision;
    /* The last completed move: `node` received the data from `moved_from`, and found this digest
     * (dirtree/stream.h) on its own disk. 0: there was none. */
    uint64_t moved_from, moved_digest;
};

/* Returns true if `stored`, the value of the claim's register, is current: it is `known`, the
 * VolumeBinding, or comes after it. Otherwise the register has lost writes in a reset of the voters
 * (proto/registers.md 4.6), and must be restored from `known`. */
bool spec_binding_is_current(const struct spec_binding *stored, const struct spec_binding *known);
/* Returns true if the binding shows that the move has completed for which `node` sent data with
 * this digest at this revision, and that the data is not on its way back. */
bool spec_binding_confirms_move(const struct spec_binding *binding, uint64_t node,
                                uint32_t revision, uint64_t digest);

/* The name under which the core is asked for the register of a claim or volume: "volume/", then
 * the namespace and name from its key (spec/binding_register.h). Returns `text`. */
#define SPEC_BINDING_REGISTER_BYTES SPEC_KEY_TEXT_BYTES_MAX
const char *spec_binding_register(const char *key, char text[static SPEC_BINDING_REGISTER_BYTES]);
/* The key of the binding of a claim, from its key and uid. False: its name is too long. */
bool spec_binding_key(const char *claim_key, const uint8_t claim_uid[static 16],
                      char ret_key[static SPEC_KEY_TEXT_BYTES_MAX]);
/* The way back, to the PersistentVolume that was made for the claim; false: it is no key of one. */
bool spec_binding_volume_key(const char *binding_key, char ret_key[static SPEC_KEY_TEXT_BYTES_MAX]);
/* "pvc-" and the claim's uid, as Kubernetes names volumes that are made for a claim. */
void spec_binding_volume_name(const uint8_t claim_uid[static 16],
                              char ret_name[static SPEC_NAME_CHARS_MAX + 1]);

/* The `spec` of the object, which is the value of the register, too; a new reference. */
json_t *spec_binding_encode(const struct spec_binding *binding);
/* False: it is none. */
bool spec_binding_decode(const json_t *spec, struct spec_binding *ret_binding);
/* Of the whole object, canonical. */
bool spec_binding_read(struct bytes canonical, struct spec_binding *ret_binding);

/* ---- claims, and the PersistentVolumes that users describe for them */

/* Access modes, one bit each, in the order of spec/schema. */
typedef uint32_t spec_access_modes_t;
#define SPEC_ACCESS_MANY     (UINT32_C(1) << 2) /* ReadWriteMany */
#define SPEC_ACCESS_ONCE_POD (UINT32_C(1) << 3) /* ReadWriteOncePod */
/* Returns the access modes of a canonical claim. */
spec_access_modes_t spec_claim_modes(struct bytes canonical);

/* What a PersistentVolumeClaim asks for. */
struct spec_claim {
    uint64_t size_bytes;
    spec_access_modes_t modes;
    const char *class;
    bool class_is_empty; /* "" was written: no volume is made for it */
    const char *volume;  /* "": any */
    const char *source;  /* the claim of its namespace whose data it copies; "": it begins empty */
    bool adopts;         /* it has SPEC_ANNOTATION_ADOPTING */
    bool selects;
    struct spec_selector selector;
    void *memory;
};
/* What a PersistentVolume has to offer. */
struct spec_disk {
    const char *name;
    uint64_t size_bytes;
    spec_access_modes_t modes;
    const char *class;
    struct spec_pairs labels;
    bool is_made;   /* its data is in a folder of Shoal's own */
    bool is_remote; /* on a server that all machines reach */
    const char *claim_namespace, *claim_name, *claim_uid; /* for whom it is kept; "": for anybody */
    struct spec_workload where; /* node_terms: the machines that have it */
    void *memory;
};
/* From canonical objects. False: they make no sense. Freed by _fini, zeroed structs are fine. */
bool spec_claim_decode(struct bytes canonical, struct spec_claim *ret_claim);
void spec_claim_fini(struct spec_claim *claim);
bool spec_disk_decode(struct bytes canonical, struct spec_disk *ret_disk);
void spec_disk_fini(struct spec_disk *disk);
/* Kubernetes' rules for binding the claim of that key and uid to a volume that exists. */
bool spec_disk_fits(const struct spec_disk *disk, const struct spec_claim *claim,
                    const struct spec_key *key, const char *uid);

/* "RWO,RWX", from a list of access modes. */
void spec_cell_access_modes(const json_t *modes, struct spec_cell *cell);

#endif
