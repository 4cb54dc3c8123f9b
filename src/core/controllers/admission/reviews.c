/* Tracks the admission requests that this node has passed to its driver. Slow or failing webhooks
 * keep requests around for long, so their number is limited for the node, for each namespace and
 * for each owner. */
#include "src/core/controllers/admission/reviews.h"

#include "base/array.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/replication/tracked_volumes.h"

/* A request is forgotten after this time, which is longer than several webhooks can take. */
#define REVIEW_MS      180000
#define BACKOFF_MS_MIN 1000
#define BACKOFF_MS_MAX 60000
/* How many unanswered requests one namespace may have. If its webhooks hang, it cannot use up the
 * reviews that other namespaces need. */
#define REQUESTS_PER_NAMESPACE_MAX (REVIEWS_MAX / 4)

/* The service account in kube-system as which the controller of a kind acts. */
static const char *const accounts[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_DEPLOYMENT] = "replicaset-controller",
    [MODEL_KIND_REPLICASET] = "replicaset-controller",
    [MODEL_KIND_REPLICATIONCONTROLLER] = "replication-controller",
    [MODEL_KIND_STATEFULSET] = "statefulset-controller",
    [MODEL_KIND_DAEMONSET] = "daemon-set-controller",
    [MODEL_KIND_JOB] = "job-controller",
    [MODEL_KIND_CRONJOB] = "cronjob-controller",
    [MODEL_KIND_PIPELINERUN] = "pipeline-controller",
};

void reviews_remove(struct reviews *reviews, struct review *review)
{
    size_t at = 0;
    while (reviews->items[at] != review)
        at++;
    reviews->items[at] = reviews->items[--reviews->count];
    json_decref(review->pod);
    buf_fini(&review->mutated);
    mem_free(review);
}

void reviews_fini(struct reviews *reviews)
{
    while (reviews->count > 0)
        reviews_remove(reviews, reviews->items[0]);
    mem_free(reviews->items);
}

static bool may_send(const struct reviews *reviews, const char *key)
{
    size_t count = 0;
    for (size_t i = 0; i < reviews->count; i++)
        count +=
            reviews->items[i]->ticket != 0 && keys_share_namespace(key, reviews->items[i]->key);
    return count < REQUESTS_PER_NAMESPACE_MAX;
}

struct review *reviews_add(const struct reconcile_context *ctx, const char *key,
                           const uint8_t owner_uid[static 16])
{
    struct reviews *reviews = &ctx->control->reviews;
    for (size_t i = reviews->count; i > 0; i--)
        if (reviews->items[i - 1]->expires_boot_ms <= ctx->view->now.boot_ms)
            reviews_remove(reviews, reviews->items[i - 1]);
    if (reviews->count >= REVIEWS_MAX || !may_send(reviews, key))
        return NULL;
    struct review *review = MEM_NEW(struct review);
    TEXT_COPY(review->key, key);
    ARRAY_COPY(review->owner_uid, owner_uid);
    MEM_GROW(reviews->items, reviews->count, reviews->capacity);
    return reviews->items[reviews->count++] = review;
}

void reviews_send(const struct reconcile_context *ctx, struct review *review,
                  const struct model_kind_info *owner_kind, struct bytes body)
{
    review->ticket = ++ctx->control->tickets_count;
    review->expires_boot_ms = ctx->view->now.boot_ms + REVIEW_MS;
    ctx->control->run_bytes += 2 * parse_cost_bytes(body);
    effects_admit(ctx->output->effects, review->ticket, review->key, accounts[owner_kind->kind],
                  body, REVIEW_MS);
}

uint64_t reviews_backoff_ms(uint32_t failures_count)
{
    return backoff_ms(failures_count, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
}

/* ---- Objects other than pods */

/* Limits how many reviews one owner can hold, such as for the PVCs of a StatefulSet. */
#define OBJECTS_PER_OWNER_MAX 8

static bool is_matched(const struct reconcile_context *ctx, const struct control_write *write)
{
    const struct model_kind_info *kind = model_key_kind(write->key);
    if (kind->standalone || !hooks_exist(&ctx->control->hooks, ctx->view->store, kind))
        return false;
    KUBE_LOCAL(partial_object, object, write->body);
    return hooks_match(&ctx->control->hooks, ctx->view->store, kind, object->metadata,
                       &kube_object_meta_unset);
}

/* Frees a review for the object at `key` when all reviews for objects are in use, and returns true
 * if it has. A denied review stays for its backoff and is then retried, so one namespace could hold
 * all of them forever. A namespace that has few may therefore evict an answered review of another,
 * preferably a denied one. */
static bool displace(struct reviews *reviews, const char *key)
{
    struct review *idle = NULL;
    size_t own_count = 0;
    for (size_t i = 0; i < reviews->count; i++) {
        struct review *review = reviews->items[i];
        if (review->pod != NULL)
            continue;
        if (keys_share_namespace(key, review->key))
            own_count++;
        else if (review->ticket == 0 && (idle == NULL || idle->is_allowed))
            idle = review;
    }
    if (idle == NULL || own_count >= OBJECTS_PER_OWNER_MAX)
        return false;
    reviews_remove(reviews, idle);
    return true;
}

/* Finds or adds the review of an object. Returns NULL if a limit is reached. */
static struct review *review_of(const struct reconcile_context *ctx,
                                const uint8_t owner_uid[static 16], const char *key,
                                uint64_t body_hash)
{
    struct reviews *reviews = &ctx->control->reviews;
    size_t own_count = 0, all_count = 0;
    for (size_t i = reviews->count; i > 0; i--) {
        struct review *review = reviews->items[i - 1];
        const bool is_same = string_equal(review->key, key);
        if (review->pod != NULL)
            continue;
        if (review->expires_boot_ms <= ctx->view->now.boot_ms ||
            (is_same && review->body_hash != body_hash) ||
            store_object(ctx->view->store, review->key) != NULL) {
            reviews_remove(reviews, review);
        } else if (is_same) {
            return review;
        } else {
            own_count += memcmp(review->owner_uid, owner_uid, 16) == 0;
            all_count++;
        }
    }
    /* Reviews of objects stay during their backoff, and could crowd out those of pods. They may use
     * only half of the capacity. */
    return own_count < OBJECTS_PER_OWNER_MAX &&
                   (all_count < REVIEWS_MAX / 2 || displace(reviews, key))
               ? reviews_add(ctx, key, owner_uid)
               : NULL;
}

bool reviews_allow_object(const struct reconcile_context *ctx, struct control_write *write)
{
    if (!is_matched(ctx, write))
        return true;
    const struct store_object *owner = store_object(ctx->view->store, write->creator_key);
    if (owner == NULL || !coordinates(ctx, owner->uid))
        return false;
    const struct model_kind_info *owner_kind = model_key_kind(owner->key);
    const uint64_t hash =
        hash64(write->body.data, write->body.size_bytes, ctx->control->hooks.epoch);
    if (accounts[owner_kind->kind] == NULL)
        return true;
    struct review *review = review_of(ctx, owner->uid, write->key, hash);
    if (review == NULL || review->ticket != 0)
        return false;
    review->body_hash = hash;
    if (!review->is_allowed && ctx->view->now.boot_ms >= review->retry_boot_ms &&
        may_send(&ctx->control->reviews, write->key)) {
        /* Keep the body that is sent for review, and later write that one. The review is found by a
         * non-cryptographic hash, so a user could otherwise have one body admitted, and another
         * with the same hash written. */
        buf_append(&review->mutated, write->body.data, write->body.size_bytes);
        reviews_send(ctx, review, owner_kind, write->body);
    }
    if (review->is_allowed)
        write->body = bytes_of_buf(&review->mutated);
    return review->is_allowed;
}
