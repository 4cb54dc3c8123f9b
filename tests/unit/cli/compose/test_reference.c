/* Checks that the references list the field table. SHOAL_UPDATE_GOLDEN=1 updates them. */
#include <check.h>
#include <stdlib.h>

#include "base/text.h"
#include "os/file.h"
#include "src/cli/compose/spec/spec.h"

#define PAGES SOURCE_DIR "/../../../../docs/reference/"

static void list_fields(const struct spec_field *fields, const char *prefix,
                        enum spec_support inherited, struct buf *page)
{
    static const char *const words[] = {[SPEC_HONORED] = "honored",
                                        [SPEC_WARNED] = "warned",
                                        [SPEC_HARMLESS] = "harmless",
                                        [SPEC_REJECTED] = "rejected"};
    for (const struct spec_field *field = fields; field != NULL && field->name != NULL; field++) {
        /* The converter does not look into a field that it does not honor. */
        bool is_own = inherited == SPEC_HONORED && field->support != SPEC_INHERITED;
        enum spec_support support = is_own ? field->support : inherited;
        struct buf path = BUF_INIT;
        ck_assert_msg(field->support < SPEC_WARNED || field->note != NULL, "%s", field->name);
        buf_printf(page, "| `%s%s` | %s | %s |\n", prefix, field->name, words[support],
                   is_own && field->note != NULL ? field->note : "");
        buf_printf(&path, "%s%s%s.", prefix, field->name,
                   field->flags & SPEC_NAMED  ? ".*"
                   : field->flags & SPEC_LIST ? "[]"
                                              : "");
        list_fields(field->fields, buf_text(&path), support, page);
        buf_fini(&path);
    }
}

static void list_extension(const struct spec_field *fields, const char *section, const char *prefix,
                           struct buf *rows)
{
    for (const struct spec_field *field = fields; field != NULL && field->name != NULL; field++) {
        buf_auto_t path = BUF_INIT;
        ck_assert_msg(field->note != NULL, "describe %s", field->name);
        buf_printf(rows, "| `%s` | `%s%s` | %s%s |\n", section, prefix, field->name, field->note,
                   field->flags & SPEC_REQUIRED ? " (required)" : "");
        buf_printf(&path, "%s%s.", prefix, field->name);
        list_extension(field->fields, section, buf_text(&path), rows);
    }
}

/* Compares the rest of the page after `header` with `rows`. */
static void expect_table(const char *path, const char *header, const char *rows)
{
    struct buf page = BUF_INIT, wanted = BUF_INIT;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(file_read(AT_FDCWD, path, 0, 1 << 20, &page, &error), 0);
    const char *table = strstr(buf_text(&page), header);
    ck_assert_ptr_nonnull(table);
    buf_append(&wanted, page.data, (size_t)(table - buf_text(&page)) + strlen(header));
    buf_append_text(&wanted, rows);
    if (getenv("SHOAL_UPDATE_GOLDEN") != NULL) {
        FILE *file = fopen(path, "we");
        ck_assert(file != NULL && fputs(buf_text(&wanted), file) >= 0 && fclose(file) == 0);
    } else {
        ck_assert_msg(string_equal(buf_text(&page), buf_text(&wanted)),
                      "%s is out of date; run this test with SHOAL_UPDATE_GOLDEN=1", path);
    }
    buf_fini(&page);
    buf_fini(&wanted);
}

START_TEST(the_page_lists_every_field)
{
    buf_auto_t rows = BUF_INIT;
    list_fields(spec_project, "", SPEC_HONORED, &rows);
    expect_table(PAGES "compose.md", "| Field | Support | Details |\n|---|---|---|\n",
                 buf_text(&rows));
}
END_TEST

START_TEST(the_page_of_extensions_lists_every_setting)
{
    buf_auto_t rows = BUF_INIT;
    for (const struct spec_field *section = spec_project; section->name != NULL; section++) {
        const struct spec_field *own =
            section->fields != NULL ? spec_find(section->fields, "x-shoal") : NULL;
        if (own != NULL)
            list_extension(own->fields, section->name, "", &rows);
    }
    const struct spec_field *mount =
        spec_find(spec_find(spec_project, "services")->fields, "volumes");
    list_extension(spec_find(mount->fields, "x-shoal")->fields, "services.volumes", "", &rows);
    expect_table(PAGES "x-shoal.md", "| In | Setting | Meaning |\n|---|---|---|\n",
                 buf_text(&rows));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/compose/reference");
    TCase *tcase = tcase_create("reference");
    tcase_add_test(tcase, the_page_lists_every_field);
    tcase_add_test(tcase, the_page_of_extensions_lists_every_setting);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
