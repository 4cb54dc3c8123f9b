/* Applies a namespace's LimitRanges to objects with a pod template (spec/limitrange.h). */
#include "spec/limitrange.h"

#include <string.h>

#include "api_internal.h"
#include "spec/field.h"
#include "spec/stored.h"

struct visit {
    const struct spec_kind_info *info;
    json_t *document; /* The document to apply defaults to; NULL when checking. */
    const struct spec_object *checked;
    json_t *object;             /* Parsed when the first LimitRange is found. */
    struct spec_issues *issues; /* Results of the check. */
};

static bool look(void *context, const struct brain_object *object)
{
    struct visit *visit = context;
    if (visit->checked != NULL && visit->object == NULL)
        visit->object = spec_stored_parse(visit->checked->canonical, visit->checked->size_bytes);
    json_t *range = spec_stored_parse(object->body.data, object->body.size_bytes);
    if (visit->document != NULL)
        spec_limitrange_complete(range, visit->info, visit->document);
    else
        (void)spec_limitrange_check(range, visit->object, visit->info, visit->issues);
    json_decref(range);
    return true;
}

static void visit_ranges(struct api *api, const char *namespace_name, struct visit *visit)
{
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    brain_each_object(api->host.brain(api->host.context),
                      spec_key_prefix(&spec_kind_limitrange, namespace_name, prefix), look, visit);
}

void limitranges_complete(struct api *api, const struct resource_path *path, json_t *json)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    const char *namespace_name = path->namespace_name[0] != '\0'
                                     ? path->namespace_name
                                     : field_text(json, "metadata.namespace");
    if (path->kind->pod_keys == NULL)
        return;
    /* Keep the defaults of existing pods, so that they are not replaced. */
    if (!path->kind->rolled_out && !path->kind->pods_by_others &&
        spec_key_set(&key, path->kind->kind, namespace_name, field_text(json, "metadata.name"))) {
        json_t *before = object_stored(api, spec_key_format(&key, text));
        if (before != NULL)
            spec_limitrange_keep(before, path->kind, json);
        json_decref(before);
    }
    visit_ranges(api, namespace_name[0] != '\0' ? namespace_name : SPEC_NAMESPACE_DEFAULT,
                 &(struct visit){.info = path->kind, .document = json});
}

bool limitranges_allow(struct api_connection *connection, const struct spec_object *object)
{
    struct spec_issues issues = {.items = NULL};
    struct visit visit = {
        .info = spec_kind_info(object->key.kind), .checked = object, .issues = &issues};
    visit_ranges(connection->api, object->key.namespace_name, &visit);
    bool allowed = issues.errors_count == 0;
    if (!allowed)
        respond_issues(connection, 403, "Forbidden", &issues);
    spec_issues_fini(&issues);
    json_decref(visit.object);
    return allowed;
}
