/* Tests the semantics of custom seccomp profiles, and the errors for invalid ones. */
#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <linux/audit.h>
#include <sys/capability.h>
#include <sys/syscall.h>

#include "base/architecture.h"
#include "base/array.h"
#include "src/node/runtime/seccomp/localhost_profile.h"
#include "tests/unit/node/runtime/bpf.h"

#if defined(__x86_64__)
#define NATIVE    AUDIT_ARCH_X86_64
#define THIS_ARCH "SCMP_ARCH_X86_64"
#else
#define NATIVE    AUDIT_ARCH_AARCH64
#define THIS_ARCH "SCMP_ARCH_AARCH64"
#endif

#define SYS_ADMIN (UINT64_C(1) << CAP_SYS_ADMIN)
#define REJECTED  (SECCOMP_RET_ERRNO | EPERM)
#define ALLOWED   SECCOMP_RET_ALLOW
#define DENY      "'defaultAction':'SCMP_ACT_ERRNO'"
#define ALLOW(what)                                                                                \
    "{'names':['execve'],'action':'SCMP_ACT_ALLOW'},{'action':'SCMP_ACT_ALLOW'," what "}"

static struct bytes quoted(const char *text, char *out, size_t out_bytes)
{
    ck_assert_uint_lt(strlen(text), out_bytes);
    strcpy(out, text);
    for (char *c = out; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    return (struct bytes){.data = (const uint8_t *)out, .size_bytes = strlen(out)};
}

static const struct {
    const char *profile;
    int call;
    uint64_t arguments[2];
    uint32_t result;
    uint64_t caps;
} cases[] = {
    /* The profiles from the Kubernetes tutorial. */
    {"{'defaultAction':'SCMP_ACT_LOG'}", SYS_mkdirat, {0}, SECCOMP_RET_LOG, 0},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['read','nosuchcall']") "]}",
     SYS_read,
     {0},
     ALLOWED,
     0},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['read']") "]}", SYS_write, {0}, REJECTED, 0},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['read']") "]}", SYS_execve, {0}, ALLOWED, 0},
    /* Error numbers. */
    {"{" DENY ",'defaultErrnoRet':38,'syscalls':[" ALLOW("'names':['read']") "]}",
     SYS_write,
     {0},
     SECCOMP_RET_ERRNO | ENOSYS,
     0},
    {"{'defaultAction':'SCMP_ACT_ALLOW','syscalls':[{'name':'write','action':'SCMP_ACT_ERRNO',"
     "'errnoRet':13}]}",
     SYS_write,
     {0},
     SECCOMP_RET_ERRNO | EACCES,
     0},
    {"{'defaultAction':'SCMP_ACT_ALLOW','syscalls':[{'name':'write','action':'SCMP_ACT_KILL_"
     "PROCESS'"
     "}]}",
     SYS_write,
     {0},
     SECCOMP_RET_KILL_PROCESS,
     0},
    /* All argument conditions must hold, except that two for the same index are alternatives. */
    {"{" DENY
     ",'syscalls':[" ALLOW("'names':['dup3'],'args':[{'index':0,'value':7,'op':'SCMP_CMP_EQ'},"
                           "{'index':1,'value':9,'op':'SCMP_CMP_GT'}]") "]}",
     SYS_dup3,
     {7, 9},
     REJECTED,
     0},
    {"{" DENY
     ",'syscalls':[" ALLOW("'names':['dup3'],'args':[{'index':0,'value':7,'op':'SCMP_CMP_EQ'},"
                           "{'index':1,'value':9,'op':'SCMP_CMP_GT'}]") "]}",
     SYS_dup3,
     {7, 10},
     ALLOWED,
     0},
    {"{" DENY
     ",'syscalls':[" ALLOW("'names':['dup3'],'args':[{'index':0,'value':7,'op':'SCMP_CMP_EQ'},"
                           "{'index':0,'value':8,'op':'SCMP_CMP_EQ'}]") "]}",
     SYS_dup3,
     {8, 0},
     ALLOWED,
     0},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['dup3'],'args':[{'index':0,'value':12,'valueTwo':4,"
                                    "'op':'SCMP_CMP_MASKED_EQ'}]") "]}",
     SYS_dup3,
     {7, 0},
     ALLOWED,
     0},
    /* Docker's extensions. */
    {"{" DENY ",'archMap':[{'architecture':'" THIS_ARCH
     "','subArchitectures':[]}],'syscalls':[" ALLOW(
         "'names':['mount'],'includes':{'caps':['CAP_SYS_ADMIN']}") "]}",
     SYS_mount,
     {0},
     REJECTED,
     0},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['mount'],'includes':{'caps':['CAP_SYS_ADMIN']}") "]}",
     SYS_mount,
     {0},
     ALLOWED,
     SYS_ADMIN},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['mount'],'excludes':{'caps':['CAP_SYS_ADMIN']}") "]}",
     SYS_mount,
     {0},
     REJECTED,
     SYS_ADMIN},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['mount'],'includes':{'arches':['" ARCHITECTURE
                                    "'],'minKernel':'4.8'},'excludes':{}") "]}",
     SYS_mount,
     {0},
     ALLOWED,
     0},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['mount'],'includes':{'minKernel':'99.0'}") "]}",
     SYS_mount,
     {0},
     REJECTED,
     0},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['mount'],'includes':{'arches':['s390x']}") "]}",
     SYS_mount,
     {0},
     REJECTED,
     0},
};

START_TEST(profiles_compile_to_the_expected_actions)
{
    char text[1024];
    struct buf program = BUF_INIT;
    struct error error = ERROR_INIT;
    struct seccomp_data data = {.nr = cases[_i].call,
                                .arch = NATIVE,
                                .args = {cases[_i].arguments[0], cases[_i].arguments[1]}};
    struct bytes profile = quoted(cases[_i].profile, text, sizeof(text));
    ck_assert_msg(seccomp_localhost_compile(profile, cases[_i].caps, &program, &error) == 0,
                  "%s: %s", text, error.message);
    const struct sock_filter *filter = (const struct sock_filter *)(const void *)program.data;
    uint32_t result = bpf_run(filter, program.size_bytes / sizeof(*filter), &data);
    ck_assert_msg(result == cases[_i].result, "%s: %x", text, result);
    buf_fini(&program);
}
END_TEST

static const struct {
    const char *profile, *message;
} faults[] = {
    {"", "line 1: "},
    {"{\n'defaultAction':\n}", "line 3: "},
    {"[]", "the profile is not an object"},
    {"{}", "the profile has no defaultAction"},
    {"{'defaultAction':7}", "the profile has no defaultAction"},
    {"{'defaultAction':'SCMP_ACT_ALLOWED'}", "defaultAction \"SCMP_ACT_ALLOWED\" is not supported"},
    {"{'defaultAction':'SCMP_ACT_NOTIFY'}", "defaultAction \"SCMP_ACT_NOTIFY\" is not supported"},
    {"{" DENY "}", "the profile must allow execve, or no program can start"},
    {"{" DENY ",'defaultErrnoRet':-1}", "defaultErrnoRet is not a valid errno"},
    {"{" DENY ",'syscals':[]}", "the profile has an unknown key \"syscals\""},
    {"{" DENY "," DENY "}", "line 1: duplicate object key"},
    {"{" DENY ",'flags':['SECCOMP_FILTER_FLAG_LOG']}",
     "SECCOMP_FILTER_FLAG_LOG\" is not supported"},
    {"{" DENY ",'flags':'x'}", "flags is not a list"},
    {"{" DENY ",'architectures':[1]}", "architectures must contain only strings"},
    {"{" DENY ",'architectures':[],'archMap':[]}", "has both architectures and archMap"},
    {"{" DENY ",'archMap':[7]}", "archMap is not an object"},
    {"{" DENY ",'syscalls':{}}", "syscalls is not a list"},
    {"{" DENY ",'syscalls':[7]}", "syscalls[0] is not an object"},
    {"{" DENY ",'syscalls':[{'names':['read']}]}", "syscalls[0] has no action"},
    {"{" DENY ",'syscalls':[{'action':'SCMP_ACT_ALLOW'}]}",
     "syscalls[0] must have exactly one of name and names"},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['read'],'name':'read'") "]}",
     "syscalls[1] must have exactly one of name and names"},
    {"{" DENY
     ",'syscalls':[" ALLOW("'names':['read'],'args':[{'index':6,'op':'SCMP_CMP_EQ'}]") "]}",
     "syscalls[1] args need an index from 0 to 5 and integer values"},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['read'],'args':[{'index':0,'op':'='}]") "]}",
     "syscalls[1] args need an op"},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['read'],'includes':{'caps':7}") "]}",
     "caps is not a list"},
    {"{" DENY ",'syscalls':[" ALLOW("'names':['read'],'includes':{'cap':[]}") "]}",
     "unknown key \"cap\""},
};

START_TEST(invalid_profiles_are_explained)
{
    char text[1024];
    struct buf program = BUF_INIT;
    struct error error = ERROR_INIT;
    struct bytes profile = quoted(faults[_i].profile, text, sizeof(text));
    ck_assert_msg(seccomp_localhost_compile(profile, 0, &program, &error) < 0, "%s is taken", text);
    ck_assert_int_eq(error.code, ERROR_INVALID);
    ck_assert_msg(strstr(error.message, faults[_i].message) != NULL, "%s: %s", text, error.message);
    buf_fini(&program);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/seccomp_profiles");
    TCase *tcase = tcase_create("seccomp_profiles");
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, profiles_compile_to_the_expected_actions, 0, ARRAY_LENGTH(cases));
    tcase_add_loop_test(tcase, invalid_profiles_are_explained, 0, ARRAY_LENGTH(faults));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
