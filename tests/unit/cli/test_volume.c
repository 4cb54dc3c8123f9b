/* Tests the `volume` commands. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "tests/unit/cli/fake.h"
#include "tests/unit/cli/objects.h"

#define CLAIMS "/api/v1/namespaces/default/persistentvolumeclaims"
#define CLAIM                                                                                      \
    "{\"metadata\":{\"name\":\"db\",\"namespace\":\"default\"},\"spec\":{\"volumeName\":"          \
    "\"pvc-1\",\"resources\":{\"requests\":{\"storage\":\"10Gi\"}}},\"status\":{\"phase\":"        \
    "\"Bound\",\"shoal\":{\"node\":\"m2\"}}}"
#define PENDING                                                                                    \
    "{\"metadata\":{\"name\":\"new\",\"namespace\":\"default\",\"uid\":\"u1\"},\"spec\":{"         \
    "\"dataSource\":{\"name\":\"db\"},\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}},"        \
    "\"status\":{\"phase\":\"Pending\"}}"
#define USER(name, phase)                                                                          \
    "{\"metadata\":{\"name\":\"" name "\",\"namespace\":\"default\"},\"spec\":{\"volumes\":[{"     \
    "\"persistentVolumeClaim\":{\"claimName\":\"db\"}}]},\"status\":{\"phase\":\"" phase "\"}}"
#define NODES                                                                                      \
    "{\"items\":[{\"node\":\"m1\",\"volumes\":[],\"discarded\":[{\"name\":\"pvc-0\",\"claim\":"    \
    "\"persistentvolumeclaims/default/old\",\"bytes\":1048576,\"incomplete\":true,\"since\":"      \
    "\"2026-01-31T11:00:00Z\"},{\"name\":\"pvc-9\",\"claim\":"                                     \
    "\"persistentvolumeclaims/other/old\",\"bytes\":1,\"incomplete\":false,\"since\":"             \
    "\"2026-01-31T11:00:00Z\"}]},{\"node\":\"m2\",\"volumes\":[{\"name\":\"pvc-1\",\"claim\":"     \
    "\"persistentvolumeclaims/default/db\",\"bytes\":2097152,\"incomplete\":false}],"              \
    "\"discarded\":[]}]}"

START_TEST(claims_are_joined_with_nodes_and_pods)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " CLAIMS, .status = 200, .body = LIST(CLAIM "," PENDING)},
        {.request = "GET " PODS,
         .status = 200,
         .body = LIST(USER("db-0", "Running") "," USER("load", "Succeeded"))},
        {.request = "GET /shoal/v1/volumes", .status = 200, .body = NODES}};
    struct fake_run run = FAKE_RUN(script, "volume", "list");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out, "PVC   NODE   SIZE   USED   USED BY   COPY OF   REPLICAS\n"
                              "db    m2     10Gi   2Mi    db-0      -         -\n"
                              "new   -      1Gi    -      -         db        -\n"
                              "\n"
                              "OLD DATA OF   NODE   USED   DELETED   VOLUME\n"
                              "old           m1     >1Mi   60m ago   pvc-0\n");
    fake_run_fini(&run);
}
END_TEST

/* A user who is limited to one namespace can see the claims, but not the nodes' disks. */
START_TEST(nodes_may_be_forbidden)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " CLAIMS, .status = 200, .body = LIST(CLAIM)},
        {.request = "GET " PODS, .status = 200, .body = LIST("")},
        {.request = "GET /shoal/v1/volumes", .status = 403, .body = "{\"message\":\"no\"}"}};
    struct fake_run run = FAKE_RUN(script, "volume", "list", "--no-headers");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out, "db    m2     10Gi   -      -         -         -\n");
    fake_run_fini(&run);
}
END_TEST

#define QUERY  "?namespace=default&claim=db"
#define CHECK  "GET /shoal/v1/volumes/move" QUERY "&node="
#define MOVE   "POST /shoal/v1/volumes/move" QUERY "&node="
#define CANCEL "DELETE /shoal/v1/volumes/move" QUERY
#define COPY   "POST /shoal/v1/volumes/copy" QUERY "&node=m3"
#define DISKS(others)                                                                              \
    "{\"items\":[{\"node\":\"m2\",\"volumes\":[{\"name\":\"pvc-1\",\"bytes\":2097152}]}" others "]}"
#define DISK(node, bytes) ",{\"node\":\"" node "\",\"availableBytes\":" #bytes "}"
#define GET(path, text)   {.request = "GET " path, .status = 200, .body = text}
#define ASK(line, text)   {.request = line, .status = 200, .body = text}
#define PLANNED                                                                                    \
    GET(CLAIMS "/db", CLAIM), GET("/shoal/v1/volumes", DISKS(DISK("m3", 9000000))),                \
        ASK(CHECK "m3", "{}")
#define PRECOPY   "POST /shoal/v1/volumes/precopy" QUERY "&node=m3"
#define PRECOPIED ASK(PRECOPY, "{\"node\":\"m2\"}\n")
#define OWNED                                                                                      \
    "{\"metadata\":{\"name\":\"db-0\",\"namespace\":\"default\",\"uid\":\"u1\","                   \
    "\"ownerReferences\":[{"                                                                       \
    "\"kind\":\"Deployment\"}]},\"spec\":{\"nodeName\":\"m2\",\"volumes\":[{"                      \
    "\"persistentVolumeClaim\":{\"claimName\":\"db\"}}]},\"status\":{\"phase\":\"Running\"}}"

/* The claim is marked before the pods are stopped, so that no pod restarts before the copy. */
START_TEST(move_stops_the_pods_and_copies)
{
    static const struct fake_exchange script[] = {
        PLANNED,
        {.request = "GET " PODS, .status = 200, .body = LIST(OWNED)},
        PRECOPIED,
        {.request = MOVE "m3", .status = 200, .body = "{\"node\":\"m2\"}"},
        {.request = "GET " PODS, .status = 200, .body = LIST(OWNED)},
        {.request = "POST " PODS "/db-0/eviction", .status = 201, .body = "{}"},
        ASK("POST /shoal/v1/volumes/renew" QUERY "&node=m3", "{}"),
        {.request = "GET " PODS, .status = 200, .body = LIST("")},
        {.request = COPY,
         .status = 200,
         .body = "{\"copiedBytes\":4096}\n{\"node\":\"m3\",\"movingTo\":\"\"}\n"}};
    struct fake_run run = FAKE_RUN(script, "volume", "move", "db", "m3");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out,
                     "stopping pod/db-0\npersistentvolumeclaim/db: copied 4Ki during the downtime\n"
                     "persistentvolumeclaim/db moved to m3\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_failed_move_is_rolled_back)
{
    static const struct fake_exchange script[] = {
        PLANNED,
        {.request = "GET " PODS, .status = 200, .body = LIST("")},
        PRECOPIED,
        {.request = MOVE "m3", .status = 200, .body = "{\"node\":\"m2\"}"},
        {.request = "GET " PODS, .status = 200, .body = LIST("")},
        {.request = COPY, .status = 200, .body = "{\"error\":\"the disk is full\"}\n"},
        {.request = CANCEL, .status = 200, .body = "{\"node\":\"m2\"}"}};
    struct fake_run run = FAKE_RUN(script, "volume", "move", "db", "m3");
    ck_assert_int_eq(run.code, 1);
    ck_assert_str_eq(run.err, "shoal: the data stays on m2: the disk is full\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_failed_early_copy_stops_no_pod)
{
    static const struct fake_exchange script[] = {
        PLANNED, GET(PODS, LIST(OWNED)), ASK(PRECOPY, "{\"error\":\"the disk is full\"}\n")};
    struct fake_run run = FAKE_RUN(script, "volume", "move", "db", "m3");
    ck_assert_int_eq(run.code, 1);
    ck_assert_str_eq(run.err, "shoal: the data stays on m2: the disk is full\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(move_waits_for_a_busy_target)
{
    static const struct fake_exchange script[] = {
        PLANNED,
        GET(PODS, LIST("")),
        PRECOPIED,
        ASK(MOVE "m3", "{}"),
        GET(PODS, LIST("")),
        {.request = COPY, .status = 429, .body = "{\"message\":\"busy\"}"},
        ASK("POST /shoal/v1/volumes/renew" QUERY "&node=m3", "{}"),
        ASK(COPY, "{\"node\":\"m3\"}\n")};
    struct fake_run run = FAKE_RUN(script, "volume", "move", "db", "m3");
    ck_assert_msg(run.code == 0, "%s", run.err);
    fake_run_fini(&run);
}
END_TEST

/* Canceling must not start a move back. */
START_TEST(move_whose_response_is_lost_has_succeeded)
{
    static const struct fake_exchange script[] = {PLANNED,
                                                  GET(PODS, LIST("")),
                                                  PRECOPIED,
                                                  ASK(MOVE "m3", "{}"),
                                                  GET(PODS, LIST("")),
                                                  ASK(COPY, "{\"copiedBytes\":1}\n"),
                                                  ASK(CANCEL, "{\"node\":\"m3\"}")};
    struct fake_run run = FAKE_RUN(script, "volume", "move", "db", "m3");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out, "persistentvolumeclaim/db moved to m3\n");
    fake_run_fini(&run);
}
END_TEST

#define FAILED_OVER(node) "{\"node\":\"" node "\",\"failedOver\":true}\n"

static const struct {
    const char *copy, *cancel, *message;
} overtaken[] = {
    {FAILED_OVER("m3"), FAILED_OVER("m3"), "may lack the latest writes"},
    {"{\"error\":\"interrupted\"}\n", FAILED_OVER("m3"), "may lack the latest writes"},
    {FAILED_OVER("m4"), FAILED_OVER("m4"), "may lack the latest writes"},
    {"{\"node\":\"m2\"}\n", "{\"node\":\"m2\"}", "stays on m2: the move was canceled"},
    {FAILED_OVER("m2"), FAILED_OVER("m2"), "stays on m2"}, /* That was before the move. */
};

START_TEST(a_failover_or_a_cancellation_is_not_reported_as_a_move)
{
    const struct fake_exchange script[] = {PLANNED,
                                           GET(PODS, LIST("")),
                                           PRECOPIED,
                                           ASK(MOVE "m3", "{}"),
                                           GET(PODS, LIST("")),
                                           ASK(COPY, overtaken[_i].copy),
                                           ASK(CANCEL, overtaken[_i].cancel)};
    struct fake_run run = FAKE_RUN(script, "volume", "move", "db", "m3");
    ck_assert_int_eq(run.code, 1);
    ck_assert_str_eq(run.out, "");
    EXPECT_HAS(run.err, overtaken[_i].message);
    fake_run_fini(&run);
}
END_TEST

static const struct {
    const char *disks, *check, *message;
} obstacles[] = {
    {DISKS(""), "{}", "node m3 does not respond"},
    {"{\"items\":[{\"node\":\"m3\"}]}", "{}", "node m2 does not respond"},
    {DISKS(DISK("m3", 1048576)), "{}", "the data takes 2Mi, and node m3 can spare 1Mi"},
    {DISKS(DISK("m3", 9000000)), "{\"obstacle\":\"it is cordoned\"}", "it is cordoned"},
};

START_TEST(move_that_cannot_start_writes_nothing)
{
    const struct fake_exchange script[] = {GET(CLAIMS "/db", CLAIM),
                                           GET("/shoal/v1/volumes", obstacles[_i].disks),
                                           ASK(CHECK "m3", obstacles[_i].check)};
    struct fake_run run = FAKE_RUN(script, "volume", "move", "db", "m3");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, obstacles[_i].message);
    fake_run_fini(&run);
}
END_TEST

START_TEST(move_of_a_missing_claim_sends_no_other_request)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " CLAIMS "/db", .status = 404, .body = "{\"message\":\"no such PVC\"}"}};
    struct fake_run run = FAKE_RUN(script, "volume", "move", "db", "m3");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "no such PVC");
    ck_assert_str_eq(run.out, "");
    fake_run_fini(&run);
}
END_TEST

#define NAMED(name) "{\"metadata\":{\"name\":\"" name "\"}}"

/* m4 has the most free space, but the pod cannot run there. */
START_TEST(leave_moves_volumes_to_nodes_where_their_pods_can_run)
{
    static const struct fake_exchange script[] = {
        GET("/shoal/v1/leave", "{\"node\":\"m2\",\"refusal\":\"it has db\"}"),
        GET("/api/v1/persistentvolumeclaims", LIST(CLAIM "," PENDING)),
        GET(CLAIMS "/db", CLAIM),
        GET("/shoal/v1/volumes",
            DISKS(DISK("m1", 5000000) DISK("m3", 7000000) DISK("m4", 9000000))),
        GET("/api/v1/nodes", LIST(NAMED("m1") "," NAMED("m2") "," NAMED("m3") "," NAMED("m4"))),
        ASK(CHECK "m4", "{\"obstacle\":\"a taint\"}"),
        ASK(CHECK "m3", "{}"),
        GET(PODS, LIST("")),
        PRECOPIED,
        ASK(MOVE "m3", "{}"),
        GET(PODS, LIST("")),
        ASK(COPY, "{\"node\":\"m3\"}\n"),
        GET("/shoal/v1/leave", "{\"node\":\"m2\"}"),
        ASK("POST /shoal/v1/leave?timeoutSeconds=120&force=true", "{}")};
    struct fake_run run = FAKE_RUN(script, "leave", "--move-volumes", "--force");
    ck_assert_msg(run.code == 0, "%s", run.err);
    EXPECT_HAS(run.out, "persistentvolumeclaim/db moved to m3\n");
    fake_run_fini(&run);
}
END_TEST

/* No controller would restart the pod. */
START_TEST(move_refuses_to_stop_a_pod_without_a_controller)
{
    static const struct fake_exchange script[] = {
        PLANNED,
        {.request = "GET " PODS,
         .status = 200,
         .body = LIST("{\"metadata\":{\"name\":\"db\",\"namespace\":\"default\"},\"spec\":{"
                      "\"nodeName\":\"m2\",\"volumes\":[{\"persistentVolumeClaim\":{"
                      "\"claimName\":\"db\"}}]}}")}};
    struct fake_run run = FAKE_RUN(script, "volume", "move", "db", "m3");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "pod/db uses it and has no controller: delete the pod first");
    fake_run_fini(&run);
}
END_TEST

#define EVENT(uid) "{\"involvedObject\":{\"uid\":\"" uid "\"},\"message\":\"the disk is full\"}"

/* A copy completed later would not match the time in its name. */
START_TEST(a_failed_copy_is_rolled_back)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " CLAIMS "/db", .status = 200, .body = CLAIM},
        {.request = "POST " CLAIMS, .status = 201, .body = PENDING},
        {.request = "GET " CLAIMS "/new", .status = 200, .body = PENDING},
        {.request = "GET /api/v1/namespaces/default/events?fieldSelector=involvedObject.name%3Dnew"
                    "%2Creason%3DProvisioningFailed",
         .status = 200,
         .body = LIST(EVENT("u0") "," EVENT("u1"))},
        {.request = "DELETE " CLAIMS "/new", .status = 200, .body = "{}"}};
    struct fake_run run = FAKE_RUN(script, "volume", "snapshot", "db", "new");
    ck_assert_int_ne(run.code, 0);
    ck_assert_ptr_nonnull(strstr(run.err, "the disk is full"));
    fake_run_fini(&run);
}
END_TEST

START_TEST(the_volume_of_a_driver_is_neither_copied_nor_replaced)
{
    static const struct fake_exchange script[] = {
        GET(CLAIMS "/db", "{\"status\":{\"phase\":\"Bound\",\"shoal\":{\"driver\":\"a.b\"}}}")};
    struct fake_run run = _i == 0 ? FAKE_RUN(script, "volume", "snapshot", "db")
                                  : FAKE_RUN(script, "volume", "restore", "db", "--from", "old");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "belongs to CSI driver a.b");
    fake_run_fini(&run);
}
END_TEST

#define ORPHAN "{\"name\":\"pvc-9\",\"bytes\":5,\"state\":\"Orphaned\",\"reason\":\"why\"}"
#define ORPHANS                                                                                    \
    LIST("{\"node\":\"m1\",\"volumes\":[" ORPHAN "]},{\"node\":\"m2\",\"volumes\":[" ORPHAN "]}")

START_TEST(an_ambiguous_volume_is_not_deleted)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/volumes", .status = 200, .body = ORPHANS}};
    struct fake_run run = FAKE_RUN(script, "volume", "delete", "pvc-9");
    ck_assert_int_eq(run.code, 1);
    ck_assert_ptr_nonnull(strstr(run.err, "use --node"));
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_volume_is_deleted_out_of_reach_of_tenants)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/volumes", .status = 200, .body = ORPHANS},
        {.request = "POST /api/v1/namespaces/kube-system/persistentvolumeclaims",
         .status = 403,
         .body = "{}"}};
    struct fake_run run = FAKE_RUN(script, "volume", "delete", "pvc-9", "--node", "m2");
    ck_assert_int_eq(run.code, 1);
    fake_run_fini(&run);
}
END_TEST

#define FAILOVER "/shoal/v1/volumes/failover?namespace=default&claim=db"
#define PLAN(fenced)                                                                               \
    "{\"node\":\"3\",\"nodeName\":\"m3\",\"nowMs\":1769860800000,\"claims\":[{\"name\":\"db\","    \
    "\"from\":\"m2\",\"epoch\":0,\"fenced\":" fenced ",\"instantMs\":1769860760000}]}"

START_TEST(failover_states_the_loss_and_waits_for_the_lease)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " FAILOVER, .status = 200, .body = PLAN("true")},
        {.request = "POST " FAILOVER,
         .contains = "1769860760000",
         .status = 200,
         .body = "{\"done\":false,\"waitsFor\":\"the lease\"}"},
        {.request = "POST " FAILOVER, .status = 200, .body = "{\"done\":true}"}};
    fake_input = "y\n";
    fake_input_terminal = true;
    struct fake_run run = FAKE_RUN(script, "volume", "failover", "db");
    fake_input = NULL;
    fake_input_terminal = false;
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "Writes since 2026-01-31T11:59:20Z (40s ago) may be lost.\n");
    EXPECT_HAS(run.err, "Continue?");
    EXPECT_HAS(run.err, "Waiting: the lease");
    fake_run_fini(&run);
}
END_TEST

START_TEST(failover_needs_consent_and_a_fenced_node)
{
    const struct fake_exchange script[] = {{.request = "GET " FAILOVER,
                                            .status = 200,
                                            .body = _i == 0 ? PLAN("true") : PLAN("false")}};
    struct fake_run run = FAKE_RUN(script, "volume", "failover", "db");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, _i == 0 ? "not confirmed" : "`shoal node remove m2`");
    fake_run_fini(&run);
}
END_TEST

#define RESPONSE(line, text) {.request = line, .status = 200, .body = text}
#define TAKEOVER(names)      RESPONSE("GET /shoal/v1/roster/reset", "{\"mustBeOff\":\"" names "\"}")
#define RESET(names)         RESPONSE("POST /shoal/v1/roster/reset?nodesAreOff=" names, "{}")
#define REMOVAL(node, keeps, off)                                                                  \
    "DELETE /api/v1/nodes/" node "?keepVolumes=" keeps "&nodeIsOff=" off
#define DRY_RUN(causes)                                                                            \
    RESPONSE(REMOVAL("m2", "true", "true"),                                                        \
             "{\"details\":{\"name\":\"m2\",\"uid\":\"2\",\"causes\":[" causes "]}}")
#define END_LEASES(query, leases)                                                                  \
    RESPONSE("POST /shoal/v1/leases/end?node=" query, "{\"leases\":[" leases "]}")
#define HEARD(node, names) RESPONSE("GET /shoal/v1/heard?node=" node, "{\"heardBy\":[" names "]}")
#define NO_LEASES(query)   END_LEASES(query, "")
#define DB_LEASE           "{\"name\":\"pods/default/db-0\"}"
#define DB_KEY             "\"persistentvolumeclaims/default/db\""
#define CAUSE(reason)      "{\"reason\":\"" reason "\",\"field\":" DB_KEY ",\"message\":\"a loss\"}"
#define OLD_COPY(state)                                                                            \
    RESPONSE("GET /shoal/v1/volumes", LIST("{\"node\":\"m3\",\"volumes\":[{\"claim\":" DB_KEY      \
                                           ",\"state\":\"" state "\"}]}"))
#define FAILS_OVER(fenced)                                                                         \
    DRY_RUN(CAUSE("ReplicatedVolume")), OLD_COPY("Orphaned"),                                      \
        RESPONSE("GET " FAILOVER, PLAN(fenced))

static void expect_run(struct fake_run run, int code, const char *out, const char *err)
{
    ck_assert_msg(run.code == code, "exit status %d: %s", run.code, run.err);
    EXPECT_HAS(run.out, out);
    EXPECT_HAS(run.err, err);
    fake_run_fini(&run);
}

START_TEST(a_removal_that_loses_nothing_asks_nothing)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/roster/reset", .status = 403, .body = "{}"},
        DRY_RUN(""),
        NO_LEASES("2&dryRun=true"),
        RESPONSE(REMOVAL("m2", "false", "false"), "{}")};
    expect_run(FAKE_RUN(script, "node", "remove", "m2"), 0, "node/m2 removed", "");
}
END_TEST

START_TEST(yes_does_not_confirm_that_a_node_is_off)
{
    static const struct fake_exchange vote[] = {TAKEOVER("m2"), DRY_RUN("")};
    static const struct fake_exchange volume[] = {TAKEOVER(""), FAILS_OVER("false")};
    static const struct fake_exchange pin[] = {TAKEOVER(""), DRY_RUN(CAUSE("PinnedVolume")),
                                               OLD_COPY("Orphaned")};
    expect_run(FAKE_RUN(vote, "node", "remove", "m2", "--yes"), 1, "takes over", "--node-is-off");
    expect_run(FAKE_RUN(volume, "node", "remove", "m2", "--yes"), 1, "40s ago", "--node-is-off");
    expect_run(FAKE_RUN(pin, "node", "remove", "m2", "--yes"), 1, "two writers", "--node-is-off");
}
END_TEST

START_TEST(a_takeover_names_the_nodes_that_must_stay_off)
{
    static const struct fake_exchange script[] = {TAKEOVER("m2"), DRY_RUN("")};
    expect_run(FAKE_RUN(script, "node", "remove", "m2"), 1, "You must keep m2 off",
               "--node-is-off");
}
END_TEST

START_TEST(a_removal_waits_for_a_lease_instead_of_asking_about_power)
{
    static const struct fake_exchange script[] = {
        TAKEOVER(""),
        FAILS_OVER("true"),
        NO_LEASES("2&dryRun=true"),
        RESPONSE(REMOVAL("m2", "true", "false"), "{}"),
        RESPONSE("POST " FAILOVER, "{\"waitsFor\":\"the lease\"}"),
        RESPONSE("POST " FAILOVER, "{\"done\":true}")};
    expect_run(FAKE_RUN(script, "node", "remove", "m2", "--yes"), 0, "failed over", "the lease");
}
END_TEST

START_TEST(one_answer_takes_over_removes_and_fails_over)
{
    static const struct fake_exchange script[] = {
        TAKEOVER("m2"),
        FAILS_OVER("false"),
        RESPONSE("GET /shoal/v1/heard?node=2", "{\"heardBy\":[],\"notChecked\":[\"m3\"]}"),
        HEARD("2", "\"m3\""), /* It has only just lost power. */
        HEARD("2", ""),
        RESET("m2"),
        NO_LEASES("2"),
        RESPONSE(REMOVAL("m2", "true", "true"), "{}"),
        RESPONSE("POST " FAILOVER "&nodeIsOff=true", "{\"done\":true}")};
    fake_input = "y\n";
    fake_input_terminal = true;
    struct fake_run run = FAKE_RUN(script, "node", "remove", "m2");
    fake_input = NULL;
    fake_input_terminal = false;
    expect_run(run, 0, "failed over to m3", "Is m2 powered off");
}
END_TEST

START_TEST(a_takeover_needs_every_name_even_if_it_is_no_node)
{
    static const struct fake_exchange one[] = {TAKEOVER("m2 m4"), DRY_RUN("")};
    static const struct fake_exchange both[] = {
        TAKEOVER("m2 m4"),
        DRY_RUN(""),
        {.request = REMOVAL("m4", "true", "true"), .status = 404, .body = "{}"},
        HEARD("2", ""),
        {.request = "GET /shoal/v1/heard?node=m4", .status = 404, .body = "{}"},
        RESET("m2%2Cm4"),
        NO_LEASES("2"),
        NO_LEASES("m4"),
        RESPONSE(REMOVAL("m2", "false", "true"), "{}")};
    expect_run(FAKE_RUN(one, "node", "remove", "m2", "--node-is-off"), 1, "",
               "`shoal node remove m2 m4`");
    expect_run(FAKE_RUN(both, "node", "remove", "m2", "m4", "--node-is-off"), 0, "only voter",
               "unknown whether any node still receives packets from m4");
}
END_TEST

START_TEST(a_removal_prefers_the_data_of_a_reinstalled_node)
{
    static const struct fake_exchange script[] = {TAKEOVER("m2"),
                                                  DRY_RUN(CAUSE("ReplicatedVolume")),
                                                  OLD_COPY("Recovering"),
                                                  HEARD("2", ""),
                                                  RESET("m2"),
                                                  NO_LEASES("2"),
                                                  RESPONSE(REMOVAL("m2", "true", "true"), "{}")};
    expect_run(FAKE_RUN(script, "node", "remove", "m2", "--node-is-off"), 0,
               "m3 still has its data", "");
}
END_TEST

START_TEST(only_the_confirmation_ends_leases)
{
    static const struct fake_exchange yes[] = {TAKEOVER(""), DRY_RUN(""),
                                               END_LEASES("2&dryRun=true", DB_LEASE),
                                               RESPONSE(REMOVAL("m2", "false", "false"), "{}")};
    static const struct fake_exchange later[] = {
        TAKEOVER(""),
        {.request = REMOVAL("m2", "true", "true"), .status = 404, .body = "{}"},
        END_LEASES("m2&dryRun=true", DB_LEASE),
        HEARD("m2", ""),
        {.request = "POST /shoal/v1/leases/end?node=m2", .status = 409, .body = "{}"},
        END_LEASES("m2", DB_LEASE)};
    expect_run(FAKE_RUN(yes, "node", "remove", "m2", "--yes"), 0,
               "pods/default/db-0 cannot start on another node", "");
    expect_run(FAKE_RUN(later, "node", "remove", "m2", "--node-is-off"), 0,
               "The lease of pods/default/db-0 has ended", "");
}
END_TEST

START_TEST(a_removal_vouches_for_no_other_node)
{
    static const struct fake_exchange script[] = {
        TAKEOVER(""),
        DRY_RUN(CAUSE("ReplicatedVolume")),
        OLD_COPY("Orphaned"),
        RESPONSE("GET " FAILOVER, "{\"claims\":[{\"from\":\"m2\"},{\"from\":\"m4\"}]}"),
        HEARD("2", ""),
        NO_LEASES("2"),
        RESPONSE(REMOVAL("m2", "true", "false"), "{}")};
    expect_run(FAKE_RUN(script, "node", "remove", "m2", "--node-is-off"), 0, "removed",
               "does not fail over: its pod also has a volume on node m4");
}
END_TEST

#define REPLICATED(replica)                                                                        \
    LIST("{\"metadata\":{\"name\":\"db\",\"namespace\":\"default\"},\"status\":{\"shoal\":{"       \
         "\"node\":\"m2\",\"replication\":{\"wanted\":1,\"replicas\":[{\"node\":\"m1\","           \
         "\"nodeIsUp\":true,\"instantMs\":1" replica "}]}}}}")
#define ALL_CLAIMS "GET /api/v1/persistentvolumeclaims"
#define CORDON     {.request = NULL, .status = 200, .body = "{}"}
#define VOTERS(list)                                                                               \
    {.request = "GET /shoal/v1/gossip",                                                            \
     .status = 200,                                                                                \
     .body = "{\"roster\":{\"voters\":[" list "]}}"}
#define NO_ITEMS {.request = NULL, .status = 200, .body = LIST("")}

START_TEST(a_drain_waits_for_the_vote_or_warns)
{
    static const struct fake_exchange moves[] = {CORDON,
                                                 NO_ITEMS,
                                                 NO_ITEMS,
                                                 VOTERS("{\"name\":\"m2\",\"handsOver\":true}"),
                                                 VOTERS("{\"name\":\"m1\"}"),
                                                 NO_ITEMS};
    static const struct fake_exchange stays[] = {CORDON, NO_ITEMS, NO_ITEMS,
                                                 VOTERS("{\"name\":\"m2\",\"essential\":true}")};
    struct fake_run run = FAKE_RUN(moves, "drain", "m2");
    ck_assert_str_eq(run.err, "");
    fake_run_fini(&run);
    run = FAKE_RUN(stays, "drain", "m2");
    EXPECT_HAS(run.err, "no other node can take the vote of m2");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_drain_waits_for_a_complete_replica)
{
    static const struct fake_exchange script[] = {
        CORDON,
        {.request = NULL, .status = 200, .body = LIST("")},
        {.request = ALL_CLAIMS, .status = 200, .body = REPLICATED("")},
        {.request = ALL_CLAIMS, .status = 200, .body = REPLICATED(",\"complete\":true")},
        VOTERS("")};
    struct fake_run run = FAKE_RUN(script, "drain", "m2");
    ck_assert_int_eq(run.code, 0);
    ck_assert_ptr_nonnull(strstr(run.out, "a replica is being refreshed\nnode/m2 drained\n"));
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_drain_fails_if_no_replica_can_be_refreshed)
{
    static const struct fake_exchange script[] = {
        CORDON,
        {.request = NULL, .status = 200, .body = LIST("")},
        {.request = ALL_CLAIMS, .status = 200, .body = REPLICATED(",\"error\":\"disk full\"")}};
    struct fake_run run = FAKE_RUN(script, "drain", "m2", "--timeout", "0s");
    ck_assert_int_eq(run.code, 1);
    ck_assert_ptr_null(strstr(run.out, "drained"));
    ck_assert_ptr_nonnull(strstr(run.err, "complete replica: disk full"));
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_drain_does_not_wait_for_a_volume_that_stays_in_use)
{
    static const struct fake_exchange script[] = {
        CORDON,
        {.request = NULL,
         .status = 200,
         .body = LIST("{\"metadata\":{\"namespace\":\"default\",\"ownerReferences\":[{\"kind\":"
                      "\"DaemonSet\"}]},\"spec\":{\"volumes\":[{\"persistentVolumeClaim\":{"
                      "\"claimName\":\"db\"}}]}}")},
        {.request = ALL_CLAIMS, .status = 200, .body = REPLICATED("")},
        VOTERS("")};
    struct fake_run run = FAKE_RUN(script, "drain", "m2");
    ck_assert_ptr_nonnull(strstr(run.out, "a DaemonSet's pod still uses it\nnode/m2 drained\n"));
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_drain_reports_a_volume_that_can_get_no_replica)
{
    static const struct fake_exchange script[] = {
        CORDON,
        {.request = NULL, .status = 200, .body = LIST("")},
        {.request = ALL_CLAIMS,
         .status = 200,
         .body = LIST("{\"status\":{\"shoal\":{\"node\":\"m2\",\"replication\":{\"wanted\":1,"
                      "\"problem\":\"no node\"}}}}")},
        VOTERS("")};
    struct fake_run run = FAKE_RUN(script, "drain", "m2");
    ck_assert_ptr_nonnull(strstr(run.out, "gets no complete replica: no node\nnode/m2 drained\n"));
    fake_run_fini(&run);
}
END_TEST

#define HARM(code) {.status = 428, .headers = "Warning: 299 - \"" code ": why\"\r\n", .body = "{}"}

static const struct {
    const char *input;
    bool is_terminal;
    const char *error; /* NULL if the request is sent again. */
} answers[] = {
    {"y\n", true, NULL},
    {"\n", true, "not confirmed"},
    {NULL, true, "not confirmed"},
    {"y\n", false, "add --yes"},
};

START_TEST(a_harmful_request_is_repeated_only_with_consent)
{
    static const struct fake_exchange script[] = {
        HARM("SecondWriter"),
        {.status = 200, .headers = "Warning: 299 - \"SecondWriter: why\"\r\n", .body = "{}"}};
    fake_input = answers[_i].input;
    fake_input_terminal = answers[_i].is_terminal;
    struct fake_run run =
        fake_run_list(script, answers[_i].error == NULL ? 2 : 1,
                      (const char *const[]){"scale", "deployment/db", "--replicas", "2", NULL});
    fake_input = NULL;
    fake_input_terminal = false;
    ck_assert_int_eq(run.code, answers[_i].error != NULL);
    EXPECT_HAS(run.err, answers[_i].error != NULL ? answers[_i].error : "Continue?");
    const char *warning = strstr(run.err, "Warning: SecondWriter: why");
    ck_assert(warning != NULL && strstr(warning + 1, "Warning") == NULL);
    fake_run_fini(&run);
}
END_TEST

START_TEST(no_node_is_cordoned_before_all_drains_are_confirmed)
{
    static const struct fake_exchange script[] = {
        {.request = "PATCH /api/v1/nodes/m2?dryRun=All", .status = 200, .body = "{}"},
        HARM("StrandedPod")};
    struct fake_run run = FAKE_RUN(script, "drain", "m2", "m3", "--move-volumes");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "node/m3: not confirmed");
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/volume");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, a_harmful_request_is_repeated_only_with_consent, 0,
                        ARRAY_LENGTH(answers));
    tcase_add_test(tcase, no_node_is_cordoned_before_all_drains_are_confirmed);
    tcase_add_test(tcase, claims_are_joined_with_nodes_and_pods);
    tcase_add_test(tcase, nodes_may_be_forbidden);
    tcase_add_test(tcase, move_stops_the_pods_and_copies);
    tcase_add_test(tcase, a_failed_move_is_rolled_back);
    tcase_add_test(tcase, a_failed_early_copy_stops_no_pod);
    tcase_add_test(tcase, move_waits_for_a_busy_target);
    tcase_add_test(tcase, move_whose_response_is_lost_has_succeeded);
    tcase_add_loop_test(tcase, a_failover_or_a_cancellation_is_not_reported_as_a_move, 0,
                        ARRAY_LENGTH(overtaken));
    tcase_add_loop_test(tcase, move_that_cannot_start_writes_nothing, 0, ARRAY_LENGTH(obstacles));
    tcase_add_test(tcase, move_of_a_missing_claim_sends_no_other_request);
    tcase_add_test(tcase, leave_moves_volumes_to_nodes_where_their_pods_can_run);
    tcase_add_test(tcase, move_refuses_to_stop_a_pod_without_a_controller);
    tcase_add_test(tcase, a_failed_copy_is_rolled_back);
    tcase_add_loop_test(tcase, the_volume_of_a_driver_is_neither_copied_nor_replaced, 0, 2);
    tcase_add_test(tcase, an_ambiguous_volume_is_not_deleted);
    tcase_add_test(tcase, a_volume_is_deleted_out_of_reach_of_tenants);
    tcase_add_test(tcase, failover_states_the_loss_and_waits_for_the_lease);
    tcase_add_loop_test(tcase, failover_needs_consent_and_a_fenced_node, 0, 2);
    tcase_add_test(tcase, a_drain_reports_a_volume_that_can_get_no_replica);
    tcase_add_test(tcase, a_removal_that_loses_nothing_asks_nothing);
    tcase_add_test(tcase, yes_does_not_confirm_that_a_node_is_off);
    tcase_add_test(tcase, a_takeover_names_the_nodes_that_must_stay_off);
    tcase_add_test(tcase, a_removal_waits_for_a_lease_instead_of_asking_about_power);
    tcase_add_test(tcase, one_answer_takes_over_removes_and_fails_over);
    tcase_add_test(tcase, a_takeover_needs_every_name_even_if_it_is_no_node);
    tcase_add_test(tcase, a_removal_prefers_the_data_of_a_reinstalled_node);
    tcase_add_test(tcase, only_the_confirmation_ends_leases);
    tcase_add_test(tcase, a_removal_vouches_for_no_other_node);
    tcase_add_test(tcase, a_drain_waits_for_the_vote_or_warns);
    tcase_add_test(tcase, a_drain_waits_for_a_complete_replica);
    tcase_add_test(tcase, a_drain_fails_if_no_replica_can_be_refreshed);
    tcase_add_test(tcase, a_drain_does_not_wait_for_a_volume_that_stays_in_use);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
