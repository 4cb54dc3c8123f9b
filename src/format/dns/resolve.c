#include "dns/resolve.h"

#include <string.h>

#include "base/assert.h"

/* Maximum length of a chain of ExternalName aliases. */
#define ALIASES_MAX 8
/* A name needs at least this many labels before the namespace to be tried as an external name. */
#define OUTSIDE_LABELS_MIN 2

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

static struct bytes data_of(const struct dns_name *name)
{
    return (struct bytes){name->data, name->size_bytes};
}

/* Adds the SOA record, which sets the TTL of negative answers (RFC 2308 3). */
static void add_soa(struct dns_reply *reply, const struct dns_domains *domains)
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
    dns_reply_add(reply, DNS_AUTHORITY, &domains->cluster, DNS_TYPE_SOA, DNS_TTL_S,
                  (struct bytes){data, size_bytes});
}

void dns_reply_error(const struct dns_query *query, enum dns_code code, struct buf *out)
{
    struct dns_reply reply;
    dns_reply_begin(&reply, query, out, DNS_DATAGRAM_BYTES);
    dns_reply_end(&reply, code, false);
}

/* ---- From the zone */

static bool is_wanted(uint16_t wanted, uint16_t type)
{
    return type == wanted || wanted == DNS_TYPE_ANY;
}

/* Adds the records of one type and returns their number. The order rotates between queries, because
 * clients use the first. */
static size_t add_records(struct dns_reply *reply, enum dns_section section,
                          const struct dns_name *name, uint16_t wanted, struct bytes records)
{
    size_t count = 0;
    uint16_t type;
    struct bytes data;
    for (struct bytes rest = records; dns_record_take(&rest, &type, &data);)
        count += is_wanted(wanted, type);
    size_t first = count > 0 ? reply->query->id % count : 0;
    for (int round = 0; round < 2; round++) {
        size_t index = 0;
        for (struct bytes rest = records; dns_record_take(&rest, &type, &data);) {
            if (!is_wanted(wanted, type))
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
        if (is_wanted(wanted, type))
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

/* Returns true for "10-1-0-3.NAMESPACE.pod.cluster.local". The name exists whether or not a pod has
 * that address (Kubernetes DNS specification 2.6). */
static bool find_pod(const struct dns_domains *domains, const struct dns_name *name,
                     struct pod_record *ret_record)
{
    static const struct dns_name pod = {.size_bytes = 5, .data = "\3pod"};
    struct dns_name pods, rest;
    struct pod_record record = {.head = {0, DNS_TYPE_A, 0, sizeof(record.address)}};
    if (!dns_name_dashed_address(name, record.address) ||
        !dns_name_join(&pod, 1, &domains->cluster, &pods))
        return false;
    dns_name_parent(name, 2, &rest);
    if (!dns_name_equal(&rest, &pods))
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
        *ret_plan = (struct dns_plan){.kind = DNS_PLAN_ALIAS, .names[0] = target, .names_count = 1};
        return false;
    }
    dns_reply_begin(&reply, query, out, bytes_max);
    if (!dns_name_equal(name, &query->name))
        dns_reply_add(&reply, DNS_ANSWER, &query->name, DNS_TYPE_CNAME, DNS_TTL_S, data_of(name));
    for (int i = 0; i < ALIASES_MAX && next_alias(zone, &at, query->type, &target); i++) {
        dns_reply_add(&reply, DNS_ANSWER, &at, DNS_TYPE_CNAME, DNS_TTL_S, data_of(&target));
        at = target;
    }
    if (!find(zone, domains, &at, &pod, &records) ||
        add_records(&reply, DNS_ANSWER, &at, query->type, records) == 0)
        add_soa(&reply, domains);
    else if (query->type == DNS_TYPE_SRV)
        add_servers(&reply, zone, records);
    dns_reply_end(&reply, DNS_CODE_OK, true);
    return true;
}

static void answer_no_name(const struct dns_domains *domains, const struct dns_query *query,
                           size_t bytes_max, struct buf *out)
{
    struct dns_reply reply;
    dns_reply_begin(&reply, query, out, bytes_max);
    add_soa(&reply, domains);
    dns_reply_end(&reply, DNS_CODE_NO_NAME, true);
}

/* ---- The search list */

/* Returns true if the query uses the first domain of a pod's search list, as in
 * "a.b.NAMESPACE.svc.cluster.local". The first `ret_labels` labels are then the name that the
 * program wants. A pod name such as "db-0.db.NAMESPACE..." does not count, because its parent is in
 * the zone. */
static bool is_first_try(const struct dns_zone *zone, const struct dns_domains *domains,
                         const struct dns_query *query, size_t *ret_labels)
{
    struct dns_name parent;
    struct bytes ignored;
    if ((query->type != DNS_TYPE_A && query->type != DNS_TYPE_AAAA) ||
        !dns_name_is_below(&query->name, &domains->services))
        return false;
    size_t labels = dns_name_labels_count(&query->name) - dns_name_labels_count(&domains->services);
    if (labels < OUTSIDE_LABELS_MIN + 1)
        return false;
    *ret_labels = labels - 1;
    dns_name_parent(&query->name, 1, &parent);
    return !dns_zone_find(zone, &parent, &ignored);
}

/* Returns true if the query uses the last domain of a pod's search list, as in "nas.cluster.local".
 * This server then tries the host's search domains. */
static bool is_last_try(const struct dns_domains *domains, const struct dns_query *query,
                        size_t *ret_labels)
{
    if ((query->type != DNS_TYPE_A && query->type != DNS_TYPE_AAAA) ||
        dns_name_is_below(&query->name, &domains->services))
        return false;
    *ret_labels = dns_name_labels_count(&query->name) - dns_name_labels_count(&domains->cluster);
    return *ret_labels > 0;
}

/* Plans upstream queries for the name's first `labels` labels: in each of the host's search
 * domains, then without a suffix if `as_absolute`. */
static bool search_upstream(const struct dns_domains *domains, const struct dns_query *query,
                            size_t labels, bool as_absolute, size_t bytes_max, struct buf *out,
                            struct dns_plan *ret_plan)
{
    struct dns_plan plan = {.kind = DNS_PLAN_SEARCH};
    struct dns_name *name = plan.names;
    for (size_t i = 0; i < domains->searches_count; i++)
        name += dns_name_join(&query->name, labels, &domains->searches[i], name);
    if (as_absolute && dns_name_join(&query->name, labels, &root, name) &&
        !dns_name_is_below(name, &domains->cluster))
        name++;
    plan.names_count = (size_t)(name - plan.names);
    if (plan.names_count == 0) {
        answer_no_name(domains, query, bytes_max, out);
        return true;
    }
    *ret_plan = plan;
    return false;
}

static bool search(const struct dns_zone *zone, const struct dns_domains *domains,
                   const struct dns_query *query, size_t labels, size_t bytes_max, struct buf *out,
                   struct dns_plan *ret_plan)
{
    const struct dns_name *const local_domains[] = {&domains->services, &domains->cluster, &root};
    struct dns_name name;
    struct bytes ignored;
    struct pod_record pod;
    for (size_t i = 0; i < sizeof(local_domains) / sizeof(local_domains[0]); i++)
        if (dns_name_join(&query->name, labels, local_domains[i], &name) &&
            dns_name_is_below(&name, &domains->cluster) &&
            find(zone, domains, &name, &pod, &ignored))
            return answer_locally(zone, domains, query, &name, bytes_max, out, ret_plan);
    return search_upstream(domains, query, labels, true, bytes_max, out, ret_plan);
}

bool dns_resolve(const struct dns_zone *zone, const struct dns_domains *domains,
                 const struct dns_query *query, size_t bytes_max, struct buf *out,
                 struct dns_plan *ret_plan)
{
    struct bytes records;
    struct pod_record pod;
    size_t labels;
    bool is_ours = dns_name_is_below(&query->name, &domains->cluster);
    /* Names outside the cluster domain count only if they have records, because the zone also holds
     * empty ancestors such as "arpa". */
    if (find(zone, domains, &query->name, &pod, &records) && (is_ours || records.size_bytes > 0))
        return answer_locally(zone, domains, query, &query->name, bytes_max, out, ret_plan);
    if (!is_ours) {
        *ret_plan =
            (struct dns_plan){.kind = DNS_PLAN_RELAY, .names[0] = query->name, .names_count = 1};
        return false;
    }
    if (is_first_try(zone, domains, query, &labels))
        return search(zone, domains, query, labels, bytes_max, out, ret_plan);
    if (is_last_try(domains, query, &labels))
        return search_upstream(domains, query, labels, false, bytes_max, out, ret_plan);
    answer_no_name(domains, query, bytes_max, out);
    return true;
}

/* ---- Upstream answers */

/* Adds the addresses, and the aliases that lead to them. */
static void add_answers(struct dns_reply *reply, struct dns_reader *reader)
{
    struct dns_record record;
    struct dns_name target;
    while (reader->answers_count > 0 && dns_reader_next(reader, &record)) {
        struct bytes data = {reader->packet.data + record.data_at, record.data_bytes};
        if (record.type == DNS_TYPE_CNAME) {
            if (!dns_reader_name(reader, record.data_at, &target))
                return;
            data = data_of(&target);
        } else if (record.type != DNS_TYPE_A && record.type != DNS_TYPE_AAAA) {
            continue;
        }
        dns_reply_add(reply, DNS_ANSWER, &record.name, record.type, record.ttl_s, data);
    }
}

/* Relays the upstream answer with the client's own question. */
static void relay(const struct dns_query *query, struct bytes answer, size_t bytes_max,
                  struct buf *out)
{
    size_t start = out->size_bytes;
    size_t head_bytes = DNS_HEADER_BYTES + query->question_bytes;
    struct dns_reply reply;
    struct dns_reader reader;
    ASSERT(dns_reader_init(&reader, answer));
    dns_reply_begin(&reply, query, out, bytes_max);
    reply.truncated = reader.truncated || answer.size_bytes + 11 > bytes_max;
    if (!reply.truncated && reader.at == head_bytes) {
        buf_append(out, answer.data + head_bytes, answer.size_bytes - head_bytes);
        for (int i = 0; i < DNS_SECTIONS_COUNT; i++)
            reply.counts[i] = (uint16_t)(answer.data[6 + 2 * i] << 8 | answer.data[7 + 2 * i]);
    }
    dns_reply_end(&reply, reader.code, false);
    ASSERT(out->size_bytes >= start + DNS_HEADER_BYTES);
}

bool dns_resume(const struct dns_domains *domains, const struct dns_query *query,
                struct dns_plan *plan, struct bytes answer, size_t bytes_max, struct buf *out)
{
    struct dns_reader reader;
    struct dns_reply reply;
    ASSERT(plan->next < plan->names_count);
    const struct dns_name *name = &plan->names[plan->next];
    bool answered = dns_reader_init(&reader, answer) && !reader.truncated &&
                    (reader.code == DNS_CODE_OK || reader.code == DNS_CODE_NO_NAME);
    if (plan->kind == DNS_PLAN_RELAY && dns_reader_init(&reader, answer)) {
        relay(query, answer, bytes_max, out);
        return true;
    }
    plan->failed = plan->failed || !answered;
    if (plan->kind == DNS_PLAN_SEARCH && (!answered || reader.code == DNS_CODE_NO_NAME)) {
        if (++plan->next < plan->names_count)
            return false;
        if (plan->failed)
            dns_reply_error(query, DNS_CODE_SERVER_FAILED, out);
        else
            answer_no_name(domains, query, bytes_max, out);
        return true;
    }
    if (!answered) {
        dns_reply_error(query, DNS_CODE_SERVER_FAILED, out);
        return true;
    }
    dns_reply_begin(&reply, query, out, bytes_max);
    dns_reply_add(&reply, DNS_ANSWER, &query->name, DNS_TYPE_CNAME, DNS_TTL_S, data_of(name));
    add_answers(&reply, &reader);
    dns_reply_end(&reply, reader.code, false);
    return true;
}
