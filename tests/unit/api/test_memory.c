/* Runs the same churn twice, over hours of virtual time, and checks that the second run leaves the
 * heap as large as the first (docs/adr/0149). If it fails, something outlives its object: free it,
 * or, if it is a bounded cache, fill or empty it before the measurement. */
#include <check.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/api/api_internal.h"
#include "src/api/changes/change_log.h"
#include "src/api/events/event_ring.h"
#include "src/api/events/event_store.h"
#include "tests/unit/api/watcher.h"

#define MINUTE_MS  UINT64_C(60000)
#define URL_BYTES  200
#define CONFIGMAPS "/api/v1/namespaces/default/configmaps"
/* Few enough that the first rounds of a test reach the limit. */
#define FEW_TOMBSTONES 8
#define ROUNDS_COUNT   6
/* More rollouts than a Deployment keeps revisions. */
#define ROLLOUTS_COUNT 12
/* The sanitizer counts requested bytes. glibc counts blocks, which may be larger. */
#define SLACK_BYTES (__sanitizer_get_current_allocated_bytes != NULL ? 1024U : 8192U)

static struct rig rig;
static boot_ms_t polled_boot_ms;

extern size_t __sanitizer_get_current_allocated_bytes(void) __attribute__((weak));

static size_t heap_bytes(void)
{
    if (__sanitizer_get_current_allocated_bytes != NULL)
        return __sanitizer_get_current_allocated_bytes();
    /* glibc counts its cache of free blocks as allocated. A full cache always has the same size. */
    for (size_t size_bytes = 24; size_bytes <= 1032; size_bytes += 16) {
        void *blocks[32];
        for (size_t i = 0; i < 32; i++)
            blocks[i] = mem_realloc(NULL, 1, size_bytes);
        for (size_t i = 0; i < 32; i++)
            mem_free(blocks[i]);
    }
    const struct mallinfo2 heap = mallinfo2();
    return heap.uordblks + heap.hblkhd;
}

static void call(const char *method, const char *url, const char *body)
{
    struct response response;
    ask(&rig, method, url,
        string_equal(method, "PATCH") ? "application/merge-patch+json" : "application/yaml", body,
        &response);
    ck_assert_msg(response.status < 300, "%s %s: %s", method, url, response.text);
    response_free(&response);
}

static const char *collection_of(const struct model_kind_info *kind, char url[static URL_BYTES])
{
    snprintf(url, URL_BYTES, "/%s/%s%s/%s", kind->group[0] != '\0' ? "apis" : "api",
             kind->api_version, kind->namespaced ? "/namespaces/default" : "", kind->plural);
    return url;
}

/* Returns the sample object of a kind, or NULL if it has none. Its name contains "thing". */
static char *read_sample(const struct model_kind_info *kind)
{
    char path[400], *text = NULL;
    TEXT_FORMAT(path, SAMPLES "/%s.yaml", kind->plural);
    FILE *file = fopen(path, "r");
    if (file == NULL)
        return kind->unreplicated && kind->writable ? strdup("{metadata: {name: thing}}") : NULL;
    ck_assert_int_gt(getdelim(&text, &(size_t){0}, '\0', file), 0);
    (void)fclose(file);
    return text;
}

/* Creates the sample under a name that depends on `number`, and writes the object's URL. */
static void create(const char *collection, const char *sample, unsigned number, struct buf *url)
{
    struct buf body = BUF_INIT;
    struct response response;
    for (const char *found; (found = strstr(sample, "thing")) != NULL; sample = found + 5)
        buf_printf(&body, "%.*sthing%04u", (int)(found - sample), sample, number);
    buf_append_text(&body, sample);
    ask(&rig, "POST", collection, "application/yaml", buf_text(&body), &response);
    ck_assert_msg(response.status == 201, "%s: %s", collection, response.text);
    buf_printf(url, "%s/%s", collection, at(&response, "metadata.name"));
    response_free(&response);
    buf_fini(&body);
}

/* ---- Churn */

/* Lets time pass while a client polls every kind, which keeps the change log from being cleared. */
static void skip(uint64_t ms)
{
    for (uint64_t step_ms = 0; ms > 0; ms -= step_ms) {
        step_ms = ms < MINUTE_MS ? ms : MINUTE_MS;
        rig_skip(&rig, step_ms);
        if (rig.now.boot_ms < polled_boot_ms + CHANGE_LOG_KEEP_MS - 2 * MINUTE_MS)
            continue;
        polled_boot_ms = rig.now.boot_ms;
        for (size_t i = 0; i < MODEL_KINDS_COUNT; i++) {
            const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
            char collection[URL_BYTES], url[2 * URL_BYTES];
            TEXT_FORMAT(url, "%s?labelSelector=a", collection_of(kind, collection));
            struct response response; /* Kinds that are not served respond with 404. */
            ask(&rig, "GET", url, NULL, NULL, &response);
            response_free(&response);
        }
    }
}

static void churn_kind(const struct model_kind_info *kind, unsigned number)
{
    char collection[URL_BYTES], *sample = read_sample(kind);
    struct buf url = BUF_INIT;
    if (sample == NULL)
        return;
    struct rig_connection watch;
    watcher_open(&rig, &watch, collection_of(kind, collection), "&labelSelector=a", "");
    create(collection, sample, number, &url);
    skip(1000);
    call("PATCH", buf_text(&url), "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}");
    call("DELETE", buf_text(&url), "{\"propagationPolicy\":\"Background\"}");
    skip(3000);
    rig_hang_up(&watch);
    buf_fini(&url);
    free(sample);
}

static void roll_out(unsigned number)
{
    char patch[100];
    TEXT_FORMAT(patch, "{\"spec\":{\"template\":{\"metadata\":{\"labels\":{\"round\":\"%04u\"}}}}}",
                number);
    call("PATCH", DEPLOYMENTS "/web", patch);
    skip(MINUTE_MS);
}

static void run_job(unsigned number)
{
    struct buf url = BUF_INIT;
    create("/apis/batch/v1/namespaces/default/jobs",
           "{metadata: {name: job-thing}, spec: {ttlSecondsAfterFinished: 30, template: {spec: "
           "{restartPolicy: Never, containers: [{name: main, image: 'a:1'}]}}}}",
           number, &url);
    skip(5000);
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED});
    skip(MINUTE_MS);
    struct response response;
    EXPECT(&rig, "GET", buf_text(&url), NULL, 404, &response);
    response_free(&response);
    buf_fini(&url);
}

/* Nobody deletes or watches this Event, so the node does not see it expire. */
static void report_event(unsigned number)
{
    struct buf url = BUF_INIT;
    create("/api/v1/namespaces/kube-system/events",
           "{metadata: {name: thing}, involvedObject: {namespace: kube-system}}", number, &url);
    buf_fini(&url);
}

/* ---- Bounded caches, which are given the same contents before each measurement */

/* The Service table remembers the last 1,024 removals. */
static void fill_removed_services(void)
{
    for (unsigned i = 0; i < 1024; i++) {
        struct buf url = BUF_INIT;
        create("/api/v1/namespaces/default/services",
               "{metadata: {name: thing}, spec: {clusterIP: None}}", i, &url);
        call("DELETE", buf_text(&url), NULL);
        buf_fini(&url);
    }
}

/* The store empties its cache of decoded assignments when it is full. */
static void empty_decode_cache(void)
{
    call("POST", PODS, "{metadata: {name: filler}, spec: {containers: [{name: a, image: 'a:1'}]}}");
    skip(5000);
    size_t before = 0, after = heap_bytes();
    for (bool ready = false; after + (128 << 10) > before; ready = !ready) {
        rig_report(&rig,
                   &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RUNNING, .ready = ready});
        rig_turn(&rig, 1);
        before = after;
        after = heap_bytes();
    }
    call("DELETE", PODS "/filler", NULL);
    skip(MINUTE_MS);
}

static void fill_event_ring(void)
{
    for (unsigned i = 0; i < EVENT_RING_COUNT_MAX; i++) {
        char reason[16];
        TEXT_FORMAT(reason, "Filler%04u", i);
        api_object_event(rig.api, &(struct api_object_event){.kind = &model_kind_node,
                                                             .namespace_name = "",
                                                             .name = "n1",
                                                             .uid = "1",
                                                             .container = "",
                                                             .reason = reason,
                                                             .message = ""});
        rig_turn(&rig, 1);
    }
}

/* Writes a change that exceeds what the change log keeps of old changes. */
static void empty_change_log(void)
{
    struct buf body = BUF_INIT;
    buf_printf(&body, "{metadata: {name: filler}, data: {a: '%0*d'}}",
               (int)(CHANGE_LOG_QUIET_BYTES * 2 / 3), 0);
    call("POST", CONFIGMAPS, buf_text(&body));
    call("DELETE", CONFIGMAPS "/filler", NULL);
    buf_fini(&body);
    skip(2 * CHANGE_LOG_KEEP_MS);
}

/* Every other round uses names that were used before. */
static size_t heap_after_rounds(unsigned first)
{
    for (unsigned round = first; round < first + ROUNDS_COUNT; round++) {
        for (size_t kind = 0; kind < MODEL_KINDS_COUNT; kind++)
            churn_kind(model_kind_info((enum model_kind)kind), round % 2 == 0 ? 0 : round);
        roll_out(round);
        run_job(round);
        report_event(round);
    }
    empty_decode_cache();
    fill_event_ring();
    skip(EVENT_KEEP_MS + 5 * MINUTE_MS);
    empty_change_log();
    return heap_bytes();
}

START_TEST(churn_of_every_kind_leaves_nothing_behind)
{
    rig_init_with_tombstones(&rig, FEW_TOMBSTONES);
    fill_removed_services();
    call("POST", DEPLOYMENTS, DEPLOYMENT("web", 2));
    for (unsigned i = 0; i < ROLLOUTS_COUNT; i++)
        roll_out(1000 + i);
    size_t before = heap_after_rounds(0);
    size_t after = heap_after_rounds(ROUNDS_COUNT);
    ck_assert_msg(after <= before + SLACK_BYTES, "%u rounds left %zu bytes behind", ROUNDS_COUNT,
                  after - before);
    rig_fini(&rig);
}

int main(void)
{
    Suite *suite = suite_create("api/memory");
    TCase *tcase = tcase_create("churn");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, churn_of_every_kind_leaves_nothing_behind);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
