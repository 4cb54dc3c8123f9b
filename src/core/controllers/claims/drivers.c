#include "claims/drivers.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "claims/matching.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_search.h"
#include "model/encoding/json_slice.h"
#include "model/object/status_register.h"
#include "model/object/storage_class.h"
#include "model/units/quantity.h"
#include "placement/eligibility.h"

/* Returns a member of the spec of a cluster-scoped object. */
static struct bytes spec_member(const struct store *store, enum model_kind kind, const char *name,
                                const char *member)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = model_key_set(&key, kind, "", name)
                                            ? store_object(store, model_key_format(&key, text))
                                            : NULL;
    return object != NULL ? slice_member(slice_from_member(object->body, "spec"), member)
                          : (struct bytes){.size_bytes = 0};
}

bool driver_requires_attachment(const struct store *store, const char *driver)
{
    return !bytes_equal_string(spec_member(store, MODEL_KIND_CSIDRIVER, driver, "attachRequired"),
                               "false");
}

bool driver_of(const struct store_object *object,
               char ret_driver[static MODEL_DRIVER_CHARS_MAX + 1])
{
    if (object == NULL)
        return false;
    if (slice_text(slice_member(object->body, "provisioner"), ret_driver,
                   MODEL_DRIVER_CHARS_MAX + 1))
        return model_provisioner_is_external(ret_driver);
    const struct bytes source = slice_member(slice_from_member(object->body, "spec"), "csi");
    return slice_text(slice_member(source, "driver"), ret_driver, MODEL_DRIVER_CHARS_MAX + 1) &&
           model_driver_is_external(ret_driver);
}

/* ---- Nodes */

int64_t driver_volumes_max(const struct store *store, const char *driver,
                           const struct wire_member *member)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    (void)snprintf(name, sizeof(name), "%.*s", (int)member->name.size_bytes,
                   (const char *)member->name.data);
    json_auto_t *drivers = slice_parse(spec_member(store, MODEL_KIND_CSINODE, name, "drivers"));
    const json_t *entry = field_find(drivers, "name", driver);
    return entry != NULL ? field_number(entry, "allocatable.count", INT64_MAX) : -1;
}

struct capacity_search {
    const struct driver_need *need;
    const struct wire_member *member;
    bool is_found;
};

static bool find_capacity(void *context, const struct store_object *object)
{
    struct capacity_search *search = context;
    const char *class = strrchr(search->need->class->key, '/') + 1;
    struct model_pv offer = {.memory = NULL};
    search->is_found = model_json_contains(object->body, class, 0) &&
                       model_capacity_decode(object->body, &offer) &&
                       strcmp(offer.class, class) == 0 &&
                       offer.size_bytes >= search->need->size_bytes &&
                       place_matches_node(&offer.where, search->member);
    model_pv_fini(&offer);
    return !search->is_found;
}

bool driver_allows(const struct store *store, const struct driver_need *need,
                   const struct wire_member *member, char reason[static PLACE_REASON_BYTES])
{
    struct capacity_search search = {.need = need, .member = member};
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    if (driver_volumes_max(store, need->driver, member) < 0) {
        (void)snprintf(reason, PLACE_REASON_BYTES, "CSI driver %s is not registered on the node",
                       need->driver);
        return false;
    }
    if (need->class == NULL ||
        !bytes_equal_string(
            spec_member(store, MODEL_KIND_CSIDRIVER, need->driver, "storageCapacity"), "true"))
        return true;
    store_each_object(store, model_key_prefix(&model_kind_csistoragecapacity, NULL, prefix),
                      find_capacity, &search);
    if (!search.is_found)
        (void)snprintf(reason, PLACE_REASON_BYTES,
                       "CSI driver %s reports too little free storage for the node", need->driver);
    return search.is_found;
}

/* ---- Volumes */

const struct store_object *driver_volume_of(const struct store *store,
                                            const struct store_object *pvc)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    const struct store_object *binding = pv_binding_or_reservation(store, pvc);
    return binding != NULL && model_binding_is_external(binding->body) &&
                   model_binding_read_volume(binding->body, name)
               ? pv_find(store, name)
               : NULL;
}

const struct store_object *driver_status_of(const struct store *store,
                                            const struct store_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_status_key_of(object->key, object->uid, key) ? store_object(store, key) : NULL;
}

json_t *driver_read_status(const struct store *store, const struct store_object *object)
{
    const struct store_object *stored = driver_status_of(store, object);
    return stored != NULL ? slice_parse(slice_member(stored->body, "status")) : NULL;
}

uint64_t driver_pending_expansion(const struct store *store, const struct store_object *pvc)
{
    const struct store_object *pv = driver_volume_of(store, pvc);
    json_auto_t *status = pv != NULL ? driver_read_status(store, pvc) : NULL;
    uint64_t size_bytes = 0, volume_bytes = 0;
    if (field_find(json_object_get(status, "conditions"), "type", "FileSystemResizePending") ==
        NULL)
        return 0;
    json_auto_t *volume = model_body_parse(pv->body);
    (void)model_quantity_parse_whole(field_text(status, "capacity.storage"), &size_bytes);
    (void)model_quantity_parse_whole(field_text(volume, "spec.capacity.storage"), &volume_bytes);
    return volume_bytes > size_bytes ? volume_bytes : 0; /* The new size may arrive later. */
}
