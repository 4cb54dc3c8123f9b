#include "src/core/controllers/volumes/colocation.h"

#include <string.h>

#include "base/bytes.h"
#include "model/kind.h"
#include "model/kube/shoal.h"

static struct bytes placement_annotation(const struct store_object *pvc, const char *name)
{
    return bytes_of_string(model_pairs_text(&KUBE_METADATA(pvc)->annotations, name));
}

static const struct store_object *sibling_named(const struct store *store,
                                                const struct store_object *pvc, struct bytes name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const size_t prefix_bytes = (size_t)(strrchr(pvc->key, '/') + 1 - pvc->key);
    if (prefix_bytes + name.size_bytes >= sizeof(text))
        return NULL;
    memcpy(text, pvc->key, prefix_bytes);
    memcpy(text + prefix_bytes, name.data, name.size_bytes);
    text[prefix_bytes + name.size_bytes] = '\0';
    return store_object(store, text);
}

void siblings_find(const struct control_view *view, const struct store_object *pvc,
                   struct siblings *ret_siblings)
{
    const struct bytes list = placement_annotation(pvc, MODEL_ANNOTATION_VOLUME_GROUP);
    ret_siblings->count = ret_siblings->read_bytes = 0;
    for (size_t at = 0;
         at < list.size_bytes && ret_siblings->count < MODEL_VOLUME_GROUP_NAMES_MAX;) {
        const uint8_t *comma = memchr(list.data + at, ',', list.size_bytes - at);
        const size_t end = comma != NULL ? (size_t)(comma - list.data) : list.size_bytes;
        struct sibling *sibling = &ret_siblings->items[ret_siblings->count++];
        *sibling = (struct sibling){.name = {list.data + at, end - at}};
        sibling->pvc = sibling_named(view->store, pvc, sibling->name);
        at = end + 1;
        if (sibling->pvc == NULL)
            continue;
        sibling->is_mutual =
            bytes_equal(list, placement_annotation(sibling->pvc, MODEL_ANNOTATION_VOLUME_GROUP));
        ret_siblings->read_bytes += sibling->pvc->body.size_bytes;
    }
}

const struct control_member *siblings_selected_node(const struct control_view *view,
                                                    const struct store_object *pvc)
{
    const struct bytes name = placement_annotation(pvc, MODEL_ANNOTATION_SELECTED_NODE);
    for (size_t i = 0; i < view->members_count && name.size_bytes > 0; i++)
        if (bytes_equal(view->members[i].record->name, name))
            return &view->members[i];
    return NULL;
}
