/* shoal run: runs a command in a Job, or in the pod of a Compose service (docs/adr/0315). */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/forwarder.h"
#include "src/cli/project/clusters/wrong_cluster_guard.h"
#include "src/cli/project/context.h"
#include "src/cli/project/run_service.h"
#include "src/cli/run/bind_results.h"
#include "src/cli/run/run_internal.h"
#include "src/cli/run/workspace.h"

#define NODES_MAX        64 /* Each needs a connection for its log. */
#define PREFIX_CHARS_MAX 30 /* Of a name that is derived from the image. */

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "name", .value = "NAME", .help = "Name of the run (default: derived from the image)"},
    {.name = "image",
     .value = "IMAGE",
     .help = "Run this image on a copy of the current directory"},
    {.name = "include",
     .value = "PATH",
     .help = "Also send a path that Git ignores",
     .repeatable = true},

    {.name = "env",
     .letter = 'e',
     .value = "NAME[=VALUE]",
     .help = "Set a variable; without a value, pass yours in a Secret",
     .repeatable = true},
    {.name = "env-file",
     .value = "FILE",
     .help = "Pass the variables of a file in a Secret",
     .repeatable = true},
    {.name = "publish",
     .letter = 'p',
     .value = "HOST:PORT",
     .help = "Publish a port on the pod's node, or forward it to a workstation",
     .repeatable = true},
    {.name = "volume",
     .letter = 'v',
     .value = "SOURCE:PATH",
     .help = "Mount a PVC, or a copy of a local path; add :ro for read-only",
     .repeatable = true},
    {.name = "mount",
     .value = "FIELDS",
     .help = "Like --volume, as type=bind,src=DIR,target=PATH",
     .repeatable = true},
    {.name = "workdir", .letter = 'w', .value = "DIR", .help = "Working directory of the command"},
    {.name = "user", .letter = 'u', .value = "USER[:GROUP]", .help = "User of the command"},
    {.name = "entrypoint", .value = "COMMAND", .help = "Replace the entrypoint"},
    {.name = "pull", .value = "always|missing", .help = "When to look for a newer image"},
    {.name = "interactive", .letter = 'i', .help = "Pass stdin to the container"},
    {.name = "tty", .letter = 't', .help = "Allocate a TTY for the container"},
    {.name = "detach", .letter = 'd', .help = "Print the run's name and leave it running"},
    {.name = "rm", .help = "Delete the run once all of its results have come back"},
    {.name = "restart",
     .value = "POLICY",
     .help = "With on-failure[:COUNT], run a failed command again"},
    {.name = "time", .value = "DURATION", .help = "Stop the command after it has run this long"},
    {.name = "gpus", .value = "COUNT", .help = "GPUs for each pod, or all"},
    {.name = "cpus", .value = "COUNT", .help = "CPUs for each pod"},
    {.name = "memory", .letter = 'm', .value = "SIZE", .help = "Memory for each pod, such as 16g"},
    {.name = "shm-size", .value = "SIZE", .help = "Size of /dev/shm (default: the pod's memory)"},
    {.name = "nodes", .value = "COUNT", .help = "Start one pod on each of this many nodes"},
    {.name = "priority-class", .value = "NAME", .help = "PriorityClass of the pods"},
    {.name = "toleration-seconds",
     .value = "SECONDS",
     .help = "How long the pods wait for an unreachable node"},
    {.name = "dry-run", .help = "Print the objects instead of creating them"},

    {.name = "filename",
     .letter = 'f',
     .value = "FILE",
     .help = "Compose file of the service (default: compose.yaml)",
     .repeatable = true},
    {.name = "no-deps", .help = "Do not start the service's dependencies"},
    {.name = "no-tty",
     .letter = 'T',
     .help = "Allocate no TTY for the service, even on a terminal"},
    {.name = "build", .help = "Build the service's images (default: true)"},
    CLI_OPTION_YES,
    /* Former spellings of `shoal compose run`, and of `shoal run -w /workspace IMAGE`. */
    {.name = "service"},
    {.name = "no-upload"},
    {.name = NULL},
};

#define NETWORK_HINT                                                                               \
    "the pods of a namespace share a network, in which --name NAME is a run's host name"
#define MANIFEST_HINT "print the Job with --dry-run, add the setting, and use `shoal apply -f`"

static const char *const option_hints[][2] = {
    {"--network", NETWORK_HINT},
    {"--net", NETWORK_HINT},
    {"--network-alias", NETWORK_HINT},
    {"--link", NETWORK_HINT},
    {"--ipc", "/dev/shm is as large as the pod's memory, or use --shm-size"},
    {"--tmpfs", "use --mount type=tmpfs,target=PATH"},
    {"--runtime", "for NVIDIA's, use --gpus"},
    {"--privileged", MANIFEST_HINT},
    {"--cap-add", MANIFEST_HINT},
    {"--device", MANIFEST_HINT},
    {"--hostname", MANIFEST_HINT},
    {"--add-host", MANIFEST_HINT},
    {"--label", MANIFEST_HINT},
    {"--platform", MANIFEST_HINT},
    {"--ulimit", MANIFEST_HINT},
    {NULL, NULL},
};

static const char *const service_options[] = {"filename", "no-deps", "build", NULL};
static const char *const job_options[] = {"image", "no-upload", "restart",
                                          "nodes", "dry-run",   NULL};

/* ---- The command line */

static const char *find_given(const struct cli_arguments *arguments, const char *const *names)
{
    while (*names != NULL && cli_values_count(arguments, *names) == 0)
        names++;
    return *names;
}

/* A Job ends when its command succeeds, so it can only approximate the last two policies. */
static int read_restart(struct run *run, struct error *error)
{
    const char *policy = cli_value(run->arguments, "restart");
    char *end = NULL;
    if (policy == NULL || string_equal(policy, "no"))
        return 0;
    run->retries_count = INT32_MAX;
    if (STRING_IS_ONE_OF(policy, "always", "unless-stopped")) {
        output_warning(run->cli, "a run is not restarted after it exits with 0; for that, use "
                                 "`shoal create deployment` or a Compose service");
        return 0;
    }
    const bool has_count = string_has_prefix(policy, "on-failure:");
    const long count = has_count ? strtol(strchr(policy, ':') + 1, &end, 10) : 0;
    if (has_count ? *end != '\0' || count < 1 || count > INT32_MAX
                  : !string_equal(policy, "on-failure"))
        return error_set(error, ERROR_INVALID,
                         "--restart must be no, on-failure[:COUNT], always or unless-stopped");
    run->retries_count = has_count ? (int)count : INT32_MAX;
    return 0;
}

static int check_usage(struct run *run, struct error *error)
{
    const struct cli_arguments *arguments = run->arguments;
    const char *misplaced = find_given(arguments, run->is_service ? job_options : service_options);
    const bool has_image = cli_value(arguments, "image") != NULL;
    if (misplaced != NULL)
        return error_set(error, ERROR_INVALID, "--%s is %s for a service of the Compose project",
                         misplaced, run->is_service ? "not" : "only");
    if (!has_image && cli_operands_count(arguments) == 0)
        return error_set(error, ERROR_INVALID, "specify %s",
                         run->is_service ? "a service" : "an image");
    if (!has_image && cli_operands_count(arguments) > 1 &&
        string_has_prefix(cli_operand(arguments, 1), "--image"))
        return error_set(error, ERROR_INVALID,
                         "the image is the first argument, not an option: shoal run --name %.100s "
                         "IMAGE [ARGUMENT...]",
                         cli_operand(arguments, 0));
    if (arguments_number(arguments, "nodes", 1, NODES_MAX, &run->nodes_count, error) < 0)
        return -1;
    if (run->nodes_count > 1 && (run->input || run->terminal))
        return error_set(error, ERROR_INVALID, "-i and -t need a single node");
    if (run->terminal && !cli_flag(arguments, "detach", false) && !isatty(fileno(run->cli->io.in)))
        return error_set(error, ERROR_INVALID,
                         "-t requires stdin to be a terminal; use -i instead");
    return read_restart(run, error);
}

/* "shoal.example/Web_1:2" gives "web-1-". A name starts with a letter, because it is also that of a
 * Service. */
static void append_image_prefix(struct buf *name, const char *image)
{
    const char *slash = strrchr(image, '/');
    image = slash != NULL ? slash + 1 : image;
    for (size_t i = 0; i < strcspn(image, ":@") && name->size_bytes < PREFIX_CHARS_MAX; i++) {
        const char c = (char)(image[i] >= 'A' && image[i] <= 'Z' ? image[i] + 'a' - 'A' : image[i]);
        const bool is_letter = c >= 'a' && c <= 'z';
        if (is_letter || name->size_bytes > 0)
            buf_append(name, is_letter || (c >= '0' && c <= '9') ? &c : "-", 1);
    }
    buf_append_text(name, name->size_bytes > 0 ? "-" : "run-");
}

/* The client chooses the name, because the PVCs and the Secret need it first. */
static int choose_name(struct run *run, struct error *error)
{
    const char *given = cli_value(run->arguments, "name");
    ASSERT(sodium_init() >= 0);
    buf_append_text(&run->name, string_or_empty(given));
    if (run->name.size_bytes == 0) {
        if (run->is_service)
            buf_append_text(&run->name, field_text(run->pod, "metadata.generateName"));
        else
            append_image_prefix(&run->name, field_text(run_container(run), "image"));
        buf_printf(&run->name, "%08x", randombytes_random());
    }
    buf_printf(&run->secret_name, "%s-env-%08x", buf_text(&run->name), randombytes_random());
    json_auto_t *name = json_string(buf_text(&run->name));
    if (run->pod == NULL || name == NULL)
        return error_set(error, ERROR_INVALID, "the command line is not valid UTF-8");
    json_object_del(field_at(run->pod, "metadata"), "generateName");
    return run->is_service ? json_object_set(field_at(run->pod, "metadata"), "name", name) : 0;
}

/* ---- Running */

/* The steps of `shoal up` read options that this command leaves at their defaults. */
static json_t *prepare_service(struct run *run)
{
    static const struct cli_option defaults[] = {{.name = "no-build"},
                                                 {.name = "quiet-build"},
                                                 {.name = "build-arg"},
                                                 {.name = "timeout"},
                                                 {.name = NULL}};
    struct cli_arguments arguments = *run->arguments;
    arguments_register(&arguments, defaults);
    return one_off_prepare(run->cli, &arguments, &run->binds);
}

static struct bind_results binds_of(const struct run *run)
{
    return (struct bind_results){
        run->cli,  run->arguments, run->client, run->namespace_name, cli_operand(run->arguments, 0),
        run->binds};
}

static int leave_running(const struct run *run)
{
    if (!run->is_service && cli_flag(run->arguments, "rm", false))
        output_warning(run->cli, "--rm does not delete a detached run, because its results have "
                                 "not come back");
    const struct bind_results binds = binds_of(run);
    fputs("The run was created. Whether it starts was not checked.\n", run->cli->io.err);
    run_print_commands(run);
    bind_results_print_command(&binds);
    if (cli_value(run->arguments, "publish") != NULL && !cli_target_is_local(run->cli))
        fprintf(run->cli->io.err, "The ports are on the pod's node. `shoal port-forward` brings "
                                  "them to this computer.\n");
    cli_print(run->cli, buf_text(&run->name));
    return CLI_OK;
}

static int note_bound_files(struct run *run, struct error *error)
{
    if (json_array_size(run->binds) == 0 || cli_flag(run->arguments, "detach", false))
        return 0;
    if (cli_connect(run->cli, run->arguments, &run->client, error) < 0)
        return -1;
    const struct bind_results binds = binds_of(run);
    return bind_results_begin(&binds, error);
}

static int follow_service(const struct run *run)
{
    const struct bind_results binds = binds_of(run);
    const int code = run_follow_pod(run, cli_flag(run->arguments, "rm", true));
    /* A detached run gets here only to be stopped, and has not noted the earlier files. */
    return cli_flag(run->arguments, "detach", false) ? code : bind_results_end(&binds, code);
}

/* Sending a directory to a cluster counts as deploying it there. */
static int check_cluster(const struct run *run, struct error *error)
{
    struct compose_project sent = {.directory = buf_text(&run->directory)};
    struct project project = {.cli = run->cli, .compose = &sent};
    JSON_ARRAY_FOREACH (upload, run->uploads) {
        if (!field_true(upload, "isWorkspace"))
            continue;
        if (clusters_check(&project, run->arguments, error) < 0)
            return -1;
        clusters_remember(&project);
    }
    return 0;
}

static int submit(struct run *run)
{
    struct error error = ERROR_INIT;
    json_auto_t *manifest = run->is_service ? json_incref(run->pod) : run_job_of(run);
    if (cli_flag(run->arguments, "dry-run", false))
        return run_print(run, manifest, &error) < 0 ? cli_fail(run->cli, &error) : CLI_OK;
    if (check_cluster(run, &error) < 0 || note_bound_files(run, &error) < 0 ||
        run_create(run, manifest, &run->job, &error) < 0) {
        cli_fail(run->cli, &error);
        if (run->may_exist)
            run_print_deletion(run);
        return run->client != NULL && client_is_interrupted(run->client) ? RUN_CODE_INTERRUPTED
                                                                         : RUN_CODE_NOT_RUN;
    }
    const struct workspace workspace = run_workspace(run);
    workspace_remember(&workspace);
    if (cli_flag(run->arguments, "detach", false) && !client_is_interrupted(run->client))
        return leave_running(run);
    return run->is_service ? follow_service(run) : run_follow_job(run);
}

static int prepare_and_submit(struct run *run)
{
    struct error error = ERROR_INIT;
    if (check_usage(run, &error) < 0)
        return cli_usage_error(run->cli, run->arguments, "%s", error.message);
    run->pod = run->is_service ? prepare_service(run) : run_pod_of_image(run);
    if (run->is_service && run->pod == NULL)
        return RUN_CODE_NOT_RUN;
    if (choose_name(run, &error) == 0 && run_add_mounts(run, &error) == 0 &&
        run_configure(run, &error) == 0)
        return submit(run);
    cli_fail(run->cli, &error);
    return RUN_CODE_NOT_RUN;
}

static int run_command(struct cli *cli, const struct cli_arguments *arguments)
{
    const bool is_service = cli_flag(arguments, "service", false);
    /* As in Compose, a service gets stdin, and a TTY if it runs on one. */
    const bool attaches = is_service && !cli_flag(arguments, "detach", false);
    const bool has_tty = attaches && !cli_flag(arguments, "no-tty", false) &&
                         isatty(fileno(cli->io.in)) && isatty(fileno(cli->io.out));
    struct run run = {.cli = cli,
                      .arguments = arguments,
                      .namespace_name = resource_namespace(arguments),
                      .is_service = is_service,
                      .input = cli_flag(arguments, "interactive", attaches),
                      .terminal = cli_flag(arguments, "tty", has_tty),
                      .nodes_count = 1,
                      .secrets = json_object(),
                      .named = json_array(),
                      .uploads = json_array(),
                      .sent = json_object()};
    const int code = prepare_and_submit(&run);
    json_t *const owned[] = {run.pod,  run.secrets, run.named, run.uploads,
                             run.sent, run.binds,   run.job};
    for (size_t i = 0; i < ARRAY_LENGTH(owned); i++)
        json_decref(owned[i]);
    forwarder_free(run.forwarder);
    buf_fini(&run.name);
    buf_fini(&run.secret_name);
    buf_fini(&run.directory);
    return code;
}

const struct cli_command command_run = {
    .name = "run",
    .synopsis = "[--image] IMAGE | SERVICE [ARGUMENT...]",
    .summary = "Run a command, and bring back the files that it writes",
    .description =
        "Queues a Job, prints its output and exits with its exit code. The code is 125 if it could "
        "not\n"
        "run, the connection is lost, or a result has not come back.\n"
        "With --image, the command starts in /workspace, a copy of the current directory without "
        "what\n"
        "Git ignores. Otherwise, nothing is sent, as with `docker run`.\n"
        "The files that it writes to /workspace come back when it ends or Ctrl-C stops it. They "
        "replace\n"
        "earlier results, but never your own changes. For more than 256 MiB, or a detached run,\n"
        "`shoal cp job/NAME: .` fetches them. Results are not executable, and most hidden files, "
        "Git\n"
        "files, Compose files and Dockerfiles come back only if you name them.\n"
        "For a service of the Compose project, works like `docker compose run --rm`: starts its\n"
        "dependencies, and gives the pod its image, variables and volumes, but not its ports. What "
        "it\n"
        "writes to the project's bind mounts comes back in the same way.",
    .examples =
        "shoal run --image python:3.12 -- python train.py\n"
        "shoal run --gpus 2 --nodes 2 --time 8h --image pytorch/pytorch -- torchrun train.py\n"
        "shoal run web ./manage.py migrate   # a service\n"
        "shoal run --rm -it busybox sh       # an interactive shell\n"
        "shoal run -d --name web -p 8080:80 nginx:1.27",
    .options = options,
    .option_hints = option_hints,
    .operands = CLI_OPERANDS_OTHER,
    .own_operands = 1,
    .remote = true,
    .resolve = context_resolve_run,
    .run = run_command,
};
