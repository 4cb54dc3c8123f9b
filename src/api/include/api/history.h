/* A week of this node's resource usage and Warning Events (docs/adr/0228). The API holds it in
 * memory, and the agent keeps it in a file. */
#ifndef SHOAL_API_HISTORY_H
#define SHOAL_API_HISTORY_H

#include "base/buf.h"
#include "base/usage.h"

/* The limit of the history's memory. Its file is smaller. */
#define API_HISTORY_BYTES_MAX ((size_t)3 << 20)

/* What has been added since the last export, in order of urgency. */
enum history_change { HISTORY_UNCHANGED, HISTORY_NEW_USAGE, HISTORY_NEW_WARNING };

struct api;

/* Add a sample of the usage. Call both at regular intervals. The second also drops what has
 * expired. */
void api_history_add_pod(struct api *api, const uint8_t pod_uid[static 16], uint64_t cpu_nano,
                         uint64_t memory_bytes);
void api_history_add_node(struct api *api, const struct usage *usage);
enum history_change api_history_change(const struct api *api);
/* Appends the contents of the file. */
void api_history_export(struct api *api, struct buf *file);
/* Returns false if the file is damaged. The entries before the damage are kept. */
bool api_history_import(struct api *api, struct bytes file);

#endif
