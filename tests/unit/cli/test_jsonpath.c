/* Tests JSONPath templates with the examples from the Kubernetes documentation, and with invalid
 * input. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "model/encoding/jsonpath.h"

static const char document_text[] =
    "{\"kind\":\"List\",\"items\":["
    "{\"kind\":\"None\",\"metadata\":{\"name\":\"127.0.0.1\",\"labels\":{\"kubernetes.io/"
    "hostname\":\"a\"}},"
    "\"status\":{\"capacity\":{\"cpu\":\"4\"},\"addresses\":[{\"type\":\"LegacyHostIP\","
    "\"address\":\"127.0.0.1\"}]}},"
    "{\"kind\":\"None\",\"metadata\":{\"name\":\"127.0.0.2\"},"
    "\"status\":{\"capacity\":{\"cpu\":\"8\"},\"ready\":true,\"count\":3,\"addresses\":["
    "{\"type\":\"LegacyHostIP\",\"address\":\"127.0.0.2\"},{\"type\":\"another\",\"address\":\"127."
    "0.0.3\"}]}}],"
    "\"users\":[{\"name\":\"myself\",\"user\":{}},{\"name\":\"e2e\",\"user\":{\"username\":"
    "\"admin\","
    "\"password\":\"secret\"}}]}";

static const struct {
    const char *template, *printed;
} cases[] = {
    {"kind is {.kind}", "kind is List"},
    {"{['kind']}{[\"kind\"]}", "ListList"},
    {"{..name}", "127.0.0.1 127.0.0.2 myself e2e"},
    {"{.items[*].metadata.name}", "127.0.0.1 127.0.0.2"},
    {"{.users[0].name}", "myself"},
    {"{.users[-1].name}", "e2e"},
    {"{.users[-1:].name}", "e2e"},
    {"{.users[5].name}", ""},
    {"{.items[*]['metadata.name', 'status.capacity']}", ""},
    {"{.items[0]['kind','metadata']['name']}", "127.0.0.1"},
    {"{.items[0,1].status.capacity.cpu}", "4 8"},
    {"{.items[1].status.addresses[0:2].address}", "127.0.0.2 127.0.0.3"},
    {"{.items[1].status.addresses[::2].address}", "127.0.0.2"},
    {"{.users[?(@.name==\"e2e\")].user.password}", "secret"},
    {"{.users[?(@.user.username)].name}", "e2e"},
    {"{.items[?(@.status.count>2)].metadata.name}", "127.0.0.2"},
    {"{.items[?(@.status.count<=2)].metadata.name}", ""},
    {"{.items[?( @.status.ready != false )].metadata.name}", "127.0.0.2"},
    {"{.items[*].metadata.labels.kubernetes\\.io/hostname}", "a"},
    {"{range .items[*]}[{.metadata.name}, {.status.capacity}] {end}",
     "[127.0.0.1, {\"cpu\":\"4\"}] [127.0.0.2, {\"cpu\":\"8\"}] "},
    {"{range .items[*]}{.metadata.name}{'\\t'}{range "
     ".status.addresses[*]}{.type}{\"\\n\"}{end}{end}",
     "127.0.0.1\tLegacyHostIP\n127.0.0.2\tLegacyHostIP\nanother\n"},
    {"{range .users[*]}{$.kind}{@.name}{end}", "ListmyselfListe2e"},
    {"{.missing.field}", ""},
    {"{ .items[1].status.ready } { .items[1].status.count }", "true 3"},
};

START_TEST(a_template_prints)
{
    struct error error = ERROR_INIT;
    struct jsonpath *jsonpath = NULL;
    struct buf out = BUF_INIT;
    json_t *document = json_loads(document_text, 0, NULL);
    ck_assert_ptr_nonnull(document);
    ck_assert_msg(jsonpath_parse(cases[_i].template, &jsonpath, &error) == 0, "%s", error.message);
    jsonpath_print(jsonpath, document, &out);
    ck_assert_str_eq(buf_text(&out), cases[_i].printed);
    buf_fini(&out);
    jsonpath_free(jsonpath);
    json_decref(document);
}
END_TEST

static const struct {
    const char *template, *expected;
} mistakes[] = {
    {"{.a", "expected '}'"},
    {"{a}", "expected a path such as"},
    {"{.a[}", "expected a number"},
    {"{.a[1}", "expected ']'"},
    {"{.a['b]}", "expected a closing quote"},
    {"{.a[::0]}", "expected a positive step"},
    {"{.a..}", "expected a field name"},
    {"{.a[?(@.b==)]}", "expected @.field"},
    {"{.a[?(@.b=1)]}", "expected a comparison"},
    {"{.a[?(@.b]}", "expected a comparison"},
    {"{range .a}x", "expected {end}"},
    {"x{end}", "expected {range ...}"},
    {"{range .a}{range .a}{range .a}{range .a}{range .a}{range .a}{range .a}{range .a}{range .a}",
     "expected fewer nested ranges"},
};

START_TEST(syntax_errors_are_reported)
{
    struct error error = ERROR_INIT;
    struct jsonpath *jsonpath = NULL;
    ck_assert_int_lt(jsonpath_parse(mistakes[_i].template, &jsonpath, &error), 0);
    ck_assert_msg(strstr(error.message, mistakes[_i].expected) != NULL, "%s", error.message);
}
END_TEST

START_TEST(a_single_path_needs_no_braces)
{
    static const char *const same[] = {"{.metadata.name}", ".metadata.name", "metadata.name"};
    struct error error = ERROR_INIT;
    json_t *document = json_pack("{s:{s:s}}", "metadata", "name", "web");
    for (size_t i = 0; i < 3; i++) {
        struct jsonpath *path = NULL;
        ck_assert_int_eq(jsonpath_parse_path(same[i], &path, &error), 0);
        json_t *found = jsonpath_find(path, document);
        ck_assert_uint_eq(json_array_size(found), 1);
        ck_assert_str_eq(json_string_value(json_array_get(found, 0)), "web");
        json_decref(found);
        jsonpath_free(path);
    }
    json_decref(document);
    struct jsonpath *path = NULL;
    ck_assert_int_lt(jsonpath_parse_path("{.a}{.b}", &path, &error), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/jsonpath");
    TCase *tcase = tcase_create("jsonpath");
    tcase_add_loop_test(tcase, a_template_prints, 0, ARRAY_LENGTH(cases));
    tcase_add_loop_test(tcase, syntax_errors_are_reported, 0, ARRAY_LENGTH(mistakes));
    tcase_add_test(tcase, a_single_path_needs_no_braces);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
