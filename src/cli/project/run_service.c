#include "src/cli/project/run_service.h"

#include <string.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/object/network_names.h"
#include "model/pod/compose_network.h"
#include "model/pod/compose_settings.h"
#include "src/cli/objects/convert.h"
#include "src/cli/project/binds/local_files.h"
#include "src/cli/project/clusters/wrong_cluster_guard.h"
#include "src/cli/project/up.h"

/* ---- The model */

static json_t *service_model(const struct compose_project *project, const char *name)
{
    return project != NULL ? json_object_get(json_object_get(project->model, "services"), name)
                           : NULL;
}

/* The operands after the service's name are its command. */
static struct compose_project *load_with_service(struct cli *cli,
                                                 const struct cli_arguments *arguments)
{
    struct convert_storage storage;
    struct compose_options loading = convert_options(cli, arguments, &storage);
    loading.named_services.count = 1;
    return compose_project_load(&loading);
}

static int override_text(json_t *model, const char *key, const char *text, struct error *error)
{
    return text == NULL || json_object_set_new(model, key, json_string(text)) == 0
               ? 0
               : error_set(error, ERROR_INVALID, "the command line is not valid UTF-8");
}

/* The service's workload is never applied, so its model can describe the one-off container. */
static int override_model(const struct up *up, struct error *error)
{
    const struct cli_arguments *arguments = up->arguments;
    json_t *model = service_model(up->project.compose, cli_operand(arguments, 0));
    const char *entrypoint = cli_value(arguments, "entrypoint");
    json_auto_t *command = json_array();
    const bool has_separator =
        cli_operands_count(arguments) > 1 && string_equal(cli_operand(arguments, 1), "--");
    for (size_t i = has_separator ? 2 : 1; i < cli_operands_count(arguments); i++)
        if (json_array_append_new(command, json_string(cli_operand(arguments, i))) < 0)
            return error_set(error, ERROR_INVALID, "argument %zu is not valid UTF-8", i);
    if (model == NULL)
        return 0; /* up_select() reports it. */
    if (entrypoint != NULL || json_array_size(command) > 0)
        json_object_set(model, "command", command);
    if (entrypoint != NULL)
        json_object_set_new(model, "entrypoint",
                            compose_project_split_command(up->project.compose, entrypoint));
    return override_text(model, "user", cli_value(arguments, "user"), error) < 0
               ? -1
               : override_text(model, "working_dir", cli_value(arguments, "workdir"), error);
}

/* ---- The pod */

/* A command on the host's network expects the service on 127.0.0.1. If no pod of the service runs,
 * the rule matches the new pod itself, which may then go anywhere. */
static void follow_to_host(json_t *pod)
{
    const json_t *labels = field_at(pod, "metadata.labels");
    json_auto_t *patch = json_pack(
        "{s:{s:{s:{s:[{s:s, s:{s:{s:O, s:O}}}]}}}}", "spec", "affinity", "podAffinity",
        "requiredDuringSchedulingIgnoredDuringExecution", "topologyKey", "kubernetes.io/hostname",
        "labelSelector", "matchLabels", "app", json_object_get(labels, "app"),
        COMPOSE_LABEL_PROJECT, json_object_get(labels, COMPOSE_LABEL_PROJECT));
    if (field_true(pod, "spec.hostNetwork") && field_at(pod, "spec.affinity.podAffinity") == NULL)
        json_object_update_recursive(pod, patch);
}

/* The pod keeps the service's labels, by which NetworkPolicies admit it. */
static json_t *pod_of(const struct up *up, const struct compose_service *service)
{
    json_t *pod = json_deep_copy(compose_pod_template(service->workload));
    json_t *spec = json_object_get(pod, "spec");
    json_auto_t *patch = json_pack(
        "{s:s, s:s, s:{s:o, s:{s:s}}, s:{s:s}}", "apiVersion", "v1", "kind", "Pod", "metadata",
        "generateName", json_sprintf("%.45s-run-", project_name(service->workload)), "labels",
        MODEL_LABEL_COMPOSE_ONE_OFF, "true", "spec", "restartPolicy", "Never");
    json_object_update_recursive(pod, patch);
    json_t *container = json_array_get(field_at(spec, "containers"), 0);
    json_object_del(container, "ports");
    json_object_del(container, "readinessProbe");
    json_object_del(container, "startupProbe");
    json_object_del(field_at(pod, "metadata.annotations"), MODEL_ANNOTATION_IMAGE_HEALTH_CHECK);
    json_object_del(field_at(pod, "metadata.annotations"), MODEL_ANNOTATION_MAY_COMPLETE);
    json_object_del(field_at(pod, "metadata.annotations"), MODEL_ANNOTATION_RESTART_LIMIT);
    json_object_del(field_at(pod, "metadata.annotations"), MODEL_ANNOTATION_AWAIT_PORTS);
    json_object_del(field_at(pod, "metadata.annotations"), MODEL_ANNOTATION_OFFER_NETWORK);
    json_object_del(spec, "topologySpreadConstraints");
    json_object_del(field_at(spec, "affinity"), "podAntiAffinity");
    follow_to_host(pod);
    /* The service's name must lead to the service, as in `run db psql -h db`. */
    if (field_at(service_model(up->project.compose, service->name), "hostname") == NULL &&
        project_annotation(pod, MODEL_ANNOTATION_JOIN_NETWORK)[0] == '\0')
        json_object_del(spec, "hostname");
    JSON_ARRAY_FOREACH (volume, field_at(spec, "volumes")) {
        if (json_list_has(service->anonymous_claims,
                          field_text(volume, "persistentVolumeClaim.claimName"))) {
            json_object_del(volume, "persistentVolumeClaim");
            json_object_set_new(volume, "emptyDir", json_object());
        }
    }
    return pod;
}

/* ---- The cluster */

/* Drops the objects that only the service's own pods need. The Services with its names stay,
 * because they make the pod a member of its networks. */
static void drop_needless(const struct up *up, const struct up_service *target)
{
    json_t *manifests = up->project.compose->objects;
    for (size_t i = json_array_size(manifests); i-- > 0;) {
        const json_t *manifest = json_array_get(manifests, i);
        if (project_kind(manifest)->owns_volume_data
                ? json_list_has(target->compose->anonymous_claims, project_name(manifest)) &&
                      !up_is_declared(up, manifest, target)
                : up_is_route(manifest) && up_service_of(up, manifest) == target &&
                      project_annotation(manifest, MODEL_ANNOTATION_NETWORK_NAMES)[0] == '\0')
            json_array_remove(manifests, i);
    }
}

static int start_dependencies(struct up *up, struct up_service *target, struct error *error)
{
    json_auto_t *objects = NULL, *orphans = json_array();
    bool has_any = false;
    target->stage = UP_SKIPPED;
    for (size_t i = 0; i < up->services_count; i++)
        has_any |= up->services[i].stage != UP_SKIPPED;
    if (!has_any)
        return 0;
    return project_list(&up->project, &objects, error) < 0
               ? -1
               : up_deploy(up, objects, orphans, "shoal run", error);
}

/* Comes after the dependencies, whose deployment deletes the Secrets that nothing uses. */
static int create_needs(struct up *up, struct up_service *target, struct error *error)
{
    json_auto_t *objects = NULL;
    for (size_t i = 0; i < up->services_count; i++)
        up->services[i].stage = &up->services[i] == target ? UP_WAITING : UP_SKIPPED;
    return project_list(&up->project, &objects, error) < 0 ||
                   up_update_neighbors(up, objects, NULL, false, error) < 0
               ? -1
               : up_apply_supporting(up, objects, error);
}

static json_t *prepare(struct up *up, json_t **ret_mounts, struct error *error)
{
    struct up_service *target = NULL;
    if (up_select(up, 1, error) < 0 || clusters_check(&up->project, up->arguments, error) < 0)
        return NULL;
    for (size_t i = 0; i < up->services_count; i++)
        if (string_equal(up->services[i].compose->name, cli_operand(up->arguments, 0)))
            target = &up->services[i];
    target->is_one_off = true;
    if (up_prepare(up, error) < 0)
        return NULL;
    clusters_remember(&up->project);
    drop_needless(up, target);
    if (start_dependencies(up, target, error) < 0 || create_needs(up, target, error) < 0 ||
        up_record_sender(up, error) < 0 || up_note_sent_files(up, target, error) < 0)
        return NULL;
    *ret_mounts = local_files_writable(target->compose);
    return pod_of(up, target->compose);
}

json_t *one_off_prepare(struct cli *cli, const struct cli_arguments *arguments, json_t **ret_mounts)
{
    struct error error = ERROR_INIT;
    struct up up = {.arguments = arguments, .reverts = true, .waits = true};
    FILE *out = cli->io.out;
    json_t *pod = NULL;
    if (up_init(&up, cli) != CLI_OK)
        return NULL;
    cli->io.out = cli->io.err;
    up.project.compose = load_with_service(cli, arguments);
    if (up.project.compose != NULL && override_model(&up, &error) == 0 &&
        compose_project_convert(up.project.compose) == 0)
        pod = prepare(&up, ret_mounts, &error);
    if (pod == NULL && error.code != ERROR_NONE)
        cli_fail(cli, &error);
    cli->io.out = out;
    up_fini(&up);
    return pod;
}
