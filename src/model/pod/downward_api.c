#include "model/pod/downward_api.h"

#include <inttypes.h>
#include <string.h>

#include "model/pod/config_refs.h"
#include "model/pod/huge_pages.h"

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

/* ---- Labels and annotations as key="value" lines, quoted like Go's %q */

static void append_quoted(struct buf *text, const char *value)
{
    static const char plain[] = "\a\b\t\n\v\f\r", names[] = "abtnvfr";
    buf_append_byte(text, '"');
    for (; *value != '\0'; value++) {
        const char *special = strchr(plain, *value);
        if (*value == '"' || *value == '\\')
            buf_printf(text, "\\%c", *value);
        else if (special != NULL)
            buf_printf(text, "\\%c", names[special - plain]);
        else if ((unsigned char)*value < 0x20 || *value == 0x7f)
            buf_printf(text, "\\x%02x", (unsigned)*value);
        else
            buf_append_byte(text, (uint8_t)*value);
    }
    buf_append_byte(text, '"');
}

static void append_pairs(struct buf *text, const struct model_pairs *pairs)
{
    for (size_t i = 0; i < pairs->count; i++) {
        buf_printf(text, "%s%s=", i > 0 ? "\n" : "", pairs->items[i].key);
        append_quoted(text, pairs->items[i].value);
    }
}

static const struct model_container *find_container(const struct model_pod *pod, const char *name)
{
    for (size_t i = 0; i < pod->containers_count; i++)
        if (strcmp(pod->containers[i].name, name) == 0)
            return &pod->containers[i];
    for (size_t i = 0; i < pod->init_containers_count; i++)
        if (strcmp(pod->init_containers[i].name, name) == 0)
            return &pod->init_containers[i];
    return NULL;
}

static uint64_t huge_bytes_of(const struct model_container_resources *resources,
                              uint64_t page_bytes)
{
    for (size_t i = 0; i < resources->extended_count; i++)
        if (page_bytes != 0 && model_huge_page_bytes(resources->extended[i].name) == page_bytes)
            return resources->extended[i].count * page_bytes;
    return 0;
}

static uint64_t amount_of(const struct model_value *value, const struct model_pod *pod,
                          const struct model_container *container,
                          const struct model_pod_facts *facts)
{
    const struct model_container_resources *resources = &container->resources;
    const struct container_size size = model_effective_size(pod, container);
    const struct {
        uint64_t own, node; /* A missing limit defaults to the node's allocatable amount. */
    } amounts[] = {
        [MODEL_AMOUNT_CPU_LIMIT] = {size.cpu_limit_milli, facts->cpu_milli},
        [MODEL_AMOUNT_CPU_REQUEST] = {resources->cpu_request_milli, 0},
        [MODEL_AMOUNT_MEMORY_LIMIT] = {size.memory_limit_bytes, facts->memory_bytes},
        [MODEL_AMOUNT_MEMORY_REQUEST] = {resources->memory_request_bytes, 0},
        [MODEL_AMOUNT_EPHEMERAL_LIMIT] = {resources->ephemeral_limit_bytes, facts->ephemeral_bytes},
        [MODEL_AMOUNT_EPHEMERAL_REQUEST] = {resources->ephemeral_request_bytes, 0},
        [MODEL_AMOUNT_HUGE_PAGES] = {huge_bytes_of(resources, value->page_bytes), 0},
    };
    const enum model_amount_name name = value->amount;
    return amounts[name].own != 0 ? amounts[name].own : amounts[name].node;
}

/* Appends the amount divided by the divisor, rounded up as in Kubernetes. */
static void append_amount(struct buf *text, const struct model_value *value,
                          const struct model_pod *pod, const struct model_container *container,
                          const struct model_pod_facts *facts)
{
    if (container == NULL)
        return; /* Not reached: validation rejects unknown containers. */
    uint64_t amount = amount_of(value, pod, container, facts);
    uint64_t rest = amount % value->divisor != 0 ? 1 : 0;
    buf_printf(text, "%" PRIu64, amount / value->divisor + rest);
}

static const char *fact(const struct model_value *value, const struct model_pod *pod,
                        const struct model_pod_facts *facts)
{
    switch (value->source) {
    case MODEL_VALUE_TEXT:
        return value->text;
    case MODEL_VALUE_POD_NAME:
        return facts->pod_name;
    case MODEL_VALUE_POD_NAMESPACE:
        return pod->namespace_name;
    case MODEL_VALUE_POD_UID:
        return facts->pod_uid;
    case MODEL_VALUE_POD_LABEL:
        return or_empty(model_pairs_get(&pod->labels, value->text));
    case MODEL_VALUE_POD_ANNOTATION:
        return or_empty(model_pairs_get(&pod->annotations, value->text));
    case MODEL_VALUE_NODE_NAME:
        return facts->node_name;
    case MODEL_VALUE_SERVICE_ACCOUNT:
        return pod->service_account;
    case MODEL_VALUE_POD_IP:
        return pod->host_network ? facts->host_ip : facts->pod_ip;
    case MODEL_VALUE_HOST_IP:
        return facts->host_ip;
    case MODEL_VALUE_POD_LABELS:
    case MODEL_VALUE_POD_ANNOTATIONS:
    case MODEL_VALUE_KEY:
    case MODEL_VALUE_AMOUNT:
        break;
    }
    return "";
}

bool model_value_append(const struct model_value *value, const struct model_pod *pod,
                        const struct model_container *own, const struct model_pod_facts *facts,
                        struct buf *text)
{
    struct bytes bytes;
    switch (value->source) {
    case MODEL_VALUE_KEY:
        if (!model_config_key(facts->configs, value->object, value->text, own == NULL, &bytes))
            return false;
        buf_append(text, bytes.data, bytes.size_bytes);
        return true;
    case MODEL_VALUE_POD_LABELS:
        append_pairs(text, &pod->labels);
        return true;
    case MODEL_VALUE_POD_ANNOTATIONS:
        append_pairs(text, &pod->annotations);
        return true;
    case MODEL_VALUE_AMOUNT:
        append_amount(text, value, pod,
                      value->text[0] != '\0' ? find_container(pod, value->text) : own, facts);
        return true;
    default:
        buf_append_text(text, fact(value, pod, facts));
        return true;
    }
}
