/* Carries out the requests of controllers (`control_output.submit`). They take the same path as a
 * client's, under IDs that no driver uses, and their replies never leave the core. */
#include <string.h>

#include "base/memory.h"
#include "src/core/step/controllers.h"
#include "src/core/step/writes/writes.h"

/* Returns true if the disk has completed no write for a long time. A request gets its reply only
 * once it is on disk, so requests are then failed instead of leaving controllers waiting
 * forever. */
static bool is_disk_stuck(const struct core *core)
{
    return core->persisted_sequence != core->persist_sequence &&
           core->now.boot_ms >= core->disk_moved_boot_ms + DISK_LATE_MS_MAX;
}

void submissions_send(struct core *core)
{
    static const enum core_verb verbs[] = {
        [CONTROL_APPLY] = CORE_APPLY, [CONTROL_DELETE] = CORE_DELETE, [CONTROL_FETCH] = CORE_FETCH};
    struct submissions *submissions = &core->submissions;
    for (size_t i = 0; i < submissions->count && !is_disk_stuck(core); i++) {
        struct submission *submission = &submissions->items[i];
        const struct control_request *request = &submission->request;
        if (submission->id != 0)
            continue;
        submission->id = SUBMISSION_ID_BASE + ++submissions->sent_count;
        request_take(core, &(struct core_request){.id = submission->id,
                                                  .verb = verbs[request->verb],
                                                  .key = request->key,
                                                  .body = request->body,
                                                  .commit = request->is_coordinated
                                                                ? CORE_COMMIT_COORDINATED
                                                                : CORE_COMMIT_LOCAL,
                                                  .allows_minority = true,
                                                  .has_base = request->is_coordinated &&
                                                              request->verb != CONTROL_FETCH,
                                                  .base_hlc = request->base_hlc,
                                                  .companion_key = request->companion_key,
                                                  .companion_hlc = request->companion_hlc,
                                                  .ack = CORE_ACK_SHOWN,
                                                  .ack_timeout_ms = request->spread_ms});
    }
}

static void finish(struct core *core, size_t index, enum error_code code, const char *message)
{
    struct submissions *submissions = &core->submissions;
    struct submission submission = submissions->items[index];
    memmove(&submissions->items[index], &submissions->items[index + 1],
            (--submissions->count - index) * sizeof(submission));
    if (submission.request.reply != NULL)
        submission.request.reply(submission.request.user, core->now, code, message, core->effects);
    buf_fini(&submission.data);
}

void submissions_settle(struct core *core, size_t first)
{
    struct submissions *submissions = &core->submissions;
    struct effects *effects = core->effects;
    size_t kept_count = first;
    while (submissions->count > 0 && is_disk_stuck(core))
        finish(core, 0, ERROR_TIMEOUT, "this node's disk completes no writes");
    if (submissions->sent_count == 0)
        return;
    for (size_t i = first; i < effects->count; i++) { /* A reply may append further effects. */
        const struct effect effect = effects->items[i];
        if (effect.kind != EFFECT_REPLY || effect.request <= SUBMISSION_ID_BASE) {
            effects->items[kept_count++] = effect;
            continue;
        }
        for (size_t j = 0; j < submissions->count; j++)
            if (submissions->items[j].id == effect.request)
                finish(core, j, effect.code, (const char *)effect.text.data);
    }
    effects->count = kept_count;
}

boot_ms_t submissions_deadline(const struct core *core)
{
    const struct submissions *submissions = &core->submissions;
    bool has_unsent = submissions->count > 0 && submissions->items[submissions->count - 1].id == 0;
    return has_unsent ? core->now.boot_ms : BOOT_MS_NEVER;
}

void submissions_fini(struct core *core)
{
    for (size_t i = 0; i < core->submissions.count; i++)
        buf_fini(&core->submissions.items[i].data);
    mem_free(core->submissions.items);
}
