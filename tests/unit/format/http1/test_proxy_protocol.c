/* Tests the parser of PROXY protocol headers. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "http1/proxy_protocol.h"

#define V2          "\r\n\r\n\0\r\nQUIT\n"
#define V2_IPV4     "\300\0\2\1\300\0\2\2\0\5\1\273"
#define BYTES(text) {(const uint8_t *)(text), sizeof(text) - 1}

static const struct {
    struct bytes input;
    const char *addresses; /* "SOURCE DESTINATION", "" for none, or NULL if it is rejected. */
} headers[] = {
    {BYTES("PROXY TCP4 192.0.2.1 192.0.2.2 5 443\r\n"), "192.0.2.1:5 192.0.2.2:443"},
    {BYTES("PROXY TCP6 2001:db8::1 ::1 65535 80\r\n"), "[2001:db8::1]:65535 [::1]:80"},
    {BYTES("PROXY UNKNOWN\r\n"), ""},
    {BYTES("PROXY UNKNOWN anything at all\r\n"), ""},
    {BYTES("PROXY TCP4 192.0.2.1 192.0.2.2 5 443\n"), NULL},
    {BYTES("PROXY TCP4 192.0.2.1 192.0.2.2 5\r\n"), NULL},
    {BYTES("PROXY TCP4 192.0.2.1 192.0.2.2 5 443 \r\n"), NULL},
    {BYTES("PROXY TCP4 192.0.2.1 192.0.2.2 5 443\0x\r\n"), NULL},
    {BYTES("PROXY TCP4 192.0.2.1 192.0.2.2 5 65536\r\n"), NULL},
    {BYTES("PROXY TCP4 192.0.2.1 192.0.2.2 +5 443\r\n"), NULL},
    {BYTES("PROXY TCP4 ::1 ::1 5 443\r\n"), NULL},
    {BYTES("PROXY UDP6 ::1 ::1 5 443\r\n"), NULL},
    {BYTES("PROXY \r\n"), NULL},
    {BYTES("G"), NULL},
    {BYTES(V2 "\x21\x11\0\14" V2_IPV4), "192.0.2.1:5 192.0.2.2:443"},
    {BYTES(V2 "\x21\x11\0\20" V2_IPV4 "\4\0\1\0"), "192.0.2.1:5 192.0.2.2:443"}, /* An extension. */
    {BYTES(V2 "\x20\x11\0\14" V2_IPV4), ""},                                     /* LOCAL */
    {BYTES(V2 "\x21\x12\0\14" V2_IPV4), ""},                                     /* UDP */
    {BYTES(V2 "\x21\x21\0\14" V2_IPV4), NULL}, /* Too short for IPv6. */
    {BYTES(V2 "\x22\x11\0\14" V2_IPV4), NULL},
    {BYTES(V2 "\x11\x11\0\14" V2_IPV4), NULL},
    {BYTES(V2 "\x21\x11\x10\0"), NULL}, /* Too large. */
};

START_TEST(parses_headers)
{
    const struct bytes input = headers[_i].input;
    char source[ADDRESS_TEXT_BYTES_MAX], destination[ADDRESS_TEXT_BYTES_MAX];
    struct proxy_header header;
    struct buf text = BUF_INIT;
    if (headers[_i].addresses == NULL) {
        ck_assert_int_eq(proxy_header_read(input, &header), HTTP1_REJECTED);
        return;
    }
    for (size_t i = 0; i < input.size_bytes; i++)
        ck_assert_int_eq(proxy_header_read((struct bytes){input.data, i}, &header), HTTP1_MORE);
    ck_assert_int_eq(proxy_header_read(input, &header), HTTP1_COMPLETE);
    ck_assert_uint_eq(header.size_bytes, input.size_bytes);
    if (header.has_addresses)
        buf_printf(&text, "%s %s", address_format(&header.source, source),
                   address_format(&header.destination, destination));
    ck_assert_str_eq(buf_text(&text), headers[_i].addresses);
    buf_fini(&text);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/http1/proxy_protocol");
    TCase *tcase = tcase_create("proxy_protocol");
    tcase_add_loop_test(tcase, parses_headers, 0, ARRAY_LENGTH(headers));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
