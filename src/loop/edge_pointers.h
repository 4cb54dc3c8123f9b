/* Chooses the reverse DNS name (PTR) of an address when several Services provide one. A pod may be
 * behind several headless Services, but the DNS server keeps one entry per reverse name. A hostname
 * wins over a name derived from the address. All nodes make the same choice. Performs no I/O.
 *
 * Frames other than PTR entries are ignored. Each call takes O(log n) in the number of
 * candidates. */
#ifndef SHOAL_LOOP_EDGE_POINTERS_H
#define SHOAL_LOOP_EDGE_POINTERS_H

#include "edge/feed.h"

struct edge_pointers;

struct edge_pointers *edge_pointers_new(void);
void edge_pointers_free(struct edge_pointers *pointers); /* Accepts NULL. */

/* Borrows the bytes of the frame until it is removed. Equal frames count as one. */
void edge_pointers_add(struct edge_pointers *pointers, const struct edge_frame *frame);
void edge_pointers_remove(struct edge_pointers *pointers, const struct edge_frame *frame);

/* Returns the best candidate for the frame's key, or the frame's own value if there is none. */
struct bytes edge_pointers_choose(struct edge_pointers *pointers, const struct edge_frame *frame);

#endif
