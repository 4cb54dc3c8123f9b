/* Reads and edits the mounts of a service's pod template, whose only container is the first. */
#ifndef SHOAL_CLI_PROJECT_BINDS_MOUNTS_H
#define SHOAL_CLI_PROJECT_BINDS_MOUNTS_H

#include <jansson.h>

/* On a pod template. Maps each mount outside a PVC whose copy has files that Git ignores to
 * [DIGEST, USER]: a digest of those files, and who has sent them. It changes only with the copy. */
#define MOUNTS_ANNOTATION_IGNORED "compose.shoal.dev/ignored-files"

/* These return borrowed values, or NULL. `workload` may be NULL. */
json_t *mounts_list(const json_t *workload);
json_t *mounts_at(const json_t *workload, const char *target);
json_t *mounts_volume_at(const json_t *workload, const char *target);
/* Returns the volume from which the mount at `target` has its files, directly or as a copy. */
json_t *mounts_files_at(const json_t *workload, const char *target);

/* Returns the local path that a workload has recorded for `target`, or a PVC for "/", as a new
 * string, or NULL. */
json_t *mounts_local_path(const json_t *object, const char *target);

/* Returns true if the mounts of two workloads are the same directory or file of one PVC. */
bool mounts_share_directory(const json_t *a, const char *a_target, const json_t *b,
                            const char *b_target);
/* Returns true if `live` was deployed with the local `path` at `target`, and stores it as
 * `manifest` would. Only then can one take the other's files. */
bool mounts_correspond(const json_t *live, const json_t *manifest, const char *target,
                       const char *path);
/* Gives the mount at `target` in `to` the files that it has in `from`. Returns false if it had
 * them already. */
bool mounts_take_files(json_t *to, const json_t *from, const char *target);
/* Returns true if changing `live` to `manifest` needs a restart. A rollout that has not finished
 * may have changed the files in a PVC that older pods mount too. Returning to their template would
 * keep those pods, and only a new pod brings its files back. */
bool mounts_may_keep_other_files(const json_t *live, const json_t *manifest);
/* Returns a new reference to the entry for `target` in a pod annotation that maps mounts to values,
 * or NULL. */
json_t *mounts_annotation(const json_t *workload, const char *key, const char *target);
/* Sets that entry, or deletes it if `value` is NULL. Takes ownership of `value`. */
void mounts_annotate(json_t *workload, const char *key, const char *target, json_t *value);

#endif
