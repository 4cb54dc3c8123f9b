/* Scans a multipart/form-data body (RFC 7578) as it arrives, in constant memory and O(size).
 *
 * Servers disagree on where the parts of a sloppy form begin, and on what they are named. The
 * scanner accepts only forms that leave no such choice, which includes those of common clients. */
#ifndef SHOAL_ROUTING_FORM_H
#define SHOAL_ROUTING_FORM_H

#include "base/buf.h"

#define FORM_BOUNDARY_CHARS_MAX 70   /* RFC 2046 5.1.1. */
#define FORM_LINE_CHARS_MAX     1536 /* Leaves room for an escaped file name of 255 bytes. */
#define FORM_NAME_CHARS_MAX     127

struct form {
    char boundary[FORM_BOUNDARY_CHARS_MAX + 1];
    /* After FORM_PART, these describe the part until the next byte is scanned: */
    char name[FORM_NAME_CHARS_MAX + 1];
    bool is_file;
    struct bytes value; /* At most the first FORM_LINE_CHARS_MAX bytes. */

    /* The rest is private. */
    uint8_t state;
    char delimiter[sizeof("\r\n--") + FORM_BOUNDARY_CHARS_MAX];
    uint8_t matched_count; /* Of `delimiter`. */
    /* The search for the delimiter without its line break, by Knuth, Morris and Pratt. */
    uint8_t bare_count, bare_fallbacks[sizeof("--") + FORM_BOUNDARY_CHARS_MAX];
    char text[FORM_LINE_CHARS_MAX + 1]; /* The start of the current line or value. */
    size_t text_bytes;                  /* Its whole length. */
};

/* Returns false unless the value of the Content-Type field has one plain boundary. */
bool form_init(struct form *form, const char *content_type);

enum form_event { FORM_MORE, FORM_PART, FORM_MALFORMED };
/* Scans the next byte. It must not be called again after FORM_MALFORMED. */
enum form_event form_scan(struct form *form, uint8_t byte);
/* Returns true once the closing delimiter has been scanned. */
bool form_is_complete(const struct form *form);

#endif
