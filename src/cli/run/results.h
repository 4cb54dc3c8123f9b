/* Merges the files that a run has written into a local directory (docs/adr/0315). The list of files
 * and their stream come from a pod, so only the record and the directory are trusted.
 *
 * A file is replaced only if it still is as the record has it, and only by a complete one. Nothing
 * is deleted, no link is followed, and the destination decides which files may come at all. */
#ifndef SHOAL_CLI_RUN_RESULTS_H
#define SHOAL_CLI_RUN_RESULTS_H

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"
#include "src/cli/download/destination.h"

struct results {
    struct destination *destination; /* Borrowed. */
    /* The last version of each file that both sides had, by its path. Borrowed, and updated. */
    json_t *record;
    uint64_t spare_bytes;      /* The space that further files may use. */
    const json_t *lower_ranks; /* The part of their records that was received. May be NULL. */
    /* A path in the volume starts with `remote` where the local one has `local`. NULL means "". */
    const char *remote, *local;
    bool restores; /* A file that was deleted here comes back if it has changed there. */

    json_t *wanted;   /* Maps each path to request to a checksum that makes it needless, or "". */
    json_t *sizes;    /* The listed sizes of those that have not arrived. */
    json_t *received; /* The paths that were written. */
    json_t *rejected; /* Maps the paths that stay in the workspace to the reason. */
    size_t deferred_count; /* These files exceed `spare_bytes`. */
    uint64_t deferred_bytes, received_bytes;
    bool is_incomplete; /* The list was. */
    bool has_any;       /* The run has written something, whether or not it was received. */
};

/* Adds the file or link `path` in `dir_fd` to a record, as one that is sent. No result replaces
 * the file of --env-file, because a line in it can pass any of the user's variables to the next
 * run. */
int results_record_sent(json_t *record, int dir_fd, const char *path, bool is_env_file,
                        struct error *error);

/* Returns true if a listing has a file or a link, or may have left one out. */
bool results_are_listed(const json_t *listing);

/* Call these in order. The members before `wanted` must be set, and the others zero. `listing` is
 * the recursive list of the workspace (volume/files.h), with local paths. Small files are
 * preferred. */
void results_plan(struct results *results, const json_t *listing);
/* Reads the response to a request for some of `wanted`. Blocks. After a failure, the files that
 * arrived completely remain, and the others are as before. */
int results_receive(struct results *results, int in_fd, struct error *error);
/* Returns true if the directory now has everything that the run has written, apart from what the
 * destination has omitted. */
bool results_are_complete(const struct results *results);
void results_fini(struct results *results);

#endif
