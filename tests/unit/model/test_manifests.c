/* Compares the results of loading manifests with golden files. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "tests/unit/model/support.h"

static void compare_or_write(const char *yaml_path, const struct buf *description)
{
    struct buf path = BUF_INIT;
    buf_append(&path, yaml_path, strlen(yaml_path) - strlen(".yaml"));
    buf_append_text(&path, ".expect");
    if (getenv("SHOAL_UPDATE_GOLDEN") != NULL) {
        FILE *file = fopen(buf_text(&path), "wb");
        ck_assert_ptr_nonnull(file);
        ck_assert_uint_eq(fwrite(buf_text(description), 1, description->size_bytes, file),
                          description->size_bytes);
        fclose(file);
    }
    size_t expected_bytes;
    char *expected = read_file(buf_text(&path), &expected_bytes);
    ck_assert_msg(string_equal(expected, buf_text(description)),
                  "%s says\n%.3000s\nbut %s expects\n%.3000s", yaml_path, buf_text(description),
                  buf_text(&path), expected);
    mem_free(expected);
    buf_fini(&path);
}

/* Returns the number of valid manifests in the directory. */
static size_t check_directory(const char *name, size_t *ret_count)
{
    struct buf directory = BUF_INIT;
    buf_printf(&directory, "%s/%s", MANIFESTS, name);
    size_t good = 0;
    char **paths = list_files(buf_text(&directory), ".yaml", ret_count);
    for (size_t i = 0; i < *ret_count; i++) {
        size_t size_bytes;
        char *text = read_file(paths[i], &size_bytes);
        struct buf description = BUF_INIT;
        describe_load(text, size_bytes, &description);
        compare_or_write(paths[i], &description);
        good += strstr(buf_text(&description), "{\"apiVersion\"") != NULL;
        buf_fini(&description);
        mem_free(text);
    }
    free_names(paths, *ret_count);
    buf_fini(&directory);
    return good;
}

START_TEST(valid_manifests_load_and_report_ignored_fields)
{
    size_t count, good = check_directory("valid", &count);
    ck_assert_uint_eq(good, count);
}
END_TEST

START_TEST(invalid_manifests_report_position_and_fix)
{
    size_t count, good = check_directory("invalid", &count);
    ck_assert_uint_eq(good, 0);
}
END_TEST

/* Removes the value at a path such as "spec.ports[0].name". If there is none, removes the innermost
 * list item on the way. Returns false if nothing was removed. */
static bool remove_at(json_t *json, const char *path)
{
    bool bracket = *path == '[';
    path += bracket || *path == '.';
    size_t length = strcspn(path, bracket ? "]" : ".["), index = strtoul(path, NULL, 10);
    const char *rest = path + length + bracket;
    if (json_is_array(json))
        return (*rest != '\0' && remove_at(json_array_get(json, index), rest)) ||
               json_array_remove(json, index) == 0;
    json_t *child = json_object_getn(json, path, length);
    if (child == NULL)
        return false;
    return *rest != '\0' ? remove_at(child, rest) : json_object_deln(json, path, length) == 0;
}

/* Repeatedly removes the reported fields, and describes the errors that appear only afterward. */
static void describe_later_rounds(json_t *document, struct buf *description)
{
    json_t *seen = json_object();
    for (bool first = true, removed = true; removed; first = false) {
        struct model_objects objects;
        struct model_issues issues;
        char *text = json_dumps(document, JSON_ENCODE_ANY);
        (void)model_load(text, strlen(text), NULL, NULL, &objects, &issues);
        model_objects_fini(&objects);
        free(text);
        removed = false;
        for (size_t i = issues.count; i-- > 0;) { /* Iterate backward so that indexes stay valid. */
            const struct model_issue *issue = &issues.items[i];
            bool is_known = first || issue->warning ||
                            json_object_get(seen, issue->message) != NULL ||
                            string_equal(issue->message, "is required") ||
                            string_equal(issue->message, "must not be empty");
            if (!is_known)
                buf_printf(description, "%s: %s\n", issue->path, issue->message);
            json_object_set(seen, issue->message, json_true());
            removed = (!issue->warning && remove_at(document, issue->path)) || removed;
        }
        model_issues_fini(&issues);
    }
    json_decref(seen);
}

/* Checks between fields run only when the fields are valid, so one error hides others. */
START_TEST(fixing_the_reported_errors_reveals_the_others)
{
    size_t count, size_bytes;
    struct buf description = BUF_INIT;
    char **paths = list_files(MANIFESTS "/invalid", ".yaml", &count);
    for (size_t i = 0; i < count; i++) {
        struct model_documents documents = {.count = 0};
        char *text = read_file(paths[i], &size_bytes);
        (void)model_documents_parse(text, size_bytes, &MODEL_LIMITS_DEFAULT, &documents,
                                    &ERROR_INIT);
        for (size_t k = 0; k < documents.count; k++)
            describe_later_rounds(documents.items[k].json, &description);
        model_documents_fini(&documents);
        mem_free(text);
    }
    compare_or_write(MANIFESTS "/revealed.yaml", &description);
    free_names(paths, count);
    buf_fini(&description);
}
END_TEST

START_TEST(the_examples_load_without_a_warning)
{
    size_t count;
    char **paths = list_files(EXAMPLES, ".yaml", &count);
    for (size_t i = 0; i < count; i++) {
        size_t size_bytes;
        char *text = read_file(paths[i], &size_bytes);
        struct model_objects objects;
        struct model_issues issues;
        ck_assert_msg(model_load(text, size_bytes, NULL, NULL, &objects, &issues) == 0, "%s",
                      paths[i]);
        ck_assert_msg(issues.count == 0 && objects.count > 0, "%s", paths[i]);
        model_objects_fini(&objects);
        model_issues_fini(&issues);
        mem_free(text);
    }
    free_names(paths, count);
}
END_TEST

/* ---- cases that golden files cannot cover */

static const char pod[] = "{apiVersion: v1, kind: Pod, metadata: {name: a}, "
                          "spec: {containers: [{name: a, image: \"a:1\"}]}}";

static char *first_complaint(const void *text, size_t size_bytes, const char *namespace_default,
                             const struct model_limits *limits)
{
    struct model_objects objects;
    struct model_issues issues;
    int loaded = model_load(text, size_bytes, namespace_default, limits, &objects, &issues);
    ck_assert_int_eq(loaded, -1);
    ck_assert_uint_eq(objects.count, 0);
    struct buf line = BUF_INIT;
    model_issue_format(&issues.items[0], "f", &line);
    model_issues_fini(&issues);
    return (char *)buf_take(&line, &(size_t){0});
}

START_TEST(a_file_too_large_is_rejected_by_its_size_alone)
{
    char *complaint = first_complaint(NULL, (size_t)50 << 20, NULL, NULL);
    ck_assert_str_eq(complaint, "f: input is too large: 52428800 bytes; the limit is 8388608");
    mem_free(complaint);
}
END_TEST

START_TEST(limits_are_enforced)
{
    static const struct {
        const char *text;
        struct model_limits limits;
        const char *complaint; /* NULL if the input is valid. */
    } cases[] = {
        {"a: b", {4, 9, 9, 9, 9}, "f:1:1: kind"}, /* Valid YAML, but not a manifest. */
        {"a: bc", {4, 9, 9, 9, 9}, "f: input is too large: 5 bytes"},
        {"[[[1]]]", {99, 3, 9, 9, 9}, "f:1:1: a document must be a map"},
        {"[[[1]]]", {99, 2, 9, 9, 9}, "f:1:3: nested more than 2 levels deep"},
        {"[1, 2]", {99, 9, 9, 3, 9}, "f:1:1: a document must be a map"},
        {"[1, 2]", {99, 9, 9, 2, 9}, "f:1:5: more than 2 values in one file"},
        {"[&a [1], *a]", {99, 9, 9, 5, 9}, "f:1:1: a document must be a map"},
        {"[&a [1], *a]", {99, 9, 9, 4, 9}, "f:1:10: more than 4 values in one file"},
        {"[&a [1], *a]", {99, 2, 9, 9, 9}, "f:1:1: a document must be a map"},
        {"[&a [1], [*a]]", {99, 2, 9, 9, 9}, "f:1:11: nested more than 2 levels deep"},
        {"[&a 123456, *a]", {15, 9, 9, 9, 9}, "f:1:1: a document must be a map"},
        {"[&a 12345678, *a]", {15, 9, 9, 9, 9}, "f: input is too large: 17 bytes"},
        {"[&a 1234, *a, *a, *a]", {21, 9, 9, 9, 9}, "f:1:1: a document must be a map"},
        {"[&a 1234, *a, *a, *a, *a, *a]", {29, 9, 9, 9, 9}, "f:1:1: a document must be a map"},
        {"[&a 123456, *a,*a,*a,*a]", {24, 9, 9, 9, 9}, "f:1:22: the file exceeds the size limit"},
        {"{a: 1, b: 2}", {99, 9, 9, 9, 2}, "f:1:1: kind"},
        {"{a: 1, b: 2}", {99, 9, 9, 9, 1}, "f:1:8: more than 1 keys in one map"},
        {"{<<: {a: 1, b: 2}}", {99, 9, 9, 9, 1}, "f:1:13: more than 1 keys in one map"},
        {"{<<: [{a: 1}, {b: 2}]}", {99, 9, 9, 9, 1}, "f:1:2: more than 1 keys in one map"},
        {"--- 1\n--- 2\n", {99, 9, 2, 9, 9}, "f:1:5: a document must be a map"},
        {"--- 1\n--- 2\n", {99, 9, 1, 9, 9}, "f:2:5: more than 1 documents in one file"},
        {"{kind: List, items: [1, 2]}", {99, 9, 1, 9, 9}, "f:1:25: more than 1 documents"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char *complaint =
            first_complaint(cases[i].text, strlen(cases[i].text), NULL, &cases[i].limits);
        ck_assert_msg(string_has_prefix(complaint, cases[i].complaint), "%s: %s", cases[i].text,
                      complaint);
        mem_free(complaint);
    }
}
END_TEST

START_TEST(the_caller_sets_the_default_namespace)
{
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(pod, strlen(pod), "prod", NULL, &objects, &issues), 0);
    ck_assert_str_eq(objects.items[0].key.namespace_name, "prod");
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    char *complaint = first_complaint(pod, strlen(pod), "not/one", NULL);
    ck_assert_ptr_nonnull(strstr(complaint, "metadata.namespace: invalid value 'not/one'"));
    mem_free(complaint);
}
END_TEST

START_TEST(warnings_do_not_hide_errors)
{
    struct buf text = BUF_INIT;
    buf_append_text(&text, "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [");
    for (int i = 0; i < 30; i++)
        buf_printf(&text, "{name: a%d, image: a, securityContext: {seLinuxOptions: {a: b}}},", i);
    buf_append_text(&text, "], zzz: 1}}");
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(buf_text(&text), text.size_bytes, NULL, NULL, &objects, &issues),
                     -1);
    ck_assert_uint_eq(issues.errors_count, 1);
    ck_assert_uint_eq(issues.count, MODEL_ISSUES_PER_DOCUMENT_MAX + 1);
    ck_assert_uint_eq(issues.dropped_count, 10);
    ck_assert(!issues.items[issues.count - 1].warning);
    model_issues_fini(&issues);
    buf_fini(&text);
}
END_TEST

START_TEST(an_object_over_the_wire_limit_is_rejected)
{
    struct buf text = BUF_INIT;
    buf_append_text(&text, "{apiVersion: v1, kind: Pod, metadata: {name: a}, "
                           "spec: {containers: [{name: a, image: a, args: [");
    for (int i = 0; i < 1100; i++) {
        buf_append_byte(&text, ',' - (i == 0 ? ',' - ' ' : 0));
        for (int j = 0; j < 1000; j++)
            buf_append_byte(&text, 'x');
    }
    buf_append_text(&text, "]}]}}");
    char *complaint = first_complaint(text.data, text.size_bytes, NULL, NULL);
    ck_assert_ptr_nonnull(strstr(complaint, "the limit is 1048576"));
    mem_free(complaint);
    buf_fini(&text);
}
END_TEST

/* ---- JSON request bodies */

START_TEST(json_documents_are_checked_the_same)
{
    json_t *json = json_loads("{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":"
                              "\"a\"},\"spec\":{\"containers\":[{\"name\":\"a\",\"imagee\":"
                              "\"b\"}]}}",
                              0, NULL);
    struct model_object object;
    struct model_issues issues;
    ck_assert_int_eq(model_load_json(json, NULL, &object, &issues), -1);
    ck_assert_uint_eq(issues.count, 2);
    ck_assert_int_eq(issues.items[0].reason, MODEL_REASON_UNKNOWN_FIELD);
    ck_assert_str_eq(issues.items[0].path, "spec.containers[0].imagee");
    ck_assert_str_eq(issues.items[0].message, "unknown field; did you mean image?");
    ck_assert_uint_eq(issues.items[0].position.line, 0);
    ck_assert_int_eq(issues.items[1].reason, MODEL_REASON_REQUIRED);
    model_issues_fini(&issues);
    json_decref(json);
}
END_TEST

/* ---- updates */

static int update(const char *before, const char *after, struct model_issues *issues)
{
    struct model_object was = load_one(before), is = load_one(after);
    *issues = (struct model_issues){.items = NULL};
    int allowed = model_check_update(canonical_bytes(&was), canonical_bytes(&is), issues);
    model_object_fini(&was);
    model_object_fini(&is);
    return allowed;
}

#define POD(spec) "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {" spec "}}"
#define DEPLOYMENT(replicas, key)                                                                  \
    "{apiVersion: apps/v1, kind: Deployment, metadata: {name: a}, spec: {replicas: " replicas      \
    ", selector: {matchLabels: {" key ": b}}, template: {metadata: {labels: {a: b, c: b}}, "       \
    "spec: {containers: [{name: a, image: a}]}}}}"

#define JOB(suspend, metadata, spec)                                                               \
    "{apiVersion: batch/v1, kind: Job, metadata: {name: a}, spec: {suspend: " suspend              \
    ", template: {metadata: {" metadata "}, spec: {restartPolicy: Never, "                         \
    "containers: [{name: a, image: a}], " spec "}}}}"
#define NODE_AFFINITY                                                                              \
    "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "                   \
    "{nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}"
#define POD_AFFINITY                                                                               \
    "affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "                    \
    "[{topologyKey: a, labelSelector: {matchLabels: {a: b}}}]}}"

#define PRIORITY_CLASS(value)                                                                      \
    "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: a}, value: " value "}"

START_TEST(immutable_fields_cannot_change)
{
    static const struct {
        const char *before, *after;
        const char *path; /* NULL if the update is allowed. */
    } cases[] = {
        {PRIORITY_CLASS("1"), PRIORITY_CLASS("2"), "value"},
        {POD("containers: [{name: a, image: \"a:1\"}]"),
         POD("containers: [{name: a, image: \"a:2\"}]"), NULL},
        {POD("containers: [{name: a, image: \"a:1\"}]"),
         POD("containers: [{name: a, image: \"a:1\"}], terminationGracePeriodSeconds: 3"), NULL},
        {POD("containers: [{name: a, image: \"a:1\"}]"),
         POD("containers: [{name: a, image: \"a:1\"}], tolerations: [{operator: Exists}]"), NULL},
        {POD("containers: [{name: a, image: \"a:1\"}], tolerations: [{operator: Exists}]"),
         POD("containers: [{name: a, image: \"a:1\"}]"), "spec.tolerations"},
        {POD("containers: [{name: a, image: \"a:1\"}]"),
         POD("containers: [{name: a, image: \"a:1\", args: [x]}]"), "spec.containers[0].args"},
        {POD("containers: [{name: a, image: \"a:1\"}]"),
         POD("containers: [{name: a, image: \"a:1\"}, {name: b, image: \"a:1\"}]"),
         "spec.containers"},
        {POD("containers: [{name: a, image: \"a:1\", args: [x]}]"),
         POD("containers: [{name: a, image: \"a:1\"}]"), "spec.containers[0].args"},
        {DEPLOYMENT("1", "a"), DEPLOYMENT("2", "a"), NULL},
        {DEPLOYMENT("1", "a"), DEPLOYMENT("1", "c"), "spec.selector"},
        {JOB("true", "", ""),
         JOB("false", "labels: {a: b}, annotations: {a: b}",
             "nodeSelector: {a: b}, tolerations: [{operator: Exists}], " NODE_AFFINITY),
         NULL},
        {JOB("true", "labels: {a: b}", NODE_AFFINITY), JOB("true", "", ""), NULL},
        {JOB("true", "", ""), JOB("true", "", POD_AFFINITY), "spec.template"},
        {JOB("true", "", ""), JOB("true", "", "serviceAccountName: a"), "spec.template"},
        {JOB("false", "", ""), JOB("true", "", "nodeSelector: {a: b}"), "spec.template"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct model_issues issues;
        int allowed = update(cases[i].before, cases[i].after, &issues);
        ck_assert_int_eq(allowed, cases[i].path == NULL ? 0 : -1);
        /* A Pod's error is about its spec, and the message names the field. */
        if (cases[i].path != NULL && !string_equal(issues.items[0].path, cases[i].path))
            ck_assert_ptr_eq(strstr(issues.items[0].message, cases[i].path),
                             issues.items[0].message);
        model_issues_fini(&issues);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/manifests");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, valid_manifests_load_and_report_ignored_fields);
    tcase_add_test(tcase, invalid_manifests_report_position_and_fix);
    tcase_add_test(tcase, fixing_the_reported_errors_reveals_the_others);
    tcase_add_test(tcase, the_examples_load_without_a_warning);
    tcase_add_test(tcase, a_file_too_large_is_rejected_by_its_size_alone);
    tcase_add_test(tcase, limits_are_enforced);
    tcase_add_test(tcase, the_caller_sets_the_default_namespace);
    tcase_add_test(tcase, warnings_do_not_hide_errors);
    tcase_add_test(tcase, an_object_over_the_wire_limit_is_rejected);
    tcase_add_test(tcase, json_documents_are_checked_the_same);
    tcase_add_test(tcase, immutable_fields_cannot_change);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
