/* Decides the steps of a volume move (proto/volumes.md 1). The source's data stays authoritative
 * until the destination binds the PVC to itself. It does so only at the revision at which it copied
 * the data, so a cancellation, another move or a failover in between makes the move fail. */
#include "base/assert.h"
#include "base/text.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/binding_changes.h"
#include "src/core/controllers/volumes/pv_matching.h"

static enum binding_decision reject_move(struct error *error, const char *message)
{
    error_set(error, ERROR_CONFLICT, "%s", message);
    return DECISION_FAIL;
}

/* Returns true if Shoal manages the volume's directory. User-created volumes must not be moved. */
static bool is_managed(const struct store *store, const struct model_binding *binding)
{
    char own[MODEL_NAME_CHARS_MAX + 1];
    model_binding_volume_name(binding->claim_uid, own);
    return string_equal(binding->volume, own) ||
           string_equal(
               KUBE_OF(persistent_volume, pv_find(store, binding->volume))->spec->csi->driver,
               MODEL_VOLUME_DRIVER);
}

static bool fits_on_disk(const struct decision_input *input, const struct control_member *member)
{
    const struct store_object *object = store_object(input->view->store, input->change->claim.key);
    struct model_claim pvc;
    uint64_t disk_bytes = member->record->capacity.ephemeral_bytes;
    return !model_claim_decode(KUBE_OF(persistent_volume_claim, object), &pvc) || disk_bytes == 0 ||
           pvc.size_bytes <= disk_bytes;
}

static bool is_alive(const struct control_view *view, uint64_t node)
{
    return member_of(view, node) != NULL && !node_find(view, node).is_suspect;
}

static uint64_t destination_of(const struct decision_input *input)
{
    const struct volume_request *wanted = &input->change->wanted;
    return wanted->verb == VOLUME_MOVE_BEGIN ? wanted->node : input->self;
}

static int check_both_nodes(const struct decision_input *input, const struct model_binding *binding,
                            struct error *error)
{
    const uint64_t to = destination_of(input);
    char name[sizeof(binding->node_name)];
    binding_name_node(input->view, to, name);
    if (binding->node == to)
        return 0;
    if (!is_alive(input->view, binding->node))
        return error_set(error, ERROR_CONFLICT,
                         "node %s, which has the data, is down: start it and try again",
                         binding->node_name);
    if (!is_alive(input->view, to))
        return error_set(error, ERROR_CONFLICT, "node %s is down", name);
    if (node_find(input->view, to).is_leaving)
        return error_set(error, ERROR_CONFLICT, "node %s is leaving the cluster", name);
    if (!fits_on_disk(input, member_of(input->view, to)))
        return error_set(error, ERROR_NO_SPACE, "the disk of node %s is smaller than the PVC",
                         name);
    return 0;
}

int move_precheck(const struct decision_input *input, struct error *error)
{
    const struct model_binding *binding = &input->change->claim.binding;
    const enum volume_verb verb = input->change->wanted.verb;
    if (binding->node == 0)
        return error_set(error, ERROR_CONFLICT,
                         "the PVC has no data yet: it is placed when a pod first uses it");
    if (binding->is_external)
        return error_set(error, ERROR_INVALID,
                         "the PVC belongs to a CSI driver, so its volume follows its pods");
    if (binding->anywhere)
        return error_set(error, ERROR_INVALID,
                         "the PVC's data is on a server that every node can reach");
    if (verb != VOLUME_MOVE_EXPIRE && !is_managed(input->view->store, binding))
        return error_set(error, ERROR_INVALID,
                         "its PersistentVolume is a host directory, which cannot be moved; move a "
                         "snapshot of the PVC instead");
    return verb == VOLUME_MOVE_BEGIN || verb == VOLUME_MOVE_PRECOPY
               ? check_both_nodes(input, binding, error)
               : 0;
}

/* Records `node` as the destination of a move. A `node` of 0 cancels the move. */
static enum binding_decision set_destination(const struct decision_input *input,
                                             struct model_binding *binding, uint64_t node)
{
    if (binding->moving_to == node)
        return DECISION_KEEP;
    binding->moving_to = node;
    binding_name_node(input->view, node, binding->moving_to_name);
    return DECISION_WRITE;
}

static enum binding_decision finish_move(const struct decision_input *input,
                                         struct model_binding *binding, struct error *error)
{
    const struct binding_change *change = input->change;
    /* The volume is already on this node, so an earlier attempt at this write has taken effect. The
     * exception is a failover that has brought it here since the copy, which shows in a later
     * epoch. */
    if (binding->node == input->self &&
        (!change->is_copied || binding->epoch <= change->copied_revision))
        return DECISION_KEEP;
    if (binding->moving_to != input->self ||
        (change->is_copied && binding->revision != change->copied_revision))
        return reject_move(error, MOVE_CANCELED);
    if (!change->is_copied)
        return check_both_nodes(input, binding, error) < 0 ? DECISION_FAIL : DECISION_COPY;
    binding->moved_from = binding->node;
    binding->moved_digest = change->digest;
    binding_set_node(input->view, binding, input->self);
    return DECISION_WRITE;
}

enum binding_decision move_decide(const struct decision_input *input, struct model_binding *binding,
                                  struct error *error)
{
    const struct volume_request *wanted = &input->change->wanted;
    switch (wanted->verb) {
    case VOLUME_MOVE_PRECOPY:
        return binding->node == input->self || input->change->is_copied ? DECISION_KEEP
                                                                        : DECISION_COPY;
    case VOLUME_MOVE_BEGIN:
        if (check_both_nodes(input, binding, error) < 0)
            return DECISION_FAIL;
        return set_destination(input, binding, binding->node == wanted->node ? 0 : wanted->node);
    case VOLUME_MOVE_FINISH:
        return finish_move(input, binding, error);
    case VOLUME_MOVE_EXPIRE:
        return binding->revision == wanted->revision ? set_destination(input, binding, 0)
                                                     : DECISION_KEEP;
    default:
        UNREACHABLE();
    }
}
