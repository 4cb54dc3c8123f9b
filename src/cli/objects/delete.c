/* shoal delete: deletes objects and waits for their pods to terminate. */
#include <string.h>

#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "model/units/timestamp.h"
#include "src/cli/client/ack.h"
#include "src/cli/client/client.h"
#include "src/cli/client/manifests.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/project/context.h"
#include "src/cli/run/old_run_cleanup.h"
#include "src/cli/volumes/volume.h"

#define POLL_MS           200
#define NAMESPACE_POLL_MS 50
#define TIMEOUT_TEXT      "2m"
/* Maximum number of remaining pods listed by name. */
#define WAITING_SHOWN_MAX 5

static const struct cli_option options[] = {
    {.name = "filename",
     .letter = 'f',
     .value = "FILE",
     .help = "File, directory or - (stdin) with the resources to delete",
     .repeatable = true},
    CLI_OPTION_NAMESPACE,
    {.name = "selector",
     .letter = 'l',
     .value = "LABELS",
     .help = "Delete resources that match this label selector"},
    {.name = "all", .help = "Delete all resources of the kind in the namespace"},
    {.name = "grace-period",
     .value = "SECONDS",
     .help = "Time for pods to terminate (default: from the pod spec)"},
    {.name = "now", .help = "Same as --grace-period 1"},
    {.name = "force", .help = "Same as --grace-period 0"},
    {.name = "cascade",
     .value = "background|foreground|orphan",
     .help = "Delete dependents afterward, first, or not at all (default: background)"},
    {.name = "wait", .help = "Wait for the pods to terminate (default: true)"},
    {.name = "timeout", .value = "DURATION", .help = "Time to wait (default: " TIMEOUT_TEXT ")"},
    ACK_OPTIONS,
    CLI_OPTION_YES,
    {.name = "ignore-not-found", .help = "Treat a missing resource as success"},
    {.name = NULL},
};

/* A deleted object whose pods may still be running. */
struct deleted {
    const struct model_kind_info *kind;
    char *namespace_name; /* The namespace of its pods. */
    char *uid;            /* Empty for a Namespace that is already gone. */
};

struct deletion {
    struct cli *cli;
    struct client *client;
    bool ignore_not_found;
    struct buf query; /* Appended to every request; may be empty. */
    struct deleted *deleted;
    size_t deleted_count, deleted_capacity;
    json_t *claims; /* The deleted PVCs, which stay while pods use them. */
    json_t *jobs;   /* Maps each namespace to the names of its deleted Jobs, as keys. */
    int code;
};

static void note_deleted(struct deletion *deletion, const struct model_kind_info *kind,
                         const char *namespace_name, const char *uid)
{
    MEM_GROW(deletion->deleted, deletion->deleted_count, deletion->deleted_capacity);
    deletion->deleted[deletion->deleted_count++] = (struct deleted){
        .kind = kind, .namespace_name = mem_strdup(namespace_name), .uid = mem_strdup(uid)};
}

static void note_response(struct deletion *deletion, const struct model_kind_info *kind,
                          const char *namespace_name, const char *name,
                          const struct client_response *response)
{
    json_auto_t *json = json_parse_buf(&response->body);
    bool remains = field_at(json, "metadata.deletionTimestamp") != NULL;
    /* The response is a Status, or the object if it waits for finalizers. */
    bool is_status = string_equal(field_text(json, "kind"), "Status");
    if (kind->defines_namespace)
        note_deleted(deletion, kind, name, remains ? field_text(json, "metadata.uid") : "");
    else if (kind->has_rollouts)
        note_deleted(deletion, kind, namespace_name,
                     field_text(json, is_status ? "details.uid" : "metadata.uid"));
    else if (kind->owns_volume_data && kind->namespaced && remains)
        json_array_append(deletion->claims, json);
    if (kind->runs_to_completion)
        json_object_set_new(json_ensure(deletion->jobs, namespace_name, json_object), name,
                            json_true());
}

/* Fetches the pod before deletion to learn its UID, since a replacement may reuse the name. */
static json_t *get_pod(struct deletion *deletion, const char *namespace_name, const char *name)
{
    struct error error = ERROR_INIT;
    json_t *pod = NULL;
    int result = resource_get(deletion->client, model_kind_info(MODEL_KIND_POD), namespace_name,
                              name, &pod, &error);
    return result == 0 ? pod : NULL;
}

static void delete_one(struct deletion *deletion, const struct model_kind_info *kind,
                       const char *namespace_name, const char *name)
{
    struct error error = ERROR_INIT;
    struct client_response response;
    buf_auto_t path = BUF_INIT;
    json_auto_t *pod = kind->standalone ? get_pod(deletion, namespace_name, name) : NULL;
    resource_path(kind, namespace_name, name, &path);
    buf_append_text(&path, buf_text(&deletion->query));
    resource_default_to_background(kind, &path);
    const struct client_request request = {.method = "DELETE", .path = buf_text(&path)};
    int result = client_fetch(deletion->client, &request, &response, &error);
    if (result == 0) {
        for (size_t i = 0; i < response.warnings_count; i++)
            output_warning(deletion->cli, response.warnings[i]);
        note_response(deletion, kind, namespace_name, name, &response);
        client_response_fini(&response);
    }
    if (result == 0 && pod != NULL)
        note_deleted(deletion, kind, namespace_name, field_text(pod, "metadata.uid"));
    if (result == 0)
        fprintf(deletion->cli->io.out, "%s%s%s \"%s\" deleted\n", kind->singular,
                kind->group[0] != '\0' ? "." : "", kind->group, name);
    else if (error.code != ERROR_NOT_FOUND || !deletion->ignore_not_found)
        deletion->code = cli_fail(deletion->cli, &error);
}

/* ---- Waiting for the pods */

static bool belongs(const struct deleted *deleted, const json_t *pod)
{
    if (!string_equal(field_text(pod, "metadata.namespace"), deleted->namespace_name))
        return false;
    if (deleted->kind->defines_namespace)
        return true;
    if (deleted->kind->standalone)
        return string_equal(field_text(pod, "metadata.uid"), deleted->uid);
    return model_pod_belongs_to(pod, deleted->uid);
}

/* Returns the number of remaining pods and appends their names. */
static size_t count_left(const struct deletion *deletion, const json_t *pods, struct buf *names)
{
    size_t count = 0;
    JSON_ARRAY_FOREACH (pod, pods) {
        bool left = false;
        for (size_t j = 0; j < deletion->deleted_count && !left; j++)
            left = belongs(&deletion->deleted[j], pod);
        if (left && count < WAITING_SHOWN_MAX) {
            buf_append_byte(names, ' ');
            output_plain(names, field_text(pod, "metadata.name"));
        } else if (left && count == WAITING_SHOWN_MAX) {
            buf_append_text(names, " ...");
        }
        count += left;
    }
    return count;
}

static bool is_first_of_namespace(const struct deletion *deletion, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (string_equal(deletion->deleted[i].namespace_name,
                         deletion->deleted[index].namespace_name))
            return false;
    return true;
}

/* Lists each namespace by itself, because the user may not be allowed to list all of them. */
static int poll_pods(struct deletion *deletion, size_t *ret_left, struct buf *names,
                     struct error *error)
{
    json_auto_t *pods = json_array();
    int result = 0;
    for (size_t i = 0; result == 0 && i < deletion->deleted_count; i++) {
        json_auto_t *more = NULL;
        if (is_first_of_namespace(deletion, i))
            result = resource_list(deletion->client, &model_kind_pod,
                                   deletion->deleted[i].namespace_name, &more, error);
        json_array_extend(pods, more);
    }
    buf_clear(names);
    *ret_left = count_left(deletion, pods, names);
    return result;
}

/* Waits until a terminating Namespace is gone, so that the next command can create it again. */
static int await_namespace(struct deletion *deletion, const struct deleted *deleted,
                           uint64_t until_ms, const char *timeout, struct error *error)
{
    for (;;) {
        json_auto_t *namespace = NULL;
        *error = ERROR_INIT;
        if (resource_get(deletion->client, deleted->kind, NULL, deleted->namespace_name, &namespace,
                         error) < 0)
            return error->code == ERROR_NOT_FOUND ? 0 : -1;
        bool remains = string_equal(field_text(namespace, "metadata.uid"), deleted->uid);
        if (!remains)
            return 0;
        if (client_now_ms(deletion->client) >= until_ms)
            return error_set(error, ERROR_TIMEOUT,
                             "deleted, but after %s namespace %s is still terminating; see `shoal "
                             "get namespace %s -o yaml`",
                             timeout, deleted->namespace_name, deleted->namespace_name);
        output_progress(deletion->cli, "waiting for namespace %s to become empty",
                        deleted->namespace_name);
        client_sleep(deletion->client, NAMESPACE_POLL_MS);
    }
}

static int await_termination(struct deletion *deletion, uint64_t timeout_ms, const char *timeout)
{
    struct error error = ERROR_INIT;
    buf_auto_t names = BUF_INIT;
    size_t left = 1;
    uint64_t until_ms = client_now_ms(deletion->client) + timeout_ms;
    int result = 0;
    (void)fflush(deletion->cli->io.out);
    while (result == 0 && left > 0) {
        result = poll_pods(deletion, &left, &names, &error);
        if (result < 0 || left == 0)
            break;
        output_progress(deletion->cli, "waiting for %zu pod%s to terminate:%s", left,
                        left > 1 ? "s" : "", buf_text(&names));
        if (client_now_ms(deletion->client) >= until_ms) {
            result = error_set(&error, ERROR_TIMEOUT,
                               "deleted, but after %s %zu pod%s still terminating:%s", timeout,
                               left, left > 1 ? "s are" : " is", buf_text(&names));
            break;
        }
        client_sleep(deletion->client, POLL_MS);
    }
    for (size_t i = 0; i < deletion->deleted_count && result == 0; i++)
        if (deletion->deleted[i].kind->defines_namespace && deletion->deleted[i].uid[0] != '\0')
            result = await_namespace(deletion, &deletion->deleted[i], until_ms, timeout, &error);
    output_progress_end(deletion->cli);
    return result < 0 ? cli_fail(deletion->cli, &error) : CLI_OK;
}

/* ---- The command */

static int delete_files(struct deletion *deletion, const struct cli_arguments *arguments)
{
    struct manifests manifests;
    int code = manifests_load(deletion->cli, arguments, &manifests);
    for (size_t i = manifests.count; code == CLI_OK && i-- > 0;) {
        const struct model_key *key = &manifests.items[i].object.key;
        delete_one(deletion, manifest_kind(&manifests.items[i]), key->namespace_name, key->name);
    }
    manifests_fini(&manifests);
    return code;
}

static void delete_selected(struct deletion *deletion, const struct model_kind_info *kind,
                            const char *namespace_name, const char *selector)
{
    struct error error = ERROR_INIT;
    buf_auto_t query = BUF_INIT;
    json_auto_t *items = NULL;
    resource_query(&query, "labelSelector", selector);
    if (resource_select(deletion->client, kind, namespace_name, buf_text(&query), &items, &error) <
        0)
        deletion->code = cli_fail(deletion->cli, &error);
    else if (json_array_size(items) == 0)
        fprintf(deletion->cli->io.err, "No %s found.\n", kind->plural);
    JSON_ARRAY_FOREACH (item, items)
        delete_one(deletion, kind, namespace_name, field_text(item, "metadata.name"));
}

static int delete_named(struct deletion *deletion, const struct cli_arguments *arguments)
{
    const char *selector = cli_value(arguments, "selector");
    bool many = selector != NULL || cli_flag(arguments, "all", false);
    struct error error = ERROR_INIT;
    struct resources resources;
    int code = CLI_OK;
    if (resources_resolve(deletion->cli, arguments, &resources, &error) < 0)
        code = error.code == ERROR_INVALID
                   ? cli_usage_error(deletion->cli, arguments, "%s", error.message)
                   : cli_fail(deletion->cli, &error);
    else if (many && resources.items[0].name != NULL)
        code = cli_usage_error(deletion->cli, arguments,
                               "specify only one of names, --selector and --all");
    else if (!many && resources.items[0].name == NULL)
        code = cli_usage_error(deletion->cli, arguments,
                               "specify what to delete: KIND NAME, KIND -l LABELS, or -f FILE");
    for (size_t i = 0; code == CLI_OK && many && i < resources.count; i++)
        delete_selected(deletion, resources.items[i].kind, resource_namespace(arguments), selector);
    for (size_t i = 0; code == CLI_OK && !many && i < resources.count; i++)
        delete_one(deletion, resources.items[i].kind, resource_namespace(arguments),
                   resources.items[i].name);
    resources_fini(&resources);
    return code;
}

static int run(struct deletion *deletion, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    uint64_t timeout_ms = 0;
    const char *timeout = cli_value(arguments, "timeout");
    const char *selector = cli_value(arguments, "selector");
    bool files = cli_values_count(arguments, "filename") > 0;
    if (timeout == NULL)
        timeout = TIMEOUT_TEXT;
    if (duration_parse(timeout, &timeout_ms, &error) < 0)
        return cli_usage_error(deletion->cli, arguments, "--timeout: %s", error.message);
    if (files == (cli_operands_count(arguments) > 0))
        return cli_usage_error(deletion->cli, arguments,
                               "specify what to delete: KIND NAME, or -f FILE");
    if (selector != NULL && files)
        return cli_usage_error(deletion->cli, arguments,
                               "-f FILE and --selector cannot be used together");
    if (selector != NULL && selector[strspn(selector, " ")] == '\0')
        return cli_usage_error(deletion->cli, arguments,
                               "--selector is empty; use --all to delete everything");
    if (cli_connect(deletion->cli, arguments, &deletion->client, &error) < 0)
        return cli_fail(deletion->cli, &error);
    int code = files ? delete_files(deletion, arguments) : delete_named(deletion, arguments);
    if (code != CLI_OK)
        return code;
    if (deletion->deleted_count > 0 && cli_flag(arguments, "wait", true))
        code = await_termination(deletion, timeout_ms, timeout);
    for (size_t i = 0; i < json_array_size(deletion->claims) && code == CLI_OK; i++)
        if (cli_flag(arguments, "wait", true) &&
            volume_await_deletion(deletion->cli, deletion->client,
                                  json_array_get(deletion->claims, i), timeout_ms, &error) < 0)
            code = cli_fail(deletion->cli, &error);
    JSON_OBJECT_FOREACH (namespace_name, names, deletion->jobs)
        if (cli_flag(arguments, "wait", true) &&
            !string_equal(string_or_empty(cli_value(arguments, "cascade")), "orphan"))
            old_runs_follow_deletion(&(struct old_runs){deletion->cli, arguments, deletion->client,
                                                        namespace_name, NULL},
                                     names);
    return deletion->code != CLI_OK ? deletion->code : code;
}

/* Maps a --cascade value to the API's propagation policy. */
static const char *policy_of(const char *cascade)
{
    return string_equal(cascade, "background")   ? "Background"
           : string_equal(cascade, "foreground") ? "Foreground"
                                                 : "Orphan";
}

static int run_delete(struct cli *cli, const struct cli_arguments *arguments)
{
    struct deletion deletion = {
        .cli = cli,
        .ignore_not_found = cli_flag(arguments, "ignore-not-found", false),
        .query = BUF_INIT,
    };
    struct error error = ERROR_INIT;
    long grace_s = cli_flag(arguments, "force", false) ? 0
                   : cli_flag(arguments, "now", false) ? 1
                                                       : -1;
    const char *cascade = cli_value(arguments, "cascade");
    const char *policy = cascade != NULL ? policy_of(cascade) : "";
    if (arguments_number(arguments, "grace-period", 0, 86400, &grace_s, &error) < 0 ||
        ack_put_query(arguments, '?', &deletion.query, &error) < 0)
        return cli_usage_error(cli, arguments, "%s", error.message);
    if (grace_s >= 0)
        buf_printf(&deletion.query, "%cgracePeriodSeconds=%ld",
                   deletion.query.size_bytes > 0 ? '&' : '?', grace_s);
    if (policy[0] != '\0')
        buf_printf(&deletion.query, "%cpropagationPolicy=%s",
                   deletion.query.size_bytes > 0 ? '&' : '?', policy);
    deletion.claims = json_array();
    deletion.jobs = json_object();
    int code = run(&deletion, arguments);
    json_decref(deletion.claims);
    json_decref(deletion.jobs);
    buf_fini(&deletion.query);
    for (size_t i = 0; i < deletion.deleted_count; i++) {
        mem_free(deletion.deleted[i].namespace_name);
        mem_free(deletion.deleted[i].uid);
    }
    mem_free(deletion.deleted);
    return code;
}

const struct cli_command command_delete = {
    .name = "delete",
    .synopsis = "-f FILE | KIND NAME... | KIND/NAME... | KIND -l LABELS",
    .summary = "Delete resources by file, name or label selector",
    .description = "Waits until the pods have terminated (see --wait). A deleted pod of a "
                   "deployment is replaced;\n"
                   "to remove it permanently, delete the deployment. Deleting a namespace deletes "
                   "its contents.\n"
                   "A deleted PVC stays until no pod uses it.",
    .examples = "shoal delete deployment web\n"
                "shoal delete -f web.yaml\n"
                "shoal delete pods -l app=web --now\n"
                "shoal delete pod/web-0 --wait=false\n"
                "shoal delete pod x --ignore-not-found",
    .options = options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_delete,
};
