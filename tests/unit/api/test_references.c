/* The table in src/api/auth/namespace_references.c must judge every kind, and every field that can
 * name another namespace or something in it. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/schema/schema.h"
#include "src/api/auth/namespace_references.h"

static bool is_listed(const struct model_kind_info *kind, const char *path)
{
    for (const struct reference *row = references; row < references + references_count; row++)
        if (row->kind == kind && (path == NULL || (string_has_prefix(path, row->path) &&
                                                   path[strlen(row->path)] == '.')))
            return true;
    return false;
}

/* Without a namespace of its own, an object can only mean another's Secret or server. */
static bool may_refer(const struct model_kind_info *kind, const struct model_schema_field *field)
{
    static const char *const words[] = {"secret", "configmap", "service", "url",
                                        "server", "endpoint",  NULL};
    if (field->type == MODEL_TYPE_BOOL || field->type == MODEL_TYPE_INT)
        return false;
    for (const char *const *word = words; *word != NULL && !kind->namespaced; word++)
        if (strcasestr(field->name, *word) != NULL)
            return true;
    return strcasestr(field->name, "namespace") != NULL;
}

static void find_unlisted(const struct model_kind_info *kind,
                          const struct model_schema_object *object, const char *prefix,
                          struct buf *missing)
{
    const struct model_schema_object *pod =
        model_schema_find(model_kind_pod.schema, "spec")->object;
    if (object == NULL || (object->fields == pod->fields && kind != &model_kind_pod))
        return;
    ck_assert_uint_lt(strlen(prefix), 400);
    for (size_t i = 0; i < object->fields_count; i++) {
        const struct model_schema_field *field = &object->fields[i];
        char path[512];
        TEXT_FORMAT(path, "%s%s.", prefix, field->name);
        if (field->support == MODEL_REJECTED || field->support == MODEL_SERVER ||
            string_equal(field->name, "metadata") || is_listed(kind, path))
            continue;
        if (may_refer(kind, field))
            buf_printf(missing, " %s.%s", kind->name, path);
        else
            find_unlisted(kind, field->object, path, missing);
    }
}

START_TEST(every_kind_and_reference_is_listed)
{
    const struct model_kind_info *kind = model_kind_info((enum model_kind)_i);
    buf_auto_t missing = BUF_INIT;
    ck_assert_msg(is_listed(kind, NULL), "namespace_references.c lacks the kind %s", kind->name);
    find_unlisted(kind, kind->schema, "", &missing);
    ck_assert_msg(missing.size_bytes == 0, "namespace_references.c lacks%s", buf_text(&missing));
}
END_TEST

START_TEST(every_row_names_a_field_and_is_enforced)
{
    const struct reference *row = &references[_i];
    const struct model_schema_object *object = row->kind->schema;
    char path[128], *rest = NULL;
    size_t lists_count = 0;
    TEXT_COPY(path, row->path);
    for (char *key = strtok_r(path, ".", &rest); key != NULL; key = strtok_r(NULL, ".", &rest)) {
        const struct model_schema_field *field =
            object != NULL ? model_schema_find(object, key) : NULL;
        ck_assert_msg(field != NULL, "%s has no %s in %s", row->kind->name, key, row->path);
        lists_count += field->shape != MODEL_SHAPE_SINGLE;
        object = field->object;
    }
    ck_assert((row->effect == REFERENCE_TRUST) ==
              (row->find != NULL || strstr(row->reason, ".c)") != NULL));
    ck_assert(row->find == NULL || (lists_count <= 1 && !row->kind->namespaced));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/references");
    TCase *tcase = tcase_create("references");
    tcase_add_loop_test(tcase, every_kind_and_reference_is_listed, 0, MODEL_KINDS_COUNT);
    tcase_add_loop_test(tcase, every_row_names_a_field_and_is_enforced, 0, (int)references_count);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
