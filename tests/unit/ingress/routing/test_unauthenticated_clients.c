/* Tests which unauthenticated connection is closed, and when. */
#include "routing/unauthenticated_clients.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"

#define WEIGHT_MAX 200

static struct anon_pool pool;
static struct anon_pool_member members[4 * WEIGHT_MAX], client;

static void setup(void)
{
    anon_pool_init(&pool, WEIGHT_MAX, 1);
}

/* Adds a member as the proxy does. Returns the last one that was displaced, or NULL. */
static struct anon_pool_member *arrive(struct anon_pool_member *member, const char *address)
{
    struct anon_pool_member *victim, *last = NULL;
    anon_pool_add(&pool, member, address, 0);
    while ((victim = anon_pool_overflow(&pool, member)) != NULL)
        anon_pool_remove(&pool, last = victim);
    ck_assert_uint_le(pool.weight, WEIGHT_MAX);
    return last;
}

/* From one IPv4 address, then from many addresses of one IPv6 /64. */
START_TEST(a_flood_does_not_displace_another_address)
{
    (void)arrive(&client, _i == 0 ? "192.0.2.1" : "2001:db8:0:1::1");
    for (size_t i = 0; i < 4 * WEIGHT_MAX; i++) {
        char address[46] = "192.0.2.2";
        if (_i == 1)
            TEXT_FORMAT(address, "2001:db8::%zx", i + 1);
        struct anon_pool_member *oldest = i + 1 < WEIGHT_MAX ? NULL : &members[i + 1 - WEIGHT_MAX];
        ck_assert_ptr_eq(arrive(&members[i], address), oldest);
    }
}
END_TEST

START_TEST(served_connections_are_closed_before_connecting_ones)
{
    (void)arrive(&client, "192.0.2.1");
    for (size_t i = 0; i < 4 * WEIGHT_MAX; i++) {
        ck_assert_ptr_ne(arrive(&members[i], "192.0.2.1"), &client);
        members[i].was_served = true;
    }
}
END_TEST

START_TEST(silent_connections_are_closed_before_handshaking_ones)
{
    (void)arrive(&client, "192.0.2.1");
    client.sent_hello = true;
    for (size_t i = 0; i < 4 * WEIGHT_MAX; i++)
        ck_assert_ptr_ne(arrive(&members[i], "192.0.2.1"), &client);
}
END_TEST

START_TEST(a_new_connection_has_time_to_begin_its_handshake)
{
    for (size_t i = 0; i < 2 * WEIGHT_MAX; i++) {
        if (i == 2 * WEIGHT_MAX - WEIGHT_MAX / 3)
            (void)arrive(&client, "192.0.2.1");
        ck_assert_ptr_ne(arrive(&members[i], "192.0.2.1"), &client);
        members[i].sent_hello = true;
    }
}
END_TEST

START_TEST(a_connection_with_many_streams_is_closed_first)
{
    (void)arrive(&client, "192.0.2.1");
    for (size_t i = 0; i < 10; i++) {
        ck_assert_ptr_ne(arrive(&members[i], "192.0.2.1"), &client);
        for (int stream = 0; stream < 100; stream++)
            anon_pool_charge(&pool, &members[i]);
    }
}
END_TEST

START_TEST(streams_count_up_to_a_limit)
{
    (void)arrive(&client, "192.0.2.1");
    (void)arrive(&members[0], "192.0.2.2");
    (void)arrive(&members[1], "192.0.2.2");
    for (int i = 0; i < 1000; i++) {
        anon_pool_charge(&pool, &members[0]);
        anon_pool_charge(&pool, &members[1]);
    }
    ck_assert_uint_eq(pool.weight, 1 + 2 * ANON_POOL_MEMBER_WEIGHT_MAX);
    ck_assert_ptr_eq(anon_pool_overflow(&pool, &members[0]), &members[1]);
    anon_pool_remove(&pool, &members[1]);
    anon_pool_remove(&pool, &members[1]);
    anon_pool_charge(&pool, &members[1]);
    ck_assert_uint_eq(pool.weight, 1 + ANON_POOL_MEMBER_WEIGHT_MAX);
}
END_TEST

START_TEST(only_a_few_stay_after_the_grace_period)
{
    struct anon_pool_member *victim;
    for (size_t i = 0; i < WEIGHT_MAX - 1; i++)
        (void)arrive(&members[i], "192.0.2.1");
    anon_pool_add(&pool, &client, "192.0.2.1", 1);
    client.was_served = true;
    ck_assert_ptr_null(anon_pool_surplus(&pool, ANON_POOL_GRACE_MS - 1));
    while ((victim = anon_pool_surplus(&pool, ANON_POOL_GRACE_MS)) != NULL)
        anon_pool_remove(&pool, victim);
    ck_assert_uint_eq(pool.count, ANON_POOL_SETTLED_MAX + 1);
    ck_assert_uint_eq(client.weight, 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ingress/routing/unauthenticated_clients");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_loop_test(tcase, a_flood_does_not_displace_another_address, 0, 2);
    tcase_add_test(tcase, served_connections_are_closed_before_connecting_ones);
    tcase_add_test(tcase, silent_connections_are_closed_before_handshaking_ones);
    tcase_add_test(tcase, a_new_connection_has_time_to_begin_its_handshake);
    tcase_add_test(tcase, a_connection_with_many_streams_is_closed_first);
    tcase_add_test(tcase, streams_count_up_to_a_limit);
    tcase_add_test(tcase, only_a_few_stay_after_the_grace_period);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
