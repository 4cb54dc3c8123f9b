/* Applies fsGroup to a mounted volume. */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dirtree/dirtree.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/node/csi/csi_internal.h"

bool csi_group_is_refused(int errnum)
{
    return errnum == EPERM || errnum == EACCES || errnum == EROFS || errnum == ENOTSUP ||
           errnum == ENOSYS;
}

/* Skips a volume whose root has the group, as for OnRootMismatch. */
int csi_set_group(void *context)
{
    const struct csi_volume *volume = context;
    const gid_t group = (gid_t)field_number(volume->mount->request, "fsGroup", 0);
    const mode_t wanted = S_ISGID | S_IRWXG;
    struct stat status;
    fd_auto_t fd = open(volume->mount->target.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status) < 0)
        return errno;
    if (status.st_gid == group && (status.st_mode & wanted) == wanted)
        return 0;
    if (dirtree_set_group(fd, group) == 0)
        return 0;
    const int errnum = errno;
    /* The root was left out, but the pod may need nothing else. */
    if (csi_group_is_refused(errnum) && fchown(fd, (uid_t)-1, group) == 0)
        (void)fchmod(fd, (status.st_mode & 07777) | wanted);
    return errnum;
}
