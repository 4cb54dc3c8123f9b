#include "src/cli/pods/cp_source.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "compose/project.h"
#include "dockerfile/ignore.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "model/pod/build_pod.h"
#include "model/pod/seed_volumes.h"
#include "src/cli/client/resource.h"
#include "src/cli/pods/pod_select.h"
#include "src/cli/run/workspace.h"

#define READER_PATH       "/volume"
#define READER_START_MS   (2 * 60 * 1000)
#define READER_DEADLINE_S (12 * 3600) /* Ends the pod of a client that was killed. */

static void replace_text(struct buf *buf, const char *text)
{
    MEM_AUTO char *copy = mem_strdup(text);
    buf_clear(buf);
    buf_append_text(buf, copy);
}

/* ---- Paths */

static const json_t *container_in(const struct cp_source *source, const json_t *list)
{
    return source->container != NULL ? field_find(list, "name", source->container)
                                     : json_array_get(list, 0);
}

/* Returns a new normalized path without its leading slash. */
static char *path_from_root(const char *directory, const char *path)
{
    buf_auto_t whole = BUF_INIT;
    buf_printf(&whole, "%s/%s", path[0] == '/' ? "" : directory, path);
    char *clean = MEM_NEW_ARRAY(char, whole.size_bytes + 1);
    (void)dockerfile_clean_path(buf_text(&whole), whole.size_bytes, clean);
    return clean;
}

/* Makes the source a PVC, if the innermost mount above its path is one. */
static bool map_to_volume(struct cp_source *source, const json_t *spec)
{
    const json_t *container = container_in(source, field_at(spec, "containers")), *best = NULL;
    MEM_AUTO char *path = path_from_root(field_text(container, "workingDir"), source->given_path);
    size_t best_length = 0;
    JSON_ARRAY_FOREACH (mount, field_at(container, "volumeMounts")) {
        MEM_AUTO char *target = path_from_root("", field_text(mount, "mountPath"));
        if (strlen(target) > best_length && string_has_prefix(path, target) &&
            strcspn(path + strlen(target), "/") == 0) {
            best = mount;
            best_length = strlen(target);
        }
    }
    const json_t *volume = field_find(field_at(spec, "volumes"), "name", field_text(best, "name"));
    MEM_AUTO char *inner = path_from_root(field_text(best, "subPath"),
                                          path + best_length + (path[best_length] == '/'));
    if (field_at(volume, "persistentVolumeClaim") == NULL || field_at(best, "subPathExpr") != NULL)
        return false;
    replace_text(&source->pvc, field_text(volume, "persistentVolumeClaim.claimName"));
    replace_text(&source->path, inner);
    return true;
}

/* ---- Objects */

static json_t *get_quietly(const struct cp_source *source, const struct model_kind_info *kind,
                           const char *name)
{
    json_t *object = NULL;
    return name[0] != '\0' && resource_get(source->client, kind, buf_text(&source->namespace_name),
                                           name, &object, &ERROR_INIT) == 0
               ? object
               : NULL;
}

static void note_run(struct cp_source *source, json_t *job)
{
    const char *mount_path = workspace_mount_path(job);
    if (mount_path == NULL)
        return;
    const json_t *container = json_array_get(field_at(job, "spec.template.spec.containers"), 0);
    MEM_AUTO char *root = path_from_root("", mount_path);
    MEM_AUTO char *path = path_from_root(field_text(container, "workingDir"), source->given_path);
    source->job = json_incref(job);
    source->wants_results = source->given_path[0] == '\0' || string_equal(path, root);
}

static bool has_mount_below(const struct cp_source *source, const json_t *spec)
{
    const json_t *container = container_in(source, field_at(spec, "containers"));
    MEM_AUTO char *path = path_from_root("", source->given_path);
    JSON_ARRAY_FOREACH (mount, field_at(container, "volumeMounts")) {
        MEM_AUTO char *target = path_from_root("", field_text(mount, "mountPath"));
        if (string_has_prefix(target, path) && target[strlen(path)] == '/')
            return true;
    }
    return false;
}

/* A node records the files that leave the volume of a bind mount, so that no `shoal up` sends them
 * back. It can do so only if it reads them itself. */
static void prefer_bind_volume(struct cp_source *source, const json_t *pod)
{
    const json_t *spec = field_at(pod, "spec");
    const json_t *project =
        json_object_get(field_at(pod, "metadata.labels"), COMPOSE_LABEL_PROJECT);
    if (project == NULL || source->given_path[0] != '/' || has_mount_below(source, spec) ||
        !map_to_volume(source, spec))
        return;
    json_auto_t *pvc =
        get_quietly(source, &model_kind_persistentvolumeclaim, buf_text(&source->pvc));
    source->may_use_pod = true;
    if (json_object_get(field_at(pvc, "metadata.annotations"), MODEL_ANNOTATION_COMPOSE_BIND) ==
        NULL)
        cp_source_use_pod(source);
}

void cp_source_use_pod(struct cp_source *source)
{
    buf_clear(&source->pvc);
    replace_text(&source->path, source->given_path);
}

/* A pod that cannot be read is left to the session, which needs another permission. */
static int find_in_pod(struct cp_source *source, const json_t *pod, struct error *error)
{
    const json_t *status = container_in(source, field_at(pod, "status.containerStatuses"));
    const bool is_unknown =
        pod == NULL || container_in(source, field_at(pod, "spec.containers")) == NULL;
    const bool is_running = field_at(status, "state.running") != NULL;
    if (is_running)
        prefer_bind_volume(source, pod);
    if (is_unknown || is_running || map_to_volume(source, field_at(pod, "spec")))
        return 0;
    return error_set(error, ERROR_CONFLICT, "pod %s is not running, and %.200s is not in a PVC",
                     buf_text(&source->pod), source->given_path);
}

/* `kind` is NULL for a bare name, which is that of a pod or else of a run. */
static int find_download(struct cp_source *source, struct cli *cli,
                         const struct model_kind_info *kind, const char *name, struct error *error)
{
    json_auto_t *pod = kind == NULL ? get_quietly(source, &model_kind_pod, name) : NULL;
    const json_t *label = json_object_get(field_at(pod, "metadata.labels"), "job-name");
    const struct model_kind_info *owner = kind != NULL ? kind : &model_kind_job;
    json_auto_t *workload = get_quietly(source, owner, pod != NULL ? json_text(label) : name);
    note_run(source, workload);
    if (source->wants_results)
        return 0;
    if (source->given_path[0] == '\0' && workload == NULL && pod == NULL)
        return error_set(error, ERROR_NOT_FOUND,
                         "there is no run %s; if it has left its workspace, run: shoal cp -n %s "
                         "pvc/" MODEL_WORKSPACE_VOLUME "-%s-0:/ ../%s",
                         name, buf_text(&source->namespace_name), name, name);
    if (source->given_path[0] == '\0')
        return error_set(error, ERROR_NOT_FOUND, "%s is not a run, so specify a path", name);
    if (pod != NULL || (kind == NULL && workload == NULL))
        return find_in_pod(source, pod, error);
    buf_auto_t typed = BUF_INIT;
    buf_printf(&typed, "%s/%s", owner->singular, name);
    buf_clear(&source->pod);
    if (pod_select(cli, source->client, buf_text(&source->namespace_name), buf_text(&typed),
                   &source->pod, error) < 0)
        return map_to_volume(source, field_at(workload, "spec.template.spec")) ? 0 : -1;
    json_auto_t *chosen = get_quietly(source, &model_kind_pod, buf_text(&source->pod));
    return find_in_pod(source, chosen, error);
}

static bool is_claim_kind(const struct model_kind_info *kind)
{
    return kind != NULL && kind->owns_volume_data && !pod_select_supports(kind);
}

/* Returns NULL if the word is a namespace. One may well be called "jobs" or "services". */
static const struct model_kind_info *kind_named(const char *word)
{
    const struct model_kind_info *kind = NULL;
    return resource_find_kind(word, &kind, &ERROR_INIT) == 0 && !string_equal(word, kind->plural) &&
                   (kind->standalone || is_claim_kind(kind) || pod_select_supports(kind))
               ? kind
               : NULL;
}

int cp_source_find(struct cp_source *source, struct cli *cli, const char *namespace_name,
                   const char *operand, bool is_download, struct error *error)
{
    MEM_AUTO char *typed = mem_strndup(operand, strcspn(operand, ":"));
    const char *slash = strchr(typed, '/'), *name = slash != NULL ? slash + 1 : typed;
    MEM_AUTO char *word = mem_strndup(typed, slash != NULL ? (size_t)(slash - typed) : 0);
    const struct model_kind_info *kind = slash != NULL ? kind_named(word) : NULL;
    buf_append_text(&source->namespace_name, slash != NULL && kind == NULL ? word : namespace_name);
    source->given_path = operand + strlen(typed) + 1;
    buf_append_text(&source->path, source->given_path);
    if (is_claim_kind(kind)) {
        MEM_AUTO char *path = path_from_root("", source->given_path);
        replace_text(&source->path, path);
        buf_append_text(&source->pvc, name);
        return is_download ? 0
                           : error_set(error, ERROR_INVALID,
                                       "to copy into a volume, name a running pod that mounts it");
    }
    if (!is_download)
        return pod_select(cli, source->client, buf_text(&source->namespace_name),
                          kind != NULL ? typed : name, &source->pod, error);
    buf_append_text(&source->pod, name);
    return find_download(source, cli, kind != NULL && !kind->standalone ? kind : NULL, name, error);
}

/* ---- A pod for reading. Every node has its image. */

static json_t *reader_manifest(const struct cp_source *source, bool is_restricted)
{
    json_t *security = is_restricted
                           ? json_pack("{s:b, s:b, s:{s:[s]}, s:{s:s}}", "runAsNonRoot", 1,
                                       "allowPrivilegeEscalation", 0, "capabilities", "drop", "ALL",
                                       "seccompProfile", "type", "RuntimeDefault")
                           : json_pack("{s:i, s:i}", "runAsUser", 0, "runAsGroup", 0);
    json_t *container = json_pack(
        "{s:s, s:s, s:o, s:{s:{s:s, s:s}, s:{s:s, s:s}}, s:[{s:s, s:s, s:b}]}", "name",
        MODEL_VOLUME_READER, "image", MODEL_BUILD_IMAGE, "securityContext", security, "resources",
        "requests", "cpu", "10m", "memory", "16Mi", "limits", "cpu", "1", "memory", "128Mi",
        "volumeMounts", "name", "volume", "mountPath", READER_PATH, "readOnly", 1);
    return json_pack("{s:s, s:s, s:{s:s}, s:{s:s, s:i, s:i, s:b, s:[o], s:[{s:s, s:{s:s}}]}}",
                     "apiVersion", "v1", "kind", "Pod", "metadata", "generateName",
                     MODEL_VOLUME_READER "-", "spec", "restartPolicy", "Never",
                     "terminationGracePeriodSeconds", 0, "activeDeadlineSeconds", READER_DEADLINE_S,
                     "automountServiceAccountToken", 0, "containers", container, "volumes", "name",
                     "volume", "persistentVolumeClaim", "claimName", buf_text(&source->pvc));
}

int cp_source_start_reader(struct cp_source *source, struct own_pod *reader, struct error *error)
{
    MEM_AUTO char *path = mem_strdup(buf_text(&source->path));
    if (own_pod_create(reader, reader_manifest(source, false), error) < 0 &&
        (error->cause != CAUSE_NEEDS_RESTRICTED_POD ||
         own_pod_create(reader, reader_manifest(source, true), error) < 0))
        return error_prefix(error, "cannot create a pod that reads the volume");
    if (own_pod_await_start(reader, READER_START_MS, error) < 0)
        return error_prefix(error, "the pod that reads the volume did not start");
    source->container = NULL;
    replace_text(&source->pod, buf_text(&reader->name));
    buf_clear(&source->path);
    buf_printf(&source->path, READER_PATH "/%s", path);
    return 0;
}

void cp_source_fini(struct cp_source *source)
{
    buf_fini(&source->namespace_name);
    buf_fini(&source->pod);
    buf_fini(&source->pvc);
    buf_fini(&source->path);
    json_decref(source->job);
}
