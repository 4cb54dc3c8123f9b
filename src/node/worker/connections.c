/* Lets one worker serve several threads of its parent. The parent passes it a new channel for each
 * exchange, and abandons the exchange by closing that channel. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "base/memory.h"
#include "os/file.h"
#include "os/thread.h"
#include "worker/worker.h"

/* A message of one byte that carries one descriptor. */
struct envelope {
    struct msghdr message;
    struct iovec part;
    alignas(struct cmsghdr) char rights[CMSG_SPACE(sizeof(int))];
    char byte;
};

static void envelope_init(struct envelope *envelope)
{
    *envelope = (struct envelope){.message = {.msg_iov = &envelope->part,
                                              .msg_iovlen = 1,
                                              .msg_control = envelope->rights,
                                              .msg_controllen = sizeof(envelope->rights)},
                                  .part = {&envelope->byte, 1}};
}

int worker_connect(const struct worker_process *process, struct worker_channel *ret_channel,
                   struct error *error)
{
    struct envelope envelope;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return error_set_errno(error, errno, "cannot create a socket pair");
    envelope_init(&envelope);
    struct cmsghdr *header = CMSG_FIRSTHDR(&envelope.message);
    header->cmsg_len = CMSG_LEN(sizeof(int));
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    memcpy(CMSG_DATA(header), &ends[1], sizeof(int));
    /* After a failure, the new channel reports that the worker has exited. */
    (void)sendmsg(process->channel.fd, &envelope.message, MSG_DONTWAIT | MSG_NOSIGNAL);
    fd_close(ends[1]);
    *ret_channel = (struct worker_channel){
        .fd = ends[0], .cancelled = process->channel.cancelled, .log_fd = process->channel.log_fd};
    return 0;
}

struct exchange {
    struct worker_channel channel;
    int (*serve)(void *state, struct worker_channel *channel, struct error *error);
    void *state;
};

static void *serve_exchange(void *context)
{
    MEM_AUTO struct exchange *exchange = context;
    struct error error = ERROR_INIT;
    worker_finish(&exchange->channel, exchange->serve(exchange->state, &exchange->channel, &error),
                  &error);
    worker_channel_close(&exchange->channel);
    return NULL;
}

int worker_serve(struct worker_task *task,
                 int (*serve)(void *state, struct worker_channel *channel, struct error *error),
                 struct error *error)
{
    while (true) {
        struct envelope envelope;
        pthread_t thread;
        envelope_init(&envelope);
        if (recvmsg(task->channel.fd, &envelope.message, 0) <= 0 ||
            CMSG_FIRSTHDR(&envelope.message) == NULL)
            return error_set(error, ERROR_INTERNAL, "a worker process received no channel");
        struct exchange *exchange = MEM_NEW(struct exchange);
        *exchange = (struct exchange){.channel.log_fd = -1, .serve = serve, .state = task->state};
        memcpy(&exchange->channel.fd, CMSG_DATA(CMSG_FIRSTHDR(&envelope.message)), sizeof(int));
        if (thread_start(&thread, 0, serve_exchange, exchange, error) < 0)
            return -1;
        pthread_detach(thread);
    }
}
