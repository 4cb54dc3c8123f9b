/* Both sides of the worker that changes a TXT record, by RFC 2136 or through an HTTP hook. */
#include "src/features/certificates/agent/record_worker.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>

#include "base/base64.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "base/text.h"
#include "dns/update.h"
#include "http/client.h"
#include "model/kube/shoal.h"
#include "os/file.h"
#include "os/sockaddr.h"
#include "worker/worker.h"

/* How long the provider may be silent, as in lego. */
#define PROVIDER_TIMEOUT_S 30

/* A request is this struct, followed by the provider and the strings of the record. */
struct record_request {
    uint64_t now_wall_s, adds;
};

/* ---- In the worker */

struct record_change {
    struct record_request request;
    const struct kube_acme_provider *provider;
    const char *name;
    struct buf value;
    struct http_tls *tls; /* Only for a hook. */
};

static int call_hook(const struct record_change *change, struct error *error)
{
    const char *endpoint = change->provider->httpreq->endpoint;
    buf_auto_t text = BUF_INIT, login = BUF_INIT, headers = BUF_INIT;
    struct http_url url;
    buf_printf(&text, "%s%s%s", endpoint, endpoint[strlen(endpoint) - 1] == '/' ? "" : "/",
               change->request.adds ? "present" : "cleanup");
    if (http_url_parse(buf_text(&text), &url, error) < 0)
        return -1;
    if (change->provider->data->is_set) {
        base64_decode(change->provider->data->username, &login);
        buf_append_byte(&login, ':');
        base64_decode(change->provider->data->password, &login);
        buf_append_text(&headers, "Authorization: Basic ");
        base64_encode(bytes_of_buf(&login), &headers);
        buf_append_text(&headers, "\r\n");
    }
    json_auto_t *record = json_pack("{s:o, s:s}", "fqdn", json_sprintf("%s.", change->name),
                                    "value", buf_text(&change->value));
    MEM_AUTO char *body = json_dump_text(record, JSON_COMPACT);
    const struct http_request request = {.url = &url,
                                         .headers = buf_text(&headers),
                                         .form = body,
                                         .form_type = "application/json",
                                         .tls = change->tls,
                                         .scopes = ADDRESS_SCOPES_ALL,
                                         .idle_timeout_ms = PROVIDER_TIMEOUT_S * 1000};
    struct http_exchange *exchange = NULL;
    if (http_begin(&request, &exchange, error) < 0)
        return -1;
    /* Tenants see the error, so it must not quote the body, which may have credentials. */
    int status = http_status(exchange);
    http_end(exchange);
    return status / 100 == 2
               ? 0
               : error_set(error, ERROR_UNAVAILABLE, "the hook responded with status %d", status);
}

static int fail_name_server(struct error *error)
{
    return error_set_errno(error, errno == EAGAIN || errno == EINPROGRESS ? ETIMEDOUT : errno,
                           "cannot reach the name server");
}

static int receive_exactly(int fd, uint8_t *ret_data, size_t size_bytes, struct error *error)
{
    ssize_t size = size_bytes > 0 ? recv(fd, ret_data, size_bytes, MSG_WAITALL) : 0;
    if (size < 0)
        return fail_name_server(error);
    return (size_t)size == size_bytes
               ? 0
               : error_set(error, ERROR_CORRUPT, "the name server's response is incomplete");
}

struct name_server {
    struct address address;
    struct dns_tsig_key key;
    uint64_t now_wall_s;
    uint8_t response[DNS_MESSAGE_BYTES_MAX];
    size_t response_bytes;
};

/* Signs the message, sends it over TCP (RFC 1035 4.2.2), and checks the response. */
static int ask_name_server(struct name_server *server, struct buf *message, struct error *error)
{
    const struct timeval timeout = {.tv_sec = PROVIDER_TIMEOUT_S};
    uint8_t mac[DNS_MAC_BYTES_MAX], length[2];
    buf_auto_t framed = BUF_INIT;
    union sockaddr_any sockaddr;
    dns_tsig_sign(&server->key, server->now_wall_s, message, mac);
    buf_append_be(&framed, message->size_bytes, sizeof(length));
    buf_append_bytes(&framed, bytes_of_buf(message));
    fd_auto_t fd = sockaddr_socket(&server->address, SOCK_STREAM, &sockaddr);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) < 0 ||
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) < 0 ||
        connect(fd, &sockaddr.sa, sizeof(sockaddr)) < 0 ||
        send(fd, framed.data, framed.size_bytes, MSG_NOSIGNAL) < 0)
        return fail_name_server(error);
    if (receive_exactly(fd, length, sizeof(length), error) < 0)
        return -1;
    server->response_bytes = load_be(length, sizeof(length));
    if (receive_exactly(fd, server->response, server->response_bytes, error) < 0)
        return -1;
    return dns_tsig_check(&server->key, mac,
                          (struct bytes){server->response, server->response_bytes}, error);
}

static int update_zone(const struct record_change *change, struct error *error)
{
    const struct kube_acme_rfc2136 *settings = change->provider->rfc2136;
    buf_auto_t secret_text = BUF_INIT, secret = BUF_INIT, question = BUF_INIT, update = BUF_INIT;
    base64_decode(change->provider->data->tsig_secret, &secret_text);
    base64_decode(buf_text(&secret_text), &secret);
    struct name_server server = {
        .key = {.is_sha512 = string_equal(settings->tsig_algorithm, "hmac-sha512"),
                .secret = bytes_of_buf(&secret)},
        .now_wall_s = change->request.now_wall_s};
    struct http_url url = {.port = (uint16_t)settings->port};
    struct dns_query query = {.id = (uint16_t)randombytes_random(), .type = DNS_TYPE_SOA};
    struct dns_name zone;
    TEXT_COPY(url.host, settings->nameserver);
    if (secret.size_bytes == 0 || !base64_is_valid(buf_text(&secret_text)))
        return error_set(error, ERROR_INVALID, "the Secret's tsigSecret must be in base64");
    if (!dns_name_parse(settings->tsig_key_name, &server.key.name) ||
        !dns_name_parse(change->name, &query.name))
        return error_set(error, ERROR_INVALID, "its name or tsigKeyName is not a valid DNS name");
    dns_query_write(&query, &question);
    if (http_resolve(&url, NULL, &server.address, error) < 0 ||
        ask_name_server(&server, &question, error) < 0 ||
        dns_update_read_zone((struct bytes){server.response, server.response_bytes}, &query.name,
                             &zone, error) < 0)
        return -1;
    dns_update_write_txt(query.id, &zone, &query.name, buf_text(&change->value),
                         change->request.adds != 0, &update);
    return ask_name_server(&server, &update, error);
}

/* The state lasts until the process exits. */
static int prepare_record_worker(struct worker_task *task, struct error *error)
{
    struct record_change *change = task->state = MEM_NEW(struct record_change);
    struct bytes fields = task->request;
    uint8_t digest[crypto_hash_sha256_BYTES];
    buf_auto_t roots = BUF_INIT;
    worker_take(&fields, &change->request, sizeof(change->request));
    change->provider = KUBE_DECODE(acme_provider, bytes_of_string(worker_take_string(&fields)));
    change->name = worker_take_string(&fields);
    const struct bytes key_authorization = bytes_of_string(worker_take_string(&fields));
    if (sodium_init() < 0)
        return error_set(error, ERROR_INTERNAL, "cannot initialize libsodium");
    crypto_hash_sha256(digest, key_authorization.data, key_authorization.size_bytes);
    base64url_encode((struct bytes){digest, sizeof(digest)}, &change->value);
    if (!change->provider->httpreq->is_set)
        return 0;
    base64_decode(change->provider->httpreq->ca_bundle, &roots);
    return http_tls_new(
        &(struct http_tls_options){.ca_pem = roots.size_bytes > 0 ? buf_text(&roots) : NULL},
        &change->tls, error);
}

static int run_record_worker(struct worker_task *task, struct error *error)
{
    const struct record_change *change = task->state;
    return change->provider->httpreq->is_set ? call_hook(change, error)
                                             : update_zone(change, error);
}

static const struct worker_kind record_client = {"dns-record", WORKER_ACCESS_NETWORK,
                                                 prepare_record_worker, run_record_worker};
WORKER_REGISTER(record_client)

/* ---- In the agent */

int record_worker_change(const json_t *provider, const struct acme_record *record,
                         wall_ms_t now_wall_ms, const atomic_bool *cancelled, struct error *error)
{
    const struct record_request head = {now_wall_ms / 1000, record->adds};
    struct worker_process worker = {.pid = 0};
    struct bytes nothing;
    buf_auto_t request = BUF_INIT;
    MEM_AUTO char *settings = json_dump_text(provider, JSON_COMPACT);
    buf_append(&request, &head, sizeof(head));
    worker_put_string(&request, settings);
    worker_put_string(&request, record->name);
    worker_put_string(&request, record->key_authorization);
    const struct worker_options options = {
        .kind = &record_client, .request = bytes_of_buf(&request), .cancelled = cancelled};
    int type = atomic_load(cancelled) || worker_start(&options, &worker, error) < 0
                   ? -1
                   : worker_receive(&worker.channel, 0, &nothing, error);
    worker_stop(&worker);
    explicit_bzero(request.data, request.size_bytes);
    explicit_bzero(settings, strlen(settings));
    if (type < 0 && atomic_load(cancelled))
        return error_set(error, ERROR_TIMEOUT, "the DNS provider responds too slowly");
    return type > WORKER_DONE ? worker_reject(error) : type;
}
