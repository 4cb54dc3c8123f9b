/* Shares, copies and frees decoded values. */
#include "model/kube/value.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_writer.h"
#include "src/model/kube/reader.h"

/* A message that owns its memory. */
struct root {
    struct model_arena arena;
    struct kube_message message[];
};

static struct root *root_new(const struct kube_layout *layout)
{
    return mem_alloc(1, sizeof(struct root) + layout->size_bytes);
}

static void root_free(void *value)
{
    struct root *root = value;
    model_arena_free(root->arena.chunks);
    mem_free(root);
}

const void *kube_shared(const struct kube_layout *layout, struct bytes body, struct memo *memo)
{
    if (body.size_bytes == 0)
        return layout->unset;
    ASSERT(memo != NULL && (memo->source == NULL || memo->source == body.data));
    memo->source = body.data;
    const struct root *known = memo_get(memo, layout);
    if (known != NULL)
        return known->message;
    struct root *root = root_new(layout);
    kube_read(layout, body, &root->arena, root->message);
    memo_put(memo, layout, root, layout->size_bytes + root->arena.size_bytes, root_free);
    return root->message;
}

static const void *read_copy(const struct kube_layout *layout, struct bytes text,
                             struct model_arena *arena, struct kube_message *message)
{
    if (text.size_bytes > 0)
        text.data = (uint8_t *)model_arena_text(arena, (const char *)text.data, text.size_bytes);
    kube_read(layout, text, arena, message);
    return message;
}

const void *kube_decode(const struct kube_layout *layout, struct bytes text)
{
    struct root *root = root_new(layout);
    return read_copy(layout, text, &root->arena, root->message);
}

const void *kube_decode_tree(const struct kube_layout *layout, const json_t *tree)
{
    buf_auto_t text = BUF_INIT;
    if (json_is_object(tree))
        model_json_write(tree, &text);
    return kube_decode(layout, bytes_of_buf(&text));
}

const void *kube_copy(struct model_arena *arena, const void *value)
{
    const struct kube_message *original = value;
    const struct kube_layout *layout = original->layout;
    if (!original->is_set)
        return layout->unset;
    return read_copy(layout, original->json, arena,
                     model_arena_alloc(arena, 1, layout->size_bytes));
}

void kube_free(const void *value)
{
    if (value != NULL)
        root_free((void *)((uintptr_t)value - offsetof(struct root, message)));
}

void kube_free_at(void *variable)
{
    kube_free(*(const void **)variable);
}

int kube_check(const void *value, struct error *error)
{
    const struct kube_message *message = value;
    if (!message->is_set)
        return error_set(error, ERROR_CORRUPT, "stored object is corrupt: it is not a JSON object");
    if (message->invalid_field != NULL)
        return error_set(error, ERROR_CORRUPT, "stored object is corrupt: %s is invalid",
                         message->invalid_field);
    return 0;
}

const void *kube_find(const void *items, size_t count, size_t offset, const char *text)
{
    for (const void *const *item = items; count > 0; item++, count--)
        if (string_equal(*(const char *const *)((const char *)*item + offset), text))
            return *item;
    return NULL;
}

const char *model_pairs_text(const struct model_pairs *pairs, const char *key)
{
    const char *value = model_pairs_get(pairs, key);
    return string_or_empty(value);
}

json_t *model_pairs_json(const struct model_pairs *pairs)
{
    json_t *object = json_object();
    KUBE_FOREACH (pair, *pairs)
        json_object_set_new(object, pair.key, json_string(pair.value));
    return object;
}
