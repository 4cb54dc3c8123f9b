#include "src/core/controllers/state/tenants.h"

#include "base/text.h"
#include "model/admission/grants.h"
#include "model/kind.h"
#include "src/core/controllers/volumes/replication/tracked_volumes.h"

/* Returns true if the namespace of the object `key` is used by tenants. The annotations of a
 * quarantined Namespace cannot be read, so it is assumed to have tenants. */
bool key_has_tenants(const struct store *store, const char *key)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key parsed, namespace_key;
    if (!model_key_parse(key, &parsed) ||
        !model_key_set(&namespace_key, MODEL_KIND_NAMESPACE, NULL, parsed.namespace_name))
        return false;
    const struct store_object *object = store_object(store, model_key_format(&namespace_key, text));
    if (object == NULL)
        return store_quarantined_object(store, text) != NULL;
    return string_equal(
        model_pairs_text(&KUBE_METADATA(object)->annotations, MODEL_ANNOTATION_USED_BY), "tenants");
}

bool keys_share_tenant(const struct store *store, const char *a, const char *b)
{
    return keys_share_namespace(a, b) || (!key_has_tenants(store, a) && !key_has_tenants(store, b));
}
