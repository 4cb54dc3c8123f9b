/* A linearizability checker for the history of one register: Wing and Gong 1993 with Lowe's
 * memoization (2017), as in Porcupine. The register starts empty (sequence 0). Its values have
 * consecutive sequence numbers and unique tags. If the register may have been freed
 * (proto/registers.md 6.3), the next value may have any higher sequence number. */
#ifndef SHOAL_SIM_REGISTERS_LINEARIZABILITY_H
#define SHOAL_SIM_REGISTERS_LINEARIZABILITY_H

#include <stddef.h>
#include <stdint.h>

#define LINEAR_OPERATIONS_MAX 64
/* The smallest ballot counter. Sequence numbers may skip values only in a history that has a
 * deletion or a sequence this large. Otherwise they must count up from 1. */
#define LINEAR_JUMP_MIN    (UINT64_C(1) << 40)
#define LINEAR_NO_RESPONSE UINT64_MAX

enum linear_kind {
    LINEAR_READ,  /* A read or a failed write observed (`sequence`, `tag`). */
    LINEAR_WRITE, /* Replaced version `sequence` - 1 with (`sequence`, `tag`). */
    /* A write with an unknown outcome. It happened at most once, at any time after its call. */
    LINEAR_MAYBE,
    LINEAR_DELETE,       /* Removed the value. */
    LINEAR_MAYBE_DELETE, /* A deletion with an unknown outcome. */
};

struct linear_operation {
    enum linear_kind kind;
    uint64_t call_us, return_us; /* `LINEAR_NO_RESPONSE` if the outcome is unknown. */
    uint64_t sequence, tag;      /* Unused for `LINEAR_MAYBE`. */
    /* Compare-and-set: a `LINEAR_MAYBE` or a deletion applies only if the sequence is
     * `expected`. */
    bool checks;
    uint64_t expected;
};

enum linear_verdict {
    LINEAR_HOLDS,
    LINEAR_BROKEN,
    LINEAR_TOO_LARGE, /* Undecided, because the search exceeded its limit. */
};

/* Checks a history of at most `LINEAR_OPERATIONS_MAX` operations. The cost is exponential in the
 * number of overlapping completed operations, and linear in the number with unknown outcomes. The
 * search gives up after 2^20 states. */
enum linear_verdict linear_check(const struct linear_operation *operations, size_t count);

#endif
