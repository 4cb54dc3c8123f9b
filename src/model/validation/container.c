/* Cross-field validation of containers, following the Kubernetes rules. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/pod_rules.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/huge_pages.h"
#include "model/units/quantity.h"
#include "src/model/encoding/json/json.h"
#include "src/model/schema/tables.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"

/* --- environment --- */

void model_check_env(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    if (json_object_get(object, "value") != NULL && json_object_get(object, "valueFrom") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "valueFrom"), MODEL_REASON_INVALID,
                           "cannot be set together with value");
}

/* --- resources --- */

static uint64_t amount_of(const char *name, const json_t *json)
{
    uint64_t amount = 0;
    if (model_resource_kind(name) == MODEL_RESOURCE_CPU)
        (void)model_quantity_parse_milli(json_text(json), &amount);
    else
        (void)model_quantity_parse_whole(json_text(json), &amount);
    return amount;
}

static void check_exclusive(struct model_checker *checker, const struct model_path *path,
                            const char *name, const json_t *limit, uint64_t requested)
{
    const bool is_device = model_huge_page_bytes(name) == 0;
    if (limit == NULL)
        model_check_report_as(checker, MODEL_CAUSES(MODEL_AT("limits", REQUIRED, NULL)), path,
                              MODEL_REASON_REQUIRED, "%s requires a matching entry in limits",
                              is_device ? "a device request" : "a request for huge pages");
    else if (amount_of(name, limit) != requested)
        model_check_report_as(checker, MODEL_CAUSES(MODEL_AT("requests", INVALID, NULL)), path,
                              MODEL_REASON_INVALID,
                              "must equal the limit of %s: %s cannot be shared", json_text(limit),
                              is_device ? "devices" : "huge pages");
}

static void check_huge_pages(struct model_checker *checker, json_t *resources,
                             const struct model_path *path)
{
    static const char *const lists[] = {"limits", "requests"};
    bool has_pages = false, has_compute = false;
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
        JSON_OBJECT_FOREACH (name, amount, json_object_get(resources, lists[i])) {
            const uint64_t page_bytes = model_huge_page_bytes(name);
            has_pages = has_pages || page_bytes != 0;
            has_compute = has_compute || STRING_IS_ONE_OF(name, "cpu", "memory");
            if (page_bytes != 0 && amount_of(name, amount) % page_bytes != 0)
                model_check_report(
                    checker, MODEL_PATH_MAP_KEY(MODEL_PATH_KEY(path, lists[i]), name),
                    MODEL_REASON_INVALID, "%s is not a whole number of pages", json_text(amount));
        }
    if (has_pages && !has_compute)
        model_check_report(checker, path, MODEL_REASON_FORBIDDEN,
                           "huge pages require a request or a limit for cpu or memory");
}

void model_check_resources(struct model_checker *checker, json_t *object,
                           const struct model_path *path)
{
    json_t *limits = json_object_get(object, "limits");
    JSON_OBJECT_FOREACH (name, request, json_object_get(object, "requests")) {
        const struct model_path *at = MODEL_PATH_MAP_KEY(MODEL_PATH_KEY(path, "requests"), name);
        const json_t *limit = json_object_get(limits, name);
        uint64_t requested = amount_of(name, request);
        if (model_resource_kind(name) == MODEL_RESOURCE_COUNT || model_huge_page_bytes(name) != 0)
            check_exclusive(checker, at, name, limit, requested);
        else if (limit != NULL && requested > amount_of(name, limit))
            model_check_report_as(checker, MODEL_CAUSES(MODEL_AT("requests", INVALID, NULL)), at,
                                  MODEL_REASON_INVALID, "%s exceeds the limit of %s",
                                  json_text(request), json_text(limit));
    }
    check_huge_pages(checker, object, path);
    const json_t *memory = json_object_get(limits, "memory");
    uint64_t memory_bytes = memory != NULL ? amount_of("memory", memory) : 0;
    if (memory_bytes > 0 && memory_bytes < POD_MEMORY_BYTES_MIN)
        model_check_report(
            checker, MODEL_PATH_MAP_KEY(MODEL_PATH_KEY(path, "limits"), "memory"),
            MODEL_REASON_INVALID,
            "%s bytes is too little memory to start a program; use a unit, such as 64Mi",
            json_text(memory));
    static const char *const maps[] = {"limits", "requests"};
    for (size_t i = 0; i < 2; i++)
        if (json_object_size(json_object_get(object, maps[i])) == 0)
            json_object_del(object, maps[i]);
}

/* --- probes --- */

void model_check_exec(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    const json_t *command = json_object_get(object, "command");
    const char *program = json_string_value(json_array_get(command, 0));
    if (program != NULL && program[0] == '\0')
        model_check_report(checker, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "command"), 0),
                           MODEL_REASON_REQUIRED, "must not be empty: it names the program to run");
}

void model_check_grpc(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    const char *service = model_json_text(object, "service");
    if (service != NULL && strlen(service) > POD_GRPC_SERVICE_BYTES_MAX)
        model_check_report(checker, MODEL_PATH_KEY(path, "service"), MODEL_REASON_TOO_LONG,
                           "is %zu bytes long; the limit is %d", strlen(service),
                           POD_GRPC_SERVICE_BYTES_MAX);
}

/* Checks that exactly one of the NULL-terminated `handlers` is set. `listed` is the list of
 * handlers to show in the error. */
static void check_handler(struct model_checker *checker, const json_t *object,
                          const char *const *handlers, const char *listed,
                          const struct model_path *path)
{
    size_t count = 0;
    for (const char *const *handler = handlers; *handler != NULL; handler++)
        count += json_object_get(object, *handler) != NULL;
    if (count > 1)
        model_check_report(checker, path, MODEL_REASON_FORBIDDEN, "must have only one of %s",
                           listed);
    else if (count == 0 && model_check_has_no_errors(checker))
        model_check_report(checker, path, MODEL_REASON_REQUIRED, "must have one of %s", listed);
}

static void check_probe_handler(struct model_checker *checker, const json_t *object,
                                const struct model_path *path)
{
    static const char *const handlers[] = {"exec", "httpGet", "tcpSocket", "grpc", NULL};
    check_handler(checker, object, handlers, "exec, httpGet, tcpSocket and grpc", path);
}

void model_check_hook(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    static const char *const handlers[] = {"exec", "httpGet", "sleep", NULL};
    check_handler(checker, object, handlers, "exec, httpGet and sleep", path);
}

void model_check_probe(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    check_probe_handler(checker, object, path);
    if (json_object_get(object, "terminationGracePeriodSeconds") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "terminationGracePeriodSeconds"),
                           MODEL_REASON_INVALID,
                           "is allowed only in livenessProbe and startupProbe");
}

void model_check_liveness_probe(struct model_checker *checker, json_t *object,
                                const struct model_path *path)
{
    check_probe_handler(checker, object, path);
    if (json_integer_value(json_object_get(object, "successThreshold")) > 1)
        model_check_report(checker, MODEL_PATH_KEY(path, "successThreshold"), MODEL_REASON_INVALID,
                           "must be 1");
}

/* --- security --- */

void model_check_seccomp(struct model_checker *checker, json_t *object,
                         const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    bool is_local = type != NULL && string_equal(type, "Localhost");
    bool has_name = json_object_get(object, "localhostProfile") != NULL;
    if (is_local && !has_name && model_check_has_no_errors(checker))
        model_check_report(checker, MODEL_PATH_KEY(path, "localhostProfile"), MODEL_REASON_REQUIRED,
                           "is required when type is Localhost: it names a file in the node's "
                           "seccomp profile directory");
    else if (!is_local && type != NULL && has_name)
        model_check_report(checker, MODEL_PATH_KEY(path, "localhostProfile"), MODEL_REASON_INVALID,
                           "is allowed only when type is Localhost");
}

void model_check_security(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    if (!json_is_false(json_object_get(object, "allowPrivilegeEscalation")))
        return;
    const struct model_path *at = MODEL_PATH_KEY(path, "allowPrivilegeEscalation");
    const json_t *added = json_object_get(json_object_get(object, "capabilities"), "add");
    if (json_is_true(json_object_get(object, "privileged")))
        model_check_report(checker, at, MODEL_REASON_INVALID,
                           "cannot be false when privileged is true");
    else if (json_list_has(added, "SYS_ADMIN"))
        model_check_report(checker, at, MODEL_REASON_INVALID,
                           "cannot be false when the capability SYS_ADMIN is added");
}

/* --- the container --- */

/* Returns the index of the first item that has `key`. If `key` is not yet in `seen`, records it and
 * returns `index`. */
static size_t first_with(json_t *seen, const char *key, size_t index)
{
    const json_t *earlier = json_object_get(seen, key);
    if (earlier != NULL)
        return (size_t)json_integer_value(earlier);
    model_json_put(seen, key, json_integer((json_int_t)index));
    return index;
}

static void check_port(struct model_checker *checker, const json_t *port, size_t index,
                       json_t *names, json_t *numbers, const struct model_path *path)
{
    const char *name = model_json_text(port, "name");
    const char *protocol = model_json_text(port, "protocol");
    char number[32];
    TEXT_FORMAT(number, "%" JSON_INTEGER_FORMAT "/%.4s",
                json_integer_value(json_object_get(port, "containerPort")),
                string_or_empty(protocol));
    size_t same_name = name != NULL ? first_with(names, name, index) : index;
    bool numbered = json_object_get(port, "containerPort") != NULL;
    size_t same_number = numbered ? first_with(numbers, number, index) : index;
    if (same_name != index)
        model_check_report(checker, MODEL_PATH_KEY(path, "name"), MODEL_REASON_DUPLICATE,
                           "name '%s' is already used by ports[%zu]", name, same_name);
    else if (same_number != index)
        model_check_warn(checker, path, "duplicates ports[%zu]", same_number);
}

static void check_ports(struct model_checker *checker, const json_t *container,
                        const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, "ports");
    const json_t *ports = json_object_get(container, "ports");
    json_auto_t *names = model_json_require(json_object()),
                *numbers = model_json_require(json_object());
    for (size_t i = 0; i < json_array_size(ports); i++)
        check_port(checker, json_array_get(ports, i), i, names, numbers, MODEL_PATH_INDEX(at, i));
}

static bool is_privileged(const json_t *container)
{
    return json_is_true(
        json_object_get(json_object_get(container, "securityContext"), "privileged"));
}

/* Returns true if a mount at `path` would make /dev/null unusable. Privileged containers are
 * exempt, because they can use device nodes on volumes. */
static bool hides_devices(const json_t *container, const char *path)
{
    return !is_privileged(container) && STRING_IS_ONE_OF(path, "/dev", "/dev/null");
}

void model_check_drop_default(const struct model_checker *checker, json_t *object, const char *name,
                              const char *value)
{
    if (checker->is_minimal && string_equal(field_text(object, name), value))
        json_object_del(object, name);
}

static void check_recursive_read_only(struct model_checker *checker, json_t *mount,
                                      const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, "recursiveReadOnly");
    const struct model_cause *causes =
        MODEL_CAUSES(MODEL_AT("../recursiveReadOnly", FORBIDDEN, NULL));
    const char *propagation = model_json_text(mount, "mountPropagation");
    model_check_drop_default(checker, mount, "recursiveReadOnly", "Disabled");
    const char *mode = model_json_text(mount, "recursiveReadOnly");
    if (mode == NULL || string_equal(mode, "Disabled"))
        return;
    if (!field_true(mount, "readOnly"))
        model_check_report_as(checker, causes, at, MODEL_REASON_FORBIDDEN,
                              "requires readOnly: true");
    if (propagation != NULL && !string_equal(propagation, "None"))
        model_check_report_as(checker, causes, at, MODEL_REASON_FORBIDDEN,
                              "requires mountPropagation: None, because later mounts are writable");
}

/* Validates subPathExpr as far as possible before its variables are expanded. */
void model_check_volume_mount(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    const char *expression = model_json_text(object, "subPathExpr");
    check_recursive_read_only(checker, object, path);
    if (expression == NULL)
        return;
    if (json_object_get(object, "subPath") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "subPathExpr"), MODEL_REASON_INVALID,
                           "cannot be set together with subPath");
    else if (!model_format_fits(MODEL_FORMAT_FILE_PATH, expression))
        model_check_report(checker, MODEL_PATH_KEY(path, "subPathExpr"), MODEL_REASON_INVALID,
                           "must be %s", model_format_expected(MODEL_FORMAT_FILE_PATH));
}

/* Requires a privileged container for Bidirectional mounts, because they give control of the
 * node. */
static void check_propagation(struct model_checker *checker, const json_t *container,
                              const struct model_path *path)
{
    const json_t *mounts = json_object_get(container, "volumeMounts");
    for (size_t i = 0; i < json_array_size(mounts) && !is_privileged(container); i++) {
        const char *propagation = model_json_text(json_array_get(mounts, i), "mountPropagation");
        if (propagation != NULL && string_equal(propagation, "Bidirectional"))
            model_check_report(
                checker,
                MODEL_PATH_KEY(MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "volumeMounts"), i),
                               "mountPropagation"),
                MODEL_REASON_FORBIDDEN, "Bidirectional requires securityContext.privileged: true");
    }
}

static void check_mounts(struct model_checker *checker, json_t *container,
                         const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, "volumeMounts");
    json_t *mounts = json_object_get(container, "volumeMounts");
    json_auto_t *seen = model_json_require(json_object());
    for (size_t i = 0; i < json_array_size(mounts); i++) {
        json_t *mount = json_array_get(mounts, i);
        const char *mount_path = model_json_text(mount, "mountPath");
        if (mount_path == NULL)
            continue;
        MEM_AUTO char *clean = model_path_clean(mount_path);
        if (hides_devices(container, clean))
            model_check_report(
                checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "mountPath"),
                MODEL_REASON_FORBIDDEN,
                "cannot mount over %s unless securityContext.privileged is true; use "
                "another path, such as /host/dev",
                clean);
        size_t first = first_with(seen, clean, i);
        if (first != i)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "mountPath"),
                               MODEL_REASON_INVALID, "'%.*s' is already used by volumeMounts[%zu]",
                               MODEL_SHOWN_CHARS_MAX, clean, first);
    }
}

/* Warns about duplicate environment variables. As in Kubernetes, the last one wins. */
static void check_env_names(struct model_checker *checker, const json_t *container,
                            const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, "env");
    const json_t *env = json_object_get(container, "env");
    json_auto_t *seen = model_json_require(json_object());
    for (size_t i = 0; i < json_array_size(env); i++) {
        const char *name = model_json_text(json_array_get(env, i), "name");
        if (name == NULL)
            continue;
        const json_t *earlier = json_object_get(seen, name);
        if (earlier != NULL)
            model_check_warn(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "name"),
                             "'%.*s' overrides env[%" JSON_INTEGER_FORMAT
                             "], which has the same name",
                             MODEL_SHOWN_CHARS_MAX, name, json_integer_value(earlier));
        model_json_put(seen, name, json_integer((json_int_t)i));
    }
}

static bool port_named(const json_t *container, const char *name)
{
    JSON_ARRAY_FOREACH (port, json_object_get(container, "ports")) {
        const char *port_name = model_json_text(port, "name");
        if (port_name != NULL && string_equal(port_name, name))
            return true;
    }
    return false;
}

static void check_named_port(struct model_checker *checker, const json_t *container,
                             const json_t *handler, const struct model_path *path)
{
    static const char *const actions[] = {"httpGet", "tcpSocket"};
    for (size_t i = 0; i < ARRAY_LENGTH(actions); i++) {
        const char *name = model_json_text(json_object_get(handler, actions[i]), "port");
        if (name != NULL && !port_named(container, name))
            model_check_dubious(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, actions[i]), "port"),
                                MODEL_REASON_INVALID, "the container has no port named '%s'", name);
    }
}

static void check_named_ports(struct model_checker *checker, const json_t *container,
                              const struct model_path *path)
{
    static const char *const probes[] = {"startupProbe", "readinessProbe", "livenessProbe"};
    static const char *const hooks[] = {"postStart", "preStop"};
    const json_t *lifecycle = json_object_get(container, "lifecycle");
    for (size_t i = 0; i < ARRAY_LENGTH(probes); i++)
        check_named_port(checker, container, json_object_get(container, probes[i]),
                         MODEL_PATH_KEY(path, probes[i]));
    for (size_t i = 0; i < ARRAY_LENGTH(hooks); i++)
        check_named_port(checker, container, json_object_get(lifecycle, hooks[i]),
                         MODEL_PATH_KEY(MODEL_PATH_KEY(path, "lifecycle"), hooks[i]));
}

void model_check_container(struct model_checker *checker, json_t *object,
                           const struct model_path *path)
{
    const char *image = model_json_text(object, "image");
    if (image != NULL && json_object_get(object, "imagePullPolicy") == NULL)
        model_json_put(object, "imagePullPolicy",
                       json_string(model_image_has_mutable_tag(image) ? "Always" : "IfNotPresent"));
    check_ports(checker, object, path);
    check_mounts(checker, object, path);
    check_propagation(checker, object, path);
    check_env_names(checker, object, path);
    check_named_ports(checker, object, path);
}
