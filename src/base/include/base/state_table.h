/* Tables of legal state transitions, checked by assertions. A table is an array with one row for
 * each value of an enum, of which there are at most 32:
 *
 *     static const struct state_row valve_states[] = {
 *         [VALVE_OPEN] = {"open", STATE_BIT(VALVE_CLOSED)},
 *         [VALVE_CLOSED] = {"closed", STATE_BIT(VALVE_OPEN) | STATE_BIT(VALVE_LOCKED)},
 *         [VALVE_LOCKED] = {"locked", STATE_BIT(VALVE_CLOSED)},
 *     };
 *     STATE_SET(valve_states, valve->state, VALVE_CLOSED);
 */
#ifndef SHOAL_BASE_STATE_TABLE_H
#define SHOAL_BASE_STATE_TABLE_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"

#define STATE_BIT(state) (UINT32_C(1) << (state))

struct state_row {
    const char *name;
    uint32_t next; /* The STATE_BIT of each other state that may follow. */
};

/* Returns `to`. Panics unless it equals `from`, or the table lets it follow `from`. */
static inline unsigned state_check(const struct state_row *table, size_t count, unsigned from,
                                   unsigned to, const char *file, int line)
{
    char what[128];
    ASSERT(count <= 32 && from < count && to < count);
    if (from == to || (table[from].next & STATE_BIT(to)) != 0)
        return to;
    TEXT_FORMAT(what, "illegal transition from %s to %s", table[from].name, table[to].name);
    panic(file, line, what);
}

/* Assigns `to` to the variable `state`, which is evaluated twice. `table` must be an array. */
#define STATE_SET(table, state, to)                                                                \
    ((state) = state_check(table, ARRAY_LENGTH(table), state, to, __FILE__, __LINE__))

#endif
