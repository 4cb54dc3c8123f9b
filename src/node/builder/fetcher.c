#include "src/node/builder/fetcher.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/address_scope.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "os/file.h"
#include "source/download.h"
#include "worker/worker.h"

#define NOBODY 65534

/* Changing the user clears the capabilities, and also the signal for the parent's death. */
static int drop_privileges(struct error *error)
{
    fd_auto_t null_fd = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (dup2(null_fd, STDERR_FILENO) < 0 || setgroups(0, NULL) < 0 ||
        setresgid(NOBODY, NOBODY, NOBODY) < 0 || setresuid(NOBODY, NOBODY, NOBODY) < 0 ||
        prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
        return error_set_errno(error, errno, "cannot drop the privileges of the download");
    return worker_filter_calls(WORKER_ACCESS_NETWORK, error);
}

int builder_fetch(const json_t *setup, struct error *error)
{
    const struct source_options options = {.attributes = json_object_get(setup, "source"),
                                           .secret = json_object_get(setup, "secret"),
                                           .scopes = ADDRESS_SCOPES_TENANT,
                                           .client_fd = STDIN_FILENO};
    JSON_OBJECT_FOREACH (name, value, json_object_get(setup, "proxies"))
        (void)setenv(name, json_text(value), 1);
    return drop_privileges(error) < 0 ? -1 : source_serve(&options, error);
}
