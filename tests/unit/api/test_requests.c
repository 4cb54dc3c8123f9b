/* The contract between handlers and the server (request/request.h). */
#include <check.h>
#include <string.h>

#include "base/bytes.h"
#include "src/api/request/request.h"
#include "tests/unit/api/client.h"

static struct rig rig;
static struct rig_connection client;
static int status, released_count, produced_count;

static void setup(void)
{
    rig_init(&rig);
    rig_connect(&rig, &client);
    status = released_count = produced_count = 0;
}

static void teardown(void)
{
    rig_hang_up(&client);
    rig_fini(&rig);
}

static void count_release(void *state)
{
    released_count++;
}

/* Returns a running request of `client`, whose handler the test replaces. */
static struct api_request *running_request(struct pending pending)
{
    put_request(&client, "GET", "/shoal/v1/gossip/trace", "", "");
    struct api_request *request = LIST_FIRST(&rig.api->requests);
    pending.release = count_release;
    *(struct api_request **)request_suspend(request, sizeof(request), pending) = request;
    buf_clear(&client.output);
    return request;
}

static void note_response(void *user, const struct api_request *request)
{
    status = request->response.status;
    ck_assert_ptr_nonnull(strstr(buf_text(&request->response.body), "gitVersion"));
}

START_TEST(a_request_needs_no_connection)
{
    struct api_request *request = request_new(rig.api, &(struct api_client){.local = true});
    request->method = HTTP1_GET;
    request->on_response = note_response;
    request_parse_target(request, "/version");
    request_start(request);
    ck_assert_int_eq(status, 0);
    ck_assert_uint_eq(api_deadline(rig.api), 0);
    api_flush(rig.api);
    ck_assert_int_eq(status, 200);
    ck_assert(LIST_EMPTY(&rig.api->requests));
}
END_TEST

START_TEST(only_the_server_sends_and_releases)
{
    struct api_request *request = running_request((struct pending){.state = NULL});
    respond_chunk(request, bytes_of_string("a"));
    respond_end(request);
    respond_chunk(request, bytes_of_string("late"));
    respond_error(request, ERROR_INVALID, "late");
    ck_assert_uint_eq(client.output.size_bytes, 0);
    ck_assert_int_eq(released_count, 0);
    api_flush(rig.api);
    ck_assert_str_eq(buf_text(&client.output), "1\r\na\r\n0\r\n\r\n");
    ck_assert_int_eq(released_count, 1);
}
END_TEST

START_TEST(a_callback_may_outlive_its_request)
{
    struct api_request *request = running_request((struct pending){.state = NULL});
    void *first = request_await(request, false), *second = request_await(request, false);
    void *third = request_await(request, false);
    ck_assert_ptr_eq(request_resume(first), request);
    rig_hang_up(&client);
    ck_assert_int_eq(released_count, 1);
    ck_assert_ptr_null(request_resume(second));
    ck_assert_ptr_null(request_resume(third));
}
END_TEST

static bool produce_three(void *state)
{
    respond_chunk(*(struct api_request **)state, bytes_of_string("a"));
    return ++produced_count < 3;
}

START_TEST(a_generated_stream_waits_for_its_client)
{
    struct api_request *request = running_request((struct pending){.produce = produce_three});
    client.queued_bytes = WRITE_AHEAD_BYTES;
    request_produce(request);
    rig_turn(&rig, 5);
    ck_assert_int_eq(produced_count, 0);
    client.queued_bytes = 0;
    api_connection_writable(client.connection);
    rig_turn(&rig, 5);
    ck_assert_int_eq(produced_count, 3);
}
END_TEST

static bool is_paused;

static void note_pause(void *state, bool paused)
{
    is_paused = paused;
}

/* A transport that takes everything at once never reports that it has become writable. */
START_TEST(a_forwarded_stream_resumes_without_a_writable_event)
{
    static const uint8_t data[WRITE_AHEAD_BYTES];
    struct api_request *request = running_request((struct pending){.pause = note_pause});
    respond_chunk(request, (struct bytes){data, sizeof(data)});
    ck_assert(is_paused);
    api_flush(rig.api);
    ck_assert(!is_paused);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("requests");
    TCase *cases = tcase_create("requests");
    tcase_add_checked_fixture(cases, setup, teardown);
    tcase_add_test(cases, a_request_needs_no_connection);
    tcase_add_test(cases, only_the_server_sends_and_releases);
    tcase_add_test(cases, a_callback_may_outlive_its_request);
    tcase_add_test(cases, a_generated_stream_waits_for_its_client);
    tcase_add_test(cases, a_forwarded_stream_resumes_without_a_writable_event);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
