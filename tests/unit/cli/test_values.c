/* Tests durations, ages, quantities, JSON fields and tables. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "model/units/timestamp.h"
#include "src/cli/output/output.h"
#include "src/cli/output/table.h"
#include "src/cli/pods/service_port.h"
#include "src/cli/ssh/remote.h"

#define S ((uint64_t)1000)
#define M (60 * S)
#define H (60 * M)
#define D (24 * H)
#define Y (365 * D)

static const struct {
    uint64_t ms;
    const char *text;
} durations[] = {
    {0, "0s"},
    {999, "0s"},
    {S, "1s"},
    {119 * S, "119s"},
    {2 * M, "2m"},
    {2 * M + S, "2m1s"},
    {9 * M + 59 * S, "9m59s"},
    {10 * M, "10m"},
    {179 * M, "179m"},
    {3 * H, "3h"},
    {3 * H + M, "3h1m"},
    {8 * H + M, "8h"},
    {47 * H, "47h"},
    {2 * D, "2d"},
    {2 * D + 5 * H, "2d5h"},
    {8 * D + 5 * H, "8d"},
    {729 * D, "729d"},
    {2 * Y, "2y"},
    {2 * Y + 3 * D, "2y3d"},
    {8 * Y + 3 * D, "8y"},
    {UINT64_MAX, "584942417y"},
};

START_TEST(test_durations)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    ck_assert_str_eq(duration_format(durations[_i].ms, text), durations[_i].text);
}
END_TEST

static const struct {
    const char *text;
    uint64_t ms; /* UINT64_MAX if the string is invalid. */
} typed[] = {
    {"30s", 30 * S},
    {"5m", 5 * M},
    {"1h30m", 90 * M},
    {"250ms", 250},
    {"2d", 2 * D},
    {"0s", 0},
    {"36500d", 36500 * D},
    {"", UINT64_MAX},
    {"5", UINT64_MAX},
    {"m", UINT64_MAX},
    {"5x", UINT64_MAX},
    {"-5s", UINT64_MAX},
    {"5s ", UINT64_MAX},
    {"1.5h", UINT64_MAX},
    {"99999999999999d", UINT64_MAX},
    {"36501d", UINT64_MAX},
    {"36500d1s", UINT64_MAX},
};

START_TEST(test_parsed_durations)
{
    struct error error = ERROR_INIT;
    uint64_t ms = 77;
    int result = duration_parse(typed[_i].text, &ms, &error);
    ck_assert_int_eq(result, typed[_i].ms == UINT64_MAX ? -1 : 0);
    ck_assert_uint_eq(ms, typed[_i].ms == UINT64_MAX ? 77 : typed[_i].ms);
}
END_TEST

static const struct {
    const char *text;
    wall_ms_t wall_ms; /* 0 if the string is invalid. */
} times[] = {
    {"2026-01-31T12:00:00Z", 1769860800000},
    {"1970-01-01T00:00:01Z", 1000},
    {"2026-01-31T12:00:00.123456Z", 1769860800000},
    {"2026-01-31T12:00:00", 0},
    {"2026-01-31T12:00:00+01:00", 0},
    {"2026-01-31", 0},
    {"", 0},
    {"soon", 0},
    {"1960-01-01T00:00:00Z", 0},
};

START_TEST(test_times)
{
    wall_ms_t wall_ms = 0;
    ck_assert_int_eq(timestamp_parse(times[_i].text, &wall_ms), times[_i].wall_ms != 0);
    ck_assert_uint_eq(wall_ms, times[_i].wall_ms);
}
END_TEST

START_TEST(test_ages)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    ck_assert_str_eq(timestamp_format_age("1970-01-01T00:00:10Z", 15000, text), "5s");
    ck_assert_str_eq(timestamp_format_age("1970-01-01T00:00:10Z", 9000, text),
                     "0s"); /* Clock skew. */
    ck_assert_str_eq(timestamp_format_age("", 9000, text), "<unknown>");
}
END_TEST

static const struct {
    uint64_t milli;
    const char *text;
} cores[] = {{0, "0"},    {1, "0.01"},   {10, "0.01"},  {100, "0.1"}, {250, "0.25"},
             {1000, "1"}, {1500, "1.5"}, {64000, "64"}, {991, "1"}};

START_TEST(test_cores)
{
    char text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    ck_assert_str_eq(model_amount_cores(cores[_i].milli, text), cores[_i].text);
}
END_TEST

static const struct {
    uint64_t bytes;
    const char *text;
} sizes[] = {{0, "0"},
             {1023, "1023"},
             {1024, "1Ki"},
             {1536, "1.5Ki"},
             {(uint64_t)50 << 20, "50Mi"},
             {((uint64_t)3 << 30) + ((uint64_t)800 << 20), "3.7Gi"},
             {UINT64_MAX, "15Ei"}};

START_TEST(test_sizes)
{
    char text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    ck_assert_str_eq(model_amount_bytes(sizes[_i].bytes, text), sizes[_i].text);
}
END_TEST

static const struct {
    const char *resource, *used, *whole, *text;
    uint64_t percent;
} used[] = {
    {"cpu", "250m", "2", "0.25/2", 12},       {"cpu", "0", "2", "0/2", 0},
    {"memory", "80Mi", "8Gi", "80Mi/8Gi", 0}, {"memory", "4Gi", "8Gi", "4Gi/8Gi", 50},
    {"pods", "3", "110", "3/110", 3},         {"pods", "3", "3", "3/3", 100},
    {"pods", "", "110", "?/110", 0},          {"cpu", "", "", "?/?", 0},
    {"cpu", "a lot", "2", "?/2", 0},          {"memory", "1", "0", "1/0", 0},
};

START_TEST(test_usage)
{
    char text[2 * MODEL_AMOUNT_TEXT_BYTES_MAX];
    uint64_t percent = 7;
    (void)model_amount_used(used[_i].resource, used[_i].used, used[_i].whole, text, &percent);
    ck_assert_str_eq(text, used[_i].text);
    ck_assert_uint_eq(percent, used[_i].percent);
}
END_TEST

START_TEST(test_fields)
{
    json_t *json = json_loads("{\"a\":{\"b\":\"text\",\"n\":7,\"t\":true,\"x\":null},\"status\":"
                              "{\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}]}}",
                              0, NULL);
    ck_assert_str_eq(field_text(json, "a.b"), "text");
    ck_assert_str_eq(field_text(json, "a.n"), "");
    ck_assert_str_eq(field_text(json, "a.b.c"), "");
    ck_assert_str_eq(field_text(json, "no.such.thing"), "");
    ck_assert_str_eq(field_text(NULL, "a"), "");
    ck_assert_int_eq(field_number(json, "a.n", 1), 7);
    ck_assert_int_eq(field_number(json, "a.b", 1), 1);
    ck_assert(field_true(json, "a.t"));
    ck_assert(!field_true(json, "a.x"));
    ck_assert_str_eq(field_condition(json, "Ready"), "True");
    ck_assert_str_eq(field_condition(json, "Other"), "");
    json_decref(json);
}
END_TEST

static char *print_table(struct table *table, bool color, bool headers)
{
    char *text = NULL;
    size_t size_bytes = 0;
    struct cli cli = {.io = {.out = open_memstream(&text, &size_bytes), .color = color}};
    table_print(table, &cli, headers);
    (void)fclose(cli.io.out);
    return text;
}

#define DIGITS "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

START_TEST(test_only_whole_digests_of_images_are_shortened)
{
    char text[] = "a@sha256:" DIGITS ",b:1@sha256:" DIGITS " sha256:" DIGITS " c@sha256:12";
    output_shorten_digests(text);
    ck_assert_str_eq(text, "a@sha256:0123456789ab...,b:1@sha256:0123456789ab... sha256:" DIGITS
                           " c@sha256:12");
}
END_TEST

START_TEST(test_tables)
{
    struct table table;
    table = TABLE_INIT;
    table_column(&table, "NAME");
    table_column(&table, "STATUS");
    table_column(&table, "AGE");
    char *text = print_table(&table, false, true);
    ck_assert_str_eq(text, "NAME   STATUS   AGE\n");
    free(text);
    table_cell(&table, TONE_NONE, "%s", "web-0");
    table_cell(&table, TONE_GOOD, "%s", "Running");
    table_cell(&table, TONE_NONE, "%s", "5m");
    table_cell(&table, TONE_NONE, "%s", "gr\xc3\xbc\xc3\x9f"); /* Four columns, six bytes. */
    table_cell(&table, TONE_NONE, "%s", "");
    table_cell(&table, TONE_NONE, "%s",
               "a\033[2J\nb\x7f\xc2\x9b"
               "c");
    text = print_table(&table, false, true);
    ck_assert_str_eq(text, "NAME    STATUS    AGE\n"
                           "web-0   Running   5m\n"
                           "gr\xc3\xbc\xc3\x9f              a?[2J b??c\n");
    free(text);
    table_clear(&table); /* Column widths are preserved. */
    table_cell(&table, TONE_NONE, "%s", "x");
    table_cell(&table, TONE_NONE, "%s", "y");
    table_cell(&table, TONE_BAD, "%s", "z");
    text = print_table(&table, false, false);
    ck_assert_str_eq(text, "x       y         z\n");
    free(text);
    text = print_table(&table, true, false);
    ck_assert_str_eq(text, "x       y         \033[31mz\033[0m\n");
    free(text);
    table_fini(&table);
}
END_TEST

static const struct {
    uint16_t port, found; /* `found` is 0 if the port is rejected. */
    const char *says;
} service_ports[] = {
    {80, 8080, NULL},
    {443, 8443, NULL},
    {53, 53, NULL},
    {8080, 0, "service web has no port 8080; it has: 80, 443, 53, 9"},
    {9, 0, "pod web-0 has no port named absent"},
};

START_TEST(test_ports_of_services)
{
    json_t *service =
        json_pack("{s:{s:s}, s:{s:[{s:i, s:i}, {s:i, s:s}, {s:i}, {s:i, s:s}]}}", "metadata",
                  "name", "web", "spec", "ports", "port", 80, "targetPort", 8080, "port", 443,
                  "targetPort", "tls", "port", 53, "port", 9, "targetPort", "absent");
    json_t *pod = json_pack("{s:{s:s}, s:{s:[{}, {s:[{s:s, s:i}]}]}}", "metadata", "name", "web-0",
                            "spec", "containers", "ports", "name", "tls", "containerPort", 8443);
    struct error error = ERROR_INIT;
    uint16_t found = 0;
    int result = service_port_find(service, pod, service_ports[_i].port, &found, &error);
    ck_assert_int_eq(result, service_ports[_i].says == NULL ? 0 : -1);
    ck_assert_uint_eq(found, service_ports[_i].found);
    if (result < 0)
        ck_assert_str_eq(error.message, service_ports[_i].says);
    json_decref(service);
    json_decref(pod);
}
END_TEST

/* ---- shoal node add and upgrade */

static const struct {
    const char *agent, *binary, *says;
    bool may_be_older;
} upgrades[] = {
    {"shoal/0.2.0", "shoal 0.2.0\n", NULL, false},
    {"shoal/0.2.9", "shoal 0.2.10\n", NULL, false},
    {"shoal/0.9.3", "shoal 0.10.0\n", NULL, false},
    {"shoal/0.9.3", "shoal 1.0.2\n", NULL, false},
    {"shoal/0.4.0-dev", "shoal 0.4.0-dev\n", NULL, false},
    {"shoal/0.4.0", "shoal 0.5.0-dev\n", NULL, false},
    {"shoal/0.2.0", "shoal 0.3.0-dev\n", "off-site backup", false},
    {"shoal/0.3.0", "shoal 0.4.0-dev\n", "off-site backup", false},
    {"shoal/0.4.0", "shoal 0.6.0\n", "one minor release at a time", false},
    {"shoal/0.9.0", "shoal 1.1.0\n", "one minor release at a time", false},
    {"shoal/0.2.1", "shoal 0.2.0\n", "--rollback", false},
    {"shoal/1.0.0", "shoal 0.9.9\n", "--rollback", false},
    {"shoal/0.2.0", "", "cannot compare", false},
    {"shoal/0.2", "shoal 0.2.0\n", "cannot compare", false},
    {"shoal/0.5.0-dev", "shoal 0.4.0\n", "--rollback", false},
    {"shoal/0.5.0-dev", "shoal 0.4.0\n", NULL, true},
    {"shoal/0.4.0", "shoal 0.4.0\n", NULL, true},
    {"shoal/0.5.2", "shoal 0.5.1\n", NULL, true},
    {"shoal/1.0.0", "shoal 0.9.9\n", NULL, true},
    {"shoal/0.6.0", "shoal 0.4.0\n", "one minor release at a time", true},
    {"shoal/1.1.0", "shoal 0.9.0\n", "one minor release at a time", true},
    {"shoal/0.4.0", "shoal 0.3.0\n", "off-site backup", true},
};

START_TEST(test_upgrade_versions)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(remote_check_version(upgrades[_i].agent, upgrades[_i].binary,
                                          upgrades[_i].may_be_older, &error),
                     upgrades[_i].says != NULL ? -1 : 0);
    ck_assert(upgrades[_i].says == NULL || strstr(error.message, upgrades[_i].says) != NULL);
}
END_TEST

START_TEST(test_formats_of_binaries)
{
    struct remote_formats formats =
        remote_parse_formats("shoal 0.6.0\ncommit: 1\nformats: schema 15, disk 7\nlibraries:\n");
    ck_assert(formats.schema == 15 && formats.disk == 7);
    formats = remote_parse_formats("shoal 0.4.0\ncommit: 1\nlibraries:\n  disk 1\n");
    ck_assert(formats.schema == 13 && formats.disk == 6);
}
END_TEST

START_TEST(test_dynamic_binaries)
{
    uint8_t file[176] = {[32] = 64, [56] = 2, [120] = 3};
    ck_assert(remote_binary_is_dynamic((struct bytes){file, sizeof(file)}));
    ck_assert(!remote_binary_is_dynamic((struct bytes){file, sizeof(file) - 1}));
    file[120] = 2; /* A static PIE has a dynamic section, but no interpreter. */
    ck_assert(!remote_binary_is_dynamic((struct bytes){file, sizeof(file)}));
    memset(file + 32, 0xff, 8);
    ck_assert(!remote_binary_is_dynamic((struct bytes){file, sizeof(file)}));
}
END_TEST

START_TEST(test_binary_architectures)
{
    uint8_t header[64] = {0x7f, 'E', 'L', 'F', [18] = 183};
    const struct bytes arm64 = {header, sizeof(header)};
    ck_assert(remote_binary_fits(arm64, "Linux aarch64"));
    ck_assert(!remote_binary_fits(arm64, "Linux x86_64"));
    ck_assert(!remote_binary_fits(arm64, "Linux armv7l"));
    ck_assert(!remote_binary_fits(arm64, "FreeBSD aarch64"));
    ck_assert(!remote_binary_fits((struct bytes){header, 19}, "Linux aarch64"));
    header[0] = '#';
    ck_assert(!remote_binary_fits(arm64, "Linux aarch64"));
}
END_TEST

START_TEST(test_order_of_names)
{
    static const char *const names[] = {"",   "0",   "09",    "1",      "9a",   "10",   "a",
                                        "a-", "a-2", "a-2-9", "a-2-10", "a-10", "a-11", "a-b"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        for (size_t j = 0; j < ARRAY_LENGTH(names); j++) {
            const int order = output_compare_names(names[i], names[j]);
            ck_assert_msg((order < 0) == (i < j) && (order > 0) == (i > j), "%s, %s", names[i],
                          names[j]);
        }
}
END_TEST

START_TEST(test_ssh_words)
{
    static const char *const valid[] = {"host", "a.b@10.0.0.1", "ssh://me@[fe80::1%eth0]:2222"};
    static const char *const invalid[] = {"", "-oProxyCommand", "me@-x", "a b", "$(id)", "a;b"};
    struct buf script = BUF_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(valid); i++)
        ck_assert(ssh_destination_is_valid(valid[i]));
    for (size_t i = 0; i < ARRAY_LENGTH(invalid); i++)
        ck_assert(!ssh_destination_is_valid(invalid[i]));
    ssh_quote(&script, "it's $x\\");
    ck_assert_str_eq(buf_text(&script), "'it'\\''s $x'\\\\''");
    buf_fini(&script);
}
END_TEST

#define ADD(name, table) tcase_add_loop_test(tcase, name, 0, (int)ARRAY_LENGTH(table))

int main(void)
{
    Suite *suite = suite_create("cli/values");
    TCase *tcase = tcase_create("all");
    ADD(test_durations, durations);
    ADD(test_parsed_durations, typed);
    ADD(test_times, times);
    ADD(test_cores, cores);
    ADD(test_sizes, sizes);
    ADD(test_usage, used);
    ADD(test_ports_of_services, service_ports);
    ADD(test_upgrade_versions, upgrades);
    tcase_add_test(tcase, test_binary_architectures);
    tcase_add_test(tcase, test_formats_of_binaries);
    tcase_add_test(tcase, test_dynamic_binaries);
    tcase_add_test(tcase, test_order_of_names);
    tcase_add_test(tcase, test_ssh_words);
    tcase_add_test(tcase, test_ages);
    tcase_add_test(tcase, test_fields);
    tcase_add_test(tcase, test_only_whole_digests_of_images_are_shortened);
    tcase_add_test(tcase, test_tables);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
