/* Aggregated APIs (docs/adr/0112). An extension is an APIService whose requests go to a Service.
 * Each node checks for itself whether it can reach that Service. */
#ifndef SHOAL_API_AGGREGATION_AGGREGATION_H
#define SHOAL_API_AGGREGATION_AGGREGATION_H

#include "src/api/resource/resource.h"

/* The identity of Shoal's own requests. Extension servers allow this group everything. */
#define AGGREGATION_MASTERS "system:masters"
#define AGGREGATION_OWN_HEADERS(user)                                                              \
    "X-Remote-User: " user "\r\nX-Remote-Group: " AGGREGATION_MASTERS "\r\n"

/* ---- extensions.c */
struct extension {
    TAILQ_ENTRY(extension) link;
    struct api *api;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *spec;
    const char *group, *version; /* Point into `spec`. */

    bool is_available;
    const char *reason; /* Of the condition Available; NULL until the first check has ended. */
    struct buf message;
    wall_ms_t since_wall_ms;
    json_t *resources;       /* From its last valid APIResourceList, or NULL. */
    uint64_t resources_hash; /* Of the response that they are from. */
    bool has_openapi;        /* It publishes an OpenAPI v3 document for this version. */

    struct call *check; /* NULL between checks. */
    boot_ms_t due_boot_ms;
    unsigned failures_count;
    uint64_t service_revision; /* As of the last check; 0 if there was no Service. */
};

struct extensions *extensions_new(void);
void extensions_free(struct extensions *extensions);
boot_ms_t extensions_deadline(const struct api *api);
void extensions_tick(struct api *api);
/* The `record_change` hook of APIServices. */
void extensions_note_change(struct api *api, const char *key);
void extensions_note_services(struct api *api);

/* The results are valid until an APIService changes. O(extensions). */
const struct extension *extensions_find(struct api *api, const char *group, const char *version);
/* Returns the first extension if `after` is NULL, and NULL after the last. Groups with a higher
 * priority come first, and within a group, the preferred version. */
const struct extension *extensions_next(struct api *api, const struct extension *after);

/* ---- authentication.c */
extern const struct implicit implicit_extension_authentication, implicit_extension_reader;

#endif
