/* Decides which clients an Ingress serves, as nginx's access, auth_basic and auth_request modules
 * do. */
#ifndef SHOAL_ROUTING_ADDRESS_LISTS_AND_BASIC_AUTH_H
#define SHOAL_ROUTING_ADDRESS_LISTS_AND_BASIC_AUTH_H

#include "base/cidr.h"
#include "base/rate_limiter.h"
#include "http1/head.h"

struct access_ranges {
    const struct cidr *items;
    size_t count;
};

/* The server that authenticates requests (routing/forward_auth.h). */
struct forward_auth {
    const char *path;    /* With the query. */
    const char *host;    /* "" for the host of each request. */
    const char *backend; /* "" if the host and path are looked up in the routes. */
    const char *method;
    const char *response_fields; /* The names of those that pods get, separated by commas. */
    const char *signin;          /* May be "". */
};

/* The rules of one Ingress. It borrows its arrays and strings. */
struct access_policy {
    bool is_closed;               /* The rules are unusable, so no client is served. */
    struct access_ranges allowed; /* Empty to allow every address. */
    struct access_ranges denied;
    bool needs_password;
    struct bytes users; /* An htpasswd file, which also has the API keys (htpasswd/htpasswd.h). */
    /* Identifies the Secret of `users` within its namespace; may be "". Policies with the same
     * source get a change one after the other, and count as equal meanwhile. */
    const char *users_source;
    bool takes_keys; /* Clients are expected to send an API key. */
    const char *realm;
    bool needs_server; /* Never set together with `needs_password`. */
    struct forward_auth forward;
    bool satisfy_any; /* Either an allowed address or credentials are enough. */
    struct rate_limits limits;
    struct access_ranges unlimited; /* Addresses to which the limits do not apply. */
    uint64_t revision;              /* Differs for each policy, and after each change. Never 0. */
};

/* An IPv4 address matches only IPv4 ranges, so "::/0" does not contain it. */
bool access_ranges_contain(struct access_ranges ranges, const uint8_t ip[static 16]);

/* Returns true if the policy excludes some clients. Limits do not count. */
bool access_restricts(const struct access_policy *policy);
/* Returns true if `policy` serves no client that `other` excludes. Either may be NULL for no rules.
 * Differing rules count as false without being compared further. */
bool access_implies(const struct access_policy *policy, const struct access_policy *other);

enum access_verdict {
    ACCESS_GRANTED,
    ACCESS_FORBIDDEN,
    ACCESS_NEEDS_PASSWORD,
    ACCESS_NEEDS_SERVER
};
/* The policy must not be closed. */
enum access_verdict access_decide(const struct access_policy *policy, const uint8_t ip[static 16]);

/* Returns the fields that pods must not get from the client, for `struct http1_client`. `policy`
 * may be NULL. */
const char *access_hidden_fields(const struct access_policy *policy);

/* Replaces `ip`, the peer's address, with the client's. While the address is in `trusted`, that is
 * the preceding entry of X-Forwarded-For, as with nginx's real_ip_recursive. */
void access_find_client(const struct http1_head *head, struct access_ranges trusted,
                        uint8_t ip[static 16]);

/* Decodes the credentials of the Basic scheme (RFC 7617) into `space`. The password is followed by
 * a NUL and contains none. Returns false if the request has no such credentials. A bearer
 * token (RFC 6750) is the password of the user "Bearer". Without an Authorization field, so is
 * ACCESS_KEY_FIELD. */
bool access_read_credentials(const struct http1_head *head, struct buf *space,
                             struct bytes *ret_user, const char **ret_password);

/* Anthropic's clients send their API key in this field. */
#define ACCESS_KEY_FIELD "x-api-key"

#endif
