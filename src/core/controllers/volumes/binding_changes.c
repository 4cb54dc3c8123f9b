/* Each change reads the register, decides, and writes by compare-and-set. If another writer came
 * first, such as a failover or a renewal of the lease, it decides again on the new value. Such a
 * race can also hide whether the write has taken effect, which another read then shows. */
#include "src/core/controllers/volumes/binding_changes.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/state_table.h"
#include "base/text.h"
#include "controllers/volume_moves.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/volumes/binding.h"
#include "src/core/controllers/volumes/placement_constraints.h"

/* Maximum changes in progress. Further requests of clients are rejected. */
#define CHANGES_MAX 128
/* A change fails after this many responses of the register. Its main competitor is the renewal of
 * the volume's lease, which comes only every few seconds, so it rarely loses more than one race. */
#define RESPONSES_MAX   8
#define WAITING_POLL_MS 250
#define PVC_IS_GONE     "the PVC was deleted during the operation"

static const struct state_row change_states[] = {
    [CHANGE_NEW] = {"new", STATE_BIT(CHANGE_READING) | STATE_BIT(CHANGE_DONE)},
    [CHANGE_READING] = {"reading", STATE_BIT(CHANGE_WAITING) | STATE_BIT(CHANGE_WRITING) |
                                       STATE_BIT(CHANGE_DONE)},
    [CHANGE_WAITING] = {"waiting", STATE_BIT(CHANGE_COPYING) | STATE_BIT(CHANGE_DONE)},
    [CHANGE_COPYING] = {"copying", STATE_BIT(CHANGE_CANCELING) | STATE_BIT(CHANGE_WRITING) |
                                       STATE_BIT(CHANGE_DONE)},
    [CHANGE_CANCELING] = {"canceling", STATE_BIT(CHANGE_DONE)},
    [CHANGE_WRITING] = {"writing", STATE_BIT(CHANGE_READING) | STATE_BIT(CHANGE_DONE)},
    [CHANGE_DONE] = {"done", 0},
};

struct change_run {
    const struct reconcile_context *ctx;
    control_acknowledge_fn *acknowledge;
    struct binding_change *change;
};

static void enter(struct binding_change *change, enum change_state next)
{
    STATE_SET(change_states, change->state, next);
    ASSERT((change->task_number != 0) == (next == CHANGE_COPYING || next == CHANGE_CANCELING));
    if (next == CHANGE_DONE && change->owner_due_boot_ms != NULL)
        *change->owner_due_boot_ms = 0;
}

static bool is_move(const struct binding_change *change)
{
    return change->wanted.verb >= VOLUME_MOVE_PRECOPY && change->wanted.verb <= VOLUME_MOVE_EXPIRE;
}

static struct decision_input input_of(const struct change_run *run)
{
    return (struct decision_input){run->ctx->view, run->ctx->control->config.node, run->change};
}

/* Returns the PVC, unless it was deleted or replaced since the change began. */
static const struct store_object *find_pvc(const struct change_run *run)
{
    const struct group_volume *claim = &run->change->claim;
    const struct store_object *pvc = store_object(run->ctx->view->store, claim->key);
    return pvc != NULL && ARRAY_EQUAL(pvc->uid, claim->binding.claim_uid) ? pvc : NULL;
}

/* Reads the VolumeBinding. An unbound PVC gets the binding of a new volume, without a node. */
static struct model_binding read_published(const struct change_run *run,
                                           const struct store_object *pvc)
{
    struct model_binding binding;
    if (volumes_binding(run->ctx->view, pvc, &binding))
        return binding;
    binding = (struct model_binding){.claim_created_wall_ms = pvc->created_wall_ms};
    ARRAY_COPY(binding.claim_uid, pvc->uid);
    model_binding_volume_name(pvc->uid, binding.volume);
    return binding;
}

/* ---- Ending */

/* Replies with the change's error, and stops its copy. */
static void fail(const struct change_run *run)
{
    struct binding_change *change = run->change;
    ASSERT(change->error.code != ERROR_NONE);
    if (change->client_request != 0)
        effects_reply(run->ctx->output->effects, change->client_request, change->error.code,
                      (struct bytes){.data = NULL}, "%s", change->error.message);
    if (change->task_number != 0)
        replica_cancel_copy(run->ctx, &change->claim);
    enter(change, change->task_number != 0 ? CHANGE_CANCELING : CHANGE_DONE);
}

static void fail_with(const struct change_run *run, enum error_code code, const char *message)
{
    run->change->error = ERROR_INIT;
    error_set(&run->change->error, code, "%s", message);
    fail(run);
}

/* Updates the VolumeBinding and the PersistentVolume, unless this node has a later revision.
 * Returns 1 if that changed the VolumeBinding, 0 if it did not, and -1 after failing the change. */
static int publish(const struct change_run *run)
{
    const struct model_binding *binding = &run->change->claim.binding;
    if (find_pvc(run) == NULL) {
        fail_with(run, ERROR_NOT_FOUND, PVC_IS_GONE);
        return -1;
    }
    const struct model_binding before = read_published(run, find_pvc(run));
    if (before.revision > binding->revision)
        return 0;
    binding_publish_node(run->ctx, run->change->claim.key, binding);
    volumes_publish_binding(run->ctx, find_pvc(run), binding);
    const struct model_binding after = read_published(run, find_pvc(run));
    if (after.revision == binding->revision && after.node == binding->node)
        return before.revision != after.revision || before.node != after.node;
    fail_with(run, ERROR_UNAVAILABLE, "this node cannot store the PVC's binding; see shoal status");
    return -1;
}

static void succeed(const struct change_run *run)
{
    struct binding_change *change = run->change;
    const struct control_output *output = run->ctx->output;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct bytes payload;
    int published = change->wanted.is_check ? 0 : publish(run);
    if (published < 0)
        return;
    enter(change, CHANGE_DONE);
    if (change->client_request == 0)
        return;
    json_auto_t *json = model_binding_encode(&change->claim.binding);
    json_object_set_new(json, "copiedBytes", json_integer((json_int_t)change->copied_bytes));
    MEM_AUTO char *text = model_dump_generated(json, &payload.size_bytes);
    payload.data = (const uint8_t *)text;
    if (published > 0 && model_binding_key(change->claim.key, change->claim.binding.claim_uid, key))
        run->acknowledge(output->context, change->client_request, key, payload);
    else
        effects_reply(output->effects, change->client_request, ERROR_NONE, payload, "%s", "");
}

/* ---- The register */

static void request_register(const struct change_run *run, enum change_state next,
                             const struct model_binding *binding, uint64_t sequence)
{
    struct binding_change *change = run->change;
    enter(change, next);
    binding_request_send(run->ctx, &change->request, change->claim.key, binding, 0,
                         (struct control_register_write){.sequence = sequence});
}

static void decide(const struct change_run *run)
{
    struct binding_change *change = run->change;
    const struct decision_input input = input_of(run);
    struct model_binding next = change->claim.binding;
    /* If this write loses its compare-and-set, the decision is made again, and by then a new move
     * may have begun. Turn the request into one that cancels only the move at this revision. */
    if (change->wanted.verb == VOLUME_MOVE_CANCEL) {
        change->wanted.verb = VOLUME_MOVE_EXPIRE;
        change->wanted.revision = next.revision;
    }
    enum binding_decision decision = is_move(change)
                                         ? move_decide(&input, &next, &change->error)
                                         : rebinding_decide(&input, &next, &change->error);
    if (decision == DECISION_FAIL) {
        fail(run);
    } else if (decision == DECISION_KEEP || change->wanted.is_check) {
        succeed(run);
    } else if (decision == DECISION_COPY) {
        /* The copy takes its source node from the VolumeBinding, so publish that first. */
        if (publish(run) >= 0)
            enter(change, CHANGE_WAITING);
    } else {
        ASSERT(next.node != 0 && next.moving_to != next.node);
        ASSERT(next.revision >= change->claim.binding.revision);
        next.revision++;
        change->proposed = next;
        request_register(run, CHANGE_WRITING, &next, change->request.sequence);
    }
}

/* Continues with the register's value, which a read or a conflicting write has returned. */
static void take_value(const struct change_run *run, const struct model_binding *published)
{
    struct binding_change *change = run->change;
    const struct binding_request *response = &change->request;
    const bool is_unbound = published->node == 0;
    const bool is_current =
        response->has_value &&
        (is_unbound ? ARRAY_EQUAL(published->claim_uid, response->value.claim_uid)
                    : model_binding_is_current(&response->value, published));
    change->claim.binding = is_current ? response->value : *published;
    if (binding_request_is_superseded(run->ctx->view->store, &change->claim, response) ||
        (is_unbound && change->wanted.verb != VOLUME_BIND &&
         change->wanted.verb != VOLUME_BIND_CLONE))
        fail_with(run, ERROR_NOT_FOUND, PVC_IS_GONE);
    else if (is_current || is_unbound)
        decide(run);
    else if (!run->ctx->view->is_synced)
        fail_with(run, ERROR_UNAVAILABLE, "this node is still synchronizing: try again");
    else /* The register lost writes in a reset of the voters (proto/registers.md 4.6). */
        request_register(run, CHANGE_READING, published, response->sequence);
}

/* Returns true if the register shows the result of a write whose outcome was unknown. The volume's
 * node may have changed the lease since, which can raise the revision. */
static bool finds_proposed(const struct binding_change *change)
{
    const struct model_binding *stored = &change->request.value, *proposed = &change->proposed;
    return change->unknown_outcome.code != ERROR_NONE && change->request.has_value &&
           model_binding_is_current(stored, proposed) && stored->node == proposed->node &&
           stored->moving_to == proposed->moving_to && stored->moved_from == proposed->moved_from &&
           stored->epoch == proposed->epoch && stored->adopted_epoch == proposed->adopted_epoch &&
           stored->restored_epoch == proposed->restored_epoch;
}

/* Handles a request that got no definite result. A write that timed out may have taken effect, so
 * the register is read to find out. If the write is still in flight, it is safe to repeat: both
 * name the same sequence, so at most one of them takes effect. */
static void take_undecided(const struct change_run *run)
{
    struct binding_change *change = run->change;
    if (change->error.code == ERROR_TIMEOUT && change->request.is_write) {
        change->unknown_outcome = change->error;
        change->error = ERROR_INIT;
        request_register(run, CHANGE_READING, &change->claim.binding, SEQUENCE_READ);
        return;
    }
    if (change->unknown_outcome.code != ERROR_NONE)
        change->error = change->unknown_outcome;
    fail(run);
}

static void take_response(const struct change_run *run)
{
    struct binding_change *change = run->change;
    const struct store_object *pvc = find_pvc(run);
    const bool has_written =
        change->state == CHANGE_WRITING && change->request.result == CONTROL_REGISTER_WRITTEN;
    if (change->request.result == CONTROL_REGISTER_UNDECIDED) {
        take_undecided(run);
    } else if (has_written || finds_proposed(change)) {
        change->claim.binding = change->request.value;
        succeed(run);
    } else if (pvc == NULL) {
        fail_with(run, ERROR_NOT_FOUND, PVC_IS_GONE);
    } else if (change->is_abandoned && !change->is_copied) {
        fail_with(run, ERROR_UNAVAILABLE, "the request was canceled");
    } else if (++change->responses_count > RESPONSES_MAX) {
        fail_with(run, ERROR_CONFLICT, "the PVC's binding keeps changing; try again");
    } else {
        const struct model_binding published = read_published(run, pvc);
        take_value(run, &published);
    }
}

static void start(const struct change_run *run)
{
    struct binding_change *change = run->change;
    const struct decision_input input = input_of(run);
    const struct store_object *pvc = store_object(run->ctx->view->store, change->claim.key);
    if (pvc == NULL || (change->has_uid && find_pvc(run) == NULL)) {
        fail_with(run, ERROR_NOT_FOUND, PVC_IS_GONE);
        return;
    }
    change->claim.binding = read_published(run, pvc);
    if (is_move(change) && move_precheck(&input, &change->error) < 0)
        fail(run);
    else
        request_register(run, CHANGE_READING, &change->claim.binding, SEQUENCE_READ);
}

/* ---- The copy */

static void supervise_copy(const struct change_run *run)
{
    struct binding_change *change = run->change;
    const struct store_object *pvc = find_pvc(run);
    const bool is_last = change->wanted.verb == VOLUME_MOVE_FINISH;
    if (change->error.code != ERROR_NONE) {
        fail(run);
    } else if (change->is_abandoned) {
        fail_with(run, ERROR_UNAVAILABLE, "the request was canceled");
    } else if (pvc == NULL) {
        fail_with(run, ERROR_NOT_FOUND, PVC_IS_GONE);
    } else if (is_last && read_published(run, pvc).revision > change->claim.binding.revision) {
        fail_with(run, ERROR_CONFLICT, MOVE_CANCELED);
    } else if (change->is_copied) {
        decide(run);
    } else if (change->state == CHANGE_WAITING) {
        change->copied_revision = change->claim.binding.revision;
        change->task_number = replica_start_copy(run->ctx, &change->claim,
                                                 is_last ? REPLICA_LAST_COPY : REPLICA_PRECOPY,
                                                 change->wanted.ticket);
        if (change->task_number != 0)
            enter(change, CHANGE_COPYING);
    }
}

void binding_changes_take_report(struct control *control, const struct replica_report *report)
{
    struct binding_change *change = NULL;
    TAILQ_FOREACH (change, &control->replication->changes, link) {
        /* Any report may mean that a task has ended, for which another change is waiting. */
        control->replication->changes_due_boot_ms = 0;
        if (report->number == 0 || change->task_number != report->number)
            continue;
        change->task_number = 0;
        change->is_copied = report->error == NULL;
        change->digest = report->digest;
        change->copied_bytes = report->copied_bytes;
        if (report->error != NULL)
            change->error = *report->error;
    }
}

/* ---- The queue */

static void advance(const struct change_run *run)
{
    struct binding_change *change = run->change;
    if (change->state == CHANGE_NEW)
        start(run);
    if ((change->state == CHANGE_READING || change->state == CHANGE_WRITING) &&
        change->request.responded)
        take_response(run);
    if (change->state == CHANGE_WAITING || change->state == CHANGE_COPYING)
        supervise_copy(run);
    if (change->state == CHANGE_CANCELING && change->task_number == 0)
        enter(change, CHANGE_DONE);
}

void control_change_bindings(struct control *control, const struct control_view *view,
                             const struct control_output *output,
                             control_acknowledge_fn *acknowledge)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct replication *replication = control->replication;
    replication->changes_due_boot_ms = BOOT_MS_NEVER;
    for (struct binding_change *change = TAILQ_FIRST(&replication->changes), *next; change != NULL;
         change = next) {
        store_enter(view->store, change->claim.key);
        advance(&(struct change_run){&ctx, acknowledge, change});
        store_leave(view->store);
        next = TAILQ_NEXT(change, link);
        if (change->state == CHANGE_WAITING && replication->changes_due_boot_ms == BOOT_MS_NEVER)
            replication->changes_due_boot_ms = view->now.boot_ms + WAITING_POLL_MS;
        if (change->state == CHANGE_DONE && change->owner_due_boot_ms == NULL)
            binding_change_free(control, change);
    }
}

boot_ms_t control_bindings_deadline(const struct control *control)
{
    return control->replication->changes_due_boot_ms;
}

struct binding_change *binding_change_begin(struct control *control, const char *claim_key,
                                            struct volume_request wanted, boot_ms_t *due_boot_ms)
{
    struct binding_change *change = MEM_NEW(struct binding_change);
    *change = (struct binding_change){.wanted = wanted,
                                      .owner_due_boot_ms = due_boot_ms,
                                      .error = ERROR_INIT,
                                      .unknown_outcome = ERROR_INIT};
    TEXT_COPY(change->claim.key, claim_key);
    TAILQ_INSERT_TAIL(&control->replication->changes, change, link);
    control->replication->changes_count++;
    control->replication->changes_due_boot_ms = 0;
    return change;
}

void binding_change_free(struct control *control, struct binding_change *change)
{
    TAILQ_REMOVE(&control->replication->changes, change, link);
    control->replication->changes_count--;
    mem_free(change);
}

bool control_request_volume(struct control *control, uint64_t request, const char *claim_key,
                            const uint8_t *claim_uid, const struct volume_request *wanted)
{
    if (control->replication->changes_count >= CHANGES_MAX)
        return false;
    struct binding_change *change = binding_change_begin(control, claim_key, *wanted, NULL);
    change->client_request = request;
    change->has_uid = claim_uid != NULL;
    if (change->has_uid)
        ARRAY_COPY(change->claim.binding.claim_uid, claim_uid);
    return true;
}

void binding_changes_abandon(struct control *control, uint64_t ticket)
{
    struct binding_change *change = NULL;
    ASSERT(ticket != 0);
    TAILQ_FOREACH (change, &control->replication->changes, link)
        change->is_abandoned = change->is_abandoned || change->wanted.ticket == ticket;
    control->replication->changes_due_boot_ms = 0;
}
