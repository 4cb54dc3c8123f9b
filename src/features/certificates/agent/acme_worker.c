/* Both sides of the worker that talks to the CA. Its responses are parsed in a sandbox, and the
 * agent accepts from the worker only what a call may change. */
#include "src/features/certificates/agent/acme_worker.h"

#include <signal.h>
#include <sys/time.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "http/client.h"
#include "model/encoding/json_slice.h"
#include "model/kube/shoal.h"
#include "os/clock.h"
#include "tls/certificate.h"
#include "tls/signing_key.h"
#include "worker/worker.h"

#define IDLE_TIMEOUT_MS 20000
/* An order with a certificate chain of the largest response, escaped. */
#define ORDER_BYTES_MAX (8 * ACME_RESPONSE_BYTES_MAX)

/* A request is this struct, followed by the step's object and strings. */
struct acme_request {
    uint64_t duration_ms, revision, may_be_placed;
    uint64_t
        clock_offset_ms; /* From the monotonic clock to the agent's, which it may have corrected. */
};

const struct acme_crypto acme_openssl = {
    .generate_key = tls_key_generate,
    .describe_key = tls_key_describe,
    .sign = tls_key_sign,
    .create_csr = tls_key_create_csr,
    .read_validity = tls_certificate_read_validity,
    .covers = tls_certificate_covers,
    .verify = tls_certificate_verify_issued,
};

/* ---- In the worker */

struct https {
    struct acme_step step;
    struct http_tls *tls; /* If it is NULL, each request fails with `tls_error`. */
    struct error tls_error;
    uint64_t clock_offset_ms;
};

static atomic_bool is_late;

static int parse_url(const struct https *https, const char *text, struct http_url *ret_url,
                     struct error *error)
{
    struct http_url directory;
    if (http_url_parse(buf_text(&https->step.server), &directory, error) < 0 ||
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
    struct http_exchange *exchange = NULL;
    struct http_url url;
    if (parse_url(https, text, &url, error) < 0)
        return -1;
    if (https->tls == NULL) {
        *error = https->tls_error;
        return -1;
    }
    const struct http_request request = {.url = &url,
                                         .form = body,
                                         .form_type = "application/jose+json",
                                         .tls = https->tls,
                                         .scopes = ADDRESS_SCOPES_ALL,
                                         .idle_timeout_ms = IDLE_TIMEOUT_MS,
                                         .cancelled = &is_late};
    int result = atomic_load(&is_late) ? -1 : http_begin(&request, &exchange, error);
    if (result == 0) {
        response->status = http_status(exchange);
        copy_header(exchange, "Location", 1, &response->location);
        copy_header(exchange, "Replay-Nonce", 1, &response->replay_nonce);
        copy_header(exchange, "Retry-After", 1, &response->retry_after);
        copy_header(exchange, "Link", SIZE_MAX, &response->links);
        result = http_read_all(exchange, ACME_RESPONSE_BYTES_MAX, &response->body, error);
    }
    http_end(exchange);
    if (result < 0 && atomic_load(&is_late))
        return error_set(error, ERROR_TIMEOUT, "the CA responds too slowly");
    return result;
}

static wall_ms_t read_clock(void *context)
{
    return monotonic_ms() + ((const struct https *)context)->clock_offset_ms;
}

static void on_alarm(int number)
{
    atomic_store(&is_late, true);
}

/* The state lasts until the process exits. */
static int prepare_acme_worker(struct worker_task *task, struct error *error)
{
    struct https *https = task->state = MEM_NEW(struct https);
    struct acme_step *step = &https->step;
    struct buf *const strings[] = {&step->server, &step->ca_bundle, &step->email,
                                   &step->account_key};
    struct bytes fields = task->request;
    struct acme_request request;
    worker_take(&fields, &request, sizeof(request));
    https->clock_offset_ms = request.clock_offset_ms;
    *step = (struct acme_step){.object = json_loads(worker_take_string(&fields), 0, NULL),
                               .revision = request.revision,
                               .may_be_placed = request.may_be_placed != 0};
    for (size_t i = 0; i < ARRAY_LENGTH(strings); i++)
        buf_append_text(strings[i], worker_take_string(&fields));
    const struct http_tls_options options = {
        .ca_pem = step->ca_bundle.size_bytes > 0 ? buf_text(&step->ca_bundle) : NULL};
    (void)http_tls_new(&options, &https->tls, &https->tls_error);
    const struct itimerval timer = {.it_value = {(time_t)(request.duration_ms / 1000),
                                                 (suseconds_t)(request.duration_ms % 1000 * 1000)}};
    return signal(SIGALRM, on_alarm) == SIG_ERR || setitimer(ITIMER_REAL, &timer, NULL) < 0
               ? error_set(error, ERROR_INTERNAL, "cannot limit the duration of the call")
               : 0;
}

static int run_acme_worker(struct worker_task *task, struct error *error)
{
    struct https *https = task->state;
    acme_call(&https->step, &acme_openssl,
              &(struct acme_transport){.context = https, .send = send_request, .now = read_clock});
    MEM_AUTO char *text = json_dump_text(https->step.object, JSON_COMPACT);
    return worker_send(&task->channel, 1, text, text != NULL ? strlen(text) : 0, error);
}

static const struct worker_kind acme_client = {"acme", WORKER_ACCESS_NETWORK, prepare_acme_worker,
                                               run_acme_worker};
WORKER_REGISTER(acme_client)

/* ---- In the agent */

static bool is_only_for(struct kube_acme_challenge_list challenges, struct model_strings hosts)
{
    KUBE_FOREACH (challenge, challenges)
        if (!model_strings_contain(&hosts, challenge->host))
            return false;
    return challenges.count <= hosts.count;
}

/* Takes only what a call may change. The challenges and records will be published, so one for
 * another host would prove the ownership of that host. */
static int take_outcome(json_t *order, struct bytes text, struct error *error)
{
    /* Parsing removes duplicate keys, so that what is checked is what is stored. */
    json_auto_t *tree = json_loadb((const char *)text.data, text.size_bytes, 0, NULL);
    KUBE_LOCAL_TREE(acme_order, outcome, tree);
    KUBE_LOCAL_TREE(acme_order, before, order);
    const struct kube_acme_order_status *status = outcome->status;
    if (kube_check(status, &ERROR_INIT) < 0 ||
        !is_only_for(status->challenges, before->spec->hosts) ||
        !is_only_for(status->records, before->spec->dns01->hosts))
        return worker_reject(error);
    json_object_set_new(order, "status", slice_parse(status->json));
    if (outcome->data.size_bytes == 0)
        json_object_del(order, "data");
    return 0;
}

int acme_worker_call(struct acme_step *step, wall_ms_t now_wall_ms, uint64_t duration_ms,
                     const atomic_bool *cancelled, struct error *error)
{
    const struct acme_request head = {duration_ms, step->revision, step->may_be_placed,
                                      now_wall_ms - monotonic_ms()};
    const struct buf *const strings[] = {&step->server, &step->ca_bundle, &step->email,
                                         &step->account_key};
    struct worker_process worker = {.pid = 0};
    struct bytes outcome;
    buf_auto_t request = BUF_INIT;
    MEM_AUTO char *object = json_dump_text(step->object, JSON_COMPACT);
    buf_append(&request, &head, sizeof(head));
    worker_put_string(&request, object);
    for (size_t i = 0; i < ARRAY_LENGTH(strings); i++)
        worker_put_string(&request, buf_text(strings[i]));
    const struct worker_options options = {
        .kind = &acme_client, .request = bytes_of_buf(&request), .cancelled = cancelled};
    int result = worker_start(&options, &worker, error) < 0 ||
                         worker_receive(&worker.channel, ORDER_BYTES_MAX, &outcome, error) < 0
                     ? -1
                     : take_outcome(step->object, outcome, error);
    worker_stop(&worker);
    explicit_bzero(request.data, request.size_bytes);
    return result;
}
