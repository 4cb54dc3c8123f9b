/* Fuzzes DNS input from clients and upstream servers. Checks that any response to a query parses
 * and fits, and that following upstream responses terminates.
 *
 * The input is a 2-byte length and a query of up to 300 bytes, followed by the response to every
 * upstream query. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "dns/cache.h"
#include "dns/resolve.h"
#include "dns/update.h"

static struct dns_zone *zone;
static struct dns_networks *networks;
static struct dns_domains domains;
static struct dns_name own_domain;

static void open_zone(void)
{
    struct buf records = BUF_INIT;
    struct dns_name name, target;
    ASSERT(dns_name_parse("cluster.local", &domains.cluster));
    ASSERT(dns_name_parse("svc.cluster.local", &domains.services));
    ASSERT(dns_name_parse("corp.example", &domains.host.domains[0]));
    ASSERT(dns_name_parse("b.svc.cluster.local", &own_domain));
    domains.host.domains_count = domains.host.ndots = 1;
    zone = dns_zone_new(0);
    ASSERT(dns_name_parse("a.b.svc.cluster.local", &name));
    dns_record_put(&records, DNS_TYPE_A, (struct bytes){(const uint8_t *)"\12\1\2\3", 4});
    ASSERT(dns_zone_set(zone, &name, (struct bytes){records.data, records.size_bytes}));
    buf_clear(&records);
    ASSERT(dns_name_parse("c.b.svc.cluster.local", &name) && dns_name_parse("x.y", &target));
    dns_record_put(&records, DNS_TYPE_CNAME, (struct bytes){target.data, target.size_bytes});
    ASSERT(dns_zone_set(zone, &name, (struct bytes){records.data, records.size_bytes}));
    networks = dns_networks_new();
    buf_clear(&records);
    dns_entry_member(&records, (struct dns_origin){"b", "a"}, "m", 0, "n");
    dns_networks_set(networks, bytes_of_buf(&records), true);
    buf_clear(&records);
    dns_entry_name(&records, (struct dns_origin){"b", "a"}, "n", "d");
    dns_networks_set(networks, bytes_of_buf(&records), true);
    buf_fini(&records);
}

static void check_reply(const struct buf *reply, size_t bytes_max)
{
    ASSERT(reply->size_bytes >= DNS_HEADER_BYTES && reply->size_bytes <= bytes_max);
    ASSERT((reply->data[2] & 0x80) != 0);
}

static void follow(const struct dns_query *query, struct dns_plan *plan, struct bytes response)
{
    struct dns_cache *cache = dns_cache_new(0);
    struct buf kept = BUF_INIT, reply = BUF_INIT;
    dns_cache_put(cache, &plan->name, plan->type, 1000, response);
    if (dns_cache_get(cache, &plan->name, plan->type, 2500, &kept))
        ASSERT(kept.size_bytes == response.size_bytes);
    (void)dns_response_classify(query, response);
    size_t rounds = 0;
    while (!dns_resume(&domains, query, plan, response, query->reply_bytes_max, &reply))
        ASSERT(++rounds <= 2 * (domains.host.domains_count + 1));
    check_reply(&reply, query->reply_bytes_max);
    buf_fini(&kept);
    buf_fini(&reply);
    dns_cache_free(cache);
}

/* No input has the signature of this key. */
static void read_as_update_response(struct bytes response)
{
    const struct dns_tsig_key key = {own_domain, false, {(const uint8_t *)"secret", 6}};
    const uint8_t mac[DNS_MAC_BYTES_MAX] = {0};
    struct dns_name found;
    struct error error = ERROR_INIT;
    ASSERT(dns_tsig_check(&key, mac, response, &error) < 0);
    (void)dns_update_read_zone(response, &own_domain, &found, &error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dns_query query;
    struct dns_plan plan;
    struct buf reply = BUF_INIT;
    bool response;
    if (zone == NULL)
        open_zone();
    size_t query_bytes = size < 2 ? 0 : (size_t)(data[0] << 8 | data[1]) % 301;
    if (size < 2 + query_bytes)
        return 0;
    read_as_update_response((struct bytes){data + 2 + query_bytes, size - 2 - query_bytes});
    enum dns_code code = dns_query_read((struct bytes){data + 2, query_bytes}, &query, &response);
    if (!response)
        return 0;
    if (code != DNS_CODE_OK) {
        dns_reply_error(&query, code, &reply);
        check_reply(&reply, DNS_DATAGRAM_BYTES);
    } else if (dns_resolve(zone, &domains,
                           &(struct dns_client){&own_domain, bytes_of_string("b"),
                                                bytes_of_string(size % 2 ? "m" : ""), networks},
                           &query, query.reply_bytes_max, &reply, &plan)) {
        check_reply(&reply, query.reply_bytes_max);
    } else {
        follow(&query, &plan, (struct bytes){data + 2 + query_bytes, size - 2 - query_bytes});
    }
    buf_fini(&reply);
    return 0;
}
