/* Acts on the proxy's counters: stops canaries, wakes workloads, and records reached limits. */
#include "api/ingress.h"
#include "base/text.h"
#include "effect/canary_errors.h"
#include "model/kind.h"
#include "model/kube/kubernetes.h"
#include "model/kube/shoal.h"
#include "src/agent/ingress_proxy/proxy_internal.h"
#include "src/agent/ingress_proxy/request_rates.h"
#include "src/agent/state/step.h"

/* An early report reads all autoscalers of a namespace, and any client can cause one. The next
 * reports wait this many times as long as the last ones took. */
#define URGENT_PAUSE_FACTOR 4

bool reports_check_canary(void *user, const char *ingress, uint64_t requests_count,
                          uint64_t failed_count)
{
    struct agent *agent = user;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], key[2 * MODEL_KEY_TEXT_BYTES_MAX];
    const struct canary_errors errors = {key, requests_count, failed_count};
    TEXT_FORMAT(key, "%s%s", model_key_prefix(&model_kind_ingress, NULL, prefix), ingress);
    agent_step(agent, &(struct event){.kind = EVENT_CANARY, .canary = &errors});
    const struct kube_object_meta *metadata = KUBE_METADATA(core_get(agent->core, key));
    return model_pairs_text(&metadata->annotations, MODEL_ANNOTATION_CANARY_STOPPED)[0] != '\0';
}

static void report_urgent(void *user, const struct request_delta *deltas, size_t count)
{
    struct ingress_proxy *ingress_proxy = user;
    bool is_on_demand = false;
    for (size_t i = 0; i < count && !is_on_demand; i++) {
        buf_auto_t name = BUF_INIT;
        marks_on_demand_name(deltas[i].service, &name);
        is_on_demand = table_cache_has_prefix(ingress_proxy->mirror, buf_text(&name));
    }
    if (is_on_demand)
        usage_report_early(ingress_proxy->agent, deltas, count);
}

static void on_urgent_timer(uv_timer_t *timer)
{
    struct ingress_proxy *ingress_proxy = timer->data;
    const uint64_t began_us = now_us();
    request_counts_each_urgent(ingress_proxy->counts, report_urgent, ingress_proxy);
    ingress_proxy->urgent_after_us = began_us + (now_us() - began_us) * (1 + URGENT_PAUSE_FACTOR);
}

void reports_schedule_urgent(struct ingress_proxy *ingress_proxy)
{
    const uint64_t at_us = now_us(), after_us = ingress_proxy->urgent_after_us;
    uv_timer_start(&ingress_proxy->urgent_timer, on_urgent_timer,
                   after_us > at_us ? (after_us - at_us) / 1000 : 0, 0);
}

void reports_record_limits(struct ingress_proxy *ingress_proxy)
{
    const struct agent *agent = ingress_proxy->agent;
    char uid[17];
    TEXT_FORMAT(uid, "%016llx", (unsigned long long)core_self(agent->core));
    for (enum ingress_limit limit = 0; limit < INGRESS_LIMITS_COUNT; limit++)
        if (request_counts_take_limit(ingress_proxy->counts, limit))
            api_object_event(agent->api, &(struct api_object_event){
                                             .kind = &model_kind_node,
                                             .namespace_name = "",
                                             .name = agent->api_host.node_name,
                                             .uid = uid,
                                             .container = "",
                                             .warning = true,
                                             .reason = ingress_limit_info(limit)->reason,
                                             .message = ingress_limit_info(limit)->message});
}
