/* Tests node certificates and client sessions against plain OpenSSL. */
#include "base/array.h"
#include "tls/authority.h"
#include "tls/policy.h"
#include "tls/session.h"

#include <check.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#define NOW_S UINT64_C(1760000000)

static const uint8_t seed[TLS_SEED_BYTES] = {1, 2, 3};
static const char *const names[] = {"m1", "localhost", "shoal.internal"};
static const struct address addresses[] = {{.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = 7}},
                                           {.ip = {[15] = 1}}};
static const struct tls_names all_names = {names, 3, addresses, 2, false};

static X509 *read_pem(const struct tls_authority *authority)
{
    struct buf pem = BUF_INIT;
    tls_authority_pem(authority, &pem);
    BIO *memory = BIO_new_mem_buf(pem.data, (int)pem.size_bytes);
    X509 *certificate = PEM_read_bio_X509(memory, NULL, NULL, NULL);
    ck_assert_ptr_nonnull(certificate);
    BIO_free(memory);
    buf_fini(&pem);
    return certificate;
}

/* Returns a server with a new certificate from `authority`. It uses memory BIOs. */
static SSL *server_new(const struct tls_authority *authority)
{
    struct buf certificate = BUF_INIT, key = BUF_INIT;
    tls_authority_issue(authority, &all_names, NOW_S, &certificate, &key);
    buf_append(&certificate, key.data, key.size_bytes);
    BIO *memory = BIO_new_mem_buf(certificate.data, (int)certificate.size_bytes);
    X509 *public = PEM_read_bio_X509(memory, NULL, NULL, NULL);
    EVP_PKEY *private = PEM_read_bio_PrivateKey(memory, NULL, NULL, NULL);
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    SSL *server = SSL_new(context);
    ck_assert(SSL_use_cert_and_key(server, public, private, NULL, 1) == 1);
    SSL_set_bio(server, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_accept_state(server);
    SSL_CTX_free(context);
    EVP_PKEY_free(private);
    X509_free(public);
    BIO_free(memory);
    buf_fini(&certificate);
    buf_fini(&key);
    return server;
}

/* Returns true if a client that trusts `trusted` accepts the server as `host`, a name or address.
 */
static bool is_accepted(SSL *server, const struct tls_authority *trusted, const char *host)
{
    X509 *root = read_pem(trusted);
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    ck_assert_int_eq(X509_STORE_add_cert(store, root), 1);
    ck_assert_int_eq(X509_STORE_CTX_init(context, store, SSL_get_certificate(server), NULL), 1);
    ck_assert_int_eq(X509_STORE_CTX_set_default(context, "ssl_server"), 1);
    X509_VERIFY_PARAM *parameters = X509_STORE_CTX_get0_param(context);
    X509_VERIFY_PARAM_set_time(parameters, (time_t)NOW_S);
    X509_VERIFY_PARAM_set_flags(parameters, X509_V_FLAG_X509_STRICT); /* As Python 3.13 does. */
    if (X509_VERIFY_PARAM_set1_ip_asc(parameters, host) != 1)
        ck_assert_int_eq(X509_VERIFY_PARAM_set1_host(parameters, host, 0), 1);
    bool accepted = X509_verify_cert(context) == 1;
    X509_STORE_CTX_free(context);
    X509_STORE_free(store);
    X509_free(root);
    return accepted;
}

/* Transfers pending bytes in both directions, in odd-sized pieces. */
static void carry(struct tls_session *client, SSL *server)
{
    struct buf sealed = BUF_INIT;
    char piece[701];
    int size_bytes = 0;
    tls_session_take(client, &sealed);
    if (sealed.size_bytes > 0)
        (void)BIO_write(SSL_get_rbio(server), sealed.data, (int)sealed.size_bytes);
    while ((size_bytes = BIO_read(SSL_get_wbio(server), piece, sizeof(piece))) > 0)
        tls_session_put(client, (struct bytes){(const uint8_t *)piece, (size_t)size_bytes});
    buf_fini(&sealed);
}

/* The loop varies the signed content, and with it the length of the signature's encoding. */
START_TEST(every_node_builds_the_same_authority)
{
    struct tls_authority *one = tls_authority_new(seed, NOW_S + (uint64_t)_i);
    struct tls_authority *other = tls_authority_new(seed, NOW_S + (uint64_t)_i);
    struct tls_authority *later = tls_authority_new(seed, NOW_S + 100);
    X509 *certificates[] = {read_pem(one), read_pem(other), read_pem(later)};
    ECDSA_SIG *signatures[3];
    for (size_t i = 0; i < 3; i++) {
        const ASN1_BIT_STRING *field = NULL;
        X509_get0_signature(&field, NULL, certificates[i]);
        const unsigned char *data = ASN1_STRING_get0_data(field);
        signatures[i] = d2i_ECDSA_SIG(NULL, &data, ASN1_STRING_length(field));
        ck_assert_int_eq(X509_verify(certificates[i], X509_get0_pubkey(certificates[i])), 1);
    }
    ck_assert_int_eq(X509_cmp(certificates[0], certificates[1]), 0);
    /* A nonce that signs two messages would reveal the key. */
    ck_assert_int_ne(BN_cmp(ECDSA_SIG_get0_r(signatures[0]), ECDSA_SIG_get0_r(signatures[2])), 0);
    for (size_t i = 0; i < 3; i++) {
        ECDSA_SIG_free(signatures[i]);
        X509_free(certificates[i]);
    }
    tls_authority_free(one);
    tls_authority_free(other);
    tls_authority_free(later);
}
END_TEST

START_TEST(test_a_certificate_matches_exactly_the_node_names)
{
    static const struct {
        const char *host;
        bool known;
    } table[] = {{"m1", true},  {"shoal.internal", true}, {"10.0.0.7", true},    {"::1", true},
                 {"m2", false}, {"10.0.0.8", false},      {"x.localhost", false}};
    struct tls_authority *authority = tls_authority_new(seed, NOW_S - 1000);
    struct tls_authority *duplicate = tls_authority_new(seed, NOW_S - 1000);
    SSL *server = server_new(authority);
    /* The authority certificate from another node is equivalent. */
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++)
        ck_assert_msg(is_accepted(server, i % 2 == 0 ? authority : duplicate, table[i].host) ==
                          table[i].known,
                      "%s", table[i].host);
    SSL_free(server);
    tls_authority_free(duplicate);
    tls_authority_free(authority);
}
END_TEST

START_TEST(test_an_authority_from_a_wrong_clock_is_valid)
{
    const uint64_t created_wall_s[] = {NOW_S - 1000, 60, NOW_S + UINT64_C(60) * 365 * 86400};
    struct tls_authority *authority =
        tls_authority_new(seed, tls_authority_begin_s(created_wall_s[_i], NOW_S));
    SSL *server = server_new(authority);
    ck_assert(is_accepted(server, authority, "m1"));
    ck_assert_uint_eq(tls_authority_begin_s(created_wall_s[0], NOW_S), created_wall_s[0]);
    SSL_free(server);
    tls_authority_free(authority);
}
END_TEST

START_TEST(test_a_different_seed_gives_a_different_authority)
{
    static const uint8_t other_seed[TLS_SEED_BYTES] = {1, 2, 4};
    struct tls_authority *authority = tls_authority_new(seed, NOW_S);
    struct tls_authority *other = tls_authority_new(other_seed, NOW_S);
    SSL *server = server_new(other);
    ck_assert(!is_accepted(server, authority, "m1"));
    SSL_free(server);
    tls_authority_free(other);
    tls_authority_free(authority);
}
END_TEST

START_TEST(test_data_goes_both_ways_until_the_server_closes)
{
    enum { SIZE_BYTES = 300000 };
    static uint8_t big[SIZE_BYTES], back[SIZE_BYTES];
    struct tls_authority *authority = tls_authority_new(seed, NOW_S);
    SSL *server = server_new(authority);
    struct tls_session *client = tls_session_new_client();
    struct buf plain = BUF_INIT;
    for (int i = 0; i < 10 && tls_session_handshake(client) == TLS_WAITING; i++) {
        carry(client, server);
        (void)SSL_do_handshake(server);
        carry(client, server);
    }
    memset(big, 'x', sizeof(big));
    ck_assert(tls_session_write(client, (struct bytes){big, sizeof(big)}));
    carry(client, server);
    int received_bytes = 0, size_bytes = 0;
    while ((size_bytes =
                SSL_read(server, back + received_bytes, (int)sizeof(back) - received_bytes)) > 0)
        received_bytes += size_bytes;
    ck_assert_int_eq(received_bytes, SIZE_BYTES);
    ck_assert_int_eq(SSL_write(server, back, sizeof(back)), SIZE_BYTES);
    carry(client, server);
    ck_assert_int_eq(tls_session_read(client, &plain), TLS_OPEN);
    ck_assert_uint_eq(plain.size_bytes, SIZE_BYTES);
    ck_assert_mem_eq(plain.data, big, SIZE_BYTES);
    (void)SSL_shutdown(server);
    carry(client, server);
    ck_assert_int_eq(tls_session_read(client, &plain), TLS_ENDED);
    buf_fini(&plain);
    tls_session_free(client);
    SSL_free(server);
    tls_authority_free(authority);
}
END_TEST

/* A tenant chooses the server of a probe or a download. */
START_TEST(test_a_server_cannot_choose_an_expensive_key_exchange)
{
    struct {
        char group[16];
        enum tls_state state;
    } table[] = {{"P-256", TLS_OPEN}, {"P-521", TLS_OPEN}, {"ffdhe8192", TLS_FAILED}};
    struct tls_authority *authority = tls_authority_new(seed, NOW_S);
    SSL *server = server_new(authority);
    struct tls_session *client = tls_session_new_client();
    enum tls_state state = TLS_WAITING;
    ck_assert_int_eq(SSL_set1_groups_list(server, table[_i].group), 1);
    for (int i = 0; i < 10 && (state = tls_session_handshake(client)) == TLS_WAITING; i++) {
        carry(client, server);
        (void)SSL_do_handshake(server);
        carry(client, server);
    }
    ck_assert_int_eq(state, table[_i].state);
    tls_session_free(client);
    SSL_free(server);
    tls_authority_free(authority);
}
END_TEST

START_TEST(test_a_client_offers_no_dhe_suite)
{
    SSL_CTX *context = tls_policy_context_new(TLS_CLIENT);
    const STACK_OF(SSL_CIPHER) *suites = SSL_CTX_get_ciphers(context);
    for (int i = 0; i < sk_SSL_CIPHER_num(suites); i++)
        ck_assert_int_ne(SSL_CIPHER_get_kx_nid(sk_SSL_CIPHER_value(suites, i)), NID_kx_dhe);
    SSL_CTX_free(context);
}
END_TEST

START_TEST(test_non_tls_input_fails_immediately)
{
    static const char *const texts[] = {"HTTP/1.1 400 Bad Request\r\n\r\n",
                                        "\x16\x03\x01\xff\xff\x01\x02\x03 nonsense nonsense",
                                        "\x15\x03\x01\x00\x02\x02\x28"};
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++) {
        struct tls_session *session = tls_session_new_client();
        size_t size_bytes = i == 2 ? 7 : strlen(texts[i]);
        ck_assert_int_eq(tls_session_handshake(session), TLS_WAITING);
        tls_session_put(session, (struct bytes){(const uint8_t *)texts[i], size_bytes});
        ck_assert_int_eq(tls_session_handshake(session), TLS_FAILED);
        tls_session_free(session);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/tls/session");
    TCase *tcase = tcase_create("session");
    tcase_add_loop_test(tcase, every_node_builds_the_same_authority, 0, 16);
    tcase_add_test(tcase, test_a_certificate_matches_exactly_the_node_names);
    tcase_add_loop_test(tcase, test_an_authority_from_a_wrong_clock_is_valid, 0, 3);
    tcase_add_test(tcase, test_a_different_seed_gives_a_different_authority);
    tcase_add_test(tcase, test_data_goes_both_ways_until_the_server_closes);
    tcase_add_loop_test(tcase, test_a_server_cannot_choose_an_expensive_key_exchange, 0, 3);
    tcase_add_test(tcase, test_a_client_offers_no_dhe_suite);
    tcase_add_test(tcase, test_non_tls_input_fails_immediately);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
