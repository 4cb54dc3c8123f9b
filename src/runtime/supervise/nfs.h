/*
 * The end of pods whose NFS server is gone. What they have written last is still on its way there,
 * and so long the kernel lets none of their processes die, not even by SIGKILL.
 */
#ifndef SHOAL_RUNTIME_NFS_H
#define SHOAL_RUNTIME_NFS_H

#include "runtime_internal.h"

/* How long what killed processes have written may take to reach its server. */
#define NFS_PATIENCE_MS 5000

bool nfs_is_used(const struct pod_life *pod);
/* Makes what the pod has asked of its servers fail, so that its processes can end. Returns at once,
 * and may be called again: each file that closes may ask for more. */
void nfs_give_up(const struct pod_life *pod);

#endif
