/* Chooses a PersistentVolume for an unbound PVC. */
#ifndef SHOAL_CONTROL_DISKS_H
#define SHOAL_CONTROL_DISKS_H

#include "control/control.h"
#include "spec/kind.h"
#include "store/objects.h"

enum disk_choice_kind {
    DISK_NEW,   /* Provision a new volume of `size_bytes`. */
    DISK_FOUND, /* Use the existing volume `object`. */
    DISK_COPY,  /* Wait for the copy of the PVC `source`. */
    DISK_NONE,  /* Wait for a matching volume. */
};
struct disk_choice {
    size_t read_bytes; /* Size of the objects that were decoded for this choice. */
    enum disk_choice_kind kind;
    uint64_t size_bytes;
    const struct store_object *object;
    char source[SPEC_NAME_CHARS_MAX + 1];
};
/* Chooses the smallest free matching volume on a live node, or a new volume if users have defined
 * none of that class. Every node makes the same choice. O(volumes * bindings). */
void disk_choose(const struct control_view *view, const struct store_object *claim,
                 struct disk_choice *ret_choice);
/* Returns true if the volume is on a server that all nodes can reach. */
bool disk_is_remote(const struct store_object *disk);
/* Returns true if the volume is available on `member`. */
bool disk_is_at(const struct store_object *disk, const struct wire_member *member);

#endif
