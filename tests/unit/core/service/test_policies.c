/* Tests how NetworkPolicies compile to rules for the pods of one node. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "service/refresh.h"
#include "tests/unit/core/store/lib.h"

#define HERE 2

/* Three workloads. Their pods have the addresses 10.128.WORKLOAD.POD. */
static const struct {
    const char *key, *labels, *ports;
} workloads[] = {
    {"deployments.apps/default/web", "'app':'web'", "{'containerPort':8080,'name':'http'}"},
    {"statefulsets.apps/default/db", "'role':'db'", "{'containerPort':5432,'name':'sql'}"},
    {"deployments.apps/other/client", "'app':'client'", "{'containerPort':9090,'name':'http'}"},
};
static char bodies[3][500];

static void quote(char *text)
{
    for (; *text != '\0'; text++)
        *text = *text == '\'' ? '"' : *text;
}

static struct bytes assignment_body(void *context, const struct wire_assignment *assignment)
{
    const char *body = bodies[assignment->slot.workload_uid[0] - 1];
    return (struct bytes){(const uint8_t *)body, strlen(body)};
}

static struct bytes text_bytes(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

struct world {
    struct store *store;
    struct services *services;
    struct arena arena;
    uint64_t seq;
};

static void put_pod_in(struct world *world, uint8_t workload, uint8_t pod, uint64_t node,
                       enum wire_assignment_state state)
{
    uint8_t ip[16] = {[10] = 0xff, [11] = 0xff, [12] = 10, [13] = 128, [14] = workload, [15] = pod};
    char name[16];
    struct wire_assignment assignment =
        make_assignment(node, 1, ++world->seq, (uint8_t)(10 * workload + pod), workload, pod);
    TEXT_FORMAT(name, "db-%u", pod);
    assignment.workload_key = text_bytes(workloads[workload - 1].key);
    assignment.pod_name = text_bytes(name);
    assignment.state = state;
    assignment.ip = (struct bytes){ip, sizeof(ip)};
    (void)put_assignment(world->store, world->seq, &assignment);
    services_assignments_changed(world->services, assignment.slot.workload_uid);
}

static void put_pod(struct world *world, uint8_t workload, uint8_t pod, uint64_t node)
{
    put_pod_in(world, workload, pod, node, WIRE_ASSIGNMENT_STATE_RUNNING);
}

static void put_policy_in(struct world *world, const char *space, const char *name,
                          const char *spec)
{
    char key[100];
    struct buf body = BUF_INIT;
    TEXT_FORMAT(key, "networkpolicies.networking.k8s.io/%s/%s", space, name);
    buf_printf(&body, "{'metadata':{'name':'%s','namespace':'%s'},'spec':{%s}}", name, space, spec);
    quote((char *)body.data);
    world->seq++;
    struct wire_object object =
        make_object(key, world->seq, 1, 0, (uint8_t)world->seq, buf_text(&body));
    (void)put_object(world->store, &object);
    services_object_changed(world->services, key);
    buf_fini(&body);
}

static void put_policy(struct world *world, const char *name, const char *spec)
{
    put_policy_in(world, "default", name, spec);
}

static struct world begin(void)
{
    struct world world = {.store = make_store(1),
                          .services = services_new(MODEL_SERVICE_RANGE_DEFAULT)};
    arena_init(&world.arena, 0);
    for (int i = 0; i < 3; i++) {
        const char *slash = strchr(workloads[i].key, '/') + 1;
        bool is_set = workloads[i].key[0] == 's';
        TEXT_FORMAT(bodies[i],
                    "{'apiVersion':'apps/v1','kind':'%s','metadata':{'name':'%s','namespace':"
                    "'%.*s'},'spec':{'template':{'metadata':{'labels':{%s}},'spec':{"
                    "'containers':[{'name':'a','ports':[%s]}]}}}}",
                    is_set ? "StatefulSet" : "Deployment", strchr(slash, '/') + 1,
                    (int)strcspn(slash, "/"), slash, workloads[i].labels, workloads[i].ports);
        quote(bodies[i]);
    }
    put_pod(&world, 1, 1, HERE);
    put_pod(&world, 1, 2, 3);
    put_pod(&world, 2, 0, HERE);
    put_pod(&world, 2, 1, 3);
    put_pod(&world, 3, 1, 3);
    return world;
}

static void end(struct world *world)
{
    arena_fini(&world->arena);
    services_free(world->services);
    store_free(world->store);
}

/* ---- formatting of rules as strings */

static void print_addresses(struct buf *text, const struct number_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        const struct number_range *range = &set->ranges[i];
        if (range->first == range->last)
            buf_printf(text, " %u.%u", range->first >> 8 & 255, range->first & 255);
        else
            buf_printf(text, " %08x-%08x", range->first, range->last);
    }
}

static void print_fence(struct buf *text, const struct policy_rule *fence,
                        const struct number_set *sets)
{
    buf_printf(text, "%s%s", text->size_bytes > 0 ? "; " : "",
               fence->direction == MODEL_POLICY_INGRESS ? "to" : "from");
    print_addresses(text, &fence->pods);
    buf_append_text(text, ":");
    for (size_t i = 0; i < fence->grants_count; i++) {
        const struct policy_grant *grant = &fence->grants[i];
        if (grant->peers == POLICY_ANY)
            buf_append_text(text, " everybody");
        else
            print_addresses(text, &sets[grant->peers]);
        for (size_t j = 0; grant->ports != POLICY_ANY && j < sets[grant->ports].count; j++)
            buf_printf(text, " %s%u-%u", model_protocol_names[grant->protocol],
                       sets[grant->ports].ranges[j].first, sets[grant->ports].ranges[j].last);
    }
}

static void refresh(struct world *world)
{
    const struct services_source source = {.store = world->store,
                                           .assignment_body = assignment_body};
    while (!services_refresh(world->services, &source, 1)) {
    }
}

static struct policy_result compile(struct world *world)
{
    refresh(world);
    return services_compile_policies(world->services, HERE, &world->arena);
}

static const char *tell(struct world *world)
{
    struct buf text = BUF_INIT;
    struct policy_result result = compile(world);
    for (size_t i = 0; i < result.namespaces_count; i++) {
        const struct policy_namespace *space = &result.namespaces[i];
        if (space->problem != NULL) {
            buf_printf(&text, "%sisolated by %s:", i > 0 ? "; " : "", space->policy_name);
            print_addresses(&text, &space->pods);
        }
        for (size_t j = 0; j < space->rules_count; j++)
            print_fence(&text, &space->rules[j], result.sets);
    }
    struct bytes copy = arena_copy(&world->arena, text.data, text.size_bytes);
    buf_fini(&text);
    return (const char *)copy.data;
}

static const struct {
    const char *spec, *wanted;
} rows[] = {
    {"'podSelector':{},'policyTypes':['Ingress']", "to 1.1:; to 2.0:"},
    {"'podSelector':{},'policyTypes':['Ingress','Egress'],'ingress':[{}]",
     "to 1.1: everybody; to 2.0: everybody; from 1.1:; from 2.0:"},
    /* Selects pods in the policy's namespace on any node. Named ports resolve against the
     * destination. */
    {"'podSelector':{'matchLabels':{'role':'db'}},'policyTypes':['Ingress'],'ingress':[{'from':[{"
     "'podSelector':{'matchLabels':{'app':'web'}}}],'ports':[{'port':'sql'},{'port':'http'}]}]",
     "to 2.0: 1.1 1.2 TCP5432-5432"},
    {"'podSelector':{'matchLabels':{'app':'web'}},'policyTypes':['Egress'],'egress':[{'to':[{"
     "'podSelector':{}}],'ports':[{'port':'sql'}]}]",
     "from 1.1: 2.0 2.1 TCP5432-5432"},
    {"'podSelector':{'matchLabels':{'app':'web'}},'policyTypes':['Ingress'],'ingress':[{'from':[{"
     "'namespaceSelector':{'matchLabels':{'kubernetes.io/metadata.name':'other'}}},{'ipBlock':{"
     "'cidr':'10.0.0.0/8','except':['10.1.0.0/16']}}],'ports':[{'port':1,'endPort':9}]}]",
     "to 1.1: 3.1 TCP1-9 0a000000-0a00ffff 0a020000-0affffff TCP1-9"},
    /* A named port has a different number in each workload. Overlapping ranges are merged. */
    {"'podSelector':{'matchLabels':{'role':'db'}},'policyTypes':['Egress'],'egress':[{'to':[{"
     "'namespaceSelector':{}}],'ports':[{'port':'http'}]},{'ports':[{'port':5,'endPort':9},"
     "{'port':53,'protocol':'UDP'},{'port':1,'endPort':6}]}]",
     "from 2.0: 1.1 1.2 TCP8080-8080 3.1 TCP9090-9090 everybody TCP1-9 everybody UDP53-53"},
    /* Peers that match no address must not allow all traffic. */
    {"'podSelector':{'matchLabels':{'role':'db'}},'policyTypes':['Ingress'],'ingress':[{'from':[{"
     "'ipBlock':{'cidr':'10.0.0.0/8','except':['10.0.0.0/9','10.128.0.0/9']}},"
     "{'ipBlock':{'cidr':'::/0'}}]}]",
     "to 2.0:"},
    {"'podSelector':{'matchLabels':{'app':'nobody'}},'ingress':[{'from':[{'ipBlock':{'cidr':'x'}}]}"
     "]",
     "isolated by p: 1.1 2.0"},
    /* Selects one pod of a StatefulSet by its unique label. */
    {"'podSelector':{'matchLabels':{'app':'web'}},'policyTypes':['Ingress'],'ingress':[{'from':[{"
     "'podSelector':{'matchLabels':{'statefulset.kubernetes.io/pod-name':'db-1'}}}]}]",
     "to 1.1: 2.1"},
    {"'podSelector':{'matchLabels':{'app':'nobody'}},'policyTypes':['Ingress']", ""},
};

START_TEST(policies_compile_to_addresses)
{
    struct world world = begin();
    ck_assert_str_eq(tell(&world), "");
    put_policy(&world, "p", rows[_i].spec);
    ck_assert_str_eq(tell(&world), rows[_i].wanted);
    end(&world);
}
END_TEST

START_TEST(policies_are_additive_and_changes_are_detected)
{
    struct world world = begin();
    put_policy(&world, "deny", "'podSelector':{},'policyTypes':['Ingress']");
    put_policy(&world, "web",
               "'podSelector':{'matchLabels':{'app':'web'}},'policyTypes':['Ingress'],'ingress':[{"
               "'from':[{'podSelector':{'matchLabels':{'role':'db'}}}]}]");
    ck_assert_str_eq(tell(&world), "to 1.1: 2.0 2.1; to 2.0:");
    uint64_t revision = services_policies_revision(world.services);
    (void)tell(&world);
    ck_assert_uint_eq(services_policies_revision(world.services), revision);
    put_pod(&world, 2, 2, 4);
    ck_assert_str_eq(tell(&world), "to 1.1: 2.0 2.1 2.2; to 2.0:");
    ck_assert_uint_gt(services_policies_revision(world.services), revision);
    end(&world);
}
END_TEST

START_TEST(unrelated_changes_compile_nothing)
{
    struct world world = begin();
    put_policy(&world, "web",
               "'podSelector':{},'policyTypes':['Ingress'],'ingress':[{'from':[{"
               "'namespaceSelector':{},'podSelector':{'matchLabels':{'role':'db'}}}]}]");
    const struct number_range *peers = compile(&world).sets[0].ranges;
    const uint64_t revision = services_policies_revision(world.services);
    put_pod(&world, 3, 2, 4);
    put_policy_in(&world, "other", "deny", "'podSelector':{},'policyTypes':['Ingress']");
    refresh(&world);
    ck_assert_uint_eq(services_policies_revision(world.services), revision);
    put_pod(&world, 1, 1, HERE); /* Its new sandbox is blocked until the next installation. */
    ck_assert_ptr_eq(compile(&world).sets[0].ranges, peers);
    ck_assert_uint_gt(services_policies_revision(world.services), revision);
    end(&world);
}
END_TEST

START_TEST(namespaces_share_equal_sets)
{
    struct world world = begin();
    put_pod(&world, 3, 2, HERE);
    for (int i = 0; i < 2; i++)
        put_policy_in(&world, i == 0 ? "default" : "other", "p",
                      "'podSelector':{},'policyTypes':['Ingress'],'ingress':[{'from':[{'"
                      "namespaceSelector':{}}]}]");
    const struct policy_result result = compile(&world);
    ck_assert(result.namespaces_count == 2 && result.sets_count == 1);
    end(&world);
}
END_TEST

/* The pod is terminating after its Deployment was deleted. */
START_TEST(a_terminating_pod_keeps_its_rules)
{
    struct world world = begin();
    put_policy(&world, "web",
               "'podSelector':{'matchLabels':{'app':'web'}},'policyTypes':['Ingress'],'ingress':[{"
               "'from':[{'podSelector':{'matchLabels':{'role':'db'}}}]}]");
    ck_assert_str_eq(tell(&world), "to 1.1: 2.0 2.1");
    uint8_t uid[16];
    for (int i = 0; i < 2; i++) {
        fill_uid(uid, (uint8_t)(i + 1));
        bodies[i][0] = '\0';
        services_workload_changed(world.services, uid);
    }
    ck_assert_str_eq(tell(&world), "to 1.1: 2.0 2.1");
    end(&world);
}
END_TEST

/* Appends `count` list items, each made of `before`, an increasing number, and `after`. */
static void put_list(struct buf *text, unsigned count, const char *before, unsigned *number,
                     const char *after)
{
    for (unsigned i = 0; i < count; i++, ++*number)
        if (strstr(before, "cidr") != NULL)
            buf_printf(text, "%s%s9.%u.%u.%u%s", i > 0 ? "," : "", before, *number >> 16,
                       *number >> 8 & 255, *number & 255, after);
        else
            buf_printf(text, "%s%s%u%s", i > 0 ? "," : "", before, *number, after);
}

/* For each resource, policies that exhaust it. Every rule has its own list of `items_count`. */
static const struct {
    const char *problem;
    unsigned policies_count, rules_count, items_count;
    const char *open, *before, *after, *close;
} floods[] = {
    {"too many rules", 17, 256, 1, "{'ports':[", "{'port':", "}", "]}"},
    {"different lists", 5, 256, 2, "{'ports':[", "{'port':", "}", "]}"},
    {"too many addresses", 7, 64, 256, "{'from':[", "{'ipBlock':{'cidr':'", "/32'}}", "]}"},
    {"too long", 2, 256, 64,
     "{'from':[{'podSelector':{'matchExpressions':[{'key':'a','operator':'In','values':[", "'", "'",
     "]}]}}]}"},
};

START_TEST(a_namespace_over_budget_is_isolated_alone)
{
    struct world world = begin();
    unsigned number = 1;
    put_pod(&world, 3, 2, HERE);
    for (uint8_t i = 30; i < 200; i++) /* Each pod of a StatefulSet has its own labels. */
        put_pod(&world, 2, i, 3);
    put_policy_in(&world, "other", "q",
                  "'podSelector':{},'policyTypes':['Ingress'],'ingress':[{'ports':[{'port':1},"
                  "{'port':3}]}]");
    for (unsigned i = 0; i < floods[_i].policies_count; i++) {
        char name[16];
        struct buf spec = BUF_INIT;
        buf_append_text(&spec, "'podSelector':{},'policyTypes':['Ingress'],'ingress':[");
        for (unsigned j = 0; j < floods[_i].rules_count; j++) {
            buf_printf(&spec, "%s%s", j > 0 ? "," : "", floods[_i].open);
            put_list(&spec, floods[_i].items_count, floods[_i].before, &number, floods[_i].after);
            buf_append_text(&spec, floods[_i].close);
        }
        buf_append_text(&spec, "]");
        TEXT_FORMAT(name, "p%u", i);
        put_policy(&world, name, buf_text(&spec));
        buf_fini(&spec);
        if (i == 0 && floods[_i].policies_count > 2)
            ck_assert_ptr_null(compile(&world).namespaces[0].problem);
    }
    const char *problem = compile(&world).namespaces[0].problem;
    ck_assert_msg(problem != NULL && strstr(problem, floods[_i].problem) != NULL, "%s",
                  problem != NULL ? problem : "not isolated");
    ck_assert_str_eq(strchr(tell(&world), ':'), ": 1.1 2.0; to 3.2: everybody TCP1-1 TCP3-3");
    for (uint8_t i = 30; i < 200; i++) /* Without these pods, the selectors are cheap enough. */
        put_pod_in(&world, 2, i, 3, WIRE_ASSIGNMENT_STATE_SUCCEEDED);
    ck_assert((compile(&world).namespaces[0].problem == NULL) ==
              (strstr(problem, "too long") != NULL));
    end(&world);
}
END_TEST

/* Otherwise the first pod that a policy selects on a node would be open for a moment. */
START_TEST(a_policy_elsewhere_makes_new_pods_wait)
{
    struct world world = begin();
    ck_assert(!compile(&world).active);
    put_policy_in(&world, "other", "deny", "'podSelector':{},'policyTypes':['Egress']");
    struct policy_result result = compile(&world);
    ck_assert(result.active && result.namespaces_count == 0 && result.pods.count == 2);
    end(&world);
}
END_TEST

/* ---- requests on behalf of the namespace "default", with the label app=run */

/* Nodes are in 192.0.2.0/24. */
static enum request_place locate(void *context, const struct address *address)
{
    if (address->ip[12] == 10)
        return REQUEST_POD_NETWORK;
    if (address->ip[12] != 192)
        return REQUEST_OUTSIDE;
    return address->port == 7600 ? REQUEST_RESERVED
           : address->port == 81 ? REQUEST_HOST_PORT
                                 : REQUEST_NODE;
}

static void put_json(struct world *world, const char *key, const char *json)
{
    char body[500];
    TEXT_COPY(body, json);
    quote(body);
    world->seq++;
    struct wire_object object = make_object(key, world->seq, 1, 0, (uint8_t)world->seq, body);
    (void)put_object(world->store, &object);
    services_object_changed(world->services, key);
}

#define EGRESS(rules)  "default", "'podSelector':{},'policyTypes':['Egress'],'egress':[" rules "]"
#define INGRESS(rules) "other", "'podSelector':{},'policyTypes':['Ingress'],'ingress':[" rules "]"
#define CLIENT_POD     "10.128.3.1:9090"

/* The Service at 10.96.0.9:80, 203.0.113.9:80 and node port 30080 forwards to `endpoint`, port
 * 9090. Ingresses have 203.0.113.8. `wanted` is the address to connect to, or a substring of the
 * error. */
static const struct {
    const char *to, *endpoint, *wanted, *space, *policy;
} requests[] = {
    {"198.51.100.1:80", "", "198.51.100.1:80", NULL, NULL},
    {"192.0.2.1:5000", "", "192.0.2.1:5000", NULL, NULL},
    {"127.0.0.1:80", "", "loopback", NULL, NULL},
    {"0.0.0.0:30080", "10.128.3.1", "loopback", NULL, NULL},
    {"[2001:db8::1]:80", "", "IPv4", NULL, NULL},
    {"192.0.2.1:7600", "", "reserved", NULL, NULL},
    {"192.0.2.1:81", "", "no program", NULL, NULL},
    {"10.96.0.1:443", "", "no Service", NULL, NULL},
    {"10.96.0.9:81", "10.128.3.1", "no ready endpoint", NULL, NULL},
    {"10.96.0.9:80", "169.254.169.254", "link-local", NULL, NULL},
    {"10.96.0.9:80", "10.96.0.9", "no ready endpoint", NULL, NULL},
    {"10.96.0.9:80", "10.128.3.1", CLIENT_POD, NULL, NULL},
    {"10.96.0.9:80", "10.128.3.1", "ingress", INGRESS("")},
    {"192.0.2.1:30080", "10.128.3.1", "ingress", INGRESS("")},
    {"203.0.113.9:80", "10.128.3.1", CLIENT_POD, NULL, NULL},
    {"203.0.113.9:80", "10.128.3.1", "ingress", INGRESS("")},
    {"203.0.113.8:30080", "10.128.3.1", "ingress", INGRESS("")},
    {"203.0.113.8:80", "", "203.0.113.8:80", NULL, NULL},
    {"10.96.0.9:80", "203.0.113.9", "another Service", NULL, NULL},
    {"10.128.3.9:80", "", "no pod", INGRESS("")},
    {CLIENT_POD, "", "ingress", INGRESS("{'from':[{'podSelector':{}}]}")},
    {CLIENT_POD, "", "ingress", INGRESS("{'from':[{'ipBlock':{'cidr':'192.0.2.0/24'}}]}")},
    {CLIENT_POD, "", "ingress", INGRESS("{'ports':[{'port':80}]}")},
    {CLIENT_POD, "", "ingress", INGRESS("{},{'from':[{'ipBlock':{'cidr':'x'}}]}")},
    {CLIENT_POD, "", CLIENT_POD,
     INGRESS("{'from':[{'namespaceSelector':{},'podSelector':{'matchLabels':{'app':'run'}}}],"
             "'ports':[{'port':'http'}]}")},
    {CLIENT_POD, "", CLIENT_POD, EGRESS("{'to':[{'namespaceSelector':{}}]}")},
    {"198.51.100.1:80", "", "egress", EGRESS("{'to':[{'namespaceSelector':{}}]}")},
    {"198.51.100.1:80", "", "egress",
     EGRESS("{'to':[{'ipBlock':{'cidr':'0.0.0.0/0','except':['198.0.0.0/8']}}]}")},
    {"198.51.100.1:80", "", "198.51.100.1:80",
     EGRESS("{'to':[{'ipBlock':{'cidr':'198.0.0.0/8'}}]}")},
};

START_TEST(the_agent_connects_only_where_a_pod_could)
{
    struct world world = begin();
    struct error error = ERROR_INIT;
    struct address to;
    char text[500];
    const struct tenant_request request = {
        "default", {&(struct model_pair){"app", "run"}, 1}, locate, NULL};
    put_json(&world, "addresspools.shoal.dev//lan",
             "{'spec':{'ingress':'203.0.113.8','addresses':['203.0.113.9']}}");
    put_json(&world, "services/default/s",
             "{'metadata':{'annotations':{'shoal.dev/floating-address':'203.0.113.9'},'name':'s',"
             "'namespace':'default'},'spec':{'type':'LoadBalancer','clusterIP':"
             "'10.96.0.9','ports':[{'port':80,'targetPort':80,'nodePort':30080}]}}");
    TEXT_FORMAT(text,
                "{'kind':'Endpoints','metadata':{'name':'s','namespace':'default'},'subsets':[{"
                "'addresses':[{'ip':'%s'}],'ports':[{'port':9090}]}]}",
                requests[_i].endpoint);
    put_json(&world, "endpoints/default/s", text);
    if (requests[_i].policy != NULL)
        put_policy_in(&world, requests[_i].space, "p", requests[_i].policy);
    refresh(&world);
    ck_assert_int_eq(address_parse(requests[_i].to, 0, &to, &error), 0);
    const char *problem = services_route_request(world.services, world.store, &request, &to);
    const char *got = problem != NULL ? problem : address_format(&to, text);
    ck_assert_msg(strstr(got, requests[_i].wanted) != NULL, "%s: %s", requests[_i].to, got);
    end(&world);
}
END_TEST

START_TEST(a_selector_for_too_many_pods_isolates_its_namespace)
{
    struct world world = begin();
    uint8_t ip[16] = {[10] = 0xff, 0xff};
    for (uint32_t i = 5; i < 100000; i++) {
        struct wire_assignment assignment = make_assignment(10 + i / 100, 1, i, 255, 3, i);
        memcpy(assignment.pod_uid, &i, sizeof(i));
        memcpy(ip + 12, &(uint32_t){htonl(0x0a900000 + i)}, 4);
        assignment.workload_key = text_bytes(workloads[2].key);
        assignment.ip = (struct bytes){ip, sizeof(ip)};
        (void)put_assignment(world.store, 1, &assignment);
    }
    put_policy(&world, "p",
               "'podSelector':{},'policyTypes':['Ingress'],'ingress':[{'from':[{'namespaceSelector'"
               ":{}}]}]");
    const struct policy_result full = compile(&world);
    ck_assert(full.namespaces[0].problem == NULL && full.budget_percent == 100);
    put_pod(&world, 1, 3, 3);
    ck_assert_str_eq(tell(&world), "isolated by p: 1.1 2.0");
    ck_assert_ptr_nonnull(strstr(compile(&world).namespaces[0].problem, "select fewer pods"));
    put_pod_in(&world, 1, 3, 3, WIRE_ASSIGNMENT_STATE_SUCCEEDED);
    ck_assert_ptr_null(compile(&world).namespaces[0].problem);
    end(&world);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/service/policies");
    TCase *tcase = tcase_create("policies");
    tcase_add_loop_test(tcase, policies_compile_to_addresses, 0, ARRAY_LENGTH(rows));
    tcase_add_test(tcase, policies_are_additive_and_changes_are_detected);
    tcase_add_test(tcase, unrelated_changes_compile_nothing);
    tcase_add_test(tcase, namespaces_share_equal_sets);
    tcase_add_test(tcase, a_terminating_pod_keeps_its_rules);
    tcase_add_loop_test(tcase, a_namespace_over_budget_is_isolated_alone, 0, ARRAY_LENGTH(floods));
    tcase_add_test(tcase, a_policy_elsewhere_makes_new_pods_wait);
    tcase_add_loop_test(tcase, the_agent_connects_only_where_a_pod_could, 0,
                        ARRAY_LENGTH(requests));
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, a_selector_for_too_many_pods_isolates_its_namespace);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
