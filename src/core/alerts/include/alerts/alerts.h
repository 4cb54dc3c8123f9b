/* Decides which alerts to send, and when (docs/adr/0100).
 *
 * Every node has one `struct alerts`. About once a second, its driver carries out the actions that
 * `alerts_next` returns. While `alerts_is_sending` is true, it also passes the cluster's problems
 * to `alerts_observe` every few seconds. */
#ifndef SHOAL_ALERTS_ALERTS_H
#define SHOAL_ALERTS_ALERTS_H

#include "alerts/receiver.h"

/* No other kind of problem can crowd out the alerts with this reason. */
#define ALERTS_REASON_NODE_DOWN "NodeDown"

/* A problem that exists now (docs/reference/problems.md). No string is NULL. */
struct alerts_problem {
    const char *key, *reason, *severity, *namespace_name, *summary, *hint;
    /* The problems whose keys start with this prefix cannot be observed, so their alerts do not
     * end. "" for none. */
    const char *hides;
    /* The problem starts no alert, because it is routine or follows from another one. It does keep
     * an existing alert from ending. */
    bool is_suppressed;
    /* How long the problem must last to start an alert, and be gone to end it. */
    uint32_t hold_s;
    uint64_t progress; /* A change restarts the hold time. */
};

struct alerts;

/* The strings are copied. */
struct alerts *alerts_new(uint64_t node, const char *node_name, const char *cluster_id);
void alerts_free(struct alerts *alerts); /* Accepts NULL. */

/* Returns true if this node was the sender, and had a receiver, at the last `alerts_next`. */
bool alerts_is_sending(const struct alerts *alerts);
/* Takes the complete list of problems, which is copied. O(problems * receivers). */
void alerts_observe(struct alerts *alerts, struct instant now,
                    const struct alerts_problem *problems, size_t count);

enum alerts_verb {
    ALERTS_SUBMIT, /* Submit `alerts_request` to the core. */
    ALERTS_POST,   /* POST `body` as JSON to the URL of the receiver `key`, and expect 2xx. */
};

struct alerts_action {
    enum alerts_verb verb;
    char key[ALERTS_KEY_BYTES];
    struct buf body;
    uint64_t id;
};

/* Returns false if there is nothing to do now. At most one action for each receiver, and one other,
 * is in progress at a time. */
bool alerts_next(struct alerts *alerts, const struct core *core, struct instant now,
                 struct alerts_action *ret_action);
/* Returns a request without an ID. It points into `action`. */
struct core_request alerts_request(const struct alerts_action *action);
/* Reports the outcome of an action, and releases it. `error` is NULL for a success. It is stored
 * unencrypted, so it must not contain the URL. */
void alerts_done(struct alerts *alerts, struct instant now, struct alerts_action *action,
                 const char *error);

/* Appends the body of a request with one test alert, which ends by itself. */
void alerts_write_test(const struct alerts *alerts, enum alerts_format format, struct instant now,
                       struct buf *body);

#endif
