/* DNS messages (RFC 1035 4): parses client queries and upstream answers, and builds replies.
 * Accepts arbitrary input, and allocates nothing but the reply. */
#ifndef SHOAL_DNS_MESSAGE_H
#define SHOAL_DNS_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "dns/name.h"

#define DNS_PORT              53
#define DNS_HEADER_BYTES      12
#define DNS_MESSAGE_BYTES_MAX 65535
/* The default UDP payload size (RFC 1035 4.2.1) and the maximum. Larger datagrams would be
 * fragmented, and fragments get lost (RFC 9715). */
#define DNS_DATAGRAM_BYTES     512
#define DNS_DATAGRAM_BYTES_MAX 1232

enum dns_type {
    DNS_TYPE_A = 1,
    DNS_TYPE_NS = 2,
    DNS_TYPE_CNAME = 5,
    DNS_TYPE_SOA = 6,
    DNS_TYPE_PTR = 12,
    DNS_TYPE_AAAA = 28,
    DNS_TYPE_SRV = 33,
    DNS_TYPE_OPT = 41,
    DNS_TYPE_IXFR = 251,
    DNS_TYPE_AXFR = 252,
    DNS_TYPE_ANY = 255,
};
#define DNS_CLASS_IN 1

enum dns_code {
    DNS_CODE_OK = 0,
    DNS_CODE_MALFORMED = 1,
    DNS_CODE_SERVER_FAILED = 2,
    DNS_CODE_NO_NAME = 3,
    DNS_CODE_NOT_IMPLEMENTED = 4,
    DNS_CODE_REFUSED = 5,
};

struct dns_query {
    uint16_t id;
    uint16_t flags; /* As received. */
    bool has_question;
    /* The question as received. Its letter case is preserved, because clients compare it. */
    uint8_t question[DNS_NAME_BYTES_MAX + 4];
    size_t question_bytes;
    struct dns_name name;
    uint16_t type;
    uint16_t class_number;
    bool has_edns;            /* RFC 6891 */
    uint16_t reply_bytes_max; /* Maximum size of a UDP reply. */
};

/* Parses a query. Returns DNS_CODE_OK or the error code to reply with. Sets `ret_is_query` to false
 * for a packet that must be ignored. */
enum dns_code dns_query_read(struct bytes packet, struct dns_query *ret_query, bool *ret_is_query);

struct dns_record {
    struct dns_name name;
    uint16_t type;
    uint16_t class_number;
    uint32_t ttl_s;
    size_t ttl_at, data_at; /* Offsets in the packet. */
    uint16_t data_bytes;
};

/* Iterates over the records of an upstream answer: answers, authority, then additional. */
struct dns_reader {
    struct bytes packet;
    size_t at;
    unsigned answers_count, records_count; /* Records remaining; the answers come first. */
    enum dns_code code;
    bool truncated;
};

/* Returns false unless the packet is a response to exactly one question. */
bool dns_reader_init(struct dns_reader *reader, struct bytes packet);
/* Reads the next record. Returns false at the end, or if the rest is malformed. */
bool dns_reader_next(struct dns_reader *reader, struct dns_record *ret_record);
/* Reads a name within a record's data. */
bool dns_reader_name(const struct dns_reader *reader, size_t at, struct dns_name *ret_name);

enum dns_section { DNS_ANSWER, DNS_AUTHORITY, DNS_ADDITIONAL, DNS_SECTIONS_COUNT };

/* A reply being built at the end of `out`. Records must be added in section order. */
struct dns_reply {
    struct buf *out;
    size_t start; /* Offset of the message in `out`. */
    size_t bytes_max;
    const struct dns_query *query;
    uint16_t counts[DNS_SECTIONS_COUNT];
    struct dns_name last_name; /* The last record's name, written at `last_at`. */
    size_t last_at;
    bool truncated;
};

/* Starts a reply and writes the question. */
void dns_reply_begin(struct dns_reply *reply, const struct dns_query *query, struct buf *out,
                     size_t bytes_max);
/* Adds a record, whose `data` must contain no compressed names. A record that does not fit is
 * omitted and, unless it is additional, marks the reply as truncated. */
void dns_reply_add(struct dns_reply *reply, enum dns_section section, const struct dns_name *name,
                   uint16_t type, uint32_t ttl_s, struct bytes data);
void dns_reply_end(struct dns_reply *reply, enum dns_code code, bool authoritative);

#endif
