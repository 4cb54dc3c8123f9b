/* Runs workers as threads without a sandbox, so that a fuzzer sees their coverage and a test can
 * afford thousands of them. Link with --wrap=worker_start and --wrap=worker_stop. */
#include <pthread.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/file.h"
#include "worker/worker.h"

#define THREADS_MAX 8

/* A worker's "PID" is its index plus 1. The programs start workers from one thread only. */
static struct worker_thread {
    const struct worker_kind *kind; /* NULL if unused. */
    pthread_t thread;
    void *request;
    struct worker_task task;
} threads[THREADS_MAX];

static void *run(void *context)
{
    struct worker_thread *thread = context;
    struct error error = ERROR_INIT;
    worker_finish(&thread->task.channel, thread->kind->run(&thread->task, &error), &error);
    worker_channel_close(&thread->task.channel);
    fd_close(thread->task.input_fd);
    return NULL;
}

int __wrap_worker_start(const struct worker_options *options, struct worker_process *ret_process,
                        struct error *error);
int __wrap_worker_start(const struct worker_options *options, struct worker_process *ret_process,
                        struct error *error)
{
    int ends[2];
    struct worker_thread *thread = threads;
    while (thread->kind != NULL)
        ASSERT(++thread < threads + THREADS_MAX);
    ASSERT(options->kind->prepare == NULL && socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    thread->kind = options->kind;
    thread->request = mem_dup(options->request.data, options->request.size_bytes);
    thread->task = (struct worker_task){.channel = {.fd = ends[1], .log_fd = -1},
                                        .request = {thread->request, options->request.size_bytes},
                                        .input_fd = dup(options->input_fd),
                                        .directory_fd = options->directory_fd};
    ASSERT(pthread_create(&thread->thread, NULL, run, thread) == 0);
    *ret_process = (struct worker_process){.pid = (pid_t)(thread - threads) + 1,
                                           .channel = {.fd = ends[0], .log_fd = -1}};
    return 0;
}

void __wrap_worker_stop(struct worker_process *process);
void __wrap_worker_stop(struct worker_process *process)
{
    if (process->pid == 0)
        return;
    struct worker_thread *thread = &threads[process->pid - 1];
    worker_channel_close(&process->channel);
    ASSERT(pthread_join(thread->thread, NULL) == 0);
    mem_free(thread->request);
    thread->kind = NULL;
    process->pid = 0;
}
