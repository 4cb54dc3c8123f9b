/* The parts of OpenAI's protocol that the proxy speaks itself: it finds the model that a request
 * names, and writes errors and descriptions of models.
 *
 * The body is scanned as it arrives, in constant memory and O(size). The result does not depend on
 * how it is split into pieces. */
#ifndef SHOAL_ROUTING_OPENAI_H
#define SHOAL_ROUTING_OPENAI_H

#include "http1/head.h"

#define OPENAI_NAME_CHARS_MAX     255
#define OPENAI_BOUNDARY_CHARS_MAX 70 /* RFC 2046 5.1.1. */
#define OPENAI_DEPTH_MAX          1024

struct openai_request {
    /* It asks for the list of models or, with `has_name`, for the description of one. */
    bool is_catalog;
    bool has_name;
    /* Printable ASCII. Other bytes become spaces, and a longer name ends with one. */
    char name[OPENAI_NAME_CHARS_MAX + 1];

    /* The rest is private. */
    uint8_t state;
    char text[OPENAI_NAME_CHARS_MAX + 1]; /* The start of the current string, line or part. */
    size_t text_bytes;                    /* Its whole length. */
    bool is_model;                        /* The current member or part is the model. */
    /* JSON */
    bool in_key;
    uint8_t digits_count; /* Of a \u escape. */
    uint16_t code_point;
    uint16_t depth;
    uint8_t is_array[OPENAI_DEPTH_MAX / 8]; /* A bit for each depth. */
    /* Forms */
    char delimiter[sizeof("\r\n--") + OPENAI_BOUNDARY_CHARS_MAX];
    uint8_t matched_count;
};

/* A request without a body names its model in the path "/models/NAME" or the parameter "model". */
void openai_request_init(struct openai_request *request, const struct http1_head *head);
/* Scans the next piece of a JSON or multipart/form-data body, without its HTTP framing. Returns
 * false if the body is malformed, after which it must not be called again. A form is scanned only
 * up to its model. */
bool openai_request_scan(struct openai_request *request, struct bytes data, bool is_last);

/* These append a JSON object. `code` may be NULL. */
void openai_write_error(unsigned status, const char *message, const char *code, struct buf *out);
void openai_write_model(const char *name, const char *owner, uint64_t created_s, struct buf *out);

#endif
