/* Receives a layer's tar stream, hashes it, compresses it with zstd, hashes the result and writes
 * it to a file. */
#ifndef SHOAL_IMAGE_PACK_COMPRESSOR_H
#define SHOAL_IMAGE_PACK_COMPRESSOR_H

#include <stddef.h>

#include "image/pack.h"

struct compressor;

struct compressor *compressor_new(int fd); /* Borrows `fd`. */
void compressor_free(struct compressor *compressor);
/* A `tar_sink_fn` whose `user` is a compressor. */
int compressor_sink(void *user, const void *data, size_t size_bytes);
int compressor_finish(struct compressor *compressor, struct image_created_layer *ret_layer,
                      struct error *error);

#endif
