/* The options of `shoal up` that change the project's model before it is converted. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/project/up.h"

/* Returns the model of a service that has a number of replicas, or NULL. */
static json_t *find_replicated(const struct up *up, const char *option, const char *name,
                               struct error *error)
{
    json_t *model = json_object_get(field_at(up->project.compose->model, "services"), name);
    if (model == NULL)
        error_set(error, ERROR_NOT_FOUND, "--%s: project %s has no active service %s", option,
                  up->project.compose->name, name);
    else if (string_equal(field_text(model, "deploy.mode"), "global") ||
             field_at(model, "x-shoal.schedule") != NULL ||
             field_at(model, "x-shoal.autoscale") != NULL)
        error_set(error, ERROR_INVALID, "--%s: service %s is global, scheduled or autoscaled",
                  option, name);
    else
        return model;
    return NULL;
}

static int set_scale(const struct up *up, const char *text, struct error *error)
{
    const char *equals = strchr(text, '=');
    char *end = NULL;
    const long count = equals != NULL ? strtol(equals + 1, &end, 10) : -1;
    if (count < 0 || count > INT32_MAX || end == equals + 1 || *end != '\0')
        return error_set(error, ERROR_INVALID, "--scale must be SERVICE=COUNT, such as web=3");
    MEM_AUTO char *name = mem_strndup(text, (size_t)(equals - text));
    json_t *model = find_replicated(up, "scale", name, error);
    return model != NULL ? json_object_set_new(model, "scale", json_integer(count)) : -1;
}

/* Compose stops everything at the first exit, so the service is never restarted. */
static int run_once(const struct up *up, const char *name, struct error *error)
{
    json_t *model = find_replicated(up, "exit-code-from", name, error);
    if (model == NULL)
        return -1;
    if (field_number(model, "scale", field_number(model, "deploy.replicas", 1)) == 0)
        return error_set(error, ERROR_INVALID, "--exit-code-from: service %s has no replicas",
                         name);
    json_object_del(json_object_get(model, "deploy"), "restart_policy");
    return json_object_set_new(model, "restart", json_string("no"));
}

int up_override_model(const struct up *up, struct error *error)
{
    const char *awaited = cli_value(up->arguments, "exit-code-from");
    for (size_t i = 0; i < cli_values_count(up->arguments, "scale"); i++)
        if (set_scale(up, cli_value_at(up->arguments, "scale", i), error) < 0)
            return -1;
    return awaited != NULL ? run_once(up, awaited, error) : 0;
}
