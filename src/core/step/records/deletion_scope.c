/* Limits a deletion to the objects that its writer has seen (docs/adr/0081). */
#include "src/core/step/records/deletion_scope.h"

#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "src/core/step/records/records.h"

static const uint8_t *namespace_uid_of(const struct core *core, const char *object_key,
                                       const char *creator_key)
{
    struct model_key key, namespace;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!model_key_parse(object_key, &key) || key.namespace_name[0] == '\0' ||
        !model_key_set(&namespace, MODEL_KIND_NAMESPACE, "", key.namespace_name))
        return NULL;
    if (creator_key != NULL && store_raw_object(core->store, creator_key) != NULL)
        return store_namespace_uid(core->store, creator_key);
    const struct store_object *object =
        store_raw_object(core->store, model_key_format(&namespace, text));
    return object != NULL ? object->uid : NULL;
}

void deletion_scope_set(const struct core *core, const struct control_write *controller,
                        struct store_request *write)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    write->scope = WIRE_TOMBSTONE_SCOPE_UID;
    const struct store_object *current = store_raw_object(core->store, write->key);
    if (current != NULL && write->verb == STORE_DELETE)
        write->mark = write->orphans || model_deletion_of(current->body).orphans
                          ? WIRE_DELETION_MARK_ORPHANS
                          : WIRE_DELETION_MARK_DELETES;
    if (current != NULL)
        return;
    /* A new object records the UID of its Namespace. A controller may create it for an owner whose
     * Namespace object has not reached this node yet, so take the UID from that owner. */
    const char *creator_key = controller != NULL ? controller->creator_key : NULL;
    if (controller != NULL && creator_key == NULL && model_owners_of(write->body, owners) > 0)
        creator_key = owners[0].key;
    write->namespace_uid = namespace_uid_of(core, write->key, creator_key);
}

void deletion_scope_discard_duplicates(struct core *core, const char *key,
                                       const uint8_t uid[static 16], uint64_t hlc)
{
    struct store_change change;
    while (store_discard_duplicate(core->store, core->now, key, uid, hlc, &change))
        record_changed(core, &change);
}
