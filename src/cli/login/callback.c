#include "src/cli/login/callback.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <uv.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/percent.h"
#include "base/text.h"
#include "http1/forward.h"
#include "os/file.h"
#include "os/platform.h"

#define CALLBACK_MINUTES 5
/* Browsers open connections in advance, and may never use them. */
#define CALLBACK_READ_MS 2000

int callback_listen(struct buf *uri, struct error *error)
{
    /* Many providers need the exact port. These are kubelogin's, so one client serves both. */
    static const uint16_t ports[] = {8000, 18000};
    for (size_t i = 0; i < ARRAY_LENGTH(ports); i++) {
        const struct sockaddr_in address = {.sin_family = AF_INET,
                                            .sin_port = htons(ports[i]),
                                            .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        int fd = socket_open(AF_INET, SOCK_STREAM | SOCKET_NONBLOCK);
        if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
            bind(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 &&
            listen(fd, 8) == 0) {
            buf_printf(uri, "http://localhost:%u", ports[i]);
            return fd;
        }
        fd_close(fd);
    }
    return error_set_errno(error, errno, "cannot listen on port 8000 or 18000 for the login");
}

/* Appends the decoded value of a parameter in the target's query. */
static void callback_parameter(struct bytes target, const char *prefix, struct buf *value)
{
    for (size_t i = 0; i < target.size_bytes; i++) {
        struct bytes rest = {target.data + i + 1, target.size_bytes - i - 1};
        if ((target.data[i] != '?' && target.data[i] != '&') || !bytes_have_prefix(rest, prefix))
            continue;
        const uint8_t *begin = rest.data + strlen(prefix),
                      *end = memchr(rest.data, '&', rest.size_bytes);
        end = end != NULL ? end : rest.data + rest.size_bytes;
        (void)percent_unescape(value, (struct bytes){begin, (size_t)(end - begin)}, true);
        return;
    }
}

/* Appends the target of the connection's request, or nothing if none arrives. */
static void callback_read(int fd, struct buf *target)
{
    buf_auto_t input = BUF_INIT;
    struct http1_head head;
    enum http1_verdict verdict = HTTP1_MORE;
    unsigned status = 0;
    while (verdict == HTTP1_MORE &&
           poll(&(struct pollfd){fd, POLLIN, 0}, 1, CALLBACK_READ_MS) > 0) {
        uint8_t piece[4096];
        const ssize_t size_bytes = recv(fd, piece, sizeof(piece), 0);
        if (size_bytes <= 0)
            return;
        buf_append(&input, piece, (size_t)size_bytes);
        verdict = http1_read_request_as_server(bytes_of_buf(&input), &head, &status);
    }
    if (verdict == HTTP1_COMPLETE)
        buf_append_bytes(target, head.target);
}

int callback_await(int listener_fd, const char *state, struct buf *code, struct error *error)
{
    const uint64_t end_ns = uv_hrtime() + CALLBACK_MINUTES * UINT64_C(60000000000);
    while (uv_hrtime() < end_ns) {
        buf_auto_t target = BUF_INIT, given = BUF_INIT, reason = BUF_INIT, response = BUF_INIT;
        (void)poll(&(struct pollfd){listener_fd, POLLIN, 0}, 1, 1000);
        fd_auto_t fd = accept(listener_fd, NULL, NULL);
        if (fd >= 0)
            callback_read(fd, &target);
        callback_parameter(bytes_of_buf(&target), "state=", &given);
        if (!string_equal(buf_text(&given), state))
            continue; /* Any web page can send a request here. */
        callback_parameter(bytes_of_buf(&target), "code=", code);
        callback_parameter(bytes_of_buf(&target), "error=", &reason);
        http1_write_response(code->size_bytes > 0 ? 200 : 403,
                             "Close this tab, and return to the terminal.", true, true, &response);
        (void)send(fd, response.data, response.size_bytes, MSG_NOSIGNAL);
        if (code->size_bytes == 0)
            return error_set(error, ERROR_DENIED,
                             "the identity provider has denied the login: %.200s",
                             buf_text(&reason));
        return 0;
    }
    return error_set(error, ERROR_TIMEOUT, "the login was not completed within %d minutes",
                     CALLBACK_MINUTES);
}
