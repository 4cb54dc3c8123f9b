/* Keeps a service from losing sight of its data without notice. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/status/kept_files.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/object/revision.h"
#include "model/pod/compose_settings.h"
#include "model/pod/identity.h"
#include "model/units/quantity.h"
#include "src/cli/output/output.h"
#include "src/cli/project/binds/mounts.h"
#include "src/cli/project/up.h"

/* Appends where a mount keeps its data. Appends nothing if that does not outlive the pod. */
static void describe_storage(const json_t *workload, const json_t *mount, struct buf *text)
{
    const json_t *volume = field_find(field_at(compose_pod_template(workload), "spec.volumes"),
                                      "name", field_text(mount, "name"));
    const char *claim = field_text(volume, "persistentVolumeClaim.claimName");
    const char *host_path = field_text(volume, "hostPath.path");
    if (claim[0] != '\0')
        buf_printf(text, "volume %s", claim);
    else if (host_path[0] != '\0')
        buf_printf(text, "%s of its node", host_path);
    if (text->size_bytes > 0 && field_text(mount, "subPath")[0] != '\0')
        buf_printf(text, ", directory %s", field_text(mount, "subPath"));
}

/* Returns the mount at `target`, or else the innermost one that would store what is written there.
 * An image's VOLUME gets no volume of its own inside of such a mount. */
static const json_t *find_successor(const json_t *manifest, const char *target)
{
    const json_t *found = field_find(mounts_list(manifest), "mountPath", target);
    size_t found_length = found != NULL ? SIZE_MAX : 0;
    JSON_ARRAY_FOREACH (mount, mounts_list(manifest)) {
        const char *outer = field_text(mount, "mountPath");
        buf_auto_t storage = BUF_INIT;
        describe_storage(manifest, mount, &storage);
        if (storage.size_bytes > 0 && !field_true(mount, "readOnly") &&
            strlen(outer) > found_length && strlen(outer) < strlen(target) &&
            compose_paths_overlap(outer, target)) {
            found = mount;
            found_length = strlen(outer);
        }
    }
    return found;
}

static int check_mount(const json_t *live, const json_t *old_mount, const json_t *manifest,
                       struct error *error)
{
    const char *target = field_text(old_mount, "mountPath");
    const json_t *new_mount = find_successor(manifest, target);
    buf_auto_t before = BUF_INIT, after = BUF_INIT;
    int result = 0;
    if (new_mount == NULL || field_true(old_mount, "readOnly"))
        return 0;
    const size_t outer_length = strlen(field_text(new_mount, "mountPath"));
    describe_storage(live, old_mount, &before);
    describe_storage(manifest, new_mount, &after);
    if (target[outer_length] != '\0')
        buf_printf(&after, "%s%s",
                   field_text(new_mount, "subPath")[0] != '\0' ? "/" : ", directory ",
                   target + outer_length + (target[outer_length] == '/'));
    if (before.size_bytes > 0 && !string_equal(buf_text(&before), buf_text(&after)))
        result = error_set(error, ERROR_CONFLICT,
                           "its data at %s is in %s, but it would get %s instead; if that is "
                           "intended, remove the service with `shoal rm --stop` first",
                           target, buf_text(&before),
                           after.size_bytes > 0 ? buf_text(&after) : "temporary or copied files");
    return result;
}

/* Depending on where the checkout is, one directory is "~/data", "../data" or "../../data". */
static const char *without_ascent(const char *path)
{
    while (string_has_prefix(path, "../") || string_has_prefix(path, "~/"))
        path = strchr(path, '/') + 1;
    return path;
}

/* The name of a PVC does not tell "./a/b" from "./a-b", or "../live/data" from "../test/data". */
static int check_local_path(const json_t *pvc, const json_t *new_path, struct error *error)
{
    json_auto_t *old_path = mounts_local_path(pvc, "/");
    if (old_path == NULL || new_path == NULL ||
        string_equal(without_ascent(json_text(old_path)), without_ascent(json_text(new_path))))
        return 0;
    return error_set(error, ERROR_CONFLICT,
                     "its data is that of %.100s, and %.100s would get the same; rename that "
                     "directory, or if it has only moved, run: shoal annotate pvc %s -n "
                     "%s " COMPOSE_ANNOTATION_LOCAL_PATHS "-",
                     json_text(old_path), json_text(new_path), project_name(pvc),
                     field_text(pvc, "metadata.namespace"));
}

int up_check_storage(const json_t *live, const json_t *manifest, struct error *error)
{
    json_auto_t *path = mounts_local_path(manifest, "/");
    if (project_kind(manifest)->owns_volume_data)
        return check_local_path(live, path, error);
    const json_t *mounts = mounts_list(live);
    JSON_ARRAY_FOREACH (mount, mounts)
        if (check_mount(live, mount, manifest, error) < 0)
            return -1;
    return 0;
}

/* Returns a new set of the PVCs that the workloads among the `objects` mount. */
static json_t *claims_of(const json_t *objects)
{
    json_t *names = json_object();
    JSON_ARRAY_FOREACH (object, objects)
        JSON_ARRAY_FOREACH (volume, field_at(compose_pod_template(object), "spec.volumes"))
            if (field_at(volume, "persistentVolumeClaim") != NULL)
                json_object_set_new(names, field_text(volume, "persistentVolumeClaim.claimName"),
                                    json_true());
    return names;
}

/* Returns the local directory for which a mount expects its PVC, as a new string, or NULL. The PVC
 * of a single file needs no check, because its name has a hash of the path. */
static json_t *expected_directory(const json_t *workload, const json_t *mount)
{
    json_auto_t *path = mounts_local_path(workload, field_text(mount, "mountPath"));
    json_auto_t *suffix = json_sprintf("/%s", field_text(mount, "subPath"));
    if (string_equal(json_text(suffix), "/"))
        return json_incref(path);
    return string_has_suffix(json_text(path), json_text(suffix)) &&
                   !string_equal(json_text(suffix), "/file")
               ? json_stringn(json_text(path),
                              json_string_length(path) - json_string_length(suffix))
               : NULL;
}

static int check_restored_paths(const struct up *up, const json_t *claim, struct error *error)
{
    JSON_ARRAY_FOREACH (workload, up->project.compose->objects)
        JSON_ARRAY_FOREACH (mount, mounts_list(workload)) {
            const json_t *volume = mounts_volume_at(workload, field_text(mount, "mountPath"));
            json_auto_t *path = expected_directory(workload, mount);
            if (string_equal(field_text(volume, "persistentVolumeClaim.claimName"),
                             project_name(claim)) &&
                check_local_path(claim, path, error) < 0)
                return error_prefix(error, "nothing was changed: PVC %s", project_name(claim));
        }
    return 0;
}

/* A revision has only the names of its PVCs. One may have been deleted since, and its name taken.
 */
int up_check_claim_owners(const struct up *up, const json_t *objects, struct error *error)
{
    const struct project *project = &up->project;
    json_auto_t *wanted = claims_of(project->compose->objects), *mounted = claims_of(objects);
    JSON_OBJECT_FOREACH (name, unused, wanted) {
        json_auto_t *claim = NULL;
        if (resource_get(project->client, &model_kind_persistentvolumeclaim,
                         project->namespace_name, name, &claim, error) < 0)
            return -1;
        const char *owner = project_label(claim, COMPOSE_LABEL_PROJECT);
        if (json_object_get(mounted, name) == NULL && owner[0] != '\0' &&
            !string_equal(owner, project->compose->label))
            return error_set(
                error, ERROR_CONFLICT,
                "nothing was changed: the revision mounts the PVC %s, which belongs to "
                "project %s; run `shoal up` with the earlier files instead",
                name, owner);
        if (check_restored_paths(up, claim, error) < 0)
            return -1;
    }
    return 0;
}

bool up_writes_data(const json_t *workload)
{
    const json_t *mounts = mounts_list(workload);
    buf_auto_t storage = BUF_INIT;
    JSON_ARRAY_FOREACH (mount, mounts)
        if (!field_true(mount, "readOnly"))
            describe_storage(workload, mount, &storage);
    return storage.size_bytes > 0;
}

bool up_has_other_files(const struct up_service *service)
{
    const char *sent_at = project_annotation(service->live, UP_ANNOTATION_FILES_SENT);
    return sent_at[0] != '\0' &&
           string_equal(sent_at, project_annotation(service->live, MODEL_ANNOTATION_REVISION));
}

static uint64_t requested_bytes(const json_t *claim)
{
    uint64_t size_bytes = 0;
    const char *text = field_text(claim, "spec.resources.requests.storage");
    return model_quantity_parse_whole(text, &size_bytes) == MODEL_QUANTITY_OK ? size_bytes : 0;
}

void up_keep_size(const struct up *up, const json_t *live, json_t *manifest)
{
    const char *size = field_text(live, "spec.resources.requests.storage");
    buf_auto_t text = BUF_INIT;
    if (requested_bytes(live) <= requested_bytes(manifest))
        return;
    buf_printf(&text, "keeps its size of %s, because a volume cannot shrink to %s", size,
               field_text(manifest, "spec.resources.requests.storage"));
    if (json_object_get(up->warnings, project_name(manifest)) == NULL)
        project_print(&up->project, manifest, buf_text(&text));
    json_object_set_new(up->warnings, project_name(manifest), json_true());
    json_object_set_new(field_at(manifest, "spec.resources.requests"), "storage",
                        json_string(size));
}

static void warn_service(const struct project *project, const char *name, const json_t *workload,
                         const json_t *pods, const json_t *events)
{
    JSON_ARRAY_FOREACH (event, events) {
        const json_t *pod =
            field_find(pods, "metadata.uid", field_text(event, "involvedObject.uid"));
        if (pod == NULL || field_at(pod, "metadata.deletionTimestamp") != NULL ||
            !model_pod_belongs_to(pod, field_text(workload, "metadata.uid")))
            continue;
        buf_auto_t text = BUF_INIT;
        buf_printf(&text, "service %s: %s", name, field_text(event, "message"));
        output_warning(project->cli, buf_text(&text));
        return;
    }
}

/* Returns false if there are no such events, or if they cannot be read. */
static bool list_pod_events(const struct project *project, const char *reason, json_t **ret_events,
                            json_t **ret_pods)
{
    buf_auto_t query = BUF_INIT;
    buf_printf(&query, "fieldSelector=reason%%3D%s&", reason);
    return resource_select(project->client, model_kind_info(MODEL_KIND_EVENT),
                           project->namespace_name, buf_text(&query), ret_events,
                           &ERROR_INIT) == 0 &&
           json_array_size(*ret_events) > 0 &&
           project_list_pods(project, ret_pods, &ERROR_INIT) == 0;
}

void up_warn_kept_files(const struct project *project, const json_t *workload)
{
    json_auto_t *events = NULL, *pods = NULL;
    if (list_pod_events(project, KEPT_FILES_REASON, &events, &pods))
        warn_service(project, project_service_name(project, workload), workload, pods, events);
}

static void warn_of_events(const struct up *up, const char *reason)
{
    json_auto_t *events = NULL, *pods = NULL;
    if (list_pod_events(&up->project, reason, &events, &pods))
        for (size_t i = 0; i < up->services_count; i++)
            warn_service(&up->project, up->services[i].compose->name, up->services[i].live, pods,
                         events);
}

void up_warn_volumes(const struct up *up)
{
    warn_of_events(up, MODEL_UNMOUNTED_VOLUME_REASON);
    warn_of_events(up, KEPT_FILES_REASON);
}
