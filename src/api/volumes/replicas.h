/* The replicas of volumes in the API (docs/adr/0084). */
#ifndef SHOAL_API_VOLUMES_REPLICAS_H
#define SHOAL_API_VOLUMES_REPLICAS_H

#include "model/object/volume.h"
#include "src/api/request/request.h"

/* Returns a new reference to a bound PVC's status.shoal.replication, or NULL if nobody has said how
 * many replicas it should have. */
json_t *replicas_status(struct api *api, const struct store_object *pvc,
                        const struct model_binding *binding);
/* Appends the metrics of the replicated volumes that are bound to this node. O(replicas). */
void replicas_put_metrics(struct api *api, struct buf *out);

/* GET /shoal/v1/volumes/failover?namespace=NS&claim=C[&node=N] returns the plan of a failover
 * (shoal/volume_replicas.h), and changes nothing. */
void volumes_failover_plan(struct api_request *request);
/* POST /shoal/v1/volumes/failover?namespace=NS&claim=C[&nodeIsOff=true] carries out the plan in the
 * body, and returns the progress. The client repeats it until the failover is done. */
void volumes_failover(struct api_request *request);

#endif
