/* Decides the next step for one certificate.
 *
 * All state is in replicated objects. Each write is conditional on the version from which it was
 * planned, so any node can take over between two steps. */
#ifndef SHOAL_CERTIFICATES_CORE_PLAN_H
#define SHOAL_CERTIFICATES_CORE_PLAN_H

#include "controllers/control.h"
#include "service/service.h"
#include "src/features/certificates/core/call.h"
#include "src/features/certificates/core/certificate.h"
#include "store/objects.h"

/* The maximum number of names in a certificate, as for Let's Encrypt. */
#define ACME_HOSTS_MAX 100

/* The node on which a step is planned. */
struct acme_node {
    uint64_t id;
    const struct control_view *view;
    const struct services *services;
    const struct secrets_host *host;
};

enum acme_action {
    ACME_WAIT,   /* Plan again at `wake_wall_ms`, or when a relevant object or a member changes. */
    ACME_SUBMIT, /* Submit the write. */
    ACME_CALL,   /* Have the driver run `step`, and then write its object. */
};

/* How far this node has prepared a new order. It is not replicated: a node that lacks it must
 * assume that the CA already has the order. */
enum acme_progress { ACME_UNPREPARED, ACME_FETCHED, ACME_CHARGED, ACME_RECORDED };

struct acme_plan {
    enum acme_action action;
    wall_ms_t wake_wall_ms;
    bool is_coordinator; /* Only the coordinator acts, and records Events. */
    bool is_deferred;    /* This node would act if it were the coordinator. */
    bool is_ordering;    /* An order is due or under way, whether or not it has a problem. */
    bool is_obsolete;    /* Nothing refers to the subject any longer. */
    /* When the Secret's certificate expires; 0 if there is none, or no Ingress serves it. */
    wall_ms_t expires_wall_ms;
    struct buf problem;        /* Why no certificate can be obtained; may be empty. */
    struct buf expiry_warning; /* Empty unless the certificate expires soon. */

    /* The write; `body` is not encrypted yet. If it succeeds, `progress` goes into the next plan,
     * and `notice` is recorded as an Event unless `reason` is NULL. */
    enum control_verb verb;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t base_hlc;
    struct buf body;
    enum acme_progress progress;
    const char *reason;
    struct buf notice;

    struct acme_step step;
};

/* Release the result with `acme_plan_fini`. O(size of the Ingress and the Secret). */
void acme_plan(const struct acme_node *node, const struct acme_subject *subject,
               enum acme_progress progress, struct acme_plan *ret_plan);
void acme_plan_fini(struct acme_plan *plan);

#endif
