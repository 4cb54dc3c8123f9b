/* Detects the volume bindings of deleted PVCs. Each binding is stored in a register: a value that
 * changes only with the consent of a majority of the voters (proto/registers.md). */
#include "src/core/step/registers/binding_registers.h"

#include "model/object/binding_register.h"
#include "src/core/step/core_internal.h"

/* Keeps the binding if a new PVC has the deleted PVC's name, because the new PVC may inherit it. */
bool bindings_is_obsolete(const struct core *core, struct bytes key, struct bytes value)
{
    struct model_binding_holder holder;
    if (!model_binding_holder(key, value, &holder))
        return false;
    const char *pvc = store_key_of_uid(core->store, holder.key_prefix, holder.uid);
    return pvc != NULL && store_is_deleted(core->store, pvc, holder.uid) &&
           store_raw_object(core->store, pvc) == NULL;
}
