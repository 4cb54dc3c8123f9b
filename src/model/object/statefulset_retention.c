#include "model/object/statefulset_retention.h"

#include <string.h>

#include "base/bytes.h"
#include "model/encoding/json_slice.h"
#include "model/kind.h"

bool model_retains_pvcs(const char *key, struct bytes canonical)
{
    if (canonical.size_bytes == 0 || model_key_kind(key) != &model_kind_statefulset)
        return false;
    const struct bytes spec = slice_from_member(canonical, "spec");
    const struct bytes policy = slice_member(spec, "persistentVolumeClaimRetentionPolicy");
    return slice_item(slice_member(spec, "volumeClaimTemplates"), 0).size_bytes > 0 &&
           !bytes_equal_string(slice_member(policy, "whenDeleted"), "\"Delete\"");
}

bool model_is_named_after_set(const char *key, const char *set_key)
{
    struct model_key pvc, set;
    if (model_key_kind(key) != &model_kind_persistentvolumeclaim || !model_key_parse(key, &pvc) ||
        !model_key_parse(set_key, &set))
        return false;
    const char *ordinal = strrchr(pvc.name, '-');
    const size_t set_chars = strlen(set.name);
    if (ordinal == NULL || (size_t)(ordinal - pvc.name) <= set_chars ||
        ordinal[1 + strspn(ordinal + 1, "0123456789")] != '\0')
        return false;
    const char *name = ordinal - set_chars;
    return name[-1] == '-' && memcmp(name, set.name, set_chars) == 0;
}
