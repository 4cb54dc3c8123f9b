/* The cgroup of one test program. It shares the parent `shoal` with the cluster tests, and takes
 * their lock, so that neither removes the parent while the other needs it
 * (scripts/lib/machines.sh). */
#ifndef SHOAL_TESTS_RUNTIME_RUN_CGROUP_H
#define SHOAL_TESTS_RUNTIME_RUN_CGROUP_H

#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <unistd.h>

#include <sys/file.h>
#include <sys/stat.h>

#include "base/text.h"

#define RUN_CGROUP "shoal/unit-%d" /* The argument is the program's PID. */

/* Creates or removes the caller's cgroup in every hierarchy. A failure shows when it is used. */
static inline void run_cgroup_set(bool exists)
{
    const bool is_v2 = access("/sys/fs/cgroup/cgroup.procs", F_OK) == 0;
    const int lock = open(is_v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory", O_RDONLY | O_CLOEXEC);
    glob_t roots = {.gl_pathc = 0};
    (void)flock(lock, LOCK_EX);
    (void)glob(is_v2 ? "/sys/fs/cgroup/cgroup.procs" : "/sys/fs/cgroup/*/cgroup.procs", 0, NULL,
               &roots);
    for (size_t i = 0; i < roots.gl_pathc; i++) {
        const char *root = dirname(roots.gl_pathv[i]);
        char parent[256], own[256];
        TEXT_FORMAT(parent, "%s/shoal", root);
        TEXT_FORMAT(own, "%s/" RUN_CGROUP, root, (int)getpid());
        if (exists) {
            (void)mkdir(parent, 0755);
            (void)mkdir(own, 0755);
        } else {
            (void)rmdir(own);
            (void)rmdir(parent);
        }
    }
    globfree(&roots);
    close(lock);
}

#endif
