/* Extended resources that clients add to status.capacity of a Node. The node reads them from the
 * stored status and announces them like its devices, so for a moment after a write, the computed
 * capacity is out of date. A removed resource is therefore stored as null, which hides it. */
#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/encoding/json_field.h"
#include "model/object/status_register.h"
#include "src/api/status/status.h"

bool capacity_check(struct api_request *request, const struct resource_path *path,
                    const json_t *object, json_t *status)
{
    size_t count = 0;
    bool grows = false;
    JSON_OBJECT_FOREACH (name, quantity, json_object_get(status, "capacity")) {
        if (!model_is_extended_resource(name))
            continue;
        if (!model_extended_resource_count(json_text(quantity), &(uint32_t){0})) {
            respond_failure(request, 422, "Invalid", NULL,
                            "status.capacity[%s]: must be an integer below 2^32", name);
            return false;
        }
        grows = grows || json_object_get(field_at(object, "status.capacity"), name) == NULL;
        count++;
    }
    if (grows && count > MODEL_EXTENDED_RESOURCES_MAX)
        respond_failure(request, 422, "Invalid", NULL,
                        "status.capacity: must have at most %d extended resources",
                        MODEL_EXTENDED_RESOURCES_MAX);
    return !grows || count <= MODEL_EXTENDED_RESOURCES_MAX;
}

void capacity_keep(const json_t *shown, const json_t *stored, const json_t *written, json_t *kept)
{
    json_t *before = json_object_get(stored, "capacity"), *capacity = json_object();
    JSON_OBJECT_FOREACH (name, quantity, before) {
        if (!json_is_null(quantity))
            json_object_set_new(capacity, name, json_null());
    }
    JSON_OBJECT_FOREACH (name, quantity, json_object_get(written, "capacity")) {
        bool is_device = json_object_get(before, name) == NULL &&
                         json_object_get(json_object_get(shown, "capacity"), name) != NULL;
        if (model_is_extended_resource(name) && !is_device)
            json_object_set(capacity, name, quantity);
    }
    if (json_object_size(capacity) > 0)
        json_object_set(kept, "capacity", capacity);
    json_decref(capacity);
}

void capacity_show(const json_t *stored, json_t *object)
{
    static const char *const maps[] = {"status.capacity", "status.allocatable"};
    JSON_OBJECT_FOREACH (name, quantity, json_object_get(stored, "capacity")) {
        for (size_t i = 0; i < ARRAY_LENGTH(maps); i++)
            if (json_is_null(quantity))
                json_object_del(field_at(object, maps[i]), name);
            else
                json_object_set(field_at(object, maps[i]), name, quantity);
    }
}
