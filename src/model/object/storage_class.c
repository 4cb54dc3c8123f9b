#include "model/object/storage_class.h"

#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/volume.h"

#define ANNOTATION_DEFAULT_CLASS_BETA "storageclass.beta.kubernetes.io/is-default-class"

bool model_provisioner_is_external(const char *provisioner)
{
    return strchr(provisioner, '.') != NULL && strchr(provisioner, '/') == NULL &&
           model_driver_is_external(provisioner);
}

struct model_class model_class_decode(const struct kube_storage_class *class)
{
    return (struct model_class){
        .is_external = strlen(class->provisioner) <= MODEL_DRIVER_CHARS_MAX &&
                       model_provisioner_is_external(class->provisioner),
        .is_immediate = class->volume_binding_mode != KUBE_BINDING_MODE_WAIT_FOR_FIRST_CONSUMER,
        .provisions = !string_equal(class->provisioner, "kubernetes.io/no-provisioner"),
        .allows_expansion = class->allow_volume_expansion,
    };
}

bool model_class_is_default(const struct kube_storage_class *class)
{
    const struct model_pairs *annotations = &class->metadata->annotations;
    return string_equal(model_pairs_text(annotations, MODEL_ANNOTATION_DEFAULT_CLASS), "true") ||
           string_equal(model_pairs_text(annotations, ANNOTATION_DEFAULT_CLASS_BETA), "true");
}

bool model_claim_lacks_class(const json_t *claim)
{
    const json_t *name = field_at(claim, "spec.storageClassName");
    return (name == NULL || json_is_null(name)) &&
           json_object_get(field_at(claim, "metadata.annotations"), MODEL_ANNOTATION_CLASS) == NULL;
}
