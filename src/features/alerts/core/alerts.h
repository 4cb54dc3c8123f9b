/* What the alerts controller shares with its driver (docs/adr/0100): the stored receivers, and its
 * effects and events.
 *
 * An EFFECT_FEATURE without a `key` asks for a scan of the cluster's problems. The driver may
 * ignore it while a scan is running or has just ended. One with a `key` asks to POST `body` as JSON
 * to that receiver, and to expect 2xx. ALERTS_POSTED must follow, with the ticket `request`. */
#ifndef SHOAL_ALERTS_CORE_ALERTS_H
#define SHOAL_ALERTS_CORE_ALERTS_H

#include "base/buf.h"
#include "base/time.h"
#include "shoal/core.h"
#include "src/features/alerts/model/receiver.h"

#define ALERTS_RECEIVERS_MAX 8
#define ALERTS_KEY_BYTES     128
#define ALERTS_ERROR_BYTES   200

enum alerts_format { ALERTS_GENERIC, ALERTS_SLACK, ALERTS_ALERTMANAGER };
/* Returns false if there is no format with this name. */
bool alerts_format_find(const char *name, enum alerts_format *ret_format);
/* Returns the format of a stored receiver. */
enum alerts_format alerts_format_of(struct bytes receiver);

/* What the senders have recorded about a receiver. Times are 0 if the event has not happened. */
struct alerts_status {
    size_t firing_count, pending_count;
    wall_ms_t delivered_wall_ms;
    wall_ms_t failing_wall_ms;      /* Since when every request has failed. */
    char error[ALERTS_ERROR_BYTES]; /* Why; "" unless the receiver is failing. */
};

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

/* The content of an EVENT_FEATURE. */
struct alerts_event {
    enum { ALERTS_SCANNED, ALERTS_POSTED } kind;
    /* For ALERTS_SCANNED: all problems of the cluster. */
    const struct alerts_problem *problems;
    size_t problems_count;
    /* For ALERTS_POSTED. `error` is NULL for a success. It is stored unencrypted, so it must not
     * contain the URL. */
    uint64_t ticket;
    const char *error;
};

/* Appends the body of a request with one test alert, which ends by itself. */
void alerts_write_test(const char *cluster_id, const char *node_name, enum alerts_format format,
                       struct instant now, struct buf *body);

extern const struct core_hooks alerts_core;

/* Returns the node that sends all alerts, as this node sees it, or 0 if none can. O(members). */
uint64_t core_alerts_sender(const struct core *core);
/* `key` is that of an existing receiver. O(alerts). */
void core_alerts_status(const struct core *core, const char *key, struct alerts_status *ret_status);

#endif
