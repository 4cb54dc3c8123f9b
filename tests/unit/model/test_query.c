/* Tests selectors in URLs, with the examples from the Kubernetes documentation. */
#include "model/object/selectors.h"

#include <check.h>
#include <stdlib.h>

#include "base/array.h"

static const char pod[] =
    "{\"metadata\":{\"name\":\"web-0\",\"labels\":{\"app\":\"web\",\"tier\":\"front\","
    "\"example.com/x\":\"\"}},\"status\":{\"phase\":\"Running\"}}";

static const struct {
    const char *labels, *fields;
    int matches; /* -1 if the selector is invalid. */
} cases[] = {
    {"", "", 1},
    {"app=web", "", 1},
    {"app==web", "", 1},
    {"app = web , tier=front", "", 1},
    {"app=api", "", 0},
    {"app!=api", "", 1},
    {"app!=web", "", 0},
    {"missing!=x", "", 1},
    {"missing=x", "", 0},
    {"app", "", 1},
    {"!app", "", 0},
    {"!missing", "", 1},
    {"app in (api, web)", "", 1},
    {"app in (api)", "", 0},
    {"app notin (api)", "", 1},
    {"missing notin (api)", "", 1},
    {"tier in (front),app notin (api),!missing", "", 1},
    {"example.com/x=", "", 1},
    {"app in api", "", -1},
    {"app in (api", "", -1},
    {"app=web,", "", -1},
    {",", "", -1},
    {"=web", "", -1},
    {"app ~ web", "", -1},
    {"app=w:b", "", -1},
    {"-app=web", "", -1},
    {"", "metadata.name=web-0", 1},
    {"", "metadata.name=web-1", 0},
    {"", "status.phase!=Running", 0},
    {"", "spec.nodeName=", 1}, /* An absent field matches the empty string. */
    {"", "status.phase=Running,metadata.name=web-0", 1},
    {"", "metadata.labels=x", -1},
    {"", "metadata.name", -1},
};

START_TEST(selectors)
{
    struct model_query query;
    struct error error = ERROR_INIT;
    json_t *object = json_loads(pod, 0, NULL);
    int result =
        model_query_parse(&model_kind_pod, cases[_i].labels, cases[_i].fields, &query, &error);
    ck_assert_msg((result == 0) == (cases[_i].matches >= 0), "%s %s: %s", cases[_i].labels,
                  cases[_i].fields, error.message);
    if (result == 0)
        ck_assert_msg(model_query_matches(&query, object) == (cases[_i].matches == 1), "%s %s",
                      cases[_i].labels, cases[_i].fields);
    model_query_fini(&query);
    json_decref(object);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/query");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, selectors, 0, (int)ARRAY_LENGTH(cases));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
