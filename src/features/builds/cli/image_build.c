/* shoal image build: creates a pod, and sends it the build (docs/adr/0094). */
#include "src/cli/images/images_build.h"

#include <string.h>

#include "base/arena.h"
#include "base/text.h"
#include "model/pod/build_pod.h"
#include "model/pod/local_image.h"
#include "src/cli/hooks.h"
#include "src/cli/images/images.h"
#include "src/cli/pods/session.h"
#include "src/features/builds/cli/build_context.h"
#include "src/features/builds/cli/build_pod.h"

static const struct cli_option options[] = {
    IMAGES_OPTION_NAMESPACE,
    {.name = "tag",
     .letter = 't',
     .value = "NAME",
     .help = "Name and tag of the image",
     .repeatable = true},
    {.name = "file",
     .letter = 'f',
     .value = "FILE",
     .help = "Path of the Dockerfile (default: DIR/Dockerfile)"},
    {.name = "build-arg",
     .value = "NAME=VALUE",
     .help = "Value for ARG NAME; without =VALUE, taken from the environment",
     .repeatable = true},
    {.name = "label",
     .value = "NAME=VALUE",
     .help = "Label to set on the image",
     .repeatable = true},
    {.name = "secret",
     .value = "SECRET",
     .help = "Secret for RUN --mount=type=secret: id=ID,src=FILE or id=ID,env=VARIABLE",
     .repeatable = true},
    {.name = "target", .value = "STAGE", .help = "Stage to build (default: the last)"},
    {.name = "no-cache", .help = "Do not use the build cache"},
    {.name = "pull", .help = "Look for newer base images"},
    {.name = "network",
     .value = "default|host",
     .help = "Network of the steps; host is for cluster administrators"},
    {.name = "cpus", .value = "NUMBER", .help = "CPU limit (default: 4, or the LimitRange's)"},
    {.name = "memory", .value = "SIZE", .help = "Memory limit (default: 4Gi, or the LimitRange's)"},
    {.name = "disk", .value = "SIZE", .help = "Disk limit (default: 64Gi, or the LimitRange's)"},
    {.name = "progress",
     .value = "HOW",
     .help = "plain, or quiet to print only the image ID (default: plain)"},
    {.name = NULL},
};

static int build_in(struct own_pod *pod, const struct build_context *context,
                    const struct build_request *request, struct buf *ret_reference,
                    struct error *error)
{
    buf_auto_t path = BUF_INIT, digest = BUF_INIT;
    session_path(pod->namespace_name, buf_text(&pod->name), "build", true, false, NULL, &path);
    if (request->namespace_name == NULL)
        buf_append_text(&path, "&clusterWide=true");
    int result =
        build_context_send(context, pod->cli, pod->client, buf_text(&path), &digest, error);
    if (result < 0 || ret_reference == NULL || request->tags_count == 0)
        return result;
    if (request->namespace_name != NULL)
        model_image_append_local(ret_reference, request->tags[0]);
    else
        buf_append_text(ret_reference, request->tags[0]);
    buf_printf(ret_reference, "@%s", buf_text(&digest));
    return 0;
}

static int build_in_cluster(struct cli *cli, const struct cli_arguments *arguments,
                            const struct build_request *request, struct buf *ret_reference,
                            struct error *error)
{
    struct build_context context;
    struct own_pod pod = {.cli = cli,
                          .namespace_name = request->namespace_name != NULL
                                                ? request->namespace_name
                                                : MODEL_BUILD_CLUSTER_NAMESPACE};
    bool built = build_context_read(&context, cli, request, error) == 0 &&
                 cli_connect(cli, arguments, &pod.client, error) == 0 &&
                 build_pod_start(&pod, request, error) == 0 &&
                 build_in(&pod, &context, request, ret_reference, error) == 0;
    if (pod.name.size_bytes > 0)
        build_pod_remove(&pod);
    buf_fini(&pod.name);
    build_context_fini(&context);
    return built ? 0 : -1;
}

/* Returns the values of a repeatable option, as an array in `arena`. */
static const char **values_of(const struct cli_arguments *arguments, const char *name,
                              struct arena *arena)
{
    size_t count = cli_values_count(arguments, name);
    const char **values = arena_alloc(arena, count + 1, sizeof(values[0]));
    for (size_t i = 0; i < count; i++)
        values[i] = cli_value_at(arguments, name, i);
    return values;
}

static int run_build(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    const char *progress = cli_value(arguments, "progress");
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one build context directory, such as .");
    if (progress != NULL && !STRING_IS_ONE_OF(progress, "plain", "quiet"))
        return cli_usage_error(cli, arguments, "--progress must be plain or quiet, not '%s'",
                               progress);
    const char *network = cli_value(arguments, "network");
    struct images_scope scope;
    if (images_scope_open(cli, arguments, "post", &scope, &error) < 0)
        return cli_fail(cli, &error);
    struct arena arena;
    arena_init(&arena, 0);
    const struct build_request request = {
        .namespace_name = scope.namespace_name,
        .directory = cli_operand(arguments, 0),
        .file = cli_value(arguments, "file"),
        .target = cli_value(arguments, "target"),
        .tags = values_of(arguments, "tag", &arena),
        .tags_count = cli_values_count(arguments, "tag"),
        .arguments = values_of(arguments, "build-arg", &arena),
        .arguments_count = cli_values_count(arguments, "build-arg"),
        .secrets = values_of(arguments, "secret", &arena),
        .secrets_count = cli_values_count(arguments, "secret"),
        .labels = values_of(arguments, "label", &arena),
        .labels_count = cli_values_count(arguments, "label"),
        .cpus = cli_value(arguments, "cpus"),
        .memory = cli_value(arguments, "memory"),
        .disk = cli_value(arguments, "disk"),
        .host_network = network != NULL && string_equal(network, "host"),
        .no_cache = cli_flag(arguments, "no-cache", false),
        .pulls = cli_flag(arguments, "pull", false),
        .quiet = progress != NULL && string_equal(progress, "quiet"),
    };
    int result = build_in_cluster(cli, arguments, &request, NULL, &error);
    for (size_t i = 0; result == 0 && i < request.tags_count; i++)
        images_note_local_name(&scope, request.tags[i]);
    arena_fini(&arena);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static const struct cli_command command_image_build = {
    .name = "image build",
    .synopsis = "[-t NAME] DIR",
    .summary = "Build an image from a Dockerfile",
    .description =
        "Sends the directory to the cluster, and runs the steps in a temporary pod, under the\n"
        "namespace's policies and quota. Steps whose inputs have not changed are reused. The "
        "image\n"
        "belongs to the namespace, or to the whole cluster if an administrator names no namespace.",
    .examples = "shoal image build -t shop:1 .\n"
                "shoal image build -t shop:1 -f deploy/Dockerfile --build-arg VERSION=3 .\n"
                "shoal image build -t shop-test --target test .",
    .options = options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .run = run_build,
};

static const struct cli_command *const commands[] = {&command_image_build, NULL};

const struct cli_hooks builds_cli = {
    .heading = "Images and volumes", .commands = commands, .build_image = build_in_cluster};
