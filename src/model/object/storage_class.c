#include "model/object/storage_class.h"

#include <string.h>

#include "base/bytes.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/volume.h"

#define ANNOTATION_DEFAULT_CLASS_BETA "storageclass.beta.kubernetes.io/is-default-class"

bool model_provisioner_is_external(const char *provisioner)
{
    return strchr(provisioner, '.') != NULL && strchr(provisioner, '/') == NULL &&
           model_driver_is_external(provisioner);
}

struct model_class model_class_decode(struct bytes class)
{
    char provisioner[MODEL_DRIVER_CHARS_MAX + 1];
    (void)slice_text(slice_member(class, "provisioner"), provisioner, sizeof(provisioner));
    return (struct model_class){
        .is_external = model_provisioner_is_external(provisioner),
        .is_immediate = !bytes_equal_string(slice_member(class, "volumeBindingMode"),
                                            "\"WaitForFirstConsumer\""),
        .provisions = !bytes_equal_string(slice_member(class, "provisioner"),
                                          "\"kubernetes.io/no-provisioner\""),
        .allows_expansion = bytes_equal_string(slice_member(class, "allowVolumeExpansion"), "true"),
    };
}

bool model_class_is_default(struct bytes class)
{
    return bytes_equal_string(slice_annotation(class, MODEL_ANNOTATION_DEFAULT_CLASS),
                              "\"true\"") ||
           bytes_equal_string(slice_annotation(class, ANNOTATION_DEFAULT_CLASS_BETA), "\"true\"");
}

bool model_claim_lacks_class(const json_t *claim)
{
    const json_t *name = field_at(claim, "spec.storageClassName");
    return (name == NULL || json_is_null(name)) &&
           json_object_get(field_at(claim, "metadata.annotations"), MODEL_ANNOTATION_CLASS) == NULL;
}
