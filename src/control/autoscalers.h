/*
 * What this node knows for the autoscalers whose turn is its own: what pods use and which requests
 * proxies pass on, as their nodes tell, and what was proposed and changed lately. Forgotten when it
 * is not renewed, and lost with the node: the next one in the chain begins anew
 * (proto/placement.md 8).
 */
#ifndef SHOAL_CONTROL_AUTOSCALERS_H
#define SHOAL_CONTROL_AUTOSCALERS_H

#include "base/tree.h"
#include "scaling.h"
#include "wire/wire.h"

/* Of this many pods; what others tell beyond is not kept. */
#define USES_MAX 65536
/* Of this many objects and nodes, likewise. */
#define RATES_MAX 65536
/* Two of three datagrams may get lost. */
#define USE_KEPT_MS (3 * SCALING_STEP_MS)

struct use_entry;
struct rate_entry;
struct autoscaler_entry;
RB_HEAD(uses_by_pod, use_entry);
RB_HEAD(rates_by_object, rate_entry);
RB_HEAD(autoscalers_by_uid, autoscaler_entry);

/* Zeroed: empty. */
struct autoscalers {
    struct uses_by_pod uses;
    struct rates_by_object rates; /* of one object those of all nodes */
    size_t uses_count, rates_count;
    struct autoscalers_by_uid entries;
};

void autoscalers_fini(struct autoscalers *autoscalers);
void autoscalers_hear(struct autoscalers *autoscalers, uint64_t node,
                      const struct wire_usage *usage, boot_ms_t now_boot_ms);
/* False: it is not known, or not any more. */
bool autoscalers_use_of(const struct autoscalers *autoscalers, const uint8_t pod_uid[static 16],
                        boot_ms_t now_boot_ms, struct wire_pod_use *ret_use);
/* Requests a second for the Ingress or Service through all proxies, in thousandths. False: nobody
 * has told any lately. */
bool autoscalers_rate_of(const struct autoscalers *autoscalers, const uint8_t object_uid[static 16],
                         boot_ms_t now_boot_ms, uint64_t *ret_requests_milli);
/* Of one autoscaler; begins with an empty one. */
struct scaling_history *autoscalers_history(struct autoscalers *autoscalers,
                                            const uint8_t uid[static 16], boot_ms_t now_boot_ms);
/* Drops what is old. O(all). */
void autoscalers_tidy(struct autoscalers *autoscalers, boot_ms_t now_boot_ms);

#endif
