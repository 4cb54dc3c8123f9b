/* Decides whether a PVC may be bound to data that is already on this node's disk (docs/adr/0061,
 * docs/adr/0165). */
#include "base/assert.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "src/core/controllers/volumes/binding_changes.h"
#include "src/core/controllers/volumes/placement_constraints.h"

#define NOT_PROVISIONED                                                                            \
    "the PVC gets its data from a PersistentVolume or another PVC; use a new PVC instead"

static int check_unbound(const struct decision_input *input, const struct model_binding *binding,
                         struct error *error)
{
    const struct store_object *object = store_object(input->view->store, input->change->claim.key);
    struct model_claim pvc;
    struct model_binding published;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    bool is_plain = model_claim_decode(KUBE_OF(persistent_volume_claim, object), &pvc) &&
                    pvc.volume[0] == '\0' && pvc.source[0] == '\0';
    if (!is_plain)
        return error_set(error, ERROR_INVALID, NOT_PROVISIONED);
    if (!model_binding_key(object->key, object->uid, key))
        return error_set(error, ERROR_INVALID, "the PVC's name is too long for a volume");
    if (volumes_binding(input->view, object, &published) ||
        (binding->node != 0 && binding->node != input->self))
        return error_set(error, ERROR_CONFLICT, "a pod bound the PVC during the operation");
    return 0;
}

static int check_clone(const struct decision_input *input, struct error *error)
{
    const struct group_volume *claim = &input->change->claim;
    const struct binding_request *response = &input->change->request;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!model_binding_key(claim->key, claim->binding.claim_uid, key))
        return error_set(error, ERROR_LIMIT, "the PVC name is too long to derive a volume name");
    /* The register may name another PVC of the same name. If that one has a volume and was never
     * deleted, it is a duplicate that will replace this PVC (volumes/duplicate_claims.h), so the
     * clone would be lost. */
    if (response->has_value &&
        !store_is_deleted(input->view->store, claim->key, response->value.claim_uid) &&
        model_binding_key(claim->key, response->value.claim_uid, key) &&
        store_object(input->view->store, key) != NULL)
        return error_set(error, ERROR_CONFLICT,
                         "an earlier PVC with this name already has a volume");
    return 0;
}

/* Returns true if Shoal provisioned the volume, rather than a user. */
static bool is_provisioned(const char *volume)
{
    uint8_t uid[16];
    return string_has_prefix(volume, "pvc-") && model_uid_parse(volume + 4, uid);
}

static int check_adoption(const struct decision_input *input, const struct model_binding *binding,
                          struct error *error)
{
    const struct volume_request *wanted = &input->change->wanted;
    if (!wanted->is_check && binding->revision != wanted->revision)
        return error_set(error, ERROR_CONFLICT, "the PVC's binding has changed");
    if (binding->anywhere || !is_provisioned(binding->volume))
        return error_set(error, ERROR_INVALID, NOT_PROVISIONED);
    if (binding->moving_to != 0)
        return error_set(error, ERROR_CONFLICT,
                         "the PVC is being moved to %s; wait for the move, or use a new PVC",
                         binding->moving_to_name);
    if (binding->node != input->self && !wanted->replace)
        return error_set(error, ERROR_EXISTS, VOLUME_HAS_DATA, binding->node_name);
    return 0;
}

/* Binds the PVC to other data on this node, and begins a new epoch. The replicas of the previous
 * data are then from an earlier epoch, so none is promoted automatically. They become orphaned,
 * unless the data is replaced in place. */
static void adopt_volume(const struct decision_input *input, struct model_binding *binding)
{
    if (binding->node != input->self || binding->promoting) {
        binding_set_node(input->view, binding, input->self);
        /* This is not a move, so clear what would let the previous node delete its data. */
        binding->moved_from = binding->moved_digest = 0;
        binding->promoting = false;
    }
    binding->epoch = binding->revision + 1;
    if (input->change->wanted.is_in_place)
        binding->restored_epoch = binding->epoch;
    else
        binding->adopted_epoch = binding->epoch;
}

static enum binding_decision recover_volume(const struct decision_input *input,
                                            struct model_binding *binding)
{
    const struct volume_request *wanted = &input->change->wanted;
    bool is_behind = binding->revision < wanted->revision || binding->epoch < wanted->epoch;
    if (binding->node != wanted->node || (binding->node == input->self && !is_behind))
        return DECISION_KEEP;
    /* Replicas reject data from an earlier epoch than the one that they have seen. */
    if (binding->revision < wanted->revision)
        binding->revision = wanted->revision;
    if (binding->epoch < wanted->epoch)
        binding->epoch = wanted->epoch;
    binding_set_node(input->view, binding, input->self);
    return DECISION_WRITE;
}

enum binding_decision rebinding_decide(const struct decision_input *input,
                                       struct model_binding *binding, struct error *error)
{
    switch (input->change->wanted.verb) {
    case VOLUME_READ:
        return DECISION_KEEP;
    case VOLUME_BIND:
        if (check_unbound(input, binding, error) < 0)
            return DECISION_FAIL;
        binding_set_node(input->view, binding, input->self);
        return DECISION_WRITE;
    case VOLUME_BIND_CLONE:
        if (binding->node != 0)
            return DECISION_KEEP;
        if (check_clone(input, error) < 0)
            return DECISION_FAIL;
        binding_set_node(input->view, binding, input->self);
        return DECISION_WRITE;
    case VOLUME_ADOPT:
        if (check_adoption(input, binding, error) < 0)
            return DECISION_FAIL;
        adopt_volume(input, binding);
        return DECISION_WRITE;
    case VOLUME_RECOVER:
        return recover_volume(input, binding);
    default:
        UNREACHABLE();
    }
}
