/* Restores or discards the objects that were set aside (replication/deletion_archive.c). */
#include "src/core/step/records/records.h"
#include "src/core/step/writes/writes.h"
#include "store/archive.h"

static void discard(struct core *core, const char *key)
{
    struct store_change change;
    store_set_aside_discard(core->store, key, &change);
    record_changed(core, &change);
}

/* Recreates a set-aside object. The copy is kept if the creation fails. */
static void restore(struct core *core, const struct core_request *request, struct bytes body)
{
    struct core_request creation = *request;
    bool existed = store_raw_object(core->store, request->key) != NULL;
    creation.verb = CORE_CREATE;
    creation.body = body;
    request_take(core, &creation);
    if (!existed && store_raw_object(core->store, request->key) != NULL)
        discard(core, request->key);
}

bool archive_take_request(struct core *core, const struct core_request *request)
{
    if (request->verb != CORE_SET_ASIDE_RESTORE && request->verb != CORE_SET_ASIDE_DISCARD)
        return false;
    const struct store_object *copy = store_set_aside_find(core->store, request->key);
    const struct bytes nothing = {.data = NULL};
    if (request->verb == CORE_SET_ASIDE_DISCARD && (copy != NULL || request->key[0] == '\0')) {
        discard(core, request->key);
        effects_reply(core->effects, request->id, ERROR_NONE, nothing, "%s", "");
    } else if (copy != NULL) {
        restore(core, request, copy->body);
    } else {
        effects_reply(core->effects, request->id, ERROR_NOT_FOUND, nothing,
                      "%s is not set aside on this node; see `shoal admin set-aside list`",
                      request->key);
    }
    return true;
}
