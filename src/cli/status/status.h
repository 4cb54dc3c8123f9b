/* What `shoal status` reads from an agent (status_read.c). */
#ifndef SHOAL_CLI_STATUS_H
#define SHOAL_CLI_STATUS_H

#include <jansson.h>

#include "base/time.h"
#include "model/kind.h"
#include "src/cli/client/client.h"
#include "src/cli/status/problems.h"

/* The kinds in `status.lists`. The long-running workloads come first, and the kinds that only the
 * JSON output includes come last. */
#define STATUS_WORKLOAD_KINDS_COUNT 5
#define STATUS_SHOWN_KINDS_COUNT    6
#define STATUS_KINDS_COUNT          9
extern const struct model_kind_info *const status_kinds[STATUS_KINDS_COUNT];

/* A JSON member is NULL if the user may not read it, or if it is outside the namespace. */
struct status {
    struct cli *cli;
    wall_ms_t now_wall_ms;
    const char *namespace_name; /* "" for the whole cluster. */
    bool is_partial;            /* The user may read only a part of that. */
    json_t *report;             /* The agent's ProblemList. */
    json_t *gossip, *nodes, *pods, *quarantines, *queue;
    json_t *lists; /* Object lists, keyed by the kind's plural name; see `status_kinds`. */
    struct problems problems; /* Failures that need attention. */
    bool has_failure;         /* One of them is not routine. */
    struct problems warnings; /* Something needs attention. */
    struct problems notes;    /* Findings that may be harmless or cannot be fixed. */
};

/* Fails like client_get(), but not because the user lacks a permission. */
int status_read(struct status *status, struct client *client, const struct cli_arguments *arguments,
                struct error *error);
void status_fini(struct status *status);

/* Returns true for a ReplicaSet that belongs to a Deployment. */
bool status_is_revision(const struct model_kind_info *kind, const json_t *workload);
long long status_desired_count(const struct model_kind_info *kind, const json_t *workload);
long long status_ready_count(const struct model_kind_info *kind, const json_t *workload);

/* Returns the sum of the resources named VENDOR/gpu. */
unsigned long long status_count_gpus(json_t *resources);
/* Prints a table of the pods that hold devices, if there are any. */
void status_show_devices(const struct status *status);
/* Prints a table of the volumes that have replicas, if there are any. */
void status_show_replicas(const struct status *status);
#endif
