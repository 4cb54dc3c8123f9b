/* Finds what a name means to a member of networks (dns/networks.h). */
#include <string.h>

#include "base/bytes.h"
#include "src/format/dns/resolve_internal.h"

#define TASKS_PREFIX "tasks."

/* Builds "tasks.SERVICE.NAMESPACE.svc..." for the client's namespace. `prefix` is TASKS_PREFIX or
 * empty, and `service` may be empty too. */
static bool name_in_namespace(const struct dns_domains *domains, const struct dns_client *client,
                              const char *prefix, struct bytes service, struct dns_name *ret_name)
{
    buf_auto_t text = BUF_INIT;
    struct dns_name labels;
    buf_append_text(&text, prefix);
    if (service.size_bytes > 0)
        buf_printf(&text, "%.*s.", BYTES_ARGS(service));
    buf_append_bytes(&text, client->namespace_name);
    return dns_name_parse(buf_text(&text), &labels) &&
           dns_name_join(&labels, dns_name_labels_count(&labels), &domains->services, ret_name);
}

/* Returns the number of labels of `name` that precede the domain of the client's namespace. */
static size_t count_own_labels(const struct dns_domains *domains, const struct dns_client *client,
                               const struct dns_name *name)
{
    struct dns_name own;
    return name_in_namespace(domains, client, "", (struct bytes){0}, &own) &&
                   dns_name_is_below(name, &own)
               ? dns_name_labels_count(name) - dns_name_labels_count(&own)
               : 0;
}

bool dns_name_is_hidden(const struct dns_domains *domains, const struct dns_client *client,
                        const struct dns_name *name)
{
    struct dns_name service;
    const size_t count =
        client->member.size_bytes > 0 ? count_own_labels(domains, client, name) : 0;
    if (count == 0)
        return false;
    dns_name_parent(name, count - 1, &service);
    return dns_service_is_hidden(client, (struct bytes){service.data + 1, service.data[0]});
}

bool dns_name_depends_on_networks(struct dns_networks *networks, const struct dns_domains *domains,
                                  const struct dns_name *name)
{
    struct dns_name own;
    const size_t count = dns_name_labels_count(name);
    const size_t namespace_count = dns_name_labels_count(&domains->services) + 1;
    if (count == 1)
        return dns_namespace_has_networks(networks, (struct bytes){0});
    if (count <= namespace_count || !dns_name_is_below(name, &domains->services))
        return false;
    dns_name_parent(name, count - namespace_count, &own);
    return dns_namespace_has_networks(networks, (struct bytes){own.data + 1, own.data[0]});
}

/* Appends the first labels of a name, with dots. Returns false if they have a byte that would be
 * taken for a separator. */
static bool format_labels(const struct dns_name *name, size_t count, struct buf *text)
{
    for (size_t at = 0; count-- > 0; at += 1 + (size_t)name->data[at]) {
        for (size_t i = 1; i <= name->data[at]; i++)
            if (name->data[at + i] <= ' ' || name->data[at + i] == '.')
                return false;
        buf_append(text, name->data + at + 1, name->data[at]);
        if (count > 0)
            buf_append_byte(text, '.');
    }
    return text->size_bytes > 0;
}

struct lookup {
    const struct dns_zone *zone;
    const struct dns_domains *domains;
    const struct dns_client *client;
    struct bytes services[DNS_NAME_SERVICES_MAX];
    size_t services_count;
};

/* Returns the records of "PREFIX.SERVICE...", which may be empty. */
static struct bytes records_of(const struct lookup *lookup, const char *prefix,
                               struct bytes service)
{
    struct dns_name name;
    struct bytes records = {0};
    if (name_in_namespace(lookup->domains, lookup->client, prefix, service, &name))
        (void)dns_zone_find(lookup->zone, &name, &records);
    return records;
}

/* A Service that is not hidden also has its own name, which is the result of a reverse lookup. */
static bool find_services(struct lookup *lookup, struct bytes name)
{
    const struct dns_client *client = lookup->client;
    if (dns_client_is_restricted(client) || records_of(lookup, "", name).size_bytes == 0)
        lookup->services_count = dns_find_services(client, name, lookup->services);
    if (lookup->services_count == 0 && dns_service_has_networks(client, name) &&
        !dns_service_is_hidden(client, name))
        lookup->services[lookup->services_count++] = name;
    return lookup->services_count > 0;
}

/* A stopped service must not get a share of the connections. If no service has pods, the name still
 * resolves, because a proxy may look it up only once, at its start. */
static void drop_idle_services(struct lookup *lookup)
{
    size_t count = 0;
    for (size_t i = 0; i < lookup->services_count; i++)
        if (records_of(lookup, TASKS_PREFIX, lookup->services[i]).size_bytes > 0)
            lookup->services[count++] = lookup->services[i];
    lookup->services_count = count > 0 ? count : lookup->services_count;
}

static void collect_addresses(const struct lookup *lookup, const char *prefix,
                              struct buf *addresses)
{
    uint16_t type;
    struct bytes data;
    for (size_t i = 0; i < lookup->services_count; i++)
        for (struct bytes rest = records_of(lookup, prefix, lookup->services[i]);
             addresses->size_bytes < DNS_RECORDS_BYTES_MAX && dns_record_take(&rest, &type, &data);)
            if (type == DNS_TYPE_A)
                dns_record_put(addresses, DNS_TYPE_A, data);
}

bool dns_find_network_name(const struct dns_zone *zone, const struct dns_domains *domains,
                           const struct dns_client *client, const struct dns_name *name,
                           struct dns_name *ret_first, struct buf *addresses)
{
    struct lookup lookup = {.zone = zone, .domains = domains, .client = client};
    buf_auto_t text = BUF_INIT;
    if (client->member.size_bytes == 0 ||
        !format_labels(name,
                       dns_name_is_below(name, &domains->cluster)
                           ? count_own_labels(domains, client, name)
                           : dns_name_labels_count(name),
                       &text))
        return false;
    const char *prefix = "";
    if (!find_services(&lookup, bytes_of_buf(&text))) {
        prefix = TASKS_PREFIX;
        if (!bytes_have_prefix(bytes_of_buf(&text), prefix) ||
            !find_services(&lookup, bytes_of_string(buf_text(&text) + strlen(prefix))))
            return false;
    }
    drop_idle_services(&lookup);
    collect_addresses(&lookup, prefix, addresses);
    return name_in_namespace(domains, client, prefix, lookup.services[0], ret_first);
}
