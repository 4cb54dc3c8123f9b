#include "src/features/pipelines/agent/mlflow_worker.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "base/percent.h"
#include "base/text.h"
#include "base/utf8.h"
#include "http/client.h"
#include "model/encoding/json_field.h"
#include "src/features/pipelines/model/mlflow.h"
#include "worker/worker.h"

/* Timeout for an unresponsive server. */
#define TIMEOUT_MS         10000
#define RESPONSE_BYTES_MAX ((size_t)1 << 20)
#define MESSAGE_RUN_ID     1

/* ---- In the worker */

struct mlflow_client {
    struct mlflow_order order;
    struct http_tls *tls;
    char run_id[MLFLOW_ID_BYTES_MAX];
};

/* Sends a POST if there is a body, or else a GET. Returns NULL on error, with ERROR_NOT_FOUND for
 * status 404. */
static json_t *call_api(const struct mlflow_client *task, const char *path, const json_t *body,
                        struct error *error)
{
    buf_auto_t text = BUF_INIT, response = BUF_INIT;
    struct http_url url;
    struct http_exchange *exchange = NULL;
    MEM_AUTO char *form = body != NULL ? json_dump_text(body, JSON_COMPACT) : NULL;
    json_t *json = NULL;
    buf_printf(&text, "%s/api/2.0/mlflow/%s", task->order.base, path);
    int result = http_url_parse(buf_text(&text), &url, error);
    const struct http_request request = {.url = &url,
                                         .headers = task->order.headers,
                                         .form = form,
                                         .form_type = "application/json",
                                         .tls = task->tls,
                                         .scopes = ADDRESS_SCOPES_TENANT,
                                         .address = &task->order.server,
                                         .idle_timeout_ms = TIMEOUT_MS};
    if (result == 0 && http_begin(&request, &exchange, error) == 0 &&
        http_read_all(exchange, RESPONSE_BYTES_MAX, &response, error) == 0) {
        json = json_loadb(buf_text(&response), response.size_bytes, 0, NULL);
        if (http_status(exchange) != 200 || json == NULL) {
            const char *message = field_text(json, "message");
            error_set(error, http_status(exchange) == 404 ? ERROR_NOT_FOUND : ERROR_IO,
                      "MLflow request %s failed with status %d%s%.200s", path,
                      http_status(exchange), message[0] != '\0' ? ": " : "", message);
            json_decref(json);
            json = NULL;
        }
    }
    http_end(exchange);
    return json;
}

/* Sends a POST and returns true on success. Takes ownership of `body`. */
static bool post(const struct mlflow_client *task, const char *path, json_t *body,
                 struct error *error)
{
    json_auto_t *response = call_api(task, path, body, error);
    bool succeeded = response != NULL;
    json_decref(body);
    return succeeded;
}

static bool find_experiment(const struct mlflow_client *task,
                            char ret_id[static MLFLOW_ID_BYTES_MAX], struct error *error)
{
    const char *name = model_mlflow_experiment(task->order.run);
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
    snprintf(ret_id, MLFLOW_ID_BYTES_MAX, "%s", id);
    return ret_id[0] != '\0';
}

/* Finds the MLflow run that an earlier attempt created, or creates one. */
static bool find_run(struct mlflow_client *task, const char *experiment, struct error *error)
{
    json_t *body =
        json_pack("{s:[s], s:o, s:i}", "experiment_ids", experiment, "filter",
                  json_sprintf("tags.\"" MODEL_MLFLOW_UID_TAG "\" = '%s'", task->order.uid),
                  "max_results", 1);
    json_t *response = call_api(task, "runs/search", body, error);
    json_decref(body);
    const json_t *first = json_array_get(json_object_get(response, "runs"), 0);
    TEXT_COPY(task->run_id, field_text(first, "info.run_id"));
    if (response != NULL && task->run_id[0] == '\0') {
        json_decref(response);
        body =
            model_mlflow_create(task->order.run, task->order.status, experiment, task->order.uid);
        response = call_api(task, "runs/create", body, error);
        json_decref(body);
        TEXT_COPY(task->run_id, field_text(response, "run.info.run_id"));
    }
    json_decref(response);
    return task->run_id[0] != '\0';
}

static int export_run(struct worker_task *worker, struct error *error)
{
    struct mlflow_client *task = worker->state;
    task->order.run =
        KUBE_DECODE(pipeline_run, bytes_of_string(worker_take_string(&worker->request)));
    task->order.status =
        KUBE_DECODE(pipeline_run_status, bytes_of_string(worker_take_string(&worker->request)));
    char experiment[MLFLOW_ID_BYTES_MAX];
    json_t *batch = NULL;
    if (!find_experiment(task, experiment, error) || !find_run(task, experiment, error)) {
        if (error->code == ERROR_NONE)
            error_set(error, ERROR_CORRUPT,
                      "the tracking server's response is not a valid MLflow response");
        return -1;
    }
    for (size_t part = 0; error->code == ERROR_NONE &&
                          (batch = model_mlflow_batch(task->order.run, task->order.status,
                                                      task->run_id, part)) != NULL;
         part++)
        (void)post(task, "runs/log-batch", batch, error);
    if (error->code == ERROR_NONE)
        (void)post(task, "runs/update", model_mlflow_end(task->order.status, task->run_id), error);
    return error->code != ERROR_NONE ? -1
                                     : worker_send(&worker->channel, MESSAGE_RUN_ID, task->run_id,
                                                   strlen(task->run_id), error);
}

static int read_order(struct worker_task *worker, struct error *error)
{
    struct mlflow_client *task = worker->state = MEM_NEW(struct mlflow_client);
    struct mlflow_order *order = &task->order;
    struct http_url url;
    worker_take(&worker->request, &order->server, sizeof(order->server));
    order->base = worker_take_string(&worker->request);
    order->headers = worker_take_string(&worker->request);
    order->uid = worker_take_string(&worker->request);
    if (http_url_parse(order->base, &url, error) < 0)
        return -1;
    return url.tls ? http_tls_new(&(struct http_tls_options){.ca_file = NULL}, &task->tls, error)
                   : 0;
}

static const struct worker_kind mlflow_worker = {"mlflow", WORKER_ACCESS_NETWORK, read_order,
                                                 export_run};
WORKER_REGISTER(mlflow_worker)

/* ---- In the agent */

int mlflow_worker_export(const struct mlflow_order *order, const atomic_bool *cancelled,
                         char ret_run_id[static MLFLOW_ID_BYTES_MAX], struct error *error)
{
    MEM_AUTO char *run_text =
        mem_strndup((const char *)order->run->json.data, order->run->json.size_bytes);
    MEM_AUTO char *status_text =
        mem_strndup((const char *)order->status->json.data, order->status->json.size_bytes);
    const char *strings[] = {order->base, order->headers, order->uid, run_text, status_text};
    buf_auto_t request = BUF_INIT;
    struct worker_process process;
    struct bytes body;
    buf_append(&request, &order->server, sizeof(order->server));
    for (size_t i = 0; i < ARRAY_LENGTH(strings); i++)
        worker_put_string(&request, strings[i]);
    const struct worker_options options = {
        .kind = &mlflow_worker, .request = bytes_of_buf(&request), .cancelled = cancelled};
    if (worker_start(&options, &process, error) < 0)
        return -1;
    const int type = worker_receive(&process.channel, MLFLOW_ID_BYTES_MAX - 1, &body, error);
    if (type == MESSAGE_RUN_ID)
        memcpy(ret_run_id, body.data, body.size_bytes + 1);
    else if (type >= 0)
        (void)worker_reject(error);
    worker_stop(&process);
    utf8_repair(type == MESSAGE_RUN_ID ? ret_run_id : error->message);
    return type == MESSAGE_RUN_ID ? 0 : -1;
}
