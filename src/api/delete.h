/* Deleting objects: what clients ask for beside the name. */
#ifndef SHOAL_API_DELETE_H
#define SHOAL_API_DELETE_H

#include "access.h"

struct delete_options {
    struct preconditions preconditions;
    uint32_t grace_ms; /* for pods to end; 0: as long as their specs say */
    bool orphans;      /* what it owns stays */
    bool foreground;   /* it stays until what it owns is gone */
    bool dry_run;
};

/* meta/v1 DeleteOptions of the body, or of the URL; false: wrong, and answered. */
bool delete_options_take(struct api_connection *connection, const struct spec_kind_info *kind,
                         struct delete_options *ret_options);
/* The same of an object that was read already; NULL: none. */
bool delete_options_read(struct api_connection *connection, const struct spec_kind_info *kind,
                         const json_t *json, struct delete_options *ret_options);
/* Submits the deletion and answers. `present` as in write_submit. */
void delete_submit(struct api_connection *connection, const struct resource_path *path,
                   const struct delete_options *options, json_t *(*present)(json_t *object));

/* ---- collection.c */
void delete_collection(struct api_connection *connection, const struct resource_path *path);
/* ---- evict.c */
void evict_handle(struct api_connection *connection, const struct resource_path *path);

#endif
