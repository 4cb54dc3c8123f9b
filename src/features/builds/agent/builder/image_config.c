/* Edits the configuration of the image that is being built. */
#include <string.h>

#include "base/architecture.h"
#include "base/buf.h"
#include "base/json_text.h"
#include "src/features/builds/agent/builder/build_internal.h"

json_t *config_of_scratch(void)
{
    return json_pack("{s:s, s:s, s:{s:s}}", "architecture", ARCHITECTURE, "os", "linux", "config",
                     "WorkingDir", "/");
}

json_t *config_of(json_t *document)
{
    json_t *config = json_object_get(document, "config");
    if (!json_is_object(config)) {
        config = json_object();
        json_object_set_new(document, "config", config);
    }
    return config;
}

const char *config_text(json_t *document, const char *key)
{
    const char *text = json_string_value(json_object_get(config_of(document), key));
    return text != NULL ? text : "";
}

void config_set_text(json_t *document, const char *key, const char *text)
{
    json_object_set_new(config_of(document), key, json_string(text));
}

void config_add_member(json_t *document, const char *key, const char *name, json_t *value)
{
    json_t *members = json_object_get(config_of(document), key);
    if (!json_is_object(members)) {
        members = json_object();
        json_object_set_new(config_of(document), key, members);
    }
    json_object_set_new(members, name, value);
}

static long find_env(const json_t *env, const char *name)
{
    size_t length = strlen(name);
    for (size_t i = json_array_size(env); i > 0; i--) {
        const char *text = json_string_value(json_array_get(env, i - 1));
        if (text != NULL && strncmp(text, name, length) == 0 && text[length] == '=')
            return (long)(i - 1);
    }
    return -1;
}

const char *config_env(json_t *document, const char *name)
{
    const json_t *env = json_object_get(config_of(document), "Env");
    long index = find_env(env, name);
    return index < 0 ? NULL : json_text(json_array_get(env, (size_t)index)) + strlen(name) + 1;
}

void config_set_env(json_t *document, const char *name, const char *value)
{
    buf_auto_t text = BUF_INIT;
    json_t *env = json_object_get(config_of(document), "Env");
    if (!json_is_array(env)) {
        env = json_array();
        json_object_set_new(config_of(document), "Env", env);
    }
    buf_printf(&text, "%s=%s", name, value);
    long index = find_env(env, name);
    if (index < 0)
        json_array_append_new(env, json_string(buf_text(&text)));
    else
        json_array_set_new(env, (size_t)index, json_string(buf_text(&text)));
}
