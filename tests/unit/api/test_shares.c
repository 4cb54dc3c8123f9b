/* Tests that a tenant who takes all that the API allows leaves enough for the others. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "tests/unit/api/client.h"

#define ACCESS "/shoal/v1/access"

static struct rig rig;
static struct response response;

struct user {
    char token[65];
};

static int create_credential(const struct user *by, const char *name, const char *namespace_name)
{
    char body[200];
    TEXT_FORMAT(body, "{\"name\":\"%s\",\"role\":\"admin\",\"namespace\":\"%s\"}", name,
                namespace_name);
    if (by != NULL)
        return ask_as(&rig, by->token, "", "POST", ACCESS, body, &response);
    response_free(&response);
    ask(&rig, "POST", ACCESS, NULL, body, &response);
    return response.status;
}

static struct user add_user(const char *name, const char *namespace_name)
{
    struct user user;
    ck_assert_int_eq(create_credential(NULL, name, namespace_name), 200);
    TEXT_COPY(user.token, at(&response, "token"));
    return user;
}

static void setup(void)
{
    rig_init(&rig);
    EXPECT(&rig, "POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"shop\"}}", 201,
           &response);
    response_free(&response);
    EXPECT(&rig, "POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"bank\"}}", 201,
           &response);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

START_TEST(a_namespace_cannot_take_all_credentials)
{
    const struct user shop = add_user("manager", "shop"), bank = add_user("teller", "bank");
    char name[16];
    int count = 0;
    do
        snprintf(name, sizeof(name), "user%d", count);
    while (create_credential(&shop, name, "shop") == 200 && ++count < 1000);
    ck_assert_int_eq(response.status, 429);
    ck_assert_int_eq(count, 449);
    ck_assert_int_eq(create_credential(&bank, "clerk", "bank"), 200);
    ck_assert_int_eq(create_credential(NULL, "auditor", "shop"), 200);
}
END_TEST

static void hold_as(const struct user *user, struct rig_connection *connection, size_t queued_bytes)
{
    char headers[100];
    TEXT_FORMAT(headers, "Authorization: Bearer %s\r\n", user->token);
    rig_connect_as(&rig, connection, RIG_GUARDED);
    put_request(connection, "GET", "/api", headers, "");
    connection->queued_bytes = queued_bytes;
}

/* Returns how many requests succeed, out of at most `count_max`. No time passes meanwhile. */
static int flood(const struct user *user, int count_max)
{
    for (int count = 0; count < count_max; count++) {
        struct rig_connection connection;
        hold_as(user, &connection, 0);
        rig_turn(&rig, 0);
        response_free(&response);
        take_response(&connection, &response);
        rig_hang_up(&connection);
        if (response.status != 200)
            return count;
    }
    return count_max;
}

START_TEST(a_user_has_a_rate_limit)
{
    const struct user ann = add_user("ann", "shop"), bob = add_user("bob", "shop");
    const int burst_count = flood(&ann, 3000);
    ck_assert(burst_count >= 2000 && burst_count < 3000);
    ck_assert_int_eq(response.status, 429);
    ck_assert_ptr_nonnull(strstr(response.head, "Retry-After: 1"));
    ck_assert_int_eq(flood(&bob, 100), 100);
    rig_turn(&rig, 1000);
    ck_assert_int_eq(flood(&ann, 199), 199);
    const struct user root = add_user("boss", "");
    ck_assert_int_eq(flood(&root, 2100), 2100);
}
END_TEST

START_TEST(more_credentials_do_not_raise_the_rate_of_a_namespace)
{
    const struct user users[] = {add_user("a", "shop"), add_user("b", "shop"),
                                 add_user("c", "shop")};
    const struct user bank = add_user("teller", "bank");
    int count = 0;
    for (size_t i = 0; i < 3; i++)
        count += flood(&users[i], 1500);
    ck_assert(count >= 4000 && count < 4500);
    ck_assert_ptr_nonnull(strstr(response.text, "namespace"));
    ck_assert_int_eq(flood(&bank, 100), 100);
}
END_TEST

START_TEST(the_tenant_that_holds_the_most_memory_loses_a_connection)
{
    static struct rig_connection small[64];
    struct rig_connection large, last;
    const struct user shop = add_user("manager", "shop"), bank = add_user("teller", "bank");
    size_t aborted_count = 0;
    hold_as(&bank, &large, 4 << 20);
    for (size_t i = 0; i < 64; i++)
        hold_as(&shop, &small[i], 1 << 20);
    hold_as(&shop, &last, 0);
    rig_turn(&rig, 1);
    ck_assert(!large.aborted);
    for (size_t i = 0; i < 64; i++) {
        aborted_count += small[i].aborted;
        rig_hang_up(&small[i]);
    }
    ck_assert_uint_gt(aborted_count, 0);
    rig_hang_up(&large);
    rig_hang_up(&last);
}
END_TEST

START_TEST(failed_authentications_are_limited_and_lock_nobody_out)
{
    const struct user ann = add_user("ann", "shop"), wrong = {"wrong"};
    int count = 0;
    while (count < 3000 && flood(&wrong, 1) == 0 && response.status == 401)
        count++;
    ck_assert(count >= 2000 && response.status == 429);
    ck_assert_int_eq(flood(&ann, 10), 10);
    ck_assert_int_eq(
        ask_as(&rig, "wrong", "X-Forwarded-For: 192.0.2.1\r\n", "GET", "/api", NULL, &response),
        401);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/shares");
    TCase *tcase = tcase_create("shares");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, a_namespace_cannot_take_all_credentials);
    tcase_add_test(tcase, a_user_has_a_rate_limit);
    tcase_add_test(tcase, more_credentials_do_not_raise_the_rate_of_a_namespace);
    tcase_add_test(tcase, the_tenant_that_holds_the_most_memory_loses_a_connection);
    tcase_add_test(tcase, failed_authentications_are_limited_and_lock_nobody_out);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
