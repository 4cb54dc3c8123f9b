/* Tests the generated codecs, above all their compatibility with recorded bytes. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <msgpack.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/prng.h"
#include "base/text.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/pod/pod_store.h"
#include "tests/unit/node/runtime/codec_samples.h"

#define BYTES(literal) ((struct bytes){(const uint8_t *)(literal), sizeof(literal) - 1})

static struct arena arena;
static struct buf old, encoded;

static void teardown(void)
{
    arena_fini(&arena);
    buf_fini(&old);
    buf_fini(&encoded);
}

static struct bytes bytes_of(const struct buf *buf)
{
    return (struct bytes){buf->data, buf->size_bytes};
}

/* Reads a line of codec_vectors.txt into `old`. */
static struct bytes load_vector(const char *type, int variant)
{
    char line[8192], prefix[64];
    size_t prefix_bytes = (size_t)snprintf(prefix, sizeof(prefix), "%s %d ", type, variant);
    FILE *file = fopen(VECTORS_PATH, "re");
    ck_assert_ptr_nonnull(file);
    do
        ck_assert_ptr_nonnull(fgets(line, sizeof(line), file));
    while (strncmp(line, prefix, prefix_bytes) != 0);
    fclose(file);
    buf_clear(&old);
    for (const char *at = line + prefix_bytes; *at != '\n'; at += 2)
        buf_append_byte(&old, (uint8_t)strtoul((char[]){at[0], at[1], 0}, NULL, 16));
    return bytes_of(&old);
}

/* Writes a value as text. Sorts keys and omits empty arrays and maps, because a decoder ignores
 * the order and treats those as absent. */
static void describe(const msgpack_object *value, struct buf *out)
{
    if (value->type == MSGPACK_OBJECT_ARRAY) {
        for (uint32_t i = 0; i < value->via.array.size; i++) {
            buf_append_byte(out, '[');
            describe(&value->via.array.ptr[i], out);
            buf_append_byte(out, ']');
        }
    } else if (value->type == MSGPACK_OBJECT_MAP) {
        for (unsigned key = 0; key < 1024; key++)
            for (uint32_t i = 0; i < value->via.map.size; i++) {
                struct buf inner = BUF_INIT;
                if (value->via.map.ptr[i].key.via.u64 == key)
                    describe(&value->via.map.ptr[i].val, &inner);
                if (inner.size_bytes > 0)
                    buf_printf(out, "%u{%s}", key, buf_text(&inner));
                buf_fini(&inner);
            }
    } else {
        char text[256];
        msgpack_object_print_buffer(text, sizeof(text), *value);
        buf_printf(out, "%d:%s", value->type, text);
    }
}

/* Checks that `encoded` means the same as `old` to an independent parser, and clears it. */
static void expect_same(const char *type, const char *step)
{
    const struct buf *inputs[] = {&old, &encoded};
    struct buf texts[] = {BUF_INIT, BUF_INIT};
    for (size_t i = 0; i < 2; i++) {
        msgpack_unpacked unpacked;
        size_t offset = 0;
        msgpack_unpacked_init(&unpacked);
        ck_assert_int_eq(
            msgpack_unpack_next(&unpacked, buf_text(inputs[i]), inputs[i]->size_bytes, &offset),
            MSGPACK_UNPACK_SUCCESS);
        ck_assert_uint_eq(offset, inputs[i]->size_bytes);
        describe(&unpacked.data, &texts[i]);
        msgpack_unpacked_destroy(&unpacked);
    }
    ck_assert_msg(string_equal(buf_text(&texts[0]), buf_text(&texts[1])),
                  "%s, %s:\n%.1900s\n%.1900s", type, step, buf_text(&texts[0]),
                  buf_text(&texts[1]));
    buf_fini(&texts[0]);
    buf_fini(&texts[1]);
    buf_clear(&encoded);
}

/* Checks that we write what was recorded, and that reading it loses nothing. */
#define EXPECT_COMPATIBLE(type, sample)                                                            \
    do {                                                                                           \
        struct type decoded;                                                                       \
        ck_assert_int_eq(type##_decode(load_vector(#type, variant), &arena, &decoded), CODEC_OK);  \
        type##_encode(sample, &encoded);                                                           \
        expect_same(#type, "encoding");                                                            \
        type##_encode(&decoded, &encoded);                                                         \
        expect_same(#type, "decoding");                                                            \
    } while (0)

static void check_samples(int variant, const struct samples *samples)
{
    EXPECT_COMPATIBLE(runtime_pod, samples->pod);
    EXPECT_COMPATIBLE(pod_record, samples->record);
    EXPECT_COMPATIBLE(launch_pod, samples->launch_pod);
    EXPECT_COMPATIBLE(launch_container, samples->launch_container);
    EXPECT_COMPATIBLE(launch_exec, samples->launch_exec);
    EXPECT_COMPATIBLE(launch_ingress_proxy, samples->launch_ingress_proxy);
}

START_TEST(specs_and_records_match_the_previous_version)
{
    with_samples(_i, check_samples);
}
END_TEST

START_TEST(shim_messages_match_the_previous_version)
{
    const int variant = _i;
    const struct shim_container_entry container = {
        .name = "container",
        .attempt = 41,
        .pid = 42,
        .started_wall_ms = 43,
        .ready = FLAG(1),
        .has_exited = FLAG(2),
        .wait_status = 44,
        .exited_wall_ms = 45,
        .failure = {.step = 46, .errnum = 47, .text = "why"}};
    const struct shim_pod_entry pod = {.pod_id = "listed",
                                       .pid = 31,
                                       .started_wall_ms = 32,
                                       .ready = FLAG(1),
                                       .until_boot_ms = 33,
                                       .containers = &container,
                                       .containers_count = 1};
    const struct shim_message message = {.type = SHIM_REPLY,
                                         .id = 2,
                                         .call_id = 3,
                                         .body = BYTES("\x81\x01\x04"),
                                         .pod_id = "pod",
                                         .name = "name",
                                         .attempt = 7,
                                         .wait_status = 8,
                                         .wall_ms = 9,
                                         .pid = 11,
                                         .signal = 12,
                                         .protocol = 13,
                                         .build = "build",
                                         .in_use_count = 15,
                                         .timed_out = FLAG(1),
                                         .output = (const uint8_t *)"a\0b",
                                         .output_bytes = 3,
                                         .error_code = 22,
                                         .failure = {.errnum = 23, .step = 24, .text = "text"},
                                         .input = FLAG(2),
                                         .until_boot_ms = UINT64_MAX,
                                         .pods = &pod,
                                         .pods_count = 1};
    EXPECT_COMPATIBLE(shim_message, &message);
}
END_TEST

static const struct {
    const char *data;
    size_t size_bytes;
    enum codec_result result;
} containers[] = {
/* A container's name and argv, followed by one more pair. */
#define WITH(pair) "\x83\x01\xa1x\x05\x91\xa1y" pair, sizeof(pair) + 7
    {WITH("\xcd\x03\x84\x91\x81\x01\xc0"), CODEC_OK},    /* An unknown key. */
    {WITH("\xa1k\x01"), CODEC_OK},                       /* A key that is not a number. */
    {WITH("\x17\x40"), CODEC_OK},                        /* Signal 64. */
    {WITH("\x17\x41"), CODEC_BAD_FIELD},                 /* Signal 65. */
    {WITH("\x17\xff"), CODEC_BAD_FIELD},                 /* Signal -1. */
    {WITH("\x0e\x02"), CODEC_BAD_FIELD},                 /* A boolean that is 2. */
    {WITH("\x07\x01"), CODEC_BAD_FIELD},                 /* A number for a string. */
    {WITH("\x07\xa1\x00"), CODEC_BAD_FIELD},             /* NUL in a string. */
    {WITH("\x06\x91\x80"), CODEC_BAD_FIELD},             /* A variable without a name. */
    {WITH("\x14\x90"), CODEC_BAD_FIELD},                 /* An array for a struct. */
    {"\x82\x01\xa1x\x05\x90", 6, CODEC_BAD_FIELD},       /* An empty argv. */
    {WITH("\x04\xdd\xff\xff\xff\xff"), CODEC_MALFORMED}, /* A count beyond the input. */
    {WITH("\x17\x01\x00"), CODEC_MALFORMED},             /* Trailing bytes. */
    {"\x90", 1, CODEC_MALFORMED},
    {"", 0, CODEC_MALFORMED},
};

START_TEST(input_is_checked_against_the_schema)
{
    struct runtime_container container;
    const struct bytes in = {(const uint8_t *)containers[_i].data, containers[_i].size_bytes};
    ck_assert_int_eq(runtime_container_decode(in, &arena, &container), containers[_i].result);
    if (containers[_i].result == CODEC_OK) {
        ck_assert_int_eq(container.run_as_uid, RUNTIME_ID_UNSET);
        ck_assert_ptr_null(container.argv[1]);
    }
}
END_TEST

START_TEST(lists_have_a_limit)
{
    const char *layers[RUNTIME_LAYERS_MAX + 1];
    struct runtime_container decoded, container = {.name = "x", TEXTS(argv, "y"), .layers = layers};
    for (; container.layers_count <= RUNTIME_LAYERS_MAX; buf_clear(&encoded)) {
        layers[container.layers_count++] = "/l";
        runtime_container_encode(&container, &encoded);
        ck_assert_int_eq(runtime_container_decode(bytes_of(&encoded), &arena, &decoded),
                         container.layers_count <= RUNTIME_LAYERS_MAX ? CODEC_OK : CODEC_BAD_FIELD);
    }
}
END_TEST

START_TEST(a_bad_field_does_not_discard_a_shim_message)
{
    struct shim_message message;
    ck_assert(shim_frame_decode(BYTES("\x82\x17\xff\x18\x05"), &arena, &message));
    ck_assert_int_eq(message.failure.errnum, 0);
    ck_assert_uint_eq(message.failure.step, 5);
}
END_TEST

START_TEST(a_record_may_have_fewer_containers_than_the_spec)
{
    struct container_record slots[4] = {[3].begun = true};
    struct pod_record record = {.containers = slots, .containers_count = 2};
    struct error error = ERROR_INIT;
    (void)load_vector("pod_record", 0);
    ck_assert_int_eq(pod_record_restore(&old, &record, &error), -1);
    ck_assert_int_eq(error.code, ERROR_CORRUPT);
    record.containers_count = 4;
    ck_assert_int_eq(pod_record_restore(&old, &record, &error), 0);
    ck_assert_uint_eq(record.containers_count, 4);
    ck_assert_int_eq(slots[2].last.exit_code, -3);
    ck_assert(!slots[3].begun);
}
END_TEST

/* A truncated spec is rejected. A mutated one may still be valid; the sanitizers check the rest. */
START_TEST(corrupt_specs_are_handled_safely)
{
    struct prng prng;
    (void)load_vector("runtime_pod", 3);
    prng_seed(&prng, 42);
    for (size_t i = 0; i < 4000; i++, arena_clear(&arena)) {
        struct runtime_pod pod;
        struct error error;
        size_t size_bytes = i < old.size_bytes ? i : old.size_bytes;
        const struct buf copy = {.data = mem_dup(old.data, size_bytes), .size_bytes = size_bytes};
        for (uint64_t n = prng_between(&prng, 1, 4); i >= old.size_bytes && n > 0; n--)
            copy.data[prng_below(&prng, size_bytes)] = (uint8_t)prng_next(&prng);
        int result = pod_spec_decode(&copy, &arena, &pod, &error);
        ck_assert(result < 0 ? error.code == ERROR_CORRUPT : i >= old.size_bytes);
        mem_free(copy.data);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/codec");
    TCase *tcase = tcase_create("codec");
    tcase_add_checked_fixture(tcase, NULL, teardown);
    tcase_add_loop_test(tcase, specs_and_records_match_the_previous_version, 0, VARIANTS_COUNT);
    tcase_add_loop_test(tcase, shim_messages_match_the_previous_version, 0, VARIANTS_COUNT);
    tcase_add_loop_test(tcase, input_is_checked_against_the_schema, 0, ARRAY_LENGTH(containers));
    tcase_add_test(tcase, lists_have_a_limit);
    tcase_add_test(tcase, a_bad_field_does_not_discard_a_shim_message);
    tcase_add_test(tcase, a_record_may_have_fewer_containers_than_the_spec);
    tcase_add_test(tcase, corrupt_specs_are_handled_safely);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
