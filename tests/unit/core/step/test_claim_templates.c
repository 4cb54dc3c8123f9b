/* Tests the creation and retention of a StatefulSet's PersistentVolumeClaims. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define SET       "statefulsets.apps/default/db"
#define CLAIM(of) "persistentvolumeclaims/default/data-" of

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
}

static void delete(size_t peer, const char *key)
{
    cluster_write(&c, peer, CORE_DELETE, key, "", CORE_ACK_LOCAL, 0);
}

/* No node is named "none", so the StatefulSet gets no pods. */
static void put_named_set(size_t peer, const char *namespace_name, const char *name,
                          const char *volume, unsigned replicas, const char *retention)
{
    char key[256], body[1024];
    TEXT_FORMAT(key, "statefulsets.apps/%s/%s", namespace_name, name);
    TEXT_FORMAT(
        body,
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"%s\","
        "\"namespace\":\"%s\"},\"spec\":{\"persistentVolumeClaimRetentionPolicy\":{%s},"
        "\"replicas\":%u,\"selector\":{\"matchLabels\":{\"app\":\"db\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"db\"}},\"spec\":{\"containers\":[{\"image\":\"db\","
        "\"name\":\"main\"}],\"nodeSelector\":{\"kubernetes.io/hostname\":\"none\"}}},"
        "\"volumeClaimTemplates\":[{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\","
        "\"metadata\":{\"name\":\"%s\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"
        "\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}]}}",
        name, namespace_name, retention, replicas, volume);
    put(peer, key, body);
}

static void put_set(size_t peer, unsigned replicas, const char *retention)
{
    put_named_set(peer, "default", "db", "data", replicas, retention);
}

static void expect_claims(const char *expected)
{
    cluster_run(&c, 6000);
    for (size_t i = 0; i < 3; i++) {
        char names[256] = "";
        CORE_OBJECTS_FOREACH (object, c.peers[i].core, "persistentvolumeclaims/") {
            (void)strcat(names, strrchr(object->key, '/') + strlen("/data-"));
            (void)strcat(names, " ");
        }
        ck_assert_str_eq(names, expected);
    }
}

static void uid_of(const char *key, uint8_t ret_uid[static 16])
{
    struct store_object object = existing_object(c.peers[1].core, key);
    memcpy(ret_uid, object.uid, 16);
}

START_TEST(claims_outlive_replicas_and_their_statefulset)
{
    uint8_t first[16], later[16];
    put_set(0, 2, "");
    expect_claims("db-0 db-1 ");
    uid_of(CLAIM("db-0"), first);
    put_set(1, 1, "");
    expect_claims("db-0 db-1 ");
    delete(2, SET);
    expect_claims("db-0 db-1 ");
    put_set(2, 3, "");
    expect_claims("db-0 db-1 db-2 ");
    uid_of(CLAIM("db-0"), later);
    ck_assert_mem_eq(first, later, sizeof(first));
    delete(0, CLAIM("db-0")); /* The replica gets a new, empty claim. */
    expect_claims("db-0 db-1 db-2 ");
    uid_of(CLAIM("db-0"), later);
    ck_assert_mem_ne(first, later, sizeof(first));
}
END_TEST

START_TEST(when_deleted_policy_deletes_claims)
{
    put_set(0, 2, "\"whenDeleted\":\"Delete\"");
    expect_claims("db-0 db-1 ");
    put_set(1, 1, "\"whenDeleted\":\"Delete\"");
    expect_claims("db-0 db-1 ");
    delete(2, SET);
    expect_claims("");
    put_set(0, 1, "\"whenDeleted\":\"Delete\"");
    expect_claims("db-0 ");
    put_set(0, 1, "\"whenDeleted\":\"Retain\""); /* The policy changes back. */
    expect_claims("db-0 ");
    delete(0, SET);
    expect_claims("db-0 ");
}
END_TEST

START_TEST(when_scaled_policy_deletes_claims)
{
    put(0, CLAIM("db-7"), "{\"metadata\":{\"name\":\"data-db-7\",\"namespace\":\"default\"}}");
    put_set(0, 3, "\"whenScaled\":\"Delete\"");
    expect_claims("db-0 db-1 db-2 db-7 ");
    put_set(2, 1, "\"whenScaled\":\"Delete\"");
    expect_claims("db-0 db-7 "); /* The StatefulSet did not create that claim. */
    delete(1, SET);
    expect_claims("db-0 db-7 ");
}
END_TEST

/* Claims are created immediately, even if the StatefulSet's timestamp is in the future. */
START_TEST(a_clock_that_was_ahead_delays_no_claims)
{
    c.peers[0].wall_ahead_ms = 600000;
    put_set(0, 2, "");
    c.peers[0].wall_ahead_ms = 0;
    expect_claims("db-0 db-1 ");
}
END_TEST

START_TEST(user_created_claims_are_kept)
{
    uint8_t first[16], later[16];
    put(1, CLAIM("db-0"), "{\"metadata\":{\"name\":\"data-db-0\",\"namespace\":\"default\"}}");
    put_set(1, 1, "");
    uid_of(CLAIM("db-0"), first);
    expect_claims("db-0 ");
    uid_of(CLAIM("db-0"), later);
    ck_assert_mem_eq(first, later, sizeof(first));
}
END_TEST

/* Wagner's generalized birthday attack finds such names in seconds. */
#define FORGED_VOLUME "aaaakjoaaaauohaaaaaqmcoaaaaomcbaaaarkkpaaaazkfcaaaaraaa"
#define FORGED_SET    "aaaaaaaaaaaamgeaaaazlgaaaaaoaaaaaaaaaaaaaa"

/* The UID names the volume, so equal UIDs would share their data. */
START_TEST(keys_with_the_same_hash_get_different_uids)
{
    const char *own = CLAIM("db-0");
    const char *forged = "persistentvolumeclaims/evil/" FORGED_VOLUME "-" FORGED_SET "-0";
    uint8_t own_uid[16], forged_uid[16];
    ck_assert_uint_eq(hash64(own, strlen(own), 0), hash64(forged, strlen(forged), 0));
    put_set(0, 1, "");
    cluster_run(&c, 6000);
    put_named_set(0, "evil", FORGED_SET, FORGED_VOLUME, 1, "");
    cluster_run(&c, 6000);
    uid_of(own, own_uid);
    uid_of(forged, forged_uid);
    ck_assert_mem_ne(own_uid, forged_uid, sizeof(own_uid));
}
END_TEST

/* ---- whenScaled */

static void setup_with_pods(void)
{
    setup();
    c.pods_run = true;
    cluster_run(&c, 15000);
}

/* Writes through the coordinator, as the API does. Takes ownership of `document`. */
static void put_json(size_t peer, const char *key, json_t *document)
{
    struct error error = ERROR_INIT;
    char *body = NULL;
    size_t size_bytes = 0;
    ck_assert_msg(model_canonicalize(document, &body, &size_bytes, &error) == 0, "%s",
                  error.message);
    const struct core_request request = {.id = ++c.requests,
                                         .verb = CORE_APPLY,
                                         .key = key,
                                         .body = {(const uint8_t *)body, size_bytes},
                                         .commit = CORE_COMMIT_COORDINATED};
    cluster_step(&c, peer, &(struct event){.kind = EVENT_REQUEST, .request = request});
    mem_free(body);
    json_decref(document);
}

static json_t *get_json(const char *key)
{
    struct store_object object = existing_object(c.peers[0].core, key);
    return model_body_parse(object.body);
}

static json_t *pod_spec(void)
{
    return json_pack("{s:[{s:s, s:s}]}", "containers", "name", "main", "image", "db:1");
}

static json_t *claim(const char *name)
{
    return json_pack("{s:s, s:s, s:{s:s, s:{s:s}}, s:{s:[s], s:{s:{s:s}}}}", "apiVersion", "v1",
                     "kind", "PersistentVolumeClaim", "metadata", "name", name, "labels", "app",
                     "db", "spec", "accessModes", "ReadWriteOnce", "resources", "requests",
                     "storage", "1Mi");
}

static json_t *set_json(int start, int replicas, const char *when_scaled)
{
    return json_pack("{s:s, s:s, s:{s:s}, s:{s:{s:i}, s:i, s:{s:s}, s:{s:{s:s}},"
                     " s:{s:{s:{s:s}}, s:o}, s:[o]}}",
                     "apiVersion", "apps/v1", "kind", "StatefulSet", "metadata", "name", "db",
                     "spec", "ordinals", "start", start, "replicas", replicas,
                     "persistentVolumeClaimRetentionPolicy", "whenScaled", when_scaled, "selector",
                     "matchLabels", "app", "db", "template", "metadata", "labels", "app", "db",
                     "spec", pod_spec(), "volumeClaimTemplates", claim("data"));
}

static void submit_scale(size_t peer, int start, int replicas, const char *when_scaled)
{
    put_json(peer, SET, set_json(start, replicas, when_scaled));
}

static void scale(size_t peer, int replicas, const char *when_scaled)
{
    submit_scale(peer, 0, replicas, when_scaled);
    cluster_run(&c, 10000);
}

START_TEST(retained_claims_survive_a_change_of_the_policy)
{
    scale(0, 3, _i == 0 ? "Retain" : "Delete");
    scale(1, 2, "Retain");
    scale(2, 2, "Delete");
    expect_claims("db-0 db-1 db-2 ");
    scale(0, 1, "Delete");
    expect_claims("db-0 db-2 ");
    scale(0, 3, "Delete"); /* A replica uses the retained claim again. */
    scale(0, 1, "Delete");
    expect_claims("db-0 ");
}
END_TEST

START_TEST(one_write_changes_the_policy_and_the_replicas)
{
    scale(0, 4, "Retain");
    scale(0, 3, "Retain");
    scale((size_t)_i, 1, "Delete");
    expect_claims("db-0 db-3 ");
}
END_TEST

START_TEST(claims_of_an_earlier_set_are_kept)
{
    scale(0, 3, "Delete");
    delete(0, SET);
    cluster_run(&c, 10000);
    scale(0, 1, "Delete");
    expect_claims("db-0 db-1 db-2 ");
}
END_TEST

START_TEST(a_restored_claim_is_kept)
{
    scale(0, 2, "Delete");
    json_t *backup = get_json(CLAIM("db-1"));
    scale(0, 1, "Delete");
    expect_claims("db-0 ");
    put_json(0, CLAIM("db-1"), backup);
    put_json(0, CLAIM("db-9"), claim("data-db-9"));
    cluster_run(&c, 1000);
    delete(0, CLAIM("db-9")); /* Makes the controller run without a new generation. */
    expect_claims("db-0 db-1 ");
}
END_TEST

START_TEST(a_new_start_ordinal_deletes_only_the_claims_of_removed_replicas)
{
    scale(0, 3, "Retain");
    submit_scale(0, 1, 2, "Retain");
    cluster_run(&c, 10000);
    submit_scale(0, 2, 2, "Delete");
    cluster_run(&c, 10000);
    expect_claims("db-0 db-2 db-3 ");
}
END_TEST

START_TEST(an_autoscaler_deletes_only_the_claims_of_removed_replicas)
{
    scale(0, 3, "Retain");
    scale(0, 2, "Retain");
    scale(0, 2, "Delete");
    put_json(0, "horizontalpodautoscalers.autoscaling/default/db",
             json_pack("{s:s, s:s, s:{s:s}, s:{s:i, s:{s:s, s:s, s:s}}}", "apiVersion",
                       "autoscaling/v2", "kind", "HorizontalPodAutoscaler", "metadata", "name",
                       "db", "spec", "maxReplicas", 1, "scaleTargetRef", "apiVersion", "apps/v1",
                       "kind", "StatefulSet", "name", "db"));
    cluster_run(&c, 30000);
    expect_claims("db-0 db-2 ");
}
END_TEST

START_TEST(a_set_deletes_only_the_claims_of_pods_that_it_adopted)
{
    const struct core_request orphan = {
        .id = ++c.requests, .verb = CORE_DELETE, .key = SET, .orphans = true};
    scale(0, 3, "Retain");
    scale(0, 2, "Retain");
    cluster_step(&c, 0, &(struct event){.kind = EVENT_REQUEST, .request = orphan});
    put_json(0, "pods/default/db-2",
             json_pack("{s:s, s:s, s:{s:s}, s:o}", "apiVersion", "v1", "kind", "Pod", "metadata",
                       "name", "db-2", "spec", pod_spec()));
    cluster_run(&c, 10000);
    scale((size_t)_i, 1, "Delete");
    delete(0, "pods/default/db-2");
    expect_claims("db-0 db-2 ");
}
END_TEST

START_TEST(claims_of_a_set_with_a_longer_name_are_kept)
{
    put_json(0, CLAIM("db-x-1"), claim("data-db-x-1"));
    scale(0, 2, "Delete");
    scale(0, 1, "Delete");
    expect_claims("db-0 db-x-1 ");
}
END_TEST

static void isolate(size_t peer, bool is_cut)
{
    cluster_cut(&c, peer, (peer + 1) % 3, is_cut);
    cluster_cut(&c, peer, (peer + 2) % 3, is_cut);
}

/* Each node is absent in one iteration, so one of them is the coordinator. */
START_TEST(a_node_that_missed_the_retention_deletes_nothing)
{
    const size_t absent = (size_t)_i, other = (absent + 1) % 3;
    put_set(0, 3, "\"whenScaled\":\"Delete\"");
    expect_claims("db-0 db-1 db-2 ");
    isolate(absent, true);
    put_set(other, 2, "\"whenScaled\":\"Retain\"");
    cluster_run(&c, 10000);
    put_set(other, 2, "\"whenScaled\":\"Delete\"");
    cluster_run(&c, 10000);
    delete(other, CLAIM("db-1")); /* It has no pod, so the set marks it only if it creates it. */
    cluster_run(&c, 10000);
    ck_assert(cluster_has(&c, other, CLAIM("db-1")));
    put_set(other, 1, "\"whenScaled\":\"Delete\"");
    cluster_run(&c, 10000);
    ck_assert(!cluster_has(&c, other, CLAIM("db-1")));
    isolate(absent, false);
    cluster_agree(&c, 120000);
    expect_claims("db-0 db-2 ");
}
END_TEST

START_TEST(a_mark_does_not_replace_a_concurrent_write)
{
    scale(0, 1, "Retain");
    json_t *edited = get_json(CLAIM("db-0"));
    json_object_set_new(field_at(edited, "metadata.labels"), "tier", json_string("gold"));
    put_json((size_t)_i % 3, CLAIM("db-0"), edited);
    scale((size_t)_i / 3, 1, "Delete");
    json_auto_t *stored = get_json(CLAIM("db-0"));
    ck_assert_str_eq(field_text(stored, "metadata.labels.tier"), "gold");
    ck_assert_uint_eq(c.peers[0].pods_stopped + c.peers[1].pods_stopped + c.peers[2].pods_stopped,
                      0);
}
END_TEST

/* No pod of this template starts, and the running ones stay. */
static void scale_stuck(int start, int replicas, const char *when)
{
    json_t *set = set_json(start, replicas, "Retain");
    json_object_set_new(field_at(set, "spec.persistentVolumeClaimRetentionPolicy"), when,
                        json_string("Delete"));
    json_object_set_new(field_at(set, "spec"), "updateStrategy",
                        json_pack("{s:s}", "type", "OnDelete"));
    json_object_set_new(field_at(set, "spec.template.spec"), "nodeSelector",
                        json_pack("{s:s}", "kubernetes.io/hostname", "none"));
    put_json(0, SET, set);
    cluster_run(&c, 10000);
}

START_TEST(a_retained_claim_survives_a_replica_that_never_starts)
{
    scale(0, 3, "Retain");
    scale(0, 1, "Retain");
    scale_stuck(0, 4, "whenScaled");
    scale_stuck(0, 5, "whenScaled");
    expect_claims("db-0 db-1 db-2 db-3 db-4 ");
    scale_stuck(0, 1, "whenScaled");
    expect_claims("db-0 db-1 db-2 "); /* The other two were created under that policy. */
}
END_TEST

START_TEST(a_retained_claim_survives_a_mistaken_start_ordinal)
{
    scale(0, 2, "Retain");
    delete(0, SET);
    cluster_run(&c, 10000);
    scale_stuck(0, 2, "whenScaled");
    scale_stuck(5, 1, "whenScaled");
    expect_claims("db-0 db-1 db-5 ");
}
END_TEST

START_TEST(a_retained_claim_survives_a_set_that_never_used_it)
{
    scale(0, 2, "Retain");
    scale(0, 1, "Retain");
    scale_stuck(0, 3, "whenDeleted");
    delete(0, SET);
    expect_claims("db-1 ");
}
END_TEST

START_TEST(retain_also_protects_the_claims_of_removed_replicas)
{
    scale(0, 2, "Retain");
    scale_stuck(0, 2, "whenDeleted");
    scale_stuck(0, 1, "whenDeleted");
    scale(0, 1, "Retain");
    delete(0, SET);
    expect_claims("db-0 db-1 ");
}
END_TEST

START_TEST(a_claim_with_another_owner_is_kept)
{
    const char *key = "configmaps/default/keep";
    struct model_key parsed;
    scale(0, 2, "Delete");
    put_json(0, key,
             json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "v1", "kind", "ConfigMap", "metadata",
                       "name", "keep"));
    cluster_run(&c, 1000);
    const struct store_object *owner = core_get(c.peers[0].core, key);
    ck_assert(owner != NULL && model_key_parse(key, &parsed));
    json_t *pvc = get_json(CLAIM("db-1"));
    json_object_set_new(field_at(pvc, "metadata"), "ownerReferences",
                        json_pack("[o]", model_owner_reference(&parsed, owner->uid)));
    put_json(0, CLAIM("db-1"), pvc);
    cluster_run(&c, 1000);
    scale(0, 1, "Delete");
    expect_claims("db-0 db-1 ");
}
END_TEST

START_TEST(the_claim_of_a_pod_outside_the_set_is_kept)
{
    scale(0, 2, "Delete");
    put_json(0, "pods/default/db-1",
             json_pack("{s:s, s:s, s:{s:s}, s:o}", "apiVersion", "v1", "kind", "Pod", "metadata",
                       "name", "db-1", "spec", pod_spec()));
    cluster_run(&c, 10000);
    scale(0, 1, "Delete");
    delete(0, "pods/default/db-1");
    expect_claims("db-0 db-1 ");
}
END_TEST

/* A plain apply, which a node accepts without a majority. */
static void scale_locally(size_t peer, int replicas, const char *when_scaled)
{
    json_auto_t *set = set_json(0, replicas, when_scaled);
    struct error error = ERROR_INIT;
    MEM_AUTO char *body = NULL;
    size_t size_bytes = 0;
    ck_assert_int_eq(model_canonicalize(set, &body, &size_bytes, &error), 0);
    put(peer, SET, body);
}

START_TEST(a_scale_down_that_loses_to_the_majority_deletes_nothing)
{
    const size_t absent = (size_t)_i, other = (absent + 1) % 3;
    uint8_t first[16], later[16];
    scale(0, 2, "Delete");
    uid_of(CLAIM("db-1"), first);
    isolate(absent, true);
    cluster_run(&c, 30000);
    scale(other, 2, "Retain");
    scale_locally(absent, 1, "Delete");
    cluster_run(&c, 30000);
    isolate(absent, false);
    cluster_agree(&c, 120000);
    expect_claims("db-0 db-1 ");
    uid_of(CLAIM("db-1"), later);
    ck_assert_mem_eq(first, later, sizeof(first));
    json_auto_t *pvc = get_json(CLAIM("db-1"));
    ck_assert_ptr_null(field_at(pvc, "metadata.deletionTimestamp"));
}
END_TEST

/* Both sides of the partition count generations, and the node has not noticed it yet. */
START_TEST(a_mark_of_a_version_that_lost_deletes_nothing)
{
    const size_t absent = (size_t)_i, other = (absent + 1) % 3;
    put_set(0, 3, "\"whenScaled\":\"Delete\"");
    expect_claims("db-0 db-1 db-2 ");
    isolate(absent, true);
    put_set(absent, 3, "\"whenDeleted\":\"Retain\",\"whenScaled\":\"Delete\"");
    cluster_run(&c, 30000);
    put_set(other, 2, "\"whenScaled\":\"Retain\"");
    cluster_run(&c, 10000);
    put_set(other, 2, "\"whenScaled\":\"Delete\"");
    cluster_run(&c, 10000);
    isolate(absent, false);
    cluster_agree(&c, 120000);
    cluster_run(&c, 20000);
    expect_claims("db-0 db-1 db-2 ");
}
END_TEST

/* As above, but the lost version's mark is the PVC's last write, so it survives the merge. */
START_TEST(a_surviving_mark_of_a_version_that_lost_deletes_nothing)
{
    const size_t absent = (size_t)_i, other = (absent + 1) % 3;
    put_set(0, 3, "\"whenScaled\":\"Delete\"");
    expect_claims("db-0 db-1 db-2 ");
    isolate(absent, true);
    put_set(other, 2, "\"whenScaled\":\"Retain\"");
    cluster_run(&c, 300);
    put_set(absent, 3, "\"whenDeleted\":\"Retain\",\"whenScaled\":\"Delete\"");
    cluster_run(&c, 30000);
    put_set(other, 2, "\"whenScaled\":\"Delete\"");
    cluster_run(&c, 10000);
    isolate(absent, false);
    cluster_agree(&c, 120000);
    cluster_run(&c, 20000);
    expect_claims("db-0 db-1 db-2 ");
}
END_TEST

/* ---- whenDeleted */

static void submit_policy(size_t peer, const char *when_deleted)
{
    json_t *set = set_json(0, 3, "Retain");
    json_object_set_new(field_at(set, "spec.persistentVolumeClaimRetentionPolicy"), "whenDeleted",
                        json_string(when_deleted));
    put_json(peer, SET, set);
}

static void delete_set(size_t peer, bool foreground)
{
    const struct core_request request = {.id = ++c.requests,
                                         .verb = CORE_DELETE,
                                         .key = SET,
                                         .foreground = foreground,
                                         .commit = CORE_COMMIT_COORDINATED};
    cluster_step(&c, peer, &(struct event){.kind = EVENT_REQUEST, .request = request});
}

static bool has_owner(size_t peer, const char *key)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    struct store_object object = existing_object(c.peers[peer].core, key);
    return model_owners_of(object.body, owners) > 0;
}

static void expect_retained_claims(void)
{
    cluster_run(&c, 20000);
    expect_claims("db-0 db-1 db-2 ");
    for (size_t i = 0; i < 3; i++)
        ck_assert(!cluster_has(&c, i, SET) && !has_owner(i, CLAIM("db-0")));
}

START_TEST(a_reference_of_a_version_that_lost_deletes_nothing)
{
    const size_t absent = (size_t)_i % 3, other = (absent + 1) % 3;
    submit_policy(0, "Retain");
    expect_claims("db-0 db-1 db-2 ");
    isolate(absent, true);
    json_auto_t *set = get_json(SET);
    json_object_set_new(field_at(set, "spec"), "persistentVolumeClaimRetentionPolicy",
                        json_pack("{s:s}", "whenDeleted", "Delete"));
    MEM_AUTO char *body = model_dump_generated(set, &(size_t){0});
    put(absent, SET, body);
    cluster_run(&c, 30000);
    ck_assert(has_owner(absent, CLAIM("db-0")));
    delete_set(other, _i >= 3);
    cluster_run(&c, 30000);
    isolate(absent, false);
    cluster_agree(&c, 120000);
    expect_retained_claims();
}
END_TEST

/* The absent node's copy of the PVC is the newer one, so its reference survives the merge. */
START_TEST(a_reference_that_the_majority_removed_deletes_nothing)
{
    const size_t absent = (size_t)_i, other = (absent + 1) % 3;
    submit_policy(0, "Delete");
    expect_claims("db-0 db-1 db-2 ");
    json_auto_t *pvc = get_json(CLAIM("db-0"));
    isolate(absent, true);
    cluster_run(&c, 30000);
    submit_policy(other, "Retain");
    cluster_run(&c, 10000);
    ck_assert(!has_owner(other, CLAIM("db-0")));
    delete_set(other, false);
    cluster_run(&c, 10000);
    json_object_set_new(field_at(pvc, "metadata.labels"), "tier", json_string("gold"));
    MEM_AUTO char *body = model_dump_generated(pvc, &(size_t){0});
    put(absent, CLAIM("db-0"), body);
    isolate(absent, false);
    cluster_agree(&c, 120000);
    expect_retained_claims();
}
END_TEST

START_TEST(retain_takes_effect_at_once)
{
    const size_t peer = (size_t)_i % 3;
    submit_policy(0, "Delete");
    expect_claims("db-0 db-1 db-2 ");
    submit_policy(peer, "Retain");
    delete_set(peer, _i >= 3);
    expect_retained_claims();
}
END_TEST

/* Takes ownership of `document`. */
static void put_dependent(const char *key, json_t *document)
{
    struct model_key set;
    uint8_t uid[16];
    uid_of(SET, uid);
    ck_assert(model_key_parse(SET, &set));
    json_object_set_new(field_at(document, "metadata"), "ownerReferences",
                        json_pack("[o]", model_owner_reference(&set, uid)));
    put_json(0, key, document);
}

/* The finalizer of a dependent holds up the deletion, so the reference arrives in time for it. */
START_TEST(a_foreground_deletion_ignores_a_late_reference)
{
    submit_policy(0, "Retain");
    expect_claims("db-0 db-1 db-2 ");
    put_dependent("configmaps/default/hold",
                  json_pack("{s:s, s:s, s:{s:s, s:[s]}}", "apiVersion", "v1", "kind", "ConfigMap",
                            "metadata", "name", "hold", "finalizers", "example.com/hold"));
    cluster_run(&c, 1000);
    delete_set(0, true);
    cluster_run(&c, 10000);
    put_dependent(CLAIM("db-0"), get_json(CLAIM("db-0")));
    expect_claims("db-0 db-1 db-2 ");
    ck_assert(cluster_has(&c, 0, SET) && !has_owner(0, CLAIM("db-0")));
}
END_TEST

START_TEST(a_set_that_is_deleted_right_away_deletes_its_claims)
{
    submit_policy(0, "Delete");
    for (int i = 0; i < 500 && !cluster_has(&c, 0, CLAIM("db-2")); i++)
        cluster_run(&c, 10);
    ck_assert(cluster_has(&c, 0, CLAIM("db-2")));
    delete_set(0, _i == 1);
    cluster_run(&c, 20000);
    expect_claims("");
}
END_TEST

START_TEST(retain_does_not_protect_other_dependents)
{
    static const char *const names[] = {"data-logs", "data-other-0", "data-db-x", "data-xdb-0"};
    submit_policy(0, "Retain");
    expect_claims("db-0 db-1 db-2 ");
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        char key[128];
        TEXT_FORMAT(key, "persistentvolumeclaims/default/%s", names[i]);
        put_dependent(key, claim(names[i]));
    }
    expect_claims("db-0 db-1 db-2 db-x logs other-0 xdb-0 ");
    delete_set(0, _i == 1);
    expect_retained_claims();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/claim_templates");
    TCase *tcase = tcase_create("claim templates");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, claims_outlive_replicas_and_their_statefulset);
    tcase_add_test(tcase, when_deleted_policy_deletes_claims);
    tcase_add_test(tcase, when_scaled_policy_deletes_claims);
    tcase_add_test(tcase, a_clock_that_was_ahead_delays_no_claims);
    tcase_add_test(tcase, user_created_claims_are_kept);
    tcase_add_test(tcase, keys_with_the_same_hash_get_different_uids);
    suite_add_tcase(suite, tcase);
    tcase = tcase_create("whenScaled");
    tcase_add_checked_fixture(tcase, setup_with_pods, teardown);
    tcase_add_loop_test(tcase, retained_claims_survive_a_change_of_the_policy, 0, 2);
    tcase_add_loop_test(tcase, one_write_changes_the_policy_and_the_replicas, 0, 3);
    tcase_add_test(tcase, claims_of_an_earlier_set_are_kept);
    tcase_add_test(tcase, a_restored_claim_is_kept);
    tcase_add_test(tcase, a_new_start_ordinal_deletes_only_the_claims_of_removed_replicas);
    tcase_add_test(tcase, an_autoscaler_deletes_only_the_claims_of_removed_replicas);
    tcase_add_loop_test(tcase, a_set_deletes_only_the_claims_of_pods_that_it_adopted, 0, 3);
    tcase_add_test(tcase, claims_of_a_set_with_a_longer_name_are_kept);
    tcase_add_loop_test(tcase, a_node_that_missed_the_retention_deletes_nothing, 0, 3);
    tcase_add_loop_test(tcase, a_mark_does_not_replace_a_concurrent_write, 0, 9);
    tcase_add_test(tcase, a_retained_claim_survives_a_replica_that_never_starts);
    tcase_add_test(tcase, a_retained_claim_survives_a_mistaken_start_ordinal);
    tcase_add_test(tcase, a_retained_claim_survives_a_set_that_never_used_it);
    tcase_add_test(tcase, retain_also_protects_the_claims_of_removed_replicas);
    tcase_add_test(tcase, a_claim_with_another_owner_is_kept);
    tcase_add_test(tcase, the_claim_of_a_pod_outside_the_set_is_kept);
    tcase_add_loop_test(tcase, a_scale_down_that_loses_to_the_majority_deletes_nothing, 0, 3);
    tcase_add_loop_test(tcase, a_mark_of_a_version_that_lost_deletes_nothing, 0, 3);
    tcase_add_loop_test(tcase, a_surviving_mark_of_a_version_that_lost_deletes_nothing, 0, 3);
    suite_add_tcase(suite, tcase);
    tcase = tcase_create("whenDeleted");
    tcase_add_checked_fixture(tcase, setup_with_pods, teardown);
    tcase_add_loop_test(tcase, a_reference_of_a_version_that_lost_deletes_nothing, 0, 6);
    tcase_add_loop_test(tcase, a_reference_that_the_majority_removed_deletes_nothing, 0, 3);
    tcase_add_loop_test(tcase, retain_takes_effect_at_once, 0, 6);
    tcase_add_test(tcase, a_foreground_deletion_ignores_a_late_reference);
    tcase_add_loop_test(tcase, a_set_that_is_deleted_right_away_deletes_its_claims, 0, 2);
    tcase_add_loop_test(tcase, retain_does_not_protect_other_dependents, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
