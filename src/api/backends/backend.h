/* Serves the kinds that are not in the replicated store (docs/adr/0078). A
 * backend reads and writes their objects wherever they are kept. A request first brings what it
 * needs into this node's cache, and then runs the ordinary handlers on that cache. */
#ifndef SHOAL_API_BACKENDS_BACKEND_H
#define SHOAL_API_BACKENDS_BACKEND_H

#include "src/api/lookup/text_table.h"
#include "src/api/resource/resource.h"

/* ---- The interface of a backend. Each call leads to exactly one callback, possibly before it
 * returns. Arguments are borrowed for the duration of a call or callback. */

struct backend_reply {
    enum error_code code;
    const char *message;
    /* The current object or its tombstone, or NULL if there is none. Set on success, and if a write
     * fails with ERROR_EXISTS. */
    const struct text_object *object;
    uint64_t holds_ms; /* How long the writer of a Lease may rely on it; otherwise 0. */
};
typedef void (*backend_done)(void *user, const struct backend_reply *reply);

struct backend_write {
    const char *key;
    /* The version that the write replaces, or 0 for a create. If another version exists, or none,
     * the write fails with ERROR_EXISTS. */
    uint64_t base_version;
    json_t *object; /* The backend sets its resourceVersion. */
    bool deletes;
    bool dry_run;
    bool unconditional; /* A PUT without a resourceVersion. */
};

struct backend_listing {
    enum error_code code;
    const char *message;
    struct text_table *objects;
    bool complete;  /* An object that is not listed does not exist. */
    json_t *fields; /* Additional members of the list; may be NULL. */
};
typedef void (*backend_listed)(void *user, const struct backend_listing *listing);

struct backend {
    void (*get)(struct api *api, const char *key, backend_done done, void *user);
    void (*put)(struct api *api, const struct backend_write *write, backend_done done, void *user);
    /* Lists a namespace ("" for all). If `within_ms` is not 0, the backend may omit objects that
     * have not changed for that long. */
    void (*list)(struct api *api, const char *namespace_name, uint64_t within_ms,
                 backend_listed listed, void *user);
    /* Gives an object the form in which `put` takes it, so that two objects can be compared. */
    void (*normalize)(json_t *object);
    /* Optional. Sends an error response and returns false to reject the object. */
    bool (*admit)(struct api_request *request, const json_t *object);
    /* Optional. Adds what is computed on each read. */
    void (*present)(json_t *object, uint64_t age_ms);
    /* Optional. Returns true if it has responded to a GET of an object that is not stored. */
    bool (*serve_implicit)(struct api_request *request, const struct resource_path *path);
    bool always_renews; /* An unconditional update is a write even if it changes nothing. */
};

/* Sets a new resourceVersion in `object`, greater than `above`, and returns it. */
uint64_t backend_stamp(struct api *api, json_t *object, uint64_t above);
/* Serializes an object for a `struct text_object`. The caller frees the result. */
char *backend_dump(const json_t *object);

/* ---- cache.c, and lookup/cache.c for reading */
struct backend_caches *backend_caches_new(struct api *api);
void backend_caches_free(struct backend_caches *caches);
void backends_tick(struct api *api);
boot_ms_t backends_deadline(const struct api *api);
/* Hooks for `struct api_kind` read the cache with these functions. */
json_t *backend_find(struct api *api, const struct model_kind_info *kind,
                     const char *namespace_name, const char *name);
bool backend_each(struct api *api, const struct model_kind_info *kind, const char *namespace_name,
                  struct list_cursor *cursor, list_item add, void *context);
/* Returns the cached object without the computed members, or NULL if there is none. */
json_t *backend_stored(struct api *api, const char *key);
/* Appends the additional members of a list, each followed by a comma. */
void backend_list_fields(struct api *api, const struct model_kind_info *kind, struct buf *text);

/* ---- requests.c */
/* Brings what the request reads into the cache. Then sets `is_cached`, and restarts it. */
void backend_handle(struct api_request *request, const struct resource_path *path);

/* ---- submit.c: these take the place of the core for a write that has passed admission */
/* Responds with the result, or makes the write read again if the cached object was outdated. */
void backend_submit(struct api_request *request, const struct model_kind_info *kind,
                    const struct core_request *core_request);
/* Deletes an object without preconditions, and replies as `api_host.submit` does. */
void backend_delete(struct api *api, const struct core_request *request,
                    void (*reply)(void *user, enum error_code code, const char *message,
                                  struct bytes object),
                    void *user);

#endif
