/* Acquires, extends and releases the leases of pods (leases/renewal_and_expiry.c). */
#ifndef SHOAL_CONTROLLERS_LEASES_LEASE_REQUESTS_H
#define SHOAL_CONTROLLERS_LEASES_LEASE_REQUESTS_H

#include "src/core/controllers/pods/lifecycle.h"

/* Retry delay while another pod holds the lease. An exiting pod releases it within milliseconds. */
#define LEASE_AGAIN_MS     50
#define LEASE_AGAIN_MS_MAX 1000

struct control_lease {
    TAILQ_ENTRY(control_lease) link;
    struct control_pod *pod; /* NULL if the pod is gone and the lease is to be released. */
    uint8_t pod_uid[16];
    char *name;
    uint64_t ticket; /* Identifies the outstanding request; 0 if there is none. */
    enum control_lease_outcome outcome;
    uint64_t token; /* Token of the last lease grant; 0 if never granted. */
    /* The ballot of the last grant, which an extension must cite. Zeroed if the lease cannot be
     * extended. */
    struct wire_chosen_ballot ballot;
    bool is_extending;   /* The last request was an extension. */
    bool is_lengthening; /* The last request only asked for a longer lease. */
    bool is_releasing;   /* The last request was a release. */
    bool is_lost;        /* Another pod got the lease while this one was running. */
    /* The lease's length as the voters have recorded it; 0 if it was never granted. */
    uint32_t duration_ms;
    boot_ms_t orphaned_boot_ms; /* When the release was first due, or 0. */
    bool is_assumed;         /* The pod was adopted, and only the shim knows when its lease ends. */
    boot_ms_t until_boot_ms; /* The pod may run until this time; 0 if it may not run. */
    boot_ms_t next_request_boot_ms; /* When to send the next lease request. */
    boot_ms_t start_boot_ms;        /* The pod does not start before this time. */
    bool shared;                    /* The holder is the Job, not the pod. */
    uint64_t again_ms;              /* The retry delay; 0 unless the last request failed. */
    char holder[64]; /* The node that holds the lease if it is taken; may be truncated. */
};

/* Creates the lease entries that the assignment needs, and attaches them to `pod`. If `pod` is
 * NULL, the pod is gone, and the entries exist only so that its leases are released. */
void leases_new(const struct reconcile_context *ctx, const struct control_workload *workload,
                struct control_pod *pod, const struct wire_assignment *assignment);
/* Sends the lease's next request if it is due, so that it lasts at least `wanted_ms`. */
void lease_request_if_due(const struct reconcile_context *ctx, struct control_lease *lease,
                          uint32_t wanted_ms);

#endif
