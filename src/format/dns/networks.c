/* An entry is a string of fields, each followed by a space. The entries are sorted, so those that
 * start with the same fields are adjacent:
 *
 *   M NAMESPACE MEMBER RANK+NETWORK SERVICE
 *   U NAMESPACE MEMBER SERVICE
 *   N NAMESPACE NETWORK NAME SERVICE
 *   V NAMESPACE SERVICE NETWORK */
#include "dns/networks.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/tree.h"
#include "src/format/dns/resolve_internal.h"

struct entry {
    RB_ENTRY(entry) node;
    struct bytes text; /* Follows the struct in its allocation. */
};

struct dns_networks {
    RB_HEAD(entries, entry) entries;
};

TREE_GENERATE_BY(entries, entry, node, bytes_compare(a->text, b->text))

struct dns_networks *dns_networks_new(void)
{
    return MEM_NEW(struct dns_networks);
}

void dns_networks_free(struct dns_networks *networks)
{
    while (networks != NULL && !RB_EMPTY(&networks->entries))
        mem_free(RB_REMOVE(entries, &networks->entries, RB_ROOT(&networks->entries)));
    mem_free(networks);
}

void dns_networks_set(struct dns_networks *networks, struct bytes text, bool is_present)
{
    struct entry *entry = RB_FIND(entries, &networks->entries, &(struct entry){.text = text});
    if (entry != NULL && !is_present)
        mem_free(RB_REMOVE(entries, &networks->entries, entry));
    if (entry != NULL || !is_present || text.size_bytes == 0)
        return;
    entry = mem_alloc(1, sizeof(*entry) + text.size_bytes);
    entry->text = (struct bytes){memcpy(entry + 1, text.data, text.size_bytes), text.size_bytes};
    RB_INSERT(entries, &networks->entries, entry);
}

/* ---- Writing entries */

void dns_entry_member(struct buf *entry, struct dns_origin origin, const char *member,
                      unsigned rank, const char *network)
{
    ASSERT(rank <= 9);
    buf_printf(entry, "M %s %s %u%s %s ", origin.namespace_name, member, rank, network,
               origin.service);
}

void dns_entry_unrestricted(struct buf *entry, struct dns_origin origin, const char *member)
{
    buf_printf(entry, "U %s %s %s ", origin.namespace_name, member, origin.service);
}

void dns_entry_name(struct buf *entry, struct dns_origin origin, const char *network,
                    const char *name)
{
    buf_printf(entry, "N %s %s %s %s ", origin.namespace_name, network, name, origin.service);
}

void dns_entry_visible(struct buf *entry, struct dns_origin origin, const char *network)
{
    buf_printf(entry, "V %s %s %s ", origin.namespace_name, origin.service, network);
}

/* ---- Reading */

/* Lists the distinct fields that follow the given ones, in order, and returns their number.
 * `second` may be empty. The results are valid until the next change. */
static size_t list_fields(const struct dns_client *client, char type, struct bytes first,
                          struct bytes second, struct bytes *ret_fields, size_t count_max)
{
    buf_auto_t key = BUF_INIT;
    size_t count = 0;
    buf_printf(&key, "%c %.*s %.*s ", type, BYTES_ARGS(client->namespace_name), BYTES_ARGS(first));
    if (second.size_bytes > 0)
        buf_printf(&key, "%.*s ", BYTES_ARGS(second));
    const size_t prefix_bytes = key.size_bytes;
    while (count < count_max) {
        const struct entry *entry = RB_NFIND(entries, &client->networks->entries,
                                             &(struct entry){.text = bytes_of_buf(&key)});
        if (entry == NULL || entry->text.size_bytes <= prefix_bytes ||
            memcmp(entry->text.data, key.data, prefix_bytes) != 0)
            break;
        const uint8_t *field = entry->text.data + prefix_bytes;
        const uint8_t *end = memchr(field, ' ', entry->text.size_bytes - prefix_bytes);
        if (end == NULL || end == field)
            break;
        ret_fields[count++] = (struct bytes){field, (size_t)(end - field)};
        key.size_bytes = prefix_bytes;
        buf_append_bytes(&key, ret_fields[count - 1]);
        buf_append_byte(&key, ' ' + 1); /* Skips the other entries with this field. */
    }
    return count;
}

static bool has_entry(const struct dns_client *client, char type, struct bytes first,
                      struct bytes second)
{
    return list_fields(client, type, first, second, &(struct bytes){0}, 1) > 0;
}

static size_t list_networks(const struct dns_client *client,
                            struct bytes ret_networks[static DNS_MEMBER_NETWORKS_MAX])
{
    const size_t count = list_fields(client, 'M', client->member, (struct bytes){0}, ret_networks,
                                     DNS_MEMBER_NETWORKS_MAX);
    for (size_t i = 0; i < count; i++) /* Drops the rank. */
        ret_networks[i] = (struct bytes){ret_networks[i].data + 1, ret_networks[i].size_bytes - 1};
    return count;
}

bool dns_namespace_has_networks(struct dns_networks *networks, struct bytes namespace_name)
{
    buf_auto_t key = BUF_INIT;
    buf_append_text(&key, "V ");
    if (namespace_name.size_bytes > 0)
        buf_printf(&key, "%.*s ", BYTES_ARGS(namespace_name));
    const struct entry *entry =
        RB_NFIND(entries, &networks->entries, &(struct entry){.text = bytes_of_buf(&key)});
    return entry != NULL && bytes_have_prefix(entry->text, buf_text(&key));
}

bool dns_client_is_restricted(const struct dns_client *client)
{
    return client->member.size_bytes > 0 &&
           !has_entry(client, 'U', client->member, (struct bytes){0});
}

bool dns_service_has_networks(const struct dns_client *client, struct bytes service)
{
    return has_entry(client, 'V', service, (struct bytes){0});
}

bool dns_service_is_hidden(const struct dns_client *client, struct bytes service)
{
    struct bytes networks[DNS_MEMBER_NETWORKS_MAX];
    if (!dns_client_is_restricted(client) || !dns_service_has_networks(client, service))
        return false;
    for (size_t i = list_networks(client, networks); i-- > 0;) {
        buf_auto_t key = BUF_INIT;
        buf_printf(&key, "V %.*s %.*s %.*s ", BYTES_ARGS(client->namespace_name),
                   BYTES_ARGS(service), BYTES_ARGS(networks[i]));
        if (RB_FIND(entries, &client->networks->entries,
                    &(struct entry){.text = bytes_of_buf(&key)}) != NULL)
            return false;
    }
    return true;
}

size_t dns_find_services(const struct dns_client *client, struct bytes name,
                         struct bytes ret_services[static DNS_NAME_SERVICES_MAX])
{
    struct bytes networks[DNS_MEMBER_NETWORKS_MAX];
    const size_t networks_count = list_networks(client, networks);
    size_t count = 0;
    for (size_t i = 0; i < networks_count && count == 0; i++)
        count = list_fields(client, 'N', networks[i], name, ret_services, DNS_NAME_SERVICES_MAX);
    return count;
}
