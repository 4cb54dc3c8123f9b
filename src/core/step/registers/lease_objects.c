/* Decides when a Lease object is garbage (proto/registers.md 6.5). */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "shoal/leases.h"
#include "src/core/step/core_internal.h"

bool core_outlived_namespace(const struct core *core, struct bytes namespace_name,
                             wall_ms_t written_wall_ms)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "namespaces//%.*s", BYTES_ARGS(namespace_name));
    uint64_t deleted_hlc = store_last_deletion(core->store, key);
    const struct store_object *current = store_raw_object(core->store, key);
    /* The name may have been used again, and an earlier Namespace may be deleted late, for example
     * after a partition. Its tombstone is then newer than Leases that belong to the current
     * Namespace. If there is a current one, the Lease must therefore also predate its creation. */
    return deleted_hlc != 0 && (current == NULL || (hlc_wall_ms(deleted_hlc) >= written_wall_ms &&
                                                    current->created_wall_ms >= written_wall_ms));
}

static bool has_lost_owners(const struct core *core, struct bytes object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(object, owners);
    for (size_t i = 0; i < count; i++)
        if (!store_is_deleted(core->store, owners[i].key, owners[i].uid))
            return false;
    return count > 0 && !model_deletion_of(object).has_finalizers;
}

bool core_lease_is_orphaned(const struct core *core, struct bytes key,
                            const struct wire_register_value *value)
{
    const uint8_t *name = key.data + strlen("leases/");
    const uint8_t *end = memchr(name, '/', key.size_bytes - strlen("leases/"));
    const struct bytes namespace_name = {name, end != NULL ? (size_t)(end - name) : 0};
    return core_outlived_namespace(core, namespace_name, value->lease.renewed_wall_ms) ||
           has_lost_owners(core, core_lease_object(value));
}
