/* Decides which volumes use too much space, and words the problems (docs/adr/0194). No I/O. */
#ifndef SHOAL_AGENT_VOLUMES_USAGE_SPACE_WARNINGS_H
#define SHOAL_AGENT_VOLUMES_USAGE_SPACE_WARNINGS_H

#include "base/buf.h"
#include "os/space.h"
#include "volume/manifest.h"
#include "volume/volume.h"

struct surveyed_volume {
    char name[VOLUME_NAME_BYTES_MAX];
    char claim_key[VOLUME_PVC_BYTES_MAX];
    bool is_bound;       /* False for an orphaned or released volume. */
    uint64_t size_bytes; /* The PVC's request, or 0 if it is not known. */
    struct dirtree_size used;
    uint64_t dedicated_bytes; /* The size of its own file system, or 0 for a directory. */
    uint64_t dedicated_free_bytes;
    uint64_t trimmed_bytes; /* The part of `dedicated_bytes` that takes no space on the disk. */
    bool is_enforced;       /* Writes fail soon after it has reached its size. */
};

/* One measurement of the volumes directory. */
struct volume_survey {
    struct surveyed_volume *volumes;
    size_t count, capacity;
    struct space disk; /* Zero if it is not known. */
    /* These are measured only if `survey_disk_is_low`. */
    struct dirtree_size trash, all;
};

enum volume_fill { VOLUME_FILL_NORMAL, VOLUME_FILL_ALMOST_FULL, VOLUME_FILL_OVER_SIZE };
enum volume_fill survey_fill_of(const struct surveyed_volume *volume);
/* Appends the names of the PVCs that are filled in this way, or nothing if there are none. */
void survey_describe_fill(const struct volume_survey *survey, enum volume_fill fill,
                          struct buf *text);

bool survey_disk_is_low(const struct volume_survey *survey);
/* Appends what takes the space of a disk that is low, unless the volumes have little of it. */
void survey_describe_disk(const struct volume_survey *survey, struct buf *text);
/* Returns the space that no request accounts for: the trash, and data beyond a volume's size. */
uint64_t survey_excess_bytes(const struct volume_survey *survey);

#endif
