/* Tests the linker cache against glibc's ldconfig, and with damaged input. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/prng.h"
#include "base/text.h"
#include "os/file.h"
#include "os/program.h"
#include "src/node/runtime/policy/linker_cache.h"

static char cache_path[64];

static void setup(void)
{
    TEXT_FORMAT(cache_path, "/tmp/shoal-test-cache-XXXXXX");
    ck_assert_int_eq(close(mkstemp(cache_path)), 0);
}

static void teardown(void)
{
    ck_assert_int_eq(unlink(cache_path), 0);
}

static struct bytes bytes_of(const struct buf *buf)
{
    return (struct bytes){buf->data, buf->size_bytes};
}

/* Appends what ldconfig lists in a cache, one "NAME (FLAGS) => PATH" on each line. */
static void list_cache(const struct buf *cache, struct buf *out)
{
    struct error error = ERROR_INIT;
    buf_auto_t command = BUF_INIT;
    buf_auto_t output = BUF_INIT;
    fd_auto_t fd = open(cache_path, O_WRONLY | O_TRUNC | O_CLOEXEC);
    ck_assert_int_eq(fd_write_all(fd, cache->data, cache->size_bytes), 0);
    buf_printf(&command, "ldconfig -p -C %s", cache_path);
    ck_assert_int_eq(program_read(buf_text(&command), &output, &error), 0);
    for (const char *line = buf_text(&output); (line = strchr(line, '\t')) != NULL; line++)
        buf_append(out, line + 1, strcspn(line, "\n"));
}

static void read_host_cache(struct buf *out)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(
        file_read(AT_FDCWD, "/etc/ld.so.cache", 0, LINKER_CACHE_BYTES_MAX, out, &error), 0);
}

/* The host's cache was sorted by ldconfig, so it shows whether our order is the loader's. */
START_TEST(entries_keep_the_order_of_ldconfig)
{
    static const char legacy[32] = "ld.so-1.7.0\0\1"; /* One entry, and padding. */
    buf_auto_t host = BUF_INIT;
    buf_auto_t old = BUF_INIT;
    buf_auto_t cache = BUF_INIT;
    buf_auto_t before = BUF_INIT;
    buf_auto_t after = BUF_INIT;
    read_host_cache(&host);
    buf_append(&old, legacy, _i == 0 ? 0 : sizeof(legacy));
    buf_append(&old, host.data, host.size_bytes);
    linker_cache_add(bytes_of(&old), NULL, 0, &cache);
    list_cache(&host, &before);
    list_cache(&cache, &after);
    ck_assert_ptr_nonnull(strstr(buf_text(&before), "libc.so.6 "));
    ck_assert(string_equal(buf_text(&before), buf_text(&after)));
}
END_TEST

START_TEST(a_library_replaces_the_one_of_the_image)
{
    static const char *const image[] = {"/compat/libcuda.so.1", "/a/libb.so.9", "/a/libb.so.10"};
    static const char *const driver[] = {"/driver/libcuda.so", "/driver/libcuda.so.1"};
    buf_auto_t old = BUF_INIT;
    buf_auto_t cache = BUF_INIT;
    buf_auto_t lines = BUF_INIT;
    buf_auto_t paths = BUF_INIT;
    linker_cache_add((struct bytes){NULL, 0}, image, 3, &old);
    linker_cache_add(bytes_of(&old), driver, 2, &cache);
    list_cache(&cache, &lines);
    for (const char *at = buf_text(&lines); (at = strstr(at, "=> ")) != NULL; at++)
        buf_append(&paths, at + 2, strcspn(at + 2, "\n"));
    ck_assert_str_eq(buf_text(&paths),
                     " /driver/libcuda.so.1 /driver/libcuda.so /a/libb.so.10 /a/libb.so.9");
}
END_TEST

START_TEST(a_damaged_cache_still_gets_the_library)
{
    static const char *const driver[] = {"/driver/libcuda.so.1"};
    static const char *const image[] = {"/a/liba.so.1", "/a/libcuda.so.1",
                                        "/a/lib99999999999999999999999.so"};
    buf_auto_t valid = BUF_INIT;
    struct prng prng;
    prng_seed(&prng, 57);
    linker_cache_add((struct bytes){NULL, 0}, image, 3, &valid);
    for (int round = 0; round < 20000; round++) {
        const size_t size_bytes =
            round % 2 ? valid.size_bytes : 1 + prng_below(&prng, valid.size_bytes);
        MEM_AUTO uint8_t *old = mem_dup(valid.data, size_bytes); /* Exact, for the sanitizer. */
        buf_auto_t cache = BUF_INIT;
        if (round % 7 == 0 && size_bytes > 16)
            memcpy(old, "ld.so-1.7.0\0\0\0\0", 16);
        for (int i = 0; i < 3; i++)
            old[prng_below(&prng, size_bytes)] = (uint8_t)prng_below(&prng, 256);
        linker_cache_add((struct bytes){old, size_bytes}, driver, 1, &cache);
        if (round % 1000 == 0) {
            buf_auto_t lines = BUF_INIT;
            list_cache(&cache, &lines);
            ck_assert_ptr_nonnull(strstr(buf_text(&lines), "=> /driver/libcuda.so.1\n"));
        }
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/linker_cache");
    TCase *cases = tcase_create("linker_cache");
    tcase_add_checked_fixture(cases, setup, teardown);
    tcase_add_loop_test(cases, entries_keep_the_order_of_ldconfig, 0, 2);
    tcase_add_test(cases, a_library_replaces_the_one_of_the_image);
    tcase_add_test(cases, a_damaged_cache_still_gets_the_library);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
