/* Finds Swarm's templates, such as {{.Task.Slot}}. The node expands them, because only it knows
 * their values. */
#include "base/json_foreach.h"
#include "model/pod/compose_settings.h"
#include "model/pod/task_template.h"
#include "src/cli/compose/convert/convert.h"

bool templates_are_in(const char *text)
{
    return model_template_classify(text) != MODEL_TEMPLATE_NONE;
}

/* Returns true if the text has templates, and the node can expand them. */
static bool check_templates(struct service *service, const char *text,
                            const struct model_path *path)
{
    const enum model_template_use use = model_template_classify(text);
    if (use == MODEL_TEMPLATE_UNSUPPORTED)
        source_error(service->source, path,
                     "this template is not supported; use only {{.Task.Slot}}, {{.Task.Name}}, "
                     "{{.Task.ID}}, {{.Service.Name}}, {{.Service.ID}}, {{.Node.Hostname}} and "
                     "{{.Node.ID}}");
    return use == MODEL_TEMPLATE_SUPPORTED;
}

static void reject_in_volumes(struct service *service, const struct model_path *path)
{
    const json_t *entries = json_object_get(service->model, "volumes");
    json_t *volumes = json_object_get(service->conversion->project->model, "volumes");
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        const json_t *volume = json_object_get(volumes, field_text(entry, "source"));
        if (templates_are_in(field_text(entry, "source")) ||
            templates_are_in(field_text(entry, "target")) ||
            templates_are_in(field_text(volume, "name")) ||
            templates_are_in(field_text(volume, "driver_opts.device")))
            source_error(service->source, MODEL_PATH_INDEX(path, i),
                         "a template in a volume is not supported; define one service and volume "
                         "for each replica, or write a StatefulSet");
    }
}

void templates_convert(struct service *service, const struct model_path *path)
{
    json_t *hostname = json_object_get(service->model, "hostname");
    JSON_OBJECT_FOREACH (name, value, json_object_get(service->model, "environment")) {
        if (check_templates(service, json_text(value),
                            MODEL_PATH_KEY(MODEL_PATH_KEY(path, "environment"), name)))
            put(service->pod_annotations, MODEL_ANNOTATION_EXPAND_TEMPLATES, json_string("true"));
    }
    if (check_templates(service, json_text(hostname), MODEL_PATH_KEY(path, "hostname"))) {
        put(service->pod_annotations, MODEL_ANNOTATION_HOSTNAME_TEMPLATE, json_incref(hostname));
        source_note(service->source, MODEL_PATH_KEY(path, "hostname"),
                    "other pods cannot resolve a host name from a template; use tasks.%s",
                    service->name);
    }
    reject_in_volumes(service, MODEL_PATH_KEY(path, "volumes"));
}
