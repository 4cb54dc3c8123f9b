/* Padded base64 (RFC 4648 section 4). As in Go, line breaks are skipped, because certificates are
 * often wrapped. */
#ifndef SHOAL_BASE_BASE64_H
#define SHOAL_BASE_BASE64_H

#include "base/buf.h"

bool base64_is_valid(const char *text);
/* Append the decoded or encoded input. Decoding stops at the first invalid character; validate
 * first. */
void base64_decode(const char *text, struct buf *data);
void base64_encode(struct bytes data, struct buf *text);
/* Appends the input in base64url without padding (RFC 7515 2). */
void base64url_encode(struct bytes data, struct buf *text);
/* Appends the decoded input. Returns false and appends nothing if it is not valid base64url. */
bool base64url_decode(const char *text, size_t length, struct buf *data);

#endif
