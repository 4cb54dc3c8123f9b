#include "src/cli/images/images_build.h"

#include "base/arena.h"
#include "base/text.h"
#include "src/cli/arguments.h"
#include "src/cli/hooks.h"
#include "src/cli/images/images.h"

static const char *value_if_accepted(const struct cli_arguments *arguments, const char *name)
{
    return arguments_accepts(arguments, name) ? cli_value(arguments, name) : NULL;
}

static bool has_value(const struct cli_arguments *arguments, const char *name, const char *value)
{
    return string_equal(string_or_empty(value_if_accepted(arguments, name)), value);
}

void build_request_read_options(struct build_request *request,
                                const struct cli_arguments *arguments)
{
    /* --pull is a flag for `shoal build`, and has a value for the other commands. */
    const bool is_build = string_equal(arguments->command->name, "build");
    request->cpus = is_build ? cli_value(arguments, "cpus") : NULL;
    request->memory = is_build ? cli_value(arguments, "memory") : NULL;
    request->disk = is_build ? cli_value(arguments, "disk") : NULL;
    request->host_network = is_build && has_value(arguments, "network", "host");
    request->no_cache |= is_build && cli_flag(arguments, "no-cache", false);
    request->pulls |=
        is_build ? cli_flag(arguments, "pull", false) : has_value(arguments, "pull", "always");
    request->quiet =
        cli_flag(arguments, "quiet-build", false) || has_value(arguments, "progress", "quiet");
}

int images_build(struct cli *cli, const struct cli_arguments *arguments,
                 const struct build_request *request, struct buf *ret_reference,
                 struct error *error)
{
    HOOKS_FOREACH (table, features_cli, build_image)
        return (*table)->build_image(cli, arguments, request, ret_reference, error);
    return error_set(error, ERROR_UNSUPPORTED, "this binary cannot build images");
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

int images_build_directory(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct images_scope scope;
    struct arena arena;
    if (images_scope_open(cli, arguments, "post", &scope, &error) < 0)
        return cli_fail(cli, &error);
    arena_init(&arena, 0);
    const char *file = cli_value(arguments, "file");
    struct build_request request = {
        .namespace_name = scope.namespace_name,
        .directory = cli_operand(arguments, 0),
        .file = file != NULL ? file : cli_value(arguments, "filename"),
        .target = cli_value(arguments, "target"),
        .tags = values_of(arguments, "tag", &arena),
        .tags_count = cli_values_count(arguments, "tag"),
        .arguments = values_of(arguments, "build-arg", &arena),
        .arguments_count = cli_values_count(arguments, "build-arg"),
        .secrets = values_of(arguments, "secret", &arena),
        .secrets_count = cli_values_count(arguments, "secret"),
        .labels = values_of(arguments, "label", &arena),
        .labels_count = cli_values_count(arguments, "label"),
    };
    build_request_read_options(&request, arguments);
    int result = images_build(cli, arguments, &request, NULL, &error);
    for (size_t i = 0; result == 0 && i < request.tags_count; i++)
        images_note_local_name(&scope, request.tags[i]);
    arena_fini(&arena);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}
