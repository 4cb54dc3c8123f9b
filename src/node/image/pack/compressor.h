/* The layer tar writer. pack.c walks the tree, and tar_writer.c formats, hashes and compresses. */
#ifndef SHOAL_IMAGE_PACK_PRIVATE_H
#define SHOAL_IMAGE_PACK_PRIVATE_H

#include "base/buf.h"
#include "image/pack.h"

struct tar_writer;

struct tar_writer *tar_writer_new(int fd);
void tar_writer_free(struct tar_writer *writer); /* Accepts NULL. */
/* Appends a pax extended header record, such as "SCHILY.xattr.NAME" and its value. */
void tar_add_record(struct buf *records, const char *keyword, const void *value,
                    size_t value_bytes);
/* Writes `records`, the header, and `entry->size_bytes` from `contents_fd` (-1 if there are
 * none). */
int tar_writer_add(struct tar_writer *writer, const struct image_tar_entry *entry,
                   const struct buf *records, int contents_fd, struct error *error);
int tar_writer_finish(struct tar_writer *writer, struct image_created_layer *ret_layer,
                      struct error *error);

#endif
