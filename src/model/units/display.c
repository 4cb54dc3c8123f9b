#include "model/units/display.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/units/quantity.h"

const char *model_amount_bytes(uint64_t bytes, char text[static MODEL_AMOUNT_TEXT_BYTES_MAX])
{
    static const char *const units[] = {"", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"};
    size_t unit = 0;
    uint64_t rest = 0;
    while (bytes >= 1024) {
        rest = bytes % 1024;
        bytes /= 1024;
        unit++;
    }
    uint64_t tenth = rest * 10 / 1024;
    if (bytes < 10 && tenth > 0)
        snprintf(text, MODEL_AMOUNT_TEXT_BYTES_MAX, "%" PRIu64 ".%" PRIu64 "%s", bytes, tenth,
                 units[unit]);
    else
        snprintf(text, MODEL_AMOUNT_TEXT_BYTES_MAX, "%" PRIu64 "%s", bytes, units[unit]);
    return text;
}

const char *model_amount_cores(uint64_t milli, char text[static MODEL_AMOUNT_TEXT_BYTES_MAX])
{
    /* Round up so that a nonzero amount never shows as 0. */
    uint64_t hundredths = (milli + 9) / 10;
    uint64_t rest = hundredths % 100;
    if (rest == 0)
        snprintf(text, MODEL_AMOUNT_TEXT_BYTES_MAX, "%" PRIu64, hundredths / 100);
    else if (rest % 10 == 0)
        snprintf(text, MODEL_AMOUNT_TEXT_BYTES_MAX, "%" PRIu64 ".%" PRIu64, hundredths / 100,
                 rest / 10);
    else
        snprintf(text, MODEL_AMOUNT_TEXT_BYTES_MAX, "%" PRIu64 ".%02" PRIu64, hundredths / 100,
                 rest);
    return text;
}

static const char *format(bool cpu, bool memory, uint64_t value,
                          char text[static MODEL_AMOUNT_TEXT_BYTES_MAX])
{
    if (cpu)
        return model_amount_cores(value, text);
    if (memory)
        return model_amount_bytes(value, text);
    snprintf(text, MODEL_AMOUNT_TEXT_BYTES_MAX, "%" PRIu64, value);
    return text;
}

const char *model_amount_used(const char *resource, const char *used, const char *whole,
                              char text[static 2 * MODEL_AMOUNT_TEXT_BYTES_MAX],
                              uint64_t *ret_percent)
{
    char left[MODEL_AMOUNT_TEXT_BYTES_MAX] = "?";
    char right[MODEL_AMOUNT_TEXT_BYTES_MAX] = "?";
    uint64_t used_value = 0;
    uint64_t whole_value = 0;
    bool cpu = string_equal(resource, "cpu");
    bool memory = STRING_IS_ONE_OF(resource, "memory", "ephemeral-storage");
    enum model_quantity_result (*parse)(const char *text, uint64_t *ret_value) =
        cpu ? model_quantity_parse_milli : model_quantity_parse_whole;
    bool used_known = used[0] != '\0' && parse(used, &used_value) == MODEL_QUANTITY_OK;
    bool whole_known = whole[0] != '\0' && parse(whole, &whole_value) == MODEL_QUANTITY_OK;
    if (used_known)
        (void)format(cpu, memory, used_value, left);
    if (whole_known)
        (void)format(cpu, memory, whole_value, right);
    snprintf(text, 2 * MODEL_AMOUNT_TEXT_BYTES_MAX, "%s/%s", left, right);
    if (ret_percent != NULL)
        *ret_percent = used_known && whole_known && whole_value >= 100
                           ? used_value / (whole_value / 100)
                       : used_known && whole_value > 0 ? used_value * 100 / whole_value
                                                       : 0;
    return text;
}
