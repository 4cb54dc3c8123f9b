/* Tests address resolution that needs no DNS server. */
#include "transport/resolve.h"

#include "base/array.h"
#include "tests/unit/node/transport/net_fixture.h"

struct response {
    unsigned calls_count;
    struct address addresses[NET_RESOLVE_ADDRESSES_MAX];
    size_t addresses_count;
    struct error error;
};

static void on_response(void *context, const struct address *addresses, size_t addresses_count,
                        const struct error *error)
{
    struct response *response = context;
    response->calls_count++;
    response->addresses_count = addresses_count;
    if (error != NULL)
        response->error = *error;
    for (size_t i = 0; i < addresses_count; i++)
        response->addresses[i] = addresses[i];
}

static struct response ask(const char *text)
{
    struct response response = {.calls_count = 0};
    (void)net_resolve(&fixture_loop, text, NET_PORT_DEFAULT, on_response, &response);
    ck_assert_uint_eq(response.calls_count, 0);
    run_until(response.calls_count == 1);
    return response;
}

START_TEST(numeric_addresses_need_no_lookup)
{
    static const struct {
        const char *text;
        const char *formatted;
    } cases[] = {
        {"10.1.2.3", "10.1.2.3:7600"},
        {"10.1.2.3:99", "10.1.2.3:99"},
        {"fd00::1", "[fd00::1]:7600"},
        {"[fd00::1]:99", "[fd00::1]:99"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char text[ADDRESS_TEXT_BYTES_MAX];
        struct response response = ask(cases[i].text);
        ck_assert_int_eq(response.error.code, ERROR_NONE);
        ck_assert_uint_eq(response.addresses_count, 1);
        ck_assert_str_eq(address_format(&response.addresses[0], text), cases[i].formatted);
    }
}
END_TEST

START_TEST(localhost_resolves_from_the_hosts_file)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct response response = ask("localhost:81");
    ck_assert_msg(response.addresses_count >= 1, "%s", response.error.message);
    ck_assert_str_eq(address_format(&response.addresses[0], text), "127.0.0.1:81");
}
END_TEST

START_TEST(invalid_addresses_are_explained)
{
    static const char *const cases[] = {"",           ":80",    "host:", "host:0",
                                        "host:99999", "host:x", "a b",   "[fd00::1",
                                        "host:80:80", "-/etc",  "host\n"};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct response response = ask(cases[i]);
        ck_assert_msg(response.error.code == ERROR_INVALID, "%s: %s", cases[i],
                      response.error.message);
        ck_assert_uint_eq(response.addresses_count, 0);
        ck_assert_ptr_nonnull(strstr(response.error.message, "HOST:PORT"));
    }
}
END_TEST

START_TEST(a_canceled_request_has_no_callback)
{
    struct response response = {.calls_count = 0};
    static const char *const cases[] = {"10.0.0.1", "localhost", "a-name.invalid"};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++)
        net_resolve_cancel(net_resolve(&fixture_loop, cases[i], 1, on_response, &response));
    uv_run(&fixture_loop, UV_RUN_NOWAIT);
    uv_run(&fixture_loop, UV_RUN_NOWAIT);
    ck_assert_uint_eq(response.calls_count, 0);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("resolve");
    tcase_add_test(cases, numeric_addresses_need_no_lookup);
    tcase_add_test(cases, localhost_resolves_from_the_hosts_file);
    tcase_add_test(cases, invalid_addresses_are_explained);
    tcase_add_test(cases, a_canceled_request_has_no_callback);
    return fixture_run(cases, "node/transport/resolve");
}
