/* Applies random changes, and compares the table that followed them with one built from nothing. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "service/ingress.h"
#include "service/limits.h"
#include "service/refresh.h"
#include "tests/unit/core/store/lib.h"

#define HERE        2
#define PICK(array) (array)[below(ARRAY_LENGTH(array))]
#define INGRESSES   "ingresses.networking.k8s.io"
#define POLICIES    "networkpolicies.networking.k8s.io"

enum { NAMESPACES = 3, NAMES = 3, WORKLOADS = 6, PODS = 18, VALUES = 24 };

static const char *const hosts[] = {"", "a.x.org", "b.x.org", "*.x.org", "c.org", "d.org", "e.org"};
static struct prng prng;
static struct store *store;
static struct services *followed;
static uint64_t clock_ms;
static char templates[WORKLOADS][2][400];

static unsigned below(size_t bound)
{
    return (unsigned)prng_below(&prng, bound);
}

static void quote(char *text)
{
    for (; *text != '\0'; text++)
        *text = *text == '\'' ? '"' : *text;
}

/* ---- Changes */

/* Creates, updates or deletes the object. */
static void write_key(const char *key, char *body)
{
    const struct store_object *old = store_object(store, key);
    const uint64_t parent_ms = old != NULL ? (old->version.hlc >> 16) - WALL_0 : 0;
    quote(body);
    struct wire_object object = old != NULL && below(2) == 0
                                    ? make_tombstone(key, clock_ms, 1, parent_ms, 0)
                                    : make_object(key, clock_ms, 1, parent_ms, 0xff, body);
    memcpy(object.uid, &clock_ms, sizeof(clock_ms));
    if (old != NULL)
        memcpy(object.uid, old->uid, sizeof(object.uid));
    object.created_wall_ms = old != NULL ? old->created_wall_ms : WALL_0 + clock_ms;
    (void)put_object(store, &object);
    services_object_changed(followed, key);
}

static void write_spec(const char *resource, unsigned names_count, const char *spec)
{
    char key[100];
    buf_auto_t body = BUF_INIT;
    const unsigned space = below(NAMESPACES), name = below(names_count);
    TEXT_FORMAT(key, "%s/n%u/o%u", resource, space, name);
    buf_printf(&body, "{'metadata':{'name':'o%u','namespace':'n%u'},'spec':{%s}}", name, space,
               spec);
    write_key(key, (char *)body.data);
}

static void change_namespace(void)
{
    char key[100], body[100];
    TEXT_FORMAT(key, "namespaces//n%u", below(NAMESPACES));
    TEXT_FORMAT(body, "{'metadata':{'labels':{'team':'%u'}}}", below(2));
    write_key(key, body);
}

static void change_service(void)
{
    static const char *const types[] = {"NodePort", "NodePort", "LoadBalancer"};
    char spec[300];
    TEXT_FORMAT(spec,
                "'clusterIP':'10.96.0.%u','ports':[{'nodePort':%u,'port':%u,'targetPort':'http'}],"
                "'selector':{'app':'%u'},'type':'%s'",
                1 + below(VALUES), 30000 + below(VALUES), 80 + below(8), below(2), PICK(types));
    write_spec("services", NAMES, spec);
}

static void change_policy(void)
{
    static const char *const pods[] = {"", "'matchLabels':{'app':'0'}", "'matchLabels':{'app':'1'}",
                                       "'matchLabels':{'apps.kubernetes.io/pod-index':'1'}"};
    static const char *const spaces[] = {"", "'namespaceSelector':{},",
                                         "'namespaceSelector':{'matchLabels':{'team':'1'}},"};
    static const char *const ports[] = {"", "{'port':'http'}", "{'port':1},{'port':3}"};
    char spec[500];
    const bool egress = below(2);
    TEXT_FORMAT(spec,
                "'%s':[{'%s':[{%s'podSelector':{%s}}],'ports':[%s]}],'podSelector':{%s},'"
                "policyTypes':['%s']",
                egress ? "egress" : "ingress", egress ? "to" : "from", PICK(spaces), PICK(pods),
                PICK(ports), PICK(pods), egress ? "Egress" : "Ingress");
    write_spec(POLICIES, 1 + (below(8) == 0),
               below(20) > 0 ? spec : "'ingress':[{'from':[{'ipBlock':{'cidr':'x'}}]}]");
}

/* Two with many certificates exceed the budget of a namespace. */
static void change_ingress(void)
{
    static const char backend[] = "{'service':{'name':'s','port':{'number':1}}}";
    buf_auto_t spec = BUF_INIT;
    if (below(4) == 0)
        buf_printf(&spec, "'defaultBackend':%s,", backend);
    buf_append_text(&spec, "'rules':[");
    for (unsigned i = 1 + below(2); i > 0; i--)
        buf_printf(&spec, "{'host':'%s','http':{'paths':[{'backend':%s,'path':'/'}]}}%s",
                   PICK(hosts), backend, i > 1 ? "," : "],'tls':[");
    for (unsigned i = below(3) == 0 ? INGRESS_CERTIFICATES_MAX / 2 + 1 : 1; i > 0; i--)
        buf_printf(&spec, "{'secretName':'s%u'}%s", i, i > 1 ? "," : "]");
    write_spec(INGRESSES, NAMES, buf_text(&spec));
}

static void set_template(unsigned workload, unsigned version)
{
    uint8_t uid[16];
    TEXT_FORMAT(templates[workload][version],
                "{'apiVersion':'apps/v1','kind':'%s','metadata':{'name':'w'},'spec':{'template':{"
                "'metadata':{'labels':{'app':'%u'}},'spec':{'containers':[{'name':'a','ports':[{"
                "'containerPort':%u,'name':'http'}]}]}}}}",
                workload % 2 ? "StatefulSet" : "Deployment", below(2), 80 + below(2));
    quote(templates[workload][version]);
    fill_uid(uid, (uint8_t)(workload + 1));
    services_workload_changed(followed, uid);
}

static void change_template(void)
{
    set_template(below(WORKLOADS), below(2));
}

static void change_pod(void)
{
    const uint8_t pod = (uint8_t)below(PODS), workload = pod % WORKLOADS;
    const uint8_t ip[16] = {[10] = 0xff, 0xff, 10, 128, (uint8_t)below(2), pod};
    char key[100];
    struct wire_assignment assignment =
        make_assignment(HERE + (pod % 5 != 0), 1, clock_ms, (uint8_t)(pod + 100),
                        (uint8_t)(workload + 1), pod / WORKLOADS);
    TEXT_FORMAT(key, "deployments.apps/n%d/w", workload % NAMESPACES);
    assignment.workload_key = bytes_of_string(key);
    assignment.template_hash = 1 + below(2);
    assignment.state = below(3) > 0 ? WIRE_ASSIGNMENT_STATE_RUNNING : WIRE_ASSIGNMENT_STATE_FAILED;
    assignment.ready = below(2);
    assignment.ip = (struct bytes){ip, sizeof(ip)};
    (void)put_assignment(store, clock_ms, &assignment);
    services_assignments_changed(followed, assignment.slot.workload_uid);
}

/* ---- Results */

static struct bytes assignment_body(void *context, const struct wire_assignment *assignment)
{
    return bytes_of_string(
        templates[assignment->slot.workload_uid[0] - 1][assignment->template_hash - 1]);
}

static bool refresh(struct services *services, size_t steps)
{
    const struct services_source source = {
        .store = store, .assignment_body = assignment_body, .ingress_ports = {80, 443}};
    return services_refresh(services, &source, steps);
}

static uint64_t sum_set(const struct number_set *sets, uint32_t index, uint64_t seed)
{
    uint64_t sum = index == POLICY_ANY ? hash64_pair(seed, 0) : 0;
    for (size_t i = 0; index != POLICY_ANY && i < sets[index].count; i++)
        sum += hash64(&sets[index].ranges[i], sizeof(struct number_range), seed);
    return sum;
}

/* Returns a hash that ignores the order of rules, grants and addresses. */
static uint64_t sum_policies(struct services *services)
{
    struct arena arena = {.blocks = NULL};
    const struct policy_result result = services_compile_policies(services, HERE, &arena);
    uint64_t sum = result.active + sum_set(&result.pods, 0, 0);
    for (size_t i = 0; i < result.namespaces_count; i++) {
        const struct policy_namespace *space = &result.namespaces[i];
        sum += sum_set(&space->pods, 0, space->problem != NULL);
        for (size_t j = 0; j < space->rules_count; j++) {
            const struct policy_rule *rule = &space->rules[j];
            uint64_t grants = rule->direction;
            for (size_t k = 0; k < rule->grants_count; k++)
                grants += sum_set(result.sets, rule->grants[k].peers,
                                  sum_set(result.sets, rule->grants[k].ports, 0));
            sum += sum_set(&rule->pods, 0, grants);
        }
    }
    arena_fini(&arena);
    return sum;
}

/* `service` may be NULL. */
static bool print_service(void *text, const struct service *service)
{
    if (service == NULL)
        return true;
    buf_printf(text, "\n%s/%s %x %u %u %d%d", service->namespace_name, service->name,
               service->cluster_ip, service->node_ports[0], service->balancer_ports[0],
               service->address_taken, service->port_taken);
    for (size_t i = 0; i < service->endpoints_count; i++)
        buf_printf(text, " %x:%u:%d", service->endpoints[i].ip, service->endpoints[i].ports[0],
                   service->endpoints[i].ready);
    return true;
}

static void print_problem(void *text, const char *reason, const char *message)
{
    buf_append_text(text, message);
}

static void print_table(struct services *services, struct buf *text)
{
    struct limits limits;
    services_each(services, NULL, print_service, text);
    for (uint16_t i = 0; i <= VALUES; i++) {
        (void)print_service(text, services_at(services, 0x0a600000u + i));
        (void)print_service(text, services_at_port(services, MODEL_PROTOCOL_TCP, 30000 + i));
    }
    for (size_t i = 0; i < ARRAY_LENGTH(hosts); i++)
        if (services_host_owner(services, hosts[i]) != NULL)
            buf_printf(text, "\n%s %s", hosts[i], services_host_owner(services, hosts[i]));
    services_measure_limits(services, &limits);
    const struct store_object *newest = services_newest_object(services, store, POLICIES "/");
    buf_printf(text, "\n%" PRIu64 " %s", limits.of[LIMIT_NAMESPACE_CERTIFICATES].used,
               newest != NULL ? newest->key : "");
}

static void note_key(void *keys, const char *key)
{
    buf_append_text(keys, key);
}

/* The proxy reads an Ingress again only if it was written, or is listed as changed. */
static void check_ingresses(const struct services *fresh)
{
    static struct {
        uint64_t hlc, problems;
    } seen[NAMESPACES * NAMES];
    static uint64_t revision;
    buf_auto_t changed = BUF_INIT;
    revision = services_each_changed_ingress(followed, revision, note_key, &changed);
    for (unsigned i = 0; i < ARRAY_LENGTH(seen); i++) {
        char key[100];
        buf_auto_t got = BUF_INIT, wanted = BUF_INIT;
        TEXT_FORMAT(key, INGRESSES "/n%u/o%u", i / NAMES, i % NAMES);
        services_each_ingress_problem(followed, key, print_problem, &got);
        services_each_ingress_problem(fresh, key, print_problem, &wanted);
        ck_assert_str_eq(buf_text(&got), buf_text(&wanted));
        const struct store_object *object = store_object(store, key);
        const uint64_t problems = hash64(got.data, got.size_bytes, 0);
        ck_assert(object == NULL || object->version.hlc != seen[i].hlc ||
                  problems == seen[i].problems || strstr(buf_text(&changed), key) != NULL);
        seen[i].hlc = object != NULL ? object->version.hlc : 0;
        seen[i].problems = problems;
    }
}

START_TEST(changes_give_the_same_results_as_a_new_table)
{
    static void (*const changes[])(void) = {change_namespace, change_service,  change_policy,
                                            change_ingress,   change_template, change_pod,
                                            change_pod};
    uint64_t revision = 0, installed = 0;
    prng_seed(&prng, (uint64_t)_i);
    store = make_store(1);
    followed = services_new(MODEL_SERVICE_RANGE_DEFAULT);
    for (unsigned i = 0; i < 2 * WORKLOADS; i++)
        set_template(i / 2, i % 2);
    for (clock_ms = 1; clock_ms < 1000; clock_ms++) {
        PICK(changes)();
        if (!refresh(followed, below(2) == 0 ? below(3) : SIZE_MAX))
            continue;
        buf_auto_t got = BUF_INIT, wanted = BUF_INIT;
        struct services *fresh = services_new(MODEL_SERVICE_RANGE_DEFAULT);
        ck_assert(refresh(fresh, SIZE_MAX));
        services_validate(followed);
        print_table(followed, &got);
        print_table(fresh, &wanted);
        ck_assert_str_eq(buf_text(&got), buf_text(&wanted));
        check_ingresses(fresh);
        if (revision != services_policies_revision(followed))
            installed = sum_policies(followed);
        revision = services_policies_revision(followed);
        ck_assert_msg(installed == sum_policies(fresh), "policies differ after change %" PRIu64,
                      clock_ms);
        services_free(fresh);
    }
    services_free(followed);
    store_free(store);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/service/incremental");
    TCase *tcase = tcase_create("incremental");
    tcase_add_loop_test(tcase, changes_give_the_same_results_as_a_new_table, 0, 4);
    tcase_set_timeout(tcase, 60);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
