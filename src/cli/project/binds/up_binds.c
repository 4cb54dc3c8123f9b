/* Connects the project's bind mounts with what the cluster has for them, and uploads their files.
 */
#include <string.h>
#include <unistd.h>

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "compose/naming.h"
#include "model/encoding/json_field.h"
#include "model/object/revision.h"
#include "model/pod/seed_volumes.h"
#include "src/cli/client/patch.h"
#include "src/cli/images/upload.h"
#include "src/cli/project/binds/mounts.h"
#include "src/cli/project/stopping.h"
#include "src/cli/project/up.h"
#include "src/cli/project/up_host_paths.h"

/* On the PVC of bind mounts. Maps each subPath to the checkout that has last sent files there, as
 * HOST:DIRECTORY. COMPOSE_ANY_SUB_PATH is a key too if files may have been sent without a record.
 */
#define ANNOTATION_SENDER "compose.shoal.dev/files-sent-from"

static json_t *this_checkout(const struct up *up)
{
    char host[256] = "";
    (void)gethostname(host, sizeof(host) - 1);
    return json_sprintf("%s:%s", host, up->project.compose->directory);
}

/* 0.4.0 recorded no senders, so any checkout may have filled a PVC that has no record. */
static json_t *read_senders(const json_t *pvc)
{
    json_auto_t *senders = json_loads(project_annotation(pvc, ANNOTATION_SENDER), 0, NULL);
    return json_is_object(senders) ? json_incref(senders)
                                   : json_pack("{s:s}", COMPOSE_ANY_SUB_PATH, "");
}

static json_t *other_senders(const json_t *pvc, const json_t *checkout)
{
    json_auto_t *senders = read_senders(pvc);
    json_t *others = json_object();
    JSON_OBJECT_FOREACH (sub_path, sender, senders)
        json_object_set(others, sub_path, json_equal(sender, checkout) ? json_null() : sender);
    return others;
}

/* ---- Storage */

static bool has_local_binds(const struct up *up)
{
    for (size_t i = 0; i < up->services_count; i++)
        JSON_OBJECT_FOREACH (target, entry, up->services[i].compose->local_mounts)
            if (field_true(entry, "isBind"))
                return true;
    return false;
}

/* 0.4.0 has turned some relative paths into those of a node, and gave them a type. The project may
 * be in another directory on this computer. */
static void match_moved_paths(const struct compose_service *service, const json_t *live,
                              json_t *mounted)
{
    JSON_OBJECT_FOREACH (target, entry, service->local_mounts) {
        json_t *host = field_at(mounts_volume_at(live, target), "hostPath");
        const char *path = field_text(entry, "path"), *there = field_text(host, "path");
        if (string_has_prefix(path, "./") && strlen(there) >= strlen(path) &&
            string_equal(there + strlen(there) - strlen(path + 1), path + 1) &&
            STRING_IS_ONE_OF(field_text(host, "type"), "File", "Directory"))
            json_object_set(mounted, field_text(entry, "source"), host);
    }
}

static void add_workload_storage(const struct up *up, const json_t *live, json_t *mounted,
                                 json_t *used_claims)
{
    const bool is_trusted = up_needs_administrator(live);
    JSON_ARRAY_FOREACH (volume, field_at(compose_pod_spec(live), "volumes")) {
        if (is_trusted && field_text(volume, "hostPath.path")[0] == '/')
            json_object_set(mounted, field_text(volume, "hostPath.path"),
                            field_at(volume, "hostPath"));
        json_object_set_new(used_claims, field_text(volume, "persistentVolumeClaim.claimName"),
                            json_true());
    }
    for (size_t i = 0; i < up->services_count && is_trusted; i++)
        if (project_is_same_service(live, up->services[i].compose->workload))
            match_moved_paths(up->services[i].compose, live, mounted);
}

int up_keep_storage(struct up *up, struct error *error)
{
    json_auto_t *pvcs = json_array(), *objects = NULL, *recorded = NULL;
    json_auto_t *claims = json_object(), *mounted = json_object(), *used = json_object();
    json_auto_t *senders = json_object(), *checkout = this_checkout(up);
    if (!has_local_binds(up))
        return 0;
    if (project_list_kind(&up->project, &model_kind_persistentvolumeclaim, pvcs, error) < 0 ||
        project_list(&up->project, &objects, error) < 0 ||
        up_hosts_read_record(&up->project, &recorded, error) < 0)
        return -1;
    json_decref(up->other_senders);
    up->other_senders = json_object();
    JSON_ARRAY_FOREACH (object, objects)
        add_workload_storage(up, object, mounted, used);
    JSON_ARRAY_FOREACH (pvc, pvcs) {
        if (project_annotation(pvc, MODEL_ANNOTATION_COMPOSE_BIND)[0] == '\0')
            continue;
        json_object_set_new(claims, compose_base_name(pvc),
                            json_boolean(json_object_get(used, project_name(pvc)) != NULL));
        json_object_set_new(senders, compose_base_name(pvc), other_senders(pvc, checkout));
        json_object_set(up->other_senders, project_name(pvc),
                        json_object_get(senders, compose_base_name(pvc)));
    }
    json_auto_t *deployed = json_pack("{s:O, s:O, s:O, s:O*}", "claims", claims, "senders", senders,
                                      "mounted", mounted, "recorded", recorded);
    return compose_project_keep_storage(up->project.compose, deployed) == 0
               ? 0
               : error_set(error, ERROR_INVALID,
                           "nothing was changed: the bind mounts cannot keep their storage");
}

/* ---- Files */

int up_check_local_files(const struct up *up, struct error *error)
{
    for (size_t i = 0; i < up->services_count; i++)
        JSON_OBJECT_FOREACH (target, entry, up->services[i].compose->local_mounts)
            if (up->services[i].stage != UP_SKIPPED && field_at(entry, "problem") != NULL)
                return error_set(error, ERROR_INVALID, "nothing was changed: service %s: %s",
                                 up->services[i].compose->name, field_text(entry, "problem"));
    return 0;
}

static int upload_for_services(struct up *up, const struct upload_request *request,
                               struct error *error)
{
    const struct project *project = &up->project;
    const struct images_scope scope = {project->cli, project->client, project->namespace_name};
    buf_auto_t reference = BUF_INIT;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        JSON_ARRAY_FOREACH (volume,
                            field_at(compose_pod_spec(service->compose->workload), "volumes")) {
            if (service->stage == UP_SKIPPED ||
                !string_equal(field_text(volume, "image.reference"), request->name))
                continue;
            if (reference.size_bytes == 0 && images_upload(&scope, request, &reference, error) < 0)
                return -1;
            json_object_set_new(field_at(volume, "image"), "reference",
                                json_string(buf_text(&reference)));
        }
    }
    return 0;
}

/* A privileged service takes nothing from a workload that the namespace's editors could have
 * written. */
bool up_may_keep_files(const struct up_service *service)
{
    return !up_needs_administrator(service->compose->workload) ||
           up_needs_administrator(service->live);
}

const json_t *up_last_workload(const struct up *up, const struct up_service *service)
{
    JSON_ARRAY_FOREACH (workload, up->removed)
        if (service->live == NULL && project_is_same_service(workload, service->compose->workload))
            return workload;
    return service->live;
}

/* A PVC keeps its files by itself, but a rollback can bring back only those that its revision
 * names. They are left out if the node would apply them again, and undo later changes. */
static bool keeps_naming_files(const struct up *up, const struct up_service *service)
{
    return service->live != NULL && !service->is_one_off && !up->recreates &&
           !stopping_has_exits(service->live) && !up_has_other_files(service);
}

static void keep_missing_copies(const struct up *up, const struct up_service *service)
{
    json_t *manifest = service->compose->workload;
    const json_t *last = up_last_workload(up, service);
    if (!up_may_keep_files(service))
        return;
    JSON_OBJECT_FOREACH (target, entry, service->compose->local_mounts) {
        const json_t *volume = mounts_volume_at(manifest, target);
        const bool takes_files =
            field_at(volume, "emptyDir") != NULL ||
            (field_at(volume, "persistentVolumeClaim") != NULL && keeps_naming_files(up, service));
        if (field_true(entry, "isMissing") && mounts_files_at(last, target) != NULL &&
            takes_files && mounts_correspond(last, manifest, target, field_text(entry, "path")))
            (void)mounts_take_files(manifest, last, target);
    }
}

int up_upload(struct up *up, struct error *error)
{
    JSON_OBJECT_FOREACH (name, upload, up->project.compose->uploads) {
        const struct upload_request request = {.path = field_text(upload, "path"),
                                               .name = name,
                                               .keeps_modes = field_true(upload, "keepsModes"),
                                               .is_dry_run = up->project.is_dry_run};
        if (upload_for_services(up, &request, error) < 0)
            return -1;
    }
    for (size_t i = 0; i < up->services_count; i++)
        keep_missing_copies(up, &up->services[i]);
    return 0;
}

/* `sent` has the entries to set. A new PVC gets a record even if that is empty. */
static int update_senders(const struct up *up, const json_t *pvc, json_t *sent, struct error *error)
{
    json_auto_t *before = read_senders(pvc), *after = json_copy(before);
    if (project_find(up->new_objects, pvc) != NULL)
        json_object_del(after, COMPOSE_ANY_SUB_PATH);
    json_object_update(after, sent);
    if (json_equal(before, after))
        return 0;
    MEM_AUTO char *text = json_dump_text(after, JSON_COMPACT | JSON_SORT_KEYS);
    json_auto_t *patch =
        json_pack("{s:{s:{s:s}}}", "metadata", "annotations", ANNOTATION_SENDER, text);
    return project_write(&up->project, "PATCH", pvc, PATCH_MERGE, patch, error);
}

/* Returns a new value that is equal for mounts with the same files, or NULL if the mount sends none
 * to a PVC. The names of Secrets and images differ between services. */
static json_t *contents_at(const json_t *workload, const char *target, const json_t *secrets)
{
    const json_t *files = mounts_files_at(workload, target);
    if (files == NULL ||
        field_at(mounts_volume_at(workload, target), "persistentVolumeClaim") == NULL)
        return NULL;
    json_auto_t *name = json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "v1", "kind", "Secret",
                                  "metadata", "name", field_text(files, "secret.secretName"));
    return json_pack("[s?, O?, O?]", strchr(field_text(files, "image.reference"), '@'),
                     field_at(files, "secret.items"),
                     field_at(project_find(secrets, name), "data"));
}

/* Returns true if `service` sends other files than `live` has to one of its directories. */
static bool displaces_files(const struct up *up, const struct up_service *service,
                            const json_t *live, const json_t *objects)
{
    const json_t *manifest = service->compose->workload;
    JSON_OBJECT_FOREACH (target, entry, service->compose->local_mounts)
        JSON_ARRAY_FOREACH (mount, mounts_list(live)) {
            const char *other = field_text(mount, "mountPath");
            json_auto_t *sent = contents_at(manifest, target, up->project.compose->objects);
            json_auto_t *present = contents_at(live, other, objects);
            if (!field_true(entry, "isMissing") && sent != NULL && present != NULL &&
                mounts_share_directory(manifest, target, live, other) && !json_equal(sent, present))
                return true;
        }
    return false;
}

/* Skipped and inactive services see the files that the others send to a shared directory. Their
 * templates do not show that, so the next `up` or rollback would not restore their own. */
static int note_shared_files(const struct up *up, struct error *error)
{
    json_auto_t *objects = NULL, *selected = json_object();
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage != UP_SKIPPED)
            json_object_set_new(selected, project_name(up->services[i].compose->workload),
                                json_true());
    if (project_list(&up->project, &objects, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (live, objects) {
        bool is_displaced = false;
        if (!project_kind(live)->has_rollouts ||
            json_object_get(selected, project_name(live)) != NULL)
            continue;
        for (size_t i = 0; i < up->services_count; i++)
            is_displaced |= up->services[i].stage != UP_SKIPPED &&
                            displaces_files(up, &up->services[i], live, objects);
        if (is_displaced && up_note_other_files(&up->project, live, error) < 0)
            return -1;
    }
    return 0;
}

/* The record is not in the manifests, so that another checkout makes no new revision. */
int up_record_sender(const struct up *up, struct error *error)
{
    json_auto_t *claims = json_object(), *pvcs = json_array(), *checkout = this_checkout(up);
    for (size_t i = 0; i < up->services_count; i++) {
        const struct compose_service *service = up->services[i].compose;
        JSON_OBJECT_FOREACH (target, entry, service->local_mounts) {
            const char *claim = field_text(mounts_volume_at(service->workload, target),
                                           "persistentVolumeClaim.claimName");
            if (up->services[i].stage == UP_SKIPPED || claim[0] == '\0')
                continue;
            json_auto_t *sent = json_pack(
                "{s:{s:O*}}", claim, field_text(mounts_at(service->workload, target), "subPath"),
                field_true(entry, "hasFiles") ? checkout : NULL);
            json_object_update_recursive(claims, sent);
        }
    }
    if (json_object_size(claims) == 0 || up->project.is_dry_run)
        return 0;
    if (project_list_kind(&up->project, &model_kind_persistentvolumeclaim, pvcs, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (pvc, pvcs) {
        json_t *sent = json_object_get(claims, project_name(pvc));
        if (sent != NULL && update_senders(up, pvc, sent, error) < 0)
            return -1;
    }
    return note_shared_files(up, error);
}

/* ---- One-off pods */

int up_note_other_files(const struct project *project, const json_t *live, struct error *error)
{
    const char *revision = project_annotation(live, MODEL_ANNOTATION_REVISION);
    json_auto_t *patch =
        json_pack("{s:{s:{s:s}}}", "metadata", "annotations", UP_ANNOTATION_FILES_SENT, revision);
    return revision[0] != '\0' ? project_write(project, "PATCH", live, PATCH_MERGE, patch, error)
                               : 0;
}

int up_note_sent_files(const struct up *up, const struct up_service *service, struct error *error)
{
    const json_t *manifest = service->compose->workload;
    json_auto_t *next = json_deep_copy(service->live);
    bool differs = false;
    JSON_OBJECT_FOREACH (target, entry, service->compose->local_mounts)
        if (field_at(mounts_volume_at(manifest, target), "persistentVolumeClaim") != NULL &&
            !field_true(entry, "isMissing") &&
            mounts_correspond(service->live, manifest, target, field_text(entry, "path")))
            differs |= mounts_take_files(next, manifest, target);
    return differs ? up_note_other_files(&up->project, service->live, error) : 0;
}
