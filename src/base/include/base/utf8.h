/* UTF-8 as in RFC 3629: shortest forms, no surrogates, at most U+10FFFF. NUL counts as invalid. */
#ifndef SHOAL_BASE_UTF8_H
#define SHOAL_BASE_UTF8_H

#include "base/buf.h"

/* Returns the length of the longest prefix of `text` that is valid UTF-8. O(n). */
size_t utf8_valid_bytes(struct bytes text);
/* Returns the longest prefix of `text` that is valid UTF-8 and at most `size_bytes_max` bytes long.
 * The result points into `text`. */
struct bytes utf8_prefix(const char *text, size_t size_bytes_max);
/* Replaces every byte that is not part of a valid sequence with '?'. O(n). */
void utf8_repair(char *text);
/* Appends the encoding of `code_point`, which must be at most U+10FFFF. */
void utf8_append(struct buf *out, uint32_t code_point);

#endif
