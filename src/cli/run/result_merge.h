/* Merges the files that a run has written into a local directory. The list of files and their
 * stream come from a pod, so only the records and the directory are trusted.
 *
 * A file is replaced only by a complete one, and only if it still is as this run has sent it or as
 * the directory has last received it. Nothing is deleted, no link is followed, and the destination
 * decides which files may come at all. */
#ifndef SHOAL_CLI_RUN_RESULT_MERGE_H
#define SHOAL_CLI_RUN_RESULT_MERGE_H

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"
#include "src/cli/download/allowed_files.h"
#include "src/cli/download/receipts.h"

/* The pointers before `wanted` are borrowed. Those to JSON may be NULL. */
struct results {
    struct destination *destination;
    struct receipts *receipts; /* Of the destination. */
    uint64_t source;           /* Identifies the volume in the receipts. Not 0. */
    json_t *sent;              /* The versions that the volume was sent, by their paths. */
    uint64_t spare_bytes;      /* The space that further files may use. */
    const json_t *lower_ranks; /* Their `written`. */
    /* The items of an earlier listing, by their paths. If set, only what has changed since counts.
     */
    const json_t *before;
    /* The files and directories in which local changes may be replaced. "" is the destination. */
    const json_t *overwrites;
    /* A path in the volume starts with `remote` where the local one has `local`. NULL means "". */
    const char *remote, *local;
    int64_t run_created_s;  /* For the receipts. */
    bool spares_later_runs; /* The result of a run that was created later counts as a change. */
    bool restores;          /* A file that was deleted here comes back if it has changed there. */

    json_t *wanted;    /* Maps each path to request to a checksum that makes it needless, or "". */
    json_t *sizes;     /* The listed sizes of those that have not arrived. */
    json_t *received;  /* The paths that were stored. */
    json_t *rejected;  /* Maps the paths that stay in the workspace to the reason. */
    json_t *conflicts; /* As keys, those of them that `overwrites` would have let in. */
    json_t *written;   /* As keys, the paths that the run has written, whether or not they came. */
    json_t *known;     /* As keys, the local files that were sent to the volume or came from it. */
    size_t deferred_count; /* These files exceed `spare_bytes`. */
    uint64_t deferred_bytes, received_bytes;
    bool is_incomplete; /* The list was. */
};

/* Adds the file or link `path` in `dir_fd` to the map `sent`. No result replaces
 * the file of --env-file, because a line in it can pass any of the user's variables to the next
 * run. */
int results_record_sent(json_t *sent, int dir_fd, const char *path, bool is_env_file,
                        struct error *error);

/* Returns true for an item of a listing that is a file or a link, and not the node's own. */
bool results_may_include(const json_t *item);
/* Returns true if a listing has a file or a link that counts, or may have left one out. */
bool results_are_listed(const struct results *results, const json_t *listing);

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
/* Like results_are_complete(), but also accepts the files that a lower rank has written too. */
bool results_are_current(const struct results *results);
void results_fini(struct results *results);

#endif
