#include "model/pod/downward_api.h"

#include <inttypes.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/pod/config_refs.h"
#include "model/pod/huge_pages.h"
#include "model/units/quantity.h"

const char *const model_amount_names[] = {"limits.cpu",
                                          "requests.cpu",
                                          "limits.memory",
                                          "requests.memory",
                                          "limits.ephemeral-storage",
                                          "requests.ephemeral-storage",
                                          NULL};

/* ---- Sources */

struct model_value model_downward_value(const struct kube_object_field_selector *field,
                                        const struct kube_resource_field_selector *amount)
{
    return amount->is_set ? (struct model_value){.amount = amount}
                          : (struct model_value){.field_path = field->field_path};
}

static struct model_value key_value(const char *plural, const char *name, const char *key,
                                    bool optional, struct buf *object)
{
    buf_printf(object, "%s/%s", plural, name);
    return (struct model_value){.object = buf_text(object), .key = key, .optional = optional};
}

struct model_value model_env_value(const struct kube_env_var *variable, struct buf *object)
{
    const struct kube_env_var_source *from = variable->value_from;
    const struct kube_config_map_key_selector *map = from->config_map_key_ref;
    const struct kube_secret_key_selector *secret = from->secret_key_ref;
    if (map->is_set)
        return key_value("configmaps", map->name, map->key, map->optional, object);
    if (secret->is_set)
        return key_value("secrets", secret->name, secret->key, secret->optional, object);
    return model_downward_value(from->field_ref, from->resource_field_ref);
}

struct model_value model_env_from_value(const struct kube_env_from_source *from, struct buf *object)
{
    const struct kube_config_map_env_source *map = from->config_map_ref;
    const struct kube_secret_env_source *secret = from->secret_ref;
    return secret->is_set ? key_value("secrets", secret->name, NULL, secret->optional, object)
                          : key_value("configmaps", map->name, NULL, map->optional, object);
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

/* Handles the paths `name` and `name`['key']. Returns false for any other. */
static bool append_map(struct buf *text, const char *path, const char *name,
                       const struct model_pairs *pairs)
{
    if (!string_has_prefix(path, name))
        return false;
    const char *rest = path + strlen(name);
    const size_t length = strlen(rest);
    if (length == 0) {
        append_pairs(text, pairs);
        return true;
    }
    if (length < 4 || !string_has_prefix(rest, "['") || !string_equal(rest + length - 2, "']"))
        return false;
    MEM_AUTO char *key = mem_strndup(rest + 2, length - 4);
    buf_append_text(text, model_pairs_text(pairs, key));
    return true;
}

/* ---- Values */

/* Returns false if the path is unknown. */
static bool append_field(struct buf *text, const char *path, const struct model_pod *pod,
                         const struct model_pod_facts *facts)
{
    const char *pod_ip = pod->fields.host_network ? facts->host_ip : facts->pod_ip;
    const struct model_pair fields[] = {
        {"metadata.name", facts->pod_name},
        {"metadata.namespace", pod->namespace_name},
        {"metadata.uid", facts->pod_uid},
        {"spec.nodeName", facts->node_name},
        {"spec.serviceAccountName", pod->fields.service_account_name},
        {"status.hostIP", facts->host_ip},
        {"status.hostIPs", facts->host_ip},
        {"status.podIP", pod_ip},
        {"status.podIPs", pod_ip},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++)
        if (string_equal(fields[i].key, path)) {
            buf_append_text(text, string_or_empty(fields[i].value));
            return true;
        }
    return append_map(text, path, "metadata.labels", &pod->labels) ||
           append_map(text, path, "metadata.annotations", &pod->annotations);
}

static uint64_t amount_of(const char *name, const struct model_pod *pod,
                          const struct kube_container *container,
                          const struct model_pod_facts *facts)
{
    const struct kube_resource_requirements *resources = container->resources;
    const struct container_size size = model_effective_size(pod, container);
    /* In the order of `model_amount_names`. */
    const struct {
        uint64_t own, node; /* A missing limit defaults to the node's allocatable amount. */
    } amounts[] = {
        {size.cpu_limit_milli, facts->cpu_milli},
        {size.cpu_request_milli, 0},
        {size.memory_limit_bytes, facts->memory_bytes},
        {size.memory_request_bytes, 0},
        {model_limit_of(resources, "ephemeral-storage"), facts->ephemeral_bytes},
        {model_request_of(resources, "ephemeral-storage"), 0},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(amounts); i++)
        if (string_equal(model_amount_names[i], name))
            return amounts[i].own != 0 ? amounts[i].own : amounts[i].node;
    const uint64_t page_bytes = model_huge_page_bytes_of_amount(name);
    KUBE_FOREACH (limit, resources->limits)
        if (model_huge_page_bytes(limit.key) == page_bytes &&
            model_units_of(resources, limit.key) > 0)
            return model_units_of(resources, limit.key) * page_bytes;
    return 0;
}

/* Returns the divisor, in millicores for CPU, or 0 if it is malformed. */
static uint64_t divisor_of(const struct kube_resource_field_selector *amount)
{
    const bool is_cpu = strstr(amount->resource, ".cpu") != NULL;
    uint64_t divisor = 0;
    if (amount->divisor[0] != '\0' &&
        (is_cpu ? model_quantity_parse_milli
                : model_quantity_parse_whole)(amount->divisor, &divisor) != MODEL_QUANTITY_OK)
        return 0;
    return divisor != 0 ? divisor : is_cpu ? 1000 : 1;
}

/* Appends the amount divided by the divisor, rounded up as in Kubernetes. */
static void append_amount(struct buf *text, const struct kube_resource_field_selector *wanted,
                          const struct model_pod *pod, const struct kube_container *container,
                          const struct model_pod_facts *facts)
{
    const uint64_t divisor = divisor_of(wanted);
    if (wanted->container_name[0] != '\0' &&
        (container = KUBE_FIND(pod->fields.containers, name, wanted->container_name)) == NULL)
        container = KUBE_FIND(pod->fields.init_containers, name, wanted->container_name);
    if (container == NULL || divisor == 0)
        return; /* Not reached: validation rejects these. */
    const uint64_t amount = amount_of(wanted->resource, pod, container, facts);
    buf_printf(text, "%" PRIu64, amount / divisor + (amount % divisor != 0));
}

bool model_value_is_valid(struct model_value value)
{
    buf_auto_t text = BUF_INIT;
    if (value.field_path != NULL)
        return append_field(&text, value.field_path, &(struct model_pod){0},
                            &(struct model_pod_facts){0});
    return value.amount == NULL || divisor_of(value.amount) != 0;
}

bool model_value_append(const struct model_value *value, const struct model_pod *pod,
                        const struct kube_container *own, const struct model_pod_facts *facts,
                        struct buf *text)
{
    struct bytes bytes;
    if (value->field_path != NULL)
        return append_field(text, value->field_path, pod, facts);
    if (value->amount != NULL)
        append_amount(text, value->amount, pod, own, facts);
    else if (model_config_key(facts->configs, value->object, value->key, own == NULL, &bytes))
        buf_append_bytes(text, bytes);
    else
        return false;
    return true;
}
