/* Under steady churn, a real state file stops growing. The first half of the run passes the limits
 * on tombstones, on the history of objects and on revisions, and the times for which tombstones,
 * released ports, freed registers and finished pods are kept. The longest of those is a day. */
#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/prng.h"
#include "base/text.h"
#include "tests/unit/api/client.h"
#include "tests/unit/node/disk/disk_fixture.h"

#define JOBS "/apis/batch/v1/namespaces/default/jobs"

enum { ROUNDS_COUNT = 400, ROUND_MS = 600000, SECRETS_COUNT = 8, TOMBSTONES_MAX = 400 };
static_assert(ROUNDS_COUNT / 2 * ROUND_MS > 24 * 3600000, "half of the run must exceed a day");

static struct rig rig;
static struct prng prng;
static struct disk *state;
static struct disk_batch *changes;

static void persist(const struct effect *effect)
{
    static const enum disk_table tables[] = {
        [EFFECT_TABLE_MEMBER] = DISK_MEMBERS,     [EFFECT_TABLE_OBJECT] = DISK_OBJECTS,
        [EFFECT_TABLE_HISTORY] = DISK_HISTORY,    [EFFECT_TABLE_ASSIGNMENT] = DISK_ASSIGNMENTS,
        [EFFECT_TABLE_REGISTER] = DISK_REGISTERS, [EFFECT_TABLE_META] = DISK_META};
    if (effect->payload.size_bytes > 0)
        disk_batch_put(changes, tables[effect->table], effect->key, effect->payload);
    else
        disk_batch_delete(changes, tables[effect->table], effect->key);
}

static void commit(void)
{
    ck_assert_int_eq(disk_commit(state, changes, &fixture_error), 0);
    disk_batch_clear(changes);
}

static void request(const char *method, const char *url, const char *body)
{
    struct response response;
    ask(&rig, method, url, method[1] == 'A' ? "application/merge-patch+json" : "application/yaml",
        body, &response);
    ck_assert_msg(response.status < 300, "%s %s: %s", method, url, response.text);
    response_free(&response);
}

/* Values of different sizes fragment the file's free pages. Bypassing the API saves most of the
 * time. */
static void write_secret(const char *prefix, int number)
{
    char key[64];
    buf_auto_t body = BUF_INIT;
    TEXT_FORMAT(key, "secrets/default/%s%d", prefix, number);
    buf_printf(&body, "{\"data\":{\"a\":\"%*d\"}}", (int)prng_between(&prng, 30000, 250000),
               number);
    rig_store(&rig, key, buf_text(&body));
    commit();
}

static void churn_secrets(int round)
{
    char key[64];
    write_secret("edited", round % SECRETS_COUNT);
    write_secret("release", round);
    TEXT_FORMAT(key, "secrets/default/release%d", round - SECRETS_COUNT);
    if (round >= SECRETS_COUNT)
        rig_submit(&rig, &(struct core_request){.verb = CORE_DELETE, .key = key});
}

static void churn_namespace(int round)
{
    char url[128], body[64];
    TEXT_FORMAT(body, "{metadata: {name: n%d}}", round);
    request("POST", "/api/v1/namespaces", body);
    TEXT_FORMAT(url, "/apis/networking.k8s.io/v1/namespaces/n%d/networkpolicies", round);
    request("POST", url, "{metadata: {name: p}, spec: {podSelector: {}}}");
    TEXT_FORMAT(url, "/api/v1/namespaces/n%d/services", round);
    request("POST", url, "{metadata: {name: s}, spec: {type: NodePort, ports: [{port: 80}]}}");
    TEXT_FORMAT(url, "/api/v1/namespaces/n%d/services/s/status", round);
    request("PATCH", url,
            "{\"status\":{\"conditions\":[{\"type\":\"A\",\"status\":\"True\",\"reason\":\"B\","
            "\"message\":\"\",\"lastTransitionTime\":\"2025-01-01T00:00:00Z\"}]}}");
    TEXT_FORMAT(url, "/api/v1/namespaces/n%d", round);
    request("DELETE", url, NULL);
}

static void churn_workloads(int round)
{
    char body[256];
    TEXT_FORMAT(body,
                "{metadata: {name: j%d}, spec: {ttlSecondsAfterFinished: 60, template: {spec: "
                "{restartPolicy: Never, containers: [{name: c, image: i}]}}}}",
                round);
    request("POST", JOBS, body);
    rig_skip(&rig, 2000);
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED});
    TEXT_FORMAT(body, "{\"spec\":{\"template\":{\"metadata\":{\"annotations\":{\"n\":\"%d\"}}}}}",
                round);
    request("PATCH", DEPLOYMENTS "/web", body);
}

/* These leave registers, records of finished pods, and objects that controllers have created. */
static void churn_stateful(int round)
{
    static const char *const kinds[][2] = {
        {"/apis/coordination.k8s.io/v1/namespaces/default/leases", "spec: {holderIdentity: a}"},
        {"/apis/apps/v1/namespaces/default/statefulsets",
         "spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: "
         "{containers: [{name: c, image: i}]}}}"},
        {"/apis/batch/v1/namespaces/default/cronjobs",
         "spec: {schedule: '* * * * *', concurrencyPolicy: Forbid, jobTemplate: {spec: {template: "
         "{spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}}"},
        {"/api/v1/namespaces/default/persistentvolumeclaims",
         "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}"},
        {"/api/v1/namespaces/default/pods",
         "spec: {restartPolicy: Never, containers: [{name: c, image: i}]}"},
    };
    char text[512];
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        TEXT_FORMAT(text, "{metadata: {name: s%d}, %s}", round, kinds[i][1]);
        request("POST", kinds[i][0], text);
        TEXT_FORMAT(text, "%s/s%d", kinds[i][0], round - 1);
        if (round > 0)
            request("DELETE", text, NULL);
    }
}

struct size {
    uint64_t file_bytes, records_count;
};

static struct size churn(int begin, int end)
{
    struct disk_usage usage;
    for (int round = begin; round < end; round++) {
        churn_secrets(round);
        churn_namespace(round);
        churn_workloads(round);
        churn_stateful(round);
        rig_skip(&rig, 10000);
        rig.now.boot_ms += ROUND_MS;
        rig.now.wall_ms += ROUND_MS;
        rig_skip(&rig, 10000);
        commit();
    }
    disk_usage(state, &usage);
    struct size size = {.file_bytes = usage.file_bytes};
    for (enum disk_table table = 0; table < DISK_TABLES_COUNT; table++)
        size.records_count += disk_count(state, table);
    printf("%d rounds: %" PRIu64 " records, %" PRIu64 " KiB used of %" PRIu64 " KiB\n", end,
           size.records_count, usage.used_bytes >> 10, usage.file_bytes >> 10);
    return size;
}

START_TEST(the_state_file_levels_off)
{
    state = fixture_open();
    changes = disk_batch_new();
    prng_seed(&prng, 1);
    rig_init_with_tombstones(&rig, TOMBSTONES_MAX);
    rig.on_persist = persist;
    request("POST", DEPLOYMENTS, DEPLOYMENT("web", 2));
    (void)churn(0, ROUNDS_COUNT / 4);
    const struct size half = churn(ROUNDS_COUNT / 4, ROUNDS_COUNT / 2),
                      end = churn(ROUNDS_COUNT / 2, ROUNDS_COUNT);
    ck_assert_uint_gt(disk_count(state, DISK_OBJECTS), TOMBSTONES_MAX);
    /* A leak of one record in ten rounds would exceed this. */
    ck_assert_uint_lt(end.records_count, half.records_count + ROUNDS_COUNT / 20);
    /* The second half writes 55 MB. An unlucky run of sizes can still extend the file. */
    ck_assert_uint_le(end.file_bytes, half.file_bytes + (1 << 20));
    rig_fini(&rig);
    disk_batch_free(changes);
    disk_close(state);
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("growth");
    tcase_add_test(tcase, the_state_file_levels_off);
    return fixture_run(tcase, "api/state_growth");
}
