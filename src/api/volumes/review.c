/* Cancels interrupted volume moves and restores lost registers. A move keeps pods from starting, so
 * it must not outlive the command that drives it. The destination cancels a move that is not
 * renewed, and the source cancels one whose destination is down. Canceling is a compare-and-set on
 * the register, so it cannot undo a completed move. */
#include "review.h"

#include <string.h>

#include "base/memory.h"
#include "bindings.h"
#include "request/request.h"
#include "shoal/problems.h"
#include "shoal/quarantine.h"
#include "shoal/volume_moves.h"

#define REVIEW_MS 1000
/* A volume move is canceled if its client does not renew it for this long. Clients renew several
 * times per second. */
#define IDLE_MS 10000

struct volumes_review {
    struct api *api;
    boot_ms_t due_boot_ms;
    bool busy; /* True while `change` is being written. */
    struct binding_change change;

    uint64_t newest_hlc;      /* The newest version of any move that this node may cancel. */
    boot_ms_t active_boot_ms; /* When `newest_hlc` last increased or a move was renewed. */
    uint32_t revision;        /* Revision of the move being canceled. */

    /* Values of `core_roster_lineage`, which changes when the voters are reset: for the last
     * completed restore, and for the current one. */
    uint64_t restored_lineage, lineage;
    char after[MODEL_KEY_TEXT_BYTES_MAX]; /* The last PVC whose register was restored. */
};

static struct core *core_of(const struct volumes_review *review)
{
    return review->api->host.core;
}

static boot_ms_t now_of(const struct volumes_review *review)
{
    return review->api->host.now(review->api->host.context).boot_ms;
}

static void schedule(struct volumes_review *review, uint32_t delay_ms)
{
    boot_ms_t due_boot_ms = now_of(review) + delay_ms;
    if (due_boot_ms >= review->due_boot_ms)
        return;
    review->due_boot_ms = due_boot_ms;
    review->api->host.wake(review->api->host.context);
}

static struct volumes_review *review_of(const struct binding_change *change)
{
    return change->api->volumes_review;
}

/* ---- Interrupted moves */

static void report_stuck(const struct volumes_review *review, const char *message)
{
    const struct api_host *host = &review->api->host;
    const struct core_problem problem = core_problem_of("VolumeMoveStuck", PROBLEM_ERROR, message);
    host->report(host->context, &(struct event){.kind = EVENT_PROBLEM, .problem = &problem});
}

static void on_canceled(struct binding_change *change, enum error_code code, const char *message)
{
    struct volumes_review *review = review_of(change);
    struct model_key key;
    struct buf text = BUF_INIT;
    (void)message;
    (void)model_key_parse(change->pvc, &key);
    buf_printf(&text, "the move of persistentvolumeclaim %.63s/%.63s was interrupted",
               key.namespace_name, key.name);
    if (code == ERROR_NONE) {
        buf_printf(&text, "; its data is on %s", change->binding.node_name);
        review->api->host.log(review->api->host.context, buf_text(&text));
    } else if (code == ERROR_UNAVAILABLE || code == ERROR_TIMEOUT) {
        buf_append_text(&text, "; its pods wait until a majority of the voters is up (see `shoal "
                               "lease list`)");
        report_stuck(review, buf_text(&text));
    }
    buf_fini(&text);
    review->busy = false;
    schedule(review, code == ERROR_NONE ? 0 : REVIEW_MS);
}

static void on_move_read(struct binding_change *change, enum error_code code, const char *message)
{
    if (code != ERROR_NONE)
        on_canceled(change, code, message);
    else if (change->binding.revision == review_of(change)->revision)
        binding_set_target(change, 0, NULL, on_canceled);
    else
        binding_publish(change, on_canceled);
}

struct search {
    struct volumes_review *review;
    uint64_t self;
    uint64_t newest_hlc;
    size_t count; /* Number of moves from or to this node. */
    bool found;   /* `review->change` holds a move that this node may cancel. */
};

static bool is_down(const struct core *core, uint64_t node)
{
    struct core_member member;
    return !core_member(core, node, &member) ||
           (member.status != CORE_MEMBER_ALIVE && member.status != CORE_MEMBER_SUSPECT);
}

static bool find_move(void *context, const struct core_object *object)
{
    struct search *search = context;
    struct volumes_review *review = search->review;
    struct model_binding binding;
    struct model_owner owners[MODEL_OWNERS_MAX];
    struct core_object pvc;
    if (memmem(object->body.data, object->body.size_bytes, "\"movingTo\"", 10) == NULL ||
        !model_binding_read(object->body, &binding) ||
        (binding.node != search->self && binding.moving_to != search->self) ||
        model_owners_of(object->body, owners) == 0 ||
        !core_object(core_of(review), owners[0].key, &pvc) ||
        memcmp(pvc.uid, binding.claim_uid, sizeof(pvc.uid)) != 0)
        return true;
    search->count++;
    if (binding.moving_to != search->self && !is_down(core_of(review), binding.moving_to))
        return true;
    search->newest_hlc =
        object->version.hlc > search->newest_hlc ? object->version.hlc : search->newest_hlc;
    search->found = binding_find(review->api, &pvc, &review->change);
    return true;
}

/* Starts canceling one interrupted move. Returns false if there is none to cancel. */
static bool cancel_interrupted(struct volumes_review *review)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct search search = {.review = review, .self = relay_self(review->api)};
    core_each_object(core_of(review), model_key_prefix(&model_kind_volumebinding, NULL, prefix),
                     find_move, &search);
    if (search.newest_hlc > review->newest_hlc)
        review->active_boot_ms = now_of(review);
    review->newest_hlc = search.newest_hlc;
    if (search.count > 0)
        schedule(review, REVIEW_MS);
    if (!search.found || now_of(review) < review->active_boot_ms + IDLE_MS) {
        report_stuck(review, NULL);
        return false;
    }
    review->busy = true;
    review->revision = review->change.binding.revision;
    binding_read(&review->change, on_move_read);
    return true;
}

/* ---- Restoring registers after a voter reset */

static void on_restored(struct binding_change *change, enum error_code code, const char *message)
{
    struct volumes_review *review = review_of(change);
    bool again = code != ERROR_NONE && code != ERROR_NOT_FOUND;
    (void)message;
    if (!again)
        memcpy(review->after, change->pvc, sizeof(review->after));
    review->busy = false;
    schedule(review, again ? REVIEW_MS : 0);
}

static bool find_bound(void *context, const struct core_object *pvc)
{
    struct volumes_review *review = context;
    review->busy = binding_find(review->api, pvc, &review->change);
    return !review->busy;
}

/* Restores the binding registers that were lost when the voters were reset. Without its register, a
 * PVC could be bound again by a node that lacks the VolumeBinding. Each voter checks once per reset
 * and once per restart. */
static void restore_registers(struct volumes_review *review)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t lineage = core_roster_lineage(core_of(review));
    if (lineage == review->restored_lineage || !core_is_voter(core_of(review)))
        return;
    if (lineage != review->lineage)
        review->after[0] = '\0';
    review->lineage = lineage;
    core_each_object_after(core_of(review),
                           model_key_prefix(&model_kind_persistentvolumeclaim, NULL, prefix),
                           review->after, find_bound, review);
    if (review->busy)
        binding_read(&review->change, on_restored);
    else
        review->restored_lineage = lineage;
}

/* ---- Scheduling */

void api_review_volumes(struct api *api)
{
    struct volumes_review *review = api->volumes_review;
    review->due_boot_ms = BOOT_MS_NEVER;
    if (review->busy || !core_synced(core_of(review)) || core_is_in_safe_mode(core_of(review)))
        return;
    /* While registers are being restored, skip the scan for interrupted moves, which reads all
     * bindings. */
    bool restoring = review->lineage != review->restored_lineage && review->newest_hlc == 0 &&
                     core_is_voter(core_of(review));
    if (restoring || !cancel_interrupted(review))
        restore_registers(review);
}

struct volumes_review *volumes_review_new(struct api *api)
{
    struct volumes_review *review = MEM_NEW(struct volumes_review);
    review->api = api;
    review->due_boot_ms = BOOT_MS_NEVER;
    return review;
}

void volumes_review_free(struct volumes_review *review)
{
    mem_free(review);
}

void volumes_review_renew(struct volumes_review *review)
{
    review->active_boot_ms = now_of(review);
}

void volumes_review_changed(struct volumes_review *review, struct bytes key)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *prefix = model_key_prefix(&model_kind_volumebinding, NULL, text);
    if (key.size_bytes >= strlen(prefix) && memcmp(key.data, prefix, strlen(prefix)) == 0)
        schedule(review, REVIEW_MS);
}

boot_ms_t volumes_review_deadline(const struct volumes_review *review)
{
    return review->due_boot_ms;
}

void volumes_review_tick(struct volumes_review *review)
{
    if (review->due_boot_ms <= now_of(review))
        api_review_volumes(review->api);
}
