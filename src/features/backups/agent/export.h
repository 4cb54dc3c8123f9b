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
#ifndef SHOAL_BACKUPS_AGENT_EXPORT_H
#define SHOAL_BACKUPS_AGENT_EXPORT_H

#include <jansson.h>
#include <stdatomic.h>

#include "src/features/backups/agent/spool.h"

/* A restore holds all lines in memory, so that no Secret reaches a disk in plain text. */
#define EXPORT_BYTES_MAX ((size_t)1 << 30)

struct agent;

struct object_export {
    struct spool *lines;
    json_t *images;        /* The lines about images, as an array. */
    size_t sealed_count;   /* Secrets and receivers that could not be decrypted. */
    bool has_applications; /* There is a workload or a PVC. */
};

/* Call it from a job's thread. It reads the objects over many iterations of the event loop, so they
 * are not from one instant. Always call `export_fini` afterward. */
int export_objects(struct agent *agent, const atomic_bool *cancelled,
                   struct object_export *ret_export, struct error *error);
void export_fini(struct object_export *export);

#endif
