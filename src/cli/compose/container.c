/* Converts the container's fields: command, environment, user, privileges and health check. */
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "convert.h"
#include "model/encoding/json_field.h"

#define HEALTH_INTERVAL_SECONDS 30 /* Docker's defaults. */
#define HEALTH_TIMEOUT_SECONDS  30
#define HEALTH_RETRIES          3
/* Caps the readiness period, so that a server that starts quickly does not wait 30 s for
 * traffic. */
#define READINESS_SECONDS_MAX 5

static void set_text(struct service *service, const char *field, json_t *value,
                     const struct model_path *path)
{
    const char *text = convert_text(service->conversion, value, path);
    if (text != NULL)
        (void)json_object_set_new(service->container, field, json_string(text));
}

static void set_bool(struct service *service, const char *field, json_t *value,
                     const struct model_path *path)
{
    if (convert_bool(service->conversion, value, path))
        (void)json_object_set_new(service->container, field, json_true());
}

static json_t *security_of(struct service *service)
{
    json_t *security = json_object_get(service->container, "securityContext");
    if (security == NULL) {
        security = json_object();
        (void)json_object_set_new(service->container, "securityContext", security);
    }
    return security;
}

/* ---- Image and command */

void container_image(struct service *service, json_t *value, const struct model_path *path)
{
    set_text(service, "image", value, path);
}

void container_pull_policy(struct service *service, json_t *value, const struct model_path *path)
{
    const char *text = convert_text(service->conversion, value, path);
    if (text != NULL && strcmp(text, "always") == 0)
        (void)json_object_set_new(service->container, "imagePullPolicy", json_string("Always"));
    else if (text != NULL && strcmp(text, "never") == 0)
        (void)json_object_set_new(service->container, "imagePullPolicy", json_string("Never"));
}

/* Escapes each $(NAME) that names a container variable, because Kubernetes would expand it and
 * Compose does not. */
static json_t *escape(const struct service *service, const char *text)
{
    struct buf escaped = BUF_INIT;
    json_t *variables = json_object_get(service->container, "env");
    for (; *text != '\0'; text++) {
        const char *rest = NULL;
        char *name = strncmp(text, "$(", 2) == 0 ? convert_split(text + 2, ')', &rest) : NULL;
        if (name != NULL && field_find(variables, "name", name) != NULL)
            buf_append_byte(&escaped, '$');
        buf_append_byte(&escaped, (uint8_t)*text);
        mem_free(name);
    }
    json_t *result = json_string(buf_text(&escaped));
    buf_fini(&escaped);
    return result;
}

static void set_words(struct service *service, const char *field, json_t *value,
                      const struct model_path *path)
{
    json_t *words = convert_words(service->conversion, value, path);
    json_t *escaped = json_array();
    for (size_t i = 0; i < json_array_size(words); i++)
        (void)json_array_append_new(escaped, escape(service, json_text(json_array_get(words, i))));
    if (json_array_size(escaped) > 0)
        (void)json_object_set(service->container, field, escaped);
    json_decref(escaped);
    json_decref(words);
}

void container_command(struct service *service, json_t *value, const struct model_path *path)
{
    set_words(service, "args", value, path);
}

void container_entrypoint(struct service *service, json_t *value, const struct model_path *path)
{
    set_words(service, "command", value, path);
}

/* ---- Environment */

static void set_variable(struct service *service, const char *name, const char *value)
{
    json_t *variable = field_find(json_object_get(service->container, "env"), "name", name);
    json_t *text = escape(service, value);
    if (variable != NULL)
        (void)json_object_set_new(variable, "value", text);
    else
        convert_push(service->container, "env",
                     json_pack("{s:s, s:o}", "name", name, "value", text));
}

void container_environment(struct service *service, json_t *value, const struct model_path *path)
{
    const char *name = NULL;
    json_t *text = NULL;
    const struct composefile_io *io = service->conversion->io;
    json_t *map = convert_map(service->conversion, value, path, '=');
    json_object_foreach(map, name, text)
    {
        /* A variable without a value is taken from the caller's environment. */
        const char *given =
            json_is_null(text) ? io->variable(io->context, name) : json_string_value(text);
        if (given != NULL)
            set_variable(service, name, given);
        else
            convert_note(service->conversion, path, "variable %s is not set and is omitted", name);
    }
    json_decref(map);
}

static void read_env_file(struct service *service, const char *file, bool required,
                          const struct model_path *path)
{
    const struct composefile_io *io = service->conversion->io;
    struct error error = ERROR_INIT;
    json_t *files = NULL, *value = NULL;
    const char *name = NULL;
    bool is_directory = false;
    if (io->read(io->context, file, &is_directory, &files, &error) < 0 || is_directory) {
        if (required)
            convert_error(service->conversion, path, "%s",
                          is_directory ? "is a directory" : error.message);
        json_decref(files);
        return;
    }
    struct buf text = BUF_INIT;
    base64_decode(json_text(json_object_iter_value(json_object_iter(files))), &text);
    json_t *variables = composefile_variables(buf_text(&text));
    json_object_foreach(variables, name, value)
    {
        set_variable(service, name, json_text(value));
    }
    json_decref(variables);
    buf_fini(&text);
    json_decref(files);
}

void container_env_file(struct service *service, json_t *value, const struct model_path *path)
{
    if (!json_is_array(value)) {
        const char *file = convert_text(service->conversion, value, path);
        if (file != NULL)
            read_env_file(service, file, true, path);
        return;
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_t *item = json_array_get(value, i);
        const struct model_path *at = MODEL_PATH_INDEX(path, i);
        bool detailed = json_is_object(item);
        const char *file =
            detailed ? field_text(item, "path") : convert_text(service->conversion, item, at);
        if (file != NULL)
            read_env_file(service, file,
                          !detailed || !json_is_false(json_object_get(item, "required")), at);
    }
}

/* ---- User and privileges */

/* Sets a numeric user or group ID. Returns false for a name, which only the image can resolve. */
static bool set_id(struct service *service, const char *field, const char *text)
{
    char *end = NULL;
    long id = strtol(text, &end, 10);
    if (text[0] == '\0' || *end != '\0' || id < 0)
        return false;
    (void)json_object_set_new(security_of(service), field, json_integer(id));
    return true;
}

void container_user(struct service *service, json_t *value, const struct model_path *path)
{
    const char *text = convert_text(service->conversion, value, path);
    const char *group = NULL;
    if (text == NULL)
        return;
    char *user = convert_split(text, ':', &group);
    if (!set_id(service, "runAsUser", user != NULL ? user : text) ||
        (group != NULL && !set_id(service, "runAsGroup", group)))
        convert_note(service->conversion, path,
                     "'%.40s': pods need numeric IDs, so the image's default is used; run `id "
                     "%.40s` in the container to find them",
                     text, user != NULL ? user : text);
    mem_free(user);
}

void container_working_directory(struct service *service, json_t *value,
                                 const struct model_path *path)
{
    set_text(service, "workingDir", value, path);
}

void container_terminal(struct service *service, json_t *value, const struct model_path *path)
{
    set_bool(service, "tty", value, path);
}

void container_standard_input(struct service *service, json_t *value, const struct model_path *path)
{
    set_bool(service, "stdin", value, path);
}

void container_read_only(struct service *service, json_t *value, const struct model_path *path)
{
    if (convert_bool(service->conversion, value, path))
        (void)json_object_set_new(security_of(service), "readOnlyRootFilesystem", json_true());
}

void container_privileged(struct service *service, json_t *value, const struct model_path *path)
{
    if (convert_bool(service->conversion, value, path))
        (void)json_object_set_new(security_of(service), "privileged", json_true());
}

static void set_capabilities(struct service *service, json_t *value, const struct model_path *path,
                             const char *verb)
{
    json_t *security = security_of(service);
    json_t *capabilities = json_object_get(security, "capabilities");
    if (capabilities == NULL) {
        capabilities = json_object();
        (void)json_object_set_new(security, "capabilities", capabilities);
    }
    json_t *list = convert_list(service->conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = json_text(json_array_get(list, i));
        convert_push(capabilities, verb,
                     json_string(strncmp(name, "CAP_", 4) == 0 ? name + 4 : name));
    }
    json_decref(list);
}

void container_capabilities_add(struct service *service, json_t *value,
                                const struct model_path *path)
{
    set_capabilities(service, value, path, "add");
}

void container_capabilities_drop(struct service *service, json_t *value,
                                 const struct model_path *path)
{
    set_capabilities(service, value, path, "drop");
}

void container_security_options(struct service *service, json_t *value,
                                const struct model_path *path)
{
    json_t *list = convert_list(service->conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *option = json_text(json_array_get(list, i));
        if (strncmp(option, "no-new-privileges", 17) == 0 && strstr(option, "false") == NULL)
            (void)json_object_set_new(security_of(service), "allowPrivilegeEscalation",
                                      json_false());
        else if (strcmp(option, "seccomp:unconfined") == 0 ||
                 strcmp(option, "seccomp=unconfined") == 0)
            (void)json_object_set_new(security_of(service), "seccompProfile",
                                      json_pack("{s:s}", "type", "Unconfined"));
        else
            convert_note(service->conversion, MODEL_PATH_INDEX(path, i), "ignored: '%.80s'",
                         option);
    }
    json_decref(list);
}

void container_stop_signal(struct service *service, json_t *value, const struct model_path *path)
{
    const char *text = convert_text(service->conversion, value, path);
    if (text == NULL)
        return;
    (void)json_object_set_new(
        service->container, "lifecycle",
        json_pack("{s:o}", "stopSignal",
                  json_sprintf("%s%s", strncmp(text, "SIG", 3) == 0 ? "" : "SIG", text)));
}

/* ---- Health */

/* Converts ["CMD", ...], ["CMD-SHELL", script] or a script string to a command. Returns NULL if
 * there is none. */
static json_t *health_command(struct conversion *conversion, json_t *test,
                              const struct model_path *path)
{
    if (!json_is_array(test)) {
        const char *text = convert_text(conversion, test, path);
        return text != NULL ? json_pack("[s, s, s]", "/bin/sh", "-c", text) : NULL;
    }
    json_t *words = convert_list(conversion, test, path);
    const char *first = json_string_value(json_array_get(words, 0));
    const char *second = json_string_value(json_array_get(words, 1));
    json_t *command = NULL;
    if (first != NULL && second != NULL && strcmp(first, "CMD-SHELL") == 0) {
        command = json_pack("[s, s, s]", "/bin/sh", "-c", second);
    } else if (first != NULL && second != NULL && strcmp(first, "CMD") == 0) {
        (void)json_array_remove(words, 0);
        command = json_incref(words);
    } else if (first == NULL || strcmp(first, "NONE") != 0) {
        convert_error(conversion, path, "must start with CMD, CMD-SHELL or NONE");
    }
    json_decref(words);
    return command;
}

static int64_t health_seconds(struct service *service, json_t *health, const char *field,
                              const struct model_path *path, int64_t otherwise)
{
    json_t *value = json_object_get(health, field);
    return value != NULL ? convert_seconds(service->conversion, value, MODEL_PATH_KEY(path, field))
                         : otherwise;
}

/* Converts a health check to a readiness and a liveness probe, because Docker marks a failing
 * container as unhealthy and Swarm replaces it. */
void container_health(struct service *service, json_t *value, const struct model_path *path)
{
    json_t *test = json_object_get(value, "test");
    if (test == NULL || convert_bool(service->conversion, json_object_get(value, "disable"),
                                     MODEL_PATH_KEY(path, "disable"))) {
        if (test == NULL && json_object_get(value, "disable") == NULL)
            convert_note(
                service->conversion, path,
                "ignored: set `test`, because the image's health check cannot be read here");
        return;
    }
    json_t *command = health_command(service->conversion, test, MODEL_PATH_KEY(path, "test"));
    if (command == NULL)
        return;
    int64_t interval = health_seconds(service, value, "interval", path, HEALTH_INTERVAL_SECONDS);
    int64_t timeout = health_seconds(service, value, "timeout", path, HEALTH_TIMEOUT_SECONDS);
    int64_t start = health_seconds(service, value, "start_period", path, 0);
    int64_t retries = convert_number(service->conversion, json_object_get(value, "retries"),
                                     MODEL_PATH_KEY(path, "retries"), HEALTH_RETRIES);
    json_t *probe = json_pack("{s:{s:o}, s:I, s:I, s:I}", "exec", "command", command,
                              "periodSeconds", (json_int_t)(interval > 0 ? interval : 1),
                              "timeoutSeconds", (json_int_t)(timeout > 0 ? timeout : 1),
                              "failureThreshold", (json_int_t)(retries > 0 ? retries : 1));
    json_t *readiness = json_deep_copy(probe);
    if (interval > READINESS_SECONDS_MAX)
        (void)json_object_set_new(readiness, "periodSeconds", json_integer(READINESS_SECONDS_MAX));
    (void)json_object_set_new(service->container, "readinessProbe", readiness);
    if (start > 0)
        (void)json_object_set_new(probe, "initialDelaySeconds", json_integer(start));
    (void)json_object_set_new(service->container, "livenessProbe", probe);
}
