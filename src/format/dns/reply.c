/* Builds replies, with compressed names (RFC 1035 4.1.4). */
#include <string.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "src/format/dns/wire.h"

#define POINTER_FLAGS 0xc000u
#define POINTER_MAX   0x3fffu
/* A record's type, class, TTL and data size. */
#define FIXED_BYTES 10
/* An SRV record's priority, weight and port. */
#define SRV_NUMBERS_BYTES 6

static size_t size_of(const struct dns_reply *reply)
{
    return reply->out->size_bytes - reply->start;
}

/* Returns the size that the reply may have before `dns_reply_end`. */
static size_t capacity_of(const struct dns_reply *reply)
{
    return reply->bytes_max - (reply->query->has_edns ? OPT_BYTES : 0);
}

/* ---- Names */

/* Records the suffixes that start in the first `labels_bytes` of a name at offset `at`. */
static void note_suffixes(struct dns_reply *reply, struct bytes name, size_t labels_bytes,
                          size_t at)
{
    for (size_t i = 0; i < labels_bytes && name.data[i] != 0; i += 1 + (size_t)name.data[i]) {
        if (reply->suffixes_count == DNS_SUFFIXES_MAX || at + i > POINTER_MAX)
            return;
        reply->suffixes[reply->suffixes_count].at = (uint16_t)(at + i);
        reply->suffixes[reply->suffixes_count++].size_bytes = (uint8_t)(name.size_bytes - i);
    }
}

/* Returns the offset of an earlier occurrence of the name, or 0. */
static size_t find_suffix(const struct dns_reply *reply, const uint8_t *name, size_t size_bytes)
{
    const struct dns_reader written = {.packet = {reply->out->data + reply->start, size_of(reply)}};
    struct dns_name earlier;
    for (size_t i = 0; i < reply->suffixes_count; i++)
        if (reply->suffixes[i].size_bytes == size_bytes &&
            dns_reader_name(&written, reply->suffixes[i].at, &earlier) &&
            earlier.size_bytes == size_bytes && memcmp(earlier.data, name, size_bytes) == 0)
            return reply->suffixes[i].at;
    return 0;
}

static void put_name(struct dns_reply *reply, struct bytes name)
{
    size_t labels_bytes = 0, earlier_at = 0;
    while (labels_bytes < name.size_bytes && name.data[labels_bytes] != 0) {
        earlier_at = find_suffix(reply, name.data + labels_bytes, name.size_bytes - labels_bytes);
        if (earlier_at != 0)
            break;
        labels_bytes += 1 + (size_t)name.data[labels_bytes];
    }
    note_suffixes(reply, name, labels_bytes, size_of(reply));
    buf_append(reply->out, name.data, earlier_at != 0 ? labels_bytes : name.size_bytes);
    if (earlier_at != 0)
        buf_append_be(reply->out, POINTER_FLAGS | earlier_at, 2);
}

/* ---- Records */

void dns_reply_begin(struct dns_reply *reply, const struct dns_query *query, struct buf *out,
                     size_t bytes_max)
{
    static const uint8_t header[DNS_HEADER_BYTES] = {0};
    *reply = (struct dns_reply){
        .out = out, .start = out->size_bytes, .bytes_max = bytes_max, .query = query};
    ASSERT(bytes_max >= DNS_DATAGRAM_BYTES && bytes_max <= DNS_MESSAGE_BYTES_MAX);
    buf_append(out, header, sizeof(header));
    if (!query->has_question)
        return;
    buf_append(out, query->question, query->question_bytes);
    note_suffixes(reply, (struct bytes){query->name.data, query->name.size_bytes},
                  query->name.size_bytes, DNS_HEADER_BYTES);
}

static bool is_name(uint16_t type)
{
    return type == DNS_TYPE_CNAME || type == DNS_TYPE_PTR;
}

static void put_record(struct dns_reply *reply, const struct dns_name *name, uint16_t type,
                       uint32_t ttl_s, struct bytes data)
{
    uint8_t fixed[FIXED_BYTES] = {[3] = DNS_CLASS_IN};
    store_be(fixed, type, 2);
    store_be(fixed + 4, ttl_s, 4);
    put_name(reply, (struct bytes){name->data, name->size_bytes});
    buf_append(reply->out, fixed, sizeof(fixed));
    size_t data_at = size_of(reply);
    if (is_name(type))
        put_name(reply, data);
    else
        buf_append_bytes(reply->out, data);
    /* The target of an SRV record is not compressed (RFC 2782), but others can refer to it. */
    if (type == DNS_TYPE_SRV && data.size_bytes > SRV_NUMBERS_BYTES)
        note_suffixes(
            reply,
            (struct bytes){data.data + SRV_NUMBERS_BYTES, data.size_bytes - SRV_NUMBERS_BYTES}, 1,
            data_at + SRV_NUMBERS_BYTES);
    store_be(reply->out->data + reply->start + data_at - 2, size_of(reply) - data_at, 2);
}

void dns_reply_add(struct dns_reply *reply, enum dns_section section, const struct dns_name *name,
                   uint16_t type, uint32_t ttl_s, struct bytes data)
{
    size_t size_bytes = size_of(reply), suffixes_count = reply->suffixes_count;
    /* The compressed size is known only once the record is written. It can exceed the capacity by
     * two names. */
    bool may_fit = is_name(type) ? data.size_bytes <= DNS_NAME_BYTES_MAX
                                 : size_bytes + data.size_bytes <= capacity_of(reply);
    if (!reply->truncated && may_fit) {
        put_record(reply, name, type, ttl_s, data);
        if (size_of(reply) <= capacity_of(reply)) {
            reply->counts[section]++;
            return;
        }
        reply->out->size_bytes = reply->start + size_bytes;
        reply->out->data[reply->out->size_bytes] = 0;
        reply->suffixes_count = suffixes_count;
    }
    /* Only answers are required; clients query for any other records that they need. */
    reply->truncated = reply->truncated || section == DNS_ANSWER;
}

/* The records keep their offsets, so their compression pointers stay valid. */
void dns_reply_copy(struct dns_reply *reply, const struct dns_reader *answer)
{
    const uint8_t *header = answer->packet.data;
    struct dns_reader reader = *answer;
    struct dns_record record;
    size_t end = reader.at;
    bool is_whole = reader.at == size_of(reply);
    for (size_t section = 0; section < DNS_SECTIONS_COUNT; section++)
        while (is_whole && reply->counts[section] < load_be(header + 6 + 2 * section, 2)) {
            /* The OPT record applies to one hop only, and is usually the last. */
            is_whole = dns_reader_next(&reader, &record) && record.type != DNS_TYPE_OPT &&
                       reader.at <= capacity_of(reply);
            end = is_whole ? reader.at : end;
            reply->counts[section] += is_whole;
        }
    buf_append(reply->out, header + answer->at, end - answer->at);
    reply->truncated = answer->truncated || reply->counts[DNS_ANSWER] < answer->answers_count;
    if (!reply->query->wants_dnssec)
        return;
    /* The authority section has the proof that a name or type does not exist. */
    reply->truncated = reply->truncated || reply->counts[DNS_AUTHORITY] < load_be(header + 8, 2);
    reply->is_authentic = (load_be(header + 2, 2) & FLAG_AUTHENTIC) != 0;
}

void dns_reply_end(struct dns_reply *reply, enum dns_code code, bool authoritative)
{
    const struct dns_query *query = reply->query;
    if (query->has_edns) {
        dns_put_opt(query, reply->out);
        reply->counts[DNS_ADDITIONAL]++;
    }
    ASSERT(!reply->out->overflowed);
    uint8_t *header = reply->out->data + reply->start;
    uint16_t flags =
        (uint16_t)(query->flags & (0x7800 | FLAG_RECURSION_DESIRED | FLAG_CHECKING_DISABLED));
    flags |= FLAG_RESPONSE | FLAG_RECURSION_AVAILABLE | (uint16_t)code;
    if (authoritative)
        flags |= FLAG_AUTHORITATIVE;
    if (reply->is_authentic)
        flags |= FLAG_AUTHENTIC;
    if (reply->truncated)
        flags |= FLAG_TRUNCATED;
    store_be(header, query->id, 2);
    store_be(header + 2, flags, 2);
    store_be(header + 4, query->has_question, 2);
    for (int i = 0; i < DNS_SECTIONS_COUNT; i++)
        store_be(header + 6 + 2 * i, reply->counts[i], 2);
}
