/* Checks the schema tables for consistency. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/pod/volume_type.h"
#include "model/schema/schema.h"
#include "src/model/schema/tables.h"
#include "tests/unit/model/support.h"

#define OBJECTS_MAX 512

static const struct model_schema_object *objects[OBJECTS_MAX];
static size_t objects_count;

static void gather(const struct model_schema_object *object)
{
    for (size_t i = 0; i < objects_count; i++)
        if (objects[i] == object)
            return;
    ck_assert_uint_lt(objects_count, OBJECTS_MAX);
    objects[objects_count++] = object;
    for (size_t i = 0; i < object->fields_count; i++)
        if (object->fields[i].object != NULL)
            gather(object->fields[i].object);
}

static void gather_all(void)
{
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++) {
        const struct model_schema_object *root = model_kind_info((enum model_kind)kind)->schema;
        ck_assert_int_eq(root != NULL, model_kind_info((enum model_kind)kind)->writable);
        if (root != NULL)
            gather(root);
    }
}

static void check_field(const struct model_schema_object *object,
                        const struct model_schema_field *field)
{
    const char *type = object->name, *name = field->name;
    bool supported = field->support == MODEL_SUPPORTED;
    ck_assert_msg(model_schema_find(object, name) == field, "%s.%s is there twice", type, name);
    ck_assert_msg((field->reason != NULL) ==
                      (field->support == MODEL_REJECTED || field->support == MODEL_IGNORED),
                  "%s.%s: a reason belongs to what is not supported", type, name);
    ck_assert_msg(!supported || field->type != MODEL_TYPE_ANY || field->atomic, "%s.%s has no type",
                  type, name);
    ck_assert_msg((field->object != NULL) == (field->type == MODEL_TYPE_OBJECT),
                  "%s.%s: objects have a table", type, name);
    ck_assert_msg(field->min <= field->max, "%s.%s: range", type, name);
    ck_assert_msg(!field->required || field->default_value == NULL,
                  "%s.%s: required or with a default", type, name);
    ck_assert_msg(field->values == NULL || field->type == MODEL_TYPE_STRING, "%s.%s: values", type,
                  name);
    ck_assert_msg(field->harmless == NULL || !supported, "%s.%s: harmless", type, name);
    if (supported && field->merge_key != NULL && field->merge_key[0] != '\0')
        ck_assert_msg(model_schema_find(field->object, field->merge_key) != NULL,
                      "%s.%s: merge key %s", type, name, field->merge_key);
}

START_TEST(every_row_is_consistent)
{
    gather_all();
    ck_assert_uint_gt(objects_count, 25);
    for (size_t i = 0; i < objects_count; i++)
        for (size_t j = 0; j < objects[i]->fields_count; j++)
            check_field(objects[i], &objects[i]->fields[j]);
}
END_TEST

/* ---- the published table */

static const char *const support_names[] = {
    [MODEL_SUPPORTED] = "yes",
    [MODEL_IGNORED] = "ignored",
    [MODEL_REJECTED] = "rejected",
    [MODEL_SERVER] = "dropped",
};

static void write_rows(const struct model_schema_object *object, const char *path,
                       struct buf *table)
{
    for (size_t i = 0; i < object->fields_count; i++) {
        const struct model_schema_field *field = &object->fields[i];
        struct buf name = BUF_INIT;
        buf_printf(&name, "%s%s%s%s", path, path[0] != '\0' ? "." : "", field->name,
                   field->shape == MODEL_SHAPE_LIST ? "[]" : "");
        const char *note = field->reason != NULL            ? field->reason
                           : field->support == MODEL_SERVER ? "set by the cluster"
                           : field->required                ? "required"
                                                            : "";
        buf_printf(table, "| `%s` | %s | %s", buf_text(&name), support_names[field->support], note);
        if (field->support == MODEL_SUPPORTED && field->default_value != NULL &&
            field->default_value[0] != '{')
            buf_printf(table, "default %s",
                       field->default_value[0] != '\0' ? field->default_value : "empty");
        else if (field->support == MODEL_REJECTED && field->default_value != NULL)
            buf_printf(table, "; %s is accepted", field->default_value);
        buf_append_text(table, " |\n");
        if (field->object != NULL && !string_equal(field->name, "template") &&
            !string_equal(field->name, "initContainers") &&
            (path[0] == '\0' || !string_equal(field->name, "spec")))
            write_rows(field->object, buf_text(&name), table);
        buf_fini(&name);
    }
}

START_TEST(the_published_table_matches_the_schema)
{
    struct buf table = BUF_INIT;
    buf_append_text(
        &table,
        "# Supported manifest fields\n\n"
        "This page lists every Kubernetes field of the supported kinds. The API drops any other "
        "field with a warning, and `shoal apply` rejects it.\n\n"
        "- `yes`: the field is supported.\n"
        "- `rejected`: the field is an error, unless its value is empty or matches Shoal's "
        "behavior.\n"
        "- `ignored`: the field is stored with a warning, but has no effect.\n"
        "- `dropped`: the field is managed by the cluster and removed from input.\n\n"
        "`tests/unit/model/test_schema.c` generates this page from the schema tables. Do not edit "
        "it.\n");
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++) {
        const struct model_schema_object *root = model_kind_info((enum model_kind)kind)->schema;
        if (root == NULL)
            continue;
        buf_printf(&table, "\n## %s\n\n| field | support | notes |\n|---|---|---|\n", root->name);
        write_rows(root, "", &table);
        if (kind == MODEL_KIND_POD)
            buf_append_text(&table, "\n`spec.initContainers[]` has the fields of "
                                    "`spec.containers[]`, but no probes.\n");
        if (kind == MODEL_KIND_DEPLOYMENT)
            buf_append_text(&table, "\n`spec.template` has the metadata and spec of a Pod; "
                                    "`restartPolicy` is Always.\n");
    }
    expect_page(REFERENCE "/fields.md", &table);
    buf_fini(&table);
}
END_TEST

START_TEST(every_field_of_a_wide_table_is_found)
{
    struct model_schema_field fields[300];
    const struct model_schema_object object = {"", fields, 300, NULL};
    char names[300][8];
    for (int i = 0; i < 300; i++) {
        TEXT_FORMAT(names[i], "f%d", i);
        fields[i] = (struct model_schema_field){.name = names[i]};
    }
    model_schema_sort(fields, 300);
    for (int i = 0; i < 300; i++)
        ck_assert_ptr_eq(model_schema_find(&object, names[i])->name, names[i]);
    ck_assert_ptr_null(model_schema_find(&object, "f"));
}
END_TEST

START_TEST(every_volume_source_has_a_type)
{
    for (size_t i = 0; i < model_schema_volume.fields_count; i++) {
        const struct model_schema_field *field = &model_schema_volume.fields[i];
        bool is_source = field->support == MODEL_SUPPORTED && field->object != NULL;
        ck_assert_msg(is_source == (model_volume_type_find(field->name) != NULL),
                      "%s must be in both tables of volumes/types.c, or in neither", field->name);
    }
    for (const struct model_volume_type *type = model_volume_types; type->name != NULL; type++) {
        bool is_remote = type->kind == MODEL_VOLUME_REMOTE;
        ck_assert_msg(model_schema_find(&model_schema_volume, type->name) != NULL,
                      "a Volume has no field %s", type->name);
        ck_assert_msg(type->decode != NULL && is_remote == (type->title != NULL) &&
                          is_remote == (type->option_problem != NULL),
                      "the type %s is incomplete", type->name);
    }
}
END_TEST

START_TEST(a_remote_volume_is_described_for_its_node)
{
    struct error error = ERROR_INIT;
    json_t *spec =
        json_pack("{s:{s:s}, s:{s:s, s:s, s:b}, s:[s]}", "hostPath", "path", "/h", "nfs", "server",
                  "files", "path", "/export", "readOnly", true, "mountOptions", "hard");
    json_t *expected = json_pack("{s:s, s:s, s:s, s:s}", "type", "nfs", "server", "files", "path",
                                 "/export", "options", "ro,hard");
    const struct model_volume_type *type = model_volume_remote_type_of(spec);
    ck_assert_ptr_eq(type, model_volume_type_find("nfs"));
    json_t *described = model_volume_describe_remote(type, spec, &error);
    ck_assert(json_equal(described, expected));
    json_array_insert_new(json_object_get(spec, "mountOptions"), 0, json_string("addr=192.0.2.1"));
    ck_assert_ptr_null(model_volume_describe_remote(type, spec, &error));
    ck_assert_int_eq(error.code, ERROR_UNSUPPORTED);
    json_decref(described);
    json_decref(expected);
    json_decref(spec);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/schema");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, every_field_of_a_wide_table_is_found);
    tcase_add_test(tcase, every_volume_source_has_a_type);
    tcase_add_test(tcase, a_remote_volume_is_described_for_its_node);
    tcase_add_test(tcase, every_row_is_consistent);
    tcase_add_test(tcase, the_published_table_matches_the_schema);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
