/* Starts and ends the alerts of one receiver.
 *
 * Alerts are limited in groups: one for each namespace, and one for each reason of the cluster's
 * own problems. An alert keeps its place for a while after its end, which limits the rate as well.
 * The problems for which there is no place share one alert. */
#include <stdio.h>
#include <string.h>

#include "base/backoff.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/features/alerts/core/alerts_internal.h"

#define NAMESPACE_ALERTS_MAX 5
#define REASON_ALERTS_MAX    20
/* For all namespaces together, and again for the cluster's own problems. */
#define POOL_ALERTS_MAX 100
#define RETENTION_MS    600000
/* Each time that a problem returns, it must be gone twice as long to end, up to this limit. */
#define CLEAR_MS_MAX    900000
#define OVERFLOW_REASON "ManyProblems"
#define OVERFLOW_HOLD_S 60

TREE_GENERATE_BY_STRING(alert_tree, alert, link, text.key)

struct alert *outbox_next(struct outbox *outbox, struct alert *previous)
{
    return previous != NULL ? RB_NEXT(alert_tree, NULL, previous)
                            : RB_MIN(alert_tree, &outbox->alerts);
}

struct alert *outbox_find(struct outbox *outbox, char *key)
{
    return RB_FIND(alert_tree, &outbox->alerts, &(struct alert){.text.key = key});
}

void alert_free(struct alert *alert)
{
    alert_text_fini(&alert->text);
    mem_free(alert);
}

static void drop(struct outbox *outbox, struct alert *alert)
{
    RB_REMOVE(alert_tree, &outbox->alerts, alert);
    alert_free(alert);
}

void outbox_put(struct outbox *outbox, struct alert *alert)
{
    struct alert *before = outbox_find(outbox, alert->text.key);
    if (before != NULL)
        drop(outbox, before);
    RB_INSERT(alert_tree, &outbox->alerts, alert);
}

void outbox_fini(struct outbox *outbox)
{
    while (!RB_EMPTY(&outbox->alerts))
        drop(outbox, RB_ROOT(&outbox->alerts));
    json_decref(outbox->supersedes);
    *outbox = (struct outbox){.is_dirty = false};
}

bool outbox_set_error(struct outbox *outbox, const char *error)
{
    struct bytes kept = utf8_prefix(error, sizeof(outbox->error) - 1);
    bool is_new = !bytes_equal_string(kept, outbox->error);
    TEXT_FORMAT(outbox->error, "%.*s", (int)kept.size_bytes, error);
    return is_new;
}

enum alert_event alert_pending(const struct alert *alert)
{
    if (!alert->is_start_sent)
        return ALERT_START;
    return alert->ended_wall_ms != 0 && !alert->is_end_sent ? ALERT_END : ALERT_NOTHING;
}

/* ---- Limits */

struct overflow {
    char key[ALERTS_KEY_BYTES]; /* The key of the shared alert. */
    const char *namespace_name, *first_summary;
    size_t problems_count;
};

struct update {
    struct outbox *outbox;
    struct instant now;
    json_t *group_counts;
    size_t pool_counts[2];
    struct overflow *overflows; /* Few, because each counts toward a pool's limit. */
    size_t overflows_count, overflows_capacity;
};

static struct overflow *find_overflow(const struct update *update, const char *key)
{
    for (size_t i = 0; i < update->overflows_count; i++)
        if (string_equal(update->overflows[i].key, key))
            return &update->overflows[i];
    return NULL;
}

static bool is_of_tenant(const struct alert_text *text)
{
    return text->namespace_name[0] != '\0';
}

/* A reason cannot be mistaken for a namespace, because it starts with a capital letter. */
static const char *group_of(const struct alert_text *text)
{
    return is_of_tenant(text) ? text->namespace_name : text->reason;
}

static bool is_overflow(const struct alert_text *text)
{
    return string_equal(text->reason, OVERFLOW_REASON);
}

static void increment(json_t *counts, const char *key)
{
    json_int_t count = json_integer_value(json_object_get(counts, key)) + 1;
    json_object_set_new(counts, key, json_integer(count));
}

static void charge(struct update *update, const struct alert_text *text)
{
    update->pool_counts[is_of_tenant(text)]++;
    if (!is_overflow(text))
        increment(update->group_counts, group_of(text));
}

static bool fits_pool(const struct update *update, const struct alert_text *text)
{
    return update->pool_counts[is_of_tenant(text)] < POOL_ALERTS_MAX ||
           string_equal(text->reason, ALERTS_REASON_NODE_DOWN);
}

static bool fits_group(const struct update *update, const struct alert_text *text)
{
    return json_integer_value(json_object_get(update->group_counts, group_of(text))) <
           (is_of_tenant(text) ? NAMESPACE_ALERTS_MAX : REASON_ALERTS_MAX);
}

/* Counts the problem in the overflow of its group or, if that has no place either, of its pool. */
static void overflow(struct update *update, const struct alert_text *text)
{
    char key[ALERTS_KEY_BYTES];
    TEXT_FORMAT(key, "%s/%s/" OVERFLOW_REASON, is_of_tenant(text) ? "namespace" : "cluster",
                group_of(text));
    struct overflow *entry = find_overflow(update, key);
    bool has_place = entry != NULL || outbox_find(update->outbox, key) != NULL;
    bool is_own = has_place || fits_pool(update, text);
    if (!is_own) {
        TEXT_FORMAT(key, "cluster/%s" OVERFLOW_REASON, is_of_tenant(text) ? "namespaces/" : "");
        entry = find_overflow(update, key);
    } else if (!has_place) {
        update->pool_counts[is_of_tenant(text)]++;
    }
    if (entry == NULL) {
        MEM_GROW(update->overflows, update->overflows_count, update->overflows_capacity);
        entry = &update->overflows[update->overflows_count++];
        *entry = (struct overflow){.namespace_name = is_own ? text->namespace_name : "",
                                   .first_summary = text->summary};
        memcpy(entry->key, key, sizeof(key));
    }
    entry->problems_count++;
}

/* ---- Starting and ending */

static void start(struct update *update, const struct alert_text *text, uint32_t hold_s)
{
    const struct alert *before = outbox_find(update->outbox, text->key);
    if (before != NULL && before->ended_wall_ms == 0)
        return;
    struct alert *alert = MEM_NEW(struct alert);
    *alert = (struct alert){.hold_s = hold_s, .started_wall_ms = update->now.wall_ms};
    alert_text_copy(&alert->text, text);
    if (before != NULL) {
        alert->flaps_count = before->flaps_count + (before->flaps_count < FLAPS_MAX);
        if (alert->started_wall_ms <= before->ended_wall_ms) /* Another sender's clock. */
            alert->started_wall_ms = before->ended_wall_ms + 1;
    }
    outbox_put(update->outbox, alert);
    update->outbox->is_dirty = true;
}

static void admit(struct update *update, const struct sighting *sighting)
{
    const struct alert_text *text = &sighting->text;
    if (outbox_find(update->outbox, text->key) != NULL) {
        start(update, text, sighting->hold_s);
    } else if (fits_group(update, text) && fits_pool(update, text)) {
        charge(update, text);
        start(update, text, sighting->hold_s);
    } else {
        overflow(update, text);
    }
}

static void start_overflow(struct update *update, const struct overflow *entry)
{
    struct alert_text text = {.key = NULL};
    buf_auto_t summary = BUF_INIT;
    buf_printf(&summary, "%zu more problems have no alert of their own, such as %s",
               entry->problems_count, entry->first_summary);
    alert_text_set(&text, &(struct alerts_problem){.key = entry->key,
                                                   .reason = OVERFLOW_REASON,
                                                   .severity = "error",
                                                   .namespace_name = entry->namespace_name,
                                                   .summary = buf_text(&summary),
                                                   .hint = "See `shoal status`."});
    start(update, &text, OVERFLOW_HOLD_S);
    alert_text_fini(&text);
}

static uint64_t clear_ms(const struct alert *alert)
{
    return backoff_ms(alert->flaps_count + 1, (uint64_t)alert->hold_s * 1000, CLEAR_MS_MAX);
}

static void end_if_gone(struct update *update, struct alert *alert, bool may_exist)
{
    const struct instant now = update->now;
    if (may_exist || alert->absent_boot_ms == 0)
        alert->absent_boot_ms = may_exist ? 0 : now.boot_ms;
    if (may_exist || now.boot_ms < alert->absent_boot_ms + clear_ms(alert))
        return;
    alert->ended_wall_ms =
        now.wall_ms > alert->started_wall_ms ? now.wall_ms : alert->started_wall_ms + 1;
    update->outbox->is_dirty = true;
}

/* Drops the alerts that ended long ago, and counts the others. */
static void take_stock(struct update *update)
{
    struct alert *next = NULL;
    for (struct alert *alert = outbox_next(update->outbox, NULL); alert != NULL; alert = next) {
        next = outbox_next(update->outbox, alert);
        if (alert->is_end_sent && update->now.wall_ms >= alert->ended_wall_ms + RETENTION_MS)
            drop(update->outbox, alert);
        else
            charge(update, &alert->text);
    }
}

void outbox_update(struct outbox *outbox, struct watch *watch, struct instant now)
{
    struct update update = {.outbox = outbox, .now = now, .group_counts = json_object()};
    take_stock(&update);
    for (struct sighting *due = watch_next_due(watch, NULL); due != NULL;
         due = watch_next_due(watch, due))
        admit(&update, due);
    for (size_t i = 0; i < update.overflows_count; i++)
        start_overflow(&update, &update.overflows[i]);
    OUTBOX_FOREACH (alert, outbox) {
        /* A new sender cannot know about an overflow until the hold times have passed. */
        bool may_exist = watch_may_exist(watch, alert->text.key) ||
                         find_overflow(&update, alert->text.key) != NULL ||
                         (is_overflow(&alert->text) && !watch->is_complete);
        if (alert->ended_wall_ms == 0)
            end_if_gone(&update, alert, may_exist);
    }
    json_decref(update.group_counts);
    mem_free(update.overflows);
}
