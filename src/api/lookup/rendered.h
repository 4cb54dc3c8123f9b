/* Objects as the text that clients receive, and a cache of them (docs/adr/0283). Nothing
 * invalidates an entry: it is used only if it was made from the same inputs. No input is part of a
 * request, so all users share the entries. The values of a Secret are still encrypted here. */
#ifndef SHOAL_API_LOOKUP_RENDERED_H
#define SHOAL_API_LOOKUP_RENDERED_H

#include "src/api/api_internal.h"
#include "src/api/changes/change_log.h"

/* About 5,000 pods. */
#define RENDERED_BYTES_MAX ((size_t)16 << 20)
#define RENDERED_KEEP_MS   120000
/* For text that is not an object: about 60 of the largest custom resources. */
#define RENDERED_DOCUMENTS_BYTES_MAX ((size_t)32 << 20)

/* Immutable, with a reference count. */
struct rendered {
    size_t users_count;
    const char *key;
    struct object_state state;
    /* If this stored body is not empty, the text is that with `state.text` inserted before the
     * brace that closes its metadata. */
    struct bytes body;
    size_t metadata_offset, brace_offset;
    void *body_copy; /* NULL while `body` is borrowed from `core`. */
    const struct core *core;
};

/* An object as a tree, as text, or as both; it owns a reference to each. Neither means none. */
struct presented {
    json_t *tree;
    struct rendered *text;
};

/* Takes the attributes, the UID and the revision from `tree`. */
struct rendered *rendered_new(const struct model_kind_info *kind, const char *key,
                              const json_t *tree, struct bytes text);
struct rendered *rendered_hold(struct rendered *rendered);
void rendered_release(struct rendered *rendered);           /* Accepts NULL. */
size_t rendered_own_bytes(const struct rendered *rendered); /* Without `body`. */
void rendered_write(const struct rendered *rendered, struct buf *text);

static inline bool presented_exists(struct presented item)
{
    return item.tree != NULL || item.text != NULL;
}
void presented_release(struct presented item);
/* Returns "" if there is no key. The result lives as long as both `item` and `text`. */
const char *presented_key(const struct model_kind_info *kind, struct presented item,
                          char text[static MODEL_KEY_TEXT_BYTES_MAX]);
uint64_t presented_revision(struct presented item);

enum presented_part { PRESENTED_METADATA, PRESENTED_UNOPENED, PRESENTED_WHOLE };
/* Returns a tree with at least that part, and takes ownership of `item`. Only the whole has the
 * data of a Secret decrypted. Returns NULL for a replaced Secret whose key has been removed. */
json_t *presented_tree(struct api *api, const struct model_kind_info *kind, struct presented item,
                       enum presented_part part);

/* ---- The cache */

#define RENDERED_INPUT(inputs, value) buf_append(inputs, &(value), sizeof(value))
/* Returns a hash of a stored version, to use as an input; 0 for NULL. */
uint64_t rendered_stamp(const struct api *api, const struct store_object *object);
uint64_t rendered_hash(const struct api *api, struct bytes bytes);

/* Returns a new reference to the text that was made from `inputs`, or NULL. With AddressSanitizer
 * it finds nothing, and `rendered_add` compares the new text with the entry instead. */
struct rendered *rendered_find(struct api *api, const char *key, struct bytes inputs);
/* The same with only the first inputs, if the others come from stored objects. It finds nothing if
 * any object has changed since all inputs were last compared. */
struct rendered *rendered_find_quickly(struct api *api, const char *key, struct bytes first_inputs);
/* Adds the text of `tree` if there is space, and takes ownership of `tree`. `other_key` is "", or
 * names an object that is also an input, but is known only after rendering. */
struct presented rendered_add(struct api *api, const struct model_kind_info *kind, const char *key,
                              struct bytes inputs, const char *other_key, json_t *tree);
/* The same for text that is not an object, under a key that starts with '/'. A hit is appended. */
bool rendered_find_text(struct api *api, const char *key, uint64_t stamp, struct buf *text);
void rendered_add_text(struct api *api, const char *key, uint64_t stamp, struct bytes text);
void rendered_cache_trim(struct api *api, boot_ms_t now_boot_ms);
void rendered_cache_free(struct api *api);

#endif
