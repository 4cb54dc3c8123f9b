/* Tests the parsing of resolv.conf. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "dns/config.h"

static const struct {
    const char *text, *parsed; /* "SERVERS | SEARCHES [rotate]" */
} files[] = {
    {"", "127.0.0.1 |"},
    {"nameserver 10.0.0.1\n\tnameserver  ::1 # comment\r\nnameserver 10.0.0.2;x",
     "10.0.0.1 ::1 10.0.0.2 |"},
    {"# nameserver 10.0.0.1\nnameserver\nnameserver dns.example\nnameserver fe80::1%eth0\n",
     "127.0.0.1 |"},
    {"domain old.example\nsearch a.example . b.example\n", "127.0.0.1 | a.example b.example"},
    {"search a b c d e f g h\noptions ndots:2 rotate\n", "127.0.0.1 | a b c d e f rotate"},
};

START_TEST(parses_resolv_conf)
{
    struct dns_config config;
    struct buf parsed = BUF_INIT;
    char name[DNS_NAME_TEXT_BYTES_MAX];
    dns_config_parse((struct bytes){(const uint8_t *)files[_i].text, strlen(files[_i].text)},
                     &config);
    for (size_t i = 0; i < config.servers_count; i++)
        buf_printf(&parsed, "%s ", config.servers[i]);
    buf_append_text(&parsed, "|");
    for (size_t i = 0; i < config.searches_count; i++)
        buf_printf(&parsed, " %s", dns_name_format(&config.searches[i], name));
    buf_append_text(&parsed, config.rotates ? " rotate" : "");
    ck_assert_str_eq(buf_text(&parsed), files[_i].parsed);
    buf_fini(&parsed);
}

int main(void)
{
    Suite *suite = suite_create("format/dns/config");
    TCase *tcase = tcase_create("config");
    tcase_add_loop_test(tcase, parses_resolv_conf, 0, sizeof(files) / sizeof(files[0]));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
