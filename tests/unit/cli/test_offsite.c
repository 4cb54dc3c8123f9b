/* Tests the commands for off-site backups. */
#include <string.h>

#include "base/array.h"
#include "model/object/volume.h"
#include "tests/unit/cli/fake.h"

#define OPERATION "POST /shoal/v1/backups/operations/"
#define CLAIMS    "/api/v1/namespaces/default/persistentvolumeclaims"
#define SETS      "/apis/apps/v1/namespaces/default/statefulsets"
#define CREATE    "?fieldManager=shoal&fieldValidation=Strict"
#define PLACEMENT "GET /shoal/v1/backups/placement?namespace=default&claim=data-db-0&node="
#define DONE      "{\"done\":true}\n"

#define OBJECTS                                                                                    \
    "{\"id\":\"0123456789\",\"cluster\":\"c1\",\"run\":5000,\"time\":\"T1\"}\n"                    \
    "{\"key\":\"jobs.batch/default/migrate\",\"object\":{\"metadata\":{}}}\n"                      \
    "{\"key\":\"persistentvolumeclaims/default/data-db-0\",\"volume\":{\"node\":\"old\","          \
    "\"subject\":\"0a\",\"retain\":false},\"object\":{\"metadata\":{},"                            \
    "\"spec\":{}}}\n"                                                                              \
    "{\"key\":\"statefulsets.apps/default/db\",\"object\":{\"metadata\":{},\"spec\":{"             \
    "\"replicas\":1,\"volumeClaimTemplates\":[{\"metadata\":{\"name\":\"data\"}}]}}}\n" DONE

#define UNBOUND(metadata)                                                                          \
    "{\"id\":\"01\"}\n{\"key\":\"persistentvolumeclaims/default/"                                  \
    "data\",\"volume\":{\"subject\":\"0a\","                                                       \
    "\"unbound\":true},\"object\":{\"metadata\":" metadata "}}\n" DONE

/* clang-format off */
#define OK(line, text) {.request = (line), .status = 200, .body = (text)}
#define MISSING(line) {.request = (line), .status = 404, .body = "{}"}
#define CREATES(path, name) MISSING("GET " path "/" name), OK("POST " path CREATE, "{}")
#define NO_DISKS OK("GET /shoal/v1/volumes", "{}")
#define NO_NODES OK("GET /api/v1/nodes", "{\"items\":[]}")
#define LINE(key, rest) "{\"key\":\"" key "\"," rest "}\n"
/* clang-format on */

START_TEST(a_pvc_waits_for_its_data_before_its_stateful_set_exists)
{
    static const struct fake_exchange script[] = {
        {.request = OPERATION "objects", .status = 200, .body = OBJECTS, .chunked = true},
        MISSING("GET " CLAIMS "/data-db-0"),
        {.request = OPERATION "list",
         .contains = "\"until\":5000",
         .status = 200,
         .body = "{\"id\":\"aa\",\"cluster\":\"c1\",\"time\":\"T0\",\"selected\":true}\n"
                 "{\"id\":\"bb\"}\n" DONE},
        OK("GET /version", "{}"),
        MISSING("GET " CLAIMS "/data-db-0"),
        OK("POST " CLAIMS "?dryRun=All", "{}"),
        {.request = "POST " CLAIMS CREATE,
         .contains = "{\"metadata\":{\"annotations\":{\"shoal.dev/"
                     "adopting\":\"true\",\"restore.shoal.dev/backup\":\"0123456789\"}}",
         .status = 201,
         .body = "{}"},
        MISSING("GET /apis/batch/v1/namespaces/default/jobs/migrate"),
        MISSING("GET " SETS "/db"),
        OK("GET " CLAIMS "/data-db-0", "{}"),
        OK("POST " SETS CREATE, "{}"),
        OK("GET /shoal/v1/volumes", "{\"items\":[{\"node\":\"old\"},{\"node\":\"new\"}]}"),
        NO_NODES,
        OK(PLACEMENT "old", "{\"obstacle\":\"a taint\"}"),
        OK(PLACEMENT "new", "{}"),
        {.request = OPERATION "volume?node=new",
         .contains = "\"snapshot\":\"aa\"",
         .status = 200,
         .body = "\n\n{\"volume\":\"pvc-1\"}\n" DONE},
        OK("POST /shoal/v1/volumes/adopt?namespace=default&claim=data-db-0&node=new&volume=pvc-1"
           "&discard=true",
           "{}"),
        OK("PATCH " CLAIMS "/data-db-0", "{}"),
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "01234567", "-A");
    ck_assert_int_eq(run.code, 3);
    EXPECT_HAS(run.err, "version 0.2.0 made this backup");
    EXPECT_HAS(run.out, "job.batch/migrate in default skipped: it would run again");
    EXPECT_HAS(run.out, "data-db-0 in default has its data from T0 on new\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_volume_without_a_backup_is_not_restored_empty)
{
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects", OBJECTS), MISSING("GET " CLAIMS "/data-db-0"),
        OK(OPERATION "list", DONE),       OK("GET /version", "{}"),
        MISSING("GET " SETS "/db"),       MISSING("GET " CLAIMS "/data-db-0"),
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "pvc,statefulsets");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.out, "statefulset.apps/db in default skipped: it would create its PVCs empty");
    EXPECT_HAS(run.err, "the data of 1 volume was not restored");
    fake_run_fini(&run);
}
END_TEST

START_TEST(naming_a_stateful_set_does_not_start_it_empty)
{
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects", OBJECTS),
        OK("GET /version", "{}"),
        MISSING("GET " SETS "/db"),
        MISSING("GET " CLAIMS "/data-db-0"),
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "statefulset/db");
    EXPECT_HAS(run.out, "skipped: it would create its PVCs empty");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_volume_is_never_overwritten)
{
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects", OBJECTS),
        OK("GET " CLAIMS "/data-db-0", "{\"status\":{\"phase\":\"Bound\"}}"),
        OK("GET /version", "{}"),
    };
    struct fake_run run =
        FAKE_RUN(script, "restore", "--backup", "latest", "pvc/data-db-0", "--overwrite");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "never overwritten");
    fake_run_fini(&run);
}
END_TEST

#define PVC_UID    "11111111-2222-4333-8444-555555555555"
#define BOUND(uid) "{\"metadata\":{\"uid\":\"" uid "\"},\"status\":{\"phase\":\"Bound\"}}"

/* A PVC that was created again since the backup has a volume too, but not the data. */
START_TEST(only_a_pvc_that_lacks_its_data_counts_as_skipped)
{
    const bool is_same = _i == 0;
    const struct fake_exchange script[] = {
        OK(OPERATION "objects",
           "{\"id\":\"01\"}\n" LINE("persistentvolumeclaims/default/data",
                                    "\"uid\":\"" PVC_UID
                                    "\",\"volume\":{\"subject\":\"0a\"},\"object\":{}") DONE),
        OK("GET " CLAIMS "/data",
           is_same ? BOUND(PVC_UID) : BOUND("99999999-2222-4333-8444-555555555555")),
        OK("GET /version", "{}"),
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "-n", "default");
    ck_assert_int_eq(run.code, is_same ? 0 : 3);
    EXPECT_HAS(run.out, is_same ? "kept: it still has its volume" : "skipped: it has a volume");
    fake_run_fini(&run);
}
END_TEST

START_TEST(no_object_takes_the_host_or_the_address_of_another)
{
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects",
           "{\"id\":\"01\"}\n" LINE("addresspools.shoal.dev//pool", "\"created\":9,\"object\":{}")
               LINE("ingresses.networking.k8s.io/a/wildcard", "\"created\":2,\"object\":{}")
                   LINE("ingresses.networking.k8s.io/b/shop", "\"created\":1,\"object\":{}")
                       LINE("secrets/b/tls", "\"created\":5,\"object\":{}") LINE(
                           "services/a/plain",
                           "\"created\":3,\"object\":{\"spec\":{\"type\":\"LoadBalancer\"}}")
                           LINE("services/b/floating",
                                "\"created\":4,\"object\":{\"spec\":{\"type\":\"LoadBalancer\"},"
                                "\"metadata\":{\"annotations\":{\"shoal.dev/"
                                "floating-address\":\"192.0.2.1\"}}}") DONE),
        OK("GET /version", "{}"),
        CREATES("/apis/shoal.dev/v1/addresspools", "pool"),
        CREATES("/api/v1/namespaces/b/services", "floating"),
        CREATES("/api/v1/namespaces/b/secrets", "tls"),
        CREATES("/apis/networking.k8s.io/v1/namespaces/b/ingresses", "shop"),
        CREATES("/apis/networking.k8s.io/v1/namespaces/a/ingresses", "wildcard"),
        CREATES("/api/v1/namespaces/a/services", "plain"),
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "-A");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_secret_without_values_stops_a_restore_only_until_it_exists)
{
    static const char objects[] =
        "{\"id\":\"01\"}\n" LINE("secrets/a/lost", "\"sealed\":true,\"object\":{}") DONE;
    const struct fake_exchange script[] = {
        OK(OPERATION "objects", objects),
        OK("GET /version", "{}"),
        {.request = "GET /api/v1/namespaces/a/secrets/lost",
         .status = _i == 0 ? 200 : 404,
         .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "-A");
    ck_assert_int_eq(run.code, _i == 0 ? 3 : 1);
    fake_run_fini(&run);
}
END_TEST

START_TEST(an_unbound_pvc_gets_the_data_of_a_later_backup)
{
    const struct fake_exchange script[] = {
        OK(OPERATION "objects", UNBOUND("{}")),
        MISSING("GET " CLAIMS "/data"),
        OK(OPERATION "list", _i == 0 ? DONE : "{\"id\":\"aa\",\"selected\":true}\n" DONE),
        OK("GET /version", "{}"),
        MISSING("GET " CLAIMS "/data"),
        OK("POST " CLAIMS CREATE "&dryRun=All", "{}"),
        NO_DISKS,
        NO_NODES,
    };
    struct fake_run run = fake_run_list(
        script, _i == 0 ? 6 : 8, /* Without data, no copies are compared. */
        (const char *const[]){"restore", "--backup", "latest", "-A", "--dry-run", NULL});
    ck_assert_int_eq(run.code, 0);
    ck_assert_int_eq(strstr(run.out, "has its data") != NULL, _i);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_pvc_that_was_waiting_for_its_data_is_reported)
{
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects", UNBOUND("{\"annotations\":{\"shoal.dev/adopting\":\"true\"}}")),
        MISSING("GET " CLAIMS "/data"),
        OK(OPERATION "list", DONE),
        OK("GET /version", "{}"),
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "-A");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "the data of 1 volume was not restored");
    fake_run_fini(&run);
}
END_TEST

/* clang-format off */
#define REJECTED(line) {.request = (line), .status = 422, .body = "{}"}
#define PVCS(namespace) "/api/v1/namespaces/" namespace "/persistentvolumeclaims"
#define DEPLOYMENTS(namespace) "/apis/apps/v1/namespaces/" namespace "/deployments"
#define APPLICATION(namespace) \
    LINE("deployments.apps/" namespace "/web", \
         "\"object\":{\"spec\":{\"image\":\"" namespace ":1\"}}") \
    LINE("persistentvolumeclaims/" namespace "/data", \
         "\"volume\":{\"subject\":\"0a\"},\"object\":{}")
#define TENANTS(lines) \
    OK(OPERATION "objects", "{\"id\":\"01\"}\n" lines APPLICATION("a") APPLICATION("b") DONE)
#define FINDS_DATA(namespace) \
    MISSING("GET " PVCS(namespace) "/data"), \
    OK(OPERATION "list", "{\"id\":\"aa\",\"selected\":true}\n" DONE)
#define WOULD_CREATE(path, name) MISSING("GET " path "/" name), OK("POST " path CREATE "&dryRun=All", "{}")

static const struct fake_exchange rejected_object[] = {
    TENANTS(LINE("configmaps/a/bad", "\"object\":{}")), FINDS_DATA("a"), FINDS_DATA("b"),
    OK("GET /version", "{}"), REJECTED("GET /api/v1/namespaces/a/configmaps/bad"),
    WOULD_CREATE(PVCS("a"), "data"), WOULD_CREATE(PVCS("b"), "data"),
    WOULD_CREATE(DEPLOYMENTS("b"), "web"),
    NO_DISKS, NO_NODES,
}, unreadable_volume[] = {
    TENANTS(""), MISSING("GET " PVCS("a") "/data"), OK(OPERATION "list", "{\"error\":\"damaged\"}\n"),
    FINDS_DATA("b"), OK("GET /version", "{}"), WOULD_CREATE(PVCS("b"), "data"),
    WOULD_CREATE(DEPLOYMENTS("b"), "web"),
    NO_DISKS, NO_NODES,
}, unusable_image[] = {
    TENANTS("{\"image\":\"docker.io/library/a:1\"}\n"), FINDS_DATA("a"), FINDS_DATA("b"),
    OK("GET /api/v1/nodes", "{\"items\":[]}"), OK("GET /version", "{}"),
    WOULD_CREATE(PVCS("a"), "data"), WOULD_CREATE(PVCS("b"), "data"),
    WOULD_CREATE(DEPLOYMENTS("b"), "web"),
    NO_DISKS, NO_NODES,
}, rejected_class[] = {
    TENANTS(LINE("addresspools.shoal.dev//pool", "\"object\":{}")), FINDS_DATA("a"), FINDS_DATA("b"),
    OK("GET /version", "{}"), REJECTED("GET /apis/shoal.dev/v1/addresspools/pool"),
    WOULD_CREATE(PVCS("a"), "data"), WOULD_CREATE(PVCS("b"), "data"),
};
/* clang-format on */

#define RESTORE_ALL(script) FAKE_RUN(script, "restore", "--backup", "latest", "-A", "--dry-run")

START_TEST(a_failure_stops_only_its_namespace)
{
    struct fake_run run = _i == 0   ? RESTORE_ALL(rejected_object)
                          : _i == 1 ? RESTORE_ALL(unreadable_volume)
                                    : RESTORE_ALL(unusable_image);
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.out, "deployment.apps/web in b restored");
    EXPECT_HAS(run.out, "data in b has its data");
    ck_assert_ptr_null(strstr(run.out, "data in a has its data"));
    EXPECT_HAS(run.err, "the restore is incomplete in namespace a;");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_failure_outside_namespaces_stops_all_workloads)
{
    struct fake_run run = RESTORE_ALL(rejected_class);
    ck_assert_int_eq(run.code, 1);
    ck_assert_ptr_null(strstr(run.out, "has its data"));
    fake_run_fini(&run);
}
END_TEST

START_TEST(the_last_volume_or_a_node_that_is_down_may_have_newer_data)
{
#define OLD_VOLUME(fields)                                                                         \
    "{\"items\":[{\"volumes\":[{" fields                                                           \
    "\"name\":\"v\",\"changedMs\":1,\"claim\":\"persistentvolumeclaims/a/data\"}]}]}"
    const struct fake_exchange script[] = {
        OK(OPERATION "objects",
           "{\"id\":\"01\"}\n" LINE("persistentvolumeclaims/a/data",
                                    "\"volume\":{\"subject\":\"0a\"},\"object\":{\"metadata\":{}}")
               DONE),
        MISSING("GET " PVCS("a") "/data"),
        OK(OPERATION "list", "{\"id\":\"aa\",\"selected\":true,\"time\":\"2026-01-01T00:00:00Z\","
                             "\"source\":\"persistentvolumeclaims/a/data\"}\n" DONE),
        OK("GET /version", "{}"),
        WOULD_CREATE(PVCS("a"), "data"),
        OK("GET /shoal/v1/volumes", _i != 1 ? OLD_VOLUME("") : OLD_VOLUME("\"lastBound\":true,")),
        OK("GET /api/v1/nodes",
           _i < 2 ? "{\"items\":[]}" : "{\"items\":[{\"metadata\":{\"name\":\"down\"}}]}"),
    };
    struct fake_run run = RESTORE_ALL(script);
    ck_assert_int_eq(run.code, _i > 0);
    ck_assert((strstr(run.err, "shoal node remove down") != NULL) == (_i == 2));
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_copy_is_restored_from_its_own_backup_with_its_replicas)
{
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects",
           "{\"id\":\"01\"}\n" LINE(
               "persistentvolumeclaims/a/data",
               "\"volume\":{\"subject\":\"0a\"},\"object\":{\"metadata\":{\"annotations\":{"
               "\"shoal.dev/replicas\":\"2\",\"" MODEL_ANNOTATION_RESTORE "\":\"old\"}},"
               "\"spec\":{\"dataSource\":{},\"dataSourceRef\":{}}}") DONE),
        FINDS_DATA("a"),
        OK("GET /version", "{}"),
        MISSING("GET " PVCS("a") "/data"),
        {.request = "POST " PVCS("a") CREATE "&dryRun=All",
         .contains =
             "{\"shoal.dev/replicas\":\"2\",\"shoal.dev/adopting\":\"true\",\"restore.shoal.dev/"
             "backup\":\"01\"}},\"spec\":{}}",
         .status = 201,
         .body = "{}"},
        NO_DISKS,
        NO_NODES,
    };
    struct fake_run run = RESTORE_ALL(script);
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

/* ---- What an operator has generated */

/* clang-format off */
#define DATABASES "/apis/db.example/v1/namespaces/a/databases"
#define SECRETS "/api/v1/namespaces/a/secrets"
#define OF_DATABASE \
    "\"ownerReferences\":[{\"apiVersion\":\"db.example/v1\",\"kind\":\"Database\"," \
    "\"name\":\"db\",\"uid\":\"old\",\"controller\":true}]"
#define DATABASE(name, created, metadata) \
    LINE("custom:Database.db.example/a/" name, \
         "\"created\":" #created ",\"object\":{\"apiVersion\":\"db.example/v1\"," \
         "\"kind\":\"Database\",\"metadata\":{" metadata "\"namespace\":\"a\"}," \
         "\"shoal\":{\"definition\":\"databases.db.example\"}}")
#define OPERATED(lines) OK(OPERATION "objects", "{\"id\":\"01\"}\n" DATABASE("db", 1, "") lines DONE)
#define PASSWORD LINE("secrets/a/password", "\"created\":2,\"object\":{\"metadata\":{" OF_DATABASE "}}")
#define DATA \
    LINE("persistentvolumeclaims/a/data", \
         "\"volume\":{\"subject\":\"0a\"},\"object\":{\"metadata\":{" OF_DATABASE "}}")
#define PENDING \
    "\"annotations\":{\"shoal.dev/pending-owners\":\"[{\\\"apiVersion\\\":\\\"db.example/v1\\\"," \
    "\\\"controller\\\":true,\\\"kind\\\":\\\"Database\\\",\\\"name\\\":\\\"db\\\"," \
    "\\\"uid\\\":\\\"old\\\"}]\"}"
#define WAITS(path) OK("GET " path, "{\"metadata\":{\"resourceVersion\":\"7\"," PENDING "}}")
#define DISCOVERY \
    OK("GET /apis", "{\"groups\":[{\"name\":\"db.example\"," \
                    "\"versions\":[{\"groupVersion\":\"db.example/v1\"}]}]}"), \
    OK("GET /apis/db.example/v1", "{\"resources\":[{\"name\":\"databases\"," \
                                  "\"kind\":\"Database\",\"namespaced\":true,\"verbs\":[\"list\"]}]}")
#define DEFINITION OK("GET /apis/apiextensions.k8s.io/v1/customresourcedefinitions/databases.db.example", "{}")
#define CREATES_CUSTOM(name) \
    MISSING("GET " DATABASES "/" name), OK("POST " DATABASES "?fieldManager=shoal&fieldValidation=Warn", "{}")
#define FINDS_OWNER OK("GET " DATABASES "/db", "{\"metadata\":{\"uid\":\"new\"}}")
#define SENDS(line, text, code) {.request = (line), .contains = (text), .status = (code), .body = "{}"}
#define LINKS(path, code) \
    WAITS(path), FINDS_OWNER, \
    SENDS("PATCH " path "?fieldManager=shoal", \
          "\"uid\":\"new\"}],\"annotations\":{\"shoal.dev/pending-owners\":null}", code)

static const struct fake_exchange first_run[] = {
    OPERATED(PASSWORD), OK("GET /version", "{}"),
    MISSING("GET " SECRETS "/password"), DISCOVERY, MISSING("GET " DATABASES "/db"),
    SENDS("POST " SECRETS CREATE, "\"ownerReferences\":[]," PENDING, 201),
    DEFINITION, CREATES_CUSTOM("db"), LINKS(SECRETS "/password", 409), LINKS(SECRETS "/password", 200),
}, after_an_interruption[] = {
    OPERATED(DATA PASSWORD),
    OK("GET " PVCS("a") "/data", "{\"metadata\":{" PENDING "},\"status\":{\"phase\":\"Bound\"}}"),
    OK("GET /version", "{}"), WAITS(SECRETS "/password"), DISCOVERY, MISSING("GET " DATABASES "/db"),
    SENDS("PUT " SECRETS "/password" CREATE "&dryRun=All", PENDING, 200),
    DEFINITION, CREATES_CUSTOM("db"), LINKS(PVCS("a") "/data", 200), LINKS(SECRETS "/password", 200),
}, adopted_meanwhile[] = {
    OPERATED(PASSWORD), OK("GET /version", "{}"),
    MISSING("GET " SECRETS "/password"), DISCOVERY, MISSING("GET " DATABASES "/db"),
    OK("POST " SECRETS CREATE, "{}"), DEFINITION, CREATES_CUSTOM("db"),
    OK("GET " SECRETS "/password", "{\"metadata\":{\"ownerReferences\":[{\"uid\":\"new\"}]," PENDING "}}"),
    FINDS_OWNER,
    SENDS("PATCH " SECRETS "/password?fieldManager=shoal", "\"ownerReferences\":[{\"uid\":\"new\"}]", 200),
}, owned_custom_object[] = {
    OPERATED(DATABASE("replica", 2, OF_DATABASE ",")), OK("GET /version", "{}"), DEFINITION,
    MISSING("GET " DATABASES "/replica"), DISCOVERY, MISSING("GET " DATABASES "/db"),
    OK("POST " DATABASES "?fieldManager=shoal&fieldValidation=Warn", "{}"),
    CREATES_CUSTOM("db"), LINKS(DATABASES "/replica", 200),
}, pvc_of_a_set[] = {
    OK(OPERATION "objects", "{\"id\":\"01\"}\n" LINE("persistentvolumeclaims/a/data",
       "\"volume\":{\"subject\":\"0a\"},\"object\":{\"metadata\":{\"ownerReferences\":[{"
       "\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"name\":\"db\"}]}}")
       LINE("statefulsets.apps/a/db", "\"object\":{}") DONE),
    FINDS_DATA("a"), OK("GET /version", "{}"), MISSING("GET " PVCS("a") "/data"),
    MISSING("GET /apis/apps/v1/namespaces/a/statefulsets/db"),
    SENDS("POST " PVCS("a") CREATE "&dryRun=All", "shoal.dev/pending-owners", 201),
    WOULD_CREATE("/apis/apps/v1/namespaces/a/statefulsets", "db"),
    NO_DISKS, NO_NODES,
}, copy_of_a_pvc[] = {
    OPERATED(DATA), MISSING("GET " PVCS("a") "/copy"),
    OK(OPERATION "list", "{\"id\":\"aa\",\"selected\":true}\n" DONE), OK("GET /version", "{}"),
    WOULD_CREATE(PVCS("a"), "copy"),
    NO_DISKS,
}, failed_secret[] = {
    OPERATED(PASSWORD), OK("GET /version", "{}"), REJECTED("GET " SECRETS "/password"),
}, terminating_owner[] = {
    OPERATED(PASSWORD), OK("GET /version", "{}"), MISSING("GET " SECRETS "/password"), DISCOVERY,
    OK("GET " DATABASES "/db", "{\"metadata\":{\"uid\":\"new\",\"deletionTimestamp\":\"T\"}}"),
    SENDS("POST " SECRETS CREATE "&dryRun=All", "\"ownerReferences\":[]," PENDING, 201),
};
/* clang-format on */

#define RESTORE_A(script) FAKE_RUN(script, "restore", "--backup", "latest", "-n", "a")

START_TEST(generated_objects_precede_their_owner_and_get_it_back)
{
    struct fake_run run = _i == 0   ? RESTORE_A(first_run)
                          : _i == 1 ? RESTORE_A(after_an_interruption)
                          : _i == 2 ? RESTORE_A(adopted_meanwhile)
                                    : RESTORE_A(owned_custom_object);
    ck_assert_int_eq(run.code, strstr(run.out, "skipped") != NULL ? 3 : 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_pvc_keeps_its_owners_unless_it_is_a_copy)
{
    struct fake_run run = _i == 0 ? RESTORE_ALL(pvc_of_a_set)
                                  : FAKE_RUN(copy_of_a_pvc, "restore", "--backup", "latest",
                                             "pvc/data", "-n", "a", "--as", "copy", "--dry-run");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_custom_object_is_not_restored_without_its_secret)
{
    struct fake_run run = RESTORE_A(failed_secret);
    ck_assert_int_eq(run.code, 1);
    fake_run_fini(&run);
}
END_TEST

START_TEST(an_owner_that_is_being_deleted_gets_no_dependents)
{
    struct fake_run run = FAKE_RUN(terminating_owner, "restore", "--backup", "latest", "secrets",
                                   "-n", "a", "--dry-run");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

/* Any writer can set the annotation, so it must not keep the workloads from being restored. */
START_TEST(an_invalid_pending_owner_does_not_stop_its_namespace)
{
#define FORGED "\"annotations\":{\"shoal.dev/pending-owners\":\"[{\\\"name\\\":\\\"x\\\"}]\"}"
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects",
           "{\"id\":\"01\"}\n" LINE("secrets/a/s", "\"object\":{\"metadata\":{" FORGED "}}")
               LINE("deployments.apps/a/web", "\"object\":{}") DONE),
        OK("GET /version", "{}"),
        MISSING("GET " SECRETS "/s"),
        SENDS("POST " SECRETS CREATE "&dryRun=All", FORGED, 201),
        WOULD_CREATE("/apis/apps/v1/namespaces/a/deployments", "web"),
    };
    struct fake_run run = RESTORE_ALL(script);
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_certificate_request_is_not_made_in_the_name_of_the_restoring_user)
{
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects",
           "{\"id\":\"01\"}\n" LINE("certificatesigningrequests.certificates.k8s.io//r",
                                    "\"object\":{}") DONE),
        OK("GET /version", "{}"),
        MISSING("GET /apis/certificates.k8s.io/v1/certificatesigningrequests/r"),
    };
    struct fake_run run = RESTORE_ALL(script);
    EXPECT_HAS(run.out, "it would name you as its requester");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_bound_pvc_is_skipped_unless_this_backup_filled_it)
{
#define BOUND_FROM(id)                                                                             \
    "{\"metadata\":{\"annotations\":{\"restore.shoal.dev/backup\":\"" id "\"}},"                   \
    "\"status\":{\"phase\":\"Bound\"}}"
    const struct fake_exchange script[] = {
        OK(OPERATION "objects", OBJECTS),
        OK("GET " CLAIMS "/data-db-0", _i == 0 ? BOUND_FROM("0123456789") : BOUND_FROM("ffff")),
        OK("GET /version", "{}"),
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "pvc");
    ck_assert_int_eq(run.code, _i == 0 ? 0 : 3);
    fake_run_fini(&run);
}
END_TEST

/* Version 0.2.0 describes a volume for a StatefulSet too. */
START_TEST(a_stateful_set_is_not_taken_for_a_pvc)
{
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects",
           "{\"id\":\"01\"}\n" LINE("statefulsets.apps/default/db",
                                    "\"volume\":{\"subject\":\"0a\",\"unbound\":true},"
                                    "\"object\":{\"spec\":{}}") DONE),
        OK("GET /version", "{}"),
        MISSING("GET " SETS "/db"),
        SENDS("POST " SETS CREATE, "\"spec\":{}", 201),
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "statefulsets");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(the_pod_of_a_workload_is_left_to_it)
{
    const struct fake_exchange script[] = {
        OK(OPERATION "objects",
           "{\"id\":\"01\"}\n" LINE("pods/a/db-0", "\"object\":{\"shoal\":{\"workload\":{}}}")
               DONE),
        OK("GET /version", "{}"),
        {.request = "GET /api/v1/namespaces/a/pods/db-0",
         .status = _i == 0 ? 404 : 200,
         .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "-n", "a");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "pod/db-0 in a omitted");
    fake_run_fini(&run);
}
END_TEST

/* ---- Entries */

/* clang-format off */
#define ENTRY(type, name, value) "{\"type\":\"" type "\",\"name\":\"" name "\",\"value\":" value "}\n"
#define ENTRIES(lines) OK(OPERATION "objects", "{\"id\":\"01\",\"cluster\":\"c1\"}\n" ENTRY("node", "plain", "{}") lines DONE)
#define LABELED(labels, taints) "{\"metadata\":{\"name\":\"a\",\"labels\":{" labels "}},\"spec\":{\"taints\":[" taints "]}}"
#define GPU "{\"effect\":\"NoSchedule\",\"key\":\"gpu\"}"
#define USER(name, tokens) ENTRY("credential", name, "{\"namespace\":\"\",\"tokens\":[" tokens "]}")
#define RESTORES(path, text) {.request = "POST /shoal/v1/" path "/restore", .contains = (text), .status = 200, .body = "{\"result\":\"restored\"}"}

static const struct fake_exchange node_entries[] = {
    ENTRIES(ENTRY("node", "a", LABELED("\"disk\":\"ssd\",\"kubernetes.io/arch\":\"arm64\",\"rack\":\"1\"", GPU))
            ENTRY("node", "late", LABELED("", GPU))),
    OK("GET /api/v1/nodes/a", LABELED("\"rack\":\"2\"", "")),
    SENDS("PATCH /api/v1/nodes/a", "{\"rack\":\"2\",\"disk\":\"ssd\"}},\"spec\":{\"taints\":[" GPU "]", 200),
    MISSING("GET /api/v1/nodes/late"), RESTORES("backups/nodes/late", GPU),
}, revoked_later[] = {
    ENTRIES(USER("alice", "1,2") USER("bob", "3")), ENTRIES(USER("alice", "2,4") USER("intruder", "5")),
    RESTORES("access/alice", "\"tokens\":[2]"),
}, unreadable_newest[] = {
    ENTRIES(USER("alice", "1")), OK(OPERATION "objects", "{\"error\":\"damaged\"}\n"),
}, failed_policy[] = {
    ENTRIES(LINE("addresspools.shoal.dev//pool", "\"object\":{}") USER("alice", "1") ENTRY("receiver", "chat", "{}")),
    OK("GET /version", "{}"), REJECTED("GET /apis/shoal.dev/v1/addresspools/pool"), RESTORES("alerts/chat", "c1"),
};
/* clang-format on */

START_TEST(nodes_get_the_labels_that_they_lack_now_or_when_they_join)
{
    struct fake_run run = FAKE_RUN(node_entries, "restore", "--backup", "latest", "-A");
    ck_assert_int_eq(run.code, 3);
    EXPECT_HAS(run.out, "node/a skipped: it has other values for rack;");
    EXPECT_HAS(run.out, "node/late deferred");
    fake_run_fini(&run);
}
END_TEST

START_TEST(an_old_backup_brings_back_no_revoked_token)
{
    struct fake_run run =
        _i == 0 ? FAKE_RUN(revoked_later, "restore", "--backup", "01234567", "-A")
                : FAKE_RUN(unreadable_newest, "restore", "--backup", "01234567", "-A");
    ck_assert_int_eq(run.code, _i == 0 ? 0 : 3);
    EXPECT_HAS(run.out, _i == 0 ? "credential/bob omitted" : "credential/alice skipped");
    fake_run_fini(&run);
}
END_TEST

START_TEST(no_user_gets_access_to_an_incomplete_cluster)
{
    struct fake_run run = FAKE_RUN(failed_policy, "restore", "--backup", "latest", "-A");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.out, "credential/alice skipped");
    fake_run_fini(&run);
}
END_TEST

/* clang-format off */
#define HOLDER(name, role, namespace) \
    ENTRY("credential", name, "{\"role\":\"" role "\",\"namespace\":\"" namespace "\",\"tokens\":[1]}")
#define HOLDERS HOLDER("of-a", "admin", "a") HOLDER("of-b", "edit", "b") HOLDER("editor", "edit", "") HOLDER("boss", "admin", "")
#define HOOK(url) "{\"data\":{\"url\":\"" url "\"}}"

static const struct {
    const char *key, *path;
    int status; /* Of the GET. If it succeeds, the object differs. */
    bool limits_all;
} policies[] = {
    {"namespaces//a", "/api/v1/namespaces/a", 200, false},
    {"resourcequotas/a/q", "/api/v1/namespaces/a/resourcequotas/q", 200, false},
    {"resourcequotas/a/q", "/api/v1/namespaces/a/resourcequotas/q", 422, false},
    {"limitranges/a/l", "/api/v1/namespaces/a/limitranges/l", 200, false},
    {"validatingwebhookconfigurations.admissionregistration.k8s.io//w",
     "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/w", 200, true},
};

static const struct fake_exchange removed_later[] = {
    ENTRIES(ENTRY("receiver", "gone", HOOK("1")) ENTRY("receiver", "moved", HOOK("2")) ENTRY("receiver", "kept", HOOK("3"))),
    ENTRIES(ENTRY("receiver", "moved", HOOK("4")) ENTRY("receiver", "kept", HOOK("3"))),
    RESTORES("alerts/kept", "c1"),
}, provider_kept[] = {
    ENTRIES(ENTRY("provider", "oidc", "{\"a\":1}")), ENTRIES(ENTRY("provider", "oidc", "{\"a\":1}") ENTRY("provider", "user.0a", "{}")),
    RESTORES("oidc/user.0a", "c1"), RESTORES("oidc/oidc", "\"a\":1"),
}, provider_changed[] = {
    ENTRIES(ENTRY("provider", "oidc", "{\"a\":1}")), ENTRIES(ENTRY("provider", "oidc", "{\"a\":2}")),
}, recorded_later[] = {
    ENTRIES(""), ENTRIES(ENTRY("record", "0a", "{}")), RESTORES("backups/records/0a", "c1"),
}, reserved_volume[] = {
    OK(OPERATION "objects", "{\"id\":\"01\"}\n"
       LINE("persistentvolumeclaims/a/any", "\"created\":1,\"volume\":{\"unbound\":true},\"object\":{\"spec\":{}}")
       LINE("persistentvolumeclaims/a/data", "\"created\":2,\"volume\":{\"unbound\":true,\"name\":\"nfs\"},\"object\":{\"spec\":{}}")
       LINE("persistentvolumes//nfs", "\"created\":3,\"object\":{}") DONE),
    MISSING("GET " PVCS("a") "/any"), MISSING("GET " PVCS("a") "/data"), OK("GET /version", "{}"),
    MISSING("GET " PVCS("a") "/data"), SENDS("POST " PVCS("a") CREATE "&dryRun=All", "\"volumeName\":\"nfs\"", 201),
    WOULD_CREATE("/api/v1/persistentvolumes", "nfs"), WOULD_CREATE(PVCS("a"), "any"),
}, local_volume[] = {
    OK(OPERATION "objects", "{\"id\":\"01\"}\n"
       LINE("persistentvolumeclaims/a/data", "\"volume\":{\"node\":\"m1\",\"name\":\"ssd\"},\"object\":{\"spec\":{}}")
       LINE("persistentvolumes//ssd", "\"object\":{\"spec\":{\"claimRef\":{\"namespace\":\"a\"}}}") DONE),
    MISSING("GET " PVCS("a") "/data"), OK("GET /version", "{}"), MISSING("GET /api/v1/persistentvolumes/ssd"),
    SENDS("POST /api/v1/persistentvolumes" CREATE "&dryRun=All", "\"name\":\"data\"", 201),
};
/* clang-format on */

START_TEST(no_user_gets_access_without_the_policies_that_limit_it)
{
    buf_auto_t lines = BUF_INIT, get = BUF_INIT;
    buf_printf(&lines, "{\"id\":\"01\"}\n" LINE("%s", "\"object\":{}") "%s", policies[_i].key,
               ENTRY("node", "plain", "{}") HOLDERS DONE);
    buf_printf(&get, "GET %s", policies[_i].path);
    struct fake_exchange script[6] = {
        OK(OPERATION "objects", buf_text(&lines)),
        OK("GET /version", "{}"),
        {.request = buf_text(&get), .status = policies[_i].status, .body = "{}"},
    };
    size_t count = 3;
    if (policies[_i].status == 200)
        script[count++] = (struct fake_exchange)OK(NULL, "{}");
    if (!policies[_i].limits_all) {
        script[count++] = (struct fake_exchange)RESTORES("access/of-b", NULL);
        script[count++] = (struct fake_exchange)RESTORES("access/boss", NULL);
    }
    struct fake_run run = fake_run_list(
        script, count, (const char *const[]){"restore", "--backup", "latest", "-A", NULL});
    EXPECT_HAS(run.out, "credential/of-a skipped: the objects that limit");
    EXPECT_HAS(run.out, "credential/editor skipped: the objects that limit");
    fake_run_fini(&run);
}
END_TEST

START_TEST(an_old_backup_brings_back_no_removed_receiver)
{
    struct fake_run run = FAKE_RUN(removed_later, "restore", "--backup", "01234567", "-A");
    EXPECT_HAS(run.out, "receiver/gone omitted");
    EXPECT_HAS(run.out, "receiver/moved skipped");
    fake_run_fini(&run);
}
END_TEST

START_TEST(the_newest_backup_decides_about_the_provider_and_its_users)
{
    struct fake_run run = FAKE_RUN(provider_kept, "restore", "--backup", "01234567", "-A");
    EXPECT_HAS(run.out, "provider/oidc restored");
    fake_run_fini(&run);
    run = FAKE_RUN(provider_changed, "restore", "--backup", "01234567", "-A");
    EXPECT_HAS(run.out, "provider/oidc omitted");
    fake_run_fini(&run);
}
END_TEST

START_TEST(the_records_of_restored_credentials_come_from_the_newest_backup)
{
    struct fake_run run = FAKE_RUN(recorded_later, "restore", "--backup", "01234567", "-A");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_pvc_asks_for_its_reserved_volume_before_others_can)
{
    struct fake_run run = RESTORE_ALL(reserved_volume);
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(the_volume_of_a_skipped_pvc_is_kept_for_it)
{
    struct fake_run run = RESTORE_ALL(local_volume);
    ck_assert_int_eq(run.code, 3);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_pvc_names_the_builtin_class_only_if_another_is_the_default)
{
#define CLASS(name) "\"spec\":{\"storageClassName\":\"" name "\"}"
    static const char *const responses[] = {"{}", "{" CLASS("shoal-disk") "}",
                                            "{" CLASS("fast") "}", "{}"};
    const struct fake_exchange script[] = {
        OK(OPERATION "objects", "{\"id\":\"01\"}\n" LINE("persistentvolumeclaims/a/data",
                                                         "\"object\":{\"spec\":{}}") DONE),
        OK("GET /version", "{}"),
        MISSING("GET " PVCS("a") "/data"),
        {.request = "POST " PVCS("a") "?dryRun=All",
         .status = _i == 3 ? 403 : 201,
         .body = responses[_i]},
        SENDS("POST " PVCS("a") CREATE, _i < 2 ? "\"spec\":{}" : CLASS("shoal-disk"), 201),
    };
    struct fake_run run = RESTORE_A(script);
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

/* The loop covers a new cluster, one that has had the keys since an earlier restore, and the
 * backup's own cluster. */
START_TEST(only_a_new_cluster_gets_the_api_keys_that_it_lacks)
{
    const struct fake_exchange script[] = {
        OK(OPERATION "objects", "{\"id\":\"01\",\"cluster\":\"c1\"}\n" LINE(
                                    "secrets/default/team.ann",
                                    "\"object\":{\"type\":\"ingress.shoal.dev/api-key\"}") DONE),
        OK("GET /version", "{}"),
        MISSING("GET /api/v1/namespaces/default/secrets/team.ann"),
        OK("GET /shoal/v1/servers",
           _i == 2 ? "{\"clusterId\":\"c1ff\"}" : "{\"clusterId\":\"c2\"}"),
        OK("GET /apis/networking.k8s.io/v1/namespaces/default/ingresses",
           _i == 0 ? "{\"items\":[]}"
                   : "{\"items\":[{\"metadata\":{\"annotations\":{\"nginx.ingress.kubernetes.io/"
                     "auth-secret\":\"team\"}}}]}"),
        OK("POST /api/v1/namespaces/default/secrets" CREATE, "{}"),
    };
    struct fake_run run =
        fake_run_list(script, ARRAY_LENGTH(script) - (size_t)_i,
                      (const char *const[]){"restore", "--backup", "01", "-n", "default", NULL});
    ck_assert_int_eq(run.code, _i == 0 ? 0 : 3);
    EXPECT_HAS(run.out, _i == 0 ? "shoal access key team --revoke ann" : "may have been revoked");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_truncated_response_restores_nothing)
{
    static const struct fake_exchange script[] = {
        OK(OPERATION "objects", "{\"id\":\"01\"}\n{\"ke")};
    struct fake_run run = FAKE_RUN(script, "restore", "--backup", "latest", "-A");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "incomplete");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_run_waits_only_for_nodes_that_are_up)
{
    static const struct fake_exchange script[] = {
        OK("POST /shoal/v1/backups/run", "{}"),
        OK("GET /shoal/v1/backups", "{\"items\":[{\"nodeIsUp\":true,\"pending\":{\"run\":true}}]}"),
        OK("GET /shoal/v1/backups",
           "{\"items\":[{\"nodeIsUp\":false,\"pending\":{\"run\":true}}]}"),
    };
    struct fake_run run = FAKE_RUN(script, "backup", "run");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.out, "its node is down");
    fake_run_fini(&run);
}
END_TEST

/* clang-format off */
#define GATEWAYS "/apis/gateway.networking.k8s.io/v1/namespaces/a/gateways"
#define GATEWAY(name, created, address) \
    LINE("custom:Gateway.gateway.networking.k8s.io/a/" name, \
         "\"created\":" #created ",\"object\":{\"apiVersion\":\"gateway.networking.k8s.io/v1\"," \
         "\"kind\":\"Gateway\",\"metadata\":{\"namespace\":\"a\",\"annotations\":{" address "}}," \
         "\"spec\":{},\"shoal\":{\"definition\":\"gateways\"}}")
#define ADDRESS(value) "\"shoal.dev/floating-address\":\"" value "\""
#define CREATES_GATEWAY(name, text) \
    MISSING("GET " GATEWAYS "/" name), \
    SENDS("POST " GATEWAYS "?fieldManager=shoal&fieldValidation=Warn", text, 201)

static const struct fake_exchange with_gateways[] = {
    OK(OPERATION "objects",
       "{\"id\":\"01\"}\n" GATEWAY("own", 4, ADDRESS("192.0.2.1")) GATEWAY("private", 3, ADDRESS("auto"))
       GATEWAY("shared", 2, "")
       LINE("services/a/plain", "\"object\":{\"metadata\":{},\"spec\":{\"type\":\"LoadBalancer\"}}") DONE),
    OK("GET /version", "{}"),
    MISSING("GET /api/v1/namespaces/a/services/plain"),
    SENDS("POST /api/v1/namespaces/a/services" CREATE, ADDRESS("none"), 201),
    OK("GET /apis/apiextensions.k8s.io/v1/customresourcedefinitions/gateways", "{}"),
    CREATES_GATEWAY("shared", ADDRESS("none")),
    CREATES_GATEWAY("private", ADDRESS("none") "}},\"spec\":{\"addresses\":[{\"type\":\"IPAddress\"}]"),
    CREATES_GATEWAY("own", ADDRESS("192.0.2.1")),
};
/* clang-format on */

START_TEST(no_earlier_object_is_given_the_address_of_a_gateway)
{
    struct fake_run run = FAKE_RUN(with_gateways, "restore", "--backup", "latest", "-A");
    ck_assert_msg(run.code == 0, "%s", run.err);
    fake_run_fini(&run);
}
END_TEST

/* clang-format off */
#define IMAGES(own) "[{\"image\":\"" own "\"},{\"image\":\"team/public\"}]"

static const struct fake_exchange with_own_image[] = {
    OK(OPERATION "objects",
       "{\"id\":\"01\"}\n{\"image\":\"namespaces.shoal.dev/a/docker.io/team/app:latest\"}\n"
       LINE("deployments.apps/a/web", "\"object\":{\"metadata\":{\"namespace\":\"a\"},\"spec\":"
            "{\"template\":{\"spec\":{\"containers\":" IMAGES("team/app") "}}}}") DONE),
    OK(NULL, "{\"items\":[{\"metadata\":{\"name\":\"n\"},\"status\":{\"shoal\":{\"state\":\"alive\"}}}]}"),
    OK(NULL, "{\"result\":\"restored\"}\n" DONE),
    OK("GET /version", "{}"),
    MISSING("GET /apis/apps/v1/namespaces/a/deployments/web"),
    SENDS("POST /apis/apps/v1/namespaces/a/deployments" CREATE, IMAGES("localhost/team/app"), 201),
};
/* clang-format on */

START_TEST(a_workload_of_0_2_0_keeps_the_image_of_its_namespace)
{
    struct fake_run run = FAKE_RUN(with_own_image, "restore", "--backup", "latest", "-A");
    ck_assert_msg(run.code == 0, "%s", run.err);
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/offsite");
    TCase *tcase = tcase_create("offsite");
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, a_pvc_waits_for_its_data_before_its_stateful_set_exists);
    tcase_add_test(tcase, a_volume_without_a_backup_is_not_restored_empty);
    tcase_add_test(tcase, naming_a_stateful_set_does_not_start_it_empty);
    tcase_add_test(tcase, a_workload_of_0_2_0_keeps_the_image_of_its_namespace);
    tcase_add_test(tcase, a_volume_is_never_overwritten);
    tcase_add_loop_test(tcase, only_a_pvc_that_lacks_its_data_counts_as_skipped, 0, 2);
    tcase_add_test(tcase, no_object_takes_the_host_or_the_address_of_another);
    tcase_add_test(tcase, no_earlier_object_is_given_the_address_of_a_gateway);
    tcase_add_loop_test(tcase, a_secret_without_values_stops_a_restore_only_until_it_exists, 0, 2);
    tcase_add_loop_test(tcase, an_unbound_pvc_gets_the_data_of_a_later_backup, 0, 2);
    tcase_add_test(tcase, a_pvc_that_was_waiting_for_its_data_is_reported);
    tcase_add_loop_test(tcase, a_failure_stops_only_its_namespace, 0, 3);
    tcase_add_test(tcase, a_failure_outside_namespaces_stops_all_workloads);
    tcase_add_loop_test(tcase, the_last_volume_or_a_node_that_is_down_may_have_newer_data, 0, 3);
    tcase_add_test(tcase, a_copy_is_restored_from_its_own_backup_with_its_replicas);
    tcase_add_loop_test(tcase, generated_objects_precede_their_owner_and_get_it_back, 0, 4);
    tcase_add_loop_test(tcase, a_pvc_keeps_its_owners_unless_it_is_a_copy, 0, 2);
    tcase_add_test(tcase, a_custom_object_is_not_restored_without_its_secret);
    tcase_add_test(tcase, an_owner_that_is_being_deleted_gets_no_dependents);
    tcase_add_test(tcase, an_invalid_pending_owner_does_not_stop_its_namespace);
    tcase_add_test(tcase, a_certificate_request_is_not_made_in_the_name_of_the_restoring_user);
    tcase_add_loop_test(tcase, a_bound_pvc_is_skipped_unless_this_backup_filled_it, 0, 2);
    tcase_add_test(tcase, a_stateful_set_is_not_taken_for_a_pvc);
    tcase_add_loop_test(tcase, the_pod_of_a_workload_is_left_to_it, 0, 2);
    tcase_add_test(tcase, nodes_get_the_labels_that_they_lack_now_or_when_they_join);
    tcase_add_loop_test(tcase, an_old_backup_brings_back_no_revoked_token, 0, 2);
    tcase_add_test(tcase, the_newest_backup_decides_about_the_provider_and_its_users);
    tcase_add_test(tcase, no_user_gets_access_to_an_incomplete_cluster);
    tcase_add_loop_test(tcase, no_user_gets_access_without_the_policies_that_limit_it, 0,
                        ARRAY_LENGTH(policies));
    tcase_add_test(tcase, an_old_backup_brings_back_no_removed_receiver);
    tcase_add_test(tcase, the_records_of_restored_credentials_come_from_the_newest_backup);
    tcase_add_test(tcase, the_volume_of_a_skipped_pvc_is_kept_for_it);
    tcase_add_test(tcase, a_pvc_asks_for_its_reserved_volume_before_others_can);
    tcase_add_loop_test(tcase, a_pvc_names_the_builtin_class_only_if_another_is_the_default, 0, 4);
    tcase_add_loop_test(tcase, only_a_new_cluster_gets_the_api_keys_that_it_lacks, 0, 3);
    tcase_add_test(tcase, a_truncated_response_restores_nothing);
    tcase_add_test(tcase, a_run_waits_only_for_nodes_that_are_up);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
