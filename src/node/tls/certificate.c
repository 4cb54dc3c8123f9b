/* Validates certificates and keys from users and from ACME servers. */
#include "tls/certificate.h"

#include <string.h>
#include <time.h>

#include <openssl/core_names.h>
#include <openssl/decoder.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/array.h"
#include "base/text.h"

/* OpenSSL's security level 2, the minimum that the ingress proxy accepts. */
#define SECURITY_BITS_MIN 112
/* Anyone can make a server sign, and the time for that grows with the cube of an RSA key's size.
 * This is also the limit of Let's Encrypt. */
#define KEY_BITS_MAX 4096
/* The time also depends on the key's other numbers. The primes, and the numbers derived from them,
 * have about half as many bits as the modulus; some generators deviate by an eighth. */
#define RSA_FACTOR_BITS_MAX   (KEY_BITS_MAX / 16 * 9)
#define RSA_EXPONENT_BITS_MAX 64
/* Limits for an issued chain. With its key, it must fit the limits of a TLS Secret. */
#define ISSUED_BYTES_MAX  ((size_t)30 << 10)
#define ISSUED_LENGTH_MAX 10

static char passphrase[] = ""; /* Keeps OpenSSL from prompting on the terminal. */

/* Returns the key's algorithm name, or NULL if TLS 1.3 cannot sign with it. */
static const char *key_type(const EVP_PKEY *public_key)
{
    static const char *const types[] = {"RSA", "RSA-PSS", "EC", "ED25519", "ED448"};
    for (size_t i = 0; i < ARRAY_LENGTH(types) && public_key != NULL; i++)
        if (EVP_PKEY_is_a(public_key, types[i]))
            return types[i];
    return NULL;
}

/* Decodes a private key, unless its encoding is too long for a key of `bits` bits. An encoded RSA
 * key is 4.5 times the size of its modulus. The extra 512 bytes allow for explicit curve
 * parameters. */
static EVP_PKEY *decode_key(const char *text, const char *type, int bits)
{
    BIO *bio = BIO_new_mem_buf(text, -1);
    EVP_PKEY *key = NULL;
    unsigned char *der = NULL;
    long der_bytes = 0;
    if (PEM_bytes_read_bio(&der, &der_bytes, NULL, PEM_STRING_EVP_PKEY, bio, NULL, passphrase) ==
            1 &&
        der_bytes <= bits / 8 * 5 + 512) {
        const unsigned char *at = der;
        size_t left_bytes = (size_t)der_bytes;
        OSSL_DECODER_CTX *decoder =
            OSSL_DECODER_CTX_new_for_pkey(&key, "DER", NULL, type, EVP_PKEY_KEYPAIR, NULL, NULL);
        if (decoder != NULL)
            (void)OSSL_DECODER_from_data(decoder, &at, &left_bytes);
        OSSL_DECODER_CTX_free(decoder);
    }
    OPENSSL_clear_free(der, (size_t)der_bytes);
    BIO_free(bio);
    return key;
}

/* Returns false for an EC key on a curve that TLS 1.3 does not have. A client of TLS 1.2 could
 * still make the server sign with it, which takes long on the binary curves. */
static bool has_usual_curve(const EVP_PKEY *public_key)
{
    char curve[32];
    return !EVP_PKEY_is_a(public_key, "EC") ||
           (EVP_PKEY_get_group_name(public_key, curve, sizeof(curve), NULL) == 1 &&
            STRING_IS_ONE_OF(curve, SN_X9_62_prime256v1, SN_secp384r1, SN_secp521r1));
}

static int rsa_bits_max(const char *name)
{
    if (string_equal(name, OSSL_PKEY_PARAM_RSA_E))
        return RSA_EXPONENT_BITS_MAX;
    return STRING_IS_ONE_OF(name, OSSL_PKEY_PARAM_RSA_N, OSSL_PKEY_PARAM_RSA_D)
               ? KEY_BITS_MAX
               : RSA_FACTOR_BITS_MAX;
}

/* Returns false for an RSA key with a number that is too large. Other keys have no such numbers. */
static bool has_usual_numbers(const EVP_PKEY *key)
{
    OSSL_PARAM *numbers = NULL;
    if (!EVP_PKEY_is_a(key, "RSA") && !EVP_PKEY_is_a(key, "RSA-PSS"))
        return true;
    bool is_usual = EVP_PKEY_todata(key, EVP_PKEY_KEYPAIR, &numbers) == 1;
    for (const OSSL_PARAM *at = numbers; is_usual && at->key != NULL; at++) {
        BIGNUM *number = NULL;
        if (at->data_type == OSSL_PARAM_UNSIGNED_INTEGER)
            is_usual =
                OSSL_PARAM_get_BN(at, &number) == 1 && BN_num_bits(number) <= rsa_bits_max(at->key);
        BN_clear_free(number);
    }
    OSSL_PARAM_free(numbers);
    return is_usual;
}

static const char *key_problem(const X509 *certificate, const char *text, EVP_PKEY **ret_key)
{
    const EVP_PKEY *public_key = X509_get0_pubkey(certificate);
    const char *type = key_type(public_key);
    if (type == NULL || EVP_PKEY_get_bits(public_key) > KEY_BITS_MAX ||
        !has_usual_curve(public_key))
        return "the certificate needs an RSA key of at most 4096 bits, an ECDSA key on P-256, "
               "P-384 or P-521, or an EdDSA key";
    if (strstr(text, "PRIVATE KEY-----") == NULL)
        return "tls.key contains no PEM private key";
    if (strstr(text, "ENCRYPTED") != NULL)
        return "tls.key is encrypted; remove its passphrase";
    *ret_key = decode_key(text, type, EVP_PKEY_get_bits(public_key));
    if (*ret_key == NULL || X509_check_private_key(certificate, *ret_key) != 1)
        return "tls.key does not match tls.crt";
    if (EVP_PKEY_get_security_bits(*ret_key) < SECURITY_BITS_MIN)
        return "tls.key is too weak; RSA needs 2048 bits";
    if (!has_usual_numbers(*ret_key))
        return "tls.key has an unusually large RSA exponent or prime; generate a new key";
    return NULL;
}

EVP_PKEY *tls_certificate_read_key(const X509 *certificate, const char *text, struct error *error)
{
    EVP_PKEY *key = NULL;
    const char *problem = key_problem(certificate, text, &key);
    if (problem == NULL)
        return key;
    EVP_PKEY_free(key);
    error_set(error, ERROR_INVALID, "%s", problem);
    return NULL;
}

static int check(const X509 *certificate, const char *text, uint64_t now_wall_s,
                 struct error *error)
{
    time_t now_s = (time_t)now_wall_s;
    if (certificate == NULL)
        return error_set(error, ERROR_INVALID, "tls.crt contains no PEM certificate");
    EVP_PKEY *key = tls_certificate_read_key(certificate, text, error);
    if (key == NULL)
        return -1;
    EVP_PKEY_free(key);
    if (X509_cmp_time(X509_get0_notAfter(certificate), &now_s) < 0)
        return error_set(error, ERROR_INVALID, "the certificate has expired");
    return 0;
}

static X509 *read_first(const char *chain)
{
    BIO *bio = BIO_new_mem_buf(chain, -1);
    X509 *certificate = PEM_read_bio_X509(bio, NULL, NULL, passphrase);
    BIO_free(bio);
    return certificate;
}

int tls_certificate_check(const char *chain, const char *key, uint64_t now_wall_s,
                          struct error *error)
{
    X509 *certificate = read_first(chain);
    int result = check(certificate, key, now_wall_s, error);
    X509_free(certificate);
    ERR_clear_error();
    return result;
}

static wall_ms_t wall_ms_of(struct tm *utc)
{
    time_t wall_s = timegm(utc);
    return wall_s > 0 ? (wall_ms_t)wall_s * 1000 : 0;
}

bool tls_certificate_read_validity(const char *chain, wall_ms_t *ret_begin_wall_ms,
                                   wall_ms_t *ret_end_wall_ms)
{
    X509 *certificate = read_first(chain);
    struct tm begin, end;
    bool is_read = certificate != NULL &&
                   ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &begin) == 1 &&
                   ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1;
    if (is_read) {
        *ret_begin_wall_ms = wall_ms_of(&begin);
        *ret_end_wall_ms = wall_ms_of(&end);
    }
    X509_free(certificate);
    ERR_clear_error();
    return is_read;
}

bool tls_certificate_covers(const char *chain, const char *const *hosts, size_t hosts_count)
{
    X509 *certificate = read_first(chain);
    bool covers = certificate != NULL;
    for (size_t i = 0; i < hosts_count && covers; i++)
        covers = X509_check_host(certificate, hosts[i], 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT,
                                 NULL) == 1;
    X509_free(certificate);
    ERR_clear_error();
    return covers;
}

static size_t count_blocks(const char *pem)
{
    size_t count = 0;
    for (; (pem = strstr(pem, "-----BEGIN")) != NULL; pem++)
        count++;
    return count;
}

/* Returns true if each of the `count` certificates but the last is signed by the next one. */
static bool is_linked(const char *chain, size_t count)
{
    BIO *bio = BIO_new_mem_buf(chain, -1);
    X509 *subject = PEM_read_bio_X509(bio, NULL, NULL, passphrase);
    bool is_signed = subject != NULL;
    for (size_t i = 1; i < count && is_signed; i++) {
        X509 *issuer = PEM_read_bio_X509(bio, NULL, NULL, passphrase);
        is_signed = issuer != NULL && X509_verify(subject, X509_get0_pubkey(issuer)) == 1;
        X509_free(subject);
        subject = issuer;
    }
    X509_free(subject);
    BIO_free(bio);
    return is_signed;
}

int tls_certificate_verify_issued(const char *chain, const char *key, struct error *error)
{
    size_t count = count_blocks(chain);
    if (strlen(chain) > ISSUED_BYTES_MAX || count > ISSUED_LENGTH_MAX)
        return error_set(error, ERROR_INVALID, "the chain is too long");
    X509 *certificate = read_first(chain);
    int result = check(certificate, key, 0, error);
    if (result == 0 && X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) != 1)
        result = error_set(error, ERROR_INVALID, "the certificate is not for TLS servers");
    if (result == 0 && !is_linked(chain, count))
        result = error_set(error, ERROR_INVALID, "the chain is damaged or out of order");
    X509_free(certificate);
    ERR_clear_error();
    return result;
}
