/* storage.k8s.io/v1 StorageClass: sets the reclaim policy for PVCs of this class. Data is stored on
 * a node's disk regardless of the provisioner. */
#include "common.h"

static const char *const policies[] = {"Delete", "Retain", NULL};
static const char *const binding_modes[] = {"WaitForFirstConsumer", "Immediate", NULL};

#define ON_A_DISK "volumes are directories on the node that runs the pod"

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "provisioner", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "parameters",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_MAP,
     .support = SPEC_IGNORED,
     .reason = ON_A_DISK},
    {.name = "reclaimPolicy", .type = SPEC_TYPE_STRING, .values = policies, .fallback = "Delete"},
    {.name = "mountOptions",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_IGNORED,
     .reason = ON_A_DISK},
    {.name = "allowVolumeExpansion", .type = SPEC_TYPE_BOOL},
    {.name = "volumeBindingMode",
     .type = SPEC_TYPE_STRING,
     .values = binding_modes,
     .fallback = "Immediate"},
    {.name = "allowedTopologies",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_IGNORED,
     .reason = "the first pod determines the node; give the pod a nodeSelector"},
};
static const struct spec_schema_object schema = {"StorageClass", fields, SPEC_COUNT(fields), NULL};

static void fill_expansion(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    buf_append_text(&cell->text, field_true(object, "allowVolumeExpansion") ? "true" : "false");
}

static const struct spec_column columns[] = {
    {"Provisioner", "string", false, NULL, "provisioner"},
    {"ReclaimPolicy", "string", false, NULL, "reclaimPolicy"},
    {"VolumeBindingMode", "string", false, NULL, "volumeBindingMode"},
    {"AllowVolumeExpansion", "string", false, fill_expansion, NULL},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_storageclass = {
    .kind = SPEC_KIND_STORAGECLASS,
    .group = "storage.k8s.io",
    .version = "v1",
    .api_version = "storage.k8s.io/v1",
    .name = "StorageClass",
    .plural = "storageclasses",
    .singular = "storageclass",
    .short_name = "sc",
    .writable = true,
    .places_pods = true,
    .schema = &schema,
    SPEC_LIST(columns),
};
