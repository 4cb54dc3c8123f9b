/* Cross-field validation of PVCs and PVC templates. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/object/storage_class.h"
#include "model/object/volume.h"
#include "model/object/volume_attachment.h"
#include "model/pod/volume_type.h"
#include "model/units/quantity.h"
#include "src/model/encoding/json/json.h"
#include "src/model/schema/tables.h"
#include "src/model/validation/checker.h"

static bool has_other_mode(const json_t *modes, const char *mode)
{
    JSON_ARRAY_FOREACH (item, modes) {
        const char *name = json_string_value(item);
        if (name != NULL && !string_equal(name, mode))
            return true;
    }
    return false;
}

/* Validates accessModes and volumeMode of a PVC or PersistentVolume. */
void model_check_volume_modes(struct model_checker *checker, const json_t *object,
                              const struct model_path *path)
{
    const json_t *modes = json_object_get(object, "accessModes");
    const struct model_path *list = MODEL_PATH_KEY(path, "accessModes");
    const struct model_volume_type *remote = model_volume_remote_type_of(object);
    if (json_array_size(modes) == 0)
        model_check_report(checker, list, MODEL_REASON_REQUIRED,
                           "is required, for example [ReadWriteOnce]");
    for (size_t i = 0; i < json_array_size(modes); i++) {
        const char *name = json_string_value(json_array_get(modes, i));
        if (name == NULL || !string_equal(name, "ReadWriteOncePod"))
            continue;
        if (has_other_mode(modes, name))
            model_check_report(checker, list, MODEL_REASON_FORBIDDEN,
                               "may not use ReadWriteOncePod with other access modes");
        else if (remote != NULL)
            model_check_report(
                checker, MODEL_PATH_INDEX(list, i), MODEL_REASON_NOT_SUPPORTED,
                "ReadWriteOncePod cannot be enforced for %s, which every node can mount",
                remote->name);
        break;
    }
    const char *mode = model_json_text(object, "volumeMode");
    if (mode != NULL && string_equal(mode, "Block"))
        model_check_report(checker, MODEL_PATH_KEY(path, "volumeMode"), MODEL_REASON_NOT_SUPPORTED,
                           "must be Filesystem: raw block volumes are not supported");
}

void model_check_storage(struct model_checker *checker, const json_t *map,
                         const struct model_path *path, const struct model_cause *if_missing,
                         const struct model_cause *if_zero)
{
    const char *text = model_json_text(map, "storage");
    uint64_t bytes = 0;
    if (text == NULL)
        model_check_report_as(checker, if_missing, MODEL_PATH_KEY(path, "storage"),
                              MODEL_REASON_REQUIRED, "is required, for example 10Gi");
    else if (model_quantity_parse_whole(text, &bytes) != MODEL_QUANTITY_OK || bytes == 0)
        model_check_report_as(checker, if_zero, MODEL_PATH_KEY(path, "storage"),
                              MODEL_REASON_INVALID, "must be greater than zero, for example 10Gi");
}

#define REASON_SNAPSHOTS                                                                           \
    "must be PersistentVolumeClaim: snapshots are ordinary claims, created with "                  \
    "`shoal volume snapshot CLAIM`"

void model_check_typed_local_object_reference(struct model_checker *checker, json_t *object,
                                              const struct model_path *path)
{
    const char *kind = model_json_text(object, "kind");
    if (kind != NULL && !string_equal(kind, "PersistentVolumeClaim"))
        model_check_report(checker, MODEL_PATH_KEY(path, "kind"), MODEL_REASON_NOT_SUPPORTED,
                           REASON_SNAPSHOTS);
}

/* Checks that dataSource and dataSourceRef agree. Kubernetes defaults each from the other. */
static void check_sources(struct model_checker *checker, const json_t *object,
                          const struct model_path *path)
{
    const json_t *one = json_object_get(object, "dataSource");
    const json_t *other = json_object_get(object, "dataSourceRef");
    if (one != NULL && other != NULL &&
        !json_equal(json_object_get(one, "name"), json_object_get(other, "name")))
        model_check_report(checker, MODEL_PATH_KEY(path, "dataSourceRef"), MODEL_REASON_INVALID,
                           "must name the same claim as dataSource; set only one of them");
}

void model_check_persistent_volume_claim_spec(struct model_checker *checker, json_t *object,
                                              const struct model_path *path)
{
    const json_t *requests = json_object_get(json_object_get(object, "resources"), "requests");
    model_check_volume_modes(checker, object, path);
    model_check_storage(checker, requests,
                        MODEL_PATH_KEY(MODEL_PATH_KEY(path, "resources"), "requests"),
                        MODEL_CAUSES(MODEL_AT("resources[storage]", REQUIRED, NULL)),
                        MODEL_CAUSES(MODEL_AT("resources[storage]", INVALID, NULL)));
    model_check_ratcheted_format(checker, object, "storageClassName", MODEL_FORMAT_SUBDOMAIN, path);
    model_check_ratcheted_format(checker, object, "volumeAttributesClassName",
                                 MODEL_FORMAT_SUBDOMAIN, path);
    check_sources(checker, object, path);
}

/* A clone may name the volume that it has been given, because updates and backups contain that. A
 * CSI driver chooses any name. For Shoal's own, see `model_binding_volume_name`. */
static bool may_name_volume(const json_t *annotations, const char *volume)
{
    const char *driver = model_json_text(annotations, MODEL_ANNOTATION_PROVISIONER);
    return string_has_prefix(volume, "pvc-") ||
           (driver != NULL && model_provisioner_is_external(driver));
}

void model_check_claim(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    const json_t *annotations = json_object_get(json_object_get(object, "metadata"), "annotations");
    json_t *spec = json_object_get(object, "spec"), *name = NULL;
    const char *volume = model_json_text(spec, "volumeName");
    const bool is_clone = json_object_get(spec, "dataSource") != NULL ||
                          json_object_get(spec, "dataSourceRef") != NULL;
    (void)model_check_volume_policy(
        checker, annotations, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "annotations"));
    if (is_clone && volume != NULL && !may_name_volume(annotations, volume))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), "volumeName"),
                           MODEL_REASON_INVALID,
                           "cannot be set together with dataSource: a clone gets a new volume");
    if (json_object_get(annotations, MODEL_ANNOTATION_RESTORE) != NULL && !is_clone)
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), "dataSource"),
                           MODEL_REASON_REQUIRED,
                           "must name the PVC that has the snapshot in " MODEL_ANNOTATION_RESTORE);
    name = json_object_get(annotations, MODEL_ANNOTATION_CLASS);
    if (name != NULL && spec != NULL && json_object_get(spec, "storageClassName") == NULL)
        model_json_put(spec, "storageClassName", json_incref(name));
}
