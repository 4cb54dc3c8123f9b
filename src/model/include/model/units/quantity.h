/* Parses and formats Kubernetes quantities ("500m", "1.5Gi", "1e3") as exact integers: thousandths
 * for CPU, whole units for bytes and devices. Smaller fractions round up, as in Kubernetes, so a
 * nonzero request never becomes zero. */
#ifndef SHOAL_MODEL_UNITS_QUANTITY_H
#define SHOAL_MODEL_UNITS_QUANTITY_H

#include <stddef.h>
#include <stdint.h>

#define MODEL_QUANTITY_TEXT_BYTES_MAX 32

enum model_quantity_result {
    MODEL_QUANTITY_OK = 0,
    MODEL_QUANTITY_SYNTAX, /* Not a quantity. */
    MODEL_QUANTITY_NEGATIVE,
    MODEL_QUANTITY_TOO_LARGE, /* The value does not fit in int64. */
    /* Whole units are required, but the value is below 1 or has the suffix "m". */
    MODEL_QUANTITY_FRACTION,
};

/* Parses into thousandths: "2" is 2000, "0.5" and "500m" are 500, and "1n" is 1. */
enum model_quantity_result model_quantity_parse_milli(const char *text, uint64_t *ret_milli);
/* Parses into whole units: "1Ki" is 1024 and "1.1Gi" is 1181116007. "100m" fails with
 * MODEL_QUANTITY_FRACTION, because for memory it is probably a typo for 100M. */
enum model_quantity_result model_quantity_parse_whole(const char *text, uint64_t *ret_whole);

/* Parses a device count, which must be an integer. "1.5" is MODEL_QUANTITY_FRACTION. */
enum model_quantity_result model_quantity_parse_count(const char *text, uint64_t *ret_count);

/* Formats thousandths, such as "2", "500m" or "1k". Returns `text`. */
const char *model_quantity_format_milli(uint64_t milli,
                                        char text[static MODEL_QUANTITY_TEXT_BYTES_MAX]);
/* Formats `whole` exactly, with the suffix that gives the shortest string: none, decimal (k M G T P
 * E) or binary (Ki Mi Gi Ti Pi Ei). A tie selects the binary suffix. Returns `text`. */
const char *model_quantity_format_whole(uint64_t whole,
                                        char text[static MODEL_QUANTITY_TEXT_BYTES_MAX]);

#endif
