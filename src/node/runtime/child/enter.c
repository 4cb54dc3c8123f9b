/* The first steps of a process that the shim has forked: it joins its cgroups, sets its OOM score
 * and closes the descriptors that it does not need. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/child/setup.h"

/* The child has one thread, so `tasks` moves all of it. Unlike `cgroup.procs`, that does not block
 * every fork on the host for an RCU grace period (since Linux 6.0). */
int setup_cgroups(const struct launch_cgroups *cgroups, struct step_failure *failure)
{
    for (size_t i = 0; i < cgroups->v1_count; i++) {
        char path[PATH_MAX];
        TEXT_FORMAT(path, "%s/tasks", cgroups->v1[i]);
        if (file_write_setting(path, "0") < 0)
            return step_fail(failure, STEP_CGROUP, errno, "cannot join cgroup %s", cgroups->v1[i]);
    }
    return 0;
}

int setup_oom_score(int32_t oom_score_adj, struct step_failure *failure)
{
    char text[16];
    TEXT_FORMAT(text, "%d", oom_score_adj);
    /* Ignore a permission error: going below the shim's score requires CAP_SYS_RESOURCE, which a
     * node in a container may lack. */
    if (file_write_setting("/proc/self/oom_score_adj", text) < 0 && errno != EACCES &&
        errno != EPERM)
        return step_fail(failure, STEP_LIMITS, errno, "cannot set oom_score_adj to %d",
                         oom_score_adj);
    return 0;
}

void setup_close_others(const struct child_fds *fds)
{
    int keep[] = {fds->error_fd,     fds->stdout_fd,      fds->stderr_fd,
                  fds->target_pidfd, fds->pause_image_fd, fds->channel_fd,
                  fds->users_fd,     fds->node_net_fd,    fds->hooks_fd};
    unsigned next = 3;
    for (;;) {
        /* Find the lowest descriptor to keep that is at least `next`. */
        int lowest = INT_MAX;
        for (size_t i = 0; i < ARRAY_LENGTH(keep); i++)
            if (keep[i] >= (int)next && keep[i] < lowest)
                lowest = keep[i];
        if (lowest == INT_MAX)
            break;
        if ((unsigned)lowest > next)
            close_range(next, (unsigned)lowest - 1, 0);
        next = (unsigned)lowest + 1;
    }
    close_range(next, ~0u, 0);
}
