/* Writes the cluster's objects as lines of JSON. A line is one of:
 *
 *     {"key", "uid", "created", "written", "sealed", "volume", "object"}
 *     {"key", "written", "object"}, where `object` is the stored status of a custom object
 *     {"image", "digest", "architecture", "node"}
 *     {"type", "name", "value"}, an entry (model/object/backup_entry.h)
 *
 * `object` is the manifest, with the values of a Secret decrypted unless `sealed` is set. A bound
 * PVC has `volume`: {"name", "node", "remote", "subject", "excluded", "retain"}, where only a
 * volume that Shoal provisioned has the last three. Any other PVC has {"subject", "unbound"},
 * because it may get a volume and a backup later, and "name" if it has reserved an existing volume.
 * Objects that controllers recreate are omitted.
 * docs/reference/backup-contents.md accounts for everything that a cluster stores. */
#ifndef SHOAL_AGENT_BACKUP_EXPORT_H
#define SHOAL_AGENT_BACKUP_EXPORT_H

#include <jansson.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "base/error.h"
#include "model/kind.h"

/* A restore holds all lines in memory, so that no Secret reaches a disk in plain text. */
#define EXPORT_BYTES_MAX ((size_t)1 << 30)

struct agent;

/* Set the first two members, and zero the others. */
struct object_export {
    struct agent *agent;
    const atomic_bool *cancelled;
    json_t *images;        /* The lines about images, as an array. */
    bool has_applications; /* There is a workload or a PVC. */
    size_t sealed_count;   /* Secrets and receivers that could not be decrypted. */
    struct buf lines;      /* The current piece. */
    size_t size_bytes;     /* Of the earlier pieces. */
    char after[MODEL_KEY_TEXT_BYTES_MAX];
    bool is_surveying, has_more;
};

/* Call these from a job's thread. They read the objects over many iterations of the event loop, so
 * those are not from one instant. */

/* Replaces `images` and `has_applications`, and sets `lines` to the lines about images. */
int export_survey(struct object_export *export, struct error *error);
/* Returns the other lines, as `read` of a `struct repository_source`. */
int export_read(void *context, struct bytes *ret_piece, struct error *error);
void export_fini(struct object_export *export);

#endif
