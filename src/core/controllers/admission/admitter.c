/* Has the pods of a workload admitted by webhooks and policies (proto/placement.md 15,
 * docs/adr/0114). This is Kubernetes' admission control, and is unrelated to a node's admission of
 * a pod against its resources.
 *
 * In Kubernetes, a controller creates each Pod through the API server, which calls the webhooks.
 * Here a pod comes into being when a node assigns a slot to itself, and several nodes may try. If
 * each called the webhooks, one pod would cause several calls with different results. One node
 * therefore calls them in advance, and stores the result as a replicated *record* (a PodAdmission).
 * A node may fill the slot only from a record that no earlier pod has used.
 *
 * The workload's coordinator obtains the records. If it makes no progress, the other nodes step in
 * one after another. Each node obtains its own records for a DaemonSet.
 *
 * A webhook may run on the very node that has died, so that its own replacement would wait for it.
 * If a webhook does not respond, and the slot's last pod had the same template, the record of that
 * pod is therefore copied. A template that the slot has never run is never admitted in this way. */

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "model/pod/admitted.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/admission/reviews.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* How long the replacement of a dead node's pod waits for webhooks, which may have died with it. */
#define FAILOVER_WAIT_MS 2000
/* After a call has failed, other replacements do not wait for their own calls during this time. */
#define UNAVAILABLE_MS 1000
/* Each further node waits this much longer for the coordinator to make progress. */
#define RANK_WAIT_MS 4000
/* The most requests that one workload can have in progress. It begins with one, so that a template
 * that is denied costs one call and not one for each replica. Each success allows one more. */
#define REQUESTS_MAX 16
/* The retry interval while all reviews are in use or the store rejects a record. */
#define BUSY_MS 250
/* A record's ID is a time in milliseconds, followed by this many random bits. The time makes later
 * records of a slot sort higher, and the random bits keep two nodes from choosing the same ID. */
#define ID_RANDOM_BITS 20

uint32_t admitter_rank(const struct reconcile_context *ctx, const struct control_workload *workload)
{
    const struct store_object *object = workload_object(ctx->view->store, workload);
    return workload->controller->per_node || object == NULL ? 0 : object_rank(ctx, object);
}

/* ---- Writing records */

static struct record_name name_of(const struct reconcile_context *ctx,
                                  const struct control_workload *workload, uint32_t ordinal,
                                  uint64_t template_hash)
{
    return (struct record_name){template_hash,
                                records_slot(workload, ordinal, ctx->control->config.node), 0};
}

bool admitter_write(const struct reconcile_context *ctx, struct control_workload *workload,
                    uint32_t ordinal, struct admission_record *record)
{
    struct admission_record last;
    record->name = name_of(ctx, workload, ordinal, record->name.template_hash);
    /* A record is usable only if its ID is above those of the slot's earlier ones. That must hold
     * even if this node's clock is behind that of their writer. */
    uint64_t floor = workload->admission->slots[ordinal].used_id;
    if (records_find(ctx->view->store, workload, record->name, &last) && last.name.id > floor)
        floor = last.name.id;
    floor >>= ID_RANDOM_BITS;
    record->name.id = (ctx->view->now.wall_ms > floor ? ctx->view->now.wall_ms : floor + 1)
                          << ID_RANDOM_BITS |
                      prng_next(&ctx->control->prng) >> (64 - ID_RANDOM_BITS);
    return records_write(ctx, workload, record);
}

/* Finds the digest of the template of a pod that started before any hook matched the workload, and
 * so has no record. Returns false if it is not known for certain.
 *
 * A template's hash is not cryptographic. A user could replace the template by another one with the
 * same hash, and have that copied as already admitted. The digest is therefore taken from when this
 * node saw the pod, or from the stored template if the workload has not been edited since the pod
 * started. */
static bool find_unrecorded_digest(const struct reconcile_context *ctx,
                                   const struct control_workload *workload,
                                   struct slot_history history,
                                   char ret_digest[MODEL_DIGEST_TEXT_BYTES])
{
    version_auto_t version = {.spec = NULL};
    if (workload->admission->unrecorded_hash == history.template_hash) {
        memcpy(ret_digest, workload->admission->unrecorded_digest, MODEL_DIGEST_TEXT_BYTES);
        return true;
    }
    const bool is_unedited = version_newest_of(ctx->view, workload, history.generation,
                                               history.template_hash, &version) &&
                             version.generation == history.generation;
    if (is_unedited)
        model_admitted_digest(version.body, ret_digest);
    return is_unedited;
}

/* Admits the slot's next pod without calling webhooks, by copying the record of its previous pod.
 * Returns false if that pod had another template, or there is nothing to copy.
 *
 * A pod that started before any webhook matched it has no record, and counts as admitted without
 * changes. That must not be assumed of a pod whose assignment names a record that this node lacks.
 * The record may just not have arrived yet, and may contain changes. */
static bool reuse_previous(const struct reconcile_context *ctx, struct control_workload *workload,
                           uint32_t ordinal, uint64_t template_hash)
{
    const struct store *store = ctx->view->store;
    const uint64_t used_id = workload->admission->slots[ordinal].used_id;
    struct record_name name = name_of(ctx, workload, ordinal, template_hash);
    struct admission_record record, used;
    const struct slot_history history = slot_history(workload, ordinal);
    if (history.template_hash != template_hash)
        return false;
    bool is_found = records_find(store, workload, name, &record);
    name.id = used_id;
    if (used_id != 0 && records_find(store, workload, name, &used))
        record = used;
    if (is_found ? record.is_gated : used_id != 0 || history.has_record)
        return false;
    /* Another scheduler bound the previous pod to a node, and must choose again for the next
     * one. */
    if (model_admitted_binding(record.workload).size_bytes > 0)
        return false;
    if (!is_found && !find_unrecorded_digest(ctx, workload, history, record.digest))
        return false;
    record.name = name;
    record.has_pod = false;
    return admitter_write(ctx, workload, ordinal, &record);
}

/* ---- Requests */

/* Returns the number of the workload's requests in progress. Sets `ret_is_requested` if one of them
 * is for this slot and template. */
static size_t count_requests(const struct reconcile_context *ctx,
                             const struct control_workload *workload, uint32_t ordinal,
                             uint64_t template_hash, bool *ret_is_requested)
{
    size_t count = 0;
    for (size_t i = 0; i < ctx->control->reviews.count; i++) {
        const struct review *review = ctx->control->reviews.items[i];
        if (review->pod == NULL || review->expires_boot_ms <= ctx->view->now.boot_ms ||
            !ARRAY_EQUAL(workload->uid, review->owner_uid))
            continue;
        *ret_is_requested |= review->ordinal == ordinal && review->template_hash == template_hash;
        count++;
    }
    return count;
}

/* Asks the driver to admit the slot's next pod of the wanted template. Returns true if such a
 * request is now in progress, and false if it could not be sent, for example because too many
 * are. */
static bool request(const struct reconcile_context *ctx, struct control_workload *workload,
                    uint32_t ordinal, struct slot_history wanted)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    version_auto_t version = {.spec = NULL};
    bool is_requested = false;
    size_t count = count_requests(ctx, workload, ordinal, wanted.template_hash, &is_requested);
    if (is_requested || count > workload->admission->successes_count)
        return is_requested;
    const bool is_stored =
        version_newest_of(ctx->view, workload, 0, wanted.template_hash, &version);
    struct admission_record draft = {.name.template_hash = wanted.template_hash,
                                     .workload = version.body};
    pod_generate_uid(ctx->control, draft.pod_uid);
    json_auto_t *pod = is_stored ? records_pod_request(ctx, workload, &draft, ordinal) : NULL;
    struct review *review =
        pod != NULL
            ? reviews_add(ctx, records_pod_key(workload, &draft, ordinal, key), workload->uid)
            : NULL;
    if (review != NULL) {
        struct bytes body;
        MEM_AUTO char *text = model_dump_generated(pod, &body.size_bytes);
        body.data = (const uint8_t *)text;
        review->pod = json_incref(pod);
        model_admitted_digest(version.body, review->digest);
        review->ordinal = ordinal;
        review->template_hash = wanted.template_hash;
        review->generation = version.generation;
        review->used_id = workload->admission->slots[ordinal].used_id;
        memcpy(review->pod_uid, draft.pod_uid, sizeof(draft.pod_uid));
        reviews_send(ctx, review, model_kind_info(workload->controller->kind), body);
    }
    workload_schedule(ctx->control, workload,
                      review != NULL ? review->expires_boot_ms : ctx->view->now.boot_ms + BUSY_MS);
    return review != NULL;
}

/* Obtains a record for one slot that lacks one. A pod that replaces one of the same template gets
 * one attempt even while the workload is backing off, because a denial of new pods must not delay
 * failover. Any other pod is requested only if `*may_create` is true. That is cleared once no more
 * requests can be sent. */
static void serve(const struct reconcile_context *ctx, struct control_workload *workload,
                  const struct admission_need *need, bool *may_create)
{
    const struct workload_admission *state = workload->admission;
    const struct admission_slot *slot = &state->slots[need->ordinal];
    const struct slot_history history = slot_history(workload, need->ordinal);
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    const bool is_late =
        slot->lost_boot_ms != 0 && now_boot_ms >= slot->lost_boot_ms + FAILOVER_WAIT_MS;
    struct admission_record fallback;
    /* A vacant slot should not stay empty because its new template is not admitted. If that takes
     * too long or requests are failing, ask for the template that the slot ran before. */
    const bool falls_back = need->is_vacant && !workload->controller->per_node &&
                            history.template_hash != 0 &&
                            (need->template_hash == history.template_hash || is_late ||
                             now_boot_ms < state->retry_boot_ms) &&
                            version_is_stored(ctx->view, workload, history) &&
                            !admission_find_fresh(ctx->control, ctx->view->store, workload,
                                                  need->ordinal, history.template_hash, &fallback);
    const struct slot_history wanted =
        falls_back ? history : (struct slot_history){.template_hash = need->template_hash};
    const bool is_first_attempt =
        wanted.template_hash == history.template_hash && slot->failed_hash != history.template_hash;
    if (is_first_attempt && (is_late || now_boot_ms < state->unavailable_until_boot_ms) &&
        reuse_previous(ctx, workload, need->ordinal, wanted.template_hash))
        return;
    if (slot->lost_boot_ms != 0 && !is_late)
        workload_schedule(ctx->control, workload, slot->lost_boot_ms + FAILOVER_WAIT_MS);
    if ((is_first_attempt || *may_create) && !request(ctx, workload, need->ordinal, wanted))
        *may_create = false;
}

/* Returns true if the slots have waited RANK_WAIT_MS for each node that precedes this one, without
 * any change of the workload's records. Otherwise schedules the workload for that time. */
static bool is_own_turn(const struct reconcile_context *ctx, struct control_workload *workload,
                        uint32_t rank)
{
    struct workload_admission *state = workload->admission;
    if (state->waiting_boot_ms == 0)
        state->waiting_boot_ms = ctx->view->now.boot_ms;
    const boot_ms_t turn_boot_ms = state->waiting_boot_ms + (boot_ms_t)rank * RANK_WAIT_MS;
    return workload_reached_or_schedule(ctx, workload, turn_boot_ms);
}

void admitter_run(const struct reconcile_context *ctx, struct control_workload *workload,
                  const struct admission_need *needs, size_t needs_count)
{
    struct workload_admission *state = workload->admission;
    const uint64_t self = ctx->control->config.node;
    const bool has_failure = records_failure(ctx->view->store, workload, self) != NULL;
    if (needs_count == 0)
        state->waiting_boot_ms = 0;
    if (!ctx->view->may_heal || (needs_count == 0 && !has_failure))
        return;
    const uint32_t rank = admitter_rank(ctx, workload);
    if (needs_count == 0 && rank == 0)
        records_set_failure(ctx, workload, self, NULL);
    if (needs_count == 0 || !is_own_turn(ctx, workload, rank))
        return;
    /* A recorded failure shows that the coordinator is working, and that the request itself fails.
     * The second node still tries, but all further ones would only repeat the failure. */
    bool may_create = ctx->view->now.boot_ms >= state->retry_boot_ms && (rank <= 1 || !has_failure);
    if (ctx->view->now.boot_ms < state->retry_boot_ms)
        workload_schedule(ctx->control, workload, state->retry_boot_ms);
    size_t first = 0, run_bytes = ctx->control->run_bytes;
    while (first < needs_count && needs[first].ordinal < state->next_ordinal)
        first++;
    for (size_t i = 0; i < needs_count && !workload_must_pause(ctx, workload, run_bytes); i++)
        serve(ctx, workload, &needs[(first + i) % needs_count], &may_create);
}

/* ---- Responses */

/* Handles a pod that was not admitted: backs off, and reports the reason in a failure record and an
 * Event. The next attempt begins at the following slot, so one slot that is always denied does not
 * block the others. */
static void fail(const struct reconcile_context *ctx, struct control_workload *workload,
                 const struct review *review, const char *message)
{
    struct workload_admission *state = workload->admission;
    const uint64_t self = ctx->control->config.node;
    state->slots[review->ordinal].failed_hash = review->template_hash;
    state->next_ordinal = review->ordinal + 1;
    state->successes_count = 0;
    if (ctx->view->now.boot_ms >= state->retry_boot_ms)
        state->retry_boot_ms = ctx->view->now.boot_ms + reviews_backoff_ms(++state->failures_count);
    if (admitter_rank(ctx, workload) > 0 &&
        records_failure(ctx->view->store, workload, self) != NULL)
        return;
    records_set_failure(ctx, workload, self, message);
    effects_object_event(ctx->output->effects, workload->key, true, "FailedCreate",
                         "Error creating: %s", message);
}

/* Appends to `ret_body` the workload with the mutated `pod` as its template. Returns false, and
 * appends the reason to `message`, if that pod is not acceptable or exceeds a quota. */
static bool build_mutated(const struct reconcile_context *ctx,
                          const struct control_workload *workload, const struct review *review,
                          struct bytes pod, struct buf *ret_body, struct buf *message)
{
    struct error error = ERROR_INIT;
    version_auto_t version = {.spec = NULL}, mutated = {.spec = NULL};
    if (!version_newest_of(ctx->view, workload, review->generation, review->template_hash,
                           &version)) {
        buf_append_text(message, "the pod's template is no longer in the history");
    } else if (model_admitted_check(review->pod, pod, &error) < 0) {
        buf_append_text(message, error.message);
    } else {
        model_admitted_workload(version.body, review->template_hash, pod, ret_body);
        const struct admission_record record = {
            .name = name_of(ctx, workload, review->ordinal, review->template_hash),
            .workload = bytes_of_buf(ret_body)};
        if (!version_decode(record.workload, version.generation, &mutated))
            buf_append_text(message, "the mutated pod is not valid in a workload");
        else
            (void)admission_fits_quotas(ctx, workload, &record, version.body, message);
    }
    return message->size_bytes == 0;
}

/* Stores the record of an admitted pod. `pod` is the mutated pod, or empty if nothing has changed
 * it. The record then has only the digest of the template that was reviewed. */
static void accept_pod(const struct reconcile_context *ctx, struct control_workload *workload,
                       const struct review *review, struct bytes pod)
{
    struct workload_admission *state = workload->admission;
    struct admission_record record = {.name.template_hash = review->template_hash};
    buf_auto_t body = BUF_INIT, message = BUF_INIT;
    if (pod.size_bytes > 0 && !build_mutated(ctx, workload, review, pod, &body, &message)) {
        fail(ctx, workload, review, buf_text(&message));
        return;
    }
    record.workload = bytes_of_buf(&body);
    if (pod.size_bytes == 0)
        ARRAY_COPY(record.digest, review->digest);
    record.has_pod = model_pod_hold_of(pod) != MODEL_HOLD_NONE;
    ARRAY_COPY(record.pod_uid, review->pod_uid);
    if (!admitter_write(ctx, workload, review->ordinal, &record)) {
        fail(ctx, workload, review, "the admitted pod cannot be stored; see the agent's log");
    } else if (review->template_hash == workload->template_hash) {
        state->failures_count = 0;
        state->successes_count += state->successes_count < REQUESTS_MAX - 1;
    }
}

/* Returns true if the response to a review is still needed. It is not if the slot has got a record
 * or a pod in the meantime, or no longer wants that template. */
static bool is_awaited(const struct reconcile_context *ctx, const struct control_workload *workload,
                       const struct review *review)
{
    struct admission_record record;
    if (!workload->spec_valid || !admission_is_required(workload) ||
        !workload_has_slot(workload, review->ordinal) ||
        review->ordinal >= workload->admission->slots_count ||
        workload->admission->slots[review->ordinal].used_id > review->used_id)
        return false;
    return slot_uses_template(ctx->control, workload, review->ordinal, review->template_hash) &&
           !admission_find_fresh(ctx->control, ctx->view->store, workload, review->ordinal,
                                 review->template_hash, &record);
}

static void admitter_take_response(const struct reconcile_context *ctx, const struct review *review,
                                   const struct admit_response *response)
{
    struct control_workload *workload = workload_find(ctx->control, review->owner_uid);
    if (workload == NULL)
        return;
    store_enter(ctx->view->store, workload->key);
    workload_refresh(ctx, workload);
    if (is_awaited(ctx, workload, review)) {
        if (response->is_incomplete && response->message != NULL)
            workload->admission->unavailable_until_boot_ms =
                ctx->view->now.boot_ms + UNAVAILABLE_MS;
        const bool is_reused =
            response->is_incomplete &&
            reuse_previous(ctx, workload, review->ordinal, review->template_hash);
        if (!is_reused && response->message != NULL)
            fail(ctx, workload, review, response->message);
        else if (!is_reused)
            accept_pod(ctx, workload, review, response->object);
    }
    control_assignments_changed(ctx->control, workload->uid, ctx->view->now.boot_ms);
    workload_release_spec(ctx->control, workload);
    store_leave(ctx->view->store);
}

/* An admitted object that could not be written for this long is admitted again. */
#define RESULT_MS 30000

/* Handles the response for a Job or a PVC. The result stays in the review, where
 * `reviews_allow_object` finds it when the owner's controller runs again. */
static void take_object(const struct reconcile_context *ctx, struct review *review,
                        const struct admit_response *response)
{
    const struct store_object *owner = store_object_by_uid(ctx->view->store, review->owner_uid);
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    review->is_allowed = owner != NULL && response->message == NULL;
    if (!review->is_allowed || response->object.size_bytes > 0) {
        buf_fini(&review->mutated);
        review->mutated = BUF_INIT;
    }
    if (owner == NULL)
        return;
    if (review->is_allowed) {
        buf_append(&review->mutated, response->object.data, response->object.size_bytes);
        review->expires_boot_ms = now_boot_ms + RESULT_MS;
    } else {
        review->retry_boot_ms = now_boot_ms + reviews_backoff_ms(++review->failures_count);
        effects_object_event(ctx->output->effects, owner->key, true, "FailedCreate",
                             "Error creating: %s", response->message);
    }
    tasks_schedule(ctx->control, owner->key,
                   review->is_allowed ? now_boot_ms : review->retry_boot_ms);
}

void control_on_admit_response(struct control *control, const struct control_view *view,
                               const struct admit_response *response,
                               const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    for (size_t i = 0; i < control->reviews.count && response->ticket != 0; i++) {
        struct review *review = control->reviews.items[i];
        if (review->ticket != response->ticket)
            continue;
        review->ticket = 0;
        if (review->pod == NULL) {
            take_object(&ctx, review, response);
        } else {
            admitter_take_response(&ctx, review, response);
            reviews_remove(&control->reviews, review);
        }
        return;
    }
}
