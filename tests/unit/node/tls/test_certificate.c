/* Tests the validation of user-provided certificates. */
#include "tls/certificate.h"

#include <check.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/text.h"
#include "tls/signing_key.h"

#define NOW_S UINT64_C(1760000000)

struct pair {
    struct buf chain, key;
};

static void take(BIO *memory, struct buf *text)
{
    char *data;
    long size_bytes = BIO_get_mem_data(memory, &data);
    buf_append(text, data, (size_t)size_bytes);
    BIO_free(memory);
}

/* Creates a self-signed certificate that expires at `end_s`. Takes ownership of `key`. */
static struct pair make_pair(EVP_PKEY *key, uint64_t end_s)
{
    struct pair pair = {BUF_INIT, BUF_INIT};
    BIO *chain = BIO_new(BIO_s_mem()), *text = BIO_new(BIO_s_mem());
    X509 *certificate = X509_new();
    ck_assert(ASN1_TIME_set(X509_getm_notBefore(certificate), (time_t)NOW_S - 1000) != NULL);
    ck_assert(ASN1_TIME_set(X509_getm_notAfter(certificate), (time_t)end_s) != NULL);
    ck_assert_int_eq(X509_set_pubkey(certificate, key), 1);
    ck_assert_int_gt(X509_sign(certificate, key, EVP_sha256()), 0);
    ck_assert_int_eq(PEM_write_bio_X509(chain, certificate), 1);
    ck_assert_int_eq(PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL), 1);
    take(chain, &pair.chain);
    take(text, &pair.key);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return pair;
}

static void expect(const struct buf *chain, const struct buf *key, const char *complaint)
{
    struct error error = ERROR_INIT;
    int result = tls_certificate_check(buf_text(chain), buf_text(key), NOW_S, &error);
    ck_assert_int_eq(result, complaint == NULL ? 0 : -1);
    if (complaint != NULL)
        ck_assert_msg(strstr(error.message, complaint) != NULL, "%s", error.message);
}

START_TEST(reports_why_a_certificate_cannot_be_used)
{
    struct pair good = make_pair(EVP_EC_gen("P-256"), NOW_S + 1000);
    struct pair old = make_pair(EVP_EC_gen("P-256"), NOW_S - 10);
    struct pair weak = make_pair(EVP_RSA_gen(1024), NOW_S + 1000);
    struct buf none = BUF_INIT;
    expect(&good.chain, &good.key, NULL);
    expect(&old.chain, &old.key, "expired");
    expect(&weak.chain, &weak.key, "too weak");
    expect(&good.chain, &old.key, "does not match");
    expect(&good.key, &good.key, "no PEM certificate");
    expect(&good.chain, &none, "no PEM private key");
    buf_fini(&good.chain);
    buf_fini(&good.key);
    buf_fini(&old.chain);
    buf_fini(&old.key);
    buf_fini(&weak.chain);
    buf_fini(&weak.key);
}
END_TEST

START_TEST(reads_traditional_keys_and_rejects_encrypted_ones)
{
    static const unsigned char passphrase[] = "secret";
    EVP_PKEY *key = _i == 0 ? EVP_EC_gen("P-384") : EVP_RSA_gen(2048);
    BIO *plain = BIO_new(BIO_s_mem()), *locked = BIO_new(BIO_s_mem());
    struct buf traditional = BUF_INIT, encrypted = BUF_INIT;
    if (_i == 0) /* As `openssl ecparam -genkey` writes it. */
        ck_assert_int_eq(PEM_write_bio_Parameters(plain, key), 1);
    ck_assert_int_eq(PEM_write_bio_PrivateKey_traditional(plain, key, NULL, NULL, 0, NULL, NULL),
                     1);
    ck_assert_int_eq(
        PEM_write_bio_PrivateKey(locked, key, EVP_aes_128_cbc(), passphrase, 6, NULL, NULL), 1);
    take(plain, &traditional);
    take(locked, &encrypted);
    struct pair pair = make_pair(key, NOW_S + 1000);
    expect(&pair.chain, &pair.key, NULL);
    expect(&pair.chain, &traditional, NULL);
    expect(&pair.chain, &encrypted, "is encrypted");
    buf_fini(&traditional);
    buf_fini(&encrypted);
    buf_fini(&pair.chain);
    buf_fini(&pair.key);
}
END_TEST

/* Appends a random odd number with this many bits, or zero. */
static void push_integer(ASN1_SEQUENCE_ANY *sequence, int bits)
{
    BIGNUM *number = BN_new();
    ASN1_TYPE *item = ASN1_TYPE_new();
    ck_assert(bits == 0 || BN_rand(number, bits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ODD) == 1);
    ASN1_TYPE_set(item, V_ASN1_INTEGER, BN_to_ASN1_INTEGER(number, NULL));
    ck_assert_int_gt(sk_ASN1_TYPE_push(sequence, item), 0);
    BN_free(number);
}

/* Returns an RSA key whose numbers have the usual sizes, except the one named. The numbers do not
 * belong together, so the key cannot sign; generating a large key would take minutes. The key is
 * decoded from an RSAPrivateKey (RFC 8017, A.1.2), as a tenant's is, because OpenSSL 3.5 checks the
 * sizes of numbers that are passed as parameters. */
static EVP_PKEY *rsa_with_size(const char *name, int bits)
{
    static const char *const names[] = {"n",
                                        "e",
                                        "d",
                                        "rsa-factor1",
                                        "rsa-factor2",
                                        "rsa-exponent1",
                                        "rsa-exponent2",
                                        "rsa-coefficient1"};
    static const int usual_bits[] = {4096, 17, 4096, 2048, 2048, 2048, 2048, 2048};
    ASN1_SEQUENCE_ANY *sequence = sk_ASN1_TYPE_new_null();
    push_integer(sequence, 0); /* The version. */
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        push_integer(sequence, string_equal(names[i], name) ? bits : usual_bits[i]);
    unsigned char *der = NULL;
    const int der_bytes = i2d_ASN1_SEQUENCE_ANY(sequence, &der);
    const unsigned char *at = der;
    EVP_PKEY *key = d2i_PrivateKey(EVP_PKEY_RSA, NULL, &at, der_bytes);
    ck_assert_ptr_nonnull(key);
    OPENSSL_free(der);
    sk_ASN1_TYPE_pop_free(sequence, ASN1_TYPE_free);
    return key;
}

static const struct {
    const char *name; /* Of a number in an RSA key, or of a curve if `bits` is 0. */
    int bits;
    const char *complaint;
} key_sizes[] = {{"n", 4096, NULL},
                 {"n", 4104, "at most 4096 bits"},
                 {"e", 4000, "unusually large"},
                 {"d", 6000, "tls.key "}, /* OpenSSL 3.5 does not even decode it. */
                 {"rsa-factor1", 2176, NULL},
                 {"rsa-factor1", 4000, "unusually large"},
                 {"rsa-exponent2", 4000, "unusually large"},
                 {"P-521", 0, NULL},
                 {"brainpoolP512r1", 0, "P-384 or P-521"}};

/* Anyone can make the proxy sign with a tenant's key. */
START_TEST(rejects_keys_that_take_long_to_sign_with)
{
    struct error error = ERROR_INIT;
    struct buf text = BUF_INIT;
    EVP_PKEY *key = key_sizes[_i].bits > 0 ? rsa_with_size(key_sizes[_i].name, key_sizes[_i].bits)
                                           : EVP_EC_gen(key_sizes[_i].name);
    X509 *certificate = X509_new();
    BIO *memory = BIO_new(BIO_s_mem());
    ck_assert_int_eq(X509_set_pubkey(certificate, key), 1);
    ck_assert_int_eq(PEM_write_bio_PrivateKey(memory, key, NULL, NULL, 0, NULL, NULL), 1);
    take(memory, &text);
    EVP_PKEY *decoded = tls_certificate_read_key(certificate, buf_text(&text), &error);
    const char *complaint = key_sizes[_i].complaint;
    ck_assert_msg(complaint == NULL ? decoded != NULL : strstr(error.message, complaint) != NULL,
                  "%s", error.message);
    EVP_PKEY_free(decoded);
    EVP_PKEY_free(key);
    X509_free(certificate);
    buf_fini(&text);
}
END_TEST

/* Issues the certificate that `csr` requests, and appends it to `chain`. */
static void issue(const struct buf *csr, EVP_PKEY *authority, struct buf *chain)
{
    const unsigned char *at = csr->data;
    X509_REQ *request = d2i_X509_REQ(NULL, &at, (long)csr->size_bytes);
    ck_assert_int_eq(X509_REQ_verify(request, X509_REQ_get0_pubkey(request)), 1);
    STACK_OF(X509_EXTENSION) *extensions = X509_REQ_get_extensions(request);
    X509 *certificate = X509_new();
    BIO *text = BIO_new(BIO_s_mem());
    ck_assert_int_eq(X509_set_version(certificate, X509_VERSION_3), 1);
    ck_assert(ASN1_TIME_set(X509_getm_notBefore(certificate), (time_t)NOW_S) != NULL);
    ck_assert(ASN1_TIME_set(X509_getm_notAfter(certificate), (time_t)NOW_S + 60) != NULL);
    ck_assert_int_eq(X509_add_ext(certificate, sk_X509_EXTENSION_value(extensions, 0), -1), 1);
    ck_assert_int_eq(X509_set_pubkey(certificate, X509_REQ_get0_pubkey(request)), 1);
    ck_assert_int_gt(X509_sign(certificate, authority, EVP_sha256()), 0);
    ck_assert_int_eq(PEM_write_bio_X509(text, certificate), 1);
    take(text, chain);
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    X509_free(certificate);
    X509_REQ_free(request);
}

static void expect_issued(const struct buf *chain, const struct buf *key, const char *complaint)
{
    struct error error = ERROR_INIT;
    int result = tls_certificate_verify_issued(buf_text(chain), buf_text(key), &error);
    ck_assert_msg(complaint == NULL ? result == 0 : strstr(error.message, complaint) != NULL, "%s",
                  error.message);
}

START_TEST(checks_the_key_names_and_chain_of_an_issued_certificate)
{
    static const char *const hosts[] = {"a.example", "b.example", "c.example"};
    struct error error = ERROR_INIT;
    struct buf key = BUF_INIT, csr = BUF_INIT, chain = BUF_INIT;
    wall_ms_t begin_wall_ms = 0, end_wall_ms = 0;
    EVP_PKEY *authority = EVP_EC_gen("P-256");
    tls_key_generate(&key);
    ck_assert_int_eq(tls_key_create_csr(buf_text(&key), hosts, 2, &csr, &error), 0);
    issue(&csr, authority, &chain);
    struct pair root = make_pair(authority, NOW_S), other = make_pair(EVP_EC_gen("P-384"), NOW_S);
    buf_append_bytes(&chain, bytes_of_buf(&root.chain));
    expect_issued(&chain, &key, NULL);
    expect_issued(&chain, &root.key, "does not match");
    ck_assert(tls_certificate_covers(buf_text(&chain), hosts, 2));
    ck_assert(!tls_certificate_covers(buf_text(&chain), hosts, 3));
    ck_assert(!tls_certificate_read_validity("<html>", &begin_wall_ms, &end_wall_ms));
    ck_assert(tls_certificate_read_validity(buf_text(&chain), &begin_wall_ms, &end_wall_ms));
    ck_assert(begin_wall_ms == NOW_S * 1000 && end_wall_ms == begin_wall_ms + 60000);
    buf_append_bytes(&chain, bytes_of_buf(&other.chain));
    expect_issued(&chain, &key, "out of order");
    ck_assert_int_eq(tls_key_sign(buf_text(&other.key), bytes_of_buf(&csr), &csr, &error), -1);
    struct buf *const all[] = {&key,      &csr,         &chain,    &root.chain,
                               &root.key, &other.chain, &other.key};
    for (size_t i = 0; i < ARRAY_LENGTH(all); i++)
        buf_fini(all[i]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/tls/certificate");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, reports_why_a_certificate_cannot_be_used);
    tcase_add_loop_test(tcase, reads_traditional_keys_and_rejects_encrypted_ones, 0, 2);
    tcase_add_loop_test(tcase, rejects_keys_that_take_long_to_sign_with, 0,
                        ARRAY_LENGTH(key_sizes));
    tcase_add_test(tcase, checks_the_key_names_and_chain_of_an_issued_certificate);
    tcase_set_timeout(tcase, 60);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
