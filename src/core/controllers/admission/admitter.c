/* Obtains the records that a workload's slots lack. The workload's coordinator does this. Further
 * nodes step in, one after another, if nothing happens. A node admits its own pod of a DaemonSet.
 */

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
/* The requests of a workload in progress start at one, so that a denial costs one call. Each
 * success allows one more, up to this limit. */
#define REQUESTS_MAX 16
/* The retry interval while all reviews are in use or the store rejects a record. */
#define BUSY_MS 250
/* The low bits of a record's ID are random, and the others are a time in milliseconds. */
#define ID_RANDOM_BITS 20

uint32_t admitter_rank(const struct reconcile_context *ctx, const struct control_workload *workload)
{
    const struct store_object *object = store_object_by_uid(ctx->view->store, workload->uid);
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
    uint64_t floor = workload->admission->slots[ordinal].used_id;
    if (records_find(ctx->view->store, workload, record->name, &last) && last.name.id > floor)
        floor = last.name.id;
    floor >>= ID_RANDOM_BITS;
    record->name.id = (ctx->view->now.wall_ms > floor ? ctx->view->now.wall_ms : floor + 1)
                          << ID_RANDOM_BITS |
                      prng_next(&ctx->control->prng) >> (64 - ID_RANDOM_BITS);
    return records_write(ctx, workload, record);
}

/* Finds the digest of the template that a slot ran before any hook matched it. If this node did not
 * see that pod, the stored template counts only if the workload has not been edited since, because
 * an edit could have replaced it by another template with the same hash. */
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

/* Copies the admission of the slot's previous pod. Returns false if the slot ran no pod of this
 * template. A pod that started before any webhook matched it counts as admitted without changes.
 * A pod whose record this node lacks does not, because an assignment can arrive first. */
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
    if (model_admitted_binding(record.workload).size_bytes > 0)
        return false; /* The scheduler must choose a node for each pod. */
    if (!is_found && !find_unrecorded_digest(ctx, workload, history, record.digest))
        return false;
    record.name = name;
    record.has_pod = false;
    return admitter_write(ctx, workload, ordinal, &record);
}

/* ---- Requests */

/* Counts the workload's requests in progress, and finds the one for a slot. */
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

/* Returns false if too many requests are in progress. */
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

/* Serves one slot. New pods are requested only if `*may_create`; a replacement gets one attempt in
 * any case. */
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

/* Returns true if the nodes before this one have had their time. */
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
    /* A failure shows that the coordinator was working, so a second node is enough. */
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

/* Appends the mutated workload, or else why its pod cannot be created. */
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

/* Returns false if the slot has been served in the meantime, or is no longer wanted. */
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
