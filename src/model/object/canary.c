#include "model/object/canary.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/units/timestamp.h"

#define WEIGHT_DIGITS_MAX 6 /* Maximum digits in a weight, as for the canary-weight annotation. */

/* Parses a step such as "25:30m" or "100", skipping spaces. Returns the rest of the input, or NULL
 * on error. */
static const char *parse_step(const char *at, struct model_canary_step *ret_step)
{
    at += strspn(at, " ");
    size_t digits_count = strspn(at, "0123456789");
    if (digits_count == 0 || digits_count > WEIGHT_DIGITS_MAX)
        return NULL;
    *ret_step = (struct model_canary_step){.weight = (uint32_t)strtoul(at, NULL, 10)};
    at += digits_count;
    if (*at == ':') {
        struct error ignored = ERROR_INIT;
        char pause[TIMESTAMP_TEXT_BYTES_MAX];
        size_t length = strcspn(++at, ", ");
        if (length >= sizeof(pause))
            return NULL;
        TEXT_FORMAT(pause, "%.*s", (int)length, at);
        if (duration_parse(pause, &ret_step->pause_ms, &ignored) < 0)
            return NULL;
        at += length;
    }
    return at + strspn(at, " ");
}

int model_canary_steps_parse(const char *text, uint32_t weight_total,
                             struct model_canary_steps *ret_steps, struct error *error)
{
    struct model_canary_steps steps = {.count = 0};
    const char *at = text;
    do {
        struct model_canary_step step;
        if (steps.count == MODEL_CANARY_STEPS_MAX)
            return error_set(error, ERROR_INVALID, "must have at most %d steps",
                             MODEL_CANARY_STEPS_MAX);
        at = parse_step(at, &step);
        if (at == NULL || *at != (step.pause_ms > 0 ? ',' : '\0'))
            return error_set(error, ERROR_INVALID,
                             "must be a list of WEIGHT:PAUSE steps, with no pause in the last, "
                             "such as \"5:10m, 25:30m, 100\"");
        if (step.weight > weight_total ||
            (steps.count > 0 && step.weight <= steps.items[steps.count - 1].weight))
            return error_set(error, ERROR_INVALID,
                             "must have increasing weights of at most %" PRIu32, weight_total);
        steps.items[steps.count++] = step;
    } while (*at++ == ',');
    *ret_steps = steps;
    return 0;
}

size_t model_canary_step_at(const struct model_canary_steps *steps, uint32_t weight)
{
    ASSERT(steps->count > 0 && steps->count <= MODEL_CANARY_STEPS_MAX);
    size_t index = steps->count - 1;
    while (index > 0 && steps->items[index].weight > weight)
        index--;
    return index;
}

struct model_key model_canary_progress_key(const char *namespace_name, const uint8_t uid[static 16])
{
    struct model_key key = {.kind = MODEL_KIND_CANARYPROGRESS};
    TEXT_COPY(key.namespace_name, namespace_name);
    model_uid_format(uid, key.name);
    return key;
}

uint32_t model_canary_progress_weight(struct bytes progress)
{
    json_auto_t *json = model_body_parse(progress);
    return (uint32_t)field_number(json, "status.weight", 0);
}
