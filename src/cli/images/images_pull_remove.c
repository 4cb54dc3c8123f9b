/* shoal image pull, rm and prune. */
#include <stdlib.h>

#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/images/images.h"
#include "src/cli/output/output.h"

struct pull {
    struct cli *cli;
    const char *image;
    struct buf line;
    char node[256], digest[160];
    struct error error; /* The error reported by the agent. */
};

static void take_line(struct pull *pull)
{
    char done[MODEL_AMOUNT_TEXT_BYTES_MAX];
    char total[MODEL_AMOUNT_TEXT_BYTES_MAX];
    json_auto_t *state = json_parse_buf(&pull->line);
    const char *failure = json_string_value(json_object_get(state, "error"));
    int64_t total_bytes = field_number(state, "totalBytes", 0);
    int64_t done_bytes = field_number(state, "doneBytes", 0);
    TEXT_COPY(pull->node, field_text(state, "node"));
    TEXT_COPY(pull->digest, field_text(state, "digest"));
    if (failure != NULL)
        error_set(&pull->error, ERROR_UNAVAILABLE, "%s", failure);
    else if (total_bytes > 0)
        output_progress(pull->cli, "%s: %s of %s, %d%%", pull->image,
                        model_amount_bytes((uint64_t)done_bytes, done),
                        model_amount_bytes((uint64_t)total_bytes, total),
                        (int)(done_bytes / (total_bytes / 100 + 1)));
}

static bool on_state(void *context, struct bytes data)
{
    struct pull *pull = context;
    for (size_t i = 0; i < data.size_bytes; i++) {
        if (data.data[i] != '\n') {
            buf_append_byte(&pull->line, data.data[i]);
            continue;
        }
        take_line(pull);
        buf_clear(&pull->line);
    }
    return true;
}

static int request_pull(const struct images_scope *scope, const char *image, struct buf *node,
                        struct buf *digest, struct error *error)
{
    struct pull pull = {.cli = scope->cli, .image = image};
    buf_auto_t path = BUF_INIT;
    if (scope->namespace_name != NULL)
        images_namespace_path(scope->namespace_name, "imagepulls", &path);
    else
        buf_append_text(&path, "/shoal/v1/images/pull");
    percent_append(&path, "?image=", image);
    const struct client_request request = {
        .method = "POST", .path = buf_text(&path), .on_body = on_state, .context = &pull};
    int result = client_call(scope->client, &request, NULL, error);
    output_progress_end(scope->cli);
    if (result == 0 && pull.node[0] == '\0') {
        *error = pull.error;
        result = error->code != ERROR_NONE
                     ? -1
                     : error_set(error, ERROR_UNAVAILABLE, "the agent closed the connection");
    }
    buf_append_text(node, pull.node);
    buf_append_text(digest, pull.digest);
    buf_fini(&pull.line);
    return result < 0 ? error_prefix(error, "%s", image) : 0;
}

int images_pull_one(const struct images_scope *scope, const char *image, struct buf *node,
                    struct error *error)
{
    buf_auto_t digest = BUF_INIT;
    return request_pull(scope, image, node, &digest, error);
}

int images_pull_digest(const struct images_scope *scope, const char *image, struct buf *digest,
                       struct error *error)
{
    buf_auto_t node = BUF_INIT;
    return request_pull(scope, image, &node, digest, error);
}

static int pull_image(const struct images_scope *scope, const char *image, struct error *error)
{
    buf_auto_t node = BUF_INIT;
    int result = images_pull_one(scope, image, &node, error);
    if (result == 0)
        fprintf(scope->cli->io.out, "%s: pulled on %s\n", image, buf_text(&node));
    return result;
}

/* Without an image, removes the unused ones of the node. */
static int request_removal(const struct images_scope *scope, const char *image, json_t **ret_json,
                           struct error *error)
{
    struct client_response response;
    buf_auto_t path = BUF_INIT;
    images_path(scope, &path);
    buf_append_text(&path, image != NULL ? "?image=" : "/unused");
    if (image != NULL)
        percent_escape(&path, image);
    const struct client_request request = {.method = "DELETE", .path = buf_text(&path)};
    if (client_fetch(scope->client, &request, &response, error) < 0)
        return -1;
    *ret_json = json_parse_buf(&response.body);
    client_response_fini(&response);
    return 0;
}

int images_remove_quietly(const struct images_scope *scope, const char *image, struct error *error)
{
    json_auto_t *json = NULL;
    return request_removal(scope, image, &json, error);
}

static int remove_images(const struct images_scope *scope, const char *image, struct error *error)
{
    const struct cli *cli = scope->cli;
    char freed[MODEL_AMOUNT_TEXT_BYTES_MAX];
    json_auto_t *json = NULL;
    if (request_removal(scope, image, &json, error) < 0)
        return -1;
    int64_t freed_bytes = field_number(json, "freedBytes", 0);
    JSON_ARRAY_FOREACH (name, field_at(json, "references"))
        fprintf(cli->io.out, "%s removed\n", json_text(name));
    if (scope->namespace_name == NULL)
        fprintf(cli->io.out, "%s freed on %s\n",
                model_amount_bytes(freed_bytes > 0 ? (uint64_t)freed_bytes : 0, freed),
                field_text(json, "node"));
    return 0;
}

/* Sends a request for each image, because the node reads all workloads of the namespace for each.
 */
static int prune_namespace(const struct images_scope *scope, struct error *error)
{
    json_auto_t *list = NULL;
    size_t removed_count = 0;
    if (images_list_scope(scope, &list, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (image, field_at(list, "items")) {
        if (field_text(image, "references")[0] != '\0')
            continue;
        if (remove_images(scope, field_text(image, "manifest"), error) == 0)
            removed_count++;
        else if (error->code != ERROR_CONFLICT && error->code != ERROR_NOT_FOUND)
            return -1;
        *error = ERROR_INIT;
    }
    fprintf(scope->cli->io.out, "Removed %zu of the %zu images of namespace %s\n", removed_count,
            json_array_size(field_at(list, "items")), scope->namespace_name);
    return 0;
}

static int run_each(struct cli *cli, const struct cli_arguments *arguments,
                    int (*act)(const struct images_scope *scope, const char *image,
                               struct error *error))
{
    struct error error = ERROR_INIT;
    struct images_scope scope;
    if (cli_operands_count(arguments) == 0)
        return cli_usage_error(cli, arguments, "specify an image");
    if (images_scope_open(cli, arguments, "post", &scope, &error) < 0)
        return cli_fail(cli, &error);
    for (size_t i = 0; i < cli_operands_count(arguments); i++)
        if (act(&scope, cli_operand(arguments, i), &error) < 0)
            return cli_fail(cli, &error);
    return CLI_OK;
}

static int run_pull(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_each(cli, arguments, pull_image);
}

static int run_remove(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_each(cli, arguments, remove_images);
}

static int run_prune(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct images_scope scope;
    if (images_scope_open(cli, arguments, "post", &scope, &error) < 0 ||
        (scope.namespace_name != NULL ? prune_namespace(&scope, &error)
                                      : remove_images(&scope, NULL, &error)) < 0)
        return cli_fail(cli, &error);
    return CLI_OK;
}

const struct cli_command command_image_pull = {
    .name = "image pull",
    .synopsis = "IMAGE...",
    .summary = "Pull images onto a node",
    .description =
        "Pods pull their images automatically. Pulling in advance makes them start faster.",
    .examples = "shoal image pull nginx:1.14.2",
    .options = images_options_namespace,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_pull,
};

const struct cli_command command_image_rm = {
    .name = "image rm",
    .synopsis = "IMAGE...",
    .summary = "Remove images from a node or a namespace",
    .description =
        "Fails while containers on the node use the image. The name of a manually loaded image is\n"
        "removed from the whole cluster; other nodes delete their copies when they need the "
        "space.\n"
        "In a namespace, removes only the name while workloads still use the image.",
    .examples = "shoal image rm web:1",
    .options = images_options_namespace,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_remove,
};

const struct cli_command command_image_prune = {
    .name = "image prune",
    .synopsis = "",
    .summary = "Remove unused images from a node or a namespace",
    .description =
        "Removes images that no workload or earlier revision references, that were not loaded\n"
        "manually, and that no container uses. Nodes prune automatically when their disk\n"
        "is almost full. In a namespace, removes the unused images that have no name. Their\n"
        "layers stay in the build cache.",
    .examples = "shoal image prune\n"
                "shoal image prune -n shop",
    .options = images_options_namespace,
    .remote = true,
    .run = run_prune,
};
