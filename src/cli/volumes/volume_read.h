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

#endif
