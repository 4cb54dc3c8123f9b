/* Tests which roots a client trusts on hosts with and without CA certificates. */
#include <check.h>
#include <glob.h>
#include <openssl/x509.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <unistd.h>

#include "src/node/http/connection.h"
#include "tests/lib/privileges.h"

static int roots_count(void)
{
    const struct http_tls_options options = {.ca_file = NULL};
    struct http_tls *tls = NULL;
    struct error error = ERROR_INIT;
    ck_assert_msg(http_tls_new(&options, &tls, &error) == 0, "%s", error.message);
    STACK_OF(X509) *roots = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(tls->context));
    int count = sk_X509_num(roots);
    ck_assert_int_eq(tls->has_roots, count > 0);
    sk_X509_pop_free(roots, X509_free);
    http_tls_free(tls);
    return count;
}

START_TEST(a_host_without_roots_uses_the_built_in_ones)
{
    ck_assert_int_eq(unsetenv("SSL_CERT_FILE"), 0);
    int usual = roots_count();
    glob_t packaged; /* The private CAs of a Debian host are not built in. */
    if (glob("/usr/share/ca-certificates/mozilla/*.crt", 0, NULL, &packaged) == 0 &&
        (int)packaged.gl_pathc < usual)
        usual = (int)packaged.gl_pathc;
    globfree(&packaged);
    ck_assert_int_gt(usual, 50);
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_int_eq(mount("bare", "/etc", "tmpfs", 0, "size=64k"), 0);
    ck_assert_int_eq(roots_count(), usual); /* The built-in roots come from the build host. */
    ck_assert_int_eq(setenv("SSL_CERT_FILE", "/dev/null", 1), 0);
    ck_assert_int_eq(roots_count(), 0);
}
END_TEST

int main(void)
{
    if (!test_is_privileged("all tests"))
        return TEST_EXIT_SKIPPED;
    Suite *suite = suite_create("node/http/tls");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, a_host_without_roots_uses_the_built_in_ones);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
