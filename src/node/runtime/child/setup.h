/* The setup steps of a child process, grouped by file. Each returns 0, or -1 and sets `failure`. */
#ifndef SHOAL_RUNTIME_CHILD_SETUP_H
#define SHOAL_RUNTIME_CHILD_SETUP_H

#include "src/node/runtime/child/child.h"
#include "src/node/runtime/child/step.h"
#include "src/node/runtime/launch/launch.h"
#include "src/node/runtime/policy/passwd.h"

/* child/enter.c */
int setup_cgroups(const struct launch_cgroups *cgroups, struct step_failure *failure);
int setup_oom_score(int32_t oom_score_adj, struct step_failure *failure);
/* Closes all descriptors above 2 except those in `fds`. */
void setup_close_others(const struct child_fds *fds);

/* child/rootfs.c: mounts the overlay and returns the new root in `ret_root_fd`. `users_fd` is the
 * user namespace to ID-map the layers to, or -1. */
int setup_rootfs(const struct launch_container *launch, int users_fd, int *ret_root_fd,
                 struct step_failure *failure);
/* Call before anything else is mounted on the root, so that volumes cover these directories. */
int setup_writable_dirs(const struct runtime_container *container, int root_fd,
                        struct step_failure *failure);
int setup_pivot(int root_fd, struct step_failure *failure);
/* child/libraries.c: call before anything else is mounted on the root, so that a link in the image
 * cannot redirect the write to a volume or to /proc. */
int setup_libraries(const struct runtime_container *container, int root_fd,
                    struct step_failure *failure);
/* child/binds.c: bind sources are opened while they are still visible, and attached later. Each
 * setup_open_binds() call handles one propagation mode, in the host's, the pod's or the container's
 * mount namespace. */
struct setup_binds {
    int fds[LAUNCH_BINDS_MAX]; /* A cloned mount, or a directory to clone later. */
    /* Mount namespace for each propagation mode, or -1. */
    int namespace_fds[RUNTIME_PROPAGATION_NODE + 1];
};
int setup_open_binds(const struct launch_container *launch, enum runtime_propagation propagation,
                     int users_fd, struct setup_binds *binds, struct step_failure *failure);
int setup_attach_binds(const struct launch_container *launch, int root_fd,
                       struct setup_binds *binds, struct step_failure *failure);
/* child/volume_mounts.c: `users_fd` is as for setup_rootfs(). `node_net_fd` is the host's network
 * namespace, or -1 if the process is already in it. */
int setup_volumes(const struct launch_pod *launch, int users_fd, int node_net_fd,
                  struct step_failure *failure);
/* child/kernel_fs.c */
int setup_proc(int root_fd, struct step_failure *failure);
int setup_sys(const struct launch_container *launch, int root_fd, struct step_failure *failure);
/* child/dev.c */
int setup_dev(const struct launch_container *launch, int root_fd, struct step_failure *failure);
/* child/masked_paths.c: call after setup_pivot(). */
int setup_masks(struct step_failure *failure);

/* child/user_and_capabilities.c: call after setup_pivot(). */
int setup_user(const struct runtime_container *container, struct passwd_identity *ret_identity,
               struct step_failure *failure);
int setup_limits(const struct runtime_container *container, struct step_failure *failure);
int setup_keyring(const char *pod_id, struct step_failure *failure);
int setup_cwd(const char *cwd, bool creates, struct step_failure *failure);
int setup_seccomp(const uint8_t *bpf, size_t bpf_bytes, struct step_failure *failure);
int setup_identity(const struct passwd_identity *identity, uint64_t caps_mask, bool no_new_privs,
                   struct step_failure *failure);

/* child/streams.c */
int setup_streams(int channel_fd, const struct launch_streams *streams,
                  struct step_failure *failure);

/* child/copy.c: exits with 0, or prints an error to stderr and exits with 1. */
[[noreturn]] void child_copy(const struct launch_exec *launch);
/* child/copy_update.c: applies the archive on stdin (tar/update.h). Returns an exit code, or -1. */
int child_update_files(struct error *error);

struct setup_program {
    const char *path; /* The program to execute; NULL to search for argv[0]. */
    const char *hostname, *home;
    bool with_init; /* Run under an init process that reaps zombies and forwards signals. */
    /* A seccomp filter to install just before the command starts; may be NULL. */
    const uint8_t *bpf;
    size_t bpf_bytes;
};
/* Returns "NAME=VALUE" in new memory. */
char *program_variable(const char *name, const char *value);
void program_reset_signals(void);
/* child/program.c: returns only on failure. */
int setup_exec(const struct runtime_container *container, const struct setup_program *how,
               const struct child_fds *fds, struct step_failure *failure);

#endif
