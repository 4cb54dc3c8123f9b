/* Tests what Compose pods resolve: from Services, through the table's frames, to DNS replies. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "dns/resolve.h"
#include "ingress/feed.h"
#include "model/object/network_names.h"
#include "model/pod/compose_settings.h"
#include "src/agent/ingress_proxy/compose_network_dns.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"

#define OWN ".shop.svc.cluster.local"

/* The cluster IP of a Service is 10.96.0.N, and its pod's address 10.1.0.N. N counts from 1. */
static const struct example {
    const char *namespace_name, *name, *project, *app;
    const char *names; /* NULL for a Service of 0.4.0. */
    bool is_stopped;
} examples[] = {
    {"shop", "db", "a", "db", "private:a_default=db private:a_default=My_DB.example.com", false},
    {"shop", "web", "a", "web", "private:a_default=web shared:front=web shared:front=site", false},
    {"shop", "b-db", "b", "b-db", "private:b_default=db link:b-web=store", true},
    {"shop", "b-web", "b", "b-web", "private:b_default=web shared:front=web shared:front=wiki",
     false},
    {"shop", "proxy", "front", "proxy", "shared:front=proxy", false},
    {"shop", "c-web", "c", "c-web", "private:c_default=web", false},
    {"shop", "plain", NULL, "plain", NULL, false},
    {"shop", "cache", "old", "cache", NULL, false},
    {"other", "spy", "front", "proxy", "shared:front=web shared:front=example.org", false},
    {"shop", "d-web", "d", "d-web", "shared:front=site", true},
    {"shop", "api", "old", "api", "private:old_default=api", false},
    {"shop", "api-example-com", "a", "db", "private:a_default=api.example.com", false},
};

static struct dns_zone *zone;
static struct dns_networks *networks;

static void build_frames(size_t index, struct buf *frames)
{
    const struct example *example = &examples[index];
    const bool is_owned = example->project != NULL;
    const struct model_pair labels[] = {{"app", example->app},
                                        {MODEL_LABEL_COMPOSE_PROJECT, example->project}};
    const struct model_pair annotation = {MODEL_ANNOTATION_NETWORK_NAMES, example->names};
    const struct kube_object_meta meta = {.labels = {labels, 1 + (size_t)is_owned},
                                          .annotations = {&annotation, example->names != NULL}};
    const struct model_service spec = {.selector = meta.labels,
                                       .has_tasks_name = is_owned,
                                       .has_dotted_name = strstr(example->name, "-com") != NULL};
    const struct service_endpoint pod = {.ip = 0x0a010001 + (uint32_t)index, .hostname = ""};
    const struct service service = {.spec = &spec,
                                    .namespace_name = example->namespace_name,
                                    .name = example->name,
                                    .cluster_ip = 0x0a600001 + (uint32_t)index,
                                    .endpoints = &pod,
                                    .endpoints_count = !example->is_stopped};
    table_entries_of_networks(&service, &meta, frames);
    table_entries_of_service(&service, false, frames);
}

static void set_service(size_t index, bool is_present)
{
    buf_auto_t frames = BUF_INIT;
    struct ingress_frame frame;
    build_frames(index, &frames);
    for (size_t at = 0, size_bytes; at < frames.size_bytes; at += size_bytes) {
        ck_assert(ingress_take_frame((struct bytes){frames.data + at, frames.size_bytes - at},
                                     &frame, &size_bytes));
        if (frame.kind == INGRESS_DNS_NETWORK) {
            dns_networks_set(networks, frame.key, is_present);
            continue;
        }
        struct dns_name name = {.size_bytes = (uint8_t)frame.key.size_bytes};
        memcpy(name.data, frame.key.data, frame.key.size_bytes);
        ck_assert(dns_zone_set(zone, &name, is_present ? frame.value : (struct bytes){0}));
    }
}

static void setup(void)
{
    zone = dns_zone_new(1);
    networks = dns_networks_new();
    for (size_t i = 0; i < ARRAY_LENGTH(examples); i++)
        set_service(i, true);
}

static void teardown(void)
{
    dns_zone_free(zone);
    dns_networks_free(networks);
}

/* Appends the addresses, "none" for NXDOMAIN, or "upstream". */
static void resolve(const char *member, const char *name, enum dns_type type, struct buf *text)
{
    struct dns_domains domains = {.host.ndots = 1};
    struct dns_name own, wanted;
    struct dns_query query;
    struct dns_plan plan;
    struct dns_reader reader;
    struct dns_record record;
    buf_auto_t packet = BUF_INIT, reply = BUF_INIT;
    ck_assert(dns_name_parse("cluster.local", &domains.cluster) && dns_name_parse(&OWN[1], &own) &&
              dns_name_parse("svc.cluster.local", &domains.services) &&
              dns_name_parse(name, &wanted));
    buf_append(&packet, (const uint8_t[]){0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0}, 12);
    buf_append(&packet, wanted.data, wanted.size_bytes);
    buf_append(&packet, (const uint8_t[]){0, (uint8_t)type, 0, DNS_CLASS_IN}, 4);
    ck_assert_int_eq(dns_query_read(bytes_of_buf(&packet), &query, &(bool){false}), DNS_CODE_OK);
    const struct dns_client client = {&own, bytes_of_string("shop"), bytes_of_string(member),
                                      networks};
    if (!dns_resolve(zone, &domains, &client, &query, DNS_DATAGRAM_BYTES, &reply, &plan)) {
        buf_append_text(text, "upstream");
        return;
    }
    ck_assert(dns_reader_init(&reader, bytes_of_buf(&reply)));
    buf_append_text(text, reader.code == DNS_CODE_NO_NAME ? "none" : "");
    while (dns_reader_next(&reader, &record)) {
        const uint8_t *ip = reply.data + record.data_at;
        if (record.type == DNS_TYPE_A)
            buf_printf(text, "%s%u.%u", text->size_bytes > 0 ? " " : "", ip[1], ip[3]);
    }
}

static void expect(const char *member, const char *name, enum dns_type type, const char *expected)
{
    buf_auto_t text = BUF_INIT;
    resolve(member, name, type, &text);
    ck_assert_msg(string_equal(buf_text(&text), expected), "%s resolves %s to '%s', not '%s'",
                  member, name, buf_text(&text), expected);
}

static const struct {
    const char *member, *name, *result;
} queries[] = {
    {"a/web", "db", "96.1"},
    {"a/web", "db" OWN, "96.1"},
    {"a/web", "my_db.example.com", "96.1"},
    {"a/web", "tasks.db", "1.1"},
    {"a/web", "tasks.db" OWN, "1.1"},
    /* Another project's name does not resolve, by any step of the search list. */
    {"b/b-web", "db", "96.3"},
    {"b/b-web", "db" OWN, "96.3"},
    {"b/b-web", "tasks.db" OWN, "none"},
    {"b/b-web", "db.shop" OWN, "none"},
    {"c/c-web", "db", "upstream"},
    {"c/c-web", "db" OWN, "none"},
    {"c/c-web", "tasks.db" OWN, "none"},
    {"c/c-web", "api.example.com" OWN, "upstream"},
    {"c/c-web", "api_example_com" OWN, "none"},
    {"new/unknown", "db" OWN, "none"},
    /* A shared network has the running services of all projects, but comes after the own ones. */
    {"front/proxy", "wiki", "96.4"},
    {"front/proxy", "web", "96.4 96.2"},
    {"front/proxy", "site", "96.2"},
    {"front/proxy", "db" OWN, "none"},
    {"front/proxy", "b-web" OWN, "96.4"},
    {"b/b-web", "web", "96.4"},
    {"b/b-web", "store", "96.3"},
    {"b/b-db", "store", "upstream"},
    /* Neither names nor networks cross namespaces. */
    {"front/proxy", "example.org", "upstream"},
    {"front/proxy", "spy", "upstream"},
    /* Kubernetes' DNS stays. */
    {"c/c-web", "plain" OWN, "96.7"},
    {"c/c-web", "spy.other.svc.cluster.local", "96.9"},
    {"", "db" OWN, "96.1"},
    {"", "db.shop" OWN, "96.1"},
    {"", "db", "upstream"},
    {"", "wiki" OWN, "none"},
    /* A project of 0.4.0, of which one service has been deployed again. */
    {"old/cache", "api" OWN, "96.11"},
    {"old/cache", "web" OWN, "96.2"},
    {"old/cache", "wiki" OWN, "96.4"},
    {"old/api", "cache" OWN, "96.8"},
    {"old/api", "cache", "96.8"},
    {"front/proxy", "cache" OWN, "96.8"},
    {"c/c-web", "cache" OWN, "none"},
};

START_TEST(a_name_resolves_in_its_networks)
{
    expect(queries[_i].member, queries[_i].name, DNS_TYPE_A, queries[_i].result);
}
END_TEST

START_TEST(only_address_queries_hide_a_public_name)
{
    expect("a/web", "api.example.com", DNS_TYPE_AAAA, "");
    expect("a/web", "api.example.com", DNS_TYPE_MX, "upstream");
}
END_TEST

START_TEST(a_removed_service_does_not_expose_another_projects)
{
    set_service(2, false);
    expect("b/b-web", "db" OWN, DNS_TYPE_A, "none");
    expect("b/b-web", "store", DNS_TYPE_A, "upstream");
}
END_TEST

START_TEST(lists_of_names_are_checked)
{
    static const char *const invalid[] = {"private:a", "private:=a", "public:a=b", "link:a=b/c",
                                          "link:a=b  link:a=c"};
    ck_assert(model_network_names_are_valid(""));
    for (size_t i = 0; i < ARRAY_LENGTH(invalid); i++)
        ck_assert_msg(!model_network_names_are_valid(invalid[i]), "%s", invalid[i]);
}
END_TEST

START_TEST(only_a_prefixed_service_needs_new_agents)
{
    static const char *const names[] = {"b-my-db", "my-db"};
    buf_auto_t body = BUF_INIT;
    buf_printf(&body,
               "{\"metadata\":{\"annotations\":{\"" MODEL_ANNOTATION_NETWORK_NAMES
               "\":\"private:n=my_db\"},\"labels\":{\"" MODEL_LABEL_COMPOSE_PROJECT
               "\":\"%c\"},\"name\":\"%s\"}}",
               names[_i][0], names[_i]);
    ck_assert(model_network_names_are_needed(bytes_of_buf(&body)) == (_i == 0));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/compose_network_dns");
    TCase *cases = tcase_create("networks");
    tcase_add_checked_fixture(cases, setup, teardown);
    tcase_add_loop_test(cases, a_name_resolves_in_its_networks, 0, ARRAY_LENGTH(queries));
    tcase_add_test(cases, only_address_queries_hide_a_public_name);
    tcase_add_test(cases, a_removed_service_does_not_expose_another_projects);
    tcase_add_test(cases, lists_of_names_are_checked);
    tcase_add_loop_test(cases, only_a_prefixed_service_needs_new_agents, 0, 2);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
