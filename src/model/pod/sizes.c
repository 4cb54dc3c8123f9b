/* Reads and replaces the CPU and memory of a pod's containers. */
#include "model/pod/sizes.h"

#include "base/array.h"
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/units/quantity.h"
#include "src/model/decode/template_tree.h"
#include "src/model/encoding/json/json.h"
#include "src/model/schema/tables.h"

static const char *const lists_with_sizes[] = {"initContainers", "containers"};

/* ---- One container */

/* Returns the amount of a resource in a list of requests or limits, or `otherwise`. */
static uint64_t size_amount(const json_t *list, bool is_cpu, uint64_t otherwise)
{
    const char *text = json_string_value(json_object_get(list, is_cpu ? "cpu" : "memory"));
    uint64_t amount = 0;
    if (text == NULL)
        return otherwise;
    (void)(is_cpu ? model_quantity_parse_milli : model_quantity_parse_whole)(text, &amount);
    return amount;
}

struct container_size model_container_size(const json_t *container)
{
    const json_t *limits = field_at(container, "resources.limits");
    const json_t *requests = field_at(container, "resources.requests");
    struct container_size size = {.cpu_limit_milli = size_amount(limits, true, 0),
                                  .memory_limit_bytes = size_amount(limits, false, 0)};
    size.cpu_request_milli = size_amount(requests, true, size.cpu_limit_milli);
    size.memory_request_bytes = size_amount(requests, false, size.memory_limit_bytes);
    return size;
}

/* Replaces the object at `key` with a shallow copy, or with a new object, and returns that. */
static json_t *unshare_member(json_t *object, const char *key)
{
    json_t *shared = json_object_get(object, key);
    json_t *own = model_json_require(json_is_object(shared) ? json_copy(shared) : json_object());
    model_json_put(object, key, own);
    return own;
}

/* Sets an amount, unless it is already `amount` or defaults to it. */
static void put_amount(json_t *container, const char *list, bool is_cpu, uint64_t amount,
                       uint64_t otherwise)
{
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
    const char *name = is_cpu ? "cpu" : "memory";
    const json_t *current = json_object_get(json_object_get(container, "resources"), list);
    if (size_amount(current, is_cpu, otherwise) == amount)
        return;
    json_t *resources = unshare_member(container, "resources");
    json_t *amounts = unshare_member(resources, list);
    if (amount == 0 && otherwise == 0)
        json_object_del(amounts, name);
    else
        model_json_put(amounts, name,
                       json_string((is_cpu ? model_quantity_format_milli
                                           : model_quantity_format_whole)(amount, text)));
    if (json_object_size(amounts) == 0)
        json_object_del(resources, list);
}

void model_container_set_size(json_t *container, struct container_size size)
{
    put_amount(container, "limits", true, size.cpu_limit_milli, 0);
    put_amount(container, "limits", false, size.memory_limit_bytes, 0);
    put_amount(container, "requests", true, size.cpu_request_milli, size.cpu_limit_milli);
    put_amount(container, "requests", false, size.memory_request_bytes, size.memory_limit_bytes);
}

/* ---- A pod */

json_t *model_sized_container(const json_t *pod, size_t index)
{
    const json_t *init = field_at(pod, "spec.initContainers");
    return index < json_array_size(init)
               ? json_array_get(init, index)
               : json_array_get(field_at(pod, "spec.containers"), index - json_array_size(init));
}

/* Returns the container at `index` in a Pod or a workload, or NULL. */
static json_t *sized_container(json_t *root, size_t index)
{
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(root, "apiVersion"), field_text(root, "kind"));
    return model_sized_container(kind != NULL ? model_pod_template(kind, root) : NULL, index);
}

void model_sizes_read(struct bytes object, struct model_sizes *ret_sizes)
{
    json_auto_t *root = object.size_bytes > 0 ? model_body_parse(object) : NULL;
    const json_t *container = NULL;
    ret_sizes->count = 0;
    while (ret_sizes->count < POD_CONTAINERS_MAX &&
           (container = sized_container(root, ret_sizes->count)) != NULL)
        ret_sizes->items[ret_sizes->count++] = model_container_size(container);
}

bool model_sizes_equal(const struct model_sizes *a, const struct model_sizes *b)
{
    for (size_t i = 0; i < a->count && i < b->count; i++)
        if (!container_size_equal(a->items[i], b->items[i]))
            return false;
    return a->count == b->count;
}

void model_sizes_write(struct bytes object, const struct model_sizes *sizes, struct buf *ret_body)
{
    json_t *root = model_body_parse(object), *container = NULL;
    for (size_t i = 0; i < sizes->count && (container = sized_container(root, i)) != NULL; i++)
        model_container_set_size(container, sizes->items[i]);
    model_json_dump_into(root, ret_body);
}

static void remove_size(json_t *container)
{
    static const char *const lists[] = {"requests", "limits"};
    json_t *resources = json_object_get(container, "resources");
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++) {
        json_t *amounts = json_object_get(resources, lists[i]);
        json_object_del(amounts, "cpu");
        json_object_del(amounts, "memory");
        if (json_object_size(amounts) == 0)
            json_object_del(resources, lists[i]);
    }
    if (json_object_size(resources) == 0)
        json_object_del(container, "resources");
}

void model_pod_remove_sizes(json_t *spec)
{
    for (size_t l = 0; l < ARRAY_LENGTH(lists_with_sizes); l++)
        JSON_ARRAY_FOREACH (container, json_object_get(spec, lists_with_sizes[l]))
            remove_size(container);
}
