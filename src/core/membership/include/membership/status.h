/* Member statuses and the reasons for which they change. */
#ifndef SHOAL_MEMBERSHIP_STATUS_H
#define SHOAL_MEMBERSHIP_STATUS_H

enum member_status {
    MEMBER_UNKNOWN, /* Known from disk or from peers, but has not responded to this node yet. */
    MEMBER_ALIVE,
    MEMBER_SUSPECT, /* May still refute, so placement treats it as alive. */
    MEMBER_DEAD,
    MEMBER_LEFT, /* Announced its own departure. */
};
#define MEMBER_STATUS_COUNT 5

enum member_change {
    MEMBER_CHANGE_JOINED,    /* Responded to this node for the first time. */
    MEMBER_CHANGE_RESTARTED, /* Has a larger generation, and has lost its in-memory state. */
    MEMBER_CHANGE_RESPONDED, /* Cleared a suspicion by sending a packet. */
    MEMBER_CHANGE_REFUTED,   /* Cleared a suspicion or death with a larger incarnation. */
    MEMBER_CHANGE_UPDATED,   /* Changed its labels, capacity, cordon or address. */
    MEMBER_CHANGE_PROBE_FAILED,
    MEMBER_CHANGE_VERIFIED,    /* Was accused by peers and did not respond to this node either. */
    MEMBER_CHANGE_WINDOW,      /* The suspicion timed out. */
    MEMBER_CHANGE_REFUSED,     /* Its host reported a closed port. */
    MEMBER_CHANGE_REPORTED,    /* Peers reported it dead before this node ever reached it. */
    MEMBER_CHANGE_NO_RESPONSE, /* Stayed unknown for too long. */
    MEMBER_CHANGE_LEFT,
    MEMBER_CHANGE_BANNED,
};
#define MEMBER_CHANGE_COUNT 13

/* Return names such as "alive" and "joined", never NULL. */
const char *member_status_name(enum member_status status);
const char *member_change_name(enum member_change change);

#endif
