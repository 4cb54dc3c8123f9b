/* Manages RUN_DIR/secrets, a private tmpfs that keeps Secret files off the disk. It outlives the
 * agent, and is removed when an agent stops with no pods left. */
#ifndef SHOAL_AGENT_PODS_SECRET_DIR_H
#define SHOAL_AGENT_PODS_SECRET_DIR_H

#include "base/error.h"
#include "base/share.h"
#include "model/pod/config_refs.h"

#define SECRET_DIR_NAME "secrets"

/* Opens the directory, mounting it if needed. Returns a descriptor or -1. */
int secret_dir_open(const char *run_dir, struct error *error);
void secret_dir_remove(const char *run_dir);

/* Returns the memory that a pod's directory uses, including its inodes. */
uint64_t secret_dir_usage(const char *run_dir, const char *pod_id);
/* Adds to `share` what the volume in the pod's directory `pod_fd` will grow by. Fails with
 * ERROR_LIMIT if the namespace may not take that much (docs/adr/0217). A volume that does not grow
 * always fits, so tokens are renewed. */
int secret_dir_reserve(int pod_fd, const struct model_volume *volume, const struct model_pod *pod,
                       const struct model_pod_facts *facts, struct share_usage *share,
                       struct error *error);

#endif
