/* Converts a service with `x-shoal.schedule` to a CronJob (docs/adr/0230). */
#include "base/array.h"
#include "base/json_foreach.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

bool schedule_is_set(const struct service *service, const struct model_path *path)
{
    static const char *const conflicts[] = {"ports", "x-shoal.ingress"};
    const struct model_path *extension = MODEL_PATH_KEY(path, "x-shoal");
    const struct model_path *at = MODEL_PATH_KEY(extension, "schedule");
    if (field_at(service->model, "x-shoal.schedule") == NULL) {
        if (field_at(service->model, "x-shoal.time_zone") != NULL)
            source_error(service->source, MODEL_PATH_KEY(extension, "time_zone"),
                         "requires `schedule`");
        return false;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(conflicts); i++)
        if (field_at(service->model, conflicts[i]) != NULL)
            source_error(service->source, at, "a scheduled service cannot have `%s`", conflicts[i]);
    if (text_is(service->model, "deploy.mode", "global"))
        source_error(service->source, at, "a global service cannot have a schedule");
    JSON_OBJECT_FOREACH (name, other, service->conversion->services)
        if (has_key(json_object_get(other, "depends_on"), service->result->name))
            source_error(service->source, at, "%s cannot depend on a scheduled service", name);
    return true;
}

/* A service has one container at a time, so its runs do not overlap. */
json_t *schedule_spec(const struct service *service)
{
    return json_pack("{s:O, s:O*, s:s, s:{s:O}}", "schedule",
                     field_at(service->model, "x-shoal.schedule"), "timeZone",
                     field_at(service->model, "x-shoal.time_zone"), "concurrencyPolicy", "Forbid",
                     "jobTemplate", "spec", service->workload);
}
