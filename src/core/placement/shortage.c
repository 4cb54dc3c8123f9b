/* Compares a request with what is free, and formats the shortage in the resource's own unit. */
#include "src/core/placement/shortage.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/status/cause.h"
#include "base/text.h"
#include "model/pod/huge_pages.h"
#include "model/units/display.h"
#include "model/units/quantity.h"

static_assert(MODEL_QUANTITY_TEXT_BYTES_MAX == MODEL_AMOUNT_TEXT_BYTES_MAX, "one buffer for both");

static void format(enum amount_unit unit, uint64_t value, bool exact,
                   char text[static MODEL_AMOUNT_TEXT_BYTES_MAX])
{
    if (unit == AMOUNT_MILLI)
        (void)model_quantity_format_milli(value, text);
    else if (unit == AMOUNT_BYTES && !exact)
        (void)model_amount_bytes(value, text);
    else
        snprintf(text, MODEL_AMOUNT_TEXT_BYTES_MAX, "%" PRIu64, value);
}

bool is_short_of(const char *resource, enum amount_unit unit, uint64_t requested, uint64_t used,
                 uint64_t capacity, struct place_reason *reason)
{
    char requested_text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    char free_text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    char capacity_text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    uint64_t free = used <= capacity ? capacity - used : 0;
    if (requested == 0 || requested <= free)
        return false;
    if (reason == NULL)
        return true;
    /* Huge pages and GPU memory are counted in pages and MiB, but shown as bytes. */
    if (model_extended_unit_bytes(resource) != 0) {
        unit = AMOUNT_BYTES;
        requested = model_extended_amount(resource, requested);
        free = model_extended_amount(resource, free);
        capacity = model_extended_amount(resource, capacity);
    }
    format(unit, requested, false, requested_text);
    format(unit, free, false, free_text);
    /* Use exact numbers if rounding would make both amounts read the same. */
    bool exact = string_equal(requested_text, free_text);
    format(unit, requested, exact, requested_text);
    format(unit, free, exact, free_text);
    format(unit, capacity, exact, capacity_text);
    if (requested > capacity)
        place_reason_set(reason, CAUSE_SHORTAGE,
                         "not enough %s: the pod requests %s, the node has %s", resource,
                         requested_text, capacity_text);
    else
        place_reason_set(reason, CAUSE_SHORTAGE,
                         "not enough %s: the pod requests %s, %s of %s free", resource,
                         requested_text, free_text, capacity_text);
    reason->resource = resource;
    return true;
}
