#include "model/pod/seed_volumes.h"

#include <string.h>

#include "model/encoding/json_field.h"
#include "model/pod/volume_type.h"
#include "src/model/encoding/json/json.h"
#include "src/model/schema/tables.h"
#include "src/model/validation/checker.h"

#define SEPARATORS ", "

bool model_seed_volumes_has(const char *list, const char *volume)
{
    for (size_t length; list != NULL && *list != '\0'; list += length) {
        list += strspn(list, SEPARATORS);
        length = strcspn(list, SEPARATORS);
        if (length == strlen(volume) && memcmp(list, volume, length) == 0)
            return true;
    }
    return false;
}

void model_check_seed_volumes(struct model_checker *checker, const json_t *pod,
                              const struct model_path *path)
{
    const char *list =
        model_json_text(field_at(pod, "metadata.annotations"), MODEL_ANNOTATION_SEED_VOLUMES);
    const json_t *volumes = field_at(pod, "spec.volumes");
    const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), "volumes");
    for (size_t i = 0; list != NULL && i < json_array_size(volumes); i++) {
        const json_t *volume = json_array_get(volumes, i);
        const struct model_volume_type *type = model_volume_type_of(volume);
        bool is_on_disk = type != NULL && type->can_be_seeded &&
                          field_text(json_object_get(volume, type->name), "medium")[0] == '\0';
        if (!is_on_disk && model_seed_volumes_has(list, field_text(volume, "name")))
            model_check_warn(checker, MODEL_PATH_INDEX(at, i),
                             "ignored in " MODEL_ANNOTATION_SEED_VOLUMES
                             ": only a PVC or an emptyDir on disk can be seeded");
    }
}
