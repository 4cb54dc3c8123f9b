/* Compares the in-place JSON scanner, and base/json_skip.h below it, with jansson on generated and
 * damaged documents. */
#include <check.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_skip.h"
#include "base/prng.h"
#include "src/node/repository/format/json_scan.h"

#define DOCUMENTS_COUNT 1000

static const char *const keys[] = {"a", "ab", "", "a,b", "}", "a:", NULL};
static const char *const strings[] = {"", "a", "\\", "\"", "\\\"", "\",\"a\":1", "]}", "{[", "é\n"};

struct extent {
    size_t values_count, empty_count;
};

static json_t *draw(struct prng *prng, size_t depth, struct extent *extent)
{
    const uint64_t type =
        depth == 0 ? 2 + prng_below(prng, 2) : prng_below(prng, depth < 4 ? 4 : 2);
    extent->values_count++;
    if (type == 0)
        return json_integer((json_int_t)prng_below(prng, 1000));
    if (type == 1)
        return json_string(strings[prng_below(prng, ARRAY_LENGTH(strings))]);
    json_t *json = type == 2 ? json_array() : json_object();
    for (size_t i = 0; keys[i] != NULL; i++) {
        if (prng_below(prng, 2) == 0)
            continue;
        json_t *value = draw(prng, depth + 1, extent);
        (void)(type == 2 ? json_array_append_new(json, value)
                         : json_object_set_new(json, keys[i], value));
    }
    extent->empty_count += json_array_size(json) + json_object_size(json) == 0;
    return json;
}

static json_t *load(struct bytes text)
{
    return json_loadb((const char *)text.data, text.size_bytes, JSON_DECODE_ANY, NULL);
}

static void expect_same(struct bytes text, const json_t *json)
{
    struct bytes values[ARRAY_LENGTH(keys)], item;
    if (json == NULL) {
        ck_assert_uint_eq(text.size_bytes, 0);
        return;
    }
    json_t *parsed = load(text);
    ck_assert(json_equal(parsed, json));
    json_decref(parsed);
    ck_assert_int_eq(json_scan_fields(text, keys, values), json_is_object(json));
    for (size_t i = 0; keys[i] != NULL; i++)
        expect_same(values[i], json_object_get(json, keys[i]));
    struct json_cursor cursor = json_scan_array(text);
    size_t count = 0;
    while (json_scan_next(&cursor, &item))
        expect_same(item, json_array_get(json, count++));
    ck_assert_uint_eq(count, json_array_size(json));
    ck_assert_int_eq(cursor.is_malformed, !json_is_array(json));
}

START_TEST(the_scanner_agrees_with_jansson)
{
    static const size_t styles[] = {JSON_COMPACT, 0, JSON_INDENT(2)};
    struct prng prng;
    prng_seed(&prng, 1);
    for (size_t i = 0; i < DOCUMENTS_COUNT; i++) {
        struct extent extent = {0, 0};
        json_t *json = draw(&prng, 0, &extent);
        char *string = json_dumps(json, styles[i % ARRAY_LENGTH(styles)]);
        const struct bytes text = bytes_of_string(string);
        expect_same(text, json);
        ck_assert_uint_eq(json_count_values(text), extent.values_count + extent.empty_count);
        free(string);
        json_decref(json);
    }
}
END_TEST

/* Visits every value. Returns true if `text` is accepted as an array or object. */
static bool walk(struct bytes text, struct bytes whole)
{
    struct bytes values[ARRAY_LENGTH(keys)], item;
    if (text.size_bytes == 0)
        return false;
    ck_assert(text.data >= whole.data &&
              text.data + text.size_bytes <= whole.data + whole.size_bytes);
    const bool is_object = json_scan_fields(text, keys, values);
    for (size_t i = 0; keys[i] != NULL; i++)
        (void)walk(values[i], text);
    struct json_cursor cursor = json_scan_array(text);
    while (json_scan_next(&cursor, &item))
        (void)walk(item, text);
    return is_object || !cursor.is_malformed;
}

/* Each input has an allocation of its exact size, so that a sanitizer detects reads beyond it. */
START_TEST(damaged_documents_are_safe_and_truncated_ones_are_rejected)
{
    static const char marks[] = "\"\\{}[],: ";
    struct prng prng;
    prng_seed(&prng, 2);
    for (size_t i = 0; i < 5 * DOCUMENTS_COUNT; i++) {
        json_t *json = draw(&prng, 0, &(struct extent){0, 0});
        char *string = json_dumps(json, i % 4 < 2 ? JSON_COMPACT : 0);
        const bool truncates = i % 2 == 0;
        const size_t size_bytes =
            truncates ? prng_between(&prng, 1, strlen(string) - 1) : strlen(string);
        uint8_t *damaged = memcpy(malloc(size_bytes), string, size_bytes);
        const struct bytes text = {damaged, size_bytes};
        if (!truncates)
            damaged[prng_below(&prng, size_bytes)] =
                (uint8_t)marks[prng_below(&prng, strlen(marks))];
        json_t *parsed = load(text);
        const bool is_accepted = walk(text, text);
        ck_assert_msg(truncates ? !is_accepted : is_accepted || parsed == NULL, "%.*s",
                      (int)size_bytes, damaged);
        ck_assert_uint_le(json_count_values(text), size_bytes + 1);
        json_decref(parsed);
        free(damaged);
        free(string);
        json_decref(json);
    }
}
END_TEST

static const char *const malformed[] = {
    "[1,]",       "[1, ]", "[,1]",     "[1,,2]",  "[1]]",      "[1}2]",
    "[[1]",       "[\"]",  "[\"\\\"]", "{\"a\"}", "{\"a\":}",  "{\"a\": }",
    "{\"a\":1,}", "{a:1}", "{:1}",     "{\":1}",  "{\"a\" 1}", "{\"a\":1}}",
};

START_TEST(malformed_structure_is_rejected)
{
    const struct bytes text = bytes_of_string(malformed[_i]);
    ck_assert_ptr_null(load(text));
    ck_assert_msg(!walk(text, text), "%s", malformed[_i]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/repository/json_scan");
    TCase *tcase = tcase_create("json_scan");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, the_scanner_agrees_with_jansson);
    tcase_add_test(tcase, damaged_documents_are_safe_and_truncated_ones_are_rejected);
    tcase_add_loop_test(tcase, malformed_structure_is_rejected, 0, ARRAY_LENGTH(malformed));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
