/* Divides the space for audit records among clients, as audit_shares.h describes. `shares` maps
 * each group to its clients, and each client to a number of bytes. That is its usage until
 * `audit_shares_divide`, and afterward the amount to discard. */
#include "src/agent/listeners/audit_shares.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "api/token.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"

/* Further clients of a group count as one. Only administrators can add groups. */
#define GROUP_CLIENTS_MAX 1024
#define CLIENT_NAME_BYTES 400

/* Returns what follows the first `marker`, up to the byte `end` outside of a JSON string. */
static struct bytes record_member(struct bytes text, const char *marker, uint8_t end)
{
    const uint8_t *found = memmem(text.data, text.size_bytes, marker, strlen(marker));
    const size_t begin =
        found != NULL ? (size_t)(found - text.data) + strlen(marker) : text.size_bytes;
    size_t at = begin;
    for (bool in_string = false; at < text.size_bytes && (in_string || text.data[at] != end);
         at++) {
        in_string = in_string != (text.data[at] == '"');
        at += text.data[at] == '\\' && at + 1 < text.size_bytes;
    }
    return (struct bytes){text.data + begin, at - begin};
}

/* Whoever can create clients at will must not gain shares by it. So the groups are: the service
 * accounts of each namespace, its credentials, the users of the identity provider, the addresses
 * without a user, and the cluster-wide credentials.
 *
 * A client cannot forge the markers: quotes in strings are escaped, and bodies follow the user. */
static void find_record_client(struct bytes line, char group[static CLIENT_NAME_BYTES],
                               char client[static CLIENT_NAME_BYTES])
{
    static const char provider[] = "\"shoal:oidc\"";
    const struct bytes user = record_member(line, "\"user\":{", '}');
    struct bytes name = record_member(user, "\"username\":", ',');
    snprintf(client, CLIENT_NAME_BYTES, "%.*s", BYTES_ARGS(name));
    if (memmem(user.data, user.size_bytes, provider, strlen(provider)) != NULL) {
        snprintf(group, CLIENT_NAME_BYTES, "provider");
    } else if (name.size_bytes == 0 || string_equal(client, "\"system:anonymous\"")) {
        name = record_member(line, "\"sourceIPs\":[", ']');
        snprintf(client, CLIENT_NAME_BYTES, "%.*s", BYTES_ARGS(name));
        snprintf(group, CLIENT_NAME_BYTES, "anonymous");
    } else if (string_has_prefix(client, "\"" TOKEN_ACCOUNT) ||
               string_has_prefix(client, "\"shoal:namespace:")) {
        snprintf(group, CLIENT_NAME_BYTES, "%.*s", (int)(strrchr(client, ':') - client), client);
    } else {
        snprintf(group, CLIENT_NAME_BYTES, "cluster");
    }
}

/* Adds to the bytes of the record's client, and returns their earlier number. */
static json_int_t add_to_client(json_t *shares, struct bytes line, json_int_t more_bytes)
{
    char group[CLIENT_NAME_BYTES], client[CLIENT_NAME_BYTES];
    find_record_client(line, group, client);
    if (json_object_get(shares, group) == NULL)
        json_object_set_new_nocheck(shares, group, json_object());
    json_t *clients = json_object_get(shares, group);
    if (json_object_get(clients, client) == NULL && json_object_size(clients) >= GROUP_CLIENTS_MAX)
        client[0] = '\0';
    const json_int_t size_bytes = json_integer_value(json_object_get(clients, client));
    json_object_set_new_nocheck(clients, client, json_integer(size_bytes + more_bytes));
    return size_bytes;
}

void audit_shares_count(json_t *shares, struct bytes line)
{
    (void)add_to_client(shares, line, (json_int_t)line.size_bytes);
}

static json_int_t capped_sum(json_t *sizes, json_int_t cap_bytes)
{
    json_int_t sum_bytes = 0;
    JSON_OBJECT_FOREACH (name, size, sizes)
        sum_bytes += MIN(json_integer_value(size), cap_bytes);
    return sum_bytes;
}

/* Returns the largest cap under which all sizes fit into the space. */
static json_int_t fair_share_bytes(json_t *sizes, json_int_t space_bytes)
{
    size_t cap_bytes;
    BISECT(cap_bytes, (size_t)space_bytes,
           capped_sum(sizes, (json_int_t)cap_bytes + 1) <= space_bytes);
    return (json_int_t)cap_bytes;
}

void audit_shares_divide(json_t *shares, uint64_t space_bytes)
{
    json_auto_t *totals = json_object();
    JSON_OBJECT_FOREACH (group, clients, shares)
        json_object_set_new_nocheck(totals, group, json_integer(capped_sum(clients, INT64_MAX)));
    const json_int_t group_bytes = fair_share_bytes(totals, (json_int_t)space_bytes);
    JSON_OBJECT_FOREACH (group, clients, shares) {
        const json_int_t client_bytes = fair_share_bytes(clients, group_bytes);
        JSON_OBJECT_FOREACH (client, size, clients)
            json_integer_set(size, json_integer_value(size) - client_bytes);
    }
}

bool audit_shares_keep(json_t *shares, struct bytes line)
{
    return add_to_client(shares, line, -(json_int_t)line.size_bytes) <= 0;
}
