/* Brings the files that a pod has written in a volume to a local directory: the steps that the
 * workspace of a run and the bind mounts of a service share. result_merge.h decides about each
 * file. */
#ifndef SHOAL_CLI_RUN_RESULT_DOWNLOAD_H
#define SHOAL_CLI_RUN_RESULT_DOWNLOAD_H

#include "src/cli/cli_internal.h"
#include "src/cli/run/result_merge.h"
#include "src/cli/volumes/volume_read.h"

/* What comes back after a command, without being asked for. More would keep the user waiting, and
 * could fill the disk of a laptop. */
#define FETCH_AUTOMATIC_BYTES_MAX ((uint64_t)256 << 20)

/* The exit code of a command that has succeeded, but whose results have not all come back. */
#define FETCH_CODE_INCOMPLETE 125

struct fetch {
    struct cli *cli;
    const struct cli_arguments *arguments;
    struct volume_source source;
    const char
        *owner_uid; /* Of the Job or the PVC. With the PVC's name, it identifies the volume. */
    const char *directory;
    const char *command; /* The command line that fetches from this volume again. */
};

/* Opens a destination, and lowers `*size_bytes_max` to the space that its disk can spare. */
struct destination *fetch_open_destination(struct cli *cli, const struct cli_arguments *arguments,
                                           const char *directory, uint64_t *size_bytes_max,
                                           struct error *error);

/* Returns false for a home directory, after printing that and marking the results incomplete. */
bool fetch_may_receive(const struct fetch *fetch, struct results *results);
/* Receives the files of `listing`, and prints what has come, what was left behind and why, and how
 * to get that. Sets the receipts, the source and the overwrites of `results` for this call. */
int fetch_listed(const struct fetch *fetch, const json_t *listing, struct results *results,
                 struct error *error);

#endif
