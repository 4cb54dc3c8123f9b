/*
 * Two peers that have a store and a controller each, for controllers that write objects. Their
 * clocks leap from one moment at which something is due to the next; a network between them can be
 * cut.
 */
#ifndef SHOAL_TESTS_CONTROL_PEERS_H
#define SHOAL_TESTS_CONTROL_PEERS_H

#include <check.h>

#include "controllers/control.h"
#include "store/assignments.h"
#include "store/objects.h"

#define PEERS        2
#define PEERS_WALL_0 UINT64_C(1780315200000) /* 2026-06-01T12:00Z */

struct peer {
    uint64_t id;
    struct store *store;
    struct control *control;
    struct effects effects;
    struct buf sent; /* while the network is cut */
};

extern struct peer peers[PEERS];
extern bool peers_cut;  /* they do not hear each other */
extern bool peers_full; /* their stores take no new objects */

void peers_setup(void);
void peers_teardown(void);
struct instant peers_now(void);
void peers_pass(uint64_t ms);
/* The network is whole again. */
void peers_join(void);
/* Writes or deletes an object at a peer (`context`), and tells the other. */
bool peers_write(void *context, const struct control_write *write);
/* Writes a document at the first peer as a user would. */
void peers_apply(const char *key, const char *text);
void peers_delete(const char *key);
/* The Job ends as its own controller would say it. */
void peers_end_job(const char *key, const char *result, const char *message);
/* The same of one with several pods: `messages` by index, taken. */
void peers_end_indexes(const char *key, json_t *messages);

#endif
