/* Frames messages on a stream socket. Both ends are the same executable, so numbers are in the
 * host's byte order. */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/file.h"
#include "worker/worker.h"

#define CANCEL_MS 100
#define FAILED    (-1) /* The type of a message whose body is a struct error. */

struct frame {
    int32_t type;
    uint32_t size_bytes;
};

void worker_channel_close(struct worker_channel *channel)
{
    fd_close(channel->fd);
    mem_free(channel->data);
    *channel = (struct worker_channel){.fd = -1, .log_fd = -1};
}

int worker_reject(struct error *error)
{
    return error_set(error, ERROR_INTERNAL, "a worker process sent an invalid message");
}

static int check_cancelled(const struct worker_channel *channel, struct error *error)
{
    return channel->cancelled != NULL && atomic_load(channel->cancelled)
               ? error_set(error, ERROR_DENIED, "canceled")
               : 0;
}

int worker_poll(const struct worker_channel *channel, struct pollfd *polled, size_t count,
                struct error *error)
{
    if (check_cancelled(channel, error) < 0)
        return -1;
    return poll(polled, count, channel->cancelled != NULL ? CANCEL_MS : -1) < 0 && errno != EINTR
               ? error_set_errno(error, errno, "cannot wait for a worker process")
               : 0;
}

static int wait_for(const struct worker_channel *channel, short events, struct error *error)
{
    return worker_poll(channel, &(struct pollfd){.fd = channel->fd, .events = events}, 1, error);
}

/* ---- Sending */

/* Returns the part of `sent_bytes` that lies beyond `part`. */
static size_t skip_sent(struct iovec *part, size_t sent_bytes)
{
    size_t skipped_bytes = sent_bytes < part->iov_len ? sent_bytes : part->iov_len;
    if (skipped_bytes > 0)
        *part = (struct iovec){(uint8_t *)part->iov_base + skipped_bytes,
                               part->iov_len - skipped_bytes};
    return sent_bytes - skipped_bytes;
}

int worker_send(struct worker_channel *channel, int type, const void *data, size_t size_bytes,
                struct error *error)
{
    struct frame frame = {type, (uint32_t)size_bytes};
    struct iovec parts[] = {{&frame, sizeof(frame)}, {(void *)(uintptr_t)data, size_bytes}};
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    ASSERT(size_bytes <= UINT32_MAX);
    while (parts[0].iov_len + parts[1].iov_len > 0 && !channel->is_abandoned) {
        ssize_t size = sendmsg(channel->fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (size >= 0)
            skip_sent(&parts[1], skip_sent(&parts[0], (size_t)size));
        else if (errno == EPIPE || errno == ECONNRESET)
            channel->is_abandoned = true;
        else if (errno != EAGAIN)
            return error_set_errno(error, errno, "cannot write to a worker process");
        else if (wait_for(channel, POLLOUT, error) < 0)
            return -1;
    }
    return 0;
}

void worker_finish(struct worker_channel *channel, int result, const struct error *failure)
{
    struct error ignored = ERROR_INIT;
    (void)worker_send(channel, result == 0 ? WORKER_DONE : FAILED, failure,
                      result == 0 ? 0 : sizeof(*failure), &ignored);
}

/* ---- Receiving */

/* Keeps a worker from forging lines of a log, or from controlling a terminal. */
static void remove_controls(char *text)
{
    for (; *text != '\0'; text++)
        if ((unsigned char)*text < ' ' || *text == 0x7f)
            *text = ' ';
}

static int fail_closed(const struct worker_channel *channel, struct error *error)
{
    char log[ERROR_MESSAGE_BYTES_MAX / 2] = "";
    (void)!read(channel->log_fd, log, sizeof(log) - 1);
    remove_controls(log);
    return error_set(error, ERROR_INTERNAL, "a worker process exited unexpectedly%s%s",
                     log[0] != '\0' ? ": " : "", log);
}

static int receive_all(struct worker_channel *channel, uint8_t *data, size_t size_bytes,
                       struct error *error)
{
    while (size_bytes > 0) {
        ssize_t size = recv(channel->fd, data, size_bytes, MSG_DONTWAIT);
        if (size > 0) {
            data += size;
            size_bytes -= (size_t)size;
        } else if (size == 0 || errno != EAGAIN) {
            return fail_closed(channel, error);
        } else if (wait_for(channel, POLLIN, error) < 0) {
            return -1;
        }
    }
    return 0;
}

static int receive_failure(struct worker_channel *channel, struct error *error)
{
    struct error failure;
    if (receive_all(channel, (uint8_t *)&failure, sizeof(failure), error) < 0)
        return -1;
    if (failure.code <= ERROR_NONE || failure.code > ERROR_INTERNAL)
        return worker_reject(error);
    failure.message[sizeof(failure.message) - 1] = '\0';
    remove_controls(failure.message);
    *error = failure;
    return -1;
}

int worker_receive(struct worker_channel *channel, size_t size_bytes_max, struct bytes *ret_body,
                   struct error *error)
{
    struct frame frame;
    /* A worker that never stops sending causes no wait. */
    if (check_cancelled(channel, error) < 0 ||
        receive_all(channel, (uint8_t *)&frame, sizeof(frame), error) < 0)
        return -1;
    if (frame.type == FAILED && frame.size_bytes == sizeof(*error))
        return receive_failure(channel, error);
    if (frame.type < 0 || frame.size_bytes > size_bytes_max)
        return worker_reject(error);
    if (frame.size_bytes >= channel->capacity_bytes) {
        mem_free(channel->data);
        channel->capacity_bytes = (size_t)frame.size_bytes + 1;
        channel->data = mem_alloc(channel->capacity_bytes, 1);
    }
    if (receive_all(channel, channel->data, frame.size_bytes, error) < 0)
        return -1;
    channel->data[frame.size_bytes] = '\0';
    *ret_body = (struct bytes){channel->data, frame.size_bytes};
    return frame.type;
}

/* ---- Fields */

void worker_put_string(struct buf *body, const char *string)
{
    buf_append_byte(body, string != NULL);
    if (string != NULL)
        buf_append(body, string, strlen(string) + 1);
}

void worker_take(struct bytes *body, void *ret_value, size_t size_bytes)
{
    ASSERT(size_bytes <= body->size_bytes);
    memcpy(ret_value, body->data, size_bytes);
    *body = (struct bytes){body->data + size_bytes, body->size_bytes - size_bytes};
}

const char *worker_take_string(struct bytes *body)
{
    uint8_t is_present = 0;
    worker_take(body, &is_present, 1);
    const char *string = is_present ? (const char *)body->data : NULL;
    size_t size_bytes = is_present ? strlen(string) + 1 : 0;
    ASSERT(size_bytes <= body->size_bytes);
    *body = (struct bytes){body->data + size_bytes, body->size_bytes - size_bytes};
    return string;
}
