/* Tests that 100,000 assignments and 10,000 objects fit in 25 MiB (proto/state.md 8). Measures the
 * heap as malloc reports it, including trees, headers and slack, and prints the results. The limits
 * are not checked under a sanitizer, which has its own heap. */
#include <check.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "store/count.h"
#include "store/loops.h"
#include "store/memory.h"
#include "tests/unit/core/store/lib.h"

#if defined(__SANITIZE_ADDRESS__)
#define SANITIZED 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define SANITIZED 1
#endif
#endif
#ifndef SANITIZED
#define SANITIZED 0
#endif

/* Under a sanitizer, this only tests a large number of records. */
#define NODES_COUNT       64
#define WORKLOADS_COUNT   (SANITIZED ? 200 : 2000)
#define ASSIGNMENTS_COUNT (SANITIZED ? 10000 : 100000)
#define OBJECTS_COUNT     (SANITIZED ? 1000 : 10000)

static void random_uid(struct prng *prng, uint8_t uid[16])
{
    uint64_t words[2] = {prng_next(prng), prng_next(prng)};
    memcpy(uid, words, 16);
}

static struct bytes text(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* Stores a typical Deployment, about 400 bytes of canonical JSON. */
static void put_deployment(struct store *store, struct prng *prng, uint32_t i)
{
    char key[64], body[600];
    TEXT_FORMAT(key, "deployments.apps/team-%u/web-%u", i % 100, i);
    TEXT_FORMAT(
        body,
        "{\"apiVersion\":\"apps/"
        "v1\",\"kind\":\"Deployment\",\"metadata\":{\"labels\":{\"app\":\"web-%u\"},\"name\":"
        "\"web-%u\",\"namespace\":\"team-%u\"},\"spec\":{\"replicas\":10,\"selector\":{"
        "\"matchLabels\":{\"app\":\"web-"
        "%u\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"web-%u\"}},\"spec\":{"
        "\"containers\":[{\"image\":"
        "\"registry.example.com/"
        "web:1.%u\",\"name\":\"web\",\"resources\":{\"requests\":{\"cpu\":\"100m\","
        "\"memory\":\"64Mi\"}}}]}}}}",
        i, i, i % 100, i, i, i % 50);
    struct wire_object object = make_object(key, 10 + i, 3, 0, 1, body);
    random_uid(prng, object.uid);
    ck_assert_int_eq(put_object(store, &object), STORE_NEW);
}

/* Stores the assignment of a running single-container pod, about 330 bytes. */
static void put_pod(struct store *store, struct prng *prng, const uint8_t *workloads, uint64_t i)
{
    uint32_t workload = (uint32_t)(i % WORKLOADS_COUNT),
             node = (uint32_t)prng_below(prng, NODES_COUNT);
    char key[64], name[64], image[100];
    TEXT_FORMAT(key, "deployments.apps/team-%u/web-%u", workload % 100, workload);
    TEXT_FORMAT(name, "web-%u-%08x-%05x", workload, workload * 2654435761U,
                (unsigned)prng_below(prng, 1U << 20));
    TEXT_FORMAT(image, "sha256:%064x", workload * 40503);
    struct wire_container_status container = {.name = text("web"),
                                              .state = WIRE_CONTAINER_STATE_RUNNING,
                                              .ready = true,
                                              .started_wall_ms = WALL_0 + i * 17,
                                              .image_id = text(image)};
    uint8_t ip[16] = {[10] = 0xff, [11] = 0xff,          [12] = 10,
                      [13] = 42,   [14] = (uint8_t)node, [15] = (uint8_t)i};
    struct wire_assignment assignment =
        make_assignment(0x9000000000000000 + (uint64_t)node * 0x10001, 1748736000 + node, i + 1, 0,
                        0, (uint32_t)(i / WORKLOADS_COUNT));
    random_uid(prng, assignment.pod_uid);
    memcpy(assignment.slot.workload_uid, workloads + (size_t)workload * 16, 16);
    assignment.object_generation = 3;
    assignment.template_hash = workload * UINT64_C(0x9E3779B97F4A7C15);
    assignment.ready = true;
    assignment.created_wall_ms = WALL_0 + i * 17 - 300;
    assignment.ready_wall_ms = WALL_0 + i * 17 + 1200;
    assignment.workload_key = text(key);
    assignment.pod_name = text(name);
    assignment.ip = (struct bytes){ip, 16};
    assignment.containers = &container;
    assignment.containers_count = 1;
    assignment.has_requests = true;
    assignment.requests =
        (struct wire_resources){.cpu_milli = 100, .memory_bytes = 64 << 20, .pods = 1};
    assignment.rank = (uint32_t)(i % 4);
    ck_assert_int_eq(put_assignment(store, 0, &assignment), STORE_NEW);
}

static size_t heap_bytes(void)
{
    return mallinfo2().uordblks;
}

static uint64_t cpu_us(void)
{
    return (uint64_t)clock() * 1000000 / CLOCKS_PER_SEC;
}

START_TEST(large_state_fits_the_memory_budget)
{
    struct prng prng;
    prng_seed(&prng, 1);
    static uint8_t workloads[(size_t)WORKLOADS_COUNT * 16];
    for (size_t i = 0; i < WORKLOADS_COUNT; i++)
        random_uid(&prng, workloads + i * 16);
    size_t before = heap_bytes();
    uint64_t began = cpu_us();
    struct store *store = make_store(1);
    for (uint32_t i = 0; i < OBJECTS_COUNT; i++)
        put_deployment(store, &prng, i);
    size_t objects = heap_bytes();
    uint64_t objects_us = cpu_us();
    for (uint32_t i = 0; i < ASSIGNMENTS_COUNT; i++)
        put_pod(store, &prng, workloads, i);
    size_t assignments = heap_bytes();
    uint64_t assignments_us = cpu_us();
    size_t seen = 0;
    STORE_ASSIGNMENTS_FOREACH (assignment, store)
        seen += assignment->containers_count;
    uint64_t read_us = cpu_us();
    ck_assert_uint_eq(seen, ASSIGNMENTS_COUNT);
    struct store_stats stats;
    store_stats(store, &stats);
    printf("objects: %zu bytes each, %.1f us a put\n", (objects - before) / OBJECTS_COUNT,
           (double)(objects_us - began) / (double)OBJECTS_COUNT);
    printf("assignments: %zu bytes each, %.1f us a put, %.1f us a read\n",
           (assignments - objects) / ASSIGNMENTS_COUNT,
           (double)(assignments_us - objects_us) / ASSIGNMENTS_COUNT,
           (double)(read_us - assignments_us) / ASSIGNMENTS_COUNT);
    printf("encoded: %llu bytes; heap: %.1f MiB\n", (unsigned long long)stats.encoded_bytes,
           (double)(assignments - before) / (1 << 20));
    if (!SANITIZED)
        ck_assert_uint_le(assignments - before, (size_t)25 << 20);
    store_free(store);
    if (!SANITIZED)
        ck_assert_uint_le(heap_bytes(), before);
}
END_TEST

/* Creates and deletes one object per second. */
static void delete_steadily(struct store *store, uint64_t first_s, uint64_t end_s)
{
    for (uint64_t second = first_s; second < end_s; second++) {
        char key[64];
        struct store_change change;
        struct error error = ERROR_INIT;
        struct store_request request = {.verb = STORE_CREATE, .key = key, .body = text("{}")};
        TEXT_FORMAT(key, "jobs.batch/default/report-%08u", (unsigned)second);
        memcpy(request.new_uid, &second, sizeof(second));
        ck_assert_int_eq(store_write(store, at_ms(second * 1000), &request, &change, &error), 0);
        request = (struct store_request){.verb = STORE_DELETE, .key = key};
        ck_assert_int_eq(store_write(store, at_ms(second * 1000), &request, &change, &error), 0);
    }
}

/* tests/release/soak relies on these figures. */
START_TEST(tombstones_level_off_at_300_bytes_each)
{
    const size_t kept_count = 65536, before = heap_bytes();
    struct store *store = make_store(1);
    struct store_stats stats;
    delete_steadily(store, 1, 2 * kept_count);
    store_stats(store, &stats);
    printf("tombstones: %zu bytes each\n", (heap_bytes() - before) / kept_count);
    ck_assert_uint_eq(stats.versions, kept_count);
    if (!SANITIZED)
        ck_assert_uint_le(heap_bytes() - before, kept_count * 300);
    store_free(store);
}
END_TEST

/* Disables malloc's thread cache, which would count as used memory. glibc reads the setting at
 * startup, so the program executes itself again. */
static void without_thread_cache(char **argv)
{
    static const char name[] = "GLIBC_TUNABLES", value[] = "glibc.malloc.tcache_count=0";
    const char *before = getenv(name);
    if (SANITIZED || (before != NULL && string_equal(before, value)))
        return;
    if (setenv(name, value, 1) == 0)
        (void)execv("/proc/self/exe", argv);
    perror("cannot start again without malloc's caches");
    exit(EXIT_FAILURE);
}

static struct bytes hosted;
static size_t requests_count, copies_count, verified_count;

static const uint8_t *copy_for_store(struct bytes record)
{
    if (++requests_count == 2)
        return NULL;
    copies_count++;
    hosted = (struct bytes){mem_dup(record.data, record.size_bytes), record.size_bytes};
    return hosted.data;
}

static void release_for_store(const uint8_t *copy)
{
    copies_count--;
    mem_free((void *)(uintptr_t)copy);
}

static void verify_for_store(const uint8_t *data)
{
    verified_count += (uintptr_t)data - (uintptr_t)hosted.data < hosted.size_bytes;
}

static void expect_verified_reads(const struct store *store, const char *key)
{
    buf_auto_t message = BUF_INIT;
    verified_count = 0;
    STORE_OBJECTS_FOREACH (object, store, "", .is_unverified = true)
        ck_assert_uint_eq(verified_count, 0);
    ck_assert(store_count_objects(store, key, 1) == 1 && verified_count == 0);
    STORE_OBJECTS_FOREACH (object, store, key)
        ck_assert_uint_eq(verified_count, 1);
    verified_count = 0;
    const struct store_object *object = store_object(store, key);
    ck_assert_uint_eq(verified_count, 1);
    ck_assert(store_object_by_uid(store, object->uid) == object && verified_count == 2);
    store_put_current(store, key, &message);
    ck_assert_uint_eq(verified_count, 3);
}

START_TEST(a_large_store_keeps_large_records_in_the_memory_of_its_host)
{
    static char body[STORE_HEAP_BYTES / 32 + 1];
    struct store *store = make_store(1);
    struct store_change change;
    char key[32];
    store_use_memory(store,
                     (struct store_memory){copy_for_store, release_for_store, verify_for_store});
    for (uint8_t i = 1; i <= 36; i++) {
        TEXT_FORMAT(key, "secrets/a/%d", i);
        memset(body, 'A' + i, sizeof(body) - 1);
        const struct wire_object object = make_object(key, i, 2, 0, i, i == 35 ? "small" : body);
        ck_assert_int_eq(store_put_object(store, at_ms(i), &object, STORE_REMOTE, &change),
                         STORE_NEW);
        ck_assert(bytes_equal(change.object->body, object.body));
    }
    ck_assert(requests_count == 3 && copies_count == 2);
    ck_assert(bytes_equal(change.persists[0].payload, hosted));
    ck_assert_uint_lt((uintptr_t)change.object->body.data - (uintptr_t)hosted.data,
                      hosted.size_bytes);
    expect_verified_reads(store, key);
    store_validate(store);
    store_free(store);
    ck_assert_uint_eq(copies_count, 0);
}
END_TEST

int main(int argc, char **argv)
{
    without_thread_cache(argv);
    Suite *suite = suite_create("core/store/memory");
    TCase *tcase = tcase_create("memory");
    tcase_set_timeout(tcase, 120);
    suite_add_tcase(suite, tcase);
    tcase_add_test(tcase, large_state_fits_the_memory_budget);
    tcase_add_test(tcase, a_large_store_keeps_large_records_in_the_memory_of_its_host);
    TCase *large = tcase_create("large");
    tcase_set_tags(large, "large");
    tcase_set_timeout(large, 120);
    suite_add_tcase(suite, large);
    tcase_add_test(large, tombstones_level_off_at_300_bytes_each);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
