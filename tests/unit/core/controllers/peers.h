/* A fixture for controllers that write objects: two peers, each with a store and a controller. The
 * clock jumps from one deadline to the next, and the network can be partitioned. */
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
    struct buf sent; /* Messages held back during a partition. */
};

extern struct peer peers[PEERS];
extern bool peers_cut;  /* The peers are partitioned. */
extern bool peers_full; /* The stores reject new objects. */

void peers_setup(void);
void peers_teardown(void);
struct instant peers_now(void);
void peers_pass(uint64_t ms);
/* Heals the partition. */
void peers_join(void);
/* Writes or deletes an object at the peer `context`, and replicates the change to the other
 * peer. */
bool peers_write(void *context, const struct control_write *write);
/* Applies a manifest at the first peer, as a user would. */
void peers_apply(const char *key, const char *text);
void peers_delete(const char *key);
/* Finishes a Job, as the Job controller would. */
void peers_end_job(const char *key, const char *result, const char *message);
/* Finishes an indexed Job. Takes ownership of `messages`, which is keyed by index. */
void peers_end_indexes(const char *key, json_t *messages);

#endif
