#include "routing/connection_and_memory_budget.h"

#include <netinet/in.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"

/* The listener's reserve is this fraction of each limit. That is 4,096 slots on a typical node, so
 * a new connection has time for its handshake even during a flood from its own address. */
#define RESERVE_DIVISOR 8
/* Added to each charge's stall time, so that charges that are not stalled are ranked by size. */
#define GRACE_MS 100

/* The charges of one client address in one account. It exists only while it has any. */
struct party {
    RB_ENTRY(party) in_parties, in_ranking;
    uint8_t key[16];
    struct charge_list charges; /* Oldest first, with the exception at `budget_surplus`. */
    size_t charges_count, bytes;
};

struct budget {
    struct budget_limits limits;
    struct account listener;
    RB_HEAD(accounts, account) namespaces;
    struct charge_list charges, chosen;
    size_t charges_count;
    uint64_t moves_count;
};

/* The party with the most charges comes first. Among equals, that with the oldest charge does. */
static int compare_ranks(const struct party *a, const struct party *b)
{
    if (a->charges_count != b->charges_count)
        return a->charges_count > b->charges_count ? -1 : 1;
    const uint64_t left = TAILQ_FIRST(&a->charges)->number;
    const uint64_t right = TAILQ_FIRST(&b->charges)->number;
    return left < right ? -1 : left > right;
}

TREE_GENERATE(ranking, party, in_ranking, compare_ranks)
TREE_GENERATE_BY_ARRAY(parties, party, in_parties, key)
TREE_GENERATE_BY_STRING(accounts, account, node, name)

/* ---- Accounts */

struct budget *budget_new(const struct budget_limits *limits)
{
    struct budget *budget = MEM_NEW(struct budget);
    budget->limits = *limits;
    budget->listener = (struct account){.budget = budget, .references = 1};
    TAILQ_INIT(&budget->charges);
    TAILQ_INIT(&budget->chosen);
    return budget;
}

void budget_set_limit(struct budget *budget, enum budget_kind kind, size_t bytes_max)
{
    budget->limits.bytes_max[kind] = bytes_max;
}

struct account *budget_listener(struct budget *budget)
{
    return &budget->listener;
}

struct account *budget_hold_account(struct budget *budget, const char *name)
{
    struct account key = {.budget = budget, .name = mem_strdup(name)};
    struct account *account = RB_FIND(accounts, &budget->namespaces, &key);
    if (account == NULL) {
        account = mem_dup(&key, sizeof(key));
        RB_INSERT(accounts, &budget->namespaces, account);
    } else {
        mem_free(key.name);
    }
    account_hold(account);
    return account;
}

void account_hold(struct account *account)
{
    account->references++;
}

void account_release(struct account *account)
{
    if (account == NULL || --account->references > 0)
        return;
    ASSERT(account->charges_count == 0 && account != &account->budget->listener);
    RB_REMOVE(accounts, &account->budget->namespaces, account);
    mem_free(account->name);
    mem_free(account);
}

/* ---- Charges */

bool charge_is_routed(const struct charge *charge)
{
    return charge->account != &charge->account->budget->listener;
}

static bool is_unrouted_stream(const struct charge *charge)
{
    return charge->carrier != NULL && !charge_is_routed(charge);
}

static struct party party_key(struct charge_address address)
{
    struct party party = {.charges_count = 0};
    struct in6_addr ip;
    memcpy(&ip, address.ip, sizeof(ip));
    memcpy(party.key, address.ip, IN6_IS_ADDR_V4MAPPED(&ip) ? 16 : 8);
    return party;
}

static void join_party(struct charge *charge, struct account *account,
                       struct charge_address address)
{
    struct party key = party_key(address);
    struct party *party = RB_FIND(parties, &account->parties, &key);
    if (party == NULL) {
        party = mem_dup(&key, sizeof(key));
        TAILQ_INIT(&party->charges);
        RB_INSERT(parties, &account->parties, party);
    } else {
        RB_REMOVE(ranking, &account->ranking, party);
    }
    charge->account = account;
    charge->party = party;
    charge->number = ++account->budget->moves_count;
    if (is_unrouted_stream(charge) && charge->carrier->unrouted_streams_count++ > 0)
        TAILQ_INSERT_HEAD(&party->charges, charge, in_party);
    else
        TAILQ_INSERT_TAIL(&party->charges, charge, in_party);
    party->charges_count++;
    account->charges_count++;
    RB_INSERT(ranking, &account->ranking, party);
}

static void leave_party(struct charge *charge)
{
    struct account *account = charge->account;
    struct party *party = charge->party;
    RB_REMOVE(ranking, &account->ranking, party);
    TAILQ_REMOVE(&party->charges, charge, in_party);
    if (is_unrouted_stream(charge))
        charge->carrier->unrouted_streams_count--;
    account->charges_count--;
    if (--party->charges_count > 0)
        RB_INSERT(ranking, &account->ranking, party);
    else
        mem_free(RB_REMOVE(parties, &account->parties, party));
    charge->account = NULL;
    charge->party = NULL;
}

static void change_party(struct charge *charge, struct account *account,
                         struct charge_address address)
{
    struct account *old = charge->account;
    account_hold(account);
    leave_party(charge);
    join_party(charge, account, address);
    account_release(old);
}

/* Charges a connection like its oldest routed stream, after the list of those has changed. */
static void follow_streams(struct charge *carrier)
{
    const struct charge *oldest = TAILQ_FIRST(&carrier->routed_streams);
    struct charge_address address;
    if (oldest == NULL) {
        change_party(carrier, &carrier->account->budget->listener, carrier->address);
    } else if (oldest->party != carrier->party) {
        ARRAY_COPY(address.ip, oldest->party->key);
        change_party(carrier, oldest->account, address);
    }
}

static void leave_carrier(struct charge *charge)
{
    if (charge->carrier == NULL || !charge_is_routed(charge))
        return;
    TAILQ_REMOVE(&charge->carrier->routed_streams, charge, in_carrier);
    follow_streams(charge->carrier);
}

void charge_open(struct charge *charge, struct account *account)
{
    struct budget *budget = account->budget;
    ASSERT(charge->account == NULL && charge->evict != NULL);
    ASSERT(charge->carrier == NULL || account == &budget->listener);
    TAILQ_INIT(&charge->routed_streams);
    TAILQ_INSERT_TAIL(&budget->charges, charge, in_budget);
    budget->charges_count++;
    account_hold(account);
    join_party(charge, account, charge->address);
}

void charge_move(struct charge *charge, struct account *account, struct charge_address address)
{
    struct charge *carrier = charge->carrier;
    const bool joins_carrier = carrier != NULL && account != &account->budget->listener;
    ASSERT(TAILQ_EMPTY(&charge->routed_streams));
    leave_carrier(charge);
    /* The connection moves first, so that the stream is newer and is evicted before it. */
    if (joins_carrier && TAILQ_EMPTY(&carrier->routed_streams))
        change_party(carrier, account, address);
    if (joins_carrier)
        TAILQ_INSERT_TAIL(&carrier->routed_streams, charge, in_carrier);
    change_party(charge, account, address);
}

void charge_close(struct charge *charge)
{
    struct account *account = charge->account;
    if (account == NULL)
        return;
    struct budget *budget = account->budget;
    ASSERT(TAILQ_EMPTY(&charge->routed_streams) && charge->unrouted_streams_count == 0);
    if (charge->is_chosen)
        TAILQ_REMOVE(&budget->chosen, charge, in_chosen);
    charge->is_chosen = false;
    TAILQ_REMOVE(&budget->charges, charge, in_budget);
    budget->charges_count--;
    leave_carrier(charge);
    leave_party(charge);
    account_release(account);
}

/* ---- Slots */

static size_t routed_count(const struct budget *budget)
{
    return budget->charges_count - budget->listener.charges_count;
}

static size_t routed_max(const struct budget *budget)
{
    return budget->limits.slots_max - budget->limits.slots_max / RESERVE_DIVISOR;
}

static struct account *largest_namespace(struct budget *budget)
{
    struct account *account, *largest = RB_MIN(accounts, &budget->namespaces);
    RB_FOREACH (account, accounts, &budget->namespaces)
        if (account->charges_count > largest->charges_count)
            largest = account;
    return largest;
}

bool budget_has_room(const struct budget *budget)
{
    return routed_count(budget) < routed_max(budget);
}

/* Taking a slot from someone who has only one more would merely swap the two. */
bool account_admits(struct account *account, struct charge_address address)
{
    if (budget_has_room(account->budget) ||
        largest_namespace(account->budget)->charges_count > account->charges_count + 1)
        return true;
    struct party key = party_key(address);
    const struct party *own = RB_FIND(parties, &account->parties, &key);
    const struct party *largest = RB_MIN(ranking, &account->ranking);
    return largest != NULL && largest->charges_count > (own != NULL ? own->charges_count : 0) + 1;
}

struct charge *budget_surplus(struct budget *budget)
{
    if (routed_count(budget) > routed_max(budget)) {
        struct party *party = RB_MIN(ranking, &largest_namespace(budget)->ranking);
        return TAILQ_LAST(&party->charges, charge_list);
    }
    if (budget->charges_count > budget->limits.slots_max)
        return TAILQ_FIRST(&RB_MIN(ranking, &budget->listener.ranking)->charges);
    return NULL;
}

/* ---- Memory */

void budget_clear_bytes(struct budget *budget)
{
    struct charge *charge;
    TAILQ_FOREACH (charge, &budget->charges, in_budget)
        memset(charge->bytes, 0, sizeof(charge->bytes));
}

/* Sets the `bytes` of all accounts and parties, and returns the total. */
static size_t add_up(struct budget *budget, enum budget_kind kind)
{
    struct account *account;
    struct charge *charge;
    size_t total_bytes = budget->listener.bytes = 0;
    RB_FOREACH (account, accounts, &budget->namespaces)
        account->bytes = 0;
    TAILQ_FOREACH (charge, &budget->charges, in_budget)
        charge->party->bytes = 0;
    TAILQ_FOREACH (charge, &budget->charges, in_budget) {
        charge->party->bytes += charge->bytes[kind];
        charge->account->bytes += charge->bytes[kind];
        total_bytes += charge->bytes[kind];
    }
    return total_bytes;
}

/* Returns the most that each namespace may keep, so that all together keep at most `room_bytes`.
 * What the smaller ones do not use goes to the larger ones (max-min fairness). */
static size_t fair_share_bytes(struct budget *budget, size_t room_bytes)
{
    size_t share_bytes = 0, previous_bytes;
    do {
        size_t left_bytes = room_bytes, larger_count = 0;
        struct account *account;
        RB_FOREACH (account, accounts, &budget->namespaces) {
            larger_count += account->bytes > share_bytes;
            left_bytes -= account->bytes > share_bytes ? 0 : account->bytes;
        }
        previous_bytes = share_bytes;
        if (larger_count > 0)
            share_bytes = left_bytes / larger_count;
    } while (share_bytes > previous_bytes);
    return share_bytes;
}

static bool is_preferred(const struct charge *charge)
{
    return (charge->carrier != NULL ? charge->carrier : charge)->is_preferred;
}

static int compare_scores(const void *left, const void *right)
{
    const struct charge *a = *(struct charge *const *)left, *b = *(struct charge *const *)right;
    if (is_preferred(a) != is_preferred(b))
        return is_preferred(a) ? 1 : -1;
    return a->score > b->score ? -1 : a->score < b->score;
}

/* Returns all charges, starting with the first to lose its memory. The caller frees the array.
 *
 * The first order decides among the charges of one address. Each then scores what its address still
 * holds when its turn comes, so that the address that holds the most at that moment yields. */
static struct charge **rank_charges(struct budget *budget, enum budget_kind kind, uint64_t now_ms)
{
    struct charge *charge, **ranked = MEM_NEW_ARRAY(struct charge *, budget->charges_count);
    size_t count = 0;
    TAILQ_FOREACH (charge, &budget->charges, in_budget) {
        charge->score =
            (double)charge->bytes[kind] * (double)(now_ms - charge->progress_ms + GRACE_MS);
        ranked[count++] = charge;
    }
    ARRAY_SORT(ranked, count, compare_scores);
    for (size_t i = 0; i < count; i++) {
        ranked[i]->score = (double)ranked[i]->party->bytes;
        ranked[i]->party->bytes -= ranked[i]->bytes[kind];
    }
    ARRAY_SORT(ranked, count, compare_scores);
    return ranked;
}

size_t budget_choose(struct budget *budget, enum budget_kind kind, uint64_t now_ms)
{
    const size_t bytes_max = budget->limits.bytes_max[kind], goal_bytes = bytes_max / 8 * 7;
    const size_t total_bytes = add_up(budget, kind);
    ASSERT(TAILQ_EMPTY(&budget->chosen));
    if (total_bytes <= bytes_max)
        return total_bytes;
    const size_t routed_bytes = total_bytes - budget->listener.bytes;
    const size_t listener_bytes =
        min_u64(budget->listener.bytes, max_u64(bytes_max / RESERVE_DIVISOR,
                                                goal_bytes - min_u64(routed_bytes, goal_bytes)));
    const size_t share_bytes = fair_share_bytes(budget, goal_bytes - listener_bytes);
    MEM_AUTO struct charge **ranked = rank_charges(budget, kind, now_ms);
    for (size_t i = 0, left_bytes = total_bytes; left_bytes > goal_bytes; i++) {
        ASSERT(i < budget->charges_count);
        struct charge *charge = ranked[i];
        if (charge->bytes[kind] == 0 ||
            charge->account->bytes <= (charge_is_routed(charge) ? share_bytes : listener_bytes))
            continue;
        charge->account->bytes -= charge->bytes[kind];
        left_bytes -= charge->bytes[kind];
        charge->is_chosen = true;
        TAILQ_INSERT_TAIL(&budget->chosen, charge, in_chosen);
    }
    return total_bytes;
}

struct charge *budget_take_chosen(struct budget *budget)
{
    struct charge *charge = TAILQ_FIRST(&budget->chosen);
    if (charge != NULL) {
        TAILQ_REMOVE(&budget->chosen, charge, in_chosen);
        charge->is_chosen = false;
    }
    return charge;
}
