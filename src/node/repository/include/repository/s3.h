/* The parts of the Amazon S3 API that need no I/O: request signatures and XML responses. */
#ifndef SHOAL_REPOSITORY_S3_H
#define SHOAL_REPOSITORY_S3_H

#include <time.h>

#include "base/buf.h"
#include "repository/storage.h"

struct s3_credentials {
    const char *region, *access_key_id, *secret_access_key;
    const char *session_token; /* "" for none. */
};

struct s3_signed_request {
    const char *method, *authority;
    const char *target; /* Percent-encoded, with the query parameters sorted by name. */
    struct bytes body;
    time_t now;
};

/* Appends the header lines that authenticate a request (AWS Signature Version 4), and that let the
 * server verify the body. */
void s3_sign(const struct s3_credentials *credentials, const struct s3_signed_request *request,
             struct buf *headers);

/* Copies the text of the first element `name`, for a message: unprintable bytes are replaced, and
 * the end may be cut off. The result is empty if there is no such element. */
void s3_element_text(struct bytes xml, const char *name, char *ret_text, size_t size_bytes);

/* Appends the query of a ListObjectsV2 request. `token` is empty for the first page. */
void s3_append_list_query(struct buf *query, const char *prefix, bool is_nested,
                          const struct buf *token);
/* Visits the entries of a ListObjectsV2 response for `prefix`. Sets `token` to the continuation
 * token, or clears it after the last page. Fails with ERROR_CORRUPT unless the page is complete. */
int s3_parse_listing(struct bytes xml, const char *prefix, const struct storage_listing *listing,
                     struct buf *token, struct error *error);

#endif
