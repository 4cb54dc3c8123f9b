/* Cross-field validation of containers, following the Kubernetes rules. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/jsontext.h"
#include "base/memory.h"
#include "base/podrules.h"
#include "check.h"
#include "json.h"
#include "names.h"
#include "spec/nearest.h"
#include "spec/quantity.h"

/* --- environment --- */

void spec_check_env(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    if (json_object_get(object, "value") != NULL && json_object_get(object, "valueFrom") != NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, "valueFrom"), SPEC_REASON_INVALID,
                          "cannot be set together with value");
}

/* --- resources --- */

static uint64_t amount_of(const char *name, const json_t *json)
{
    uint64_t amount = 0;
    if (spec_resource_kind(name) == SPEC_RESOURCE_CPU)
        (void)spec_quantity_parse_milli(json_text(json), &amount);
    else
        (void)spec_quantity_parse_whole(json_text(json), &amount);
    return amount;
}

static void check_device(struct spec_checker *checker, const struct spec_path *path,
                         const char *name, const json_t *limit, uint64_t requested)
{
    if (limit == NULL)
        spec_check_report(checker, path, SPEC_REASON_REQUIRED,
                          "a device request requires a matching entry in limits");
    else if (amount_of(name, limit) != requested)
        spec_check_report(checker, path, SPEC_REASON_INVALID,
                          "must equal the limit of %s: devices cannot be shared", json_text(limit));
}

void spec_check_resources(struct spec_checker *checker, json_t *object,
                          const struct spec_path *path)
{
    json_t *limits = json_object_get(object, "limits");
    json_t *requests = json_object_get(object, "requests");
    const char *name;
    json_t *request;
    json_object_foreach(requests, name, request)
    {
        const struct spec_path *at = SPEC_PATH_MAP_KEY(SPEC_PATH_KEY(path, "requests"), name);
        const json_t *limit = json_object_get(limits, name);
        uint64_t requested = amount_of(name, request);
        if (spec_resource_kind(name) == SPEC_RESOURCE_COUNT)
            check_device(checker, at, name, limit, requested);
        else if (limit != NULL && requested > amount_of(name, limit))
            spec_check_report(checker, at, SPEC_REASON_INVALID, "%s exceeds the limit of %s",
                              json_text(request), json_text(limit));
    }
    const json_t *memory = json_object_get(limits, "memory");
    uint64_t memory_bytes = memory != NULL ? amount_of("memory", memory) : 0;
    if (memory_bytes > 0 && memory_bytes < POD_MEMORY_BYTES_MIN)
        spec_check_report(
            checker, SPEC_PATH_MAP_KEY(SPEC_PATH_KEY(path, "limits"), "memory"),
            SPEC_REASON_INVALID,
            "%s bytes is too little memory to start a program; use a unit, such as 64Mi",
            json_text(memory));
    static const char *const maps[] = {"limits", "requests"};
    for (size_t i = 0; i < 2; i++)
        if (json_object_size(json_object_get(object, maps[i])) == 0)
            json_object_del(object, maps[i]);
}

/* --- probes --- */

void spec_check_exec(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const json_t *command = json_object_get(object, "command");
    const char *program = json_string_value(json_array_get(command, 0));
    if (program != NULL && program[0] == '\0')
        spec_check_report(checker, SPEC_PATH_INDEX(SPEC_PATH_KEY(path, "command"), 0),
                          SPEC_REASON_REQUIRED, "must not be empty: it names the program to run");
}

void spec_check_grpc(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *service = spec_json_text(object, "service");
    if (service != NULL && strlen(service) > POD_GRPC_SERVICE_BYTES_MAX)
        spec_check_report(checker, SPEC_PATH_KEY(path, "service"), SPEC_REASON_TOO_LONG,
                          "is %zu bytes long; the limit is %d", strlen(service),
                          POD_GRPC_SERVICE_BYTES_MAX);
}

/* Checks that exactly one of the NULL-terminated `handlers` is set. `listed` names them for the
 * message. */
static void check_handler(struct spec_checker *checker, const json_t *object,
                          const char *const *handlers, const char *listed,
                          const struct spec_path *path)
{
    size_t count = 0;
    for (const char *const *handler = handlers; *handler != NULL; handler++)
        count += json_object_get(object, *handler) != NULL;
    if (count > 1)
        spec_check_report(checker, path, SPEC_REASON_FORBIDDEN, "must have only one of %s", listed);
    else if (count == 0 && spec_check_clean(checker))
        spec_check_report(checker, path, SPEC_REASON_REQUIRED, "must have one of %s", listed);
}

static void check_probe_handler(struct spec_checker *checker, const json_t *object,
                                const struct spec_path *path)
{
    static const char *const handlers[] = {"exec", "httpGet", "tcpSocket", "grpc", NULL};
    check_handler(checker, object, handlers, "exec, httpGet, tcpSocket and grpc", path);
}

void spec_check_hook(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    static const char *const handlers[] = {"exec", "httpGet", "sleep", NULL};
    check_handler(checker, object, handlers, "exec, httpGet and sleep", path);
}

void spec_check_probe(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    check_probe_handler(checker, object, path);
    if (json_object_get(object, "terminationGracePeriodSeconds") != NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, "terminationGracePeriodSeconds"),
                          SPEC_REASON_INVALID, "is allowed only in livenessProbe and startupProbe");
}

void spec_check_liveness_probe(struct spec_checker *checker, json_t *object,
                               const struct spec_path *path)
{
    check_probe_handler(checker, object, path);
    if (json_integer_value(json_object_get(object, "successThreshold")) > 1)
        spec_check_report(checker, SPEC_PATH_KEY(path, "successThreshold"), SPEC_REASON_INVALID,
                          "must be 1");
}

/* --- security --- */

static bool has_text(const json_t *list, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *item = json_string_value(json_array_get(list, i));
        if (item != NULL && strcmp(item, text) == 0)
            return true;
    }
    return false;
}

void spec_check_seccomp(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *type = spec_json_text(object, "type");
    bool is_local = type != NULL && strcmp(type, "Localhost") == 0;
    bool has_name = json_object_get(object, "localhostProfile") != NULL;
    if (is_local && !has_name && spec_check_clean(checker))
        spec_check_report(checker, SPEC_PATH_KEY(path, "localhostProfile"), SPEC_REASON_REQUIRED,
                          "is required when type is Localhost: it names a file in the node's "
                          "seccomp profile directory");
    else if (!is_local && type != NULL && has_name)
        spec_check_report(checker, SPEC_PATH_KEY(path, "localhostProfile"), SPEC_REASON_INVALID,
                          "is allowed only when type is Localhost");
}

void spec_check_security(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    if (!json_is_false(json_object_get(object, "allowPrivilegeEscalation")))
        return;
    const struct spec_path *at = SPEC_PATH_KEY(path, "allowPrivilegeEscalation");
    const json_t *added = json_object_get(json_object_get(object, "capabilities"), "add");
    if (json_is_true(json_object_get(object, "privileged")))
        spec_check_report(checker, at, SPEC_REASON_INVALID,
                          "cannot be false when privileged is true");
    else if (has_text(added, "SYS_ADMIN"))
        spec_check_report(checker, at, SPEC_REASON_INVALID,
                          "cannot be false when the capability SYS_ADMIN is added");
}

/* --- the container --- */

/* Returns the index of the first item with `key`, which may be `index` itself. `seen` maps keys to
 * indexes. */
static size_t first_with(json_t *seen, const char *key, size_t index)
{
    const json_t *earlier = json_object_get(seen, key);
    if (earlier != NULL)
        return (size_t)json_integer_value(earlier);
    spec_json_put(seen, key, json_integer((json_int_t)index));
    return index;
}

static void check_port(struct spec_checker *checker, const json_t *port, size_t index,
                       json_t *names, json_t *numbers, const struct spec_path *path)
{
    const char *name = spec_json_text(port, "name");
    const char *protocol = spec_json_text(port, "protocol");
    char number[32];
    snprintf(number, sizeof(number), "%" JSON_INTEGER_FORMAT "/%.4s",
             json_integer_value(json_object_get(port, "containerPort")),
             protocol != NULL ? protocol : "");
    size_t same_name = name != NULL ? first_with(names, name, index) : index;
    bool numbered = json_object_get(port, "containerPort") != NULL;
    size_t same_number = numbered ? first_with(numbers, number, index) : index;
    if (same_name != index)
        spec_check_report(checker, SPEC_PATH_KEY(path, "name"), SPEC_REASON_DUPLICATE,
                          "name '%s' is already used by ports[%zu]", name, same_name);
    else if (same_number != index)
        spec_check_warn(checker, path, "duplicates ports[%zu]", same_number);
}

static void check_ports(struct spec_checker *checker, const json_t *container,
                        const struct spec_path *path)
{
    const struct spec_path *at = SPEC_PATH_KEY(path, "ports");
    const json_t *ports = json_object_get(container, "ports");
    json_t *names = spec_json_made(json_object()), *numbers = spec_json_made(json_object());
    for (size_t i = 0; i < json_array_size(ports); i++)
        check_port(checker, json_array_get(ports, i), i, names, numbers, SPEC_PATH_INDEX(at, i));
    json_decref(names);
    json_decref(numbers);
}

static bool is_privileged(const json_t *container)
{
    return json_is_true(
        json_object_get(json_object_get(container, "securityContext"), "privileged"));
}

/* Returns true if a mount at `path` would hide /dev/null. Device nodes on volumes work only in
 * privileged containers. */
static bool hides_devices(const json_t *container, const char *path)
{
    return !is_privileged(container) &&
           (strcmp(path, "/dev") == 0 || strcmp(path, "/dev/null") == 0);
}

/* Checks what can be known about subPathExpr before its variables are expanded. */
void spec_check_volume_mount(struct spec_checker *checker, json_t *object,
                             const struct spec_path *path)
{
    const char *expression = spec_json_text(object, "subPathExpr");
    if (expression == NULL)
        return;
    if (json_object_get(object, "subPath") != NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, "subPathExpr"), SPEC_REASON_FORBIDDEN,
                          "cannot be set together with subPath");
    else if (!spec_format_fits(SPEC_FORMAT_FILE_PATH, expression))
        spec_check_report(checker, SPEC_PATH_KEY(path, "subPathExpr"), SPEC_REASON_INVALID,
                          "must be %s", spec_format_expected(SPEC_FORMAT_FILE_PATH));
}

/* Mounts that propagate to the host give control of the node, so they require a privileged
 * container. */
static void check_propagation(struct spec_checker *checker, const json_t *container,
                              const struct spec_path *path)
{
    const json_t *mounts = json_object_get(container, "volumeMounts");
    for (size_t i = 0; i < json_array_size(mounts) && !is_privileged(container); i++) {
        const char *propagation = spec_json_text(json_array_get(mounts, i), "mountPropagation");
        if (propagation != NULL && strcmp(propagation, "Bidirectional") == 0)
            spec_check_report(checker,
                              SPEC_PATH_KEY(SPEC_PATH_INDEX(SPEC_PATH_KEY(path, "volumeMounts"), i),
                                            "mountPropagation"),
                              SPEC_REASON_FORBIDDEN,
                              "Bidirectional requires securityContext.privileged: true");
    }
}

static void check_mounts(struct spec_checker *checker, json_t *container,
                         const struct spec_path *path)
{
    const struct spec_path *at = SPEC_PATH_KEY(path, "volumeMounts");
    json_t *mounts = json_object_get(container, "volumeMounts");
    json_t *seen = spec_json_made(json_object());
    for (size_t i = 0; i < json_array_size(mounts); i++) {
        json_t *mount = json_array_get(mounts, i);
        const char *mount_path = spec_json_text(mount, "mountPath");
        if (mount_path == NULL)
            continue;
        char *clean = spec_path_clean(mount_path);
        spec_json_put(mount, "mountPath", json_string(clean));
        if (hides_devices(container, clean))
            spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_INDEX(at, i), "mountPath"),
                              SPEC_REASON_FORBIDDEN,
                              "cannot mount over %s unless securityContext.privileged is true; use "
                              "another path, such as /host/dev",
                              clean);
        size_t first = first_with(seen, clean, i);
        if (first != i)
            spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_INDEX(at, i), "mountPath"),
                              SPEC_REASON_INVALID, "'%.*s' is already used by volumeMounts[%zu]",
                              SPEC_SHOWN_CHARS_MAX, clean, first);
        mem_free(clean);
    }
    json_decref(seen);
}

/* Warns about duplicate variables. As in Kubernetes, the last one wins. A set keeps the check
 * linear. */
static void check_env_names(struct spec_checker *checker, const json_t *container,
                            const struct spec_path *path)
{
    const struct spec_path *at = SPEC_PATH_KEY(path, "env");
    const json_t *env = json_object_get(container, "env");
    json_t *seen = spec_json_made(json_object());
    for (size_t i = 0; i < json_array_size(env); i++) {
        const char *name = spec_json_text(json_array_get(env, i), "name");
        if (name == NULL)
            continue;
        const json_t *earlier = json_object_get(seen, name);
        if (earlier != NULL)
            spec_check_warn(checker, SPEC_PATH_KEY(SPEC_PATH_INDEX(at, i), "name"),
                            "'%.*s' overrides env[%" JSON_INTEGER_FORMAT
                            "], which has the same name",
                            SPEC_SHOWN_CHARS_MAX, name, json_integer_value(earlier));
        spec_json_put(seen, name, json_integer((json_int_t)i));
    }
    json_decref(seen);
}

static bool port_named(const json_t *container, const char *name)
{
    const json_t *ports = json_object_get(container, "ports");
    for (size_t i = 0; i < json_array_size(ports); i++) {
        const char *port_name = spec_json_text(json_array_get(ports, i), "name");
        if (port_name != NULL && strcmp(port_name, name) == 0)
            return true;
    }
    return false;
}

static void check_named_port(struct spec_checker *checker, const json_t *container,
                             const json_t *handler, const struct spec_path *path)
{
    static const char *const actions[] = {"httpGet", "tcpSocket"};
    for (size_t i = 0; i < SPEC_COUNT(actions); i++) {
        const char *name = spec_json_text(json_object_get(handler, actions[i]), "port");
        if (name != NULL && !port_named(container, name))
            spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_KEY(path, actions[i]), "port"),
                              SPEC_REASON_INVALID, "the container has no port named '%s'", name);
    }
}

static void check_named_ports(struct spec_checker *checker, const json_t *container,
                              const struct spec_path *path)
{
    static const char *const probes[] = {"startupProbe", "readinessProbe", "livenessProbe"};
    static const char *const hooks[] = {"postStart", "preStop"};
    const json_t *lifecycle = json_object_get(container, "lifecycle");
    for (size_t i = 0; i < SPEC_COUNT(probes); i++)
        check_named_port(checker, container, json_object_get(container, probes[i]),
                         SPEC_PATH_KEY(path, probes[i]));
    for (size_t i = 0; i < SPEC_COUNT(hooks); i++)
        check_named_port(checker, container, json_object_get(lifecycle, hooks[i]),
                         SPEC_PATH_KEY(SPEC_PATH_KEY(path, "lifecycle"), hooks[i]));
}

void spec_check_container(struct spec_checker *checker, json_t *object,
                          const struct spec_path *path)
{
    const char *image = spec_json_text(object, "image");
    if (image != NULL && json_object_get(object, "imagePullPolicy") == NULL)
        spec_json_put(object, "imagePullPolicy",
                      json_string(spec_image_moves(image) ? "Always" : "IfNotPresent"));
    check_ports(checker, object, path);
    check_mounts(checker, object, path);
    check_propagation(checker, object, path);
    check_env_names(checker, object, path);
    check_named_ports(checker, object, path);
}
