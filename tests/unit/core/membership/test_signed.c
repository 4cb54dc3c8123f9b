/* Tests that a malicious member cannot alter the records of others (proto/gossip.md 3.5). It holds
 * the cluster key, so it can seal packets with any sender, but it does not hold the node keys of
 * others.
 *
 * "Fails without" names the code that a test depends on. */
#include "tests/unit/core/membership/cluster.h"

#include <check.h>
#include <sodium.h>
#include <string.h>

#define LIAR 1

/* A forged record and the storage for its signature. */
struct forgery {
    struct wire_message message;
    uint8_t signature[SIGNER_SIGNATURE_BYTES];
};

static void sign_as(const struct cluster *cluster, size_t host, struct forgery *forgery)
{
    struct wire_member *record = &forgery->message.as.member;
    struct buf statement = BUF_INIT;
    record->signature = (struct bytes){.data = NULL};
    wire_member_encode(record, &statement);
    struct signer signer = cluster->hosts[host].signer;
    signer.sign(signer.context, (struct bytes){statement.data, statement.size_bytes},
                forgery->signature);
    record->signature = (struct bytes){forgery->signature, sizeof(forgery->signature)};
    buf_fini(&statement);
}

/* Copies the observer's record of the subject and raises its incarnation by two. */
static void begin_forgery(struct cluster *cluster, size_t observer, size_t subject,
                          struct forgery *ret_forgery)
{
    ret_forgery->message.type = WIRE_MESSAGE_MEMBER;
    ret_forgery->message.as.member = *cluster_view(cluster, observer, subject).record;
    ret_forgery->message.as.member.incarnation += 2;
}

/* Asserts that the record is rejected without side effects, for every sender and transport. */
static void assert_rejected(struct cluster *cluster, size_t observer, size_t subject,
                            const struct forgery *forgery)
{
    struct wire_member before = *cluster_view(cluster, observer, subject).record;
    uint64_t generation = before.generation;
    uint32_t incarnation = before.incarnation;
    for (size_t from = 0; from < cluster->hosts_count; from++)
        for (int via = 0; via < 2 && from != observer; via++)
            ck_assert_int_eq(
                cluster_deliver(cluster, from, observer, (enum member_via)via, &forgery->message),
                MEMBER_FORGED);
    struct member_view after = cluster_view(cluster, observer, subject);
    ck_assert_uint_eq(after.record->generation, generation);
    ck_assert_uint_eq(after.record->incarnation, incarnation);
    ck_assert_int_eq(after.status, MEMBER_ALIVE);
    ck_assert_uint_eq(cluster_count_changes(cluster, subject, MEMBER_LEFT), 0);
}

static void assert_all_authentic(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->hosts_count; i++)
        for (size_t j = 0; j < cluster->hosts_count; j++) {
            struct wire_member record = *cluster_view(cluster, i, j).record;
            struct bytes signature = record.signature;
            struct buf statement = BUF_INIT;
            record.signature = (struct bytes){.data = NULL};
            wire_member_encode(&record, &statement);
            struct signer signer = cluster->hosts[i].signer;
            ck_assert(signer.verify(signer.context, cluster->hosts[j].id, record.public_key,
                                    (struct bytes){statement.data, statement.size_bytes},
                                    signature));
            buf_fini(&statement);
        }
}

/* Fails without the signing in self_replace() or member_table_new(). */
START_TEST(test_every_record_in_every_view_is_signed_by_its_subject)
{
    struct cluster *cluster = cluster_of_signed(5, 1);
    struct wire_member record = cluster_record(cluster, 3);
    struct wire_label label = {.name = {(const uint8_t *)"disk", 4},
                               .value = {(const uint8_t *)"fast", 4}};
    assert_all_authentic(cluster);
    record.labels = &label;
    record.labels_count = 1;
    member_update_self(cluster->hosts[3].table, cluster_instant(cluster), &record,
                       &cluster->hosts[3].output);
    cluster_kill_process(cluster, 2);
    cluster_start(cluster, 2);
    cluster_run(cluster, 2000);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 5000), NEVER_MS);
    ck_assert_uint_eq(cluster_view(cluster, 0, 3).record->labels_count, 1);
    assert_all_authentic(cluster);
    cluster_leave(cluster, 4);
    ck_assert_uint_ne(cluster_wait_status_everywhere(cluster, 4, MEMBER_LEFT, 5000), NEVER_MS);
    member_start(cluster->hosts[4].table, cluster_instant(cluster), &cluster->hosts[4].output);
    ck_assert_uint_ne(cluster_wait_status_everywhere(cluster, 4, MEMBER_ALIVE, 5000), NEVER_MS);
    assert_all_authentic(cluster);
    cluster_free(cluster);
}
END_TEST

/* Fails without record_is_authentic() in record_receive(). */
START_TEST(test_records_of_others_cannot_be_forged)
{
    struct cluster *cluster = cluster_of_signed(4, 2);
    struct forgery forgery;
    begin_forgery(cluster, 2, 0, &forgery);
    struct wire_member *record = &forgery.message.as.member;
    assert_rejected(cluster, 2, 0, &forgery); /* The signature of an earlier incarnation. */
    record->signature = (struct bytes){.data = NULL};
    assert_rejected(cluster, 2, 0, &forgery);
    sign_as(cluster, LIAR, &forgery); /* The subject's public key with the attacker's signature. */
    assert_rejected(cluster, 2, 0, &forgery);
    record->public_key = cluster_view(cluster, 2, LIAR).record->public_key;
    sign_as(cluster, LIAR, &forgery); /* A valid signature under another node's key. */
    assert_rejected(cluster, 2, 0, &forgery);
    record->public_key = (struct bytes){.data = NULL};
    sign_as(cluster, LIAR, &forgery);
    assert_rejected(cluster, 2, 0, &forgery);
    begin_forgery(cluster, 2, 0, &forgery);
    sign_as(cluster, 0, &forgery);
    forgery.signature[7] ^= 1;
    assert_rejected(cluster, 2, 0, &forgery);
    forgery.signature[7] ^= 1;
    ck_assert_int_eq(cluster_deliver(cluster, LIAR, 2, MEMBER_VIA_DATAGRAM, &forgery.message),
                     MEMBER_OK);
    cluster_free(cluster);
}
END_TEST

/* Fails unless the signature covers every field of the record. */
START_TEST(test_no_field_of_a_record_can_be_changed_in_transit)
{
    struct cluster *cluster = cluster_of_signed(3, 3);
    struct wire_taint taint = {.name = {(const uint8_t *)"x", 1},
                               .effect = {(const uint8_t *)"NoExecute", 9}};
    for (int field = 0; field < 8; field++) {
        struct forgery forgery;
        begin_forgery(cluster, 2, 0, &forgery);
        struct wire_member *record = &forgery.message.as.member;
        sign_as(cluster, 0, &forgery);
        record->generation += field == 0;
        record->incarnation += field == 1;
        record->status = field == 2 ? WIRE_MEMBER_STATUS_LEFT : WIRE_MEMBER_STATUS_ALIVE;
        record->address.port = (uint16_t)(record->address.port + (field == 3));
        record->capacity.cpu_milli += field == 4;
        record->unschedulable = field == 5;
        if (field == 6) {
            record->taints = &taint;
            record->taints_count = 1;
        } else if (field == 7) {
            record->zone = taint.name;
        }
        assert_rejected(cluster, 2, 0, &forgery);
    }
    cluster_free(cluster);
}
END_TEST

/* A forged record cannot drive up a member's incarnation or generation. Fails without
 * record_is_authentic() in self_record(). */
START_TEST(test_forged_counters_do_not_change_our_record)
{
    struct cluster *cluster = cluster_of_signed(4, 4);
    struct forgery forgery;
    begin_forgery(cluster, 0, 0, &forgery);
    forgery.message.as.member.incarnation = 4000000000u;
    sign_as(cluster, LIAR, &forgery);
    assert_rejected(cluster, 0, 0, &forgery);
    assert_rejected(cluster, 3, 0, &forgery);
    forgery.message.as.member.generation = UINT64_MAX - 1;
    sign_as(cluster, LIAR, &forgery);
    assert_rejected(cluster, 0, 0, &forgery);
    assert_rejected(cluster, 3, 0, &forgery);
    forgery.message.as.member.address.port = 9;
    sign_as(cluster, LIAR, &forgery);
    assert_rejected(cluster, 0, 0, &forgery);
    cluster_run(cluster, 10000);
    ck_assert_str_eq(cluster->hosts[0].fatal, "");
    ck_assert(cluster_is_agreed(cluster));
    cluster_free(cluster);
}
END_TEST

/* ---- verification cost */

struct counting {
    struct signer inner;
    size_t verified_count;
};

static void sign_counted(const void *context, struct bytes statement,
                         uint8_t ret_signature[static SIGNER_SIGNATURE_BYTES])
{
    const struct counting *counting = context;
    counting->inner.sign(counting->inner.context, statement, ret_signature);
}

static bool verify_counted(const void *context, uint64_t node, struct bytes public_key,
                           struct bytes statement, struct bytes signature)
{
    struct counting *counting;
    memcpy(&counting, &context, sizeof(context));
    counting->verified_count++;
    return counting->inner.verify(counting->inner.context, node, public_key, statement, signature);
}

/* Fails without is_unseen() in record_receive(). */
START_TEST(test_a_record_is_verified_only_once)
{
    static struct counting counting[8];
    struct cluster *cluster = cluster_new(8, 5);
    cluster_sign(cluster);
    for (size_t i = 0; i < 8; i++) {
        counting[i] = (struct counting){.inner = cluster->hosts[i].signer};
        cluster->hosts[i].signer = (struct signer){
            .context = &counting[i], .sign = sign_counted, .verify = verify_counted};
        cluster_start(cluster, i);
    }
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 20000), NEVER_MS);
    cluster_run(cluster, 60000);
    for (size_t i = 0; i < 8; i++)
        ck_assert_uint_eq(counting[i].verified_count, 7);
    struct wire_message message = {.type = WIRE_MESSAGE_MEMBER};
    message.as.member = *cluster_view(cluster, 2, 3).record;
    for (int i = 0; i < 100; i++)
        ck_assert_int_eq(cluster_deliver(cluster, LIAR, 2, MEMBER_VIA_DATAGRAM, &message),
                         MEMBER_DUPLICATE);
    ck_assert_uint_eq(counting[2].verified_count, 7);
    cluster_free(cluster);
}
END_TEST

/* ---- forged accusations */

/* Each member verifies an accusation with its own ping, and all subjects respond (proto/gossip.md
 * 4.4). */
START_TEST(test_accusing_every_member_kills_none)
{
    struct cluster *cluster = cluster_of_signed(8, 6);
    for (int round = 0; round < 200; round++) {
        for (size_t subject = 0; subject < 8; subject++) {
            struct wire_member record = *cluster_view(cluster, 0, subject).record;
            struct wire_message message = {.type = WIRE_MESSAGE_ACCUSE};
            message.as.accuse = (struct wire_accuse){
                .subject = record.node,
                .generation = record.generation,
                .incarnation = record.incarnation,
                .status = round % 2 == 0 ? WIRE_MEMBER_STATUS_SUSPECT : WIRE_MEMBER_STATUS_DEAD,
                .connection_refused = round % 3 == 0};
            for (size_t accuser = 0; accuser < 8; accuser++) {
                message.as.accuse.accuser = cluster->hosts[accuser].id;
                for (size_t to = 0; to < 8; to++)
                    if (to != LIAR && subject != accuser)
                        cluster_inject(cluster, LIAR, to, &message);
            }
        }
        cluster_run(cluster, 100);
    }
    for (size_t subject = 0; subject < 8; subject++) {
        if (subject == LIAR)
            continue;
        ck_assert_uint_eq(cluster_count_changes(cluster, subject, MEMBER_DEAD), 0);
        ck_assert_uint_eq(cluster_count_changes(cluster, subject, MEMBER_LEFT), 0);
    }
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 20000), NEVER_MS);
    cluster_free(cluster);
}
END_TEST

/* ---- duplicate identity */

/* Any holder of the cluster key can seal a datagram with our ID and a later boot time. Only a
 * record signed with our own key proves that a duplicate is running. Fails without
 * duplicate_signed(). */
START_TEST(test_only_a_signed_duplicate_record_stops_a_member)
{
    struct cluster *cluster = cluster_of_signed(3, 7);
    struct host *host = &cluster->hosts[0];
    struct forgery forgery;
    member_duplicate_seen(host->table, cluster_instant(cluster), &cluster->hosts[LIAR].address,
                          &host->output);
    cluster_run(cluster, 5000);
    ck_assert_str_eq(host->fatal, "");
    begin_forgery(cluster, 0, 0, &forgery);
    forgery.message.as.member.generation++;
    forgery.message.as.member.address.port = 7601;
    sign_as(cluster, LIAR, &forgery);
    ck_assert_int_eq(cluster_deliver(cluster, LIAR, 0, MEMBER_VIA_DATAGRAM, &forgery.message),
                     MEMBER_FORGED);
    member_duplicate_seen(host->table, cluster_instant(cluster), &cluster->hosts[LIAR].address,
                          &host->output);
    cluster_run(cluster, 5000);
    ck_assert_str_eq(host->fatal, "");
    sign_as(cluster, 0, &forgery);
    ck_assert_int_eq(cluster_deliver(cluster, 2, 0, MEMBER_VIA_DATAGRAM, &forgery.message),
                     MEMBER_OK);
    member_duplicate_seen(host->table, cluster_instant(cluster), &cluster->hosts[LIAR].address,
                          &host->output);
    cluster_run(cluster, 1000);
    ck_assert_ptr_nonnull(strstr(host->fatal, "its own data directory"));
    cluster_free(cluster);
}
END_TEST

#define SUBJECT 4

/* Forges an ack for every request to ping the subject, using the subject's signature from a
 * different request. */
static bool response_for_it(struct cluster *cluster, size_t from, size_t to, struct bytes payload)
{
    static const uint8_t other_question[] = "answer";
    struct wire_arena arena;
    struct wire_message message;
    size_t consumed_bytes = 0;
    bool asked = false;
    wire_arena_init(&arena, 65536);
    while (payload.size_bytes > 0 &&
           wire_message_decode(payload, &arena, &message, &consumed_bytes) == WIRE_OK) {
        payload.data += consumed_bytes;
        payload.size_bytes -= consumed_bytes;
        if (message.type != WIRE_MESSAGE_PING_REQUEST ||
            message.as.ping_request.target != cluster->hosts[SUBJECT].id)
            continue;
        uint8_t proof[SIGNER_SIGNATURE_BYTES];
        struct signer signer = cluster->hosts[SUBJECT].signer;
        struct wire_message lie = {.type = WIRE_MESSAGE_ACK};
        lie.as.ack = (struct wire_ack){.seq = message.as.ping_request.seq,
                                       .subject = cluster->hosts[SUBJECT].id,
                                       .generation = cluster->hosts[SUBJECT].generation};
        signer.sign(signer.context, (struct bytes){other_question, sizeof(other_question) - 1},
                    proof);
        lie.as.ack.proof = (struct bytes){proof, sizeof(proof)};
        cluster_inject(cluster, to, from, &lie);
        asked = true;
    }
    wire_arena_fini(&arena);
    return !asked;
}

/* Fails without is_proven() in take_relayed(). */
START_TEST(test_acks_for_dead_members_cannot_be_forged)
{
    struct cluster *cluster = cluster_of_signed(5, 6);
    cluster->on_datagram = response_for_it;
    cluster_kill_host(cluster, SUBJECT);
    uint64_t took_ms = cluster_wait_status_everywhere(cluster, SUBJECT, MEMBER_DEAD, 10000);
    ck_assert_uint_ne(took_ms, NEVER_MS);
    cluster_free(cluster);
}
END_TEST

/* Fails without sign_ack(). */
START_TEST(test_relayed_acks_carry_proof)
{
    struct cluster *cluster = cluster_of_signed(5, 7);
    cluster_block(cluster, 0, SUBJECT, true);
    cluster_block(cluster, SUBJECT, 0, true);
    cluster_clear_changes(cluster);
    cluster_run(cluster, 30000);
    ck_assert_uint_eq(cluster_count_changes(cluster, SUBJECT, MEMBER_SUSPECT), 0);
    ck_assert(cluster_sees(cluster, 0, SUBJECT, MEMBER_ALIVE));
    cluster_free(cluster);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/membership/signed");
    TCase *tcase = tcase_create("signed");
    if (sodium_init() < 0)
        return 1;
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, test_every_record_in_every_view_is_signed_by_its_subject);
    tcase_add_test(tcase, test_records_of_others_cannot_be_forged);
    tcase_add_test(tcase, test_no_field_of_a_record_can_be_changed_in_transit);
    tcase_add_test(tcase, test_forged_counters_do_not_change_our_record);
    tcase_add_test(tcase, test_a_record_is_verified_only_once);
    tcase_add_test(tcase, test_accusing_every_member_kills_none);
    tcase_add_test(tcase, test_only_a_signed_duplicate_record_stops_a_member);
    tcase_add_test(tcase, test_acks_for_dead_members_cannot_be_forged);
    tcase_add_test(tcase, test_relayed_acks_carry_proof);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
