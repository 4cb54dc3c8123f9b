/* Finds a path in a snapshot, and reads what is below it. */
#ifndef SHOAL_REPOSITORY_SNAPSHOT_PATHS_H
#define SHOAL_REPOSITORY_SNAPSHOT_PATHS_H

#include "src/node/repository/blobs/store.h"
#include "src/node/repository/format/json_scan.h"
#include "src/node/repository/format/tree.h"

/* An entry of a snapshot, with what is needed to read below it. */
struct origin {
    struct blob_store store;
    struct tree_blob tree;
    struct tree_entry entry; /* Points into `tree`. */
};

/* Fails unless the path has the `type` S_IFDIR or S_IFREG. `origin` must be zeroed. The caller
 * finishes it even after a failure. */
int origin_open(struct origin *origin, struct repository *repository, const char *snapshot_id,
                const char *path, mode_t type, struct error *error);
void origin_fini(struct origin *origin);

int origin_read_tree(struct origin *origin, struct id id, struct tree_blob *tree,
                     struct error *error);
/* Adds the next blob of a file to `batch`. Returns 1, or 0 at the end of the file. */
int origin_add_next_blob(struct origin *origin, struct blob_batch *batch,
                         struct json_cursor *content, uint32_t *ret_plain_bytes,
                         struct error *error);

#endif
