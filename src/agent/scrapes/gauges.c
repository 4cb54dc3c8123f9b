#include "src/agent/scrapes/gauges.h"

#include <stdlib.h>
#include <string.h>

#include "base/json_text.h"
#include "base/text.h"
#include "model/types.h"

#define BLANKS " \t"
/* A tenant chooses both the selector and the number of series, so their product is limited. A
 * series costs the size of its gauge's identifier as JSON, plus a constant. */
#define SERIES_COST_BYTES 16
#define SPENT_BYTES_MAX   ((size_t)256 << 10)

void gauges_add(struct gauges *gauges, const struct kube_metric_identifier *identifier,
                uint64_t hash)
{
    for (size_t i = 0; i < gauges->count; i++)
        if (gauges->items[i].hash == hash)
            return;
    if (gauges->count < GAUGES_PER_POD_MAX)
        gauges->items[gauges->count++] =
            (struct gauge){.identifier = KUBE_DECODE(metric_identifier, identifier->json),
                           .hash = hash,
                           .series_cost_bytes = SERIES_COST_BYTES + identifier->json.size_bytes};
}

void gauges_fini(struct gauges *gauges)
{
    for (size_t i = 0; i < gauges->count; i++)
        kube_free(gauges->items[i].identifier);
    gauges->count = 0;
}

static const char *skip_blanks(const char *at)
{
    return at + strspn(at, BLANKS);
}

/* Returns the text after `word` and the blanks that follow it, or NULL if `at` is NULL or starts
 * with another word. */
static const char *after_word(const char *at, const char *word)
{
    const size_t length = strlen(word);
    return at != NULL && strncmp(at, word, length) == 0 && strchr(BLANKS "{", at[length]) != NULL
               ? skip_blanks(at + length)
               : NULL;
}

/* Reads the labels after a "{", and returns the text after the "}", or NULL. Escapes stay as they
 * are, because no selector can have such a value. */
static const char *take_labels(const char *at, json_t *labels)
{
    while (*(at = skip_blanks(at)) != '}') {
        const char *name = at;
        const size_t name_bytes = strcspn(name, BLANKS "=");
        at = skip_blanks(name + name_bytes);
        if (*at != '=' || *(at = skip_blanks(at + 1)) != '"')
            return NULL;
        const char *value = ++at;
        while (*at != '"' && *at != '\0')
            at += at[0] == '\\' && at[1] != '\0' ? 2 : 1;
        if (*at == '\0')
            return NULL;
        if (labels != NULL)
            json_object_setn_new_nocheck(labels, name, name_bytes,
                                         json_stringn_nocheck(value, (size_t)(at - value)));
        at = skip_blanks(at + 1);
        at += *at == ',';
    }
    return at + 1;
}

/* Adds a value, which a timestamp may follow. Returns false if it is not a number. */
static bool add_value(struct gauge *gauge, const char *at)
{
    char *end = NULL;
    const double milli = strtod(at, &end) * 1000;
    if (end == at || strchr(BLANKS "\r", *end) == NULL || milli != milli)
        return false;
    if (milli > 0)
        gauge->sum_milli += milli < (double)GAUGES_VALUE_MILLI_MAX ? (uint64_t)(milli + 0.5)
                                                                   : GAUGES_VALUE_MILLI_MAX;
    if (gauge->sum_milli > GAUGES_VALUE_MILLI_MAX)
        gauge->sum_milli = GAUGES_VALUE_MILLI_MAX;
    gauge->is_found = true;
    return true;
}

static bool selects_series(const struct kube_label_selector *selector, const json_t *labels)
{
    KUBE_FOREACH (pair, selector->match_labels) {
        const char *value = json_string_value(json_object_get(labels, pair.key));
        if (value == NULL || !string_equal(value, pair.value))
            return false;
    }
    KUBE_FOREACH (term, selector->match_expressions) {
        const json_t *value = json_object_get(labels, term->key);
        if (!model_requirement_matches(term, value != NULL ? json_text(value) : NULL))
            return false;
    }
    return true;
}

/* `at` is the text after the metric's name. Returns false if it is malformed. */
static bool take_series(struct gauge *gauge, const char *at)
{
    const struct kube_label_selector *selector = gauge->identifier->selector;
    json_auto_t *labels = selector->is_set ? json_object() : NULL;
    if (*at == '{')
        at = take_labels(at + 1, labels);
    return at != NULL && (!selects_series(selector, labels) || add_value(gauge, at));
}

static void take_line(struct gauges *gauges, struct gauge *gauge, const char *line, bool is_whole)
{
    const char *name = gauge->identifier->name;
    const char *type = after_word(after_word(after_word(line, "#"), "TYPE"), name);
    const char *series = after_word(line, name);
    if (type != NULL && !string_has_prefix(type, "gauge") && !string_has_prefix(type, "untyped"))
        gauge->is_invalid = true;
    if (series == NULL)
        return;
    gauges->spent_bytes += gauge->series_cost_bytes;
    if (!is_whole || gauges->spent_bytes > SPENT_BYTES_MAX || !take_series(gauge, series))
        gauge->is_invalid = true;
}

void gauges_feed(struct gauges *gauges, struct bytes data)
{
    for (size_t at = 0; at < data.size_bytes; at++) {
        if (data.data[at] != '\n') {
            if (gauges->line_bytes < GAUGES_LINE_BYTES_MAX)
                gauges->line[gauges->line_bytes] = (char)data.data[at];
            gauges->line_bytes++;
            continue;
        }
        const bool is_whole = gauges->line_bytes <= GAUGES_LINE_BYTES_MAX;
        gauges->line[is_whole ? gauges->line_bytes : GAUGES_LINE_BYTES_MAX] = '\0';
        for (size_t i = 0; i < gauges->count && gauges->line_bytes > 0; i++)
            if (!gauges->items[i].is_invalid)
                take_line(gauges, &gauges->items[i], skip_blanks(gauges->line), is_whole);
        gauges->line_bytes = 0;
    }
}
