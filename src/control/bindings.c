/* Binds PersistentVolumeClaims. The first pod that uses a PVC binds it to its node through a strong
 * register, and starts only after the register confirms this (proto/placement.md 11). The binding
 * is then published as an object (spec/volume.h). */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "control_internal.h"
#include "disks.h"
#include "duplicates.h"
#include "objects.h"
#include "spec/canonical.h"
#include "spec/field.h"
#include "spec/owner.h"
#include "spec/stored.h"
#include "spec/volume.h"
#include "volumes.h"
#include "where.h"

/* Maximum register requests that are outstanding or have an unread response. A voter accepts
 * 256. */
#define QUESTIONS_MAX 64
/* Retry delay after an undecided response, and for pods that wait for another pod's request. */
#define ASK_AGAIN_MS 1000
#define LOOK_MS      50
/* How often peers are queried for a PVC that only its register knows before the PVC counts as
 * deleted. There is one query per second, and only while a majority of the voters is reachable. */
#define FETCHES_MAX 10

/* ---- register requests */

#define VALUE_BYTES_MAX 512

struct control_question {
    TAILQ_ENTRY(control_question) link;
    uint8_t subject_uid[16]; /* The PVC or the volume. */
    uint64_t number;
    uint8_t workload_uid[16]; /* The workload to reconcile when the response arrives. */
    bool answered;
    bool decided; /* `value` holds the register's value. */
    char value[VALUE_BYTES_MAX];
    size_t value_bytes;
    uint64_t sequence; /* The sequence number of `value`. */
    boot_ms_t answered_boot_ms;
    boot_ms_t kept_boot_ms; /* When the value was last published as an object; 0 if never. */
    bool fetched;           /* Peers were queried for the PVC that the value names. */
    uint32_t fetches_count; /* Queries sent for earlier responses. */
};

static struct control_question *question_of(const struct control *control,
                                            const uint8_t subject_uid[static 16])
{
    struct control_question *question = NULL;
    TAILQ_FOREACH (question, &control->questions, link)
        if (memcmp(question->subject_uid, subject_uid, sizeof(question->subject_uid)) == 0)
            return question;
    return NULL;
}

static void drop(struct control *control, struct control_question *question)
{
    if (question == NULL)
        return;
    TAILQ_REMOVE(&control->questions, question, link);
    control->questions_count--;
    mem_free(question);
}

void volumes_fini(struct control *control)
{
    while (!TAILQ_EMPTY(&control->questions))
        drop(control, TAILQ_FIRST(&control->questions));
}

/* Writes `value` to the subject's register if the current value has this `sequence` (0 if the
 * register is empty). Takes ownership of `value`. */
static void ask(const struct reconcile_context *scene, const struct control_workload *workload,
                const struct store_object *subject, json_t *value, uint64_t sequence)
{
    struct control *control = scene->control;
    struct control_question *first = TAILQ_FIRST(&control->questions);
    char name[SPEC_BINDING_REGISTER_BYTES];
    size_t size_bytes = 0;
    char *text = spec_dump_made(value, &size_bytes);
    json_decref(value);
    if (control->questions_count == QUESTIONS_MAX && first->answered)
        drop(control, first);
    if (control->questions_count < QUESTIONS_MAX) {
        struct control_question *question = MEM_NEW(struct control_question);
        memcpy(question->subject_uid, subject->uid, sizeof(question->subject_uid));
        memcpy(question->workload_uid, workload->uid, sizeof(question->workload_uid));
        question->number = ++control->questions_made_count;
        TAILQ_INSERT_TAIL(&control->questions, question, link);
        control->questions_count++;
        scene->output->write_register(scene->output->context, question->number,
                                      spec_binding_register(subject->key, name),
                                      (struct bytes){(const uint8_t *)text, size_bytes}, sequence);
    }
    mem_free(text);
}

void control_register_answered(struct control *control, const struct control_answer *answer,
                               boot_ms_t now_boot_ms)
{
    struct control_question *question = NULL;
    TAILQ_FOREACH (question, &control->questions, link) {
        if (question->number != answer->number || question->answered)
            continue;
        question->answered = true;
        question->answered_boot_ms = now_boot_ms;
        question->decided = answer->kind != CONTROL_ANSWER_NONE && answer->value.size_bytes > 0 &&
                            answer->value.size_bytes <= sizeof(question->value);
        question->sequence = answer->sequence;
        if (question->decided) {
            question->value_bytes = answer->value.size_bytes;
            memcpy(question->value, answer->value.data, answer->value.size_bytes);
        }
        struct control_workload *workload = workload_find(control, question->workload_uid);
        if (workload != NULL)
            workload_due(control, workload, now_boot_ms);
        return;
    }
}

/* ---- binding */

/* Publishes in the pod's assignment why it is not starting, unless the message is unchanged. */
static void tell_waiting(const struct reconcile_context *scene, const struct control_pod *pod,
                         const char *reason, const char *message)
{
    const struct wire_claim *now =
        store_claim(scene->view->store, scene->control->config.node, pod->uid);
    if (now == NULL || (now->message.size_bytes == strlen(message) &&
                        memcmp(now->message.data, message, strlen(message)) == 0))
        return;
    struct wire_claim claim = *now;
    claim.reason = text_bytes(reason);
    claim.message = text_bytes(message);
    pod_publish(scene, &claim, NULL, 0);
}

/* State for binding the PVCs of one pod. */
struct binder {
    const struct reconcile_context *scene;
    struct control_workload *workload;
    const struct control_pod *pod;
    boot_ms_t again_boot_ms; /* When to retry. */
};

/* Returns a new reference to the value of the subject's register, or NULL if it is not known yet.
 * Writes `wanted` if the register is empty. Takes ownership of `wanted`. */
static json_t *consult(struct binder *binder, const struct store_object *subject, json_t *wanted)
{
    struct control *control = binder->scene->control;
    struct control_question *question = question_of(control, subject->uid);
    boot_ms_t now_boot_ms = binder->scene->view->now.boot_ms;
    binder->again_boot_ms = now_boot_ms + LOOK_MS;
    if (question != NULL && question->decided) {
        json_decref(wanted);
        return spec_stored_parse(question->value, question->value_bytes);
    }
    if (question != NULL && question->answered) {
        tell_waiting(binder->scene, binder->pod, "VolumeBinding",
                     "cannot bind the volume until a majority of the voters is reachable");
        binder->again_boot_ms = question->answered_boot_ms + ASK_AGAIN_MS;
        if (now_boot_ms >= binder->again_boot_ms) {
            drop(control, question);
            question = NULL;
        }
    }
    if (question == NULL)
        ask(binder->scene, binder->workload, subject, wanted, 0);
    else
        json_decref(wanted);
    return NULL;
}

/* Overwrites a register whose holder no longer has a right to it. */
static void take_over(struct binder *binder, const struct store_object *subject, json_t *wanted)
{
    struct control_question *question = question_of(binder->scene->control, subject->uid);
    uint64_t sequence = question->sequence;
    drop(binder->scene->control, question);
    ask(binder->scene, binder->workload, subject, wanted, sequence);
}

static void ask_later(struct binder *binder, const struct store_object *subject)
{
    drop(binder->scene->control, question_of(binder->scene->control, subject->uid));
    binder->again_boot_ms = binder->scene->view->now.boot_ms + ASK_AGAIN_MS;
}

/* Returns true if the PVC named in a volume's register no longer needs the volume: it was deleted,
 * has another volume, or is a duplicate of `taker`. The register of `taker` decides between
 * duplicates. */
static bool has_let_go(const struct control_view *view, const json_t *holder, const char *volume,
                       const struct store_object *taker)
{
    struct spec_key key;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    uint8_t uid[16];
    struct spec_binding binding;
    if (!spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUMECLAIM, field_text(holder, "namespace"),
                      field_text(holder, "name")) ||
        !spec_uid_parse(field_text(holder, "uid"), uid) ||
        strcmp(spec_key_format(&key, text), taker->key) == 0)
        return true;
    const struct store_object *claim = store_object(view->store, text);
    enum claim_fate fate =
        duplicates_fate(view->store, text, uid, (wall_ms_t)field_number(holder, "created", 0));
    bool is_current = claim != NULL && memcmp(claim->uid, uid, sizeof(uid)) == 0;
    if (claim == NULL || (!is_current && fate != CLAIM_LIVE))
        return fate == CLAIM_DELETED;
    return volumes_binding(view, claim, &binding) && strcmp(binding.volume, volume) != 0;
}

/* Reserves an existing volume for exactly one PVC. Returns false if that is still pending or
 * another PVC has the volume. */
static bool hold_disk(struct binder *binder, const struct store_object *disk,
                      const struct store_object *claim)
{
    struct spec_key key, volume;
    char uid[SPEC_UID_TEXT_BYTES];
    (void)spec_key_parse(claim->key, &key);
    (void)spec_key_parse(disk->key, &volume);
    json_t *wanted =
        json_pack("{s:s, s:s, s:s, s:I}", "namespace", key.namespace_name, "name", key.name, "uid",
                  spec_uid_format(claim->uid, uid), "created", (json_int_t)claim->created_wall_ms);
    json_t *holder = consult(binder, disk, json_incref(wanted));
    bool holds = holder != NULL && json_equal(holder, wanted);
    if (holder != NULL && !holds && has_let_go(binder->scene->view, holder, volume.name, claim))
        take_over(binder, disk, json_incref(wanted));
    else if (holder != NULL && !holds)
        ask_later(binder, disk); /* The other PVC's binding will arrive soon. */
    json_decref(holder);
    json_decref(wanted);
    return holds;
}

static void keep_binding(const struct reconcile_context *scene, const struct store_object *claim,
                         const struct spec_binding *binding)
{
    char key_text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    if (!spec_binding_key(claim->key, claim->uid, key_text) || !spec_key_parse(key_text, &key))
        return;
    object_make(scene, claim,
                json_pack("{s:s, s:s, s:{s:s, s:s}, s:o}", "apiVersion", "shoal.dev/v1", "kind",
                          "VolumeBinding", "metadata", "name", key.name, "namespace",
                          key.namespace_name, "spec", spec_binding_encode(binding)));
}

/* Returns the value that this node proposes for the PVC's register. */
static json_t *wanted_binding(const struct reconcile_context *scene,
                              const struct store_object *claim, const struct store_object *disk)
{
    const struct control_member *self = member_of(scene->view, scene->control->config.node);
    struct spec_binding binding = {.claim_created_wall_ms = claim->created_wall_ms,
                                   .node = scene->control->config.node};
    struct spec_key key;
    memcpy(binding.claim_uid, claim->uid, sizeof(binding.claim_uid));
    binding.anywhere = disk != NULL && disk_is_remote(disk);
    if (disk != NULL && spec_key_parse(disk->key, &key))
        memcpy(binding.volume, key.name, sizeof(binding.volume));
    else
        spec_binding_volume_name(claim->uid, binding.volume);
    if (self != NULL)
        (void)snprintf(binding.node_name, sizeof(binding.node_name), "%.*s",
                       (int)self->record->name.size_bytes, (const char *)self->record->name.data);
    return spec_binding_encode(&binding);
}

/* Publishes the value of the PVC's register as an object. Returns false if the store is full. All
 * pods of the PVC share the retry delay. */
static bool keep_answer(struct binder *binder, const struct store_object *claim,
                        const struct spec_binding *binding)
{
    const struct reconcile_context *scene = binder->scene;
    struct control_question *question = question_of(scene->control, claim->uid);
    struct spec_binding known;
    boot_ms_t now_boot_ms = scene->view->now.boot_ms;
    if (question->kept_boot_ms == 0 || now_boot_ms >= question->kept_boot_ms + ASK_AGAIN_MS) {
        question->kept_boot_ms = now_boot_ms;
        keep_binding(scene, claim, binding);
    }
    binder->again_boot_ms = question->kept_boot_ms + ASK_AGAIN_MS;
    if (!volumes_binding(scene->view, claim, &known))
        return false;
    drop(scene->control, question);
    return true;
}

/* Makes the duplicate that the register names the current PVC, because it may have data. */
static void reinstate(struct binder *binder, const struct store_object *claim,
                      const struct spec_binding *binding)
{
    const struct reconcile_context *scene = binder->scene;
    struct control_write write;
    ask_later(binder, claim);
    if (duplicates_reinstate(scene->view->store, claim, binding, &write) &&
        scene->output->write_object(scene->output->context, &write))
        binder->again_boot_ms = scene->view->now.boot_ms + LOOK_MS;
}

/* Fetches a PVC that the register names but this node has never seen. Either the PVC or its
 * deletion is in transit, or both are forgotten. Returns false once no peer has known either for
 * long enough. */
static bool seek_holder(struct binder *binder, const struct store_object *claim,
                        const struct spec_binding *binding, const struct store_object *disk)
{
    const struct reconcile_context *scene = binder->scene;
    struct control_question *question = question_of(scene->control, claim->uid);
    uint32_t fetches_count = question->fetches_count + 1;
    if (fetches_count > FETCHES_MAX && scene->view->may_heal)
        return false;
    if (!question->fetched)
        scene->output->fetch_object(scene->output->context, claim->key, binding->claim_uid,
                                    binding->node);
    question->fetched = true;
    if (scene->view->now.boot_ms < question->answered_boot_ms + ASK_AGAIN_MS)
        return true;
    drop(scene->control, question);
    ask(scene, binder->workload, claim, wanted_binding(scene, claim, disk), 0);
    question = question_of(scene->control, claim->uid);
    if (question != NULL)
        question->fetches_count = fetches_count;
    return true;
}

/* Returns true if the PVC is bound, possibly to another node. */
static bool bind_claim(struct binder *binder, const struct store_object *claim)
{
    const struct reconcile_context *scene = binder->scene;
    struct spec_binding binding;
    struct disk_choice choice;
    if (volumes_binding(scene->view, claim, &binding))
        return true;
    if (duplicates_find_bound(scene->view->store, claim, &binding)) {
        reinstate(binder, claim, &binding);
        return false;
    }
    disk_choose(scene->view, claim, &choice);
    if (choice.kind == DISK_FOUND && !hold_disk(binder, choice.object, claim))
        return false;
    json_t *said = consult(binder, claim, wanted_binding(scene, claim, choice.object));
    bool valid = said != NULL && spec_binding_decode(said, &binding);
    json_decref(said);
    if (said == NULL)
        return false;
    if (valid && memcmp(binding.claim_uid, claim->uid, sizeof(claim->uid)) == 0) {
        if (!keep_answer(binder, claim, &binding))
            return false;
        if (choice.object != NULL)
            drop(scene->control, question_of(scene->control, choice.object->uid));
        return true;
    }
    enum claim_fate fate = valid ? duplicates_fate(scene->view->store, claim->key,
                                                   binding.claim_uid, binding.claim_created_wall_ms)
                                 : CLAIM_DELETED;
    if (fate == CLAIM_LIVE)
        reinstate(binder, claim, &binding);
    else if (fate == CLAIM_DELETED || !seek_holder(binder, claim, &binding, choice.object))
        take_over(binder, claim, wanted_binding(scene, claim, choice.object));
    return false;
}

struct predecessor {
    uint64_t self;
    bool found;
};

static bool note_terminating(void *context, const struct store_claim_brief *claim)
{
    struct predecessor *predecessor = context;
    predecessor->found =
        claim->node != predecessor->self && claim->state == WIRE_CLAIM_STATE_STOPPING;
    return !predecessor->found;
}

/* Returns true if, under the Recreate strategy, the slot has a terminating pod on another node,
 * which may still be writing to a shared server. The agent handles pods on the same node
 * (src/loop/writers.h). */
static bool waits_for_predecessor(const struct reconcile_context *scene,
                                  const struct control_workload *workload,
                                  const struct control_pod *pod, const struct spec_workload *spec)
{
    struct predecessor predecessor = {.self = scene->control->config.node};
    struct wire_slot slot = {.ordinal = pod->ordinal};
    memcpy(slot.workload_uid, workload->uid, sizeof(slot.workload_uid));
    if (spec->strategy.recreate)
        store_each_claim_brief_of_slot(scene->view->store, &slot, note_terminating, &predecessor);
    return predecessor.found;
}

bool volumes_ready(const struct reconcile_context *scene, struct control_workload *workload,
                   struct control_pod *pod, const struct spec_workload *spec)
{
    struct binder binder = {.scene = scene, .workload = workload, .pod = pod};
    const struct control_member *self = member_of(scene->view, scene->control->config.node);
    if (waits_for_predecessor(scene, workload, pod, spec)) {
        tell_waiting(scene, pod, "VolumeInUse",
                     "the previous pod is still terminating on another node");
        workload_due(scene->control, workload, scene->view->now.boot_ms + ASK_AGAIN_MS);
        return false;
    }
    /* Bind in name order, so that two pods with the same PVCs do not get one each. */
    for (size_t i = 0; i <= spec->claims_count && spec->claims_count > 0; i++) {
        struct volumes_place place;
        struct spec_binding binding;
        char reason[PLACE_REASON_BYTES];
        const struct store_object *claim =
            i < spec->claims_count ? volumes_claim(scene->view, spec, i, pod->ordinal) : NULL;
        if (claim != NULL && volumes_binding(scene->view, claim, &binding))
            continue;
        volumes_place(scene->view, spec, pod->ordinal, &place);
        if (self != NULL && !volumes_allow(&place, self->record, reason)) {
            pod_stop(scene, pod, reason, false);
            return false;
        }
        if (i == spec->claims_count)
            break;
        if (claim == NULL || !bind_claim(&binder, claim)) {
            workload_due(scene->control, workload, binder.again_boot_ms);
            return false;
        }
    }
    return true;
}
