/* Connects the register module (strong registers and leases) to the rest of the core. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "brain_internal.h"
#include "shoal/volume_moves.h"

/* See proto/registers.md 4.3. The first outlasts an agent's startup and a flapping link. The second
 * outlasts a reboot, after which a voter returns with its promises. */
#define VOTER_STABLE_MS 5000
#define VOTER_GONE_MS   300000
/* How often a lost majority is reported. Probes wake the core more often than this. */
#define MAJORITY_LOOK_MS 2000
/* The gossip key of the roster, so that a newer roster replaces a queued older one. */
#define ROSTER_RUMOUR UINT64_C(0x726f73746572)

struct registers *strong_new(const struct brain_config *config)
{
    const struct registers_config registers = {.node = config->self.node,
                                               .seed = hash64_pair(config->seed, 4)};
    return registers_new(&registers);
}

/* ---- callbacks of the register module */

static void send(void *context, uint64_t node, struct bytes payload)
{
    tell(context, node, payload);
}

static uint64_t persist(void *context, struct bytes key, struct bytes payload)
{
    struct brain *brain = context;
    effects_persist(brain->effects, ++brain->persist_sequence, EFFECT_TABLE_REGISTER, key, payload);
    return brain->persist_sequence;
}

static void roster_changed(void *context, const struct register_roster *roster, bool foreign)
{
    struct brain *brain = context;
    struct wire_roster wire = register_roster_to_wire(roster);
    struct buf payload = BUF_INIT;
    wire_put_roster(&payload, &wire);
    (void)gossip_enqueue(brain->gossip, brain->now,
                         &(struct gossip_news){.class = GOSSIP_SYSTEM,
                                               .key = ROSTER_RUMOUR,
                                               .origin = brain->node,
                                               .message = {payload.data, payload.size_bytes}});
    buf_fini(&payload);
    effects_trace(brain->effects, "roster: epoch %llu, %zu voters%s%s",
                  (unsigned long long)roster->epoch, roster->voters_count,
                  register_roster_is_voter(roster, brain->node) ? ", including this node" : "",
                  roster->next_count > 0 ? ", changing" : "");
    if (foreign)
        effects_trace(brain->effects,
                      "ConflictLost: two separately founded clusters have merged; the leases and "
                      "registers of this node's cluster are lost (see shoal lease list)");
}

static uint64_t pick_peer(void *context)
{
    struct brain *brain = context;
    struct member_view views[MEMBER_PICK_MAX];
    return member_pick(brain->members, 1, 0, NULL, NULL, views) == 1 ? views[0].node : 0;
}

static bool is_stable(const struct brain *brain, const struct member_view *view)
{
    return view->status == MEMBER_ALIVE &&
           brain->now.boot_ms - view->since_boot_ms >= VOTER_STABLE_MS;
}

static bool was_replaced(const struct brain *brain, const struct member_view *voter)
{
    return register_roster_is_voter(registers_roster(brain->registers), voter->node) &&
           swim_has_successor(brain, voter, VOTER_STABLE_MS);
}

static const struct register_member *list_members(void *context, size_t *ret_count)
{
    struct brain *brain = context;
    size_t count = member_count(brain->members);
    if (count > brain->voters_to_be_capacity) {
        brain->voters_to_be_capacity = count * 2;
        brain->voters_to_be = mem_realloc(brain->voters_to_be, brain->voters_to_be_capacity,
                                          sizeof(*brain->voters_to_be));
    }
    for (size_t i = 0; i < count; i++) {
        struct member_view view;
        member_at(brain->members, i, &view);
        uint64_t for_ms = brain->now.boot_ms - view.since_boot_ms;
        struct bytes zone = view.record == NULL ? (struct bytes){.data = NULL} : view.record->zone;
        bool live = view.status == MEMBER_ALIVE || view.status == MEMBER_SUSPECT;
        brain->voters_to_be[i] = (struct register_member){
            .node = view.node,
            .zone_hash = zone.size_bytes == 0 ? 0 : hash64(zone.data, zone.size_bytes, 0),
            .outdated = capacity_is_outdated(brain, &view),
            .live = live,
            .stable = is_stable(brain, &view),
            .gone = view.status == MEMBER_LEFT || (live && leaving_is_announced(view.record)) ||
                    (view.status == MEMBER_DEAD && for_ms >= VOTER_GONE_MS) ||
                    (!live && was_replaced(brain, &view)),
        };
    }
    /* New nodes that have met only each other must not found a second roster. */
    bool may_found_wrongly =
        brain->bootstrap.pending && registers_roster(brain->registers)->epoch == 0;
    *ret_count = may_found_wrongly ? 0 : count;
    return brain->voters_to_be;
}

static const enum error_code codes[REGISTER_OUTCOMES_COUNT] = {
    [REGISTER_DONE] = ERROR_NONE,       [REGISTER_CONFLICT] = ERROR_CONFLICT,
    [REGISTER_UNKNOWN] = ERROR_TIMEOUT, [REGISTER_UNAVAILABLE] = ERROR_UNAVAILABLE,
    [REGISTER_LIMIT] = ERROR_LIMIT,     [REGISTER_INVALID] = ERROR_INVALID,
};

static void put_answer(struct brain *brain, const struct register_result *result,
                       struct buf *payload)
{
    struct wire_register_answer answer = {.records_count = result->records_count};
    /* The requester knows the key of a single register. The ballot is required but has no meaning
     * here. */
    struct wire_register_record one = {.key = {(const uint8_t *)"-", 1},
                                       .promised = {.counter = 1, .node = brain->node},
                                       .has_value = true,
                                       .value = result->value,
                                       .age_ms = result->age_ms};
    memcpy(&answer.records, &result->records, sizeof(answer.records)); /* Encoders only read. */
    if (result->has_value) {
        answer.records = &one;
        answer.records_count = 1;
    }
    if (answer.records_count > WIRE_REGISTER_ANSWER_RECORDS_COUNT_MAX)
        answer.records_count = WIRE_REGISTER_ANSWER_RECORDS_COUNT_MAX;
    if (result->holds_until_boot_ms > brain->now.boot_ms)
        answer.holds_ms = result->holds_until_boot_ms - brain->now.boot_ms;
    const struct register_roster *roster = registers_roster(brain->registers);
    if (roster->epoch != 0) {
        answer.has_roster = true;
        answer.roster = register_roster_to_wire(roster);
    }
    wire_register_answer_encode(&answer, payload);
}

/* ID bits for this node's own register and lease requests. Client request IDs are small. */
#define OWN_QUESTION (UINT64_C(1) << 63)
#define OWN_LEASE    (UINT64_C(1) << 62)
#define OWN_ROSTER   (OWN_QUESTION | OWN_LEASE)

static void answer_own(struct brain *brain, const struct register_result *result)
{
    struct control_answer answer = {.number = result->id & ~OWN_QUESTION,
                                    .value = result->value.body,
                                    .sequence = result->value.sequence};
    if (result->outcome == REGISTER_DONE)
        answer.kind = CONTROL_ANSWER_WRITTEN;
    else if (result->outcome == REGISTER_CONFLICT)
        answer.kind = CONTROL_ANSWER_CONFLICT;
    control_register_answered(brain->control, &answer, brain->now.boot_ms);
}

/* Parses the node ID at the start of a pod lease's holder (control/leases.c). Returns 0 if there is
 * none. */
static uint64_t node_of(struct bytes holder)
{
    uint64_t node = 0;
    for (size_t i = 0; i < 16 && i < holder.size_bytes; i++) {
        const char *digits = "0123456789abcdef";
        const char *digit = strchr(digits, holder.data[i]);
        if (digit == NULL || *digit == '\0')
            return 0;
        node = node << 4 | (uint64_t)(digit - digits);
    }
    return node;
}

/* Returns the name of the holder's node, even a dead one, or else the holder itself. */
static struct bytes holder_name(const struct brain *brain, struct bytes holder)
{
    struct member_view view;
    bool known = member_find(brain->members, node_of(holder), &view) && view.record != NULL;
    return known && view.record->name.size_bytes > 0 ? view.record->name : holder;
}

static void answer_lease(struct brain *brain, const struct register_result *result)
{
    struct control_lease_answer answer = {.ticket = result->id & ~OWN_LEASE};
    if (result->outcome == REGISTER_DONE) {
        answer.outcome = CONTROL_LEASE_GRANTED;
        answer.token = result->value.lease.token;
        answer.until_boot_ms = result->holds_until_boot_ms;
    } else if (result->outcome == REGISTER_CONFLICT) {
        answer.outcome = CONTROL_LEASE_TAKEN;
        if (result->has_value && result->value.has_lease)
            answer.holder = holder_name(brain, result->value.lease.holder);
    }
    if (answer.ticket != 0)
        control_leased(brain->control, &answer, brain->now.boot_ms);
}

static void reply(void *context, const struct register_result *result)
{
    struct brain *brain = context;
    if (result->id == OWN_ROSTER) {
        leaving_roster_confirmed(brain, result->outcome == REGISTER_DONE);
        return;
    }
    if (bindings_take_answer(brain, result))
        return;
    if ((result->id & OWN_QUESTION) != 0) {
        answer_own(brain, result);
        return;
    }
    if ((result->id & OWN_LEASE) != 0) {
        answer_lease(brain, result);
        return;
    }
    struct buf payload = BUF_INIT;
    put_answer(brain, result, &payload);
    effects_reply(brain->effects, result->id, codes[result->outcome],
                  (struct bytes){payload.data, payload.size_bytes}, "%s", result->text);
    buf_fini(&payload);
}

/* See proto/registers.md 6.5. Nothing of a workload's lease must outlast it except the token, which
 * the ballot floor preserves. A Lease object stays visible to its clients for much longer. */
#define IDLE_MS       60000
#define LEASE_IDLE_MS (UINT64_C(24) * 3600 * 1000)

/* Returns true if the namespace in "leases/NAMESPACE/NAME" was deleted after the Lease was last
 * renewed. */
static bool outlived_namespace(const struct brain *brain, const struct register_idle *idle)
{
    char key[REGISTER_KEY_BYTES_MAX + 16];
    const char *name = (const char *)idle->key.data + strlen("leases/");
    const char *end = memchr(name, '/', idle->key.size_bytes - strlen("leases/"));
    (void)snprintf(key, sizeof(key), "namespaces//%.*s", end != NULL ? (int)(end - name) : 0, name);
    uint64_t deleted_hlc = store_last_deletion(brain->store, key);
    return deleted_hlc != 0 && (store_raw_object(brain->store, key) == NULL ||
                                hlc_wall_ms(deleted_hlc) >= idle->value->lease.renewed_wall_ms);
}

static bool is_obsolete(void *context, const struct register_idle *idle)
{
    const struct brain *brain = context;
    if (brain->config.safe_mode)
        return false;
    if (!idle->value->has_lease)
        return bindings_is_obsolete(brain, idle->key, idle->value->body);
    if (register_pool_of(idle->key) != REGISTER_POOL_LEASES)
        return idle->age_ms >= IDLE_MS;
    return idle->age_ms >= (idle->crowded ? IDLE_MS : LEASE_IDLE_MS) ||
           outlived_namespace(brain, idle);
}

static struct register_output output_of(struct brain *brain)
{
    return (struct register_output){.context = brain,
                                    .send = send,
                                    .persist = persist,
                                    .reply = reply,
                                    .roster_changed = roster_changed,
                                    .peer = pick_peer,
                                    .members = list_members,
                                    .is_obsolete = is_obsolete};
}

/* ---- requests to the register module */

static void submit(struct brain *brain, const struct register_request *request)
{
    struct register_output output = output_of(brain);
    if (!bindings_submit(brain, request, &output))
        registers_submit(brain->registers, brain->now, request, &output);
}

void strong_write(void *context, uint64_t number, const char *name, struct bytes value,
                  uint64_t sequence)
{
    const struct register_request asked = {.id = number | OWN_QUESTION,
                                           .verb = REGISTER_WRITE,
                                           .key = {(const uint8_t *)name, strlen(name)},
                                           .body = value,
                                           .check_sequence = true,
                                           .sequence = sequence};
    submit(context, &asked);
}

bool strong_restore(struct brain *brain, struct bytes key, struct bytes payload)
{
    return registers_restore(brain->registers, brain->now, key, payload);
}

void strong_start(struct brain *brain)
{
    struct register_output output = output_of(brain);
    registers_start(brain->registers, brain->now, brain->alone_at_start, &output);
}

bool strong_receive(struct brain *brain, uint64_t node, const struct wire_message *message)
{
    struct register_output output = output_of(brain);
    return !brain->started ||
           registers_receive(brain->registers, brain->now, node, message, &output);
}

void strong_persisted(struct brain *brain)
{
    struct register_output output = output_of(brain);
    registers_persisted(brain->registers, brain->now, brain->persisted_sequence, &output);
}

/* A voter that has returned counts only after `settled_ms`. */
static bool has_majority(const struct brain *brain, uint64_t settled_ms)
{
    const struct register_roster *roster = registers_roster(brain->registers);
    size_t count = 0;
    for (size_t i = 0; i < roster->voters_count; i++) {
        struct member_view view;
        count += member_find(brain->members, roster->voters[i], &view) &&
                 (view.self || view.status == MEMBER_SUSPECT ||
                  (view.status == MEMBER_ALIVE &&
                   view.since_boot_ms + settled_ms <= brain->now.boot_ms));
    }
    return count * 2 > roster->voters_count;
}

bool strong_has_majority(const struct brain *brain)
{
    return has_majority(brain, VOTER_STABLE_MS);
}

static void report_lost_majority(struct brain *brain)
{
    bool is_lost =
        !brain->config.safe_mode && swim_start_hold_over(brain) && !has_majority(brain, 0);
    const char *key = is_lost ? control_leased_cronjob(brain->store) : NULL;
    struct buf message = BUF_INIT;
    if (key != NULL)
        buf_printf(
            &message,
            "no majority of the voters is reachable, so CronJobs with concurrencyPolicy Forbid, "
            "such as %.60s, cannot run; bring the voters back (see shoal lease list)",
            strchr(key, '/') + 1);
    problems_set(brain, "NoMajority", PROBLEM_ERROR,
                 is_lost && registers_roster(brain->registers)->epoch != 0
                     ? "most voters are down, so leases cannot be granted and volumes cannot be "
                       "bound or moved. Bring them back. If they are permanently lost, for example "
                       "reinstalled, run `shoal lease reset --voters-are-lost`"
                     : NULL);
    problems_set(brain, "CronJobsBlocked", PROBLEM_ERROR, buf_text(&message));
    buf_fini(&message);
    brain->majority_look_boot_ms = brain->now.boot_ms + MAJORITY_LOOK_MS;
}

void strong_timer(struct brain *brain)
{
    struct register_output output = output_of(brain);
    if (brain->majority_look_boot_ms <= brain->now.boot_ms)
        report_lost_majority(brain);
    registers_timer(brain->registers, brain->now, &output);
    bindings_continue(brain, &output);
}

/* Shorter than a client's timeout, so that a retry does not wait for a lost request. */
#define CONTROL_TIMEOUT_MS 2000

void strong_lease(struct brain *brain, const struct control_lease_request *request)
{
    static const enum register_verb verbs[] = {[CONTROL_LEASE_ACQUIRE] = REGISTER_ACQUIRE,
                                               [CONTROL_LEASE_RENEW] = REGISTER_RENEW,
                                               [CONTROL_LEASE_RELEASE] = REGISTER_RELEASE};
    struct register_output output = output_of(brain);
    const struct register_request asked = {.id = request->ticket | OWN_LEASE,
                                           .verb = verbs[request->verb],
                                           .key = request->name,
                                           .holder = request->holder,
                                           .token = request->token,
                                           .duration_ms = request->duration_ms,
                                           .timeout_ms = CONTROL_TIMEOUT_MS};
    registers_submit(brain->registers, brain->now, &asked, &output);
}

void strong_confirm_roster(struct brain *brain)
{
    static const char key[] = REGISTER_PROBE_KEY;
    struct register_output output = output_of(brain);
    const struct register_request asked = {.id = OWN_ROSTER,
                                           .verb = REGISTER_READ,
                                           .key = {(const uint8_t *)key, sizeof(key) - 1},
                                           .timeout_ms = CONTROL_TIMEOUT_MS};
    registers_submit(brain->registers, brain->now, &asked, &output);
}

uint64_t brain_roster_lineage(const struct brain *brain)
{
    const struct register_roster *roster = registers_roster(brain->registers);
    return roster->resets == 0 ? 0 : hash64_pair(roster->origin, roster->resets) | 1;
}

bool brain_is_voter(const struct brain *brain)
{
    return register_roster_is_voter(registers_roster(brain->registers), brain->node);
}

void strong_request(struct brain *brain, const struct brain_request *request)
{
    static const enum register_verb verbs[] = {
        [BRAIN_REGISTER_READ] = REGISTER_READ,    [BRAIN_REGISTER_LIST] = REGISTER_LIST,
        [BRAIN_REGISTER_WRITE] = REGISTER_WRITE,  [BRAIN_LEASE_ACQUIRE] = REGISTER_ACQUIRE,
        [BRAIN_LEASE_RENEW] = REGISTER_RENEW,     [BRAIN_LEASE_RELEASE] = REGISTER_RELEASE,
        [BRAIN_LEASE_REPLACE] = REGISTER_REPLACE, [BRAIN_REGISTER_DELETE] = REGISTER_DELETE,
    };
    const struct brain_register_request *strong = request->strong;
    struct register_output output = output_of(brain);
    ASSERT(strong != NULL && request->id < BINDINGS_LOOKUP);
    if (strong->verb == BRAIN_ROSTER_RESET) {
        registers_reset(brain->registers, brain->now, &output);
        reply(brain,
              &(struct register_result){.id = request->id, .outcome = REGISTER_DONE, .text = ""});
        return;
    }
    const struct register_request asked = {
        .id = request->id,
        .verb = verbs[strong->verb],
        .key = {(const uint8_t *)request->key, strlen(request->key)},
        .body = request->body,
        .holder = strong->holder,
        .token = strong->token,
        .duration_ms = strong->duration_ms,
        .check_sequence = strong->check_sequence,
        .sequence = strong->sequence,
    };
    submit(brain, &asked);
}
