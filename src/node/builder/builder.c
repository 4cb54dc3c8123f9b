#include "builder/builder.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/text.h"
#include "src/node/builder/fetcher.h"
#include "src/node/builder/sandbox.h"

bool builder_wanted(int argc, char **argv)
{
    return argc == 2 && string_equal(argv[1], BUILDER_ROLE) &&
           fcntl(BUILDER_FD_CONTROL, F_SETFD, FD_CLOEXEC) == 0;
}

int builder_main(builder_task *build)
{
    struct error error = ERROR_INIT, why_root = ERROR_INIT;
    signal(SIGPIPE, SIG_IGN);
    json_auto_t *setup = builder_receive(BUILDER_FD_CONTROL, &error);
    /* Nothing from the client is read before the process is confined. */
    bool built = setup != NULL && builder_sandbox_enter(setup, &why_root, &error) == 0;
    if (built && json_object_get(setup, "source") != NULL)
        built = builder_fetch(setup, &error) == 0;
    else if (built)
        built = build(setup, &why_root, &error) == 0;
    (void)fflush(stdout);
    if (!built)
        builder_send_error(BUILDER_FD_CONTROL, &error);
    if (json_object_get(setup, "source") != NULL) /* See worker_filter_calls(). */
        _exit(built ? EXIT_SUCCESS : EXIT_FAILURE);
    return built ? EXIT_SUCCESS : EXIT_FAILURE;
}
