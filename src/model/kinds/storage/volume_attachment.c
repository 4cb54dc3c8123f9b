/* storage.k8s.io/v1 VolumeAttachment: asks a CSI driver's attacher to attach a volume to a node. */
#include "kinds/common.h"

static const struct model_schema_field source[] = {
    {.name = "persistentVolumeName",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AT("", REQUIRED, NULL))},
    {.name = "inlineVolumeSpec",
     .support = MODEL_REJECTED,
     .reason = "in-tree volumes are not migrated to CSI; name a PersistentVolume"},
};
static const struct model_schema_object schema_source = {"VolumeAttachmentSource", source,
                                                         MODEL_COUNT(source), NULL};

static const struct model_schema_field model_fields[] = {
    {.name = "attacher",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID), MODEL_AS(REQUIRED))},
    {.name = "source",
     MODEL_OBJECT(schema_source),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(REQUIRED))},
    {.name = "nodeName",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID))},
};
static const struct model_schema_object schema_spec = {"VolumeAttachmentSpec", model_fields,
                                                       MODEL_COUNT(model_fields), NULL};

static const struct model_schema_field fields[] = {
    MODEL_FIELDS_BEGIN,
    MODEL_FIELD_SPEC(schema_spec),
    MODEL_FIELD_STATUS,
};
static const struct model_schema_object schema = {"VolumeAttachment", fields, MODEL_COUNT(fields),
                                                  NULL};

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
    .schema = &schema,
    MODEL_LIST(columns),
};
