#include <string.h>

#include "base/architecture.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "build_internal.h"
#include "dockerfile/expand.h"

/* Proxy variables, which need no ARG and are not part of the cache key (Dockerfile reference,
 * "Predefined ARGs"). */
static const char *const proxies[] = {"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy",
                                      "FTP_PROXY",  "ftp_proxy",  "NO_PROXY",    "no_proxy",
                                      "ALL_PROXY",  "all_proxy"};

bool scope_is_proxy(const char *name)
{
    for (size_t i = 0; i < sizeof(proxies) / sizeof(proxies[0]); i++)
        if (strcmp(proxies[i], name) == 0)
            return true;
    return false;
}

static const char *lookup_variable(void *context, const char *name)
{
    const struct scope *scope = context;
    const char *value = scope->config != NULL ? config_env(scope->config, name) : NULL;
    return value != NULL ? value : json_string_value(json_object_get(scope->arguments, name));
}

static int expand_with(const struct scope *scope,
                       int (*expand)(const char *text, const struct dockerfile_values *values,
                                     struct buf *out, struct error *error),
                       const char *word, char **ret_text, struct error *error)
{
    struct scope copy = *scope;
    const struct dockerfile_values values = {
        .lookup = lookup_variable, .context = &copy, .escape = scope->build->dockerfile.escape};
    struct buf text = BUF_INIT;
    int result = expand(word, &values, &text, error);
    json_t *checked = result == 0 ? json_string(buf_text(&text)) : NULL;
    if (result == 0 && checked == NULL)
        result =
            error_set(error, ERROR_INVALID, "a value is not valid UTF-8 after variable expansion");
    if (result == 0)
        *ret_text = mem_strdup(buf_text(&text));
    json_decref(checked);
    buf_fini(&text);
    return result;
}

int scope_expand(const struct scope *scope, const char *word, char **ret_text, struct error *error)
{
    return expand_with(scope, dockerfile_expand, word, ret_text, error);
}

int scope_expand_heredoc(const struct scope *scope, const char *text, char **ret_text,
                         struct error *error)
{
    return expand_with(scope, dockerfile_expand_heredoc, text, ret_text, error);
}

int scope_declare(const struct scope *scope, const char *name, const char *preset,
                  const json_t *outside, struct error *error)
{
    json_t *value = json_object_get(scope->build->options->arguments, name);
    char *text = NULL;
    if (value != NULL)
        return json_object_set(scope->arguments, name, value);
    if (preset == NULL) {
        value = json_object_get(outside, name);
        return value != NULL ? json_object_set(scope->arguments, name, value) : 0;
    }
    if (scope_expand(scope, preset, &text, error) < 0)
        return -1;
    (void)json_object_set_new(scope->arguments, name, json_string(text));
    mem_free(text);
    return 0;
}

json_t *scope_platform(void)
{
    static const char platform[] = "linux/" ARCHITECTURE;
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "TARGETPLATFORM", platform, "TARGETOS",
                     "linux", "TARGETARCH", ARCHITECTURE, "BUILDPLATFORM", platform, "BUILDOS",
                     "linux", "BUILDARCH", ARCHITECTURE);
}

static void add_env(json_t *env, const char *name, const char *value)
{
    struct buf text = BUF_INIT;
    buf_printf(&text, "%s=%s", name, value);
    (void)json_array_append_new(env, json_string(buf_text(&text)));
    buf_fini(&text);
}

json_t *scope_env(const struct scope *scope)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_t *env = json_array();
    json_object_foreach(scope->arguments, name, value) add_env(env, name, json_text(value));
    (void)json_array_extend(env, json_object_get(config_of(scope->config), "Env"));
    return env;
}

json_t *scope_proxies(const struct build *build)
{
    json_t *env = json_array();
    for (size_t i = 0; i < sizeof(proxies) / sizeof(proxies[0]); i++) {
        const json_t *value = json_object_get(build->options->arguments, proxies[i]);
        if (value != NULL)
            add_env(env, proxies[i], json_text(value));
    }
    return env;
}
