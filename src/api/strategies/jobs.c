/* What Jobs add to a write. */

#include "kinds/jobs.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/job.h"
#include "model/object/owner.h"
#include "model/pod/identity.h"
#include "request/request.h"
#include "shoal/features.h"
#include "shoal/quarantine.h"
#include "strategies.h"

/* Undoes `job_enrich` in a Job that a client sends back, because its template is immutable. */
bool job_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    static const char *const names[] = {MODEL_LABEL_CONTROLLER_UID,
                                        MODEL_LABEL_CONTROLLER_UID_LEGACY};
    char text[MODEL_KEY_TEXT_BYTES_MAX], uid[MODEL_UID_TEXT_BYTES];
    struct model_key key;
    struct core_object object;
    if (path->name == NULL || !model_key_of(&key, path->kind, path->namespace_name, path->name) ||
        !core_raw_object(request->api->host.core, model_key_format(&key, text), &object))
        return true;
    json_auto_t *stored = object_stored(request->api, text);
    json_auto_t *shown = json_string(model_uid_format(object.uid, uid));
    json_t *labels = field_at(json, JOB_TEMPLATE_LABELS);
    if (field_at(stored, "metadata.labels") == NULL &&
        json_equal(field_at(json, "metadata.labels"), labels))
        (void)json_object_del(json_object_get(json, "metadata"), "labels");
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        json_t *before = json_object_get(field_at(stored, JOB_TEMPLATE_LABELS), names[i]);
        if (!json_equal(json_object_get(labels, names[i]), shown))
            continue;
        if (before != NULL)
            (void)json_object_set(labels, names[i], before);
        else
            (void)json_object_del(labels, names[i]);
    }
    return true;
}

bool job_admit(struct api_request *request, const struct model_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (core_all_support(request->api->host.core, CORE_FEATURE_JOB_POLICIES))
        return true;
    json_auto_t *json =
        model_body_parse((struct bytes){(const uint8_t *)object->canonical, object->size_bytes});
    json_auto_t *stored = object_stored(request->api, model_key_format(&object->key, key));
    const char *path =
        field_at(json, "spec.jobTemplate") != NULL ? "spec.jobTemplate.spec" : "spec";
    const json_t *spec = field_at(json, path), *before = field_at(stored, path);
    const char *field = NULL;
    /* An object that has the field stays writable, so that its finalizers can be removed. */
    if (model_job_is_external(spec) && !model_job_is_external(before))
        field = "managedBy";
    else if (field_at(spec, "successPolicy") != NULL && field_at(before, "successPolicy") == NULL)
        field = "successPolicy";
    if (field != NULL)
        respond_failure(request, 422, "Invalid", NULL,
                        "%s.%s: not supported until all nodes are upgraded", path, field);
    return field == NULL;
}
