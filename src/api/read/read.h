/* Get, list, watch and discovery. */
#ifndef SHOAL_API_READ_READ_H
#define SHOAL_API_READ_READ_H

#include "model/object/selectors.h"
#include "request/request.h"

/* ---- objects.c */
void objects_handle(struct api_request *request, const struct resource_path *path);
/* Like `objects_handle`, once the cache of an unreplicated kind has the objects at `path`. */
void objects_serve(struct api_request *request, const struct resource_path *path);
json_t *object_find(struct api *api, const struct resource_path *path); /* NULL if not found. */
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

/* ---- view.c */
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
/* Returns the older API version in the URL, or NULL if the URL uses the current one. */
const struct model_legacy_version *view_old_version(const struct api_request *request,
                                                    const struct model_kind_info *kind);
/* Converts `item` to `old_version`. Consumes one reference to `item`, which may be shared. */
json_t *view_in_version(const struct model_legacy_version *old_version, json_t *item);
json_t *view_columns(const struct view *view);
/* Format `item` as a list element (`view_item`), or as a complete response or event
 * (`view_standalone`). Both take ownership of `item`. */
json_t *view_item(const struct view *view, struct api *api, json_t *item);
json_t *view_standalone(const struct view *view, struct api *api, json_t *item, bool columns);
/* Returns true if the client receives objects exactly as they are presented. */
bool view_is_plain(const struct view *view);
/* Returns `item` if it matches the selectors, otherwise NULL. `position` is the place in the change
 * log whose state the client is reading, or 0. Takes ownership of `item`, which may be NULL. */
json_t *view_select(const struct view *view, struct api *api, json_t *item, uint64_t position);
/* Appends the start of a list, up to the bracket that opens its items. */
void view_list_head(const struct view *view, struct api *api, struct buf *text);
/* Appends an element of a list, without a separator. Takes ownership of `item`, which may be a JSON
 * string that holds the object's text. */
void view_list_item(const struct view *view, struct api *api, json_t *item, struct buf *text);
json_t *view_bookmark(const struct view *view, uint64_t revision, bool ends_initial_events);
/* Narrows `path` to a single object if the field selector names one. */
void view_narrow(const struct view *view, struct resource_path *path);

/* ---- list.c: iteration over the objects at a path */
/* A list position. Iteration resumes after the last key, even if that object was deleted. A zeroed
 * cursor starts at the beginning. */
struct list_cursor {
    unsigned part; /* Which source is being listed, if the list combines several; 0 to 9. */
    char after[MODEL_KEY_TEXT_BYTES_MAX];
    bool takes_outline; /* If true, a pod may lack parts of its spec; see `model_outline_parse`. */
    /* If true, an item may be a JSON string that holds the object's finished text, unless the
     * object changed after `position` in the change log. */
    bool takes_text;
    uint64_t position;
    /* If `takes_text`, an object in which the kind may keep a few values between slices. Borrowed.
     */
    json_t *memo;
};
/* Takes ownership of `item`, which is NULL if the scanned object is not part of the list. Returns
 * false to pause; the list later resumes with the same item. */
typedef bool (*list_item)(void *context, json_t *item);
/* Passes the objects at `path` to `add`. Returns false if `add` paused; `*cursor` has the
 * position. */
bool list_each(struct api *api, const struct resource_path *path, struct list_cursor *cursor,
               list_item add, void *context);
bool list_takes_text(const struct api *api, const struct list_cursor *cursor,
                     const struct model_kind_info *kind, const char *key);
/* Returns a stored object as an item of a list. */
json_t *list_present(struct api *api, const struct list_cursor *cursor,
                     const struct core_object *object, const struct model_kind_info *kind);
/* Visits the stored objects of a kind, as clients see them. */
bool objects_each(struct api *api, const struct model_kind_info *kind, const char *namespace_name,
                  struct list_cursor *cursor, list_item add, void *context);
/* Responds with the list, or starts a watch. */
void list_handle(struct api_request *request, const struct resource_path *path);

/* ---- list_options.c */
struct list_options {
    bool watch;
    uint64_t revision;         /* From resourceVersion or the continue token; 0 if there is none. */
    bool exact;                /* The client needs the state at exactly that revision. */
    uint64_t limit, timeout_s; /* 0 if there is none. */
    bool continues;
    struct list_cursor cursor;
    bool initial_events;    /* A watch starts with the existing objects. */
    bool marks_initial_end; /* A bookmark follows them. */
    bool bookmarks;
};
/* Sends an error response and returns false if the parameters are invalid. */
bool list_options_parse(struct api_request *request, struct list_options *ret_options);
/* Appends a continue token as a JSON string. */
void list_token_write(uint64_t revision, const struct list_cursor *cursor, struct buf *text);

/* ---- watch/watch.c */
/* Starts a watch. Takes ownership of the contents of `view`. */
void watch_handle(struct api_request *request, const struct resource_path *path,
                  const struct view *view, const struct list_options *options);
void watches_tick(struct api *api);
boot_ms_t watches_deadline(const struct api *api);

/* ---- changes.c. JSON results are new references. */
/* Returns the revision for a list or bookmark created now. */
uint64_t revision_now(struct api *api);
uint64_t revision_peer(struct api *api);
json_t *revision_json(uint64_t revision);
json_t *revision_of_object(struct api *api, const struct core_object *object);
/* Returns the place in the change log that a list's revision names, or 0 if it is another node's.
 */
uint64_t revision_position(struct api *api, uint64_t revision);
/* Records which nodes exist at startup, so that later ones are reported as new. */
void changes_know_nodes(struct api *api);
/* Returns the final state of the deleted object at `path`, from the `last` of `change_note`. Never
 * returns NULL. */
json_t *change_last_state(struct api *api, const struct resource_path *path, struct bytes encoded);

/* ---- watch/changes.c */
/* Reports that the object `key` may have changed. It is rendered with `object_find` in the next
 * `api_stepped` or `api_tick`, and is logged if it differs from its last rendering. EFFECT_APPEARED
 * means that clients could not see the object before. For a deletion, `last` is the final state
 * from EFFECT_NOTIFY, or empty. */
void change_note(struct api *api, const char *key, enum effect_change change, struct bytes last);

/* ---- history.c */
void history_handle(struct api_request *request, const struct resource_path *path);

/* ---- plan.c */
void plan_handle(struct api_request *request, const struct resource_path *path);

/* ---- why.c */
void why_handle(struct api_request *request, const struct resource_path *path);

/* ---- discovery.c */
void health_handle(struct api_request *request);
void version_handle(struct api_request *request);
void core_versions_handle(struct api_request *request);
/* Responds with 404. As in Kubernetes, the response for an unknown API group is plain text. */
void respond_unserved(struct api_request *request);
void groups_handle(struct api_request *request);
/* Returns a new map from name to APIGroup, without the core group and the extensions. */
json_t *discovery_local_groups(struct api *api);
void group_handle(struct api_request *request);
void resources_handle(struct api_request *request);

#endif
