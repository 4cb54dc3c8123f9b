/* batch/v1 CronJob: creates Jobs on a schedule. */
#include <string.h>

#include "../decode.h"
#include "common.h"
#include "spec/when.h"

/* Job names add "-" and the scheduled minute, and must fit in a label value. */
#define NAME_CHARS_MAX 52

/* ---- cross-field validation */

static void check_cronjob(struct spec_checker *checker, json_t *object,
                          const struct spec_path *path)
{
    const char *name = spec_json_text(json_object_get(object, "metadata"), "name");
    if (name != NULL && strlen(name) > NAME_CHARS_MAX)
        spec_check_report(
            checker, SPEC_PATH_KEY(SPEC_PATH_KEY(path, "metadata"), "name"), SPEC_REASON_TOO_LONG,
            "must be at most %d characters: it is the prefix of its Jobs' names", NAME_CHARS_MAX);
}

/* ---- decoding */

/* A suspended CronJob has no pods, so any user may suspend one that only administrators may
 * start. */
static void decode(struct spec_decoder *decoder, const json_t *spec, struct spec_workload *workload)
{
    workload->replicas = spec_decode_boolean(decoder, spec, "suspend", false) ? 0 : 1;
}

/* ---- schema */

static const struct spec_schema_field template_fields[] = {
    {.name = "metadata", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_template_meta},
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_job_spec, .required = true},
};
static const struct spec_schema_object schema_job_template = {"JobTemplateSpec", template_fields,
                                                              SPEC_COUNT(template_fields), NULL};

static const struct spec_schema_field spec_fields[] = {
    {.name = "schedule", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "startingDeadlineSeconds",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SPEC_SECONDS_MAX},
    {.name = "concurrencyPolicy",
     .type = SPEC_TYPE_STRING,
     .values = spec_concurrency_policies,
     .fallback = "Allow"},
    {.name = "suspend", .type = SPEC_TYPE_BOOL, .keep_zero = true, .fallback = "false"},
    {.name = "jobTemplate",
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_job_template,
     .required = true},
    {.name = "successfulJobsHistoryLimit",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SPEC_HISTORY_MAX,
     .fallback = "3"},
    {.name = "failedJobsHistoryLimit",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SPEC_HISTORY_MAX,
     .fallback = "1"},
    {.name = "timeZone", .type = SPEC_TYPE_STRING},
};
static const struct spec_schema_object schema_spec = {"CronJobSpec", spec_fields,
                                                      SPEC_COUNT(spec_fields), spec_check_schedule};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &schema_spec, .required = true},
    SPEC_FIELD_STATUS,
};
static const struct spec_schema_object schema = {"CronJob", fields, SPEC_COUNT(fields),
                                                 check_cronjob};

/* ---- columns */

static void fill_suspend(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    buf_append_text(&cell->text, json_is_true(field_at(object, "spec.suspend")) ? "True" : "False");
}

static void fill_active(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    buf_printf(&cell->text, "%zu", json_array_size(field_at(object, "status.active")));
}

static void fill_last(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    const char *last = field_text(object, "status.lastScheduleTime");
    char text[WHEN_TEXT_BYTES_MAX];
    if (last[0] != '\0')
        buf_append_text(&cell->text, when_format_age(last, now_wall_ms, text));
}

/* A jobTemplate has the same layout as a Job. */
static void fill_containers(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    spec_cell_containers(field_at(object, "spec.jobTemplate"), now_wall_ms, cell);
}

static void fill_images(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    spec_cell_images(field_at(object, "spec.jobTemplate"), now_wall_ms, cell);
}

static const struct spec_column columns[] = {
    {"Schedule", "string", false, NULL, "spec.schedule"},
    {"Timezone", "string", false, NULL, "spec.timeZone"},
    {"Suspend", "string", false, fill_suspend, NULL},
    {"Active", "integer", false, fill_active, NULL},
    {"Last Schedule", "string", false, fill_last, NULL},
    SPEC_COLUMN_AGE,
    {"Containers", "string", true, fill_containers, NULL},
    {"Images", "string", true, fill_images, NULL},
};

static const char *const pod_keys[] = {"spec", "jobTemplate", "spec", "template", NULL};

const struct spec_kind_info spec_kind_cronjob = {
    .kind = SPEC_KIND_CRONJOB,
    .group = "batch",
    .version = "v1",
    .api_version = "batch/v1",
    .name = "CronJob",
    .plural = "cronjobs",
    .singular = "cronjob",
    .short_name = "cj",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .pod_keys = pod_keys,
    .pods_by_others = true,
    .decode = decode,
    .schema = &schema,
    SPEC_LIST(columns),
};
