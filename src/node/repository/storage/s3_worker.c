#include "src/node/repository/storage/s3_worker.h"

#include "base/bytes.h"
#include "base/text.h"
#include "http/client.h"
#include "repository/s3.h"

/* A transfer that is slower than 128 kbit/s times out. */
#define BYTES_PER_MS_MIN 16
#define ERROR_BYTES_MAX  ((size_t)16 << 10)

/* A request is this struct, the method, the headers and the prefix. A second message has its body.
 */
struct exchange_head {
    struct http_url url;
    unsigned int scopes;
    uint32_t idle_timeout_ms;
    size_t response_bytes_max; /* 0 if the response is not wanted. */
};

/* The response to a listing has this struct and a NUL-terminated name for each entry. The last is
 * not an entry, and its name is the continuation token. */
struct listed_entry {
    uint64_t is_directory, size_bytes;
    wall_ms_t modified_ms;
};

/* ---- In the worker */

/* ERROR_UNAVAILABLE means that the request is worth repeating. */
static enum error_code classify(int status, const char *code)
{
    static const char *const transient[] = {"RequestTimeout", "BadDigest", "IncompleteBody",
                                            "XAmzContentSHA256Mismatch", NULL};
    if (status == 507 || strstr(code, "Quota") != NULL || strstr(code, "StorageFull") != NULL)
        return ERROR_NO_SPACE;
    if ((status >= 500 && status != 501) || status == 408 || status == 429 ||
        string_in_list(code, transient))
        return ERROR_UNAVAILABLE;
    /* Any other 404 comes from a missing bucket or a wrong endpoint. */
    if (status == 404 && string_equal(code, "NoSuchKey"))
        return ERROR_NOT_FOUND;
    if (status == 401 || status == 403)
        return ERROR_DENIED;
    return status == 416 ? ERROR_CORRUPT : ERROR_INVALID;
}

static int fail_with_response(struct http_exchange *exchange, struct error *error)
{
    static const char *const advice[ERROR_INTERNAL + 1] = {
        [ERROR_DENIED] = "; check the credentials, their permissions and this node's clock",
        [ERROR_INVALID] = "; check the endpoint, the bucket and the region",
        [ERROR_NO_SPACE] = "; the bucket is full"};
    char code[64], message[200];
    buf_auto_t body = BUF_INIT;
    (void)http_read_all(exchange, ERROR_BYTES_MAX, &body, error);
    s3_element_text(bytes_of_buf(&body), "Code", code, sizeof(code));
    s3_element_text(bytes_of_buf(&body), "Message", message, sizeof(message));
    enum error_code kind = classify(http_status(exchange), code);
    return error_set(error, kind, "the server responded with %d%s%s%s%s%s%s", http_status(exchange),
                     code[0] != '\0' ? " " : "", code, message[0] != '\0' ? " (" : "", message,
                     message[0] != '\0' ? ")" : "", advice[kind] != NULL ? advice[kind] : "");
}

/* Keeps an unknown host or invalid HTTP from being mistaken for a missing or damaged file. */
static int fail_with_connection(struct error *error)
{
    if (error->code == ERROR_LIMIT)
        return error_set(error, ERROR_CORRUPT, "the response is too large");
    if (error->code == ERROR_NOT_FOUND || error->code == ERROR_CORRUPT)
        error->code = ERROR_UNAVAILABLE;
    return -1;
}

static int put_listed_entry(void *context, const struct storage_entry *entry, struct error *error)
{
    const struct listed_entry listed = {entry->is_directory, entry->size_bytes, entry->modified_ms};
    buf_append(context, &listed, sizeof(listed));
    buf_append(context, entry->name, strlen(entry->name) + 1);
    return 0;
}

/* Replaces the XML in `response` with its entries, which are shorter. */
static int convert_listing(struct buf *response, const char *prefix, struct error *error)
{
    buf_auto_t entries = BUF_INIT, token = {.limit_bytes = S3_TOKEN_BYTES_MAX};
    const struct storage_listing listing = {.visit = put_listed_entry, .context = &entries};
    if (s3_parse_listing(bytes_of_buf(response), prefix, &listing, &token, error) < 0)
        return -1;
    (void)put_listed_entry(&entries, &(struct storage_entry){.name = buf_text(&token)}, error);
    buf_clear(response);
    buf_append_bytes(response, bytes_of_buf(&entries));
    return 0;
}

static int fetch_response(const struct http_request *request, struct buf *response,
                          struct error *error)
{
    struct http_exchange *exchange = NULL;
    int result = 0;
    if (http_begin(request, &exchange, error) < 0)
        return fail_with_connection(error);
    if (http_status(exchange) / 100 != 2)
        result = fail_with_response(exchange, error);
    else if (response->limit_bytes > 0 &&
             http_read_all(exchange, response->limit_bytes, response, error) < 0)
        result = fail_with_connection(error);
    http_end(exchange);
    return result;
}

/* Fails only if the channel does. */
static int serve_s3_request(struct worker_task *task, struct error *error)
{
    struct exchange_head head;
    struct bytes fields;
    buf_auto_t strings = BUF_INIT;
    if (worker_receive(&task->channel, UINT32_MAX, &fields, error) < 0)
        return -1;
    worker_take(&fields, &head, sizeof(head));
    buf_append_bytes(&strings, fields);
    fields = bytes_of_buf(&strings);
    struct http_request request = {.url = &head.url,
                                   .tls = task->state,
                                   .scopes = head.scopes,
                                   .idle_timeout_ms = head.idle_timeout_ms,
                                   .bytes_per_ms_min = BYTES_PER_MS_MIN};
    request.method = worker_take_string(&fields);
    request.headers = worker_take_string(&fields);
    const char *prefix = worker_take_string(&fields);
    if (worker_receive(&task->channel, UINT32_MAX, &request.body, error) < 0)
        return -1;
    buf_auto_t response = {.limit_bytes = head.response_bytes_max};
    if (fetch_response(&request, &response, error) == 0 &&
        (prefix == NULL || convert_listing(&response, prefix, error) == 0))
        return worker_send(&task->channel, WORKER_DONE, response.data, response.size_bytes, error);
    worker_finish(&task->channel, -1, error);
    return 0;
}

/* The request is empty without TLS. */
static int prepare_s3_worker(struct worker_task *task, struct error *error)
{
    struct http_tls *tls = NULL;
    struct bytes request = task->request;
    if (request.size_bytes > 0 &&
        http_tls_new(&(struct http_tls_options){.ca_pem = worker_take_string(&request)}, &tls,
                     error) < 0)
        return -1;
    task->state = tls;
    return 0;
}

static int run_s3_worker(struct worker_task *task, struct error *error)
{
    worker_finish(&task->channel, 0, error);
    while (serve_s3_request(task, error) == 0)
        *error = ERROR_INIT;
    return -1;
}

static const struct worker_kind s3_client = {"s3", WORKER_ACCESS_NETWORK, prepare_s3_worker,
                                             run_s3_worker};
WORKER_REGISTER(s3_client)

/* ---- In the parent */

int s3_worker_start(struct s3_worker *worker, struct error *error)
{
    buf_auto_t request = BUF_INIT;
    struct bytes ready;
    if (worker->process.pid != 0)
        return 0;
    if (worker->uses_tls)
        worker_put_string(&request, worker->ca_pem);
    const struct worker_options options = {.kind = &s3_client, .request = bytes_of_buf(&request)};
    if (worker_start(&options, &worker->process, error) == 0 &&
        worker_receive(&worker->process.channel, 0, &ready, error) >= 0)
        return 0;
    worker_stop(&worker->process);
    return -1;
}

int s3_worker_exchange(struct s3_worker *worker, const struct s3_exchange *exchange,
                       struct error *error)
{
    struct worker_channel *channel = &worker->process.channel;
    struct exchange_head head = {.scopes = worker->scopes,
                                 .idle_timeout_ms = exchange->idle_timeout_ms};
    buf_auto_t request = BUF_INIT;
    struct bytes reply;
    if (s3_worker_start(worker, error) < 0)
        return -1;
    head.url = *exchange->url;
    if (exchange->response != NULL)
        head.response_bytes_max = exchange->response->limit_bytes > 0
                                      ? exchange->response->limit_bytes
                                      : BUF_LIMIT_BYTES_DEFAULT;
    buf_append(&request, &head, sizeof(head));
    worker_put_string(&request, exchange->method);
    worker_put_string(&request, exchange->headers);
    worker_put_string(&request, exchange->prefix);
    channel->cancelled = exchange->cancelled;
    if (worker_send(channel, 1, request.data, request.size_bytes, error) < 0 ||
        worker_send(channel, 1, exchange->body.data, exchange->body.size_bytes, error) < 0 ||
        worker_receive(channel, head.response_bytes_max, &reply, error) < 0) {
        /* After these, the channel may be in the middle of a message. */
        if (error->code == ERROR_DENIED || error->code == ERROR_IO || error->code == ERROR_INTERNAL)
            worker_stop(&worker->process);
        return -1;
    }
    if (exchange->response != NULL) {
        buf_clear(exchange->response);
        buf_append_bytes(exchange->response, reply);
    }
    return 0;
}

int s3_worker_visit(const struct buf *response, const struct storage_listing *listing,
                    struct buf *token, struct error *error)
{
    struct listed_entry listed;
    for (size_t at = 0; at + sizeof(listed) < response->size_bytes;) {
        const char *name = buf_text(response) + at + sizeof(listed);
        memcpy(&listed, response->data + at, sizeof(listed));
        at += sizeof(listed) + strlen(name) + 1;
        if (at == response->size_bytes) {
            buf_clear(token);
            buf_append_text(token, name);
            return token->overflowed ? worker_reject(error) : 0;
        }
        const struct storage_entry entry = {.name = name,
                                            .is_directory = listed.is_directory != 0,
                                            .size_bytes = listed.size_bytes,
                                            .modified_ms = listed.modified_ms};
        if (listing->visit(listing->context, &entry, error) < 0)
            return -1;
    }
    return worker_reject(error);
}
