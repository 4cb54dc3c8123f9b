/* Tests queries against a socket on the loopback interface. The first byte of a response controls
 * the worker, as an exploit would. */
#include <check.h>
#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/node/tcp/query_internal.h"
#include "tcp/parser.h"
#include "tests/lib/fake_clock.h"

/* ---- The worker, whose result is its PID */

static int agent_fd;

/* An inherited TCP socket would be enough, because MSG_FASTOPEN can connect it again. */
static bool has_network(void)
{
    const struct sockaddr_in to = {.sin_family = AF_INET};
    for (int fd = agent_fd + 1; fd < 64; fd++)
        if (close(fd) == 0)
            return true;
    return socket(AF_INET, SOCK_STREAM, 0) >= 0 ||
           connect(agent_fd, (const struct sockaddr *)&to, sizeof(to)) == 0 || errno != EPERM;
}

static void obey(struct bytes setup, struct tcp_response *response, void *result)
{
    struct bytes data;
    const int order = tcp_response_read(response, &data) == TCP_READ_DATA ? data.data[0] : 0;
    const bool is_stubborn = bytes_equal_string(data, "partial, then hang");
    if (order == 'c' || has_network())
        _exit(1);
    if (order == 'r' || order == 'w')
        (void)packet_send(agent_fd, order == 'r' ? PACKET_RESULT : PACKET_DATA, setup);
    if (order == 'd')
        close(agent_fd);
    if (order == 'p')
        (void)tcp_response_read(response, &data);
    if (order != 'o' && (order != 'p' || is_stubborn))
        sleep(600);
    *(pid_t *)result = getpid();
}

static int serve(struct worker_task *task, struct error *error)
{
    agent_fd = task->input_fd;
    tcp_parser_serve(task, obey);
}

static const struct worker_kind obedient = {"obedient", WORKER_ACCESS_NONE, NULL, serve};
WORKER_REGISTER(obedient)

/* ---- The tests */

static uv_loop_t loop;
static int listener;
static struct sockaddr_in address;
static struct tcp_parsers *parsers;
static const char pods[TCP_QUERY_WORKERS_MAX + 1];

struct attempt {
    struct tcp_query *query; /* NULL once it is done. */
    enum tcp_outcome outcome;
    pid_t pid;
};

static void on_done(void *user, enum tcp_outcome outcome, const void *result, const char *message)
{
    *(struct attempt *)user = (struct attempt){NULL, outcome, result ? *(const pid_t *)result : 0};
}

static void start(struct attempt *attempt, const char *namespace_name, int pod,
                  const char *response)
{
    const struct tcp_query_options options = {.address = (struct sockaddr *)&address,
                                              .fd = -1,
                                              .namespace_name = namespace_name,
                                              .pod = &pods[pod],
                                              .request = bytes_of_string("request"),
                                              .setup = bytes_of_string("setup"),
                                              .user = attempt,
                                              .on_done = on_done};
    ck_assert_int_eq(tcp_query_start(parsers, &options, &attempt->query), 0);
    ck_assert_int_ge(write(accept(listener, NULL, NULL), response, strlen(response)), 0);
}

static pid_t await(const struct attempt *attempt, enum tcp_outcome outcome)
{
    while (attempt->query != NULL)
        uv_run(&loop, UV_RUN_ONCE);
    ck_assert_int_eq(attempt->outcome, outcome);
    return attempt->pid;
}

static pid_t query_healthy_pod(const char *namespace_name)
{
    struct attempt attempt;
    start(&attempt, namespace_name, 0, "ok");
    return await(&attempt, TCP_QUERY_DONE);
}

static void set_up(void)
{
    socklen_t size = sizeof(address);
    address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    listener = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert(uv_loop_init(&loop) == 0 && bind(listener, (struct sockaddr *)&address, size) == 0 &&
              getsockname(listener, (struct sockaddr *)&address, &size) == 0 &&
              listen(listener, 1) == 0);
    parsers = tcp_parsers_new(&loop, &obedient, sizeof(pid_t));
}

static void tear_down(void)
{
    tcp_parsers_free(parsers);
    ck_assert(uv_run(&loop, UV_RUN_DEFAULT) == 0 && uv_loop_close(&loop) == 0);
    ck_assert(wait(NULL) < 0 && errno == ECHILD);
}

START_TEST(a_worker_is_reused_only_within_its_namespace)
{
    const pid_t pid = query_healthy_pod("a");
    ck_assert_int_ne(query_healthy_pod("b"), pid);
    ck_assert_int_eq(query_healthy_pod("a"), pid);
}
END_TEST

static const char *const faults[] = {"crash", "result of another size", "write to the pod",
                                     "disconnect", "hang"};

START_TEST(a_faulty_worker_affects_only_its_query)
{
    struct attempt attempt;
    start(&attempt, "a", 1, faults[_i]);
    (void)query_healthy_pod("a");
    if (string_equal(faults[_i], "hang"))
        fake_clock_advance_ms(TCP_QUERY_DELAY_MS_MAX);
    (void)await(&attempt, TCP_QUERY_INCONCLUSIVE);
    (void)query_healthy_pod("a");
}
END_TEST

START_TEST(a_pod_stalls_only_its_share_of_workers)
{
    struct attempt attempts[3 * TCP_QUERY_WORKERS_PER_POD_MAX];
    const size_t count = ARRAY_LENGTH(attempts);
    const struct tcp_parser *parser;
    size_t stalled_count = 0;
    for (size_t i = 0; i < count; i++)
        start(&attempts[i], "a", 1, "hang");
    while (TAILQ_EMPTY(&parsers->waiting))
        uv_run(&loop, UV_RUN_ONCE);
    (void)query_healthy_pod("a");
    TAILQ_FOREACH (parser, &parsers->all, link)
        stalled_count += parser->user != NULL;
    ck_assert_uint_le(stalled_count, TCP_QUERY_WORKERS_PER_POD_MAX);
    for (size_t i = 0; i < count; i++) {
        ck_assert_uint_gt(tcp_query_take_delay_ms(attempts[i].query), 0);
        tcp_query_cancel(attempts[i].query);
    }
}
END_TEST

START_TEST(a_silent_pod_gets_no_worker_and_no_more_time)
{
    struct attempt attempt;
    const pid_t pid = query_healthy_pod("a");
    start(&attempt, "a", 1, "");
    ck_assert_int_eq(query_healthy_pod("a"), pid);
    ck_assert_uint_eq(tcp_query_take_delay_ms(attempt.query), 0);
    tcp_query_cancel(attempt.query);
}
END_TEST

static size_t busy_count(void)
{
    const struct tcp_parser *parser;
    size_t count = 0;
    TAILQ_FOREACH (parser, &parsers->all, link)
        count += parser->user != NULL;
    return count;
}

START_TEST(a_slow_pod_costs_no_new_worker)
{
    struct attempt attempt;
    const pid_t pid = query_healthy_pod("a");
    start(&attempt, "a", 1, _i == 0 ? "partial" : "partial, then hang");
    while (busy_count() == 0 || tcp_query_take_delay_ms(attempt.query) > 0)
        uv_run(&loop, UV_RUN_NOWAIT);
    tcp_query_cancel(attempt.query);
    while (busy_count() > 0)
        uv_run(&loop, UV_RUN_ONCE);
    ck_assert_int_eq(query_healthy_pod("a") == pid, _i == 0);
}
END_TEST

/* Returns true if every busy worker waits for its pod, so that only time can change anything. */
static bool are_workers_blocked(const struct attempt *attempts, int count)
{
    size_t blocked_count = 0;
    for (int i = 0; i < count; i++)
        blocked_count +=
            attempts[i].query != NULL && tcp_query_take_delay_ms(attempts[i].query) == 0;
    return blocked_count == busy_count();
}

START_TEST(a_namespace_gets_workers_slowly_and_then_one_per_pod)
{
    struct attempt attempts[2 * TCP_QUERY_WORKERS_CROWDED];
    const int count = 2 * TCP_QUERY_WORKERS_CROWDED, pods_count = count / 4;
    const uint64_t began_ms = uv_now(&loop);
    for (int i = 0; i < count; i++)
        start(&attempts[i], "a", 1 + i % pods_count, "partial");
    while (!TAILQ_EMPTY(&parsers->waiting) || busy_count() == 0) {
        const bool is_blocked = are_workers_blocked(attempts, count);
        fake_clock_advance_ms(is_blocked ? QUEUE_MS : 0);
        uv_run(&loop, is_blocked ? UV_RUN_NOWAIT : UV_RUN_ONCE);
        ck_assert_uint_le(busy_count(), 1 + (uv_now(&loop) - began_ms) / QUEUE_MS);
        ck_assert_int_lt((int)busy_count(), TCP_QUERY_WORKERS_CROWDED + pods_count);
    }
    (void)query_healthy_pod("a");
    for (int i = 0; i < count; i++)
        tcp_query_cancel(attempts[i].query);
}
END_TEST

START_TEST(an_idle_worker_that_exits_is_replaced)
{
    ck_assert_int_eq(kill(query_healthy_pod("a"), SIGKILL), 0);
    uv_run(&loop, UV_RUN_DEFAULT);
    (void)query_healthy_pod("a");
}
END_TEST

START_TEST(a_full_pool_takes_a_worker_from_the_largest_namespace)
{
    struct attempt attempts[TCP_QUERY_WORKERS_MAX];
    char name[16];
    for (int i = 0; i < TCP_QUERY_WORKERS_MAX; i++) { /* Only the first two share a namespace. */
        TEXT_FORMAT(name, "n%d", i > 0 ? i : 1);
        start(&attempts[i], name, 1 + i, "partial");
        while (busy_count() <= (size_t)i)
            uv_run(&loop, UV_RUN_ONCE);
    }
    ck_assert_ptr_null(tcp_parsers_find(parsers, "n2", pods, true, &ERROR_INIT));
    (void)query_healthy_pod("a");
    ck_assert_ptr_null(tcp_parsers_find(parsers, "b", pods, true, &ERROR_INIT));
    (void)await(&attempts[1], TCP_QUERY_INCONCLUSIVE);
    ck_assert_uint_eq(busy_count(), TCP_QUERY_WORKERS_MAX - 1);
    for (int i = 0; i < TCP_QUERY_WORKERS_MAX; i++)
        tcp_query_cancel(attempts[i].query);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/tcp/query");
    TCase *tcase = tcase_create("query");
    tcase_set_timeout(tcase, 15);
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, a_worker_is_reused_only_within_its_namespace);
    tcase_add_loop_test(tcase, a_faulty_worker_affects_only_its_query, 0, ARRAY_LENGTH(faults));
    tcase_add_test(tcase, a_pod_stalls_only_its_share_of_workers);
    tcase_add_test(tcase, a_silent_pod_gets_no_worker_and_no_more_time);
    tcase_add_test(tcase, an_idle_worker_that_exits_is_replaced);
    tcase_add_loop_test(tcase, a_slow_pod_costs_no_new_worker, 0, 2);
    tcase_add_test(tcase, a_namespace_gets_workers_slowly_and_then_one_per_pod);
    tcase_add_test(tcase, a_full_pool_takes_a_worker_from_the_largest_namespace);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
