#include "fetcher.h"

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
#include "build/builder.h"
#include "image/stream.h"
#include "os/file.h"
#include "source/download.h"
#include "worker/worker.h"

#define NOBODY 65534

static void send_size(uint64_t size_bytes)
{
    builder_send(BUILDER_FD_CONTROL, json_pack("{s:I}", "size", (json_int_t)size_bytes));
}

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
                                           .directory = IMAGE_STREAM_DIRECTORY,
                                           .out_fd = STDOUT_FILENO,
                                           .on_size = send_size};
    JSON_OBJECT_FOREACH (name, value, json_object_get(setup, "proxies"))
        (void)setenv(name, json_text(value), 1);
    if (drop_privileges(error) < 0 || source_download(&options, error) < 0)
        return -1;
    builder_send(BUILDER_FD_CONTROL, json_pack("{s:b}", "done", 1));
    return 0;
}
