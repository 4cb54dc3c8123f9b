#include "tests/sim/src/registers/linearizability.h"

#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"

#define STATES_MAX ((size_t)1 << 20)

/* Flag bits in `state.sequence`. With either flag, the other bits are only a lower bound. ABSENT:
 * the register has no value. UNNUMBERED: no operation has observed the value's sequence yet. */
#define ABSENT     (UINT64_C(1) << 63)
#define UNNUMBERED (UINT64_C(1) << 62)

struct state {
    uint64_t done;     /* Bit i is set if operation i has happened. */
    uint64_t sequence; /* Determines the value's tag; see `numbers_agree`. */
};

struct search {
    const struct linear_operation *operations;
    size_t count;
    uint64_t wanted; /* Bit mask of the completed operations, which must all be linearized. */
    bool jumps;      /* Sequences may skip values; see `LINEAR_JUMP_MIN`. */
    struct state *seen;
    size_t seen_count, seen_capacity;
};

static bool equal(const struct state *a, const struct state *b)
{
    return a->done == b->done && a->sequence == b->sequence;
}

static void insert(struct state *table, size_t capacity, const struct state *state)
{
    size_t at = (size_t)hash64_pair(state->done, state->sequence) & (capacity - 1);
    while (table[at].done != UINT64_MAX && !equal(&table[at], state))
        at = (at + 1) & (capacity - 1);
    table[at] = *state;
}

static struct state *new_table(size_t capacity)
{
    struct state *table = MEM_NEW_ARRAY(struct state, capacity);
    for (size_t i = 0; i < capacity; i++)
        /* UINT64_MAX marks an empty slot. No stored state has all bits set. */
        table[i].done = UINT64_MAX;
    return table;
}

/* Marks the state as visited. Returns false if it already was. */
static bool remember(struct search *search, const struct state *state)
{
    size_t mask = search->seen_capacity - 1;
    size_t at = (size_t)hash64_pair(state->done, state->sequence) & mask;
    for (; search->seen[at].done != UINT64_MAX; at = (at + 1) & mask)
        if (equal(&search->seen[at], state))
            return false;
    search->seen[at] = *state;
    if (++search->seen_count * 2 < search->seen_capacity)
        return true;
    struct state *larger = new_table(search->seen_capacity * 2);
    for (size_t i = 0; i < search->seen_capacity; i++)
        if (search->seen[i].done != UINT64_MAX)
            insert(larger, search->seen_capacity * 2, &search->seen[i]);
    mem_free(search->seen);
    search->seen = larger;
    search->seen_capacity *= 2;
    return true;
}

static bool is_maybe(const struct linear_operation *operation)
{
    return operation->kind == LINEAR_MAYBE || operation->kind == LINEAR_MAYBE_DELETE;
}

/* Returns true if a read in `state` could observe `sequence` (0 means no value). Records the
 * observed sequence in `state`. */
static bool shows(struct state *state, uint64_t sequence)
{
    if ((state->sequence & ABSENT) != 0)
        return sequence == 0;
    if ((state->sequence & UNNUMBERED) != 0 && sequence > (state->sequence & ~UNNUMBERED))
        state->sequence = sequence;
    return state->sequence == sequence;
}

static void advance(struct state *state, bool jumps)
{
    if ((state->sequence & ABSENT) == 0)
        state->sequence++;
    else
        state->sequence = jumps ? (state->sequence & ~ABSENT) | UNNUMBERED : 1;
}

/* Applies an operation to the model. Returns false if it is impossible in this state. */
static bool apply(const struct linear_operation *operation, struct state *state, bool jumps)
{
    if (operation->kind == LINEAR_READ)
        return shows(state, operation->sequence);
    if (operation->checks && !shows(state, operation->expected))
        return false;
    if (operation->kind == LINEAR_WRITE || operation->kind == LINEAR_MAYBE) {
        advance(state, jumps);
        return is_maybe(operation) || shows(state, operation->sequence);
    }
    bool present = (state->sequence & ABSENT) == 0;
    state->sequence = (state->sequence & ~UNNUMBERED) | ABSENT;
    return present;
}

/* Returns the earliest return time of the operations not in `done`. The next operation to apply
 * must have been called by then. */
static uint64_t first_return(const struct search *search, uint64_t done)
{
    uint64_t first_us = LINEAR_NO_RESPONSE;
    for (size_t i = 0; i < search->count; i++)
        if ((done >> i & 1) == 0 && search->operations[i].return_us < first_us)
            first_us = search->operations[i].return_us;
    return first_us;
}

/* Returns true if an equivalent, earlier write with an unknown outcome has not been applied yet.
 * The search tries only the earliest such write, because each additional one would double the
 * number of states. */
static bool has_earlier_equivalent(const struct search *search, uint64_t done, size_t index)
{
    const struct linear_operation *operation = &search->operations[index];
    for (size_t i = 0; i < search->count; i++) {
        const struct linear_operation *other = &search->operations[i];
        if (i == index || (done >> i & 1) != 0 || other->kind != operation->kind ||
            other->checks != operation->checks ||
            (other->checks && other->expected != operation->expected))
            continue;
        if (other->call_us < operation->call_us ||
            (other->call_us == operation->call_us && i < index))
            return true;
    }
    return false;
}

struct stack {
    struct state *items;
    size_t count, capacity;
};

/* Pushes each state that one more operation can reach. Tries the operations with unknown outcomes
 * if `maybes` is set, and otherwise the completed ones. */
static void push_next(struct search *search, struct stack *stack, const struct state *state,
                      bool maybes)
{
    uint64_t first_us = first_return(search, state->done);
    for (size_t i = 0; i < search->count; i++) {
        const struct linear_operation *operation = &search->operations[i];
        struct state next = *state;
        if ((state->done >> i & 1) != 0 || is_maybe(operation) != maybes ||
            operation->call_us > first_us || !apply(operation, &next, search->jumps) ||
            (maybes && has_earlier_equivalent(search, state->done, i)))
            continue;
        next.done |= UINT64_C(1) << i;
        if (!remember(search, &next))
            continue;
        MEM_GROW(stack->items, stack->count, stack->capacity);
        stack->items[stack->count++] = next;
    }
}

static enum linear_verdict run(struct search *search)
{
    struct stack stack = {.items = NULL};
    enum linear_verdict verdict = LINEAR_BROKEN;
    MEM_GROW(stack.items, stack.count, stack.capacity);
    stack.items[stack.count++] = (struct state){.sequence = ABSENT};
    while (stack.count > 0 && verdict == LINEAR_BROKEN) {
        struct state state = stack.items[--stack.count];
        if ((state.done & search->wanted) == search->wanted)
            verdict = LINEAR_HOLDS;
        else if (search->seen_count > STATES_MAX)
            verdict = LINEAR_TOO_LARGE;
        /* Push completed operations last, so that they are tried first. */
        push_next(search, &stack, &state, true);
        push_next(search, &stack, &state, false);
    }
    mem_free(stack.items);
    return verdict;
}

/* Checks that two operations have the same sequence exactly if they have the same tag. */
static bool numbers_agree(const struct linear_operation *operations, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < i; j++) {
            const struct linear_operation *a = &operations[i];
            const struct linear_operation *b = &operations[j];
            if (!is_maybe(a) && !is_maybe(b) && a->sequence != 0 && b->sequence != 0 &&
                (a->sequence == b->sequence) != (a->tag == b->tag))
                return false;
        }
    return true;
}

enum linear_verdict linear_check(const struct linear_operation *operations, size_t count)
{
    ASSERT(count <= LINEAR_OPERATIONS_MAX);
    struct search search = {.operations = operations, .count = count, .seen_capacity = 256};
    for (size_t i = 0; i < count; i++) {
        const struct linear_operation *operation = &operations[i];
        ASSERT(is_maybe(operation) || operation->return_us != LINEAR_NO_RESPONSE);
        search.jumps = search.jumps || operation->sequence >= LINEAR_JUMP_MIN ||
                       operation->kind == LINEAR_DELETE || operation->kind == LINEAR_MAYBE_DELETE;
        if (!is_maybe(operation))
            search.wanted |= UINT64_C(1) << i;
    }
    if (!numbers_agree(operations, count))
        return LINEAR_BROKEN;
    search.seen = new_table(search.seen_capacity);
    enum linear_verdict verdict = run(&search);
    mem_free(search.seen);
    return verdict;
}
