#include "dns/message.h"

#include <string.h>

#include "base/array.h"
#include "base/big_endian.h"
#include "base/integer.h"
#include "src/format/dns/wire.h"

/* Maximum compression pointers per name, equal to the maximum number of labels. Without this limit,
 * every record in a packet could follow thousands of pointers. */
#define POINTERS_MAX 127

static uint16_t read_u16(const uint8_t *data)
{
    return (uint16_t)(data[0] << 8 | data[1]);
}

/* Reads the name at `at`. Returns the offset after it, or 0 if it is malformed. Each pointer (RFC
 * 1035 4.1.4) must point further back than the previous one, which guarantees termination. */
static size_t read_name(struct bytes packet, size_t at, bool compressed, struct dns_name *ret_name)
{
    size_t taken_bytes = 0;
    size_t size_bytes = 0;
    size_t bound = at;
    size_t pointers_count = 0;
    for (;;) {
        if (at >= packet.size_bytes)
            return 0;
        uint8_t length = packet.data[at];
        if (length >= 0xc0) {
            if (!compressed || at + 2 > packet.size_bytes)
                return 0;
            size_t target = read_u16(packet.data + at) & 0x3fffu;
            if (target >= bound || ++pointers_count > POINTERS_MAX)
                return 0;
            if (taken_bytes == 0)
                taken_bytes = at + 2;
            at = bound = target;
            continue;
        }
        if (length > DNS_LABEL_BYTES_MAX || at + 1 + length > packet.size_bytes ||
            size_bytes + 1 + length + (length > 0) > DNS_NAME_BYTES_MAX)
            return 0;
        ret_name->data[size_bytes++] = length;
        for (size_t i = 1; i <= length; i++) {
            uint8_t byte = packet.data[at + i];
            ret_name->data[size_bytes++] =
                byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte + ('a' - 'A')) : byte;
        }
        at += 1 + (size_t)length;
        if (length == 0)
            break;
    }
    ret_name->size_bytes = (uint8_t)size_bytes;
    return taken_bytes == 0 ? at : taken_bytes;
}

/* Reads the name and fixed fields of the record at `*at`, and advances past its data. */
static bool read_record(struct bytes packet, size_t *at, struct dns_record *ret_record)
{
    size_t after_name = read_name(packet, *at, true, &ret_record->name);
    if (after_name == 0 || after_name + 10 > packet.size_bytes)
        return false;
    const uint8_t *data = packet.data + after_name;
    ret_record->type = read_u16(data);
    ret_record->class_number = read_u16(data + 2);
    ret_record->ttl_s = load_be32(data + 4);
    ret_record->ttl_at = after_name + 4;
    ret_record->data_bytes = read_u16(data + 8);
    ret_record->data_at = after_name + 10;
    *at = ret_record->data_at + ret_record->data_bytes;
    return *at <= packet.size_bytes;
}

/* ---- Queries */

static bool read_question(struct bytes packet, struct dns_query *query)
{
    size_t end = read_name(packet, DNS_HEADER_BYTES, false, &query->name);
    if (end == 0 || end + 4 > packet.size_bytes)
        return false;
    query->type = read_u16(packet.data + end);
    query->class_number = read_u16(packet.data + end + 2);
    query->question_bytes = end + 4 - DNS_HEADER_BYTES;
    memcpy(query->question, packet.data + DNS_HEADER_BYTES, query->question_bytes);
    query->has_question = true;
    return true;
}

/* Finds the OPT record, which may be anywhere among the additional records. */
static bool read_additional(struct bytes packet, struct dns_query *query)
{
    struct dns_record record;
    size_t at = DNS_HEADER_BYTES + query->question_bytes;
    size_t count =
        (size_t)read_u16(packet.data + 6) + read_u16(packet.data + 8) + read_u16(packet.data + 10);
    for (size_t i = 0; i < count; i++) {
        if (!read_record(packet, &at, &record))
            return false;
        if (record.type != DNS_TYPE_OPT)
            continue;
        if (query->has_edns || record.name.size_bytes != 1)
            return false;
        query->has_edns = true;
        query->wants_dnssec = (record.ttl_s & OPT_FLAG_DNSSEC) != 0;
        if (record.class_number > DNS_DATAGRAM_BYTES)
            query->reply_bytes_max = record.class_number < DNS_DATAGRAM_BYTES_MAX
                                         ? record.class_number
                                         : DNS_DATAGRAM_BYTES_MAX;
    }
    return true;
}

enum dns_code dns_query_read(struct bytes packet, struct dns_query *ret_query, bool *ret_is_query)
{
    *ret_query = (struct dns_query){.reply_bytes_max = DNS_DATAGRAM_BYTES};
    *ret_is_query = false;
    if (packet.size_bytes < DNS_HEADER_BYTES || packet.size_bytes > DNS_MESSAGE_BYTES_MAX)
        return DNS_CODE_MALFORMED;
    ret_query->id = read_u16(packet.data);
    ret_query->flags = read_u16(packet.data + 2);
    if ((ret_query->flags & FLAG_RESPONSE) != 0)
        return DNS_CODE_MALFORMED;
    *ret_is_query = true;
    ret_query->checking_disabled = (ret_query->flags & FLAG_CHECKING_DISABLED) != 0;
    if (OPCODE(ret_query->flags) != 0)
        return DNS_CODE_NOT_IMPLEMENTED;
    if (read_u16(packet.data + 4) != 1 || !read_question(packet, ret_query) ||
        !read_additional(packet, ret_query))
        return DNS_CODE_MALFORMED;
    if (ret_query->class_number != DNS_CLASS_IN || ret_query->type == DNS_TYPE_AXFR ||
        ret_query->type == DNS_TYPE_IXFR)
        return DNS_CODE_REFUSED;
    return DNS_CODE_OK;
}

void dns_put_opt(const struct dns_query *query, struct buf *out)
{
    uint8_t opt[OPT_BYTES] = {0, 0, DNS_TYPE_OPT};
    store_be(opt + 3, DNS_DATAGRAM_BYTES_MAX, 2);
    store_be(opt + 7, query->wants_dnssec ? OPT_FLAG_DNSSEC : 0, 2);
    buf_append(out, opt, sizeof(opt));
}

void dns_query_write(const struct dns_query *query, struct buf *out)
{
    uint8_t header[DNS_HEADER_BYTES] = {[5] = 1, [11] = query->has_edns};
    store_be(header, query->id, 2);
    store_be(header + 2,
             FLAG_RECURSION_DESIRED | (query->checking_disabled ? FLAG_CHECKING_DISABLED : 0), 2);
    buf_append(out, header, sizeof(header));
    buf_append(out, query->name.data, query->name.size_bytes);
    buf_append_be(out, query->type, 2);
    buf_append_be(out, DNS_CLASS_IN, 2);
    if (query->has_edns)
        dns_put_opt(query, out);
}

/* ---- Upstream answers */

bool dns_reader_init(struct dns_reader *reader, struct bytes packet)
{
    struct dns_name name;
    if (packet.size_bytes < DNS_HEADER_BYTES || read_u16(packet.data + 4) != 1)
        return false;
    uint16_t flags = read_u16(packet.data + 2);
    size_t end = read_name(packet, DNS_HEADER_BYTES, false, &name);
    if ((flags & FLAG_RESPONSE) == 0 || end == 0 || end + 4 > packet.size_bytes)
        return false;
    unsigned answers_count = read_u16(packet.data + 6);
    *reader = (struct dns_reader){.packet = packet,
                                  .at = end + 4,
                                  .answers_count = answers_count,
                                  .records_count = answers_count + read_u16(packet.data + 8) +
                                                   read_u16(packet.data + 10),
                                  .code = (enum dns_code)(flags & 15),
                                  .truncated = (flags & FLAG_TRUNCATED) != 0};
    return true;
}

bool dns_reader_next(struct dns_reader *reader, struct dns_record *ret_record)
{
    if (reader->records_count == 0 || !read_record(reader->packet, &reader->at, ret_record))
        return false;
    reader->records_count--;
    if (reader->answers_count > 0)
        reader->answers_count--;
    return true;
}

bool dns_reader_name(const struct dns_reader *reader, size_t at, struct dns_name *ret_name)
{
    return read_name(reader->packet, at, true, ret_name) != 0;
}

/* The types whose data may have compressed names (RFC 3597 4), except for obsolete ones. */
static const struct {
    uint16_t type;
    uint8_t prefix_bytes, names_count;
} layouts[] = {{DNS_TYPE_NS, 0, 1},  {DNS_TYPE_CNAME, 0, 1}, {DNS_TYPE_SOA, 0, 2},
               {DNS_TYPE_PTR, 0, 1}, {DNS_TYPE_MX, 2, 1},    {DNS_TYPE_SRV, 6, 1}};

bool dns_reader_data(const struct dns_reader *reader, const struct dns_record *record,
                     struct buf *data)
{
    const struct bytes packet = {reader->packet.data, record->data_at + record->data_bytes};
    size_t at = record->data_at;
    for (size_t i = 0; i < ARRAY_LENGTH(layouts); i++) {
        if (layouts[i].type != record->type)
            continue;
        if (record->data_bytes < layouts[i].prefix_bytes)
            return false;
        buf_append(data, packet.data + at, layouts[i].prefix_bytes);
        at += layouts[i].prefix_bytes;
        for (size_t j = 0; j < layouts[i].names_count; j++) {
            struct dns_name name;
            at = read_name(packet, at, true, &name);
            if (at == 0)
                return false;
            buf_append(data, name.data, name.size_bytes);
        }
    }
    buf_append(data, packet.data + at, packet.size_bytes - at);
    return true;
}

enum dns_response_kind dns_response_classify(const struct dns_query *query, struct bytes packet)
{
    struct dns_query echoed = {.has_question = false};
    struct dns_reader reader;
    struct dns_record record;
    if (packet.size_bytes < DNS_HEADER_BYTES || read_u16(packet.data) != query->id)
        return DNS_RESPONSE_UNRELATED;
    uint16_t flags = read_u16(packet.data + 2);
    /* A server that rejects a query may omit the question. */
    if (!dns_reader_init(&reader, packet))
        return (flags & 15) != DNS_CODE_OK ? DNS_RESPONSE_ERROR : DNS_RESPONSE_UNRELATED;
    if (!read_question(packet, &echoed) || !dns_name_equal(&echoed.name, &query->name) ||
        echoed.type != query->type || echoed.class_number != DNS_CLASS_IN)
        return DNS_RESPONSE_UNRELATED;
    if (reader.code != DNS_CODE_OK && reader.code != DNS_CODE_NO_NAME)
        return DNS_RESPONSE_ERROR;
    if (reader.truncated)
        return DNS_RESPONSE_TRUNCATED;
    /* A referral from a server that does not recurse. */
    if (reader.code == DNS_CODE_OK && reader.answers_count == 0 &&
        (flags & (FLAG_AUTHORITATIVE | FLAG_RECURSION_AVAILABLE)) == 0)
        return DNS_RESPONSE_ERROR;
    while (reader.answers_count > 0)
        if (!dns_reader_next(&reader, &record))
            return DNS_RESPONSE_ERROR;
    return DNS_RESPONSE_FINAL;
}
