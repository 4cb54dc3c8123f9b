/* The actions that the member table requests from its caller. The table appends them during a call,
 * and the caller performs them in order and clears the list. Payloads and strings are valid until
 * `member_output_clear`. */
#ifndef SHOAL_MEMBERSHIP_OUTPUT_H
#define SHOAL_MEMBERSHIP_OUTPUT_H

#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/arena.h"
#include "base/buf.h"
#include "membership/status.h"

enum member_output_kind {
    /* Send `payload`, which holds messages of at most `DATAGRAM_BYTES_MAX` in total. Updates may be
     * appended if `may_piggyback` is set. */
    MEMBER_SEND_DATAGRAM,
    /* Send `payload` as one stream message. `node` is 0 for a seed. */
    MEMBER_SEND_STREAM,
    /* `node` has left two pings unanswered, so the path to it may be broken. */
    MEMBER_UNANSWERED,
    /* Gossip the message in `payload` as a system update under (`key`, `variant`), with `node` as
     * its origin. Variant 0 replaces all variants of the key (gossip/gossip.h). */
    MEMBER_BROADCAST,
    /* `node` went from `status_old` to `status_new` because of `change`. A restart is reported as
     * alive to alive. */
    MEMBER_CHANGED,
    /* The assignments of the dead `node` may now be taken over. Sent again whenever a later attempt
     * to contact it fails, because it may have restarted in between. */
    MEMBER_EVICTABLE,
    /* A peer reports that it has considered this node dead for `absent_ms`. Reported once for each
     * absence. `change` is MEMBER_CHANGE_RESTARTED if the death was that of an earlier run, and
     * otherwise MEMBER_CHANGE_REFUTED. */
    MEMBER_WAS_ABSENT,
    /* `is_lossy` of the link to `node` has changed. */
    MEMBER_LOSS_CHANGED,
    /* Run anti-entropy with this live member, after a join or a healed partition. */
    MEMBER_SYNC_WITH,
    /* Persist `payload`, the map form of the member record, under `node`. */
    MEMBER_PERSIST,
    /* Remove `node` from disk. */
    MEMBER_FORGET,
    /* Keep a single connection open to `node` at `address`, or none if `node` is 0. Call
     * `member_watch_lost` if it fails or closes. */
    MEMBER_WATCH,
    /* Enough peers have been notified of `member_leave`. */
    MEMBER_LEAVE_DONE,
    /* This process must stop, because a newer one on another host uses its key. `text` explains
     * why. */
    MEMBER_FATAL,
    /* Log the line in `text`, such as a name conflict or a rejected record. */
    MEMBER_TRACE,
};

struct member_output_item {
    enum member_output_kind kind;
    enum member_status status_old;
    enum member_status status_new;
    enum member_change change;
    bool may_piggyback;
    /* For MEMBER_CHANGED: the `temporary` flag of the member's record at the previous
     * MEMBER_CHANGED. */
    bool was_temporary;
    uint64_t absent_ms;
    uint64_t node;
    uint64_t key;
    uint64_t variant;
    struct address address;
    struct bytes payload;
    struct bytes text; /* NUL-terminated. */
};

struct member_output {
    struct member_output_item *items;
    size_t count;
    size_t capacity;
    struct arena arena;
};

void member_output_init(struct member_output *output);
void member_output_fini(struct member_output *output);
void member_output_clear(struct member_output *output);

#endif
