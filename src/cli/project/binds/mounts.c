#include "src/cli/project/binds/mounts.h"

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/seed_volumes.h"
#include "src/cli/project/project.h"

static json_t *volumes_of(const json_t *workload)
{
    return field_at(compose_pod_template(workload), "spec.volumes");
}

static json_t *item_with(const json_t *list, const char *key, const char *value)
{
    JSON_ARRAY_FOREACH (item, list)
        if (string_equal(field_text(item, key), value))
            return item;
    return NULL;
}

json_t *mounts_list(const json_t *workload)
{
    return field_at(json_array_get(field_at(compose_pod_template(workload), "spec.containers"), 0),
                    "volumeMounts");
}

json_t *mounts_at(const json_t *workload, const char *target)
{
    return item_with(mounts_list(workload), "mountPath", target);
}

json_t *mounts_volume_at(const json_t *workload, const char *target)
{
    return item_with(volumes_of(workload), "name", field_text(mounts_at(workload, target), "name"));
}

/* ---- Annotations that map mounts to values */

static json_t *read_entries(const json_t *object, const char *key)
{
    json_auto_t *entries = json_loads(project_annotation(object, key), 0, NULL);
    return json_is_object(entries) ? json_incref(entries) : json_object();
}

json_t *mounts_annotation(const json_t *workload, const char *key, const char *target)
{
    json_auto_t *entries = read_entries(compose_pod_template(workload), key);
    return json_incref(json_object_get(entries, target));
}

void mounts_annotate(json_t *workload, const char *key, const char *target, json_t *value)
{
    json_t *template = compose_pod_template(workload);
    json_auto_t *entries = read_entries(template, key);
    json_object_del(entries, target);
    json_object_set_new(entries, target, value);
    MEM_AUTO char *text = json_dump_text(entries, JSON_COMPACT | JSON_SORT_KEYS);
    json_auto_t *patch = json_pack("{s:{s:{s:s}}}", "metadata", "annotations", key, text);
    if (json_object_size(entries) > 0)
        json_object_update_recursive(template, patch);
    else
        json_object_del(field_at(template, "metadata.annotations"), key);
}

static json_t *copied_volume_at(const json_t *workload, const char *target)
{
    json_auto_t *name = mounts_annotation(workload, MODEL_ANNOTATION_COPY_FILES, target);
    return item_with(volumes_of(workload), "name", json_text(name));
}

json_t *mounts_files_at(const json_t *workload, const char *target)
{
    json_t *mounted = mounts_volume_at(workload, target);
    return field_at(mounted, "persistentVolumeClaim") != NULL ||
                   field_at(mounted, "emptyDir") != NULL
               ? copied_volume_at(workload, target)
               : mounted;
}

json_t *mounts_local_path(const json_t *object, const char *target)
{
    json_auto_t *paths = read_entries(object, COMPOSE_ANNOTATION_LOCAL_PATHS);
    return json_incref(json_object_get(paths, target));
}

/* ---- Moving files between templates */

bool mounts_share_directory(const json_t *a, const char *a_target, const json_t *b,
                            const char *b_target)
{
    static const char claim[] = "persistentVolumeClaim.claimName";
    return json_equal(field_at(mounts_volume_at(a, a_target), claim),
                      field_at(mounts_volume_at(b, b_target), claim)) &&
           string_equal(field_text(mounts_at(a, a_target), "subPath"),
                        field_text(mounts_at(b, b_target), "subPath"));
}

/* A workload may come from a revision, which any editor can write and no admission has checked. A
 * volume such as a hostPath must not get from there into the manifest of an administrator. */
static bool is_ordinary_volume(json_t *volume)
{
    JSON_OBJECT_FOREACH (key, unused, volume)
        if (!STRING_IS_ONE_OF(key, "name", "secret", "configMap", "image", "emptyDir",
                              "persistentVolumeClaim"))
            return false;
    return true;
}

/* 0.4.0 has not recorded the paths of a workload. */
bool mounts_correspond(const json_t *live, const json_t *manifest, const char *target,
                       const char *path)
{
    const json_t *a = mounts_at(live, target), *b = mounts_at(manifest, target);
    json_t *volume = mounts_volume_at(live, target);
    const char *claim = field_text(volume, "persistentVolumeClaim.claimName");
    json_auto_t *paths = read_entries(live, COMPOSE_ANNOTATION_LOCAL_PATHS);
    return a != NULL && b != NULL && is_ordinary_volume(volume) &&
           is_ordinary_volume(copied_volume_at(live, target)) &&
           (json_object_size(paths) == 0 ||
            string_equal(json_text(json_object_get(paths, target)), path)) &&
           field_true(a, "readOnly") == field_true(b, "readOnly") &&
           string_equal(claim, field_text(mounts_volume_at(manifest, target),
                                          "persistentVolumeClaim.claimName")) &&
           (claim[0] == '\0' || string_equal(field_text(a, "subPath"), field_text(b, "subPath")));
}

/* The API adds defaults, so `volume` may have more fields. Its name does not matter. */
static bool has_settings_of(const json_t *volume, const json_t *other)
{
    json_auto_t *merged = json_deep_copy(volume), *settings = json_deep_copy(other);
    json_object_del(settings, "name");
    json_object_update_recursive(merged, settings);
    return volume == NULL || other == NULL ? volume == other : json_equal(merged, volume);
}

static bool is_volume_used(const json_t *workload, const char *name)
{
    json_auto_t *copies = read_entries(compose_pod_template(workload), MODEL_ANNOTATION_COPY_FILES);
    JSON_OBJECT_FOREACH (target, source, copies)
        if (string_equal(json_text(source), name))
            return true;
    return item_with(mounts_list(workload), "name", name) != NULL;
}

/* Puts a copy of `wanted` in the place of `old`, unless another mount needs that, so that the next
 * `shoal up` finds the template that it would write. Both may be NULL. Returns the copy's name. */
static json_t *exchange_volume(json_t *workload, const json_t *old, const json_t *wanted)
{
    json_t *volumes = volumes_of(workload), *copy = json_deep_copy(wanted);
    size_t index = 0;
    while (index < json_array_size(volumes) && json_array_get(volumes, index) != old)
        index++;
    if (old != NULL && !is_volume_used(workload, field_text(old, "name")))
        json_array_remove(volumes, index);
    for (size_t number = json_array_size(volumes);
         copy != NULL && item_with(volumes, "name", field_text(copy, "name")) != NULL; number++)
        json_object_set_new(copy, "name",
                            json_sprintf("%.50s-%zu", field_text(wanted, "name"), number));
    json_array_insert_new(volumes, index, copy);
    return json_string(field_text(copy, "name"));
}

bool mounts_take_files(json_t *to, const json_t *from, const char *target)
{
    json_t *mount = mounts_at(to, target);
    const json_t *mounted = mounts_volume_at(to, target), *copied = copied_volume_at(to, target);
    json_auto_t *wants_copy = mounts_annotation(from, MODEL_ANNOTATION_COPY_FILES, target);
    json_auto_t *has_copy = mounts_annotation(to, MODEL_ANNOTATION_COPY_FILES, target);
    if (has_settings_of(mounted, mounts_volume_at(from, target)) &&
        has_settings_of(copied, copied_volume_at(from, target)) &&
        (wants_copy == NULL) == (has_copy == NULL))
        return false;
    mounts_annotate(to, MODEL_ANNOTATION_COPY_FILES, target, NULL);
    if (field_at(mounted, "persistentVolumeClaim") == NULL) {
        json_object_clear(mount);
        json_t *name = exchange_volume(to, mounted, mounts_volume_at(from, target));
        json_object_update(mount, mounts_at(from, target));
        json_object_set_new(mount, "name", name);
    }
    json_auto_t *name = exchange_volume(to, copied, copied_volume_at(from, target));
    if (wants_copy != NULL)
        mounts_annotate(to, MODEL_ANNOTATION_COPY_FILES, target, json_incref(name));
    mounts_annotate(to, MODEL_ANNOTATION_COPY_TARGETS, target,
                    mounts_annotation(from, MODEL_ANNOTATION_COPY_TARGETS, target));
    mounts_annotate(to, MOUNTS_ANNOTATION_IGNORED, target,
                    mounts_annotation(from, MOUNTS_ANNOTATION_IGNORED, target));
    return true;
}

bool mounts_may_keep_other_files(const json_t *live, const json_t *manifest)
{
    json_auto_t *next = json_deep_copy(live);
    if (field_number(live, "status.replicas", 0) <= field_number(live, "status.updatedReplicas", 0))
        return false;
    JSON_ARRAY_FOREACH (mount, mounts_list(manifest)) {
        const char *target = field_text(mount, "mountPath");
        json_auto_t *copy = mounts_annotation(manifest, MODEL_ANNOTATION_COPY_FILES, target);
        if (copy != NULL && mounts_share_directory(manifest, target, live, target) &&
            mounts_take_files(next, manifest, target))
            return true;
    }
    return false;
}
