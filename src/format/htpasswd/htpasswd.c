#include "htpasswd/htpasswd.h"

/* OpenSSL's current digest interface allocates, and the ingress proxy's allocator for OpenSSL is
 * not thread-safe. */
#define OPENSSL_SUPPRESS_DEPRECATED

#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/md5.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"

/* The highest costs. Either takes about a quarter of a second, during which other users wait. */
#define BCRYPT_COST_MAX      12
#define SHA_CRYPT_ROUNDS_MAX 500000

#define APR1_PREFIX         "$apr1$"
#define APR1_SALT_BYTES_MAX 8
#define APR1_ROUNDS         1000
#define DES_CHARS           13

static const char crypt_digits[] =
    "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

static bool secrets_equal(const char *a, const char *b)
{
    return strlen(a) == strlen(b) && CRYPTO_memcmp(a, b, strlen(a)) == 0;
}

/* ---- Apache's variant of md5crypt, which differs in its prefix. libxcrypt does not have it. */

static void md5_add(MD5_CTX *md5, struct bytes data)
{
    (void)MD5_Update(md5, data.data, data.size_bytes);
}

static void apr1_begin(struct bytes password, struct bytes salt,
                       uint8_t ret_digest[static MD5_DIGEST_LENGTH])
{
    MD5_CTX md5;
    (void)MD5_Init(&md5);
    md5_add(&md5, password);
    md5_add(&md5, salt);
    md5_add(&md5, password);
    (void)MD5_Final(ret_digest, &md5);
    (void)MD5_Init(&md5);
    md5_add(&md5, password);
    md5_add(&md5, bytes_of_string(APR1_PREFIX));
    md5_add(&md5, salt);
    for (size_t i = 0; i < password.size_bytes; i++)
        md5_add(&md5, (struct bytes){&ret_digest[i % MD5_DIGEST_LENGTH], 1});
    for (size_t bits = password.size_bytes; bits > 0; bits >>= 1)
        md5_add(&md5, (struct bytes){bits & 1 ? (const uint8_t *)"" : password.data, 1});
    (void)MD5_Final(ret_digest, &md5);
}

static void apr1_stretch(struct bytes password, struct bytes salt,
                         uint8_t digest[static MD5_DIGEST_LENGTH])
{
    const struct bytes previous = {digest, MD5_DIGEST_LENGTH};
    for (int round = 0; round < APR1_ROUNDS; round++) {
        MD5_CTX md5;
        (void)MD5_Init(&md5);
        md5_add(&md5, round % 2 != 0 ? password : previous);
        if (round % 3 != 0)
            md5_add(&md5, salt);
        if (round % 7 != 0)
            md5_add(&md5, password);
        md5_add(&md5, round % 2 != 0 ? previous : password);
        (void)MD5_Final(digest, &md5);
    }
}

static bool verify_apr1(const char *setting, const char *password)
{
    /* The order in which the digest's bytes are encoded, least significant bits first. */
    static const uint8_t order[MD5_DIGEST_LENGTH] = {12, 6,  0, 13, 7, 1,  14, 8,
                                                     2,  15, 9, 3,  5, 10, 4,  11};
    const struct bytes salt = {(const uint8_t *)setting, strcspn(setting, "$")};
    uint8_t digest[MD5_DIGEST_LENGTH];
    char text[24] = "";
    size_t length = 0;
    unsigned bits = 0, bits_count = 0;
    if (salt.size_bytes > APR1_SALT_BYTES_MAX || setting[salt.size_bytes] != '$')
        return false;
    apr1_begin(bytes_of_string(password), salt, digest);
    apr1_stretch(bytes_of_string(password), salt, digest);
    for (size_t i = 0; i < MD5_DIGEST_LENGTH; i++) {
        bits |= (unsigned)digest[order[i]] << bits_count;
        for (bits_count += 8; bits_count >= 6; bits_count -= 6, bits >>= 6)
            text[length++] = crypt_digits[bits & 63];
    }
    text[length] = crypt_digits[bits];
    return secrets_equal(text, setting + salt.size_bytes + 1);
}

/* ---- The other schemes */

/* `encoded` is the base64 of a SHA-1 digest and, for {SSHA}, the salt (RFC 2307). */
static bool verify_sha1(const char *encoded, const char *password)
{
    buf_auto_t stored = BUF_INIT;
    uint8_t digest[SHA_DIGEST_LENGTH];
    SHA_CTX sha;
    base64_decode(encoded, &stored);
    bool matches = stored.size_bytes >= sizeof(digest);
    if (matches) {
        (void)SHA1_Init(&sha);
        (void)SHA1_Update(&sha, password, strlen(password));
        (void)SHA1_Update(&sha, stored.data + sizeof(digest), stored.size_bytes - sizeof(digest));
        (void)SHA1_Final(digest, &sha);
        matches = CRYPTO_memcmp(digest, stored.data, sizeof(digest)) == 0;
    }
    return matches;
}

static bool verify_crypt(const char *hash, const char *password)
{
    MEM_AUTO struct crypt_data *data = MEM_NEW(struct crypt_data);
    const char *computed = crypt_rn(password, hash, data, sizeof(*data));
    bool matches = computed != NULL && secrets_equal(computed, hash);
    explicit_bzero(data, sizeof(*data));
    return matches;
}

/* The schemes that crypt(3) does not implement. `verify` gets what follows the prefix. */
static const struct scheme {
    const char *prefix;
    bool (*verify)(const char *rest, const char *password);
} schemes[] = {{APR1_PREFIX, verify_apr1},
               {"{SHA}", verify_sha1},
               {"{SSHA}", verify_sha1},
               {"{PLAIN}", secrets_equal}};

static const struct scheme *find_scheme(const char *hash)
{
    for (size_t i = 0; i < ARRAY_LENGTH(schemes); i++)
        if (string_has_prefix(hash, schemes[i].prefix))
            return &schemes[i];
    return NULL;
}

bool htpasswd_verify(const char *hash, const char *password)
{
    const struct scheme *scheme = find_scheme(hash);
    return scheme != NULL ? scheme->verify(hash + strlen(scheme->prefix), password)
                          : verify_crypt(hash, password);
}

/* Returns why the hash is not supported, or NULL. See crypt(5) for the formats. */
static const char *hash_problem(const char *hash)
{
    static const char *const costly = "its cost is too high; use bcrypt with a cost of at most 12";
    if (find_scheme(hash) != NULL || string_has_prefix(hash, "$1$") ||
        (strlen(hash) == DES_CHARS && strspn(hash, crypt_digits) == DES_CHARS))
        return NULL;
    if (string_has_prefix(hash, "$2") && hash[2] != '\0' && strchr("abxy", hash[2]) != NULL &&
        hash[3] == '$')
        return strtoul(hash + 4, NULL, 10) > BCRYPT_COST_MAX ? costly : NULL;
    if (string_has_prefix(hash, "$5$") || string_has_prefix(hash, "$6$"))
        return string_has_prefix(hash + 3, "rounds=") &&
                       strtoul(hash + 3 + strlen("rounds="), NULL, 10) > SHA_CRYPT_ROUNDS_MAX
                   ? costly
                   : NULL;
    return "its format is not supported; create it with htpasswd -B";
}

/* ---- The file */

/* Removes and returns what precedes the first `end`, and removes that byte too. */
static struct bytes take_until(struct bytes *text, uint8_t end)
{
    const uint8_t *found = text->size_bytes > 0 ? memchr(text->data, end, text->size_bytes) : NULL;
    const struct bytes part = {text->data,
                               found != NULL ? (size_t)(found - text->data) : text->size_bytes};
    *text = found != NULL ? (struct bytes){found + 1, text->size_bytes - part.size_bytes - 1}
                          : (struct bytes){.data = NULL};
    return part;
}

struct entry {
    struct bytes user, hash, comment;
};

/* Takes the next line. Returns false if it is empty or a comment. */
static bool take_line(struct bytes *file, struct entry *ret_entry)
{
    struct bytes line = take_until(file, '\n');
    line = take_until(&line, '\r');
    if (line.size_bytes == 0 || line.data[0] == '#')
        return false;
    ret_entry->user = take_until(&line, ':');
    ret_entry->hash = take_until(&line, ':');
    ret_entry->comment = line;
    return true;
}

/* Returns why the hash is not supported, or NULL. */
static const char *copy_hash(struct bytes hash, char ret_hash[static HTPASSWD_HASH_BYTES_MAX])
{
    bool is_text = hash.size_bytes > 0 && hash.size_bytes < HTPASSWD_HASH_BYTES_MAX &&
                   memchr(hash.data, 0, hash.size_bytes) == NULL;
    ret_hash[0] = '\0';
    if (is_text)
        snprintf(ret_hash, HTPASSWD_HASH_BYTES_MAX, "%.*s", BYTES_ARGS(hash));
    return hash_problem(ret_hash);
}

bool htpasswd_find(struct bytes file, struct bytes user,
                   char ret_hash[static HTPASSWD_HASH_BYTES_MAX])
{
    struct entry entry;
    while (file.size_bytes > 0 && user.size_bytes > 0)
        if (take_line(&file, &entry) && bytes_equal(entry.user, user))
            return copy_hash(entry.hash, ret_hash) == NULL;
    return false;
}

bool htpasswd_find_key(struct bytes file, struct bytes key, struct bytes *ret_name)
{
    const size_t scheme_bytes = strlen(HTPASSWD_KEY_SCHEME);
    struct entry entry;
    while (file.size_bytes > 0 && key.size_bytes > 0)
        if (take_line(&file, &entry) && bytes_equal_string(entry.user, HTPASSWD_KEY_USER) &&
            bytes_have_prefix(entry.hash, HTPASSWD_KEY_SCHEME) &&
            entry.hash.size_bytes == scheme_bytes + key.size_bytes &&
            CRYPTO_memcmp(entry.hash.data + scheme_bytes, key.data, key.size_bytes) == 0) {
            *ret_name = entry.comment;
            return true;
        }
    return false;
}

int htpasswd_check(struct bytes file, struct error *error)
{
    struct entry entry;
    char text[HTPASSWD_HASH_BYTES_MAX];
    bool has_user = false, has_key = false;
    for (size_t number = 1; file.size_bytes > 0; number++) {
        if (!take_line(&file, &entry))
            continue;
        const bool is_key = bytes_equal_string(entry.user, HTPASSWD_KEY_USER);
        const char *problem = copy_hash(entry.hash, text);
        if (is_key && has_key && !string_has_prefix(text, HTPASSWD_KEY_SCHEME))
            problem =
                "only the first API key can be hashed; write it as " HTPASSWD_KEY_SCHEME "KEY";
        has_key = has_key || is_key;
        if (problem != NULL)
            return error_set(error, ERROR_INVALID, "no password matches the hash in line %zu: %s",
                             number, problem);
        has_user = true;
    }
    return has_user ? 0 : error_set(error, ERROR_INVALID, "there are no users");
}
