/* Splits a file into segments that a YAML parser accepts. Like kubectl, it allows JSON objects
 * without "---" between them (jq, jsonnet, cat *.json) and a byte order mark at the start of each
 * concatenated file. Nothing is copied; O(n) for the whole file. */
#ifndef SHOAL_MODEL_ENCODING_YAML_SEGMENTS_H
#define SHOAL_MODEL_ENCODING_YAML_SEGMENTS_H

#include "base/buf.h"
#include "model/encoding/yaml_reader.h"

struct model_segments {
    struct bytes rest;
    struct model_position at; /* Position of `rest`. */
};

struct model_segment {
    struct bytes text; /* A YAML stream or one JSON object. */
    struct model_position at;
    bool json;
};

void model_segments_init(struct model_segments *segments, struct bytes text);
/* Returns false at the end of the file. */
bool model_segments_next(struct model_segments *segments, struct model_segment *ret_segment);

/* Advances the position by one byte of UTF-8. */
void model_position_advance(struct model_position *position, uint8_t byte);

#endif
