/* The state of the sender. */
#ifndef SHOAL_ALERTS_CORE_ALERTS_INTERNAL_H
#define SHOAL_ALERTS_CORE_ALERTS_INTERNAL_H

#include "base/tree.h"
#include "model/kube/shoal.h"
#include "src/core/step/hooks.h"
#include "src/features/alerts/core/alerts.h"
#include "store/loops.h"
#include "store/objects.h"

/* The key of a journal is this prefix, the receiver's ID, a dot, and the node that writes it. Both
 * numbers have 16 hex digits. */
#define JOURNAL_PREFIX ALERTS_PREFIX "journal."

/* What an alert says. The strings are owned. */
struct alert_text {
    char *key, *reason, *severity, *namespace_name, *summary, *hint;
};

/* ---- problem_durations.c */

/* A problem that exists, or did so less than its hold time ago. */
struct sighting {
    RB_ENTRY(sighting) link;
    struct alert_text text;
    uint32_t hold_s;
    uint64_t progress;
    boot_ms_t first_boot_ms;
    boot_ms_t last_boot_ms; /* When it was last seen and not suppressed; 0 if never. */
    bool is_present, is_suppressed;
    bool was_present; /* In the previous update, which may be longer ago than the hold time. */
};
RB_HEAD(sightings, sighting);

struct watch {
    struct sightings sightings;
    boot_ms_t since_boot_ms; /* The first update. */
    bool is_complete;        /* No problem that existed then is still in its hold time. */
    char **hidden;           /* Key prefixes. */
    size_t hidden_count, hidden_capacity;
};

void alert_text_set(struct alert_text *text, const struct alerts_problem *problem);
void alert_text_copy(struct alert_text *text, const struct alert_text *from);
void alert_text_fini(struct alert_text *text);

void watch_update(struct watch *watch, boot_ms_t now_boot_ms, const struct alerts_problem *problems,
                  size_t count);
void watch_clear(struct watch *watch);
/* Returns the first problem after `previous` that has lasted long enough for an alert, or NULL.
 * `previous` is NULL at the start. */
struct sighting *watch_next_due(struct watch *watch, struct sighting *previous);
/* Returns true if the problem exists, or cannot be observed. */
bool watch_may_exist(struct watch *watch, char *key);

/* ---- grouping_and_limits.c */

#define FLAPS_MAX 6

/* The next message about an alert. */
enum alert_event { ALERT_NOTHING, ALERT_START, ALERT_END };

struct alert {
    RB_ENTRY(alert) link;
    struct alert_text text;
    uint32_t hold_s;
    uint32_t flaps_count; /* How often the problem has returned soon after its end. */
    wall_ms_t started_wall_ms;
    wall_ms_t ended_wall_ms; /* 0 while it is firing. */
    bool is_start_sent, is_end_sent;
    /* Not stored. */
    boot_ms_t absent_boot_ms; /* Since when the problem has been gone; 0 while it exists. */
    enum alert_event in_flight;
};
RB_HEAD(alert_tree, alert);

/* The alerts of one receiver. */
struct outbox {
    struct alert_tree alerts;
    wall_ms_t delivered_wall_ms, failing_wall_ms;
    char error[ALERTS_ERROR_BYTES];
    json_t *supersedes; /* See outbox_storage.c. */
    bool is_dirty;      /* It differs from the stored journal. */
};

struct alert *outbox_next(struct outbox *outbox, struct alert *previous); /* NULL at both ends. */
#define OUTBOX_FOREACH(alert, outbox)                                                              \
    for (struct alert *alert = outbox_next(outbox, NULL); alert != NULL;                           \
         alert = outbox_next(outbox, alert))
struct alert *outbox_find(struct outbox *outbox, char *key);
/* Takes ownership of `alert`, which replaces any with the same key. */
void outbox_put(struct outbox *outbox, struct alert *alert);
void alert_free(struct alert *alert);
enum alert_event alert_pending(const struct alert *alert);
/* Returns true if the error differs from the previous one. */
bool outbox_set_error(struct outbox *outbox, const char *error);
/* Starts and ends alerts. */
void outbox_update(struct outbox *outbox, struct watch *watch, struct instant now);
void outbox_fini(struct outbox *outbox);

/* ---- outbox_storage.c */
uint64_t receiver_id(const struct store_object *receiver);
const char *journal_key(uint64_t receiver, uint64_t node, char text[static ALERTS_KEY_BYTES]);
/* Returns false for any other key. */
bool journal_parse_key(const char *key, uint64_t *ret_receiver, uint64_t *ret_node);
/* Returns a hash of the versions of the receiver's journals, except that of `self`. */
uint64_t journal_fingerprint(const struct store *store, uint64_t receiver, uint64_t self);
/* Replaces the outbox by the union of the current journals. Keeps its alerts if it is dirty. */
void journal_load(const struct store *store, uint64_t receiver, struct outbox *outbox);
void journal_write(struct outbox *outbox, struct buf *body);
/* Returns true if another journal has taken over everything in this one. */
bool journal_is_superseded(const struct store *store, const struct store_object *journal);

/* ---- webhook_payloads.c */
struct message {
    enum alerts_format format;
    const char *cluster_id, *node_name;
    wall_ms_t now_wall_ms;
    uint64_t lifetime_ms; /* After which Alertmanager ends a firing alert that is not repeated. */
    json_t *items;
};
/* Returns true if further alerts must wait for the next message. */
bool message_is_full(const struct message *message);
void message_add(struct message *message, const struct alert *alert, enum alert_event event);
/* Appends the request body, and releases the items. */
void message_finish(struct message *message, struct buf *body);

/* O(alerts). */
void alerts_status_of(const struct store *store, const struct store_object *receiver,
                      struct alerts_status *ret_status);

#endif
