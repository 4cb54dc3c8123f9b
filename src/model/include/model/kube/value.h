/* Typed, immutable views of objects (docs/adr/0281). The structs are generated from the schemas in
 * proto/ into model/kube/kubernetes.h and model/kube/shoal.h; proto/schema.md gives their shapes.
 *
 *     const struct kube_deployment *deployment = KUBE_OF(deployment, object);
 *     KUBE_FOREACH (container, deployment->spec->template->spec->containers)
 *         puts(container->image);
 *
 * No pointer in a value is NULL. A missing field has its default, or else is empty or zero, and a
 * missing message has `is_set` false. Decoding accepts any bytes and cannot fail: it skips unknown
 * fields, and treats a field of the wrong type or range as missing and names it in
 * `invalid_field`. It expects compact JSON, which is the stored form. */
#ifndef SHOAL_MODEL_KUBE_VALUE_H
#define SHOAL_MODEL_KUBE_VALUE_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/memo.h"
#include "base/time.h"
#include "model/kube/arena.h"
#include "model/kube/layout.h"

/* ---- Shapes */

/* The first members of every struct. `json` is the text of the message, and is empty unless
 * `is_set`. `invalid_field` is the first invalid field in or below the message, or NULL. */
#define KUBE_HEADER                                                                                \
    const struct kube_layout *layout;                                                              \
    struct bytes json;                                                                             \
    const char *invalid_field;                                                                     \
    bool is_set

/* clang-format off */
#define KUBE_LIST(tag, type) struct tag { type const *items; size_t count; }
/* The keys are sorted bytewise. */
#define KUBE_MAP(tag, type) \
    struct tag##_entry { const char *key; type value; }; KUBE_LIST(tag, struct tag##_entry)
/* clang-format on */

KUBE_LIST(model_strings, const char *);

struct model_pair {
    const char *key;
    const char *value;
};

/* A string map, such as labels or a nodeSelector. Keys are unique and sorted bytewise. */
KUBE_LIST(model_pairs, struct model_pair);

struct kube_int_or_string {
    const char *text; /* "" if the value is a number. */
    int32_t number;
};

/* Declares `item`, and runs the body for each item of a list or each entry of a map. */
#define KUBE_FOREACH(item, list)                                                                   \
    for (typeof(((void)0, list)) item##_rest = (list); item##_rest.count > 0;                      \
         item##_rest.count = 0)                                                                    \
        for (typeof(((void)0, *item##_rest.items)) item;                                           \
             item##_rest.count-- > 0 && (item = *item##_rest.items++, true);)

/* Returns the first item in a list of messages whose string `member` is `text`, or NULL. */
#define KUBE_FIND(list, member, text)                                                              \
    ((typeof(&**(list).items))kube_find((list).items, (list).count,                                \
                                        offsetof(typeof(**(list).items), member),                  \
                                        _Generic((*(list).items)->member, const char *: text)))

/* Return the value for `key`. If it is missing, they return NULL and "" respectively. O(log n). */
const char *model_pairs_get(const struct model_pairs *pairs, const char *key);
const char *model_pairs_text(const struct model_pairs *pairs, const char *key);
json_t *model_pairs_json(const struct model_pairs *pairs); /* Returns a new object. */
bool model_strings_contain(const struct model_strings *strings, const char *text);

/* Fails with ERROR_CORRUPT if the message `value` is missing or has an invalid field. */
int kube_check(const void *value, struct error *error);

/* ---- Stored objects */

/* Returns a stored object as a `struct kube_TYPE`, which is unset if `object` is NULL. Each version
 * is decoded on first use and then shared. The result is valid for as long as `object->body`, but
 * not beyond the start of the next `core_step`. */
#define KUBE_OF(type, object)                                                                      \
    ({                                                                                             \
        __auto_type kube_object_ = (object);                                                       \
        kube_object_ == NULL ? &kube_##type##_unset                                                \
                             : (const struct kube_##type *)kube_shared(                            \
                                   &kube_##type##_layout, kube_object_->body, kube_object_->memo); \
    })
/* Returns the metadata of a stored object of any kind, without decoding the rest. */
#define KUBE_METADATA(object) (KUBE_OF(partial_object, object)->metadata)

/* ---- Other documents */

/* Decodes a copy of `text`. Free the result with `kube_free`. */
#define KUBE_DECODE(type, text)                                                                    \
    ((const struct kube_##type *)kube_decode(&kube_##type##_layout, text))
/* Declare the pointer `name` to a decoded text or tree. It is freed when it goes out of scope. */
#define KUBE_LOCAL(type, name, text)                                                               \
    __attribute__((cleanup(kube_free_at))) const struct kube_##type *name = KUBE_DECODE(type, text)
#define KUBE_LOCAL_TREE(type, name, tree)                                                          \
    __attribute__((cleanup(kube_free_at))) const struct kube_##type *name =                        \
        kube_decode_tree(&kube_##type##_layout, tree)
/* Frees a result of KUBE_DECODE. Accepts NULL. */
void kube_free(const void *value);

/* Copies a message and everything in it into an arena, for a holder that outlives the original. */
#define KUBE_COPY(arena, value) ((typeof(&*(value)))kube_copy(arena, value))

/* ---- The functions behind the macros */

const void *kube_shared(const struct kube_layout *layout, struct bytes body, struct memo *memo);
const void *kube_decode(const struct kube_layout *layout, struct bytes text);
const void *kube_decode_tree(const struct kube_layout *layout, const json_t *tree);
const void *kube_copy(struct model_arena *arena, const void *value);
const void *kube_find(const void *items, size_t count, size_t offset, const char *text);
void kube_free_at(void *variable);

#endif
