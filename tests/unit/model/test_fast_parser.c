/* Compares the fast parser for stored objects, and the fast writer, with Jansson. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_skip.h"
#include "base/memory.h"
#include "base/prng.h"
#include "base/text.h"
#include "model/encoding/duplicate_fields.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "model/object/implied_defaults.h"

static const char *const samples[] = {
    "{\"a\":[1,-20,0,true,false,null,{},[],\"\"],\"b\":{\"c\":\"d\"},\"e\":7}",
    "{\"k:{\\\"name\\\":\\\"v\\\"}\":\"x\\n\\t\\\\\\/"
    "\\u001F\\u0001y\",\"\xc3\xa4\":\"\xe2\x82\xac\\n\"}",
    "{\"a\":[123456789012345678,9223372036854775807,-9223372036854775808,1.5,1e3,-0]}",
    "{\"a\":\"\\u00e4\\ud83d\\ude00\", \"b\" : [ 1 ]}\n",
    "[{\"a\":\"\\u0010\"}]",
    "{\"q\":1,\"ab\":1,\"a\":{\"b\":1,\"\":2},\"\xc3\xa4\":1,\"Z\":1,\"p\":1,\"o\":1,\"n\":1,\"m\":"
    "1,"
    "\"l\":1,\"k\":1,\"j\":1,\"i\":1,\"h\":1,\"g\":1,\"f\":1,\"e\":1}",
};

static void expect_written(void (*write)(const json_t *, struct buf *), const json_t *json,
                           size_t flags)
{
    struct buf ours = BUF_INIT;
    char *theirs = json_dumps(json, JSON_COMPACT | JSON_ENCODE_ANY | flags);
    write(json, &ours);
    if (!string_equal(buf_text(&ours), theirs))
        ck_abort_msg("wrote %.500s instead of %.500s", buf_text(&ours), theirs);
    buf_fini(&ours);
    free(theirs);
}

static void expect_same_text(const json_t *json)
{
    expect_written(model_json_write, json, 0);
    expect_written(model_json_write_sorted, json, JSON_SORT_KEYS);
}

/* Parses an exact-size copy, so that a sanitizer detects overreads. */
static void expect_same(const char *text, size_t size_bytes)
{
    char *exact = memcpy(mem_alloc(1, size_bytes), text, size_bytes);
    json_t *ours = model_stored_parse(exact, size_bytes);
    /* A NUL byte is never valid, but jansson overlooks one after a number. */
    json_t *theirs = memchr(text, 0, size_bytes) != NULL
                         ? NULL
                         : json_loadb(text, size_bytes, JSON_REJECT_DUPLICATES, NULL);
    if (ours != theirs && !json_equal(ours, theirs))
        ck_abort_msg("parsed differently: %.*s", (int)size_bytes, text);
    if (theirs != NULL)
        expect_same_text(theirs);
    json_decref(ours);
    json_decref(theirs);
    mem_free(exact);
}

START_TEST(any_input_parses_as_in_jansson)
{
    static const char bytes[] = "\"\\{}[],:-0019.eEuFn \n\x01\x80\xc3\xff";
    struct prng prng;
    char text[256];
    size_t size_bytes = strlen(samples[_i]);
    prng_seed(&prng, (uint64_t)_i);
    for (size_t cut = 1; cut <= size_bytes; cut++)
        expect_same(samples[_i], cut);
    for (int round = 0; round < 20000; round++) {
        memcpy(text, samples[_i], size_bytes);
        for (uint64_t changes = prng_between(&prng, 1, 2); changes > 0; changes--)
            text[prng_below(&prng, size_bytes)] = bytes[prng_below(&prng, sizeof(bytes))];
        expect_same(text, size_bytes);
    }
}
END_TEST

/* Whatever `model_parse_lenient` accepts, the YAML parser must read in the same way. */
static void expect_same_request(const char *text, size_t size_bytes,
                                const struct model_limits *limits)
{
    struct model_documents documents;
    struct error error = ERROR_INIT;
    json_auto_t *found = json_array(), *wanted = json_array();
    const struct bytes body = {(const uint8_t *)text, size_bytes};
    json_auto_t *ours =
        model_parse_lenient(body, limits->nodes_max, limits->keys_max, found, &error);
    /* Unlike JSON, YAML needs a key and its colon on one line. */
    if (!json_is_object(ours) || memmem(text, size_bytes, "\"\n:", 3) != NULL)
        return;
    if (model_documents_parse_lenient(body, limits, wanted, &documents, &error) < 0 ||
        !json_equal(found, wanted) || !json_equal(ours, documents.items[0].json))
        ck_abort_msg("parsed differently: %.*s: %s", (int)size_bytes, text, error.message);
    model_documents_fini(&documents);
}

START_TEST(a_request_parses_as_in_yaml)
{
    static const char bytes[] = "\"\\{}[],:-0019nu<#&*! \n\x7f\xc2\x85";
    struct model_limits limits = MODEL_LIMITS_DEFAULT;
    struct prng prng;
    char text[256];
    const size_t size_bytes = strlen(samples[_i]);
    prng_seed(&prng, (uint64_t)_i);
    for (int round = 0; round < 20000; round++) {
        memcpy(text, samples[_i], size_bytes);
        text[prng_below(&prng, size_bytes)] = bytes[prng_below(&prng, sizeof(bytes))];
        limits.nodes_max = (uint32_t)prng_between(&prng, 1, 80);
        limits.keys_max = (uint32_t)prng_between(&prng, 1, 30);
        expect_same_request(text, size_bytes, &limits);
    }
}
END_TEST

START_TEST(a_request_has_limits_and_may_repeat_keys)
{
    const struct bytes text =
        bytes_of_string(" {\"a\\n\":\t[1.0, {\"\\u0062\": 1, \"b\": \"\\t\"}]}\r\n");
    struct error error = ERROR_INIT;
    json_auto_t *duplicates = json_array(), *paths = json_pack("[s]", "a\n[1].b");
    json_auto_t *json = model_parse_lenient(text, 9, 2, duplicates, &error);
    json_auto_t *wanted = json_pack("{s:[i, {s:s}]}", "a\n", 1, "b", "\t");
    ck_assert(json_equal(json, wanted) && json_equal(duplicates, paths));
    ck_assert(model_parse_lenient(text, 8, 2, NULL, &error) == NULL && error.code == ERROR_LIMIT);
    ck_assert(model_parse_lenient(text, 9, 1, NULL, &error) == NULL && error.code == ERROR_LIMIT);
    ck_assert(model_parse_lenient(text, 5, 0, NULL, &error) == NULL && error.code == ERROR_LIMIT);
    ck_assert_ptr_null(model_parse_lenient(bytes_of_string("{a: 1}"), 9, 2, NULL, &error));
    ck_assert_int_eq(error.code, ERROR_INVALID);
}
END_TEST

START_TEST(a_copy_shares_no_list_or_map)
{
    json_auto_t *json = json_pack("[s, {s:[i]}]", "a", "b", 1), *before = json_deep_copy(json);
    json_auto_t *copy = model_json_copy(json);
    ck_assert(json_equal(copy, json));
    ck_assert_int_eq(json_array_clear(json_object_get(json_array_get(copy, 1), "b")), 0);
    ck_assert(json_equal(json, before));
}
END_TEST

/* Quotes, escapes and brackets fall on every position of the blocks that are skipped at once. */
START_TEST(a_list_of_any_strings_is_skipped)
{
    struct prng prng;
    prng_seed(&prng, 1);
    for (int round = 0; round < 5000; round++) {
        json_auto_t *list = json_array();
        buf_auto_t text = BUF_INIT;
        for (int i = 0; i < 8; i++) {
            char item[] = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
            item[prng_below(&prng, 40)] = "\"\\[]{},|"[prng_below(&prng, 8)];
            json_array_append_new(list, json_stringn(item, prng_below(&prng, 40)));
        }
        model_json_write(list, &text);
        const size_t size_bytes = text.size_bytes;
        buf_append_text(&text, ",\"aaaaaaaaaaaaaaaaaaaa\"]");
        if (json_skip_value(bytes_of_buf(&text), 0) != size_bytes)
            ck_abort_msg("%s", buf_text(&text));
    }
}
END_TEST

START_TEST(deep_nesting_is_limited_as_in_jansson)
{
    static const size_t depths[] = {63, 64, 65, 100000};
    size_t depth = depths[_i], size_bytes = 2 * depth + 6;
    char *text = mem_alloc(1, size_bytes);
    memcpy(text, "{\"a\":", 5);
    memset(text + 5, '[', depth);
    memset(text + 5 + depth, ']', depth);
    text[size_bytes - 1] = '}';
    expect_same(text, size_bytes);
    mem_free(text);
}
END_TEST

/* The lengths cross the writer's block size. */
START_TEST(strings_of_any_length_are_written_as_in_jansson)
{
    char text[4200];
    for (size_t i = 0; i < sizeof(text); i++)
        text[i] = (char)(i < 128 ? i : 'a');
    for (size_t length = 0; length < sizeof(text); length += length < 2200 ? 1 : 97) {
        json_t *json = json_pack("[s%, s%, i]", text, length, text, length % 131, -7);
        expect_same_text(json);
        json_decref(json);
    }
}
END_TEST

START_TEST(an_outline_lacks_only_the_longest_lists)
{
    json_t *outline =
        model_outline_parse(bytes_of_string("{\"labels\":{\"env\":\"[\"},\"containers\":[{\"args\":"
                                            "[\"]\",\"\\\"\"],\"command\":[\"a\"],"
                                            "\"ports\":[1],\"env\":[{\"name\":\"A\"}]}]}"));
    json_t *wanted = json_pack("{s:{s:s}, s:[{s:[], s:[], s:[i], s:[]}]}", "labels", "env", "[",
                               "containers", "args", "command", "ports", 1, "env");
    ck_assert(json_equal(outline, wanted));
    ck_assert_ptr_null(model_outline_parse(bytes_of_string("{\"args\":[\"")));
    json_decref(outline);
    json_decref(wanted);
}
END_TEST

START_TEST(a_folded_object_is_shown_like_a_parsed_one)
{
    const struct bytes body = bytes_of_string("{\"forged\":[null,\"1\"],\"spec\":{\"template\":{"
                                              "\"spec\":{\"containers\":[{\"args\":[\"]\\n\"],"
                                              "\"env\":[{\"valueFrom\":{\"resourceFieldRef\":{}}}]}"
                                              "],\"volumes\":[{\"hostPath\":{}}]}}}}");
    json_auto_t *folded = model_folded_parse(body), *parsed = model_body_parse(body);
    json_auto_t *copy = json_deep_copy(folded);
    buf_auto_t text = BUF_INIT;
    ck_assert(json_equal(copy, folded) && !json_equal(parsed, folded));
    model_implied_add(&model_kind_deployment, copy);
    model_implied_add(&model_kind_deployment, parsed);
    model_json_write(copy, &text);
    json_auto_t *written = model_body_parse(bytes_of_buf(&text));
    ck_assert_msg(json_equal(written, parsed), "%s", buf_text(&text));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/fast_parser");
    TCase *tcase = tcase_create("fast_parser");
    tcase_add_loop_test(tcase, any_input_parses_as_in_jansson, 0, ARRAY_LENGTH(samples));
    tcase_add_loop_test(tcase, a_request_parses_as_in_yaml, 0, ARRAY_LENGTH(samples));
    tcase_add_loop_test(tcase, deep_nesting_is_limited_as_in_jansson, 0, 4);
    tcase_add_test(tcase, a_request_has_limits_and_may_repeat_keys);
    tcase_add_test(tcase, a_copy_shares_no_list_or_map);
    tcase_add_test(tcase, a_list_of_any_strings_is_skipped);
    tcase_add_test(tcase, a_folded_object_is_shown_like_a_parsed_one);
    tcase_add_test(tcase, strings_of_any_length_are_written_as_in_jansson);
    tcase_add_test(tcase, an_outline_lacks_only_the_longest_lists);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
