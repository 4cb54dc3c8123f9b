/* The member table's internal state and interfaces. The comment at the top of table.c explains the
 * protocol and its terms.
 *
 * Unless a name ends in `_boot_ms`, times are protocol time, which stops while this process is
 * stalled (protocol_time.c). */
#ifndef SHOAL_MEMBERSHIP_TABLE_H
#define SHOAL_MEMBERSHIP_TABLE_H

#include <bsd/sys/tree.h>

#include "membership/member.h"
#include "src/core/membership/roster.h"

typedef uint64_t protocol_ms_t;
#define PROTOCOL_MS_NEVER UINT64_MAX

#define INCARNATION_MAX 4000000000u /* The wire limit (proto/gossip.toml). */
/* Maximum confirmations that shorten a suspicion (K in Lifeguard 4.2). */
#define CONFIRMATIONS_MAX 3
/* How many members are asked to ping the target of a probe (k in SWIM 3.1). */
#define INDIRECT_MAX 3
/* How many pings this node relays for other members at a time. Further requests get a nack at
 * once. */
#define RELAYS_MAX 64
/* How many missing records this node requests at a time (record_query.c). */
#define UNKNOWN_NODES_MAX 64
/* A node that has lost at least half of the members retries them in every period (contact.c). It
 * starts this many periods after the last death, for the reason given in `change_dead`. */
#define EAGER_PAUSE_PERIODS 4

/* An inquiry is a liveness check in progress. Each member has at most one. */
enum inquiry_kind {
    INQUIRY_PROBE,   /* The regular probe of an alive member. */
    INQUIRY_CONTACT, /* Checks whether an unknown or dead member responds. */
    INQUIRY_VERIFY,  /* Checks whether a member that peers have accused is still alive. */
    INQUIRY_SUSPECT, /* Waits for the suspicion timeout. */
    INQUIRY_DEAD,    /* Waits until a dead member is evictable. */
};

struct inquiry {
    RB_ENTRY(inquiry) by_due;
    protocol_ms_t due_ms;
    uint64_t node; /* Breaks ties in `by_due`. */
    uint32_t slot; /* The member's position in the roster. */
    enum inquiry_kind kind;
    uint32_t step;                /* The next step, from the enum of this kind. */
    uint32_t timeout_ms;          /* The ping timeout when the inquiry started. */
    uint32_t period_ms;           /* The probe period for this member when the inquiry started. */
    uint32_t seq_first, seq_last; /* Sequence numbers of the first and last ping sent. */
    uint32_t seq_refused;         /* Sequence number of the last refused ping. */
    uint32_t relay_seq;           /* Sequence number of the indirect ping requests. */
    uint64_t relay_challenge; /* The random number that the target must sign in a relayed ack. */
    uint32_t pings_count;
    uint32_t relays_count; /* How many members were asked to ping the target. */
    uint32_t nacks_count;
    uint32_t attempts_count; /* Failed attempts to contact an unknown member. */
    uint32_t refused_count;  /* How many of this node's pings were refused. */
    protocol_ms_t started_ms;
    protocol_ms_t ping_sent_ms; /* When the last ping was sent. */
    uint32_t ping_sent_sub_us;
    uint64_t ping_view; /* The view hash in the last ping. */
    /* When the first unanswered ping was sent, by this node or an accuser. The hold before an
     * eviction counts from this time. */
    protocol_ms_t evidence_ms;
    protocol_ms_t suspected_ms; /* Start of the suspicion timeout. */
    protocol_ms_t deadline_ms;  /* End of the suspicion timeout. */
    uint64_t reported_by;       /* The peer that reported the member alive, or 0. */
    uint32_t suspicion_timeout_min_ms;
    uint32_t confirmations_wanted; /* K in Lifeguard 4.2. */
    uint32_t observers_count; /* Members that could confirm the suspicion, including this node. */
    uint64_t accusers[MEMBER_ACCUSERS_MAX];
    uint32_t accusers_count;
    uint32_t refused_mask; /* Bit i is set if the pings of `accusers[i]` were refused. */
    bool heard;            /* The member has sent a packet since `started_ms`. */
    bool own_failed;       /* This node's own check failed. */
    bool refused;          /* Declared dead because its port is closed. */
};
RB_HEAD(member_inquiries, inquiry);
RB_PROTOTYPE(member_inquiries, inquiry, by_due, inquiry_compare)

/* A ping sent on behalf of another member. */
struct relay {
    /* When to send a nack; afterward, when the entry expires. `PROTOCOL_MS_NEVER` if unused. */
    protocol_ms_t due_ms;
    uint64_t requester;
    struct address requester_address;
    uint64_t target;
    uint32_t seq_theirs; /* From the request. The ack or nack to the requester repeats it. */
    uint32_t seq_ours;   /* Of this node's ping to the target. */
    uint32_t timeout_ms;
    bool nacked;
};

#define ACK_STATEMENT_BYTES 22
/* Builds the bytes that the target of an indirect probe signs, to prove that the ack is its own
 * (proto/gossip.md 4.3). The same key signs records. No record starts with the prefix of these
 * bytes, so a peer cannot use a challenge to obtain a signed record. */
void ack_statement(uint64_t subject, uint64_t challenge,
                   uint8_t ret_statement[static ACK_STATEMENT_BYTES]);

/* A node whose record has been requested, because this node has none or an outdated one. An
 * accusation that cites the missing record is held until it arrives. */
struct unknown_node {
    uint64_t node; /* 0 if this entry is unused. */
    protocol_ms_t due_ms;
    uint64_t query_node; /* The peer to query. */
    struct address query_address;
    uint32_t query_count;
    bool accused;
    struct wire_accuse accuse; /* A copy without the list of accusers. */
};

/* The member that this node watches through an idle connection. Zeroed if there is none. */
struct watch {
    uint64_t node;
    uint64_t generation;
    struct wire_address address;
    /* The connection is lost. Reconnect at `again_ms` if the member is still next in the ID
     * ring. */
    bool lost;
    /* When the connection was requested, when to reconnect, and the last delay before
     * reconnecting. */
    protocol_ms_t since_ms, again_ms, pause_ms;
};

struct member_table {
    struct member_timing timing;
    struct signer signer;
    size_t members_max;
    struct prng prng;
    struct roster roster;
    struct member_inquiries inquiries;
    bool started;
    bool left;

    protocol_ms_t now_ms;
    uint32_t now_sub_us; /* Microseconds within `now_ms`, for measuring round trips. */
    boot_ms_t now_boot_ms;
    wall_ms_t now_wall_ms;
    uint64_t lost_ms;             /* How far protocol time is behind boot time. */
    protocol_ms_t gap_ms;         /* When the last stall ended. */
    protocol_ms_t muted_until_ms; /* After a stall, this node accuses nobody until this time. */
    /* The local health score (LHM in Lifeguard 4.1). 0 is healthy, and higher is worse. */
    uint32_t health;

    /* Earliest and latest start of the next probe round. */
    protocol_ms_t round_due_ms, round_end_ms;
    uint64_t round;         /* Selects the probe target (`roster_target`). */
    uint64_t round_by_wall; /* The last round number from the wall clock. */
    uint32_t retry_slot;    /* The member to probe again next round, or `SLOT_NONE`. */
    uint64_t retry_node;    /* Its ID, in case the slot is reused before then. */
    uint32_t seq;           /* The last sequence number used in a ping or a ping request. */
    struct relay relays[RELAYS_MAX];
    protocol_ms_t relay_due_ms;
    struct unknown_node unknown_nodes[UNKNOWN_NODES_MAX];
    protocol_ms_t unknown_node_due_ms;

    struct address seeds[MEMBER_SEEDS_MAX];
    size_t seeds_count;
    /* This node's previous addresses, newest first, at which it looks for members that have moved
     * (contact.c). A port of 0 marks an unused entry. Two are kept, because a node that boots
     * before its network is up has 127.0.0.1 for a while, which would displace the useful one. */
    struct address former_addresses[2];
    protocol_ms_t search_due_ms; /* The earliest time for the next search for moved members. */
    protocol_ms_t seed_due_ms;
    uint32_t seed_tries_count;
    /* When dead members are next retried at the normal rate, and at the faster rate of a node that
     * has lost at least half of the members (contact.c). */
    protocol_ms_t heal_due_ms, eager_due_ms;
    /* Pings to live members since the last ack from any member, and when the first was sent. */
    uint32_t unanswered_count;
    protocol_ms_t unanswered_ms;
    protocol_ms_t death_ms; /* When a member was last declared dead. */
    /* The listening time (absence.c) is boot time minus the intervals in which this node could not
     * have heard its peers. These are the start of the current such interval, or `BOOT_MS_NEVER`,
     * and the total length of the earlier ones. */
    boot_ms_t deaf_since_boot_ms;
    uint64_t deaf_ms;
    bool needs_review;   /* See `member_review_absences`. */
    bool knows_downtime; /* A peer has told this node how long it was down before this run. */
    uint32_t heal_count;
    size_t contacts_count; /* Number of contact attempts in progress, used to pace new ones. */

    /* When peers began to report a different view, or `PROTOCOL_MS_NEVER`. */
    protocol_ms_t differs_since_ms;
    protocol_ms_t exchange_due_ms; /* The earliest time for the next exchange. */
    uint32_t exchange_gap_ms;      /* The current backoff between exchanges. */
    bool has_exchanged;            /* A peer has sent its list of members since the start. */
    /* The node whose push_pull is answered once its record arrives; 0 if none. */
    uint64_t reply_to;
    uint64_t sync_with; /* The node to report in `MEMBER_SYNC_WITH` once it is alive; 0 if none. */

    protocol_ms_t leave_due_ms;
    uint32_t leave_rounds_count;
    protocol_ms_t
        duplicate_due_ms;          /* Deadline for a suspected duplicate of this node to respond. */
    bool displaced;                /* This process stopped because another one uses its node key. */
    uint64_t duplicate_generation; /* The generation in the record of that suspected duplicate. */
    bool duplicate_signed; /* A validly signed record showed this node at another address. */

    struct watch watch;
    struct member_stats stats;
    struct buf scratch;
};

/* ---- protocol_time.c */
/* Advances protocol time and detects stalls. Every public function that takes the time calls this
 * first. */
void clock_enter(struct member_table *table, struct instant now);
/* Returns true shortly after this node has stalled. It may have missed responses, so it must not
 * blame its peers for their silence. */
bool clock_is_muted(const struct member_table *table);
/* After a stall, lets this node accuse peers again once a ping sent since then is acknowledged. */
void clock_unmute(struct member_table *table, protocol_ms_t ping_sent_ms);
/* Returns the probe period, scaled by the local health multiplier. */
uint32_t clock_period_ms(const struct member_table *table);
/* Lengthens `ms`, a time that was chosen for a LAN, in proportion to the member's round trip if
 * that exceeds 100 ms (proto/gossip.md 9). */
uint32_t clock_stretch_ms(const struct member_table *table, const struct entry *entry, uint32_t ms);
/* Returns how long to wait for the member's ack of one ping (T in proto/gossip.md 4.2). */
uint32_t clock_timeout_ms(const struct member_table *table, const struct entry *entry);
/* Adds `change` to the local health score, within its limits. A positive change means worse
 * health. */
void clock_health(struct member_table *table, int32_t change);
protocol_ms_t clock_due(const struct member_table *table); /* The earliest of all timers. */
protocol_ms_t clock_earlier(protocol_ms_t a, protocol_ms_t b);

/* ---- absence.c */
/* Starts measuring the absence of a dead member. The two times are 0 for a death that has just
 * happened. Otherwise they say how long the member has already been silent, and for how much of
 * that time a node was listening for it. */
void absence_begin(struct member_table *table, struct entry *entry, uint64_t silent_ms,
                   uint64_t waited_ms);
/* Returns `waited_ms` of `struct member_view`. */
uint64_t absence_waited_ms(const struct member_table *table, const struct entry *entry);
/* Leaves a stall of this process out of the listening time. */
void absence_skip_stall(struct member_table *table, uint64_t stall_ms);

/* ---- link_loss.c */
/* Updates the loss penalty of the link to a member. Call this for each of its acks before clearing
 * its `unanswered_count`, which shows whether pings were lost. */
void link_loss_note_ack(struct entry *entry, struct member_output *output);
void link_loss_forget(struct entry *entry, struct member_output *output);

/* ---- inquiry.c */
/* Starts an inquiry whose first step is due now. The member must not have one already. */
struct inquiry *inquiry_open(struct member_table *table, uint32_t slot, enum inquiry_kind kind);
/* Ends the member's inquiry, if it has one. */
void inquiry_close(struct member_table *table, uint32_t slot);
/* Sets the time of the inquiry's next step. */
void inquiry_due(struct member_table *table, struct inquiry *inquiry, protocol_ms_t due_ms);
/* Changes the inquiry's kind and resets its step. Keeps the accusers and evidence. */
void inquiry_become(struct member_table *table, struct inquiry *inquiry, enum inquiry_kind kind);
/* Adds an accuser, or notes that a known accuser's pings are now `refused`. Returns false if
 * nothing changed, because the accusation was already known or the list is full. */
bool inquiry_accuse(struct inquiry *inquiry, uint64_t accuser, bool refused);
void inquiry_run(struct member_table *table, struct inquiry *inquiry, struct member_output *output);

/* ---- suspicion_timeout.c */
/* Returns the suspicion timeout, which falls from `max_ms` to `min_ms` as `confirmations`
 * approaches `wanted` (Lifeguard 4.2). */
uint32_t suspicion_timeout_ms(uint32_t min_ms, uint32_t max_ms, uint32_t confirmations,
                              uint32_t wanted);
uint32_t suspicion_timeout_min_ms(const struct member_timing *timing, size_t live_count);
uint32_t suspicion_confirmations_wanted(size_t live_count);

/* ---- transition.c */
void change_alive(struct member_table *table, uint32_t slot, enum member_change change,
                  struct member_output *output);
/* Marks a dead member alive under its newer record. */
void change_revived(struct member_table *table, uint32_t slot, struct member_output *output);
void change_suspect(struct member_table *table, uint32_t slot, enum member_change change,
                    struct member_output *output);
void change_dead(struct member_table *table, uint32_t slot, enum member_change change,
                 struct member_output *output);
void change_left(struct member_table *table, uint32_t slot, enum member_change change,
                 struct member_output *output);
/* Allows a dead member's assignments to be taken over. */
void change_evictable(struct member_table *table, uint32_t slot, struct member_output *output);
void change_unknown(struct member_table *table, uint32_t slot, struct member_output *output);
/* Removes a dead or departed member. */
void change_forget(struct member_table *table, uint32_t slot, struct member_output *output);

/* ---- probe.c */
void probe_round(struct member_table *table, struct member_output *output);
void probe_woken(struct member_table *table);
void probe_step(struct member_table *table, struct inquiry *inquiry, struct member_output *output);
/* Starts verifying some of the members that have been silent for a probe period. */
void probe_silent_members(struct member_table *table, struct member_output *output);
/* Returns how many times the member has recently recovered from a suspicion, at most 3. */
uint32_t entry_flaps(const struct member_table *table, const struct entry *entry);

/* ---- indirect_probe.c */
enum member_verdict relay_request(struct member_table *table, uint64_t from_node,
                                  const struct address *from_address,
                                  const struct wire_ping_request *request,
                                  struct member_output *output);
/* Forwards an ack for a relayed ping. Returns false for any other ack. */
bool relay_ack(struct member_table *table, uint64_t node, const struct wire_ack *ack,
               struct member_output *output);
void relay_run(struct member_table *table, struct member_output *output);

/* ---- suspect.c */
/* Starts checking an alive member out of turn, unless a verification is already in progress. The
 * first ping is sent by the next call of `member_timer`, which becomes due at once. */
void verify_open(struct member_table *table, uint32_t slot, struct member_output *output);
void verify_step(struct member_table *table, struct inquiry *inquiry, struct member_output *output);
/* Marks the member suspect after this node's probe or verification failed. */
void suspect_enter(struct member_table *table, struct inquiry *inquiry, enum member_change change,
                   struct member_output *output);
void suspect_step(struct member_table *table, struct inquiry *inquiry,
                  struct member_output *output);
/* Recomputes the suspicion timeout after a new accuser. */
void suspect_update_deadline(struct member_table *table, struct inquiry *inquiry,
                             struct member_output *output);
void dead_step(struct member_table *table, struct inquiry *inquiry, struct member_output *output);
void suspect_spread(struct member_table *table, const struct inquiry *inquiry, uint32_t index,
                    struct member_output *output);
void refused_ping(struct member_table *table, uint32_t slot, struct member_output *output);

/* ---- contact.c */
/* Starts trying to reach an unknown or dead member. `reported_by` is the peer that sent its record,
 * or 0. */
void contact_open(struct member_table *table, uint32_t slot, uint64_t reported_by);
/* Contacts an unknown or dead member now, instead of at its next retry. */
void contact_now(struct member_table *table, uint32_t slot, uint64_t reported_by, bool is_new);
void contact_step(struct member_table *table, struct inquiry *inquiry,
                  struct member_output *output);
void heal_run(struct member_table *table, struct member_output *output);
/* Returns the deadline for `heal_run`. If there is nothing to heal there is no deadline, and
 * `heal_run` runs with the next probe. */
protocol_ms_t heal_deadline(const struct member_table *table);
void seeds_run(struct member_table *table, struct member_output *output);

/* ---- accusation.c */
enum member_verdict accuse_receive(struct member_table *table, uint64_t from_node,
                                   const struct address *from_address,
                                   const struct wire_accuse *accuse, struct member_output *output);
/* Appends an accusation if the member is suspect, dead, left or being verified. Returns whether it
 * did. */
bool accuse_put(struct member_table *table, uint32_t slot, struct buf *buf);

/* ---- record_query.c */
/* Schedules a request to `query_node` for the record of `node`, after `delay_ms`. If `accuse` is
 * not NULL, keeps it until the record arrives. */
void unknown_node_note(struct member_table *table, uint64_t node, uint64_t query_node,
                       const struct address *query_address, const struct wire_accuse *accuse,
                       uint32_t delay_ms);
/* Ends the query for a node whose current record is `known`. Returns true and the pending
 * accusation, if there is one. Keeps waiting if the accusation cites a newer record. */
bool unknown_node_resolve(struct member_table *table, const struct wire_member *known,
                          struct wire_accuse *ret_accuse);
void unknown_node_run(struct member_table *table, struct member_output *output);

/* ---- record_merge.c */
enum member_verdict record_receive(struct member_table *table, uint64_t from_node,
                                   const struct address *from_address, enum member_via via,
                                   const struct wire_member *value, struct member_output *output);

/* ---- own_record.c */
enum member_verdict self_accused(struct member_table *table, uint64_t from_node,
                                 const struct address *from_address,
                                 const struct wire_accuse *accuse, struct member_output *output);
enum member_verdict self_record(struct member_table *table, uint64_t from_node,
                                const struct address *from_address, const struct wire_member *value,
                                struct member_output *output);
/* Signs `value` and makes it this node's record. */
void self_replace(struct member_table *table, const struct wire_member *value);
/* Handles a message that was sent under this node's ID. */
enum member_verdict self_duplicate(struct member_table *table, const struct address *from_address,
                                   const struct wire_message *message,
                                   struct member_output *output);
void self_note_move(struct member_table *table, const struct wire_address *from,
                    const struct wire_address *to);
void self_run(struct member_table *table, struct member_output *output);

/* ---- push_pull.c */
void exchange_start(struct member_table *table, uint64_t node, const struct address *address,
                    struct member_output *output);
enum member_verdict exchange_receive(struct member_table *table, uint64_t from_node,
                                     const struct address *from_address,
                                     const struct wire_push_pull *push_pull,
                                     struct member_output *output);
/* Responds to the pending push_pull of `node`, now that its record has arrived. */
void exchange_record_arrived(struct member_table *table, uint64_t node,
                             struct member_output *output);
void exchange_compare(struct member_table *table, uint32_t slot, uint64_t view,
                      struct member_output *output);

/* ---- idle_connection_watch.c */
/* Ensures that the next member in the ring is watched. */
void watch_run(struct member_table *table, struct member_output *output);

/* ---- send.c */
const struct wire_member *self_value(struct member_table *table);
/* Returns the cleared scratch buffer, valid until the next call. */
struct buf *send_begin(struct member_table *table);
void send_put_self(struct member_table *table, struct buf *buf);
/* Sends a message, over a stream if it does not fit in a datagram. */
void send_message(struct member_table *table, uint64_t node, const struct address *address,
                  enum member_via via, const struct buf *buf, bool may_piggyback,
                  struct member_output *output);
void send_to(struct member_table *table, uint32_t slot, enum member_via via, const struct buf *buf,
             bool may_piggyback, struct member_output *output);
void send_ping(struct member_table *table, struct inquiry *inquiry, enum member_via via,
               struct member_output *output);
void send_ping_requests(struct member_table *table, struct inquiry *inquiry,
                        struct member_output *output);
/* Sends a member's record and any accusation against that member. */
void send_record(struct member_table *table, uint32_t slot, uint64_t node,
                 const struct address *address, enum member_via via, struct member_output *output);
/* Queues the member's record for gossip, where it replaces all queued accusations against the
 * member. */
void spread_record(struct member_table *table, uint32_t slot, struct member_output *output);

/* ---- output.c */
struct member_output_item *output_add(struct member_output *output, enum member_output_kind kind,
                                      uint64_t node);
void output_payload(struct member_output *output, struct member_output_item *item,
                    struct bytes payload);
void output_trace(struct member_output *output, enum member_output_kind kind, uint64_t node,
                  const char *format, ...) __attribute__((format(printf, 4, 5)));

#endif
