/* Reads the files of a PVC from its node, without a pod (src/api/volumes/files.c). */
#ifndef SHOAL_CLI_VOLUMES_VOLUME_READ_H
#define SHOAL_CLI_VOLUMES_VOLUME_READ_H

#include "src/cli/client/client.h"

struct volume_source {
    struct client *client;
    const char *namespace_name, *pvc;
};

/* Reads a tar stream, in a thread of its own. */
typedef int volume_consumer(void *user, int in_fd, struct error *error);

/* `ret_listing` receives a new reference to the list of all files. */
int volume_read_listing(const struct volume_source *source, json_t **ret_listing,
                        struct error *error);
/* Passes the file or directory `path` to `consume`, or else the files of `selection`. */
int volume_read_files(const struct volume_source *source, const char *path, const json_t *selection,
                      volume_consumer *consume, void *user, struct error *error);
/* Gets a new reference to the index of the files that were sent to the volume
 * (node/runtime/storage/file_copy.c), or NULL if there is none. A pod can forge it. */
int volume_read_index(const struct volume_source *source, json_t **ret_index, struct error *error);
/* Returns 1 if the volume has another version of a file than that with `checksum`, and otherwise 0
 * or -1. Does not transfer its contents. */
int volume_read_differs(const struct volume_source *source, const char *path, const char *checksum,
                        struct error *error);
/* Returns true if one of these functions has failed because no node stores the volume, as before a
 * pod has used it. */
bool volume_read_is_unused(const struct error *error);

#endif
