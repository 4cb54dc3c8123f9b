/* Runs in a worker: turns the agent's packets into the plaintext of a response. */
#include "tcp/parser.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "src/node/tcp/query_internal.h"
#include "tls/session.h"

struct tcp_response {
    int fd;
    bool has_begun;          /* The agent expects a packet before it sends another. */
    enum tcp_read state;     /* The state of the input after the data in `plain`. */
    struct tls_session *tls; /* NULL without TLS. */
    struct buf request;      /* Until the handshake is complete. */
    struct buf plain;
};

static enum packet_type receive(int fd, struct bytes *ret_body)
{
    static uint8_t packet[PACKET_BYTES_MAX];
    const ssize_t size = TEMP_FAILURE_RETRY(recv(fd, packet, sizeof(packet), 0));
    if (size <= 0)
        _exit(EXIT_SUCCESS);
    *ret_body = (struct bytes){packet, (size_t)size - 1};
    return packet[size - 1];
}

static enum tcp_read decrypt(struct tcp_response *response, struct bytes sealed)
{
    tls_session_put(response->tls, sealed);
    if (response->request.size_bytes > 0) {
        const enum tls_state handshake = tls_session_handshake(response->tls);
        if (handshake != TLS_OPEN)
            return handshake == TLS_WAITING ? TCP_READ_DATA : TCP_READ_NO_HANDSHAKE;
        /* The next read reports a failure. */
        (void)tls_session_write(response->tls, bytes_of_buf(&response->request));
        buf_clear(&response->request);
    }
    const enum tls_state state = tls_session_read(response->tls, &response->plain);
    return state == TLS_OPEN ? TCP_READ_DATA : state == TLS_ENDED ? TCP_READ_END : TCP_READ_BROKEN;
}

static enum tcp_read take_turn(struct tcp_response *response)
{
    buf_auto_t sealed = BUF_INIT;
    struct bytes body;
    if (response->tls != NULL)
        tls_session_take(response->tls, &sealed);
    if (response->has_begun && !packet_send(response->fd, PACKET_DATA, bytes_of_buf(&sealed)))
        _exit(EXIT_FAILURE);
    response->has_begun = true;
    const enum packet_type type = receive(response->fd, &body);
    if (type == PACKET_TLS) {
        response->tls = tls_session_new_client();
        buf_append_bytes(&response->request, body);
        body.size_bytes = 0;
    } else if (type != PACKET_DATA) {
        return type == PACKET_END ? TCP_READ_END : TCP_READ_BROKEN;
    }
    if (response->tls != NULL)
        return decrypt(response, body);
    buf_append_bytes(&response->plain, body);
    return TCP_READ_DATA;
}

enum tcp_read tcp_response_read(struct tcp_response *response, struct bytes *ret_data)
{
    buf_clear(&response->plain);
    while (response->plain.size_bytes == 0 && response->state == TCP_READ_DATA)
        response->state = take_turn(response);
    *ret_data = bytes_of_buf(&response->plain);
    return ret_data->size_bytes > 0 ? TCP_READ_DATA : response->state;
}

void tcp_parser_serve(struct worker_task *task,
                      void (*parse)(struct bytes setup, struct tcp_response *response,
                                    void *result))
{
    size_t result_bytes = 0;
    worker_take(&task->request, &result_bytes, sizeof(result_bytes));
    while (true) {
        struct tcp_response response = {.fd = task->input_fd};
        MEM_AUTO uint8_t *result = MEM_NEW_ARRAY(uint8_t, result_bytes);
        buf_auto_t setup = BUF_INIT;
        struct bytes body;
        (void)receive(response.fd, &body);
        buf_append_bytes(&setup, body);
        parse(bytes_of_buf(&setup), &response, result);
        (void)packet_send(response.fd, PACKET_RESULT, (struct bytes){result, result_bytes});
        tls_session_free(response.tls);
        buf_fini(&response.request);
        buf_fini(&response.plain);
    }
}
