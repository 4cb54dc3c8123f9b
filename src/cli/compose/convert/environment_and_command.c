/* Converts the environment and commands. Whatever came from a variable or an `env_file` may be a
 * password, so it is stored in a Secret, and the workload only refers to it. */
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "compose/stored_values.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/variable_origins.h"

#define KEY_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

/* Protects `text` from Kubernetes, which would expand $(NAME) and replace $$ with $. */
static json_t *escape(const char *text)
{
    buf_auto_t escaped = BUF_INIT;
    for (; *text != '\0'; text++) {
        if (text[0] == '$' && (text[1] == '$' || text[1] == '('))
            buf_append_byte(&escaped, '$');
        buf_append_byte(&escaped, (uint8_t)*text);
    }
    return json_string(buf_text(&escaped));
}

static void secret_name(const struct service *service, char ret_name[static NAME_BYTES_MAX])
{
    convert_name(ret_name, "%s-env", service->name);
}

static void add_private(struct service *service, const char *variable, const char *value)
{
    char name[NAME_BYTES_MAX];
    secret_name(service, name);
    json_t *key = variable[strspn(variable, KEY_CHARS)] == '\0'
                      ? json_string(variable)
                      : json_sprintf("value.%zu", json_object_size(service->private_values));
    put(service->private_values, json_text(key), copies_encode(bytes_of_string(value)));
    push(list_at(service->container, "env"),
         json_pack("{s:s, s:{s:{s:s, s:o}}}", "name", variable, "valueFrom", "secretKeyRef", "name",
                   name, "key", key));
}

/* Stores a part of a command in a new variable, and appends the variable's name. */
static void add_argument(struct service *service, const char *value, struct buf *reference)
{
    size_t start = reference->size_bytes;
    buf_printf(reference, COMPOSE_ARGUMENT_PREFIX "%zu", json_object_size(service->private_values));
    add_private(service, buf_text(reference) + start, value);
}

void container_environment(struct service *service, json_t *value, const struct model_path *path)
{
    JSON_OBJECT_FOREACH (name, text, value) {
        if (json_is_null(text)) {
            if (!service->source->awaits_stored)
                source_detail(service->source, path, "variable %s is not set and is omitted", name);
            put(service->result->values, name, json_pack("{s:[s]}", "unset", name));
            continue;
        }
        put(service->result->values, name, origin_describe(service->source, text, NULL));
        if (source_is_private_pair(service->source, name, json_text(text)))
            add_private(service, name, json_text(text));
        else
            push(list_at(service->container, "env"),
                 json_pack("{s:s, s:o}", "name", name, "value", escape(json_text(text))));
    }
}

static void add_words(struct service *service, const char *field, const json_t *words)
{
    for (size_t i = 0; i < json_array_size(words); i++) {
        buf_auto_t reference = BUF_INIT;
        if (source_is_private(service->source, text_at(words, i)))
            add_argument(service, text_at(words, i), &reference);
        push(list_at(service->container, field), reference.size_bytes > 0
                                                     ? json_sprintf("$(%s)", buf_text(&reference))
                                                     : escape(text_at(words, i)));
    }
}

void environment_add_command(struct service *service, const struct model_path *path)
{
    const json_t *entrypoint = json_object_get(service->model, "entrypoint");
    const json_t *command = json_object_get(service->model, "command");
    bool is_cleared = json_is_array(entrypoint) && text_at(entrypoint, 0)[0] == '\0';
    if (is_cleared && json_array_size(command) == 0)
        source_error(service->source, MODEL_PATH_KEY(path, "entrypoint"),
                     "an empty entrypoint requires a `command`");
    json_auto_t *commands = json_pack("[O*, O*, O*]", entrypoint, command,
                                      field_at(service->model, "healthcheck.test"));
    put(service->result->values, COMPOSE_VALUE_COMMAND,
        origin_describe(service->source, commands, "the command or health check"));
    add_words(service, "command", is_cleared ? command : entrypoint);
    add_words(service, "args", is_cleared ? NULL : command);
}

json_t *environment_exec(struct service *service, const json_t *words, size_t skip,
                         const struct model_path *path)
{
    json_t *command = json_array();
    for (size_t i = skip; i < json_array_size(words); i++) {
        if (source_is_private(service->source, text_at(words, i)))
            source_note(service->source, path,
                        "the values of its variables are visible in the workload; to hide them, "
                        "let a shell read them from `environment`");
        push(command, json_string(text_at(words, i)));
    }
    return command;
}

json_t *environment_script(struct service *service, const char *script)
{
    buf_auto_t indirect = BUF_INIT;
    if (source_is_private(service->source, script)) {
        buf_append_text(&indirect, "eval \"$");
        add_argument(service, script, &indirect);
        buf_append_byte(&indirect, '"');
        script = buf_text(&indirect);
    }
    return json_pack("[s, s, s]", "/bin/sh", "-c", script);
}

void environment_describe_secret(struct service *service, const char *name, json_t *entry)
{
    json_auto_t *id = json_sprintf(COMPOSE_VALUE_SECRET "%s", name);
    put(service->result->values, json_text(id), entry);
}

void environment_finish(struct service *service, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    if (json_object_size(service->private_values) == 0)
        return;
    secret_name(service, name);
    json_auto_t *origin = json_sprintf("the environment of %s", service->result->name);
    push(service->inputs, json_incref(service->private_values));
    (void)convert_emit(
        service->conversion,
        &(struct manifest){.kind = "Secret",
                           .name = name,
                           .app = service->name,
                           .origin = json_text(origin),
                           .body = json_pack("{s:O}", "data", service->private_values)},
        path);
}
