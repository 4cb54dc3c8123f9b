/* The part of an order that the driver runs, on any thread, for an EFFECT_FEATURE: it talks to
 * the CA or a DNS provider, or generates a key. The controller then writes the resulting object.
 *
 * The `content` of the effect is an `acme_step`. The driver runs a copy, and cancels it after
 * `duration_ms`. An `acme_result` must follow, with the ticket `request`. */
#ifndef SHOAL_CERTIFICATES_CORE_CALL_H
#define SHOAL_CERTIFICATES_CORE_CALL_H

#include "src/features/certificates/core/io.h"

/* The number of steps that a node carries out at once. A ticket is below this number, and is reused
 * only after its result was reported. */
#define ACME_TASKS_MAX 4

extern const struct core_hooks certificates_core;

enum acme_step_kind {
    ACME_STEP_AUTHORITY, /* Takes the order further at the CA. Only this kind uses `send`. */
    ACME_STEP_KEY,       /* Adds a new key to any object. */
    ACME_STEP_PUBLISH,   /* Adds the order's missing TXT records. */
    ACME_STEP_WITHDRAW,  /* Removes all its records. */
};

struct acme_step {
    enum acme_step_kind kind;
    json_t *object;
    /* For records: `spec.dns01` of the issuer, with the `data` of its Secret, or NULL if either is
     * gone. */
    json_t *provider;
    /* For the CA. */
    struct buf server, ca_bundle; /* The directory URL, and its roots (PEM) if they are set. */
    struct buf email, account_key;
    uint64_t revision; /* Changes with the Ingress and the issuer. */
    bool may_be_placed;
};

/* The content of an EVENT_FEATURE. */
struct acme_result {
    uint64_t ticket;
    const char *error;    /* Why the driver could not run the step, or NULL. */
    const json_t *object; /* Otherwise the step's object after `acme_call`. */
};

/* Returns a copy that shares nothing with `step`. Release it with `acme_step_fini`. */
struct acme_step acme_step_copy(const struct acme_step *step);
void acme_step_fini(struct acme_step *step);
/* Updates the step's object. A failure of the CA or the provider is recorded in it. */
void acme_call(struct acme_step *step, const struct acme_crypto *crypto,
               const struct acme_transport *transport);

#endif
