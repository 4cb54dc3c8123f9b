/* Brings the files that a pod has written in a volume to a local directory: the steps that the
 * workspace of a run and the bind mounts of a service share. results.h decides about each file. */
#ifndef SHOAL_CLI_RUN_FETCH_H
#define SHOAL_CLI_RUN_FETCH_H

#include "src/cli/cli_internal.h"
#include "src/cli/run/results.h"
#include "src/cli/volumes/volume_read.h"

/* What comes back after a command, without being asked for. */
#define FETCH_AUTOMATIC_BYTES_MAX ((uint64_t)256 << 20)

struct fetch {
    struct cli *cli;
    struct volume_source source;
    const char *owner_uid; /* Of the Job or the PVC. With the rest, it identifies the record. */
    const char *directory;
};

/* Opens a destination, and lowers `*size_bytes_max` to the space that its disk can spare. */
struct destination *fetch_open_destination(struct cli *cli, const struct cli_arguments *arguments,
                                           const char *directory, uint64_t *size_bytes_max,
                                           struct error *error);

/* Records are on this computer, because a pod could forge one in its volume. The first returns a
 * new one or NULL, and the second returns -1 and sets errno. */
json_t *fetch_load_record(const struct fetch *fetch);
int fetch_save_record(const struct fetch *fetch, const json_t *record);
void fetch_delete_record(const struct fetch *fetch);

/* Returns false for a home directory, after printing that and marking the results incomplete. */
bool fetch_may_receive(const struct fetch *fetch, struct results *results);
/* Receives the files of `listing`, and prints what has come, and what was left behind and why. */
int fetch_listed(const struct fetch *fetch, const json_t *listing, struct results *results,
                 struct error *error);

#endif
