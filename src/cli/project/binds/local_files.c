#include "src/cli/project/binds/local_files.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "dockerfile/ignore.h"
#include "model/encoding/json_field.h"
#include "model/pod/seed_volumes.h"
#include "src/cli/output/output.h"
#include "src/cli/project/binds/conflicts.h"
#include "src/cli/project/binds/mounts.h"
#include "src/cli/project/revisions.h"
#include "src/cli/project/same_name_projects.h"
#include "src/cli/project/sharing/up_values.h"
#include "src/cli/project/stopping.h"
#include "src/cli/project/up.h"

/* Returns the rest of `path` if it is `top` or below it, or else NULL. */
static const char *path_at_or_below(const char *path, const char *top)
{
    size_t length = strlen(top);
    while (length > 0 && top[length - 1] == '/')
        length--;
    if (strncmp(path, top, length) != 0 || strcspn(path + length, "/") > 0)
        return NULL;
    return path + length + (path[length] == '/');
}

/* Converts the project as `shoal up` would, with all services skipped. */
static int convert_as_deployed(struct up *up, struct error *error)
{
    if (compose_project_convert(up->project.compose) < 0)
        return error_set(error, ERROR_INVALID, "the project's files cannot be read");
    up_add_services(up, UP_SKIPPED);
    return up_name_objects(up, error) < 0 ? -1 : up_keep_storage(up, error);
}

static void release_services(struct up *up)
{
    up->project.compose = NULL; /* It is the caller's. */
    up_fini(up);
}

/* ---- Mounts that a service writes to */

/* Leaves a nested directory that counts as missing to its own mount, which may skip it. */
static void hide_missing_below(const struct compose_service *service, const char *source,
                               json_t *hidden)
{
    JSON_OBJECT_FOREACH (target, entry, service->local_mounts) {
        const char *rest = path_at_or_below(field_text(entry, "source"), source);
        if (rest != NULL && rest[0] != '\0' && field_true(entry, "isMissing") &&
            !field_true(mounts_at(service->workload, target), "readOnly"))
            json_array_append_new(hidden, json_string(rest));
    }
}

json_t *local_files_writable(const struct compose_service *service)
{
    const json_t *model =
        json_object_get(field_at(service->project->model, "services"), service->name);
    json_t *result = json_array();
    JSON_OBJECT_FOREACH (target, entry, service->local_mounts) {
        const json_t *mount = mounts_at(service->workload, target);
        const char *claim = field_text(mounts_volume_at(service->workload, target),
                                       "persistentVolumeClaim.claimName");
        if (claim[0] == '\0' || field_true(mount, "readOnly"))
            continue;
        json_t *hidden = json_array();
        JSON_ARRAY_FOREACH (other, mounts_list(service->workload))
            if (other != mount)
                json_array_append_new(
                    hidden, json_string(path_at_or_below(field_text(other, "mountPath"), target)));
        hide_missing_below(service, field_text(entry, "source"), hidden);
        json_array_append_new(
            result, json_pack("{s:b, s:s, s:s, s:s, s:b, s:s, s:s, s:o, s:s, s:O*}", "isMissing",
                              field_true(entry, "isMissing"), "source", field_text(entry, "source"),
                              "path", field_text(entry, "path"), "target", target, "isFile",
                              field_true(entry, "isFile"), "claim", claim, "subPath",
                              field_text(mount, "subPath"), "hidden", hidden, "project",
                              service->project->directory, "profile",
                              json_array_get(field_at(model, "profiles"), 0)));
    }
    return result;
}

int local_files_find(const struct project *project, const char *container, json_t **ret_mounts,
                     struct error *error)
{
    struct up up = {.project = *project};
    int result = convert_as_deployed(&up, error);
    *ret_mounts = NULL;
    for (size_t i = 0; i < up.services_count && result == 0; i++) {
        const struct compose_service *service = up.services[i].compose;
        if (field_find(field_at(compose_pod_spec(service->workload), "containers"), "name",
                       container) != NULL)
            *ret_mounts = local_files_writable(service);
    }
    if (result == 0 && *ret_mounts == NULL)
        result = error_set(error, ERROR_NOT_FOUND,
                           "project %s has no active service %.100s; if it has a profile, add "
                           "--profile after `shoal compose`",
                           project->compose->name, container);
    release_services(&up);
    return result;
}

/* ---- Overwriting */

static json_t *absolute_path_of(const char *typed)
{
    MEM_AUTO char *current = getcwd(NULL, 0);
    buf_auto_t whole = BUF_INIT;
    buf_printf(&whole, "%s/%s", typed[0] != '/' ? string_or_empty(current) : "", typed);
    MEM_AUTO char *clean = MEM_NEW_ARRAY(char, whole.size_bytes + 1);
    (void)dockerfile_clean_path(buf_text(&whole), whole.size_bytes, clean);
    return json_sprintf("/%s", clean);
}

/* Returns the target of the innermost mount that can overwrite the local `path`, or NULL. */
static const char *find_overwritable(const struct up_service *service, const char *path)
{
    const json_t *manifest = service->compose->workload;
    const char *found = NULL;
    size_t found_length = 0;
    JSON_OBJECT_FOREACH (target, entry, service->compose->local_mounts) {
        const char *source = field_text(entry, "source");
        if (path_at_or_below(path, source) != NULL && strlen(source) > found_length) {
            const bool is_sent =
                field_at(mounts_volume_at(manifest, target), "persistentVolumeClaim") != NULL &&
                !field_true(entry, "isMissing") &&
                mounts_correspond(service->live, manifest, target, field_text(entry, "path"));
            found = is_sent ? target : NULL;
            found_length = strlen(source);
        }
    }
    return found;
}

/* Such a path is either mistyped or meant to be deleted. Only the volume's node could tell. */
static void warn_if_missing(struct cli *cli, const char *typed)
{
    struct stat status;
    if (lstat(typed, &status) < 0 && (errno == ENOENT || errno == ENOTDIR))
        output_warning(cli, cli_keep(cli,
                                     "'%.200s' does not exist here, so --overwrite only removes "
                                     "the service's version, if there is one",
                                     typed));
}

/* Adds the path to `requests`, which maps services to mounts to paths. One service is enough for a
 * volume that several mount. A second one would also discard what the first has written since. */
static int plan_overwrite(const struct up *up, const char *typed, json_t *requests,
                          struct error *error)
{
    json_auto_t *path = absolute_path_of(typed);
    for (size_t i = 0; i < up->services_count && typed[0] != '\0'; i++) {
        const struct up_service *service = &up->services[i];
        const char *target = find_overwritable(service, json_text(path));
        if (target == NULL)
            continue;
        const char *name = service->compose->name;
        const json_t *entry = json_object_get(service->compose->local_mounts, target);
        if (json_object_get(requests, name) == NULL)
            json_object_set_new(requests, name, json_object());
        json_append_to(json_object_get(requests, name), target,
                       json_string(path_at_or_below(json_text(path), field_text(entry, "source"))));
        warn_if_missing(up->project.cli, typed);
        return 0;
    }
    return error_set(error, ERROR_NOT_FOUND,
                     "nothing was changed: --overwrite takes a local path in a writable bind mount "
                     "of a restarted service, and '%.200s' is in none that exists here",
                     typed);
}

static int request_overwrites(const struct project *project, json_t *workload, json_t *mounts,
                              struct error *error)
{
    ASSERT(sodium_init() >= 0);
    json_object_del(field_at(compose_pod_template(workload), "metadata.annotations"),
                    MODEL_ANNOTATION_OVERWRITE_FILES);
    JSON_OBJECT_FOREACH (target, paths, mounts) {
        const json_t *files = mounts_files_at(workload, target);
        json_auto_t *pvc = NULL;
        if (resource_get(
                project->client, &model_kind_persistentvolumeclaim, project->namespace_name,
                field_text(mounts_volume_at(workload, target), "persistentVolumeClaim.claimName"),
                &pvc, error) < 0)
            return -1;
        json_t *source = field_at(files, "secret") != NULL
                             ? json_sprintf("secrets/%s", field_text(files, "secret.secretName"))
                             : json_string(field_text(files, "image.reference"));
        mounts_annotate(
            workload, MODEL_ANNOTATION_OVERWRITE_FILES, target,
            json_pack("{s:o, s:o, s:O*, s:O}", "id",
                      json_sprintf("%08x%08x", randombytes_random(), randombytes_random()),
                      "source", source, "epoch", field_at(pvc, "status.shoal.epoch"), "paths",
                      paths));
    }
    return 0;
}

/* ---- Sending */

static int create_files_secret(const struct up *up, const json_t *files, struct error *error)
{
    JSON_ARRAY_FOREACH (manifest, up->project.compose->objects)
        if (project_kind(manifest)->holds_data &&
            string_equal(project_name(manifest), field_text(files, "secret.secretName")))
            return up_apply_quietly(up, manifest, error);
    return 0;
}

/* A path that is missing here changes nothing. If its PVC has received other files since, the
 * template must therefore stop naming the earlier ones, which a restart would bring back. */
static bool follows_manifest(const struct up_service *service, const char *target)
{
    return !field_true(json_object_get(service->compose->local_mounts, target), "isMissing") ||
           (up_has_other_files(service) &&
            field_at(mounts_volume_at(service->live, target), "persistentVolumeClaim") != NULL);
}

/* Gives `next`, a copy of the live workload, the uploaded files. Returns 1 if they are others. */
static int take_uploaded_files(const struct up *up, const struct up_service *service, json_t *next,
                               struct error *error)
{
    struct cli *cli = up->project.cli;
    const json_t *manifest = service->compose->workload;
    bool is_changed = false;
    JSON_OBJECT_FOREACH (target, entry, service->compose->local_mounts) {
        if (!mounts_correspond(service->live, manifest, target, field_text(entry, "path"))) {
            output_warning(cli, cli_keep(cli,
                                         "service %s was not deployed with this mount of %s, "
                                         "so only `shoal up` sends its files",
                                         service->compose->name, field_text(entry, "path")));
        } else if (follows_manifest(service, target) && mounts_take_files(next, manifest, target)) {
            is_changed = true;
            if (create_files_secret(up, mounts_files_at(next, target), error) < 0)
                return -1;
        }
    }
    return is_changed;
}

/* Returns 1 if the workload has changed. */
static int send_to_service(const struct up *up, const struct up_service *service,
                           json_t *overwrites, struct error *error)
{
    json_auto_t *next = json_deep_copy(service->live);
    const int result = take_uploaded_files(up, service, next, error);
    if (result < 0 || (result == 0 && overwrites == NULL && !up_has_other_files(service)))
        return result;
    /* The node then applies unchanged files again. */
    if (up_has_other_files(service) || mounts_may_keep_other_files(service->live, next))
        stopping_mark_restart(&up->project, next, NULL);
    if (request_overwrites(&up->project, next, overwrites, error) < 0)
        return -1;
    return up_replace_template(&up->project, next, error) < 0 ? -1 : 1;
}

static int send_to_selected(struct up *up, struct compose_strings overwrites, json_t *changed,
                            struct error *error)
{
    json_auto_t *requests = json_object();
    if (up_check_local_files(up, error) < 0 || origin_check(&up->project, up->arguments, error) < 0)
        return -1;
    for (size_t i = 0; i < overwrites.count; i++)
        if (plan_overwrite(up, overwrites.items[i], requests, error) < 0)
            return -1;
    if (up_name_configs(up, error) < 0 || up_review_secret_files(up, error) < 0 ||
        up_upload(up, error) < 0 || conflicts_review_ignored(up, error) < 0 ||
        up_record_sender(up, error) < 0)
        return -1;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage == UP_SKIPPED)
            continue;
        const int result =
            send_to_service(up, service, json_object_get(requests, service->compose->name), error);
        if (result < 0)
            return error_prefix(error, "service %s", service->compose->name);
        if (result > 0)
            json_array_append(changed, service->live);
    }
    if (json_array_size(changed) > 0) /* Deletes the Secrets of earlier restarts. */
        (void)project_history_collect(&up->project, &ERROR_INIT);
    return 0;
}

static bool is_own_rollout(const struct project *project, const json_t *workload)
{
    return project->compose != NULL && project_kind(workload)->has_rollouts &&
           string_equal(project_label(workload, COMPOSE_LABEL_PROJECT), project->compose->label);
}

/* Looks at the model, so that a service without local files restarts even if it cannot be
 * converted here. */
static bool may_have_local_files(const struct project *project, const json_t *workload)
{
    JSON_OBJECT_FOREACH (name, model, field_at(project->compose->model, "services")) {
        json_auto_t *container = compose_project_workload_name(project->compose, name);
        if (field_find(field_at(compose_pod_spec(workload), "containers"), "name",
                       json_text(container)) != NULL)
            return field_find(field_at(model, "volumes"), "type", "bind") != NULL ||
                   field_at(model, "volumes_from") != NULL || field_at(model, "configs") != NULL ||
                   field_at(model, "secrets") != NULL;
    }
    return false;
}

static void select_live(struct up *up, const json_t *workloads)
{
    for (size_t i = 0; i < up->services_count; i++)
        JSON_ARRAY_FOREACH (workload, workloads)
            if (up->services[i].live == NULL && is_own_rollout(&up->project, workload) &&
                project_is_same_service(workload, up->services[i].compose->workload)) {
                up->services[i].stage = UP_WAITING;
                up->services[i].live = json_incref(workload);
            }
}

int local_files_send(const struct project *project, const struct cli_arguments *arguments,
                     const json_t *workloads, struct compose_strings overwrites, json_t *changed,
                     json_t *mounts, struct error *error)
{
    struct up up = {.project = *project, .arguments = arguments};
    bool has_any = false;
    JSON_ARRAY_FOREACH (workload, workloads)
        has_any |= is_own_rollout(project, workload) && may_have_local_files(project, workload);
    if (!has_any)
        return overwrites.count > 0 ? plan_overwrite(&up, overwrites.items[0], NULL, error) : 0;
    int result = convert_as_deployed(&up, error);
    if (result == 0) {
        select_live(&up, workloads);
        result = send_to_selected(&up, overwrites, changed, error);
        conflicts_list_mounts(&up, mounts);
    }
    release_services(&up);
    return result;
}

int local_files_upload(const struct project *project, const struct cli_arguments *arguments,
                       json_t *live, json_t **ret_workload, struct error *error)
{
    struct up up = {.project = *project, .arguments = arguments};
    json_auto_t *workloads = json_pack("[O]", live);
    *ret_workload = json_deep_copy(live);
    bool has_failed = convert_as_deployed(&up, error) < 0;
    select_live(&up, workloads);
    has_failed = has_failed || up_check_local_files(&up, error) < 0 ||
                 up_name_configs(&up, error) < 0 || up_upload(&up, error) < 0;
    for (size_t i = 0; i < up.services_count && !has_failed; i++)
        if (up.services[i].stage != UP_SKIPPED)
            has_failed = take_uploaded_files(&up, &up.services[i], *ret_workload, error) < 0;
    release_services(&up);
    return has_failed ? -1 : 0;
}
