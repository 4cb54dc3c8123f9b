/* Finds where the remote path of `shoal cp` is: in a running container, in a PVC, or in the
 * workspace of a run. */
#ifndef SHOAL_CLI_PODS_CP_SOURCE_H
#define SHOAL_CLI_PODS_CP_SOURCE_H

#include "src/cli/pods/own_pod.h"

struct cp_source {
    struct client *client;
    const char *container; /* May be NULL. */

    struct buf namespace_name, pod;
    struct buf pvc;         /* Empty if the pod is to be used. */
    struct buf path;        /* In the PVC, or else in the container. */
    const char *given_path; /* Points into the operand. */
    json_t *job;            /* The run that the source belongs to, or NULL. */
    bool wants_results;     /* The path is the whole workspace of that run. */
    bool may_use_pod;       /* The pod runs, and has the same files as the PVC. */
};

/* The first two members must be set, and the others zero. `operand` has a colon. Only a download
 * can use a PVC. Call cp_source_fini() even after a failure. */
int cp_source_find(struct cp_source *source, struct cli *cli, const char *namespace_name,
                   const char *operand, bool is_download, struct error *error);
/* Turns from the PVC back to the pod. */
void cp_source_use_pod(struct cp_source *source);
/* Creates a pod that mounts the PVC, waits for it, and makes it the source. The caller deletes the
 * pod if it has a name. */
int cp_source_start_reader(struct cp_source *source, struct own_pod *reader, struct error *error);
void cp_source_fini(struct cp_source *source);

#endif
