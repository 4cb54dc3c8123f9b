/* Tests where pods with the volumes of CSI drivers run, and what the sidecars are told. The `--csi`
 * mode of the simulator covers faults. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "effect/replica_task.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "model/object/volume_attachment.h"
#include "model/object/volume_group.h"
#include "model/validation/canonical.h"
#include "shoal/csi.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS   3
#define STORAGE "'apiVersion':'storage.k8s.io/v1',"
#define CLAIMS  "persistentvolumeclaims/default"
#define VOLUMES "persistentvolumes/"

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

static const char *name_of(size_t peer)
{
    static char name[64];
    struct core_member member;
    ck_assert(core_member(c.peers[0].core, c.peers[peer].node, &member));
    TEXT_FORMAT(name, "%.*s", (int)member.record->name.size_bytes,
                (const char *)member.record->name.data);
    return name;
}

static void register_driver(size_t peer, int count_max)
{
    put(key_of("csinodes.storage.k8s.io/", name_of(peer)),
        "{" STORAGE
        "'kind':'CSINode','metadata':{'name':'%s'},'spec':{'drivers':[{'name':'a.example',"
        "'nodeID':'a','allocatable':{'count':%d}}]}}",
        name_of(peer), count_max);
}

static void put_driver(const char *fields)
{
    put("csidrivers.storage.k8s.io//a.example",
        "{" STORAGE "'kind':'CSIDriver','metadata':{'name':'a.example'},'spec':{%s"
        "'attachRequired':false}}",
        fields);
}

static void put_claim(const char *name, const char *metadata)
{
    put(key_of(CLAIMS, name),
        "{'apiVersion':'v1','kind':'PersistentVolumeClaim','metadata':{%s'name':'%s','namespace':"
        "'default'},'spec':{'accessModes':['ReadWriteOnce'],'storageClassName':'a','resources':{"
        "'requests':{'storage':'1Gi'}}}}",
        metadata, name);
    cluster_run(&c, 500);
}

/* The volume has the PVC's name. */
static void put_volume(const char *name, const char *handle, const char *uid)
{
    put(key_of(VOLUMES, name),
        "{'apiVersion':'v1','kind':'PersistentVolume','metadata':{'name':'%s'},'spec':{'"
        "accessModes'"
        ":['ReadWriteOnce'],'capacity':{'storage':'1Gi'},'storageClassName':'a','claimRef':{"
        "'namespace':'default','name':'%s','uid':'%s'},'csi':{'driver':'a.example','volumeHandle':"
        "'%s'}}}",
        name, name, uid, handle);
    cluster_run(&c, 3000);
}

/* Runs one pod with the PVC `name`, on `node` unless that is "". */
static void run_pod(const char *name, const char *node)
{
    put(key_of("deployments.apps/default", name),
        "{'apiVersion':'apps/"
        "v1','kind':'Deployment','metadata':{'name':'%s','namespace':'default'},"
        "'spec':{'selector':{'matchLabels':{'app':'w'}},'template':{'metadata':{'labels':{'app':'w'"
        "}"
        "},'spec':{'nodeName':'%s','containers':[{'image':'w','name':'main'}],'volumes':[{'name':'"
        "a'"
        ",'persistentVolumeClaim':{'claimName':'%s'}}]}}}}",
        name, node, name);
    cluster_run(&c, 5000);
}

static uint64_t pods_on(size_t peer)
{
    return c.peers[peer].pods_started - c.peers[peer].pods_stopped;
}

static const char *annotation_of(const char *key, const char *name)
{
    static char text[256];
    struct store_object object = existing_object(c.peers[1].core, key);
    json_auto_t *json = model_body_parse(object.body);
    TEXT_COPY(text, json_text(json_object_get(field_at(json, "metadata.annotations"), name)));
    return text;
}

#define SELECTED() annotation_of(CLAIMS "/a", MODEL_ANNOTATION_SELECTED_NODE)

static void list_mount(size_t peer, const char *volume, bool is_network)
{
    const struct volume_event event = {
        .kind = VOLUME_MOUNTS_LISTED,
        .mounts = &(struct volume_mount){.volume = volume, .is_network = is_network},
        .mounts_count = volume != NULL};
    cluster_step(&c, peer, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
}

static void list_mounts(size_t peer, const char *volume)
{
    list_mount(peer, volume, false);
}

static void isolate(size_t peer, bool is_cut)
{
    for (size_t i = 0; i < PEERS; i++)
        if (i != peer)
            cluster_cut(&c, peer, i, is_cut);
}

static void delete_object(const char *key)
{
    cluster_write(&c, 0, CORE_DELETE, key, "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 5000);
}

static const char *pin_of(size_t peer)
{
    static char text[128];
    TEXT_FORMAT(text, "%016llx/%s", (unsigned long long)c.peers[peer].node, name_of(peer));
    return text;
}

static void remove_node(uint64_t node)
{
    char key[CORE_REMOVAL_KEY_BYTES];
    cluster_write(&c, 0, CORE_APPLY, core_removal_key(node, key), "{}", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 5000);
}

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    c.pods_run = c.has_hostname_labels = true;
    for (size_t i = 0; i < PEERS; i++) {
        cluster_start(&c, i);
        list_mounts(i, NULL);
    }
    cluster_agree(&c, 10000);
    put_driver("");
    put("storageclasses.storage.k8s.io//a",
        "{" STORAGE "'kind':'StorageClass','metadata':{'name':'a'},'provisioner':'a.example',"
        "'volumeBindingMode':'WaitForFirstConsumer'}");
    put_claim("a", "");
}

static void teardown(void)
{
    cluster_fini(&c);
}

START_TEST(a_pod_waits_for_the_driver_and_then_for_its_volume)
{
    run_pod("a", "");
    ck_assert_str_eq(SELECTED(), "");
    register_driver((size_t)_i, 9);
    cluster_run(&c, 20000);
    ck_assert_str_eq(SELECTED(), name_of((size_t)_i));
    ck_assert_str_eq(annotation_of(CLAIMS "/a", MODEL_ANNOTATION_PROVISIONER), "a.example");
    ck_assert_uint_eq(pods_on(0) + pods_on(1) + pods_on(2), 0);
    put_volume("a", "a", "");
    ck_assert_uint_eq(pods_on((size_t)_i), 1);
}
END_TEST

START_TEST(a_node_needs_the_capacity_that_its_driver_reports)
{
    put_driver("'storageCapacity':true,");
    for (size_t i = 0; i < PEERS; i++) {
        register_driver(i, 9);
        put(key_of("csistoragecapacities.storage.k8s.io/default", name_of(i)),
            "{" STORAGE
            "'kind':'CSIStorageCapacity','metadata':{'name':'%s','namespace':'default'},"
            "'storageClassName':'a','capacity':'9Gi','maximumVolumeSize':'%s','nodeTopology':{"
            "'matchLabels':{'kubernetes.io/hostname':'%s'}}}",
            name_of(i), i == (size_t)_i ? "1Gi" : "1Mi", name_of(i));
    }
    cluster_run(&c, 500);
    run_pod("a", "");
    ck_assert_str_eq(SELECTED(), name_of((size_t)_i));
}
END_TEST

START_TEST(a_provisioner_can_reject_the_selected_node)
{
    char first[256];
    register_driver(0, 9);
    register_driver(1, 9);
    cluster_run(&c, 500);
    run_pod("a", "");
    TEXT_COPY(first, SELECTED());
    put_claim("a", "'annotations':{'" MODEL_ANNOTATION_PROVISIONER_BETA "':'a.example'},");
    cluster_run(&c, 5000);
    ck_assert_str_ne(SELECTED(), "");
    ck_assert_str_ne(SELECTED(), first);
}
END_TEST

#define GROUP "'" MODEL_ANNOTATION_VOLUME_GROUP "':'a,b'"

/* A pod mounts the first PVC in round 0, and the second in round 1. Round 2 has both pods. */
START_TEST(a_provisioner_can_reject_the_node_of_a_volume_group)
{
    char first[256];
    register_driver(0, 9);
    register_driver(1, 9);
    put_claim("a", "'annotations':{" GROUP "},");
    put_claim("b", "'annotations':{" GROUP "},");
    if (_i != 1)
        run_pod("a", "");
    if (_i != 0)
        run_pod("b", "");
    TEXT_COPY(first, SELECTED());
    ck_assert_str_ne(first, "");
    put_claim("a",
              "'annotations':{" GROUP ",'" MODEL_ANNOTATION_PROVISIONER_BETA "':'a.example'},");
    cluster_run(&c, 5000);
    ck_assert_str_ne(SELECTED(), "");
    ck_assert_str_ne(SELECTED(), first);
}
END_TEST

START_TEST(a_later_pvc_of_a_volume_group_selects_the_node_once_the_first_has_its_volume)
{
    char first[256], uid[MODEL_UID_TEXT_BYTES];
    register_driver(0, 9);
    register_driver(1, 9);
    put_claim("a", "'annotations':{" GROUP "},");
    put_claim("b", "'annotations':{" GROUP "},");
    run_pod("b", "");
    TEXT_COPY(first, SELECTED());
    ck_assert_str_ne(first, "");
    ck_assert_str_eq(annotation_of(CLAIMS "/b", MODEL_ANNOTATION_SELECTED_NODE), "");
    put_volume("a", "a", model_uid_format(existing_object(c.peers[0].core, CLAIMS "/a").uid, uid));
    ck_assert_str_eq(annotation_of(CLAIMS "/b", MODEL_ANNOTATION_SELECTED_NODE), first);
    put_volume("b", "b", model_uid_format(existing_object(c.peers[0].core, CLAIMS "/b").uid, uid));
    ck_assert_uint_eq(pods_on(0) + pods_on(1), 1);
}
END_TEST

START_TEST(a_node_takes_no_more_volumes_than_its_driver_allows)
{
    register_driver(1, 1);
    put_claim("b", "");
    put_volume("a", "a", "");
    put_volume("b", "b", "");
    run_pod("a", "");
    run_pod("b", "");
    ck_assert_uint_eq(pods_on(1), 1);
    delete_object("deployments.apps/default/a");
    cluster_run(&c, 20000);
    ck_assert_uint_eq(c.peers[1].pods_started, 2);
}
END_TEST

/* The two PersistentVolumes name the same storage. */
START_TEST(a_volume_stays_with_its_node_until_it_is_unmounted)
{
    register_driver(1, 9);
    register_driver(2, 9);
    put_claim("b", "");
    put_volume("a", "same", "");
    put_volume("b", "same", "");
    run_pod("a", name_of(1));
    list_mounts(1, "a");
    run_pod("b", name_of(2));
    delete_object("deployments.apps/default/a");
    cluster_run(&c, 30000);
    ck_assert_uint_eq(c.peers[1].pods_stopped, 1);
    ck_assert_uint_eq(pods_on(2), 0);
    list_mounts(1, NULL);
    cluster_run(&c, 2000);
    ck_assert_uint_eq(pods_on(2), 1);
}
END_TEST

/* Node 1 mounts a volume for which a pod on node 2 waits. */
static void contend(bool is_network)
{
    register_driver(1, 9);
    register_driver(2, 9);
    put_claim("b", "");
    put_volume("a", "same", "");
    put_volume("b", "same", "");
    run_pod("a", name_of(1));
    ck_assert_uint_eq(pods_on(1), 1);
    list_mount(1, "a", is_network);
    run_pod("b", name_of(2));
}

START_TEST(only_a_network_file_system_is_taken_from_a_silent_node)
{
    contend(_i == 1);
    cluster_kill(&c, 1);
    cluster_run(&c, 58000); /* The lease of a young pod lasts for 60 s. */
    ck_assert_uint_eq(pods_on(2), 0);
    cluster_run(&c, _i == 1 ? 17000 : 400000);
    ck_assert_uint_eq(pods_on(2), (uint64_t)_i);
    remove_node(c.peers[1].node);
    ck_assert_uint_eq(pods_on(2), 1);
}
END_TEST

START_TEST(the_lease_of_a_volume_grows_with_its_pod)
{
    contend(true);
    cluster_run(&c, 300000);
    cluster_cut(&c, 1, 0, true);
    cluster_cut(&c, 1, 2, true);
    cluster_run(&c, 280000);
    ck_assert(c.peers[1].pods_stopped == 0 && pods_on(2) == 0);
    cluster_run(&c, 18000);
    ck_assert(c.peers[1].pods_stopped == 1 && pods_on(2) == 0);
    cluster_run(&c, 12000);
    ck_assert_uint_eq(pods_on(2), 1);
}
END_TEST

/* `_i` varies the time until the next renewal of the lease. */
START_TEST(a_network_file_system_is_unpinned_without_waiting_for_a_renewal)
{
    contend(false);
    cluster_run(&c, (uint64_t)_i * 700);
    list_mount(1, "a", true);
    cluster_run(&c, 300);
    cluster_kill(&c, 1);
    cluster_run(&c, 75000);
    ck_assert_uint_eq(pods_on(2), 1);
}
END_TEST

/* The new agent has no pod, mount or VolumeAttachment that would remind it of the volume. */
START_TEST(a_restarted_node_confirms_that_a_block_device_is_unmounted)
{
    contend(false);
    cluster_kill(&c, 1);
    delete_object("deployments.apps/default/a");
    cluster_run(&c, 30000);
    cluster_start(&c, 1);
    cluster_run(&c, 30000);
    ck_assert_uint_eq(pods_on(2), 0);
    list_mounts(1, NULL);
    cluster_run(&c, 5000);
    ck_assert_uint_eq(pods_on(2), 1);
    ck_assert_str_eq(annotation_of(VOLUMES "/a", MODEL_ANNOTATION_PINNED_NODE), "");
    ck_assert_str_eq(annotation_of(VOLUMES "/b", MODEL_ANNOTATION_PINNED_NODE), pin_of(2));
}
END_TEST

START_TEST(a_mount_is_not_reused_after_its_volume_was_elsewhere)
{
    contend(true);
    isolate(1, true);
    cluster_run(&c, 75000);
    ck_assert_uint_eq(pods_on(2), 1);
    isolate(1, false);
    cluster_run(&c, 30000);
    delete_object("deployments.apps/default/b");
    cluster_run(&c, 30000);
    ck_assert_uint_eq(pods_on(1) + pods_on(2), 0);
    list_mounts(1, NULL);
    cluster_run(&c, 30000);
    ck_assert_uint_eq(pods_on(1), 1);
}
END_TEST

static json_t *volume_with_handle(const char *handle)
{
    return json_pack("{s:{s:{s:s, s:s}}}", "spec", "csi", "driver", "a.example", "volumeHandle",
                     handle);
}

START_TEST(a_volume_waits_while_its_handle_is_attached_through_another)
{
    char other[MODEL_KEY_TEXT_BYTES_MAX], own[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *json = volume_with_handle("same");
    KUBE_LOCAL_TREE(persistent_volume, volume, json);
    (void)model_attachment_key(volume, name_of(1), own);
    (void)model_attachment_key(volume, name_of(2), other);
    delete_object("csidrivers.storage.k8s.io//a.example");
    put(other,
        "{" STORAGE "'kind':'VolumeAttachment','metadata':{'name':'%s'},'spec':{'attacher':'a."
        "example','nodeName':'%s','source':{'persistentVolumeName':'shared'}}}",
        strrchr(other, '/') + 1, name_of(2));
    register_driver(1, 9);
    put_volume("a", "same", "");
    run_pod("a", "");
    ck_assert(cluster_has(&c, 0, other) && !cluster_has(&c, 0, own));
    delete_object(other);
    ck_assert(cluster_has(&c, 0, own));
}
END_TEST

/* Deletes the register, and returns true if there was one. */
static bool has_register(const char *handle)
{
    char id[MODEL_VOLUME_ID_BYTES], key[128];
    json_auto_t *json = volume_with_handle(handle);
    KUBE_LOCAL_TREE(persistent_volume, volume, json);
    const struct core_register_request strong = {.verb = CORE_REGISTER_DELETE};
    model_volume_id(volume, id);
    TEXT_FORMAT(key, "volume//csi:%s", id);
    cluster_step(
        &c, 0,
        &(struct event){
            .kind = EVENT_REQUEST,
            .request = {.id = ++c.requests, .verb = CORE_REGISTER, .key = key, .strong = &strong}});
    cluster_run(&c, 500);
    const enum error_code code = cluster_response(&c, c.requests)->code;
    ck_assert(code == ERROR_NONE || code == ERROR_CONFLICT);
    return code == ERROR_NONE;
}

/* Round 0 loses the register, as a reset of the voters may. Round 1 bans the node. */
START_TEST(only_a_removal_ends_the_wait_for_a_pinned_volume)
{
    char key[64];
    contend(false);
    cluster_kill(&c, 1);
    cluster_run(&c, 30000);
    TEXT_FORMAT(key, CORE_BAN_PREFIX "%016llx", (unsigned long long)c.peers[1].node);
    if (_i == 0)
        ck_assert(has_register("same"));
    else
        cluster_write(&c, 0, CORE_APPLY, key, "{}", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 30000);
    ck_assert_uint_eq(pods_on(2), 0);
    remove_node(c.peers[1].node);
    ck_assert_uint_eq(pods_on(2), 1);
}
END_TEST

START_TEST(a_volume_waits_for_a_node_that_the_cluster_does_not_know)
{
    register_driver(1, 9);
    put(VOLUMES "/a", "{'apiVersion':'v1','kind':'PersistentVolume','metadata':{'name':'a','"
                      "annotations':{'" MODEL_ANNOTATION_PINNED_NODE
                      "':'0000000000000abc/old'}},'spec':{'accessModes':['ReadWriteOnce'],"
                      "'capacity':{'storage':'1Gi'},'storageClassName':'a','claimRef':{'namespace':"
                      "'default','name':'a'},"
                      "'csi':{'driver':'a.example','volumeHandle':'a'}}}");
    run_pod("a", "");
    cluster_run(&c, 400000);
    ck_assert_uint_eq(pods_on(1), 0);
    remove_node(0xabc);
    ck_assert_uint_eq(pods_on(1), 1);
}
END_TEST

static void put_shared_volume(const char *name, const char *handle)
{
    put(key_of(VOLUMES, name),
        "{'apiVersion':'v1','kind':'PersistentVolume','metadata':{'name':'%s'},'spec':{'"
        "accessModes':["
        "'ReadWriteOnce','ReadWriteMany'],'capacity':{'storage':'1Gi'},'storageClassName':'a','"
        "claimRef':{"
        "'namespace':'default','name':'%s'},'csi':{'driver':'a.example','volumeHandle':'%s'}}}",
        name, name, handle);
    cluster_run(&c, 3000);
}

START_TEST(a_shared_volume_waits_while_a_single_node_one_has_its_handle)
{
    register_driver(1, 9);
    register_driver(2, 9);
    put_claim("b", "");
    put_volume("a", "same", "");
    put_shared_volume("b", "same");
    run_pod("a", name_of(1));
    run_pod("b", name_of(2));
    ck_assert(pods_on(1) == 1 && pods_on(2) == 0);
    put_shared_volume("a", "same");
    ck_assert(pods_on(1) == 1 && pods_on(2) == 1);
}
END_TEST

/* Replaces the finalizers of a VolumeAttachment. */
static void set_finalizers(const char *key, json_t *finalizers)
{
    struct store_object object = existing_object(c.peers[0].core, key);
    json_auto_t *json = model_body_parse(object.body);
    json_object_set_new(json_object_get(json, "metadata"), "finalizers", finalizers);
    char *text = json_dumps(json, JSON_COMPACT);
    put(key, "%s", text);
    mem_free(text);
    cluster_run(&c, 2000);
}

static void report_attached(const char *key)
{
    char status_key[MODEL_KEY_TEXT_BYTES_MAX], body[512];
    const struct store_object *object = core_get(c.peers[0].core, key);
    ck_assert(object != NULL && model_status_key_of(key, object->uid, status_key));
    TEXT_FORMAT(body, "{\"object\":\"%s\",\"status\":{\"attached\":true}}", key);
    cluster_write(&c, 0, CORE_APPLY, status_key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
}

START_TEST(a_running_holder_pins_a_volume_that_loses_the_finalizer_of_its_attacher)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *json = volume_with_handle("a");
    KUBE_LOCAL_TREE(persistent_volume, volume, json);
    (void)model_attachment_key(volume, name_of(1), key);
    delete_object("csidrivers.storage.k8s.io//a.example");
    register_driver(1, 9);
    put_volume("a", "a", "");
    run_pod("a", "");
    set_finalizers(key, json_pack("[s]", "external-attacher/a-example"));
    report_attached(key);
    list_mounts(1, "a");
    ck_assert_uint_eq(pods_on(1), 1);
    ck_assert_str_eq(annotation_of(VOLUMES "/a", MODEL_ANNOTATION_PINNED_NODE), "");
    set_finalizers(key, json_array());
    cluster_run(&c, 5000);
    ck_assert_str_eq(annotation_of(VOLUMES "/a", MODEL_ANNOTATION_PINNED_NODE), pin_of(1));
    ck_assert_uint_eq(c.peers[1].pods_stopped, 0);
}
END_TEST

/* The attacher adds no finalizers. In round 1, the volume is shared. */
START_TEST(an_attachment_that_outlasts_its_volume_is_deleted_after_the_unmount)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *json = volume_with_handle("a");
    KUBE_LOCAL_TREE(persistent_volume, volume, json);
    (void)model_attachment_key(volume, name_of(1), key);
    delete_object("csidrivers.storage.k8s.io//a.example");
    register_driver(1, 9);
    if (_i == 0)
        put_volume("a", "a", "");
    else
        put_shared_volume("a", "a");
    run_pod("a", "");
    report_attached(key);
    list_mounts(1, "a");
    delete_object("deployments.apps/default/a");
    delete_object(CLAIMS "/a");
    delete_object(VOLUMES "/a");
    cluster_run(&c, 20000);
    ck_assert(!cluster_has(&c, 1, VOLUMES "/a") && cluster_has(&c, 1, key));
    list_mounts(1, NULL);
    cluster_run(&c, 20000);
    ck_assert(!cluster_has(&c, 1, key) && !has_register("a"));
}
END_TEST

/* The attacher keeps node 1 from releasing the lease. */
START_TEST(the_lease_of_an_unmounted_volume_is_short)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *json = volume_with_handle("a");
    KUBE_LOCAL_TREE(persistent_volume, volume, json);
    (void)model_attachment_key(volume, name_of(1), key);
    delete_object("csidrivers.storage.k8s.io//a.example");
    register_driver(1, 9);
    register_driver(2, 9);
    put_volume("a", "a", "");
    run_pod("a", name_of(1));
    set_finalizers(key, json_pack("[s]", "external-attacher/a-example"));
    report_attached(key);
    delete_object("deployments.apps/default/a");
    cluster_run(&c, 5000);
    cluster_kill(&c, 1);
    run_pod("a", name_of(2));
    set_finalizers(key, json_array());
    cluster_run(&c, 20000);
    ck_assert(cluster_has(&c, 0, model_attachment_key(volume, name_of(2), key)));
}
END_TEST

/* It says "attached" even if a power failure has undone its deletion. */
START_TEST(the_attachment_of_a_shared_volume_is_not_reused_after_a_reboot)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *json = volume_with_handle("a");
    KUBE_LOCAL_TREE(persistent_volume, volume, json);
    (void)model_attachment_key(volume, name_of(1), key);
    delete_object("csidrivers.storage.k8s.io//a.example");
    register_driver(1, 9);
    put_shared_volume("a", "a");
    run_pod("a", "");
    set_finalizers(key, json_pack("[s]", "external-attacher/a-example"));
    cluster_kill(&c, 1);
    cluster_start(&c, 1);
    cluster_run(&c, 20000);
    list_mounts(1, NULL);
    cluster_run(&c, 5000);
    struct store_object object = existing_object(c.peers[0].core, key);
    ck_assert(model_deletion_of(object.body).marked);
}
END_TEST

/* Node 0 has received the workload, and offers the pod as soon as the volume exists. */
START_TEST(an_offer_that_overtakes_the_volume_delays_its_pod_only_briefly)
{
    register_driver((size_t)_i, 9);
    put("storageclasses.storage.k8s.io//a",
        "{" STORAGE "'kind':'StorageClass','metadata':{'name':'a'},'provisioner':'a.example'}");
    cluster_run(&c, 500);
    run_pod("a", "");
    put_volume("a", "a", "");
    ck_assert_uint_eq(pods_on((size_t)_i), 1);
}
END_TEST

/* Round 0 keeps the PVC, and round 2 also deletes the PersistentVolume. */
START_TEST(a_register_is_freed_if_its_claim_is_deleted_before_the_unmount)
{
    register_driver(1, 9);
    put_volume("a", "a", "");
    run_pod("a", "");
    list_mounts(1, "a");
    delete_object("deployments.apps/default/a");
    if (_i > 0)
        delete_object(CLAIMS "/a");
    if (_i > 1)
        delete_object(VOLUMES "/a");
    cluster_run(&c, 20000);
    ck_assert(cluster_has(&c, 1, CLAIMS "/a") == (_i == 0) &&
              cluster_has(&c, 1, VOLUMES "/a") == (_i < 2));
    list_mounts(1, NULL);
    cluster_run(&c, 20000);
    ck_assert(has_register("a") == (_i == 0));
}
END_TEST

/* A restored PVC names its volume, which has the cloned data already. */
START_TEST(a_restored_clone_is_bound_to_its_volume)
{
    register_driver(1, 9);
    put_volume("b", "b", "");
    put(CLAIMS "/b", "{'apiVersion':'v1','kind':'PersistentVolumeClaim','metadata':{'name':'b','"
                     "namespace':'default',"
                     "'annotations':{'" MODEL_ANNOTATION_PROVISIONER
                     "':'a.example'}},'spec':{'accessModes':['ReadWriteOnce'],"
                     "'storageClassName':'a','volumeName':'b','dataSource':{'kind':'"
                     "PersistentVolumeClaim','name':'a'},"
                     "'resources':{'requests':{'storage':'1Gi'}}}}");
    cluster_run(&c, 3000);
    run_pod("b", "");
    ck_assert_uint_eq(pods_on(1), 1);
}
END_TEST

/* In round 1, the volume is still staged for some time after its pod is gone. */
START_TEST(a_leaving_node_stops_its_pod_before_the_replacement_is_ready)
{
    register_driver(2, 9);
    put_volume("a", "a", "");
    run_pod("a", "");
    list_mounts(2, _i == 1 ? "a" : NULL);
    register_driver(1, 9);
    cluster_step(
        &c, 2,
        &(struct event){
            .kind = EVENT_REQUEST,
            .request = {.id = ++c.requests, .verb = CORE_LEAVE, .ack_timeout_ms = 600000}});
    const uint64_t leave = c.requests;
    for (int ms = 0, idle_ms = 0; ms < 60000 && cluster_response(&c, leave) == NULL; ms++) {
        if (pods_on(2) == 0 && ++idle_ms == 10000)
            list_mounts(2, NULL);
        cluster_run(&c, 1);
    }
    cluster_kill(&c, 2);
    cluster_run(&c, 60000);
    ck_assert_uint_eq(pods_on(1), 1);
}
END_TEST

START_TEST(only_the_deletion_of_its_claim_releases_a_volume)
{
    put_volume("unknown", "b", "11111111-1111-4111-8111-111111111111");
    register_driver(0, 9);
    put_volume("a", "a", "");
    delete_object(VOLUMES "/a");
    ck_assert_str_eq(annotation_of(VOLUMES "/a", MODEL_ANNOTATION_RELEASED), "");
    delete_object(CLAIMS "/a");
    ck_assert(!cluster_has(&c, 1, VOLUMES "/a"));
    put_claim("b", "");
    put_volume("b", "b", "");
    delete_object(CLAIMS "/b");
    ck_assert_str_ne(annotation_of(VOLUMES "/b", MODEL_ANNOTATION_RELEASED), "");
    ck_assert_str_eq(annotation_of(VOLUMES "/unknown", MODEL_ANNOTATION_RELEASED), "");
}
END_TEST

START_TEST(a_claim_gets_no_local_copy_of_a_claim_of_another_class)
{
    const struct core *core = c.peers[0].core;
    put(CLAIMS "/local",
        "{'apiVersion':'v1','kind':'PersistentVolumeClaim','metadata':{'name':'local','namespace':'"
        "default'},'spec':{"
        "'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}}}}");
    put_claim("b", "");
    cluster_run(&c, 2000);
    ck_assert(!core_may_clone_locally(core, CLAIMS "/a", CLAIMS "/local"));
    ck_assert(core_may_clone_locally(core, CLAIMS "/local", CLAIMS "/a"));
    ck_assert(core_may_clone_locally(core, CLAIMS "/a", CLAIMS "/b"));
    delete_object("storageclasses.storage.k8s.io//a");
    ck_assert(!core_may_clone_locally(core, CLAIMS "/a", CLAIMS "/local"));
}
END_TEST

START_TEST(a_claim_gets_no_local_disk_while_its_class_is_gone)
{
    cluster_run(&c, 2000);
    delete_object("storageclasses.storage.k8s.io//a");
    run_pod("a", "");
    ck_assert_uint_eq(pods_on(0) + pods_on(1) + pods_on(2), 0);
}
END_TEST

/* Drivers name a volume after the UID, so two clusters must not choose the same. */
START_TEST(the_claim_of_a_statefulset_has_a_uid_of_its_own)
{
    uint8_t uids[2][16];
    for (size_t i = 0; i < 2; i++) {
        teardown();
        setup();
        if (i == 1)
            put_claim("other", ""); /* The simulated clusters otherwise draw the same numbers. */
        put("statefulsets.apps/default/s",
            "{'apiVersion':'apps/v1','kind':'StatefulSet','metadata':{'name':'s','namespace':"
            "'default'},'spec':{'selector':{'matchLabels':{'a':'s'}},'template':{'metadata':{'"
            "labels'"
            ":{'a':'s'}},'spec':{'containers':[{'image':'w','name':'main'}]}},'"
            "volumeClaimTemplates':"
            "[{'metadata':{'name':'v'},'spec':{'accessModes':['ReadWriteOnce'],'storageClassName':"
            "'a','resources':{'requests':{'storage':'1Gi'}}}}]}}");
        cluster_run(&c, 3000);
        struct store_object object = existing_object(c.peers[1].core, CLAIMS "/v-s-0");
        memcpy(uids[i], object.uid, sizeof(object.uid));
    }
    ck_assert_mem_ne(uids[0], uids[1], 16);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("step/csi");
    TCase *tcase = tcase_create("csi");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_pod_waits_for_the_driver_and_then_for_its_volume, 0, 2);
    tcase_add_loop_test(tcase, a_node_needs_the_capacity_that_its_driver_reports, 0, 2);
    tcase_add_test(tcase, a_provisioner_can_reject_the_selected_node);
    tcase_add_loop_test(tcase, a_provisioner_can_reject_the_node_of_a_volume_group, 0, 3);
    tcase_add_test(tcase,
                   a_later_pvc_of_a_volume_group_selects_the_node_once_the_first_has_its_volume);
    tcase_add_test(tcase, a_node_takes_no_more_volumes_than_its_driver_allows);
    tcase_add_test(tcase, a_volume_stays_with_its_node_until_it_is_unmounted);
    tcase_add_loop_test(tcase, only_a_network_file_system_is_taken_from_a_silent_node, 0, 2);
    tcase_add_loop_test(tcase, a_network_file_system_is_unpinned_without_waiting_for_a_renewal, 0,
                        3);
    tcase_add_test(tcase, a_restarted_node_confirms_that_a_block_device_is_unmounted);
    tcase_add_test(tcase, a_mount_is_not_reused_after_its_volume_was_elsewhere);
    tcase_add_test(tcase, a_volume_waits_while_its_handle_is_attached_through_another);
    tcase_add_loop_test(tcase, a_register_is_freed_if_its_claim_is_deleted_before_the_unmount, 0,
                        3);
    tcase_add_loop_test(tcase, only_a_removal_ends_the_wait_for_a_pinned_volume, 0, 2);
    tcase_add_test(tcase, a_volume_waits_for_a_node_that_the_cluster_does_not_know);
    tcase_add_test(tcase, a_shared_volume_waits_while_a_single_node_one_has_its_handle);
    tcase_add_test(tcase, a_running_holder_pins_a_volume_that_loses_the_finalizer_of_its_attacher);
    tcase_add_loop_test(tcase, an_attachment_that_outlasts_its_volume_is_deleted_after_the_unmount,
                        0, 2);
    tcase_add_test(tcase, the_attachment_of_a_shared_volume_is_not_reused_after_a_reboot);
    tcase_add_loop_test(tcase, an_offer_that_overtakes_the_volume_delays_its_pod_only_briefly, 1,
                        3);
    tcase_add_test(tcase, a_restored_clone_is_bound_to_its_volume);
    tcase_add_loop_test(tcase, a_leaving_node_stops_its_pod_before_the_replacement_is_ready, 0, 2);
    tcase_add_test(tcase, only_the_deletion_of_its_claim_releases_a_volume);
    tcase_add_test(tcase, a_claim_gets_no_local_copy_of_a_claim_of_another_class);
    tcase_add_test(tcase, a_claim_gets_no_local_disk_while_its_class_is_gone);
    tcase_add_test(tcase, the_claim_of_a_statefulset_has_a_uid_of_its_own);
    tcase_add_test(tcase, the_lease_of_a_volume_grows_with_its_pod);
    tcase_add_test(tcase, the_lease_of_an_unmounted_volume_is_short);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
