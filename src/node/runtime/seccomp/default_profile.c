#include "src/node/runtime/seccomp/default_profile.h"

#include <errno.h>
#include <sched.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/capability.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "base/array.h"
#include "base/assert.h"
#include "src/node/runtime/seccomp/bpf_export.h"
#include "src/node/runtime/seccomp/syscalls.h"

#define BIT(n) (UINT64_C(1) << (n))

#define CALL_NAME_BYTES_MAX 64
#define CALL_NUMBER_MAX     1024 /* Well above the highest system call number. */
#define X32_BIT             0x40000000u

/* The namespace flags of clone(2), except CLONE_NEWTIME, whose bit overlaps CSIGNAL. */
#define NAMESPACE_FLAGS                                                                            \
    (CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID |  \
     CLONE_NEWNET)

/* Harmless personality(2) values: PER_LINUX and PER_LINUX32, each with or without UNAME26, and
 * 0xffffffff, which only reads the current value. */
static const uint64_t personalities[] = {0x0, 0x8, 0x20000, 0x20008, 0xffffffff};

uint64_t seccomp_profile_key(uint64_t caps_mask)
{
    uint64_t key = 0;
    for (unsigned i = 0; i < seccomp_calls_by_cap_count; i++)
        key |= BIT(seccomp_calls_by_cap[i].cap);
    return key & caps_mask;
}

static int allow(scmp_filter_ctx context, const char *names)
{
    char name[CALL_NAME_BYTES_MAX];
    while (*names != 0) {
        size_t length = strcspn(names, " ");
        ASSERT(length > 0 && length < sizeof(name));
        memcpy(name, names, length);
        name[length] = 0;
        names += length + (names[length] == ' ' ? 1 : 0);
        int call = seccomp_syscall_resolve_name(name);
        if (call == __NR_SCMP_ERROR)
            continue;
        int result = seccomp_rule_add(context, SCMP_ACT_ALLOW, call, 0);
        /* -EEXIST means that the rule was already added. */
        if (result < 0 && result != -EEXIST)
            return result;
    }
    return 0;
}

/* Allows `call` if its first argument matches. For SCMP_CMP_MASKED_EQ, `value` is the mask. */
static int allow_if(scmp_filter_ctx context, int call, enum scmp_compare compare, uint64_t value,
                    uint64_t masked_value)
{
    const struct scmp_arg_cmp condition = {
        .arg = 0, .op = compare, .datum_a = value, .datum_b = masked_value};
    return seccomp_rule_add_array(context, SCMP_ACT_ALLOW, call, 1, &condition);
}

/* Allows the system calls that are safe only with certain arguments. */
static int allow_conditional(scmp_filter_ctx context, uint64_t caps_mask)
{
    int result = 0;
    for (size_t i = 0; result == 0 && i < ARRAY_LENGTH(personalities); i++)
        result = allow_if(context, SCMP_SYS(personality), SCMP_CMP_EQ, personalities[i], 0);
    if (result == 0 && (caps_mask & BIT(CAP_SYS_ADMIN)) == 0) {
        result = allow_if(context, SCMP_SYS(clone), SCMP_CMP_MASKED_EQ, NAMESPACE_FLAGS, 0);
        if (result == 0)
            result = seccomp_rule_add(context, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(clone3), 0);
    }
    return result;
}

static int build(scmp_filter_ctx context, uint64_t caps_mask)
{
    int result = 0;
#if defined(__x86_64__)
    result = seccomp_arch_add(context, SCMP_ARCH_X86);
#endif
    /* Calls from x32 and other ABIs fail instead of killing the process. */
    if (result == 0)
        result = seccomp_attr_set(context, SCMP_FLTATR_ACT_BADARCH, SCMP_ACT_ERRNO(ENOSYS));
    /* Compile to a binary tree, which needs about ten comparisons per system call instead of
     * hundreds. */
    if (result == 0)
        result = seccomp_attr_set(context, SCMP_FLTATR_CTL_OPTIMIZE, 2);
    for (unsigned i = 0; result == 0 && i < seccomp_calls_allowed_count; i++)
        result = allow(context, seccomp_calls_allowed[i]);
    for (unsigned i = 0; result == 0 && i < seccomp_calls_by_cap_count; i++)
        if (caps_mask & BIT(seccomp_calls_by_cap[i].cap))
            result = allow(context, seccomp_calls_by_cap[i].names);
    return result == 0 ? allow_conditional(context, caps_mask) : result;
}

/* Returns the highest system call number that libseccomp knows. */
static uint32_t newest_known_call(void)
{
    for (int call = CALL_NUMBER_MAX; call > 0; call--) {
        char *name = seccomp_syscall_resolve_num_arch(SCMP_ARCH_NATIVE, call);
        if (name != NULL) {
            free(name); /* Allocated by libseccomp. */
            return (uint32_t)call;
        }
    }
    return CALL_NUMBER_MAX;
}

/* A prologue to libseccomp's program (whose jumps are relative), for rules that it cannot express:
 *
 * - System calls newer than libseccomp return ENOSYS.
 * - socket(2) allows only Docker's address families, which exclude AF_VSOCK (it reaches the
 *   hypervisor), AF_ALG (CVE-2026-31431) and obsolete ones. The kernel reads only the lower 32 bits
 *   of the argument. libseccomp compares all 64, so setting an upper bit would bypass its check.
 * - The 32-bit socketcall(2) passes the family in memory, which a filter cannot read, so it may not
 *   create sockets. Those programs have had socket(2) since Linux 4.3. */
#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define IF(test, value, yes, no) BPF_JUMP(BPF_JMP | (test) | BPF_K, value, yes, no)
#define REJECT(errnum)           BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (errnum))

static const uint32_t families_rejected[] = {AF_DECnet, AF_ECONET, AF_ATMSVC, AF_IRDA, AF_WANPIPE,
                                             AF_ISDN,   AF_CAIF,   AF_ALG,    AF_VSOCK};
#define FAMILIES_REJECTED_COUNT ARRAY_LENGTH(families_rejected)
#define FAMILIES_COUNT          46 /* Families after AF_MCTP are rejected. */
#define FAMILY_STEPS_COUNT      (FAMILIES_REJECTED_COUNT + 3)

#if defined(__x86_64__)
/* Numbers from arch/x86/entry/syscalls/syscall_32.tbl and linux/net.h. */
#define I386_SOCKETCALL 102
#define I386_SOCKET     359
#define CALL_SOCKET     1 /* SYS_SOCKET in linux/net.h. */
#endif

/* Appends BPF code that sends socket(2) to the address family check. Other calls skip the check. */
static void append_dispatch(struct buf *out)
{
    const uint32_t newest_call = newest_known_call();
    const struct sock_filter steps[] = {
#if defined(__x86_64__)
        /*  0 */ LOAD(arch),
        /*  1 */ IF(BPF_JEQ, AUDIT_ARCH_I386, 5, 0),
        /*  2 */ IF(BPF_JEQ, AUDIT_ARCH_X86_64, 0, 10),
        /*  3 */ LOAD(nr),
        /*  4 */ IF(BPF_JGE, X32_BIT, 8, 0),
        /*  5 */ IF(BPF_JGT, newest_call, 6, 0),
        /*  6 */ IF(BPF_JEQ, SYS_socket, 7, 6),
        /*  7 */ LOAD(nr),
        /*  8 */ IF(BPF_JEQ, I386_SOCKET, 5, 0),
        /*  9 */ IF(BPF_JEQ, I386_SOCKETCALL, 0, 3),
        /* 10 */ LOAD(args[0]),
        /* 11 */ IF(BPF_JEQ, CALL_SOCKET, 0, 1),
        /* 12 */ REJECT(ENOSYS),
        /* 13 */ BPF_STMT(BPF_JMP | BPF_JA, FAMILY_STEPS_COUNT),
#else
        /*  0 */ LOAD(nr),
        /*  1 */ IF(BPF_JGT, newest_call, 1, 0),
        /*  2 */ IF(BPF_JEQ, SYS_socket, 2, 1),
        /*  3 */ REJECT(ENOSYS),
        /*  4 */ BPF_STMT(BPF_JMP | BPF_JA, FAMILY_STEPS_COUNT),
#endif
    };
    buf_append(out, steps, sizeof(steps));
}

static void append_prologue(struct buf *out)
{
    struct sock_filter steps[FAMILY_STEPS_COUNT] = {
        LOAD(args[0]), /* The lower 32 bits, on little-endian CPUs. */
        IF(BPF_JGE, FAMILIES_COUNT, FAMILIES_REJECTED_COUNT, 0),
        [FAMILY_STEPS_COUNT - 1] = REJECT(EPERM),
    };
    for (size_t i = 0; i < FAMILIES_REJECTED_COUNT; i++) {
        /* Distance to the reject instruction. */
        uint8_t left = (uint8_t)(FAMILIES_REJECTED_COUNT - 1 - i);
        steps[2 + i] =
            (struct sock_filter)IF(BPF_JEQ, families_rejected[i], left, left == 0 ? 1 : 0);
    }
    append_dispatch(out);
    buf_append(out, steps, sizeof(steps));
}

int seccomp_profile_compile(uint64_t caps_mask, struct buf *out, struct error *error)
{
    scmp_filter_ctx context = seccomp_init(SCMP_ACT_ERRNO(EPERM));
    if (context == NULL)
        return error_set(error, ERROR_INTERNAL, "cannot initialize libseccomp");
    int result = build(context, caps_mask);
    if (result < 0) {
        seccomp_release(context);
        return error_set_errno(error, -result, "cannot build the seccomp profile");
    }
    append_prologue(out);
    result = seccomp_program_export(context, out, error);
    seccomp_release(context);
    return result;
}
