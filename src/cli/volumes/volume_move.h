/* Moves the data of PVCs to other nodes, for `volume move`, `drain` and `leave`. */
#ifndef SHOAL_CLI_VOLUMES_VOLUME_MOVE_H
#define SHOAL_CLI_VOLUMES_VOLUME_MOVE_H

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

struct volume_mover {
    struct cli *cli;
    struct client *client;
    uint64_t timeout_ms; /* Time allowed for each PVC's pods to stop. */
    bool force;          /* Move even if the pods cannot run on the target. */
};

/* PVCs that must move together because the same pods mount them. */
struct volume_plan {
    const char *namespace_name;
    const char *node; /* The target node. */
    json_t *claims;   /* The PVCs to move; an owned array. */
};

/* ---- volume_move_plan.c */

/* Appends the path of a request for `volume_request`. */
void volume_request_path(const struct volume_plan *plan, const char *action, const char *name,
                         struct buf *path);
/* Sends a request about the PVC `name` to /shoal/v1/volumes/`action`. `plan->node` may be NULL.
 * `ret_response`, if not NULL, receives a new reference. */
int volume_request(const struct volume_mover *mover, const struct volume_plan *plan,
                   const char *method, const char *action, const char *name, json_t **ret_response,
                   struct error *error);
/* Lists the pods that mount a PVC of the plan and are on a node. */
int volume_list_users(const struct volume_mover *mover, const struct volume_plan *plan,
                      json_t **ret_pods, struct error *error);
/* Fills in `plan->claims` for moving `claim` to `plan->node`, or fails with the reason the move
 * cannot start. `disks` is the response to GET /shoal/v1/volumes. Changes nothing. */
int volume_plan(const struct volume_mover *mover, json_t *claim, const json_t *disks,
                struct volume_plan *plan, struct error *error);
/* Like volume_plan(), but also sets `plan->node` to a suitable node, preferably one with a replica.
 * The name points into `disks`. */
int volume_plan_anywhere(const struct volume_mover *mover, json_t *claim, const json_t *disks,
                         struct volume_plan *plan, struct error *error);

/* ---- volume_move.c */

/* Moves a PVC and its companions to `node`, or to any suitable node if it is NULL. */
int volume_move(const struct volume_mover *mover, json_t *claim, const char *node,
                struct error *error);
/* Lists the PVCs of all namespaces whose data is on the node. */
int volume_claims_on(struct client *client, const char *node, json_t **ret_claims,
                     struct error *error);
/* Moves all PVCs off the node. Continues after failures and returns the first one. */
int volume_move_all(const struct volume_mover *mover, const char *node, struct error *error);

#endif
