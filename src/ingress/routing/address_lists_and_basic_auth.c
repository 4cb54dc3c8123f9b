/* Decides which client addresses are served, and reads the credentials of basic authentication. */
#include "routing/address_lists_and_basic_auth.h"

#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "routing/fields.h"

/* The prefix of an IPv4 address in `struct address` (RFC 4291 2.5.5.2). */
static const struct cidr ipv4 = {.ip = {[10] = 0xff, [11] = 0xff}, .bits = 96};

bool access_ranges_contain(struct access_ranges ranges, const uint8_t ip[static 16])
{
    uint8_t bits_min = cidr_contains(&ipv4, ip) ? ipv4.bits : 0;
    for (size_t i = 0; i < ranges.count; i++)
        if (ranges.items[i].bits >= bits_min && cidr_contains(&ranges.items[i], ip))
            return true;
    return false;
}

bool access_restricts(const struct access_policy *policy)
{
    return policy->is_closed || policy->needs_password || policy->needs_server ||
           policy->allowed.count > 0 || policy->denied.count > 0;
}

static bool ranges_equal(struct access_ranges a, struct access_ranges b)
{
    return a.count == b.count &&
           (a.count == 0 || memcmp(a.items, b.items, a.count * sizeof(a.items[0])) == 0);
}

static bool servers_equal(const struct forward_auth *a, const struct forward_auth *b)
{
    return string_equal(a->path, b->path) && string_equal(a->host, b->host) &&
           string_equal(a->method, b->method) &&
           string_equal(a->response_fields, b->response_fields);
}

static bool users_equal(const struct access_policy *a, const struct access_policy *b)
{
    const char *source = string_or_empty(a->users_source);
    return (source[0] != '\0' && string_equal(source, string_or_empty(b->users_source))) ||
           bytes_equal(a->users, b->users);
}

bool access_implies(const struct access_policy *policy, const struct access_policy *other)
{
    if (other == NULL || !access_restricts(other))
        return true;
    return policy != NULL && !other->is_closed && policy->satisfy_any == other->satisfy_any &&
           policy->needs_password == other->needs_password &&
           policy->needs_server == other->needs_server &&
           (!policy->needs_server || servers_equal(&policy->forward, &other->forward)) &&
           users_equal(policy, other) && ranges_equal(policy->allowed, other->allowed) &&
           ranges_equal(policy->denied, other->denied);
}

enum access_verdict access_decide(const struct access_policy *policy, const uint8_t ip[static 16])
{
    bool is_denied = access_ranges_contain(policy->denied, ip);
    bool is_allowed = !is_denied && access_ranges_contain(policy->allowed, ip);
    const enum access_verdict credentials = policy->needs_password ? ACCESS_NEEDS_PASSWORD
                                            : policy->needs_server ? ACCESS_NEEDS_SERVER
                                                                   : ACCESS_GRANTED;
    if (policy->satisfy_any && credentials != ACCESS_GRANTED)
        return is_allowed ? ACCESS_GRANTED : credentials;
    if (is_denied || (policy->allowed.count > 0 && !is_allowed))
        return ACCESS_FORBIDDEN;
    return credentials;
}

/* ---- Header fields */

const char *access_hidden_fields(const struct access_policy *policy)
{
    if (policy != NULL && policy->needs_password)
        return policy->takes_keys ? "authorization," ACCESS_KEY_FIELD : "authorization";
    return policy != NULL && policy->needs_server ? policy->forward.response_fields : NULL;
}

static bool is_separator(uint8_t byte)
{
    return byte == ',' || byte == ' ' || byte == '\t';
}

/* Removes the last item of the list. Returns false if it is not an address. */
static bool take_last_address(struct bytes *list, struct address *ret_address)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct error ignored = ERROR_INIT;
    size_t end = list->size_bytes, begin = end;
    while (begin > 0 && !is_separator(list->data[begin - 1]))
        begin--;
    TEXT_FORMAT(text, "%.*s", (int)(end - begin), (const char *)list->data + begin);
    list->size_bytes = begin;
    while (list->size_bytes > 0 && is_separator(list->data[list->size_bytes - 1]))
        list->size_bytes--;
    return end - begin < sizeof(text) && address_parse(text, 0, ret_address, &ignored) == 0;
}

void access_find_client(const struct http1_head *head, struct access_ranges trusted,
                        uint8_t ip[static 16])
{
    for (size_t i = head->fields_count; i > 0 && trusted.count > 0; i--) {
        struct bytes list = head->fields[i - 1].value;
        if (!http1_equals_nocase(head->fields[i - 1].name, "x-forwarded-for"))
            continue;
        while (list.size_bytes > 0) {
            struct address address;
            if (!access_ranges_contain(trusted, ip) || !take_last_address(&list, &address))
                return;
            memcpy(ip, address.ip, sizeof(address.ip));
        }
    }
}

/* Appends the credentials of an Authorization field as "USER:PASSWORD". */
static void decode_credentials(struct bytes value, struct buf *decoded)
{
    buf_auto_t field = BUF_INIT;
    buf_append_bytes(&field, value);
    const struct bytes scheme = {value.data, strcspn(buf_text(&field), " ")};
    const char *text = buf_text(&field) + scheme.size_bytes;
    text += strspn(text, " ");
    if (http1_equals_nocase(scheme, "basic") && base64_is_valid(text))
        base64_decode(text, decoded);
    else if (http1_equals_nocase(scheme, "bearer") && text[0] != '\0')
        buf_printf(decoded, "Bearer:%s", text);
}

bool access_read_credentials(const struct http1_head *head, struct buf *space,
                             struct bytes *ret_user, const char **ret_password)
{
    struct bytes value;
    if (fields_find(head, "authorization", &value))
        decode_credentials(value, space);
    else if (fields_find(head, ACCESS_KEY_FIELD, &value) && value.size_bytes > 0)
        buf_printf(space, "Bearer:%.*s", BYTES_ARGS(value));
    const char *text = buf_text(space), *colon = strchr(text, ':');
    if (colon == NULL || strlen(text) != space->size_bytes)
        return false;
    *ret_user = (struct bytes){space->data, (size_t)(colon - text)};
    *ret_password = colon + 1;
    return true;
}
