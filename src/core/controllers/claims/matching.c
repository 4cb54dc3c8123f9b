#include "claims/matching.h"

#include <stdio.h>
#include <string.h>

#include "model/object/owner.h"
#include "model/object/volume.h"
#include "placement/eligibility.h"

struct search {
    const struct control_view *view;
    struct model_claim pvc;
    struct model_key key;
    char uid[MODEL_UID_TEXT_BYTES];
    /* The name of the volume that would be provisioned for the PVC. */
    char own_volume[MODEL_NAME_CHARS_MAX + 1];
    uint64_t best_bytes;
    const char *best_key; /* Points into the store. */
    bool class_has_pvs;   /* The class has user-defined PersistentVolumes. */
    const char *volume;   /* The volume whose binding `note_holder` searches for. */
    bool is_held;
    size_t read_bytes;
};

static bool note_holder(void *context, const struct store_object *object)
{
    struct search *search = context;
    struct model_binding binding;
    search->read_bytes += object->body.size_bytes;
    search->is_held =
        model_binding_read(object->body, &binding) && strcmp(binding.volume, search->volume) == 0;
    return !search->is_held;
}

static bool is_held(struct search *search, const char *volume)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    search->volume = volume;
    search->is_held = false;
    store_each_object(search->view->store,
                      model_key_prefix(&model_kind_volumebinding, NULL, prefix), note_holder,
                      search);
    return search->is_held;
}

static bool is_somewhere(const struct control_view *view, const struct model_pv *pv)
{
    for (size_t i = 0; i < view->members_count; i++)
        if (place_matches_node(&pv->where, view->members[i].record))
            return true;
    return false;
}

/* Returns true if the PVC may reuse a retained volume. Because the volume holds another PVC's data,
 * the PVC must name the volume or the volume must name the PVC. */
static bool is_handed_on(const struct search *search, const struct model_pv *pv)
{
    return strcmp(pv->name, search->own_volume) != 0 &&
           (search->pvc.volume[0] != '\0' || pv->claim_name[0] != '\0');
}

static bool note_pv(void *context, const struct store_object *object)
{
    struct search *search = context;
    struct model_pv pv;
    search->read_bytes += object->body.size_bytes;
    if (!model_pv_decode(object->body, &pv))
        return true;
    bool same_class = !pv.is_provisioned && strcmp(pv.class, search->pvc.class) == 0;
    search->class_has_pvs = search->class_has_pvs || (same_class && pv.class[0] != '\0');
    if ((same_class || is_handed_on(search, &pv)) &&
        model_pv_fits(&pv, &search->pvc, &search->key, search->uid) &&
        (search->best_key == NULL || pv.size_bytes < search->best_bytes) &&
        is_somewhere(search->view, &pv) && !is_held(search, pv.name)) {
        search->best_bytes = pv.size_bytes;
        search->best_key = object->key;
    }
    model_pv_fini(&pv);
    return true;
}

void pv_choose(const struct control_view *view, const struct store_object *pvc,
               struct pv_choice *ret_choice)
{
    struct search search = {.view = view};
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    *ret_choice = (struct pv_choice){.kind = PV_NONE, .read_bytes = pvc->body.size_bytes};
    if (!model_claim_decode(pvc->body, &search.pvc) || !model_key_parse(pvc->key, &search.key))
        return;
    if (search.pvc.adopts) {
        ret_choice->adopts = true;
        model_claim_fini(&search.pvc);
        return;
    }
    if (search.pvc.source[0] != '\0') {
        ret_choice->kind = PV_COPY;
        (void)snprintf(ret_choice->source, sizeof(ret_choice->source), "%s", search.pvc.source);
        model_claim_fini(&search.pvc);
        return;
    }
    (void)model_uid_format(pvc->uid, search.uid);
    model_binding_volume_name(pvc->uid, search.own_volume);
    store_each_object(view->store, model_key_prefix(&model_kind_persistentvolume, NULL, prefix),
                      note_pv, &search);
    ret_choice->read_bytes += search.read_bytes;
    if (search.best_key != NULL) {
        ret_choice->kind = PV_FOUND;
        ret_choice->object = store_object(view->store, search.best_key);
    } else if (!search.class_has_pvs && !search.pvc.class_is_empty && !search.pvc.selects &&
               search.pvc.volume[0] == '\0') {
        ret_choice->kind = PV_NEW;
        ret_choice->size_bytes = search.pvc.size_bytes;
    }
    model_claim_fini(&search.pvc);
}

bool pv_is_on_node(const struct store_object *pv, const struct wire_member *member)
{
    struct model_pv decoded;
    bool is_at = model_pv_decode(pv->body, &decoded) && place_matches_node(&decoded.where, member);
    model_pv_fini(&decoded);
    return is_at;
}

bool pv_is_remote(const struct store_object *pv)
{
    struct model_pv decoded;
    bool is_remote = model_pv_decode(pv->body, &decoded) && decoded.is_remote;
    model_pv_fini(&decoded);
    return is_remote;
}
