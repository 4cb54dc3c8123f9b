/* Tests updates and TSIG with responses of Knot DNS 3.2. A response's MAC covers that of its
 * request, so a valid one also shows that the request is the one that Knot accepted. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
#include "base/bytes.h"
#include "dns/update.h"

#define SIGNED_WALL_S 1798613038

enum { ADDED, DELETED, BAD_SIGNATURE, NO_NAME, ALIAS, NO_ZONE };
static const char *const responses[] = {
    [ADDED] =
        "0007a8000001000000000001016104746573740000060001046b3235360000fa00ff00000000003d0b686d61"
        "632d7368613235360000006b34a82e012c0020205b2a5f92495259f38230ff5fdffd5ebed88979fc2dbf0b60"
        "b20eb72e77d05c000700000000",
    [DELETED] =
        "0007a8000001000000000001016104746573740000060001046b3531320000fa00ff00000000005d0b686d61"
        "632d7368613531320000006b34a82e012c004030b286db0445a89865ff40ae90740f637617f5832ca4200006"
        "b1041f5f94c6884889633f5ec03733a5a914fbf0c1b735c44ead5d8a2b8d0735d0567e2a50f3d20007000000"
        "00",
    [BAD_SIGNATURE] =
        "0007a8090001000000000001016104746573740000060001046b3235360000fa00ff00000000001d0b686d61"
        "632d7368613235360000006b34a82e012c0000000700100000",
    [NO_NAME] =
        "0007850300010000000100010178016104746573740000060001c00e0006000100000001001d026e73c00e01"
        "61c00e000000030000003c0000003c0000003c00000001046b3235360000fa00ff00000000003d0b686d6163"
        "2d7368613235360000006b34a82e012c0020cfd536f6a980476f72ad500b98504f97d387b4130ea81a849582"
        "51133d6c01bf000700000000",
    [ALIAS] =
        "00078500000100020000000105616c696173016104746573740000060001c00c000500010000003c0002c012"
        "c012000600010000003c001d026e73c0120161c012000000030000003c0000003c0000003c00000001046b32"
        "35360000fa00ff00000000003d0b686d61632d7368613235360000006b34a82e012c0020facbb98f5020cdb8"
        "d6c4cbbf224fd6ec4214b438af10f6b956f136606dfba396000700000000",
    [NO_ZONE] = "000781050001000000000000016204746573740000060001",
};

static struct dns_tsig_key key;
static uint8_t mac[DNS_MAC_BYTES_MAX];
static struct buf response;
static struct error error;

static struct dns_name name_of(const char *text)
{
    struct dns_name name;
    ck_assert(dns_name_parse(text, &name));
    return name;
}

static void exchange(struct buf *request, int index)
{
    key = (struct dns_tsig_key){name_of(index == DELETED ? "K512." : "k256"), index == DELETED,
                                bytes_of_string("secret")};
    dns_tsig_sign(&key, SIGNED_WALL_S, request, mac);
    buf_clear(&response);
    for (const char *at = responses[index]; *at != '\0'; at += 2)
        buf_append_byte(&response, (uint8_t)(hex_digit_value(at[0]) << 4 | hex_digit_value(at[1])));
}

static void update(int index, const char *value)
{
    const struct dns_name zone = name_of("a.test"), name = name_of("x.a.test");
    buf_auto_t request = BUF_INIT;
    dns_update_write_txt(7, &zone, &name, value, index != DELETED, &request);
    exchange(&request, index);
}

static int check_response(void)
{
    return dns_tsig_check(&key, mac, bytes_of_buf(&response), &error);
}

static int find_zone(int index, const char *name, struct dns_name *ret_zone)
{
    const struct dns_query query = {.id = 7, .name = name_of(name), .type = DNS_TYPE_SOA};
    buf_auto_t request = BUF_INIT;
    dns_query_write(&query, &request);
    exchange(&request, index);
    return check_response() < 0
               ? -1
               : dns_update_read_zone(bytes_of_buf(&response), &query.name, ret_zone, &error);
}

static void expect_error(int result, const char *text)
{
    ck_assert_int_eq(result, -1);
    ck_assert_msg(strstr(error.message, text) != NULL, "%s", error.message);
}

START_TEST(a_response_is_valid_only_for_its_request)
{
    update(_i, "v");
    ck_assert_msg(check_response() == 0, "%s", error.message);
    update(_i, "w");
    expect_error(check_response(), "wrong signature");
}

START_TEST(a_changed_or_shortened_response_is_rejected)
{
    update(ADDED, "v");
    /* The header and the question. Of the TSIG record, only the time and the MAC matter. */
    for (size_t at = 0; at < response.size_bytes; at++) {
        bool matters = at < 24 || (at >= 53 && at < 95);
        for (unsigned bit = 1; bit < 256; bit *= 2) {
            response.data[at] ^= (uint8_t)bit;
            ck_assert_msg(check_response() < 0 || !matters, "byte %zu", at);
            response.data[at] ^= (uint8_t)bit;
        }
        uint8_t *start = malloc(at + 1);
        memcpy(start + 1, response.data, at);
        ck_assert_int_eq(dns_tsig_check(&key, mac, (struct bytes){start + 1, at}, &error), -1);
        free(start);
    }
    response.size_bytes = 24;
    response.data[11] = 0;
    expect_error(check_response(), "is not signed");
}

START_TEST(finds_the_zone_or_explains_why_not)
{
    struct dns_name zone;
    const struct dns_name expected = name_of("a.test");
    ck_assert_msg(find_zone(NO_NAME, "x.a.test", &zone) == 0, "%s", error.message);
    ck_assert(dns_name_equal(&zone, &expected));
    const struct dns_name outside = name_of("b.test");
    expect_error(dns_update_read_zone(bytes_of_buf(&response), &outside, &zone, &error), "no zone");
    expect_error(find_zone(ALIAS, "alias.a.test", &zone), "CNAME");
    expect_error(find_zone(NO_ZONE, "b.test", &zone), "REFUSED");
    expect_error(find_zone(BAD_SIGNATURE, "x.a.test", &zone), "BADSIG");
}

int main(void)
{
    Suite *suite = suite_create("format/dns/update");
    TCase *tcase = tcase_create("update");
    tcase_add_loop_test(tcase, a_response_is_valid_only_for_its_request, ADDED, DELETED + 1);
    tcase_add_test(tcase, a_changed_or_shortened_response_is_rejected);
    tcase_add_test(tcase, finds_the_zone_or_explains_why_not);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
