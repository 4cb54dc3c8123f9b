/* Stores outboxes. Each sender has its own journal for a receiver, so that the two sides of a
 * partition do not overwrite each other. A journal names the versions of the other journals that it
 * *supersedes*, and the journals that none supersedes are merged, as in a multi-value register. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/ascii.h"
#include "base/hash.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_writer.h"
#include "src/features/alerts/core/alerts_internal.h"

#define ID_DIGITS 16

uint64_t receiver_id(const struct store_object *receiver)
{
    return hash64(receiver->uid, sizeof(receiver->uid), receiver->created_wall_ms);
}

static const char *prefix_of(uint64_t receiver, char text[static ALERTS_KEY_BYTES])
{
    snprintf(text, ALERTS_KEY_BYTES, JOURNAL_PREFIX "%016" PRIx64 ".", receiver);
    return text;
}

const char *journal_key(uint64_t receiver, uint64_t node, char text[static ALERTS_KEY_BYTES])
{
    snprintf(text, ALERTS_KEY_BYTES, JOURNAL_PREFIX "%016" PRIx64 ".%016" PRIx64, receiver, node);
    return text;
}

static bool parse_id(const char *text, char terminator, uint64_t *ret_id)
{
    *ret_id = 0;
    for (size_t i = 0; i < ID_DIGITS; i++) {
        if (hex_digit_value(text[i]) < 0)
            return false;
        *ret_id = *ret_id << 4 | (uint64_t)hex_digit_value(text[i]);
    }
    return text[ID_DIGITS] == terminator;
}

bool journal_parse_key(const char *key, uint64_t *ret_receiver, uint64_t *ret_node)
{
    return string_has_prefix(key, JOURNAL_PREFIX) &&
           parse_id(key + strlen(JOURNAL_PREFIX), '.', ret_receiver) &&
           parse_id(key + strlen(JOURNAL_PREFIX) + ID_DIGITS + 1, '\0', ret_node);
}

/* ---- Versions */

uint64_t journal_fingerprint(const struct store *store, uint64_t receiver, uint64_t self)
{
    char prefix[ALERTS_KEY_BYTES];
    char own_key[ALERTS_KEY_BYTES];
    uint64_t hash = 1;
    (void)journal_key(receiver, self, own_key);
    STORE_OBJECTS_FOREACH (journal, store, prefix_of(receiver, prefix))
        if (!string_equal(journal->key, own_key))
            hash = hash64_pair(hash, journal->version.hlc);
    return hash;
}

static const char *writer_of(const struct store_object *journal)
{
    return strrchr(journal->key, '.') + 1;
}

/* JSON numbers cannot hold a version exactly, so a mark is 16 hex digits. */
static uint64_t mark_of(const json_t *marks, const char *writer)
{
    uint64_t hlc = 0;
    return parse_id(json_text(json_object_get(marks, writer)), '\0', &hlc) ? hlc : 0;
}

static void raise_mark(json_t *marks, const char *writer, uint64_t hlc)
{
    if (hlc > mark_of(marks, writer))
        json_object_set_new(marks, writer, json_sprintf("%016" PRIx64, hlc));
}

/* Returns the newest superseded version of each writer's journal. */
static json_t *marks_of(const struct store *store, uint64_t receiver)
{
    char prefix[ALERTS_KEY_BYTES];
    json_t *marks = json_object();
    uint64_t hlc = 0;
    STORE_OBJECTS_FOREACH (journal, store, prefix_of(receiver, prefix))
        KUBE_FOREACH (mark, KUBE_OF(alert_journal, journal)->supersedes)
            if (parse_id(mark.value, '\0', &hlc))
                raise_mark(marks, mark.key, hlc);
    return marks;
}

bool journal_is_superseded(const struct store *store, const struct store_object *journal)
{
    uint64_t receiver = 0, node = 0;
    if (!journal_parse_key(journal->key, &receiver, &node))
        return false;
    json_auto_t *marks = marks_of(store, receiver);
    return mark_of(marks, writer_of(journal)) >= journal->version.hlc;
}

/* ---- Merging */

static struct alert *read_alert(const struct kube_alert_entry *entry)
{
    struct alert *alert = MEM_NEW(struct alert);
    *alert = (struct alert){.hold_s = (uint32_t)min_u64(entry->hold_s, UINT16_MAX),
                            .flaps_count = (uint32_t)min_u64(entry->flaps_count, FLAPS_MAX),
                            .started_wall_ms = entry->started_wall_ms,
                            .ended_wall_ms = entry->ended_wall_ms,
                            .is_start_sent = entry->start_sent,
                            .is_end_sent = entry->end_sent};
    alert_text_set(&alert->text, &(struct alerts_problem){.key = entry->key,
                                                          .reason = entry->reason,
                                                          .severity = entry->severity,
                                                          .namespace_name = entry->namespace_name,
                                                          .summary = entry->summary,
                                                          .hint = entry->hint});
    return alert;
}

static wall_ms_t changed_wall_ms(const struct alert *alert)
{
    return alert->ended_wall_ms != 0 ? alert->ended_wall_ms : alert->started_wall_ms;
}

/* Keeps the later of two accounts of an alert. Takes ownership of `alert`. */
static void merge_alert(struct outbox *outbox, struct alert *alert)
{
    struct alert *other = outbox_find(outbox, alert->text.key);
    if (other == NULL) {
        outbox_put(outbox, alert);
        return;
    }
    struct alert *later = changed_wall_ms(alert) > changed_wall_ms(other) ? alert : other;
    const struct alert *earlier = later == alert ? other : alert;
    bool has_ended = later->ended_wall_ms != 0;
    /* Two senders may have told the receiver different things, in any order. */
    bool is_certain = has_ended ? earlier->is_end_sent : earlier->ended_wall_ms == 0;
    if (!is_certain && has_ended)
        later->is_end_sent = false;
    else if (!is_certain)
        later->is_start_sent = false;
    if (later == alert)
        outbox_put(outbox, alert);
    else
        alert_free(alert);
}

void journal_load(const struct store *store, uint64_t receiver, struct outbox *outbox)
{
    char prefix[ALERTS_KEY_BYTES];
    json_auto_t *marks = marks_of(store, receiver);
    uint64_t newest_hlc = 0;
    if (!outbox->is_dirty)
        outbox_fini(outbox);
    json_decref(outbox->supersedes);
    outbox->supersedes = json_object();
    STORE_OBJECTS_FOREACH (journal, store, prefix_of(receiver, prefix)) {
        const uint64_t mark = mark_of(marks, writer_of(journal)), hlc = journal->version.hlc;
        raise_mark(outbox->supersedes, writer_of(journal), max_u64(mark, hlc));
        if (mark >= hlc)
            continue;
        const struct kube_alert_journal *record = KUBE_OF(alert_journal, journal);
        KUBE_FOREACH (entry, record->alerts)
            merge_alert(outbox, read_alert(entry));
        if (hlc > newest_hlc) {
            newest_hlc = hlc;
            outbox->delivered_wall_ms = record->delivered_wall_ms;
            outbox->failing_wall_ms = record->failing_wall_ms;
            (void)outbox_set_error(outbox, record->error);
        }
    }
}

/* ---- Writing. The names are in alphabetical order, as canonical JSON requires. */

void journal_write(struct outbox *outbox, struct buf *body)
{
    json_t *alerts = json_array();
    OUTBOX_FOREACH (alert, outbox) {
        const struct alert_text *text = &alert->text;
        json_array_append_new(
            alerts,
            json_pack("{s:b, s:I, s:i, s:s, s:i, s:s, s:s, s:s, s:s, s:b, s:I, s:s}", "endSent",
                      (int)alert->is_end_sent, "ended", (json_int_t)alert->ended_wall_ms, "flaps",
                      (int)alert->flaps_count, "hint", text->hint, "hold", (int)alert->hold_s,
                      "key", text->key, "namespace", text->namespace_name, "reason", text->reason,
                      "severity", text->severity, "startSent", (int)alert->is_start_sent, "started",
                      (json_int_t)alert->started_wall_ms, "summary", text->summary));
    }
    json_auto_t *json =
        json_pack("{s:o, s:I, s:s, s:I, s:O}", "alerts", alerts, "delivered",
                  (json_int_t)outbox->delivered_wall_ms, "error", outbox->error, "failing",
                  (json_int_t)outbox->failing_wall_ms, "supersedes", outbox->supersedes);
    model_json_write(json, body);
}
