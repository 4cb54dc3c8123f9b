/* storage.k8s.io/v1 VolumeAttachment: asks a CSI driver's attacher to attach a volume to a node. */
#include "src/model/kinds/common.h"

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    model_check_fixed(checker, before, after, "spec", MODEL_REASON_INVALID,
                      "create another VolumeAttachment");
}

static const struct model_column columns[] = {
    {"Attacher", "string", false, NULL, "spec.attacher"},
    {"PV", "string", false, NULL, "spec.source.persistentVolumeName"},
    {"Node", "string", false, NULL, "spec.nodeName"},
    {"Attached", "boolean", false, NULL, "status.attached"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_volumeattachment = {
    .kind = MODEL_KIND_VOLUMEATTACHMENT,
    MODEL_GROUP_VERSION("storage.k8s.io", "v1"),
    .name = "VolumeAttachment",
    .plural = "volumeattachments",
    .singular = "volumeattachment",
    .writable = true,
    .check_update = check_update,
    .schema = &model_schema_volume_attachment,
    MODEL_LIST(columns),
};
