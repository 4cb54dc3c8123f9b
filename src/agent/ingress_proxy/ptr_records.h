/* Chooses the reverse DNS name (PTR) of an address when several Services provide one. A pod may be
 * behind several headless Services, but the DNS server keeps one entry per reverse name. A hostname
 * wins over a name derived from the address. All nodes make the same choice. Performs no I/O.
 *
 * Frames other than PTR entries are ignored. Each call takes O(log n) in the number of
 * candidates. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_PTR_RECORDS_H
#define SHOAL_AGENT_INGRESS_PROXY_PTR_RECORDS_H

#include "ingress/feed.h"

struct ptr_records;

struct ptr_records *ptr_records_new(void);
void ptr_records_free(struct ptr_records *pointers); /* Accepts NULL. */

/* Adds a candidate, borrowing the frame's bytes until it is removed. Equal frames count as one. */
void ptr_records_add(struct ptr_records *pointers, const struct ingress_frame *frame);
void ptr_records_remove(struct ptr_records *pointers, const struct ingress_frame *frame);

/* Returns the preferred PTR value for the frame's key, or the frame's own value if no candidate
 * exists. */
struct bytes ptr_records_choose(struct ptr_records *pointers, const struct ingress_frame *frame);

#endif
