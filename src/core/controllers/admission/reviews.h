/* The admission requests that this node has passed to its driver (EFFECT_ADMIT), and the admission
 * of the Jobs and PVCs that object controllers create. */
#ifndef SHOAL_CONTROLLERS_ADMISSION_REVIEWS_H
#define SHOAL_CONTROLLERS_ADMISSION_REVIEWS_H

#include <jansson.h>

#include "controllers/control.h"
#include "model/kind.h"
#include "model/pod/admitted.h"

struct reconcile_context;

/* How many reviews a node tracks at once. Further requests wait. A workload whose webhook hangs
 * holds only a few of them. */
#define REVIEWS_MAX 256

/* One admission request. That of a pod is removed when the response arrives. That of another object
 * keeps the result until the object has been created. */
struct review {
    uint64_t ticket; /* 0 once the driver has responded. */
    boot_ms_t expires_boot_ms;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t owner_uid[16];

    /* For a pod. */
    json_t *pod; /* As it was sent; NULL for other objects. */
    uint8_t pod_uid[16];
    char digest[MODEL_DIGEST_TEXT_BYTES]; /* The digest of the pod's template. */
    uint32_t ordinal;
    uint64_t template_hash, generation;
    /* The slot's `used_id` when the request was sent: the highest ID of an admission record with
     * which the slot had started a pod. If that has risen since, the response is outdated. */
    uint64_t used_id;

    /* For another object. */
    uint64_t body_hash; /* A hash of the object as it was sent. */
    bool is_allowed;
    struct buf mutated; /* The body under review, and then the admitted one. */
    uint32_t failures_count;
    boot_ms_t retry_boot_ms;
};

/* A zeroed struct is ready for use. */
struct reviews {
    struct review **items;
    size_t count, capacity;
};

/* Returns a new zeroed review, or NULL if the node or the key's namespace has too many. */
struct review *reviews_add(const struct reconcile_context *ctx, const char *key,
                           const uint8_t owner_uid[static 16]);
/* Asks the driver to admit `body`, as the controller of `owner_kind`. */
void reviews_send(const struct reconcile_context *ctx, struct review *review,
                  const struct model_kind_info *owner_kind, struct bytes body);
void reviews_remove(struct reviews *reviews, struct review *review);
void reviews_fini(struct reviews *reviews);
/* Returns the delay after the given number of failures in a row. */
uint64_t reviews_backoff_ms(uint32_t failures_count);

/* Returns true if the controller of `write->creator_key` may create the object now, and then
 * replaces `write->body` if it was mutated. The new body is valid until the next call. Otherwise
 * the controller must try again later; it also runs as soon as the object is admitted. */
bool reviews_allow_object(const struct reconcile_context *ctx, struct control_write *write);

#endif
