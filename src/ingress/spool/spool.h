/* Stores request bodies that must be read completely before they are forwarded (docs/adr/0320).
 *
 * The proxy cannot open files, so the agent passes it one that is unlinked and sparse. Each large
 * body gets a region of that file, whose blocks are freed when the body has been sent. Small bodies
 * stay in memory, and so do others while the disk has no room.
 *
 * The spool only counts. load_shedding.c enforces the limits, as it does for all other buffers. */
#ifndef SHOAL_INGRESS_SPOOL_SPOOL_H
#define SHOAL_INGRESS_SPOOL_SPOOL_H

#include "base/buf.h"

/* The size of a region. With a region for each slot of the budget, the file has 8 TiB, which is
 * half of what ext4 allows. */
#define SPOOL_BODY_BYTES_MAX ((uint64_t)256 << 20)

struct body_spool;
struct spooled_body;

/* The spool lives as long as the process. */
struct body_spool *body_spool_new(void);
/* Takes ownership of the file. A spool that has one keeps that, because bodies may be in it. */
void body_spool_set_file(struct body_spool *spool, int fd);
/* Sets the free space that the bodies must leave on the disk. */
void body_spool_set_reserve(struct body_spool *spool, uint64_t reserve_bytes);
/* Measures the disk, and returns how much all bodies together may take of it now. */
uint64_t body_spool_measure(struct body_spool *spool);

struct spooled_body *spooled_body_new(struct body_spool *spool);
void spooled_body_free(struct spooled_body *body); /* Accepts NULL. */
/* Returns false if there is no room. The total must not exceed SPOOL_BODY_BYTES_MAX. */
[[nodiscard]] bool spooled_body_append(struct spooled_body *body, struct bytes data);
/* Returns the next piece of a complete body, which is valid until the next call for any body.
 * Returns false if the file cannot be read. */
[[nodiscard]] bool spooled_body_read(struct spooled_body *body, struct bytes *ret_data);
uint64_t spooled_body_unread_bytes(const struct spooled_body *body);
/* These return what the body takes of the memory and of the disk. */
size_t spooled_body_memory_bytes(const struct spooled_body *body);
uint64_t spooled_body_disk_bytes(const struct spooled_body *body);

#endif
