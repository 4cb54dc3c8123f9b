/* Helpers shared by the volume commands. */
#ifndef SHOAL_CLI_VOLUMES_VOLUME_H
#define SHOAL_CLI_VOLUMES_VOLUME_H

#include <jansson.h>

#include "base/buf.h"
#include "base/time.h"

struct cli;
struct client;
struct error;
struct table;

/* Adds a cell such as "5m ago" for a timestamp, or "never" for "". */
void volume_put_age(struct table *table, const char *time, wall_ms_t now_wall_ms);
/* Returns true if the pod mounts the PVC and has not finished. */
bool volume_is_used(const json_t *claim, const json_t *pod);
/* Fails if the PVC's volume belongs to a CSI driver, so that Shoal cannot reach its data. */
int volume_refuse_external(const json_t *claim, struct error *error);
/* Finds a node's volume in `nodes`, the response to GET /shoal/v1/volumes, or returns NULL. */
const json_t *volume_on_node(const json_t *nodes, const char *node, const char *name);
/* Returns a new array of the volumes that no PVC is bound to. Those whose last PVC was in another
 * namespace are left out, unless `namespace_name` is NULL. */
json_t *volume_orphans(const json_t *nodes, const char *namespace_name);

/* ---- volume_wait.c */

/* Gets a new array of the unfinished pods that mount the PVC. */
int volume_get_users(struct client *client, const json_t *claim, json_t **ret_pods,
                     struct error *error);
/* Waits until a deleted PVC is gone, and reports the pod that keeps it. */
int volume_await_deletion(struct cli *cli, struct client *client, const json_t *claim,
                          uint64_t timeout_ms, struct error *error);
/* Waits until the node would move the volume to its trash if its PVC were deleted. */
int volume_await_discardable(struct client *client, const char *node, const char *volume,
                             struct error *error);
/* Sends the POST request `path` that adopts a volume. The node responds once the PVC's pods have
 * stopped. `ret_response` may be NULL. */
int volume_await_adoption(struct client *client, const char *path, uint64_t timeout_ms,
                          json_t **ret_response, struct error *error);
/* Waits until the PVC's replicas have the data of `epoch`, which has replaced its earlier data.
 * Prints a warning for each replica that does not get it. */
void volume_await_replicas(struct cli *cli, struct client *client, const json_t *claim,
                           int64_t epoch, uint64_t timeout_ms);

/* ---- volume_snapshot_create.c */

/* Waits until a PVC with a dataSource is bound. Fails if its node reports an error. */
int volume_await_copy(struct client *client, const char *namespace_name, const char *name,
                      uint64_t timeout_ms, struct error *error);

/* ---- volume_failover.c */

/* Gets the plan (shoal/volume_replicas.h) for the PVC and those that fail over with it, and adds
 * "namespace" and "claim". `node` is NULL for the newest replica. */
int failover_read_plan(struct client *client, const char *namespace_name, const char *claim,
                       const char *node, json_t **ret_plan, struct error *error);
/* Prints what the plan loses. */
void failover_explain(struct cli *cli, const json_t *plan);
/* Carries out the plans side by side, and prints each outcome. Returns false if any has failed. */
bool failover_carry_out(struct cli *cli, struct client *client, json_t *plans, bool node_is_off);

/* ---- volume_replicas.c */

/* Returns the list of replicas in the PVC's status, or NULL. */
const json_t *volume_replicas(const json_t *claim);
/* Returns -1 if the replica has no data. */
int64_t volume_replica_age_ms(const json_t *replica, wall_ms_t now_wall_ms);
/* Returns the node that is up and has the PVC's newest replica, or NULL. */
const char *volume_replica_node(const json_t *claim);
/* Appends each replica's node and age, such as "m2:12s,m3:pending". */
void volume_describe_replicas(const json_t *replicas, wall_ms_t now_wall_ms, struct buf *text);

#endif
