/* The variables that ARG and ENV define. A stage has one set of them, in which the last definition
 * wins; only those of ENV are also stored in the image. */
#include <stdlib.h>
#include <string.h>

#include "base/architecture.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "dockerfile/expand.h"
#include "src/features/builds/agent/builder/build_internal.h"

#define VARIABLES_MAX 1024

/* Proxy variables, which need no ARG and are not part of the cache key (Dockerfile reference,
 * "Predefined ARGs"). */
static const char *const proxies[][2] = {{"HTTP_PROXY", "http_proxy"},
                                         {"HTTPS_PROXY", "https_proxy"},
                                         {"FTP_PROXY", "ftp_proxy"},
                                         {"NO_PROXY", "no_proxy"},
                                         {"ALL_PROXY", "all_proxy"}};
#define PROXIES_COUNT ARRAY_LENGTH(proxies)

bool scope_is_proxy(const char *name)
{
    for (size_t i = 0; i < PROXIES_COUNT; i++)
        if (string_equal(proxies[i][0], name) || string_equal(proxies[i][1], name))
            return true;
    return false;
}

static const char *lookup_variable(void *context, const char *name)
{
    return json_string_value(json_object_get(context, name));
}

static int expand_with(const struct scope *scope,
                       int (*expand)(const char *text, const struct dockerfile_values *values,
                                     struct buf *out, struct error *error),
                       const char *word, const char **ret_text, struct error *error)
{
    const struct dockerfile_values values = {.lookup = lookup_variable,
                                             .context = scope->variables,
                                             .escape = scope->build->dockerfile.escape};
    buf_auto_t text = BUF_INIT;
    int result = expand(word, &values, &text, error);
    json_auto_t *checked = result == 0 ? json_string(buf_text(&text)) : NULL;
    if (result == 0 && checked == NULL)
        result =
            error_set(error, ERROR_INVALID, "a value is not valid UTF-8 after variable expansion");
    if (result == 0)
        result = plan_keep(scope->build, buf_text(&text), ret_text, error);
    return result;
}

int scope_expand(const struct scope *scope, const char *word, const char **ret_text,
                 struct error *error)
{
    return expand_with(scope, dockerfile_expand, word, ret_text, error);
}

int scope_expand_heredoc(const struct scope *scope, const char *text, const char **ret_text,
                         struct error *error)
{
    return expand_with(scope, dockerfile_expand_heredoc, text, ret_text, error);
}

int scope_set(const struct scope *scope, const char *name, const char *value, struct error *error)
{
    json_object_set_new(scope->variables, name, json_string(value));
    return json_object_size(scope->variables) <= VARIABLES_MAX
               ? 0
               : error_set(error, ERROR_LIMIT, "a stage is limited to %d variables", VARIABLES_MAX);
}

int scope_declare(const struct scope *scope, const struct dockerfile_instruction *instruction,
                  struct error *error)
{
    const struct build *build = scope->build;
    for (size_t i = 0; i < instruction->words_count; i += 2) {
        const char *name = instruction->words[i];
        const char *preset = instruction->words[i + 1];
        const char *value = json_string_value(json_object_get(build->options->arguments, name));
        if (value == NULL && preset == NULL)
            value = json_string_value(json_object_get(build->globals, name));
        if (value == NULL && preset != NULL && scope_expand(scope, preset, &value, error) < 0)
            return -1;
        if (value != NULL && scope_set(scope, name, value, error) < 0)
            return -1;
    }
    return 0;
}

int scope_import(const struct scope *scope, json_t *config, struct error *error)
{
    const json_t *env = json_object_get(config_of(config), "Env");
    int result = 0;
    for (size_t i = 0; result == 0 && i < json_array_size(env); i++) {
        MEM_AUTO char *name = mem_strdup(json_text(json_array_get(env, i)));
        char *value = name;
        (void)strsep(&value, "=");
        result = scope_set(scope, name, value != NULL ? value : "", error);
    }
    return result;
}

json_t *scope_predefined(const struct build *build, const char *target)
{
    static const char *const predefined[][2] = {
        {"BUILDPLATFORM", PLATFORM}, {"BUILDOS", "linux"},         {"BUILDARCH", ARCHITECTURE},
        {"BUILDVARIANT", ""},        {"BUILDOSVERSION", ""},       {"TARGETPLATFORM", PLATFORM},
        {"TARGETOS", "linux"},       {"TARGETARCH", ARCHITECTURE}, {"TARGETVARIANT", ""},
        {"TARGETOSVERSION", ""}};
    json_t *variables = json_pack("{s:s}", "TARGETSTAGE", target[0] != '\0' ? target : "default");
    for (size_t i = 0; i < ARRAY_LENGTH(predefined); i++)
        json_object_set_new(variables, predefined[i][0], json_string(predefined[i][1]));
    json_object_update_existing(variables, build->options->arguments);
    return variables;
}

/* ---- The environment of a RUN step */

bool secret_find(const struct build *build, const char *id, struct buf *contents)
{
    const char *text = json_string_value(json_object_get(build->options->secrets, id));
    if (text != NULL)
        base64_decode(text, contents);
    return text != NULL;
}

/* A build argument overrides even ENV, as in BuildKit. Without one, the node's setting is the
 * default, unless it contains credentials. */
static void add_proxy(const struct build *build, const char *const names[static 2], json_t *env)
{
    json_t *argument = json_object_get(build->options->arguments, names[1]);
    if (argument == NULL)
        argument = json_object_get(build->options->arguments, names[0]);
    const char *preset = getenv(names[0]) != NULL ? getenv(names[0]) : getenv(names[1]);
    for (size_t i = 0; i < 2; i++) {
        if (json_string_length(argument) > 0)
            json_object_set(env, names[i], argument);
        else if (argument == NULL && preset != NULL && strchr(preset, '@') == NULL &&
                 json_object_get(env, names[i]) == NULL)
            json_object_set_new(env, names[i], json_string(preset));
    }
}

json_t *step_environment(const struct build *build, const struct step *step)
{
    json_t *env = json_copy(step->env);
    for (size_t i = 0; i < PROXIES_COUNT; i++)
        add_proxy(build, proxies[i], env);
    for (size_t i = 0; i < step->mounts_count; i++) {
        const struct step_mount *mount = &step->mounts[i];
        buf_auto_t value = BUF_INIT;
        if (mount->variable != NULL && secret_find(build, mount->id, &value))
            json_object_set_new(env, mount->variable, json_string_nocheck(buf_text(&value)));
    }
    return env;
}
