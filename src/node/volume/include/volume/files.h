/* Lists and reads the files of a volume for its users (docs/adr/0315). Pods may change the tree
 * meanwhile, so no link is followed, and nothing but a regular file or a directory is opened. */
#ifndef SHOAL_VOLUME_FILES_H
#define SHOAL_VOLUME_FILES_H

#include <jansson.h>
#include <stdatomic.h>

#include "base/error.h"

#define VOLUME_FILES_LISTED_MAX 250000

enum volume_files_format {
    /* {"items": [{"path", "type", "sizeBytes", "modifiedMs"}], "incomplete"}, with the entries of
     * the directory `path`. The type is "file", "directory", "link" or "other". The list is
     * incomplete if it is too long or too deep, or if a name is not UTF-8. */
    VOLUME_FILES_LIST,
    VOLUME_FILES_LIST_TREE, /* The same, with everything below the directory. */
    VOLUME_FILES_TAR,       /* The file or directory `path`, as tarball_pack() writes it. */
    /* A tar stream with the files and links that are the keys of `selection`, under these names. It
     * omits those that are missing, and those whose checksum (tar/members.h) is the key's value. */
    VOLUME_FILES_SELECTION,
};

struct volume_files_request {
    enum volume_files_format format;
    const char *path;  /* Relative to the volume. "" is its root. */
    json_t *selection; /* Its keys are relative to the volume too. */
    /* Set for a volume that replaces a bind mount of a project's directory. The path of each file
     * that is sent is then recorded as one that the service has had, so that a downloaded copy is
     * not later mistaken for a new file of the project (os/service_files.h). A tree omits the
     * directory that holds this record. */
    bool records;
};

/* Fails with ERROR_NOT_FOUND or ERROR_INVALID unless the request's path can be read. Fast. */
int volume_files_check(int volume_fd, const struct volume_files_request *request,
                       struct error *error);
/* Blocks until everything is written. After a failure, the output has no proper end. */
int volume_files_write(int volume_fd, const struct volume_files_request *request, int out_fd,
                       const atomic_bool *cancelled, struct error *error);

#endif
