/* Converts a service to a Deployment, DaemonSet, Job or CronJob. */
#include <sodium.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/status/port_list.h"
#include "base/text.h"
#include "compose/naming.h"
#include "model/object/revision.h"
#include "model/pod/compose_network.h"
#include "model/pod/compose_settings.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

#define CHECKSUM_BYTES        8
#define CHECKSUM_MEMORY_BYTES ((size_t)8 << 20)
#define STOP_GRACE_PERIOD_S   10 /* Docker's default. */

void service_labels(struct service *service, json_t *value, const struct model_path *path)
{
    convert_labels(service->source, value, path, service->pod_annotations);
}

void service_workload_labels(struct service *service, json_t *value, const struct model_path *path)
{
    convert_labels(service->source, value, path, service->annotations);
}

/* ---- Dependencies */

static enum compose_condition condition_of(const json_t *dependency)
{
    if (text_is(dependency, "condition", "service_completed_successfully"))
        return COMPOSE_COMPLETED;
    return text_is(dependency, "condition", "service_healthy") ? COMPOSE_HEALTHY : COMPOSE_STARTED;
}

void service_dependencies(struct service *service, json_t *value, const struct model_path *path)
{
    const struct conversion *conversion = service->conversion;
    struct compose_service *result = service->result;
    result->dependencies = MEM_NEW_ARRAY(struct compose_dependency, json_object_size(value));
    JSON_OBJECT_FOREACH (name, item, value) {
        const json_t *other = json_object_get(conversion->services, name);
        if (other == NULL) /* An optional dependency in an inactive profile. */
            continue;
        if (condition_of(item) == COMPOSE_HEALTHY && field_at(other, "healthcheck.test") == NULL)
            source_detail(service->source, MODEL_PATH_KEY(path, name),
                          "unless its image has a HEALTHCHECK, %s counts as healthy once it runs",
                          name);
        result->dependencies[result->dependencies_count++] = (struct compose_dependency){
            .service = (size_t)json_integer_value(json_object_get(conversion->order, name)),
            .condition = condition_of(item),
            .required = field_true(item, "required"),
            .restart = field_true(item, "restart")};
    }
}

static bool is_awaited(const struct service *service, enum compose_condition condition)
{
    JSON_OBJECT_FOREACH (name, other, service->conversion->services) {
        const json_t *dependency =
            json_object_get(json_object_get(other, "depends_on"), service->result->name);
        if (dependency != NULL && condition_of(dependency) == condition)
            return true;
    }
    return false;
}

/* ---- The kind of workload */

enum restart { RESTART_UNSET, RESTART_NEVER, RESTART_ON_FAILURE, RESTART_ALWAYS, RESTART_INVALID };

static enum restart restart_of(const json_t *model)
{
    static const char *const never[] = {"no", "none", NULL};
    static const char *const always[] = {"always", "unless-stopped", "any", NULL};
    const char *text = field_text(model, "deploy.restart_policy.condition");
    if (text[0] == '\0')
        text = field_text(model, "restart");
    if (string_has_prefix(text, "on-failure"))
        return RESTART_ON_FAILURE;
    if (string_in_list(text, never))
        return RESTART_NEVER;
    if (string_in_list(text, always))
        return RESTART_ALWAYS;
    return text[0] == '\0' ? RESTART_UNSET : RESTART_INVALID;
}

static bool may_exit(const json_t *model)
{
    return restart_of(model) == RESTART_NEVER || restart_of(model) == RESTART_ON_FAILURE;
}

/* Returns how often the container is restarted after a failure, or -1 if there is no limit. */
static int64_t restart_limit_of(const json_t *model)
{
    const char *retries = strchr(field_text(model, "restart"), ':');
    const int64_t limit = field_number(model, "deploy.restart_policy.max_attempts",
                                       retries != NULL ? strtoll(retries + 1, NULL, 10) : 0);
    return restart_of(model) == RESTART_NEVER ? 0 : limit > 0 ? limit : -1;
}

static enum service_kind choose_kind(const struct service *service, const struct model_path *path)
{
    const char *mode = field_text(service->model, "deploy.mode");
    if (restart_of(service->model) == RESTART_INVALID)
        source_error(service->source, MODEL_PATH_KEY(path, "restart"),
                     "must be no, always, on-failure[:RETRIES] or unless-stopped");
    if (string_equal(mode, "global"))
        return SERVICE_DAEMON_SET;
    if (string_equal(mode, "replicated-job") || service->is_scheduled)
        return SERVICE_JOB;
    if (mode[0] != '\0' && !string_equal(mode, "replicated"))
        source_error(service->source, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "deploy"), "mode"),
                     "must be replicated, global or replicated-job");
    return is_awaited(service, COMPOSE_COMPLETED) ? SERVICE_JOB : SERVICE_DEPLOYMENT;
}

/* ---- The workload */

/* Compose sends traffic to unhealthy containers too, so the checks of many images fail unnoticed.
 * The image's check is therefore used only if the project refers to it. */
static void use_image_health_check(struct service *service)
{
    const json_t *check = json_object_get(service->model, "healthcheck");
    if ((check != NULL || is_awaited(service, COMPOSE_HEALTHY)) && !has_key(check, "disable") &&
        json_array_size(json_object_get(check, "test")) == 0)
        put(service->pod_annotations, MODEL_ANNOTATION_IMAGE_HEALTH_CHECK, json_string("true"));
}

/* A server such as Kafka listens on the name of its service, which it can do only if /etc/hosts
 * maps that to the pod. Replicas keep their distinct host names. */
static void add_default_hostname(struct service *service)
{
    if (service->kind == SERVICE_DEPLOYMENT && replicas_of(service->model) == 1 &&
        field_number(service->model, "x-shoal.autoscale.max", 1) == 1 &&
        !has_key(service->pod, "hostNetwork"))
        (void)put_default(service->pod, "hostname", json_string(service->name));
}

static void finish_job(struct service *service)
{
    const int64_t limit = restart_limit_of(service->model);
    enum restart restart = restart_of(service->model);
    bool is_retried = restart == RESTART_UNSET
                          ? text_is(service->model, "deploy.mode", "replicated-job")
                          : restart != RESTART_NEVER;
    put(service->pod, "restartPolicy", json_string(is_retried ? "OnFailure" : "Never"));
    put(service->workload, "backoffLimit",
        json_integer(!is_retried ? 0
                     : limit > 0 ? limit
                                 : INT32_MAX));
    if (service->is_scheduled && restart == RESTART_ALWAYS)
        source_note(service->source, MODEL_PATH_KEY(SERVICE_PATH(service->result->name), "restart"),
                    "a scheduled service is restarted only if it fails");
    if (replicas_of(service->model) != 1) {
        put(service->workload, "completions", json_integer(replicas_of(service->model)));
        put(service->workload, "parallelism", json_integer(replicas_of(service->model)));
    }
}

/* Only Swarm has global services, and restarts them by default. */
static void choose_restarts(struct service *service, const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, "restart");
    const enum restart restart = restart_of(service->model);
    const int64_t limit = restart_limit_of(service->model);
    if (service->kind == SERVICE_DAEMON_SET || restart == RESTART_ALWAYS) {
        if (may_exit(service->model) || limit >= 0)
            source_note(service->source, at, "the service is restarted whenever it exits");
        return;
    }
    put(service->pod_annotations, MODEL_ANNOTATION_MAY_COMPLETE, json_string("true"));
    if (limit >= 0)
        put(service->pod_annotations, MODEL_ANNOTATION_RESTART_LIMIT,
            json_sprintf("%lld", (long long)limit));
}

/* Keeps the old pod until the new one listens. Files often publish ports that are rarely open,
 * such as a debugger's, so any one will do unless there is a route. Beside a UDP port, all TCP
 * ports may be of that kind. */
static void await_endpoints(struct service *service)
{
    const json_t *check = json_object_get(service->model, "healthcheck");
    buf_auto_t routed = BUF_INIT, published = BUF_INIT;
    bool is_all_tcp = true;
    if (has_key(check, "disable") || json_array_size(json_object_get(check, "test")) > 0)
        return;
    /* The ports may be those of services that start only after this one. */
    if (has_key(service->pod_annotations, MODEL_ANNOTATION_OFFER_NETWORK))
        return;
    JSON_ARRAY_FOREACH (port, json_object_get(service->model, "ports"))
        is_all_tcp &= text_is(port, "protocol", "tcp");
    for (size_t i = 0; i < service->result->endpoints_count; i++) {
        const struct compose_endpoint *endpoint = &service->result->endpoints[i];
        struct buf *list = endpoint->host != NULL ? &routed : &published;
        /* Another host name for the same port must not change the pod template. */
        if (!port_list_has(buf_text(list), endpoint->container_port))
            buf_printf(list, "%s%u", list->size_bytes > 0 ? "," : "", endpoint->container_port);
    }
    if (routed.size_bytes > 0 || (published.size_bytes > 0 && is_all_tcp))
        put(service->pod_annotations, MODEL_ANNOTATION_AWAIT_PORTS,
            json_string(buf_text(routed.size_bytes > 0 ? &routed : &published)));
}

static void finish_server(struct service *service, const struct model_path *path)
{
    choose_restarts(service, path);
    if (service->kind == SERVICE_DEPLOYMENT)
        put(service->workload, "replicas", json_integer(replicas_of(service->model)));
    put(service->workload, "selector",
        json_pack("{s:{s:s}}", "matchLabels", "app",
                  naming_workload(service->conversion, service->name)));
    if (text_is(service->model, "deploy.update_config.failure_action", "rollback"))
        put(service->annotations, MODEL_ANNOTATION_UNDO, json_string("true"));
    /* A new pod could not start beside the old one, and would have to move to another node. */
    if (service->kind == SERVICE_DEPLOYMENT &&
        (service->is_exclusive || has_key(service->pod, "hostNetwork")))
        (void)put_default(
            service->workload, "strategy",
            json_pack("{s:{s:i, s:i}}", "rollingUpdate", "maxSurge", 0, "maxUnavailable", 1));
    if (service->kind == SERVICE_DEPLOYMENT && !service->writes_data &&
        !has_key(service->workload, "strategy"))
        put(service->annotations, MODEL_ANNOTATION_MAKE_ROOM, json_string("true"));
    const bool rolls = !service->writes_data || service->kind != SERVICE_DEPLOYMENT;
    if (rolls)
        await_endpoints(service);
    /* Without a check, a container is ready as soon as it runs, even if it is about to exit. */
    const bool shows_start = has_key(service->pod_annotations, MODEL_ANNOTATION_AWAIT_PORTS) ||
                             has_key(service->pod_annotations, MODEL_ANNOTATION_IMAGE_HEALTH_CHECK);
    if (!has_key(service->container, "readinessProbe"))
        (void)put_default(service->workload, "minReadySeconds",
                          json_integer(shows_start ? COMPOSE_SETTLE_S : COMPOSE_MONITOR_S));
    if (rolls)
        return;
    /* Compose stops the old container first. Two databases on one directory would corrupt it. */
    if (field_at(service->model, "deploy.update_config") != NULL)
        source_note(service->source,
                    MODEL_PATH_KEY(MODEL_PATH_KEY(path, "deploy"), "update_config"),
                    "order and parallelism are ignored: the service writes to a volume, so all "
                    "old pods stop before new ones start");
    put(service->workload, "strategy", json_pack("{s:s}", "type", "Recreate"));
}

json_t *compose_password_hash(const char *project, const char *service, const json_t *value)
{
    uint8_t salt[crypto_pwhash_SALTBYTES], hash[crypto_pwhash_BYTES_MIN];
    char text[2 * CHECKSUM_BYTES + 1];
    buf_auto_t input = BUF_INIT;
    buf_printf(&input, "%s/%s", project, service);
    ASSERT(sodium_init() >= 0);
    crypto_generichash(salt, sizeof(salt), input.data, input.size_bytes, NULL, 0);
    size_t size_bytes = json_dumpb(value, NULL, 0, JSON_SORT_KEYS);
    char *contents = mem_alloc(size_bytes, 1);
    (void)json_dumpb(value, contents, size_bytes, JSON_SORT_KEYS);
    int result = crypto_pwhash(hash, sizeof(hash), contents, size_bytes, salt, 2,
                               CHECKSUM_MEMORY_BYTES, crypto_pwhash_ALG_ARGON2ID13);
    ASSERT(result == 0); /* Hashing fails only if memory runs out. */
    mem_free(contents);
    hex_encode(hash, CHECKSUM_BYTES, text);
    return json_string(text);
}

/* Makes the pod template change with the contents of its ConfigMaps and Secrets. Users who cannot
 * read the Secrets can read the result, so it is a password hash. */
static void add_checksum(struct service *service)
{
    put(service->pod_annotations, COMPOSE_ANNOTATION_CHECKSUM,
        compose_password_hash(service->conversion->project->name, service->name, service->inputs));
}

static void emit_workload(struct service *service, const struct model_path *path)
{
    static const char *const kinds[] = {[SERVICE_DEPLOYMENT] = "Deployment",
                                        [SERVICE_DAEMON_SET] = "DaemonSet",
                                        [SERVICE_JOB] = "Job"};
    struct conversion *conversion = service->conversion;
    json_t *labels = convert_selector(conversion, service->name);
    put(labels, "app.kubernetes.io/part-of", json_string(conversion->project->label));
    if (!text_is(labels, "app", service->name))
        put(labels, COMPOSE_LABEL_BASE_NAME, json_string(service->name));
    json_t *metadata = json_pack("{s:o}", "labels", labels);
    networks_label(service, labels);
    if (json_array_size(service->inputs) > 0)
        add_checksum(service);
    if (json_object_size(service->pod_annotations) > 0)
        put(metadata, "annotations", json_incref(service->pod_annotations));
    put(service->workload, "template",
        json_pack("{s:o, s:O}", "metadata", metadata, "spec", service->pod));
    json_t *spec = service->is_scheduled ? schedule_spec(service) : json_incref(service->workload);
    service->result->workload = convert_emit(
        conversion,
        &(struct manifest){.kind = service->is_scheduled ? "CronJob" : kinds[service->kind],
                           .name = service->name,
                           .app = service->name,
                           .origin = service->result->name,
                           .annotations = service->annotations,
                           .body = json_pack("{s:o}", "spec", spec)},
        path);
}

static json_t *image_of(const struct service *service)
{
    if (has_key(service->model, "image"))
        return json_incref(json_object_get(service->model, "image"));
    return naming_image(service->conversion, service->name);
}

void service_convert(struct conversion *conversion, const char *name,
                     struct compose_service *ret_result)
{
    const struct model_path *path = SERVICE_PATH(name);
    json_t *model = json_object_get(conversion->services, name);
    struct service service = {.conversion = conversion,
                              .source = conversion->source,
                              .result = ret_result,
                              .model = model,
                              .workload = json_object(),
                              .annotations = json_object(),
                              .pod_annotations = json_object(),
                              .private_values = json_object(),
                              .inputs = json_array()};
    *ret_result =
        (struct compose_service){.name = name,
                                 .anonymous_claims = source_keep(conversion->source, json_array()),
                                 .local_mounts = source_keep(conversion->source, json_object()),
                                 .values = source_keep(conversion->source, json_object()),
                                 .project = conversion->project};
    convert_name(service.name, "%s", name);
    service.is_scheduled = schedule_is_set(&service, path);
    service.kind = choose_kind(&service, path);
    service.container = json_pack("{s:s, s:o}", "name", service.name, "image", image_of(&service));
    service.pod = json_pack("{s:b, s:b, s:i, s:[o]}", "automountServiceAccountToken", false,
                            "enableServiceLinks", false, "terminationGracePeriodSeconds",
                            STOP_GRACE_PERIOD_S, "containers", service.container);
    environment_add_command(&service, path);
    convert_fields(service.source, &service, spec_find(spec_project, "services")->fields, model,
                   path);
    deploy_share_gpu(&service, path);
    network_modes_convert(&service, path);
    binds_mount_nested(&service);
    binds_annotate(&service);
    volumes_add_from_image(&service);
    environment_finish(&service, path);
    templates_convert(&service, path);
    container_add_defaults(&service);
    use_image_health_check(&service);
    add_default_hostname(&service);
    if (service.kind == SERVICE_JOB)
        finish_job(&service);
    else
        finish_server(&service, path);
    serving_autoscale(&service, path);
    emit_workload(&service, path);
    json_decref(service.workload);
    json_decref(service.annotations);
    json_decref(service.pod_annotations);
    json_decref(service.pod);
    json_decref(service.private_values);
    json_decref(service.inputs);
}
