/* Objects as clients see them, as functions of the core's state. JSON results are new references.
 */
#ifndef SHOAL_API_RESOURCE_RESOURCE_H
#define SHOAL_API_RESOURCE_RESOURCE_H

#include "model/object/selectors.h"
#include "src/api/lookup/rendered.h"
#include "src/api/request/request.h"

/* ---- objects.c */
json_t *object_find(struct api *api, const struct resource_path *path); /* NULL if not found. */
/* The same, but as text where that is possible. */
struct presented object_find_presented(struct api *api, const struct resource_path *path);
/* Returns a new reference to the object as stored, plus its resourceVersion, or NULL if not
 * found. */
json_t *object_stored(struct api *api, const char *key);
/* The same for a path, but the managedFields may be left out. */
json_t *object_stored_at(struct api *api, const struct resource_path *path);

/* ---- computed_fields.c: fields that the server adds when it returns an object, such as a
 * pod's node */
/* Removes server-computed fields from `json`, the replacement for the object at `path`, so that
 * clients can write back what they read. */
void computed_fields_remove(struct api *api, const struct resource_path *path, json_t *json);
/* Copies the server-computed fields of the current object to `json`, which is the result of a
 * proposed write. */
void computed_fields_add(struct api *api, const struct resource_path *path, json_t *json);

/* ---- selectors_and_tables.c */
struct view {
    const struct model_kind_info *kind;
    struct model_query query;
    bool table;      /* Return Table rows instead of objects. */
    bool partial;    /* Return only the metadata of objects, as PartialObjectMetadata. */
    bool objects;    /* Include whole objects in the rows. */
    bool no_objects; /* Omit even the metadata from the rows. */
    /* The client's older API version, or NULL for the current one. */
    const struct model_legacy_version *old_version;
};
/* Parses the request's selectors and output format. Sends an error response and returns false if
 * they are invalid. */
bool view_parse(struct api_request *request, const struct model_kind_info *kind,
                struct view *ret_view);
void view_fini(struct view *view);
/* Converts `item` to `old_version`. Consumes one reference to `item`, which may be shared. */
json_t *view_in_version(const struct model_legacy_version *old_version, json_t *item);
json_t *view_columns(const struct view *view);
/* Format `item` as a list element (`view_item`), or as a complete response or event
 * (`view_standalone`). Both take ownership of `item`. */
json_t *view_item(const struct view *view, struct api *api, json_t *item);
json_t *view_standalone(const struct view *view, struct api *api, json_t *item, bool columns);
/* Returns true if the client receives objects exactly as they are presented. */
bool view_is_plain(const struct view *view);
/* Returns as much of `item` as the view shows, as `presented_tree` does. */
json_t *view_tree(const struct view *view, struct api *api, struct presented item);
/* Returns true if the client can receive the text of `item` as it is. */
bool view_takes_text(const struct view *view, struct presented item);
bool view_matches(const struct view *view, struct presented item);
/* Returns `item` if it matches the selectors, otherwise none. `position` is the place in the change
 * log whose state the client is reading, or 0. Takes ownership of `item`. */
struct presented view_select(const struct view *view, struct api *api, struct presented item,
                             uint64_t position);
/* Appends the start of a list, up to the bracket that opens its items. */
void view_list_head(const struct view *view, struct api *api, struct buf *text);
/* Appends an element of a list, without a separator. Takes ownership of `item`. Returns false if it
 * can no longer be decrypted. */
bool view_list_item(const struct view *view, struct api *api, struct presented item,
                    struct buf *text);
json_t *view_bookmark(const struct view *view, uint64_t revision, bool ends_initial_events);
/* Narrows `path` to a single object if the field selector names one. */
void view_narrow(const struct view *view, struct resource_path *path);

/* ---- objects.c: iteration over the objects at a path */
/* Like `list_item`, for an object that may be text. */
typedef bool (*list_take)(void *context, struct presented item);
/* A list position. Iteration resumes after the last key, even if that object was deleted. A zeroed
 * cursor starts at the beginning. */
struct list_cursor {
    unsigned part; /* Which source is being listed, if the list combines several; 0 to 9. */
    char after[MODEL_KEY_TEXT_BYTES_MAX];
    bool takes_outline; /* If true, a pod may lack parts of its spec; see `model_outline_parse`. */
    bool is_summary;    /* Only what `shoal status` shows is needed (docs/reference/problems.md). */
    bool is_counting;   /* If true, a kind may pass JSON null instead of an object. */
    uint64_t position;  /* The place in the change log whose state is listed, or 0. */
    list_take take; /* If it is set, a kind may call it instead of `add`, with the same context. */
};
/* Takes ownership of `item`, which is NULL if the scanned object is not part of the list. Returns
 * false to pause; the list later resumes with the same item. */
typedef bool (*list_item)(void *context, json_t *item);
/* Passes the objects at `path` to `add`. Returns false if `add` paused; `*cursor` has the
 * position. During each call of `add`, it is the position before that item. */
bool list_each(struct api *api, const struct resource_path *path, struct list_cursor *cursor,
               list_item add, void *context);
bool list_each_presented(struct api *api, const struct resource_path *path,
                         struct list_cursor *cursor, list_take take, void *context);
/* Formats the key prefix of the objects at `path`, or the whole key if it has a name. */
void path_key_prefix(const struct resource_path *path, char text[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Moves the cursor to the start of the next source. */
static inline void list_next_part(struct list_cursor *cursor)
{
    cursor->part++;
    cursor->after[0] = '\0';
}
/* Passes on a stored object, and advances the cursor. Returns false to pause. */
bool list_present(struct api *api, struct list_cursor *cursor, const struct store_object *object,
                  const struct model_kind_info *kind, list_item add, void *context);
/* Returns true if `list_present` verifies the bodies that it reads. A selector then skips Secrets
 * and ConfigMaps without reading them from the disk. */
static inline bool list_verifies_later(const struct list_cursor *cursor,
                                       const struct model_kind_info *kind)
{
    return cursor->is_counting || kind->holds_data;
}
/* Visits the stored objects of a kind, as clients see them. */
bool objects_each(struct api *api, const struct model_kind_info *kind, const char *namespace_name,
                  struct list_cursor *cursor, list_item add, void *context);

/* ---- list_options.c */
/* Names a page of a list that the node keeps. */
struct list_page {
    uint64_t list_id;     /* 0 if there is none. */
    uint64_t taken_count; /* The objects that the earlier pages have selected. */
};
struct list_options {
    bool watch;
    uint64_t revision;         /* From resourceVersion or the continue token; 0 if there is none. */
    bool exact;                /* The client needs the state at exactly that revision. */
    uint64_t limit, timeout_s; /* 0 if there is none. */
    bool continues;
    struct list_cursor cursor;
    struct list_page page;
    bool initial_events;    /* A watch starts with the existing objects. */
    bool marks_initial_end; /* A bookmark follows them. */
    bool bookmarks;
};
/* Sends an error response and returns false if the parameters are invalid. */
bool list_options_parse(struct api_request *request, struct list_options *ret_options);
/* Appends a continue token as a JSON string. */
void list_token_write(uint64_t revision, struct list_page page, const struct list_cursor *cursor,
                      struct buf *text);

/* ---- present.c */
json_t *present_object(struct api *api, const struct store_object *object,
                       const struct model_kind_info *kind);
/* Like `present_object`, but completes and returns `json`, a JSON object with the parsed body. */
json_t *present_parsed(struct api *api, const struct store_object *object,
                       const struct model_kind_info *kind, json_t *json);
/* A faster `present_object` for a result that becomes JSON text; see `model_folded_parse`. */
json_t *present_folded(struct api *api, const struct store_object *object,
                       const struct model_kind_info *kind);
/* Adds the findings of the kind's `diagnose` hook to `item`, if the client asked for them. Takes
 * ownership of `item`, which may be shared. */
json_t *present_diagnostics(struct api_request *request, const struct model_kind_info *kind,
                            json_t *item);
/* Returns false if `present_diagnostics` adds nothing to this object. */
bool present_has_diagnostics(struct api_request *request, const struct model_kind_info *kind,
                             const char *key);
/* Like `present_object`, but reuses the object's text where that is possible. */
struct presented present_reusing(struct api *api, const struct store_object *object,
                                 const struct model_kind_info *kind);

#endif
