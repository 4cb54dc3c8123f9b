/* Tests the default seccomp profile's result for each system call. */
#include <check.h>
#include <errno.h>
#include <stdint.h>
#include <string.h>

#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/capability.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "base/array.h"
#include "src/node/runtime/seccomp/default_profile.h"
#include "tests/unit/node/runtime/bpf.h"

#if defined(__x86_64__)
#define NATIVE AUDIT_ARCH_X86_64
#else
#define NATIVE AUDIT_ARCH_AARCH64
#endif

/* In the register, but truncated from the kernel's int argument. */
#define UPPER_BIT (UINT64_C(1) << 32)
#define SYS_ADMIN (UINT64_C(1) << CAP_SYS_ADMIN)

/* arch/x86/entry/syscalls/syscall_32.tbl */
#define I386            AUDIT_ARCH_I386
#define I386_SOCKETCALL 102
#define I386_SOCKET     359
#define I386_UNSHARE    310
#define X32_GETPID      (0x40000000 + 39)
#define CALL_SOCKET     1
#define CALL_CONNECT    3

static const struct {
    uint32_t arch;
    int call;
    uint64_t argument; /* The first argument. */
    int errnum;
    uint64_t caps;
} calls[] = {
    {NATIVE, SYS_socket, AF_INET, 0, 0},
    {NATIVE, SYS_socket, AF_UNIX, 0, 0},
    {NATIVE, SYS_socket, AF_ALG + 1, 0, 0},
    {NATIVE, SYS_socket, AF_VSOCK + 1, 0, 0},
    {NATIVE, SYS_socket, AF_BLUETOOTH, 0, 0},
    {NATIVE, SYS_socket, 45, 0, 0}, /* AF_MCTP */
    {NATIVE, SYS_socket, 46, EPERM, 0},
    {NATIVE, SYS_socket, AF_DECnet, EPERM, 0},
    {NATIVE, SYS_socket, AF_IRDA, EPERM, 0},
    {NATIVE, SYS_socket, AF_INET | UPPER_BIT, 0, 0},
    {NATIVE, SYS_socket, AF_ALG, EPERM, 0},
    {NATIVE, SYS_socket, AF_VSOCK, EPERM, 0},
    {NATIVE, SYS_socket, AF_ALG | UPPER_BIT, EPERM, 0},
    {NATIVE, SYS_socket, AF_VSOCK | UPPER_BIT, EPERM, 0},
    {NATIVE, SYS_socket, AF_ALG, EPERM, SYS_ADMIN},
    {NATIVE, SYS_getpid, 0, 0, 0},
    {NATIVE, SYS_keyctl, 0, EPERM, 0},
    {NATIVE, SYS_unshare, 0, EPERM, 0},
    {NATIVE, SYS_unshare, 0, 0, SYS_ADMIN},
    {NATIVE, SYS_clone3, 0, ENOSYS, 0},
    {NATIVE, 1000, 0, ENOSYS, 0}, /* A future system call. */
#if defined(__x86_64__)
    {NATIVE, X32_GETPID, 0, ENOSYS, 0},
    {I386, I386_SOCKET, AF_INET, 0, 0},
    {I386, I386_SOCKET, AF_ALG, EPERM, 0},
    {I386, I386_SOCKET, AF_VSOCK, EPERM, 0},
    {I386, I386_SOCKETCALL, CALL_SOCKET, ENOSYS, 0},
    {I386, I386_SOCKETCALL, CALL_SOCKET | UPPER_BIT, ENOSYS, 0},
    {I386, I386_SOCKETCALL, CALL_CONNECT, 0, 0},
    {I386, I386_UNSHARE, 0, EPERM, 0},
#endif
    {AUDIT_ARCH_MIPS, 1, 0, ENOSYS, 0}, /* A foreign architecture. */
};

START_TEST(calls_are_filtered)
{
    struct buf program = BUF_INIT;
    struct error error;
    struct seccomp_data data = {
        .nr = calls[_i].call, .arch = calls[_i].arch, .args = {calls[_i].argument}};
    uint32_t wanted =
        calls[_i].errnum == 0 ? SECCOMP_RET_ALLOW : SECCOMP_RET_ERRNO | (uint32_t)calls[_i].errnum;
    ck_assert_int_eq(seccomp_profile_compile(calls[_i].caps, &program, &error), 0);
    const struct sock_filter *filter = (const struct sock_filter *)(const void *)program.data;
    ck_assert_uint_eq(bpf_run(filter, program.size_bytes / sizeof(*filter), &data), wanted);
    buf_fini(&program);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/seccomp");
    TCase *tcase = tcase_create("seccomp");
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, calls_are_filtered, 0, ARRAY_LENGTH(calls));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
