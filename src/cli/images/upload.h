/* Sends a directory or a file to the cluster as an image of a namespace (docs/adr/0280). */
#ifndef SHOAL_CLI_IMAGES_UPLOAD_H
#define SHOAL_CLI_IMAGES_UPLOAD_H

#include "dockerfile/ignore.h"
#include "src/cli/images/images.h"

struct upload_request {
    const char *path; /* A directory becomes the image's root, and a file becomes "/file". */
    const char *name; /* "localhost/NAME". What its last upload has is not sent again. */
    const struct dockerfile_ignore *ignore; /* May be NULL. ".git" is always left out. */
    /* May be NULL. Gets each path below the directory, a parent before its entries, and before any
     * contents are read. Returns 1 to leave it out with all below it, 0 to send it, or -1. */
    int (*filter)(void *user, const char *path, bool is_directory, struct error *error);
    void *user;
    bool keeps_modes; /* Otherwise everyone may read, and only the execute bit is kept. */
    bool is_dry_run;
};

/* Appends the reference for an image volume. Its digest depends only on the namespace, which
 * `scope` must have, and on the files. */
int images_upload(const struct images_scope *scope, const struct upload_request *request,
                  struct buf *reference, struct error *error);

#endif
