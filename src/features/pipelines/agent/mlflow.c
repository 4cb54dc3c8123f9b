/* Resolves and checks the address of a run's MLflow server, and records the outcome of the export.
 * A tenant chooses that server, so a sandboxed worker talks to it (mlflow_worker.c). */
#include "src/features/pipelines/agent/mlflow.h"

#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "base/share.h"
#include "base/text.h"
#include "http/client.h"
#include "model/encoding/json_slice.h"
#include "model/object/key_namespace.h"
#include "model/object/owner.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/network/outbound_checks.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/state/submit.h"
#include "src/agent/volumes/remote_servers.h"
#include "src/features/pipelines/agent/mlflow_worker.h"
#include "src/features/pipelines/model/mlflow.h"

struct mlflow_export {
    struct agent *agent;
    char run_key[MODEL_KEY_TEXT_BYTES_MAX], progress_key[MODEL_KEY_TEXT_BYTES_MAX];
    char uid[MODEL_UID_TEXT_BYTES];
    const struct kube_pipeline_run *run; /* These two are copies, because a job reads them. */
    const struct kube_pipeline_run_status *status;
    char base[HTTP_TARGET_BYTES_MAX]; /* "http://mlflow.ml.svc:5000" */
    struct http_url lookup; /* `base`, with the address of a Service in place of its name. */
    struct address server;  /* Resolved and checked once, then used for all requests. */
    struct buf headers;
    char run_id[MLFLOW_ID_BYTES_MAX];
    struct error error;
    struct mlflow_export *next;
};

void *mlflow_create(struct agent *agent)
{
    return MEM_NEW(struct mlflow_export *);
}

static struct mlflow_export **exports_of(const struct agent *agent)
{
    return agent_feature_state(agent, &pipelines_agent);
}

/* ---- In a job */

static void resolve(void *context)
{
    struct mlflow_export *task = context;
    (void)http_resolve(&task->lookup, jobs_closing(task->agent->jobs), &task->server, &task->error);
}

static void run(void *context)
{
    struct mlflow_export *task = context;
    const struct mlflow_order order = {.server = task->server,
                                       .base = task->base,
                                       .headers = buf_text(&task->headers),
                                       .uid = task->uid,
                                       .run = task->run,
                                       .status = task->status};
    (void)mlflow_worker_export(&order, jobs_closing(task->agent->jobs), task->run_id, &task->error);
}

/* ---- On the event loop */

static void export_free(struct mlflow_export *task)
{
    kube_free(task->run);
    kube_free(task->status);
    buf_fini(&task->headers);
    mem_free(task);
}

/* Records the outcome in the run's current status. */
static void record_outcome(const struct mlflow_export *task)
{
    struct agent *agent = task->agent;
    const struct error *error = &task->error;
    const struct kube_pipeline_run_progress *stored =
        KUBE_OF(pipeline_run_progress, core_get(agent->core, task->progress_key));
    bool sent = error->code == ERROR_NONE;
    json_auto_t *progress = slice_parse(stored->json);
    if (progress != NULL && stored->status->is_set) {
        json_object_set_new(progress, "status",
                            model_mlflow_note(stored->status, sent ? task->run_id : NULL,
                                              error->message, agent_now().wall_ms));
        MEM_AUTO char *text = json_dump_text(progress, JSON_COMPACT | JSON_SORT_KEYS);
        const struct core_request request = {.verb = CORE_APPLY,
                                             .key = task->progress_key,
                                             .body = {(const uint8_t *)text, strlen(text)}};
        /* If this write fails, the export runs again and reuses the existing MLflow run. */
        host_submit(agent, &request, NULL, NULL);
    }
    if (!sent)
        agent_warn("cannot export %s to MLflow: %s", task->run->metadata->name, error->message);
}

static void finish(void *context)
{
    struct mlflow_export *task = context;
    struct mlflow_export **at = exports_of(task->agent);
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
    error_set(&task->error, ERROR_UNAVAILABLE,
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
    const char *name = task->run->spec->mlflow->secret_name;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t plain = BUF_INIT;
    if (name[0] == '\0')
        return 0;
    TEXT_FORMAT(key, "secrets/%s/%s", namespace_name, name);
    json_auto_t *opened = configs_object(task->agent, key, error);
    if (opened == NULL)
        return -1;
    KUBE_LOCAL_TREE(secret, secret, opened);
    const char *token = model_pairs_text(&secret->data, "token");
    base64_decode(token[0] != '\0' ? token : model_pairs_text(&secret->data, "username"), &plain);
    if (token[0] == '\0') {
        buf_auto_t both = BUF_INIT;
        buf_append_text(&plain, ":");
        base64_decode(model_pairs_text(&secret->data, "password"), &plain);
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
    const char *uri = task->run->spec->mlflow->uri;
    size_t uri_bytes = strlen(uri);
    char address[ADDRESS_TEXT_BYTES_MAX];
    while (uri_bytes > 0 && uri[uri_bytes - 1] == '/')
        uri_bytes--;
    TEXT_FORMAT(task->base, "%.*s", (int)uri_bytes, uri);
    if (http_url_parse(task->base, &task->lookup, error) < 0)
        return -1;
    if (remote_servers_find_service(task->agent, task->lookup.host, address))
        TEXT_COPY(task->lookup.host, address);
    return 0;
}

/* The controller retries an export that may not start. */
static bool may_export(const struct mlflow_export *task)
{
    struct share_usage share = {0};
    for (const struct mlflow_export *other = *exports_of(task->agent); other != NULL;
         other = other->next) {
        if (string_equal(other->progress_key, task->progress_key))
            return false;
        share_count(&share, model_keys_share_namespace(other->run_key, task->run_key));
    }
    return share_allows(SHARED_EXPORTS, share, 1);
}

void mlflow_send(struct agent *agent, const char *run_key)
{
    const struct store_object *object = core_get(agent->core, run_key);
    struct model_key key;
    if (object == NULL || !model_key_parse(run_key, &key))
        return;
    struct mlflow_export *task = MEM_NEW(struct mlflow_export);
    *task = (struct mlflow_export){.agent = agent, .headers = BUF_INIT, .error = ERROR_INIT};
    model_uid_format(object->uid, task->uid);
    model_key_format(&key, task->run_key);
    model_progress_key(&key, MODEL_KIND_PIPELINERUNPROGRESS, object->uid);
    model_key_format(&key, task->progress_key);
    const struct store_object *progress = core_get(agent->core, task->progress_key);
    task->run = KUBE_DECODE(pipeline_run, object->body);
    task->status =
        KUBE_DECODE(pipeline_run_status, KUBE_OF(pipeline_run_progress, progress)->status->json);
    if (agent->closing || !may_export(task) || !task->run->is_set || !task->status->is_set) {
        export_free(task);
        return;
    }
    task->next = *exports_of(agent);
    *exports_of(agent) = task;
    if (read_uri(task, &task->error) < 0 || read_secret(task, key.namespace_name, &task->error) < 0)
        finish(task);
    else
        start(task, resolve, on_resolved);
}
