#include "src/core/controllers/volumes/pv_matching.h"

#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "controllers/csi.h"
#include "controllers/storage_classes.h"
#include "model/object/first_name.h"
#include "model/object/owner.h"
#include "model/object/reservation.h"
#include "model/object/storage_class.h"
#include "model/object/volume_attachment.h"
#include "placement/eligibility.h"
#include "src/core/controllers/control_internal.h"

struct search {
    const struct control_view *view;
    struct model_claim pvc;
    struct model_key key;
    char uid[MODEL_UID_TEXT_BYTES];
    /* The name of the volume that would be provisioned for the PVC. */
    char own_volume[MODEL_NAME_CHARS_MAX + 1];
    uint64_t best_bytes;
    const char *best_key; /* Points into the store. */
    bool best_names_pvc;
    bool is_external;   /* The class belongs to a CSI driver. */
    bool lacks_class;   /* That class has not reached this node, or was deleted. */
    bool class_has_pvs; /* The class has user-defined PersistentVolumes. */
    size_t read_bytes;
};

const struct store_object *pv_find(const struct store *store, const char *name)
{
    return object_named(store, MODEL_KIND_PERSISTENTVOLUME, "", name);
}

const struct store_object *pv_find_claimed(const struct store *store, const char *name,
                                           const char *pvc_key)
{
    const struct store_object *object = pv_find(store, name);
    struct model_pv pv;
    struct model_key key;
    const bool is_claimed = object != NULL && model_key_parse(pvc_key, &key) &&
                            model_pv_decode(KUBE_OF(persistent_volume, object), &pv) &&
                            string_equal(pv.claim->namespace_name, key.namespace_name) &&
                            string_equal(pv.claim->name, key.name);
    return is_claimed ? object : NULL;
}

bool pv_may_satisfy_claims(const struct store_object *object)
{
    const struct model_kind_info *kind = model_key_kind(object->key);
    return kind == &model_kind_storageclass ||
           (kind == &model_kind_persistentvolume && !model_uid_is_generated(object->uid));
}

const struct store_object *pv_binding_or_reservation(const struct store *store,
                                                     const struct store_object *pvc)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        model_binding_key(pvc->key, pvc->uid, key) ? store_object(store, key) : NULL;
    return object == NULL && model_reservation_key(pvc->key, pvc->uid, key)
               ? store_object(store, key)
               : object;
}

bool pv_reservation_has_lapsed(const struct store *store, const struct store_object *pvc)
{
    const struct store_object *object = pv_binding_or_reservation(store, pvc);
    struct model_binding binding;
    if (object == NULL || MODEL_BINDING_OF(object, &binding) ||
        !model_binding_read_volume(KUBE_OF(volume_binding, object), binding.volume))
        return false;
    const struct store_object *pv = pv_find(store, binding.volume);
    return pv != NULL &&
           !model_reservation_holds(KUBE_OF(persistent_volume, pv),
                                    KUBE_OF(persistent_volume_claim, pvc), pvc->key, pvc->uid);
}

/* Returns true if the reservation still keeps its volume from other PVCs. It does not once it has
 * lapsed, or its PVC has a binding or was replaced by a duplicate. */
static bool is_in_effect(const struct store *store, const struct store_object *reservation)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    const struct store_object *pvc =
        model_owners_of(reservation->body, owners) > 0 ? store_object(store, owners[0].key) : NULL;
    return pvc != NULL && pv_binding_or_reservation(store, pvc) == reservation &&
           !pv_reservation_has_lapsed(store, pvc);
}

static bool is_held(struct search *search, const char *volume)
{
    struct model_binding binding;
    STORE_OBJECTS_FOREACH (object, search->view->store,
                           MODEL_KEY_PREFIX(&model_kind_volumebinding, NULL)) {
        search->read_bytes += object->body.size_bytes;
        if (string_equal(KUBE_OF(volume_binding, object)->spec->volume, volume) &&
            (MODEL_BINDING_OF(object, &binding) || is_in_effect(search->view->store, object)))
            return true;
    }
    return false;
}

static bool terms_select(struct kube_node_selector_term_list terms,
                         const struct wire_member *member)
{
    return place_matches_node(&(struct model_workload){.node_terms = terms}, member);
}

static bool is_somewhere(const struct control_view *view, const struct model_pv *pv)
{
    for (size_t i = 0; i < view->members_count; i++)
        if (terms_select(pv->node_terms, view->members[i].record))
            return true;
    return false;
}

/* Returns true if the PVC may reuse a retained volume. Because the volume holds another PVC's data,
 * the PVC must name the volume or the volume must name the PVC. */
static bool is_handed_on(const struct search *search, const struct model_pv *pv)
{
    return (pv->is_external || !string_equal(pv->name, search->own_volume)) &&
           (search->pvc.volume[0] != '\0' || pv->claim->name[0] != '\0');
}

static void note_pv(struct search *search, const struct store_object *object)
{
    struct model_pv pv;
    search->read_bytes += object->body.size_bytes;
    if (!model_pv_decode(KUBE_OF(persistent_volume, object), &pv))
        return;
    bool same_class = !pv.is_provisioned && string_equal(pv.class, search->pvc.class);
    search->class_has_pvs = search->class_has_pvs || (same_class && pv.class[0] != '\0');
    const bool names_pvc = pv.claim->name[0] != '\0';
    const bool is_better = names_pvc != search->best_names_pvc
                               ? names_pvc
                               : search->best_key == NULL || pv.size_bytes < search->best_bytes;
    const bool is_own = pv.is_external && string_equal(pv.claim->uid, search->uid);
    if ((same_class || is_handed_on(search, &pv)) && is_better &&
        (is_own || search->pvc.source[0] == '\0' || search->pvc.volume[0] != '\0') &&
        model_pv_fits(&pv, &search->pvc, &search->key, search->uid) &&
        (is_own || is_somewhere(search->view, &pv)) && !is_held(search, pv.name)) {
        search->best_bytes = pv.size_bytes;
        search->best_key = object->key;
        search->best_names_pvc = names_pvc;
    }
}

static void choose_free(struct search *search, struct pv_choice *choice)
{
    const struct model_claim *claim = &search->pvc;
    STORE_OBJECTS_FOREACH (pv, search->view->store,
                           MODEL_KEY_PREFIX(&model_kind_persistentvolume, NULL))
        note_pv(search, pv);
    choice->read_bytes += search->read_bytes;
    if (search->best_key != NULL) {
        choice->kind = PV_FOUND;
        choice->object = store_object(search->view->store, search->best_key);
        choice->is_named = search->best_names_pvc || claim->volume[0] != '\0';
    } else if (search->is_external && claim->volume[0] == '\0') {
        choice->kind = search->lacks_class ? PV_NONE : PV_EXTERNAL;
    } else if (!search->class_has_pvs && !claim->class_is_empty && !claim->selects &&
               claim->volume[0] == '\0') {
        choice->kind = PV_NEW;
    }
}

/* Returns true if a CSI driver provisions the PVC's volume. `class` is NULL if the StorageClass has
 * not reached this node or was deleted. The PVC's provisioner annotation then decides. */
static bool is_for_driver(const struct store_object *pvc, const struct store_object *class)
{
    const char *driver =
        model_pairs_text(&KUBE_OF(persistent_volume_claim, pvc)->metadata->annotations,
                         MODEL_ANNOTATION_PROVISIONER);
    return class != NULL
               ? model_class_decode(KUBE_OF(storage_class, class)).is_external
               : strlen(driver) <= MODEL_DRIVER_CHARS_MAX && model_provisioner_is_external(driver);
}

/* A PVC whose class belongs to a CSI driver can still have its data in a local directory, for
 * example after a restore from a backup of 0.2.0. A clone of the same class is then copied locally
 * too. */
bool control_may_clone_locally(const struct store *store, const char *claim_key,
                               const char *source_key)
{
    const struct store_object *pvc = store_object(store, claim_key);
    const struct store_object *source = store_object(store, source_key);
    if (pvc == NULL || source == NULL)
        return false;
    const struct store_object *class = control_class_of(store, pvc);
    return !is_for_driver(pvc, class) ||
           (class != NULL && class == control_class_of(store, source));
}

void pv_choose(const struct control_view *view, const struct store_object *pvc,
               struct pv_choice *ret_choice)
{
    struct search search = {.view = view};
    char reserved[MODEL_NAME_CHARS_MAX + 1];
    *ret_choice = (struct pv_choice){.kind = PV_NONE, .read_bytes = pvc->body.size_bytes};
    if (!model_key_parse(pvc->key, &search.key) ||
        !model_claim_decode(KUBE_OF(persistent_volume_claim, pvc), &search.pvc))
        return;
    const struct store_object *reservation = pv_binding_or_reservation(view->store, pvc);
    const struct store_object *class = control_class_of(view->store, pvc);
    const bool reserves_external = KUBE_OF(volume_binding, reservation)->spec->external;
    search.lacks_class = class == NULL && is_for_driver(pvc, class);
    search.is_external = reserves_external || is_for_driver(pvc, class);
    model_uid_format(pvc->uid, search.uid);
    model_binding_volume_name(pvc->uid, search.own_volume);
    ret_choice->size_bytes = search.pvc.size_bytes;
    if (search.pvc.adopts) {
        ret_choice->adopts = true;
    } else if (search.pvc.source[0] != '\0' && !search.is_external) {
        ret_choice->kind = PV_COPY;
        TEXT_COPY(ret_choice->source, search.pvc.source);
    } else if (!model_binding_read_volume(KUBE_OF(volume_binding, reservation), reserved)) {
        choose_free(&search, ret_choice);
    } else if (string_equal(reserved, search.own_volume) && !reserves_external) {
        ret_choice->kind = PV_NEW;
    } else if (!pv_reservation_has_lapsed(view->store, pvc)) {
        ret_choice->object = pv_find(view->store, reserved);
        ret_choice->kind = ret_choice->object != NULL ? PV_FOUND : PV_NONE;
    }
}

/* Returns true for a host directory whose PersistentVolume named its node before `member` had that
 * name. */
static bool predates_name(const struct store_object *object, const struct wire_member *member)
{
    struct model_pv pv;
    int64_t renamed_ms = 0;
    for (size_t i = 0; i < member->labels_count; i++)
        if (bytes_equal_string(member->labels[i].name, MODEL_LABEL_RENAMED_AT))
            (void)model_number_parse((const char *)member->labels[i].value.data,
                                     member->labels[i].value.size_bytes, &renamed_ms);
    if (renamed_ms <= (int64_t)object->created_wall_ms ||
        !model_pv_decode(KUBE_OF(persistent_volume, object), &pv))
        return false;
    return pv.is_on_one_node && !pv.is_provisioned && !pv.is_external && !pv.is_remote;
}

bool pv_node_meets(const struct wire_member *member, const char *key, enum kube_operator relation,
                   struct model_strings values)
{
    const struct kube_node_selector_requirement *item = &(struct kube_node_selector_requirement){
        .key = key, .operator = relation, .values = values};
    const struct kube_node_selector_term *term =
        &(struct kube_node_selector_term){.match_expressions = {&item, 1}};
    return terms_select((struct kube_node_selector_term_list){&term, 1}, member);
}

static bool class_allows(const struct kube_storage_class *class, const struct wire_member *member)
{
    KUBE_FOREACH (term, class->allowed_topologies) {
        bool is_met = term->match_label_expressions.count > 0;
        KUBE_FOREACH (item, term->match_label_expressions)
            is_met = is_met && pv_node_meets(member, item->key, KUBE_OPERATOR_IN, item->values);
        if (is_met)
            return true;
    }
    return class->allowed_topologies.count == 0;
}

bool pv_is_on_node(const struct store_object *object, const struct wire_member *member)
{
    if (model_key_kind(object->key) == &model_kind_storageclass)
        return class_allows(KUBE_OF(storage_class, object), member);
    const struct kube_node_selector *required =
        KUBE_OF(persistent_volume, object)->spec->node_affinity->required;
    return required->invalid_field == NULL && terms_select(required->node_selector_terms, member) &&
           !predates_name(object, member);
}

void pv_set_sharing(const struct store_object *pv, const struct store_object *pvc,
                    struct model_binding *binding)
{
    struct model_pv decoded;
    if (model_pv_decode(KUBE_OF(persistent_volume, pv), &decoded) &&
        model_pv_is_shared(&decoded, model_claim_modes(KUBE_OF(persistent_volume_claim, pvc))))
        binding->anywhere = true;
}
