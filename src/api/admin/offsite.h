/* /shoal/v1/backups: off-site backups (docs/adr/0090). */
#ifndef SHOAL_API_ADMIN_OFFSITE_H
#define SHOAL_API_ADMIN_OFFSITE_H

#include "src/api/request/request.h"

/* Responds with the settings, without the secret ones, and the state of each backup. */
void offsite_status(struct api_request *request);
void offsite_disable(struct api_request *request);
/* Makes the lack of backups a problem, until they are disabled. */
void offsite_expect(struct api_request *request);
/* Ask all nodes for a backup or a verification. `offsite_status` shows the progress. */
void offsite_request_run(struct api_request *request);
void offsite_request_verify(struct api_request *request);
/* Runs an operation of the agent on the node `?node=NAME`, by default this one. */
void offsite_start_operation(struct api_request *request);
/* Responds with what speaks against restoring `?namespace=N&claim=C` on `&node=NAME`. */
void offsite_check_placement(struct api_request *request);

/* Returns a new reference to the state of the backup of objects, or NULL if none is configured. */
json_t *offsite_summary(struct api *api);
/* Returns true if `key` is the record of a volume's backups, and then gets the key of its PVC. */
bool offsite_find_claim(struct api *api, const char *key,
                        char ret_claim[static MODEL_KEY_TEXT_BYTES_MAX]);

#endif
