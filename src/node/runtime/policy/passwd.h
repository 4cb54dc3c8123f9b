/* Resolves users and groups from a container's /etc/passwd and /etc/group. The files are untrusted:
 * malformed lines are skipped, and the caller limits their size. */
#ifndef SHOAL_RUNTIME_POLICY_PASSWD_H
#define SHOAL_RUNTIME_POLICY_PASSWD_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "runtime/pod.h"

#define PASSWD_FILE_BYTES_MAX ((size_t)1 << 20)
#define PASSWD_HOME_BYTES_MAX 256
#define PASSWD_GROUPS_MAX     (RUNTIME_GROUPS_MAX + 256)

struct passwd_files {
    const char *passwd; /* File contents; NULL if the file is missing. */
    size_t passwd_bytes;
    const char *group;
    size_t group_bytes;
};

struct passwd_identity {
    uint32_t uid;
    uint32_t gid;
    /* Supplementary groups: `gid`, the spec's groups, and then those of the image. */
    uint32_t groups[PASSWD_GROUPS_MAX];
    size_t groups_count;
    char home[PASSWD_HOME_BYTES_MAX]; /* "/" if unknown. */
};

/* Resolves the image's user ("", "uid", "uid:gid", "name", "name:group" or a mix). The `run_as_*`
 * fields override it. The group defaults to the user's primary group, or 0. Fails with
 * ERROR_INVALID for an unknown name or a runAsNonRoot violation. */
int passwd_resolve(const struct passwd_files *files, const struct runtime_container *container,
                   struct passwd_identity *ret_identity, struct error *error);
/* Writes "UID GID GROUP...", or "" if that does not fit. */
void passwd_format(const struct passwd_identity *identity,
                   char text[static RUNTIME_USER_BYTES_MAX]);

#endif
