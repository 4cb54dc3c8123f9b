/* Tests key ring changes in a running cluster (proto/keys.md). "Fails without" names the code that
 * a test depends on. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/prng.h"
#include "model/object/quarantine.h"
#include "shoal/authority_keys.h"
#include "shoal/data_key.h"
#include "shoal/quarantine.h"
#include "src/core/step/keys/ring.h"
#include "tests/unit/core/step/key_cluster.h"

/* Enough time for a few gossip rounds and one key ring check. */
#define SOON_MS 3000

static void assert_no_deaths(const struct key_cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++)
        ck_assert_uint_eq(cluster->peers[i].deaths_seen, 0);
}

/* ---- rotation */

START_TEST(test_a_rotation_reaches_all_members_without_failures)
{
    struct key_cluster *cluster = key_cluster_new(9, 1);
    ck_assert_int_eq(key_cluster_install(cluster, 3, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    for (size_t i = 0; i < cluster->count; i++)
        ck_assert(key_cluster_opens(cluster, i, 2));
    ck_assert(!key_cluster_wait_sealing(cluster, 2,
                                        100)); /* An installed key is not used for sealing yet. */
    ck_assert_int_eq(key_cluster_use(cluster, 5, 2), ERROR_NONE);
    ck_assert(key_cluster_wait_sealing(cluster, 2, SOON_MS));
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_remove(cluster, 0, FIRST_KEY, false), ERROR_NONE);
    ck_assert(key_cluster_wait_gone(cluster, FIRST_KEY, SOON_MS));
    key_cluster_run(cluster, 10000);
    ck_assert(key_cluster_wait_agreed(cluster, 1));
    assert_no_deaths(cluster);
    key_cluster_free(cluster);
}
END_TEST

/* Fails without may_use() and may_remove(). */
START_TEST(test_a_rotation_step_waits_for_all_live_members)
{
    struct key_cluster *cluster = key_cluster_new(4, 2);
    cluster->peers[2].side = 1; /* Partitioned, but not yet detected. */
    ck_assert_int_eq(key_cluster_install(cluster, 0, 2), ERROR_NONE);
    ck_assert_int_eq(key_cluster_use(cluster, 0, 2), ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(cluster->peers[0].reply_text, "node-2"));
    ck_assert_int_eq(key_cluster_install(cluster, 1, 3), ERROR_CONFLICT);
    ck_assert_int_eq(key_cluster_use(cluster, 0, 9), ERROR_NOT_FOUND);
    /* It is still the sealing key. */
    ck_assert_int_eq(key_cluster_remove(cluster, 0, FIRST_KEY, true), ERROR_CONFLICT);
    cluster->peers[2].side = 0;
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_use(cluster, 0, 2), ERROR_NONE);
    ck_assert_int_eq(key_cluster_remove(cluster, 0, FIRST_KEY, true), ERROR_UNAVAILABLE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_remove(cluster, 1, FIRST_KEY, false), ERROR_NONE);
    ck_assert(key_cluster_wait_gone(cluster, FIRST_KEY, SOON_MS));
    key_cluster_free(cluster);
}
END_TEST

/* Each phase is persisted before it is confirmed, so it survives a power loss. */
START_TEST(test_confirmed_steps_survive_a_restart)
{
    struct key_cluster *cluster = key_cluster_new(3, 3);
    ck_assert_int_eq(key_cluster_install(cluster, 0, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    key_cluster_stop(cluster, 1);
    key_cluster_start(cluster, 1);
    ck_assert(key_cluster_opens(cluster, 1, 2));
    ck_assert(key_cluster_opens(cluster, 1, FIRST_KEY));
    ck_assert(key_cluster_wait_agreed(cluster, 20000));
    ck_assert_int_eq(key_cluster_use(cluster, 1, 2), ERROR_NONE);
    ck_assert(key_cluster_wait_sealing(cluster, 2, SOON_MS));
    key_cluster_free(cluster);
}
END_TEST

/* ---- offline members */

/* Fails without keys_note_peer_key(), which makes replies use the key that the peer has. */
START_TEST(test_a_returning_member_learns_the_new_key_under_the_old_one)
{
    struct key_cluster *cluster = key_cluster_new(5, 4);
    key_cluster_stop(cluster, 4);
    key_cluster_run(cluster, 10000);
    ck_assert_int_eq(key_cluster_install(cluster, 0, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_use(cluster, 0, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    /* The old key is kept for the offline member. Fails without would_be_locked_out() in
     * may_remove(). */
    ck_assert_int_eq(key_cluster_remove(cluster, 0, FIRST_KEY, false), ERROR_CONFLICT);
    ck_assert_ptr_nonnull(strstr(cluster->peers[0].reply_text, "node-4"));
    key_cluster_start(cluster, 4);
    ck_assert(key_cluster_wait_sealing(cluster, 2, 1000));
    ck_assert(key_cluster_wait_agreed(cluster, 10000));
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_remove(cluster, 0, FIRST_KEY, false), ERROR_NONE);
    ck_assert(key_cluster_wait_gone(cluster, FIRST_KEY, SOON_MS));
    key_cluster_free(cluster);
}
END_TEST

/* A node that was offline when its key was removed can neither send nor receive, and the others are
 * unaffected. */
START_TEST(test_removing_a_key_locks_out_an_offline_member)
{
    struct key_cluster *cluster = key_cluster_new(4, 5);
    key_cluster_stop(cluster, 3);
    key_cluster_run(cluster, 10000);
    ck_assert_int_eq(key_cluster_install(cluster, 0, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_use(cluster, 0, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_remove(cluster, 0, FIRST_KEY, true), ERROR_NONE);
    ck_assert(key_cluster_wait_gone(cluster, FIRST_KEY, SOON_MS));
    uint64_t before = cluster->peers[0].unopened_count;
    key_cluster_start(cluster, 3);
    key_cluster_run(cluster, 30000);
    struct core_member member;
    ck_assert_uint_gt(cluster->peers[0].unopened_count, before);
    ck_assert_uint_gt(cluster->peers[3].unopened_count, 0);
    for (size_t i = 0; i < 3; i++) {
        ck_assert(core_member(cluster->peers[i].core, cluster->peers[3].node, &member));
        ck_assert_int_eq(member.status, CORE_MEMBER_DEAD);
        ck_assert(core_key_was_removed(cluster->peers[i].core, FIRST_KEY));
        ck_assert(!core_key_was_removed(cluster->peers[i].core, 2));
    }
    key_cluster_free(cluster);
}
END_TEST

/* Fails without contact_unreachable(). */
START_TEST(test_both_sides_of_a_partition_rotate_and_converge)
{
    struct key_cluster *cluster = key_cluster_new(6, 6);
    for (size_t i = 3; i < 6; i++)
        cluster->peers[i].side = 1;
    key_cluster_run(cluster, 15000);
    ck_assert_int_eq(key_cluster_install(cluster, 0, 2), ERROR_NONE);
    ck_assert_int_eq(key_cluster_install(cluster, 5, 3), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_use(cluster, 0, 2), ERROR_NONE);
    ck_assert_int_eq(key_cluster_use(cluster, 5, 3), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_remove(cluster, 0, FIRST_KEY, false), ERROR_CONFLICT);
    for (size_t i = 3; i < 6; i++)
        cluster->peers[i].side = 0;
    ck_assert(key_cluster_wait_agreed(cluster, 30000));
    ck_assert(key_cluster_wait_sealing(cluster, 3, SOON_MS)); /* The later rotation wins. */
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_remove(cluster, 1, FIRST_KEY, false), ERROR_NONE);
    ck_assert_int_eq(key_cluster_remove(cluster, 1, 2, false), ERROR_NONE);
    ck_assert(key_cluster_wait_gone(cluster, 2, SOON_MS));
    key_cluster_free(cluster);
}
END_TEST

/* ---- authorization */

/* Fails without the sender checks for key ring messages, including those in keys_take(). */
START_TEST(test_a_ring_is_accepted_only_from_a_member_over_a_stream)
{
    struct key_cluster *cluster = key_cluster_new(3, 7);
    struct wire_ring_key key = {
        .fingerprint = 77, .id = 77, .phase = WIRE_KEY_PHASE_USED, .changed = UINT64_C(1) << 62};
    memset(key.secret, 7, sizeof(key.secret));
    struct wire_key_ring ring = {.keys = &key, .keys_count = 1};
    struct buf payload = BUF_INIT;
    wire_put_key_ring(&payload, &ring);
    struct event event = {
        .kind = EVENT_DATAGRAM,
        .node = cluster->peers[1].node,
        .address = {.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = 2}, .port = 7600},
        .payload = {payload.data, payload.size_bytes},
        .key_id = FIRST_KEY};
    key_cluster_step(cluster, 0, &event); /* A datagram has no authenticated sender. */
    event.kind = EVENT_STREAM;
    event.node = 12345; /* Not a member. */
    key_cluster_step(cluster, 0, &event);
    event.node = cluster->peers[1].node;
    event.by_token = true; /* Not a member yet. */
    key_cluster_step(cluster, 0, &event);
    key_cluster_run(cluster, SOON_MS);
    ck_assert(!key_cluster_opens(cluster, 0, 77));
    event.by_token = false;
    key_cluster_step(cluster, 0, &event);
    key_cluster_run(cluster, SOON_MS);
    for (size_t i = 0; i < 3; i++)
        ck_assert(key_cluster_opens(cluster, i, 77));
    buf_fini(&payload);
    key_cluster_free(cluster);
}
END_TEST

/* ---- keys with another purpose */

static struct wire_ring_key other_key(uint64_t fingerprint, enum wire_key_purpose purpose)
{
    struct wire_ring_key key = {.fingerprint = fingerprint, .id = 9, .purpose = purpose};
    memset(key.secret, (int)fingerprint, sizeof(key.secret));
    return key;
}

static enum error_code install_other(struct key_cluster *cluster, size_t peer, uint64_t fingerprint,
                                     bool force)
{
    struct wire_ring_key key = other_key(fingerprint, WIRE_KEY_PURPOSE_DATA);
    return key_cluster_request(
        cluster, peer,
        (struct core_request){.verb = CORE_KEY_INSTALL, .ring_key = &key, .force = force});
}

static enum error_code remove_other(struct key_cluster *cluster, size_t peer, uint64_t fingerprint)
{
    struct wire_ring_key key = other_key(fingerprint, WIRE_KEY_PURPOSE_DATA);
    return key_cluster_request(cluster, peer,
                               (struct core_request){.verb = CORE_KEY_REMOVE, .ring_key = &key});
}

/* Asserts that every node has `count` data keys on disk, and that `counts` is the active one. */
static void assert_data_keys(const struct key_cluster *cluster, size_t count, uint64_t counts)
{
    for (size_t i = 0; i < cluster->count; i++) {
        const struct key_peer *peer = &cluster->peers[i];
        struct wire_ring_key keys[CORE_KEYS_MAX];
        ck_assert_uint_eq(
            core_keys_of_purpose((struct bytes){peer->ring.data, peer->ring.size_bytes},
                                 WIRE_KEY_PURPOSE_DATA, keys),
            count);
        ck_assert_uint_eq(keys[0].fingerprint, counts);
        ck_assert_uint_eq(keys[0].secret[31], counts);
        ck_assert_uint_eq(peer->keys_count, 1); /* Data keys do not open packets. */
    }
}

START_TEST(test_the_earlier_identity_of_a_node_keeps_no_data_key)
{
    struct key_cluster *cluster = key_cluster_new(3, 9);
    struct wire_ring_key key = other_key(77, WIRE_KEY_PURPOSE_DATA);
    key.created_wall_ms = UINT64_C(2000000000000);
    key_cluster_stop(cluster, 2);
    cluster->peers[2].node += 1000;
    key_cluster_start(cluster, 2);
    key_cluster_run(cluster, 30000);
    ck_assert_int_eq(
        key_cluster_request(
            cluster, 0,
            (struct core_request){.verb = CORE_KEY_INSTALL, .ring_key = &key, .force = true}),
        ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(core_data_key_step(cluster->peers[0].core).action, DATA_KEY_RESEAL);
    key_cluster_free(cluster);
}
END_TEST

START_TEST(test_an_old_data_key_is_removed_only_when_every_node_has_the_new_one)
{
    struct key_cluster *cluster = key_cluster_new(3, 9);
    const struct core *core = cluster->peers[0].core;
    ck_assert_int_eq(core_data_key_step(core).action, DATA_KEY_INSTALL);
    for (uint64_t fingerprint = 77; fingerprint <= 78; fingerprint++) {
        struct wire_ring_key key = other_key(fingerprint, WIRE_KEY_PURPOSE_DATA);
        key.created_wall_ms = UINT64_C(2000000000000) + fingerprint;
        ck_assert_int_eq(
            key_cluster_request(
                cluster, 0,
                (struct core_request){.verb = CORE_KEY_INSTALL, .ring_key = &key, .force = true}),
            ERROR_NONE);
        ck_assert_int_eq(core_data_key_step(core).action, DATA_KEY_WAIT);
        key_cluster_run(cluster, SOON_MS);
        ck_assert_int_eq(core_data_key_step(core).action, DATA_KEY_RESEAL);
        ck_assert_uint_eq(core_data_key_step(core).removable, fingerprint == 78 ? 77 : 0);
    }
    key_cluster_stop(cluster, 2);
    key_cluster_run(cluster, 30000);
    ck_assert_int_eq(core_data_key_step(core).action, DATA_KEY_DEFER);

    /* A node that returns must not remove the key of a Secret that it has not received yet. */
    static const char secret[] = "secrets/default/missed";
    const struct core_request write = {
        .verb = CORE_APPLY, .key = secret, .body = {(const uint8_t *)"{}", 2}};
    key_cluster_start(cluster, 2);
    key_cluster_run(cluster, 10000);
    cluster->peers[2].side = 1;
    ck_assert_int_eq(key_cluster_request(cluster, 0, write), ERROR_NONE);
    key_cluster_run(cluster, 30000);
    cluster->peers[2].side = 0;
    core = cluster->peers[2].core;
    for (int ms = 0; core_data_key_step(core).action != DATA_KEY_RESEAL; ms++) {
        ck_assert_int_lt(ms, 20000);
        key_cluster_run(cluster, 1);
    }
    ck_assert_ptr_nonnull(core_get(core, secret));
    key_cluster_free(cluster);
}
END_TEST

/* Each rotation that has to keep the old data key adds one. */
START_TEST(test_a_full_ring_makes_room_for_a_new_data_key)
{
    struct key_cluster *cluster = key_cluster_new(2, 9);
    const struct core *core = cluster->peers[0].core;
    for (uint64_t i = 0; i < CORE_KEYS_MAX; i++) {
        ck_assert_int_eq(core_data_key_step(core).action, DATA_KEY_INSTALL);
        ck_assert_int_eq(install_other(cluster, 0, 77 + i, true), ERROR_NONE);
        key_cluster_run(cluster, SOON_MS);
    }
    ck_assert_int_eq(core_data_key_step(core).action, DATA_KEY_RESEAL);
    const uint64_t oldest = core_data_key_step(core).removable;
    ck_assert_int_eq(remove_other(cluster, 0, oldest), ERROR_UNAVAILABLE); /* It asks the peer. */
    key_cluster_run(cluster, 200);
    ck_assert_int_eq(remove_other(cluster, 0, oldest), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(core_data_key_step(core).action, DATA_KEY_INSTALL);
    ck_assert_int_eq(install_other(cluster, 0, 99, true), ERROR_NONE);
    key_cluster_stop(cluster, 1);
    key_cluster_run(cluster, 30000);
    ck_assert_int_eq(core_data_key_step(core).action, DATA_KEY_INSTALL); /* It is not deferred. */
    key_cluster_free(cluster);
}
END_TEST

#define SEALED_WITH_77 "!AAAAAAAAAE0"
#define SEALED_WITH_78 "!AAAAAAAAAE4"

static void put_secret(struct key_cluster *cluster, size_t peer, const char *key, const char *value,
                       int padding_bytes)
{
    buf_auto_t body = BUF_INIT;
    buf_printf(&body, "{\"a\":\"%s%0*d\"}", value, padding_bytes, (int)cluster->requests);
    const struct core_request write = {.verb = CORE_APPLY, .key = key, .body = bytes_of_buf(&body)};
    ck_assert_int_eq(key_cluster_request(cluster, peer, write), ERROR_NONE);
}

/* Tries to remove key 77, each time right after a write of another Secret. */
static bool removes_amid_writes(struct key_cluster *cluster, size_t peer, uint64_t timeout_ms)
{
    for (uint64_t ms = 0; ms < timeout_ms; ms += 200, key_cluster_run(cluster, 200)) {
        put_secret(cluster, peer, "secrets/default/busy", "!forged", 20);
        if (remove_other(cluster, peer, 77) == ERROR_NONE)
            return true;
    }
    return false;
}

/* Peer 2 misses the removal of key 77, and has a Secret that needs it. In the second run, the
 * others have replaced that Secret. In the third, peer 2 takes their ring as with a token. */
START_TEST(test_a_removed_node_keeps_the_key_of_its_secrets)
{
    static const char key[] = "secrets/default/s";
    const bool is_replaced = _i == 1, has_token = _i == 2;
    struct key_cluster *cluster = key_cluster_new(3, 9);
    struct key_peer *absent = &cluster->peers[2];
    ck_assert_int_eq(install_other(cluster, 0, 77, false), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    if (is_replaced)
        put_secret(cluster, 0, key, SEALED_WITH_77, 20);
    key_cluster_run(cluster, SOON_MS);
    absent->side = 1;
    key_cluster_run(cluster, 30000);
    ck_assert_int_eq(install_other(cluster, 0, 78, true), ERROR_NONE);
    if (is_replaced)
        put_secret(cluster, 0, key, SEALED_WITH_78, 20);
    ck_assert(removes_amid_writes(cluster, 0, 10000));
    if (has_token) {
        struct buf ring = BUF_INIT;
        ck_assert_int_eq(core_keys_rejoin(bytes_of_buf(&absent->ring),
                                          bytes_of_buf(&cluster->peers[0].ring), &ring,
                                          &ERROR_INIT),
                         0);
        buf_fini(&absent->ring);
        absent->ring = ring;
        key_cluster_stop(cluster, 2);
        key_cluster_start(cluster, 2);
        key_cluster_run(cluster, 30000);
    }
    if (!is_replaced)
        put_secret(cluster, 2, key, SEALED_WITH_77, 20);
    absent->side = 0;
    ck_assert(key_cluster_wait_agreed(cluster, 60000));
    key_cluster_run(cluster, 2 * SOON_MS);
    assert_data_keys(cluster, is_replaced ? 1 : 2, 78);
    if (!is_replaced) {
        struct wire_ring_key keys[CORE_KEYS_MAX];
        (void)core_keys_of_purpose(bytes_of_buf(&cluster->peers[0].ring), WIRE_KEY_PURPOSE_DATA,
                                   keys);
        ck_assert_uint_eq(keys[1].secret[31], 77);
        /* The Secret stays, as one that cannot be decrypted does. All nodes know that now. */
        ck_assert(removes_amid_writes(cluster, 0, 10000));
        key_cluster_run(cluster, 2 * SOON_MS);
        assert_data_keys(cluster, 1, 78);
    }
    key_cluster_free(cluster);
}
END_TEST

/* The peers lack a resealed Secret, or in the second run, have an old one that peer 0 lacks. */
START_TEST(test_a_data_key_outlasts_every_copy_that_it_encrypts)
{
    static const char key[] = "secrets/default/large";
    struct key_cluster *cluster = key_cluster_new(3, 9);
    ck_assert_int_eq(install_other(cluster, 0, 77, false), ERROR_NONE);
    ck_assert_int_eq(install_other(cluster, 0, 78, true), ERROR_NONE);
    if (_i == 0)
        put_secret(cluster, 0, key, SEALED_WITH_77, 5000);
    key_cluster_run(cluster, SOON_MS);
    cluster->blocks_streams = true;
    put_secret(cluster, (size_t)_i, key, _i == 0 ? SEALED_WITH_78 : SEALED_WITH_77, 5000);
    ck_assert(!removes_amid_writes(cluster, 0, 90000));
    cluster->blocks_streams = false;
    put_secret(cluster, (size_t)_i, key, SEALED_WITH_78, 5000);
    ck_assert(removes_amid_writes(cluster, 0, 10000));
    for (size_t i = 0; i < cluster->count; i++)
        ck_assert_mem_eq(core_get(cluster->peers[i].core, key)->body.data,
                         "{\"a\":\"" SEALED_WITH_78, 18);
    key_cluster_free(cluster);
}
END_TEST

/* The write is too large for a datagram, so it cannot reach its coordinator. */
START_TEST(test_a_data_key_outlasts_an_undecided_write)
{
    struct key_cluster *cluster = key_cluster_new(3, 9);
    buf_auto_t body = BUF_INIT;
    buf_printf(&body, "{\"a\":\"" SEALED_WITH_77 "%05000d\"}", 0);
    ck_assert_int_eq(install_other(cluster, 0, 77, false), ERROR_NONE);
    ck_assert_int_eq(install_other(cluster, 0, 78, true), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    cluster->blocks_streams = true;
    key_cluster_step(cluster, (size_t)_i,
                     &(struct event){.kind = EVENT_REQUEST,
                                     .request = {.id = INT64_MAX,
                                                 .verb = CORE_APPLY,
                                                 .commit = CORE_COMMIT_COORDINATED,
                                                 .key = "secrets/default/large",
                                                 .body = bytes_of_buf(&body)}});
    ck_assert(!removes_amid_writes(cluster, 0, 2000));
    key_cluster_free(cluster);
}
END_TEST

START_TEST(test_a_data_key_outlasts_a_quarantine)
{
    static const char key[] = "secrets/default/a";
    struct key_cluster *cluster = key_cluster_new(2, 9);
    buf_auto_t record = BUF_INIT, body = BUF_INIT;
    ck_assert_int_eq(install_other(cluster, 0, 77, false), ERROR_NONE);
    ck_assert_int_eq(install_other(cluster, 0, 78, true), ERROR_NONE);
    put_secret(cluster, 0, key, SEALED_WITH_77, 1);
    const struct wire_version version = core_get(cluster->peers[0].core, key)->version;
    buf_printf(&record, CORE_QUARANTINE_PREFIX "%016" PRIx64 "-%016" PRIx64, version.hlc,
               version.node);
    model_quarantine_write(key, &body);
    const struct core_request write = {
        .verb = CORE_APPLY, .key = buf_text(&record), .body = bytes_of_buf(&body)};
    ck_assert_int_eq(key_cluster_request(cluster, 0, write), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(remove_other(cluster, 1, 77), ERROR_CONFLICT);
    key_cluster_free(cluster);
}
END_TEST

START_TEST(test_a_data_key_reaches_all_members_and_seals_no_packets)
{
    struct key_cluster *cluster = key_cluster_new(9, 9);
    ck_assert_int_eq(install_other(cluster, 3, 77, false), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    assert_data_keys(cluster, 1, 77);
    ck_assert_int_eq(install_other(cluster, 5, 78, false), ERROR_EXISTS);
    ck_assert_int_eq(install_other(cluster, 5, 78, true), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    assert_data_keys(cluster, 2, 78); /* The newer key. */
    ck_assert_int_eq(remove_other(cluster, 1, 78), ERROR_CONFLICT);
    ck_assert_int_eq(remove_other(cluster, 1, 79), ERROR_NOT_FOUND);
    ck_assert(removes_amid_writes(cluster, 1, 1000));
    key_cluster_run(cluster, SOON_MS);
    assert_data_keys(cluster, 1, 78);
    /* Data keys do not block a rotation. */
    ck_assert_int_eq(key_cluster_install(cluster, 0, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_use(cluster, 0, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_remove(cluster, 0, FIRST_KEY, false), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    assert_data_keys(cluster, 1, 78);
    key_cluster_free(cluster);
}
END_TEST

/* Fails without `other_keys` in differs(), for nodes that miss the first messages. */
START_TEST(test_concurrent_keys_are_both_kept_and_all_choose_the_same)
{
    struct key_cluster *cluster = key_cluster_new(4, 10);
    for (size_t i = 0; i < 2; i++)
        cluster->peers[i].side = 1;
    ck_assert_int_eq(install_other(cluster, 0, 80, false), ERROR_NONE);
    ck_assert_int_eq(install_other(cluster, 3, 81, false), ERROR_NONE);
    for (size_t i = 0; i < 2; i++)
        cluster->peers[i].side = 0;
    key_cluster_run(cluster, SOON_MS);
    assert_data_keys(cluster, 2, 81); /* The later key. */
    key_cluster_free(cluster);
}
END_TEST

/* ---- authority keys */

static enum error_code change_authority(struct key_cluster *cluster, size_t peer,
                                        enum core_verb verb, uint64_t fingerprint, bool force)
{
    struct wire_ring_key key = other_key(fingerprint, WIRE_KEY_PURPOSE_AUTHORITY);
    return key_cluster_request(
        cluster, peer, (struct core_request){.verb = verb, .ring_key = &key, .force = force});
}

static bool trusts(const struct authority_keys *keys, uint64_t fingerprint)
{
    for (size_t i = 0; i < keys->count; i++)
        if (keys->keys[i].fingerprint == fingerprint)
            return true;
    return false;
}

/* Runs the cluster. At every moment, every node must accept what any other signs. */
static void run_trusting(struct key_cluster *cluster, uint64_t duration_ms)
{
    struct authority_keys keys[KEY_PEERS_MAX];
    for (uint64_t ms = 0; ms <= duration_ms; ms += 5, key_cluster_run(cluster, 5)) {
        for (size_t i = 0; i < cluster->count; i++)
            core_authority_keys(cluster->peers[i].core, &keys[i]);
        for (size_t i = 0; i < cluster->count * cluster->count; i++)
            if (!trusts(&keys[i % cluster->count], keys[i / cluster->count].keys[0].fingerprint))
                ck_abort_msg("a node signs with a key that node %zu rejects", i % cluster->count);
    }
}

static void assert_authorities(const struct key_cluster *cluster, size_t count, uint64_t signer,
                               uint64_t issuer)
{
    for (size_t i = 0; i < cluster->count; i++) {
        struct authority_keys keys;
        core_authority_keys(cluster->peers[i].core, &keys);
        ck_assert_uint_eq(keys.count, count);
        ck_assert_uint_eq(keys.keys[0].fingerprint, signer);
        ck_assert_uint_eq(keys.keys[keys.issuer_index].fingerprint, issuer);
    }
}

/* Each step is requested while a random node is cut off. Fails without find_unsettled(), and
 * without the phase in ring_others_digest(). */
START_TEST(test_every_node_trusts_every_signer_throughout_a_rotation)
{
    static const enum core_verb verbs[] = {CORE_KEY_INSTALL, CORE_KEY_USE, CORE_KEY_REMOVE};
    struct key_cluster *cluster = key_cluster_new(4, (uint64_t)_i);
    struct prng prng;
    prng_seed(&prng, (uint64_t)_i);
    ck_assert_int_eq(change_authority(cluster, 0, CORE_KEY_INSTALL, 70, true), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    for (size_t step = 0; step < 3; step++) {
        struct key_peer *cut = &cluster->peers[1 + prng_below(&prng, 3)];
        cut->side = 1;
        ck_assert_int_eq(change_authority(cluster, 0, verbs[step], 71, false), ERROR_NONE);
        run_trusting(cluster, prng_below(&prng, 500));
        if (step < 2)
            ck_assert_int_eq(change_authority(cluster, 0, verbs[step + 1], 71, false),
                             ERROR_UNAVAILABLE);
        ck_assert(!core_other_keys_are_settled(cluster->peers[0].core));
        cut->side = 0;
        run_trusting(cluster, SOON_MS);
        assert_authorities(cluster, step < 2 ? 2 : 1, step > 0 ? 71 : 70, step < 2 ? 70 : 71);
    }
    key_cluster_free(cluster);
}
END_TEST

static void rotate_cluster_key(struct key_cluster *cluster, uint8_t id)
{
    ck_assert_int_eq(key_cluster_install(cluster, 0, id), ERROR_NONE);
    key_cluster_run(cluster, 10);
    ck_assert_int_eq(key_cluster_use(cluster, 0, id), ERROR_NONE);
}

/* Such a key may be on the copy of a disk that the rotation was for. */
START_TEST(test_a_key_from_before_the_last_rotation_is_not_kept)
{
    struct key_cluster *cluster = key_cluster_new(1, 1);
    const struct core *core = cluster->peers[0].core;
    ck_assert_int_eq(change_authority(cluster, 0, CORE_KEY_INSTALL, 70, true), ERROR_NONE);
    rotate_cluster_key(cluster, 2);
    ck_assert_int_eq(change_authority(cluster, 0, CORE_KEY_INSTALL, 71, false), ERROR_NONE);
    ck_assert_int_eq(core_authority_step(core).action, AUTHORITY_USE);
    ck_assert_int_eq(change_authority(cluster, 0, CORE_KEY_REMOVE, 0, false), ERROR_CONFLICT);
    rotate_cluster_key(cluster, 3);
    ck_assert_int_eq(core_authority_step(core).action, AUTHORITY_INSTALL);
    ck_assert_int_eq(change_authority(cluster, 0, CORE_KEY_USE, 71, false), ERROR_CONFLICT);
    ck_assert_int_eq(change_authority(cluster, 0, CORE_KEY_REMOVE, 0, false), ERROR_CONFLICT);
    for (uint64_t key = 72; key < 70 + CORE_KEYS_MAX; key++) {
        ck_assert_int_eq(change_authority(cluster, 0, CORE_KEY_INSTALL, key, false), ERROR_NONE);
        ck_assert_int_eq(change_authority(cluster, 0, CORE_KEY_USE, key, false), ERROR_NONE);
    }
    assert_authorities(cluster, CORE_KEYS_MAX, 77, 70);
    ck_assert_int_eq(change_authority(cluster, 0, CORE_KEY_INSTALL, 80, false), ERROR_LIMIT);
    ck_assert_int_eq(
        change_authority(cluster, 0, _i == 0 ? CORE_KEY_REMOVE : CORE_KEY_INSTALL, 80, _i == 1),
        ERROR_NONE);
    assert_authorities(cluster, 1, _i == 0 ? 77 : 80, _i == 0 ? 77 : 80);
    key_cluster_free(cluster);
}
END_TEST

/* ---- the ring data type */

static struct ring random_ring(struct prng *prng)
{
    struct ring ring = {.count = 0};
    size_t count = 1 + prng_below(prng, 6);
    for (size_t i = 0; i < count; i++) {
        struct wire_ring_key key = {.fingerprint = 1 + prng_below(prng, 8)};
        key.id = (uint8_t)(1 + key.fingerprint % 5);
        key.phase = (enum wire_key_phase)prng_below(prng, 3);
        if (i == 0)
            key.phase = WIRE_KEY_PHASE_USED;
        if (i > 0)
            key.purpose = (enum wire_key_purpose)prng_below(prng, 3);
        key.changed = 1 + prng_below(prng, 20);
        if (key.phase != WIRE_KEY_PHASE_REMOVED)
            memset(key.secret, (int)key.fingerprint, sizeof(key.secret));
        (void)ring_join(&ring, &key, 1);
    }
    return ring;
}

static bool same(const struct ring *a, const struct ring *b)
{
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (!wire_ring_key_equal(&a->keys[i], &b->keys[i]))
            return false;
    return true;
}

/* Merging is commutative, associative and idempotent, as long as no key is rejected. */
START_TEST(test_merging_rings_is_a_semilattice_join)
{
    struct prng prng;
    size_t joined_count = 0;
    prng_seed(&prng, 8);
    for (int round = 0; round < 20000; round++) {
        struct ring a = random_ring(&prng), b = random_ring(&prng), c = random_ring(&prng);
        struct ring ab = a, ba = b, ab_c = a, bc = b, a_bc = a;
        if (ring_join(&ab, b.keys, b.count) == RING_REJECTED ||
            ring_join(&ba, a.keys, a.count) == RING_REJECTED ||
            ring_join(&bc, c.keys, c.count) == RING_REJECTED)
            continue;
        ring_validate(&ab);
        ck_assert(same(&ab, &ba));
        ck_assert_int_eq(ring_join(&ab, b.keys, b.count), RING_SAME);
        ab_c = ab;
        if (ring_join(&ab_c, c.keys, c.count) == RING_REJECTED ||
            ring_join(&a_bc, bc.keys, bc.count) == RING_REJECTED)
            continue;
        ck_assert(same(&ab_c, &a_bc));
        joined_count++;
    }
    ck_assert_uint_gt(joined_count, 5000);
}
END_TEST

START_TEST(test_a_ring_has_limits)
{
    struct ring ring = {.count = 0};
    const struct wire_ring_key *live[RING_LIVE_MAX];
    struct wire_ring_key key = {.fingerprint = 1, .id = 1, .phase = WIRE_KEY_PHASE_USED};
    memset(key.secret, 1, sizeof(key.secret));
    ck_assert_int_eq(ring_join(&ring, &key, 1), RING_REJECTED); /* No timestamp. */
    key.changed = 1;
    ck_assert_int_eq(ring_join(&ring, &key, 1), RING_CHANGED);
    struct wire_ring_key last = key;
    last.phase = WIRE_KEY_PHASE_REMOVED;
    /* A removed key must have no secret. */
    ck_assert_int_eq(ring_join(&ring, &last, 1), RING_REJECTED);
    memset(last.secret, 0, sizeof(last.secret));
    ck_assert_int_eq(ring_join(&ring, &last, 1), RING_REJECTED); /* No key would be left. */
    for (uint64_t i = 2; i < 200; i++) {
        key.fingerprint = i;
        key.id = (uint8_t)i;
        key.changed = i;
        ck_assert_int_eq(ring_join(&ring, &key, 1), RING_CHANGED);
        ck_assert_uint_eq(ring_live(&ring, live), i < 6 ? i : 6);
        ck_assert_uint_eq(live[0]->id, i);
        if (i < 6)
            continue;
        struct wire_ring_key gone = *ring_find(&ring, i - 4);
        gone.phase = WIRE_KEY_PHASE_REMOVED;
        memset(gone.secret, 0, sizeof(gone.secret));
        ck_assert_int_eq(ring_join(&ring, &gone, 1), RING_CHANGED);
        ring_validate(&ring);
    }
    ck_assert_uint_le(ring.count, RING_REMOVED_MAX + 6);
    for (uint64_t i = 300; i < 300 + RING_KEYS_MAX; i++) {
        key.fingerprint = i;
        key.id = (uint8_t)(i - 250);
        (void)ring_join(&ring, &key, 1);
    }
    ck_assert_uint_eq(ring.count, RING_KEYS_MAX);
    ring_validate(&ring);
    ring.keys[0].changed = UINT64_C(1) << 62;
    ck_assert_uint_eq(ring_next_clock(&ring, 5), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/keys");
    TCase *tcase = tcase_create("keys");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, test_a_rotation_reaches_all_members_without_failures);
    tcase_add_test(tcase, test_a_rotation_step_waits_for_all_live_members);
    tcase_add_test(tcase, test_confirmed_steps_survive_a_restart);
    tcase_add_test(tcase, test_a_returning_member_learns_the_new_key_under_the_old_one);
    tcase_add_test(tcase, test_removing_a_key_locks_out_an_offline_member);
    tcase_add_test(tcase, test_both_sides_of_a_partition_rotate_and_converge);
    tcase_add_test(tcase, test_a_ring_is_accepted_only_from_a_member_over_a_stream);
    tcase_add_test(tcase, test_an_old_data_key_is_removed_only_when_every_node_has_the_new_one);
    tcase_add_test(tcase, test_the_earlier_identity_of_a_node_keeps_no_data_key);
    tcase_add_loop_test(tcase, test_a_removed_node_keeps_the_key_of_its_secrets, 0, 3);
    tcase_add_test(tcase, test_a_full_ring_makes_room_for_a_new_data_key);
    tcase_add_loop_test(tcase, test_every_node_trusts_every_signer_throughout_a_rotation, 1, 5);
    tcase_add_loop_test(tcase, test_a_key_from_before_the_last_rotation_is_not_kept, 0, 2);
    tcase_add_loop_test(tcase, test_a_data_key_outlasts_every_copy_that_it_encrypts, 0, 2);
    tcase_add_loop_test(tcase, test_a_data_key_outlasts_an_undecided_write, 0, 3);
    tcase_add_test(tcase, test_a_data_key_outlasts_a_quarantine);
    tcase_add_test(tcase, test_a_data_key_reaches_all_members_and_seals_no_packets);
    tcase_add_test(tcase, test_concurrent_keys_are_both_kept_and_all_choose_the_same);
    tcase_add_test(tcase, test_merging_rings_is_a_semilattice_join);
    tcase_add_test(tcase, test_a_ring_has_limits);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
