/*
 * Chooses the name of an address (PTR) when several Services offer one: a pod may be behind several
 * headless Services, and the edge process keeps one entry for each reverse name. A hostname wins
 * over a name that is made of the address. All machines choose alike. Pure.
 *
 * Frames that are no PTR entries are ignored. Each call takes O(log n) of the offers.
 */
#ifndef SHOAL_LOOP_EDGE_POINTERS_H
#define SHOAL_LOOP_EDGE_POINTERS_H

#include "edge/feed.h"

struct edge_pointers;

struct edge_pointers *edge_pointers_new(void);
void edge_pointers_free(struct edge_pointers *pointers); /* NULL is fine */

/* Borrows the bytes of the frame until it is removed. Equal frames count as one. */
void edge_pointers_add(struct edge_pointers *pointers, const struct edge_frame *frame);
void edge_pointers_remove(struct edge_pointers *pointers, const struct edge_frame *frame);

/* Returns the best value that is offered for the frame's key; without any, the frame's own. */
struct bytes edge_pointers_choose(struct edge_pointers *pointers, const struct edge_frame *frame);

#endif
