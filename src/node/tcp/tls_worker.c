#include "src/node/tcp/tls_worker.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tls/session.h"

#define RELAY_READ_BYTES ((size_t)32 << 10)
/* A server can provoke replies without reading them. */
#define RELAY_SEALED_BYTES_MAX (4 * RELAY_READ_BYTES)

struct tls_relay {
    struct tls_session *session;
    enum tls_state state;
    struct buf sealed, plain; /* Still to be sent to the server, and to the agent. */
};

static void relay_from_server(struct tls_relay *relay, int fd)
{
    uint8_t data[RELAY_READ_BYTES];
    const ssize_t size = recv(fd, data, sizeof(data), MSG_DONTWAIT);
    if (size <= 0) {
        relay->state = size == 0 ? TLS_ENDED : errno == EAGAIN ? relay->state : TLS_FAILED;
        return;
    }
    tls_session_put(relay->session, (struct bytes){data, (size_t)size});
    if (relay->state == TLS_WAITING)
        relay->state = tls_session_handshake(relay->session);
    if (relay->state == TLS_OPEN)
        relay->state = tls_session_read(relay->session, &relay->plain);
}

static void relay_from_agent(struct tls_relay *relay, int fd)
{
    uint8_t data[RELAY_READ_BYTES];
    const ssize_t size = recv(fd, data, sizeof(data), 0);
    if (size <= 0 || !tls_session_write(relay->session, (struct bytes){data, (size_t)size}))
        relay->state = TLS_FAILED;
}

/* Discards what cannot be delivered, because a server may respond before it has read everything. */
static void relay_send(struct buf *output, int fd)
{
    const ssize_t size = send(fd, output->data, output->size_bytes, MSG_DONTWAIT);
    if (size >= 0 || errno != EAGAIN)
        buf_consume(output, size >= 0 ? (size_t)size : output->size_bytes);
}

static int relay_tls(struct worker_task *task, struct error *error)
{
    const int server = task->input_fd, agent = task->channel.fd;
    struct tls_relay relay = {.session = tls_session_new_client()};
    relay.state = tls_session_handshake(relay.session);
    while (relay.state == TLS_WAITING || relay.state == TLS_OPEN || relay.plain.size_bytes > 0) {
        tls_session_take(relay.session, &relay.sealed);
        const size_t sealed = relay.sealed.size_bytes, plain = relay.plain.size_bytes;
        struct pollfd polled[] = {
            {sealed > 0 ? server : -1, POLLOUT, 0},
            {plain > 0 ? agent : -1, POLLOUT, 0},
            {sealed == 0 && relay.state == TLS_OPEN ? agent : -1, POLLIN, 0},
            {plain == 0 && sealed < RELAY_SEALED_BYTES_MAX ? server : -1, POLLIN, 0}};
        if (TEMP_FAILURE_RETRY(poll(polled, 4, -1)) < 0)
            _exit(EXIT_FAILURE);
        if (polled[0].revents != 0)
            relay_send(&relay.sealed, server);
        if (polled[1].revents != 0)
            relay_send(&relay.plain, agent);
        if (polled[2].revents != 0)
            relay_from_agent(&relay, agent);
        if (polled[3].revents != 0 && relay.state != TLS_FAILED)
            relay_from_server(&relay, server);
    }
    /* Returning would add a message to the plaintext. A NUL in the log reports success instead. */
    _exit(relay.state == TLS_ENDED && write(STDERR_FILENO, "", 1) == 1 ? EXIT_SUCCESS
                                                                       : EXIT_FAILURE);
}

const struct worker_kind tls_worker = {
    .name = "tls", .access = WORKER_ACCESS_NONE, .run = relay_tls};
WORKER_REGISTER(tls_worker)

bool tls_worker_has_finished(const struct worker_process *worker)
{
    char first;
    return read(worker->channel.log_fd, &first, 1) == 1 && first == '\0';
}
