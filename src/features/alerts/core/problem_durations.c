/* Measures how long each problem has lasted. A problem that disappears or is suppressed for less
 * than its hold time keeps its age, because a container in a crash loop runs now and then. */
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/features/alerts/core/alerts_internal.h"

#define TEXT_BYTES_MAX 512
/* How many problems that have disappeared are remembered for each namespace. */
#define ABSENT_MAX 100

TREE_GENERATE_BY_STRING(sightings, sighting, link, text.key)

/* ---- Text */

/* Shortens `value` and makes it one line, because tenants control much of it. */
static void set_line(char **field, const char *value)
{
    struct bytes kept = utf8_prefix(value, TEXT_BYTES_MAX);
    mem_free(*field);
    *field = mem_strndup(value, kept.size_bytes);
    for (char *c = *field; *c != '\0'; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            *c = ' ';
}

void alert_text_set(struct alert_text *text, const struct alerts_problem *problem)
{
    set_line(&text->key, problem->key);
    set_line(&text->reason, problem->reason);
    set_line(&text->severity, problem->severity);
    set_line(&text->namespace_name, problem->namespace_name);
    set_line(&text->summary, problem->summary);
    set_line(&text->hint, problem->hint);
}

void alert_text_copy(struct alert_text *text, const struct alert_text *from)
{
    alert_text_set(text, &(struct alerts_problem){.key = from->key,
                                                  .reason = from->reason,
                                                  .severity = from->severity,
                                                  .namespace_name = from->namespace_name,
                                                  .summary = from->summary,
                                                  .hint = from->hint});
}

void alert_text_fini(struct alert_text *text)
{
    mem_free(text->key);
    mem_free(text->reason);
    mem_free(text->severity);
    mem_free(text->namespace_name);
    mem_free(text->summary);
    mem_free(text->hint);
}

/* ---- Sightings */

static bool is_due(const struct sighting *sighting)
{
    return sighting->is_present && !sighting->is_suppressed &&
           sighting->last_boot_ms - sighting->first_boot_ms >= (uint64_t)sighting->hold_s * 1000;
}

static bool has_lapsed(const struct sighting *sighting, boot_ms_t now_boot_ms)
{
    return sighting->last_boot_ms == 0 ||
           now_boot_ms >= sighting->last_boot_ms + (uint64_t)sighting->hold_s * 1000;
}

static void drop(struct watch *watch, struct sighting *sighting)
{
    RB_REMOVE(sightings, &watch->sightings, sighting);
    alert_text_fini(&sighting->text);
    mem_free(sighting);
}

static void forget_hidden(struct watch *watch)
{
    while (watch->hidden_count > 0)
        mem_free(watch->hidden[--watch->hidden_count]);
}

static void note(struct watch *watch, boot_ms_t now_boot_ms, const struct alerts_problem *problem)
{
    struct sighting *sighting = MEM_NEW(struct sighting);
    *sighting = (struct sighting){.hold_s = problem->hold_s,
                                  .progress = problem->progress,
                                  .first_boot_ms = now_boot_ms,
                                  .last_boot_ms = problem->is_suppressed ? 0 : now_boot_ms,
                                  .is_present = true,
                                  .is_suppressed = problem->is_suppressed};
    alert_text_set(&sighting->text, problem);
    struct sighting *before = RB_FIND(sightings, &watch->sightings, sighting);
    if (before != NULL && before->progress == problem->progress &&
        ((before->was_present && !before->is_suppressed) || !has_lapsed(before, now_boot_ms))) {
        sighting->first_boot_ms = before->first_boot_ms;
        if (problem->is_suppressed)
            sighting->last_boot_ms = before->last_boot_ms;
    }
    if (before != NULL)
        drop(watch, before);
    RB_INSERT(sightings, &watch->sightings, sighting);
    if (problem->hides[0] != '\0') {
        MEM_GROW(watch->hidden, watch->hidden_count, watch->hidden_capacity);
        watch->hidden[watch->hidden_count++] = mem_strdup(problem->hides);
    }
}

/* The keys of a namespace are adjacent. */
static void drop_ended(struct watch *watch, boot_ms_t now_boot_ms)
{
    struct sighting *next = NULL, *kept = NULL;
    size_t absent_count = 0;
    for (struct sighting *at = RB_MIN(sightings, &watch->sightings); at != NULL; at = next) {
        next = RB_NEXT(sightings, NULL, at);
        if (at->is_present)
            continue;
        if (kept != NULL && !string_equal(kept->text.namespace_name, at->text.namespace_name))
            absent_count = 0;
        if (has_lapsed(at, now_boot_ms) || absent_count++ >= ABSENT_MAX)
            drop(watch, at);
        else
            kept = at;
    }
}

void watch_update(struct watch *watch, boot_ms_t now_boot_ms, const struct alerts_problem *problems,
                  size_t count)
{
    struct sighting *sighting;
    forget_hidden(watch);
    RB_FOREACH (sighting, sightings, &watch->sightings) {
        sighting->was_present = sighting->is_present;
        sighting->is_present = false;
    }
    for (size_t i = 0; i < count; i++)
        note(watch, now_boot_ms, &problems[i]);
    drop_ended(watch, now_boot_ms);
    if (watch->since_boot_ms == 0)
        watch->since_boot_ms = now_boot_ms;
    watch->is_complete = true;
    RB_FOREACH (sighting, sightings, &watch->sightings)
        if (sighting->first_boot_ms == watch->since_boot_ms && sighting->is_present &&
            !sighting->is_suppressed && !is_due(sighting))
            watch->is_complete = false;
}

void watch_clear(struct watch *watch)
{
    while (!RB_EMPTY(&watch->sightings))
        drop(watch, RB_ROOT(&watch->sightings));
    forget_hidden(watch);
    mem_free(watch->hidden);
    *watch = (struct watch){.hidden = NULL};
}

struct sighting *watch_next_due(struct watch *watch, struct sighting *previous)
{
    struct sighting *at = previous != NULL ? RB_NEXT(sightings, NULL, previous)
                                           : RB_MIN(sightings, &watch->sightings);
    while (at != NULL && !is_due(at))
        at = RB_NEXT(sightings, NULL, at);
    return at;
}

bool watch_may_exist(struct watch *watch, char *key)
{
    const struct sighting *sighting =
        RB_FIND(sightings, &watch->sightings, &(struct sighting){.text.key = key});
    for (size_t i = 0; i < watch->hidden_count; i++)
        if (string_has_prefix(key, watch->hidden[i]))
            return true;
    return sighting != NULL && sighting->is_present;
}
