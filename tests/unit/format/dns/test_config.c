/* Tests the parsing of resolv.conf. */
#include <arpa/inet.h>
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "dns/config.h"
#include "tests/unit/format/dns/name_text.h"

static const struct {
    const char *text, *parsed; /* "SERVERS | SEARCHES | NDOTS TIMEOUT ATTEMPTS [OPTIONS]" */
} files[] = {
    {"", "::ffff:127.0.0.1 | | 1 5 2"},
    {"nameserver 10.0.0.1\n\tnameserver  ::1 # comment\r\nnameserver 10.0.0.2;x\nnameserver ::2",
     "::ffff:10.0.0.1 ::1 ::ffff:10.0.0.2 | | 1 5 2"},
    {"# nameserver 10.0.0.1\nnameserver\nnameserver dns.example\nnameserver fe80::1%eth0\n",
     "fe80::1eth0 | | 1 5 2"},
    {"domain old.example\nsearch a.example . b.example\n",
     "::ffff:127.0.0.1 | a.example b.example | 1 5 2"},
    {"search a b c d e f g h\noptions ndots:2 rotate\n",
     "::ffff:127.0.0.1 | a b c d e f g h | 2 5 2 rotate"},
    {"options ndots:99 timeout:0 edns0\noptions attempts:9 use-vc",
     "::ffff:127.0.0.1 | | 15 1 5 edns0 use-vc"},
};

START_TEST(parses_resolv_conf)
{
    struct dns_config config;
    struct buf parsed = BUF_INIT;
    char name[DNS_NAME_TEXT_BYTES_MAX];
    dns_config_parse((struct bytes){(const uint8_t *)files[_i].text, strlen(files[_i].text)},
                     &config);
    for (size_t i = 0; i < config.servers_count; i++)
        buf_printf(&parsed, "%s%s ", inet_ntop(AF_INET6, config.servers[i].ip, name, sizeof(name)),
                   config.servers[i].interface);
    buf_append_text(&parsed, "|");
    for (size_t i = 0; i < config.search.domains_count; i++)
        buf_printf(&parsed, " %s", dns_name_format(&config.search.domains[i], name));
    buf_printf(&parsed, " | %u %u %u%s%s%s", config.search.ndots, config.timeout_s,
               config.attempts_count, config.rotates ? " rotate" : "",
               config.uses_edns ? " edns0" : "", config.uses_tcp ? " use-vc" : "");
    ck_assert_str_eq(buf_text(&parsed), files[_i].parsed);
    buf_fini(&parsed);
}

int main(void)
{
    Suite *suite = suite_create("format/dns/config");
    TCase *tcase = tcase_create("config");
    tcase_add_loop_test(tcase, parses_resolv_conf, 0, ARRAY_LENGTH(files));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
