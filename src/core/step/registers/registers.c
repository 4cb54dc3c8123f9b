/* Connects the register module to the rest of the core. The module decides what the voters agree on
 * (core/register/register.c explains how). This file supplies its network, disk and view of the
 * members, and routes each result to the client or controller that asked for it. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "controllers/lease_stops.h"
#include "controllers/volume_moves.h"
#include "model/object/binding_register.h"
#include "model/object/owner.h"
#include "shoal/leases.h"
#include "shoal/majority.h"
#include "shoal/volume_moves.h"
#include "src/core/step/members/majority.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/problems.h"
#include "src/core/step/registers/binding_registers.h"
#include "src/core/step/registers/registers.h"
#include "src/core/step/registers/roster_reset.h"
#include "src/core/step/registers/voters.h"

/* How often to check for a lost majority. This needs no timer, because probes wake the core more
 * often. */
#define MAJORITY_CHECK_MS 2000
/* The gossip key of the roster, so that a newer roster replaces a queued older one. */
#define ROSTER_GOSSIP_KEY UINT64_C(0x726f73746572)

struct registers *strong_new(const struct core_config *config)
{
    const struct registers_config registers = {.node = config->self.node,
                                               .seed = hash64_pair(config->seed, 4)};
    return registers_new(&registers);
}

/* ---- Callbacks of the register module */

/* Queues a message in the outbox, where the messages of one step to the same node share datagrams.
 * A node extends all of its leases at once, and a voter would otherwise have to handle a packet for
 * each of them. */
static void send(void *context, uint64_t node, struct bytes payload)
{
    struct core *core = context;
    datagram_outbox_add(core, node, payload);
    core->outbox.is_urgent = true;
}

static void overdue(void *context, uint64_t node)
{
    path_doubt(context, node);
}

static uint64_t persist(void *context, struct bytes key, struct bytes payload)
{
    struct core *core = context;
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_REGISTER, key, payload);
    return core->persist_sequence;
}

static void roster_changed(void *context, const struct register_roster *roster, bool foreign)
{
    struct core *core = context;
    struct wire_roster wire = register_roster_to_wire(roster);
    buf_auto_t payload = BUF_INIT;
    wire_put_roster(&payload, &wire);
    (void)gossip_enqueue(core->gossip, core->now,
                         &(struct gossip_entry){.class = GOSSIP_SYSTEM,
                                                .key = ROSTER_GOSSIP_KEY,
                                                .origin = core->node,
                                                .message = {payload.data, payload.size_bytes}});
    /* Which nodes count as permanent depends on who votes, so compute that again. */
    core->candidates_stale = true;
    control_roster_changed(core->control);
    majority_voters_changed(core);
    effects_trace(core->effects, "roster: epoch %llu, %zu voters%s%s",
                  (unsigned long long)roster->epoch, roster->voters_count,
                  register_roster_is_voter(roster, core->node) ? ", including this node" : "",
                  roster->next_count > 0 ? ", changing" : "");
    if (foreign)
        effects_warn(core->effects,
                     "ConflictLost: two separately founded clusters have merged; the leases and "
                     "registers of this node's cluster are lost (see shoal lease list)");
}

static uint64_t pick_peer(void *context)
{
    struct core *core = context;
    struct member_view views[MEMBER_PICK_MAX];
    return member_pick(core->members, 1, 0, NULL, NULL, views) == 1 ? views[0].node : 0;
}

static const enum error_code codes[REGISTER_OUTCOMES_COUNT] = {
    [REGISTER_DONE] = ERROR_NONE,       [REGISTER_CONFLICT] = ERROR_CONFLICT,
    [REGISTER_UNKNOWN] = ERROR_TIMEOUT, [REGISTER_UNAVAILABLE] = ERROR_UNAVAILABLE,
    [REGISTER_LIMIT] = ERROR_LIMIT,     [REGISTER_INVALID] = ERROR_INVALID,
};

static void put_response(struct core *core, const struct register_result *result,
                         struct buf *payload)
{
    struct wire_register_response response = {.records_count = result->records_count};
    /* The key and ballot are placeholders: the requester already knows the key, and the format
     * requires a ballot. */
    struct wire_register_record one = {.key = {(const uint8_t *)"-", 1},
                                       .promised = {.counter = 1, .node = core->node},
                                       .has_value = true,
                                       .value = result->value,
                                       .age_ms = result->age_ms};
    /* Casts away const; encoders only read. */
    memcpy(&response.records, &result->records, sizeof(response.records));
    if (result->has_value) {
        response.records = &one;
        response.records_count = 1;
    }
    if (response.records_count > WIRE_REGISTER_RESPONSE_RECORDS_COUNT_MAX)
        response.records_count = WIRE_REGISTER_RESPONSE_RECORDS_COUNT_MAX;
    if (result->holds_until_boot_ms > core->now.boot_ms)
        response.valid_ms = result->holds_until_boot_ms - core->now.boot_ms;
    const struct register_roster *roster = registers_roster(core->registers);
    if (roster->epoch != 0) {
        response.has_roster = true;
        response.roster = register_roster_to_wire(roster);
    }
    wire_register_response_encode(&response, payload);
}

/* ID bits for this node's own register and lease requests. Client request IDs are small. */
#define OWN_REGISTER (UINT64_C(1) << 63)
#define OWN_LEASE    (UINT64_C(1) << 62)
#define OWN_ROSTER   (OWN_REGISTER | OWN_LEASE)

static void deliver_register_response(struct core *core, const struct register_result *result)
{
    struct control_register_response response = {.number = result->id & ~OWN_REGISTER,
                                                 .value = result->value.body,
                                                 .sequence = result->value.sequence,
                                                 .age_ms = result->age_ms,
                                                 .ballot = result->ballot,
                                                 .code = codes[result->outcome],
                                                 .message = result->text};
    if (result->outcome == REGISTER_DONE)
        response.kind = CONTROL_REGISTER_WRITTEN;
    else if (result->outcome == REGISTER_CONFLICT)
        response.kind = CONTROL_REGISTER_CONFLICT;
    control_on_register_response(core->control, &response, core->now.boot_ms);
}

/* Parses the node ID at the start of a pod lease's holder string
 * (core/controllers/leases/renewal_and_expiry.c). Returns 0 if there is none. */
static uint64_t node_of(struct bytes holder)
{
    uint64_t node = 0;
    size_t count = holder.size_bytes < 16 ? holder.size_bytes : 16;
    return model_node_id_parse((const char *)holder.data, count, &node) == count ? node : 0;
}

/* Returns the name of the lease holder's node, even if that node is dead. Returns `holder` if the
 * node is unknown. */
static struct bytes holder_name(const struct core *core, struct bytes holder)
{
    struct member_view view;
    bool known = member_find(core->members, node_of(holder), &view) && view.record != NULL;
    return known && view.record->name.size_bytes > 0 ? view.record->name : holder;
}

static void deliver_lease_response(struct core *core, const struct register_result *result)
{
    struct control_lease_response response = {.ticket = result->id & ~OWN_LEASE};
    if (result->outcome == REGISTER_DONE) {
        response.outcome = CONTROL_LEASE_GRANTED;
        response.token = result->value.lease.token;
        response.duration_ms = result->value.lease.duration_ms;
        response.until_boot_ms = result->holds_until_boot_ms;
        response.ballot = result->ballot;
    } else if (result->outcome == REGISTER_CONFLICT) {
        response.outcome = CONTROL_LEASE_TAKEN;
        if (result->has_value && result->value.has_lease)
            response.holder = holder_name(core, result->value.lease.holder);
    }
    control_on_lease_response(core->control, &response, core->now.boot_ms);
}

/* Receives the result of `confirm_roster`. */
static void leaving_roster_confirmed(struct core *core, bool confirmed)
{
    struct leave *leave = &core->leave;
    leave->querying = false;
    /* A former voter may leave only once a majority of the new voters has the new roster on disk,
     * which a successful read proves. A node that never voted has read only to learn of a roster
     * that might include it, and may leave even if the read failed. */
    leave->confirmed = confirmed || !leave->voted;
    if (leave->confirmed)
        leave->check_boot_ms = core->now.boot_ms;
}

static void reply(void *context, const struct register_result *result)
{
    struct core *core = context;
    if (result->id == OWN_ROSTER) {
        leaving_roster_confirmed(core, result->outcome == REGISTER_DONE);
        return;
    }
    if ((result->id & OWN_REGISTER) != 0) {
        deliver_register_response(core, result);
        return;
    }
    if ((result->id & OWN_LEASE) != 0) {
        deliver_lease_response(core, result);
        return;
    }
    buf_auto_t payload = BUF_INIT, advice = BUF_INIT;
    put_response(core, result, &payload);
    if (result->outcome == REGISTER_UNAVAILABLE && majority_rejects_writes(core))
        roster_reset_advise(core, &advice);
    effects_reply(core->effects, result->id, codes[result->outcome], bytes_of_buf(&payload), "%s%s",
                  result->text, buf_text(&advice));
}

/* How long a lease must have been expired or released before its register is deleted
 * (proto/registers.md 6.5). This can be short, because nothing is lost: the ballot floor keeps the
 * key's next fencing token above the last one. */
#define IDLE_MS 60000

static bool is_obsolete(void *context, const struct register_idle *idle)
{
    const struct core *core = context;
    if (core->config.safe_mode)
        return false;
    if (!idle->value->has_lease)
        return bindings_is_obsolete(core, idle->key, idle->value->body);
    if (register_pool_of(idle->key) != REGISTER_POOL_LEASES)
        return idle->age_ms >= IDLE_MS;
    return (idle->crowded && idle->age_ms >= IDLE_MS) ||
           core_lease_is_orphaned(core, idle->key, idle->value);
}

static struct register_output output_of(struct core *core)
{
    return (struct register_output){.context = core,
                                    .send = send,
                                    .overdue = overdue,
                                    .persist = persist,
                                    .reply = reply,
                                    .roster_changed = roster_changed,
                                    .peer = pick_peer,
                                    .members = voters_list_members,
                                    .is_obsolete = is_obsolete};
}

/* ---- Requests to the register module */

static void submit(struct core *core, const struct register_request *request)
{
    struct register_output output = output_of(core);
    struct register_request keyed = *request;
    char key[MODEL_BINDING_KEY_CHARS_MAX + 1];
    if (request->verb != REGISTER_LIST && model_binding_register_key(request->key, key))
        keyed.key = bytes_of_string(key);
    registers_submit(core->registers, core->now, &keyed, &output);
}

void strong_write(void *context, const struct control_register_write *write)
{
    const struct register_request register_request = {.id = write->number | OWN_REGISTER,
                                                      .verb = REGISTER_WRITE,
                                                      .key = bytes_of_string(write->name),
                                                      .body = write->value,
                                                      .check_sequence = true,
                                                      .sequence = write->sequence,
                                                      .age_ms_min = write->age_ms_min,
                                                      .preserves_lease = write->preserves_lease};
    submit(context, &register_request);
}

bool strong_restore(struct core *core, struct bytes key, struct bytes payload)
{
    return registers_restore(core->registers, core->now, key, payload);
}

void strong_start(struct core *core)
{
    struct register_output output = output_of(core);
    control_roster_changed(core->control);
    registers_start(core->registers, core->now, core->alone_at_start, &output);
}

static void reply_to_reset(struct core *core, uint64_t request, bool is_done, const char *why)
{
    reply(core, &(struct register_result){.id = request,
                                          .outcome = is_done ? REGISTER_DONE : REGISTER_CONFLICT,
                                          .text = why});
}

/* A newer roster may arrive during the check, so every call judges the reset again. */
static void continue_reset(struct core *core)
{
    struct pending_reset *reset = &core->pending_reset;
    struct register_output output = output_of(core);
    buf_auto_t why = BUF_INIT;
    if (!reset->is_waiting)
        return;
    const enum roster_check_outcome outcome =
        roster_reset_is_safe(core, bytes_of_buf(&reset->off), &why)
            ? roster_check_continue(core, &reset->check, &why)
            : ROSTER_CHECK_FAILED;
    if (outcome == ROSTER_CHECK_RUNNING)
        return;
    reset->is_waiting = false;
    if (outcome == ROSTER_CHECK_DONE) {
        sole_voter_confirm(core);
        registers_reset(core->registers, core->now, &output);
    }
    reply_to_reset(core, reset->request, outcome == ROSTER_CHECK_DONE, buf_text(&why));
}

/* The request's body lists the nodes that are off for good. */
static void begin_reset(struct core *core, const struct core_request *request)
{
    struct pending_reset *reset = &core->pending_reset;
    if (reset->is_waiting) {
        reply_to_reset(core, request->id, false, "this node is already taking over. Try again");
        return;
    }
    reset->is_waiting = true;
    reset->request = request->id;
    buf_clear(&reset->off);
    buf_append_bytes(&reset->off, request->body);
    roster_check_begin(core, &reset->check);
    continue_reset(core);
}

bool strong_receive(struct core *core, uint64_t node, const struct wire_message *message)
{
    struct register_output output = output_of(core);
    if (!core->started)
        return true;
    const bool is_taken = registers_receive(core->registers, core->now, node, message, &output);
    if (is_taken && message->type == WIRE_MESSAGE_ROSTER) {
        sole_voter_heard(core, node);
        roster_check_heard(&core->pending_reset.check, node);
        continue_reset(core);
    }
    return is_taken;
}

void strong_persisted(struct core *core)
{
    struct register_output output = output_of(core);
    registers_persisted(core->registers, core->now, core->persisted_sequence, &output);
}

bool strong_has_majority(const struct core *core)
{
    return voters_have_majority(core, VOTER_STABLE_MS);
}

bool strong_sees_majority(const struct core *core)
{
    return voters_have_majority(core, 0);
}

static void report_voter_problems(struct core *core)
{
    bool is_lost = !core->config.safe_mode && !core_is_locked_out(core) &&
                   swim_start_hold_over(core) && !voters_have_majority(core, 0);
    const char *key = is_lost ? control_leased_cronjob(core->store) : NULL;
    buf_auto_t message = BUF_INIT, lost = BUF_INIT;
    if (key != NULL)
        buf_printf(
            &message,
            "no majority of the voters is reachable, so CronJobs that forbid overlaps or retries, "
            "such as %.60s, cannot run; bring the voters back (see shoal lease list)",
            strchr(key, '/') + 1);
    if (is_lost && registers_roster(core->registers)->epoch != 0) {
        buf_printf(&lost, "%smost writes fail and pods with leases stop",
                   core->sole_voter.state == SOLE_VOTER_WAITING ? "" : "most voters are down, so ");
        roster_reset_advise(core, &lost);
    }
    problems_set(core, "NoMajority", PROBLEM_ERROR, buf_text(&lost));
    problems_set(core, "CronJobsBlocked", PROBLEM_ERROR, buf_text(&message));
    problems_set(core, "VolumeMoveStuck", PROBLEM_ERROR, control_stuck_move(core->control));
    problems_set(core, "LeaseNotRenewed", PROBLEM_WARNING,
                 control_lease_stops(core->control, core->now.boot_ms));
    core->majority_check_boot_ms = core->now.boot_ms + MAJORITY_CHECK_MS;
}

static void log_voter_notice(struct core *core)
{
    buf_auto_t notice = BUF_INIT;
    core_voter_notice(core, &notice);
    if (notice.size_bytes > 0 && !core->has_voter_notice)
        effects_trace(core->effects, "%s", buf_text(&notice));
    core->has_voter_notice = notice.size_bytes > 0;
}

void strong_timer(struct core *core)
{
    struct register_output output = output_of(core);
    if (core->majority_check_boot_ms <= core->now.boot_ms) {
        report_voter_problems(core);
        log_voter_notice(core);
    }
    sole_voter_timer(core);
    continue_reset(core);
    registers_timer(core->registers, core->now, &output);
}

/* Timeout of the controllers' register requests. It is shorter than a client's, so that a lost
 * request is retried soon. An extension retries by itself, and may wait longer for slow nodes. */
#define CONTROL_TIMEOUT_MS 2000

void strong_lease(struct core *core, const struct control_lease_request *request)
{
    static const enum register_verb verbs[] = {[CONTROL_LEASE_ACQUIRE] = REGISTER_ACQUIRE,
                                               [CONTROL_LEASE_RENEW] = REGISTER_RENEW,
                                               [CONTROL_LEASE_RELEASE] = REGISTER_RELEASE,
                                               [CONTROL_LEASE_EXTEND] = REGISTER_EXTEND};
    const struct register_request register_request = {
        .id = request->ticket | OWN_LEASE,
        .verb = verbs[request->verb],
        .key = request->name,
        .holder = request->holder,
        .token = request->token,
        .duration_ms = request->duration_ms,
        .joins = request->verb == CONTROL_LEASE_ACQUIRE || request->verb == CONTROL_LEASE_RELEASE,
        .ballot = request->ballot,
        .timeout_ms = request->verb == CONTROL_LEASE_EXTEND ? 0 : CONTROL_TIMEOUT_MS};
    submit(core, &register_request);
}

/* Checks that a majority of the current roster responds, and so has that roster on disk. */
static void confirm_roster(struct core *core)
{
    static const char key[] = REGISTER_PROBE_KEY;
    struct register_output output = output_of(core);
    const struct register_request register_request = {
        .id = OWN_ROSTER,
        .verb = REGISTER_READ,
        .key = {(const uint8_t *)key, sizeof(key) - 1},
        .timeout_ms = CONTROL_TIMEOUT_MS};
    registers_submit(core->registers, core->now, &register_request, &output);
}

#define HANDOVER_CHECK_MS 250

bool strong_hand_over(struct core *core)
{
    struct leave *leave = &core->leave;
    bool votes = register_roster_has(registers_roster(core->registers), core->node);
    leave->check_boot_ms = core->now.boot_ms + HANDOVER_CHECK_MS;
    leave->voted = leave->voted || votes;
    leave->confirmed = leave->confirmed && !votes;
    if (votes) {
        registers_review_roster(core->registers, core->now);
    } else if (!leave->confirmed && !leave->querying) {
        leave->querying = true;
        confirm_roster(core);
    }
    return leave->confirmed;
}

uint64_t strong_voter_lineage(const struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    /* Setting the lowest bit keeps the hash distinct from 0. */
    return roster->resets == 0 || !core_is_voter(core)
               ? 0
               : hash64_pair(roster->origin, roster->resets) | 1;
}

bool strong_is_alone(const struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    return core->expected_count == 1 && roster->voters_count == 1 && roster->next_count == 0 &&
           core_is_voter(core) && core->sole_voter.state != SOLE_VOTER_WAITING;
}

bool core_is_voter(const struct core *core)
{
    return register_roster_is_voter(registers_roster(core->registers), core->node);
}

void strong_request(struct core *core, const struct core_request *request)
{
    static const enum register_verb verbs[] = {
        [CORE_REGISTER_READ] = REGISTER_READ,    [CORE_REGISTER_LIST] = REGISTER_LIST,
        [CORE_REGISTER_WRITE] = REGISTER_WRITE,  [CORE_LEASE_ACQUIRE] = REGISTER_ACQUIRE,
        [CORE_LEASE_RENEW] = REGISTER_RENEW,     [CORE_LEASE_RELEASE] = REGISTER_RELEASE,
        [CORE_LEASE_REPLACE] = REGISTER_REPLACE, [CORE_REGISTER_DELETE] = REGISTER_DELETE,
    };
    const struct core_register_request *strong = request->strong;
    ASSERT(request->strong != NULL);
    ASSERT(request->id < OWN_LEASE);
    if (strong->verb == CORE_ROSTER_RESET) {
        begin_reset(core, request);
        return;
    }
    const struct register_request register_request = {
        .id = request->id,
        .verb = verbs[strong->verb],
        .key = {(const uint8_t *)request->key, strlen(request->key)},
        .body = request->body,
        .holder = strong->holder,
        .token = strong->token,
        .duration_ms = strong->duration_ms,
        .check_sequence = strong->check_sequence,
        .sequence = strong->sequence,
        .object = strong->object,
        .overrides = strong->overrides,
        .age_ms_min = strong->age_ms_min,
    };
    submit(core, &register_request);
}
