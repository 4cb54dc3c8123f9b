#include "src/cli/workloads/run_job.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "os/file.h"
#include "src/cli/client/resource.h"
#include "src/cli/images/upload.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/log_merge.h"
#include "src/cli/pods/own_pod.h"

#define JOB_POLL_MS   250
#define JOB_NODES_MAX 64    /* Each needs a connection for its log. */
#define LAST_LINES_MS 30000 /* The log of a lost node may never end. */
#define RECONNECT_MS  60000 /* Long enough for an agent to restart. */
#define RESULT_MS     4000  /* From the end of the logs to the Job's condition. */
#define WORKSPACE     "/workspace"
#define RESULTS       "/results"
/* A Job names the digest. The image is collected when neither the tag nor a Job refers to it. */
#define FILES_IMAGE           "localhost/files/run"
#define IGNORE_FILE_BYTES_MAX ((size_t)1 << 20)

struct job_run {
    struct cli *cli;
    const struct cli_arguments *arguments;
    struct client *client;
    const char *namespace_name;
    struct buf name;
    long nodes_count;
    json_t *claims;    /* The manifests of the PVCs for the results. */
    json_t *files;     /* The settings of the volume with the upload, or NULL. Borrowed. */
    struct buf reason; /* The last reason for waiting that was printed. */
    json_t *failure;   /* The state of the container that failed first, or NULL. */
    bool has_started;
    bool cannot_start;
};

/* ---- Manifests */

static void append_to(json_t *object, const char *key, json_t *item)
{
    if (json_object_get(object, key) == NULL)
        json_object_set_new(object, key, json_array());
    json_array_append_new(json_object_get(object, key), item);
}

static json_t *main_container(const json_t *pod)
{
    return json_array_get(field_at(pod, "spec.containers"), 0);
}

void run_mount(json_t *pod, const char *name, const char *path, const char *type, json_t *settings)
{
    append_to(field_at(pod, "spec"), "volumes",
              json_pack("{s:s, s:o}", "name", name, type, settings));
    append_to(main_container(pod), "volumeMounts",
              json_pack("{s:s, s:s}", "name", name, "mountPath", path));
}

static void default_variable(json_t *pod, const char *name, const char *value)
{
    if (field_find(field_at(main_container(pod), "env"), "name", name) == NULL)
        append_to(main_container(pod), "env",
                  json_pack("{s:s, s:s}", "name", name, "value", value));
}

/* Each directory has its own tag, so that it is compared with its own last upload. */
static json_t *name_upload(void)
{
    MEM_AUTO char *here = realpath(".", NULL);
    const char *name = here != NULL ? strrchr(here, '/') : "";
    return json_sprintf(FILES_IMAGE "-%08x", (unsigned)hash64(name, strlen(name), 0));
}

/* An image volume is read-only, but programs expect to write to their directory. */
static void add_workspace(struct job_run *job, json_t *pod)
{
    json_t *spec = field_at(pod, "spec"), *container = main_container(pod);
    json_t *resources = json_deep_copy(field_at(container, "resources"));
    json_object_del(field_at(resources, "limits"), "nvidia.com/gpu");
    job->files = json_pack("{s:o}", "reference", name_upload());
    append_to(spec, "volumes", json_pack("{s:s, s:o}", "name", "files", "image", job->files));
    run_mount(pod, "workspace", WORKSPACE, "emptyDir", json_object());
    json_object_set_new(container, "workingDir", json_string(WORKSPACE));
    append_to(spec, "initContainers",
              json_pack("{s:s, s:s, s:[s, s, s, s], s:o*, s:[{s:s, s:s}, {s:s, s:s}]}", "name",
                        "copy-files", "image", field_text(container, "image"), "command", "cp",
                        "-RP", "/.upload/.", WORKSPACE, "resources", resources, "volumeMounts",
                        "name", "files", "mountPath", "/.upload", "name", "workspace", "mountPath",
                        WORKSPACE));
}

/* A local volume is on one node, so each rank needs its own. */
static void add_results(struct job_run *job, json_t *pod, json_t *annotations)
{
    for (long i = 0; i < job->nodes_count; i++)
        json_array_append_new(
            job->claims,
            json_pack("{s:s, s:s, s:{s:o, s:{s:s}}, s:{s:[s], s:{s:{s:s}}}}", "apiVersion", "v1",
                      "kind", "PersistentVolumeClaim", "metadata", "name",
                      json_sprintf("results-%s-%ld", buf_text(&job->name), i), "labels", "job-name",
                      buf_text(&job->name), "spec", "accessModes", "ReadWriteOnce", "resources",
                      "requests", "storage", "1Gi"));
    run_mount(pod, "results", RESULTS, "persistentVolumeClaim",
              json_pack("{s:s}", "claimName",
                        field_text(json_array_get(job->claims, 0), "metadata.name")));
    if (job->nodes_count > 1)
        json_object_set_new(annotations, "shoal.dev/volume-per-index", json_string("results"));
}

/* The Job has retries, so that it may be displaced and resume. Its own errors are final. */
static json_t *job_of(struct job_run *job, json_t *pod)
{
    const char *gpus = cli_value(job->arguments, "gpus"), *name = buf_text(&job->name);
    json_t *spec = field_at(pod, "spec"), *annotations = json_object();
    default_variable(pod, "PYTHONUNBUFFERED", "1");
    if (gpus != NULL && !string_equal(gpus, "0"))
        default_variable(pod, "PET_NPROC_PER_NODE", gpus);
    if (field_find(field_at(main_container(pod), "volumeMounts"), "mountPath", RESULTS) == NULL)
        add_results(job, pod, annotations);
    if (!cli_flag(job->arguments, "no-upload", false))
        add_workspace(job, pod);
    run_mount(pod, "shm", "/dev/shm", "emptyDir", json_pack("{s:s}", "medium", "Memory"));
    if (job->nodes_count > 1)
        json_object_set_new(spec, "affinity",
                            json_pack("{s:{s:[{s:s, s:{s:{s:s}}}]}}", "podAntiAffinity",
                                      "requiredDuringSchedulingIgnoredDuringExecution",
                                      "topologyKey", "kubernetes.io/hostname", "labelSelector",
                                      "matchLabels", "job-name", name));
    json_t *rules = json_pack("[{s:s, s:[{s:s}]}, {s:s, s:{s:s, s:[i]}}]", "action", "Ignore",
                              "onPodConditions", "type", "DisruptionTarget", "action", "FailJob",
                              "onExitCodes", "operator", "NotIn", "values", 0);
    return json_pack("{s:s, s:s, s:{s:s, s:{s:s}}, s:{s:s, s:i, s:i, s:{s:o}, s:{s:{s:o}, s:O}}}",
                     "apiVersion", "batch/v1", "kind", "Job", "metadata", "name", name,
                     "annotations", "shoal.dev/gang", "true", "spec", "completionMode", "Indexed",
                     "completions", (int)job->nodes_count, "parallelism", (int)job->nodes_count,
                     "podFailurePolicy", "rules", rules, "template", "metadata", "annotations",
                     annotations, "spec", spec);
}

/* ---- Creating */

static int check_upload_directory(const struct cli *cli, struct error *error)
{
    const char *home = cli->io.environment("HOME");
    MEM_AUTO char *here = realpath(".", NULL),
                  *real_home = realpath(home != NULL ? home : "/", NULL);
    if (here != NULL &&
        (string_equal(here, "/") || (real_home != NULL && string_equal(here, real_home))))
        return error_set(error, ERROR_INVALID,
                         "%s may have private keys, and is not sent; change to the project's "
                         "directory, or pass --no-upload",
                         here);
    return 0;
}

static int upload_directory(struct job_run *job, struct error *error)
{
    buf_auto_t text = BUF_INIT, reference = BUF_INIT;
    struct dockerfile_ignore ignore = {.count = 0};
    struct arena arena;
    const struct images_scope scope = {job->cli, job->client, job->namespace_name};
    const struct upload_request request = {
        .path = ".", .name = field_text(job->files, "reference"), .ignore = &ignore};
    fprintf(job->cli->io.err, "Sending the current directory to " WORKSPACE "\n");
    arena_init(&arena, 0);
    const bool is_sent =
        file_read_optional(".dockerignore", IGNORE_FILE_BYTES_MAX, &text, error) == 0 &&
        dockerfile_ignore_parse(buf_text(&text), text.size_bytes, &arena, &ignore, error) == 0 &&
        images_upload(&scope, &request, &reference, error) == 0;
    arena_fini(&arena);
    return is_sent ? json_object_set_new(job->files, "reference", json_string(buf_text(&reference)))
                   : -1;
}

static int post_manifest(const struct job_run *job, json_t *manifest, const char *query,
                         struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(
        model_kind_find_api(field_text(manifest, "apiVersion"), field_text(manifest, "kind")),
        job->namespace_name, NULL, &path);
    buf_append_text(&path, query);
    const struct client_request request = {.method = "POST",
                                           .path = buf_text(&path),
                                           .content_type = "application/json",
                                           .json = manifest};
    struct client_response response;
    if (client_fetch(job->client, &request, &response, error) < 0)
        return -1;
    for (size_t i = 0; i < response.warnings_count && query[0] == '\0'; i++)
        output_warning(job->cli, response.warnings[i]);
    client_response_fini(&response);
    return 0;
}

/* Nothing is sent or created for a Job that would be rejected. */
static int validate_job(const struct job_run *job, json_t *manifest, struct error *error)
{
    if (post_manifest(job, manifest, "?dryRun=All", error) == 0)
        return 0;
    if (strstr(error->message, MODEL_USER_NAMESPACES_LABEL) == NULL)
        return -1;
    *error = ERROR_INIT;
    json_object_set_new(field_at(manifest, "spec.template.spec"), "hostUsers", json_false());
    return post_manifest(job, manifest, "?dryRun=All", error);
}

static int submit_job(struct job_run *job, json_t *manifest, struct error *error)
{
    if ((job->files != NULL && check_upload_directory(job->cli, error) < 0) ||
        cli_connect(job->cli, job->arguments, &job->client, error) < 0 ||
        validate_job(job, manifest, error) < 0 ||
        (job->files != NULL && upload_directory(job, error) < 0))
        return -1;
    JSON_ARRAY_FOREACH (claim, job->claims) {
        const char *name = field_text(claim, "metadata.name");
        json_auto_t *live = NULL;
        if (resource_get(job->client, model_kind_info(MODEL_KIND_PERSISTENTVOLUMECLAIM),
                         job->namespace_name, name, &live, &ERROR_INIT) < 0 &&
            post_manifest(job, claim, "", error) < 0)
            return -1;
        fprintf(job->cli->io.err, "persistentvolumeclaim/%s %s for " RESULTS "\n", name,
                live != NULL ? "reused" : "created");
    }
    if (post_manifest(job, manifest, "", error) < 0)
        return -1;
    fprintf(job->cli->io.err, "job.batch/%s created\n", buf_text(&job->name));
    return 0;
}

/* ---- Following */

static void job_path(const struct job_run *job, const char *suffix, struct buf *path)
{
    resource_path(model_kind_info(MODEL_KIND_JOB), job->namespace_name, buf_text(&job->name), path);
    buf_append_text(path, suffix);
}

static void show_waiting(struct job_run *job)
{
    buf_auto_t path = BUF_INIT, reason = BUF_INIT;
    json_auto_t *why = NULL;
    job_path(job, "/why", &path);
    (void)client_get(job->client, buf_text(&path), &why, &ERROR_INIT);
    const json_t *entry = json_array_get(field_at(why, "queue.items"), 0);
    if (entry != NULL)
        buf_printf(&reason, "position %lld of %lld in the queue: ",
                   (long long)field_number(entry, "position", 0),
                   (long long)field_number(why, "queue.total", 0));
    output_plain(
        &reason,
        field_text(entry != NULL ? entry : json_array_get(field_at(why, "slots"), 0), "reason"));
    if (reason.size_bytes == 0 || string_equal(buf_text(&reason), buf_text(&job->reason)))
        return;
    fprintf(job->cli->io.err, "Waiting: %s\n", buf_text(&reason));
    buf_clear(&job->reason);
    buf_append_text(&job->reason, buf_text(&reason));
}

/* The other ranks fail too, when they lose their peer or are stopped. */
static void note_failure(struct job_run *job, const json_t *pod, json_t *ended)
{
    if (field_number(ended, "exitCode", 0) == 0 ||
        field_at(pod, "metadata.deletionTimestamp") != NULL ||
        string_equal(field_condition(pod, "DisruptionTarget"), "True") ||
        (job->failure != NULL &&
         strcmp(field_text(ended, "finishedAt"), field_text(job->failure, "finishedAt")) >= 0))
        return;
    json_decref(job->failure);
    job->failure = json_incref(ended);
}

/* Follows the pod's log if it has one. A Job that has never run fails for a wrong image. */
static int watch_rank(struct job_run *job, const json_t *pod, struct log_merge *merge,
                      struct error *error)
{
    const json_t *status = json_array_get(field_at(pod, "status.containerStatuses"), 0);
    const json_t *init = json_array_get(field_at(pod, "status.initContainerStatuses"), 0);
    if (init != NULL && field_number(init, "state.terminated.exitCode", 1) != 0)
        status = init;
    if (!job->has_started && own_pod_is_fatal(field_text(status, "state.waiting.reason"))) {
        job->cannot_start = true;
        return error_set(error, ERROR_UNAVAILABLE, "%s",
                         field_text(status, "state.waiting.message"));
    }
    if (field_at(status, "state.terminated") == NULL &&
        (status == init || field_at(status, "state.running") == NULL))
        return 0;
    struct logs_selection selection = {.container = NULL};
    logs_selection_add(&selection, field_text(pod, "metadata.name"),
                       field_text(pod, "metadata.uid"), field_text(status, "name"), "", 0);
    log_merge_add(merge, &selection.items[0]);
    logs_selection_fini(&selection);
    note_failure(job, pod, field_at(status, "state.terminated"));
    job->has_started = true;
    return 0;
}

/* The pods are read last, so that those of a finished Job have all started. */
static int poll_job(struct job_run *job, struct log_merge *merge, json_t **ret_live,
                    struct error *error)
{
    buf_auto_t path = BUF_INIT, query = BUF_INIT;
    json_auto_t *pods = NULL;
    job_path(job, "", &path);
    percent_append(&query, "labelSelector=job-name%3D", buf_text(&job->name));
    buf_append_byte(&query, '&');
    if (client_get(job->client, buf_text(&path), ret_live, error) < 0 ||
        resource_select(job->client, &model_kind_pod, job->namespace_name, buf_text(&query), &pods,
                        error) < 0)
        return -1;
    json_decref(job->failure);
    job->failure = NULL;
    JSON_ARRAY_FOREACH (pod, pods)
        if (model_pod_belongs_to(pod, field_text(*ret_live, "metadata.uid")) &&
            watch_rank(job, pod, merge, error) < 0)
            return -1;
    return 0;
}

static int report_failure(const struct job_run *job, const json_t *live)
{
    buf_auto_t text = BUF_INIT;
    const json_t *cause = job->failure != NULL
                              ? job->failure
                              : field_find(field_at(live, "status.conditions"), "type", "Failed");
    const int64_t code = field_number(cause, "exitCode", 0);
    if (string_equal(field_text(cause, "reason"), "Error")) /* Its message repeats the log. */
        buf_printf(&text, "exit code %lld", (long long)code);
    else
        output_plain(&text, field_text(cause, field_text(cause, "message")[0] != '\0' ? "message"
                                                                                      : "reason"));
    fprintf(job->cli->io.err, "shoal: Job %s failed: %s\n", buf_text(&job->name), buf_text(&text));
    return code > 0 && code <= UINT8_MAX ? (int)code : RUN_CODE_NOT_RUN;
}

/* Returns the exit code of the Job, or -1. */
static int await_job(struct job_run *job, struct log_merge *merge, struct error *error)
{
    uint64_t give_up_ms = UINT64_MAX, quiet_until_ms = 0;
    while (!client_is_interrupted(job->client)) {
        json_auto_t *live = NULL;
        if (poll_job(job, merge, &live, error) < 0) {
            if (job->cannot_start || error->code == ERROR_DENIED ||
                error->code == ERROR_NOT_FOUND || client_now_ms(job->client) >= give_up_ms)
                return -1;
            give_up_ms = min_u64(give_up_ms, client_now_ms(job->client) + RECONNECT_MS);
            *error = ERROR_INIT;
            client_sleep(job->client, JOB_POLL_MS);
            continue;
        }
        give_up_ms = UINT64_MAX;
        const bool has_failed = string_equal(field_condition(live, "Failed"), "True");
        if (has_failed || string_equal(field_condition(live, "Complete"), "True")) {
            log_merge_run(merge, LAST_LINES_MS);
            return has_failed ? report_failure(job, live) : 0;
        }
        if (log_merge_is_live(merge)) {
            log_merge_run(merge, 4 * JOB_POLL_MS);
            quiet_until_ms = client_now_ms(job->client) + RESULT_MS;
        } else {
            if (client_now_ms(job->client) >= quiet_until_ms)
                show_waiting(job);
            client_sleep(job->client, JOB_POLL_MS);
        }
    }
    return -1;
}

/* A lost connection must not cost hours of work, so the Job outlives it. */
static int follow_job(struct job_run *job)
{
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    const struct log_merge_options wanted = {.namespace_name = job->namespace_name,
                                             .query = "",
                                             .follow = true,
                                             .prefix = job->nodes_count > 1};
    client_catch_signals(job->client);
    struct log_merge *merge = log_merge_new(job->cli, job->client, &wanted);
    const int code = await_job(job, merge, &error);
    log_merge_free(merge);
    const bool is_interrupted = code < 0 && client_is_interrupted(job->client);
    if (code < 0 && !is_interrupted)
        cli_fail(job->cli, &error);
    job_path(job, "?propagationPolicy=Background", &path);
    if (code >= 0 ? cli_flag(job->arguments, "rm", false)
                  : (is_interrupted || job->cannot_start) && cli_flag(job->arguments, "rm", true)) {
        if (client_delete(job->client, buf_text(&path), &error) < 0)
            cli_fail(job->cli, &error);
    } else if (code < 0 && error.code != ERROR_NOT_FOUND) {
        fprintf(job->cli->io.err,
                "The Job continues. To follow it, run: shoal logs -f job/%s -n %s\n",
                buf_text(&job->name), job->namespace_name);
    }
    return code >= 0 ? code : is_interrupted ? RUN_CODE_INTERRUPTED : RUN_CODE_NOT_RUN;
}

static int print_or_submit(struct job_run *job, json_t *manifest)
{
    struct error error = ERROR_INIT;
    if (cli_flag(job->arguments, "dry-run", false)) {
        json_auto_t *list = json_pack("{s:s, s:s, s:o}", "apiVersion", "v1", "kind", "List",
                                      "items", json_copy(job->claims));
        append_to(list, "items", json_incref(manifest));
        return output_document(job->cli, list, true, &error) < 0 ? cli_fail(job->cli, &error)
                                                                 : CLI_OK;
    }
    if (submit_job(job, manifest, &error) < 0) {
        cli_fail(job->cli, &error);
        return RUN_CODE_NOT_RUN;
    }
    if (!cli_flag(job->arguments, "detach", false))
        return follow_job(job);
    cli_print(job->cli, buf_text(&job->name));
    return CLI_OK;
}

int run_job(struct cli *cli, const struct cli_arguments *arguments, json_t *pod)
{
    const char *nodes = cli_value(arguments, "nodes");
    char *end = NULL;
    struct job_run job = {.cli = cli,
                          .arguments = arguments,
                          .namespace_name = resource_namespace(arguments),
                          .nodes_count = strtol(nodes != NULL ? nodes : "1", &end, 10)};
    if (*end != '\0' || job.nodes_count < 1 || job.nodes_count > JOB_NODES_MAX)
        return cli_usage_error(cli, arguments, "--nodes must be a number from 1 to %d",
                               JOB_NODES_MAX);
    ASSERT(sodium_init() >= 0);
    buf_append_text(&job.name, field_text(pod, "metadata.name"));
    if (job.name.size_bytes == 0)
        buf_printf(&job.name, "%.30s%08x", field_text(pod, "metadata.generateName"),
                   randombytes_random());
    job.claims = json_array();
    json_auto_t *manifest = job_of(&job, pod);
    const int code = print_or_submit(&job, manifest);
    json_decref(job.claims);
    json_decref(job.failure);
    buf_fini(&job.name);
    buf_fini(&job.reason);
    return code;
}
