/* Reads JSON in place. Trees and indexes can be very large, and as jansson values they would take
 * ten times their size. They also contain unsigned 64-bit integers, which jansson rejects.
 *
 * A *value* is the text of one JSON value. An empty value is an absent one. The scanner is safe on
 * any input, but does not validate what it skips. */
#ifndef SHOAL_REPOSITORY_JSON_SCAN_H
#define SHOAL_REPOSITORY_JSON_SCAN_H

#include <time.h>

#include "src/node/repository/format/id.h"

/* The position in an array or an object. */
struct json_cursor {
    const uint8_t *at, *end; /* `end` points to the closing bracket. */
    bool is_malformed;
};

/* Treats null and an absent value as an empty array. */
struct json_cursor json_scan_array(struct bytes value);
/* Returns false at the end of the array, or if `is_malformed` gets set. */
bool json_scan_next(struct json_cursor *cursor, struct bytes *ret_value);
/* Finds the value of each of the NULL-terminated `names` in an object. */
bool json_scan_fields(struct bytes object, const char *const *names, struct bytes *ret_values);

/* Reads an unsigned integer. An absent one is 0. */
bool json_scan_number(struct bytes value, uint64_t *ret_number);
/* Replace the contents of `out`. Null and an absent value are empty. */
bool json_scan_string(struct bytes value, struct buf *out);
bool json_scan_base64(struct bytes value, struct buf *out);
bool json_scan_id(struct bytes value, struct id *ret_id);
bool json_scan_time(struct bytes value, struct timespec *ret_time);

/* Append `before`, and then a JSON string. Bytes of `text` that are not UTF-8 become "?". */
void json_append_string(struct buf *out, const char *before, const char *text);
void json_append_base64(struct buf *out, const char *before, struct bytes data);

#endif
