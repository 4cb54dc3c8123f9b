/* Tests the parts of `shoal local` that need no root. tests/cluster/13-local.sh runs a cluster. */
#include <check.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/file.h"
#include "os/sockaddr.h"
#include "src/cmd/local/local.h"

static bool routes_ten(const struct address *subnet, uint8_t prefix_bits)
{
    return prefix_bits >= 8 && subnet->ip[12] == 10;
}

START_TEST(the_network_avoids_the_routes_of_the_host)
{
    const struct local local = {.network = local_choose_network(routes_ten)};
    const struct local_string address = local_format_ip(local_node_ip(&local, 2));
    ck_assert_str_eq(address.text, "172.29.0.12");
}
END_TEST

START_TEST(settings_are_stored_and_checked)
{
    char path[] = "/tmp/shoal-test-local-XXXXXX";
    struct error error = ERROR_INIT;
    struct local local = {.nodes_count = 2,
                          .network = 0xc6130000,
                          .ports = {1, 2, 3},
                          .user = {4000000000, 5, "/a b"}},
                 read;
    close(mkstemp(path));
    ck_assert(local_write(&local, path, &error) == 0 && local_read(&read, path, &error) == 0);
    ck_assert(read.nodes_count == 2 && read.network == local.network && read.ports[2] == 3);
    ck_assert_mem_eq(&read.user, &local.user, sizeof(local.user));
    local.nodes_count = LOCAL_NODES_MAX + 1;
    ck_assert(local_write(&local, path, &error) == 0 && local_read(&read, path, &error) < 0);
    ck_assert_int_eq(error.code, ERROR_CORRUPT);
    unlink(path);
    ck_assert(local_read(&read, path, &error) == 0 && read.nodes_count == 0);
}
END_TEST

START_TEST(a_node_keeps_the_search_list_but_not_the_servers)
{
    buf_auto_t text = BUF_INIT;
    local_node_resolver("\n# stub\nnameserver 127.0.0.53\n\noptions edns0\nsearch lan", "10.0.0.1",
                        &text);
    ck_assert_str_eq(buf_text(&text), "nameserver 10.0.0.1\noptions edns0\nsearch lan\n");
}
END_TEST

static void write_temporary(char *path, const char *text)
{
    fd_auto_t fd = mkstemp(path);
    ck_assert(fd_write_all(fd, text, strlen(text)) == 0);
}

START_TEST(only_configured_ports_of_localhost_are_relayed)
{
    char registries[] = "/tmp/shoal-test-local-XXXXXX", hosts[] = "/tmp/shoal-test-local-XXXXXX";
    const uint16_t expected[PODNET_LOCAL_PORTS_MAX] = {3128, 5000, 5001, 443};
    struct podnet_local_ports ports;
    write_temporary(hosts, "10.0.0.1 far\n\n 127.0.1.1\tlaptop Near # far\n");
    write_temporary(
        registries,
        "mirrors: {'localhost:5000': {endpoint: ['http://127.0.0.1:5000', 'http://far:1', 7]},"
        " '*': {endpoint: ['http://near:5001/v2']}}\n"
        "configs: {registry.localhost: {}, 'notlocalhost:2': {}}\n");
    clearenv();
    setenv("https_proxy", "http://user:p@ss@localhost:3128/", 1);
    setenv("HTTP_PROXY", "proxy.example:8080", 1);
    local_loopback_ports(registries, hosts, &ports);
    unlink(registries);
    unlink(hosts);
    ck_assert_mem_eq(ports.items, expected, sizeof(expected));
}
END_TEST

START_TEST(the_kubeconfig_is_the_first_of_the_list)
{
    struct local_user user;
    setenv("SUDO_UID", "3999999999", 1);
    setenv("KUBECONFIG", ":one:/two", 1);
    ck_assert(chdir("/dev") == 0 && local_user_find(&user, &ERROR_INIT) == 0);
    ck_assert_str_eq(user.kubeconfig, "/dev/one");
    ck_assert_uint_eq(user.uid, 3999999999);
    unsetenv("KUBECONFIG"); /* Root's $HOME must not stand in for that of an unknown user. */
    ck_assert_int_eq(local_user_find(&user, &ERROR_INIT), -1);
}
END_TEST

START_TEST(a_large_response_follows_a_half_close)
{
    static uint8_t sent[4 << 20], received[sizeof(sent) + 1];
    int client[2], server[2];
    for (size_t i = 0; i < sizeof(sent); i++)
        sent[i] = (uint8_t)(i % 251);
    ck_assert(socketpair(AF_UNIX, SOCK_STREAM, 0, client) == 0);
    ck_assert(socketpair(AF_UNIX, SOCK_STREAM, 0, server) == 0);
    if (fork() == 0) {
        local_relay(client[1], server[1], -1);
        _exit(0);
    }
    if (fork() == 0) {
        const ssize_t size_bytes = fd_read_full(server[0], received, sizeof(received));
        fd_write_all(server[0], received, (size_t)size_bytes);
        _exit(shutdown(server[0], SHUT_WR));
    }
    ck_assert(fd_write_all(client[0], sent, sizeof(sent)) == 0 &&
              shutdown(client[0], SHUT_WR) == 0);
    ck_assert_int_eq(fd_read_full(client[0], received, sizeof(received)), sizeof(sent));
    ck_assert_mem_eq(sent, received, sizeof(sent));
}
END_TEST

START_TEST(a_published_port_is_reached_at_the_node_unless_it_is_only_on_loopback)
{
    static struct local_published ports;
    const struct podnet_local_ports relayed = {.items = {5000}, .count = 1};
    /* 2130706433 is 127.0.0.1, and 99 is a floating address. */
    local_published_parse(
        "6 2130706433 80\n6 0 80\n6 0 81\n6 2130706433 81\n6 2130706433 82\n6 99 83\n6 0 5000\n"
        "132 0 84\n17 0 80\n17 0 5000\nx",
        7, &relayed, &ports);
    ck_assert_uint_eq(ports.count, 5);
    ck_assert(ports.items[3].is_udp && ports.items[3].port == 80);
    ck_assert(ports.items[4].is_udp && ports.items[4].port == 5000);
    for (size_t i = 0; i < 3; i++) {
        ck_assert(!ports.items[i].is_udp);
        ck_assert_uint_eq(ports.items[i].port, 80 + i);
        ck_assert_uint_eq(ports.items[i].ip, i < 2 ? 7 : 2130706433);
    }
}
END_TEST

/* Returns a UDP socket on a free port of localhost. */
static int bind_udp(struct address *ret_address)
{
    union sockaddr_any own;
    const struct address any = local_address(INADDR_LOOPBACK, 0);
    const int fd = sockaddr_socket(&any, SOCK_DGRAM, &own);
    ck_assert_int_eq(bind(fd, &own.sa, sizeof(own)), 0);
    ck_assert_int_eq(getsockname(fd, &own.sa, &(socklen_t){sizeof(own)}), 0);
    *ret_address = sockaddr_to_address(&own.sa);
    return fd;
}

/* Returns the port from which the server has received the client's datagram. */
static uint16_t echo_through_relay(int client_fd, int server_fd, int value)
{
    union sockaddr_any peer;
    socklen_t peer_bytes = sizeof(peer);
    int echoed = -1;
    ck_assert_int_eq(send(client_fd, &value, sizeof(value), 0), sizeof(value));
    ck_assert_int_eq(recvfrom(server_fd, &echoed, sizeof(echoed), 0, &peer.sa, &peer_bytes),
                     sizeof(echoed));
    ck_assert_int_eq(sendto(server_fd, &echoed, sizeof(echoed), 0, &peer.sa, peer_bytes),
                     sizeof(echoed));
    ck_assert_int_eq(poll(&(struct pollfd){.fd = client_fd, .events = POLLIN}, 1, 20000), 1);
    ck_assert_int_eq(recv(client_fd, &echoed, sizeof(echoed), 0), sizeof(echoed));
    ck_assert_int_eq(echoed, value);
    return sockaddr_to_address(&peer.sa).port;
}

START_TEST(an_active_udp_client_keeps_its_flow_among_many_others)
{
    struct address front, back;
    int cancel[2], status = -1;
    const int listener_fd = bind_udp(&front), server_fd = bind_udp(&back);
    ck_assert_int_eq(pipe(cancel), 0);
    const pid_t child = fork();
    if (child == 0) {
        close(cancel[1]);
        local_relay_datagrams(listener_fd, back, cancel[0]);
        _exit(0);
    }
    const int steady_fd = local_connect(front, "", SOCK_DGRAM);
    const uint16_t steady_port = echo_through_relay(steady_fd, server_fd, 0);
    for (int i = 1; i <= 2 * LOCAL_FLOWS_MAX; i++) {
        fd_auto_t brief_fd = local_connect(front, "", SOCK_DGRAM);
        ck_assert_uint_ne(echo_through_relay(brief_fd, server_fd, i), steady_port);
        if (i % 100 == 0)
            ck_assert_uint_eq(echo_through_relay(steady_fd, server_fd, -i), steady_port);
    }
    close(cancel[1]);
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(status, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("local");
    TCase *tcase = tcase_create("local");
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, the_network_avoids_the_routes_of_the_host);
    tcase_add_test(tcase, settings_are_stored_and_checked);
    tcase_add_test(tcase, a_node_keeps_the_search_list_but_not_the_servers);
    tcase_add_test(tcase, only_configured_ports_of_localhost_are_relayed);
    tcase_add_test(tcase, a_published_port_is_reached_at_the_node_unless_it_is_only_on_loopback);
    tcase_add_test(tcase, an_active_udp_client_keeps_its_flow_among_many_others);
    tcase_add_test(tcase, the_kubeconfig_is_the_first_of_the_list);
    tcase_add_test(tcase, a_large_response_follows_a_half_close);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
