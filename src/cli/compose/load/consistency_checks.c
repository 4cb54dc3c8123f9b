/* Checks the rules that involve more than one value. */

#include "src/cli/compose/load/load.h"

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"

/* Sorting them and deriving their NetworkPolicies take more than linear time. */
#define SERVICES_MAX 500

/* ---- After each file */

static void check_unique(struct compose_source *source, const json_t *list,
                         const struct model_path *path)
{
    json_auto_t *seen = json_object();
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (has_key(seen, text_at(list, i)))
            source_error(source, path, "'%.80s' is listed twice", text_at(list, i));
        put(seen, text_at(list, i), json_null());
    }
}

static bool check_field(void *context, const struct spec_field *field, json_t *object,
                        const struct model_path *path)
{
    json_t *value = json_object_get(object, field->name);
    if (value == NULL && (field->flags & SPEC_REQUIRED))
        source_error(context, path, "is required");
    if (json_is_null(value) && !(field->flags & SPEC_NULLABLE))
        source_error(context, path, "must have a value");
    if (field->flags & SPEC_UNIQUE)
        check_unique(context, value, path);
    if (!(field->flags & SPEC_NAMED) || (field->flags & SPEC_NULLS))
        return true;
    JSON_OBJECT_FOREACH (name, item, value) {
        if (json_is_null(item))
            source_error(context, MODEL_PATH_KEY(path, name), "must have a value");
    }
    return true;
}

void check_merged(struct compose_source *source, json_t *model)
{
    spec_walk(spec_project, model, MODEL_PATH_ROOT, check_field, source);
}

/* ---- Services */

struct checker {
    struct compose_source *source;
    const json_t *model;
    const json_t *disabled;
    json_t *container_names; /* A set. */
};

int64_t replicas_of(const json_t *service)
{
    return field_number(service, "scale", field_number(service, "deploy.replicas", 1));
}

static void check_reference(const struct checker *checker, const char *section, const char *name,
                            const struct model_path *path)
{
    if (!has_key(json_object_get(checker->model, section), name))
        source_error(checker->source, path, "'%.80s' is not declared in the top-level `%s` section",
                     name, section);
}

/* Checks the names in the map or list `section` of a service or a build. */
static void check_references(const struct checker *checker, const json_t *owner,
                             const char *section, const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, section);
    json_t *references = json_object_get(owner, section), *item = NULL;
    const char *name = NULL;
    size_t index = 0;
    json_object_foreach(references, name, item)
        check_reference(checker, section, name, MODEL_PATH_KEY(at, name));
    json_array_foreach(references, index, item)
    {
        if (!has_key(item, "type") || (text_is(item, "type", "volume") && has_key(item, "source")))
            check_reference(checker, section, field_text(item, "source"),
                            MODEL_PATH_INDEX(at, index));
    }
}

static void check_dependencies(const struct checker *checker, json_t *dependencies,
                               const struct model_path *path)
{
    JSON_OBJECT_FOREACH (name, item, dependencies) {
        if (!has_key(checker->disabled, name))
            check_reference(checker, "services", name, MODEL_PATH_KEY(path, name));
        else if (field_true(item, "required"))
            source_error(checker->source, MODEL_PATH_KEY(path, name),
                         "the service is not in an active profile; use --profile");
    }
}

static void check_build(const struct checker *checker, const json_t *service,
                        const struct model_path *path)
{
    const json_t *build = json_object_get(service, "build");
    if (has_key(build, "dockerfile") && has_key(build, "dockerfile_inline"))
        source_error(checker->source, path,
                     "cannot have both `dockerfile` and `dockerfile_inline`");
    if (has_key(build, "platforms") && has_key(service, "platform") &&
        !json_list_has(json_object_get(build, "platforms"), field_text(service, "platform")))
        source_error(checker->source, path, "`platforms` must include the service's `platform`");
    check_references(checker, build, "secrets", path);
}

/* Checks that a service and its `deploy` section agree where both set a value. */
static void check_deploy(struct compose_source *source, const json_t *service,
                         const struct model_path *path)
{
    static const char *const pairs[][2] = {
        {"scale", "deploy.replicas"},
        {"cpus", "deploy.resources.limits.cpus"},
        {"mem_limit", "deploy.resources.limits.memory"},
        {"mem_reservation", "deploy.resources.reservations.memory"},
        {"pids_limit", "deploy.resources.limits.pids"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(pairs); i++) {
        const json_t *one = field_at(service, pairs[i][0]), *other = field_at(service, pairs[i][1]);
        if (one != NULL && other != NULL &&
            (json_number_value(one) != json_number_value(other) ||
             !string_equal(json_text(one), json_text(other))))
            source_error(source, MODEL_PATH_KEY(path, pairs[i][0]), "differs from %s", pairs[i][1]);
    }
    if (replicas_of(service) < 0)
        source_error(source, path, "the number of replicas must not be negative");
    if (replicas_of(service) > 1 && has_key(service, "container_name"))
        source_error(source, path, "a service with `container_name` cannot have several replicas");
}

static void check_device_requests(struct compose_source *source, const json_t *requests,
                                  bool needs_capabilities, const struct model_path *path)
{
    JSON_ARRAY_FOREACH (request, requests) {
        if (has_key(request, "count") && has_key(request, "device_ids"))
            source_error(source, path, "a device cannot have both `count` and `device_ids`");
        if (needs_capabilities && !has_key(request, "capabilities"))
            source_error(source, path, "a device must have `capabilities`, such as [gpu]");
    }
}

static void check_mounts(struct compose_source *source, const json_t *service,
                         const struct model_path *path)
{
    json_t *targets = json_array(), *item = NULL;
    size_t index = 0;
    json_array_foreach(json_object_get(service, "tmpfs"), index, item)
        push(targets, json_stringn(json_text(item), strcspn(json_text(item), ":")));
    json_array_foreach(json_object_get(service, "volumes"), index, item)
    {
        push(targets, json_string(field_text(item, "target")));
        if (text_is(item, "type", "bind") && !has_key(item, "source"))
            source_error(source, MODEL_PATH_INDEX(path, index), "must have a `source`");
    }
    check_unique(source, targets, path);
    json_decref(targets);
}

static bool is_pull_policy(const char *text)
{
    static const char *const words[] = {"",        "always", "never",  "build", "missing",
                                        "refresh", "daily",  "weekly", NULL};
    static const char every[] = "every_";
    return string_in_list(text, words) ||
           (string_has_prefix(text, every) && scalar_duration(text + strlen(every), &(int64_t){0}));
}

static void check_values(struct compose_source *source, const json_t *service,
                         const struct model_path *path)
{
    static const char *const tests[] = {"CMD", "CMD-SHELL", "NONE", NULL};
    json_t *test = field_at(service, "healthcheck.test"), *item = NULL;
    size_t index = 0;
    if (test != NULL && !string_in_list(text_at(test, 0), tests))
        source_error(source, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "healthcheck"), "test"),
                     "must start with CMD, CMD-SHELL or NONE");
    if (!is_pull_policy(field_text(service, "pull_policy")))
        source_error(source, MODEL_PATH_KEY(path, "pull_policy"),
                     "must be always, never, missing, build, daily, weekly or every_DURATION");
    json_array_foreach(json_object_get(service, "ports"), index, item)
    {
        if (has_key(item, "host_ip") && !is_ip_address(field_text(item, "host_ip")))
            source_error(source, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "ports"), index),
                         "`host_ip` must be an IP address");
    }
    json_array_foreach(field_at(service, "develop.watch"), index, item)
    {
        if (string_has_prefix(field_text(item, "action"), "sync") && !has_key(item, "target"))
            source_error(source, MODEL_PATH_KEY(path, "develop"), "`sync` requires a `target`");
    }
}

static void check_service(const struct checker *checker, const json_t *service,
                          const struct model_path *path)
{
    static const char *const sections[] = {"configs", "models", "networks", "secrets", "volumes"};
    struct compose_source *source = checker->source;
    const char *container = field_text(service, "container_name");
    if (!has_key(service, "image") && !has_key(service, "build") && !has_key(service, "provider"))
        source_error(source, path, "must have `image` or `build`");
    if (has_key(service, "network_mode") && has_key(service, "networks"))
        source_error(source, path, "cannot have both `network_mode` and `networks`");
    if (container[0] != '\0' && has_key(checker->container_names, container))
        source_error(source, MODEL_PATH_KEY(path, "container_name"), "another service has it too");
    put(checker->container_names, container, json_null());
    for (size_t i = 0; i < ARRAY_LENGTH(sections); i++)
        check_references(checker, service, sections[i], path);
    check_dependencies(checker, json_object_get(service, "depends_on"),
                       MODEL_PATH_KEY(path, "depends_on"));
    check_build(checker, service, MODEL_PATH_KEY(path, "build"));
    check_deploy(source, service, path);
    check_device_requests(source, json_object_get(service, "gpus"), false,
                          MODEL_PATH_KEY(path, "gpus"));
    check_device_requests(source, field_at(service, "deploy.resources.reservations.devices"), true,
                          MODEL_PATH_KEY(path, "deploy"));
    check_mounts(source, service, MODEL_PATH_KEY(path, "volumes"));
    check_values(source, service, path);
}

/* ---- The project */

static void check_file_resources(struct compose_source *source, const json_t *model,
                                 const char *section, const char *keys)
{
    JSON_OBJECT_FOREACH (name, resource, json_object_get(model, section)) {
        int count = has_key(resource, "file") + has_key(resource, "environment") +
                    has_key(resource, "content");
        if (count > 1 || (count == 0 && !has_key(resource, "external")))
            source_error(source, SECTION_PATH(section, name), "must have exactly one of %s", keys);
    }
}

void check_consistency(struct compose_source *source, json_t *model, const json_t *disabled)
{
    const struct checker checker = {
        .source = source, .model = model, .disabled = disabled, .container_names = json_object()};
    JSON_OBJECT_FOREACH (name, item, json_object_get(model, "services"))
        check_service(&checker, item, SERVICE_PATH(name));
    JSON_OBJECT_FOREACH (name, item, json_object_get(model, "volumes")) {
        if (has_key(item, "external") &&
            (has_key(item, "driver") || has_key(item, "driver_opts") || has_key(item, "labels")))
            source_error(source, SECTION_PATH("volumes", name),
                         "an external volume can only have a `name`");
    }
    check_file_resources(source, model, "configs", "`file`, `environment` and `content`");
    check_file_resources(source, model, "secrets", "`file` and `environment`");
    json_decref(check_order(source, json_object_get(model, "services")));
    json_decref(checker.container_names);
}

/* Returns the name of a dependency that is not in `order` yet, or NULL. */
static const char *pending_dependency(const json_t *services, const char *name, const json_t *order)
{
    JSON_OBJECT_FOREACH (other, item,
                         json_object_get(json_object_get(services, name), "depends_on")) {
        if (has_key(services, other) && !has_key(order, other))
            return other;
    }
    return NULL;
}

json_t *check_order(struct compose_source *source, json_t *services)
{
    json_t *order = json_object();
    if (json_object_size(services) > SERVICES_MAX) {
        source_error(source, MODEL_PATH_ROOT, "a project can have at most %d services",
                     SERVICES_MAX);
        return order;
    }
    for (size_t before = SIZE_MAX; before != json_object_size(order);) {
        before = json_object_size(order);
        JSON_OBJECT_FOREACH (name, service, services) {
            if (!has_key(order, name) && pending_dependency(services, name, order) == NULL)
                put(order, name, json_integer((json_int_t)json_object_size(order)));
        }
    }
    JSON_OBJECT_FOREACH (name, service, services) {
        if (!has_key(order, name))
            source_error(source, MODEL_PATH_KEY(SERVICE_PATH(name), "depends_on"),
                         "circular dependency through %s",
                         pending_dependency(services, name, order));
    }
    return order;
}
