/* Changes the kubeconfig of the user who ran sudo. That user controls the path and the contents, so
 * only a process with the user's own permissions opens the file. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/program.h"
#include "src/cmd/local/local.h"

#define PASSWD_HOME_FIELD 5

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return string_or_empty(value);
}

/* sudo replaces $HOME, and a static binary cannot ask LDAP or other name services itself. */
static void append_home(uid_t uid, struct buf *path)
{
    buf_auto_t entry = BUF_INIT;
    if (uid == 0 && variable("HOME")[0] != '\0') {
        buf_append_text(path, variable("HOME"));
    } else if (program_read(local_format("getent passwd %u", uid).text, &entry, &ERROR_INIT) == 0) {
        const char *field = buf_text(&entry);
        for (int i = 0; i < PASSWD_HOME_FIELD && strchr(field, ':') != NULL; i++)
            field = strchr(field, ':') + 1;
        buf_append(path, field, strcspn(field, ":\n"));
    }
}

int local_user_find(struct local_user *ret_user, struct error *error)
{
    char directory[PATH_MAX];
    buf_auto_t path = BUF_INIT;
    const uid_t uid = (uid_t)strtoul(variable("SUDO_UID"), NULL, 10);
    const char *files = variable("KUBECONFIG") + strspn(variable("KUBECONFIG"), ":");
    if (files[0] == '\0') {
        append_home(uid, &path);
        files = path.size_bytes > 0 ? "/.kube/config" : "";
    } else if (files[0] != '/' && getcwd(directory, sizeof(directory)) != NULL) {
        buf_printf(&path, "%s/", directory);
    }
    buf_append(&path, files, strcspn(files, ":"));
    if (buf_text(&path)[0] != '/' || path.size_bytes >= sizeof(ret_user->kubeconfig))
        return error_set(
            error, ERROR_NOT_FOUND,
            "cannot find your kubeconfig; name it: `sudo KUBECONFIG=FILE shoal local up`");
    *ret_user =
        (struct local_user){.uid = uid, .gid = (gid_t)strtoul(variable("SUDO_GID"), NULL, 10)};
    memcpy(ret_user->kubeconfig, path.data, path.size_bytes);
    return 0;
}

struct change {
    struct cli *cli;
    const struct buf *text;
};

static int change_as_user(const struct local *local, const void *context, struct error *error)
{
    const struct change *change = context;
    if (local_process_become(local->user.uid, local->user.gid, error) < 0)
        return -1;
    return cli_set_temporary_context(change->cli, local->user.kubeconfig, LOCAL_CONTEXT,
                                     change->text, error);
}

int local_user_set_context(const struct local *local, struct cli *cli, const struct buf *text,
                           struct error *error)
{
    return local_process_run(local, change_as_user, &(struct change){cli, text}, error);
}
