#include "src/core/controllers/state/progress_records.h"

#include <inttypes.h>
#include <stdio.h>

#include "model/object/owner.h"
#include "src/core/controllers/state/workloads.h"

/* Maximum length of the name prefix, leaving room for a UID and a suffix. */
#define NAME_CHARS_MAX 200

bool progress_key_of(const struct control_workload *workload, struct progress_name name,
                     struct model_key *ret_key)
{
    if (!model_key_parse(workload->key, ret_key))
        return false;
    ret_key->name[NAME_CHARS_MAX] = '\0';
    model_progress_key(ret_key, MODEL_KIND_JOBPROGRESS, workload->uid);
    size_t chars = strlen(ret_key->name);
    if (name.ordinal != NO_SLOT)
        snprintf(ret_key->name + chars, sizeof(ret_key->name) - chars, ".%s%" PRIu32,
                 name.is_permit ? "p" : "", name.ordinal);
    return true;
}

const struct store_object *progress_of_object(const struct store *store, enum model_kind kind,
                                              const struct model_key *owner,
                                              const uint8_t uid[static 16])
{
    struct model_key key = *owner;
    model_progress_key(&key, kind, uid);
    return store_object(store, MODEL_KEY_TEXT(&key));
}

const struct store_object *progress_read(const struct store *store,
                                         const struct control_workload *workload,
                                         struct progress_name name)
{
    struct model_key key;
    return progress_key_of(workload, name, &key) ? store_object(store, MODEL_KEY_TEXT(&key)) : NULL;
}
