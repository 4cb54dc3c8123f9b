/* batch/v1 CronJob: creates Jobs on a schedule. */
#include <string.h>

#include "model/units/timestamp.h"
#include "src/model/decode/template.h"
#include "src/model/kinds/common.h"

/* Maximum CronJob name length. Its Jobs' names add "-" and a timestamp, and must fit in a label. */
#define NAME_CHARS_MAX 52

void model_check_cron_job(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    const char *name = model_json_text(json_object_get(object, "metadata"), "name");
    if (name != NULL && strlen(name) > NAME_CHARS_MAX)
        model_check_report(
            checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "name"), MODEL_REASON_INVALID,
            "must be at most %d characters: it is the prefix of its Jobs' names", NAME_CHARS_MAX);
}

/* A suspended CronJob decodes to 0 replicas. As a result, users can suspend a privileged CronJob
 * without administrator rights. */
static void decode(struct derivation *decoder, struct bytes text, struct model_workload *workload)
{
    KUBE_LOCAL(cron_job_spec, spec, text);
    derive_template(decoder, spec->job_template->spec->template, spec->invalid_field,
                    NO_SLOT_CLAIMS, workload);
    workload->replicas = !spec->suspend;
}

void model_check_job_template_spec(struct model_checker *checker, json_t *object,
                                   const struct model_path *path)
{
    const struct model_path *spec = MODEL_PATH_KEY(path, "spec");
    if (field_at(object, "spec.selector") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(spec, "selector"), MODEL_REASON_INVALID,
                           "is generated for each Job; remove it");
    if (field_true(object, "spec.manualSelector"))
        model_check_report(checker, MODEL_PATH_KEY(spec, "manualSelector"),
                           MODEL_REASON_NOT_SUPPORTED, "must be false in a CronJob");
}

static void fill_suspend(const json_t *object, struct model_cell *cell)
{
    buf_append_text(&cell->text, json_is_true(field_at(object, "spec.suspend")) ? "True" : "False");
}

static void fill_active(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%zu", json_array_size(field_at(object, "status.active")));
}

static void fill_last(const json_t *object, struct model_cell *cell)
{
    const char *last = field_text(object, "status.lastScheduleTime");
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    if (last[0] != '\0')
        buf_append_text(&cell->text, timestamp_format_age(last, cell->now_wall_ms, text));
}

/* Reuses the Job's column, because a jobTemplate has the same layout as a Job. */
static void fill_containers(const json_t *object, struct model_cell *cell)
{
    model_cell_containers(field_at(object, "spec.jobTemplate"), cell);
}

static void fill_images(const json_t *object, struct model_cell *cell)
{
    model_cell_images(field_at(object, "spec.jobTemplate"), cell);
}

static void fill_selector(const json_t *object, struct model_cell *cell)
{
    model_cell_selector(field_at(object, "spec.jobTemplate"), cell);
}

static const struct model_column columns[] = {
    {"Schedule", "string", false, NULL, "spec.schedule"},
    {"Timezone", "string", false, NULL, "spec.timeZone"},
    {"Suspend", "boolean/string", false, fill_suspend, NULL},
    {"Active", "integer", false, fill_active, NULL},
    {"Last Schedule", "string", false, fill_last, NULL},
    MODEL_COLUMN_AGE,
    {"Containers", "string", true, fill_containers, NULL},
    {"Images", "string", true, fill_images, NULL},
    {"Selector", "string", true, fill_selector, NULL},
};

static const char *const pod_keys[] = {"spec", "jobTemplate", "spec", "template", NULL};

const struct model_kind_info model_kind_cronjob = {
    .kind = MODEL_KIND_CRONJOB,
    MODEL_GROUP_VERSION("batch", "v1"),
    .name = "CronJob",
    .plural = "cronjobs",
    .singular = "cronjob",
    .short_name = "cj",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .pod_keys = pod_keys,
    .has_indirect_pods = true,
    .decode = decode,
    .schema = &model_schema_cron_job,
    MODEL_LIST(columns),
};
