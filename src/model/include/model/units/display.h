/* Formats resource amounts for display. The output is short rather than exact. */
#ifndef SHOAL_MODEL_UNITS_DISPLAY_H
#define SHOAL_MODEL_UNITS_DISPLAY_H

#include <stddef.h>
#include <stdint.h>

#define MODEL_AMOUNT_TEXT_BYTES_MAX 32

/* Formats bytes, such as "980Ki" or "3.8Gi". Returns `text`. */
const char *model_amount_bytes(uint64_t bytes, char text[static MODEL_AMOUNT_TEXT_BYTES_MAX]);

/* Formats CPU cores, such as "0.25" or "2". Returns `text`. */
const char *model_amount_cores(uint64_t milli, char text[static MODEL_AMOUNT_TEXT_BYTES_MAX]);

/* Formats two API quantities of a node's `resource` (cpu, memory or pods) as used/total, such as
 * "0.25/2". Unknown values appear as "?". `ret_percent` (may be NULL) receives the percentage
 * used. */
const char *model_amount_used(const char *resource, const char *used, const char *whole,
                              char text[static 2 * MODEL_AMOUNT_TEXT_BYTES_MAX],
                              uint64_t *ret_percent);

#endif
