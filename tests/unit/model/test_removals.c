/* Removes every pair of fields from a sample of each kind. Validation may accept or reject the
 * result, but must not crash, and must accept its own canonical form. */
#include <check.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "tests/unit/model/support.h"

#define FIELDS_MAX 128

struct fields {
    struct field {
        json_t *parent;
        char key[64];
    } items[FIELDS_MAX];
    size_t count;
};

static glob_t samples;

static void collect(json_t *json, struct fields *fields)
{
    const char *key = NULL;
    json_t *value = NULL;
    for (size_t i = 0; i < json_array_size(json); i++)
        collect(json_array_get(json, i), fields);
    json_object_foreach(json, key, value)
    {
        ck_assert_uint_lt(fields->count, FIELDS_MAX);
        struct field *field = &fields->items[fields->count++];
        field->parent = json;
        TEXT_COPY(field->key, key);
        collect(value, fields);
    }
}

static void load(json_t *document)
{
    struct model_object object, again;
    struct model_issues issues;
    struct model_workload workload;
    int result = model_load_json(document, NULL, &object, &issues);
    model_issues_fini(&issues);
    if (result < 0)
        return;
    json_t *canonical = json_loads(object.canonical, 0, NULL);
    ck_assert_msg(model_load_json(canonical, NULL, &again, &issues) == 0, "%s", object.canonical);
    ck_assert_str_eq(again.canonical, object.canonical);
    if (model_kind_is_workload(model_kind_info(object.key.kind))) {
        ck_assert_msg(model_workload_decode(canonical_bytes(&object), &workload, &ERROR_INIT) == 0,
                      "%s", object.canonical);
        model_workload_fini(&workload);
    }
    json_decref(canonical);
    model_issues_fini(&issues);
    model_object_fini(&again);
    model_object_fini(&object);
}

/* Removes the field, and returns its value for `restore`. */
static json_t *take(const struct field *field)
{
    json_t *value = json_incref(json_object_get(field->parent, field->key));
    json_object_del(field->parent, field->key);
    return value;
}

static void restore(const struct field *field, json_t *value)
{
    json_object_set_new(field->parent, field->key, value);
}

START_TEST(any_two_fields_may_be_missing)
{
    size_t size_bytes = 0;
    char *text = read_file(samples.gl_pathv[_i], &size_bytes);
    struct model_documents documents;
    struct fields fields = {.count = 0};
    ck_assert_int_eq(
        model_documents_parse(text, size_bytes, &MODEL_LIMITS_DEFAULT, &documents, &ERROR_INIT), 0);
    json_t *document = documents.items[0].json;
    collect(document, &fields);
    for (size_t i = 0; i < fields.count; i++) {
        json_t *first = take(&fields.items[i]);
        load(document);
        for (size_t j = 0; j < i; j++) {
            json_t *second = take(&fields.items[j]);
            load(document);
            restore(&fields.items[j], second);
        }
        restore(&fields.items[i], first);
    }
    model_documents_fini(&documents);
    mem_free(text);
}
END_TEST

int main(void)
{
    if (glob(SAMPLES "/*.yaml", 0, NULL, &samples) != 0)
        return 1;
    Suite *suite = suite_create("model/removals");
    TCase *tcase = tcase_create("removals");
    tcase_add_loop_test(tcase, any_two_fields_may_be_missing, 0, (int)samples.gl_pathc);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    globfree(&samples);
    return failed == 0 ? 0 : 1;
}
