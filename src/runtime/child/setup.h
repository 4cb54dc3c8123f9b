/* The steps of a starting process, each in its room. All return 0, or -1 with `failure` filled. */
#ifndef SHOAL_RUNTIME_SETUP_H
#define SHOAL_RUNTIME_SETUP_H

#include "../launch/launch.h"
#include "../policy/passwd.h"
#include "child.h"
#include "step.h"

/* child/enter.c */
int setup_cgroups(const struct launch_cgroups *cgroups, struct step_failure *failure);
int setup_oom_score(int32_t oom_score_adj, struct step_failure *failure);
/* Closes every descriptor from 3 up but those of `fds`. */
void setup_close_others(const struct child_fds *fds);

/* child/rootfs.c: overlay, /proc, /sys, volumes; `ret_root_fd` is the new root. `users_fd`: the
 * user namespace whose ids its files have; -1: the node's. */
int setup_rootfs(const struct launch_container *launch, int users_fd, int *ret_root_fd,
                 struct step_failure *failure);
int setup_pivot(int root_fd, struct step_failure *failure);
/* child/binds.c: sources, opened while they are still in sight, and then put in place. Each call
 * opens those of one kind: from the node's mounts, from the pod's, and from this process's copies
 * of these, which pass nothing back. */
struct setup_binds {
    int fds[LAUNCH_BINDS_MAX];                   /* of a copy of the mount, or of a folder */
    int namespace_fds[RUNTIME_SHARING_NODE + 1]; /* where these were; -1: of no use */
};
int setup_open_binds(const struct launch_container *launch, enum runtime_sharing sharing,
                     int users_fd, struct setup_binds *binds, struct step_failure *failure);
int setup_attach_binds(const struct launch_container *launch, int root_fd,
                       const struct setup_binds *binds, struct step_failure *failure);
/* child/nfs.c: `node_net_fd` -1: this is the machine's network already. */
int setup_nfs(const struct launch_pod *launch, int node_net_fd, struct step_failure *failure);
/* child/images.c: `users_fd` as for setup_rootfs. */
int setup_images(const struct launch_pod *launch, int users_fd, struct step_failure *failure);
/* child/kernel_fs.c */
int setup_proc(int root_fd, struct step_failure *failure);
int setup_sys(const struct launch_container *launch, int root_fd, struct step_failure *failure);
/* child/dev.c */
int setup_dev(const struct launch_container *launch, int root_fd, struct step_failure *failure);
/* child/mask.c: after the pivot */
int setup_masks(struct step_failure *failure);

/* child/identity.c: after the pivot */
int setup_user(const struct runtime_container *container, struct passwd_identity *ret_identity,
               struct step_failure *failure);
int setup_limits(struct step_failure *failure);
int setup_keyring(const char *pod_id, struct step_failure *failure);
int setup_cwd(const char *cwd, struct step_failure *failure);
int setup_seccomp(const uint8_t *bpf, size_t bpf_bytes, struct step_failure *failure);
int setup_identity(const struct passwd_identity *identity, uint64_t caps_mask, bool no_new_privs,
                   struct step_failure *failure);

/* child/streams.c */
int setup_streams(int channel_fd, const struct launch_streams *streams,
                  struct step_failure *failure);

/* child/copy.c: ends with 0, or with 1 and the reason on the standard error */
_Noreturn void child_copy(const struct launch_exec *launch);

struct setup_program {
    const char *hostname, *home;
    bool with_init; /* it becomes a child of a process that reaps and passes signals on */
    /* A seccomp filter that only the program itself gets; NULL: none. */
    const uint8_t *bpf;
    size_t bpf_bytes;
};
/* child/program.c: only returns on failure. */
int setup_exec(const struct runtime_container *container, const struct setup_program *how,
               const struct child_fds *fds, struct step_failure *failure);

#endif
