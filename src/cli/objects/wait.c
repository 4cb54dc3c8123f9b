/* shoal wait: polls objects until a condition is met. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/jsonpath.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"

#define POLL_MS      250
#define TIMEOUT_TEXT "30s"

static const struct cli_option options[] = {
    {.name = "for",
     .value = "WHAT",
     .help = "condition=NAME[=VALUE], jsonpath=PATH[=VALUE], create or delete"},
    CLI_OPTION_NAMESPACE,
    {.name = "selector",
     .letter = 'l',
     .value = "LABELS",
     .help = "Wait for resources that match this label selector"},
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time to wait before giving up (default: " TIMEOUT_TEXT ")"},
    {.name = NULL},
};

enum wanted { WANTED_CONDITION, WANTED_PATH, WANTED_CREATED, WANTED_DELETED };

struct waiting {
    struct cli *cli;
    struct client *client;
    enum wanted wanted;
    char *name; /* The condition type. */
    struct jsonpath *path;
    const char *value; /* The expected value. For a JSONPath, NULL accepts any non-empty value. */
    uint64_t until_ms;
    const char *timeout;
};

/* ---- --for */

static int take_wanted(const char *text, struct waiting *waiting, struct error *error)
{
    static const char condition[] = "condition=", path[] = "jsonpath=";
    if (STRING_IS_ONE_OF(text, "delete", "create")) {
        waiting->wanted = text[0] == 'd' ? WANTED_DELETED : WANTED_CREATED;
        return 0;
    }
    if (string_has_prefix(text, condition)) {
        text += strlen(condition);
        const char *equals = strchr(text, '=');
        waiting->wanted = WANTED_CONDITION;
        waiting->value = equals != NULL ? equals + 1 : "True";
        waiting->name = strndup(text, equals != NULL ? (size_t)(equals - text) : strlen(text));
        return 0;
    }
    if (!string_has_prefix(text, path))
        return error_set(error, ERROR_INVALID,
                         "--for must be condition=NAME[=VALUE], jsonpath=PATH[=VALUE], create or "
                         "delete, not '%.100s'",
                         text);
    text += strlen(path);
    const char *brace = strrchr(text, '}');
    const char *equals = strchr(brace != NULL ? brace : text, '=');
    char *expression = strndup(text, equals != NULL ? (size_t)(equals - text) : strlen(text));
    waiting->wanted = WANTED_PATH;
    waiting->value = equals != NULL ? equals + 1 : NULL;
    int result = jsonpath_parse_path(expression, &waiting->path, error);
    free(expression);
    return result;
}

/* Ignores case as kubectl does, whose documentation waits for `condition=complete`. */
static bool has_condition(const json_t *object, const char *type, const char *status)
{
    JSON_ARRAY_FOREACH (condition, field_at(object, "status.conditions"))
        if (strcasecmp(field_text(condition, "type"), type) == 0)
            return strcasecmp(field_text(condition, "status"), status) == 0;
    return false;
}

/* Returns true if the wait is over. `object` is NULL if it does not exist. */
static bool is_met(const struct waiting *waiting, json_t *object)
{
    bool met = false;
    if (waiting->wanted == WANTED_DELETED || object == NULL)
        return waiting->wanted == WANTED_DELETED && object == NULL;
    if (waiting->wanted == WANTED_CONDITION)
        return has_condition(object, waiting->name, waiting->value);
    if (waiting->wanted == WANTED_CREATED)
        return true;
    json_auto_t *found = jsonpath_find(waiting->path, object);
    for (size_t i = 0; i < json_array_size(found) && !met; i++) {
        buf_auto_t text = BUF_INIT;
        jsonpath_print_value(json_array_get(found, i), &text);
        met = waiting->value != NULL ? string_equal(buf_text(&text), waiting->value)
                                     : text.size_bytes > 0;
    }
    return met;
}

/* ---- Waiting */

static int await(const struct waiting *waiting, const struct model_kind_info *kind,
                 const char *namespace_name, const char *name, struct error *error)
{
    buf_auto_t title = BUF_INIT;
    int result = 0;
    bool met = false;
    resource_title(kind, name, &title);
    while (result == 0 && !met) {
        json_auto_t *object = NULL;
        result = resource_get(waiting->client, kind, namespace_name, name, &object, error);
        bool missing = result < 0 && error->code == ERROR_NOT_FOUND;
        if (missing && (waiting->wanted == WANTED_DELETED || waiting->wanted == WANTED_CREATED))
            result = 0;
        met = result == 0 && is_met(waiting, object);
        if (result < 0 || met)
            break;
        if (client_now_ms(waiting->client) >= waiting->until_ms)
            result = error_set(error, ERROR_TIMEOUT, "%s: condition not met after %s",
                               buf_text(&title), waiting->timeout);
        else
            client_sleep(waiting->client, POLL_MS);
    }
    if (met)
        fprintf(waiting->cli->io.out, "%s %s\n", buf_text(&title),
                waiting->wanted == WANTED_DELETED   ? "deleted"
                : waiting->wanted == WANTED_CREATED ? "created"
                                                    : "condition met");
    (void)fflush(waiting->cli->io.out);
    return result;
}

/* Waits for the objects that match when the command starts. */
static int await_selected(const struct waiting *waiting, const struct cli_arguments *arguments,
                          const struct resource *resource, struct error *error)
{
    const char *selector = cli_value(arguments, "selector");
    buf_auto_t query = BUF_INIT;
    json_auto_t *items = NULL;
    resource_query(&query, "labelSelector", selector);
    int result = resource_select(waiting->client, resource->kind, resource_namespace(arguments),
                                 buf_text(&query), &items, error);
    if (result == 0 && json_array_size(items) == 0 && waiting->wanted != WANTED_DELETED)
        result = error_set(error, ERROR_NOT_FOUND, "no matching %s found", resource->kind->plural);
    for (size_t i = 0; i < json_array_size(items) && result == 0; i++)
        result = await(waiting, resource->kind, resource_namespace(arguments),
                       field_text(json_array_get(items, i), "metadata.name"), error);
    return result;
}

static int run(struct waiting *waiting, const struct cli_arguments *arguments,
               const struct resources *resources)
{
    struct error error = ERROR_INIT;
    uint64_t timeout_ms = 0;
    const char *timeout = cli_value(arguments, "timeout");
    waiting->timeout = timeout != NULL ? timeout : TIMEOUT_TEXT;
    if (duration_parse(waiting->timeout, &timeout_ms, &error) < 0)
        return cli_usage_error(waiting->cli, arguments, "--timeout: %s", error.message);
    if (cli_connect(waiting->cli, arguments, &waiting->client, &error) < 0)
        return cli_fail(waiting->cli, &error);
    waiting->until_ms = client_now_ms(waiting->client) + timeout_ms;
    for (size_t i = 0; i < resources->count; i++) {
        const struct resource *resource = &resources->items[i];
        int result = resource->name != NULL
                         ? await(waiting, resource->kind, resource_namespace(arguments),
                                 resource->name, &error)
                         : await_selected(waiting, arguments, resource, &error);
        if (result < 0)
            return cli_fail(waiting->cli, &error);
    }
    return CLI_OK;
}

static int run_wait(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct waiting waiting = {.cli = cli};
    const char *wanted = cli_value(arguments, "for");
    int code = CLI_OK;
    if (resources_resolve(cli, arguments, &resources, &error) < 0)
        code = error.code == ERROR_INVALID ? cli_usage_error(cli, arguments, "%s", error.message)
                                           : cli_fail(cli, &error);
    else if (wanted == NULL)
        code = cli_usage_error(cli, arguments, "--for is required, such as --for condition=Ready");
    else if (take_wanted(wanted, &waiting, &error) < 0)
        code = cli_usage_error(cli, arguments, "%s", error.message);
    else
        code = run(&waiting, arguments, &resources);
    jsonpath_free(waiting.path);
    free(waiting.name);
    resources_fini(&resources);
    return code;
}

const struct cli_command command_wait = {
    .name = "wait",
    .synopsis = "KIND/NAME... --for WHAT | KIND -l LABELS --for WHAT",
    .summary = "Wait for a condition on one or many resources",
    .description = "Exits with 1 if the condition is not met within --timeout.",
    .examples = "shoal wait pod/db --for condition=Ready\n"
                "shoal wait pods -l app=web --for delete --timeout 1m\n"
                "shoal wait pod/db --for jsonpath={.status.phase}=Running",
    .options = options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_wait,
};
