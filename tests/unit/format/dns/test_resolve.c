/* Tests DNS responses, formatted as "CODE[ flags] | name type data; ... | authority |
 * additional". */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "dns/cache.h"
#include "dns/resolve.h"
#include "tests/unit/format/dns/name_text.h"

static struct dns_zone *zone;
static struct dns_domains domains;
static struct dns_name own_domain;
static struct dns_client client;

static struct dns_name name_of(const char *text)
{
    struct dns_name name;
    ck_assert_msg(dns_name_parse(text, &name), "%s", text);
    return name;
}

static void put_u16(struct buf *out, unsigned value)
{
    buf_append_byte(out, (uint8_t)(value >> 8));
    buf_append_byte(out, (uint8_t)value);
}

/* Appends comma-separated records such as "A 10.1.2.3", "CNAME x.y", "SRV 80 x.y" or "PTR x.y". */
static void put_record(struct buf *records, const char *text)
{
    struct buf data = BUF_INIT;
    char name[200];
    unsigned ip[4], port;
    enum dns_type type = DNS_TYPE_A;
    if (sscanf(text, "A %u.%u.%u.%u", &ip[0], &ip[1], &ip[2], &ip[3]) == 4) {
        for (int i = 0; i < 4; i++)
            buf_append_byte(&data, (uint8_t)ip[i]);
    } else {
        if (sscanf(text, "SRV %u %199[^,]", &port, name) == 2) {
            put_u16(&data, 0);
            put_u16(&data, 100);
            put_u16(&data, port);
            type = DNS_TYPE_SRV;
        } else {
            type = text[0] == 'C' ? DNS_TYPE_CNAME : DNS_TYPE_PTR;
            ck_assert_int_eq(sscanf(text, "%*s %199[^,]", name), 1);
        }
        struct dns_name target = name_of(name);
        buf_append(&data, target.data, target.size_bytes);
    }
    dns_record_put(records, type, (struct bytes){data.data, data.size_bytes});
    buf_fini(&data);
}

static void set(const char *name, const char *texts)
{
    struct buf records = BUF_INIT;
    struct dns_name parsed = name_of(name);
    for (const char *at = texts; at != NULL && *at != '\0'; at = strchr(at, ',')) {
        at += *at == ',' ? 2 : 0;
        put_record(&records, at);
    }
    ck_assert(dns_zone_set(zone, &parsed, (struct bytes){records.data, records.size_bytes}));
    buf_fini(&records);
}

static void setup(void)
{
    zone = dns_zone_new(7);
    domains = (struct dns_domains){
        .cluster = name_of("cluster.local"),
        .services = name_of("svc.cluster.local"),
        .host = {{name_of("corp.example"), name_of("lab.example")}, 2, .ndots = 1}};
    own_domain = name_of("shop.svc.cluster.local");
    client =
        (struct dns_client){&own_domain, bytes_of_string("shop"), .networks = dns_networks_new()};
    set("web.shop.svc.cluster.local", "A 10.96.0.1");
    set("_http._tcp.web.shop.svc.cluster.local", "SRV 80 web.shop.svc.cluster.local");
    set("db.shop.svc.cluster.local", "A 10.1.0.1, A 10.1.0.2");
    set("db-0.db.shop.svc.cluster.local", "A 10.1.0.1");
    set("api.back.svc.cluster.local", "A 10.96.0.2");
    set("mail.shop.svc.cluster.local", "CNAME smtp.example.com");
    set("near.shop.svc.cluster.local", "CNAME api.back.svc.cluster.local");
    set("my-db.shop.svc.cluster.local", "A 10.1.0.7");
    set("_dotted.my-db.shop.svc.cluster.local", "PTR my-db.shop.svc.cluster.local");
    set("a-b-c.shop.svc.cluster.local", "A 10.1.0.10");
    set("_dotted.a-b-c.shop.svc.cluster.local", "PTR a-b-c.shop.svc.cluster.local");
    set("x-y-svc-cluster.local.svc.cluster.local", "A 10.1.0.11");
    set("_dotted.x-y-svc-cluster.local.svc.cluster.local",
        "PTR x-y-svc-cluster.local.svc.cluster.local");
    set("example-org.shop.svc.cluster.local", "A 10.1.0.9");
    set("tasks.my-db.shop.svc.cluster.local", "A 10.1.0.8");
    set("broken.shop.svc.cluster.local", "CNAME none.back.svc.cluster.local");
    set("round.shop.svc.cluster.local", "CNAME round.shop.svc.cluster.local");
    set("1.0.96.10.in-addr.arpa", "PTR web.shop.svc.cluster.local");
}

static void teardown(void)
{
    dns_zone_free(zone);
    dns_networks_free(client.networks);
}

static void make_query(const char *name, enum dns_type type, bool edns, struct buf *out)
{
    static const uint8_t header[] = {0x12, 0x34, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0};
    struct dns_name parsed = name_of(name);
    buf_clear(out);
    buf_append(out, header, sizeof(header));
    out->data[11] = edns;
    buf_append(out, parsed.data, parsed.size_bytes);
    put_u16(out, type);
    put_u16(out, DNS_CLASS_IN);
    if (edns)
        buf_append(out, (const uint8_t[]){0, 0, 41, 16, 0, 0, 0, 0, 0, 0, 0}, 11);
}

static void render_record(const struct dns_reader *reader, const struct dns_record *record,
                          struct buf *text)
{
    char name[DNS_NAME_TEXT_BYTES_MAX];
    struct dns_name target;
    const uint8_t *data = reader->packet.data + record->data_at;
    if (record->type == DNS_TYPE_OPT) {
        buf_append_text(text, "; OPT");
        return;
    }
    buf_printf(text, "; %s ", dns_name_format(&record->name, name));
    if (record->type == DNS_TYPE_A) {
        buf_printf(text, "A %u.%u.%u.%u", data[0], data[1], data[2], data[3]);
    } else if (record->type == DNS_TYPE_SOA) {
        buf_append_text(text, "SOA");
    } else if (record->type == DNS_TYPE_SRV) {
        ck_assert(dns_reader_name(reader, record->data_at + 6, &target));
        buf_printf(text, "SRV %u %s", data[4] << 8 | data[5], dns_name_format(&target, name));
    } else {
        ck_assert(dns_reader_name(reader, record->data_at, &target));
        buf_printf(text, "%s %s", record->type == DNS_TYPE_CNAME ? "CNAME" : "PTR",
                   dns_name_format(&target, name));
    }
}

static void render(const struct buf *reply, struct buf *text)
{
    struct dns_reader reader;
    struct dns_record record;
    buf_clear(text);
    ck_assert(dns_reader_init(&reader, (struct bytes){reply->data, reply->size_bytes}));
    ck_assert_int_eq(reply->data[0] << 8 | reply->data[1], 0x1234);
    buf_printf(text, "%d%s", reader.code, reader.truncated ? " truncated" : "");
    while (dns_reader_next(&reader, &record))
        render_record(&reader, &record, text);
    ck_assert_uint_eq(reader.records_count, 0);
    ck_assert_uint_eq(reader.at, reply->size_bytes);
}

static void render_plan(const struct dns_plan *plan, struct buf *text)
{
    static const char *const kinds[] = {"relay", "alias", "search"};
    char name[DNS_NAME_TEXT_BYTES_MAX];
    buf_clear(text);
    buf_printf(text, "%s %s", kinds[plan->kind], dns_name_format(&plan->name, name));
}

static void ask(const char *name, enum dns_type type, bool edns, struct buf *text)
{
    struct buf packet = BUF_INIT, reply = BUF_INIT;
    struct dns_query query;
    struct dns_plan plan;
    bool response;
    make_query(name, type, edns, &packet);
    ck_assert_int_eq(
        dns_query_read((struct bytes){packet.data, packet.size_bytes}, &query, &response),
        DNS_CODE_OK);
    if (dns_resolve(zone, &domains, &client, &query, query.reply_bytes_max, &reply, &plan))
        render(&reply, text);
    else
        render_plan(&plan, text);
    buf_fini(&packet);
    buf_fini(&reply);
}

static const struct {
    const char *name;
    enum dns_type type;
    const char *response;
} questions[] = {
    {"web.shop.svc.cluster.local", DNS_TYPE_A, "0; web.shop.svc.cluster.local A 10.96.0.1"},
    {"WEB.Shop.svc.cluster.local", DNS_TYPE_A, "0; web.shop.svc.cluster.local A 10.96.0.1"},
    {"web.shop.svc.cluster.local", DNS_TYPE_AAAA, "0; cluster.local SOA"},
    {"_http._tcp.web.shop.svc.cluster.local", DNS_TYPE_SRV,
     "0; _http._tcp.web.shop.svc.cluster.local SRV 80 web.shop.svc.cluster.local; "
     "web.shop.svc.cluster.local A 10.96.0.1"},
    {"1.0.96.10.in-addr.arpa", DNS_TYPE_PTR,
     "0; 1.0.96.10.in-addr.arpa PTR web.shop.svc.cluster.local"},
    {"2.0.96.10.in-addr.arpa", DNS_TYPE_PTR, "relay 2.0.96.10.in-addr.arpa"},
    {"in-addr.arpa", DNS_TYPE_NS, "relay in-addr.arpa"},
    {"shop.svc.cluster.local", DNS_TYPE_SRV, "0; cluster.local SOA"}, /* An empty non-terminal. */
    {"cluster.local", DNS_TYPE_SOA, "0; cluster.local SOA"},
    {"wbe.shop.svc.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    {"example.com", DNS_TYPE_A, "relay example.com"},
    /* An underscore in the name of a Service stands for a dash. */
    {"my_db.shop.svc.cluster.local", DNS_TYPE_A,
     "0; my_db.shop.svc.cluster.local CNAME my-db.shop.svc.cluster.local; "
     "my-db.shop.svc.cluster.local A 10.1.0.7"},
    {"tasks.my_db.shop.svc.cluster.local", DNS_TYPE_A,
     "0; tasks.my_db.shop.svc.cluster.local CNAME tasks.my-db.shop.svc.cluster.local; "
     "tasks.my-db.shop.svc.cluster.local A 10.1.0.8"},
    {"no_db.shop.svc.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    /* So does a dot, but only if the Service asks for that. */
    {"my.db.shop.svc.cluster.local", DNS_TYPE_A,
     "0; my.db.shop.svc.cluster.local CNAME my-db.shop.svc.cluster.local; "
     "my-db.shop.svc.cluster.local A 10.1.0.7"},
    {"example.org.shop.svc.cluster.local", DNS_TYPE_TXT, "3; cluster.local SOA"},
    /* Several dots do so only for the Service's own namespace. */
    {"a.b.c.shop.svc.cluster.local", DNS_TYPE_A,
     "0; a.b.c.shop.svc.cluster.local CNAME a-b-c.shop.svc.cluster.local; "
     "a-b-c.shop.svc.cluster.local A 10.1.0.10"},
    {"x.y.svc.cluster.local.svc.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    /* ExternalName Services with external and in-cluster targets. */
    {"mail.shop.svc.cluster.local", DNS_TYPE_A, "alias smtp.example.com"},
    {"near.shop.svc.cluster.local", DNS_TYPE_A,
     "0; near.shop.svc.cluster.local CNAME api.back.svc.cluster.local; "
     "api.back.svc.cluster.local A 10.96.0.2"},
    {"broken.shop.svc.cluster.local", DNS_TYPE_A,
     "3; broken.shop.svc.cluster.local CNAME none.back.svc.cluster.local; cluster.local SOA"},
    /* The first search list attempt of a pod in the namespace "shop". */
    {"api.back.shop.svc.cluster.local", DNS_TYPE_A,
     "0; api.back.shop.svc.cluster.local CNAME api.back.svc.cluster.local; "
     "api.back.svc.cluster.local A 10.96.0.2"},
    {"api.back.svc.cluster.local.shop.svc.cluster.local", DNS_TYPE_A,
     "0; api.back.svc.cluster.local.shop.svc.cluster.local CNAME api.back.svc.cluster.local; "
     "api.back.svc.cluster.local A 10.96.0.2"},
    {"www.example.com.shop.svc.cluster.local", DNS_TYPE_A, "search www.example.com"},
    /* The second attempt for "www.example.com.back" is not one for "www.example.com". */
    {"www.example.com.back.svc.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    {"www.example.com.shop.svc.cluster.local", DNS_TYPE_SRV, "3; cluster.local SOA"},
    {"nobody.back.svc.cluster.local.shop.svc.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    /* A pod's name encodes its address, and also resolves through the search list. */
    {"10-1-0-255.shop.pod.cluster.local", DNS_TYPE_A,
     "0; 10-1-0-255.shop.pod.cluster.local A 10.1.0.255"},
    {"10-1-0-3.shop.pod.cluster.local", DNS_TYPE_AAAA, "0; cluster.local SOA"},
    {"10-1-0-3.back.pod.cluster.local.shop.svc.cluster.local", DNS_TYPE_A,
     "0; 10-1-0-3.back.pod.cluster.local.shop.svc.cluster.local CNAME "
     "10-1-0-3.back.pod.cluster.local; 10-1-0-3.back.pod.cluster.local A 10.1.0.3"},
    {"10-1-0-256.shop.pod.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    {"10-1-0-03.shop.pod.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    {"10-1-0.shop.pod.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    {"10-1--3.shop.pod.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    {"10-1-0-3-4.shop.pod.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    {"10-1-0-3.pod.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    {"10-1-0-3.shop.svc.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
    {"10-1-0-3.shop.pod.example.com", DNS_TYPE_A, "relay 10-1-0-3.shop.pod.example.com"},
    /* The last search list attempt for "nas". */
    {"nas.cluster.local", DNS_TYPE_A, "search nas.corp.example"},
    /* Not a search list attempt, but a pod that does not exist yet. */
    {"db-1.db.shop.svc.cluster.local", DNS_TYPE_A, "3; cluster.local SOA"},
};

START_TEST(answers_from_the_zone)
{
    struct buf text = BUF_INIT;
    ask(questions[_i].name, questions[_i].type, false, &text);
    ck_assert_str_eq(buf_text(&text), questions[_i].response);
    buf_fini(&text);
}
END_TEST

START_TEST(an_alias_loop_terminates)
{
    struct buf text = BUF_INIT;
    ask("round.shop.svc.cluster.local", DNS_TYPE_A, false, &text);
    ck_assert_ptr_nonnull(strstr(buf_text(&text), "SOA"));
    buf_fini(&text);
}
END_TEST

START_TEST(removed_names_leave_nothing)
{
    static const char *const names[] = {"_http._tcp.web.shop.svc.cluster.local",
                                        "web.shop.svc.cluster.local"};
    struct buf text = BUF_INIT;
    for (size_t i = 0; i < 2; i++)
        set(names[i], "");
    ask("_tcp.web.shop.svc.cluster.local", DNS_TYPE_A, false, &text);
    ck_assert_str_eq(buf_text(&text), "search _tcp.web");
    ask("web.shop.svc.cluster.local", DNS_TYPE_A, false, &text);
    ck_assert_str_eq(buf_text(&text), "3; cluster.local SOA");
    set(names[1], "A 10.96.0.9");
    ask("web.shop.svc.cluster.local", DNS_TYPE_A, false, &text);
    ck_assert_str_eq(buf_text(&text), "0; web.shop.svc.cluster.local A 10.96.0.9");
    buf_fini(&text);
}
END_TEST

START_TEST(large_responses_are_truncated)
{
    struct buf records = BUF_INIT, text = BUF_INIT;
    struct dns_name many = name_of("many.shop.svc.cluster.local");
    for (int i = 0; i < 60; i++)
        put_record(&records, "A 10.1.1.1");
    ck_assert(dns_zone_set(zone, &many, (struct bytes){records.data, records.size_bytes}));
    ask("many.shop.svc.cluster.local", DNS_TYPE_A, false, &text);
    ck_assert_int_eq(strncmp(buf_text(&text), "0 truncated; many", 17), 0);
    ask("many.shop.svc.cluster.local", DNS_TYPE_A, true, &text);
    ck_assert_int_eq(strncmp(buf_text(&text), "0; many", 7), 0);
    ck_assert_ptr_nonnull(strstr(buf_text(&text), "OPT"));
    buf_fini(&records);
    buf_fini(&text);
}
END_TEST

/* Builds an upstream response by changing the flags and records of a query. */
static void make_response(const char *name, unsigned code, const char *address, unsigned ttl_s,
                          struct buf *out)
{
    make_query(name, DNS_TYPE_A, false, out);
    out->data[2] = 0x81;
    out->data[3] = (uint8_t)(0x80 | code);
    if (address == NULL)
        return;
    out->data[7] = 1;
    put_u16(out, 0xc00c);
    put_u16(out, DNS_TYPE_A);
    put_u16(out, DNS_CLASS_IN);
    put_u16(out, 0);
    put_u16(out, ttl_s);
    put_u16(out, 4);
    buf_append(out, address, 4);
}

#define FIRST_TRY "www.a.shop.svc.cluster.local"
#define MISSING   "3; cluster.local SOA"

/* Each letter is an upstream response: Address, Empty, No such name, Server failure, Refused or
 * Timeout. In `queries`, "/6" marks an AAAA query. */
static const struct {
    const char *name, *responses, *queries, *reply;
} followed[] = {
    {"www.a", "A", " www.a", "0; www.a A 1.2.3.4"},
    {"www.a", "N", " www.a", "3"},
    {"www.a", "R", " www.a", "5"},
    {"www.a", "T", " www.a", "2"},
    {"mail.shop.svc.cluster.local", "A", " smtp.example.com",
     "0; mail.shop.svc.cluster.local CNAME smtp.example.com; smtp.example.com A 1.2.3.4"},
    {FIRST_TRY, "A", " www.a", "0; " FIRST_TRY " CNAME www.a; www.a A 1.2.3.4"},
    {FIRST_TRY, "TEEA", " www.a www.a.corp.example www.a.corp.example/6 www.a.lab.example",
     "0; " FIRST_TRY " CNAME www.a.lab.example; www.a.lab.example A 1.2.3.4"},
    {FIRST_TRY, "EA", " www.a www.a/6", "0; cluster.local SOA"},
    {FIRST_TRY, "NSN", " www.a www.a.corp.example www.a.lab.example", MISSING},
    {FIRST_TRY, "NR", " www.a www.a.corp.example", MISSING},
    {"www.a.cluster.local", "A", " www.a", MISSING}, /* The client asks for "www.a" next. */
    {"nas.svc.cluster.local", "EA", " nas.corp.example nas.corp.example/6", "0; cluster.local SOA"},
    {"nas.cluster.local", "EA", " nas.corp.example nas.lab.example",
     "0; nas.cluster.local CNAME nas.lab.example; nas.lab.example A 1.2.3.4"},
    {"nas.cluster.local", "SN", " nas.corp.example nas.lab.example", "2"},
    {"nas.cluster.local", "SE", " nas.corp.example nas.lab.example", MISSING},
    {"nas.cluster.local", "T", " nas.corp.example", MISSING},
    {"back.svc.cluster.local", "NN", " back.corp.example back.lab.example", "0; cluster.local SOA"},
};

static void begin_plan(const char *name, struct dns_query *ret_query, struct dns_plan *ret_plan)
{
    struct buf packet = BUF_INIT, reply = BUF_INIT;
    bool is_query;
    make_query(name, DNS_TYPE_A, false, &packet);
    (void)dns_query_read(bytes_of_buf(&packet), ret_query, &is_query);
    ck_assert(!dns_resolve(zone, &domains, &client, ret_query, 512, &reply, ret_plan));
    buf_fini(&packet);
}

START_TEST(follows_a_plan)
{
    static const unsigned codes[128] = {['N'] = 3, ['S'] = 2, ['R'] = 5};
    struct buf queries = BUF_INIT, response = BUF_INIT, reply = BUF_INIT, text = BUF_INIT;
    struct dns_query query;
    struct dns_plan plan;
    char name[DNS_NAME_TEXT_BYTES_MAX];
    begin_plan(followed[_i].name, &query, &plan);
    for (const char *letter = followed[_i].responses; *letter != '\0'; letter++) {
        buf_printf(&queries, " %s%s", dns_name_format(&plan.name, name),
                   plan.type == DNS_TYPE_AAAA ? "/6" : "");
        make_response(name, codes[(int)*letter], *letter == 'A' ? "\1\2\3\4" : NULL, 60, &response);
        if (*letter == 'T')
            buf_clear(&response);
        ck_assert(dns_resume(&domains, &query, &plan, bytes_of_buf(&response), 512, &reply) ==
                  (letter[1] == '\0'));
    }
    render(&reply, &text);
    ck_assert_str_eq(buf_text(&queries), followed[_i].queries);
    ck_assert_str_eq(buf_text(&text), followed[_i].reply);
    buf_fini(&queries);
    buf_fini(&response);
    buf_fini(&reply);
    buf_fini(&text);
}
END_TEST

/* The upstream answer fills a datagram with aliases. */
START_TEST(a_long_chain_still_fits)
{
    struct buf response = BUF_INIT, reply = BUF_INIT, text = BUF_INIT;
    struct dns_query query, upstream = {.id = 1, .name = name_of("www.a"), .type = DNS_TYPE_A};
    struct dns_plan plan;
    struct dns_reply answer;
    char name[80];
    bool is_query;
    dns_query_write(&upstream, &text);
    ck_assert_int_eq(dns_query_read(bytes_of_buf(&text), &upstream, &is_query), DNS_CODE_OK);
    dns_reply_begin(&answer, &upstream, &response, 512);
    struct dns_name owner = upstream.name;
    for (int i = 0; i < 8; i++) {
        TEXT_FORMAT(name, "%040d.balancers.example", i);
        struct dns_name target = name_of(name);
        dns_reply_add(&answer, DNS_ANSWER, &owner, DNS_TYPE_CNAME, 60,
                      (struct bytes){target.data, target.size_bytes});
        owner = target;
    }
    dns_reply_add(&answer, DNS_ANSWER, &owner, DNS_TYPE_A, 60, bytes_of_string("\1\2\3\4"));
    dns_reply_end(&answer, DNS_CODE_OK, false);
    ck_assert_int_eq(dns_response_classify(&upstream, bytes_of_buf(&response)), DNS_RESPONSE_FINAL);
    begin_plan(FIRST_TRY, &query, &plan);
    ck_assert(dns_resume(&domains, &query, &plan, bytes_of_buf(&response), 512, &reply));
    render(&reply, &text);
    buf_clear(&reply);
    buf_printf(&reply, "0; " FIRST_TRY " CNAME %s; %s A 1.2.3.4", name, name);
    ck_assert_str_eq(buf_text(&text), buf_text(&reply));
    buf_fini(&response);
    buf_fini(&reply);
    buf_fini(&text);
}
END_TEST

START_TEST(cache_entries_expire)
{
    struct dns_cache *cache = dns_cache_new(3);
    struct buf response = BUF_INIT, kept = BUF_INIT;
    struct dns_name name = name_of("www.example.com");
    make_response("www.example.com", 0, "\1\2\3\4", 60, &response);
    dns_cache_put(cache, &name, DNS_TYPE_A, 1000,
                  (struct bytes){response.data, response.size_bytes});
    ck_assert(!dns_cache_get(cache, &name, DNS_TYPE_AAAA, 1000, &kept));
    ck_assert(dns_cache_get(cache, &name, DNS_TYPE_A, 21000, &kept));
    ck_assert_uint_eq(kept.data[kept.size_bytes - 7], 40); /* The remaining TTL. */
    ck_assert(!dns_cache_get(cache, &name, DNS_TYPE_A, 61000, &kept));
    make_response("www.example.com", 2, NULL, 0, &response);
    dns_cache_put(cache, &name, DNS_TYPE_A, 1000,
                  (struct bytes){response.data, response.size_bytes});
    ck_assert(!dns_cache_get(cache, &name, DNS_TYPE_A, 1000, &kept));
    dns_cache_free(cache);
    buf_fini(&response);
    buf_fini(&kept);
}
END_TEST

START_TEST(the_cache_is_bounded)
{
    struct dns_cache *cache = dns_cache_new(3);
    struct buf response = BUF_INIT, kept = BUF_INIT;
    char text[40];
    size_t found_count = 0;
    for (int round = 0; round < 2; round++)
        for (int i = 0; i < 2 * DNS_CACHE_ANSWERS_MAX; i++) {
            TEXT_FORMAT(text, "n%d.example.com", i);
            struct dns_name name = name_of(text);
            if (round == 1) {
                found_count += dns_cache_get(cache, &name, DNS_TYPE_A, 0, &kept);
                buf_clear(&kept);
                continue;
            }
            make_response(text, 0, "\1\2\3\4", 60, &response);
            dns_cache_put(cache, &name, DNS_TYPE_A, 0,
                          (struct bytes){response.data, response.size_bytes});
        }
    ck_assert_uint_eq(found_count, DNS_CACHE_ANSWERS_MAX);
    dns_cache_free(cache);
    buf_fini(&response);
    buf_fini(&kept);
}
END_TEST

static const struct {
    const char *bytes;
    size_t size_bytes;
    int code; /* -1 if the packet is ignored. */
} malformed[] = {
    {"\0\1\1\0\0\1\0\0\0\0\0", 11, -1},
    {"\0\1\x81\0\0\1\0\0\0\0\0\0\0\0\1\0\1", 17, -1},                       /* A response. */
    {"\0\1\1\0\0\1\0\0\0\0\0\0\3www\0\0\1\0", 20, DNS_CODE_MALFORMED},      /* Truncated. */
    {"\0\1\1\0\0\1\0\0\0\0\0\0\xc0\x0c\0\1\0\1", 18, DNS_CODE_MALFORMED},   /* A pointer loop. */
    {"\0\1\1\0\0\2\0\0\0\0\0\0\0\0\1\0\1", 17, DNS_CODE_MALFORMED},         /* Two questions. */
    {"\0\1\1\0\0\1\0\0\0\0\0\1\0\0\1\0\1", 17, DNS_CODE_MALFORMED},         /* A missing record. */
    {"\0\1\x29\0\0\1\0\0\0\0\0\0\0\0\1\0\1", 17, DNS_CODE_NOT_IMPLEMENTED}, /* An update. */
    {"\0\1\1\0\0\1\0\0\0\0\0\0\0\0\xfc\0\1", 17, DNS_CODE_REFUSED},         /* A zone transfer. */
    {"\0\1\1\0\0\1\0\0\0\0\0\0\0\0\1\0\3", 17, DNS_CODE_REFUSED},           /* Class CHAOS. */
};

/* Each record's name is a pointer to the previous record's name. */
START_TEST(follows_a_limited_chain_of_pointers)
{
    const uint8_t count = (uint8_t)(127 + _i),
                  head[] = {0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, count, 0, 0, 1, 0, 1};
    struct buf packet = BUF_INIT;
    struct dns_query query;
    bool response;
    buf_append(&packet, head, sizeof(head));
    for (size_t i = 0, to = DNS_HEADER_BYTES; i < count; i++) {
        const uint8_t record[12] = {(uint8_t)(0xc0 | to >> 8), (uint8_t)to};
        to = packet.size_bytes;
        buf_append(&packet, record, sizeof(record));
    }
    ck_assert_int_eq(
        dns_query_read((struct bytes){packet.data, packet.size_bytes}, &query, &response),
        _i == 0 ? DNS_CODE_OK : DNS_CODE_MALFORMED);
    buf_fini(&packet);
}
END_TEST

START_TEST(rejects_invalid_queries)
{
    struct dns_query query;
    struct buf reply = BUF_INIT;
    bool response;
    enum dns_code code = dns_query_read(
        (struct bytes){(const uint8_t *)malformed[_i].bytes, malformed[_i].size_bytes}, &query,
        &response);
    ck_assert_int_eq(response ? (int)code : -1, malformed[_i].code);
    if (response) {
        dns_reply_error(&query, code, &reply);
        ck_assert_uint_ge(reply.size_bytes, DNS_HEADER_BYTES);
        ck_assert_int_eq(reply.data[3] & 15, malformed[_i].code);
    }
    buf_fini(&reply);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/dns/resolve");
    TCase *tcase = tcase_create("resolve");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, answers_from_the_zone, 0, ARRAY_LENGTH(questions));
    tcase_add_loop_test(tcase, follows_a_limited_chain_of_pointers, 0, 2);
    tcase_add_loop_test(tcase, follows_a_plan, 0, ARRAY_LENGTH(followed));
    tcase_add_loop_test(tcase, rejects_invalid_queries, 0, ARRAY_LENGTH(malformed));
    tcase_add_test(tcase, a_long_chain_still_fits);
    tcase_add_test(tcase, an_alias_loop_terminates);
    tcase_add_test(tcase, removed_names_leave_nothing);
    tcase_add_test(tcase, large_responses_are_truncated);
    tcase_add_test(tcase, cache_entries_expire);
    tcase_add_test(tcase, the_cache_is_bounded);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
