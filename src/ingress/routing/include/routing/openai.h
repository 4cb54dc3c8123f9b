/* The parts of OpenAI's protocol that the proxy speaks itself: it finds the model that a request
 * names, and writes errors and descriptions of models.
 *
 * The request is rejected if a server could read another name from it than the proxy does. The body
 * is scanned as it arrives, in constant memory and O(size). The result does not depend on how it is
 * split into pieces. */
#ifndef SHOAL_ROUTING_OPENAI_H
#define SHOAL_ROUTING_OPENAI_H

#include "http1/head.h"
#include "routing/form.h"

#define OPENAI_NAME_CHARS_MAX 255
#define OPENAI_DEPTH_MAX      1024

struct openai_request {
    /* It asks for the list of models or, with `has_name`, for the description of one. */
    bool is_catalog;
    bool has_name;
    /* Printable ASCII. Other bytes become spaces, and a longer name ends with one. */
    char name[OPENAI_NAME_CHARS_MAX + 1];
    const char *problem; /* Why the request must be rejected, as a sentence; or NULL. */

    /* The rest is private. */
    bool has_body, body_has_name;
    char text[OPENAI_NAME_CHARS_MAX + 1]; /* The start of the current string. */
    size_t text_bytes;                    /* Its whole length. */
    uint8_t version_count; /* How much of the end of a request line has just been seen. */
    bool is_form;
    struct form form;
    /* JSON */
    uint8_t state;
    bool in_key;
    bool is_model;        /* The current member is the model. */
    uint8_t digits_count; /* Of a \u escape. */
    uint16_t code_point;
    uint16_t depth;
    uint8_t is_array[OPENAI_DEPTH_MAX / 8]; /* A bit for each depth. */
};

/* A request without a body names its model in the path "/models/NAME" or the parameter "model". */
void openai_request_init(struct openai_request *request, const struct http1_head *head);
/* Scans the next piece of a JSON or multipart/form-data body, without its HTTP framing. Returns
 * false once the request has a `problem`. */
bool openai_request_scan(struct openai_request *request, struct bytes data, bool is_last);
/* Appends the Content-Type line that makes a server parse the body as it was scanned. It must
 * replace those of the client. */
void openai_write_content_type(const struct openai_request *request, struct buf *out);

/* These append a JSON object. `code` may be NULL. */
void openai_write_error(unsigned status, const char *message, const char *code, struct buf *out);
void openai_write_model(const char *name, const char *owner, uint64_t created_s, struct buf *out);

#endif
