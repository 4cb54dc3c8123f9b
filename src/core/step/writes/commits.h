/* Coordinated writes (proto/commits.md). The *origin* is the node that received the client's
 * request. It builds the next version of the object, and the key's coordinator accepts that version
 * only if it follows the newest one. */
#ifndef SHOAL_STEP_WRITES_COMMITS_H
#define SHOAL_STEP_WRITES_COMMITS_H

#include "src/core/step/core_internal.h"
#include "src/core/step/members/majority.h"
#include "src/core/step/writes/announcements.h"
#include "store/proposals.h"

/* The coordinator, its successor, and one more node that is read after a membership change. */
#define PREFERRED_MAX 3
/* Those, the voters, and the nodes that a handover finds to have been the coordinator. */
#define LISTED_MAX (PREFERRED_MAX + ROSTER_TARGETS_MAX + 3)
/* Sets of positions in a preference list. */
#define POSITION_COORDINATOR 1u
#define POSITIONS_FIRST_TWO  3u
/* How often one write can be proposed, each time to a new coordinator. */
#define STAMPS_MAX 4

struct preferred {
    uint64_t node, generation;
};

/* The first live nodes in a key's rendezvous order, and in a commit also the other nodes that it
 * asks. It is never empty. */
struct preference_list {
    struct preferred nodes[LISTED_MAX];
    size_t count;
    size_t preferred_count; /* How many of them were chosen by the key. */
};

/* One write can be proposed several times, to different coordinators. These are the only fields
 * that differ between its proposals. */
struct stamp {
    uint64_t hlc, precedence;
};

enum commit_phase {
    COMMIT_NEW,
    COMMIT_FETCHING,
    COMMIT_ANNOUNCING, /* Only for a deletion. */
    COMMIT_PROPOSING,
    COMMIT_REPLICATING, /* The write is in this node's store from here on. */
    COMMIT_DECIDED,     /* Only the acknowledgment of the disks is missing. */
    COMMIT_FINISHED,
};

struct commit {
    struct core_request request; /* Points to the next four fields. */
    char *key, *companion_key;
    uint8_t *request_body;
    uint8_t precondition_uid[16];
    boot_ms_t begin_boot_ms;

    enum commit_phase phase;
    struct preference_list list;
    /* The counters of the same names in `struct commits` when `list` was computed. If they have
     * changed since, `list` is outdated. */
    uint64_t changes, absences;
    bool is_current; /* This node has merged the coordinator's version of the key. */
    /* The last fetch asked all nodes that may have writes which a new coordinator lacks
     * (`commit_begin_handover`). */
    bool fetched;

    uint64_t poll; /* The poll of the voters that it waits for, or 0. */
    boot_ms_t
        announced_boot_ms; /* When the voters were first told of a deletion, or BOOT_MS_NEVER. */
    /* An object and its status are separate keys, and each is the other's *companion*. This is the
     * version of the companion that the request has seen. A resumed deletion may lower the value in
     * `request`, so the original is kept here. */
    uint64_t companion_hlc;
    /* If the companion is a status, the hash of its body at that version; otherwise 0. */
    uint64_t status_hash;
    bool is_resumed; /* The request's body is the proposal that another origin has announced. */

    /* The current exchange of messages. */
    uint64_t round;
    unsigned int required, answered, waiting; /* Sets of positions in `list`. */
    bool needs_quorum;                        /* A quorum of the voters must respond too. */
    uint32_t sends_count;
    boot_ms_t round_boot_ms, send_boot_ms;
    enum wire_commit_verdict verdict; /* For a proposal, once `waiting` is 0. */
    uint64_t responder;

    struct store_proposal proposal;
    uint64_t base_precedence; /* The precedence of the version that `proposal` follows. */
    /* The versions under which `proposal` was sent, oldest first. */
    struct stamp stamps[STAMPS_MAX];
    size_t stamps_count;
    bool lost_coordinator; /* A coordinator was replaced before it gave a verdict on `proposal`. */
    /* The highest precedence that was proposed to such a coordinator, or 0. */
    uint64_t undecided_precedence;
    struct buf body;    /* The body of `proposal`, if finalizers made it differ from the request. */
    struct buf deleted; /* The payload of the reply, if `proposal` is a deletion. */

    /* Replaces the acknowledgment if it has a code. Otherwise its message is a warning. */
    struct error decision;
    bool is_acknowledged;
    struct error acknowledgment;
    struct buf payload;
};

/* A member that has just become live. */
struct arrival {
    uint64_t node;
    boot_ms_t boot_ms;
};

struct commits {
    struct arrival *arrivals; /* Oldest first. */
    size_t arrivals_count, arrivals_capacity;
    struct majority majority;
    struct announcements announcements;
    struct commit **items;
    size_t count, capacity;
    size_t body_bytes;
    uint64_t last_round;
    uint64_t changes;  /* How often the live nodes or the voters have changed. */
    uint64_t absences; /* Rises whenever peers may have declared this node dead. */
    boot_ms_t changed_boot_ms;
    /* Until then, this node's version of any object may be an apply that is going to lose. It is on
     * a minority that rejects deletions, or has had no time to catch up since. */
    boot_ms_t doubt_boot_ms;
    bool is_in_trail; /* See `commits_enter_trail`. */
};

/* ---- commits.c */
struct commits *commits_new(const struct core_config *config, struct instant now);
void commits_free(struct commits *commits);
/* Returns false if this node decides the write by itself. */
bool commits_are_needed(struct core *core, const struct core_request *request);
/* Returns true while a restarted node may lack members or writes that it is about to learn of. */
bool commits_are_starting(const struct core *core);
int commits_begin(struct core *core, const struct core_request *request, struct error *error);
/* A deletion is announced to the voters before it is proposed, so that they can finish it if its
 * origin fails. This records the announcement on this node, if it is a voter itself. */
void commit_announce_here(struct core *core, const struct commit *commit);
/* Handles CORE_FETCH, a read that first gets the key's newest version from other nodes. */
void commits_fetch(struct core *core, const struct core_request *request);
void commits_take_result(struct core *core, const struct wire_commit_result *result);
/* Repeats at once the requests that wait for `node`. */
void commits_resend_to(struct core *core, uint64_t node);
/* Sends the reply that acknowledges a write, as soon as the write is decided. */
void commits_reply(struct core *core, uint64_t request, enum error_code code, struct bytes payload,
                   const char *message);
/* Attributes a crash in the rest of this step to the request that writes `key`. Such a write is
 * never stored, so its version cannot be quarantined (docs/adr/0051). */
void commits_enter_trail(struct core *core, const char *key);
/* Runs at the end of every step. */
void commits_leave_trail(struct core *core);
void commits_settle(struct core *core);
boot_ms_t commits_deadline(const struct core *core);
void commits_validate(const struct core *core);

/* ---- commit_rounds.c */
/* Changes the phase. Asserts that the transition is legal, and what the new phase requires. */
void commit_enter(struct commit *commit, enum commit_phase phase);
/* Starts an exchange with the nodes at the positions `required`, other than this node. */
void commit_begin_round(struct core *core, struct commit *commit, enum commit_phase phase,
                        unsigned int required, bool needs_quorum);
/* Starts a fetch from every node that may have a write which a new coordinator lacks. */
void commit_begin_handover(struct core *core, struct commit *commit);
void commit_take_result(struct core *core, struct commit *commit,
                        const struct wire_commit_result *result);

/* ---- commit_steps.c */
/* Advances the commit until it has to wait for a message. */
void commit_advance(struct core *core, struct commit *commit);
/* Returns true if the write deletes its object, as far as is known. */
bool commit_deletes(const struct commit *commit);
/* Returns true for a fetch that succeeds even if no other node responds. */
bool commit_is_optional(const struct commit *commit);
/* Decides the write on this node, without waiting for any other. */
void commit_decide_locally(struct core *core, struct commit *commit);
/* Stops waiting, and tells the client whether the write may have taken effect. */
void commit_give_up(struct core *core, struct commit *commit);

/* Fails a write because this node does not see the voters' majority. */
void commit_reject(struct core *core, struct commit *commit);

/* ---- acks.c */
/* Notes that `node` has decided the request, so its own confirmation is not essential. */
void acks_set_coordinator(struct core *core, uint64_t request, uint64_t node);

/* ---- coordinator.c */
/* Copies a key from a message into `text`. Returns NULL if it is empty. */
const char *coordinator_key_text(struct bytes key, char text[static WIRE_OBJECT_KEY_BYTES_MAX + 1]);
/* Returns `key`, or for a status the key of its object, `companion_key`, which may be NULL. */
const char *coordinator_object_key(const char *key, const char *companion_key);
/* Returns the key's preference list, whose first node is its coordinator. A status gets the list of
 * its object, so that one node decides the writes of both. */
struct preference_list coordinator_list(const struct core *core, const char *key,
                                        const char *companion_key);
/* Returns the key's *incumbent*, or 0: the first live node in the key's order, leaving out those
 * that have only just become live. It was the coordinator before they arrived, and may still be
 * accepting writes. */
uint64_t coordinator_incumbent(const struct core *core, const char *key, const char *companion_key);
/* Appends the node, unless it is listed or not live, or the list is full. */
void coordinator_add_node(const struct core *core, struct preference_list *list, uint64_t node);
/* Appends the live voters that the list lacks. */
void coordinator_add_voters(const struct core *core, struct preference_list *list);
/* Returns the node's position as a bit, or 0 if it is not listed. */
unsigned int coordinator_position(const struct preference_list *list, uint64_t node);
/* Notes that keys may have new coordinators, so that waiting writes compute their lists again.
 * `arrived` is the member that has become live or has restarted, or 0. */
void coordinator_members_changed(struct core *core, uint64_t arrived);
/* Checks whether this process was paused or had to refute an accusation. Peers may then have
 * declared it dead and chosen other coordinators, so that is handled like a change of the
 * members. */
void coordinator_note_absences(struct core *core);
/* Returns true if the coordinator of a key may lack writes that its predecessor accepted. */
bool coordinator_may_be_new(const struct core *core);
void coordinator_take(struct core *core, uint64_t sender, const struct wire_commit *commit);
void coordinator_take_result(struct core *core, uint64_t sender,
                             const struct wire_commit_result *result);

/* ---- requests.c: the parts of a write */
/* Returns true if the request is based on an outdated companion. That is the status of the object
 * that it writes, or the object of the status that it writes. */
bool request_has_old_companion(const struct core *core, const struct core_request *request);
/* Returns true if the request has an outdated companion, or if this node's version of the key is
 * not the one on which the request is based. */
bool request_is_outdated(const struct core *core, const struct core_request *request);
/* Translates the request for the store. `ret_write` may point into `body`. */
int request_prepare(struct core *core, const struct core_request *request,
                    struct store_request *ret_write, struct buf *body, struct error *error);
/* Appends the payload of the reply to a write that deletes the object `deleted`. */
void request_put_deleted(const struct core_request *request, const struct store_object *deleted,
                         const struct buf *body, struct buf *payload);
/* Orphans the dependents or stops the pod, if the deletion asks for that. `record` is the written
 * version as a message. */
void request_follow_up(struct core *core, const struct core_request *request,
                       const uint8_t uid[static 16], struct bytes record);
/* Propagates the change that a client of this node made, whose version is at most `hlc`. */
void request_publish(struct core *core, const struct core_request *request,
                     const struct store_change *change, const uint8_t uid[static 16], uint64_t hlc,
                     struct bytes record);
/* Replies once `record` is on as many disks as the request asks for. That is only this node's disk
 * if too many replies are already waiting. See `acks_add` for the other arguments. */
void request_acknowledge(struct core *core, const struct core_request *request, struct buf *payload,
                         const struct buf *record, bool is_decided);
/* Performs the whole write against this node's store. */
void request_write_locally(struct core *core, const struct core_request *request);

#endif
