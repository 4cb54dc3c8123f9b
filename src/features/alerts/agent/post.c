/* Posts alerts to webhooks on a worker thread, and passes the feature's effects to the alerter. */

#include "base/bytes.h"
#include "base/memory.h"
#include "http/client.h"
#include "src/agent/agent_internal.h"
#include "src/agent/hooks.h"
#include "src/agent/jobs.h"
#include "src/features/alerts/api/alerter.h"
#include "src/features/alerts/core/alerts.h"

#define IDLE_TIMEOUT_MS 10000

struct webhook {
    struct http_url url;
    struct buf body;
    const atomic_bool *cancelled;
    struct error error;
    void (*done)(void *user, const struct error *error);
    void *user;
};

/* Follows no redirect and ignores the response's body, which could repeat the secret URL. */
static void run(void *context)
{
    struct webhook *webhook = context;
    struct http_tls *tls = NULL;
    struct http_exchange *exchange = NULL;
    if (webhook->url.tls &&
        http_tls_new(&(struct http_tls_options){.ca_file = NULL}, &tls, &webhook->error) < 0)
        return;
    const struct http_request request = {.url = &webhook->url,
                                         .form = buf_text(&webhook->body),
                                         .form_type = "application/json",
                                         .tls = tls,
                                         .scopes = ADDRESS_SCOPES_ALL,
                                         .idle_timeout_ms = IDLE_TIMEOUT_MS,
                                         .bytes_per_ms_min = 1,
                                         .cancelled = webhook->cancelled};
    if (http_begin(&request, &exchange, &webhook->error) == 0 && http_status(exchange) / 100 != 2)
        error_set(&webhook->error, ERROR_UNAVAILABLE, "HTTP status %d", http_status(exchange));
    http_end(exchange);
    http_tls_free(tls);
}

static void finish(void *context)
{
    struct webhook *webhook = context;
    webhook->done(webhook->user, webhook->error.code != ERROR_NONE ? &webhook->error : NULL);
    buf_fini(&webhook->body);
    mem_free(webhook);
}

static void webhook_post(void *context, const char *url, struct bytes body,
                         void (*done)(void *user, const struct error *error), void *user)
{
    struct agent *agent = context;
    struct webhook *webhook = MEM_NEW(struct webhook);
    struct error quoted = ERROR_INIT; /* The parser's message quotes the URL. */
    webhook->cancelled = jobs_closing(agent->jobs);
    webhook->done = done;
    webhook->user = user;
    buf_append_bytes(&webhook->body, body);
    if (http_url_parse(url, &webhook->url, &quoted) < 0)
        error_set(&webhook->error, ERROR_INVALID, "the URL's host or port is invalid");
    else if (jobs_start(agent->jobs, run, finish, webhook))
        return;
    else
        error_set(&webhook->error, ERROR_UNAVAILABLE, "cannot start a thread");
    finish(webhook);
}

static void extend_api(struct api_host *host)
{
    host->post = webhook_post;
}

static void execute(struct agent *agent, const struct effect *effect)
{
    if (agent->api != NULL)
        alerter_execute(agent->api, effect);
}

const struct agent_hooks alerts_agent = {
    .extend_api = extend_api, .core = &alerts_core, .execute = execute};
