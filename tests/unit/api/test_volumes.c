/* Tests the placement and movement of PersistentVolumeClaim data. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "api/adopt.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "shoal/volume_moves.h"
#include "shoal/volume_replicas.h"
#include "src/api/volumes/bindings.h"
#include "tests/unit/api/client.h"
#include "tests/unit/core/existing_object.h"

#define CLAIMS    "/api/v1/namespaces/default/persistentvolumeclaims"
#define CLAIM_KEY "persistentvolumeclaims/default/data"
#define MOVE      "/shoal/v1/volumes/move?claim=data&node="
#define CLAIM                                                                                      \
    "{\"metadata\":{\"name\":\"data\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"             \
    "\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}"
#define POD                                                                                        \
    "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"volumes\":[{\"name\":\"v\","                       \
    "\"persistentVolumeClaim\":{\"claimName\":\"data\"}}],\"containers\":[{\"name\":\"c\","        \
    "\"image\":\"busybox:1\"}]}}"

static struct rig rig;
static struct response response;
static struct buf reply; /* The payload of the last reply to `submit`. */

static void setup(void)
{
    rig_init(&rig);
    reply = BUF_INIT;
}

static void teardown(void)
{
    response_free(&response);
    buf_fini(&reply);
    rig_fini(&rig);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

START_TEST(a_claim_moves_once_it_has_data)
{
    again("POST", MOVE "n1", "", 404);
    again("POST", CLAIMS, CLAIM, 201);
    again("POST", MOVE "n1", "", 409); /* No pod has used the claim yet. */
    again("POST", "/api/v1/namespaces/default/pods", POD, 201);
    for (int i = 0; i < 50; i++)
        rig_turn(&rig, 100);
    again("GET", CLAIMS "/data", NULL, 200);
    ck_assert_str_eq(at(&response, "status.shoal.node"), "n1");
    again("POST", MOVE "nowhere", "", 404);
    again("POST", MOVE "n1", "", 200);
    ck_assert_str_eq(at(&response, "node"), "n1");
    ck_assert_str_eq(at(&response, "movingTo"), "");
}
END_TEST

static uint32_t requested_revision;

static int open_volume(void *context, const char *pvc, uint64_t to, uint32_t revision,
                       void (*on_more)(void *user), void *user, void **ret_volume,
                       struct error *error)
{
    requested_revision = revision;
    return error_set(error, ERROR_UNAVAILABLE, "not yet");
}

static int open_delta(void *context, const struct api_volume_delta *wanted,
                      void (*on_more)(void *user), void *user, void **ret_volume,
                      struct error *error)
{
    return open_volume(context, wanted->pvc, wanted->to, wanted->revision, on_more, user,
                       ret_volume, error);
}

START_TEST(a_request_for_the_last_copy_names_its_revision)
{
    static const char *const urls[] = {"/shoal/v1/volumes/data?to=22&revision=13",
                                       "/shoal/v1/volumes/delta?to=22&revision=13&source=stopped"};
    struct rig_connection connection;
    rig.host.volumes.open = open_volume;
    rig.host.volumes.open_delta = open_delta;
    requested_revision = 0;
    rig_connect_as(&rig, &connection, RIG_PEER);
    put_request(&connection, "GET", urls[_i], "", "");
    rig_turn(&rig, 1);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    ck_assert_int_eq(response.status, 503);
    ck_assert_uint_eq(requested_revision, 13);
}
END_TEST

/* ---- a bound claim, whose register and VolumeBinding the tests change separately */

static struct model_binding known;
static enum error_code replied;

static void pass(int seconds)
{
    for (int i = 0; i < seconds * 10; i++)
        rig_turn(&rig, 100);
}

static const struct model_binding *look(void)
{
    struct store_object claim = existing_object(rig.core, CLAIM_KEY);
    ck_assert(binding_find(rig.api, &claim, &known));
    return &known;
}

static void bind_claim(void)
{
    again("POST", CLAIMS, CLAIM, 201);
    again("POST", "/api/v1/namespaces/default/pods", POD, 201);
    pass(5);
    ck_assert_uint_eq(look()->node, RIG_NODE);
}

static void patch_claim(const char *patch, int status)
{
    response_free(&response);
    ask(&rig, "PATCH", CLAIMS "/data", "application/merge-patch+json", patch, &response);
    ck_assert_int_eq(response.status, status);
}

START_TEST(a_bound_claim_can_be_labeled_and_enlarged)
{
    bind_claim();
    patch_claim("{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 200);
    patch_claim("{\"spec\":{\"resources\":{\"requests\":{\"storage\":\"2Gi\"}}}}", 200);
    ck_assert_str_eq(at(&response, "spec.volumeName"), look()->volume);
    patch_claim("{\"spec\":{\"volumeName\":\"another\"}}", 422);
}
END_TEST

static void on_reply(void *user, enum error_code code, const char *message, struct bytes payload)
{
    replied = code;
    buf_clear(&reply);
    buf_append(&reply, payload.data, payload.size_bytes);
}

static void submit(struct core_request request)
{
    replied = ERROR_INTERNAL;
    rig.api->host.submit(rig.api->host.context, &request, on_reply, NULL);
    pass(1);
    ck_assert_int_eq(replied, ERROR_NONE);
}

static void submit_register(enum core_register_verb verb, const char *value)
{
    char name[MODEL_BINDING_REGISTER_BYTES];
    submit((struct core_request){.verb = CORE_REGISTER,
                                 .key = model_binding_register(CLAIM_KEY, name),
                                 .body = {(const uint8_t *)value, strlen(value)},
                                 .strong = &(struct core_register_request){.verb = verb}});
}

/* Replaces the VolumeBinding with `known`. */
static void store_known(void)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    ck_assert(model_binding_key(CLAIM_KEY, known.claim_uid, key));
    struct store_object object = existing_object(rig.core, key);
    json_t *json = model_stored_parse(object.body.data, object.body.size_bytes);
    json_object_set_new(json, "spec", model_binding_encode(&known));
    char *body = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    rig_store(&rig, key, body);
    free(body);
    json_decref(json);
}

static void write_known(void)
{
    json_t *json = model_binding_encode(&known);
    char *value = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    submit_register(CORE_REGISTER_WRITE, value);
    free(value);
    json_decref(json);
}

/* Writes both the register and the object. */
static void rebind(uint64_t node, uint64_t moving_to)
{
    (void)look();
    known.revision++;
    known.node = node;
    known.moving_to = moving_to;
    write_known();
    store_known();
}

#define REMOVE_N2 "/api/v1/nodes/n2"

/* Announces an identity of the node n2, which then never responds. */
static void announce_n2_as(uint64_t node, uint64_t generation)
{
    struct buf payload = BUF_INIT;
    struct wire_member member;
    wire_member_init(&member);
    member.node = node;
    member.generation = generation;
    member.schema = CORE_SCHEMA;
    member.name = (struct bytes){(const uint8_t *)"n2", 2};
    member.address = (struct wire_address){.ip = {[10] = 0xff, 0xff, 10, 0, 0, 2}, .port = 7600};
    wire_put_member(&payload, &member);
    rig_datagram(&rig, member.node, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
}

static void announce_n2(void)
{
    announce_n2_as(0x22, 1);
}

static void lose_n2(void)
{
    announce_n2();
    rig_skip(&rig, 60000);
}

START_TEST(a_node_with_the_only_copy_is_removed_only_on_request)
{
    bind_claim();
    lose_n2();
    again("DELETE", REMOVE_N2 "?dryRun=All", NULL, 200);
    rebind(0x22, 0);
    again("DELETE", REMOVE_N2, NULL, 409);
    ck_assert_ptr_nonnull(strstr(response.text, "only copy of persistentvolumeclaim default/data"));
    again("GET", REMOVE_N2, NULL, 200);
    again("DELETE", REMOVE_N2 "?keepVolumes=true", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "StrandedVolume"));
    again("GET", REMOVE_N2, NULL, 404);
    pass(20);
    ck_assert_uint_eq(look()->node, 0x22);
    /* Its failover may have failed. */
    again("DELETE", "/api/v1/nodes/0000000000000022?keepVolumes=true", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "persistentvolumeclaims/default/data"));
}
END_TEST

/* In round 1, the earlier identity has been removed, but a volume still waits for it. */
START_TEST(a_name_does_not_choose_between_two_silent_identities)
{
    bind_claim();
    lose_n2();
    rebind(0x22, 0);
    TEXT_COPY(known.node_name, "n2");
    known.revision++;
    write_known();
    store_known();
    if (_i == 1)
        again("DELETE", REMOVE_N2 "?keepVolumes=true", NULL, 200);
    announce_n2_as(0x23, 2);
    again("DELETE", REMOVE_N2 "?keepVolumes=true&dryRun=All", NULL, 200);
    ck_assert_str_eq(at(&response, "details.uid"), "0000000000000022");
    rig_skip(&rig, 60000);
    again("DELETE", REMOVE_N2 "?keepVolumes=true&nodeIsOff=true", NULL, 409);
    ck_assert_ptr_nonnull(strstr(response.text, "0000000000000022"));
    ck_assert(core_get(rig.core, CORE_REMOVAL_PREFIX "0000000000000023") == NULL);
    again("DELETE", "/api/v1/nodes/0000000000000023", NULL, 200);
}
END_TEST

START_TEST(a_retained_volume_also_blocks_a_removal)
{
    lose_n2();
    rig_store(
        &rig, "persistentvolumes//kept",
        "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolume\",\"metadata\":{\"name\":\"kept\"},"
        "\"spec\":{\"csi\":{\"driver\":\"" MODEL_VOLUME_DRIVER "\"},"
        "\"nodeAffinity\":{\"required\":{\"nodeSelectorTerms\":[{\"matchExpressions\":"
        "[{\"values\":[\"n2\"]}]}]}},\"persistentVolumeReclaimPolicy\":\"Retain\"}}");
    again("DELETE", REMOVE_N2, NULL, 409);
    ck_assert_ptr_nonnull(strstr(response.text, "retained persistentvolume kept"));
}
END_TEST

#define DISK(annotations)                                                                          \
    "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolume\",\"metadata\":{" annotations              \
    "\"name\":\"disk\"},\"spec\":{"                                                                \
    "\"accessModes\":[\"ReadWriteOnce\"],\"capacity\":{\"storage\":\"1Gi\"},\"csi\":{\"driver\":"  \
    "\"a.example\",\"volumeHandle\":\"a\"}}}"

/* In round 1, the cluster does not know the node. */
START_TEST(a_removal_names_the_volumes_that_it_releases)
{
    const char *node = _i == 0 ? REMOVE_N2 : "/api/v1/nodes/0000000000000022";
    buf_auto_t confirmed = BUF_INIT;
    again("DELETE", node, NULL, 404);
    again("POST", "/api/v1/persistentvolumes",
          DISK("\"annotations\":{\"shoal.dev/pinned-to\":\"0000000000000022/n2\"},"), 201);
    again("PUT", "/api/v1/persistentvolumes/disk", DISK(""), 200);
    ck_assert_ptr_nonnull(strstr(response.head, "pinned-to is left as it is"));
    if (_i == 0)
        lose_n2();
    again("DELETE", node, NULL, 409);
    ck_assert_ptr_nonnull(strstr(response.text, "n2 may still have persistentvolume disk mounted"));
    buf_printf(&confirmed, "%s?keepVolumes=true", node);
    again("DELETE", buf_text(&confirmed), NULL, 409);
    buf_append_text(&confirmed, "&nodeIsOff=true");
    again("DELETE", buf_text(&confirmed), NULL, 200);
    ck_assert(core_get(rig.core, CORE_REMOVAL_PREFIX "0000000000000022") != NULL);
}
END_TEST

#define VOLUMES "/api/v1/persistentvolumes"
#define EXPORT(name, modes)                                                                        \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{\"accessModes\":[" modes                      \
    "],\"capacity\":{\"storage\":\"1Gi\"},\"csi\":{\"driver\":\"a.example\",\"volumeHandle\":"     \
    "\"a\"}}}"
#define ONCE "\"ReadWriteOnce\""
#define MANY ONCE ",\"ReadWriteMany\""

static bool warns_of_handle(void)
{
    return strstr(response.head, "has the same volumeHandle") != NULL;
}

START_TEST(storage_is_not_confined_to_one_node_while_pods_share_it)
{
    again("POST", "/apis/storage.k8s.io/v1/csinodes",
          "{\"metadata\":{\"name\":\"n1\"},\"spec\":{\"drivers\":[{\"name\":\"a.example\","
          "\"nodeID\":\"a\"}]}}",
          201);
    again("POST", VOLUMES, EXPORT("a", MANY), 201);
    again("POST", CLAIMS,
          "{\"metadata\":{\"name\":\"data\"},\"spec\":{\"accessModes\":[" ONCE
          "],\"storageClassName\":\"\",\"volumeName\":\"a\",\"resources\":{\"requests\":{"
          "\"storage\":\"1Gi\"}}}}",
          201);
    pass(3);
    again("POST", VOLUMES "?dryRun=All", EXPORT("b", ONCE), 201);
    ck_assert(warns_of_handle());
    again("POST", "/api/v1/namespaces/default/pods", POD, 201);
    pass(3);
    again("POST", VOLUMES, EXPORT("b", ONCE), 403);
    ck_assert_ptr_nonnull(strstr(response.text, "through persistentvolume a; add ReadWriteMany"));
    again("POST", VOLUMES, EXPORT("b", MANY), 201);
    ck_assert(!warns_of_handle());
    again("PUT", VOLUMES "/b", EXPORT("b", ONCE), 403);
    again("PUT", VOLUMES "/a", EXPORT("a", ONCE), 403);
}
END_TEST

START_TEST(a_volume_warns_if_another_with_its_handle_confines_it)
{
    again("POST", VOLUMES, EXPORT("a", ONCE), 201);
    ck_assert(!warns_of_handle());
    again("POST", VOLUMES, EXPORT("b", MANY), 201);
    ck_assert(warns_of_handle());
    again("PUT", VOLUMES "/a", EXPORT("a", MANY), 200);
    ck_assert(!warns_of_handle());
}
END_TEST

/* Writes the object alone, as if the register had missed a move. */
static void publish(uint64_t node, uint32_t revision)
{
    (void)look();
    known.node = node;
    known.revision = revision;
    store_known();
}

#define OTHER_NODE UINT64_C(0x77)

/* This node is either the source of a move whose target is gone, or a target that no source
 * contacts. */
START_TEST(an_interrupted_move_is_canceled)
{
    uint64_t source = _i == 0 ? RIG_NODE : OTHER_NODE;
    bind_claim();
    rebind(source, _i == 0 ? OTHER_NODE : RIG_NODE);
    for (int i = 0; i < 30 && _i == 1; i++) {
        again("POST", "/shoal/v1/volumes/renew?node=n1", "", 200);
        pass(1);
    }
    ck_assert_uint_ne(look()->moving_to, 0);
    pass(15);
    ck_assert_uint_eq(look()->moving_to, 0);
    ck_assert_uint_eq(look()->node, source);
}
END_TEST

START_TEST(a_move_from_a_node_that_is_down_changes_nothing)
{
    bind_claim();
    rebind(OTHER_NODE, 0);
    again("POST", MOVE "n1", "", 409);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "which has the data, is down"));
    ck_assert_uint_eq(look()->revision, 1);
}
END_TEST

/* The voter that survives a reset may hold a value from before the last move. */
START_TEST(a_stale_register_does_not_undo_a_move)
{
    bind_claim();
    publish(OTHER_NODE, _i == 0 ? 2 : 0); /* With and without a higher revision. */
    again("DELETE", "/shoal/v1/volumes/move?claim=data", NULL, 200);
    ck_assert_uint_eq(look()->node, OTHER_NODE);
}
END_TEST

START_TEST(a_response_shows_that_the_data_came_by_a_failover)
{
    enum { FAILOVER, LATER_MOVE, ADOPTION };
    bind_claim();
    known.epoch = ++known.revision;
    known.moved_from = known.moved_digest = _i == LATER_MOVE ? OTHER_NODE : 0;
    known.adopted_epoch = _i == ADOPTION ? known.epoch : 0;
    write_known();
    store_known();
    again("DELETE", "/shoal/v1/volumes/move?claim=data", NULL, 200);
    ck_assert((strstr(response.text, "\"failedOver\":true") != NULL) == (_i == FAILOVER));
}
END_TEST

/* A node that stalls after its write to the register can publish it after a later one. */
START_TEST(a_late_binding_does_not_undo_a_move)
{
    const uint64_t source = _i == 0 ? RIG_NODE : OTHER_NODE;
    const uint64_t destination = _i == 0 ? OTHER_NODE : RIG_NODE;
    bind_claim();
    rebind(destination, 0);
    publish(source, 0);
    pass(3);
    ck_assert_uint_eq(look()->node, destination);
}
END_TEST

/* Fails without the revision comparison in model_binding_is_current(). */
START_TEST(registers_are_restored_after_a_reset)
{
    bind_claim();
    publish(OTHER_NODE, 2);
    again("POST", "/shoal/v1/roster/reset?nodesAreOff=", "", 200);
    pass(2);
    submit_register(CORE_REGISTER_READ, "");
    ck_assert_ptr_nonnull(memmem(reply.data, reply.size_bytes, "0000000000000077", 16));
}
END_TEST

static void measure(void *context, void (*done)(void *user, json_t *volumes), void *user)
{
    done(user, json_pack("{s:[{s:s, s:s}, {s:s, s:s}]}", "volumes", "name", "pvc-lost", "claim",
                         "persistentvolumeclaims/shop/old", "name", "pvc-sent", "state", "Moved"));
}

START_TEST(the_agent_refuses_to_strand_volumes)
{
    rig.host.volumes.measure = measure;
    bind_claim();
    again("POST", "/shoal/v1/leave?force=true", "", 409);
    const char *message = at(&response, "message");
    ck_assert_ptr_nonnull(strstr(message, "persistentvolumeclaim default/data, unbound volume "
                                          "pvc-lost (formerly of shop/old)."));
}
END_TEST

static void report_volume(struct volume_event event)
{
    rig_event(&rig, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
}

START_TEST(the_agent_refuses_to_leave_with_the_replica_of_a_node_that_is_down)
{
    rig.host.volumes.measure = measure;
    bind_claim();
    rebind(OTHER_NODE, 0);
    struct replica_report report = {
        .claim_key = CLAIM_KEY, .volume = look()->volume, .exists = true, .instant_wall_ms = 1};
    memcpy(report.claim_uid, known.claim_uid, sizeof(report.claim_uid));
    report_volume((struct volume_event){.kind = VOLUME_REPLICA_REPORTED, .replica = &report});
    report_volume((struct volume_event){.kind = VOLUME_REPLICAS_LOADED});
    pass(2);
    again("POST", "/shoal/v1/leave?force=true", "", 409);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "persistentvolumeclaim default/data"));
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "shoal node remove"));
}
END_TEST

/* ---- the last copy of a move from n2 */

#define COPY "/shoal/v1/volumes/copy?claim=data"

static uint64_t copied_bytes(void *context, uint64_t ticket)
{
    return 5;
}

static void begin_copy(struct rig_connection *connection)
{
    rig.host.volumes.copied_bytes = copied_bytes;
    bind_claim();
    rebind(0x22, RIG_NODE);
    announce_n2();
    rig_connect(&rig, connection);
    put_request(connection, "POST", COPY, "", "");
    pass(1);
}

/* The copy is the core's first task. */
static void end_copy(const struct error *error)
{
    struct replica_report report = {.number = 1,
                                    .claim_key = CLAIM_KEY,
                                    .volume = known.volume,
                                    .digest = 9,
                                    .copied_bytes = 7,
                                    .error = error};
    memcpy(report.claim_uid, known.claim_uid, sizeof(report.claim_uid));
    report_volume((struct volume_event){.kind = VOLUME_REPLICA_REPORTED, .replica = &report});
    pass(12);
}

static void expect_lines(struct rig_connection *connection, const char *text)
{
    response_free(&response);
    take_response(connection, &response);
    rig_hang_up(connection);
    ck_assert_ptr_nonnull(strstr(response.text, "{\"copiedBytes\":5}"));
    ck_assert_msg(strstr(response.text, text) != NULL, "%s", response.text);
}

START_TEST(a_copy_reports_its_progress_and_binds_the_claim)
{
    struct rig_connection connection;
    begin_copy(&connection);
    end_copy(NULL);
    expect_lines(&connection, "{\"copiedBytes\":7}");
    ck_assert(look()->node == RIG_NODE && known.moving_to == 0);
    ck_assert(known.moved_from == 0x22 && known.moved_digest == 9);
}
END_TEST

START_TEST(a_busy_node_tells_the_client_to_try_again)
{
    struct rig_connection connection;
    begin_copy(&connection);
    end_copy(&(struct error){.code = ERROR_LIMIT, .message = "later"});
    expect_lines(&connection, "\"busy\":true");
    ck_assert_uint_eq(look()->node, 0x22);
}
END_TEST

START_TEST(a_copy_whose_client_has_left_binds_nothing)
{
    struct rig_connection connection;
    begin_copy(&connection);
    rig_hang_up(&connection);
    end_copy(NULL);
    ck_assert(look()->node == 0x22 && known.moving_to == 0);
}
END_TEST

/* Only the register shows the failover, or a move that was canceled and began again. */
START_TEST(a_copy_does_not_overwrite_a_later_binding)
{
    struct rig_connection connection;
    begin_copy(&connection);
    known.revision += 2;
    if (_i > 0) {
        known.node = _i == 1 ? OTHER_NODE : RIG_NODE;
        known.moving_to = 0;
        known.epoch = known.revision;
    }
    write_known();
    end_copy(NULL);
    expect_lines(&connection, "canceled or replaced");
    ck_assert_uint_eq(look()->moved_from, 0);
}
END_TEST

/* Takes ownership of `spec`. */
static void store_spec(const char *key, json_t *spec)
{
    json_t *json = json_pack("{s:o}", "spec", spec);
    char *body = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    rig_store(&rig, key, body);
    free(body);
    json_decref(json);
}

/* ---- adoption */

#define ADOPT "/shoal/v1/volumes/adopt?node=n1&volume=lost&namespace=default&claim=data"

static int assigned_count;
static bool assigning_fails;

static void assign(void *context, const struct api_volume_assignment *assignment,
                   void (*done)(void *user, const struct error *error), void *user)
{
    struct error error = ERROR_INIT;
    ck_assert_str_eq(assignment->volume, "lost");
    assigned_count++;
    error_set(&error, ERROR_CONFLICT, "it is in use");
    done(user, assigning_fails ? &error : NULL);
}

START_TEST(a_claim_that_awaits_adoption_gets_no_other_volume)
{
    rig.host.volumes.assign = assign;
    again("POST", ADOPT, "", 404);
    again("POST", CLAIMS,
          "{\"metadata\":{\"name\":\"data\",\"annotations\":{\"" MODEL_ANNOTATION_ADOPTING
          "\":\"true\"}},"
          "\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],\"resources\":{\"requests\":{\"storage\":"
          "\"1Gi\"}}}}",
          201);
    again("POST", "/api/v1/namespaces/default/pods", POD, 201);
    pass(5);
    again("GET", CLAIMS "/data", NULL, 200);
    ck_assert_str_eq(at(&response, "status.phase"), "Pending");
    again("POST", ADOPT, "", 200);
    ck_assert_uint_eq(look()->node, RIG_NODE);
    ck_assert_str_eq(at(&response, "volume"), look()->volume);
}
END_TEST

START_TEST(data_is_replaced_only_on_request_and_atomically)
{
    rig.host.volumes.assign = assign;
    bind_claim();
    rebind(OTHER_NODE, 0);
    again("POST", ADOPT, "", 409);
    ck_assert_int_eq(assigned_count, 0);
    assigning_fails = true;
    again("POST", ADOPT "&replace=true", "", 409);
    ck_assert_uint_eq(look()->node, OTHER_NODE);
    assigning_fails = false;
    again("POST", ADOPT "&replace=true", "", 200);
    ck_assert_uint_eq(look()->node, RIG_NODE);
}
END_TEST

static struct {
    struct api_volume_assignment *assignment; /* NULL unless the volume is reserved. */
    void (*done)(void *user, const struct error *error);
    void *user;
} reservation;

static void reserve(void *context, struct api_volume_assignment *assignment,
                    void (*done)(void *user, const struct error *error), void *user)
{
    assignment->is_in_place = assignment->exchange;
    reservation.assignment = assignment;
    reservation.done = done;
    reservation.user = user;
}

static void release(void *context, const struct api_volume_assignment *assignment)
{
    ck_assert_ptr_eq(assignment, reservation.assignment);
    reservation.assignment = NULL;
}

static void assign_reserved(void *context, const struct api_volume_assignment *assignment,
                            void (*done)(void *user, const struct error *error), void *user)
{
    ck_assert_ptr_eq(assignment, reservation.assignment);
    ck_assert(model_binding_has_replaced(look(), 0));
    assign(context, assignment, done, user);
}

/* The pods take longer to stop than the timeout of other requests. */
static void begin_replacing(struct rig_connection *connection, bool exchange)
{
    rig.host.volumes.reserve = reserve;
    rig.host.volumes.release = release;
    rig.host.volumes.assign = assign_reserved;
    bind_claim();
    rig_connect(&rig, connection);
    put_request(connection, "POST",
                exchange ? ADOPT "&replace=true&exchange=true" : ADOPT "&replace=true", "", "");
    pass(35);
    ck_assert(reservation.assignment != NULL && assigned_count == 0 && look()->epoch == 0);
}

START_TEST(data_is_replaced_after_its_pods_have_stopped_and_its_epoch_has_ended)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct rig_connection connection;
    const bool exchange = _i == 1;
    begin_replacing(&connection, exchange);
    reservation.done(reservation.user, NULL);
    api_flush(rig.api);
    pass(1);
    response_free(&response);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    ck_assert(response.status == 200 && assigned_count == 1 && reservation.assignment == NULL);
    const struct model_binding *binding = look();
    ck_assert_int_eq(field_number(response.json, "epoch", 0), binding->epoch);
    ck_assert_uint_eq(binding->restored_epoch, exchange ? binding->epoch : 0);
    ck_assert_uint_eq(binding->adopted_epoch, exchange ? 0 : binding->epoch);

    const uint32_t epochs[] = {binding->epoch - 1, binding->epoch};
    const struct model_replication plan = {.node = RIG_NODE, .replicas = 1, .interval_ms = 60000};
    ck_assert(model_replication_key(CLAIM_KEY, binding->claim_uid, key));
    store_spec(key, model_replication_encode(&plan));
    for (size_t i = 0; i < 2; i++) {
        const struct model_replica replica = {
            .node = 0x99, .instant_wall_ms = 1, .epoch = epochs[i]};
        ck_assert(model_replica_key(CLAIM_KEY, binding->claim_uid, replica.node, key));
        store_spec(key, model_replica_encode(&replica));
        again("GET", CLAIMS "/data", NULL, 200);
        const json_t *replicas = field_at(response.json, "status.shoal.replication.replicas");
        ck_assert(field_true(json_array_get(replicas, 0), "replaced") == (i == 0));
    }
}
END_TEST

START_TEST(data_is_not_replaced_if_the_client_has_left_or_a_move_has_begun)
{
    struct rig_connection connection;
    begin_replacing(&connection, true);
    if (_i == 0)
        rig_hang_up(&connection);
    else
        rebind(RIG_NODE, OTHER_NODE);
    reservation.done(reservation.user, NULL);
    api_flush(rig.api);
    pass(1);
    ck_assert(reservation.assignment == NULL && assigned_count == 0 && look()->epoch == 0);
    if (_i == 1)
        rig_hang_up(&connection);
}
END_TEST

static void recover(uint64_t from, uint32_t revision, uint32_t epoch)
{
    const struct volume_request wanted = {
        .verb = VOLUME_RECOVER, .node = from, .revision = revision, .epoch = epoch};
    submit((struct core_request){.verb = CORE_VOLUME, .key = CLAIM_KEY, .volume = &wanted});
}

START_TEST(a_restored_binding_catches_up_with_its_volume)
{
    bind_claim();
    recover(RIG_NODE, 7, 6);
    ck_assert_uint_eq(look()->revision, 8);
    ck_assert_uint_eq(look()->epoch, 6);
    recover(RIG_NODE, 7, 6);
    pass(1);
    ck_assert_uint_eq(look()->revision, 8);
}
END_TEST

START_TEST(a_newer_orphan_is_advised_instead_of_a_replica)
{
    const char *advice = "data -n default --node n1 --replace";
    bind_claim();
    rebind(OTHER_NODE, 0);
    struct replica_report report = {
        .claim_key = CLAIM_KEY, .volume = look()->volume, .exists = true, .instant_wall_ms = 1};
    struct replica_orphan orphan = {.claim_key = CLAIM_KEY, .revision = look()->revision + 1};
    memcpy(report.claim_uid, known.claim_uid, sizeof(report.claim_uid));
    memcpy(orphan.claim_uid, known.claim_uid, sizeof(orphan.claim_uid));
    report_volume((struct volume_event){.kind = VOLUME_REPLICA_REPORTED, .replica = &report});
    report_volume((struct volume_event){.kind = VOLUME_REPLICAS_LOADED});
    for (size_t count = 1; count <= 1; count--) {
        report_volume((struct volume_event){
            .kind = VOLUME_ORPHANS_LISTED, .orphans = &orphan, .orphans_count = count});
        pass(2);
        again("GET", "/shoal/v1/volumes/failover?claim=data", NULL, count == 1 ? 409 : 200);
        ck_assert(count == 0 || strstr(at(&response, "message"), advice) != NULL);
    }
}
END_TEST

START_TEST(a_replica_is_complete_only_under_the_current_binding)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    bind_claim();
    rebind(OTHER_NODE, 0);
    const struct model_binding *binding = look();
    const struct model_replication plan = {.node = OTHER_NODE + (_i == 1),
                                           .epoch = binding->epoch + (_i == 2),
                                           .replicas = 1,
                                           .interval_ms = 60000,
                                           .idle_id = 7};
    const struct model_replica replica = {.node = 0x99, .instant_wall_ms = 1, .idle_id = 7};
    ck_assert(model_replication_key(CLAIM_KEY, binding->claim_uid, key));
    store_spec(key, model_replication_encode(&plan));
    ck_assert(model_replica_key(CLAIM_KEY, binding->claim_uid, replica.node, key));
    store_spec(key, model_replica_encode(&replica));
    again("GET", CLAIMS "/data", NULL, 200);
    const json_t *replicas = field_at(response.json, "status.shoal.replication.replicas");
    ck_assert_uint_eq(json_array_size(replicas), 1);
    ck_assert(field_true(json_array_get(replicas, 0), "complete") == (_i == 0));
}
END_TEST

static const struct report_example {
    uint64_t lost_ms;
    const char *summary;
} report_examples[] = {
    {0, "has every write"},
    {12500, "for up to 13 s"},
    {MODEL_LOST_UNKNOWN, "so may earlier ones"},
};

static void store_failover(uint64_t node, struct model_failover failover)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    ck_assert(model_replica_key(CLAIM_KEY, look()->claim_uid, node, key));
    store_spec(key, model_replica_encode(&(struct model_replica){
                        .node = node, .node_name = "n1", .failover = failover}));
}

static char alerted[4096]; /* The body of the last request to the receiver of alerts. */

static void post_alert(void *context, const char *url, struct bytes body,
                       void (*done)(void *user, const struct error *error), void *user)
{
    TEXT_FORMAT(alerted, "%.*s", (int)body.size_bytes, (const char *)body.data);
    done(user, NULL);
}

START_TEST(the_last_failover_is_a_problem_for_an_hour)
{
    const struct report_example *example = &report_examples[_i];
    bind_claim();
    struct model_failover failover = {.epoch = 3, .wall_ms = rig.now.wall_ms, .lost_ms = 1};
    store_failover(0x99, failover);
    failover.epoch = 5;
    failover.lost_ms = example->lost_ms;
    failover.since_wall_ms = rig.now.wall_ms - 20000;
    store_failover(RIG_NODE, failover);
    response_free(&response);
    ask(&rig, "PATCH", CLAIMS "/data", "application/merge-patch+json",
        "{\"metadata\":{\"annotations\":{\"shoal.dev/replicas\":\"1\"}}}", &response);
    again("GET", "/shoal/v1/problems", NULL, 200);
    const json_t *problem = field_find(field_at(response.json, "items"), "reason", "FailedOver");
    ck_assert_str_eq(field_text(problem, "key"),
                     "namespace/default/persistentvolumeclaim/data/5/FailedOver");
    ck_assert_ptr_nonnull(strstr(field_text(problem, "summary"), example->summary));
    rig.host.post = post_alert;
    again("PUT", "/shoal/v1/alerts/hook", "{\"url\":\"https://chat.example/\"}", 200);
    for (int i = 0; i < 120 && alerted[0] == '\0'; i++)
        rig_turn(&rig, 1000);
    ck_assert_msg(strstr(alerted, example->summary) != NULL, "%s", alerted);
    failover.wall_ms -= MODEL_FAILOVER_RECENT_MS;
    store_failover(RIG_NODE, failover);
    again("GET", "/shoal/v1/problems", NULL, 200);
    ck_assert_ptr_null(field_find(field_at(response.json, "items"), "reason", "FailedOver"));
}
END_TEST

START_TEST(a_volume_is_recovered_only_from_the_node_that_has_it)
{
    bind_claim();
    rebind(OTHER_NODE, 0);
    recover(OTHER_NODE + 1, 0, 0);
    ck_assert(model_binding_parse((struct bytes){reply.data, reply.size_bytes}, &known));
    ck_assert_uint_eq(known.node, OTHER_NODE);
    ck_assert_uint_eq(look()->node, OTHER_NODE);
    recover(OTHER_NODE, 0, 0);
    ck_assert_uint_eq(look()->node, RIG_NODE);
}
END_TEST

/* ---- the reclaim policy */

static const char *volume_path(void)
{
    static char path[512];
    TEXT_FORMAT(path, "/api/v1/persistentvolumes/%s", look()->volume);
    return path;
}

START_TEST(a_volume_is_deleted_shortly_after_its_claim)
{
    bind_claim();
    const char *path = volume_path();
    again("DELETE", "/api/v1/namespaces/default/pods/p", NULL, 200);
    again("DELETE", CLAIMS "/data", NULL, 200);
    pass(1);
    again("GET", path, NULL, 200);
    pass(3);
    again("GET", path, NULL, 404);
}
END_TEST

START_TEST(a_volume_that_is_created_again_is_retained)
{
    bind_claim();
    again("DELETE", volume_path(), NULL, 200);
    rebind(RIG_NODE, 0);
    pass(1);
    again("GET", volume_path(), NULL, 200);
    ck_assert_str_eq(at(&response, "spec.persistentVolumeReclaimPolicy"), "Retain");
}
END_TEST

START_TEST(a_volume_that_is_deleted_with_its_claim_stays_deleted)
{
    bind_claim();
    const char *path = volume_path();
    again("DELETE", CLAIMS "/data", NULL, 200);
    again("DELETE", path, NULL, 200);
    rebind(RIG_NODE, 0);
    pass(1);
    again("GET", CLAIMS "/data", NULL, 200);
    again("GET", path, NULL, 404);
}
END_TEST

START_TEST(a_shared_directory_is_bound_to_no_node)
{
    again("POST", "/api/v1/persistentvolumes",
          "{\"metadata\":{\"name\":\"disk\"},\"spec\":{\"accessModes\":[\"ReadWriteMany\"],"
          "\"capacity\":{\"storage\":\"1Gi\"},\"hostPath\":{\"path\":\"/data\"}}}",
          201);
    again("POST", CLAIMS,
          "{\"metadata\":{\"name\":\"data\"},\"spec\":{\"accessModes\":[\"ReadWriteMany\"],"
          "\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}",
          201);
    again("POST", "/api/v1/namespaces/default/pods", POD, 201);
    pass(5);
    ck_assert(look()->anywhere);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/volumes");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_claim_moves_once_it_has_data);
    tcase_add_loop_test(tcase, a_request_for_the_last_copy_names_its_revision, 0, 2);
    tcase_add_test(tcase, a_bound_claim_can_be_labeled_and_enlarged);
    tcase_add_test(tcase, a_node_with_the_only_copy_is_removed_only_on_request);
    tcase_add_loop_test(tcase, a_name_does_not_choose_between_two_silent_identities, 0, 2);
    tcase_add_test(tcase, a_retained_volume_also_blocks_a_removal);
    tcase_add_loop_test(tcase, a_removal_names_the_volumes_that_it_releases, 0, 2);
    tcase_add_test(tcase, storage_is_not_confined_to_one_node_while_pods_share_it);
    tcase_add_test(tcase, a_volume_warns_if_another_with_its_handle_confines_it);
    tcase_add_loop_test(tcase, an_interrupted_move_is_canceled, 0, 2);
    tcase_add_test(tcase, a_move_from_a_node_that_is_down_changes_nothing);
    tcase_add_loop_test(tcase, a_response_shows_that_the_data_came_by_a_failover, 0, 3);
    tcase_add_loop_test(tcase, a_stale_register_does_not_undo_a_move, 0, 2);
    tcase_add_test(tcase, a_copy_reports_its_progress_and_binds_the_claim);
    tcase_add_test(tcase, a_busy_node_tells_the_client_to_try_again);
    tcase_add_test(tcase, a_copy_whose_client_has_left_binds_nothing);
    tcase_add_loop_test(tcase, a_copy_does_not_overwrite_a_later_binding, 0, 3);
    tcase_add_loop_test(tcase, a_late_binding_does_not_undo_a_move, 0, 2);
    tcase_add_test(tcase, registers_are_restored_after_a_reset);
    tcase_add_test(tcase, the_agent_refuses_to_strand_volumes);
    tcase_add_test(tcase, the_agent_refuses_to_leave_with_the_replica_of_a_node_that_is_down);
    tcase_add_test(tcase, a_claim_that_awaits_adoption_gets_no_other_volume);
    tcase_add_loop_test(tcase, a_replica_is_complete_only_under_the_current_binding, 0, 3);
    tcase_add_test(tcase, data_is_replaced_only_on_request_and_atomically);
    tcase_add_loop_test(tcase, data_is_replaced_after_its_pods_have_stopped_and_its_epoch_has_ended,
                        0, 2);
    tcase_add_loop_test(tcase, data_is_not_replaced_if_the_client_has_left_or_a_move_has_begun, 0,
                        2);
    tcase_add_test(tcase, a_restored_binding_catches_up_with_its_volume);
    tcase_add_test(tcase, a_newer_orphan_is_advised_instead_of_a_replica);
    tcase_add_loop_test(tcase, the_last_failover_is_a_problem_for_an_hour, 0, 3);
    tcase_add_test(tcase, a_volume_is_recovered_only_from_the_node_that_has_it);
    tcase_add_test(tcase, a_volume_is_deleted_shortly_after_its_claim);
    tcase_add_test(tcase, a_volume_that_is_deleted_with_its_claim_stays_deleted);
    tcase_add_test(tcase, a_volume_that_is_created_again_is_retained);
    tcase_add_test(tcase, a_shared_directory_is_bound_to_no_node);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
