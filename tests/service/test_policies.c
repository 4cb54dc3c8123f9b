/* What NetworkPolicies come to for the pods of one machine. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "lib.h"
#include "service/refresh.h"

#define HERE 2

/* Three workloads: the pods of each have the addresses 10.128.(its number).(theirs). */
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

static struct bytes claim_body(void *context, const struct wire_claim *claim)
{
    (void)context;
    const char *body = bodies[claim->slot.workload_uid[0] - 1];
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

static void put_pod(struct world *world, uint8_t workload, uint8_t pod, uint64_t node)
{
    uint8_t ip[16] = {[10] = 0xff, [11] = 0xff, [12] = 10, [13] = 128, [14] = workload, [15] = pod};
    char name[16];
    struct wire_claim claim =
        make_claim(node, 1, ++world->seq, (uint8_t)(10 * workload + pod), workload, pod);
    (void)snprintf(name, sizeof(name), "db-%u", pod);
    claim.workload_key = text_bytes(workloads[workload - 1].key);
    claim.pod_name = text_bytes(name);
    claim.ip = (struct bytes){ip, sizeof(ip)};
    (void)put_claim(world->store, world->seq, &claim);
    services_claims_changed(world->services, claim.slot.workload_uid);
}

static void put_policy(struct world *world, const char *name, const char *spec)
{
    char key[100], body[1000];
    (void)snprintf(key, sizeof(key), "networkpolicies.networking.k8s.io/default/%s", name);
    (void)snprintf(body, sizeof(body),
                   "{'metadata':{'name':'%s','namespace':'default'},'spec':{%s}}", name, spec);
    quote(body);
    world->seq++;
    struct wire_object object = make_object(key, world->seq, 1, 0, (uint8_t)world->seq, body);
    (void)put_object(world->store, &object);
    services_object_changed(world->services, key);
}

static struct world begin(void)
{
    struct world world = {.store = make_store(1), .services = services_new()};
    arena_init(&world.arena, 0);
    for (int i = 0; i < 3; i++) {
        const char *slash = strchr(workloads[i].key, '/') + 1;
        bool is_set = workloads[i].key[0] == 's';
        (void)snprintf(bodies[i], sizeof(bodies[i]),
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

/* ---- as text: "to 1.1: 2.0 2.1 at tcp 80-80; to 2.0: nobody" */

static size_t print_ips(char *text, size_t room, const uint32_t *ips, size_t count)
{
    size_t used = 0;
    for (size_t i = 0; i < count; i++)
        used +=
            (size_t)snprintf(text + used, room - used, " %u.%u", ips[i] >> 8 & 255, ips[i] & 255);
    return used;
}

static size_t print_grant(char *text, size_t room, const struct policy_grant *grant)
{
    size_t used = 0;
    if (grant->block != NULL)
        used += (size_t)snprintf(text, room, " %08x/%u-%zu", grant->block->network,
                                 grant->block->prefix_bits, grant->except_count);
    else if (grant->ips_count == 0)
        used += (size_t)snprintf(text, room, " everybody");
    used += print_ips(text + used, room - used, grant->ips, grant->ips_count);
    for (size_t i = 0; i < grant->ports_count; i++)
        used += (size_t)snprintf(text + used, room - used, " %s%u-%u",
                                 spec_protocol_names[grant->ports[i].protocol],
                                 grant->ports[i].first, grant->ports[i].last);
    return used;
}

static const char *tell(struct world *world)
{
    static char text[1000];
    const struct services_source source = {.store = world->store, .claim_body = claim_body};
    size_t used = 0;
    while (!services_refresh(world->services, &source, 1)) {
    }
    struct policy_result result = services_fences(world->services, &source, HERE, &world->arena);
    text[0] = '\0';
    for (size_t i = 0; i < result.fences_count; i++) {
        const struct policy_fence *fence = &result.fences[i];
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%s", i > 0 ? "; " : "",
                                 fence->direction == SPEC_POLICY_INGRESS ? "to" : "from");
        used += print_ips(text + used, sizeof(text) - used, fence->ips, fence->ips_count);
        used += (size_t)snprintf(text + used, sizeof(text) - used, ":");
        for (size_t j = 0; j < fence->grants_count; j++)
            used += print_grant(text + used, sizeof(text) - used, &fence->grants[j]);
    }
    return text;
}

static const struct {
    const char *spec, *wanted;
} rows[] = {
    {"'podSelector':{},'policyTypes':['Ingress']", "to 1.1:; to 2.0:"},
    {"'podSelector':{},'policyTypes':['Ingress','Egress'],'ingress':[{}]",
     "to 1.1: everybody; from 1.1:; to 2.0: everybody; from 2.0:"},
    /* Pods of the policy's own namespace, wherever they run; the port is that of who is called. */
    {"'podSelector':{'matchLabels':{'role':'db'}},'policyTypes':['Ingress'],'ingress':[{'from':[{"
     "'podSelector':{'matchLabels':{'app':'web'}}}],'ports':[{'port':'sql'},{'port':'http'}]}]",
     "to 2.0: 1.1 1.2 TCP5432-5432"},
    {"'podSelector':{'matchLabels':{'app':'web'}},'policyTypes':['Egress'],'egress':[{'to':[{"
     "'podSelector':{}}],'ports':[{'port':'sql'}]}]",
     "from 1.1: 2.0 TCP5432-5432 2.1 TCP5432-5432"},
    {"'podSelector':{'matchLabels':{'app':'web'}},'policyTypes':['Ingress'],'ingress':[{'from':[{"
     "'namespaceSelector':{'matchLabels':{'kubernetes.io/metadata.name':'other'}}},{'ipBlock':{"
     "'cidr':'10.0.0.0/8','except':['10.1.0.0/16']}}],'ports':[{'port':1,'endPort':9}]}]",
     "to 1.1: 3.1 TCP1-9 0a000000/8-1 TCP1-9"},
    /* One pod of a StatefulSet, by the label that it alone has. */
    {"'podSelector':{'matchLabels':{'app':'web'}},'policyTypes':['Ingress'],'ingress':[{'from':[{"
     "'podSelector':{'matchLabels':{'statefulset.kubernetes.io/pod-name':'db-1'}}}]}]",
     "to 1.1: 2.1"},
    {"'podSelector':{'matchLabels':{'app':'nobody'}},'policyTypes':['Ingress']", ""},
};

START_TEST(policies_come_to_addresses)
{
    struct world world = begin();
    ck_assert_str_eq(tell(&world), "");
    put_policy(&world, "p", rows[_i].spec);
    ck_assert_str_eq(tell(&world), rows[_i].wanted);
    end(&world);
}
END_TEST

START_TEST(what_one_allows_is_allowed_and_changes_are_seen)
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

/* Its Deployment is deleted, and it has a while to end. */
START_TEST(who_is_ending_keeps_its_rules)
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

int main(void)
{
    Suite *suite = suite_create("policies");
    TCase *tcase = tcase_create("policies");
    tcase_add_loop_test(tcase, policies_come_to_addresses, 0, sizeof(rows) / sizeof(rows[0]));
    tcase_add_test(tcase, what_one_allows_is_allowed_and_changes_are_seen);
    tcase_add_test(tcase, who_is_ending_keeps_its_rules);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
