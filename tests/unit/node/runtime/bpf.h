/* A small interpreter for seccomp filters. It lets tests check 32-bit system calls on kernels that
 * lack them. */
#ifndef SHOAL_TESTS_RUNTIME_BPF_H
#define SHOAL_TESTS_RUNTIME_BPF_H

#include <check.h>
#include <stdint.h>
#include <string.h>

#include <linux/filter.h>
#include <linux/seccomp.h>

static inline bool bpf_jumps(uint16_t code, uint32_t accumulator, uint32_t value)
{
    switch (BPF_OP(code)) {
    case BPF_JEQ:
        return accumulator == value;
    case BPF_JGT:
        return accumulator > value;
    case BPF_JGE:
        return accumulator >= value;
    case BPF_JSET:
        return (accumulator & value) != 0;
    default:
        ck_abort_msg("jump %x", code);
    }
}

/* Returns the filter's result; see seccomp(2). */
static inline uint32_t bpf_run(const struct sock_filter *program, size_t count,
                               const struct seccomp_data *data)
{
    uint32_t accumulator = 0;
    for (size_t at = 0; at < count; at++) {
        const struct sock_filter *step = &program[at];
        if (step->code == (BPF_LD | BPF_W | BPF_ABS)) {
            ck_assert_uint_le(step->k, sizeof(*data) - sizeof(accumulator));
            memcpy(&accumulator, (const char *)data + step->k, sizeof(accumulator));
        } else if (step->code == (BPF_ALU | BPF_AND | BPF_K)) {
            accumulator &= step->k;
        } else if (step->code == (BPF_RET | BPF_K)) {
            return step->k;
        } else if (step->code == (BPF_JMP | BPF_JA)) {
            at += step->k;
        } else {
            ck_assert_uint_eq(BPF_CLASS(step->code), BPF_JMP);
            at += bpf_jumps(step->code, accumulator, step->k) ? step->jt : step->jf;
        }
    }
    ck_abort_msg("the filter has no return");
}

#endif
