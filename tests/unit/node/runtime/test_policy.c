/* Tests the runtime's pure policy functions. */
#include <check.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <linux/capability.h>

#include "base/array.h"
#include "base/prng.h"
#include "src/node/runtime/logs/cri_format.h"
#include "src/node/runtime/metrics/history.h"
#include "src/node/runtime/metrics/memory_usage.h"
#include "src/node/runtime/metrics/meter.h"
#include "src/node/runtime/policy/capabilities.h"
#include "src/node/runtime/policy/error_line.h"
#include "src/node/runtime/policy/eviction_order.h"
#include "src/node/runtime/policy/id_ranges.h"
#include "src/node/runtime/policy/idle_connections.h"
#include "src/node/runtime/policy/passwd.h"
#include "src/node/runtime/policy/pod_phase.h"
#include "src/node/runtime/policy/probe_thresholds.h"
#include "src/node/runtime/policy/resolv_conf.h"
#include "src/node/runtime/policy/resource_requests.h"
#include "src/node/runtime/policy/restart_backoff.h"

/* ---- backoff */

START_TEST(backoff_doubles_to_the_maximum)
{
    const struct backoff_limits limits = {10000, 300000, 600000};
    const uint32_t expected[] = {0, 10000, 20000, 40000, 80000, 160000, 300000, 300000};
    struct backoff backoff = {0};
    for (size_t i = 0; i < ARRAY_LENGTH(expected); i++)
        ck_assert_uint_eq(backoff_after(&backoff, &limits, 5000), expected[i]);
}
END_TEST

START_TEST(backoff_resets_after_a_long_run)
{
    const struct backoff_limits limits = {10000, 300000, 600000};
    struct backoff backoff = {0};
    for (int i = 0; i < 5; i++)
        (void)backoff_after(&backoff, &limits, 0);
    ck_assert_uint_eq(backoff_after(&backoff, &limits, 599999), 160000);
    ck_assert_uint_eq(backoff_after(&backoff, &limits, 600000), 0);
    ck_assert_uint_eq(backoff_after(&backoff, &limits, 0), 10000);
}
END_TEST

/* ---- restart policy and phase */

static const struct {
    enum runtime_restart_policy policy;
    bool init;
    int exit_code;
    bool again;
} restarts[] = {
    {RUNTIME_RESTART_ALWAYS, false, 0, true},      {RUNTIME_RESTART_ALWAYS, false, 1, true},
    {RUNTIME_RESTART_ALWAYS, true, 0, false},      {RUNTIME_RESTART_ALWAYS, true, 1, true},
    {RUNTIME_RESTART_ON_FAILURE, false, 0, false}, {RUNTIME_RESTART_ON_FAILURE, false, 137, true},
    {RUNTIME_RESTART_ON_FAILURE, true, 0, false},  {RUNTIME_RESTART_ON_FAILURE, true, 2, true},
    {RUNTIME_RESTART_NEVER, false, 0, false},      {RUNTIME_RESTART_NEVER, false, 1, false},
    {RUNTIME_RESTART_NEVER, true, 1, false},
};

START_TEST(restart_follows_the_policy)
{
    ck_assert_int_eq(decide_restart(restarts[_i].policy, restarts[_i].init, restarts[_i].exit_code),
                     restarts[_i].again);
}
END_TEST

/* One letter per container: n (not started), a (active), s (succeeded) or f (failed). Uppercase
 * marks an init container. */
static const struct {
    const char *containers;
    enum runtime_phase phase;
} phases[] = {
    {"n", RUNTIME_PHASE_PENDING},   {"a", RUNTIME_PHASE_RUNNING},  {"s", RUNTIME_PHASE_SUCCEEDED},
    {"f", RUNTIME_PHASE_FAILED},    {"na", RUNTIME_PHASE_PENDING}, {"as", RUNTIME_PHASE_RUNNING},
    {"af", RUNTIME_PHASE_RUNNING},  {"sf", RUNTIME_PHASE_FAILED},  {"ss", RUNTIME_PHASE_SUCCEEDED},
    {"An", RUNTIME_PHASE_PENDING},  {"Nn", RUNTIME_PHASE_PENDING}, {"Fn", RUNTIME_PHASE_FAILED},
    {"SAn", RUNTIME_PHASE_PENDING}, {"Sa", RUNTIME_PHASE_RUNNING}, {"Ss", RUNTIME_PHASE_SUCCEEDED},
    {"SFn", RUNTIME_PHASE_FAILED},
};

START_TEST(phase_follows_from_the_containers)
{
    struct runtime_container containers[8] = {0};
    enum container_outcome outcomes[8];
    size_t count = strlen(phases[_i].containers);
    for (size_t i = 0; i < count; i++) {
        char c = phases[_i].containers[i];
        containers[i].init_container = c < 'a';
        c = (char)(c | 0x20);
        outcomes[i] = c == 'n'   ? OUTCOME_NOT_STARTED
                      : c == 'a' ? OUTCOME_ACTIVE
                      : c == 's' ? OUTCOME_SUCCEEDED
                                 : OUTCOME_FAILED;
    }
    ck_assert_int_eq(decide_phase(containers, outcomes, count), phases[_i].phase);
}
END_TEST

static const struct {
    int wait_status;
    bool oom;
    bool killed_by_us;
    int exit_code;
    int signal;
    const char *reason;
} ends[] = {
    {0, false, false, 0, 0, "Completed"},
    {3 << 8, false, false, 3, 0, "Error"},
    {SIGTERM, false, false, 143, SIGTERM, "Error"},
    {SIGSEGV | 0x80, false, false, 139, SIGSEGV, "Error"},
    {SIGKILL, false, false, 137, SIGKILL, "Error"},
    {SIGKILL, true, false, 137, SIGKILL, "OOMKilled"},
    /* The OOM killer hit a child process earlier. */
    {0, true, false, 0, 0, "Completed"},
    {5 << 8, true, false, 5, 0, "Error"},
    {SIGTERM, true, false, 143, SIGTERM, "Error"},
    {SIGKILL, true, true, 137, SIGKILL, "Error"},
};

START_TEST(terminations_have_a_reason)
{
    struct runtime_termination end;
    decide_termination(ends[_i].wait_status, ends[_i].oom, ends[_i].killed_by_us, &end);
    ck_assert_int_eq(end.exit_code, ends[_i].exit_code);
    ck_assert_int_eq(end.signal, ends[_i].signal);
    ck_assert_str_eq(end.reason, ends[_i].reason);
}
END_TEST

/* ---- capabilities */

#define BIT(n) (UINT64_C(1) << (n))
/* From `docker run alpine grep Cap /proc/self/status`. */
#define DEFAULT_CAPS UINT64_C(0xa80425fb)

static const struct {
    const char *add;
    const char *drop;
    bool privileged;
    uint64_t mask;
} caps[] = {
    {NULL, NULL, false, DEFAULT_CAPS},
    {"NET_ADMIN", NULL, false, DEFAULT_CAPS | BIT(CAP_NET_ADMIN)},
    {"cap_net_admin", NULL, false, DEFAULT_CAPS | BIT(CAP_NET_ADMIN)},
    {NULL, "CHOWN", false, DEFAULT_CAPS & ~BIT(CAP_CHOWN)},
    {NULL, "ALL", false, 0},
    {"CHOWN", "ALL", false, BIT(CAP_CHOWN)},
    {"ALL", "CHOWN", false, (BIT(CAP_LAST_CAP + 1) - 1) & ~BIT(CAP_CHOWN)},
    {NULL, "ALL", true, BIT(CAP_LAST_CAP + 1) - 1},
};

START_TEST(capabilities_are_added_and_dropped)
{
    struct runtime_container container = {.privileged = caps[_i].privileged};
    struct error error;
    uint64_t mask;
    if (caps[_i].add != NULL) {
        container.caps_add = &caps[_i].add;
        container.caps_add_count = 1;
    }
    if (caps[_i].drop != NULL) {
        container.caps_drop = &caps[_i].drop;
        container.caps_drop_count = 1;
    }
    ck_assert_int_eq(caps_resolve(&container, &mask, &error), 0);
    ck_assert_uint_eq(mask, caps[_i].mask);
}
END_TEST

START_TEST(unknown_capabilities_are_rejected)
{
    static const char *const names[] = {"NET_ADMINN", "", "CAP_", "cap_999",
                                        "a_name_that_is_far_longer_than_any_capability_has"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        struct runtime_container container = {.caps_add = &names[i], .caps_add_count = 1};
        struct error error;
        uint64_t mask;
        ck_assert_int_eq(caps_resolve(&container, &mask, &error), -1);
        ck_assert_int_eq(error.code, ERROR_INVALID);
    }
}
END_TEST

/* ---- users */

static const char passwd[] = "# comment\n"
                             "broken line\n"
                             "root:x:0:0:root:/root:/bin/sh\n"
                             "evil:x:-1:0::/:\n"
                             "huge:x:4294967295:0::/:\n"
                             "www:x:33:44::/srv/www:/bin/sh\n"
                             "nohome:x:50:51::relative:/bin/sh\n"
                             "7up:x:70:70::/seven:/bin/sh\n"
                             "last:x:99:99::/last:/bin/sh"; /* No trailing newline. */
static const char group[] =
    "root:x:0:\nwww:x:44:\nextra:x:55:other,www\nmore:x:56:www,\nnope:x:57:wwww\n";

static const struct {
    const char *user;
    int64_t uid;
    int64_t gid;
    bool not_root;
    int result;
    uint32_t want_uid;
    uint32_t want_gid;
    const char *home;
    size_t groups;
} users[] = {
    {"", -1, -1, false, 0, 0, 0, "/root", 0},
    {NULL, -1, -1, false, 0, 0, 0, "/root", 0},
    {"www", -1, -1, false, 0, 33, 44, "/srv/www", 2},
    {"33", -1, -1, false, 0, 33, 44, "/srv/www", 2},
    {"1234", -1, -1, false, 0, 1234, 0, "/", 0},
    {"1234:5", -1, -1, false, 0, 1234, 5, "/", 0},
    {"www:root", -1, -1, false, 0, 33, 0, "/srv/www", 2},
    {"www:extra", -1, -1, false, 0, 33, 55, "/srv/www", 1},
    {"nohome", -1, -1, false, 0, 50, 51, "/", 0},
    {"last", -1, -1, false, 0, 99, 99, "/last", 0},
    {"7up", -1, -1, false, 0, 70, 70, "/seven", 0},
    {"www", 99, -1, false, 0, 99, 99, "/last", 0},
    {"www", 99, 7, false, 0, 99, 7, "/last", 0},
    {"", -1, -1, true, -1, 0, 0, NULL, 0},
    {"www", -1, -1, true, 0, 33, 44, "/srv/www", 2},
    {"", 0, -1, true, -1, 0, 0, NULL, 0},
    {"nobody", -1, -1, false, -1, 0, 0, NULL, 0},
    {"evil", -1, -1, false, -1, 0, 0, NULL, 0},
    {"huge", -1, -1, false, -1, 0, 0, NULL, 0},
    {"www:nosuch", -1, -1, false, -1, 0, 0, NULL, 0},
    {"4294967295", -1, -1, false, -1, 0, 0, NULL, 0},
};

START_TEST(users_are_looked_up)
{
    const struct passwd_files files = {passwd, sizeof(passwd) - 1, group, sizeof(group) - 1};
    struct runtime_container container = {.user = users[_i].user,
                                          .run_as_uid = users[_i].uid,
                                          .run_as_gid = users[_i].gid,
                                          .must_not_be_root = users[_i].not_root};
    struct passwd_identity identity;
    struct error error;
    ck_assert_int_eq(passwd_resolve(&files, &container, &identity, &error), users[_i].result);
    if (users[_i].result < 0)
        return;
    ck_assert_uint_eq(identity.uid, users[_i].want_uid);
    ck_assert_uint_eq(identity.gid, users[_i].want_gid);
    ck_assert_str_eq(identity.home, users[_i].home);
    ck_assert_uint_eq(identity.groups[0], identity.gid);
    ck_assert_uint_eq(identity.groups_count, 1 + users[_i].groups);
}
END_TEST

START_TEST(numeric_users_work_without_passwd)
{
    const struct passwd_files files = {NULL, 0, NULL, 0};
    struct runtime_container container = {.user = "7:8", .run_as_uid = -1, .run_as_gid = -1};
    struct passwd_identity identity;
    struct error error;
    ck_assert_int_eq(passwd_resolve(&files, &container, &identity, &error), 0);
    ck_assert_uint_eq(identity.uid, 7);
    ck_assert_uint_eq(identity.gid, 8);
    container.user = "www";
    ck_assert_int_eq(passwd_resolve(&files, &container, &identity, &error), -1);
}
END_TEST

/* Arbitrary bytes cause no crash, and never yield the ID that the kernel treats as "no change". */
START_TEST(hostile_user_files_do_no_harm)
{
    struct prng prng;
    prng_seed(&prng, (uint64_t)_i + 1);
    static const char alphabet[] = ":\n,www0123456789-x\0";
    char text[400];
    for (size_t i = 0; i < sizeof(text); i++)
        text[i] = alphabet[prng_below(&prng, sizeof(alphabet))];
    const struct passwd_files files = {text, sizeof(text), text, sizeof(text)};
    struct runtime_container container = {.user = "www:w", .run_as_uid = -1, .run_as_gid = -1};
    struct passwd_identity identity;
    struct error error;
    if (passwd_resolve(&files, &container, &identity, &error) == 0) {
        ck_assert_uint_ne(identity.uid, UINT32_MAX);
        ck_assert_uint_ne(identity.gid, UINT32_MAX);
        ck_assert_uint_le(identity.groups_count, PASSWD_GROUPS_MAX);
    }
}
END_TEST

/* ---- log lines */

static void note(void *user, enum log_stream stream, bool full, const char *text, size_t text_bytes)
{
    buf_printf(user, "%s%c", stream == LOG_STDERR ? "!" : "", full ? 'F' : 'P');
    if (text_bytes > 32)
        buf_printf(user, "<%zu>", text_bytes);
    else
        buf_append(user, text, text_bytes);
    buf_append_text(user, "|");
}

static const struct {
    const char *writes[4];
    const char *records;
} lines[] = {
    {{"one\n"}, "Fone|"},
    {{"one\ntwo\n"}, "Fone|Ftwo|"},
    {{"o", "ne", "\ntw", "o\n"}, "Fone|Ftwo|"},
    {{"\n\n"}, "F|F|"},
    {{"no newline"}, "Pno newline|"},
    {{"one\nrest"}, "Fone|Prest|"},
    {{""}, ""},
};

START_TEST(output_becomes_lines)
{
    struct log_splitter splitter;
    struct buf out = BUF_INIT;
    log_splitter_init(&splitter, LOG_STDOUT);
    for (size_t i = 0; i < 4 && lines[_i].writes[i] != NULL; i++)
        log_splitter_feed(&splitter, lines[_i].writes[i], strlen(lines[_i].writes[i]), note, &out);
    log_splitter_flush(&splitter, note, &out);
    ck_assert_str_eq(buf_text(&out), lines[_i].records);
    log_splitter_fini(&splitter);
    buf_fini(&out);
}
END_TEST

static const struct {
    size_t line_bytes;
    const char *records;
} long_lines[] = {
    {LOG_PIECE_BYTES_MAX - 1, "F<16383>|"},
    {LOG_PIECE_BYTES_MAX, "F<16384>|"},
    {LOG_PIECE_BYTES_MAX + 1, "P<16384>|Fx|"},
    {2 * LOG_PIECE_BYTES_MAX, "P<16384>|F<16384>|"},
    {2 * LOG_PIECE_BYTES_MAX + 2, "P<16384>|P<16384>|Fxx|"},
};

/* The pieces do not depend on how the input is fragmented. */
START_TEST(long_lines_are_split)
{
    static const size_t chunks[] = {1, 7, 4096, 16384, 16385, 65536};
    size_t size_bytes = long_lines[_i].line_bytes + 1;
    char *data = malloc(size_bytes);
    memset(data, 'x', size_bytes);
    data[size_bytes - 1] = '\n';
    for (size_t c = 0; c < ARRAY_LENGTH(chunks); c++) {
        struct log_splitter splitter;
        struct buf out = BUF_INIT;
        log_splitter_init(&splitter, LOG_STDERR);
        for (size_t at = 0; at < size_bytes; at += chunks[c])
            log_splitter_feed(&splitter, data + at,
                              size_bytes - at < chunks[c] ? size_bytes - at : chunks[c], note,
                              &out);
        log_splitter_flush(&splitter, note, &out);
        char expected[128] = "";
        for (const char *p = long_lines[_i].records; *p != 0; p++) {
            if (p == long_lines[_i].records || p[-1] == '|')
                strcat(expected, "!");
            strncat(expected, p, 1);
        }
        ck_assert_str_eq(buf_text(&out), expected);
        log_splitter_fini(&splitter);
        buf_fini(&out);
    }
    free(data);
}
END_TEST

static const struct {
    uint64_t wall_ns;
    const char *text;
} stamps[] = {
    {0, "1970-01-01T00:00:00.000000000Z"},
    {UINT64_C(951782400000000001), "2000-02-29T00:00:00.000000001Z"},
    {UINT64_C(1709251199999999999), "2024-02-29T23:59:59.999999999Z"},
    {UINT64_C(1709251200000000000), "2024-03-01T00:00:00.000000000Z"},
    {UINT64_C(4102444800123456789), "2100-01-01T00:00:00.123456789Z"},
    {UINT64_C(4107542400000000000), "2100-03-01T00:00:00.000000000Z"},
};

START_TEST(timestamps_survive_a_round_trip)
{
    char text[LOG_STAMP_CHARS + 1];
    uint64_t wall_ns;
    log_stamp_format(stamps[_i].wall_ns, text);
    ck_assert_str_eq(text, stamps[_i].text);
    ck_assert(log_stamp_parse(text, LOG_STAMP_CHARS, &wall_ns));
    ck_assert_uint_eq(wall_ns, stamps[_i].wall_ns);
}
END_TEST

START_TEST(records_survive_a_round_trip)
{
    struct buf out = BUF_INIT;
    struct log_record record;
    log_record_append(&out, 1234567890123456789u, LOG_STDERR, false, "a text", 6);
    ck_assert_uint_gt(LOG_RECORD_EXTRA_MAX + 6, out.size_bytes);
    ck_assert(log_record_parse(buf_text(&out), out.size_bytes - 1, &record));
    ck_assert_uint_eq(record.wall_ns, 1234567890123456789u);
    ck_assert_int_eq(record.stream, LOG_STDERR);
    ck_assert(!record.full);
    ck_assert_uint_eq(record.text_bytes, 6);
    for (size_t length = 0; length < LOG_STAMP_CHARS + 10; length++)
        ck_assert(!log_record_parse(buf_text(&out), length, &record));
    buf_fini(&out);
}
END_TEST

/* ---- probes */

static const struct {
    uint32_t success_threshold;
    uint32_t failure_threshold;
    const char *results;  /* s for success, f for failure. */
    const char *verdicts; /* ? for unknown, P for passed, F for failed. */
} probes[] = {
    {1, 3, "sfffs", "PPPFP"},
    {1, 1, "fsf", "FPF"},
    {2, 3, "sssfffss", "?PPPPFFP"},
    {1, 3, "ffsff", "??PPP"},
    {0, 0, "fs", "FP"},
    {3, 2, "ssfsss",
     "????"
     "?P"},
};

START_TEST(probe_results_are_counted)
{
    struct probe_count count = {0};
    for (size_t i = 0; probes[_i].results[i] != 0; i++) {
        enum probe_verdict verdict =
            probe_count_add(&count, probes[_i].results[i] == 's', probes[_i].success_threshold,
                            probes[_i].failure_threshold);
        ck_assert_int_eq("?PF"[verdict], probes[_i].verdicts[i]);
        ck_assert(count.successes == 0 || count.failures == 0);
    }
}
END_TEST

/* Follows a probe that fails until the delay reaches the default period. */
START_TEST(probe_retries_are_prompt_and_few)
{
    bool is_exec = _i == 1;
    unsigned count = 0;
    for (uint64_t waited_ms = 0, delay_ms = 0; delay_ms < 10000; waited_ms += delay_ms, count++) {
        delay_ms = probe_retry_delay_ms(is_exec, waited_ms, 0);
        ck_assert_uint_le(delay_ms, is_exec ? 100 + waited_ms / 4 : 20 + waited_ms / 32);
        ck_assert_uint_le(count, is_exec ? 30 : 250);
    }
    ck_assert_uint_eq(probe_retry_delay_ms(is_exec, 0, 1000), is_exec ? 4000 : 20);
}
END_TEST

static const struct {
    const char *output, *line;
} probe_outputs[] = {
    {"", ""},
    {" \n\r\n", ""},
    {"busy", "busy"},
    {"checking\n  no response \n\n", "no response"},
    {"Traceback (most recent call last):\n  File \"<string>\", line 1\n    raise URLError(err)\n"
     "urllib.error.URLError: Connection refused\n",
     "urllib.error.URLError: Connection refused"},
    {"      throw er; // Unhandled 'error' event\n\nError: connect ECONNREFUSED\n"
     "    at emitErrorNT (node:internal)\n}\n\nNode.js v20.11.0\n",
     "Error: connect ECONNREFUSED"},
    {"panic: no database\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/errors.go:9\n",
     "panic: no database"},
    {"  % Total\n\r  0     0\rcurl: (7) Failed to connect\n", "curl: (7) Failed to connect"},
};

START_TEST(a_failed_probe_shows_the_line_that_says_why)
{
    const char *output = probe_outputs[_i].output;
    const struct bytes line = telling_line((struct bytes){(const uint8_t *)output, strlen(output)});
    ck_assert_uint_eq(line.size_bytes, strlen(probe_outputs[_i].line));
    ck_assert_mem_eq(line.data, probe_outputs[_i].line, line.size_bytes);
}
END_TEST

/* ---- name servers */

static const struct {
    const char *from, *to;
    size_t servers_count;
} resolvers[] = {
    {"", "", 0},
    {"nameserver 10.0.0.1\n", "nameserver 10.0.0.1\n", 1},
    {"nameserver 127.0.0.53\noptions edns0\nsearch lan", "options edns0\nsearch lan\n", 0},
    {"# generated\nnameserver\t 8.8.8.8  \nnameserver 127.1.2.3\nnameserver 0.0.0.0",
     "# generated\nnameserver\t 8.8.8.8  \n", 1},
    {"nameserver ::1\nnameserver fe80::1%eth0\nnameserver 2001:db8:1:2:3:4:5:6\nnameserver 9.9.9.9",
     "nameserver 9.9.9.9\n", 1},
    {"nameserver\nnameservers 1.1.1.1\n", "nameserver\nnameservers 1.1.1.1\n", 0},
};

START_TEST(pods_get_reachable_name_servers)
{
    struct buf text = BUF_INIT;
    ck_assert_uint_eq(resolver_filter(resolvers[_i].from, &text), resolvers[_i].servers_count);
    ck_assert_str_eq(buf_text(&text), resolvers[_i].to);
    buf_fini(&text);
}
END_TEST

START_TEST(additions_extend_the_search_list_of_the_host)
{
    struct buf text = BUF_INIT;
    buf_append_text(&text, "domain old\nsearch a b# comment");
    resolver_extend(&text, "search c\noptions ndots:2\n");
    ck_assert_str_eq(buf_text(&text),
                     "domain old\nsearch a b# comment\nsearch a b c\noptions ndots:2\n");
    buf_fini(&text);
}
END_TEST

/* ---- eviction */

START_TEST(containers_that_run_one_after_another_share_their_request)
{
    struct runtime_container containers[] = {
        {.init_container = true, .resources.disk_request_bytes = 20},
        {.init_container = true, .sidecar = true, .resources.disk_request_bytes = 1},
        {.init_container = true, .resources.disk_request_bytes = 20},
        {.init_container = true, .sidecar = true, .resources.disk_request_bytes = 2},
        {.resources.disk_request_bytes = 4},
        {.resources.disk_request_bytes = 8}};
    const struct runtime_pod pod = {.containers = containers, .containers_count = 6};
    ck_assert_uint_eq(requests_disk_bytes(&pod), 21);
    containers[4].resources.disk_request_bytes = 16;
    ck_assert_uint_eq(requests_disk_bytes(&pod), 27);
    containers[4].resources.disk_request_bytes = UINT64_MAX;
    ck_assert_uint_eq(requests_disk_bytes(&pod), UINT64_MAX);
}
END_TEST

#define MI ((uint64_t)1 << 20)

/* Limits and usage of two containers and a volume. */
static const struct {
    uint64_t limits[3], used[3];
    const char *why; /* NULL if no limit is exceeded. */
    uint64_t spare_bytes;
} evictions[] = {
    {{0, 0, 0}, {900 * MI, 900 * MI, 900 * MI}, NULL, UINT64_MAX},
    {{10 * MI, 0, 0}, {4 * MI, 0, 0}, NULL, 6 * MI},
    {{10 * MI, 0, 0},
     {11 * MI, 0, 0},
     "Container a exceeded its local ephemeral storage limit \"10Mi\".",
     0},
    {{0, 0, 10 * MI},
     {0, 900 * MI, 10 * MI + 1},
     "Usage of EmptyDir volume \"v\" exceeds the limit \"10Mi\".",
     0},
    {{10 * MI, 10 * MI, 0},
     {5 * MI, 5 * MI, 11 * MI},
     "Pod ephemeral local storage usage exceeds the total limit of containers 20Mi.",
     0},
    {{10 * MI, 10 * MI, 0}, {9 * MI, 1 * MI, 5 * MI}, NULL, 1 * MI},
};

START_TEST(pods_beyond_their_limits_are_evicted)
{
    struct evict_part parts[] = {{.name = "a"}, {.name = "b"}, {.name = "v", .is_volume = true}};
    char why[512] = "";
    for (size_t i = 0; i < 3; i++) {
        parts[i].limit_bytes = evictions[_i].limits[i];
        parts[i].used_bytes = evictions[_i].used[i];
    }
    const struct evict_pod pod = {.parts = parts, .parts_count = 3};
    ck_assert_int_eq(evict_beyond_limit(&pod, why, sizeof(why)), evictions[_i].why != NULL);
    ck_assert_str_eq(why, evictions[_i].why != NULL ? evictions[_i].why : "");
    ck_assert_uint_eq(evict_spare_bytes(&pod), evictions[_i].spare_bytes);
}
END_TEST

static const struct {
    uint64_t free, free_files, trash; /* Out of 1000 MiB and 1000 files. */
    uint64_t used[3], files[3];
    bool first_goes;
    size_t evicted; /* 3 if no pod is evicted. */
} pressures[] = {
    {150, 500, 0, {500, 300, 50}, {1, 1, 1}, false, 3},
    {50, 500, 0, {500, 300, 50}, {1, 1, 1}, false, 0},
    {50, 500, 0, {300, 500, 50}, {1, 1, 1}, false, 1},
    {50, 500, 60, {500, 300, 50}, {1, 1, 1}, false, 3}, /* Pending deletions free enough. */
    {50, 500, 0, {500, 300, 50}, {1, 1, 1}, true, 3},
    {50, 500, 0, {20, 300, 50}, {1, 1, 1}, true, 1}, /* The terminating pod does not free enough. */
    {50, 500, 0, {0, 0, 0}, {1, 1, 1}, false, 3},    /* No pod is the cause. */
    {500, 40, 0, {500, 1, 1}, {10, 10, 900}, false, 2},
};

START_TEST(the_pod_that_fills_the_disk_is_evicted)
{
    struct evict_part parts[3] = {{.name = "a"}, {.name = "b"}, {.name = "c"}};
    struct evict_pod pods[3];
    char why[512] = "";
    const struct evict_disk disk = {.total_bytes = 1000 * MI,
                                    .free_bytes = pressures[_i].free * MI,
                                    .total_files = 1000,
                                    .free_files = pressures[_i].free_files,
                                    .trash_bytes = pressures[_i].trash * MI};
    for (size_t i = 0; i < 3; i++) {
        parts[i].used_bytes = pressures[_i].used[i] * MI;
        pods[i] = (struct evict_pod){.parts = &parts[i],
                                     .parts_count = 1,
                                     .files_count = pressures[_i].files[i],
                                     .is_terminating = i == 0 && pressures[_i].first_goes};
    }
    ck_assert_uint_eq(evict_largest(&disk, pods, 3, why, sizeof(why)), pressures[_i].evicted);
    ck_assert_int_eq(strstr(why, "The node was low on resource: ") != NULL,
                     pressures[_i].evicted < 3);
}
END_TEST

/* 50 MiB of 1000 MiB are free, or 10 of 1000 inodes. */
static const struct {
    const char *name;
    bool is_files;
    uint64_t volumes, used[2], requests[2], grown[2];
    size_t evicted; /* 2 if no pod is evicted. */
} blames[] = {
    {"a volume fills the disk", false, 860, {15, 60}, {0}, {0}, 2},
    {"files of the host fill the disk", false, 0, {15, 60}, {0}, {0}, 2},
    {"a large pod and a larger volume", false, 700, {200, 1}, {0}, {0}, 2},
    {"a large pod and a smaller volume", false, 100, {200, 1}, {0}, {0}, 0},
    {"a pod keeps growing", false, 700, {200, 30}, {0}, {0, 25}, 1},
    {"a pod grows a little", false, 700, {200, 30}, {0}, {0, 24}, 2},
    {"a pod grows within its request", false, 700, {1, 30}, {0, 40}, {0, 25}, 2},
    {"the volumes are not measured yet", false, UINT64_MAX / MI, {200, 1}, {0}, {0}, 2},
    {"the pods use most of the disk", false, UINT64_MAX / MI, {200, 300}, {0}, {0}, 1},
    {"the largest pod is within its request", false, 0, {600, 200}, {600, 0}, {0}, 1},
    {"a volume has the inodes", true, 900, {15, 60}, {0}, {0}, 2},
    {"a pod keeps creating files", true, 900, {15, 60}, {0}, {15, 0}, 0},
};

START_TEST(only_a_cause_of_disk_pressure_is_evicted)
{
    struct evict_part parts[2] = {{.name = "a"}, {.name = "b"}};
    struct evict_pod pods[2];
    char why[512] = "";
    const bool is_files = blames[_i].is_files;
    const struct evict_disk disk = {.total_bytes = 1000 * MI,
                                    .free_bytes = (is_files ? 500 : 50) * MI,
                                    .total_files = 1000,
                                    .free_files = is_files ? 10 : 500,
                                    .volume_bytes = is_files ? 0 : blames[_i].volumes * MI,
                                    .volume_files = is_files ? blames[_i].volumes : 0};
    for (size_t i = 0; i < 2; i++) {
        parts[i].used_bytes = is_files ? 0 : blames[_i].used[i] * MI;
        pods[i] = (struct evict_pod){.parts = &parts[i],
                                     .parts_count = 1,
                                     .files_count = is_files ? blames[_i].used[i] : 0,
                                     .request_bytes = blames[_i].requests[i] * MI,
                                     .grown_bytes = is_files ? 0 : blames[_i].grown[i] * MI,
                                     .grown_files_count = is_files ? blames[_i].grown[i] : 0};
    }
    ck_assert_msg(evict_largest(&disk, pods, 2, why, sizeof(why)) == blames[_i].evicted, "%s",
                  blames[_i].name);
}
END_TEST

/* The threshold is 100 MiB. */
static const struct {
    const char *name;
    uint64_t available_mi;
    struct {
        uint64_t used_mi, request_mi;
        int32_t priority;
        bool is_evicted;
    } pods[2];
    size_t evicted; /* 2 if no pod is evicted. */
} shortages[] = {
    {"enough memory", 100, {{500, 0, 0, false}, {10, 0, 0, false}}, 2},
    {"above its request", 99, {{500, 500, -5, false}, {11, 10, 9, false}}, 1},
    {"lower priority", 99, {{500, 0, 1, false}, {10, 0, 0, false}}, 1},
    {"further above its request", 99, {{500, 450, 0, false}, {60, 0, 0, false}}, 1},
    {"all within requests: lower priority", 0, {{50, 50, 1, false}, {1, 50, 0, false}}, 1},
    {"all within requests: closer to it", 0, {{500, 600, 0, false}, {10, 20, 0, false}}, 1},
    {"a critical pod is spared", 0, {{500, 0, 2000000000, false}, {1, 50, 1999999999, false}}, 1},
    {"only critical pods", 0, {{500, 0, 2000000000, false}, {500, 0, 2000001000, false}}, 2},
    {"the last eviction is enough", 50, {{50, 0, 0, true}, {500, 0, 0, false}}, 2},
    {"the last eviction is not enough", 50, {{49, 0, 0, true}, {10, 20, 0, false}}, 1},
};

START_TEST(pods_are_ranked_as_by_the_kubelet)
{
    /* The order of the list must not matter. */
    for (size_t flip = 0; flip < 2; flip++) {
        struct evict_memory_pod pods[2];
        char why[512] = "";
        for (size_t i = 0; i < 2; i++)
            pods[i ^ flip] =
                (struct evict_memory_pod){.used_bytes = shortages[_i].pods[i].used_mi * MI,
                                          .request_bytes = shortages[_i].pods[i].request_mi * MI,
                                          .priority = shortages[_i].pods[i].priority,
                                          .is_evicted = shortages[_i].pods[i].is_evicted};
        struct memory_shortage shortage = {.available_bytes = shortages[_i].available_mi * MI,
                                           .threshold_bytes = 100 * MI};
        size_t chosen = evict_choose_for_memory(&shortage, 1000, pods, 2, why, sizeof(why));
        ck_assert_msg((chosen < 2 ? chosen ^ flip : 2) == shortages[_i].evicted, "%s",
                      shortages[_i].name);
        ck_assert_int_eq(strstr(why, "The node was low on resource: memory.") != NULL, chosen < 2);
    }
}
END_TEST

/* A check at 10 s evicts a pod with 70Mi. Every later reading is as low as that first one. */
static const struct {
    const char *name;
    struct {
        uint64_t at_ms, held_mi;
    } checks[4]; /* Only the last one evicts another pod. */
} releases[] = {
    {"the pod's own statistics are ahead", {{10050, 32}, {10100, 0}, {12000, 0}, {14000, 0}}},
    {"it exits late", {{13950, 70}, {15900, 70}, {15950, 0}, {17950, 0}}},
    {"it is still exiting at the next check", {{15000, 10}, {20000, 0}}},
    {"it is gone by the next check", {{15000, 0}}},
    {"it keeps a little for good", {{12000, 1}, {14000, 1}}},
};

START_TEST(a_lagging_reading_evicts_no_second_pod)
{
    struct evict_memory_pod pods[] = {{.used_bytes = 70 * MI},
                                      {.used_bytes = 5 * MI, .priority = 100}};
    struct memory_shortage shortage = {.available_bytes = 50 * MI, .threshold_bytes = 100 * MI};
    char why[512];
    ck_assert_uint_eq(evict_choose_for_memory(&shortage, 10000, pods, 2, why, sizeof(why)), 0);
    pods[0].is_evicted = true;
    for (size_t i = 0; i < 4 && releases[_i].checks[i].at_ms != 0; i++) {
        const bool is_last = i == 3 || releases[_i].checks[i + 1].at_ms == 0;
        pods[0].used_bytes = releases[_i].checks[i].held_mi * MI;
        ck_assert_msg(evict_choose_for_memory(&shortage, releases[_i].checks[i].at_ms, pods, 2, why,
                                              sizeof(why)) == (is_last ? 1 : 2),
                      "%s, check %zu", releases[_i].name, i);
    }
}
END_TEST

START_TEST(pressure_ends_five_minutes_after_the_last_shortage)
{
    struct evict_pressure pressure = {.is_active = false};
    ck_assert(!evict_pressure_update(&pressure, false, 1000));
    ck_assert(evict_pressure_update(&pressure, true, 2000) && pressure.is_active);
    ck_assert(!evict_pressure_update(&pressure, true, 100000));
    ck_assert(!evict_pressure_update(&pressure, false, 399999) && pressure.is_active);
    ck_assert(evict_pressure_update(&pressure, false, 400000) && !pressure.is_active);
}
END_TEST

START_TEST(kernel_memory_counts_without_its_caches)
{
#define STAT_V2                                                                                    \
    "anon 3\nkernel_stack 10\npagetables 20\nsock 4\ninactive_anon 1\nactive_anon 2\nactive_file " \
    "9000\nslab_reclaimable 500\nslab_unreclaimable 40\n"
    ck_assert_uint_eq(memory_usage_parse_v2_bytes(STAT_V2 "kernel 8570\n"), 8077);
    ck_assert_uint_eq(memory_usage_parse_v2_bytes(STAT_V2 "kernel 499\n"), 77);
    ck_assert_uint_eq(memory_usage_parse_v2_bytes(STAT_V2), 77);
    const char *stat = "cache 9000\ntotal_inactive_anon 1\ntotal_active_anon 2\n";
    const char *meminfo = "Slab: 9 kB\nSReclaimable:    2 kB\n";
    ck_assert_uint_eq(memory_usage_parse_v1_bytes(stat, "10048\n", meminfo), 8003);
    ck_assert_uint_eq(memory_usage_parse_v1_bytes(stat, "2000\n", meminfo), 3);
    ck_assert_uint_eq(memory_usage_parse_v1_bytes(stat, "10048\n", ""), 3);
    ck_assert_uint_eq(memory_usage_parse_v1_bytes(stat, "", meminfo), 3);
}
END_TEST

START_TEST(usage_is_metered)
{
    struct meter meter = {.last_ms = 0};
    const struct meter_reading first = {.cpu_ns = 2000000000, .memory_bytes = 5 << 20};
    const struct meter_reading second = {.cpu_ns = 9500000000, .memory_bytes = 3 << 20};
    meter_add(&meter, 14000, 10000, &first); /* 2 s of CPU in 4 s. */
    ck_assert_uint_eq(meter.cpu_nano, 500000000);
    ck_assert_uint_eq(meter.window_ms, 4000);
    meter_add(&meter, 29000, 10000, &second); /* 7.5 s of CPU in 15 s. */
    ck_assert_uint_eq(meter.cpu_nano, 500000000);
    meter_add(&meter, 20000, 10000, &second); /* The clock was set back. */
    ck_assert_uint_eq(meter.cpu_nano, 500000000);
    ck_assert_uint_eq(meter.last_ms, 20000);
    meter_restart(&meter);
    meter_add(&meter, 31000, 30000, &first);
    ck_assert_uint_eq(meter.cpu_nano, 2000000000);
    ck_assert_uint_eq(meter_peak(&meter).cpu_milli, 2000);
    ck_assert_uint_eq(meter_peak(&meter).memory_kib, 5 << 10);
    for (uint64_t i = 1; i <= METER_POINTS_MAX; i++) /* After an idle hour, the peak expires. */
        meter_add(&meter, 31000 + i * METER_STEP_MS, 30000, &first);
    ck_assert_uint_eq(meter.points_count, METER_POINTS_MAX);
    ck_assert_uint_eq(meter_peak(&meter).cpu_milli, 0);
    meter_fini(&meter);
}
END_TEST

/* ---- usage history */

START_TEST(one_hour_of_history_is_kept)
{
    struct usage_point points[USAGE_POINTS_MAX];
    struct history hour = {.points = NULL};
    ck_assert_uint_eq(history_copy(&hour, 0, points), 0);
    for (uint32_t i = 1; i <= USAGE_POINTS_MAX + 10; i++) {
        const struct history_reading reading = {.cpu_milli = i,
                                                .memory_kib = UINT64_MAX,
                                                .received_bytes = (uint64_t)i * 30000,
                                                .sent_bytes = i == 7 ? 0 : 100};
        history_add(&hour, (uint64_t)i * 15000, &reading);
        if (i == 3) {
            ck_assert_uint_eq(history_copy(&hour, 0, points), 3);
            ck_assert_uint_eq(points[0].received, 0); /* The first sample has no interval. */
            ck_assert_uint_eq(points[1].received, 2000);
        }
    }
    ck_assert_uint_eq(history_copy(&hour, 0, points), USAGE_POINTS_MAX);
    ck_assert_uint_eq(points[0].cpu_milli, 11);
    ck_assert_uint_eq(points[USAGE_POINTS_MAX - 1].cpu_milli, USAGE_POINTS_MAX + 10);
    ck_assert_uint_eq(points[0].memory_kib, UINT32_MAX);
    ck_assert_uint_eq(history_copy(&hour, points[USAGE_POINTS_MAX - 3].at_s, points), 2);
    ck_assert_uint_eq(points[0].cpu_milli, USAGE_POINTS_MAX + 9);
    history_fini(&hour);
}
END_TEST

/* ---- ID ranges for user namespaces */

static const struct {
    void (*take)(struct id_ranges *ranges, const char *text);
    const char *text;
    const char *taken; /* Indexes of the ranges that are taken. */
} accounts[] = {
    {id_ranges_take_delegated, "", ""},
    {id_ranges_take_delegated, "me:100000:65536\nyou:165536:65536\n", ""},
    {id_ranges_take_delegated, "me:1879048192:65536\n", "0 "},
    {id_ranges_take_delegated, "me:1879048191:65538", "0 1 "},
    {id_ranges_take_delegated, "a:1:1\nme:1879179264:1\n:1:\nnonsense\n", "2 "},
    {id_ranges_take_delegated, "me:0:1879048193\n", "0 "},
    {id_ranges_take_delegated, "me:18446744073709551615:9\n", ""},
    {id_ranges_take_named, "root:x:0:0:root:/root:/bin/sh\nx:x:1879113728:1:::\n", "1 "},
    {id_ranges_take_named, "wheel::1879048200:\nnobody:x:65534:\n", "0 "},
};

START_TEST(id_ranges_in_use_are_skipped)
{
    struct id_ranges ranges = {.taken = {false}};
    char taken[256] = "";
    accounts[_i].take(&ranges, accounts[_i].text);
    for (unsigned i = 0; i < ID_RANGES_MAX; i++)
        if (ranges.taken[i] && strlen(taken) < 200)
            snprintf(taken + strlen(taken), 16, "%u ", i);
    ck_assert_str_eq(taken, accounts[_i].taken);
}
END_TEST

START_TEST(id_ranges_are_limited)
{
    struct id_ranges ranges = {.taken = {false}};
    for (unsigned i = 0; i < ID_RANGES_MAX; i++) {
        uint32_t base = id_ranges_choose(&ranges, i % 2 == 0 ? 7 : UINT64_MAX);
        ck_assert_uint_ge(base, ID_RANGES_FIRST);
        ck_assert_uint_eq((base - ID_RANGES_FIRST) % RUNTIME_USERS_COUNT, 0);
        ck_assert(!ranges.taken[(base - ID_RANGES_FIRST) / RUNTIME_USERS_COUNT]);
        id_ranges_take(&ranges, base, RUNTIME_USERS_COUNT);
    }
    ck_assert_uint_eq(id_ranges_choose(&ranges, 7), 0);
}
END_TEST

/* Each connection is measured every second for a minute, with an idle time of 15 s. */
static const struct {
    struct connection_counters first;
    uint32_t probe_interval_s; /* 0 without keepalive probes. */
    uint32_t busy_s;
} connections[] = {
    {{.received_bytes = 0}, 0, 5},                                      /* Never used. */
    {{.received_bytes = 9}, 0, 60},                                     /* The first request. */
    {{.received_bytes = 9, .sent_bytes = 9, .sent_ago_ms = 10}, 0, 60}, /* A later request. */
    {{.received_bytes = 9, .sent_bytes = 9}, 0, 15},                    /* Just answered. */
    {{.received_bytes = 9, .sent_bytes = 9}, 15, 15},                   /* In a client's pool. */
    {{.received_bytes = 9, .sent_bytes = 9}, 1, 60},                    /* The ingress proxy's. */
    {{.received_bytes = 9, .sent_bytes = 9, .queued_bytes = 1}, 0, 60}, /* A slow reader. */
    {{.sent_bytes = 9, .queued_bytes = 1, .close_retries = 2}, 0, 60},  /* A lost FIN. */
    {{.sent_bytes = 9, .queued_bytes = 1, .close_retries = 3}, 0, 0},   /* From a dead node. */
};

START_TEST(open_requests_differ_from_idle_connections)
{
    struct connection_counters counters = connections[_i].first;
    const uint32_t interval_s = connections[_i].probe_interval_s;
    struct connection_use use = connection_use_update(NULL, &counters, 0);
    for (uint32_t s = 1; s < 60; s++) {
        counters.received_ago_ms += 1000;
        counters.sent_ago_ms += 1000;
        counters.segments_count += interval_s != 0 && s % interval_s == 0;
        use = connection_use_update(&use, &counters, s * 1000);
        ck_assert_msg(connection_has_request(&use, 15000, s * 1000) == (s < connections[_i].busy_s),
                      "after %u s", s);
    }
}
END_TEST

START_TEST(a_long_response_is_not_that_to_a_check)
{
    static const struct {
        uint32_t received_ago_ms, sent_ago_ms;
        bool outlasts;
    } cases[] = {
        {100, 15000, false}, /* Just asked again. */
        {9000, 8990, false}, /* Answered at once, and kept open. */
        {1500, 15000, true}, /* No response yet. */
        {1500, 100, true},   /* A stream. */
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const struct connection_counters counters = {.received_bytes = 9,
                                                     .sent_bytes = 9,
                                                     .received_ago_ms = cases[i].received_ago_ms,
                                                     .sent_ago_ms = cases[i].sent_ago_ms};
        ck_assert_msg(connection_outlasts_check(&counters) == cases[i].outlasts, "case %zu", i);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/policy");
    TCase *tcase = tcase_create("policy");
    tcase_add_test(tcase, a_long_response_is_not_that_to_a_check);
    tcase_add_test(tcase, backoff_doubles_to_the_maximum);
    tcase_add_test(tcase, backoff_resets_after_a_long_run);
    tcase_add_loop_test(tcase, restart_follows_the_policy, 0, ARRAY_LENGTH(restarts));
    tcase_add_loop_test(tcase, phase_follows_from_the_containers, 0, ARRAY_LENGTH(phases));
    tcase_add_loop_test(tcase, terminations_have_a_reason, 0, ARRAY_LENGTH(ends));
    tcase_add_loop_test(tcase, capabilities_are_added_and_dropped, 0, ARRAY_LENGTH(caps));
    tcase_add_test(tcase, unknown_capabilities_are_rejected);
    tcase_add_loop_test(tcase, users_are_looked_up, 0, ARRAY_LENGTH(users));
    tcase_add_test(tcase, numeric_users_work_without_passwd);
    tcase_add_loop_test(tcase, hostile_user_files_do_no_harm, 0, 50);
    tcase_add_test(tcase, additions_extend_the_search_list_of_the_host);
    tcase_add_loop_test(tcase, pods_get_reachable_name_servers, 0, ARRAY_LENGTH(resolvers));
    tcase_add_test(tcase, containers_that_run_one_after_another_share_their_request);
    tcase_add_loop_test(tcase, pods_beyond_their_limits_are_evicted, 0, ARRAY_LENGTH(evictions));
    tcase_add_loop_test(tcase, the_pod_that_fills_the_disk_is_evicted, 0, ARRAY_LENGTH(pressures));
    tcase_add_loop_test(tcase, only_a_cause_of_disk_pressure_is_evicted, 0, ARRAY_LENGTH(blames));
    tcase_add_loop_test(tcase, pods_are_ranked_as_by_the_kubelet, 0, ARRAY_LENGTH(shortages));
    tcase_add_loop_test(tcase, a_lagging_reading_evicts_no_second_pod, 0, ARRAY_LENGTH(releases));
    tcase_add_test(tcase, kernel_memory_counts_without_its_caches);
    tcase_add_test(tcase, pressure_ends_five_minutes_after_the_last_shortage);
    tcase_add_loop_test(tcase, output_becomes_lines, 0, ARRAY_LENGTH(lines));
    tcase_add_loop_test(tcase, long_lines_are_split, 0, ARRAY_LENGTH(long_lines));
    tcase_add_loop_test(tcase, timestamps_survive_a_round_trip, 0, ARRAY_LENGTH(stamps));
    tcase_add_test(tcase, records_survive_a_round_trip);
    tcase_add_loop_test(tcase, probe_results_are_counted, 0, ARRAY_LENGTH(probes));
    tcase_add_loop_test(tcase, probe_retries_are_prompt_and_few, 0, 2);
    tcase_add_test(tcase, usage_is_metered);
    tcase_add_loop_test(tcase, id_ranges_in_use_are_skipped, 0, ARRAY_LENGTH(accounts));
    tcase_add_test(tcase, id_ranges_are_limited);
    tcase_add_loop_test(tcase, a_failed_probe_shows_the_line_that_says_why, 0,
                        ARRAY_LENGTH(probe_outputs));
    tcase_add_test(tcase, one_hour_of_history_is_kept);
    tcase_add_loop_test(tcase, open_requests_differ_from_idle_connections, 0,
                        ARRAY_LENGTH(connections));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
