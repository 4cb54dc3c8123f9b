/* Receives the file or directory tree of `shoal cp`, and places it as `docker cp` does. */
#ifndef SHOAL_CLI_DOWNLOAD_COPY_H
#define SHOAL_CLI_DOWNLOAD_COPY_H

#include <stdio.h>

#include "base/error.h"
#include "src/cli/download/records.h"

struct copy_request {
    /* Both are as the user has typed them. They alone determine the name of the copy. */
    const char *remote, *local;
    local_records_environment *environment;
    const char *cluster;    /* For the receipts of the files (receipts.h). */
    int64_t run_created_s;  /* Likewise. */
    const char *kubeconfig; /* The value of --kubeconfig, or NULL. */
    FILE *err;              /* Receives the entries that are omitted or cannot be created. */
};

/* Reads a tar stream whose first member is the root of the others, and trusts nothing in it.
 * Changes nothing outside that root's local copy, and keeps the permissions of what exists. Blocks.
 * After a failure, the files that arrived completely remain, and the others are as before. */
int copy_receive(const struct copy_request *request, int in_fd, struct error *error);

#endif
