/* shoal apply: applies manifests to the cluster. */
#include <string.h>

#include "base/array.h"
#include "base/json/parse.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/ack.h"
#include "src/cli/client/catalog.h"
#include "src/cli/client/resource.h"
#include "src/cli/confirm.h"
#include "src/cli/objects/apply.h"
#include "src/cli/objects/prune.h"
#include "src/cli/output/output.h"
#include "src/cli/workloads/rollout.h"

#define LAST_APPLIED        "kubectl.kubernetes.io/last-applied-configuration"
#define QUERY               "?fieldManager=shoal&fieldValidation=Strict&force=true"
#define UNAPPLIED_SHOWN_MAX 20 /* Maximum number of unapplied objects listed after an error. */

static const struct cli_option options[] = {
    CLI_OPTION_MANIFESTS,
    CLI_OPTION_MANIFEST_NAMESPACE,
    ACK_OPTIONS,
    {.name = "wait", .help = "Wait until all workloads have rolled out"},
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time to wait for each workload (default: 10m)"},
    {.name = "prune", .help = "Delete objects that match --selector and are not in the files"},
    {.name = "selector",
     .letter = 'l',
     .value = "LABELS",
     .help = "Label selector for --prune, such as app=web"},
    {.name = "dry-run", .help = "Only validate, and show which pods would start and stop"},
    CLI_OPTION_YES,
    {.name = NULL},
};

struct apply {
    struct cli *cli;
    struct client *client;
    const struct manifests *manifests;
    bool dry_run;
    struct buf query; /* Appended to every request. */
};

/* Returns true if this is a dry run and the manifests define the object's namespace, or possibly
 * its kind. */
static bool waits_for_other(const struct apply *apply, const struct model_key *key)
{
    for (size_t i = 0; i < apply->manifests->count; i++) {
        const struct model_key *other = &apply->manifests->items[i].object.key;
        const struct model_kind_info *kind = model_kind_info(other->kind);
        if ((kind->defines_namespace && string_equal(other->name, key->namespace_name)) ||
            (kind->defines_resource && model_kind_info(key->kind)->is_custom))
            return apply->dry_run;
    }
    return false;
}

static void print_warnings(const struct apply *apply, const struct client_response *response)
{
    for (size_t i = 0; i < response->warnings_count; i++)
        if (!manifests_has_warning(apply->manifests, response->warnings[i]))
            output_warning(apply->cli, response->warnings[i]);
}

static void print_result(const struct apply *apply, const struct manifest_object *item,
                         const char *result)
{
    buf_auto_t title = BUF_INIT;
    resource_title(manifest_kind(item), item->object.key.name, &title);
    fprintf(apply->cli->io.out, "%s %s%s\n", buf_text(&title), result,
            apply->dry_run ? " (dry run)" : "");
}

int apply_request(struct client *client, const struct manifest_object *item, const char *query,
                  struct client_response *ret_response, struct error *error)
{
    const struct model_key *key = &item->object.key;
    buf_auto_t path = BUF_INIT;
    resource_path(manifest_kind(item), key->namespace_name, key->name, &path);
    buf_append_text(&path, query);
    /* Send the object without defaults, so that omitted fields keep their current managers. */
    const struct client_request request = {
        .method = "PATCH",
        .path = buf_text(&path),
        .content_type = "application/apply-patch+yaml",
        .json = item->object.source,
    };
    return client_request(client, &request, ret_response, error);
}

void apply_strip(json_t *object)
{
    static const char *const own[] = {"creationTimestamp", "generation", "managedFields",
                                      "resourceVersion", "uid"};
    json_t *metadata = json_object_get(object, "metadata");
    json_t *annotations = json_object_get(metadata, "annotations");
    json_object_del(object, "status");
    json_object_del(object, "shoal"); /* The computed state of a Lease. */
    for (size_t i = 0; i < ARRAY_LENGTH(own); i++)
        json_object_del(metadata, own[i]);
    json_object_del(annotations, LAST_APPLIED);
    if (json_object_size(annotations) == 0)
        json_object_del(metadata, "annotations");
}

/* Parses the object in the response to a dry run, or the one in the file if there is none. */
static json_t *object_after(const struct manifest_object *item,
                            const struct client_response *response)
{
    if (response->status == 404)
        return json_loadb(item->object.canonical, item->object.size_bytes, 0, NULL);
    return json_parse_buf(&response->body);
}

int apply_dry_run(struct client *client, const struct manifest_object *item, json_t **ret_object,
                  struct error *error)
{
    struct client_response response;
    if (apply_request(client, item, QUERY "&dryRun=All", &response, error) < 0)
        return -1;
    int result = client_response_check(&response, error);
    if (result == 0 || error->code == ERROR_NOT_FOUND) {
        *ret_object = object_after(item, &response);
        result = 0;
    }
    client_response_fini(&response);
    return result;
}

/* The object is valid, so a plan that is not available is only a warning. */
static void print_plan(const struct apply *apply, const struct manifest_object *item,
                       const struct client_response *response)
{
    struct error error = ERROR_INIT;
    json_auto_t *wanted = object_after(item, response);
    if (plan_print(apply->cli, apply->client, &item->object.key, wanted, &error) == 0)
        return;
    error_prefix(&error, "cannot predict the pods of %s", item->object.key.name);
    output_warning(apply->cli, error.message);
}

static int apply_one(const struct apply *apply, const struct manifest_object *item,
                     struct error *error)
{
    struct client_response response;
    const struct model_key *key = &item->object.key;
    if (apply_request(apply->client, item, buf_text(&apply->query), &response, error) < 0)
        return -1;
    print_warnings(apply, &response);
    int result = client_response_check(&response, error);
    if (result == 0)
        print_result(apply, item, response.result[0] != '\0' ? response.result : "configured");
    else if (error->code == ERROR_NOT_FOUND && waits_for_other(apply, key)) {
        print_result(apply, item, "created");
        result = 0;
    }
    if (result == 0 && apply->dry_run && model_kind_is_workload(manifest_kind(item)))
        print_plan(apply, item, &response);
    client_response_fini(&response);
    return result;
}

/* Reports that the agent rejected object `index`, and lists the remaining objects as not
 * applied. */
static void report_rejection(const struct apply *apply, size_t index, struct error *error)
{
    const struct manifests *manifests = apply->manifests;
    const struct manifest_object *item = &manifests->items[index];
    FILE *err = apply->cli->io.err;
    buf_auto_t title = BUF_INIT;
    resource_title(manifest_kind(item), item->object.key.name, &title);
    error_prefix(error, "%s:%u:%u: %s", item->file, item->object.position.line,
                 item->object.position.column, buf_text(&title));
    cli_fail(apply->cli, error);
    for (size_t i = index + 1; i < manifests->count && i <= index + UNAPPLIED_SHOWN_MAX; i++) {
        const struct model_key *key = &manifests->items[i].object.key;
        buf_clear(&title);
        resource_title(manifest_kind(&manifests->items[i]), key->name, &title);
        fprintf(err, "not applied: %s\n", buf_text(&title));
    }
    if (manifests->count > index + 1 + UNAPPLIED_SHOWN_MAX)
        fprintf(err, "not applied: %zu more\n", manifests->count - index - 1 - UNAPPLIED_SHOWN_MAX);
}

/* Tries the objects that mount volumes, so that a question about a second writer comes before the
 * first change. The real request reports any other rejection. */
static int confirm_all(const struct apply *apply, struct error *error)
{
    const struct manifests *manifests = apply->manifests;
    for (size_t i = 1; i < manifests->count && confirm_is_active(apply->cli); i++) {
        const struct manifest_object *item = &manifests->items[i];
        const json_t *spec = json_object_get(item->object.source, "spec");
        struct client_response response;
        if (field_at(spec, "template.spec.volumes") == NULL &&
            field_at(spec, "scaleTargetRef") == NULL)
            continue;
        if (apply_request(apply->client, item, QUERY "&dryRun=All", &response, error) < 0)
            return error_prefix(error, "nothing was applied");
        client_response_fini(&response);
    }
    return 0;
}

static int apply_all(const struct apply *apply)
{
    for (size_t i = 0; i < apply->manifests->count; i++) {
        struct error error = ERROR_INIT;
        if (apply_one(apply, &apply->manifests->items[i], &error) < 0) {
            report_rejection(apply, i, &error);
            return CLI_FAILURE;
        }
    }
    return CLI_OK;
}

static int prune(const struct apply *apply, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    const struct prune prune = {.cli = apply->cli,
                                .client = apply->client,
                                .manifests = apply->manifests,
                                .selector = cli_value(arguments, "selector"),
                                .dry_run = apply->dry_run};
    if (!cli_flag(arguments, "prune", false))
        return CLI_OK;
    if (catalog_load(apply->cli, arguments, &error) < 0 || prune_run(&prune, &error) < 0)
        return cli_fail(apply->cli, &error);
    return CLI_OK;
}

static int await_workloads(const struct apply *apply, uint64_t timeout_ms)
{
    int code = CLI_OK;
    for (size_t i = 0; i < apply->manifests->count && !apply->dry_run; i++) {
        struct error error = ERROR_INIT;
        const struct model_key *key = &apply->manifests->items[i].object.key;
        const struct resource resource = {.kind = model_kind_info(key->kind), .name = key->name};
        if (resource.kind->has_rollouts &&
            rollout_follow(apply->cli, apply->client, &resource, key->namespace_name, timeout_ms,
                           true, &error) < 0)
            code = cli_fail(apply->cli, &error);
    }
    return code;
}

static int run_apply(struct cli *cli, const struct cli_arguments *arguments)
{
    const char *timeout = cli_value(arguments, "timeout");
    uint64_t timeout_ms = 0;
    struct error error = ERROR_INIT;
    struct manifests manifests;
    struct apply apply = {
        .cli = cli,
        .manifests = &manifests,
        .dry_run = cli_flag(arguments, "dry-run", false),
        .query = BUF_INIT,
    };
    if (cli_values_count(arguments, "filename") == 0)
        return cli_usage_error(cli, arguments,
                               "specify what to apply with -f FILE, a directory, or -");
    const char *selector = cli_value(arguments, "selector");
    if (cli_flag(arguments, "prune", false) != (selector != NULL))
        return cli_usage_error(cli, arguments,
                               "--prune and --selector LABELS must be used together");
    if (selector != NULL && selector[strspn(selector, " ")] == '\0')
        return cli_usage_error(cli, arguments, "--selector is empty and would prune everything");
    if (duration_parse(timeout != NULL ? timeout : "10m", &timeout_ms, &error) < 0)
        return cli_usage_error(cli, arguments, "--timeout: %s", error.message);
    buf_printf(&apply.query, QUERY "%s", apply.dry_run ? "&dryRun=All" : "");
    if (ack_put_query(arguments, '&', &apply.query, &error) < 0)
        return cli_usage_error(cli, arguments, "%s", error.message);
    int code = manifests_load(cli, arguments, &manifests);
    if (code == CLI_OK && cli_connect(cli, arguments, &apply.client, &error) < 0)
        code = cli_fail(cli, &error);
    if (code == CLI_OK && confirm_all(&apply, &error) < 0)
        code = cli_fail(cli, &error);
    if (code == CLI_OK)
        code = apply_all(&apply);
    if (code == CLI_OK)
        code = prune(&apply, arguments);
    if (code == CLI_OK && cli_flag(arguments, "wait", false))
        code = await_workloads(&apply, timeout_ms);
    manifests_fini(&manifests);
    buf_fini(&apply.query);
    return code;
}

const struct cli_command command_apply = {
    .name = "apply",
    .synopsis = "-f FILE",
    .summary = "Apply a configuration from files or stdin",
    .description =
        "Accepts Kubernetes YAML or JSON. All input is validated first: errors are reported with\n"
        "file, line, column and field, and nothing is applied. Applying the same input again "
        "changes\n"
        "nothing. Namespaces are created before their contents. The command returns once the "
        "write\n"
        "is on the agent's disk or, with --ack, on other nodes as well.",
    .examples = "shoal apply -f web.yaml\n"
                "shoal apply -f web.yaml --ack majority    # survives the loss of this node\n"
                "shoal apply -f manifests/ -f extra.json\n"
                "sed 's/web:1/web:2/' web.yaml | shoal apply -f -\n"
                "shoal apply -f web.yaml --wait\n"
                "shoal apply -f manifests/ --prune -l app=shop\n"
                "shoal apply -f web.yaml --dry-run",
    .options = options,
    .remote = true,
    .run = run_apply,
};
