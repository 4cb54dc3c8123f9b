/* Tests that JSON slices agree with Jansson, and stay in bounds on invalid JSON. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/prng.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"

#define DOCUMENTS_COUNT 500

static const char *const keys[] = {"a", "ab", "b", "", "a,b", "}"};
static const char *const texts[] = {"", "a", "\\", "\"", "\\\"", "\",\"a\":1", "]}", "{[", "é\n"};

static json_t *draw(struct prng *prng, unsigned depth)
{
    uint64_t type = depth == 0 ? 3 : prng_below(prng, depth < 4 ? 4 : 2);
    if (type == 0)
        return json_integer((json_int_t)prng_below(prng, 1000));
    if (type == 1)
        return json_string(texts[prng_below(prng, ARRAY_LENGTH(texts))]);
    json_t *json = type == 2 ? json_array() : json_object();
    for (uint64_t left = prng_below(prng, 5); left > 0; left--) {
        json_t *value = draw(prng, depth + 1);
        if (type == 2)
            json_array_append_new(json, value);
        else
            json_object_set_new(json, keys[prng_below(prng, ARRAY_LENGTH(keys))], value);
    }
    return json;
}

static void expect_same(struct bytes slice, const json_t *json)
{
    char text[4];
    if (json == NULL) {
        ck_assert_uint_eq(slice.size_bytes, 0);
        return;
    }
    json_t *parsed = slice_parse(slice);
    ck_assert(json_equal(parsed, json));
    json_decref(parsed);
    bool fits = json_is_string(json) && json_string_length(json) < sizeof(text);
    ck_assert_int_eq(slice_text(slice, text, sizeof(text)), fits);
    ck_assert_str_eq(text, fits ? json_string_value(json) : "");
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++) {
        expect_same(slice_member(slice, keys[i]), json_object_get(json, keys[i]));
        expect_same(slice_item(slice, i), json_array_get(json, i));
        ck_assert_ptr_eq(slice_member(slice_from_member(slice, keys[i]), "a").data,
                         slice_member(slice_member(slice, keys[i]), "a").data);
    }
    struct slice_cursor cursor = {.object = slice};
    size_t members_count = 0;
    for (; slice_next_member(&cursor); members_count++)
        ck_assert_ptr_nonnull(
            json_object_getn(json, (const char *)cursor.key.data, cursor.key.size_bytes));
    ck_assert_uint_eq(members_count, json_object_size(json));
    ck_assert(members_count == 0 || cursor.offset == slice.size_bytes - 1);
}

START_TEST(slices_match_the_parser)
{
    struct prng prng;
    prng_seed(&prng, 1);
    for (int i = 0; i < DOCUMENTS_COUNT; i++) {
        json_t *json = draw(&prng, 0);
        char *text = json_dumps(json, JSON_COMPACT);
        expect_same((struct bytes){(const uint8_t *)text, strlen(text)}, json);
        free(text);
        json_decref(json);
    }
}
END_TEST

static void expect_inside(struct bytes slice, struct bytes whole)
{
    char text[8];
    if (slice.size_bytes == 0)
        return;
    ck_assert(slice.data >= whole.data &&
              slice.data + slice.size_bytes <= whole.data + whole.size_bytes);
    (void)slice_text(slice, text, sizeof(text));
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++) {
        expect_inside(slice_member(slice, keys[i]), slice);
        expect_inside(slice_item(slice, i), slice);
    }
}

/* Each input has an exact-size allocation, so that a sanitizer detects overreads. */
/* An object, and the result of adding metadata.x to it. A peer may store any JSON. */
static const char *const edits[][2] = {
    {"{\"metadata\":{\"managedFields\":[{\"a\":\"}\"}]},\"spec\":{\"spec\":[1]},\"z\":0}",
     "{\"metadata\":{\"managedFields\":[{\"a\":\"}\"}],\"x\":true},\"spec\":{\"spec\":[1]},\"z\":"
     "0}"},
    {"{\"spec\":[2],\"metadata\":{\"managedFields\":[1]}}",
     "{\"metadata\":{\"managedFields\":[1],\"x\":true},\"spec\":[2]}"},
    {"{\"metadata\":{}, \"spec\": [2]}", "{\"metadata\":{\"x\":true},\"spec\":[2]}"},
    {"{\"metadata\":{}}", "{\"metadata\":{\"x\":true}}"},
};

START_TEST(a_hollow_object_gets_its_members_back)
{
    const struct bytes body = bytes_of_string(edits[_i][0]);
    struct buf text = BUF_INIT;
    json_auto_t *hollow = slice_parse_hollow(body, false);
    ck_assert(_i > 0 || json_is_null(json_array_get(json_object_get(hollow, "spec"), 0)));
    json_object_set_new(json_object_get(hollow, "metadata"), "x", json_true());
    model_json_write_sorted(hollow, &text);
    ck_assert_str_eq(buf_text(&text), edits[_i][1]);
    buf_fini(&text);
}
END_TEST

START_TEST(slices_stay_in_bounds_on_invalid_json)
{
    static const char marks[] = "\"\\{}[],:";
    struct prng prng;
    prng_seed(&prng, 2);
    for (int i = 0; i < 10 * DOCUMENTS_COUNT; i++) {
        json_t *json = draw(&prng, 0);
        char *text = json_dumps(json, JSON_COMPACT);
        size_t size_bytes = prng_between(&prng, 1, strlen(text));
        uint8_t *broken = memcpy(malloc(size_bytes), text, size_bytes);
        size_t at = prng_below(&prng, size_bytes);
        broken[at] = (uint8_t)marks[prng_below(&prng, strlen(marks))];
        expect_inside((struct bytes){broken, size_bytes}, (struct bytes){broken, size_bytes});
        free(broken);
        free(text);
        json_decref(json);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/slice");
    TCase *tcase = tcase_create("slice");
    tcase_add_test(tcase, slices_match_the_parser);
    tcase_add_loop_test(tcase, a_hollow_object_gets_its_members_back, 0, ARRAY_LENGTH(edits));
    tcase_add_test(tcase, slices_stay_in_bounds_on_invalid_json);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
