/* The steps of `shoal up`. Unless stated otherwise, each returns 0, or -1 and sets `error`. */
#ifndef SHOAL_CLI_PROJECT_UP_H
#define SHOAL_CLI_PROJECT_UP_H

#include "project.h"

enum up_stage {
    UP_SKIPPED, /* Not selected on the command line. */
    UP_WAITING, /* Its dependencies are not ready. */
    UP_APPLIED,
    UP_READY,
    UP_FAILED,
};

struct up_service {
    struct compose_service *compose;
    enum up_stage stage;
    bool must_complete; /* Another service waits for its Job to succeed. */
    json_t *live;       /* Its workload in the cluster, or NULL if there is none. */
    bool is_replaced;   /* This run replaces its pods. */
    json_t *old_pods;   /* The UIDs of the pods that this run replaces, as keys. */

    /* What the last poll found. */
    bool has_started;
    int64_t restarts_count;
    uint64_t ready_since_ms; /* 0 while it is not ready. */
    uint64_t troubled_ms;    /* When a pod last had a problem. */
    struct buf problem;      /* Why it does not make progress; empty if it does. */
    struct buf crashed_pod;  /* A pod whose log may explain the problem; may be empty. */
};

struct up {
    struct project project;
    const struct cli_arguments *arguments;
    struct up_service *services; /* In the order of `compose_project.services`. */
    size_t services_count;
    json_t *warnings; /* Those already printed, as keys. */
};

/* up_apply.c: checks that no object belongs to someone else, and that the API accepts them all.
 * Changes nothing in the cluster. Fills in `live`. */
int up_validate(struct up *up, struct error *error);
/* Applies the objects that the selected services need, except workloads. */
int up_apply_supporting(struct up *up, struct error *error);
/* Applies the service's workload. `restarts` replaces its pods even if nothing has changed. */
int up_apply_service(struct up *up, struct up_service *service, bool restarts, struct error *error);

/* up_build.c: builds the images of the selected services, and puts them in their workloads. */
int up_build(struct up *up, struct error *error);

/* up_start.c: applies each service once its dependencies allow it, and waits until all are ready.
 * Explains each failure. */
int up_start(struct up *up, struct error *error);

/* up_health.c: updates an applied service from its workload and the namespace's `pods`. The stage
 * may become UP_READY or UP_FAILED. */
int up_poll(const struct up *up, struct up_service *service, const json_t *pods,
            struct error *error);
/* Prints why the service is not ready, with the end of a crashed container's log. */
void up_explain(const struct up *up, const struct up_service *service);

/* up_volumes.c: fails if a path at which the `live` workload writes data would show other storage.
 * What a bind mount becomes depends on the local files, so it can change although the Compose file
 * has not. `live` may be NULL. */
int up_check_storage(const json_t *live, const json_t *manifest, struct error *error);
/* Prints the nodes' warnings about VOLUMEs without a mount. */
void up_warn_unmounted(const struct up *up);

/* up_urls.c: waits briefly for certificates, and prints how to reach the selected services. */
int up_print_urls(const struct up *up, struct error *error);

#endif
