/* Each local directory has one record for each cluster, with the version of every file that it has
 * received from there. Runs, bind mounts and `shoal cp` share it. A file that still has that
 * version holds nothing of the user's, so a later result may replace it.
 *
 * The record belongs to the directory that has the file, so it does not matter from which parent
 * directory a command was run. Several processes may use it at once. Failures are not reported,
 * because a lost receipt only keeps a file from being replaced. */
#ifndef SHOAL_CLI_DOWNLOAD_RECEIPTS_H
#define SHOAL_CLI_DOWNLOAD_RECEIPTS_H

#include "src/cli/download/records.h"
#include "tar/members.h"

struct receipt {
    uint64_t size_bytes;
    char checksum[TAR_CHECKSUM_BYTES]; /* "" if there is no receipt. */
    uint64_t source;                   /* Identifies the volume that it came from, or is 0. */
    int64_t run_created_s; /* For the result of a run, when the cluster created its Job; else 0. */
};

struct receipts;

/* `cluster` is from cli_cluster_id(). `root` is an absolute path without links that ends with "/",
 * and the paths below are relative to it. Both strings are copied. */
struct receipts *receipts_new(local_records_environment *environment, const char *cluster,
                              const char *root);
void receipts_free(struct receipts *receipts); /* Accepts NULL. */

/* Returns the last receipt for a path, including those that other processes have just added. */
struct receipt receipts_find(struct receipts *receipts, const char *path);
void receipts_add(const struct receipts *receipts, const char *path, const struct receipt *receipt);

#endif
