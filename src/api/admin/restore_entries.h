/* Restores the entries of an off-site backup (model/object/backup_entry.h), one in each request.
 * The body is {"value", "cluster", "overwrite", "dryRun"}, where `cluster` is the start of the ID
 * of the cluster that made the backup. The response is {"result": "restored"}; other results are
 * "unchanged", "omitted: WHY" if nothing is missing, and "skipped: WHY". */
#ifndef SHOAL_API_ADMIN_RESTORE_ENTRIES_H
#define SHOAL_API_ADMIN_RESTORE_ENTRIES_H

#include "src/api/request/request.h"

/* Returns a new reference to the body, or NULL after an error response. */
json_t *entry_read(struct api_request *request);
/* Returns true if this cluster has had the entry before, so that its absence is deliberate: the
 * cluster made the backup, has restored the entry from it, or is where the backup's cluster got the
 * entry. `type` is one of MODEL_ENTRY_*. */
bool entry_is_known(const struct api_request *request, const char *type, const json_t *entry);
/* Makes the entry known, and then calls `done`. Call it before the entry is written. */
void entry_record(struct api_request *request, const char *type, const json_t *entry,
                  void (*done)(struct api_request *request));
void entry_respond(struct api_request *request, const char *result);
/* Submits the write unless the request is a dry run, and responds with "restored". */
void entry_write(struct api_request *request, const struct core_request *write);

/* Stores the labels and taints of a node for when it joins. */
void entry_defer_node(struct api_request *request);
/* Takes over another cluster's record that it has restored an entry. */
void entry_restore_record(struct api_request *request);
/* Restores the identity provider's settings, or the record of a revoked user. */
void entry_restore_provider(struct api_request *request);

#endif
