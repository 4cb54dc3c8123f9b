/* The protocol between the agent and the ingress proxy: a stream of entries with a kind, a key and
 * a value. A full table is sent between INGRESS_BEGIN and INGRESS_END and replaces all earlier
 * entries. Changes follow it. An empty value removes its entry. The shim ensures that both sides
 * are the same build, so the format may change at any time. */
#ifndef SHOAL_INGRESS_FEED_H
#define SHOAL_INGRESS_FEED_H

#include <stdint.h>

#include "base/buf.h"

#define INGRESS_FRAME_BYTES_MAX ((size_t)4 << 20)
/* Field sizes in bytes: length of the rest of the frame (4), kind (1), key length (2). */
#define INGRESS_HEADER_BYTES 7

enum ingress_pod_role {
    INGRESS_POD_DRAINING, /* It only finishes its requests. */
    INGRESS_POD_READY,
    INGRESS_POD_LAST_RESORT, /* It is terminating, but gets the requests that cannot wait. */
    INGRESS_POD_SILENT,      /* Its node is unreachable. A request that cannot connect waits. */
};

enum ingress_frame_kind {
    INGRESS_BEGIN = 1,
    INGRESS_END,
    /* Key: empty. Value: the cluster's domain as a string, "cluster.local". */
    INGRESS_DOMAIN,
    /* Key: a name in wire format (dns/name.h). Value: its records (dns/zone.h). */
    INGRESS_NAME,
    /* Key: any string that routes refer to. Value: for each pod, u32 IP, u16 port, and u8 `enum
     * ingress_pod_role`. A pod that is no longer listed may be on a dead node, so its connections
     * are probed. */
    INGRESS_BACKEND,
    /* Key: any string; it identifies these routes in the counters. Value: u64 order, u8 pods use
     * HTTP/2, u8 pods use TLS, u64 maximum body size, u64 idle timeout in ms, string owner, u32
     * total weight (0 unless this is a canary), u32 weight, u8 mirrors, and the strings header,
     * header value and cookie (routing/canary.h). Then the strings model and its paths
     * (routing/routes.h), and the name, path and other attributes of the affinity cookie, and the
     * two strings of `struct cors_policy`; each may be "". Then the access rules
     * (routing/address_lists_and_basic_auth.h): u8 closed, bytes allowed and denied, u8 needs a
     * password, bytes users, strings source and realm, the six strings of `struct forward_auth`
     * (all "" for none), u8 satisfy any, u32 per second, per minute, burst multiplier and open
     * requests, and bytes unlimited. A list of ranges is an array of `struct cidr`. Then for each
     * route: strings host and path, u8 exact, u8 `enum ingress_redirect`, strings backend and
     * replacement ("" for none), u8 replaces the whole path (routing/routes.h), and u8 has options.
     * The options are: strings owner and label, u32 address (routing/routes.h), u8 serves HTTP, u8
     * serves HTTPS, the strings method, headers and parameters (routing/request_matching.h), u32
     * weight and total, u8 pods use HTTP/2, u64 time limit in ms, u16 status of the proxy's own
     * response, strings scheme and host and u16 port of a redirect, strings edits of the request
     * and of the response (http1/forward.h), and the mirror's string backend, u8 HTTP/2 and u32
     * share of INGRESS_MIRROR_ALL. */
    INGRESS_ROUTES,
    /* Key: any string. Value: u64 order, strings owner, chain and key (PEM), then two strings for
     * each host to serve: its name, and the owner that it must have. If two match a host, the lower
     * order wins. An empty chain only marks the hosts as TLS hosts. */
    INGRESS_CERTIFICATE,
    /* From the proxy to the agent: requests since the proxy started. Key: "ROUTES HOST PATH
     * BACKEND". Value: u64 counts by first digit of the status (0 for no response), u64 counts by
     * duration, and the u64 total in milliseconds. Then, for the requests that were admitted: u64
     * count, u64 milliseconds that they have been open, u32 open now, u32 waiting for a pod to
     * start, and u32 waiting for a free pod, which an older proxy omits. An empty value means that
     * the route was removed. */
    INGRESS_COUNTS,
    /* Key: empty. Value: the node's /etc/resolv.conf, which the process cannot read itself. */
    INGRESS_RESOLVER,
    /* Key: empty. Value: a `struct cidr` for each range of proxies whose X-Forwarded-* fields
     * are trusted. */
    INGRESS_TRUSTED_PROXIES,
    /* Key: "HOST TOKEN " followed by any string. Value: the response to that ACME challenge,
     * without a NUL. */
    INGRESS_CHALLENGE,
    /* Key: u32 IP of a pod on this node. Value: a string with the pod's `own_domain`
     * (dns/resolve.h), or "" if it has none, and optionally one with its namespace and one with its
     * member name (dns/networks.h). */
    INGRESS_DNS_CLIENT,
    /* Key: empty. Value: a `struct cidr` for each range of load balancers that start their
     * connections with a PROXY protocol header. */
    INGRESS_PROXY_PROTOCOL,
    /* Key: "r/" and the key of some routes, or "b/" and the key of a backend without its ":PORT".
     * Value: the byte 'm' for a model, or any other. The pods of these routes start on demand, so
     * requests wait for them. Health checks and scrapes neither start a model nor keep it running.
     * If a u64 time in Unix milliseconds and a string follow, they fail with that reason until
     * then. */
    INGRESS_ON_DEMAND,
    /* Key: that of a backend. Value: u32 concurrent requests per pod. Backends whose keys are equal
     * up to the colon count together. */
    INGRESS_LIMIT,
    /* Key: empty. Value: bytes with the valid greetings, of which this proxy sends the first
     * (proto/request-queues.md). Then for each node: u32 IP, u16 port, and u8 is dead. */
    INGRESS_PEERS,
    /* From the proxy to the agent. Key: empty. Value: for each `enum ingress_limit`, the u64 number
     * of times that it was reached since the last such frame. */
    INGRESS_LIMITS_REACHED,
    /* Key: an entry of dns/networks.h. Value: any byte. */
    INGRESS_DNS_NETWORK,
    /* Key: empty. Value: the u32 first and last IP that a pod on this node can have. */
    INGRESS_DNS_POD_RANGE,
    /* From the proxy to the agent, after an INGRESS_COUNTS with the same key. Value: string model,
     * u64 requests with a wrong API key, and for each key a string with its name and the u64
     * requests that were admitted. The name is "" for those that needed no key. */
    INGRESS_KEY_COUNTS,
    /* Key: empty. Value: the u64 bytes that spooled bodies must leave free on their disk. Their
     * file is passed with the first byte of the connection (SCM_RIGHTS). */
    INGRESS_SPOOL,
    INGRESS_KINDS_COUNT,
};

/* Which plain HTTP requests a route redirects to HTTPS. */
enum ingress_redirect { INGRESS_REDIRECT_NONE, INGRESS_REDIRECT_ALL, INGRESS_REDIRECT_TLS_HOSTS };

#define INGRESS_GREETING_BYTES 44

#define INGRESS_MIRROR_ALL 1000000

#define INGRESS_CODES_COUNT 6
/* Latency histogram buckets, excluding the final one for slower requests. */
#define INGRESS_BUCKETS_COUNT 11
extern const uint32_t ingress_buckets_ms[INGRESS_BUCKETS_COUNT];

void ingress_put_frame(struct buf *out, enum ingress_frame_kind kind, struct bytes key,
                       struct bytes value);

struct ingress_frame {
    enum ingress_frame_kind kind;
    struct bytes key, value;
};
/* Parses the first frame of `input`. Sets `ret_size_bytes` to its size, or to 0 if it is
 * incomplete. Returns false if it is malformed. */
bool ingress_take_frame(struct bytes input, struct ingress_frame *ret_frame,
                        size_t *ret_size_bytes);

/* These append fields to a value. Strings are NUL-terminated, so that they can be used in place. */
void ingress_put_u8(struct buf *value, uint8_t number);
void ingress_put_u16(struct buf *value, uint16_t number);
void ingress_put_u32(struct buf *value, uint32_t number);
void ingress_put_u64(struct buf *value, uint64_t number);
void ingress_put_string(struct buf *value, const char *text);
void ingress_put_bytes(struct buf *value, struct bytes data); /* Preceded by a u32 size. */

/* Reads the fields of a value. Reading past the end sets `bad`; from then on, numbers are 0 and
 * strings are "". */
struct ingress_reader {
    const uint8_t *at, *end;
    bool bad;
};
bool ingress_has_more(const struct ingress_reader *reader);
uint64_t ingress_take_number(struct ingress_reader *reader, size_t size_bytes);
const char *ingress_take_string(struct ingress_reader *reader);
struct bytes ingress_take_bytes(struct ingress_reader *reader);

#endif
