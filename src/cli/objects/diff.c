/* shoal diff: compares manifests with the live objects. */
#include "base/json/dump.h"
#include "model/encoding/yaml_writer.h"
#include "src/cli/client/resource.h"
#include "src/cli/objects/apply.h"
#include "src/cli/output/line_diff.h"

/* Exit codes, as in diff(1). */
#define DIFFERS 1
#define FAILED  2

static const struct cli_option options[] = {
    CLI_OPTION_MANIFESTS,
    CLI_OPTION_MANIFEST_NAMESPACE,
    {.name = NULL},
};

/* Formats `object`, which may be NULL, as YAML. Takes ownership of it. */
static int as_yaml(json_t *object, struct buf *text, struct error *error)
{
    int result = 0;
    apply_strip(object);
    char *sorted = json_dump_text(object, JSON_SORT_KEYS);
    json_auto_t *json = sorted != NULL ? json_loads(sorted, 0, NULL) : NULL;
    if (json != NULL)
        result = model_yaml_write(json, text, error);
    free(sorted);
    json_decref(object);
    return result;
}

/* Returns 1 if the objects differ, 0 if they do not, and -1 on error. */
static int diff_one(const struct cli *cli, struct client *client,
                    const struct manifest_object *item, struct error *error)
{
    const struct model_key *key = &item->object.key;
    const struct model_kind_info *kind = manifest_kind(item);
    json_t *live = NULL, *wanted = NULL;
    buf_auto_t before = BUF_INIT, after = BUF_INIT, title = BUF_INIT, file = BUF_INIT;
    int result = resource_get(client, kind, key->namespace_name, key->name, &live, error);
    if (result < 0 && error->code == ERROR_NOT_FOUND)
        result = 0;
    if (result == 0)
        result = apply_dry_run(client, item, &wanted, error);
    if (result == 0 && live != NULL)
        result = as_yaml(live, &before, error);
    if (result == 0)
        result = as_yaml(wanted, &after, error);
    resource_title(kind, key->name, &title);
    buf_printf(&file, "%s (%s)", buf_text(&title), item->file);
    buf_append_text(&title, " (in the cluster)");
    if (result == 0)
        result = linediff_print(cli, buf_text(&title), buf_text(&before), buf_text(&file),
                                buf_text(&after));
    return result;
}

static int run_diff(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct manifests manifests;
    struct client *client = NULL;
    int code = CLI_OK;
    if (cli_values_count(arguments, "filename") == 0)
        return cli_usage_error(cli, arguments,
                               "specify what to compare with -f FILE, a directory, or -");
    if (manifests_load(cli, arguments, &manifests) != CLI_OK)
        code = FAILED;
    else if (cli_connect(cli, arguments, &client, &error) < 0) {
        cli_fail(cli, &error);
        code = FAILED;
    }
    for (size_t i = 0; client != NULL && i < manifests.count && code != FAILED; i++) {
        int result = diff_one(cli, client, &manifests.items[i], &error);
        if (result < 0) {
            error_prefix(&error, "%s:%u", manifests.items[i].file,
                         manifests.items[i].object.position.line);
            cli_fail(cli, &error);
        }
        code = result < 0 ? FAILED : result > 0 ? DIFFERS : code;
    }
    manifests_fini(&manifests);
    return code;
}

const struct cli_command command_diff = {
    .name = "diff",
    .synopsis = "-f FILE",
    .summary = "Show what `apply` would change",
    .description = "Changes nothing. The exit code is 0 if there are no differences, 1 if there "
                   "are, and 2 if\n"
                   "the comparison failed.",
    .examples = "shoal diff -f web.yaml\n"
                "shoal diff -f manifests/ || shoal apply -f manifests/",
    .options = options,
    .remote = true,
    .run = run_diff,
};
