/* The inputs of one call of `acme_plan`, which plan.c and account_and_budgets.c share. */
#ifndef SHOAL_CERTIFICATES_CORE_PLANNER_H
#define SHOAL_CERTIFICATES_CORE_PLANNER_H

#include "src/features/certificates/core/acme_renewal_times.h"
#include "src/features/certificates/core/requested_hosts.h"

struct stored {
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *json; /* Decrypted; NULL if the object does not exist or cannot be read. */
    const struct store_object *object; /* NULL in the same cases. */
    uint64_t hlc;                      /* Its version, or 0. */
};

struct planner {
    const struct acme_node *node;
    const struct acme_subject *subject;
    enum acme_progress progress;
    struct acme_plan *plan;
    struct demand demand;
    struct stored secret, order, account;
    const struct kube_acme_order *ordered; /* `order`, decoded. */
    struct stored credentials;             /* The Secret of the DNS provider. */
    struct error unreadable;               /* Set if one of these exists but cannot be read. */
    json_t *provider;                      /* See `struct acme_step`. */
    /* The Secret's certificate. */
    struct buf chain;
    char fingerprint[FINGERPRINT_BYTES];
    struct validity validity;
};

/* Asks to be planned again no later than `wall_ms`. */
void planner_wake(struct planner *planner, wall_ms_t wall_ms);
/* Reports why the Secret gets no certificate, in place of an earlier report. */
void planner_report(struct planner *planner, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns true, and aims the step at `target`, if this node is to act. */
bool planner_acts_on(struct planner *planner, const struct stored *target);
/* Returns true if the stored order is for the hosts, account and challenges that are wanted now. */
bool planner_order_fits(const struct planner *planner);

/* Plans the next step toward a new order (account_and_budgets.c). */
void planner_prepare(struct planner *planner);

#endif
