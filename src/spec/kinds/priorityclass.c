/* scheduling.k8s.io/v1 PriorityClass: decides which pods may preempt others. */
#include "common.h"
#include "spec/priority.h"

static const char *const policies[] = {"PreemptLowerPriority", "Never", NULL};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "value",
     .type = SPEC_TYPE_INT,
     .min = INT32_MIN,
     .max = SPEC_PRIORITY_USER_MAX,
     .required = true,
     .keep_zero = true},
    {.name = "globalDefault", .type = SPEC_TYPE_BOOL},
    {.name = "description", .type = SPEC_TYPE_STRING},
    {.name = "preemptionPolicy",
     .type = SPEC_TYPE_STRING,
     .values = policies,
     .fallback = "PreemptLowerPriority"},
};

/* As in Kubernetes, value and preemptionPolicy are immutable, because existing pods rely on
 * them. */
static void check_update(struct spec_checker *checker, json_t *before, json_t *after)
{
    static const char *const fixed[] = {"value", "preemptionPolicy"};
    for (size_t i = 0; i < SPEC_COUNT(fixed); i++)
        if (!json_equal(json_object_get(before, fixed[i]), json_object_get(after, fixed[i])))
            spec_check_report(checker, SPEC_PATH_KEY(NULL, fixed[i]), SPEC_REASON_INVALID,
                              "field is immutable; delete the class and create it again");
}

static const struct spec_schema_object schema = {"PriorityClass", fields, SPEC_COUNT(fields), NULL};

static void fill_default(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    buf_append_text(&cell->text, field_true(object, "globalDefault") ? "true" : "false");
}

static const struct spec_column columns[] = {
    {"Value", "integer", false, NULL, "value"},
    {"Global-Default", "boolean", false, fill_default, NULL},
    SPEC_COLUMN_AGE,
    {"PreemptionPolicy", "string", false, NULL, "preemptionPolicy"},
};

const struct spec_kind_info spec_kind_priorityclass = {
    .kind = SPEC_KIND_PRIORITYCLASS,
    .group = "scheduling.k8s.io",
    .version = "v1",
    .api_version = "scheduling.k8s.io/v1",
    .name = "PriorityClass",
    .plural = "priorityclasses",
    .singular = "priorityclass",
    .short_name = "pc",
    .writable = true,
    .schema = &schema,
    .check_update = check_update,
    SPEC_LIST(columns),
};
