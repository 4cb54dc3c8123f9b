#include "mlflow.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/memory.h"
#include "configs.h"
#include "http/client.h"
#include "jobs.h"
#include "nfsservers.h"
#include "outbound.h"
#include "spec/field.h"
#include "spec/mlflow.h"
#include "spec/owner.h"

/* Maximum concurrent exports. The controller requests the others again. */
#define SENDINGS_MAX 8
/* Timeout for an unresponsive server. */
#define SILENCE_MS       10000
#define ANSWER_BYTES_MAX ((size_t)1 << 20)

struct mlflow_sending {
    struct agent *agent;
    char run_key[SPEC_KEY_TEXT_BYTES_MAX], progress_key[SPEC_KEY_TEXT_BYTES_MAX];
    char uid[SPEC_UID_TEXT_BYTES];
    json_t *run, *status;
    char base[HTTP_TARGET_BYTES_MAX]; /* "http://10.0.0.1:5000" */
    struct address server;            /* Resolved and checked once, then used for all requests. */
    struct buf headers;
    char run_id[64];
    struct error error;
    struct mlflow_sending *next;
};

/* ---- in a job */

static void resolve(void *context)
{
    struct mlflow_sending *sending = context;
    struct http_url url;
    if (http_url_parse(sending->base, &url, &sending->error) == 0)
        (void)http_resolve(&url, jobs_closing(sending->agent->jobs), &sending->server,
                           &sending->error);
}

/* Sends a POST if there is a body, or else a GET. Returns NULL on error, with ERROR_NOT_FOUND for
 * status 404. */
static json_t *ask(const struct mlflow_sending *sending, const char *path, const json_t *body,
                   struct error *error)
{
    struct buf text = BUF_INIT, answer = BUF_INIT;
    struct http_url url;
    struct http_tls *tls = NULL;
    struct http_exchange *exchange = NULL;
    char *form = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
    json_t *json = NULL;
    buf_printf(&text, "%s/api/2.0/mlflow/%s", sending->base, path);
    int result = http_url_parse(buf_text(&text), &url, error);
    if (result == 0 && url.tls)
        result = http_tls_new(&(struct http_tls_options){.ca_file = NULL}, &tls, error);
    const struct http_request request = {.url = &url,
                                         .headers = buf_text(&sending->headers),
                                         .form = form,
                                         .form_type = "application/json",
                                         .tls = tls,
                                         .scopes = ADDRESS_SCOPES_TENANT,
                                         .address = &sending->server,
                                         .silence_ms_max = SILENCE_MS,
                                         .cancelled = jobs_closing(sending->agent->jobs)};
    if (result == 0 && http_begin(&request, &exchange, error) == 0 &&
        http_read_all(exchange, ANSWER_BYTES_MAX, &answer, error) == 0) {
        json = json_loadb(buf_text(&answer), answer.size_bytes, 0, NULL);
        if (http_status(exchange) != 200 || json == NULL) {
            const char *message = field_text(json, "message");
            (void)error_set(error, http_status(exchange) == 404 ? ERROR_NOT_FOUND : ERROR_IO,
                            "MLflow request %s failed with status %d%s%.200s", path,
                            http_status(exchange), message[0] != '\0' ? ": " : "", message);
            json_decref(json);
            json = NULL;
        }
    }
    http_end(exchange);
    http_tls_free(tls);
    free(form);
    buf_fini(&text);
    buf_fini(&answer);
    return json;
}

/* Sends a POST and returns true on success. Takes ownership of `body`. */
static bool tell(const struct mlflow_sending *sending, const char *path, json_t *body,
                 struct error *error)
{
    json_t *answer = ask(sending, path, body, error);
    bool told = answer != NULL;
    json_decref(answer);
    json_decref(body);
    return told;
}

/* Appends the string percent-encoded (RFC 3986 2.1). */
static void append_encoded(const char *text, struct buf *path)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._";
    for (; *text != '\0'; text++)
        if (strchr(plain, *text) != NULL)
            buf_append_byte(path, (uint8_t)*text);
        else
            buf_printf(path, "%%%02X", (unsigned)(uint8_t)*text);
}

static bool find_experiment(const struct mlflow_sending *sending, char ret_id[static 64],
                            struct error *error)
{
    const char *name = spec_mlflow_experiment(sending->run);
    struct buf path = BUF_INIT;
    buf_printf(&path, "experiments/get-by-name?experiment_name=");
    append_encoded(name, &path);
    json_t *answer = ask(sending, buf_text(&path), NULL, error);
    const char *id = field_text(answer, "experiment.experiment_id");
    if (answer == NULL && error->code == ERROR_NOT_FOUND) {
        *error = (struct error)ERROR_INIT;
        json_t *body = json_pack("{s:s}", "name", name);
        answer = ask(sending, "experiments/create", body, error);
        id = field_text(answer, "experiment_id");
        json_decref(body);
    }
    (void)snprintf(ret_id, 64, "%s", id);
    json_decref(answer);
    buf_fini(&path);
    return ret_id[0] != '\0';
}

/* Finds the MLflow run that an earlier attempt created, or creates one. */
static bool find_run(struct mlflow_sending *sending, const char *experiment, struct error *error)
{
    json_t *body = json_pack("{s:[s], s:o, s:i}", "experiment_ids", experiment, "filter",
                             json_sprintf("tags.\"" SPEC_MLFLOW_UID_TAG "\" = '%s'", sending->uid),
                             "max_results", 1);
    json_t *answer = ask(sending, "runs/search", body, error);
    json_decref(body);
    const json_t *first = json_array_get(json_object_get(answer, "runs"), 0);
    (void)snprintf(sending->run_id, sizeof(sending->run_id), "%s",
                   field_text(first, "info.run_id"));
    if (answer != NULL && sending->run_id[0] == '\0') {
        json_decref(answer);
        body = spec_mlflow_create(sending->run, sending->status, experiment, sending->uid);
        answer = ask(sending, "runs/create", body, error);
        json_decref(body);
        (void)snprintf(sending->run_id, sizeof(sending->run_id), "%s",
                       field_text(answer, "run.info.run_id"));
    }
    json_decref(answer);
    return sending->run_id[0] != '\0';
}

static void run(void *context)
{
    struct mlflow_sending *sending = context;
    struct error *error = &sending->error;
    char experiment[64];
    json_t *batch = NULL;
    if (!find_experiment(sending, experiment, error) || !find_run(sending, experiment, error)) {
        if (error->code == ERROR_NONE)
            (void)error_set(error, ERROR_CORRUPT, "the server is not an MLflow server");
        return;
    }
    for (size_t part = 0;
         error->code == ERROR_NONE &&
         (batch = spec_mlflow_batch(sending->run, sending->status, sending->run_id, part)) != NULL;
         part++)
        (void)tell(sending, "runs/log-batch", batch, error);
    if (error->code == ERROR_NONE)
        (void)tell(sending, "runs/update", spec_mlflow_end(sending->status, sending->run_id),
                   error);
}

/* ---- on the event loop */

static void sending_free(struct mlflow_sending *sending)
{
    json_decref(sending->run);
    json_decref(sending->status);
    buf_fini(&sending->headers);
    mem_free(sending);
}

static void on_noted(void *user, enum error_code code, const char *message, struct bytes object)
{
    (void)user;
    (void)code;
    (void)message;
    (void)object; /* If the write failed, the export is repeated and finds the existing run. */
}

/* Records the outcome in the run's current status. */
static void note(const struct mlflow_sending *sending)
{
    struct agent *agent = sending->agent;
    const struct error *error = &sending->error;
    struct error ignored = ERROR_INIT;
    json_t *progress = configs_object(agent, sending->progress_key, &ignored);
    json_t *status = json_object_get(progress, "status");
    bool sent = error->code == ERROR_NONE;
    if (status != NULL) {
        spec_mlflow_note(status, sent ? sending->run_id : NULL, error->message,
                         agent_now().wall_ms);
        char *text = json_dumps(progress, JSON_COMPACT | JSON_SORT_KEYS);
        const struct brain_request request = {.verb = BRAIN_APPLY,
                                              .key = sending->progress_key,
                                              .body = {(const uint8_t *)text, strlen(text)}};
        host_submit(agent, &request, on_noted, NULL);
        free(text);
    }
    if (!sent)
        agent_log(agent, "cannot export %s to MLflow: %s",
                  field_text(sending->run, "metadata.name"), error->message);
    json_decref(progress);
}

static void finish(void *context)
{
    struct mlflow_sending *sending = context;
    struct mlflow_sending **at = &sending->agent->mlflow_sendings;
    while (*at != sending)
        at = &(*at)->next;
    *at = sending->next;
    if (!sending->agent->closing)
        note(sending);
    sending_free(sending);
}

static void start(struct mlflow_sending *sending, void (*work)(void *), void (*done)(void *))
{
    if (jobs_start(sending->agent->jobs, work, done, sending))
        return;
    (void)error_set(&sending->error, ERROR_UNAVAILABLE, "the node is busy");
    finish(sending);
}

static void on_resolved(void *context)
{
    struct mlflow_sending *sending = context;
    struct agent *agent = sending->agent;
    if (agent->closing || sending->error.code != ERROR_NONE ||
        outbound_route(agent, sending->run_key, &sending->server, &sending->error) < 0)
        finish(sending);
    else
        start(sending, run, finish);
}

/* Builds the Authorization header from a Secret with a token, or with a username and password. */
static int read_secret(struct mlflow_sending *sending, const char *namespace_name,
                       struct error *error)
{
    const char *name = field_text(sending->run, "spec.mlflow.secretName");
    char key[SPEC_KEY_TEXT_BYTES_MAX];
    struct buf plain = BUF_INIT;
    if (name[0] == '\0')
        return 0;
    (void)snprintf(key, sizeof(key), "secrets/%s/%s", namespace_name, name);
    json_t *secret = configs_object(sending->agent, key, error);
    if (secret == NULL)
        return -1;
    const json_t *data = json_object_get(secret, "data");
    const char *token = field_text(data, "token");
    base64_decode(token[0] != '\0' ? token : field_text(data, "username"), &plain);
    if (token[0] == '\0') {
        struct buf both = BUF_INIT;
        buf_append_text(&plain, ":");
        base64_decode(field_text(data, "password"), &plain);
        base64_encode((struct bytes){plain.data, plain.size_bytes}, &both);
        buf_printf(&sending->headers, "Authorization: Basic %s\r\n", buf_text(&both));
        buf_fini(&both);
    } else {
        buf_printf(&sending->headers, "Authorization: Bearer %.*s\r\n",
                   (int)strcspn(buf_text(&plain), "\r\n"), buf_text(&plain));
    }
    buf_fini(&plain);
    json_decref(secret);
    return 0;
}

/* Builds the base URL. A Service name, as in "http://mlflow.ml.svc:5000/x", is replaced by its
 * address, because the host cannot resolve it. */
static void name_server(struct mlflow_sending *sending)
{
    const char *uri = field_text(sending->run, "spec.mlflow.uri");
    const char *host = strstr(uri, "://") != NULL ? strstr(uri, "://") + 3 : uri;
    size_t host_bytes = strcspn(host, ":/"), uri_bytes = strlen(uri);
    char name[HTTP_HOST_BYTES_MAX], address[ADDRESS_TEXT_BYTES_MAX];
    while (uri_bytes > 0 && uri[uri_bytes - 1] == '/')
        uri_bytes--;
    (void)snprintf(name, sizeof(name), "%.*s", (int)host_bytes, host);
    bool found = nfsservers_find_service(sending->agent, name, address);
    (void)snprintf(sending->base, sizeof(sending->base), "%.*s%s%.*s", (int)(host - uri), uri,
                   found ? address : name, (int)(uri_bytes - (size_t)(host - uri) - host_bytes),
                   host + host_bytes);
}

static bool is_sending(const struct agent *agent, const char *progress_key)
{
    const struct mlflow_sending *sending = agent->mlflow_sendings;
    size_t count = 0;
    for (; sending != NULL && strcmp(sending->progress_key, progress_key) != 0;
         sending = sending->next)
        count++;
    return sending != NULL || count >= SENDINGS_MAX;
}

void mlflow_send(struct agent *agent, const char *run_key)
{
    struct brain_object object;
    struct spec_key key;
    struct error ignored = ERROR_INIT;
    char progress_key[SPEC_KEY_TEXT_BYTES_MAX];
    if (!brain_object(agent->brain, run_key, &object) || !spec_key_parse(run_key, &key))
        return;
    struct mlflow_sending *sending = MEM_NEW(struct mlflow_sending);
    *sending = (struct mlflow_sending){.agent = agent, .headers = BUF_INIT, .error = ERROR_INIT};
    (void)spec_uid_format(object.uid, sending->uid);
    (void)spec_key_format(&key, sending->run_key);
    spec_progress_key(&key, SPEC_KIND_PIPELINERUNPROGRESS, object.uid);
    (void)spec_key_format(&key, progress_key);
    memcpy(sending->progress_key, progress_key, sizeof(progress_key));
    sending->run = configs_object(agent, run_key, &ignored);
    json_t *progress = configs_object(agent, progress_key, &ignored);
    sending->status = json_incref(json_object_get(progress, "status"));
    json_decref(progress);
    name_server(sending);
    if (agent->closing || is_sending(agent, progress_key) || sending->status == NULL) {
        sending_free(sending);
        return;
    }
    sending->next = agent->mlflow_sendings;
    agent->mlflow_sendings = sending;
    if (read_secret(sending, key.namespace_name, &sending->error) < 0)
        finish(sending);
    else
        start(sending, resolve, on_resolved);
}
