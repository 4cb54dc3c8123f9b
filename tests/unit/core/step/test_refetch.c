#include "base/bytes.h"
#include "shoal/refetch.h"
#include "tests/unit/core/step/cluster.h"

#define KEY "configmaps/default/a"

static struct cluster c;
static struct buf replacement, record;

static void begin(void)
{
    cluster_init(&c, 1, 1000);
    cluster_start(&c, 0);
}

static void end(void)
{
    buf_fini(&replacement);
    buf_fini(&record);
    cluster_fini(&c);
}

/* An empty body is a tombstone. */
static struct wire_object version_of(uint8_t uid, uint64_t number, const char *body)
{
    return (struct wire_object){.key = bytes_of_string(KEY),
                                .uid = {uid},
                                .version = {.hlc = (WALL_0 << 16) + number, .node = 9},
                                .generation = 1,
                                .deleted = body[0] == '\0',
                                .body = bytes_of_string(body)};
}

/* The result is valid until the next call. */
static struct bytes record_of(uint8_t uid, uint64_t number, const char *body)
{
    const struct wire_object object = version_of(uid, number, body);
    buf_clear(&record);
    wire_object_encode(&object, &record);
    return bytes_of_buf(&record);
}

static void send_to_peer(const struct buf *payload)
{
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_STREAM,
                                 .node = 9,
                                 .address = {.ip = {[15] = 99}, .port = 1},
                                 .payload = bytes_of_buf(payload)});
}

/* Gives the peer this version, and then tries to replace version 5 of UID 1. */
static bool replaces(uint8_t uid, uint64_t number, const char *body)
{
    buf_auto_t message = BUF_INIT, query = BUF_INIT;
    const struct wire_object object = version_of(uid, number, body);
    wire_put_object(&message, &object);
    send_to_peer(&message);
    const struct bytes damaged = record_of(1, 5, "{?");
    ck_assert(refetch_put_query(bytes_of_string(KEY), damaged, &query));
    send_to_peer(&query);
    buf_clear(&replacement);
    ck_assert_int_eq(c.effects.items[0].kind, EFFECT_STREAM);
    return refetch_take_response(damaged, c.effects.items[0].payload, &replacement) &&
           bytes_equal(bytes_of_buf(&replacement), record_of(uid, number, body));
}

static enum refetch_history judge(uint8_t uid, uint64_t number, const char *body)
{
    return refetch_judge_history(bytes_of_buf(&replacement), record_of(uid, number, body));
}

START_TEST(only_the_same_version_or_a_later_one_is_accepted)
{
    ck_assert(!replaces(2, 6, "{}") && !replaces(1, 4, "{}") && replacement.size_bytes == 0);
    ck_assert(replaces(1, 5, "{}") && replaces(1, 7, "{}"));
    ck_assert_int_eq(judge(1, 4, "{}"), REFETCH_KEEP);
}
END_TEST

START_TEST(a_deletion_takes_the_history_with_it)
{
    ck_assert(replaces(1, 7, ""));
    ck_assert_int_eq(judge(1, 4, "{}"), REFETCH_DROP);
    ck_assert_int_eq(judge(2, 3, ""), REFETCH_KEEP);
    ck_assert_int_eq(judge(2, 3, "{}"), REFETCH_REFUSE);
}
END_TEST

START_TEST(a_record_must_show_what_it_was)
{
    buf_auto_t query = BUF_INIT;
    ck_assert(!refetch_put_query(bytes_of_string(KEY "b"), record_of(1, 5, "{}"), &query));
    ck_assert(!refetch_put_query(bytes_of_string(KEY), bytes_of_string("damage"), &query));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/refetch");
    TCase *tcase = tcase_create("refetch");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, only_the_same_version_or_a_later_one_is_accepted);
    tcase_add_test(tcase, a_deletion_takes_the_history_with_it);
    tcase_add_test(tcase, a_record_must_show_what_it_was);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count != 0;
}
