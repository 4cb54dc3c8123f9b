/* Explains why a Service has no working endpoint. */
#include <string.h>

#include "base/text.h"
#include "model/validation/suggest.h"
#include "src/core/service/services_internal.h"

/* Maximum names compared for a suggestion. Each costs an edit distance computation. */
#define OFFERS_MAX 256

/* ---- The selector matches no pod */

static bool is_on_a_pod(const struct services *services, const struct service *service,
                        const struct model_pair *pair)
{
    const struct pod_namespace *space = pod_index_find(services, service->namespace_name);
    for (size_t i = 0; i < space->workloads_count; i++) {
        const struct workload *workload = space->workloads[i];
        for (size_t j = 0; j < workload->templates_count; j++)
            if (model_pairs_contain(&workload->templates[j].spec.labels,
                                    &(struct model_pairs){pair, 1}))
                return true;
    }
    return false;
}

/* Collects spelling suggestions for one selector label: the values that pods have for its key, and
 * the pods' other keys. */
static void offer(const struct services *services, const struct service *service,
                  const struct model_pair *pair, struct model_nearest *values,
                  struct model_nearest *keys)
{
    size_t offers = 0;
    const struct pod_namespace *space = pod_index_find(services, service->namespace_name);
    for (size_t i = 0; i < space->workloads_count && offers < OFFERS_MAX; i++) {
        const struct workload *workload = space->workloads[i];
        for (size_t j = 0; j < workload->templates_count; j++) {
            const struct model_pairs *labels = &workload->templates[j].spec.labels;
            for (size_t k = 0; k < labels->count && offers < OFFERS_MAX; k++, offers++)
                if (string_equal(labels->items[k].key, pair->key))
                    model_nearest_offer(values, labels->items[k].value);
                else
                    model_nearest_offer(keys, labels->items[k].key);
        }
    }
}

static void explain_selector(const struct services *services, const struct service *service,
                             struct buf *text)
{
    const struct model_pairs *selector = &service->spec->selector;
    for (size_t i = 0; i < selector->count; i++) {
        const struct model_pair *pair = &selector->items[i];
        struct model_nearest values, keys;
        if (is_on_a_pod(services, service, pair))
            continue;
        model_nearest_init(&values, pair->value);
        model_nearest_init(&keys, pair->key);
        offer(services, service, pair, &values, &keys);
        buf_printf(text, "no pod matches %s=%s", pair->key, pair->value);
        if (values.best != NULL)
            buf_printf(text, "; did you mean %s=%s?", pair->key, values.best);
        else if (keys.best != NULL)
            buf_printf(text, "; did you mean the label %s?", keys.best);
        return;
    }
    buf_append_text(text, "no pod matches all of ");
    for (size_t i = 0; i < selector->count; i++)
        buf_printf(text, "%s%s=%s", i > 0 ? ", " : "", selector->items[i].key,
                   selector->items[i].value);
}

/* ---- The Service has no selector */

static bool has_target_port(const struct service *service)
{
    for (size_t i = 0; i < service->endpoints_count; i++)
        for (size_t j = 0; j < service->spec->ports_count; j++)
            if (service->endpoints[i].ports[j] != 0)
                return true;
    return service->spec->ports_count == 0 && service->endpoints_count > 0;
}

static bool explain_manual(const struct service *service, struct buf *text)
{
    size_t ready_count = 0;
    for (size_t i = 0; i < service->endpoints_count; i++)
        ready_count += service->endpoints[i].ready;
    if (service->endpoints_count == 0)
        buf_printf(text,
                   "it has no selector, no EndpointSlice with the label %s: %s, and no Endpoints "
                   "object with its name",
                   MODEL_LABEL_SERVICE_NAME, service->name);
    else if (!has_target_port(service))
        buf_append_text(text, "the port names of its endpoints do not match its own");
    else if (ready_count == 0)
        buf_append_text(text, "none of its endpoints is ready");
    else
        return false;
    return true;
}

/* ---- The pods lack a named port */

static bool explain_port(const struct services *services, const struct service *service,
                         struct buf *text)
{
    for (size_t i = 0; i < service->spec->ports_count; i++) {
        const char *wanted = service->spec->ports[i].target_name;
        struct model_nearest nearest;
        size_t offers = 0;
        bool any = wanted[0] == '\0';
        for (size_t j = 0; j < service->endpoints_count; j++)
            any = any || service->endpoints[j].ports[i] != 0;
        if (any)
            continue;
        model_nearest_init(&nearest, wanted);
        const struct pod_namespace *space = pod_index_find(services, service->namespace_name);
        for (size_t j = 0; j < space->workloads_count; j++) {
            const struct workload *workload = space->workloads[j];
            for (size_t k = 0; k < workload->templates_count; k++)
                for (size_t l = 0;
                     l < workload->templates[k].spec.ports_count && offers++ < OFFERS_MAX; l++)
                    model_nearest_offer(&nearest, workload->templates[k].spec.ports[l].name);
        }
        buf_printf(text, "no container of its pods has a port named %s", wanted);
        if (nearest.best != NULL)
            buf_printf(text, "; did you mean %s?", nearest.best);
        return true;
    }
    return false;
}

bool service_why(const struct services *services, const struct service *service, struct buf *text)
{
    size_t ready_count = 0;
    if (service->spec->type == KUBE_SERVICE_TYPE_EXTERNAL_NAME)
        return false;
    if (service->over_budget) {
        buf_append_text(text, "the Services of its namespace exceed their budget; use fewer "
                              "Services, ports or endpoints");
        return true;
    }
    if (service->spec->selector.count == 0)
        return explain_manual(service, text);
    for (size_t i = 0; i < service->endpoints_count; i++)
        ready_count += service->endpoints[i].ready;
    if (service->endpoints_count == 0)
        explain_selector(services, service, text);
    else if (explain_port(services, service, text))
        return true;
    else if (ready_count == 0)
        buf_printf(text, "%s",
                   service->endpoints_count > 1 ? "none of its pods is Ready"
                                                : "its only pod is not Ready");
    else
        return false;
    return true;
}
