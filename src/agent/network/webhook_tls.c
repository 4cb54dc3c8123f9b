/* Opens the API's TLS connections to webhooks and extension API servers. A job resolves the name,
 * connects and verifies the certificate, which can block or take long. The event loop then takes
 * over the connection. */
#include "src/agent/network/webhook_tls.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "http/stream.h"
#include "seal/digest.h"
#include "shoal/authority_keys.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/network/outbound_checks.h"
#include "tls/authority.h"

/* For each step of connecting. */
#define IDLE_TIMEOUT_MS 10000
/* Bounds the time that one stream takes in an event loop iteration. */
#define TRANSFERS_PER_TURN 8

/* What the job needs. Only the job's thread uses it while the job runs. */
struct dial {
    struct http_url url, endpoint; /* The endpoint's host is "" if there is none. */
    struct address address;
    char *ca_pem;
    bool skips_verification, as_front_proxy;
    struct wire_ring_key authority_key;
    struct http_stream *connection;
    struct error error;
};

struct https_stream {
    LIST_ENTRY(https_stream) entry;
    struct agent *agent;
    struct api_dial_callbacks callbacks;
    struct dial *dial;              /* NULL once the job has ended. */
    struct http_stream *connection; /* Set while `poll` is open or closing. */
    uv_poll_t poll;
    char *host;
    struct api_server server; /* Its address is not set behind an HTTP proxy. */
    bool must_check;          /* The address may have another owner than at the last request. */
    struct buf output;
    size_t sent_bytes; /* The part of `output` that has been sent. */
    bool paused;
    bool is_closed;      /* The API no longer has the stream. */
    atomic_bool stopped; /* No callbacks follow. */
};

/* ---- The front proxy's certificates */

/* Derives a CA that differs from the one that clients trust (proto/keys.md 8). */
static struct tls_authority *derive_authority(const struct wire_ring_key *key)
{
    uint8_t seed[SEAL_DIGEST_BYTES];
    seal_mac(key->secret, bytes_of_string("shoal front proxy 1"), seed);
    struct tls_authority *authority = tls_authority_new(
        seed, tls_authority_begin_s(key->created_wall_ms / 1000, agent_now().wall_ms / 1000));
    explicit_bzero(seed, sizeof(seed));
    return authority;
}

static bool front_proxy_authority(void *context, struct buf *pem)
{
    struct authority_keys keys;
    core_authority_keys(((const struct agent *)context)->core, &keys);
    const size_t count = keys.count;
    for (size_t i = 0; i < count; i++) {
        struct tls_authority *authority = derive_authority(&keys.keys[i]);
        tls_authority_pem(authority, pem);
        tls_authority_free(authority);
    }
    explicit_bzero(&keys, sizeof(keys));
    return count > 0;
}

/* Finds the key that issues certificates. Returns false if there is none yet. */
static bool find_issuing_key(const struct agent *agent, struct wire_ring_key *ret_key)
{
    struct authority_keys keys;
    core_authority_keys(agent->core, &keys);
    const bool exists = keys.count > 0;
    if (exists)
        *ret_key = keys.keys[keys.issuer_index];
    explicit_bzero(&keys, sizeof(keys));
    return exists;
}

/* ---- Connecting */

static int configure_tls(struct dial *dial, struct http_tls **ret_tls)
{
    struct http_tls_options options = {.ca_pem = dial->ca_pem[0] != '\0' ? dial->ca_pem : NULL,
                                       .skip_verify = dial->skips_verification};
    buf_auto_t pem = BUF_INIT;
    if (dial->as_front_proxy) {
        const struct tls_names names = {.names = (const char *const[]){API_FRONT_PROXY_NAME},
                                        .names_count = 1,
                                        .is_client = true};
        struct tls_authority *authority = derive_authority(&dial->authority_key);
        tls_authority_issue(authority, &names, agent_now().wall_ms / 1000, &pem, &pem);
        tls_authority_free(authority);
        options.identity_pem = buf_text(&pem);
    }
    return http_tls_new(&options, ret_tls, &dial->error);
}

static void check_endpoint(void *agent, void *argument)
{
    struct dial *dial = argument;
    (void)outbound_check_endpoint(agent, &dial->address, &dial->error);
}

struct server_check {
    struct api_server *server;
    struct error *error;
    int result;
};

static void check_new_server(void *owner, void *argument)
{
    struct agent *agent = owner;
    struct server_check *check = argument;
    outbound_locate_server(agent, check->server);
    check->result = !agent->closing
                        ? api_check_server(agent->api, check->server, check->error)
                        : error_set(check->error, ERROR_UNAVAILABLE, "the agent is stopping");
}

/* A connection outlives the Service that it has reached, so a later check is not enough. */
static int check_address(void *context, const struct address *address, struct error *error)
{
    struct https_stream *stream = context;
    struct server_check check = {&stream->server, error, -1};
    stream->server.address = *address;
    jobs_call(stream->agent->jobs, check_new_server, &check);
    return check.result;
}

static void dial_run(void *context)
{
    struct https_stream *stream = context;
    struct dial *dial = stream->dial;
    struct http_tls *tls = NULL;
    struct http_request request = {.url = &dial->url,
                                   .scopes = ADDRESS_SCOPES_ALL,
                                   .check_address = check_address,
                                   .context = stream,
                                   .idle_timeout_ms = IDLE_TIMEOUT_MS,
                                   .cancelled = &stream->stopped};
    if (dial->endpoint.host[0] != '\0') {
        if (http_resolve(&dial->endpoint, &stream->stopped, &dial->address, &dial->error) == 0)
            jobs_call(stream->agent->jobs, check_endpoint, dial);
        request.address = &dial->address;
    }
    if (dial->error.code != ERROR_NONE || configure_tls(dial, &tls) < 0)
        return;
    request.tls = tls;
    (void)http_stream_open(&request, &dial->connection, &dial->error);
    http_tls_free(tls);
}

static void dial_free(struct dial *dial)
{
    if (dial->connection != NULL)
        http_stream_close(dial->connection);
    explicit_bzero(&dial->authority_key, sizeof(dial->authority_key));
    mem_free(dial->ca_pem);
    mem_free(dial);
}

static int parse_authority(const char *authority, struct http_url *ret_url, struct error *error)
{
    buf_auto_t url = BUF_INIT;
    buf_printf(&url, "https://%s/", authority);
    return http_url_parse(buf_text(&url), ret_url, error);
}

static int dial_init(struct dial *dial, const struct agent *agent,
                     const struct api_https_target *target, struct error *error)
{
    dial->ca_pem = mem_strdup(target->ca_pem);
    dial->skips_verification = target->skips_verification;
    dial->as_front_proxy = target->as_front_proxy;
    if (target->as_front_proxy && !find_issuing_key(agent, &dial->authority_key))
        return error_set(error, ERROR_UNAVAILABLE, "the cluster has no certificate authority yet");
    if (target->endpoint[0] != '\0' &&
        parse_authority(target->endpoint, &dial->endpoint, error) < 0)
        return -1;
    return parse_authority(target->authority, &dial->url, error);
}

/* ---- Closing */

static void free_if_unused(struct https_stream *stream)
{
    if (!stream->is_closed || stream->dial != NULL || stream->connection != NULL)
        return;
    LIST_REMOVE(stream, entry);
    buf_fini(&stream->output);
    mem_free(stream->host);
    mem_free(stream);
}

static void on_poll_closed(uv_handle_t *handle)
{
    struct https_stream *stream = handle->data;
    http_stream_close(stream->connection);
    stream->connection = NULL;
    free_if_unused(stream);
}

static void stop(struct https_stream *stream)
{
    if (!atomic_exchange(&stream->stopped, true) && stream->connection != NULL)
        uv_close((uv_handle_t *)&stream->poll, on_poll_closed);
}

static void stream_close(void *context, void *handle)
{
    struct https_stream *stream = handle;
    stop(stream);
    stream->is_closed = true;
    free_if_unused(stream);
}

static void end(struct https_stream *stream, const struct error *error)
{
    const struct api_dial_callbacks callbacks = stream->callbacks;
    stream_close(NULL, stream);
    callbacks.on_ended(callbacks.user, error);
}

void https_close(struct agent *agent)
{
    struct https_stream *stream = NULL;
    LIST_FOREACH (stream, &agent->https_streams, entry)
        stop(stream);
}

/* ---- Transfers. A stream with a connection is freed only after its callbacks have returned. */

static void on_poll(uv_poll_t *poll, int status, int events);

static void watch(struct https_stream *stream)
{
    int events =
        (stream->paused ? 0 : UV_READABLE) | (stream->output.size_bytes > 0 ? UV_WRITABLE : 0);
    if (stream->connection != NULL && !stream->stopped)
        (void)uv_poll_start(&stream->poll, events, on_poll);
}

/* Writes pending output to the connection. A failed write discards the output instead of failing
 * the stream, because the server may have sent a response before it closed the connection. */
static void send_output(struct https_stream *stream)
{
    struct error ignored = ERROR_INIT;
    for (int i = 0; i < TRANSFERS_PER_TURN && stream->output.size_bytes > 0; i++) {
        const struct bytes rest = {stream->output.data + stream->sent_bytes,
                                   stream->output.size_bytes - stream->sent_bytes};
        ssize_t size = http_stream_write(stream->connection, rest, &ignored);
        if (size == HTTP_STREAM_AGAIN)
            return;
        stream->sent_bytes += size < 0 ? rest.size_bytes : (size_t)size;
        if (stream->sent_bytes == stream->output.size_bytes) {
            buf_fini(&stream->output);
            stream->sent_bytes = 0;
            stream->callbacks.on_sent(stream->callbacks.user);
            return;
        }
    }
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
    struct https_stream *stream = poll->data;
    struct error error = ERROR_INIT;
    uint8_t data[HTTP_STREAM_READ_BYTES_MIN];
    if (stream->must_check && api_check_server(stream->agent->api, &stream->server, &error) < 0) {
        end(stream, &error);
        return;
    }
    stream->must_check = false;
    /* Reading reports the error of the socket. */
    send_output(stream);
    for (int i = 0; i < TRANSFERS_PER_TURN && !stream->stopped && !stream->paused; i++) {
        ssize_t size = http_stream_read(stream->connection, data, sizeof(data), &error);
        if (size == HTTP_STREAM_AGAIN)
            break;
        if (size > 0)
            stream->callbacks.on_data(stream->callbacks.user, (struct bytes){data, (size_t)size});
        else
            end(stream, size < 0 ? &error : NULL);
    }
    watch(stream);
}

static void dial_ended(void *context)
{
    struct https_stream *stream = context;
    struct dial *dial = stream->dial;
    stream->dial = NULL;
    if (stream->stopped) {
        free_if_unused(stream);
    } else if (dial->connection == NULL) {
        end(stream, &dial->error);
    } else {
        stream->connection = dial->connection;
        dial->connection = NULL;
        ASSERT(uv_poll_init(stream->agent->loop, &stream->poll,
                            http_stream_fd(stream->connection)) == 0);
        stream->poll.data = stream;
        stream->must_check = address_is_set(&stream->server.address);
        watch(stream);
    }
    dial_free(dial);
}

static int stream_open(void *context, const struct api_https_target *target,
                       const struct api_dial_callbacks *callbacks, void **ret_stream,
                       struct error *error)
{
    struct agent *agent = context;
    struct https_stream *stream = MEM_NEW(struct https_stream);
    stream->agent = agent;
    stream->callbacks = *callbacks;
    stream->dial = MEM_NEW(struct dial);
    int result = agent->closing || agent->jobs == NULL
                     ? error_set(error, ERROR_UNAVAILABLE, "the agent is stopping or in safe mode")
                     : dial_init(stream->dial, agent, target, error);
    stream->server.host = stream->host = mem_strdup(stream->dial->url.host);
    if (result == 0 && !jobs_start(agent->jobs, dial_run, dial_ended, stream))
        result = error_set(error, ERROR_UNAVAILABLE, "cannot start a thread");
    if (result < 0) {
        dial_free(stream->dial);
        mem_free(stream->host);
        mem_free(stream);
        return -1;
    }
    LIST_INSERT_HEAD(&agent->https_streams, stream, entry);
    *ret_stream = stream;
    return 0;
}

static void stream_write(void *context, void *handle, struct bytes data)
{
    struct https_stream *stream = handle;
    buf_append_bytes(&stream->output, data);
    if (stream->connection != NULL)
        stream->must_check = address_is_set(&stream->server.address);
    watch(stream);
}

static size_t stream_queued_bytes(void *context, void *handle)
{
    const struct https_stream *stream = handle;
    return stream->output.size_bytes; /* Data that was sent still occupies the buffer. */
}

static void stream_pause(void *context, void *handle, bool paused)
{
    struct https_stream *stream = handle;
    stream->paused = paused;
    watch(stream);
}

const struct api_host_https host_https = {
    .open = stream_open,
    .write = stream_write,
    .queued_bytes = stream_queued_bytes,
    .pause = stream_pause,
    .close = stream_close,
    .front_proxy_authority = front_proxy_authority,
};
