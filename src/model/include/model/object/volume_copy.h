/* Chooses among the copies of a volume: the bound one, replicas, orphaned volumes and backups
 * (docs/adr/0267). */
#ifndef SHOAL_MODEL_OBJECT_VOLUME_COPY_H
#define SHOAL_MODEL_OBJECT_VOLUME_COPY_H

#include <stdint.h>

/* Storage class of the temporary PVCs that restore or delete a copy. No such class exists, so the
 * default reclaim policy, Delete, applies, and the volume gets no replicas or snapshots. */
#define MODEL_DISCARD_CLASS "discard.shoal.dev"

/* The position of a copy that could not be examined. It may be the newest. */
#define MODEL_COPY_UNKNOWN INT64_MAX

/* The first three fields order the copies, and must have the same units for all of them. */
struct model_copy {
    uint64_t epoch;
    bool is_complete;  /* It is known to have every write of its epoch. */
    uint64_t position; /* Within the epoch: a time, a revision or a sequence number. */
    bool is_usable;    /* The caller could use it without asking the user. */
};

/* Start with a zeroed struct. */
struct model_copy_choice {
    struct model_copy chosen, newest;
    /* An unusable copy is newer than `chosen`. Only the user may decide to continue without it. */
    bool passes_over;
};

enum model_copy_rank {
    MODEL_COPY_IGNORED,
    MODEL_COPY_CHOSEN, /* It is the newest usable copy so far. */
    MODEL_COPY_NEWER,  /* It is not usable, but newer than all copies so far. */
};

/* Adds a copy to the choice. Of equal copies, the first usable one is chosen. */
enum model_copy_rank model_copy_choose(struct model_copy_choice *choice, struct model_copy copy);

#endif
