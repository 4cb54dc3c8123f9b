#include "mlflow.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "base/base64.h"
#include "base/memory_auto.h"
#include "base/percent.h"
#include "base/share.h"
#include "http/client.h"
#include "jobs.h"
#include "model/encoding/json_field.h"
#include "model/object/key_namespace.h"
#include "model/object/owner.h"
#include "model/pipeline/mlflow.h"
#include "network/outbound.h"
#include "podspec/objects.h"
#include "state/submit.h"
#include "volumes/remote_servers.h"

/* Timeout for an unresponsive server. */
#define TIMEOUT_MS         10000
#define RESPONSE_BYTES_MAX ((size_t)1 << 20)

struct mlflow_export {
    struct agent *agent;
    char run_key[MODEL_KEY_TEXT_BYTES_MAX], progress_key[MODEL_KEY_TEXT_BYTES_MAX];
    char uid[MODEL_UID_TEXT_BYTES];
    json_t *run, *status;
    char base[HTTP_TARGET_BYTES_MAX]; /* "http://mlflow.ml.svc:5000" */
    struct http_url lookup; /* `base`, with the address of a Service in place of its name. */
    struct address server;  /* Resolved and checked once, then used for all requests. */
    struct buf headers;
    char run_id[64];
    struct error error;
    struct mlflow_export *next;
};

/* ---- In a job */

static void resolve(void *context)
{
    struct mlflow_export *task = context;
    (void)http_resolve(&task->lookup, jobs_closing(task->agent->jobs), &task->server, &task->error);
}

/* Sends a POST if there is a body, or else a GET. Returns NULL on error, with ERROR_NOT_FOUND for
 * status 404. */
static json_t *call_api(const struct mlflow_export *task, const char *path, const json_t *body,
                        struct error *error)
{
    buf_auto_t text = BUF_INIT, response = BUF_INIT;
    struct http_url url;
    struct http_tls *tls = NULL;
    struct http_exchange *exchange = NULL;
    MEM_AUTO char *form = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
    json_t *json = NULL;
    buf_printf(&text, "%s/api/2.0/mlflow/%s", task->base, path);
    int result = http_url_parse(buf_text(&text), &url, error);
    if (result == 0 && url.tls)
        result = http_tls_new(&(struct http_tls_options){.ca_file = NULL}, &tls, error);
    const struct http_request request = {.url = &url,
                                         .headers = buf_text(&task->headers),
                                         .form = form,
                                         .form_type = "application/json",
                                         .tls = tls,
                                         .scopes = ADDRESS_SCOPES_TENANT,
                                         .address = &task->server,
                                         .idle_timeout_ms = TIMEOUT_MS,
                                         .cancelled = jobs_closing(task->agent->jobs)};
    if (result == 0 && http_begin(&request, &exchange, error) == 0 &&
        http_read_all(exchange, RESPONSE_BYTES_MAX, &response, error) == 0) {
        json = json_loadb(buf_text(&response), response.size_bytes, 0, NULL);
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
    return json;
}

/* Sends a POST and returns true on success. Takes ownership of `body`. */
static bool post(const struct mlflow_export *task, const char *path, json_t *body,
                 struct error *error)
{
    json_auto_t *response = call_api(task, path, body, error);
    bool succeeded = response != NULL;
    json_decref(body);
    return succeeded;
}

static bool find_experiment(const struct mlflow_export *task, char ret_id[static 64],
                            struct error *error)
{
    const char *name = model_mlflow_experiment(task->run);
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "experiments/get-by-name?experiment_name=");
    percent_escape(&path, name);
    json_auto_t *response = call_api(task, buf_text(&path), NULL, error);
    const char *id = field_text(response, "experiment.experiment_id");
    if (response == NULL && error->code == ERROR_NOT_FOUND) {
        *error = (struct error)ERROR_INIT;
        json_auto_t *body = json_pack("{s:s}", "name", name);
        response = call_api(task, "experiments/create", body, error);
        id = field_text(response, "experiment_id");
    }
    (void)snprintf(ret_id, 64, "%s", id);
    return ret_id[0] != '\0';
}

/* Finds the MLflow run that an earlier attempt created, or creates one. */
static bool find_run(struct mlflow_export *task, const char *experiment, struct error *error)
{
    json_t *body = json_pack("{s:[s], s:o, s:i}", "experiment_ids", experiment, "filter",
                             json_sprintf("tags.\"" MODEL_MLFLOW_UID_TAG "\" = '%s'", task->uid),
                             "max_results", 1);
    json_t *response = call_api(task, "runs/search", body, error);
    json_decref(body);
    const json_t *first = json_array_get(json_object_get(response, "runs"), 0);
    (void)snprintf(task->run_id, sizeof(task->run_id), "%s", field_text(first, "info.run_id"));
    if (response != NULL && task->run_id[0] == '\0') {
        json_decref(response);
        body = model_mlflow_create(task->run, task->status, experiment, task->uid);
        response = call_api(task, "runs/create", body, error);
        json_decref(body);
        (void)snprintf(task->run_id, sizeof(task->run_id), "%s",
                       field_text(response, "run.info.run_id"));
    }
    json_decref(response);
    return task->run_id[0] != '\0';
}

static void run(void *context)
{
    struct mlflow_export *task = context;
    struct error *error = &task->error;
    char experiment[64];
    json_t *batch = NULL;
    if (!find_experiment(task, experiment, error) || !find_run(task, experiment, error)) {
        if (error->code == ERROR_NONE)
            (void)error_set(error, ERROR_CORRUPT,
                            "the tracking server's response is not a valid MLflow response");
        return;
    }
    for (size_t part = 0;
         error->code == ERROR_NONE &&
         (batch = model_mlflow_batch(task->run, task->status, task->run_id, part)) != NULL;
         part++)
        (void)post(task, "runs/log-batch", batch, error);
    if (error->code == ERROR_NONE)
        (void)post(task, "runs/update", model_mlflow_end(task->status, task->run_id), error);
}

/* ---- On the event loop */

static void export_free(struct mlflow_export *task)
{
    json_decref(task->run);
    json_decref(task->status);
    buf_fini(&task->headers);
    mem_free(task);
}

/* Records the outcome in the run's current status. */
static void record_outcome(const struct mlflow_export *task)
{
    struct agent *agent = task->agent;
    const struct error *error = &task->error;
    struct error ignored = ERROR_INIT;
    json_auto_t *progress = configs_object(agent, task->progress_key, &ignored);
    json_t *status = json_object_get(progress, "status");
    bool sent = error->code == ERROR_NONE;
    if (status != NULL) {
        model_mlflow_note(status, sent ? task->run_id : NULL, error->message, agent_now().wall_ms);
        MEM_AUTO char *text = json_dumps(progress, JSON_COMPACT | JSON_SORT_KEYS);
        const struct core_request request = {.verb = CORE_APPLY,
                                             .key = task->progress_key,
                                             .body = {(const uint8_t *)text, strlen(text)}};
        /* If this write fails, the export runs again and reuses the existing MLflow run. */
        host_submit(agent, &request, NULL, NULL);
    }
    if (!sent)
        agent_warn("cannot export %s to MLflow: %s", field_text(task->run, "metadata.name"),
                   error->message);
}

static void finish(void *context)
{
    struct mlflow_export *task = context;
    struct mlflow_export **at = &task->agent->mlflow_exports;
    while (*at != task)
        at = &(*at)->next;
    *at = task->next;
    if (!task->agent->closing)
        record_outcome(task);
    export_free(task);
}

static void start(struct mlflow_export *task, void (*work)(void *), void (*done)(void *))
{
    if (jobs_start(task->agent->jobs, work, done, task))
        return;
    (void)error_set(&task->error, ERROR_UNAVAILABLE,
                    "cannot start the export to MLflow: the node is busy");
    finish(task);
}

static void on_resolved(void *context)
{
    struct mlflow_export *task = context;
    struct agent *agent = task->agent;
    if (agent->closing || task->error.code != ERROR_NONE ||
        outbound_route(agent, task->run_key, &task->server, &task->error) < 0)
        finish(task);
    else
        start(task, run, finish);
}

/* Builds the Authorization header from a Secret with a token, or with a username and password. */
static int read_secret(struct mlflow_export *task, const char *namespace_name, struct error *error)
{
    const char *name = field_text(task->run, "spec.mlflow.secretName");
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t plain = BUF_INIT;
    if (name[0] == '\0')
        return 0;
    (void)snprintf(key, sizeof(key), "secrets/%s/%s", namespace_name, name);
    json_auto_t *secret = configs_object(task->agent, key, error);
    if (secret == NULL)
        return -1;
    const json_t *data = json_object_get(secret, "data");
    const char *token = field_text(data, "token");
    base64_decode(token[0] != '\0' ? token : field_text(data, "username"), &plain);
    if (token[0] == '\0') {
        buf_auto_t both = BUF_INIT;
        buf_append_text(&plain, ":");
        base64_decode(field_text(data, "password"), &plain);
        base64_encode((struct bytes){plain.data, plain.size_bytes}, &both);
        buf_printf(&task->headers, "Authorization: Basic %s\r\n", buf_text(&both));
    } else {
        buf_printf(&task->headers, "Authorization: Bearer %.*s\r\n",
                   (int)strcspn(buf_text(&plain), "\r\n"), buf_text(&plain));
    }
    return 0;
}

/* The host cannot resolve the name of a Service, so its address is looked up here. Requests keep
 * the name, because MLflow checks the Host header and a certificate must match it. */
static int read_uri(struct mlflow_export *task, struct error *error)
{
    const char *uri = field_text(task->run, "spec.mlflow.uri");
    size_t uri_bytes = strlen(uri);
    char address[ADDRESS_TEXT_BYTES_MAX];
    while (uri_bytes > 0 && uri[uri_bytes - 1] == '/')
        uri_bytes--;
    (void)snprintf(task->base, sizeof(task->base), "%.*s", (int)uri_bytes, uri);
    if (http_url_parse(task->base, &task->lookup, error) < 0)
        return -1;
    if (remote_servers_find_service(task->agent, task->lookup.host, address))
        (void)snprintf(task->lookup.host, sizeof(task->lookup.host), "%s", address);
    return 0;
}

/* The controller retries an export that may not start. */
static bool may_export(const struct mlflow_export *task)
{
    struct share_usage share = {0};
    for (const struct mlflow_export *other = task->agent->mlflow_exports; other != NULL;
         other = other->next) {
        if (strcmp(other->progress_key, task->progress_key) == 0)
            return false;
        share_count(&share, model_keys_share_namespace(other->run_key, task->run_key));
    }
    return share_allows(SHARED_EXPORTS, share, 1);
}

void mlflow_send(struct agent *agent, const char *run_key)
{
    struct core_object object;
    struct model_key key;
    struct error ignored = ERROR_INIT;
    char progress_key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!core_object(agent->core, run_key, &object) || !model_key_parse(run_key, &key))
        return;
    struct mlflow_export *task = MEM_NEW(struct mlflow_export);
    *task = (struct mlflow_export){.agent = agent, .headers = BUF_INIT, .error = ERROR_INIT};
    (void)model_uid_format(object.uid, task->uid);
    (void)model_key_format(&key, task->run_key);
    model_progress_key(&key, MODEL_KIND_PIPELINERUNPROGRESS, object.uid);
    (void)model_key_format(&key, progress_key);
    memcpy(task->progress_key, progress_key, sizeof(progress_key));
    task->run = configs_object(agent, run_key, &ignored);
    json_auto_t *progress = configs_object(agent, progress_key, &ignored);
    task->status = json_incref(json_object_get(progress, "status"));
    if (agent->closing || !may_export(task) || task->status == NULL) {
        export_free(task);
        return;
    }
    task->next = agent->mlflow_exports;
    agent->mlflow_exports = task;
    if (read_uri(task, &task->error) < 0 || read_secret(task, key.namespace_name, &task->error) < 0)
        finish(task);
    else
        start(task, resolve, on_resolved);
}
