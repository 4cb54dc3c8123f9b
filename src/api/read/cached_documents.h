/* Lets the server and its clients reuse the documents that describe the API (docs/adr/0285). A
 * stamp is a hash of all that a document is made from, and is valid in this process only. */
#ifndef SHOAL_API_READ_CACHED_DOCUMENTS_H
#define SHOAL_API_READ_CACHED_DOCUMENTS_H

#include "src/api/request/request.h"

uint64_t documents_kind_stamp(const struct model_kind_info *custom_kind);
/* Covers the custom resources of `group`, or of all groups if it is NULL. */
uint64_t documents_group_stamp(struct api *api, const char *group);
/* Covers all custom resources and extension API servers. */
uint64_t documents_stamp(struct api *api);

/* Adds an ETag. Responds with 304 and returns true if the client has that document. */
bool documents_respond_unchanged(struct api_request *request, const char *content_type,
                                 uint64_t stamp);
/* Responds with the result of `build`, which may depend only on the path, the type and what the
 * stamp covers. Returns false without a response if that is NULL. A NULL `content_type` means that
 * of `respond_json`. */
bool documents_respond(struct api_request *request, const char *content_type, uint64_t stamp,
                       json_t *(*build)(const struct api_request *request));

#endif
