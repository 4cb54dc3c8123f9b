/* shoal image build: parses the options, pulls base images through the local agent, and loads the
 * result into it. The build itself is `cli_program.image_build`. */
#include "images_build.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/arena.h"
#include "base/memory.h"
#include "build_inputs.h"
#include "client/resource.h"
#include "images.h"
#include "model/encoding/json_field.h"

static const struct cli_option options[] = {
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
    {.name = "progress",
     .value = "HOW",
     .help = "plain, or quiet to print only the image ID (default: plain)"},
    {.name = NULL},
};

struct building {
    struct cli *cli;
    const struct cli_arguments *arguments;
};

/* Reconnects to the agent, because build steps may take hours between requests. */
static int reconnect(const struct building *building, struct client **ret_client,
                     struct error *error)
{
    client_free(building->cli->client);
    building->cli->client = NULL;
    return cli_connect(building->cli, building->arguments, ret_client, error);
}

static int pull(void *context, const char *image, struct error *error)
{
    const struct building *building = context;
    struct client *client = NULL;
    return reconnect(building, &client, error) < 0
               ? -1
               : cli_pull_image(building->cli, client, image, error);
}

static int load(void *context, int fd, struct error *error)
{
    const struct building *building = context;
    struct client *client = NULL;
    struct stat status;
    int copy = dup(fd);
    FILE *file = copy < 0 ? NULL : fdopen(copy, "rb");
    int result = file == NULL || fstat(fd, &status) < 0
                     ? error_set_errno(error, errno, "cannot read the built image")
                     : reconnect(building, &client, error);
    if (result == 0)
        result = cli_send_images(building->cli, client, file, (uint64_t)status.st_size, error);
    if (file != NULL)
        (void)fclose(file);
    return result;
}

/* Gets the agent's data directory, which is on this host because the agent is local. */
static int find_data_dir(const struct building *building, char **ret_path, struct error *error)
{
    struct client *client = NULL;
    json_t *list = NULL;
    if (reconnect(building, &client, error) < 0 ||
        client_get(client, "/shoal/v1/images", &list, error) < 0)
        return -1;
    const char *path = field_text(list, "dataDir");
    int result = path[0] == '/' ? 0
                                : error_set(error, ERROR_UNSUPPORTED,
                                            "the agent's --data-dir is \"%s\"; building needs an "
                                            "absolute path",
                                            path);
    if (result == 0)
        *ret_path = mem_strdup(path);
    json_decref(list);
    return result;
}

/* Appends "TAG@DIGEST", with the digest of the tag's manifest. */
static int add_reference(const struct building *building, const char *tag, struct buf *reference,
                         struct error *error)
{
    struct client *client = NULL;
    struct client_response response;
    struct buf path = BUF_INIT;
    uint8_t hash[crypto_hash_sha256_BYTES];
    char hex[2 * sizeof(hash) + 1];
    buf_append_text(&path, "/shoal/v1/blobs/manifest?of=");
    resource_escape(&path, tag);
    const struct client_request request = {.method = "GET", .path = buf_text(&path)};
    int result = reconnect(building, &client, error) < 0
                     ? -1
                     : client_request(client, &request, &response, error);
    buf_fini(&path);
    if (result < 0)
        return -1;
    result = client_response_check(&response, error);
    (void)crypto_hash_sha256(hash, response.body.data, response.body.size_bytes);
    if (result == 0)
        buf_printf(reference, "%s@sha256:%s", tag,
                   sodium_bin2hex(hex, sizeof(hex), hash, sizeof(hash)));
    client_response_fini(&response);
    return result;
}

int cli_build_image(struct cli *cli, const struct cli_arguments *arguments,
                    const struct build_request *request, struct buf *ret_reference,
                    struct error *error)
{
    struct building building = {.cli = cli, .arguments = arguments};
    char *data_dir = NULL;
    json_t *inputs = build_inputs_read(cli, request, error);
    if (inputs == NULL || find_data_dir(&building, &data_dir, error) < 0) {
        json_decref(inputs);
        return -1;
    }
    const struct cli_build build = {
        .directory = request->directory,
        .file = request->file,
        .tags = request->tags,
        .tags_count = request->tags_count,
        .target = request->target,
        .inputs = inputs,
        .no_cache = request->no_cache,
        .quiet = request->quiet,
        .data_dir = data_dir,
        .out = cli->io.out,
        .context = &building,
        .pull = pull,
        .load = load,
    };
    int result = cli->program->image_build(&build, error);
    mem_free(data_dir);
    json_decref(inputs);
    if (result < 0 || ret_reference == NULL || request->tags_count == 0)
        return result;
    return add_reference(&building, request->tags[0], ret_reference, error);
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
    if (!cli_target_is_local(cli))
        return cli_usage_error(cli, arguments,
                               "building requires a local agent; run this command on a node");
    if (progress != NULL && strcmp(progress, "plain") != 0 && strcmp(progress, "quiet") != 0)
        return cli_usage_error(cli, arguments, "--progress must be plain or quiet, not '%s'",
                               progress);
    struct arena arena;
    arena_init(&arena, 0);
    const struct build_request request = {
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
        .no_cache = cli_flag(arguments, "no-cache", false),
        .quiet = progress != NULL && strcmp(progress, "quiet") == 0,
    };
    int result = cli_build_image(cli, arguments, &request, NULL, &error);
    arena_fini(&arena);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_image_build = {
    .name = "image build",
    .synopsis = "[-t NAME] DIR",
    .summary = "Build an image from a Dockerfile",
    .description =
        "Runs the steps on this node as root, in containers that use the host network. Steps "
        "whose\n"
        "inputs have not changed are reused from the node's images. Any node in the cluster can\n"
        "then run the image.",
    .examples = "shoal image build -t shop:1 .\n"
                "shoal image build -t shop:1 -f deploy/Dockerfile --build-arg VERSION=3 .\n"
                "shoal image build -t shop-test --target test .",
    .options = options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .run = run_build,
};
