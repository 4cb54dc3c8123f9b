/* Reads and writes restic's key files, which protect a repository's master key with a password. */
#include "src/node/repository/format/key_file.h"

#include <sodium.h>

#include "base/bytes.h"
#include "os/clock.h"
#include "src/node/repository/format/json_scan.h"
#include "src/node/repository/format/rfc3339.h"

#define SALT_BYTES 64 /* restic accepts no other size. */
/* A key file is not authenticated, so limit the cost that it can demand of scrypt: 256 MiB of
 * memory (128 * N * r bytes), and a few seconds of CPU time (proportional to N * r * p). restic
 * calibrates its key files to 60 MiB and half a second. */
#define N_TIMES_R_MAX         ((uint64_t)1 << 21)
#define N_TIMES_R_TIMES_P_MAX ((uint64_t)1 << 24)

struct scrypt_cost {
    uint64_t n, r, p;
};

/* The cost that scrypt's author recommends for interactive use, doubled. It takes 32 MiB. */
static const struct scrypt_cost default_cost = {32768, 8, 1};

static int derive(const char *password, const uint8_t *salt, struct scrypt_cost cost,
                  struct cipher_key *ret_key, struct error *error)
{
    if (crypto_pwhash_scryptsalsa208sha256_ll(
            (const uint8_t *)password, strlen(password), salt, SALT_BYTES, cost.n, (uint32_t)cost.r,
            (uint32_t)cost.p, (uint8_t *)ret_key, sizeof(*ret_key)) != 0)
        return error_set(error, ERROR_UNAVAILABLE, "not enough memory to derive the key");
    return 0;
}

static void wipe(struct buf *buf)
{
    if (buf->data != NULL)
        sodium_memzero(buf->data, buf->size_bytes);
    buf_fini(buf);
}

int key_file_encode(const struct cipher_key *master, const char *password, struct buf *out,
                    struct error *error)
{
    uint8_t salt[SALT_BYTES];
    struct cipher_key key;
    struct buf plain = BUF_INIT, sealed = BUF_INIT;
    randombytes_buf(salt, sizeof(salt));
    if (derive(password, salt, default_cost, &key, error) < 0)
        return -1;
    json_append_base64(&plain,
                       "{\"mac\":{\"k\":", (struct bytes){master->mac_k, sizeof(master->mac_k)});
    json_append_base64(&plain, ",\"r\":", (struct bytes){master->mac_r, sizeof(master->mac_r)});
    json_append_base64(&plain,
                       "},\"encrypt\":", (struct bytes){master->encrypt, sizeof(master->encrypt)});
    buf_append_byte(&plain, '}');
    cipher_encrypt(&key, bytes_of_buf(&plain), &sealed);
    buf_printf(out,
               "{\"created\":\"%s\",\"username\":\"shoal\",\"hostname\":\"\",\"kdf\":\"scrypt\","
               "\"N\":%u,\"r\":%u,\"p\":%u",
               rfc3339_text(clock_read(CLOCK_REALTIME)).text, (unsigned)default_cost.n,
               (unsigned)default_cost.r, (unsigned)default_cost.p);
    json_append_base64(out, ",\"salt\":", (struct bytes){salt, sizeof(salt)});
    json_append_base64(out, ",\"data\":", bytes_of_buf(&sealed));
    buf_append_byte(out, '}');
    sodium_memzero(&key, sizeof(key));
    wipe(&plain);
    buf_fini(&sealed);
    return 0;
}

static bool scan_exactly(struct bytes value, uint8_t *ret_data, size_t size_bytes)
{
    struct buf data = BUF_INIT;
    bool is_valid = json_scan_base64(value, &data) && data.size_bytes == size_bytes;
    if (is_valid)
        memcpy(ret_data, data.data, size_bytes);
    wipe(&data);
    return is_valid;
}

static bool scan_master(struct bytes json, struct cipher_key *ret_master)
{
    struct bytes top[2], mac[2];
    return json_scan_fields(json, (const char *const[]){"encrypt", "mac", NULL}, top) &&
           json_scan_fields(top[1], (const char *const[]){"k", "r", NULL}, mac) &&
           scan_exactly(top[0], ret_master->encrypt, sizeof(ret_master->encrypt)) &&
           scan_exactly(mac[0], ret_master->mac_k, sizeof(ret_master->mac_k)) &&
           scan_exactly(mac[1], ret_master->mac_r, sizeof(ret_master->mac_r));
}

/* Checks the limits above. scrypt also allocates 128 * r * p bytes, which may be a sixteenth of the
 * memory limit. */
static bool is_reasonable(struct scrypt_cost cost)
{
    return cost.n > 1 && (cost.n & (cost.n - 1)) == 0 && cost.r > 0 && cost.p > 0 &&
           cost.r <= N_TIMES_R_MAX / cost.n && cost.p <= N_TIMES_R_MAX / 16 / cost.r &&
           cost.p <= N_TIMES_R_TIMES_P_MAX / cost.n / cost.r;
}

static int malformed(struct error *error)
{
    return error_set(error, ERROR_CORRUPT, "the repository's key file is not valid");
}

int key_file_decode(struct bytes file, const char *password, struct cipher_key *ret_master,
                    struct error *error)
{
    enum { KDF, N, R, P, SALT, DATA, FIELDS_COUNT };
    static const char *const names[] = {"kdf", "N", "r", "p", "salt", "data", NULL};
    struct bytes fields[FIELDS_COUNT];
    struct scrypt_cost cost;
    struct cipher_key key;
    uint8_t salt[SALT_BYTES];
    struct buf sealed = BUF_INIT, plain = BUF_INIT;
    bool is_valid =
        json_scan_fields(file, names, fields) && bytes_equal_string(fields[KDF], "\"scrypt\"") &&
        json_scan_number(fields[N], &cost.n) && json_scan_number(fields[R], &cost.r) &&
        json_scan_number(fields[P], &cost.p) && is_reasonable(cost) &&
        scan_exactly(fields[SALT], salt, sizeof(salt)) && json_scan_base64(fields[DATA], &sealed);
    int result = is_valid ? derive(password, salt, cost, &key, error) : malformed(error);
    if (result == 0 && !cipher_decrypt(&key, bytes_of_buf(&sealed), &plain))
        result = error_set(error, ERROR_DENIED, "the password of the repository is wrong");
    if (result == 0 && !scan_master(bytes_of_buf(&plain), ret_master))
        result = malformed(error);
    sodium_memzero(&key, sizeof(key));
    buf_fini(&sealed);
    wipe(&plain);
    return result;
}
