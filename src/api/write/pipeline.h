/* The stages through which a document passes before it is stored. */
#ifndef SHOAL_API_WRITE_PIPELINE_H
#define SHOAL_API_WRITE_PIPELINE_H

#include "request/request.h"

/* Where the document comes from. Each stage lists the sources for which it runs. */
enum write_source {
    WRITE_UPDATE = 1,  /* A create, a replacement, a patch or a subresource. */
    WRITE_APPLY = 2,   /* A server-side apply. */
    WRITE_BINDING = 4, /* The assignment of a pod to a node, which no update may make. */
};

/* One attempt to write one object. The caller sets the first group of members, and keeps ownership
 * of what they point to. */
struct write {
    struct api_request *request;
    const struct resource_path *path;
    enum write_source source;
    struct core_request *core_request; /* Has its verb set, and has been passed to `write_begin`. */
    json_t *document;                  /* The object as the client wants it. */
    json_t *config, *live; /* For WRITE_APPLY: the body, and the stored object or NULL. */
    json_t *(*present)(json_t *object); /* See `write_submit`. */

    struct preconditions preconditions;
    /* If a webhook has changed the document: the result, and the managers of the original. */
    json_t *mutated, *managers;
    json_t *sent; /* `document` before the server added the values that it chose. */
    bool has_object;
    struct model_object object; /* The validated document. */
    char key[MODEL_KEY_TEXT_BYTES_MAX];
};

/* Runs the stages. The request then has a response, or waits for one. */
void write_run(struct write *write);

#endif
