#include "acme_calls.h"

#include <stdatomic.h>

#include "agent_internal.h"
#include "api/vault.h"
#include "base/memory.h"
#include "http/client.h"
#include "jobs.h"
#include "state/step.h"
#include "tls/certificate.h"
#include "tls/signing_key.h"

#define IDLE_TIMEOUT_MS 20000

struct acme_job {
    struct agent *agent;
    uint64_t ticket;
    struct acme_step step;
    atomic_bool cancelled;
    uv_timer_t timer;
};

struct acme_calls {
    struct acme_host host;
    struct acme_job jobs[ACME_TASKS_MAX]; /* Indexed by ticket. */
};

static const struct acme_crypto acme_openssl = {
    .generate_key = tls_key_generate,
    .describe_key = tls_key_describe,
    .sign = tls_key_sign,
    .create_csr = tls_key_create_csr,
    .read_validity = tls_certificate_read_validity,
    .covers = tls_certificate_covers,
    .verify = tls_certificate_verify_issued,
};

struct https {
    const struct acme_step *step;
    const atomic_bool *cancelled;
    struct http_tls *tls; /* NULL until the first request. */
};

static int parse_url(const struct https *https, const char *text, struct http_url *ret_url,
                     struct error *error)
{
    struct http_url directory;
    if (http_url_parse(buf_text(&https->step->server), &directory, error) < 0 ||
        http_url_parse(text, ret_url, error) < 0)
        return -1;
    if (!http_url_same_origin(ret_url, &directory))
        return error_set(error, ERROR_DENIED, "the CA refers to another server: %.200s", text);
    return 0;
}

static void copy_header(const struct http_exchange *exchange, const char *name, size_t count_max,
                        struct buf *out)
{
    const char *value;
    for (size_t i = 0; i < count_max && (value = http_header(exchange, name, i)) != NULL; i++)
        buf_append_text(out, value);
}

static int send_request(void *context, const char *text, const char *body,
                        struct acme_response *response, struct error *error)
{
    struct https *https = context;
    const struct buf *bundle = &https->step->ca_bundle;
    const struct http_tls_options options = {.ca_pem =
                                                 bundle->size_bytes > 0 ? buf_text(bundle) : NULL};
    struct http_exchange *exchange = NULL;
    struct http_url url;
    if (parse_url(https, text, &url, error) < 0 ||
        (https->tls == NULL && http_tls_new(&options, &https->tls, error) < 0))
        return -1;
    const struct http_request request = {.url = &url,
                                         .form = body,
                                         .form_type = "application/jose+json",
                                         .tls = https->tls,
                                         .scopes = ADDRESS_SCOPES_ALL,
                                         .idle_timeout_ms = IDLE_TIMEOUT_MS,
                                         .cancelled = https->cancelled};
    int result = atomic_load(https->cancelled) ? -1 : http_begin(&request, &exchange, error);
    if (result == 0) {
        response->status = http_status(exchange);
        copy_header(exchange, "Location", 1, &response->location);
        copy_header(exchange, "Replay-Nonce", 1, &response->replay_nonce);
        copy_header(exchange, "Retry-After", 1, &response->retry_after);
        copy_header(exchange, "Link", SIZE_MAX, &response->links);
        result = http_read_all(exchange, ACME_RESPONSE_BYTES_MAX, &response->body, error);
    }
    http_end(exchange);
    if (result < 0 && atomic_load(https->cancelled))
        return error_set(error, ERROR_TIMEOUT, "the CA responds too slowly");
    return result;
}

static wall_ms_t read_clock(void *context)
{
    (void)context;
    return agent_now().wall_ms;
}

/* ---- Jobs */

static void run_call(void *context)
{
    struct acme_job *job = context;
    struct https https = {.step = &job->step, .cancelled = &job->cancelled};
    acme_call(&job->step, &acme_openssl,
              &(struct acme_transport){&https, send_request, read_clock});
    http_tls_free(https.tls);
}

static void report_call(struct acme_job *job, const char *error)
{
    struct acme_step step = job->step; /* The core may reuse the ticket at once. */
    const struct acme_result result = {
        .ticket = job->ticket, .error = error, .object = step.object};
    job->step = (struct acme_step){.object = NULL};
    if (!job->agent->closing) {
        (void)uv_timer_stop(&job->timer);
        agent_step(job->agent, &(struct event){.kind = EVENT_ACME, .acme = &result});
    }
    acme_step_fini(&step);
}

static void on_called(void *context)
{
    report_call(context, NULL);
}

static struct acme_job *job_of(uv_timer_t *timer)
{
    return (struct acme_job *)(void *)((char *)timer - offsetof(struct acme_job, timer));
}

static void on_no_thread(uv_timer_t *timer)
{
    report_call(job_of(timer), "it cannot start a thread");
}

static void on_late(uv_timer_t *timer)
{
    atomic_store(&job_of(timer)->cancelled, true);
}

void acme_calls_start(struct agent *agent, const struct effect *effect)
{
    struct acme_job *job = &agent->acme_calls->jobs[effect->request];
    if (agent->closing)
        return;
    job->ticket = effect->request;
    job->step = acme_step_copy(effect->acme_step);
    atomic_store(&job->cancelled, false);
    if (jobs_start(agent->jobs, run_call, on_called, job))
        (void)uv_timer_start(&job->timer, on_late, effect->duration_ms, 0);
    else
        (void)uv_timer_start(&job->timer, on_no_thread, 0, 0);
}

/* ---- The host */

static int open_object(void *context, const char *key, json_t *object, struct error *error)
{
    return vault_open(&((struct agent *)context)->api_host, key, object, error);
}

static int seal_object(void *context, const char *key, struct bytes canonical, struct buf *sealed,
                       struct error *error)
{
    return vault_seal(&((struct agent *)context)->api_host, key, canonical, sealed, error);
}

const struct acme_host *acme_calls_open(struct agent *agent)
{
    struct acme_calls *calls = agent->acme_calls = MEM_NEW(struct acme_calls);
    calls->host = (struct acme_host){&acme_openssl, agent, open_object, seal_object};
    for (size_t i = 0; i < ACME_TASKS_MAX; i++) {
        calls->jobs[i].agent = agent;
        agent_timer_init(agent, &calls->jobs[i].timer);
    }
    return &calls->host;
}

void acme_calls_close(struct agent *agent)
{
    for (size_t i = 0; i < ACME_TASKS_MAX && agent->acme_calls != NULL; i++)
        atomic_store(&agent->acme_calls->jobs[i].cancelled, true);
}

void acme_calls_free(struct agent *agent)
{
    for (size_t i = 0; i < ACME_TASKS_MAX && agent->acme_calls != NULL; i++)
        acme_step_fini(&agent->acme_calls->jobs[i].step);
    mem_free(agent->acme_calls);
}
