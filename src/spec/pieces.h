/* Splits a file into segments that a YAML parser accepts. Like kubectl, it allows JSON objects
 * without "---" between them (jq, jsonnet, cat *.json) and a byte order mark at the start of each
 * concatenated file. Nothing is copied; O(n) for the whole file. */
#ifndef SHOAL_SPEC_PIECES_H
#define SHOAL_SPEC_PIECES_H

#include <stdbool.h>

#include "base/buf.h"
#include "spec/document.h"

struct spec_pieces {
    struct bytes rest;
    struct spec_position at; /* Position of `rest`. */
};

struct spec_piece {
    struct bytes text; /* A YAML stream or one JSON object. */
    struct spec_position at;
    bool json;
};

void spec_pieces_init(struct spec_pieces *pieces, struct bytes text);
/* Returns false at the end of the file. */
bool spec_pieces_next(struct spec_pieces *pieces, struct spec_piece *ret_piece);

/* Advances the position by one byte of UTF-8. */
void spec_position_advance(struct spec_position *position, uint8_t byte);

#endif
