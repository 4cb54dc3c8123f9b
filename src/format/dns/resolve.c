/* Answers queries from the zone, and recognizes the attempts of a pod's search list. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "src/format/dns/resolve_internal.h"

/* Maximum length of a chain of ExternalName aliases. */
#define ALIASES_MAX 8

static const struct dns_name root = {.size_bytes = 1};

static bool name_of(struct bytes data, struct dns_name *ret_name)
{
    size_t at = 0;
    while (at < data.size_bytes && data.data[at] != 0)
        at += 1 + (size_t)data.data[at];
    if (at + 1 != data.size_bytes || data.size_bytes > DNS_NAME_BYTES_MAX)
        return false;
    memcpy(ret_name->data, data.data, data.size_bytes);
    ret_name->size_bytes = (uint8_t)data.size_bytes;
    return true;
}

/* Adds the SOA record, which sets the TTL of negative answers (RFC 2308 3). */
static void add_soa(struct dns_reply *reply, enum dns_section section,
                    const struct dns_domains *domains)
{
    static const uint8_t numbers[20] = {0, 0, 0, 1, 0,    0,    0x1c, 0x20, 0, 0,
                                        7, 8, 0, 1, 0x51, 0x80, 0,    0,    0, DNS_TTL_S};
    static const char *const hosts[] = {"ns", "hostmaster"};
    struct dns_name host, name;
    uint8_t data[2 * DNS_NAME_BYTES_MAX + sizeof(numbers)];
    size_t size_bytes = 0;
    for (size_t i = 0; i < 2; i++) {
        if (!dns_name_parse(hosts[i], &host) || !dns_name_join(&host, 1, &domains->cluster, &name))
            return;
        memcpy(data + size_bytes, name.data, name.size_bytes);
        size_bytes += name.size_bytes;
    }
    memcpy(data + size_bytes, numbers, sizeof(numbers));
    size_bytes += sizeof(numbers);
    dns_reply_add(reply, section, &domains->cluster, DNS_TYPE_SOA, DNS_TTL_S,
                  (struct bytes){data, size_bytes});
}

void dns_reply_error(const struct dns_query *query, enum dns_code code, struct buf *out)
{
    struct dns_reply reply;
    dns_reply_begin(&reply, query, out, DNS_DATAGRAM_BYTES);
    dns_reply_end(&reply, code, false);
}

void dns_reply_empty(const struct dns_domains *domains, const struct dns_query *query,
                     enum dns_code code, size_t bytes_max, struct buf *out)
{
    struct dns_reply reply;
    dns_reply_begin(&reply, query, out, bytes_max);
    if (code != DNS_CODE_SERVER_FAILED)
        add_soa(&reply, DNS_AUTHORITY, domains);
    dns_reply_end(&reply, code, code != DNS_CODE_SERVER_FAILED);
}

/* ---- From the zone */

/* Adds the records of one type and returns their number. The order rotates between queries, because
 * clients use the first. */
static size_t add_records(struct dns_reply *reply, enum dns_section section,
                          const struct dns_name *name, uint16_t wanted, struct bytes records)
{
    size_t count = 0;
    uint16_t type;
    struct bytes data;
    for (struct bytes rest = records; dns_record_take(&rest, &type, &data);)
        count += dns_type_matches(wanted, type);
    size_t first = count > 0 ? reply->query->id % count : 0;
    for (int round = 0; round < 2; round++) {
        size_t index = 0;
        for (struct bytes rest = records; dns_record_take(&rest, &type, &data);) {
            if (!dns_type_matches(wanted, type))
                continue;
            if ((index >= first) == (round == 0))
                dns_reply_add(reply, section, name, type, DNS_TTL_S, data);
            index++;
        }
    }
    return count;
}

/* Adds the addresses of the SRV targets, as far as they fit (RFC 2782). */
static void add_servers(struct dns_reply *reply, const struct dns_zone *zone, struct bytes records)
{
    uint16_t type;
    struct bytes data, addresses;
    struct dns_name server;
    while (dns_record_take(&records, &type, &data))
        if (type == DNS_TYPE_SRV && data.size_bytes > 6 &&
            name_of((struct bytes){data.data + 6, data.size_bytes - 6}, &server) &&
            dns_zone_find(zone, &server, &addresses))
            (void)add_records(reply, DNS_ADDITIONAL, &server, DNS_TYPE_A, addresses);
}

static bool take_alias(struct bytes records, struct dns_name *ret_name)
{
    uint16_t type;
    struct bytes data;
    while (dns_record_take(&records, &type, &data))
        if (type == DNS_TYPE_CNAME)
            return name_of(data, ret_name);
    return false;
}

static bool has_wanted(struct bytes records, uint16_t wanted)
{
    uint16_t type;
    struct bytes data;
    while (dns_record_take(&records, &type, &data))
        if (dns_type_matches(wanted, type))
            return true;
    return false;
}

/* Gets the CNAME target of `name`. Returns false if the name's own records are the answer. */
static bool next_alias(const struct dns_zone *zone, const struct dns_name *name, uint16_t wanted,
                       struct dns_name *ret_target)
{
    struct bytes records;
    return dns_zone_find(zone, name, &records) && !has_wanted(records, wanted) &&
           take_alias(records, ret_target);
}

/* Returns true if the name's alias chain ends outside the cluster's domain. */
static bool is_external_alias(const struct dns_zone *zone, const struct dns_domains *domains,
                              const struct dns_name *name, uint16_t wanted,
                              struct dns_name *ret_target)
{
    struct dns_name at = *name;
    for (int i = 0; i < ALIASES_MAX && next_alias(zone, &at, wanted, ret_target); i++) {
        if (!dns_name_is_below(ret_target, &domains->cluster))
            return true;
        at = *ret_target;
    }
    return false;
}

/* The single A record of a pod's name, in the zone's format. */
struct pod_record {
    uint8_t head[4], address[4];
};

static bool is_pod_name(const struct dns_domains *domains, const struct dns_name *name)
{
    static const struct dns_name pod = {.size_bytes = 5, .data = "\3pod"};
    struct dns_name pods;
    return dns_name_join(&pod, 1, &domains->cluster, &pods) && dns_name_is_below(name, &pods);
}

/* Returns true for "10-1-0-3.NAMESPACE.pod.cluster.local". The name exists whether or not a pod has
 * that address (Kubernetes DNS specification 2.6). */
static bool find_pod(const struct dns_domains *domains, const struct dns_name *name,
                     struct pod_record *ret_record)
{
    struct pod_record record = {.head = {0, DNS_TYPE_A, 0, sizeof(record.address)}};
    if (!dns_name_dashed_address(name, record.address) || !is_pod_name(domains, name) ||
        dns_name_labels_count(name) != dns_name_labels_count(&domains->cluster) + 3)
        return false;
    *ret_record = record;
    return true;
}

/* Finds the records of a name in the zone, or synthesizes those of a pod's name in `storage`. */
static bool find(const struct dns_zone *zone, const struct dns_domains *domains,
                 const struct dns_name *name, struct pod_record *storage, struct bytes *ret_records)
{
    if (!find_pod(domains, name, storage))
        return dns_zone_find(zone, name, ret_records);
    *ret_records = (struct bytes){(const uint8_t *)storage, sizeof(*storage)};
    return true;
}

/* Finds the Service "my-db" for "my_db.NAMESPACE.svc...", and likewise for "tasks.my_db...".
 * Compose files use such names, which no Service can have. */
static bool find_dashed(const struct dns_zone *zone, const struct dns_domains *domains,
                        const struct dns_name *name, struct dns_name *ret_name)
{
    struct bytes records;
    static const char tasks[] = "\5tasks";
    const bool is_tasks =
        name->size_bytes >= sizeof(tasks) && memcmp(name->data, tasks, sizeof(tasks) - 1) == 0;
    const size_t at = is_tasks ? sizeof(tasks) - 1 : 0;
    if (memchr(name->data + at + 1, '_', name->data[at]) == NULL ||
        dns_name_labels_count(name) != dns_name_labels_count(&domains->services) + 2 + is_tasks)
        return false;
    *ret_name = *name;
    for (size_t i = at + 1; i <= at + name->data[at]; i++)
        if (name->data[i] == '_')
            ret_name->data[i] = '-';
    return dns_zone_find(zone, ret_name, &records) && records.size_bytes > 0;
}

/* Finds the Service "my-db" for "my.db.NAMESPACE.svc...", if it has DNS_DOTTED_LABEL. Otherwise a
 * Service "example-com" would hide example.com. Other namespaces get no name that is longer than
 * HOSTNAME.SERVICE, or the namespace "local" could answer for "db.shop.svc.cluster.local". */
static bool find_dotted(const struct dns_zone *zone, const struct dns_domains *domains,
                        struct bytes own_namespace, const struct dns_name *name,
                        struct dns_name *ret_name)
{
    struct dns_name parent, label, marker;
    struct bytes records;
    const size_t count = dns_name_labels_count(name);
    const size_t parent_count = dns_name_labels_count(&domains->services) + 1;
    if (count < parent_count + 2)
        return false;
    dns_name_parent(name, count - parent_count, &parent);
    const size_t length = (size_t)name->size_bytes - parent.size_bytes - 1;
    const bool is_own = bytes_equal(own_namespace, (struct bytes){parent.data + 1, parent.data[0]});
    if (length > DNS_LABEL_BYTES_MAX || (count > parent_count + 2 && !is_own))
        return false;
    *ret_name = *name;
    ret_name->data[0] = (uint8_t)length;
    for (size_t i = 1; i <= length; i++)
        if (name->data[i] == '_')
            ret_name->data[i] = '-';
    for (size_t at = 1 + (size_t)name->data[0]; at <= length; at += 1 + (size_t)name->data[at])
        ret_name->data[at] = '-';
    return dns_name_parse(DNS_DOTTED_LABEL, &label) &&
           dns_name_join(&label, 1, ret_name, &marker) && dns_zone_find(zone, &marker, &records);
}

/* Answers `query` with the records of `name`, which must be in the zone. The queried name may be an
 * alias of `name`. */
static bool answer_locally(const struct dns_zone *zone, const struct dns_domains *domains,
                           const struct dns_query *query, const struct dns_name *name,
                           size_t bytes_max, struct buf *out, struct dns_plan *ret_plan)
{
    struct dns_reply reply;
    struct dns_name at = *name, target;
    struct bytes records = {0};
    struct pod_record pod;
    if (is_external_alias(zone, domains, name, query->type, &target)) {
        *ret_plan = (struct dns_plan){.kind = DNS_PLAN_ALIAS, .name = target, .type = query->type};
        return false;
    }
    dns_reply_begin(&reply, query, out, bytes_max);
    if (!dns_name_equal(name, &query->name))
        dns_reply_add(&reply, DNS_ANSWER, &query->name, DNS_TYPE_CNAME, DNS_TTL_S,
                      dns_name_bytes(name));
    for (int i = 0; i < ALIASES_MAX && next_alias(zone, &at, query->type, &target); i++) {
        dns_reply_add(&reply, DNS_ANSWER, &at, DNS_TYPE_CNAME, DNS_TTL_S, dns_name_bytes(&target));
        at = target;
    }
    bool exists = find(zone, domains, &at, &pod, &records);
    if (query->type == DNS_TYPE_SOA && dns_name_equal(&at, &domains->cluster))
        add_soa(&reply, DNS_ANSWER, domains);
    else if (add_records(&reply, DNS_ANSWER, &at, query->type, records) == 0)
        add_soa(&reply, DNS_AUTHORITY, domains);
    else if (query->type == DNS_TYPE_SRV)
        add_servers(&reply, zone, records);
    dns_reply_end(&reply, exists ? DNS_CODE_OK : DNS_CODE_NO_NAME, true);
    return true;
}

/* ---- The search list */

/* Gets the labels of `name` that precede `domain`. Returns their number, which is 0 if the name is
 * not below that domain. */
static size_t strip_domain(const struct dns_name *name, const struct dns_name *domain,
                           struct dns_name *ret_wanted)
{
    if (!dns_name_is_below(name, domain))
        return 0;
    size_t labels = dns_name_labels_count(name) - dns_name_labels_count(domain);
    return dns_name_join(name, labels, &root, ret_wanted) ? labels : 0;
}

/* Returns true if the name is not that of a Service's pod, such as "db-0.db.NAMESPACE...". */
static bool lacks_parent(const struct dns_zone *zone, const struct dns_name *name)
{
    struct dns_name parent;
    struct bytes ignored;
    dns_name_parent(name, 1, &parent);
    return !dns_zone_find(zone, &parent, &ignored);
}

/* Returns true if the query, for a name in the cluster's domain that has no records, is an attempt
 * at which this server searches (dns/resolve.h). */
static bool is_attempt(const struct dns_zone *zone, const struct dns_domains *domains,
                       const struct dns_name *own_domain, const struct dns_query *query,
                       struct dns_search *search)
{
    const struct dns_name *name = &query->name;
    bool wants_address = query->type == DNS_TYPE_A || query->type == DNS_TYPE_AAAA;
    if (!dns_name_is_below(name, &domains->services)) {
        size_t labels = strip_domain(name, &domains->cluster, &search->wanted);
        /* After an earlier search, only a client that wants one family gets this far. */
        search->any_family = wants_address && labels > 1 && own_domain == NULL;
        return labels > 0 && !is_pod_name(domains, name);
    }
    search->any_family = true;
    search->is_shortcut = own_domain != NULL &&
                          strip_domain(name, own_domain, &search->wanted) > 1 &&
                          lacks_parent(zone, name);
    return wants_address &&
           (search->is_shortcut || strip_domain(name, &domains->services, &search->wanted) == 1);
}

/* Finds the name in the zone that the rest of a pod's search list leads to. */
static bool search_zone(const struct dns_zone *zone, const struct dns_domains *domains,
                        const struct dns_name *wanted, struct dns_name *ret_name)
{
    const struct dns_name *const rest[] = {&domains->services, &domains->cluster, &root};
    struct bytes records;
    struct pod_record pod;
    for (size_t i = 0; i < ARRAY_LENGTH(rest); i++)
        if (dns_name_join(wanted, dns_name_labels_count(wanted), rest[i], ret_name) &&
            dns_name_is_below(ret_name, &domains->cluster) &&
            find(zone, domains, ret_name, &pod, &records) && records.size_bytes > 0)
            return true;
    return false;
}

/* Answers with the addresses of a name in the client's networks. */
static void answer_addresses(const struct dns_query *query, struct bytes addresses,
                             size_t bytes_max, struct buf *out)
{
    struct dns_reply reply;
    dns_reply_begin(&reply, query, out, bytes_max);
    (void)add_records(&reply, DNS_ANSWER, &query->name, query->type, addresses);
    dns_reply_end(&reply, addresses.size_bytes > 0 ? DNS_CODE_OK : DNS_CODE_NO_NAME, true);
}

/* Resolves a query as for a client without networks, but skips the names that are hidden. */
static bool resolve_in_zone(const struct dns_zone *zone, const struct dns_domains *domains,
                            const struct dns_client *client, const struct dns_query *query,
                            size_t bytes_max, struct buf *out, struct dns_plan *ret_plan)
{
    struct bytes records = {0};
    struct pod_record pod;
    struct dns_name name;
    const bool exists = !dns_name_is_hidden(domains, client, &query->name) &&
                        find(zone, domains, &query->name, &pod, &records);
    if (records.size_bytes > 0 || dns_name_equal(&query->name, &domains->cluster))
        return answer_locally(zone, domains, query, &query->name, bytes_max, out, ret_plan);
    *ret_plan = (struct dns_plan){.kind = DNS_PLAN_RELAY, .name = query->name, .type = query->type};
    if (!dns_name_is_below(&query->name, &domains->cluster))
        return false;
    if ((find_dashed(zone, domains, &query->name, &name) ||
         find_dotted(zone, domains, client->namespace_name, &query->name, &name)) &&
        !dns_name_is_hidden(domains, client, &name))
        return answer_locally(zone, domains, query, &name, bytes_max, out, ret_plan);
    struct dns_search *search = &ret_plan->search;
    ret_plan->kind = DNS_PLAN_SEARCH;
    search->code_if_missing = exists ? DNS_CODE_OK : DNS_CODE_NO_NAME;
    if (is_attempt(zone, domains, client->own_domain, query, search)) {
        const bool is_in_zone =
            search->is_shortcut && search_zone(zone, domains, &search->wanted, &name);
        /* To a member, that name may mean another Service, so it must query the name itself. */
        if (is_in_zone && client->member.size_bytes == 0)
            return answer_locally(zone, domains, query, &name, bytes_max, out, ret_plan);
        if (!is_in_zone && !dns_name_is_below(&search->wanted, &domains->cluster) &&
            dns_search_begin(&domains->host, ret_plan))
            return false;
    }
    dns_reply_empty(domains, query, search->code_if_missing, bytes_max, out);
    return true;
}

bool dns_resolve(const struct dns_zone *zone, const struct dns_domains *domains,
                 const struct dns_client *client, const struct dns_query *query, size_t bytes_max,
                 struct buf *out, struct dns_plan *ret_plan)
{
    struct dns_name first;
    buf_auto_t addresses = BUF_INIT;
    if (!dns_find_network_name(zone, domains, client, &query->name, &first, &addresses))
        return resolve_in_zone(zone, domains, client, query, bytes_max, out, ret_plan);
    if (query->type == DNS_TYPE_A || query->type == DNS_TYPE_AAAA) {
        answer_addresses(query, bytes_of_buf(&addresses), bytes_max, out);
        return true;
    }
    /* A mail server's host name is often a public name, whose other records it needs. */
    return dns_name_is_below(&query->name, &domains->cluster)
               ? answer_locally(zone, domains, query, &first, bytes_max, out, ret_plan)
               : resolve_in_zone(zone, domains, client, query, bytes_max, out, ret_plan);
}
