#include "src/features/backups/cli/restore_order.h"

#include <string.h>

#include "base/integer.h"
#include "base/text.h"
#include "model/admission/request.h"
#include "model/decode/address_pool.h"
#include "model/decode/gateway.h"
#include "model/encoding/json_field.h"
#include "src/features/backups/cli/restore_owners.h"

static bool has_owners(const struct backup_object *object)
{
    return field_at(object->json, "metadata.ownerReferences") != NULL ||
           restore_owners_are_pending(object->json);
}

enum restore_stage restore_stage_of(const struct backup_object *object)
{
    const struct model_kind_info *kind = model_kind_info(object->key.kind);
    if (kind->defines_namespace)
        return STAGE_NAMESPACES;
    if (string_equal(kind->group, MODEL_ADMISSION_GROUP))
        return STAGE_ADMISSION;
    if (kind->is_custom)
        return STAGE_CUSTOM;
    if (kind->pod_keys != NULL || kind->jobs != NULL)
        return has_owners(object) ? STAGE_DEPENDENTS : STAGE_WORKLOADS;
    /* A token needs its ServiceAccount, and an autoscaler may be rejected before its target. */
    if (string_equal(field_text(object->json, "type"), BACKUP_TOKEN_SECRET_TYPE) ||
        kind->autoscales)
        return STAGE_DEPENDENTS;
    return STAGE_SETTINGS;
}

/* Without its TLS Secret, an Ingress would order a new certificate. */
static bool uses_secrets(const json_t *ingress)
{
    return true;
}

/* Such a Service could be given the floating address that another one is about to ask for. */
static bool lacks_address(const json_t *service)
{
    return string_equal(field_text(service, "spec.type"), "LoadBalancer") &&
           model_service_floating_annotation(service)[0] == '\0';
}

/* Such a PVC could reserve the PersistentVolume that another one is about to ask for. */
static bool lacks_volume_name(const json_t *pvc)
{
    return field_text(pvc, "spec.volumeName")[0] == '\0';
}

static bool (*const goes_last[MODEL_KINDS_COUNT])(const json_t *object) = {
    [MODEL_KIND_INGRESS] = uses_secrets,
    [MODEL_KIND_PERSISTENTVOLUMECLAIM] = lacks_volume_name,
    [MODEL_KIND_SERVICE] = lacks_address,
};

static uint64_t rank_of(const struct backup_object *object)
{
    enum model_kind kind = object->key.kind;
    if (goes_last[kind] != NULL && goes_last[kind](object->json))
        return MODEL_APPLY_PRIORITY_MAX + 1;
    return MODEL_APPLY_PRIORITY_MAX - (uint64_t)model_kind_info(kind)->apply_priority;
}

/* Returns true for a custom object that an operator would generate again for its owner. */
static bool precedes_owners(const struct backup_object *object)
{
    return model_kind_info(object->key.kind)->is_custom && has_owners(object);
}

/* The order within a stage. Older objects go first, because age decides who gets a host, a route or
 * a port. For objects that precede their owners it is the reverse, because owners are older. */
int restore_compare_objects(const void *left, const void *right)
{
    const struct backup_object *a = *(const struct backup_object *const *)left;
    const struct backup_object *b = *(const struct backup_object *const *)right;
    int order = compare_u64(rank_of(a), rank_of(b));
    if (order == 0)
        order = precedes_owners(b) - precedes_owners(a);
    if (order == 0)
        order = compare_u64(a->created_wall_ms, b->created_wall_ms) * (precedes_owners(a) ? -1 : 1);
    return order != 0 ? order : (a > b) - (a < b);
}

static bool is_gateway(const struct backup_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_gateway_kind_of(model_key_format(&object->key, key)) == MODEL_GATEWAY;
}

/* No order does this for Gateways: they follow their definition, and their age decides on hosts. */
void restore_decline_address(const struct backup_objects *objects,
                             const struct backup_object *object, json_t *json)
{
    const struct model_gateway_address address = model_gateway_address(json);
    const bool is_balancer = !model_kind_info(object->key.kind)->is_custom && lacks_address(json);
    bool declines = json != NULL && is_gateway(object) && address.assigned_ip == 0;
    /* Without its annotation, a private Gateway would become public. */
    if (declines && address.is_wanted && json_array_size(field_at(json, "spec.addresses")) == 0)
        json_object_set_new(field_at(json, "spec"), "addresses",
                            json_pack("[{s:s}]", "type", "IPAddress"));
    for (size_t i = 0; is_balancer && !declines && i < objects->count; i++)
        declines = is_gateway(&objects->items[i]);
    if (declines)
        model_service_set_floating_annotation(json, MODEL_FLOATING_ADDRESS_NONE);
}
