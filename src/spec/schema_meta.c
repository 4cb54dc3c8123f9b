/* Schema of meta/v1 ObjectMeta and label selectors. */
#include "check.h"
#include "schema.h"

#include <string.h>

#include "spec/owner.h"

static void check_owner(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *text = json_string_value(json_object_get(object, "uid"));
    uint8_t uid[16];
    if (text != NULL && !spec_uid_parse(text, uid))
        spec_check_report(checker, SPEC_PATH_KEY(path, "uid"), SPEC_REASON_INVALID,
                          "must be an object's UID, as shown by `shoal get -o yaml`");
}

static const struct spec_schema_field owner_reference[] = {
    {.name = "kind", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN, .required = true},
    {.name = "uid", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "apiVersion", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "controller", .type = SPEC_TYPE_BOOL},
    {.name = "blockOwnerDeletion", .type = SPEC_TYPE_BOOL},
};

static const struct spec_schema_object schema_owner_reference = {
    "OwnerReference", owner_reference, SPEC_COUNT(owner_reference), check_owner};

static const struct spec_schema_field object_meta[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "generateName",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_SERVER}, /* The API has already turned it into a name. */
    {.name = "namespace", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME},
    {.name = "selfLink", .support = SPEC_SERVER},
    {.name = "uid", .type = SPEC_TYPE_STRING, .support = SPEC_SERVER},
    {.name = "resourceVersion", .type = SPEC_TYPE_STRING, .support = SPEC_SERVER},
    {.name = "generation", .support = SPEC_SERVER},
    {.name = "creationTimestamp", .support = SPEC_SERVER},
    {.name = "deletionTimestamp", .support = SPEC_SERVER},
    {.name = "deletionGracePeriodSeconds", .support = SPEC_SERVER},
    {.name = "labels",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_MAP,
     .key_format = SPEC_FORMAT_QUALIFIED,
     .format = SPEC_FORMAT_LABEL_VALUE},
    {.name = "annotations",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_MAP,
     .bytes_max = SPEC_ANNOTATIONS_BYTES_MAX,
     .key_format = SPEC_FORMAT_ANNOTATION},
    {.name = "ownerReferences",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_owner_reference,
     .items_max = SPEC_OWNERS_MAX,
     .merge_key = "uid"},
    {.name = "finalizers",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_QUALIFIED,
     .items_max = 32,
     .merge_key = ""},
    {.name = "managedFields", .support = SPEC_SERVER},
};

const struct spec_schema_object spec_schema_object_meta = {
    "ObjectMeta", object_meta, SPEC_COUNT(object_meta), spec_check_object_meta};

#define NAMED_BY_OWNER "objects created from a template are named after its owner"

/* The metadata fields of every template, except the name. */
/* clang-format off */
#define TEMPLATE_META_REST                                                                         \
    {.name = "generateName",                                                                       \
     .type = SPEC_TYPE_STRING,                                                                     \
     .support = SPEC_IGNORED,                                                                      \
     .reason = NAMED_BY_OWNER},                                                                    \
    {.name = "namespace",                                                                          \
     .type = SPEC_TYPE_STRING,                                                                     \
     .support = SPEC_IGNORED,                                                                      \
     .reason = "pods are created in their workload's namespace"},                                  \
    {.name = "selfLink", .support = SPEC_SERVER},                                                  \
    {.name = "uid", .support = SPEC_SERVER},                                                       \
    {.name = "resourceVersion", .support = SPEC_SERVER},                                           \
    {.name = "generation", .support = SPEC_SERVER},                                                \
    {.name = "creationTimestamp", .support = SPEC_SERVER},                                         \
    {.name = "deletionTimestamp", .support = SPEC_SERVER},                                         \
    {.name = "deletionGracePeriodSeconds", .support = SPEC_SERVER},                                \
    {.name = "labels",                                                                             \
     .type = SPEC_TYPE_STRING,                                                                     \
     .shape = SPEC_SHAPE_MAP,                                                                      \
     .key_format = SPEC_FORMAT_QUALIFIED,                                                          \
     .format = SPEC_FORMAT_LABEL_VALUE},                                                           \
    {.name = "annotations",                                                                        \
     .type = SPEC_TYPE_STRING,                                                                     \
     .shape = SPEC_SHAPE_MAP,                                                                      \
     .bytes_max = SPEC_ANNOTATIONS_BYTES_MAX,                                                      \
     .key_format = SPEC_FORMAT_ANNOTATION},                                                        \
    {.name = "ownerReferences",                                                                    \
     .shape = SPEC_SHAPE_LIST,                                                                     \
     .support = SPEC_REFUSED,                                                                      \
     .merge_key = "uid",                                                                           \
     .reason = "a template cannot have owners"},                                                   \
    {.name = "finalizers",                                                                         \
     .type = SPEC_TYPE_STRING,                                                                     \
     .shape = SPEC_SHAPE_LIST,                                                                     \
     .support = SPEC_REFUSED,                                                                      \
     .reason = "a template cannot have finalizers; set them on its owner"},                        \
    {.name = "managedFields", .support = SPEC_SERVER}
/* clang-format on */

static const struct spec_schema_field template_meta[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .support = SPEC_IGNORED, .reason = NAMED_BY_OWNER},
    TEMPLATE_META_REST,
};

/* A PVC template needs a name, which volume mounts refer to. */
static const struct spec_schema_field claim_template_meta[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME, .required = true},
    TEMPLATE_META_REST,
};

const struct spec_schema_object spec_schema_template_meta = {
    "ObjectMeta", template_meta, SPEC_COUNT(template_meta), spec_check_meta};
const struct spec_schema_object spec_schema_claim_template_meta = {
    "ObjectMeta", claim_template_meta, SPEC_COUNT(claim_template_meta), spec_check_meta};

static const char *const selector_operators[] = {"In", "NotIn", "Exists", "DoesNotExist", NULL};

static const struct spec_schema_field selector_requirement[] = {
    {.name = "key", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_QUALIFIED, .required = true},
    {.name = "operator", .type = SPEC_TYPE_STRING, .values = selector_operators, .required = true},
    {.name = "values",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_LABEL_VALUE},
};

static const struct spec_schema_object schema_selector_requirement = {
    "LabelSelectorRequirement", selector_requirement, SPEC_COUNT(selector_requirement),
    spec_check_selector_expression};

static const struct spec_schema_field label_selector[] = {
    {.name = "matchLabels",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_MAP,
     .key_format = SPEC_FORMAT_QUALIFIED,
     .format = SPEC_FORMAT_LABEL_VALUE,
     .atomic = true},
    {.name = "matchExpressions",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_selector_requirement,
     .items_max = 100},
};

const struct spec_schema_object spec_schema_label_selector = {"LabelSelector", label_selector,
                                                              SPEC_COUNT(label_selector), NULL};

const struct spec_schema_field *spec_schema_find(const struct spec_schema_object *object,
                                                 const char *name)
{
    for (size_t i = 0; i < object->fields_count; i++)
        if (strcmp(object->fields[i].name, name) == 0)
            return &object->fields[i];
    return NULL;
}
