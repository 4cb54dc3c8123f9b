/* shoal create and expose: create objects from command-line options instead of a manifest. */
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/objects/create_data.h"
#include "src/cli/output/output.h"

static const struct cli_option create_options[] = {
    {.name = "namespace",
     .letter = 'n',
     .value = "NAME",
     .help = "Namespace to create it in (default: default)"},
    {.name = "image", .value = "IMAGE", .help = "Container image of a deployment, job or cronjob"},
    {.name = "replicas",
     .value = "COUNT",
     .help = "Number of replicas of a deployment (default: 1)"},
    {.name = "port", .value = "PORT", .help = "Port that the container exposes"},
    {.name = "schedule",
     .value = "TIMES",
     .help = "Cron schedule of a cronjob, such as '30 2 * * *'"},
    {.name = "from", .value = "KIND/NAME", .help = "CronJob to create a job from"},
    {.name = "from-literal",
     .value = "KEY=TEXT",
     .help = "Key and literal value to add to a configmap or secret",
     .repeatable = true},
    {.name = "from-file",
     .value = "[KEY=]FILE",
     .help = "File to add to a configmap or secret",
     .repeatable = true},
    {.name = "cert", .value = "FILE", .help = "PEM certificate of a tls secret"},
    {.name = "key", .value = "FILE", .help = "PEM private key of a tls secret"},
    {.name = "docker-server",
     .value = "HOST",
     .help = "Registry of a docker-registry secret (default: Docker Hub)"},
    {.name = "docker-username", .value = "NAME", .help = "Username for the registry"},
    {.name = "docker-password", .value = "TEXT", .help = "Password for the registry"},
    {.name = "output",
     .letter = 'o',
     .value = "yaml|json",
     .help = "Print the manifest instead of creating the resource"},
    {.name = "dry-run", .help = "Validate on the agent without creating anything"},
    {.name = NULL},
};
static const struct cli_option expose_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "port", .value = "PORT", .help = "Port that the service listens on"},
    {.name = "target-port", .value = "PORT", .help = "Port on the pods (default: same as --port)"},
    {.name = "type",
     .value = "ClusterIP|NodePort|LoadBalancer",
     .help = "Type of the service (default: ClusterIP)"},
    {.name = "name", .value = "NAME", .help = "Name of the service (default: the workload's name)"},
    {.name = "output",
     .letter = 'o',
     .value = "yaml|json",
     .help = "Print the manifest instead of creating the resource"},
    {.name = "dry-run", .help = "Validate on the agent without creating anything"},
    {.name = NULL},
};

/* Creates the object, or prints it if --output is given. Takes ownership of `object`. */
static int finish(struct cli *cli, const struct cli_arguments *arguments, struct client *client,
                  const struct model_kind_info *kind, json_t *object)
{
    struct error error = ERROR_INIT;
    const char *output = cli_value(arguments, "output");
    bool dry = cli_flag(arguments, "dry-run", false);
    int result = 0;
    if (output != NULL) {
        if (kind->namespaced && cli_value(arguments, "namespace") != NULL)
            json_object_set_new(json_object_get(object, "metadata"), "namespace",
                                json_string(resource_namespace(arguments)));
        result = output_document(cli, object, string_equal(output, "yaml"), &error);
        json_decref(object);
        return result < 0 ? cli_fail(cli, &error) : CLI_OK;
    }
    buf_auto_t path = BUF_INIT, title = BUF_INIT;
    resource_path(kind, kind->namespaced ? resource_namespace(arguments) : NULL, NULL, &path);
    buf_printf(&path, "?fieldManager=shoal-create%s", dry ? "&dryRun=All" : "");
    const struct client_request request = {.method = "POST",
                                           .path = buf_text(&path),
                                           .content_type = "application/json",
                                           .json = object};
    if (client == NULL)
        result = cli_connect(cli, arguments, &client, &error);
    if (result == 0)
        result = client_call(client, &request, NULL, &error);
    resource_title(kind, field_text(object, "metadata.name"), &title);
    if (result == 0)
        fprintf(cli->io.out, "%s created%s\n", buf_text(&title), dry ? " (dry run)" : "");
    json_decref(object);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static json_t *object_of(const struct model_kind_info *kind, const char *name)
{
    return json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", kind->api_version, "kind", kind->name,
                     "metadata", "name", name);
}

/* ---- Deployments */

static int put_deployment(const struct cli_arguments *arguments, json_t *object,
                          struct error *error)
{
    const char *image = cli_value(arguments, "image"), *name = field_text(object, "metadata.name");
    long replicas = 1, port = 0;
    if (image == NULL)
        return error_set(error, ERROR_INVALID, "--image IMAGE is required");
    if (arguments_number(arguments, "replicas", 0, 100000, &replicas, error) < 0 ||
        arguments_number(arguments, "port", 1, 65535, &port, error) < 0)
        return -1;
    json_t *container = json_pack("{s:s, s:s}", "name", name, "image", image);
    if (port != 0)
        json_object_set_new(container, "ports",
                            json_pack("[{s:I}]", "containerPort", (json_int_t)port));
    json_object_set_new(json_object_get(object, "metadata"), "labels",
                        json_pack("{s:s}", "app", name));
    json_object_set_new(object, "spec",
                        json_pack("{s:I, s:{s:{s:s}}, s:{s:{s:{s:s}}, s:{s:[o]}}}", "replicas",
                                  (json_int_t)replicas, "selector", "matchLabels", "app", name,
                                  "template", "metadata", "labels", "app", name, "spec",
                                  "containers", container));
    return 0;
}

/* ---- Jobs and cronjobs */

/* Returns a Job spec whose command is the operands after the name, or NULL if --image is
 * missing. */
static json_t *job_spec(const struct cli_arguments *arguments, const char *name,
                        const char *restart_policy, struct error *error)
{
    const char *image = cli_value(arguments, "image");
    if (image == NULL) {
        error_set(error, ERROR_INVALID, "--image IMAGE is required");
        return NULL;
    }
    json_t *container = json_pack("{s:s, s:s}", "name", name, "image", image);
    json_auto_t *command = json_array();
    for (size_t i = 2; i < cli_operands_count(arguments); i++)
        json_array_append_new(command, json_string(cli_operand(arguments, i)));
    if (json_array_size(command) > 0)
        json_object_set(container, "command", command);
    return json_pack("{s:{s:{s:s, s:[o]}}}", "template", "spec", "restartPolicy", restart_policy,
                     "containers", container);
}

static int put_cronjob(const struct cli_arguments *arguments, json_t *object, struct error *error)
{
    const char *schedule = cli_value(arguments, "schedule");
    if (schedule == NULL)
        return error_set(error, ERROR_INVALID,
                         "--schedule is required, for example --schedule '30 2 * * *'");
    json_t *spec = job_spec(arguments, field_text(object, "metadata.name"), "OnFailure", error);
    if (spec == NULL)
        return -1;
    json_object_set_new(
        object, "spec",
        json_pack("{s:s, s:{s:o}}", "schedule", schedule, "jobTemplate", "spec", spec));
    return 0;
}

/* Fills in the Job from the CronJob's template and makes the CronJob its owner. */
static void put_copy(json_t *object, const json_t *cronjob)
{
    json_t *metadata = json_object_get(object, "metadata");
    const json_t *template = field_at(cronjob, "spec.jobTemplate");
    json_t *labels = field_at(template, "metadata.labels");
    json_t *annotations = json_pack("{s:s}", "cronjob.kubernetes.io/instantiate", "manual");
    json_object_update_missing(annotations, field_at(template, "metadata.annotations"));
    json_object_set_new(metadata, "annotations", annotations);
    if (labels != NULL)
        json_object_set(metadata, "labels", labels);
    json_object_set_new(metadata, "ownerReferences",
                        json_pack("[{s:s, s:s, s:s, s:s, s:b}]", "apiVersion",
                                  model_kind_cronjob.api_version, "kind", model_kind_cronjob.name,
                                  "name", field_text(cronjob, "metadata.name"), "uid",
                                  field_text(cronjob, "metadata.uid"), "controller", 1));
    json_object_set(object, "spec", json_object_get(template, "spec"));
}

static int put_job(const struct cli_arguments *arguments, json_t *object, struct error *error)
{
    json_t *spec = job_spec(arguments, field_text(object, "metadata.name"), "Never", error);
    return spec != NULL ? json_object_set_new(object, "spec", spec) : -1;
}

/* Copies the Job template of the `source` object that --from names. */
static int put_from(struct cli *cli, const struct cli_arguments *arguments,
                    const struct model_kind_info *source, json_t *object, struct client **client,
                    struct error *error)
{
    const char *from = cli_value(arguments, "from");
    const char *slash = strchr(from, '/');
    json_auto_t *original = NULL;
    MEM_AUTO char *kind = mem_strndup(from, slash != NULL ? (size_t)(slash - from) : 0);
    bool known = model_kind_find(kind) == source;
    if (!known)
        return error_set(error, ERROR_INVALID, "--from must be %s/NAME, not '%.100s'",
                         source->singular, from);
    if (cli_connect(cli, arguments, client, error) < 0 ||
        resource_get(*client, source, resource_namespace(arguments), slash + 1, &original, error) <
            0)
        return -1;
    put_copy(object, original);
    return 0;
}

/* ---- Commands */

/* The kinds that can be created without a manifest. */
static const struct creator {
    int (*put)(const struct cli_arguments *arguments, json_t *object, struct error *error);
    bool name_only;                       /* Only a name is needed, so `put` is NULL. */
    bool takes_type;                      /* A type may precede the name: "secret tls NAME". */
    bool takes_command;                   /* A command may follow the name. */
    const struct model_kind_info *source; /* The kind that --from names, or NULL. */
} creators[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_DEPLOYMENT] = {.put = put_deployment},
    [MODEL_KIND_JOB] = {.put = put_job, .takes_command = true, .source = &model_kind_cronjob},
    [MODEL_KIND_CRONJOB] = {.put = put_cronjob, .takes_command = true},
    [MODEL_KIND_CONFIGMAP] = {.put = create_configmap_entries},
    [MODEL_KIND_SECRET] = {.put = create_secret_entries, .takes_type = true},
    [MODEL_KIND_NAMESPACE] = {.name_only = true},
    [MODEL_KIND_SERVICEACCOUNT] = {.name_only = true},
};

static int run_create(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    const struct model_kind_info *kind = NULL;
    struct client *client = NULL;
    if (cli_operands_count(arguments) < 2)
        return cli_usage_error(cli, arguments, "specify what to create: KIND NAME");
    if (resource_find_kind(cli_operand(arguments, 0), &kind, &error) < 0)
        return cli_fail(cli, &error);
    const struct creator *creator = &creators[kind->kind];
    size_t name_at = creator->takes_type && cli_operands_count(arguments) > 2 ? 2 : 1;
    if (cli_operands_count(arguments) > name_at + 1 && !creator->takes_command)
        return cli_usage_error(cli, arguments,
                               "only jobs and cronjobs take a command after the name");
    json_t *object = object_of(kind, cli_operand(arguments, name_at));
    int result = 0;
    if (creator->source != NULL && cli_value(arguments, "from") != NULL)
        result = put_from(cli, arguments, creator->source, object, &client, &error);
    else if (creator->put != NULL)
        result = creator->put(arguments, object, &error);
    else if (!creator->name_only)
        result =
            error_set(&error, ERROR_INVALID,
                      "%s require a manifest; see `shoal explain %s` and `shoal apply -f FILE`",
                      kind->plural, kind->singular);
    if (result == 0)
        return finish(cli, arguments, client, kind, object);
    json_decref(object);
    return client != NULL ? cli_fail(cli, &error)
                          : cli_usage_error(cli, arguments, "%s", error.message);
}

/* Creates a Service for the pods that match the workload's selector. */
static int run_expose(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct client *client = NULL;
    json_auto_t *workload = NULL;
    long port = 0, target_port = 0;
    int code = CLI_OK;
    if (resources_parse(arguments, &resources, &error) < 0 ||
        arguments_number(arguments, "port", 1, 65535, &port, &error) < 0 ||
        arguments_number(arguments, "target-port", 1, 65535, &target_port, &error) < 0)
        code = cli_usage_error(cli, arguments, "%s", error.message);
    else if (resources.items[0].name == NULL || resources.count != 1 || port == 0)
        code =
            cli_usage_error(cli, arguments, "specify a workload and a port: KIND/NAME --port PORT");
    else if (cli_connect(cli, arguments, &client, &error) < 0 ||
             resource_get(client, resources.items[0].kind, resource_namespace(arguments),
                          resources.items[0].name, &workload, &error) < 0)
        code = cli_fail(cli, &error);
    json_t *selector = field_selector(workload);
    if (selector == NULL) /* A pod has no selector, so use its labels. */
        selector = field_at(workload, "metadata.labels");
    if (code == CLI_OK && json_object_size(selector) == 0)
        code = cli_usage_error(cli, arguments, "%s has no selector or labels to match its pods",
                               resources.items[0].name);
    if (code == CLI_OK) {
        const char *name = cli_value(arguments, "name"), *type = cli_value(arguments, "type");
        json_t *service =
            object_of(&model_kind_service, name != NULL ? name : resources.items[0].name);
        json_object_set_new(service, "spec",
                            json_pack("{s:s, s:O, s:[{s:I, s:I}]}", "type",
                                      type != NULL ? type : "ClusterIP", "selector", selector,
                                      "ports", "port", (json_int_t)port, "targetPort",
                                      (json_int_t)(target_port != 0 ? target_port : port)));
        code = finish(cli, arguments, client, &model_kind_service, service);
    }
    resources_fini(&resources);
    return code;
}

const struct cli_command command_create = {
    .name = "create",
    .synopsis =
        "deployment|job|cronjob|configmap|secret [TYPE]|namespace|serviceaccount NAME [COMMAND...]",
    .summary = "Create a resource without a manifest",
    .description =
        "With -o yaml, prints the manifest instead, as a starting point for your own. To create\n"
        "resources from manifests, use `shoal apply -f FILE`. A secret's TYPE is generic, tls or\n"
        "docker-registry.",
    .examples = "shoal create deployment web --image registry.example/web:1 --replicas 3\n"
                "shoal create cronjob clean --image busybox:1 --schedule '@daily' -- rm -r /tmp/x\n"
                "shoal create job nightly-now --from cronjob/nightly\n"
                "shoal create configmap settings --from-literal color=blue --from-file app.conf\n"
                "shoal create secret tls shop-tls --cert shop.crt --key shop.key\n"
                "shoal create deployment web --image web:1 -o yaml > web.yaml",
    .options = create_options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_create,
};

const struct cli_command command_expose = {
    .name = "expose",
    .synopsis = "KIND/NAME --port PORT",
    .summary = "Expose a workload as a new service",
    .description = "The pods become reachable under the service's name throughout the cluster.",
    .examples = "shoal expose deployment/web --port 80 --target-port 8080\n"
                "shoal expose deployment/web --port 80 --type LoadBalancer",
    .options = expose_options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_expose,
};
