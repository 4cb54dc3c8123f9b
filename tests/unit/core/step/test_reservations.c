/* Tests which PVCs get a volume without a pod, and where their pods then run. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/volume.h"
#include "model/validation/canonical.h"
#include "shoal/volume_moves.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS 3

#define NOW       "'storageClassName':'now',"
#define LATER     "'storageClassName':'later',"
#define NO_CLASS  "'storageClassName':'',"
#define FOR_A     "'claimRef':{'namespace':'default','name':'a'},"
#define FOR_B     "'claimRef':{'namespace':'default','name':'b'},"
#define ONCE      "'accessModes':['ReadWriteOnce'],"
#define MANY      "'accessModes':['ReadWriteMany'],"
#define READ_MANY "'accessModes':['ReadOnlyMany'],"
#define HOSTNAME  "'kubernetes.io/hostname'"
#define ON(hosts_)                                                                                 \
    "'nodeAffinity':{'required':{'nodeSelectorTerms':[{'matchExpressions':[{'key':" HOSTNAME       \
    ",'operator':'In','values':[" hosts_ "]}]}]}},"

static struct cluster c;

/* Applies a manifest that is written with single quotes. */
__attribute__((format(printf, 2, 3))) static void put(const char *key, const char *format, ...)
{
    char text[2048], *body = NULL;
    size_t size_bytes = 0;
    struct error error = ERROR_INIT;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    json_auto_t *json = json_loads(text, 0, NULL);
    ck_assert_msg(json != NULL && model_canonicalize(json, &body, &size_bytes, &error) == 0,
                  "%s: %s", text, error.message);
    TEXT_FORMAT(text, "%.*s", (int)size_bytes, body);
    mem_free(body);
    cluster_write(&c, 0, CORE_APPLY, key, text, CORE_ACK_LOCAL, 0);
}

static const char *key_of(const char *prefix, const char *name)
{
    static char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "%s/%s", prefix, name);
    return key;
}

static void put_class(const char *name, const char *fields)
{
    put(key_of("storageclasses.storage.k8s.io/", name),
        "{'apiVersion':'storage.k8s.io/v1','kind':'StorageClass','metadata':{'name':'%s'},%s}",
        name, fields);
}

static void put_volume(const char *name, const char *size, const char *fields)
{
    put(key_of("persistentvolumes/", name),
        "{'apiVersion':'v1','kind':'PersistentVolume','metadata':{'name':'%s'},'spec':{%s"
        "'capacity':{'storage':'%s'},'hostPath':{'path':'/data'}}}",
        name, fields, size);
}

static void put_claim(const char *name, const char *size, const char *fields)
{
    put(key_of("persistentvolumeclaims/default", name),
        "{'apiVersion':'v1','kind':'PersistentVolumeClaim','metadata':{'name':'%s','namespace':"
        "'default'},'spec':{%s'resources':{'requests':{'storage':'%s'}}}}",
        name, fields, size);
}

/* The pods mount the PVCs "a" and `other`. */
static void run_pods(int replicas, const char *other, const char *fields)
{
    cluster_run(&c, 500); /* A node that lacks the PVCs would decline the pods for a while. */
    put("deployments.apps/default/w",
        "{'apiVersion':'apps/v1','kind':'Deployment','metadata':{'name':'w','namespace':'default'},"
        "'spec':{'replicas':%d,'selector':{'matchLabels':{'app':'w'}},'template':{'metadata':{"
        "'labels':{'app':'w'}},'spec':{%s'containers':[{'image':'w','name':'main'}],'volumes':["
        "{'name':'a','persistentVolumeClaim':{'claimName':'a'}},"
        "{'name':'b','persistentVolumeClaim':{'claimName':'%s'}}]}}}}",
        replicas, fields, other);
    cluster_run(&c, 8000);
}

/* Returns a bit for each peer that runs a pod. */
static unsigned peers_with_pods(void)
{
    unsigned peers = 0;
    for (unsigned i = 0; i < PEERS; i++)
        peers |= c.peers[i].pods_started > c.peers[i].pods_stopped ? 1U << i : 0;
    return peers;
}

/* Returns the volume that is reserved for the PVC, or "". */
static const char *reserved(const char *name)
{
    static char volume[MODEL_NAME_CHARS_MAX + 1];
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        core_get(c.peers[1].core, key_of("persistentvolumeclaims/default", name));
    ck_assert(object != NULL);
    ck_assert(model_reservation_key(object->key, object->uid, key));
    return (object = core_get(c.peers[1].core, key)) != NULL &&
                   model_binding_read_volume(KUBE_OF(volume_binding, object), volume)
               ? volume
               : "";
}

static json_t *read_volume(const char *name)
{
    struct store_object object =
        existing_object(c.peers[1].core, key_of("persistentvolumes/", name));
    return model_body_parse(object.body);
}

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    c.pods_run = c.has_hostname_labels = true;
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    put_class("now", "'provisioner':'a'");
    put_class("later", "'provisioner':'a','volumeBindingMode':'WaitForFirstConsumer'");
    put_class("static", "'provisioner':'kubernetes.io/no-provisioner'");
    cluster_run(&c, 1000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static const struct {
    const char *claim, *volume; /* `volume` is NULL if there is none. */
    const char *expected;       /* The start of the reserved volume's name. */
} cases[] = {
    {ONCE NOW, NULL, "pvc-"},
    {ONCE LATER, NULL, ""},
    {ONCE, NULL, ""},
    {ONCE "'storageClassName':'unknown',", NULL, ""},
    {ONCE "'storageClassName':'static',", NULL, ""},
    {ONCE NOW, ONCE NOW, "disk"},
    {ONCE NOW, MANY NOW, ""},
    {ONCE LATER, ONCE LATER, ""},
    {ONCE LATER "'volumeName':'disk',", ONCE LATER, "disk"},
    {ONCE LATER "'volumeName':'disk',", ONCE, "disk"},
    {ONCE LATER "'volumeName':'disk',", ONCE NOW, ""},
    {ONCE LATER, ONCE LATER FOR_A, "disk"},
    {ONCE LATER, ONCE NOW FOR_A, "disk"},
    {ONCE, ONCE, "disk"},
    {ONCE NO_CLASS, ONCE, "disk"},
    {ONCE "'storageClassName':'shoal-disk',", ONCE, "disk"},
    {ONCE "'storageClassName':'manual',", ONCE "'storageClassName':'manual',", "disk"},
};

START_TEST(a_claim_is_bound_when_kubernetes_binds_it)
{
    if (cases[_i].volume != NULL)
        put_volume("disk", "1Gi", cases[_i].volume);
    put_claim("a", "1Gi", cases[_i].claim);
    cluster_run(&c, 1000);
    ck_assert_int_eq(strncmp(reserved("a"), cases[_i].expected, 4), 0);
}
END_TEST

START_TEST(a_volume_goes_to_one_claim_and_then_to_the_next)
{
    put_claim("a", "1Gi", ONCE NO_CLASS);
    put_claim("b", "1Gi", ONCE NO_CLASS);
    cluster_run(&c, 3000);
    put_volume("disk", "1Gi", ONCE);
    cluster_run(&c, 1000);
    const bool is_first = reserved("a")[0] != '\0';
    ck_assert_str_eq(reserved("b"), is_first ? "" : "disk");
    cluster_write(&c, 0, CORE_DELETE,
                  key_of("persistentvolumeclaims/default", is_first ? "a" : "b"), "",
                  CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10000);
    ck_assert_str_eq(reserved(is_first ? "b" : "a"), "disk");
}
END_TEST

START_TEST(a_volume_that_names_its_claim_beats_a_smaller_one)
{
    put_volume("a-small", "1Gi", ONCE);
    put_volume("large", "2Gi", ONCE FOR_A);
    put_volume("small", "1Gi", ONCE);
    put_claim("a", "1Gi", ONCE);
    cluster_run(&c, 1000);
    ck_assert_str_eq(reserved("a"), "large");
}
END_TEST

/* Replaces one field of a volume's spec, and takes ownership of `value`. */
static void edit_volume(const char *name, const char *field, json_t *value)
{
    json_auto_t *volume = read_volume(name);
    ck_assert_int_eq(json_object_set_new(json_object_get(volume, "spec"), field, value), 0);
    size_t size_bytes = 0;
    char *text = model_dump_generated(volume, &size_bytes);
    put(key_of("persistentvolumes/", name), "%.*s", (int)size_bytes, text);
    mem_free(text);
    cluster_run(&c, 1000);
}

static const struct {
    const char *volume,
        *successor; /* The volume's new fields, and those of the PVC that it is for. */
    bool is_recreated;
} reassignments[] = {
    {ONCE FOR_B, ONCE NO_CLASS, false},
    {ONCE FOR_B, ONCE NO_CLASS, true},
    {ONCE NOW, ONCE NOW, true},
};

START_TEST(a_reservation_lapses_when_its_volume_is_reassigned)
{
    put_volume("disk", "1Gi", ONCE);
    put_claim("a", "1Gi", ONCE NO_CLASS);
    cluster_run(&c, 2000);
    ck_assert_str_eq(reserved("a"), "disk");
    if (reassignments[_i].is_recreated)
        cluster_write(&c, 0, CORE_DELETE, "persistentvolumes//disk", "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 1000);
    put_volume("disk", "1Gi", reassignments[_i].volume);
    run_pods(1, "a", "");
    ck_assert_uint_eq(peers_with_pods(), 0);
    put_claim("b", "1Gi", reassignments[_i].successor);
    cluster_run(&c, 8000);
    ck_assert_str_eq(reserved("b"), "disk");
    ck_assert_uint_eq(peers_with_pods(), 0);
}
END_TEST

START_TEST(a_lapsed_reservation_does_not_mark_the_volume)
{
    put_volume("disk", "1Gi", ONCE);
    put_claim("a", "1Gi", ONCE NO_CLASS);
    cluster_run(&c, 2000);
    put_volume("disk", "1Gi", ONCE NOW);
    put_claim("a", "2Gi", ONCE NO_CLASS); /* Any change reconciles the reservation. */
    cluster_run(&c, 5000);
    json_auto_t *volume = read_volume("disk");
    ck_assert_ptr_null(field_at(volume, "spec.claimRef"));
}
END_TEST

/* Such a volume is what a PVC finds if its UID collides with that of another PVC. */
START_TEST(a_claim_does_not_change_the_volume_of_another_claim)
{
    put_claim("a", "1Gi", ONCE NOW);
    cluster_run(&c, 2000);
    json_auto_t *before = read_volume(reserved("a"));
    json_t *claim_ref = json_deep_copy(field_at(before, "spec.claimRef"));
    json_object_set_new(claim_ref, _i == 0 ? "namespace" : "name", json_string("other"));
    edit_volume(reserved("a"), "claimRef", claim_ref);
    put_claim("a", "3Gi", ONCE NOW);
    run_pods(1, "a", "");
    json_auto_t *volume = read_volume(reserved("a"));
    ck_assert_str_eq(field_text(volume, "spec.capacity.storage"), "1Gi");
    ck_assert_ptr_null(field_at(volume, "spec.nodeAffinity"));
}
END_TEST

START_TEST(the_first_pod_chooses_the_node_of_its_reserved_volumes)
{
    char selector[64], node[16];
    put_volume("disk", "2Gi", ONCE);
    put_claim("a", "1Gi", ONCE NOW);
    put_claim("b", "1Gi", ONCE);
    cluster_run(&c, 2000);
    put_volume("better", "1Gi", ONCE);
    TEXT_FORMAT(node, "p%d", _i);
    TEXT_FORMAT(selector, "'nodeSelector':{" HOSTNAME ":'%s'},", node);
    run_pods(1, "b", selector);
    ck_assert_uint_eq(peers_with_pods(), 1U << _i);
    json_auto_t *own = read_volume(reserved("a")), *better = read_volume("better");
    ck_assert_ptr_nonnull(field_at(own, "spec.nodeAffinity"));
    ck_assert(!model_pv_set_node(own, node));
    ck_assert_ptr_null(field_at(better, "spec.claimRef"));
}
END_TEST

START_TEST(a_lowered_capacity_still_matches_the_request)
{
    const struct model_claim claim = {.class = "", .volume = "v", .size_bytes = 1 << 30};
    struct model_pv pv;
    json_auto_t *volume =
        json_pack("{s:{s:s}, s:{s:{s:s}, s:{s:s}}}", "metadata", "name", "v", "spec", "capacity",
                  "storage", "1Gi", "csi", "driver", MODEL_VOLUME_DRIVER);
    ck_assert(model_volume_set_capacity(volume, 1 << 20));
    ck_assert_str_eq(field_text(volume, "spec.capacity.storage"), "1Mi");
    KUBE_LOCAL_TREE(persistent_volume, typed, volume);
    ck_assert(model_pv_decode(typed, &pv));
    ck_assert(model_pv_fits(&pv, &claim, &(struct model_key){.name = "a"}, ""));
}
END_TEST

START_TEST(a_class_provisions_only_in_its_topology)
{
    put_class("zone",
              "'provisioner':'a','allowedTopologies':[{'matchLabelExpressions':[{'key':" HOSTNAME
              ",'values':['p1']}]}]");
    put_claim("a", "1Gi", ONCE NOW);
    put_claim("b", "1Gi", ONCE "'storageClassName':'zone',");
    run_pods(1, "b", "");
    ck_assert_uint_eq(peers_with_pods(), 2);
}
END_TEST

START_TEST(a_claim_that_no_node_could_have_stays_pending)
{
    put_class("cloud", "'provisioner':'a','allowedTopologies':[{'matchLabelExpressions':[{'key':"
                       "'topology.kubernetes.io/zone','values':['far']}]}]");
    put_claim("a", "1Gi", ONCE "'storageClassName':'cloud',");
    cluster_run(&c, 2000);
    ck_assert_str_eq(reserved("a"), "");
}
END_TEST

START_TEST(an_unused_volume_grows_and_is_deleted_with_its_claim)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    put_claim("a", "1Gi", ONCE NOW);
    cluster_run(&c, 2000);
    put_claim("a", "3Gi", ONCE NOW);
    cluster_run(&c, 2000);
    json_auto_t *volume = read_volume(reserved("a"));
    ck_assert_str_eq(field_text(volume, "spec.capacity.storage"), "3Gi");
    TEXT_FORMAT(key, "persistentvolumes//%s", reserved("a"));
    cluster_write(&c, 0, CORE_DELETE, "persistentvolumeclaims/default/a", "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10000);
    ck_assert(!cluster_has(&c, 1, key));
}
END_TEST

static const struct {
    const char *claim, *volume;
    int nodes_count;
} mounts[] = {
    {MANY, MANY, 3},
    {READ_MANY, READ_MANY, 3},
    {MANY, MANY ON("'p0','p1'"), 2},
    {MANY, MANY ON("'p1'"), 1},
    {ONCE, "'accessModes':['ReadWriteOnce','ReadWriteMany'],", 1},
    {MANY NOW, MANY, 1}, /* The PVC gets a new volume. */
};

START_TEST(a_shared_directory_is_used_on_all_of_its_nodes)
{
    put_volume("disk", "1Gi", mounts[_i].volume);
    put_claim("a", "1Gi", mounts[_i].claim);
    run_pods(3, "a", "");
    ck_assert_int_eq(__builtin_popcount(peers_with_pods()), mounts[_i].nodes_count);
}
END_TEST

START_TEST(a_pod_needs_a_node_that_has_all_of_its_shared_directories)
{
    put_volume("x", "1Gi", MANY ON("'p0','p1'"));
    put_volume("y", "1Gi", MANY ON("'p1','p2'"));
    put_claim("a", "1Gi", MANY "'volumeName':'x',");
    put_claim("b", "1Gi", MANY "'volumeName':'y',");
    run_pods(3, "b", "");
    ck_assert_uint_eq(peers_with_pods(), 2);
}
END_TEST

START_TEST(a_node_under_disk_pressure_takes_only_the_pods_of_its_volumes)
{
    const struct event pressure = {.kind = EVENT_PRESSURE, .payload = {(const uint8_t *)"full", 4}};
    put_claim("a", "1Gi", ONCE);
    run_pods(_i, "a", "");
    const unsigned holder = peers_with_pods();
    run_pods(0, "a", "");
    for (size_t i = 0; i < PEERS; i++)
        cluster_step(&c, i, &pressure);
    run_pods(1, "a", "");
    ck_assert_int_eq(__builtin_popcount(holder), _i);
    ck_assert_uint_eq(peers_with_pods(), holder);
}
END_TEST

/* ---- Groups of PVCs */

#define GROUP "'shoal.dev/volume-group':'a,b,c,d,e,f'"

static void put_member(char letter, const char *annotations)
{
    const char name[] = {letter, '\0'};
    put(key_of("persistentvolumeclaims/default", name),
        "{'apiVersion':'v1','kind':'PersistentVolumeClaim','metadata':{'name':'%s','namespace':"
        "'default','annotations':{%s}},'spec':{" ONCE
        "'resources':{'requests':{'storage':'1Gi'}}}}",
        name, annotations);
}

/* Starts a pod that mounts only that PVC. */
static void put_user(char letter, const char *fields)
{
    const char name[] = {letter, '\0'};
    put(key_of("deployments.apps/default", name),
        "{'apiVersion':'apps/"
        "v1','kind':'Deployment','metadata':{'name':'%s','namespace':'default'},"
        "'spec':{'selector':{'matchLabels':{'app':'%s'}},'template':{'metadata':{'labels':{'app':"
        "'%s'}},'spec':{%s'containers':[{'image':'w','name':'main'}],'volumes':[{'name':'v',"
        "'persistentVolumeClaim':{'claimName':'%s'}}]}}}}",
        name, name, name, fields, name);
}

/* Creates the PVCs from `first` to "f", and starts all their pods at once. They prefer different
 * nodes. */
static void run_members(char first, const char *annotations)
{
    for (char letter = first; letter <= 'f'; letter++)
        put_member(letter, annotations);
    cluster_run(&c, 500);
    for (char letter = first; letter <= 'f'; letter++) {
        char fields[256];
        TEXT_FORMAT(fields,
                    "'affinity':{'nodeAffinity':{'preferredDuringSchedulingIgnoredDuringExecution'"
                    ":[{'weight':100,'preference':{'matchExpressions':[{'key':" HOSTNAME
                    ",'operator':'In','values':['p%d']}]}}]}},",
                    letter % PEERS);
        put_user(letter, fields);
    }
    cluster_run(&c, 8000);
}

static uint64_t running_count(void)
{
    uint64_t count = 0;
    for (size_t i = 0; i < PEERS; i++)
        count += c.peers[i].pods_started - c.peers[i].pods_stopped;
    return count;
}

START_TEST(pods_that_start_at_once_put_a_group_on_one_node)
{
    run_members('a', GROUP);
    ck_assert_uint_eq(running_count(), 6);
    ck_assert_int_eq(__builtin_popcount(peers_with_pods()), 1);
}
END_TEST

START_TEST(new_volumes_join_the_one_that_has_data)
{
    char fields[80];
    TEXT_FORMAT(fields, "'nodeSelector':{" HOSTNAME ":'p%d'},", _i);
    put_member('z', "");
    cluster_run(&c, 500);
    put_user('z', fields);
    cluster_run(&c, 3000);
    run_members('a', "'shoal.dev/volume-group':'a,b,c,d,e,f,z'");
    ck_assert_uint_eq(running_count(), 7);
    ck_assert_uint_eq(peers_with_pods(), 1U << _i);
}
END_TEST

START_TEST(a_group_waits_for_its_first_claim_and_follows_its_selected_node)
{
    char annotations[160];
    run_members('b', GROUP);
    ck_assert_uint_eq(running_count(), 0);
    TEXT_FORMAT(annotations, GROUP ",'volume.kubernetes.io/selected-node':'p%d'", _i);
    put_member('a', annotations);
    cluster_run(&c, 25000); /* The node declines an offer that arrives before the PVC. */
    ck_assert_uint_eq(running_count(), 5);
    ck_assert_uint_eq(peers_with_pods(), 1U << _i);
}
END_TEST

START_TEST(a_selected_node_that_does_not_exist_is_ignored)
{
    run_members('f', "'volume.kubernetes.io/selected-node':'elsewhere'");
    ck_assert_uint_eq(running_count(), 1);
}
END_TEST

START_TEST(a_selected_node_under_disk_pressure_takes_no_pod)
{
    const struct event pressure = {.kind = EVENT_PRESSURE, .payload = {(const uint8_t *)"full", 4}};
    cluster_step(&c, 1, &pressure);
    put_member('a', "'volume.kubernetes.io/selected-node':'p1'");
    run_pods(1, "a", "");
    ck_assert_uint_eq(peers_with_pods() & 2, 0);
}
END_TEST

static void note_companion(void *context, const char *pvc_key)
{
    *(unsigned *)context |= 1U << (pvc_key[strlen(pvc_key) - 1] - 'a');
}

START_TEST(only_claims_that_list_each_other_move_together)
{
    unsigned companions = 0;
    buf_auto_t why = BUF_INIT;
    run_members('a', GROUP);
    put_member('f', "");
    cluster_run(&c, 500);
    const uint64_t target = c.peers[peers_with_pods() == 1 ? 1 : 0].node;
    ck_assert(core_pvc_can_move(c.peers[0].core, "persistentvolumeclaims/default/b", target,
                                note_companion, &companions, &why));
    ck_assert_uint_eq(companions, 0x1d);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/reservations");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_claim_is_bound_when_kubernetes_binds_it, 0, ARRAY_LENGTH(cases));
    tcase_add_test(tcase, a_volume_goes_to_one_claim_and_then_to_the_next);
    tcase_add_test(tcase, a_volume_that_names_its_claim_beats_a_smaller_one);
    tcase_add_loop_test(tcase, the_first_pod_chooses_the_node_of_its_reserved_volumes, 0, PEERS);
    tcase_add_loop_test(tcase, a_reservation_lapses_when_its_volume_is_reassigned, 0,
                        ARRAY_LENGTH(reassignments));
    tcase_add_test(tcase, a_lapsed_reservation_does_not_mark_the_volume);
    tcase_add_loop_test(tcase, a_claim_does_not_change_the_volume_of_another_claim, 0, 2);
    tcase_add_test(tcase, a_lowered_capacity_still_matches_the_request);
    tcase_add_test(tcase, a_class_provisions_only_in_its_topology);
    tcase_add_test(tcase, a_claim_that_no_node_could_have_stays_pending);
    tcase_add_test(tcase, an_unused_volume_grows_and_is_deleted_with_its_claim);
    tcase_add_loop_test(tcase, a_shared_directory_is_used_on_all_of_its_nodes, 0,
                        ARRAY_LENGTH(mounts));
    tcase_add_test(tcase, a_pod_needs_a_node_that_has_all_of_its_shared_directories);
    tcase_add_loop_test(tcase, a_node_under_disk_pressure_takes_only_the_pods_of_its_volumes, 0, 2);
    tcase_add_test(tcase, pods_that_start_at_once_put_a_group_on_one_node);
    tcase_add_loop_test(tcase, new_volumes_join_the_one_that_has_data, 0, PEERS);
    tcase_add_loop_test(tcase, a_group_waits_for_its_first_claim_and_follows_its_selected_node, 0,
                        PEERS);
    tcase_add_test(tcase, a_selected_node_that_does_not_exist_is_ignored);
    tcase_add_test(tcase, a_selected_node_under_disk_pressure_takes_no_pod);
    tcase_add_test(tcase, only_claims_that_list_each_other_move_together);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
