/* Serves image blobs to peers. */
#ifndef SHOAL_AGENT_IMAGES_BLOB_SERVER_H
#define SHOAL_AGENT_IMAGES_BLOB_SERVER_H

#include "api/host/images.h"

struct agent;

void blobs_open(struct agent *agent);
/* Waits for the fetch threads, which exit within a second. Close the API first, so that there are
 * no readers. */
void blobs_close(struct agent *agent);

/* For `struct api_host_images`; `context` is the agent. */
bool blobs_is_proven(void *context, const char *digest, const char *secrets);
int blobs_open_one(void *context, const struct api_blob_request *request,
                   void (*on_more)(void *user), void *user, void **ret_blob, struct error *error);
int blobs_read_one(void *context, void *blob, struct buf *out, size_t size_bytes_max,
                   enum api_log_state *ret_state, struct error *error);
void blobs_close_one(void *context, void *blob);

#endif
