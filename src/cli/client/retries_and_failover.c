/* Sends a request to the agent, repeats it where that is safe, and turns the response into a result
 * or an error. client.c carries out each attempt. */
#include "src/cli/client/client.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json/parse.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "http1/response.h"
#include "model/encoding/json_writer.h"
#include "model/object/harm.h"
#include "src/cli/client/client_internal.h"

/* How long a request is retried while the agent responds with 503 and Retry-After. A node needs
 * about a minute to receive the largest state at 100 Mbit/s. */
#define RETRY_MS_MAX   300000
#define RETRY_PAUSE_MS 250
/* The agent or a NAT gateway may have dropped an idle connection, and a write is never repeated.
 * A write therefore gets a new connection after this time. */
#define WRITE_REUSE_MS_MAX 5000

/* Extracts the text from `299 - "text"`, removing backslash escapes (RFC 7234 5.5, RFC 7230
 * 3.2.6). */
static char *warning_text(const char *value)
{
    const char *first = strchr(value, '"');
    if (first == NULL)
        return mem_strdup(value);
    char *text = mem_strdup(first + 1);
    char *end = text;
    for (const char *c = text; *c != '\0' && *c != '"'; c++) {
        if (*c == '\\' && c[1] != '\0')
            c++;
        *end++ = *c;
    }
    *end = '\0';
    return text;
}

static void take_response(struct client *client, struct client_response *response)
{
    const struct http1_response *http = &client->http;
    const char *result = http1_response_header(http, "Shoal-Result", 0);
    *response = (struct client_response){
        .status = http->status, .cause = cause_parse(http1_response_header(http, CAUSE_HEADER, 0))};
    TEXT_COPY(response->result, string_or_empty(result));
    response->body = client->body;
    client->body = (struct buf){.limit_bytes = RESPONSE_BODY_BYTES_MAX};
    response->warnings = MEM_NEW_ARRAY(char *, HTTP1_HEADERS_MAX);
    const char *warning = NULL;
    while ((warning = http1_response_header(http, "Warning", response->warnings_count)) != NULL)
        response->warnings[response->warnings_count++] = warning_text(warning);
    if (response->cause == CAUSE_NODE_BEHIND && !client->was_behind) {
        client->was_behind = true;
        if (client->on_behind != NULL)
            client->on_behind(client->on_behind_context);
    }
}

/* Leaves the current node if the transport knows another. */
static bool fail_over(struct client *client)
{
    if (client->transport.fail_over == NULL ||
        !client->transport.fail_over(client->transport.context))
        return false;
    client_drop_stream(client);
    return true;
}

/* Decides whether to repeat a request that failed on an open connection. Only a GET is safe to
 * repeat, and only if none of the response has been passed on. */
static bool should_repeat(struct client *client, const struct client_request *request,
                          bool was_reused, const struct error *error)
{
    if (!client->failed || client->interrupted || client->received ||
        !string_equal(request->method, "GET"))
        return false;
    return (was_reused && error->code != ERROR_TIMEOUT) || fail_over(client);
}

static int request_once(struct client *client, const struct client_request *request,
                        struct client_response *ret_response, struct error *error)
{
    if (client_now_ms(client) - client->idle_since_ms >= WRITE_REUSE_MS_MAX &&
        !string_equal(request->method, "GET"))
        client_drop_stream(client);
    bool was_reused = client->stream != NULL;
    struct error failure = ERROR_INIT;
    if (client_exchange(client, request, &failure) < 0 &&
        (!should_repeat(client, request, was_reused, &failure) ||
         client_exchange(client, request, &failure) < 0)) {
        *error = failure;
        return -1;
    }
    take_response(client, ret_response);
    return 0;
}

/* Returns true for a 503 with Retry-After, which means that the agent did not act on the request. A
 * streamed body cannot be retried. */
static bool should_retry(const struct client *client, const struct client_request *request)
{
    return client->http.status == 503 && request->body_next == NULL && !request->is_proxied &&
           http1_response_header(&client->http, "Retry-After", 0) != NULL;
}

static int request_with_retries(struct client *client, const struct client_request *request,
                                struct client_response *ret_response, struct error *error)
{
    uint64_t until_ms = client_now_ms(client) + RETRY_MS_MAX;
    for (bool first = true;; first = false) {
        struct error reason = ERROR_INIT;
        if (request_once(client, request, ret_response, error) < 0)
            return -1;
        if (!should_retry(client, request) || client->interrupted ||
            client_now_ms(client) >= until_ms)
            return 0;
        if (first && client->on_wait != NULL && client_response_check(ret_response, &reason) < 0)
            client->on_wait(client->on_wait_context, reason.message);
        client_response_fini(ret_response);
        (void)fail_over(client);
        client_sleep(client, RETRY_PAUSE_MS);
    }
}

int client_request(struct client *client, const struct client_request *given,
                   struct client_response *ret_response, struct error *error)
{
    struct client_request request = *given;
    buf_auto_t text = {.limit_bytes = SIZE_MAX / 2}; /* The agent enforces the limit. */
    if (request.json != NULL) {
        model_json_write(request.json, &text);
        request.body = bytes_of_buf(&text);
    }
    client->asks = client->on_harm != NULL && request.body_next == NULL &&
                   !string_equal(request.method, "GET");
    if (request_with_retries(client, &request, ret_response, error) < 0)
        return -1;
    if (!client->asks || ret_response->status != MODEL_CONFIRM_STATUS)
        return 0;
    int result = client->on_harm(client->on_harm_context, ret_response, error);
    client_response_fini(ret_response);
    client->asks = false;
    uv_update_time(&client->loop); /* The user may have taken a long time. */
    return result < 0 ? -1 : request_with_retries(client, &request, ret_response, error);
}

void client_on_harm(struct client *client, client_harm_handler on_harm, void *context)
{
    client->on_harm = on_harm;
    client->on_harm_context = context;
}

void client_on_wait(struct client *client, void (*on_wait)(void *context, const char *reason),
                    void *context)
{
    client->on_wait = on_wait;
    client->on_wait_context = context;
}

void client_on_behind(struct client *client, void (*on_behind)(void *context), void *context)
{
    client->on_behind = on_behind;
    client->on_behind_context = context;
}

void client_response_fini(struct client_response *response)
{
    for (size_t i = 0; i < response->warnings_count; i++)
        mem_free(response->warnings[i]);
    mem_free(response->warnings);
    buf_fini(&response->body);
}

/* ---- Interpreting responses */

static enum error_code code_of(int status, const char *reason)
{
    static const struct {
        int status;
        enum error_code code;
    } table[] = {
        {400, ERROR_INVALID},     {401, ERROR_DENIED},      {403, ERROR_DENIED},
        {404, ERROR_NOT_FOUND},   {405, ERROR_UNSUPPORTED}, {409, ERROR_CONFLICT},
        {413, ERROR_LIMIT},       {422, ERROR_INVALID},     {429, ERROR_LIMIT},
        {502, ERROR_UNAVAILABLE}, {503, ERROR_UNAVAILABLE}, {504, ERROR_TIMEOUT},
        {507, ERROR_NO_SPACE},
    };
    if (status == 409 && string_equal(reason, "AlreadyExists"))
        return ERROR_EXISTS;
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++)
        if (table[i].status == status)
            return table[i].code;
    return ERROR_INTERNAL;
}

int client_response_check(const struct client_response *response, struct error *error)
{
    if (is_success(response->status))
        return 0;
    json_auto_t *json = json_parse_buf(&response->body);
    const char *message = json_string_value(json_object_get(json, "message"));
    const char *reason = json_string_value(json_object_get(json, "reason"));
    enum error_code code = code_of(response->status, string_or_empty(reason));
    if (response->status == 401 &&
        (message == NULL || strchr(message, ':') == NULL)) /* No reason. */
        error_set(error, code,
                  "the token has expired or was revoked; get a new one with `shoal "
                  "kubeconfig`");
    else if (message != NULL)
        error_set_cause(error, code, response->cause, "%s", message);
    else
        error_set(error, code, "the agent responded with HTTP status %d and no message",
                  response->status);
    return -1;
}

int client_fetch(struct client *client, const struct client_request *request,
                 struct client_response *ret_response, struct error *error)
{
    if (client_request(client, request, ret_response, error) < 0)
        return -1;
    int result = client_response_check(ret_response, error);
    if (result < 0)
        client_response_fini(ret_response);
    return result;
}

int client_call(struct client *client, const struct client_request *request, json_t **ret_json,
                struct error *error)
{
    struct client_response response;
    json_error_t problem;
    if (client_request(client, request, &response, error) < 0)
        return -1;
    int result = client_response_check(&response, error);
    if (result == 0 && ret_json != NULL) {
        json_t *json = json_loadb(buf_text(&response.body), response.body.size_bytes, 0, &problem);
        if (json_is_object(json)) {
            *ret_json = json;
        } else {
            result = error_set(error, ERROR_CORRUPT, "invalid response from %s: %s",
                               client->address, json != NULL ? "not a JSON object" : problem.text);
            json_decref(json);
        }
    }
    client_response_fini(&response);
    return result;
}

int client_get(struct client *client, const char *path, json_t **ret_json, struct error *error)
{
    const struct client_request request = {.method = "GET", .path = path};
    return client_call(client, &request, ret_json, error);
}

int client_call_json(struct client *client, const char *method, const char *path, json_t *body,
                     json_t **ret_json, struct error *error)
{
    json_auto_t *owned = body;
    const struct client_request request = {
        .method = method, .path = path, .content_type = "application/json", .json = owned};
    return client_call(client, &request, ret_json, error);
}

int client_patch(struct client *client, const char *path, const char *patch, struct error *error)
{
    const struct client_request request = {.method = "PATCH",
                                           .path = path,
                                           .content_type = "application/merge-patch+json",
                                           .body = bytes_of_string(patch)};
    return client_call(client, &request, NULL, error);
}

int client_delete(struct client *client, const char *path, struct error *error)
{
    const struct client_request request = {.method = "DELETE", .path = path};
    return client_call(client, &request, NULL, error);
}

int client_follow(struct client *client, const char *path,
                  bool (*consume)(void *context, struct bytes data), void *context,
                  struct error *error)
{
    const struct client_request request = {.method = "GET",
                                           .path = path,
                                           .on_body = consume,
                                           .context = context,
                                           .idle_timeout_ms = CLIENT_IDLE_TIMEOUT_NEVER};
    return client_call(client, &request, NULL, error);
}
