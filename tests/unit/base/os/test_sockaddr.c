/* Tests the creation of sockets on kernels with and without IPv6. The linker wraps socket(). */
#include <check.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "os/sockaddr.h"

static int ipv6_errnum; /* The error for an IPv6 socket, or 0. */

int __real_socket(int family, int type, int protocol);
int __wrap_socket(int family, int type, int protocol);

int __wrap_socket(int family, int type, int protocol)
{
    if (family != AF_INET6 || ipv6_errnum == 0)
        return __real_socket(family, type, protocol);
    errno = ipv6_errnum;
    return -1;
}

static int open_for(const char *ip, uint16_t port, union sockaddr_any *ret_sockaddr)
{
    struct address address;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(address_parse(ip, port, &address, &error), 0);
    return sockaddr_socket(&address, SOCK_STREAM, ret_sockaddr);
}

START_TEST(a_listener_on_all_addresses_accepts_ipv4)
{
    union sockaddr_any at, to;
    socklen_t size_bytes = sizeof(at);
    ipv6_errnum = _i == 0 ? 0 : EAFNOSUPPORT;
    int listener = open_for("::", 0, &at);
    ck_assert_int_eq(bind(listener, &at.sa, sizeof(at)), 0);
    ck_assert_int_eq(listen(listener, 1), 0);
    ck_assert_int_eq(getsockname(listener, &at.sa, &size_bytes), 0);
    int client = open_for("127.0.0.1", sockaddr_to_address(&at.sa).port, &to);
    ck_assert_int_eq(connect(client, &to.sa, sizeof(to)), 0);
    ck_assert(close(client) == 0 && close(listener) == 0);
}
END_TEST

START_TEST(only_all_addresses_fall_back_and_only_without_ipv6)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    union sockaddr_any at;
    ipv6_errnum = EAFNOSUPPORT;
    ck_assert_int_eq(close(open_for("::", 7600, &at)), 0);
    const struct address used = sockaddr_to_address(&at.sa);
    ck_assert_str_eq(address_format(&used, text), "0.0.0.0:7600");
    ck_assert(open_for("::1", 7600, &at) == -1 && errno == EAFNOSUPPORT);
    ipv6_errnum = EMFILE;
    ck_assert(open_for("::", 7600, &at) == -1 && errno == EMFILE);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/os/sockaddr");
    TCase *cases = tcase_create("sockaddr");
    tcase_add_loop_test(cases, a_listener_on_all_addresses_accepts_ipv4, 0, 2);
    tcase_add_test(cases, only_all_addresses_fall_back_and_only_without_ipv6);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
