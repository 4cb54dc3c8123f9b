/* Tests which objects are garbage collected with their namespace or owner, on any peer. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/load.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "shoal/leases.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define NAMESPACE      "namespaces//lab"
#define NAMESPACE_BODY "{\"metadata\":{\"name\":\"lab\"}}"
#define MANY           100

static struct cluster c;

static void setup(void)
{
    cluster_init(&c, 3, 1000);
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static void put(size_t peer, const char *key, const char *body)
{
    cluster_write(&c, peer, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 20);
}

static void delete(size_t peer, const char *key)
{
    cluster_write(&c, peer, CORE_DELETE, key, "", CORE_ACK_LOCAL, 0);
}

static bool count(void *context, const struct store_object *object)
{
    ++*(size_t *)context;
    return true;
}

static size_t contents(size_t peer)
{
    size_t found = 0;
    CORE_OBJECTS_FOREACH (object, c.peers[peer].core, "configmaps/lab/")
        ++found;
    return found;
}

static void fill(size_t peer)
{
    char key[64];
    put(peer, NAMESPACE, NAMESPACE_BODY);
    for (int i = 0; i < MANY; i++) {
        TEXT_FORMAT(key, "configmaps/lab/c%d", i);
        put(peer, key, "{\"data\":{\"a\":\"b\"}}");
    }
    cluster_agree(&c, 10000);
}

/* Without RANK_MS in tasks_run(), only the coordinator would collect. */
START_TEST(a_namespace_is_emptied_even_if_the_deleting_peer_fails)
{
    fill(0);
    ck_assert_uint_eq(contents(2), MANY);
    delete(0, NAMESPACE);
    cluster_run(&c, 2); /* Let its datagrams leave. */
    cluster_kill(&c, 0);
    cluster_run(&c, 8000);
    ck_assert_uint_eq(contents(1), 0);
    ck_assert_uint_eq(contents(2), 0);
}
END_TEST

START_TEST(concurrently_created_objects_are_deleted_too)
{
    put(0, NAMESPACE, NAMESPACE_BODY);
    cluster_cut(&c, 2, 0, true);
    cluster_cut(&c, 2, 1, true);
    put(2, "configmaps/lab/late", "{\"data\":{\"a\":\"b\"}}");
    delete(0, NAMESPACE);
    cluster_run(&c, 1000);
    ck_assert_uint_eq(contents(2), 1);
    cluster_cut(&c, 2, 0, false);
    cluster_cut(&c, 2, 1, false);
    cluster_run(&c, 20000);
    for (size_t i = 0; i < 3; i++)
        ck_assert_uint_eq(contents(i), 0);
}
END_TEST

START_TEST(a_recreated_namespace_keeps_new_objects)
{
    fill(0);
    delete(0, NAMESPACE);
    cluster_run(&c, 2000);
    put(1, NAMESPACE, NAMESPACE_BODY);
    put(1, "configmaps/lab/new", "{\"data\":{\"a\":\"b\"}}");
    cluster_run(&c, 15000);
    for (size_t i = 0; i < 3; i++)
        ck_assert_uint_eq(contents(i), 1);
}
END_TEST

/* The deletion's version is then later than the creation time of everything new. */
START_TEST(a_recreated_namespace_keeps_new_objects_after_clocks_were_ahead)
{
    for (size_t i = 0; i < 3; i++)
        c.peers[i].wall_ahead_ms = INT64_C(365) * 86400000;
    cluster_run(&c, 3000);
    put(0, NAMESPACE, NAMESPACE_BODY);
    for (size_t i = 0; i < 3; i++)
        c.peers[i].wall_ahead_ms = 0;
    cluster_run(&c, 3000);
    delete(0, NAMESPACE);
    cluster_run(&c, 2000);
    put(1, NAMESPACE, NAMESPACE_BODY);
    put(1, "configmaps/lab/new", "{\"data\":{\"a\":\"b\"}}");
    cluster_run(&c, 15000);
    ck_assert_uint_eq(contents(0), 1);
}
END_TEST

static void put_child(const char *key, const char *uid)
{
    char body[512];
    TEXT_FORMAT(body,
                "{\"metadata\":{\"namespace\":\"default\",\"ownerReferences\":[{\"apiVersion\":"
                "\"v1\",\"kind\":\"ConfigMap\",\"name\":\"owner\",\"uid\":\"%s\"}]}}",
                uid);
    put(1, key, body);
}

static void put_owner_and_child(void)
{
    char uid[MODEL_UID_TEXT_BYTES];
    put(0, "configmaps/default/owner", "{\"data\":{\"a\":\"b\"}}");
    struct store_object owner = existing_object(c.peers[0].core, "configmaps/default/owner");
    put_child("configmaps/default/child", model_uid_format(owner.uid, uid));
}

static void expect_child(bool there)
{
    cluster_run(&c, 12000);
    for (size_t i = 0; i < 3; i++)
        ck_assert_int_eq(cluster_has(&c, i, "configmaps/default/child"), there);
}

/* The isolated node names a deleted owner. In the second run, the majority writes nothing. */
START_TEST(a_minority_collects_nothing_that_its_own_apply_condemns)
{
    static const char key[] = "configmaps/default/child";
    char uid[MODEL_UID_TEXT_BYTES];
    teardown();
    cluster_init(&c, 3, 1000);
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
    cluster_run(&c, 30000);
    put(0, "configmaps/default/owner", "{}");
    put(0, key, "{}");
    struct store_object owner = existing_object(c.peers[0].core, "configmaps/default/owner");
    model_uid_format(owner.uid, uid);
    delete(0, "configmaps/default/owner");
    cluster_run(&c, 1000);
    cluster_cut(&c, 1, 0, true);
    cluster_cut(&c, 1, 2, true);
    cluster_run(&c, 6000);
    const struct core_request update = {.id = ++c.requests,
                                        .verb = CORE_APPLY,
                                        .key = key,
                                        .body = bytes_of_string("{\"n\":1}"),
                                        .commit = CORE_COMMIT_COORDINATED};
    if (_i == 0)
        cluster_step(&c, 0, &(struct event){.kind = EVENT_REQUEST, .request = update});
    put_child(key, uid);
    cluster_run(&c, 30000);
    ck_assert(cluster_has(&c, 1, key));
    cluster_cut(&c, 1, 0, false);
    cluster_cut(&c, 1, 2, false);
    cluster_run(&c, 30000);
    ck_assert(cluster_has(&c, 0, key) == (_i == 0));
}
END_TEST

START_TEST(dependents_are_deleted_with_their_owner)
{
    put_owner_and_child();
    expect_child(true);
    delete(2, "configmaps/default/owner");
    expect_child(false);
    /* A different owner with the same name. */
    put(0, "configmaps/default/owner", "{\"data\":{\"a\":\"b\"}}");
    expect_child(false);
}
END_TEST

START_TEST(an_unknown_owner_deletes_nothing)
{
    put_child("configmaps/default/child", "00000000-0000-4000-8000-000000000001");
    expect_child(true);
}
END_TEST

START_TEST(orphans_stay_without_an_owner)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    put_owner_and_child();
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = 60,
                                             .verb = CORE_DELETE,
                                             .key = "configmaps/default/owner",
                                             .orphans = true}});
    expect_child(true);
    struct store_object child = existing_object(c.peers[2].core, "configmaps/default/child");
    ck_assert_uint_eq(model_owners_of(child.body, owners), 0);
}
END_TEST

/* Some peer receives the tombstone directly, and is the first to collect some of the dependents. */
START_TEST(a_coordinated_deletion_orphans_its_dependents_through_any_peer)
{
    char uid[MODEL_UID_TEXT_BYTES], key[64];
    const size_t children_count = _i < 3 ? 9 : MANY;
    size_t found = 0;
    put(0, "configmaps/default/owner", "{}");
    struct store_object owner = existing_object(c.peers[0].core, "configmaps/default/owner");
    model_uid_format(owner.uid, uid);
    for (size_t i = 0; i < children_count; i++) {
        TEXT_FORMAT(key, "configmaps/default/child-%zu", i);
        put_child(key, uid);
    }
    cluster_run(&c, 35000);
    cluster_step(&c, (size_t)_i % 3,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = ++c.requests,
                                             .verb = CORE_DELETE,
                                             .commit = CORE_COMMIT_COORDINATED,
                                             .key = "configmaps/default/owner",
                                             .orphans = true}});
    cluster_run(&c, 15000);
    ck_assert(!cluster_has(&c, 0, "configmaps/default/owner"));
    CORE_OBJECTS_FOREACH (object, c.peers[0].core, "configmaps/default/child-")
        ++found;
    ck_assert_uint_eq(found, children_count);
}
END_TEST

/* ---- Terminating namespaces */

static void isolate(size_t peer, bool cut)
{
    for (size_t i = 0; i < 3; i++)
        if (i != peer)
            cluster_cut(&c, peer, i, cut);
}

START_TEST(a_namespace_waits_for_the_finalizers_of_its_objects)
{
    fill(0);
    put(0, "configmaps/lab/kept", "{\"metadata\":{\"finalizers\":[\"a.example/b\"]}}");
    delete(0, NAMESPACE);
    cluster_run(&c, 15000);
    ck_assert_uint_eq(contents(2), 1);
    ck_assert(cluster_has(&c, 2, NAMESPACE));
    put(1, "configmaps/lab/kept", "{\"metadata\":{}}");
    cluster_run(&c, 200);
    for (size_t i = 0; i < 3; i++)
        ck_assert(contents(i) == 0 && !cluster_has(&c, i, NAMESPACE));
}
END_TEST

/* In turn, each peer runs the pod and then dies. It may be the coordinator of any object. */
START_TEST(a_namespace_waits_for_a_stopping_pod_until_its_node_dies)
{
    const size_t host = (size_t)_i, other = (host + 1) % 3;
    c.pods_run = c.pods_linger = true;
    fill(0);
    put(0, "daemonsets.apps/lab/d",
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"DaemonSet\",\"metadata\":{\"name\":\"d\","
        "\"namespace\":\"lab\"},\"spec\":{\"selector\":{\"matchLabels\":{\"a\":\"b\"}},"
        "\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}},\"spec\":{\"containers\":[{"
        "\"name\":\"c\",\"image\":\"i\"}]}}}}");
    cluster_run(&c, 5000);
    ck_assert_uint_eq(c.peers[host].pods_count, 1);
    delete(other, NAMESPACE);
    cluster_run(&c, 5000);
    for (size_t i = 0; i < 3; i++) {
        struct event event = {.kind = EVENT_POD_STATUS,
                              .pod.state = WIRE_ASSIGNMENT_STATE_RELEASED};
        memcpy(event.pod.pod_uid, c.peers[i].pods[0].uid, sizeof(event.pod.pod_uid));
        if (i != host)
            cluster_step(&c, i, &event);
    }
    cluster_run(&c, 20000);
    ck_assert_uint_eq(contents(other), MANY);
    cluster_kill(&c, host);
    cluster_run(&c, 40000);
    ck_assert(contents(other) == 0 && !cluster_has(&c, other, NAMESPACE));
}
END_TEST

START_TEST(a_node_that_finishes_a_deletion_late_spares_the_recreated_namespace)
{
    static const char kept[] = "configmaps/lab/kept", pvc[] = "persistentvolumeclaims/lab/new";
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, kept, "{\"metadata\":{\"finalizers\":[\"a.example/b\"]}}");
    delete(0, NAMESPACE);
    cluster_run(&c, 5000);
    isolate(2, true);
    put(0, kept, "{\"metadata\":{}}");
    cluster_run(&c, 30000);
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, pvc, "{\"metadata\":{\"name\":\"new\",\"namespace\":\"lab\"}}");
    put(2, kept, "{\"metadata\":{}}");
    cluster_run(&c, 30000);
    ck_assert(!cluster_has(&c, 2, NAMESPACE));
    isolate(2, false);
    cluster_run(&c, 60000);
    for (size_t i = 0; i < 3; i++)
        ck_assert(cluster_has(&c, i, NAMESPACE) && cluster_has(&c, i, pvc));
}
END_TEST

#define FINALIZED(own, spec)                                                                       \
    "{\"metadata\":{" own "\"name\":\"lab\"},\"spec\":{\"finalizers\":[" spec "]}}"

/* A Namespace with a client's finalizer, and the update that removes it. */
static const struct {
    const char *before, *after;
} finalized[] = {
    {FINALIZED("", "\"a.example/b\",\"kubernetes\""), FINALIZED("", "")},
    {FINALIZED("\"finalizers\":[\"a.example/b\"],", "\"kubernetes\""), FINALIZED("", "")},
};

static void finalize(size_t peer, const char *body)
{
    cluster_step(&c, peer,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = ++c.requests,
                                             .verb = CORE_REPLACE,
                                             .commit = CORE_COMMIT_COORDINATED,
                                             .allows_minority = true,
                                             .key = NAMESPACE,
                                             .body = {(const uint8_t *)body, strlen(body)}}});
    cluster_run(&c, 30000);
    ck_assert(!cluster_has(&c, peer, NAMESPACE));
}

/* An operator runs on each side of a partition. In the later rounds, the isolated node also finds
 * the namespace empty late. */
START_TEST(a_client_that_finalizes_late_spares_the_recreated_namespace)
{
    static const char kept[] = "configmaps/lab/kept", pvc[] = "persistentvolumeclaims/lab/new";
    put(0, NAMESPACE, finalized[_i % 2].before);
    put(0, kept, _i < 2 ? "{}" : "{\"metadata\":{\"finalizers\":[\"a.example/b\"]}}");
    delete(0, NAMESPACE);
    cluster_run(&c, 5000);
    isolate(2, true);
    if (_i >= 2)
        put(0, kept, "{\"metadata\":{}}");
    cluster_run(&c, 30000);
    finalize(0, finalized[_i % 2].after);
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, pvc, "{\"metadata\":{\"name\":\"new\",\"namespace\":\"lab\"}}");
    if (_i >= 2)
        put(2, kept, "{\"metadata\":{}}");
    cluster_run(&c, 5000);
    finalize(2, finalized[_i % 2].after);
    isolate(2, false);
    cluster_run(&c, 60000);
    for (size_t i = 0; i < 3; i++)
        ck_assert(cluster_has(&c, i, NAMESPACE) && cluster_has(&c, i, pvc));
}
END_TEST

/* The same holds for every kind. The tombstone of the old PVC must not supersede the new one. */
START_TEST(a_finalizer_that_is_removed_late_spares_the_recreated_object)
{
    static const char pvc[] = "persistentvolumeclaims/default/data";
    static const char body[] = "{\"metadata\":{\"name\":\"data\",\"namespace\":\"default\"}}";
    put(0, pvc, "{\"metadata\":{\"finalizers\":[\"a.example/b\"]}}");
    delete(0, pvc);
    cluster_run(&c, 5000);
    isolate(2, true);
    put(0, pvc, body);
    ck_assert(!cluster_has(&c, 0, pvc));
    put(0, pvc, body);
    put(2, pvc, body);
    isolate(2, false);
    cluster_run(&c, 30000);
    for (size_t i = 0; i < 3; i++)
        ck_assert(cluster_has(&c, i, pvc));
}
END_TEST

/* In odd rounds, the tombstone is written by the update that removes a finalizer. */
START_TEST(a_node_that_missed_the_orphaning_spares_the_dependents)
{
    char uid[MODEL_UID_TEXT_BYTES], key[64];
    size_t found = 0;
    put(0, "configmaps/default/owner",
        _i % 2 == 0 ? "{}" : "{\"metadata\":{\"finalizers\":[\"a.example/b\"]}}");
    struct store_object owner = existing_object(c.peers[0].core, "configmaps/default/owner");
    model_uid_format(owner.uid, uid);
    for (size_t i = 0; i < MANY; i++) {
        TEXT_FORMAT(key, "configmaps/default/child-%zu", i);
        put_child(key, uid);
    }
    cluster_run(&c, 35000);
    isolate(2, true);
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = ++c.requests,
                                             .verb = CORE_DELETE,
                                             .key = "configmaps/default/owner",
                                             .orphans = true}});
    if (_i % 2 == 1)
        put(0, "configmaps/default/owner", "{\"metadata\":{}}");
    cluster_run(&c, 250U << _i);
    isolate(2, false);
    cluster_run(&c, 60000);
    CORE_OBJECTS_FOREACH (object, c.peers[0].core, "configmaps/default/child-")
        ++found;
    ck_assert_uint_eq(found, MANY);
}
END_TEST

START_TEST(a_deletion_that_took_days_reaches_every_peer_and_dependent)
{
    static const char key[] = "configmaps/default/owner";
    char uid[MODEL_UID_TEXT_BYTES];
    put(0, key, "{\"metadata\":{\"finalizers\":[\"a.example/b\"]}}");
    struct store_object owner = existing_object(c.peers[0].core, key);
    put_child("configmaps/default/child", model_uid_format(owner.uid, uid));
    delete(0, key);
    cluster_run(&c, 5000);
    for (size_t i = 0; i < 3; i++)
        c.peers[i].wall_ahead_ms = INT64_C(3) * 86400 * 1000;
    cluster_run(&c, 120000);
    put(0, "configmaps/default/recent", "{}");
    isolate(2, true);
    uint64_t request = ++c.requests;
    static const char body[] = "{\"metadata\":{}}";
    cluster_run(&c, 30000);
    cluster_step(&c, (size_t)_i,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = request,
                                             .verb = CORE_REPLACE,
                                             .commit = CORE_COMMIT_COORDINATED,
                                             .ack = CORE_ACK_MAJORITY,
                                             .ack_timeout_ms = 5000,
                                             .key = key,
                                             .body = {(const uint8_t *)body, strlen(body)}}});
    cluster_run(&c, 200);
    ck_assert_int_eq(cluster_response(&c, request)->code, ERROR_NONE);
    ck_assert(!cluster_has(&c, 0, key) && !cluster_has(&c, 1, key));
    isolate(2, false);
    cluster_run(&c, 60000);
    ck_assert(!cluster_has(&c, 2, key));
    expect_child(false);
}
END_TEST

/* ---- Late writes of a node that has missed a re-creation */

#define PVC        "persistentvolumeclaims/lab/data"
#define CONFIG     "configmaps/lab/config"
#define HELD(list) "{\"metadata\":{\"finalizers\":[" list "]}}"
#define RELEASED   "{\"metadata\":{}}"
#define FIRST      "\"a.example/b\""
#define SECOND     "\"a.example/c\""

static void expect_everywhere(const char *key)
{
    for (size_t i = 0; i < 3; i++)
        ck_assert_msg(cluster_has(&c, i, key), "peer %zu lacks %s", i, key);
}

/* Stops a peer without losing its state. */
static struct core *suspend(size_t peer)
{
    struct core *core = c.peers[peer].core;
    c.peers[peer].core = NULL;
    return core;
}

/* Peer 2 has only the mark, and later empties the namespace by itself. In the second round the
 * old PVC has a finalizer. */
START_TEST(a_node_that_empties_a_namespace_late_spares_recreated_objects)
{
    char key[64];
    fill(0);
    put(0, PVC, _i == 0 ? RELEASED : HELD(FIRST));
    cluster_agree(&c, 10000);
    isolate(2, true);
    delete(2, NAMESPACE);
    struct core *suspended = suspend(2);
    delete(0, NAMESPACE);
    cluster_run(&c, 30000);
    if (_i == 1)
        put(0, PVC, RELEASED);
    cluster_run(&c, 10000);
    ck_assert(!cluster_has(&c, 0, NAMESPACE));
    fill(0);
    put(0, PVC, RELEASED);
    c.peers[2].core = suspended;
    cluster_run(&c, 120000);
    if (_i == 1)
        put(2, PVC, RELEASED);
    ck_assert(contents(2) == 0 && !cluster_has(&c, 2, PVC));
    isolate(2, false);
    cluster_run(&c, 60000);
    expect_everywhere(PVC);
    for (int i = 0; i < MANY; i++) {
        TEXT_FORMAT(key, "configmaps/lab/c%d", i);
        expect_everywhere(key);
    }
}
END_TEST

static void delete_in_foreground(size_t peer, const char *key)
{
    cluster_step(
        &c, peer,
        &(struct event){
            .kind = EVENT_REQUEST,
            .request = {.id = ++c.requests, .verb = CORE_DELETE, .key = key, .foreground = true}});
}

START_TEST(a_node_that_collects_late_spares_a_recreated_dependent)
{
    static const char key[] = "configmaps/default/owner";
    char uid[MODEL_UID_TEXT_BYTES], children[MANY][64];
    put(0, key, RELEASED);
    struct store_object owner = existing_object(c.peers[0].core, key);
    model_uid_format(owner.uid, uid);
    for (int i = 0; i < MANY; i++) {
        TEXT_FORMAT(children[i], "configmaps/default/child-%d", i);
        put_child(children[i], uid);
    }
    cluster_agree(&c, 10000);
    isolate(2, true);
    if (_i == 0)
        delete(2, key);
    else
        delete_in_foreground(2, key);
    struct core *suspended = suspend(2);
    delete(0, key);
    cluster_run(&c, 30000);
    for (int i = 0; i < MANY; i++) {
        ck_assert(!cluster_has(&c, 0, children[i]));
        put(0, children[i], RELEASED);
    }
    c.peers[2].core = suspended;
    cluster_run(&c, 120000);
    isolate(2, false);
    cluster_run(&c, 60000);
    for (int i = 0; i < MANY; i++)
        expect_everywhere(children[i]);
}
END_TEST

START_TEST(a_late_update_that_leaves_a_finalizer_spares_the_recreated_object)
{
    const char *key = (const char *[]){NAMESPACE, PVC, CONFIG}[_i];
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, key, HELD(FIRST "," SECOND));
    delete(0, key);
    cluster_run(&c, 5000);
    isolate(2, true);
    put(0, key, FINALIZED("", ""));
    ck_assert(!cluster_has(&c, 0, key));
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, PVC, RELEASED);
    put(0, CONFIG, RELEASED);
    put(2, key, HELD(FIRST));
    put(2, key, RELEASED);
    cluster_run(&c, 30000);
    ck_assert(!cluster_has(&c, 2, key));
    isolate(2, false);
    cluster_run(&c, 60000);
    expect_everywhere(PVC);
    expect_everywhere(CONFIG);
    expect_everywhere(NAMESPACE);
}
END_TEST

/* Two of the three peers lose their coordinator while they propose the tombstone. */
START_TEST(a_tombstone_that_is_proposed_again_spares_the_recreated_namespace)
{
    static const char body[] = FINALIZED("", "");
    const size_t late = (size_t)_i, other = (late + 1) % 3;
    put(0, NAMESPACE, HELD(FIRST));
    delete(0, NAMESPACE);
    cluster_run(&c, 35000);
    isolate(late, true);
    cluster_step(&c, late,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = ++c.requests,
                                             .verb = CORE_REPLACE,
                                             .commit = CORE_COMMIT_COORDINATED,
                                             .allows_minority = true,
                                             .key = NAMESPACE,
                                             .body = {(const uint8_t *)body, strlen(body)}}});
    put(other, NAMESPACE, body);
    ck_assert(!cluster_has(&c, other, NAMESPACE));
    put(other, NAMESPACE, NAMESPACE_BODY);
    put(other, PVC, RELEASED);
    cluster_run(&c, 30000);
    ck_assert(!cluster_has(&c, late, NAMESPACE));
    isolate(late, false);
    cluster_run(&c, 60000);
    expect_everywhere(PVC);
    expect_everywhere(NAMESPACE);
}
END_TEST

/* The other owner is in transit, is a pod that is not stored, or was deleted. */
START_TEST(foreground_deletion_spares_a_dependent_with_an_unknown_owner)
{
    static const char key[] = "configmaps/default/owner", other[] = "configmaps/default/other";
    char uid[MODEL_UID_TEXT_BYTES], other_uid[MODEL_UID_TEXT_BYTES], body[512];
    put(0, key, RELEASED);
    struct store_object owner = existing_object(c.peers[0].core, key);
    model_uid_format(owner.uid, uid);
    isolate(2, true);
    put(2, other, RELEASED);
    owner = existing_object(c.peers[2].core, other);
    TEXT_FORMAT(body,
                "{\"metadata\":{\"namespace\":\"default\",\"ownerReferences\":["
                "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"name\":\"owner\",\"uid\":\"%s\"},"
                "{\"apiVersion\":\"v1\",\"kind\":\"%s\",\"name\":\"other\",\"uid\":\"%s\"}]}}",
                uid, _i == 1 ? "Pod" : "ConfigMap", model_uid_format(owner.uid, other_uid));
    put(0, "configmaps/default/child", body);
    if (_i == 2)
        delete(2, other);
    delete_in_foreground(0, key);
    cluster_run(&c, 30000);
    ck_assert(!cluster_has(&c, 0, key));
    isolate(2, false);
    cluster_run(&c, 60000);
    expect_child(_i != 2);
}
END_TEST

START_TEST(a_mark_is_restored_after_a_later_concurrent_edit)
{
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, PVC, HELD(FIRST));
    isolate(2, true);
    delete(0, PVC);
    cluster_run(&c, 1000);
    put(2, PVC, HELD(SECOND));
    put(2, PVC, HELD(FIRST "," SECOND));
    isolate(2, false);
    cluster_run(&c, 30000);
    expect_everywhere(PVC);
    put(1, PVC, RELEASED);
    ck_assert(!cluster_has(&c, 1, PVC));
}
END_TEST

/* ---- A deletion affects only what its writer has seen */

static void heal(size_t peer)
{
    isolate(peer, false);
    cluster_run(&c, 30000);
}

/* Deletes the object through peer 0, and creates it and the PVC again. */
static void recreate(const char *key)
{
    delete(0, key);
    cluster_run(&c, 15000);
    ck_assert(!cluster_has(&c, 0, key));
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, PVC, RELEASED);
    put(0, CONFIG, RELEASED);
    cluster_run(&c, 1000);
}

START_TEST(a_deletion_through_a_stale_node_spares_the_recreated_object)
{
    const char *key = (const char *[]){NAMESPACE, PVC, CONFIG}[_i];
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, PVC, RELEASED);
    put(0, CONFIG, RELEASED);
    isolate(2, true);
    recreate(key);
    put(2, key, "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}");
    delete(2, key);
    cluster_run(&c, 30000);
    ck_assert(!cluster_has(&c, 2, key));
    heal(2);
    expect_everywhere(NAMESPACE);
    expect_everywhere(PVC);
    expect_everywhere(CONFIG);
}
END_TEST

static struct buf contents_written;

static void do_nothing(void)
{
}

static void note_contents(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++) {
        const struct effect *effect = &effects->items[i];
        if (effect->kind == EFFECT_PERSIST && effect->table == EFFECT_TABLE_OBJECT &&
            !bytes_equal_string(effect->key, NAMESPACE))
            wire_put_encoded(&contents_written, WIRE_MESSAGE_OBJECT, effect->payload);
    }
}

/* Peer 2 has deleted the old Namespace before or after the others created the new one. */
START_TEST(objects_that_arrive_before_their_namespace_are_kept)
{
    put(0, NAMESPACE, NAMESPACE_BODY);
    isolate(2, true);
    if (_i == 0)
        delete(2, NAMESPACE);
    cluster_run(&c, 15000);
    c.step_begins = do_nothing;
    c.step_ended = note_contents;
    recreate(NAMESPACE);
    c.step_begins = NULL;
    c.step_ended = NULL;
    if (_i == 1)
        delete(2, NAMESPACE);
    cluster_step(&c, 2,
                 &(struct event){.kind = EVENT_DATAGRAM,
                                 .node = c.peers[0].node,
                                 .payload = {contents_written.data, contents_written.size_bytes}});
    buf_fini(&contents_written);
    ck_assert(cluster_has(&c, 2, CONFIG) && cluster_has(&c, 2, PVC));
    cluster_run(&c, 30000);
    ck_assert(!cluster_has(&c, 2, NAMESPACE));
    heal(2);
    expect_everywhere(PVC);
    expect_everywhere(CONFIG);
}
END_TEST

/* The deletion orphans, so a plain one must not take its place. */
START_TEST(a_lost_mark_stays_lost_if_it_orphans)
{
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, PVC, HELD(FIRST));
    isolate(2, true);
    cluster_step(
        &c, 0,
        &(struct event){
            .kind = EVENT_REQUEST,
            .request = {.id = ++c.requests, .verb = CORE_DELETE, .key = PVC, .orphans = true}});
    cluster_run(&c, 1000);
    put(2, PVC, HELD(FIRST "," SECOND));
    heal(2);
    put(1, PVC, RELEASED);
    expect_everywhere(PVC);
}
END_TEST

static void put_manifest(size_t peer, const char *key, const char *manifest)
{
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(manifest, strlen(manifest), NULL, NULL, &objects, &issues), 0);
    put(peer, key, objects.items[0].canonical);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

#define JOB(fields)                                                                                \
    "{apiVersion: batch/v1, kind: Job, metadata: {name: once}, spec: {" fields                     \
    "template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}"

START_TEST(an_expired_job_is_not_replaced_by_its_duplicate)
{
    static const char key[] = "jobs.batch/default/once";
    isolate(2, true);
    put_manifest(0, key, JOB(""));
    put_manifest(2, key, JOB("activeDeadlineSeconds: 20, ttlSecondsAfterFinished: 0, "));
    heal(2);
    cluster_run(&c, 60000);
    for (size_t i = 0; i < 3; i++)
        ck_assert(!cluster_has(&c, i, key));
}
END_TEST

START_TEST(the_revisions_of_a_discarded_duplicate_are_collected)
{
    static const char key[] = "deployments.apps/default/web";
    static const char manifest[] =
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: "
        "{matchLabels: {a: b}}, "
        "template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}}";
    size_t count = 0;
    isolate(2, true);
    put_manifest(0, key, manifest);
    put_manifest(2, key, manifest);
    cluster_run(&c, 15000);
    heal(2);
    delete(1, key);
    cluster_run(&c, 15000);
    for (size_t i = 0; i < 3; i++)
        CORE_OBJECTS_FOREACH (object, c.peers[i].core, "replicasets.apps/")
            ++count;
    ck_assert_uint_eq(count, 0);
}
END_TEST

/* The first creation loses to the second. Peer 2 deletes its own before or after it knows both. */
START_TEST(a_deletion_covers_the_concurrent_creations_that_its_writer_knows)
{
    bool knows_both = _i == 1;
    isolate(2, true);
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, PVC, RELEASED);
    put(2, NAMESPACE, NAMESPACE_BODY);
    put(2, CONFIG, RELEASED);
    if (knows_both)
        heal(2);
    delete(2, NAMESPACE);
    cluster_run(&c, 15000);
    heal(2);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_int_eq(cluster_has(&c, i, NAMESPACE), !knows_both);
        ck_assert_int_eq(cluster_has(&c, i, PVC), !knows_both);
        ck_assert(!cluster_has(&c, i, CONFIG));
    }
}
END_TEST

START_TEST(a_discarded_duplicate_releases_no_volume)
{
    static const char key[] = "persistentvolumeclaims/default/data";
    isolate(2, true);
    put(0, key, RELEASED);
    struct store_object lost = existing_object(c.peers[0].core, key);
    put(2, key, RELEASED);
    heal(2);
    delete(1, key);
    cluster_run(&c, 1000);
    for (size_t i = 0; i < 3; i++)
        ck_assert(!cluster_has(&c, i, key) && !core_is_deleted(c.peers[i].core, key, lost.uid));
}
END_TEST

/* Both sides derive the UID of a PVC that never existed before, each in its own Namespace. */
START_TEST(a_stale_statefulset_does_not_share_its_pvc_with_the_recreated_one)
{
    static const char key[] = "statefulsets.apps/lab/db",
                      pvc[] = "persistentvolumeclaims/lab/v-db-0";
    static const char body[] =
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"db\","
        "\"namespace\":\"lab\"},\"spec\":{\"selector\":{\"matchLabels\":{\"a\":\"b\"}},"
        "\"template\":"
        "{\"metadata\":{\"labels\":{\"a\":\"b\"}},\"spec\":{\"containers\":[{\"name\":\"c\","
        "\"image\":\"i\"}]}},\"volumeClaimTemplates\":[{\"metadata\":{\"name\":\"v\"},\"spec\":{"
        "\"accessModes\":[\"ReadWriteOnce\"],\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}]}"
        "}";
    struct model_objects set;
    struct model_issues issues;
    ck_assert_int_eq(model_load(body, strlen(body), NULL, NULL, &set, &issues), 0);
    put(0, NAMESPACE, NAMESPACE_BODY);
    isolate(2, true);
    recreate(NAMESPACE);
    put(0, key, set.items[0].canonical);
    put(2, key, set.items[0].canonical);
    cluster_run(&c, 30000);
    struct store_object kept = existing_object(c.peers[0].core, pvc);
    ck_assert(cluster_has(&c, 2, pvc));
    delete(2, NAMESPACE);
    cluster_run(&c, 30000);
    heal(2);
    expect_everywhere(key);
    ck_assert(!core_is_deleted(c.peers[0].core, pvc, kept.uid));
    model_objects_fini(&set);
    model_issues_fini(&issues);
}
END_TEST

/* A Lease is judged by the time of its last renewal. */
START_TEST(a_lease_ends_with_its_namespace_and_not_with_an_earlier_one)
{
    const struct bytes name = bytes_of_string("lab");
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, CONFIG, HELD(FIRST));
    isolate(2, true);
    delete(0, NAMESPACE);
    cluster_run(&c, 15000);
    wall_ms_t while_terminating_wall_ms = cluster_now(&c, 0).wall_ms;
    cluster_run(&c, 1000);
    put(0, CONFIG, RELEASED);
    cluster_run(&c, 5000);
    put(0, NAMESPACE, NAMESPACE_BODY);
    wall_ms_t recreated_wall_ms = cluster_now(&c, 0).wall_ms;
    ck_assert(core_outlived_namespace(c.peers[0].core, name, while_terminating_wall_ms));
    put(2, CONFIG, RELEASED);
    delete(2, NAMESPACE);
    cluster_run(&c, 15000);
    heal(2);
    ck_assert(!core_outlived_namespace(c.peers[0].core, name, recreated_wall_ms));
}
END_TEST

/* ---- The stored status of an object */

#define SUBJECT      "configmaps/default/subject"
#define STATUS(text) "{\"object\":\"" SUBJECT "\",\"status\":{\"message\":\"" text "\"}}"

static void put_subject(size_t peer, char ret_status_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    put(peer, SUBJECT, "{\"data\":{\"a\":\"first\"}}");
    struct store_object subject = existing_object(c.peers[peer].core, SUBJECT);
    ck_assert(model_status_key_of(SUBJECT, subject.uid, ret_status_key));
}

static bool count_version(void *context, const struct store_object *object, bool lost)
{
    return count(context, object);
}

START_TEST(later_status_writes_do_not_undo_an_edit_and_leave_no_history)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    size_t versions_count = 0;
    put_subject(0, key);
    cluster_agree(&c, 10000);
    isolate(2, true);
    put(2, SUBJECT, "{\"data\":{\"a\":\"edited\"}}");
    put(2, key, STATUS("one"));
    put(0, key, STATUS("two"));
    put(0, key, STATUS("three"));
    isolate(2, false);
    cluster_agree(&c, 30000);
    struct store_object subject = existing_object(c.peers[0].core, SUBJECT);
    ck_assert_uint_eq(subject.body.size_bytes, strlen("{\"data\":{\"a\":\"edited\"}}"));
    core_each_version(c.peers[0].core, key, count_version, &versions_count);
    ck_assert_uint_le(versions_count, 1); /* Only the concurrently created one. */
}
END_TEST

START_TEST(a_status_written_during_the_deletion_of_its_object_is_deleted)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    put_subject(0, key);
    cluster_agree(&c, 10000);
    isolate(2, true);
    delete(0, SUBJECT);
    cluster_run(&c, 1000);
    put(2, key, STATUS("late"));
    isolate(2, false);
    cluster_run(&c, 30000);
    for (size_t i = 0; i < 3; i++)
        ck_assert(!cluster_has(&c, i, key));
}
END_TEST

START_TEST(a_status_whose_object_has_not_arrived_is_kept)
{
    static const char key[] = "status/default/00000000-0000-4000-8000-000000000001";
    put(0, key, STATUS("early"));
    cluster_run(&c, 15000);
    ck_assert(cluster_has(&c, 1, key));
}
END_TEST

/* ---- Custom objects */

#define DEFINITION(plural) "customresourcedefinitions.apiextensions.k8s.io//" plural ".example.com"
#define WIDGETS            DEFINITION("widgets")
#define WIDGET(name)       "custom:Widget.example.com/lab/" name
#define DEFINITION_BODY                                                                            \
    "{\"metadata\":{},\"spec\":{\"group\":\"example.com\",\"names\":{\"kind\":\"Widget\"}}}"

static void put_widget_of(size_t peer, const char *key, const char *definition_key,
                          const uint8_t definition_uid[static 16], const char *metadata)
{
    char uid[MODEL_UID_TEXT_BYTES], body[200];
    TEXT_FORMAT(body, "{\"metadata\":{%s},\"shoal\":{\"definition\":\"%s\",\"uid\":\"%s\"}}",
                metadata, strrchr(definition_key, '/') + 1, model_uid_format(definition_uid, uid));
    put(peer, key, body);
}

/* Like the API server, records the definition that the peer has. */
static void put_widget(size_t peer, const char *key, const char *definition_key,
                       const char *metadata)
{
    struct store_object definition = existing_object(c.peers[peer].core, definition_key);
    put_widget_of(peer, key, definition_key, definition.uid, metadata);
}

static void cut_off_last_peer(bool is_cut)
{
    cluster_cut(&c, 2, 0, is_cut);
    cluster_cut(&c, 2, 1, is_cut);
}

static void expect_on_all_peers(const char *key, bool exists)
{
    for (size_t peer = 0; peer < 3; peer++)
        ck_assert_msg(cluster_has(&c, peer, key) == exists, "%s on peer %zu", key, peer);
}

static void delete_definition(size_t peer, const char *key)
{
    delete(peer, key);
    cluster_run(&c, 10000);
    ck_assert(!cluster_has(&c, peer, key));
}

static void reconnect_last_peer(void)
{
    cut_off_last_peer(false);
    cluster_agree(&c, 60000);
    cluster_run(&c, 10000);
}

/* One object belongs to another definition of the same name, which has not arrived. */
START_TEST(a_definition_deletes_only_the_objects_that_it_admitted)
{
    put_widget_of(1, WIDGET("foreign"), WIDGETS, (const uint8_t[16]){1}, "");
    put(0, WIDGETS, DEFINITION_BODY);
    put_widget(0, WIDGET("own"), WIDGETS, "");
    cluster_agree(&c, 10000);
    cut_off_last_peer(true);
    put_widget(2, WIDGET("unseen"), WIDGETS, "");
    delete_definition(0, WIDGETS);
    reconnect_last_peer();
    expect_on_all_peers(WIDGET("own"), false);
    expect_on_all_peers(WIDGET("unseen"), false);
    expect_on_all_peers(WIDGET("foreign"), true);
}
END_TEST

enum { RECREATED, RECREATED_WITH_CLOCK_AHEAD, RECREATED_LATER, STILL_TERMINATING, STALE_CASES };

/* The last peer has missed the deletion, and records the UID of the deleted definition. */
START_TEST(an_object_outlives_an_earlier_deletion_of_its_definition)
{
    put(0, WIDGETS, DEFINITION_BODY);
    if (_i == STILL_TERMINATING)
        put_widget(0, WIDGET("held"), WIDGETS, "\"finalizers\":[\"example.com/hold\"]");
    cluster_agree(&c, 10000);
    cut_off_last_peer(true);
    if (_i == RECREATED_WITH_CLOCK_AHEAD)
        c.peers[0].wall_ahead_ms = c.peers[1].wall_ahead_ms = 15000;
    delete(0, WIDGETS);
    cluster_run(&c, 10000);
    if (_i <= RECREATED_WITH_CLOCK_AHEAD)
        put(0, WIDGETS, DEFINITION_BODY);
    put_widget(2, WIDGET("new"), WIDGETS, "");
    reconnect_last_peer();
    if (_i == STILL_TERMINATING) {
        put_widget(0, WIDGET("held"), WIDGETS, "");
        cluster_run(&c, 10000);
    }
    expect_on_all_peers(WIDGETS, _i <= RECREATED_WITH_CLOCK_AHEAD);
    put(0, WIDGETS, DEFINITION_BODY);
    cluster_run(&c, 10000);
    expect_on_all_peers(WIDGET("new"), true);
    /* It now belongs to the new definition. */
    delete_definition(1, WIDGETS);
    expect_on_all_peers(WIDGET("new"), false);
}
END_TEST

START_TEST(an_object_without_a_definition_does_not_hold_its_namespace)
{
    put(0, NAMESPACE, NAMESPACE_BODY);
    put(0, WIDGETS, DEFINITION_BODY);
    cluster_agree(&c, 10000);
    cut_off_last_peer(true);
    delete_definition(0, WIDGETS);
    put_widget(2, WIDGET("new"), WIDGETS, "\"finalizers\":[\"example.com/hold\"]");
    reconnect_last_peer();
    expect_on_all_peers(WIDGET("new"), true);
    delete(0, NAMESPACE);
    cluster_run(&c, 15000);
    expect_on_all_peers(WIDGET("new"), false);
    expect_on_all_peers(NAMESPACE, false);
}
END_TEST

/* Both sides of a partition define the kind, under the same name or under different ones. */
START_TEST(the_objects_of_concurrent_definitions_stay_until_theirs_is_deleted)
{
    const char *other = _i == 0 ? WIDGETS : DEFINITION("copies");
    cut_off_last_peer(true);
    put(0, WIDGETS, DEFINITION_BODY);
    put(2, other, DEFINITION_BODY);
    put_widget(0, WIDGET("a"), WIDGETS, "");
    put_widget(2, WIDGET("b"), other, "");
    reconnect_last_peer();
    expect_on_all_peers(WIDGET("a"), true);
    expect_on_all_peers(WIDGET("b"), true);
    delete_definition(1, WIDGETS);
    expect_on_all_peers(WIDGET("a"), false);
    expect_on_all_peers(WIDGET("b"), _i == 1);
}
END_TEST

START_TEST(a_deletion_spares_the_objects_of_a_definition_that_it_has_not_seen)
{
    cut_off_last_peer(true);
    put(2, WIDGETS, DEFINITION_BODY);
    put_widget(2, WIDGET("b"), WIDGETS, "");
    put(0, WIDGETS, DEFINITION_BODY);
    delete_definition(0, WIDGETS);
    reconnect_last_peer();
    expect_on_all_peers(WIDGETS, true);
    expect_on_all_peers(WIDGET("b"), true);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/garbage_collection");
    TCase *tcase = tcase_create("garbage_collection");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_namespace_is_emptied_even_if_the_deleting_peer_fails);
    tcase_add_test(tcase, concurrently_created_objects_are_deleted_too);
    tcase_add_test(tcase, a_recreated_namespace_keeps_new_objects);
    tcase_add_test(tcase, a_recreated_namespace_keeps_new_objects_after_clocks_were_ahead);
    tcase_add_test(tcase, dependents_are_deleted_with_their_owner);
    tcase_add_test(tcase, an_unknown_owner_deletes_nothing);
    tcase_add_test(tcase, orphans_stay_without_an_owner);
    tcase_add_test(tcase, later_status_writes_do_not_undo_an_edit_and_leave_no_history);
    tcase_add_test(tcase, a_status_written_during_the_deletion_of_its_object_is_deleted);
    tcase_add_test(tcase, a_status_whose_object_has_not_arrived_is_kept);
    tcase_add_loop_test(tcase, a_namespace_waits_for_a_stopping_pod_until_its_node_dies, 0, 3);
    tcase_add_test(tcase, a_namespace_waits_for_the_finalizers_of_its_objects);
    tcase_add_test(tcase, a_node_that_finishes_a_deletion_late_spares_the_recreated_namespace);
    tcase_add_loop_test(tcase, a_client_that_finalizes_late_spares_the_recreated_namespace, 0, 4);
    tcase_add_loop_test(tcase, a_coordinated_deletion_orphans_its_dependents_through_any_peer, 0,
                        6);
    tcase_add_test(tcase, a_finalizer_that_is_removed_late_spares_the_recreated_object);
    tcase_add_loop_test(tcase, a_deletion_that_took_days_reaches_every_peer_and_dependent, 0, 2);
    tcase_add_loop_test(tcase, a_node_that_missed_the_orphaning_spares_the_dependents, 0, 5);
    tcase_add_loop_test(tcase, a_node_that_empties_a_namespace_late_spares_recreated_objects, 0, 2);
    tcase_add_loop_test(tcase, a_node_that_collects_late_spares_a_recreated_dependent, 0, 2);
    tcase_add_loop_test(tcase, a_late_update_that_leaves_a_finalizer_spares_the_recreated_object, 0,
                        3);
    tcase_add_loop_test(tcase, a_tombstone_that_is_proposed_again_spares_the_recreated_namespace, 0,
                        3);
    tcase_add_loop_test(tcase, foreground_deletion_spares_a_dependent_with_an_unknown_owner, 0, 3);
    tcase_add_test(tcase, a_mark_is_restored_after_a_later_concurrent_edit);
    tcase_add_loop_test(tcase, a_deletion_through_a_stale_node_spares_the_recreated_object, 0, 3);
    tcase_add_loop_test(tcase, objects_that_arrive_before_their_namespace_are_kept, 0, 2);
    tcase_add_loop_test(tcase, a_deletion_covers_the_concurrent_creations_that_its_writer_knows, 0,
                        2);
    tcase_add_loop_test(tcase, a_minority_collects_nothing_that_its_own_apply_condemns, 0, 2);
    tcase_add_test(tcase, a_lost_mark_stays_lost_if_it_orphans);
    tcase_add_test(tcase, an_expired_job_is_not_replaced_by_its_duplicate);
    tcase_add_test(tcase, the_revisions_of_a_discarded_duplicate_are_collected);
    tcase_add_test(tcase, a_discarded_duplicate_releases_no_volume);
    tcase_add_test(tcase, a_stale_statefulset_does_not_share_its_pvc_with_the_recreated_one);
    tcase_add_test(tcase, a_lease_ends_with_its_namespace_and_not_with_an_earlier_one);
    tcase_add_test(tcase, a_definition_deletes_only_the_objects_that_it_admitted);
    tcase_add_loop_test(tcase, an_object_outlives_an_earlier_deletion_of_its_definition, 0,
                        STALE_CASES);
    tcase_add_test(tcase, an_object_without_a_definition_does_not_hold_its_namespace);
    tcase_add_loop_test(tcase, the_objects_of_concurrent_definitions_stay_until_theirs_is_deleted,
                        0, 2);
    tcase_add_test(tcase, a_deletion_spares_the_objects_of_a_definition_that_it_has_not_seen);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
