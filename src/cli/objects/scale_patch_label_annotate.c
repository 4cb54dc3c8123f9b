/* shoal scale, patch, label, annotate and set image: commands that patch objects. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/patch.h"
#include "src/cli/project/context.h"

static int report_error(struct cli *cli, const struct cli_arguments *arguments,
                        const struct error *error)
{
    return error->code == ERROR_INVALID ? cli_usage_error(cli, arguments, "%s", error->message)
                                        : cli_fail(cli, error);
}

/* ---- Scale */

static const struct cli_option scale_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "replicas", .value = "COUNT", .help = "Desired number of replicas"},
    CLI_OPTION_YES,
    {.name = NULL},
};

static int run_scale(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct patch_changes changes;
    long replicas = -1;
    int code = CLI_OK;
    if (patch_parse(cli, arguments, &resources, &changes, &error) < 0 ||
        arguments_number(arguments, "replicas", 0, 100000, &replicas, &error) < 0)
        code = report_error(cli, arguments, &error);
    else if (replicas < 0 || changes.count > 0)
        code = cli_usage_error(cli, arguments, "--replicas COUNT is required");
    else
        code =
            patch_all(cli, arguments, &resources, "scale", PATCH_MERGE,
                      json_pack("{s:{s:I}}", "spec", "replicas", (json_int_t)replicas), "scaled");
    resources_fini(&resources);
    return code;
}

const struct cli_command command_scale = {
    .name = "scale",
    .synopsis = "KIND NAME... --replicas COUNT | KIND/NAME... --replicas COUNT",
    .summary = "Set the number of replicas of a workload",
    .description =
        "A later `shoal apply` of a manifest that specifies replicas overrides this value.",
    .examples = "shoal scale deployment web --replicas 5",
    .options = scale_options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_scale,
};

/* ---- Patch */

static const struct cli_option patch_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "patch", .letter = 'p', .value = "JSON", .help = "Patch to apply"},
    {.name = "type",
     .value = "strategic|merge|json",
     .help = "Patch type: strategic merge, JSON merge or JSON Patch (default: strategic)"},
    CLI_OPTION_YES,
    {.name = NULL},
};

static int run_patch(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct patch_changes changes;
    json_error_t where;
    const char *text = cli_value(arguments, "patch"), *type = cli_value(arguments, "type");
    json_auto_t *patch = json_loads(string_or_empty(text), 0, &where);
    const char *content_type = PATCH_STRATEGIC;
    if (type != NULL && !string_equal(type, "strategic"))
        content_type = string_equal(type, "merge") ? PATCH_MERGE : PATCH_JSON;
    int code = CLI_OK;
    if (patch_parse(cli, arguments, &resources, &changes, &error) < 0)
        code = report_error(cli, arguments, &error);
    else if (text == NULL || changes.count > 0)
        code = cli_usage_error(cli, arguments, "specify a patch: -p '{\"spec\": {...}}'");
    else if (patch == NULL)
        code = cli_usage_error(cli, arguments, "--patch is not valid JSON: %s", where.text);
    else
        code = patch_all(cli, arguments, &resources, NULL, content_type, json_incref(patch),
                         "patched");
    resources_fini(&resources);
    return code;
}

const struct cli_command command_patch = {
    .name = "patch",
    .synopsis = "KIND NAME... -p JSON | KIND/NAME... -p JSON",
    .summary = "Update fields of a resource",
    .description = "Fields that the patch does not mention are left unchanged.",
    .examples = "shoal patch deployment web -p '{\"spec\": {\"minReadySeconds\": 5}}'\n"
                "shoal patch node m3 --type merge -p '{\"spec\": {\"taints\": null}}'",
    .options = patch_options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_patch,
};

/* ---- Label, annotate */

/* Returns a patch of the form {"metadata": {FIELD: {"a": "b", "c": null}}}. */
static json_t *metadata_patch(const struct patch_changes *changes, const char *field)
{
    json_t *pairs = json_object();
    for (size_t i = 0; i < changes->count; i++) {
        const char *item = changes->items[i];
        const char *equals = strchr(item, '=');
        buf_auto_t key = BUF_INIT;
        buf_append(&key, item, equals != NULL ? (size_t)(equals - item) : strlen(item) - 1);
        json_object_set_new(pairs, buf_text(&key),
                            equals != NULL ? json_string(equals + 1) : json_null());
    }
    return json_pack("{s:{s:o}}", "metadata", field, pairs);
}

static int change_metadata(struct cli *cli, const struct cli_arguments *arguments,
                           const char *field, const char *done)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct patch_changes changes;
    int code = CLI_OK;
    if (patch_parse(cli, arguments, &resources, &changes, &error) < 0)
        code = report_error(cli, arguments, &error);
    else if (changes.count == 0)
        code =
            cli_usage_error(cli, arguments, "specify KEY=VALUE to set a key, or KEY- to remove it");
    else
        code = patch_all(cli, arguments, &resources, NULL, PATCH_MERGE,
                         metadata_patch(&changes, field), done);
    resources_fini(&resources);
    return code;
}

static int run_label(struct cli *cli, const struct cli_arguments *arguments)
{
    return change_metadata(cli, arguments, "labels", "labeled");
}

static int run_annotate(struct cli *cli, const struct cli_arguments *arguments)
{
    return change_metadata(cli, arguments, "annotations", "annotated");
}

static const struct cli_option pair_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "overwrite",
     .help = "Accepted for kubectl compatibility; values are always overwritten"},
    {.name = NULL},
};

const struct cli_command command_label = {
    .name = "label",
    .synopsis = "KIND NAME... KEY=VALUE... [KEY-...]",
    .summary = "Update the labels on a resource",
    .description = "KEY- removes a label.",
    .examples = "shoal label deployment web team=shop\n"
                "shoal label deployment web team-",
    .options = pair_options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_label,
};

const struct cli_command command_annotate = {
    .name = "annotate",
    .synopsis = "KIND NAME... KEY=VALUE... [KEY-...]",
    .summary = "Update the annotations on a resource",
    .description = "KEY- removes an annotation.",
    .examples = "shoal annotate deployment web example.com/owner=ann",
    .options = pair_options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_annotate,
};

/* ---- Set image */

/* Adds "CONTAINER=IMAGE" to `patch`, a strategic merge patch of the pod spec. The container must
 * exist, because the patch would otherwise add a container with the mistyped name. */
static int change_image(const json_t *pod_spec, const char *change, json_t *patch,
                        struct error *error)
{
    static const char *const lists[] = {"containers", "initContainers"};
    size_t name_bytes = strcspn(change, "=");
    bool all = string_has_prefix(change, "*="), found = false;
    buf_auto_t names = BUF_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++) {
        JSON_ARRAY_FOREACH (container, json_object_get(pod_spec, lists[i])) {
            const char *name = field_text(container, "name");
            buf_printf(&names, "%s%s", names.size_bytes > 0 ? ", " : "", name);
            if (!all && (strncmp(name, change, strlen(name)) != 0 || change[strlen(name)] != '='))
                continue;
            found = true;
            json_append_to(patch, lists[i],
                           json_pack("{s:s, s:s}", "name", name, "image", change + name_bytes + 1));
        }
    }
    if (!found)
        error_set(error, ERROR_NOT_FOUND, "container '%.*s' not found; the containers are %s",
                  (int)name_bytes, change, buf_text(&names));
    return found ? 0 : -1;
}

/* Returns the strategic merge patch for `object`, or NULL on error. */
static json_t *images_patch(const struct patch_changes *changes, const struct model_kind_info *kind,
                            const json_t *object, struct error *error)
{
    json_t *spec_patch = json_object();
    size_t depth = 0;
    while (kind->pod_keys[depth] != NULL)
        object = json_object_get(object, kind->pod_keys[depth++]);
    for (size_t i = 0; i < changes->count; i++)
        if (change_image(json_object_get(object, "spec"), changes->items[i], spec_patch, error) <
            0) {
            json_decref(spec_patch);
            return NULL;
        }
    json_t *patch = json_pack("{s:o}", "spec", spec_patch);
    while (depth > 0)
        patch = json_pack("{s:o}", kind->pod_keys[--depth], patch);
    return patch;
}

static int set_images(struct cli *cli, const struct cli_arguments *arguments,
                      const struct resource *resource, const struct patch_changes *changes)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_auto_t *object = NULL;
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        resource_get(client, resource->kind, resource_namespace(arguments), resource->name, &object,
                     &error) < 0)
        return cli_fail(cli, &error);
    json_t *patch = images_patch(changes, resource->kind, object, &error);
    if (patch == NULL) {
        error_prefix(&error, "%s/%s", resource->kind->singular, resource->name);
        return cli_fail(cli, &error);
    }
    return patch_all(cli, arguments, &(struct resources){.items = {*resource}, .count = 1}, NULL,
                     PATCH_STRATEGIC, patch, "image updated");
}

static int run_set_image(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct patch_changes changes;
    int code = CLI_OK;
    if (patch_parse(cli, arguments, &resources, &changes, &error) < 0)
        code = report_error(cli, arguments, &error);
    else if (changes.count == 0)
        code = cli_usage_error(cli, arguments, "specify CONTAINER=IMAGE");
    else if (resources.items[0].kind->pod_keys == NULL || resources.many_kinds)
        code = cli_usage_error(cli, arguments, "%s have no containers",
                               resources.items[0].kind->plural);
    for (size_t i = 0; code == CLI_OK && i < resources.count; i++)
        code = set_images(cli, arguments, &resources.items[i], &changes);
    resources_fini(&resources);
    return code;
}

const struct cli_command command_set_image = {
    .name = "set image",
    .synopsis = "KIND NAME... CONTAINER=IMAGE... | KIND/NAME... CONTAINER=IMAGE...",
    .summary = "Update the image of a container",
    .description =
        "'*=IMAGE' updates all containers. Use `shoal rollout status` to watch the rolling update.",
    .examples = "shoal set image deployment web main=registry.example/web:2",
    .options = cli_options_namespace_yes,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_set_image,
};
