/*
 * What the agent tells the edge process, and how: entries with a kind, a key and a value. A full
 * table comes between EDGE_BEGIN and EDGE_END, and whatever it does not repeat is dropped; after it
 * come changes. An empty value removes its entry. Both ends are of one build (the keeper sees to
 * it), so the form may change at any time.
 */
#ifndef SHOAL_EDGE_FEED_H
#define SHOAL_EDGE_FEED_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

#define EDGE_FRAME_BYTES_MAX ((size_t)4 << 20)
#define EDGE_HEADER_BYTES                                                                          \
    7 /* size of what follows the first 4 (4), kind (1), size of the key (2) */

enum edge_kind {
    EDGE_BEGIN = 1,
    EDGE_END,
    /* Key: empty. Value: text, the cluster's domain, "cluster.local". */
    EDGE_DOMAIN,
    /* Key: a name in wire form (dns/name.h). Value: its records (dns/zone.h). */
    EDGE_NAME,
    /* Key: any text that routes refer to. Value: u32 ip, u16 port and u8 of each pod: 1 if it gets
     * new requests, 0 if it may only finish those that it has. One that is not named any more has
     * ended, or its machine has: nobody waits for it for long. */
    EDGE_BACKEND,
    /* Key: any text; it names these routes in the counts. Value: u64 order,
     * u8 the pods speak HTTP/2, u64 the largest body, u64 milliseconds of silence, text owner, u32
     * the total of the weight (0: this is no canary), u32 weight, u8 mirrors, the texts header, its
     * value and cookie (proxy/canary.h); then for each route the texts host and path, u8 exact, u8
     * enum edge_redirect, the texts backend and replacement ("": none), u8 replaces all of the path
     * (proxy/routes.h). */
    EDGE_ROUTES,
    /* Key: any text. Value: u64 order, texts owner, chain and key (PEM), then the host names that
     * it is for. It serves only hosts of the same owner. Of two for one host, the lower order
     * counts. An empty chain says only that these are TLS hosts. */
    EDGE_CERTIFICATE,
    /* From the process to the agent: requests since it began. Key: "ROUTES HOST PATH BACKEND".
     * Value: u64 each: by the first digit of the answer's code (0: no answer), by duration, all
     * their milliseconds. Empty: the route is gone. */
    EDGE_COUNTS,
    /* Key: empty. Value: the node's /etc/resolv.conf, which the process cannot read itself. */
    EDGE_RESOLVER,
    /* Key: empty. Value: a struct cidr for each range of proxies whose X-Forwarded-Proto counts. */
    EDGE_TRUSTED_PROXIES,
    EDGE_KINDS_COUNT,
};

/* Which requests without TLS a route redirects to HTTPS. */
enum edge_redirect { EDGE_REDIRECT_NONE, EDGE_REDIRECT_ALL, EDGE_REDIRECT_TLS_HOSTS };

#define EDGE_CODES_COUNT   6
#define EDGE_BUCKETS_COUNT 11 /* one more has those that took longer */
extern const uint32_t edge_buckets_ms[EDGE_BUCKETS_COUNT];

void edge_put(struct buf *out, enum edge_kind kind, struct bytes key, struct bytes value);

struct edge_frame {
    enum edge_kind kind;
    struct bytes key, value;
};
/* Takes the first whole frame off `input` (`ret_size_bytes`: what it takes up; 0: it is not
 * complete). False: malformed. */
bool edge_take(struct bytes input, struct edge_frame *ret_frame, size_t *ret_size_bytes);

/* Values in the making. A text ends with a NUL, so that it can be used where it lies. */
void edge_put_u8(struct buf *value, uint8_t number);
void edge_put_u16(struct buf *value, uint16_t number);
void edge_put_u32(struct buf *value, uint32_t number);
void edge_put_u64(struct buf *value, uint64_t number);
void edge_put_text(struct buf *value, const char *text);

/* Reads a value. `bad` sticks when it ends too early; numbers are 0 and texts "" then. */
struct edge_reader {
    const uint8_t *at, *end;
    bool bad;
};
bool edge_more(const struct edge_reader *reader);
uint64_t edge_take_number(struct edge_reader *reader, size_t size_bytes);
const char *edge_take_text(struct edge_reader *reader);

#endif
