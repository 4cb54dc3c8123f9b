/* Serializes the writes that raise the usage of a namespace's ResourceQuotas (shoal/quotas.h).
 * Otherwise two nodes could each admit a write that needs the last unit. */
#include <string.h>

#include "base/text.h"
#include "model/kind.h"
#include "shoal/coordinator.h"
#include "shoal/quotas.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"
#include "store/count.h"

bool core_has_quota(const struct core *core, const char *namespace_name)
{
    return namespace_name[0] != '\0' && strlen(namespace_name) <= MODEL_NAMESPACE_CHARS_MAX &&
           store_count_objects(core->store,
                               MODEL_KEY_PREFIX(&model_kind_resourcequota, namespace_name), 1) > 0;
}

uint64_t core_quota_coordinator(const struct core *core, const char *namespace_name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    return model_key_set(&key, model_kind_namespace.kind, "", namespace_name)
               ? core_coordinator(core, model_key_format(&key, text))
               : core->node;
}

bool core_quota_has_open_charge(const struct core *core, const char *namespace_name)
{
    for (size_t i = 0; i < core->commits->count; i++) {
        const struct commit *commit = core->commits->items[i];
        struct model_key key;
        if (commit->request.charges_quota && commit->phase < COMMIT_REPLICATING &&
            model_key_parse(commit->key, &key) && string_equal(key.namespace_name, namespace_name))
            return true;
    }
    return deferred_charges_quota(core, namespace_name) || commits_are_starting(core);
}
