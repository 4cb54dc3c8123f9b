/* Checks the Content-Type and Accept headers, and chooses the encoding of a response. */
#ifndef SHOAL_API_REQUEST_MEDIA_TYPES_H
#define SHOAL_API_REQUEST_MEDIA_TYPES_H

#include "src/api/request/request.h"

#define MEDIA_TYPE_PROTOBUF   "application/vnd.kubernetes.protobuf"
#define MEDIA_RANGE_BYTES_MAX 128

/* Copies the next media range of an Accept header, and advances `*accept` past it. A range that is
 * too long becomes empty. Returns false at the end of the header. */
bool media_range_next(const char **accept, char ret_range[static MEDIA_RANGE_BYTES_MAX]);
/* Returns true if a media range has this parameter, such as "as=Table". */
bool media_range_has(const char *range, const char *parameter);

/* Returns true if the client's first choice is the object itself in protobuf. */
bool media_types_prefer_protobuf(const struct api_request *request);

/* Responds with 415 or 406 and returns false if the body cannot be read, or if the client accepts
 * no encoding of objects. Patches check their own Content-Type. */
bool media_types_allow(struct api_request *request);

#endif
