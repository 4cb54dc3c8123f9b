/* Tests the decoding of Kubernetes protobuf request bodies. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "model/encoding/protobuf.h"
#include "model/load.h"

/* Sent by kubectl 1.33 for `kubectl create deployment typed --image=shoal.example/web:1
 * --replicas=2 --port=80`. */
static const char deployment[] =
    "\x6b\x38\x73\x00\x0a\x15\x0a\x07\x61\x70\x70\x73\x2f\x76\x31\x12\x0a\x44\x65\x70"
    "\x6c\x6f\x79\x6d\x65\x6e\x74\x12\xcc\x01\x0a\x23\x0a\x05\x74\x79\x70\x65\x64\x12"
    "\x00\x1a\x00\x22\x00\x2a\x00\x32\x00\x38\x00\x42\x00\x5a\x0c\x0a\x03\x61\x70\x70"
    "\x12\x05\x74\x79\x70\x65\x64\x12\x96\x01\x08\x02\x12\x0e\x0a\x0c\x0a\x03\x61\x70"
    "\x70\x12\x05\x74\x79\x70\x65\x64\x1a\x7a\x0a\x1e\x0a\x00\x12\x00\x1a\x00\x22\x00"
    "\x2a\x00\x32\x00\x38\x00\x42\x00\x5a\x0c\x0a\x03\x61\x70\x70\x12\x05\x74\x79\x70"
    "\x65\x64\x12\x58\x12\x3a\x0a\x03\x77\x65\x62\x12\x13\x73\x68\x6f\x61\x6c\x2e\x65"
    "\x78\x61\x6d\x70\x6c\x65\x2f\x77\x65\x62\x3a\x31\x2a\x00\x32\x0a\x0a\x00\x10\x00"
    "\x18\x50\x22\x00\x2a\x00\x42\x00\x6a\x00\x72\x00\x80\x01\x00\x88\x01\x00\x90\x01"
    "\x00\xa2\x01\x00\x1a\x00\x32\x00\x42\x00\x4a\x00\x52\x00\x58\x00\x60\x00\x68\x00"
    "\x82\x01\x00\x8a\x01\x00\x9a\x01\x00\xc2\x01\x00\x22\x02\x0a\x00\x28\x00\x38\x00"
    "\x1a\x0c\x08\x00\x10\x00\x18\x00\x20\x00\x28\x00\x38\x00\x1a\x00\x22\x00";

static json_t *read(const void *data, size_t size_bytes, struct error *error)
{
    json_t *document = NULL;
    (void)model_protobuf_read((struct bytes){data, size_bytes}, &document, error);
    return document;
}

START_TEST(kubectl_creates_a_deployment)
{
    struct error error = ERROR_INIT;
    struct model_object object;
    struct model_issues issues;
    json_t *document = read(deployment, sizeof(deployment) - 1, &error);
    ck_assert_msg(document != NULL, "%s", error.message);
    ck_assert_msg(model_load_json(document, NULL, &object, &issues) == 0, "%s: %s",
                  issues.items[0].path, issues.items[0].message);
    json_t *checked = json_loads(object.canonical, 0, NULL);
    ck_assert_str_eq(field_text(checked, "metadata.name"), "typed");
    ck_assert_int_eq(field_number(checked, "spec.replicas", 0), 2);
    ck_assert_str_eq(field_text(checked, "spec.selector.matchLabels.app"), "typed");
    const json_t *container = json_array_get(field_at(checked, "spec.template.spec.containers"), 0);
    const json_t *port = json_array_get(json_object_get(container, "ports"), 0);
    ck_assert_str_eq(field_text(container, "image"), "shoal.example/web:1");
    ck_assert_int_eq(field_number(port, "containerPort", 0), 80);
    json_decref(checked);
    json_decref(document);
    model_object_fini(&object);
    model_issues_fini(&issues);
}
END_TEST

/* Every prefix is either rejected with a message or decodes as a different document. */
START_TEST(a_truncated_body_is_rejected)
{
    for (size_t size_bytes = 0; size_bytes < sizeof(deployment) - 1; size_bytes++) {
        struct error error = ERROR_INIT;
        /* A separate copy lets a sanitizer detect overreads. */
        char *copy = malloc(size_bytes + 1);
        memcpy(copy, deployment, size_bytes);
        json_t *document = read(copy, size_bytes, &error);
        ck_assert(document != NULL || error.message[0] != '\0');
        json_decref(document);
        free(copy);
    }
}
END_TEST

#define POD(raw, size)        "k8s\0\x0a\x09\x0a\x02v1\x12\x03Pod\x12" size raw
#define POD_SPEC(raw, s1, s2) POD("\x12" s2 raw, s1)

static const struct {
    const char *body;
    size_t size_bytes;
    const char *result; /* Compact JSON, or '!' and a substring of the error. */
} cases[] = {
#define CASE(body_, result_) {body_, sizeof(body_) - 1, result_}
    CASE("{}", "!does not start"),
    CASE("k8s\0", "!is not supported in protobuf"),
    CASE("k8s\0\x0a\x0e\x0a\x02v1\x12\x08Unicorns", "!Unicorns (v1)"),
    CASE("k8s\0\x0a\x09\x0a\x02v1\x12\x03Pod\x12\x05\x0a", "!truncated"),
    CASE(POD("", "\x00") "\x1a\x04gzip", "!contentEncoding"),
    CASE(POD("", "\x00"), "{\"apiVersion\":\"v1\",\"kind\":\"Pod\"}"),
    CASE(POD("\x0a\x03\x0a\x01x", "\x05"),
         "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"x\"}}"),
    /* A name that is not UTF-8, a name that is a number, and an unknown field. */
    CASE(POD("\x0a\x03\x0a\x01\xff", "\x05"), "!name is not UTF-8"),
    CASE(POD("\x0a\x03\x0a\x01\x00", "\x05"), "!name is not UTF-8"),
    CASE(POD("\x0a\x02\x08\x01", "\x04"), "!name has the wrong wire type"),
    CASE(POD("\xf8\x01\x01", "\x03"), "!field 31 of Pod"),
    CASE(POD("\xf8\x01\x00", "\x03"), "{\"apiVersion\":\"v1\",\"kind\":\"Pod\"}"),
    /* A volume's source is a nested message that JSON inlines. emptyDir is an empty message. */
    CASE(POD_SPEC("\x0a\x07\x0a\x01v\x12\x02\x12\x00", "\x0b", "\x09"),
         "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"volumes\":[{\"emptyDir\":{},\"name\":"
         "\"v\"}]}}"),
    /* The bytes of "mysql" are also a valid message, but must decode as a string. */
    CASE(POD("\x0a\x07\x0a\x05mysql", "\x09"),
         "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"mysql\"}}"),
    CASE(POD("\xfa\x01\x02\x08\x00", "\x05"), "!field 31 of Pod"),
    /* Zero means "not set" for hostNetwork, but not for the pointer activeDeadlineSeconds. */
    CASE(POD_SPEC("\x58\x00\x28\x00", "\x06", "\x04"),
         "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"activeDeadlineSeconds\":0}}"),
    /* Two occurrences of a message are merged. */
    CASE(POD("\x0a\x03\x0a\x01x\x0a\x03\x1a\x01y", "\x0a"),
         "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"x\",\"namespace\":\"y\"}"
         "}"),
    /* Packed numbers: securityContext.supplementalGroups. */
    CASE(POD_SPEC("\x72\x04\x22\x02\x00\x07", "\x08", "\x06"),
         "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"securityContext\":{"
         "\"supplementalGroups\":[0,7]}}}"),
    /* A label whose value is a number, and a time after the year 9999. */
    CASE(POD("\x0a\x07\x5a\x05\x0a\x01k\x10\x01", "\x09"), "!labels has a malformed entry"),
    CASE(POD("\x0a\x09\x42\x07\x08\xff\xff\xff\xff\xff\x7f", "\x0b"),
         "!creationTimestamp has an invalid value"),
};

START_TEST(fields_are_found_by_number)
{
    struct error error = ERROR_INIT;
    json_t *document = read(cases[_i].body, cases[_i].size_bytes, &error);
    if (cases[_i].result[0] == '!') {
        ck_assert_msg(strstr(error.message, cases[_i].result + 1) != NULL, "%s", error.message);
        ck_assert_ptr_null(document);
        return;
    }
    ck_assert_msg(document != NULL, "%s", error.message);
    char *text = json_dumps(document, JSON_COMPACT | JSON_SORT_KEYS);
    ck_assert_str_eq(text, cases[_i].result);
    free(text);
    json_decref(document);
}
END_TEST

START_TEST(the_number_of_values_is_limited)
{
    struct error error = ERROR_INIT;
    struct buf body = BUF_INIT;
    const char head[] = POD("", "\x80\x80\x20"); /* 2^19 bytes follow. */
    buf_append(&body, head, sizeof(head) - 1);
    for (size_t i = 0; i < 1 << 18; i++)
        buf_append(&body, "\x0a\x00", 2);
    ck_assert_ptr_null(read(body.data, body.size_bytes, &error));
    ck_assert_ptr_nonnull(strstr(error.message, "too many values"));
    buf_fini(&body);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/protobuf");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, kubectl_creates_a_deployment);
    tcase_add_test(tcase, a_truncated_body_is_rejected);
    tcase_add_test(tcase, the_number_of_values_is_limited);
    tcase_add_loop_test(tcase, fields_are_found_by_number, 0, ARRAY_LENGTH(cases));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
