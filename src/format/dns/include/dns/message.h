/* DNS messages (RFC 1035 4): parses client queries and upstream answers, and builds replies.
 * Accepts arbitrary input, and allocates nothing but the reply. */
#ifndef SHOAL_DNS_MESSAGE_H
#define SHOAL_DNS_MESSAGE_H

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
    DNS_TYPE_MX = 15,
    DNS_TYPE_TXT = 16,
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
    bool wants_dnssec;        /* The DO bit (RFC 3225). */
    bool checking_disabled;   /* The CD bit (RFC 4035 3.2.2). */
    uint16_t reply_bytes_max; /* Maximum size of a UDP reply. */
};

/* Parses a query. Returns DNS_CODE_OK or the error code to reply with. Sets `ret_is_query` to false
 * for a packet that must be ignored. */
enum dns_code dns_query_read(struct bytes packet, struct dns_query *ret_query, bool *ret_is_query);

/* Appends a recursive query with the `id`, `name`, `type` and EDNS and DNSSEC bits of `query`. */
void dns_query_write(const struct dns_query *query, struct buf *out);

enum dns_response_kind {
    DNS_RESPONSE_UNRELATED, /* Not a response to the query. */
    DNS_RESPONSE_FINAL,     /* Records, or the fact that there are none. */
    DNS_RESPONSE_TRUNCATED,
    DNS_RESPONSE_ERROR, /* Another server may do better. */
};
/* Classifies a packet that arrived after `query` was sent, as glibc's res_send does. */
enum dns_response_kind dns_response_classify(const struct dns_query *query, struct bytes packet);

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
/* Appends the record's data with its names uncompressed. Returns false if they are malformed. */
bool dns_reader_data(const struct dns_reader *reader, const struct dns_record *record,
                     struct buf *data);

#define DNS_REPLY_SLACK_BYTES 1024
/* Maximum names and suffixes of names that later names in a reply can refer to. */
#define DNS_SUFFIXES_MAX 64

enum dns_section { DNS_ANSWER, DNS_AUTHORITY, DNS_ADDITIONAL, DNS_SECTIONS_COUNT };

/* A reply being built at the end of `out`. Records must be added in section order. */
struct dns_reply {
    struct buf *out;
    size_t start; /* Offset of the message in `out`. */
    size_t bytes_max;
    const struct dns_query *query;
    uint16_t counts[DNS_SECTIONS_COUNT];
    struct {
        uint16_t at;        /* Offset in the message. */
        uint8_t size_bytes; /* Without compression. */
    } suffixes[DNS_SUFFIXES_MAX];
    size_t suffixes_count;
    bool is_authentic; /* The AD bit (RFC 4035 3.2.3). */
    bool truncated;
};

/* Starts a reply and writes the question. */
void dns_reply_begin(struct dns_reply *reply, const struct dns_query *query, struct buf *out,
                     size_t bytes_max);
/* Adds a record, whose `data` must contain no compressed names. A record that does not fit is
 * omitted and, if it is an answer, marks the reply as truncated. `out` needs room for
 * DNS_REPLY_SLACK_BYTES beyond the maximum size. */
void dns_reply_add(struct dns_reply *reply, enum dns_section section, const struct dns_name *name,
                   uint16_t type, uint32_t ttl_s, struct bytes data);
/* Copies the records of an unread answer to the same question, as far as they fit, into a reply
 * that has none yet. */
void dns_reply_copy(struct dns_reply *reply, const struct dns_reader *answer);
void dns_reply_end(struct dns_reply *reply, enum dns_code code, bool authoritative);

#endif
