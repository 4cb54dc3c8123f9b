/* Converts the items of a list or watch in batches. */
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_writer.h"
#include "src/api/custom/conversion.h"

/* A batch ends at either limit. The response is parsed in one event loop iteration. */
#define BATCH_COUNT 100
#define BATCH_BYTES ((size_t)128 << 10)

struct conversion_queue {
    struct api *api;
    uint64_t tenant;
    const struct model_kind_info *kind;
    struct conversion_sink sink;
    bool converts;
    struct model_query *query; /* NULL if the view selects no field of the schema. */
    json_t *items;
    uint8_t tags[BATCH_COUNT];
    size_t size_bytes;
    struct conversion *conversion;
};

static void take_selectors(struct conversion_queue *queue, struct model_query *from)
{
    size_t kept_count = 0;
    for (size_t i = 0; i < from->fields_count; i++) {
        if (string_has_prefix(from->fields[i].key, "metadata.")) {
            from->fields[kept_count++] = from->fields[i];
            continue;
        }
        if (queue->query == NULL)
            queue->query = MEM_NEW(struct model_query);
        queue->query->is_custom = true;
        queue->query->fields[queue->query->fields_count++] = from->fields[i];
    }
    from->fields_count = kept_count;
}

struct conversion_queue *conversion_queue_new(const struct api_request *request, struct view *view,
                                              struct conversion_sink sink)
{
    struct conversion_queue *queue = MEM_NEW(struct conversion_queue);
    *queue = (struct conversion_queue){
        .api = request->api, .tenant = access_tenant(request), .kind = view->kind, .sink = sink};
    if (view->kind->custom == NULL)
        return queue;
    take_selectors(queue, &view->query);
    /* Clients that read only metadata, such as garbage collectors, do not need the webhook. */
    queue->converts =
        view->kind->custom->definition->webhook != NULL && (!view->partial || queue->query != NULL);
    queue->items = json_array();
    return queue;
}

void conversion_queue_free(struct conversion_queue *queue)
{
    conversion_cancel(queue->conversion);
    if (queue->query != NULL)
        model_query_fini(queue->query);
    mem_free(queue->query);
    json_decref(queue->items);
    mem_free(queue);
}

bool conversion_queue_selects(const struct conversion_queue *queue)
{
    return queue->query != NULL;
}

bool conversion_queue_is_active(const struct conversion_queue *queue)
{
    return queue->converts || queue->query != NULL;
}

bool conversion_queue_is_empty(const struct conversion_queue *queue)
{
    return json_array_size(queue->items) == 0;
}

bool conversion_queue_is_full(const struct conversion_queue *queue)
{
    return queue->conversion != NULL || json_array_size(queue->items) == BATCH_COUNT ||
           queue->size_bytes >= BATCH_BYTES;
}

bool conversion_queue_admits(const struct conversion_queue *queue, const json_t *item)
{
    return queue->query == NULL || conversion_is_needed(queue->kind, item) ||
           model_query_matches(queue->query, item);
}

static void pass_on(const struct conversion_queue *queue, unsigned tag, json_t *item)
{
    item = custom_in_version(queue->api, queue->kind, item);
    queue->sink.take(queue->sink.state, tag, item,
                     queue->query == NULL || model_query_matches(queue->query, item));
}

void conversion_queue_push(struct conversion_queue *queue, unsigned tag, json_t *item)
{
    buf_auto_t text = BUF_INIT;
    ASSERT(!conversion_queue_is_full(queue));
    if (conversion_queue_is_empty(queue) &&
        !(queue->converts && conversion_is_needed(queue->kind, item))) {
        pass_on(queue, tag, item);
        return;
    }
    model_json_write(item, &text);
    queue->size_bytes += text.size_bytes;
    queue->tags[json_array_size(queue->items)] = (uint8_t)tag;
    json_array_append_new(queue->items, item);
}

static void on_converted(void *user, json_t *objects, const char *failure)
{
    struct conversion_queue *queue = user;
    queue->conversion = NULL;
    queue->size_bytes = 0;
    json_array_clear(queue->items);
    for (size_t i = 0; i < json_array_size(objects); i++)
        pass_on(queue, queue->tags[i], json_incref(json_array_get(objects, i)));
    queue->sink.resume(queue->sink.state, failure);
}

bool conversion_queue_flush(struct conversion_queue *queue)
{
    if (!conversion_queue_is_empty(queue) && queue->conversion == NULL)
        queue->conversion = conversion_start(queue->api, queue->tenant, queue->kind, queue->items,
                                             on_converted, queue);
    return conversion_queue_is_empty(queue);
}
