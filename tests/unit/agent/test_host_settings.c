/* A temporary directory replaces /proc/sys, so that the host's limits stay as they are. */
#include <check.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "src/agent/host_settings.h"

START_TEST(the_process_drops_what_it_inherited)
{
    sigset_t mask;
    struct rlimit size;
    ck_assert_int_eq(getrlimit(RLIMIT_FSIZE, &size), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){1 << 20, size.rlim_max}), 0);
    umask(077);
    signal(SIGCHLD, SIG_IGN);
    sigfillset(&mask);
    sigprocmask(SIG_SETMASK, &mask, NULL);
    host_reset_process();
    ck_assert_uint_eq(umask(0), 022);
    ck_assert(signal(SIGCHLD, SIG_DFL) == SIG_DFL);
    ck_assert(sigprocmask(SIG_SETMASK, NULL, &mask) == 0 && !sigismember(&mask, SIGTERM));
    ck_assert(getrlimit(RLIMIT_FSIZE, &size) == 0 && size.rlim_cur == size.rlim_max);
}
END_TEST

static const struct {
    const char *before;
    uint64_t cpus_count, after;
} limits[] = {{"8192", 1, 131072}, {"262144", 16, 524288}, {"262144", 2, 262144}, {"0", 2, 0}};

START_TEST(kernel_limits_are_only_raised)
{
    char dir[] = "/tmp/shoal-sysctl-XXXXXX";
    ck_assert(mkdtemp(dir) != NULL && chdir(dir) == 0 && setenv("MAX", limits[_i].before, 1) == 0);
    ck_assert_int_eq(system("mkdir -p net/netfilter; echo $MAX >net/netfilter/nf_conntrack_max"),
                     0);
    host_raise_kernel_limits(dir, limits[_i].cpus_count);
    const uint64_t after = host_tracked_connections(dir).max;
    ck_assert(system("rm -r net") == 0 && rmdir(dir) == 0);
    ck_assert_uint_eq(after, limits[_i].after);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/host_settings");
    TCase *cases = tcase_create("host_settings");
    tcase_add_test(cases, the_process_drops_what_it_inherited);
    tcase_add_loop_test(cases, kernel_limits_are_only_raised, 0, ARRAY_LENGTH(limits));
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
