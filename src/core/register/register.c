/* Linearizable registers and leases. This file has the module's entry points: lifecycle, message
 * dispatch, and the validation and limits of requests. Section numbers refer to proto/registers.md.
 *
 * Most of Shoal's state stays writable on both sides of a partition, and is merged afterward. That
 * cannot work for a lease or a volume's binding, where a second winner means two writers on the
 * same data. Each of those is a register, which changes only with the consent of a majority of a
 * few nodes, the voters.
 *
 * THE ALGORITHM
 *
 * Each key is an independent instance of CASPaxos (Rystsov 2018, arXiv 1802.07000). There is no
 * leader and no log. Any node is the proposer of its own operations (proposer.c), and every voter
 * is an acceptor (acceptor.c). An operation takes two rounds:
 *
 * 1. Prepare. The proposer sends a new ballot to all voters. An acceptor that has seen no ballot as
 *    high promises to reject lower ones, and returns the value that it accepted last.
 * 2. Accept. Once a quorum has promised, the proposer takes the returned value with the highest
 *    ballot, applies the operation to it (change_function.c), and sends the result to all voters.
 *    The result is chosen once a quorum has accepted it.
 *
 * Any two quorums share an acceptor, so the first round of an operation sees every value that was
 * chosen before, and stops every slower proposer with a lower ballot.
 *
 * INVARIANTS
 *
 * - An acceptor's promised ballot never decreases, and its accepted ballot is never above it.
 * - A promise, a value and the roster are on disk before a response reveals them. Responses wait
 *   for that in send_when_persisted().
 * - A ballot carries at most one value.
 * - A quorum is counted over the roster, never over the nodes that appear alive, and consists of
 *   votes from one epoch.
 * - An operation takes effect at most once, however often it is retried.
 * - The sequence numbers and fencing tokens of a key never decrease, even across a deletion.
 * - A holder stops relying on its lease before another node can take it because of its age,
 *   provided that no clock drifts by more than 1% (change_function.c).
 *
 * DEPARTURES FROM THE PAPER
 *
 * - Reads. The paper reads by writing the value back unchanged, which costs two disk writes and
 *   aborts concurrent writers. Here a read first queries the acceptors without a ballot. If a
 *   quorum reports the same accepted ballot, that value is chosen and the read is complete (3.3).
 * - Retries. A value names the operation that wrote it. A proposer whose accept round failed can
 *   therefore recognize its own value later, instead of applying the change twice (3.4).
 * - Ballots. Proposers keep nothing on disk, and may repeat a ballot after a restart. In return, an
 *   acceptor promises each ballot only once (3.1). The paper's optimization that sends the next
 *   prepare along with an accept is not used.
 * - Membership. The paper has an administrator add or remove one acceptor at a time. Here the
 *   voters replace themselves, any number at once, through a joint roster as in Raft. Each roster
 *   has an epoch, which is also the high part of its ballots (4.2, roster_change_steps.c).
 * - Deletion. Before it frees a register, the paper's collector must reach every proposer. Here any
 *   node is a proposer, and some are usually down. Each acceptor instead keeps one ballot floor for
 *   all the keys that it has freed (6.2, garbage_collection.c).
 * - Leases are not in the paper. Acceptors report how long they have had a value, and the change
 *   function uses that age to decide whether a lease has expired (5.2). A holder can also extend
 *   its lease in one round without a disk write (5.5, attempt.c).
 * - The paper assumes that a majority survives, with its disks. Here a voter whose disk was damaged
 *   abstains until the others have copied all registers (4.8). After the loss of a majority, an
 *   administrator can reset the voters, which may lose chosen values (4.6). */
#include "register/register.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/core/register/register_internal.h"

/* Enough for the lists of one received page. */
#define ARENA_BYTES_MAX ((size_t)1 << 20)

struct bytes bytes_copy(struct bytes bytes)
{
    if (bytes.size_bytes == 0)
        return (struct bytes){.data = NULL};
    return (struct bytes){.data = mem_dup(bytes.data, bytes.size_bytes),
                          .size_bytes = bytes.size_bytes};
}

void bytes_free(struct bytes bytes)
{
    void *data = NULL;
    memcpy(&data, &bytes.data, sizeof(data));
    mem_free(data);
}

struct registers *registers_new(const struct registers_config *config)
{
    ASSERT(config->node != 0);
    struct registers *registers = MEM_NEW(struct registers);
    registers->config = *config;
    if (registers->config.registers_max == 0)
        registers->config.registers_max = REGISTERS_MAX_DEFAULT;
    prng_seed(&registers->prng, config->seed);
    wire_arena_init(&registers->arena, ARENA_BYTES_MAX);
    registers->query_due_boot_ms = BOOT_MS_NEVER;
    registers->driver.due_boot_ms = BOOT_MS_NEVER;
    return registers;
}

void registers_free(struct registers *registers)
{
    if (registers == NULL)
        return;
    for (size_t i = 0; i < registers->operations_count; i++)
        operation_free(registers->operations[i]);
    for (size_t i = 0; i < registers->waiting_count; i++)
        bytes_free(registers->waiting[i].payload);
    mem_free(registers->waiting);
    records_free(registers);
    bytes_free(registers->collector.cursor);
    driver_clear(&registers->driver);
    buf_fini(&registers->inbox);
    wire_arena_fini(&registers->arena);
    mem_free(registers);
}

/* Records a ballot counter, so that this node's next ballot is higher. */
void note_counter(struct registers *registers, uint64_t counter)
{
    /* This node's next ballot must belong to its own epoch, or acceptors would drop it. A counter
     * from a later epoch is therefore ignored. */
    if (counter > registers->counter_seen && counter >> EPOCH_SHIFT <= registers->roster.epoch)
        registers->counter_seen = counter;
}

/* ---- Sending */

void send_now(struct registers *registers, uint64_t to, const struct buf *payload)
{
    struct bytes bytes = {.data = payload->data, .size_bytes = payload->size_bytes};
    if (to == registers->config.node)
        buf_append_bytes(&registers->inbox, bytes);
    else
        registers->output->send(registers->output->context, to, bytes);
}

/* Sends a response once the disk write `sequence` is durable. An acceptor that responded earlier
 * could crash and forget a vote that a proposer has already counted. If too many responses are
 * waiting, this one is dropped, which the proposer treats like a lost packet. */
void send_when_persisted(struct registers *registers, uint64_t to, uint64_t operation,
                         uint64_t sequence, struct buf *payload)
{
    if (sequence <= registers->persisted_sequence) {
        send_now(registers, to, payload);
        return;
    }
    if (registers->waiting_count >= WAITING_MAX)
        return;
    if (registers->waiting_count == 0 ||
        registers->pending_due_boot_ms > registers->now.boot_ms + PENDING_MS)
        registers->pending_due_boot_ms = registers->now.boot_ms + PENDING_MS;
    MEM_GROW(registers->waiting, registers->waiting_count, registers->waiting_capacity);
    struct waiting *waiting = &registers->waiting[registers->waiting_count++];
    *waiting = (struct waiting){.sequence = sequence, .to = to, .operation = operation};
    waiting->payload.data = buf_take(payload, &waiting->payload.size_bytes);
}

void registers_set_disk_faulty(struct registers *registers, bool is_faulty)
{
    registers->has_faulty_disk = is_faulty;
}

void registers_set_abstaining(struct registers *registers, bool abstains)
{
    registers->abstains = abstains;
}

bool registers_has_lost_votes(const struct registers *registers)
{
    return registers->has_lost_votes;
}

/* Notifies the proposers whose responses are waiting for this node's disk (3.3). Without that, they
 * would assume a lost message and retry, and each retry would add another write to the disk's
 * queue. A faulty disk may never finish, so its node stays silent and lets the proposers time
 * out. */
static void report_pending(struct registers *registers)
{
    if (registers->now.boot_ms < registers->pending_due_boot_ms)
        return;
    registers->pending_due_boot_ms = registers->now.boot_ms + PENDING_PERIOD_MS;
    if (registers->has_faulty_disk)
        return;
    for (size_t i = 0; i < registers->waiting_count; i++) {
        const struct waiting *waiting = &registers->waiting[i];
        buf_auto_t payload = BUF_INIT;
        wire_put_register_pending(&payload,
                                  &(struct wire_register_pending){.operation = waiting->operation});
        send_now(registers, waiting->to, &payload);
    }
}

/* Sends the waiting responses whose disk writes have become durable. */
static void release(struct registers *registers)
{
    size_t kept_count = 0;
    for (size_t i = 0; i < registers->waiting_count; i++) {
        struct waiting *waiting = &registers->waiting[i];
        if (waiting->sequence > registers->persisted_sequence) {
            registers->waiting[kept_count++] = *waiting;
            continue;
        }
        if (waiting->to == registers->config.node)
            buf_append(&registers->inbox, waiting->payload.data, waiting->payload.size_bytes);
        else
            registers->output->send(registers->output->context, waiting->to, waiting->payload);
        bytes_free(waiting->payload);
    }
    registers->waiting_count = kept_count;
}

/* ---- Receiving */

static bool take_roster(struct registers *registers, const struct wire_roster *wire)
{
    struct register_roster roster;
    if (!register_roster_of_wire(wire, &roster))
        return false;
    if (register_roster_supersedes(&roster, &registers->roster))
        roster_adopt(registers, &roster);
    return true;
}

static bool requests_vote(const struct wire_message *message)
{
    return message->type == WIRE_MESSAGE_REGISTER_PREPARE ||
           message->type == WIRE_MESSAGE_REGISTER_ACCEPT ||
           message->type == WIRE_MESSAGE_REGISTER_EXTEND ||
           message->type == WIRE_MESSAGE_REGISTER_LIST;
}

static bool take(struct registers *registers, uint64_t from, const struct wire_message *message)
{
    /* An acceptor that may have forgotten its votes (4.8), or that may have been replaced while it
     * was off (4.6), must not count toward any quorum. It behaves as if it were down. The node can
     * still propose. */
    if ((registers->abstains || registers->has_lost_votes) && requests_vote(message))
        return true;
    switch (message->type) {
    case WIRE_MESSAGE_REGISTER_PREPARE:
        acceptor_prepare(registers, from, &message->as.register_prepare);
        return true;
    case WIRE_MESSAGE_REGISTER_ACCEPT:
        acceptor_accept(registers, from, &message->as.register_accept);
        return true;
    case WIRE_MESSAGE_REGISTER_EXTEND:
        acceptor_extend(registers, from, &message->as.register_extend);
        return true;
    case WIRE_MESSAGE_REGISTER_PENDING:
        proposer_pending(registers, from, &message->as.register_pending);
        return true;
    case WIRE_MESSAGE_REGISTER_LIST:
        acceptor_list(registers, from, &message->as.register_list);
        return true;
    case WIRE_MESSAGE_REGISTER_FORGET:
        acceptor_forget(registers, &message->as.register_forget);
        return true;
    case WIRE_MESSAGE_REGISTER_PROMISE:
        proposer_promise(registers, from, &message->as.register_promise);
        return true;
    case WIRE_MESSAGE_REGISTER_ACCEPTED:
        proposer_accepted(registers, from, &message->as.register_accepted);
        return true;
    case WIRE_MESSAGE_REGISTER_REJECT:
        proposer_rejected(registers, from, &message->as.register_reject);
        return true;
    case WIRE_MESSAGE_REGISTER_PAGE:
        listing_page(registers, from, &message->as.register_page);
        return true;
    case WIRE_MESSAGE_ROSTER:
        return take_roster(registers, &message->as.roster);
    case WIRE_MESSAGE_ROSTER_QUERY:
        roster_take_query(registers, from, &message->as.roster_query);
        return true;
    default:
        return false;
    }
}

/* Processes this node's messages to itself. This terminates because each message causes at most one
 * more round, and retries wait for a timer. */
static void settle(struct registers *registers)
{
    while (registers->inbox.size_bytes > 0) {
        buf_auto_t inbox = registers->inbox;
        registers->inbox = BUF_INIT;
        struct bytes rest = {.data = inbox.data, .size_bytes = inbox.size_bytes};
        while (rest.size_bytes > 0) {
            struct wire_message message;
            size_t consumed_bytes = 0;
            wire_arena_reset(&registers->arena);
            ASSERT(wire_message_decode(rest, &registers->arena, &message, &consumed_bytes) ==
                   WIRE_OK);
            (void)take(registers, registers->config.node, &message);
            rest.data += consumed_bytes;
            rest.size_bytes -= consumed_bytes;
        }
    }
}

static void enter(struct registers *registers, struct instant now, struct register_output *output)
{
    ASSERT(now.boot_ms >= registers->now.boot_ms);
    registers->now = now;
    registers->output = output;
    wire_arena_reset(&registers->arena);
}

static void leave(struct registers *registers)
{
    settle(registers);
    registers->output = NULL;
}

bool registers_receive(struct registers *registers, struct instant now, uint64_t from,
                       const struct wire_message *message, struct register_output *output)
{
    enter(registers, now, output);
    bool taken = from != registers->config.node && take(registers, from, message);
    leave(registers);
    return taken;
}

/* ---- Lifecycle */

bool registers_restore(struct registers *registers, struct instant now, struct bytes key,
                       struct bytes payload)
{
    struct wire_roster roster;
    registers->now = now;
    wire_arena_reset(&registers->arena);
    if (key.size_bytes > 0 && key.data[0] == 'k')
        return records_restore(registers, payload);
    if (bytes_equal_string(key, REGISTER_LOSS_KEY)) {
        registers->has_lost_votes = true;
        registers->is_loss_accepted = bytes_equal_string(payload, REGISTER_LOSS_ACCEPTED);
        return true;
    }
    return key.size_bytes == 1 && key.data[0] == 'r' &&
           wire_roster_decode(payload, &registers->arena, &roster) == WIRE_OK &&
           register_roster_of_wire(&roster, &registers->roster);
}

void registers_start(struct registers *registers, struct instant now, bool alone,
                     struct register_output *output)
{
    ASSERT(!registers->started);
    enter(registers, now, output);
    registers->started = true;
    registers->start_boot_ms = registers->roster_boot_ms = now.boot_ms;
    registers->driver.due_boot_ms = now.boot_ms + DRIVER_PERIOD_MS;
    registers->query_due_boot_ms = now.boot_ms + QUERY_FAST_MS;
    registers->roster_notified = true; /* A restored roster was already reported. */
    if (alone && registers->roster.epoch == 0 &&
        (!registers->has_lost_votes || registers->is_loss_accepted))
        roster_bootstrap(registers);
    leave(registers);
}

void registers_persisted(struct registers *registers, struct instant now, uint64_t sequence,
                         struct register_output *output)
{
    enter(registers, now, output);
    if (sequence > registers->persisted_sequence) {
        registers->persisted_sequence = sequence;
        release(registers);
        roster_notify(registers);
    }
    leave(registers);
}

static bool is_valid(const struct register_request *request)
{
    bool lists = request->verb == REGISTER_LIST;
    if (request->key.size_bytes > REGISTER_KEY_BYTES_MAX ||
        (request->key.size_bytes == 0 && !lists) ||
        request->body.size_bytes > REGISTER_BODY_BYTES_MAX ||
        (request->body.size_bytes == 0 && request->verb == REGISTER_WRITE) ||
        request->object.size_bytes > WIRE_LEASE_OBJECT_BYTES_MAX ||
        (request->overrides && !request->check_sequence) ||
        request->holder.size_bytes > REGISTER_HOLDER_BYTES_MAX || !wire_is_text(request->key) ||
        !wire_is_text(request->holder) || (!lists && is_roster_key(request->key)))
        return false;
    if (request->verb == REGISTER_EXTEND)
        return register_pool_of(request->key) == REGISTER_POOL_SYSTEM &&
               request->duration_ms <= REGISTER_LEASE_MS_MAX;
    bool wants = request->verb == REGISTER_ACQUIRE ||
                 (request->verb == REGISTER_REPLACE && request->holder.size_bytes > 0);
    return !wants ||
           (request->holder.size_bytes > 0 && request->duration_ms >= REGISTER_LEASE_MS_MIN &&
            request->duration_ms <= REGISTER_LEASE_MS_MAX);
}

static void reject_request(struct registers *registers, uint64_t id, enum register_outcome outcome,
                           const char *text)
{
    struct register_result result = {.id = id, .outcome = outcome, .text = text};
    registers->output->reply(registers->output->context, &result);
}

/* Any tenant can send Lease API requests. They may use only part of the operation slots, so that a
 * flood of them cannot block the renewals that keep pods running. Lists have a lower limit, because
 * each can hold all registers in memory. */
#define LEASE_OPERATIONS_MAX (REGISTER_OPERATIONS_MAX * 3 / 4)
#define LEASE_LISTS_MAX      16

static bool has_capacity(const struct registers *registers, const struct register_request *request)
{
    size_t lists_count = 0;
    if (register_pool_of(request->key) != REGISTER_POOL_LEASES)
        return true;
    for (size_t i = 0; i < registers->operations_count; i++)
        lists_count += registers->operations[i]->verb == REGISTER_LIST;
    return registers->operations_count < LEASE_OPERATIONS_MAX &&
           (request->verb != REGISTER_LIST || lists_count < LEASE_LISTS_MAX);
}

/* Returns true if `ballot` was obtained under the current roster, which an extension requires
 * (5.5). The epoch alone does not show that, because the roster of a concurrent reset or of another
 * cluster can have the same epoch. The ballot therefore also records how many rosters this node had
 * adopted. */
static bool is_current(const struct registers *registers, const struct wire_chosen_ballot *ballot)
{
    return ballot->counter != 0 && ballot->counter >> EPOCH_SHIFT == registers->roster.epoch &&
           ballot->roster_number == registers->stats.rosters;
}

void registers_submit(struct registers *registers, struct instant now,
                      const struct register_request *request, struct register_output *output)
{
    ASSERT(request->id != 0 && registers->started);
    enter(registers, now, output);
    struct operation *operation = NULL;
    if (!is_valid(request)) {
        reject_request(registers, request->id, REGISTER_INVALID,
                       "a key must be 1 to 253 bytes of UTF-8, a value 1 to 512 bytes, a holder 1 "
                       "to 128 bytes of UTF-8, and a lease 1 to 600 seconds");
    } else if (request->verb == REGISTER_EXTEND && !is_current(registers, &request->ballot)) {
        reject_request(registers, request->id, REGISTER_CONFLICT, "the voters have changed");
    } else if (!has_capacity(registers, request) ||
               (operation = operation_new(registers, (int)request->verb, request->key,
                                          request->body, request->timeout_ms)) == NULL) {
        reject_request(
            registers, request->id, REGISTER_LIMIT,
            "too many consensus register operations are in progress on this node; try again");
    } else {
        operation->request = request->id;
        operation->holder = bytes_copy(request->holder);
        operation->object = bytes_copy(request->object);
        operation->overrides = request->overrides;
        operation->token = request->token;
        operation->duration_ms = request->duration_ms;
        operation->check_sequence = request->check_sequence;
        operation->sequence = request->sequence;
        operation->age_ms_min = request->age_ms_min;
        operation->preserves_lease = request->preserves_lease;
        operation->joins = request->joins;
        operation->known = request->ballot;
        operation_begin(registers, operation);
    }
    leave(registers);
}

void registers_reset(struct registers *registers, struct instant now,
                     struct register_output *output)
{
    enter(registers, now, output);
    roster_reset(registers);
    leave(registers);
}

void registers_timer(struct registers *registers, struct instant now,
                     struct register_output *output)
{
    enter(registers, now, output);
    if (registers->started) {
        report_pending(registers);
        proposer_timer(registers);
        roster_timer(registers);
        collector_timer(registers);
    }
    leave(registers);
}

boot_ms_t registers_deadline(const struct registers *registers)
{
    if (!registers->started)
        return BOOT_MS_NEVER;
    boot_ms_t deadline_ms = roster_deadline(registers);
    if (collector_deadline(registers) < deadline_ms)
        deadline_ms = collector_deadline(registers);
    if (registers->waiting_count > 0 && registers->pending_due_boot_ms < deadline_ms)
        deadline_ms = registers->pending_due_boot_ms;
    for (size_t i = 0; i < registers->operations_count; i++) {
        const struct operation *operation = registers->operations[i];
        boot_ms_t due_ms = operation->due_boot_ms < operation->give_up_boot_ms
                               ? operation->due_boot_ms
                               : operation->give_up_boot_ms;
        deadline_ms = due_ms < deadline_ms ? due_ms : deadline_ms;
    }
    return deadline_ms;
}

const struct register_roster *registers_roster(const struct registers *registers)
{
    return &registers->roster;
}

void registers_stats(const struct registers *registers, struct registers_stats *ret_stats)
{
    *ret_stats = registers->stats;
    ret_stats->records = registers->records_count;
    ret_stats->operations = registers->operations_count;
    ret_stats->waiting = registers->waiting_count;
}

void registers_validate(const struct registers *registers)
{
    register_roster_validate(&registers->roster);
    records_validate(registers);
    ASSERT(registers->operations_count <= REGISTER_OPERATIONS_MAX &&
           registers->waiting_count <= WAITING_MAX);
    ASSERT(registers->inbox.size_bytes == 0);
    for (size_t i = 0; i < registers->operations_count; i++) {
        const struct operation *operation = registers->operations[i];
        ASSERT(operation->phase == PHASE_WAITING || operation->epoch == registers->roster.epoch);
    }
}
