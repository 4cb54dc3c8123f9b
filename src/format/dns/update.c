#include "dns/update.h"

#include <sodium.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "src/format/dns/wire.h"

#define OPCODE_UPDATE 5
#define TYPE_TSIG     250
#define CLASS_NONE    254
#define CLASS_ANY     255
#define UPDATE_TTL_S  60
/* The offset of the number of additional records in the header. */
#define ADDITIONAL_AT 10
/* The allowed difference of the clocks (RFC 8945 10). */
#define TSIG_FUDGE_S 300
/* The time and the fudge. */
#define TSIG_TIME_BYTES 8

static void put_owner(const struct dns_name *name, uint16_t type, uint16_t class_number,
                      struct buf *out)
{
    buf_append(out, name->data, name->size_bytes);
    buf_append_be(out, type, 2);
    buf_append_be(out, class_number, 2);
}

void dns_update_write_txt(uint16_t id, const struct dns_name *zone, const struct dns_name *name,
                          const char *value, bool adds, struct buf *out)
{
    uint8_t header[DNS_HEADER_BYTES] = {[2] = OPCODE_UPDATE << 3, [5] = 1, [9] = 1};
    size_t length = strlen(value);
    ASSERT(length <= UINT8_MAX);
    store_be(header, id, 2);
    buf_append(out, header, sizeof(header));
    put_owner(zone, DNS_TYPE_SOA, DNS_CLASS_IN, out);
    put_owner(name, DNS_TYPE_TXT, adds ? DNS_CLASS_IN : CLASS_NONE, out);
    buf_append_be(out, adds ? UPDATE_TTL_S : 0, 4);
    buf_append_be(out, 1 + length, 2);
    buf_append_byte(out, (uint8_t)length);
    buf_append_text(out, value);
}

int dns_update_read_zone(struct bytes response, const struct dns_name *name,
                         struct dns_name *ret_zone, struct error *error)
{
    struct dns_reader reader;
    struct dns_record record;
    bool is_authoritative = dns_reader_init(&reader, response) &&
                            (load_be(response.data + 2, 2) & FLAG_AUTHORITATIVE) != 0;
    while (is_authoritative && dns_reader_next(&reader, &record)) {
        if (record.type == DNS_TYPE_CNAME)
            return error_set(error, ERROR_UNSUPPORTED, "the name has a CNAME record");
        if (record.type == DNS_TYPE_SOA && dns_name_is_below(name, &record.name)) {
            *ret_zone = record.name;
            return 0;
        }
    }
    return error_set(error, ERROR_NOT_FOUND, "the server has no zone for the name");
}

/* ---- TSIG */

/* The fields of a TSIG record that its MAC covers, besides those of the key. */
struct tsig_fields {
    struct bytes time;
    struct bytes rest; /* The error, and the other data with its size. */
};

static size_t mac_bytes_of(const struct dns_tsig_key *key)
{
    return key->is_sha512 ? crypto_auth_hmacsha512_BYTES : crypto_auth_hmacsha256_BYTES;
}

static void put_algorithm(const struct dns_tsig_key *key, struct buf *out)
{
    buf_append_text(out, key->is_sha512 ? "\13hmac-sha512" : "\13hmac-sha256");
    buf_append_byte(out, 0);
}

/* Appends the TSIG variables (RFC 8945 4.3.3) to `input`, and computes its MAC. */
static void compute_mac(const struct dns_tsig_key *key, struct tsig_fields fields,
                        struct buf *input, uint8_t ret_mac[static DNS_MAC_BYTES_MAX])
{
    buf_append(input, key->name.data, key->name.size_bytes);
    buf_append_be(input, CLASS_ANY, 2);
    buf_append_be(input, 0, 4);
    put_algorithm(key, input);
    buf_append_bytes(input, fields.time);
    buf_append_bytes(input, fields.rest);
    if (key->is_sha512) {
        crypto_auth_hmacsha512_state state;
        (void)crypto_auth_hmacsha512_init(&state, key->secret.data, key->secret.size_bytes);
        (void)crypto_auth_hmacsha512_update(&state, input->data, input->size_bytes);
        (void)crypto_auth_hmacsha512_final(&state, ret_mac);
    } else {
        crypto_auth_hmacsha256_state state;
        (void)crypto_auth_hmacsha256_init(&state, key->secret.data, key->secret.size_bytes);
        (void)crypto_auth_hmacsha256_update(&state, input->data, input->size_bytes);
        (void)crypto_auth_hmacsha256_final(&state, ret_mac);
    }
}

static void add_to_additional(uint8_t *header, int count)
{
    store_be(header + ADDITIONAL_AT, load_be(header + ADDITIONAL_AT, 2) + (uint64_t)count, 2);
}

void dns_tsig_sign(const struct dns_tsig_key *key, uint64_t now_wall_s, struct buf *message,
                   uint8_t ret_mac[static DNS_MAC_BYTES_MAX])
{
    uint8_t time[TSIG_TIME_BYTES];
    const uint8_t rest[4] = {0};
    const struct tsig_fields fields = {{time, sizeof(time)}, {rest, sizeof(rest)}};
    buf_auto_t input = BUF_INIT, data = BUF_INIT;
    store_be(time, now_wall_s << 16 | TSIG_FUDGE_S, sizeof(time));
    buf_append_bytes(&input, bytes_of_buf(message));
    compute_mac(key, fields, &input, ret_mac);
    put_algorithm(key, &data);
    buf_append_bytes(&data, fields.time);
    buf_append_be(&data, mac_bytes_of(key), 2);
    buf_append(&data, ret_mac, mac_bytes_of(key));
    buf_append(&data, message->data, 2); /* The original ID. */
    buf_append_bytes(&data, fields.rest);
    put_owner(&key->name, TYPE_TSIG, CLASS_ANY, message);
    buf_append_be(message, 0, 4);
    buf_append_be(message, data.size_bytes, 2);
    buf_append_bytes(message, bytes_of_buf(&data));
    add_to_additional(message->data, 1);
}

struct tsig_record {
    size_t at; /* Its offset in the message. */
    struct tsig_fields fields;
    struct bytes mac;
};

/* Returns false unless the last record is a well-formed TSIG record. */
static bool read_tsig(struct bytes response, struct tsig_record *ret_tsig)
{
    struct dns_reader reader;
    struct dns_record record = {.type = 0};
    struct dns_name algorithm;
    if (!dns_reader_init(&reader, response))
        return false;
    size_t at = 0;
    while (reader.records_count > 0) {
        at = reader.at;
        if (!dns_reader_next(&reader, &record))
            return false;
    }
    if (record.type != TYPE_TSIG || !dns_reader_name(&reader, record.data_at, &algorithm))
        return false;
    /* The algorithm's name must not be compressed. If it is, the MAC does not match. */
    size_t mac_at = record.data_at + algorithm.size_bytes + TSIG_TIME_BYTES + 2;
    if (mac_at > reader.at)
        return false;
    size_t mac_bytes = load_be(response.data + mac_at - 2, 2), rest_at = mac_at + mac_bytes + 2;
    if (rest_at + 4 > reader.at)
        return false;
    *ret_tsig = (struct tsig_record){
        .at = at,
        .fields = {{response.data + mac_at - 2 - TSIG_TIME_BYTES, TSIG_TIME_BYTES},
                   {response.data + rest_at, reader.at - rest_at}},
        .mac = {response.data + mac_at, mac_bytes}};
    return true;
}

static int fail_with_code(unsigned code, struct error *error)
{
    static const char *const reasons[] = {
        [2] = "the server failed (SERVFAIL)",
        [4] = "the server does not support updates (NOTIMP)",
        [5] = "the server refused the request (REFUSED)",
        [9] = "the server does not allow the key to update the zone (NOTAUTH)",
        [16] = "the server rejected the signature (BADSIG); check the TSIG secret",
        [17] = "the server rejected the key (BADKEY); check its name, algorithm and permissions",
        [18] = "the server rejected the time (BADTIME); check the clocks",
    };
    return code < ARRAY_LENGTH(reasons) && reasons[code] != NULL
               ? error_set(error, ERROR_DENIED, "%s", reasons[code])
               : error_set(error, ERROR_DENIED, "the server responded with code %u", code);
}

/* The time needs no check, because the request's MAC ties the response to this request. */
int dns_tsig_check(const struct dns_tsig_key *key,
                   const uint8_t request_mac[static DNS_MAC_BYTES_MAX], struct bytes response,
                   struct error *error)
{
    struct tsig_record tsig;
    uint8_t mac[DNS_MAC_BYTES_MAX];
    const size_t mac_bytes = mac_bytes_of(key);
    const bool is_signed = read_tsig(response, &tsig);
    unsigned code = response.size_bytes >= DNS_HEADER_BYTES ? response.data[3] & 15u : 0;
    /* A server cannot sign all errors, so they are believed without a signature. */
    if (is_signed && load_be(tsig.fields.rest.data, 2) != 0)
        code = (unsigned)load_be(tsig.fields.rest.data, 2);
    if (code != DNS_CODE_OK && code != DNS_CODE_NO_NAME)
        return fail_with_code(code, error);
    if (!is_signed || tsig.mac.size_bytes != mac_bytes)
        return error_set(error, ERROR_CORRUPT, "the server's response is not signed");
    buf_auto_t input = BUF_INIT;
    buf_append_be(&input, mac_bytes, 2);
    buf_append(&input, request_mac, mac_bytes);
    buf_append(&input, response.data, tsig.at);
    add_to_additional(input.data + 2 + mac_bytes, -1);
    compute_mac(key, tsig.fields, &input, mac);
    return sodium_memcmp(mac, tsig.mac.data, mac_bytes) == 0
               ? 0
               : error_set(error, ERROR_CORRUPT, "the server's response has a wrong signature");
}
