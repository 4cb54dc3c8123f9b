/* The code that runs inside a worker process. It receives one request from the parent, confines
 * itself, runs the task, reports the result and exits. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "src/node/worker/worker_internal.h"

static int if_open(int fd)
{
    return fcntl(fd, F_GETFD) < 0 ? -1 : fd;
}

static int run_task(const struct worker_kind *kind, struct worker_task *task, struct error *error)
{
    if (worker_receive(&task->channel, UINT32_MAX, &task->request, error) < 0)
        return -1;
    task->channel.data = NULL; /* The request keeps that memory. */
    task->channel.capacity_bytes = 0;
    if ((kind->prepare != NULL && kind->prepare(task, error) < 0) ||
        worker_confine(kind->access, error) < 0)
        return -1;
    return kind->run(task, error);
}

void worker_run_if_wanted(const struct worker_kind *kind, int argc, char **argv)
{
    if (argc != 3 || !string_equal(argv[1], WORKER_ROLE) || !string_equal(argv[2], kind->name) ||
        if_open(WORKER_FD_CHANNEL) < 0)
        return;
    struct error error = ERROR_INIT;
    struct worker_task task = {.channel = {.fd = WORKER_FD_CHANNEL, .log_fd = -1},
                               .input_fd = if_open(WORKER_FD_INPUT),
                               .directory_fd = if_open(WORKER_FD_DIRECTORY)};
    signal(SIGPIPE, SIG_IGN);
    worker_finish(&task.channel, run_task(kind, &task, &error), &error);
    _exit(EXIT_SUCCESS);
}
