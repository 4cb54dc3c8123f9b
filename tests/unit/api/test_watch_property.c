/* Runs clients that list and watch like informers while random writes happen. The clients read in
 * pages, stall, and reconnect from the last version that they saw. Each must end with the same
 * objects as a final list, without ever seeing an object go back in time. */
#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/prng.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/api_internal.h"
#include "src/api/changes/change_log.h"
#include "tests/unit/api/watcher.h"

#define CONFIGS     "/api/v1/namespaces/default/configmaps"
#define QUOTAS      "/api/v1/namespaces/default/resourcequotas"
#define BUDGETS     "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
#define NAMES_COUNT 8
#define STEPS_COUNT 120
#define QUERY_BYTES 1024

struct informer {
    const char *url, *selector;
    struct rig_connection watch;
    json_t *known;
    char revision[32];     /* Of the last page or event; "" before the first page. */
    char next_page[512];   /* The continue token while it is listing. */
    bool listed, is_exact; /* Exact: it listed in one page and has only resumed on this node. */
    size_t events_count;
};

static struct rig rig;
static struct prng prng;
static struct response response;
static size_t changes_count; /* Of ConfigMaps. */

static bool one_in(uint64_t count)
{
    return prng_below(&prng, count) == 0;
}

static int request(const char *method, const char *url, const char *body)
{
    struct rig_connection connection;
    response_free(&response);
    rig_connect(&rig, &connection);
    put_request(&connection, method, url, "", body);
    /* Every response here ends with a line feed, but its header ends with CRLF. */
    while (strstr(buf_text(&connection.output), "}\n") == NULL)
        rig_turn(&rig, prng_below(&prng, 2));
    take_response(&connection, &response);
    rig_hang_up(&connection);
    return response.status;
}

/* ---- Writes */

static void write_config(void)
{
    char url[128], body[256];
    unsigned name = (unsigned)prng_below(&prng, NAMES_COUNT);
    TEXT_FORMAT(url, CONFIGS "/c%u", name);
    TEXT_FORMAT(body,
                "{\"metadata\":{\"name\":\"c%u\",\"labels\":{\"tier\":\"%c\"}},"
                "\"data\":{\"number\":\"%zu\"}}",
                name, "xyz"[prng_below(&prng, 3)], changes_count);
    if (request(one_in(3) ? "DELETE" : "PUT", url, body) == 404)
        ck_assert_int_eq(request("POST", CONFIGS, body), 201);
    ck_assert_msg(response.status < 300, "%s", response.text);
    changes_count++;
}

static void write_workload(void)
{
    static const char *const bodies[2][3] = {
        {DEPLOYMENT("a", 0), DEPLOYMENT("a", 1), DEPLOYMENT("a", 3)},
        {DEPLOYMENT("b", 0), DEPLOYMENT("b", 2), DEPLOYMENT("b", 4)}};
    uint64_t name = prng_below(&prng, 2);
    const char *url = name == 0 ? DEPLOYMENTS "/a" : DEPLOYMENTS "/b";
    const char *body = bodies[name][prng_below(&prng, 3)];
    if ((one_in(4) ? request("DELETE", url, "") : request("PUT", url, body)) == 404)
        ck_assert_int_eq(request("POST", DEPLOYMENTS, body), 201);
}

/* Creates objects whose status is computed from the others. */
static void create_counters(void)
{
    ck_assert_int_eq(request("POST", QUOTAS,
                             "{\"metadata\":{\"name\":\"q\"},\"spec\":{\"hard\":{\"pods\":\"99\","
                             "\"configmaps\":\"99\"}}}"),
                     201);
    ck_assert_int_eq(request("POST", BUDGETS,
                             "{\"metadata\":{\"name\":\"b\"},\"spec\":{\"minAvailable\":1,"
                             "\"selector\":{\"matchLabels\":{\"app\":\"a\"}}}}"),
                     201);
}

/* ---- Informers */

static void check_event(const struct informer *informer, const json_t *event)
{
    const char *type = field_text(event, "type");
    const json_t *object = json_object_get(event, "object");
    const json_t *before = json_object_get(informer->known, field_text(object, "metadata.name"));
    if (before != NULL && !string_equal(type, "DELETED"))
        ck_assert_int_ge(atoi(field_text(object, "data.number")),
                         atoi(field_text(before, "data.number")));
    if (informer->is_exact)
        ck_assert_msg((before == NULL) == (string_equal(type, "ADDED")),
                      "%s?%s: unexpected %s of %s", informer->url, informer->selector, type,
                      field_text(object, "metadata.name"));
}

static void receive(struct informer *informer)
{
    json_t *events = watcher_take(&informer->watch, NULL), *event = NULL;
    size_t i = 0;
    json_array_foreach(events, i, event)
    {
        if (string_equal(field_text(event, "type"), "ERROR")) {
            ck_assert(!informer->is_exact);
            rig_hang_up(&informer->watch);
            informer->listed = false;
            break;
        }
        check_event(informer, event);
        watcher_apply(informer->known, event);
        TEXT_COPY(informer->revision, field_text(event, "object.metadata.resourceVersion"));
        informer->events_count++;
    }
    json_decref(events);
}

static void read_page(struct informer *informer, unsigned limit)
{
    char url[QUERY_BYTES];
    if (informer->next_page[0] == '\0')
        json_object_clear(informer->known);
    TEXT_FORMAT(url, "%s?%s&limit=%u&continue=%s", informer->url, informer->selector, limit,
                informer->next_page);
    ck_assert_int_eq(request("GET", url, ""), 200);
    watcher_add_items(informer->known, response.json);
    TEXT_COPY(informer->revision, at(&response, "metadata.resourceVersion"));
    TEXT_COPY(informer->next_page, at(&response, "metadata.continue"));
    informer->listed = informer->next_page[0] == '\0';
}

static void reconnect(struct informer *informer)
{
    char query[QUERY_BYTES];
    if (informer->watch.connection != NULL)
        rig_hang_up(&informer->watch); /* Unread events are lost. */
    TEXT_FORMAT(query, "&%s&resourceVersion=%s", informer->selector, informer->revision);
    watcher_open(&rig, &informer->watch, informer->url, query, "");
}

/* Continues as if the client had been served by another node so far. */
static void move(struct informer *informer)
{
    uint64_t revision = strtoull(informer->revision, NULL, 10);
    TEXT_FORMAT(informer->revision, "%" PRIu64, revision | 0xffff);
    reconnect(informer);
}

static void stall(struct informer *informer, bool stalled)
{
    informer->watch.queued_bytes = stalled ? (size_t)1 << 20 : 0;
    if (!stalled)
        api_connection_writable(informer->watch.connection);
}

static void act(struct informer *informer)
{
    if (!informer->listed)
        read_page(informer, informer->is_exact ? 0 : 2);
    else if (informer->watch.connection == NULL || one_in(8))
        reconnect(informer);
    else if (!informer->is_exact && one_in(10))
        move(informer);
    else if (one_in(4))
        stall(informer, informer->watch.queued_bytes == 0);
    else
        receive(informer);
}

/* Changes of computed fields have a higher revision in an event than in a list. */
static void remove_revisions(json_t *known)
{
    const char *name = NULL;
    json_t *item = NULL;
    json_object_foreach(known, name, item)
    {
        json_object_del(json_object_get(item, "metadata"), "resourceVersion");
    }
}

static void expect_final_state(struct informer *informer)
{
    struct informer fresh = {
        .url = informer->url, .selector = informer->selector, .known = json_object()};
    do {
        while (!informer->listed)
            read_page(informer, 0);
        if (informer->watch.connection == NULL)
            reconnect(informer);
        stall(informer, false);
        rig_turn(&rig, 550);
        receive(informer);
    } while (!informer->listed);
    read_page(&fresh, 0);
    remove_revisions(fresh.known);
    remove_revisions(informer->known);
    if (!json_equal(fresh.known, informer->known))
        ck_abort_msg("%s?%s has\n%.1500s\ninstead of\n%.1500s", informer->url, informer->selector,
                     json_dumps(informer->known, 0), json_dumps(fresh.known, 0));
    json_decref(fresh.known);
    json_decref(informer->known);
    rig_hang_up(&informer->watch);
}

/* With an odd seed, rendering is so slow that it exceeds its budget, and changes are merged. */
START_TEST(a_list_and_a_watch_equal_the_final_list)
{
    bool is_slow = _i % 2 == 1;
    struct informer informers[] = {
        {.url = CONFIGS, .selector = "", .is_exact = true},
        {.url = CONFIGS, .selector = "labelSelector=tier%3Dx", .is_exact = true},
        {.url = CONFIGS, .selector = ""},
        {.url = CONFIGS, .selector = "labelSelector=tier!%3Dy"},
        {.url = CONFIGS, .selector = "fieldSelector=metadata.name%3Dc1"},
        {.url = PODS, .selector = "", .is_exact = !is_slow},
        {.url = PODS, .selector = "labelSelector=app%3Da", .is_exact = !is_slow},
        {.url = PODS, .selector = "fieldSelector=status.phase%3DPending"},
        {.url = DEPLOYMENTS, .selector = ""},
        {.url = BUDGETS, .selector = ""},
        {.url = QUOTAS, .selector = ""},
        {.url = "/apis/apps/v1/replicasets", .selector = "labelSelector=app%3Db"},
    };
    const size_t count = ARRAY_LENGTH(informers);
    prng_seed(&prng, (uint64_t)_i);
    changes_count = 0;
    rig_init(&rig);
    rig.now.boot_ms += 70000;
    rig.now.wall_ms += 70000;
    for (size_t i = 0; i < count; i++)
        informers[i].known = json_object();
    create_counters();
    act(&informers[0]);
    rig.look_us = is_slow ? 1500 : 0;
    for (int step = 0; step < STEPS_COUNT; step++) {
        one_in(3) ? write_workload() : write_config();
        for (int i = 0; i < 4; i++)
            act(&informers[prng_below(&prng, count)]);
        rig_turn(&rig, one_in(10) ? 100 : 0);
        change_log_validate(rig.api->change_log);
    }
    rig.look_us = 0;
    rig_turn(&rig, 5000);
    for (size_t i = 0; i < count; i++)
        expect_final_state(&informers[i]);
    ck_assert_uint_eq(informers[0].events_count, changes_count);
    response_free(&response);
    rig_fini(&rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/watch_property");
    TCase *tcase = tcase_create("informers");
    const char *seeds = getenv("SHOAL_WATCH_SEEDS");
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, a_list_and_a_watch_equal_the_final_list, 0,
                        seeds != NULL ? atoi(seeds) : 4);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
