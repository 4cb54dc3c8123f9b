/* Which PersistentVolume a claim gets that has none yet. */
#ifndef SHOAL_CONTROL_DISKS_H
#define SHOAL_CONTROL_DISKS_H

#include "control/control.h"
#include "spec/kind.h"
#include "store/objects.h"

enum disk_choice_kind {
    DISK_NEW,   /* one is made, of `size_bytes` */
    DISK_FOUND, /* `object`, which a user has described */
    DISK_COPY,  /* it waits for the copy of the claim `source` */
    DISK_NONE,  /* it waits for one */
};
struct disk_choice {
    size_t read_bytes; /* of the objects that were decoded to choose */
    enum disk_choice_kind kind;
    uint64_t size_bytes;
    const struct store_object *object;
    char source[SPEC_NAME_CHARS_MAX + 1];
};
/* Every node chooses the same: of the volumes that fit and are free, and that a living node has,
 * the smallest; a new one only if no user has described any of that class. O(volumes * bindings).
 */
void disk_choose(const struct control_view *view, const struct store_object *claim,
                 struct disk_choice *ret_choice);
/* On a server that all machines reach. */
bool disk_is_remote(const struct store_object *disk);
/* The member is one of the nodes that have the volume. */
bool disk_is_at(const struct store_object *disk, const struct wire_member *member);

#endif
