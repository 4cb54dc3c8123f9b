/* Member statuses and the reasons for which they change. */
#ifndef SHOAL_MEMBERSHIP_STATUS_H
#define SHOAL_MEMBERSHIP_STATUS_H

enum member_status {
    MEMBER_UNKNOWN, /* Known from disk or from peers, but no packet from it has arrived yet. */
    MEMBER_ALIVE,
    MEMBER_SUSPECT, /* Placement treats a suspect as alive, because it may still refute. */
    MEMBER_DEAD,
    MEMBER_LEFT, /* Announced its own departure. */
};
#define MEMBER_STATUS_COUNT 5

static inline bool member_status_is_live(enum member_status status)
{
    return status == MEMBER_ALIVE || status == MEMBER_SUSPECT;
}

enum member_change {
    MEMBER_CHANGE_JOINED, /* A packet arrived from a member that was new, unknown or had left. */
    /* The member has a higher generation and has lost its in-memory state. */
    MEMBER_CHANGE_RESTARTED,
    MEMBER_CHANGE_RESPONDED, /* The suspect sent a packet, which cleared the suspicion. */
    /* The member refuted its suspicion or death with a higher incarnation. */
    MEMBER_CHANGE_REFUTED,
    MEMBER_CHANGE_UPDATED, /* The member changed its labels, capacity, cordon or address. */
    MEMBER_CHANGE_PROBE_FAILED,
    MEMBER_CHANGE_VERIFIED,  /* Peers accused it, and it did not respond to this node either. */
    MEMBER_CHANGE_TIMED_OUT, /* The suspicion timed out. */
    MEMBER_CHANGE_REFUSED,   /* Its host reported a closed port. */
    /* Peers or an earlier run reported it dead before this node reached it. Also used when a member
     * that had left becomes unknown. */
    MEMBER_CHANGE_REPORTED,
    MEMBER_CHANGE_NO_RESPONSE, /* The member never responded while its status was unknown. */
    MEMBER_CHANGE_LEFT,
    MEMBER_CHANGE_BANNED,
    MEMBER_CHANGE_REMOVED,
};
#define MEMBER_CHANGE_COUNT 14

/* These return names such as "alive" and "joined", never NULL. */
const char *member_status_name(enum member_status status);
const char *member_change_name(enum member_change change);

#endif
