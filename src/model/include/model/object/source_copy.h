/* What a node publishes about its copy of a source's data (proto/volumes.md 5). The record is
 * stored under "sources.shoal.dev//NAME.NODE". Only that node writes it, and no client sees it. */
#ifndef SHOAL_MODEL_OBJECT_SOURCE_COPY_H
#define SHOAL_MODEL_OBJECT_SOURCE_COPY_H

#include "base/time.h"
#include "model/pod/source_volume.h"

#define MODEL_SOURCE_COPY_PREFIX "sources.shoal.dev//"

enum model_copy_state {
    MODEL_COPY_RECEIVING, /* The node is in the queue, and serves its files while they grow. */
    MODEL_COPY_COMPLETE,  /* The data is verified. */
    MODEL_COPY_FAILED,    /* The node could not read the source. */
};

struct model_source_copy {
    char name[MODEL_SOURCE_NAME_BYTES];
    uint64_t node;
    enum model_copy_state state;
    /* The node's place in the queue. After a failure, the last place that the failure concerns. */
    uint64_t position;
    char blob[72]; /* Identifies the attempt. Has the form of a digest. */
    /* The ID of the list of files. It is "" until that is known, and for a copy that an earlier
     * version has stored, which cannot be served. */
    char listing[72];
    wall_ms_t used_wall_ms;
    char error[400];
    bool avoids_peers; /* They have sent damaged data. This field is not published. */
};

/* Formats the key of a node's record, or the prefix of all of the source's if `node` is 0. */
const char *model_source_copy_key(const char *name, uint64_t node,
                                  char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Returns the body of the record. Free it with `mem_free`. */
char *model_source_copy_encode(const struct model_source_copy *copy);
/* Returns false unless the record, which any node may have written, is valid. */
bool model_source_copy_decode(const char *key, struct bytes body,
                              struct model_source_copy *ret_copy);
/* These read one fact each, and are cheaper than decoding. The node is 0 if the key is invalid. */
uint64_t model_source_copy_node(const char *key);
bool model_source_copy_is_complete(struct bytes body);

enum model_source_step {
    MODEL_SOURCE_DOWNLOAD, /* Read the source. */
    MODEL_SOURCE_FOLLOW,   /* Read the files of `upstream`. */
    MODEL_SOURCE_FAIL,     /* Give up with the error of `upstream`. */
};

/* What a node in the queue must do now. */
struct model_source_plan {
    enum model_source_step step;
    struct model_source_copy upstream;
    struct model_source_copy complete; /* The first one. `node` is 0 if there is none. */
    uint64_t position_max;             /* Of all records. */
    bool has_failed;                   /* This node's previous download failed. */
};

#endif
