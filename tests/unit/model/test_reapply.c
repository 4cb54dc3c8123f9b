/* Tests that a manifest which is accepted once can be applied again. Lists are merged by key, so
 * validation must not store a key in another spelling. The test respells every merge key of every
 * valid manifest. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/patch/managed_fields.h"
#include "model/patch/patch.h"
#include "tests/unit/model/support.h"

struct subject {
    json_t *config;
    const struct model_kind_info *kind;
    size_t accepted_count;
};

/* Returns the object as it would be stored, or NULL if it is invalid. */
static json_t *validate(json_t *document)
{
    struct model_object object;
    struct model_issues issues;
    json_t *stored = NULL;
    if (model_load_json(document, NULL, &object, &issues) == 0) {
        stored = model_stored_parse(object.canonical, object.size_bytes);
        model_object_fini(&object);
    }
    model_issues_fini(&issues);
    return stored;
}

static void check_reapply(struct subject *subject, const char *key, const json_t *value)
{
    json_t *first = validate(subject->config);
    if (first == NULL)
        return;
    subject->accepted_count++;
    json_t *live = json_deep_copy(first);
    const struct model_writer writer = {.manager = "test",
                                        .api_version = subject->kind->api_version,
                                        .subresource = "",
                                        .time = ""};
    const struct model_managed_write write = {
        .kind = subject->kind, .after = first, .config = subject->config};
    json_t *managed = model_apply_managed(&write, &writer, NULL, NULL);
    json_object_set_new(json_object_get(live, "metadata"), "managedFields", managed);
    json_t *merged = model_apply_merge(live, subject->config, subject->kind, &writer);
    json_t *second = validate(merged);
    ck_assert_msg(json_equal(first, second), "%s %s: the second apply differs with %s: %s",
                  subject->kind->name, field_text(first, "metadata.name"), key,
                  json_dumps(value, JSON_ENCODE_ANY));
    json_decref(second);
    json_decref(merged);
    json_decref(live);
    json_decref(first);
}

static json_t *swap_case(const char *text)
{
    char *copy = mem_strdup(text);
    for (char *c = copy; *c != '\0'; c++)
        *c = (char)((*c | 0x20) >= 'a' && (*c | 0x20) <= 'z' ? *c ^ 0x20 : *c);
    json_t *json = json_string(copy);
    mem_free(copy);
    return json;
}

static void respell(struct subject *subject, json_t *item, const char *key)
{
    json_t *original = json_incref(json_object_get(item, key));
    const char *text = json_is_string(original) ? json_string_value(original) : "";
    json_t *spellings =
        json_pack("[n, s, i, o, s+, s+, s+, s+, s+, s+]", "", 0, swap_case(text), text, "/", text,
                  "/.", "/", text, text, ".", text, " ", "0", text);
    for (size_t i = 0; i < json_array_size(spellings); i++) {
        json_object_set(item, key, json_array_get(spellings, i));
        check_reapply(subject, key, json_array_get(spellings, i));
    }
    json_decref(spellings);
    if (original != NULL)
        json_object_set_new(item, key, original);
    else
        json_object_del(item, key);
}

static void walk(struct subject *subject, json_t *object, const struct model_schema_object *schema)
{
    for (size_t i = 0; i < schema->fields_count; i++) {
        const struct model_schema_field *field = &schema->fields[i];
        json_t *value = json_object_get(object, field->name);
        if (field->object == NULL)
            continue;
        if (json_is_object(value))
            walk(subject, value, field->object);
        for (size_t at = 0; at < json_array_size(value); at++) {
            json_t *item = json_array_get(value, at);
            if (field->merge_key != NULL && at == 0)
                respell(subject, item, field->merge_key);
            if (field->merge_also != NULL && at == 0)
                respell(subject, item, field->merge_also[0]);
            walk(subject, item, field->object);
        }
    }
}

static size_t check_file(const char *path)
{
    struct model_documents documents;
    size_t size_bytes = 0, accepted_count = 0;
    char *text = read_file(path, &size_bytes);
    ck_assert_int_eq(
        model_documents_parse(text, size_bytes, &MODEL_LIMITS_DEFAULT, &documents, &ERROR_INIT), 0);
    for (size_t i = 0; i < documents.count; i++) {
        struct subject subject = {.config = json_deep_copy(documents.items[i].json)};
        subject.kind = model_kind_find_api(field_text(subject.config, "apiVersion"),
                                           field_text(subject.config, "kind"));
        if (subject.kind != NULL) {
            check_reapply(&subject, "no change", json_null());
            walk(&subject, subject.config, subject.kind->schema);
        }
        accepted_count += subject.accepted_count;
        json_decref(subject.config);
    }
    model_documents_fini(&documents);
    mem_free(text);
    return accepted_count;
}

START_TEST(every_spelling_of_a_merge_key_can_be_applied_twice)
{
    size_t count = 0, accepted_count = 0;
    char **names = list_files(MANIFESTS "/valid", ".yaml", &count);
    for (size_t i = 0; i < count; i++)
        accepted_count += check_file(names[i]);
    free_names(names, count);
    ck_assert_uint_gt(accepted_count, 200);
}
END_TEST

#define POD(mounts)                                                                                \
    "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {volumes: [{name: v}], containers: "   \
    "[{name: c, image: i, volumeMounts: [" mounts "]}]}}"

int main(void)
{
    Suite *suite = suite_create("reapply");
    TCase *tcase = tcase_create("reapply");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, every_spelling_of_a_merge_key_can_be_applied_twice);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
