#include "src/core/controllers/volumes/csi/drivers.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/object/status_register.h"
#include "model/object/storage_class.h"
#include "model/units/quantity.h"
#include "placement/eligibility.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/volumes/pv_matching.h"

static const struct store_object *cluster_object(const struct store *store, enum model_kind kind,
                                                 const char *name)
{
    return object_named(store, kind, "", name);
}

static const struct kube_csi_driver_spec *driver_spec(const struct store *store, const char *driver)
{
    return KUBE_OF(csi_driver, cluster_object(store, MODEL_KIND_CSIDRIVER, driver))->spec;
}

bool driver_requires_attachment(const struct store *store, const char *driver)
{
    return driver_spec(store, driver)->attach_required;
}

bool driver_of(const struct store_object *object,
               char ret_driver[static MODEL_DRIVER_CHARS_MAX + 1])
{
    if (object == NULL)
        return false;
    const bool is_class = KUBE_OF(storage_class, object)->provisioner[0] != '\0';
    const char *name = is_class ? KUBE_OF(storage_class, object)->provisioner
                                : KUBE_OF(persistent_volume, object)->spec->csi->driver;
    snprintf(ret_driver, MODEL_DRIVER_CHARS_MAX + 1, "%s",
             strlen(name) <= MODEL_DRIVER_CHARS_MAX ? name : "");
    return is_class ? model_provisioner_is_external(ret_driver)
                    : model_driver_is_external(ret_driver);
}

/* ---- Nodes */

int64_t driver_volumes_max(const struct store *store, const char *driver,
                           const struct wire_member *member)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    TEXT_FORMAT(name, "%.*s", BYTES_ARGS(member->name));
    const struct kube_csi_node *node =
        KUBE_OF(csi_node, cluster_object(store, MODEL_KIND_CSINODE, name));
    const struct kube_csi_node_driver *entry = KUBE_FIND(node->spec->drivers, name, driver);
    if (entry == NULL)
        return -1;
    return entry->allocatable->has_count ? entry->allocatable->count : INT64_MAX;
}

static bool offers_capacity(const struct kube_csi_storage_capacity *offer,
                            const struct driver_need *need, const struct wire_member *member)
{
    const struct kube_label_selector *topology = offer->node_topology;
    const char *size =
        offer->has_maximum_volume_size ? offer->maximum_volume_size : offer->capacity;
    uint64_t size_bytes = 0;
    if (offer->invalid_field != NULL || !topology->is_set ||
        !string_equal(offer->storage_class_name, model_key_name(need->class->key)) ||
        model_quantity_parse_whole(size, &size_bytes) != MODEL_QUANTITY_OK ||
        size_bytes < need->size_bytes)
        return false;
    KUBE_FOREACH (item, topology->match_expressions)
        if (!pv_node_meets(member, item->key, item->operator, item->values))
            return false;
    return place_matches_node(&(struct model_workload){.node_selector = topology->match_labels},
                              member);
}

bool driver_allows(const struct store *store, const struct driver_need *need,
                   const struct wire_member *member, struct place_reason *reason)
{
    if (driver_volumes_max(store, need->driver, member) < 0) {
        place_reason_set(reason, CAUSE_DRIVER_UNREGISTERED,
                         "CSI driver %s is not registered on the node", need->driver);
        return false;
    }
    if (need->class == NULL || !driver_spec(store, need->driver)->storage_capacity)
        return true;
    STORE_OBJECTS_FOREACH (offer, store, MODEL_KEY_PREFIX(&model_kind_csistoragecapacity, NULL))
        if (offers_capacity(KUBE_OF(csi_storage_capacity, offer), need, member))
            return true;
    place_reason_set(reason, CAUSE_OTHER,
                     "CSI driver %s reports too little free storage for the node", need->driver);
    return false;
}

/* ---- Volumes */

const struct store_object *driver_volume_of(const struct store *store,
                                            const struct store_object *pvc)
{
    const struct kube_volume_binding_spec *binding =
        KUBE_OF(volume_binding, pv_binding_or_reservation(store, pvc))->spec;
    return binding->external ? pv_find(store, binding->volume) : NULL;
}

const struct store_object *driver_status_of(const struct store *store,
                                            const struct store_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_status_key_of(object->key, object->uid, key) ? store_object(store, key) : NULL;
}

const struct kube_driver_status *driver_read_status(const struct store *store,
                                                    const struct store_object *object)
{
    return KUBE_OF(driver_record, object != NULL ? driver_status_of(store, object) : NULL)->status;
}

uint64_t driver_pending_expansion(const struct store *store, const struct store_object *pvc)
{
    const struct store_object *pv = driver_volume_of(store, pvc);
    const struct kube_driver_status *status = driver_read_status(store, pv != NULL ? pvc : NULL);
    if (KUBE_FIND(status->conditions, type, "FileSystemResizePending") == NULL)
        return 0;
    const uint64_t size_bytes = model_storage_bytes(&status->capacity);
    const uint64_t volume_bytes =
        model_storage_bytes(&KUBE_OF(persistent_volume, pv)->spec->capacity);
    return volume_bytes > size_bytes ? volume_bytes : 0; /* The new size may arrive later. */
}
