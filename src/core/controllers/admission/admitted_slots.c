/* Decides whether a workload's pods need admission, and which slots have a record from which a pod
 * may be created. It only reads records. admission/admitter.c obtains them. */
#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/pod/admitted.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* ---- Matching */

void admission_ensure(struct control_workload *workload)
{
    if (workload->admission == NULL)
        workload->admission = MEM_NEW(struct workload_admission);
}

void admission_forget_match(struct control_workload *workload)
{
    workload->hooks_epoch = 0;
}

void admission_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    uint8_t uid[16];
    hooks_key_changed(control, key, now_boot_ms);
    struct control_workload *workload =
        records_workload_of(key, uid) ? workload_find(control, uid) : NULL;
    if (workload == NULL)
        return;
    admission_ensure(workload);
    workload->admission->has_changed = true;
    workload->admission->waiting_boot_ms = 0;
    control_assignments_changed(control, uid, now_boot_ms);
}

bool admission_is_required(const struct control_workload *workload)
{
    return workload->admission != NULL && workload->admission->is_matched;
}

bool admission_is_matched(const struct reconcile_context *ctx,
                          const struct control_workload *workload, const struct version *version)
{
    struct hooks *hooks = &ctx->control->hooks;
    if (workload->controller->standalone)
        return false;
    if (model_admitted_is_gated(version->body))
        return true;
    if (!hooks_exist(hooks, ctx->view->store, &model_kind_pod))
        return false;
    struct admission_record draft = {.name.template_hash = version->spec->template_hash,
                                     .workload = version->body};
    ARRAY_COPY(draft.pod_uid, workload->uid);
    /* Some labels differ from pod to pod, such as a StatefulSet's index. Building the pods of two
     * slots shows which, so that a selector on such a label counts as a match. */
    json_auto_t *pod = records_pod_request(ctx, workload, &draft, 0);
    json_auto_t *sibling = records_pod_request(ctx, workload, &draft, 1);
    KUBE_LOCAL_TREE(partial_object, first, pod);
    KUBE_LOCAL_TREE(partial_object, second, sibling);
    return pod == NULL ||
           hooks_match(hooks, ctx->view->store, &model_kind_pod, first->metadata, second->metadata);
}

/* Finds the newest record of the current template, whose changes are assumed for all of the
 * workload's pods. A DaemonSet has none, because only its template decides which nodes get a pod,
 * as in Kubernetes. */
static void find_representative(const struct store *store, const struct control_workload *workload,
                                struct admission_record *ret_record)
{
    struct record_name newest = {.id = 0};
    *ret_record = (struct admission_record){.mutation = 0};
    if (!admission_is_required(workload) || workload->controller->per_node)
        return;
    MEM_AUTO struct record_name *names = records_list(store, workload);
    for (const struct record_name *name = names; name->id != 0; name++)
        if (name->template_hash == workload->template_hash && name->id > newest.id)
            newest = *name;
    if (newest.id != 0)
        (void)records_find(store, workload, newest, ret_record);
}

bool admission_refresh(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct bytes body)
{
    const uint64_t epoch = ctx->control->hooks.epoch + 1;
    const bool is_outdated = workload->hooks_epoch != epoch;
    struct admission_record record;
    if (is_outdated) {
        const struct version version = {.spec = workload->spec, .body = body};
        const bool matches = admission_is_matched(ctx, workload, &version);
        const bool is_new = workload->hooks_epoch == 0 && !workload->controller->standalone;
        MEM_AUTO struct record_name *names =
            is_new ? records_list(ctx->view->store, workload) : NULL;
        if (matches || (is_new && names[0].id != 0))
            admission_ensure(workload);
        if (workload->admission != NULL) {
            workload->admission->is_matched = workload->admission->is_template_matched = matches;
            workload->admission->retry_boot_ms = 0;
            workload->admission->failures_count = 0;
        }
        workload->hooks_epoch = epoch;
    }
    struct workload_admission *state = workload->admission;
    if (state == NULL || (!is_outdated && !state->has_changed))
        return false;
    find_representative(ctx->view->store, workload, &record);
    const bool differs = record.mutation != state->mutation;
    state->has_changed = false;
    state->mutation = record.mutation;
    state->placement = model_admitted_placement(record.mutation != 0 ? record.workload : body);
    return differs;
}

void admission_mutate_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                           struct bytes body)
{
    struct admission_record record;
    buf_auto_t mutated = BUF_INIT;
    struct version version;
    if (workload->admission == NULL || workload->admission->mutation == 0)
        return;
    find_representative(ctx->view->store, workload, &record);
    model_admitted_workload(body, workload->template_hash, model_admitted_template(record.workload),
                            &mutated);
    ctx->control->run_bytes += 2 * parse_cost_bytes(bytes_of_buf(&mutated));
    if (version_decode(bytes_of_buf(&mutated), 0, &version)) {
        model_workload_fini(workload->spec);
        *workload->spec = version.decoded;
    }
}

void admission_free(struct control_workload *workload)
{
    if (workload->admission == NULL)
        return;
    mem_free(workload->admission->slots);
    buf_fini(&workload->admission->condemned);
    mem_free(workload->admission);
    workload->admission = NULL;
}

/* ---- Used and fresh records */

struct admission_slot *admission_slot_at(struct workload_admission *state, uint32_t ordinal)
{
    if (ordinal >= state->slots_count) {
        state->slots = mem_realloc(state->slots, (size_t)ordinal + 1, sizeof(*state->slots));
        while (state->slots_count <= ordinal)
            state->slots[state->slots_count++] = (struct admission_slot){.used_id = 0};
    }
    return &state->slots[ordinal];
}

void admission_note_start(struct control_workload *workload,
                          const struct wire_assignment *assignment)
{
    if (workload->admission == NULL || assignment->slot.ordinal >= SLOTS_MAX)
        return;
    struct admission_slot *slot = admission_slot_at(workload->admission, assignment->slot.ordinal);
    slot->used_id = assignment->admission > slot->used_id ? assignment->admission : slot->used_id;
}

bool admission_find_fresh(const struct control *control, const struct store *store,
                          const struct control_workload *workload, uint32_t ordinal,
                          uint64_t template_hash, struct admission_record *ret_record)
{
    const struct workload_admission *state = workload->admission;
    const struct record_name name = {template_hash,
                                     records_slot(workload, ordinal, control->config.node), 0};
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!records_find(store, workload, name, ret_record) ||
        (ordinal < state->slots_count && ret_record->name.id <= state->slots[ordinal].used_id))
        return false;
    if (!ret_record->has_pod)
        return true;
    const struct store_object *pod = store_object_by_uid(store, ret_record->pod_uid);
    /* A restart forgets `used_id`, so the Pod is checked too. If it has a node, the record has been
     * used. */
    struct model_mirror mirror;
    return !mirrors_is_deleted(store, records_pod_key(workload, ret_record, ordinal, key),
                               ret_record->pod_uid) &&
           (pod == NULL || (model_pod_mirror_read(pod->body, &mirror) && mirror.node == 0));
}

/* ---- New pods */

/* Returns true if `body` has the template that the record admitted. Records are found by the
 * template's hash, which is not cryptographic, so a user could replace an admitted template by
 * another one with the same hash. The digest detects that. The record of a mutated pod has no
 * digest, because it contains the pod itself. */
static bool is_of_template(const struct admission_record *record, struct bytes body)
{
    char digest[MODEL_DIGEST_TEXT_BYTES];
    if (record->digest[0] == '\0')
        return true;
    model_admitted_digest(body, digest);
    return string_equal(digest, record->digest);
}

bool admission_allows_pod(const struct reconcile_context *ctx, struct control_workload *workload,
                          const struct version *version, uint32_t ordinal,
                          struct admission_record *ret_record, struct version *ret_version)
{
    *ret_record = (struct admission_record){.mutation = 0};
    *ret_version = (struct version){.spec = NULL};
    /* The hooks or the workload have changed since they were matched, so it is not known whether
     * the pod needs a record. The next reconciliation matches them again. */
    if (workload->hooks_epoch != ctx->control->hooks.epoch + 1) {
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms);
        return false;
    }
    if (!admission_is_required(workload))
        return true;
    if (!admission_find_fresh(ctx->control, ctx->view->store, workload, ordinal,
                              version->spec->template_hash, ret_record) ||
        ret_record->is_gated ||
        (ret_record->has_pod && pod_find(ctx->control, ret_record->pod_uid) != NULL))
        return false;
    const struct bytes body = ret_record->mutation != 0 ? ret_record->workload : version->body;
    ctx->control->run_bytes += parse_cost_bytes(body);
    return is_of_template(ret_record, body) &&
           version_decode(body, version->generation, ret_version);
}

bool admission_allows_start(const struct store *store, const struct control_workload *workload,
                            const struct wire_assignment *assignment, struct bytes body)
{
    struct admission_record record;
    return assignment->admission == 0 ||
           !records_find(store, workload, records_name_of(workload, assignment), &record) ||
           is_of_template(&record, body);
}

bool admission_slot_version(const struct reconcile_context *ctx,
                            const struct control_workload *workload, uint32_t ordinal,
                            uint64_t template_hash, struct version *ret_version)
{
    const struct store_object *object = workload_object(ctx->view->store, workload);
    struct admission_record record;
    if (!admission_is_required(workload) || workload->controller->per_node || object == NULL)
        return false;
    if (!admission_find_fresh(ctx->control, ctx->view->store, workload, ordinal, template_hash,
                              &record) ||
        record.mutation ==
            (template_hash == workload->template_hash ? workload->admission->mutation : 0))
        return false;
    const struct bytes body = record.mutation != 0 ? record.workload : object->body;
    ctx->control->run_bytes += parse_cost_bytes(body);
    return version_decode(body, workload->generation, ret_version);
}

/* ---- What users see */

enum cause admission_why(const struct control *control, const struct control_view *view,
                         const struct control_workload *workload, uint32_t ordinal, uint64_t node,
                         struct buf *why)
{
    struct admission_record record;
    if (!admission_is_required(workload))
        return CAUSE_NONE;
    node = node != 0 ? node : control->config.node;
    /* Only a node itself knows which records of a per-node workload it has used. */
    const bool is_fresh =
        node != control->config.node
            ? records_find(view->store, workload,
                           (struct record_name){workload->template_hash, node, 0}, &record)
            : admission_find_fresh(control, view->store, workload, ordinal, workload->template_hash,
                                   &record);
    const struct store_object *failure = records_failure(view->store, workload, node);
    if (failure != NULL && (!is_fresh || workload->controller->per_node)) {
        buf_append_text(why, "the pod was not created: ");
        records_failure_message(failure, why);
        return CAUSE_NOT_ADMITTED;
    }
    if (!is_fresh) {
        buf_append_text(why, "waiting for admission webhooks and policies");
    } else if (record.is_gated) {
        buf_append_text(
            why, model_pod_hold_text(model_pod_hold_of(model_admitted_template(record.workload))));
    } else {
        return CAUSE_NONE;
    }
    return CAUSE_GATED;
}

void admission_status(const struct store *store, const struct control_workload *workload,
                      json_t *status)
{
    const struct store_object *failure =
        admission_is_required(workload) ? records_failure(store, workload, 0) : NULL;
    buf_auto_t message = BUF_INIT;
    if (failure == NULL)
        return;
    records_failure_message(failure, &message);
    (void)status_condition(status, "ReplicaFailure", true, "FailedCreate", buf_text(&message),
                           failure->created_wall_ms);
}
