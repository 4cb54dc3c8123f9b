/* Converts the fields of a service that belong to its container: user, privileges, hooks and the
 * health check. */
#include <ctype.h>
#include <stdlib.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/pod/compose_settings.h"
#include "model/pod/ulimits.h"
#include "model/pod/user.h"
#include "src/cli/compose/convert/convert.h"

#define HEALTH_INTERVAL_S 30 /* Docker's defaults. */
#define HEALTH_TIMEOUT_S  30
#define HEALTH_RETRIES    3

/* Defines a converter that copies its value to a field of `object`. */
#define COPIES(function, object, field)                                                            \
    void function(struct service *service, json_t *value, const struct model_path *path)           \
    {                                                                                              \
        (void)path;                                                                                \
        put(object, field, json_incref(value));                                                    \
    }

static json_t *security_of(struct service *service)
{
    return map_at(service->container, "securityContext");
}

/* clang-format off */
COPIES(container_privileged, security_of(service), "privileged")
COPIES(container_read_only, security_of(service), "readOnlyRootFilesystem")
COPIES(container_stdin, service->container, "stdin")
COPIES(container_terminal, service->container, "tty")
COPIES(container_working_directory, service->container, "workingDir")

/* clang-format on */

void container_pull_policy(struct service *service, json_t *value, const struct model_path *path)
{
    const char *policy = json_text(value);
    put(service->container, "imagePullPolicy",
        json_string(string_equal(policy, "never")                  ? "Never"
                    : STRING_IS_ONE_OF(policy, "missing", "build") ? "IfNotPresent"
                                                                   : "Always"));
}

void container_logging(struct service *service, json_t *value, const struct model_path *path)
{
    static const char *const local[] = {"", "json-file", "local", NULL};
    if (!string_in_list(field_text(value, "driver"), local))
        source_note(service->source, MODEL_PATH_KEY(path, "driver"),
                    "ignored: nodes keep the logs; see `shoal logs`");
}

/* ---- User and privileges */

json_t *container_numeric_id(const char *text)
{
    char *end = NULL;
    long long id = strtoll(text, &end, 10);
    if (string_equal(text, "root"))
        return json_integer(0);
    return is_digit(text[0]) && *end == '\0' ? json_integer(id) : NULL;
}

void container_user(struct service *service, json_t *value, const struct model_path *path)
{
    static const char *const fields[] = {"runAsUser", "runAsGroup"};
    json_auto_t *parts = split_text(json_text(value), ":");
    for (size_t i = 0; i < 2; i++) {
        json_t *id = container_numeric_id(text_at(parts, i));
        if (id != NULL)
            put(security_of(service), fields[i], id);
        else if (text_at(parts, i)[0] != '\0')
            put(service->pod_annotations, MODEL_ANNOTATION_USER,
                json_sprintf("%s=%s", field_text(service->container, "name"), json_text(value)));
    }
}

/* Returns a name such as "cap_net_admin" in uppercase, with `prefix` instead of `optional`. */
static json_t *constant_name(const char *name, const char *optional, const char *prefix)
{
    buf_auto_t upper = BUF_INIT;
    for (; *name != '\0'; name++)
        buf_append_byte(&upper, (uint8_t)toupper((unsigned char)*name));
    size_t skip = string_has_prefix(buf_text(&upper), optional) ? strlen(optional) : 0;
    return json_sprintf("%s%s", prefix, buf_text(&upper) + skip);
}

/* Converts `cap_add` and `cap_drop`. */
void container_capabilities(struct service *service, json_t *value, const struct model_path *path)
{
    json_t *list =
        list_at(map_at(security_of(service), "capabilities"), path->key + strlen("cap_"));
    for (size_t i = 0; i < json_array_size(value); i++)
        push(list, constant_name(text_at(value, i), "CAP_", ""));
}

static void require_capability(struct service *service, const char *name,
                               const struct model_path *path)
{
    json_t *added = list_at(map_at(security_of(service), "capabilities"), "add");
    if (json_list_has(added, name))
        return;
    push(added, json_string(name));
    source_note(service->source, path,
                "a limit this high gives the container the capability %s, which needs a cluster "
                "administrator or a grant",
                name);
}

void container_ulimits(struct service *service, json_t *value, const struct model_path *path)
{
    buf_auto_t text = BUF_INIT;
    JSON_OBJECT_FOREACH (name, item, value) {
        struct model_ulimits limits;
        json_auto_t *entry = json_sprintf(
            "%s=%lld:%lld", name, (long long)field_number(item, "soft", json_integer_value(item)),
            (long long)field_number(item, "hard", json_integer_value(item)));
        if (!model_ulimits_parse(json_text(entry), &limits) || limits.count != 1) {
            source_error(service->source, MODEL_PATH_KEY(path, name),
                         "must be a limit such as nofile, with a soft value up to the hard one");
            continue;
        }
        if (limits.items[0].capability != NULL && !field_true(service->model, "privileged"))
            require_capability(service, limits.items[0].capability, MODEL_PATH_KEY(path, name));
        buf_printf(&text, "%s%s", text.size_bytes > 0 ? "," : "", json_text(entry));
    }
    if (text.size_bytes > 0)
        put(service->pod_annotations, MODEL_ANNOTATION_ULIMITS, json_string(buf_text(&text)));
}

void container_add_defaults(struct service *service)
{
    (void)put_default(security_of(service), "allowPrivilegeEscalation", json_true());
}

void container_security_options(struct service *service, json_t *value,
                                const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_auto_t *parts = split_text(text_at(value, i), ":=");
        const char *name = text_at(parts, 0), *setting = text_at(parts, 1);
        if (string_equal(name, "no-new-privileges"))
            put(security_of(service), "allowPrivilegeEscalation",
                json_boolean(string_equal(setting, "false")));
        else if (string_equal(name, "seccomp") && string_equal(setting, "unconfined"))
            put(security_of(service), "seccompProfile", json_pack("{s:s}", "type", "Unconfined"));
        else if (string_equal(name, "label") ||
                 (string_equal(name, "apparmor") && string_equal(setting, "unconfined")))
            source_detail(service->source, MODEL_PATH_INDEX(path, i),
                          "ignored: containers have no SELinux label or AppArmor profile");
        else
            source_note(service->source, MODEL_PATH_INDEX(path, i), "ignored: '%.80s'",
                        text_at(value, i));
    }
}

/* ---- Lifecycle */

void container_stop_signal(struct service *service, json_t *value, const struct model_path *path)
{
    put(map_at(service->container, "lifecycle"), "stopSignal",
        constant_name(json_text(value), "SIG", "SIG"));
}

/* Converts `post_start` and `pre_stop`. */
void container_hook(struct service *service, json_t *value, const struct model_path *path)
{
    const json_t *words = json_object_get(json_array_get(value, 0), "command");
    if (json_array_size(value) > 1)
        source_error(service->source, path, "a container has one such hook; combine the commands");
    put(map_at(service->container, "lifecycle"),
        string_equal(path->key, "pre_stop") ? "preStop" : "postStart",
        json_pack("{s:{s:o}}", "exec", "command", environment_exec(service, words, 0, path)));
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* There is no liveness probe, because Compose does not restart an unhealthy container. A long
 * interval does not delay the start, because the runtime retries a probe until it first passes. */
void container_health(struct service *service, json_t *value, const struct model_path *path)
{
    const json_t *test = json_object_get(value, "test");
    if (has_key(value, "disable") || string_equal(text_at(test, 0), "NONE"))
        return;
    int64_t start_s = convert_seconds(json_object_get(value, "start_period"), 0);
    if (start_s > 0)
        put(service->pod_annotations, MODEL_ANNOTATION_START_PERIOD,
            json_sprintf("%lld", (long long)start_s));
    if (json_array_size(test) < 2) {
        if (json_object_size(value) > 0)
            source_note(service->source, path,
                        "without a `test`, the image's check runs with the image's settings");
        return;
    }
    int64_t interval_s = convert_seconds(json_object_get(value, "interval"), HEALTH_INTERVAL_S);
    int64_t retries = field_number(value, "retries", 0);
    put(service->container, "readinessProbe",
        json_pack("{s:{s:o}, s:I, s:I, s:I}", "exec", "command",
                  string_equal(text_at(test, 0), "CMD")
                      ? environment_exec(service, test, 1, MODEL_PATH_KEY(path, "test"))
                      : environment_script(service, text_at(test, 1)),
                  "periodSeconds", (json_int_t)smaller(interval_s, INT32_MAX), "timeoutSeconds",
                  (json_int_t)convert_seconds(json_object_get(value, "timeout"), HEALTH_TIMEOUT_S),
                  "failureThreshold",
                  (json_int_t)(retries > 0 ? smaller(retries, INT32_MAX) : HEALTH_RETRIES)));
}
