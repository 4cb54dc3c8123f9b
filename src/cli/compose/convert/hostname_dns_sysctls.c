/* Converts the fields of a service that belong to its pod. */
#include "model/pod/compose_settings.h"
#include "src/cli/compose/convert/convert.h"

#include "base/json_foreach.h"
#include "base/text.h"

/* Returns true if `text` is `name` followed by a domain, and fits in a host name. */
static bool is_qualified(const char *text, const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyz0123456789.-";
    const size_t length = strlen(text);
    return length < NAME_BYTES_MAX && strspn(text, allowed) == length &&
           string_has_prefix(text, name) && text[strlen(name)] == '.';
}

/* A pod's `hostname` is one label. A server that listens on a name with dots, or presents it to its
 * peers, needs all of it. */
void pod_hostname(struct service *service, json_t *value, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    if (templates_are_in(json_text(value)))
        return;
    convert_name(name, "%.*s", (int)strcspn(json_text(value), "."), json_text(value));
    put(service->pod, "hostname", json_string(name));
    if (is_qualified(json_text(value), name))
        put(service->pod_annotations, MODEL_ANNOTATION_HOSTNAME_TEMPLATE, json_incref(value));
    else if (!string_equal(name, json_text(value)))
        source_note(service->source, path, "the container's host name is %s", name);
}

void pod_grace_period(struct service *service, json_t *value, const struct model_path *path)
{
    put(service->pod, "terminationGracePeriodSeconds", json_integer(convert_seconds(value, 0)));
}

/* Converts `ipc`, `network_mode` and `pid`. */
void pod_namespace(struct service *service, json_t *value, const struct model_path *path)
{
    static const char *const own[] = {"bridge", "default", "none", "private", "shareable", NULL};
    const char *mode = json_text(value);
    const char *field = string_equal(path->key, "ipc")   ? "hostIPC"
                        : string_equal(path->key, "pid") ? "hostPID"
                                                         : "hostNetwork";
    if (string_equal(field, "hostNetwork") && string_has_prefix(mode, "service:"))
        return; /* See network_modes.c. */
    if (string_equal(mode, "host"))
        put(service->pod, field, json_true());
    else if (string_equal(field, "hostNetwork") && strchr(mode, ':') != NULL)
        source_error(service->source, path, "not supported: use `service:NAME`");
    else if (strchr(mode, ':') != NULL)
        source_error(service->source, path,
                     "not supported: containers that share a namespace must be in one pod; write "
                     "a Deployment that lists both");
    else if (!string_in_list(mode, own))
        source_note(service->source, path, "ignored: unknown mode '%.40s'", mode);
}

/* In a shared PID namespace, the pod's PID 1 reaps orphaned processes. */
void pod_init(struct service *service, json_t *value, const struct model_path *path)
{
    if (json_is_true(value) && !text_is(service->model, "pid", "host"))
        put(service->pod, "shareProcessNamespace", json_true());
}

void pod_extra_hosts(struct service *service, json_t *value, const struct model_path *path)
{
    buf_auto_t gateways = BUF_INIT;
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_auto_t *parts = split_text(text_at(value, i), "=");
        if (string_equal(text_at(parts, 1), "host-gateway"))
            buf_printf(&gateways, "%s%s", gateways.size_bytes > 0 ? "," : "", text_at(parts, 0));
        else
            push(
                list_at(service->pod, "hostAliases"),
                json_pack("{s:s, s:[s]}", "ip", text_at(parts, 1), "hostnames", text_at(parts, 0)));
    }
    if (gateways.size_bytes > 0)
        put(service->pod_annotations, MODEL_ANNOTATION_HOST_GATEWAY,
            json_string(buf_text(&gateways)));
}

void pod_dns_search(struct service *service, json_t *value, const struct model_path *path)
{
    put(map_at(service->pod, "dnsConfig"), "searches", json_incref(value));
}

/* Converts options such as "use-vc" and "ndots:2". */
void pod_dns_options(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_auto_t *parts = split_text(text_at(value, i), ":");
        push(
            list_at(map_at(service->pod, "dnsConfig"), "options"),
            json_pack("{s:s, s:O*}", "name", text_at(parts, 0), "value", json_array_get(parts, 1)));
    }
}

void pod_sysctls(struct service *service, json_t *value, const struct model_path *path)
{
    JSON_OBJECT_FOREACH (name, text, value)
        push(list_at(map_at(service->pod, "securityContext"), "sysctls"),
             json_pack("{s:s, s:O}", "name", name, "value", text));
}

void pod_groups(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_t *id = container_numeric_id(text_at(value, i));
        if (id != NULL)
            push(list_at(map_at(service->pod, "securityContext"), "supplementalGroups"), id);
        else
            source_note(service->source, MODEL_PATH_INDEX(path, i),
                        "ignored: use the numeric ID of the group '%.40s'", text_at(value, i));
    }
}

/* Converts a platform such as "linux/arm64/v8". */
void pod_platform(struct service *service, json_t *value, const struct model_path *path)
{
    json_auto_t *parts = split_text(json_text(value), "/");
    const char *architecture = text_at(parts, 1);
    if (string_equal(architecture, "x86_64"))
        architecture = "amd64";
    else if (string_equal(architecture, "aarch64"))
        architecture = "arm64";
    if (!string_equal(text_at(parts, 0), "linux"))
        source_error(service->source, path, "must have the form linux/ARCHITECTURE");
    else if (architecture[0] != '\0')
        put(map_at(service->pod, "nodeSelector"), "kubernetes.io/arch", json_string(architecture));
}
