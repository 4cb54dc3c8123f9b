/* Removes a Job's generated labels and selector from a write. */

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/pod/identity.h"
#include "shoal/quarantine.h"
#include "src/api/kinds/job_labels.h"
#include "src/api/request/request.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/stages.h"

/* Undoes `job_enrich` in a Job that a client sends back, because its template is immutable. */
bool job_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    static const char *const names[] = {MODEL_LABEL_CONTROLLER_UID,
                                        MODEL_LABEL_CONTROLLER_UID_LEGACY};
    char text[MODEL_KEY_TEXT_BYTES_MAX], uid[MODEL_UID_TEXT_BYTES];
    struct model_key key;
    struct store_object object;
    if (path->name == NULL || !model_key_of(&key, path->kind, path->namespace_name, path->name) ||
        !core_raw_object(request->api->host.core, model_key_format(&key, text), &object))
        return true;
    const json_t *stored = write_stored(request->write);
    json_auto_t *shown = json_string(model_uid_format(object.uid, uid));
    json_t *labels = field_at(json, JOB_TEMPLATE_LABELS);
    if (field_at(stored, "metadata.labels") == NULL &&
        json_equal(field_at(json, "metadata.labels"), labels))
        json_object_del(json_object_get(json, "metadata"), "labels");
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        json_t *before = json_object_get(field_at(stored, JOB_TEMPLATE_LABELS), names[i]);
        if (!json_equal(json_object_get(labels, names[i]), shown))
            continue;
        if (before != NULL)
            json_object_set(labels, names[i], before);
        else
            json_object_del(labels, names[i]);
    }
    return true;
}
