/* The datagrams that wait for a busy core (proto/gossip.md 2.1). The agent and the simulator offer
 * each datagram to `inbox_defer`, and then call `inbox_take` until it fails, once in each iteration
 * of their event loops. */
#ifndef SHOAL_INBOX_H
#define SHOAL_INBOX_H

#include "shoal/core.h"

/* How long datagrams are processed before the event loop reads its sockets again. */
#define INBOX_SLICE_MS 20
/* A datagram is dropped after this long, or if this many later ones of its class are waiting. */
#define INBOX_WAIT_MS_MAX   2000
#define INBOX_DATAGRAMS_MAX 4096
/* While datagrams wait, they get this many times as long as all other work took, up to a limit. */
#define INBOX_PRECEDENCE_FACTOR 4
#define INBOX_PRECEDENCE_MS_MAX 500

struct inbox;

struct inbox *inbox_new(void);
void inbox_free(struct inbox *inbox);
/* Returns true if a stream message must be treated like a datagram, because it carries one or tests
 * a path. Peers would otherwise find that streams bypass the inbox, and move their traffic there.
 */
bool inbox_takes_stream(const struct event *event);
/* Returns false if the caller must process the datagram now. Otherwise keeps a copy. */
bool inbox_defer(struct inbox *inbox, boot_ms_t now_boot_ms, const struct event *event);
/* Returns false, and ends the time slice, if it is used up or no datagram waits. The event is valid
 * until the next call. */
bool inbox_take(struct inbox *inbox, boot_ms_t now_boot_ms, struct event *ret_event);
bool inbox_is_empty(const struct inbox *inbox);
/* Returns the `has_backlog` of an event that does not pause the controllers. A new period of
 * precedence begins only after it has returned false. */
bool inbox_takes_precedence(struct inbox *inbox, boot_ms_t now_boot_ms);
uint64_t inbox_dropped_count(const struct inbox *inbox);

#endif
