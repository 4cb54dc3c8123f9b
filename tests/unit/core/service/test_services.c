/* Tests how Services are computed from the objects and assignments in a store. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "service/floating.h"
#include "service/port_requests.h"
#include "service/refresh.h"
#include "tests/unit/core/store/lib.h"

/* A service table over a store with one workload, "web", whose pods run version 1 or 2. */
struct world {
    struct store *store;
    struct services *services;
    uint64_t seq;
};

static const char *const bodies[] = {
    "{\"apiVersion\":\"apps/"
    "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"web\",\"namespace\":"
    "\"default\"},\"spec\":{\"template\":{\"metadata\":{\"labels\":{\"app\":\"web\",\"v\":\"1\"}},"
    "\"spec\":{\"containers\":[{\"name\":\"a\",\"ports\":[{\"containerPort\":8080,\"name\":"
    "\"http\"}]}]"
    "}}}}",
    "{\"apiVersion\":\"apps/"
    "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"web\",\"namespace\":"
    "\"default\"},\"spec\":{\"template\":{\"metadata\":{\"labels\":{\"app\":\"web\",\"v\":\"2\"}},"
    "\"spec\":{\"subdomain\":\"web\",\"containers\":[{\"name\":\"a\",\"ports\":[{\"containerPort\":"
    "9090,\"name\":\"http\"}]}]}}}}",
    "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"labels\":{\"app\":\"web\","
    "\"compose.shoal.dev/one-off\":\"true\"},\"name\":\"run\",\"namespace\":\"default\"},"
    "\"spec\":{\"containers\":[{\"name\":\"a\"}]}}",
};

static struct bytes assignment_body(void *context, const struct wire_assignment *assignment)
{
    const char *body = bodies[assignment->template_hash - 1];
    return (struct bytes){(const uint8_t *)body, strlen(body)};
}

static const struct services *look(struct world *world)
{
    const struct services_source source = {
        .store = world->store,
        .assignment_body = assignment_body,
        .ingress_ports = {80, 443},
        .agent_ports = {.members = 7600, .api = 30443, .tunnels = {7601, 7602}}};
    while (!services_refresh(world->services, &source, 1)) {
    }
    services_validate(world->services);
    return world->services;
}

static struct world begin(void)
{
    return (struct world){.store = make_store(1),
                          .services = services_new(MODEL_SERVICE_RANGE_DEFAULT)};
}

static void end(struct world *world)
{
    services_free(world->services);
    store_free(world->store);
}

/* `body` is JSON with single quotes in place of double quotes. */
static void put_quoted(struct world *world, const char *key, uint8_t uid, uint64_t ms, char *body)
{
    for (char *c = body; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    struct wire_object object = make_object(key, ms, 1, 0, uid, body);
    object.created_wall_ms = WALL_0 + ms;
    (void)put_object(world->store, &object);
    services_object_changed(world->services, key);
}

/* `spec` is JSON with single quotes in place of double quotes. */
static void put_service(struct world *world, const char *name, uint8_t uid, uint64_t ms,
                        const char *spec)
{
    char key[100], body[1000];
    TEXT_FORMAT(key, "services/default/%s", name);
    TEXT_FORMAT(body,
                "{'apiVersion':'v1','kind':'Service','metadata':{'name':'%s','namespace':"
                "'default'},'spec':{%s}}",
                name, spec);
    put_quoted(world, key, uid, ms, body);
}

static void remove_service(struct world *world, const char *key, uint8_t uid, uint64_t ms)
{
    struct wire_object object = make_tombstone(key, ms, 1, 1, uid);
    (void)put_object(world->store, &object);
    services_object_changed(world->services, key);
}

static void put_pod(struct world *world, uint8_t pod, uint64_t version,
                    enum wire_assignment_state state, bool ready)
{
    uint8_t ip[16] = {[10] = 0xff, [11] = 0xff, [12] = 10, [13] = 128, [15] = pod};
    struct wire_assignment assignment = make_assignment(2, 1, ++world->seq, pod, 9, pod);
    assignment.template_hash = version;
    assignment.state = state;
    assignment.ready = ready;
    assignment.ip = (struct bytes){ip, sizeof(ip)};
    (void)put_assignment(world->store, world->seq, &assignment);
    services_assignments_changed(world->services, assignment.slot.workload_uid);
}

/* Formats endpoints as "1:8080 ready, ...", using the last octet of each pod address. */
static const char *tell(const struct service *service)
{
    static char text[400];
    size_t used = 0;
    text[0] = '\0';
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        used += (size_t)snprintf(
            text + used, sizeof(text) - used, "%s%u:%u%s%s%s%s", i > 0 ? ", " : "",
            endpoint->ip & 255, endpoint->ports[0], endpoint->ready ? " ready" : "",
            endpoint->serving ? " serving" : "", endpoint->terminating ? " terminating" : "",
            endpoint->hostname[0] != '\0' ? " named" : "");
    }
    return text;
}

static const char *tell_of(struct world *world, const char *name)
{
    const struct service *service = services_find(look(world), "default", name);
    return service != NULL ? tell(service) : "none";
}

START_TEST(a_one_off_pod_is_no_endpoint)
{
    struct world world = begin();
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_RUNNING, false);
    put_pod(&world, 2, 3, WIRE_ASSIGNMENT_STATE_RUNNING, false);
    put_service(&world, "web", 1, 1,
                "'selector':{'app':'web'},'ports':[{'port':80,'targetPort':80}]");
    ck_assert_str_eq(tell_of(&world, "web"), "1:80");
    end(&world);
}
END_TEST

START_TEST(endpoints_follow_pods)
{
    struct world world = begin();
    ck_assert_str_eq(tell_of(&world, "web"), "none");
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_RUNNING, true);
    put_service(&world, "web", 1, 1,
                "'selector':{'app':'web'},'ports':[{'port':80,'targetPort':'http'}]");
    ck_assert_str_eq(tell_of(&world, "web"), "1:8080 ready serving");
    put_pod(&world, 2, 2, WIRE_ASSIGNMENT_STATE_RUNNING, false);
    ck_assert_str_eq(tell_of(&world, "web"), "1:8080 ready serving, 2:9090 named");
    put_pod(&world, 2, 2, WIRE_ASSIGNMENT_STATE_RUNNING, true);
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_STOPPING, true);
    ck_assert_str_eq(tell_of(&world, "web"),
                     "1:8080 serving terminating, 2:9090 ready serving named");
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_RELEASED, false);
    ck_assert_str_eq(tell_of(&world, "web"), "2:9090 ready serving named");
    store_set_node_stale(world.store, 2, 1);
    services_node_changed(world.services, world.store, 2);
    ck_assert_str_eq(tell_of(&world, "web"), "");
    end(&world);
}
END_TEST

/* The replacement's readiness may be reported after the old pod's termination. */
START_TEST(the_last_endpoint_serves_until_it_is_gone)
{
    struct world world = begin();
    put_service(&world, "web", 1, 1, "'selector':{'app':'web'},'ports':[{'port':80}]");
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_STOPPING, true);
    put_pod(&world, 2, 1, WIRE_ASSIGNMENT_STATE_RUNNING, false);
    ck_assert_str_eq(tell_of(&world, "web"), "1:80 ready serving terminating, 2:80");
    put_pod(&world, 2, 1, WIRE_ASSIGNMENT_STATE_RUNNING, true);
    ck_assert_str_eq(tell_of(&world, "web"), "1:80 serving terminating, 2:80 ready serving");
    end(&world);
}
END_TEST

START_TEST(selectors_distinguish_versions)
{
    struct world world = begin();
    put_service(&world, "new", 1, 1, "'selector':{'v':'2','app':'web'},'ports':[{'port':80}]");
    put_service(&world, "early", 2, 1,
                "'selector':{'v':'1'},'publishNotReadyAddresses':true,'ports':[{'port':81}]");
    put_service(&world, "wrong", 3, 1, "'selector':{'app':'wbe'},'ports':[{'port':80}]");
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_RUNNING, false);
    put_pod(&world, 2, 2, WIRE_ASSIGNMENT_STATE_RUNNING, true);
    ck_assert_str_eq(tell_of(&world, "new"), "2:80 ready serving");
    ck_assert_str_eq(tell_of(&world, "early"), "1:81 ready");
    ck_assert_str_eq(tell_of(&world, "wrong"), "");
    end(&world);
}
END_TEST

static bool append_name(void *context, const struct service *service)
{
    char *text = context;
    (void)strcat(strcat(text, service->spec != NULL ? " " : " -"), service->name);
    return true;
}

START_TEST(changes_are_reported_once)
{
    struct world world = begin();
    char text[200] = "";
    ck_assert(!services_each_changed(look(&world), 0, append_name, text));
    put_service(&world, "a", 1, 1, "'selector':{'app':'web'},'ports':[{'port':80}]");
    put_service(&world, "b", 2, 1, "'selector':{'app':'db'},'ports':[{'port':80}]");
    uint64_t seen = services_revision(look(&world));
    ck_assert(services_each_changed(world.services, seen, append_name, text));
    ck_assert_str_eq(text, "");
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_RUNNING, true);
    remove_service(&world, "services/default/b", 2, 9);
    ck_assert(services_each_changed(look(&world), seen, append_name, text));
    ck_assert_str_eq(text, " -b a");
    seen = services_revision(world.services);
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_RUNNING, true); /* An identical update. */
    ck_assert_uint_eq(services_revision(look(&world)), seen);
    end(&world);
}
END_TEST

START_TEST(older_service_keeps_address_and_port)
{
    struct world world = begin();
    put_service(&world, "young", 1, 20,
                "'type':'NodePort','clusterIP':'10.96.0.9','selector':{'app':'web'},'ports':[{"
                "'port':80,'nodePort':30080}]");
    const struct service *young = services_find(look(&world), "default", "young");
    ck_assert_uint_eq(young->cluster_ip, 0x0a600009);
    ck_assert_uint_eq(young->node_ports[0], 30080);
    put_service(&world, "old", 2, 10,
                "'type':'LoadBalancer','clusterIP':'10.96.0.9','selector':{'app':'web'},'ports':[{"
                "'port':30080}]");
    const struct service *old = services_find(look(&world), "default", "old");
    young = services_find(world.services, "default", "young");
    ck_assert_uint_eq(old->cluster_ip, 0x0a600009);
    ck_assert_uint_eq(old->balancer_ports[0], 30080);
    ck_assert(young->address_taken && young->port_taken);
    ck_assert(young->cluster_ip >> 20 == 0x0a6 && young->cluster_ip != old->cluster_ip);
    ck_assert(young->node_ports[0] >= 30000 && young->node_ports[0] != 30080);
    ck_assert_ptr_eq(services_at(world.services, young->cluster_ip), young);
    ck_assert_ptr_eq(services_at(world.services, 0x0a600009), old);
    ck_assert_ptr_eq(services_at_port(world.services, MODEL_PROTOCOL_TCP, 30080), old);
    remove_service(&world, "services/default/old", 2, 30);
    young = services_find(look(&world), "default", "young");
    ck_assert(young->cluster_ip == 0x0a600009 && !young->port_taken);
    end(&world);
}
END_TEST

/* The API rejects such Services, but an older version may have stored them. */
START_TEST(no_service_gets_the_address_of_the_api)
{
    static const char spec[] = "'clusterIP':'10.96.0.1','ports':[{'port':443}]";
    struct world world = begin();
    put_service(&world, "old", 1, 10, spec);
    put_service(&world, "young", 2, 20, spec);
    ck_assert_ptr_null(
        services_at(look(&world), model_api_service_ip(MODEL_SERVICE_RANGE_DEFAULT)));
    const struct service *old = services_find(world.services, "default", "old");
    const struct service *young = services_find(world.services, "default", "young");
    ck_assert(old->address_taken && young->address_taken);
    ck_assert(old->cluster_ip >> 20 == 0x0a6 && young->cluster_ip >> 20 == 0x0a6);
    ck_assert_uint_ne(old->cluster_ip, young->cluster_ip);
    end(&world);
}
END_TEST

START_TEST(no_service_gets_the_name_of_the_api)
{
    struct world world = begin();
    put_service(&world, "kubernetes", 1, 10, "'clusterIP':'None','selector':{'app':'web'}");
    ck_assert_ptr_null(services_find(look(&world), "default", "kubernetes"));
    end(&world);
}
END_TEST

#define INGRESS_KEY "ingresses.networking.k8s.io/default/a"

static void put_ingress(struct world *world, uint64_t ms, const char *class_name)
{
    char body[300];
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"networking.k8s.io/v1\",\"kind\":\"Ingress\",\"metadata\":{"
                "\"name\":\"a\",\"namespace\":\"default\"},\"spec\":{\"ingressClassName\":\"%s\"}}",
                class_name);
    struct wire_object object = make_object(INGRESS_KEY, ms, 1, 0, 9, body);
    object.created_wall_ms = WALL_0 + ms;
    (void)put_object(world->store, &object);
    services_object_changed(world->services, INGRESS_KEY);
}

static const char *taken(struct world *world, const char *name)
{
    static char text[200];
    struct buf taken = BUF_INIT;
    const struct services *services = look(world);
    if (name != NULL)
        service_ports_taken(services, services_find(services, "default", name), &taken);
    else
        services_ingress_ports_taken(services, &taken);
    TEXT_COPY(text, buf_text(&taken));
    buf_fini(&taken);
    return text;
}

START_TEST(ingresses_and_older_services_keep_their_ports)
{
    static const char balancer[] = "'type':'LoadBalancer','ports':[{'port':80}]";
    struct world world = begin();
    put_ingress(&world, 20, "nginx");
    put_service(&world, "young", 1, 30, balancer);
    ck_assert_str_eq(taken(&world, "young"), "host port 80 is used by the Ingresses");
    ck_assert_str_eq(taken(&world, NULL), "");
    ck_assert_ptr_null(services_at_port(world.services, MODEL_PROTOCOL_TCP, 80));
    put_service(&world, "old", 2, 10, balancer);
    ck_assert_str_eq(taken(&world, "old"), "");
    ck_assert_str_eq(taken(&world, "young"), "host port 80 is used by Service default/old");
    ck_assert_str_eq(taken(&world, NULL), "host port 80 is used by Service default/old");
    remove_service(&world, "services/default/old", 2, 40);
    remove_service(&world, INGRESS_KEY, 9, 50);
    ck_assert_str_eq(taken(&world, "young"), "");
    ck_assert_uint_eq(services_find(world.services, "default", "young")->balancer_ports[0], 80);
    end(&world);
}
END_TEST

#define OLD_SERVICE(record, port)                                                                  \
    "{\"metadata\":{\"name\":\"old\",\"namespace\":\"default\"}," record                           \
    "\"spec\":{\"ports\":[{\"port\":" #port "}],\"type\":\"LoadBalancer\"}}"

/* As when two nodes accept the writes during a partition. */
START_TEST(an_edit_does_not_inherit_the_age_of_its_service)
{
    char body[400], text[100] = "";
    struct world world = begin();
    if (_i == 0)
        put_service(&world, "young", 1, 30, "'type':'LoadBalancer','ports':[{'port':80}]");
    else
        put_ingress(&world, 30, "nginx");
    json_auto_t *record = service_record_requests(
        bytes_of_string(OLD_SERVICE("", 81)), bytes_of_string(OLD_SERVICE("", 80)),
        (struct port_request){WALL_0 + 40, true, false, false});
    (void)json_dumpb(record, text, sizeof(text) - 1, JSON_COMPACT);
    TEXT_FORMAT(body, OLD_SERVICE("'shoal':%s,", 80), text);
    put_quoted(&world, "services/default/old", 2, 10, body);
    ck_assert_str_ne(taken(&world, "old"), "");
    json_auto_t *again =
        service_record_requests(bytes_of_string(body), bytes_of_string(OLD_SERVICE("", 80)),
                                (struct port_request){WALL_0 + 50, false, false, false});
    ck_assert(json_equal(record, again));
    end(&world);
}
END_TEST

#define PROJECT_SERVICE(record, ports)                                                             \
    "{\"metadata\":{\"labels\":{\"shoal.dev/compose-project\":\"p\"},\"name\":\"old\","            \
    "\"namespace\":\"default\"}," record "\"spec\":{\"ports\":[" ports                             \
    "],\"type\":\"LoadBalancer\"}}"
#define PREVIOUS_RECORD "\"shoal\":{\"ports\":{\"81/0\":[0,true,false,true]}},"

/* A tenant adds port 82 to a Service that 0.4.0 has stored. The loop covers a Service that was a
 * project's already, and one that gets the label. */
START_TEST(only_a_port_that_is_new_on_loopback_needs_a_grant)
{
    char body[500], text[200] = "";
    struct world world = begin();
    json_auto_t *record = service_record_requests(
        bytes_of_string(_i == 0 ? PROJECT_SERVICE(PREVIOUS_RECORD, "{\"port\":81}")
                                : OLD_SERVICE(PREVIOUS_RECORD, 81)),
        bytes_of_string(PROJECT_SERVICE("", "{\"port\":81},{\"port\":82}")),
        (struct port_request){WALL_0 + 40, true, true, true});
    (void)json_dumpb(record, text, sizeof(text) - 1, JSON_COMPACT);
    TEXT_FORMAT(body, PROJECT_SERVICE("'shoal':%s,", "{'port':81},{'port':82}"), text);
    put_quoted(&world, "services/default/old", 2, 10, body);
    ck_assert_str_eq(taken(&world, "old"), "");
    const struct service *service = services_find(world.services, "default", "old");
    const struct port_request old = service_port_request(service, MODEL_PROTOCOL_TCP, 81);
    ck_assert(old.is_confined && old.wall_ms < WALL_0 + 40 && old.needs_grant == (_i == 1));
    ck_assert(service_port_request(service, MODEL_PROTOCOL_TCP, 82).needs_grant);
    end(&world);
}
END_TEST

static const struct {
    const char *is_by_tenant, *class_name, *owner;
    bool is_allowed;
} handovers[] = {
    {"true", "nginx", "default", true},    {"true", "nginx", "other", false},
    {"true", "nginx", "", false},          {"false", "nginx", "other", true},
    {"true", "foreign", "default", false},
};

START_TEST(a_kept_port_goes_to_an_ingress_of_its_owner_or_of_an_administrator)
{
    char body[300] = "{'spec':{'controller':'example.com/other'}}";
    struct world world = begin();
    put_quoted(&world, "ingressclasses.networking.k8s.io//foreign", 8, 5, body);
    TEXT_FORMAT(body,
                "{'apiVersion':'networking.k8s.io/v1','kind':'Ingress','metadata':{'name':'a',"
                "'namespace':'default'},'shoal':{'tenant':%s},'spec':{'ingressClassName':'%s'}}",
                handovers[_i].is_by_tenant, handovers[_i].class_name);
    put_quoted(&world, INGRESS_KEY, 9, 30, body);
    ck_assert(services_routes_may_take_port(look(&world), handovers[_i].owner) ==
              handovers[_i].is_allowed);
    end(&world);
}
END_TEST

static const struct {
    const char *port, *taken;
} agent_ports[] = {
    {"'port':7600", "host port 7600 is used by Shoal's agents"},
    {"'port':7600,'protocol':'UDP'", "host port 7600 is used by Shoal's agents"},
    {"'port':7601,'protocol':'UDP'", "host port 7601 is used by Shoal's agents"},
    {"'port':7602,'protocol':'UDP'", "host port 7602 is used by Shoal's agents"},
    {"'port':30443", "host port 30443 is used by Shoal's agents"},
    {"'port':81,'nodePort':30443", "host port 30443 is used by Shoal's agents"},
    {"'port':7601", ""},
    {"'port':30443,'protocol':'UDP'", ""},
};

START_TEST(the_agents_keep_their_ports)
{
    char spec[100];
    struct world world = begin();
    TEXT_FORMAT(spec, "'type':'LoadBalancer','ports':[{%s}]", agent_ports[_i].port);
    put_service(&world, "web", 1, 30, spec);
    ck_assert_str_eq(taken(&world, "web"), agent_ports[_i].taken);
    ck_assert_int_eq(services_find(world.services, "default", "web")->port_taken,
                     agent_ports[_i].taken[0] != '\0');
    end(&world);
}
END_TEST

/* No proxy in this cluster serves that Ingress. */
START_TEST(an_ingress_of_another_controller_has_no_port)
{
    struct world world = begin();
    struct wire_object class = make_object("ingressclasses.networking.k8s.io//other", 5, 1, 0, 8,
                                           "{\"spec\":{\"controller\":\"example.com/other\"}}");
    (void)put_object(world.store, &class);
    put_ingress(&world, 20, "other");
    put_service(&world, "web", 1, 30, "'type':'LoadBalancer','ports':[{'port':80}]");
    ck_assert_str_eq(taken(&world, "web"), "");
    end(&world);
}
END_TEST

START_TEST(addresses_stay_in_the_range_of_the_cluster)
{
    const struct number_range range = ranges_of_subnet(0xac1e0500, 24);
    struct world world = {.store = make_store(1), .services = services_new(range)};
    char name[16];
    /* These addresses are from a backup of another cluster. The range has 239 to allocate. */
    for (unsigned i = 0; i < 240; i++) {
        char spec[100];
        TEXT_FORMAT(name, "s%u", i);
        TEXT_FORMAT(spec, "'clusterIP':'10.96.1.%u','ports':[{'port':80}]", i);
        put_service(&world, name, 1, 1 + i, spec);
    }
    for (unsigned i = 0; i < 240; i++) {
        TEXT_FORMAT(name, "s%u", i);
        const uint32_t ip = services_find(look(&world), "default", name)->cluster_ip;
        ck_assert(i == 239 ? ip == 0 : ip > model_dns_service_ip(range) && ip < range.last);
    }
    end(&world);
}
END_TEST

START_TEST(address_allocation_is_deterministic_per_name)
{
    struct world world = begin();
    char spec[200];
    uint32_t ip = services_choose_address(look(&world), "default", "a");
    uint16_t port =
        services_choose_port(world.services, MODEL_PROTOCOL_TCP, "default", "a", 0, NULL, 0);
    ck_assert_uint_eq(services_choose_address(world.services, "default", "a"), ip);
    ck_assert_uint_ne(services_choose_address(world.services, "other", "a"), ip);
    TEXT_FORMAT(spec,
                "'type':'NodePort','clusterIP':'10.%u.%u.%u','selector':{'app':'web'},'ports':[{"
                "'port':80,'nodePort':%u}]",
                ip >> 16 & 255, ip >> 8 & 255, ip & 255, port);
    put_service(&world, "a", 1, 1, spec);
    ck_assert_uint_ne(services_choose_address(look(&world), "default", "a"), ip);
    ck_assert_uint_ne(
        services_choose_port(world.services, MODEL_PROTOCOL_TCP, "default", "a", 0, NULL, 0), port);
    ck_assert_uint_eq(
        services_choose_port(world.services, MODEL_PROTOCOL_UDP, "default", "a", 0, NULL, 0), port);
    end(&world);
}
END_TEST

static const char *why(struct world *world, const char *name)
{
    static char text[300];
    struct buf why = BUF_INIT;
    const struct services *services = look(world);
    bool wrong = service_why(services, services_find(services, "default", name), &why);
    TEXT_COPY(text, buf_text(&why));
    ck_assert_int_eq(wrong, text[0] != '\0');
    buf_fini(&why);
    return text;
}

START_TEST(missing_endpoints_are_explained)
{
    static const struct {
        const char *selector, *port, *why;
    } cases[] = {
        {"'app':'web'", "80", ""},
        {"'app':'wbe'", "80", "no pod matches app=wbe; did you mean app=web?"},
        {"'ap':'web'", "80", "no pod matches ap=web; did you mean the label app?"},
        {"'tier':'front'", "80", "no pod matches tier=front"},
        {"'app':'web','v':'2'", "80", "no pod matches v=2"},
        {"'app':'web'", "'htpp'",
         "no container of its pods has a port named htpp; did you mean http?"},
    };
    struct world world = begin();
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_RUNNING, true);
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char name[8], spec[200];
        TEXT_FORMAT(name, "x%zu", i);
        TEXT_FORMAT(spec, "'selector':{%s},'ports':[{'port':80,'targetPort':%s}]",
                    cases[i].selector, cases[i].port);
        put_service(&world, name, (uint8_t)(i + 1), 1 + i, spec);
        ck_assert_str_eq(why(&world, name), cases[i].why);
    }
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_RUNNING, false);
    ck_assert_str_eq(why(&world, "x0"), "its only pod is not Ready");
    end(&world);
}
END_TEST

/* `body` is JSON with single quotes in place of double quotes. NULL deletes the object. */
static void put_written(struct world *world, const char *key, uint8_t uid, uint64_t ms,
                        const char *body)
{
    char text[1000];
    TEXT_COPY(text, body != NULL ? body : "");
    for (char *c = text; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    struct wire_object object =
        body != NULL ? make_object(key, ms, 1, 0, uid, text) : make_tombstone(key, ms, 1, 1, uid);
    (void)put_object(world->store, &object);
    services_object_changed(world->services, key);
}

START_TEST(manual_endpoints)
{
    static const char endpoints[] = "endpoints/default/db";
    static const char slice[] = "endpointslices.discovery.k8s.io/default/x";
    struct world world = begin();
    put_written(
        &world, endpoints, 2, 1,
        "{'apiVersion':'v1','kind':'Endpoints','metadata':{'name':'db','namespace':"
        "'default'},'subsets':[{'addresses':[{'ip':'192.0.2.7'}],'notReadyAddresses':[{'ip':"
        "'192.0.2.8'},{'ip':'10.96.0.1'}],'ports':[{'name':'sql','port':5432,'protocol':'TCP'}]}]"
        "}");
    put_service(&world, "db", 1, 1, "'ports':[{'name':'sql','port':5432}]");
    ck_assert_str_eq(tell_of(&world, "db"), "7:5432 ready serving, 8:5432");
    put_written(&world, slice, 3, 1,
                "{'addressType':'IPv4','apiVersion':'discovery.k8s.io/v1','endpoints':[{'addresses'"
                ":['192.0.2.7']},{'addresses':['192.0.2.9'],'conditions':{'ready':false},"
                "'hostname':'c'}],'kind':'EndpointSlice','metadata':{'labels':{"
                "'kubernetes.io/service-name':'db'},'name':'x','namespace':'default'},'ports':[{"
                "'name':'sql','port':5432,'protocol':'TCP'}]}");
    put_written(&world, endpoints, 2, 2, NULL);
    ck_assert_str_eq(tell_of(&world, "db"), "7:5432 ready serving, 9:5432 named");
    ck_assert_str_eq(why(&world, "db"), "");
    put_service(&world, "db", 1, 2, "'ports':[{'name':'mysql','port':5432}]");
    ck_assert_str_eq(why(&world, "db"), "the port names of its endpoints do not match its own");
    put_written(&world, slice, 3, 2, NULL);
    ck_assert_str_eq(tell_of(&world, "db"), "");
    ck_assert(strstr(why(&world, "db"), "it has no selector, no EndpointSlice") != NULL);
    end(&world);
}
END_TEST

/* A selector overrides Endpoints of the same name, but EndpointSlices add to its pods. */
START_TEST(manual_endpoints_alongside_pods)
{
    struct world world = begin();
    put_pod(&world, 1, 1, WIRE_ASSIGNMENT_STATE_RUNNING, true);
    put_service(&world, "web", 1, 1, "'selector':{'app':'web'},'ports':[{'port':80}]");
    put_written(&world, "endpoints/default/web", 2, 1,
                "{'apiVersion':'v1','kind':'Endpoints','metadata':{'name':'web','namespace':"
                "'default'},'subsets':[{'addresses':[{'ip':'192.0.2.7'}],'ports':[{'port':80}]}]}");
    ck_assert_str_eq(tell_of(&world, "web"), "1:80 ready serving");
    put_written(&world, "endpointslices.discovery.k8s.io/default/x", 3, 1,
                "{'addressType':'IPv4','apiVersion':'discovery.k8s.io/v1','endpoints':[{'addresses'"
                ":['192.0.2.9']}],'kind':'EndpointSlice','metadata':{'labels':{"
                "'kubernetes.io/service-name':'web'},'name':'x','namespace':'default'},'ports':[{"
                "'port':8080}]}");
    ck_assert(strstr(tell_of(&world, "web"), "9:8080 ready") != NULL);
    ck_assert(strstr(tell_of(&world, "web"), "1:80 ready") != NULL);
    end(&world);
}
END_TEST

static void put_text(struct world *world, const char *key, struct buf *body)
{
    for (size_t i = 0; i < body->size_bytes; i++)
        body->data[i] = body->data[i] == '\'' ? '"' : body->data[i];
    world->seq++;
    struct wire_object object =
        make_object(key, world->seq, 1, 0, (uint8_t)world->seq, buf_text(body));
    (void)put_object(world->store, &object);
    services_object_changed(world->services, key);
    buf_clear(body);
}

/* A Service with 100 ports and 100 endpoints takes a little more than a fifth of the budget. */
static void put_wide_service(struct world *world, const char *space, unsigned number)
{
    char key[100];
    struct buf body = BUF_INIT;
    buf_printf(&body,
               "{'metadata':{'name':'s%u','namespace':'%s'},'spec':{'clusterIP':'10.96.1.%u',"
               "'ports':[",
               number, space, number);
    for (unsigned i = 1; i <= 100; i++)
        buf_printf(&body, "{'name':'p%u','port':%u,'targetPort':1}%s", i, i, i < 100 ? "," : "]}}");
    TEXT_FORMAT(key, "services/%s/s%u", space, number);
    put_text(world, key, &body);
    buf_printf(&body,
               "{'kind':'Endpoints','metadata':{'name':'s%u','namespace':'%s'},'subsets':[{"
               "'ports':[{'name':'p1','port':1}],'addresses':[",
               number, space);
    for (unsigned i = 1; i <= 100; i++)
        buf_printf(&body, "{'ip':'192.0.2.%u'}%s", i, i < 100 ? "," : "]}]}");
    TEXT_FORMAT(key, "endpoints/%s/s%u", space, number);
    put_text(world, key, &body);
    buf_fini(&body);
}

START_TEST(each_namespace_has_its_own_budget)
{
    struct world world = begin();
    struct buf why = BUF_INIT;
    for (unsigned i = 5; i > 0; i--) { /* The order of arrival does not matter. */
        put_wide_service(&world, "default", i);
        (void)look(&world);
    }
    put_wide_service(&world, "other", 6);
    const struct service *last = services_find(look(&world), "default", "s5");
    ck_assert(last->over_budget && last->endpoints_count == 0);
    ck_assert(service_why(world.services, last, &why) && strstr(buf_text(&why), "budget") != NULL);
    ck_assert_uint_eq(services_find(world.services, "default", "s4")->endpoints_count, 100);
    ck_assert_uint_eq(services_find(world.services, "other", "s6")->endpoints_count, 100);
    remove_service(&world, "services/default/s1", 9, 100);
    ck_assert_uint_eq(services_find(look(&world), "default", "s5")->endpoints_count, 100);
    buf_fini(&why);
    end(&world);
}
END_TEST

/* ---- Floating addresses */

#define LAN(last) (0xc0000200u + (last))

static void put_pool(struct world *world, uint8_t uid, const char *spec)
{
    char key[100], body[1000];
    TEXT_FORMAT(key, "addresspools.shoal.dev//p%u", uid);
    TEXT_FORMAT(body, "{'spec':{%s}}", spec);
    put_quoted(world, key, uid, 1, body);
}

static void put_balancer(struct world *world, const char *name, uint8_t uid, uint64_t ms,
                         const char *address)
{
    char key[100], body[1000];
    TEXT_FORMAT(key, "services/default/%s", name);
    TEXT_FORMAT(body,
                "{'metadata':{'annotations':{'shoal.dev/floating-address':'%s'},'name':'%s',"
                "'namespace':'default'},'spec':{'ports':[{'port':5432}],'type':'LoadBalancer'}}",
                address, name);
    put_quoted(world, key, uid, ms, body);
}

START_TEST(the_strictest_pool_decides)
{
    struct world world = begin();
    put_pool(&world, 1, "'addresses':['192.0.2.8/30'],'ingress':'192.0.2.8'");
    put_pool(&world, 2, "'addresses':['192.0.2.9'],'namespaces':['shop']");
    put_pool(&world, 3, "'addresses':['192.0.2.10'],'autoAssign':false");
    const struct services *services = look(&world);
    const struct number_range last = {LAN(11), LAN(11)};
    const struct number_set none = {.count = 0};
    ck_assert(!services_pools_permit(services, "shop", LAN(1)));
    ck_assert(!services_pools_permit(services, "shop", LAN(8)));
    ck_assert(services_pools_permit(services, "shop", LAN(9)));
    ck_assert(!services_pools_permit(services, "default", LAN(9)));
    ck_assert(services_pools_permit(services, "default", LAN(10)));
    ck_assert_uint_eq(services_choose_floating(services, "shop", "a", none), LAN(9));
    ck_assert_uint_eq(services_choose_floating(services, "default", "a", none), LAN(11));
    ck_assert_uint_eq(
        services_choose_floating(services, "default", "a", (struct number_set){&last, 1}), 0);
    end(&world);
}
END_TEST

START_TEST(the_older_service_keeps_a_permitted_floating_address)
{
    struct world world = begin();
    put_pool(&world, 1, "'addresses':['192.0.2.8-192.0.2.9']");
    put_balancer(&world, "a", 2, 20, "192.0.2.8");
    put_balancer(&world, "b", 3, 10, "192.0.2.8");
    put_balancer(&world, "c", 4, 10, "192.0.2.9");
    put_balancer(&world, "d", 5, 10, "192.0.2.1");
    const struct services *services = look(&world);
    const struct service *a = services_find(services, "default", "a");
    const struct service *c = services_find(services, "default", "c");
    ck_assert(a->floating_ip == 0 && a->floating_taken);
    ck_assert_str_eq(services_floating_at(services, LAN(8))->service->name, "b");
    ck_assert(c->floating_ip == LAN(9) && !c->port_taken);
    ck_assert_ptr_null(services_floating_at(services, LAN(1)));
    ck_assert_ptr_null(services_at_port(services, MODEL_PROTOCOL_TCP, 5432));
    const uint64_t revision = c->revision;
    remove_service(&world, "addresspools.shoal.dev//p1", 1, 30);
    ck_assert_ptr_null(services_floating_at(look(&world), LAN(9)));
    ck_assert(c->floating_ip == 0 && c->revision > revision);
    end(&world);
}
END_TEST

/* A Service on 192.0.2.8. `spec` has the members before "type". */
static void put_sharing(struct world *world, const char *namespace_name, const char *name,
                        uint8_t age, const char *sharing_key, const char *spec)
{
    char key[100], body[1000];
    TEXT_FORMAT(key, "services/%s/%s", namespace_name, name);
    TEXT_FORMAT(body,
                "{'metadata':{'annotations':{'metallb.io/allow-shared-ip':'%s',"
                "'shoal.dev/floating-address':'192.0.2.8'},'name':'%s','namespace':'%s'},"
                "'spec':{%s,'type':'LoadBalancer'}}",
                sharing_key, name, namespace_name, spec);
    put_quoted(world, key, age, age, body);
}

#define TCP_53          "'ports':[{'port':53}]"
#define UDP_53          "'ports':[{'port':53,'protocol':'UDP'}]"
#define LOCAL(selector) "'externalTrafficPolicy':'Local','selector':{" selector "},"

static const struct {
    const char *first_key, *first_spec, *namespace_name, *key, *spec;
    bool shares;
} sharings[] = {
    {"k", TCP_53, "default", "k", UDP_53, true},
    {"k", LOCAL("'a':'1'") TCP_53, "default", "k", LOCAL("'a':'1'") UDP_53, true},
    {"k", TCP_53, "shop", "k", UDP_53, false},
    {"k", TCP_53, "default", "other", UDP_53, false},
    {"", TCP_53, "default", "", UDP_53, false},
    {"k", TCP_53, "default", "k", "'ports':[{'port':54},{'port':53}]", false},
    {"k", TCP_53, "default", "k", LOCAL("'a':'1'") UDP_53, false},
    {"k", LOCAL("'a':'1'") TCP_53, "default", "k", LOCAL("'a':'2'") UDP_53, false},
    {"k", LOCAL("'a':'1','b':'1'") TCP_53, "default", "k", LOCAL("'a':'1'") UDP_53, false},
    {"k", LOCAL("") TCP_53, "default", "k", LOCAL("") UDP_53, false},
};

START_TEST(compatible_services_share_a_floating_address)
{
    struct world world = begin();
    put_pool(&world, 1, "'addresses':['192.0.2.8']");
    put_sharing(&world, "default", "z", 2, sharings[_i].first_key, sharings[_i].first_spec);
    put_sharing(&world, sharings[_i].namespace_name, "a", 3, sharings[_i].key, sharings[_i].spec);
    const struct services *services = look(&world);
    const struct floating_address *address = services_floating_at(services, LAN(8));
    const struct service *second = services_find(services, sharings[_i].namespace_name, "a");
    ck_assert_str_eq(floating_service_at(address, MODEL_PROTOCOL_TCP, 53)->name, "z");
    ck_assert(second->floating_taken != sharings[_i].shares);
    ck_assert_ptr_eq(floating_service_at(address, MODEL_PROTOCOL_UDP, 53),
                     sharings[_i].shares ? second : NULL);
    remove_service(&world, "services/default/z", 2, 30);
    ck_assert_ptr_eq(services_floating_at(look(&world), LAN(8))->service, second);
    ck_assert_ptr_null(second->next_sharing);
    end(&world);
}
END_TEST

START_TEST(the_services_of_an_address_are_limited)
{
    struct world world = begin();
    char name[16], spec[64];
    put_pool(&world, 1, "'addresses':['192.0.2.8']");
    for (int i = 0; i <= FLOATING_SERVICES_MAX; i++) {
        TEXT_FORMAT(name, "s%d", i);
        TEXT_FORMAT(spec, "'ports':[{'port':%d}]", 1000 + i);
        put_sharing(&world, "default", name, (uint8_t)(2 + i), "k", spec);
        ck_assert(services_find(look(&world), "default", name)->floating_taken ==
                  (i == FLOATING_SERVICES_MAX));
    }
    end(&world);
}
END_TEST

START_TEST(changes_do_not_restart_a_full_scan)
{
    struct world world = begin();
    const struct services_source source = {.store = world.store};
    char name[16];
    for (int i = 0; i < 5000; i++) {
        TEXT_FORMAT(name, "s%d", i);
        put_service(&world, name, (uint8_t)i, 10, "'clusterIP':'None'");
    }
    for (int round = 0; !services_refresh(world.services, &source, 500); round++) {
        ck_assert_int_lt(round, 50);
        services_object_changed(world.services, "services/default/s0");
    }
    ck_assert_ptr_nonnull(services_find(world.services, "default", "s1"));
    end(&world);
}
END_TEST

/* As when a node without a proxy accepts it. */
START_TEST(a_confined_service_gets_no_port_of_the_proxy)
{
    struct world world = begin();
    char body[] = OLD_SERVICE("'shoal':{'ports':{'80/0':[0,true,false,true]}},", 80);
    put_quoted(&world, "services/default/old", 2, 10, body);
    ck_assert_str_ne(taken(&world, "old"), "");
    put_service(&world, "young", 1, 30, "'type':'LoadBalancer','ports':[{'port':80}]");
    ck_assert_str_eq(taken(&world, "young"), "");
    end(&world);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/service/services");
    TCase *tcase = tcase_create("services");
    tcase_add_test(tcase, a_one_off_pod_is_no_endpoint);
    tcase_add_test(tcase, endpoints_follow_pods);
    tcase_add_test(tcase, changes_do_not_restart_a_full_scan);
    tcase_add_test(tcase, the_last_endpoint_serves_until_it_is_gone);
    tcase_add_test(tcase, selectors_distinguish_versions);
    tcase_add_test(tcase, manual_endpoints);
    tcase_add_test(tcase, manual_endpoints_alongside_pods);
    tcase_add_test(tcase, changes_are_reported_once);
    tcase_add_test(tcase, older_service_keeps_address_and_port);
    tcase_add_test(tcase, no_service_gets_the_address_of_the_api);
    tcase_add_test(tcase, no_service_gets_the_name_of_the_api);
    tcase_add_test(tcase, ingresses_and_older_services_keep_their_ports);
    tcase_add_loop_test(tcase, the_agents_keep_their_ports, 0, (int)ARRAY_LENGTH(agent_ports));
    tcase_add_test(tcase, an_ingress_of_another_controller_has_no_port);
    tcase_add_test(tcase, missing_endpoints_are_explained);
    tcase_add_test(tcase, addresses_stay_in_the_range_of_the_cluster);
    tcase_add_test(tcase, address_allocation_is_deterministic_per_name);
    tcase_add_test(tcase, each_namespace_has_its_own_budget);
    tcase_add_test(tcase, the_strictest_pool_decides);
    tcase_add_test(tcase, the_older_service_keeps_a_permitted_floating_address);
    tcase_add_loop_test(tcase, compatible_services_share_a_floating_address, 0,
                        ARRAY_LENGTH(sharings));
    tcase_add_test(tcase, the_services_of_an_address_are_limited);
    tcase_add_loop_test(tcase, only_a_port_that_is_new_on_loopback_needs_a_grant, 0, 2);
    tcase_add_loop_test(tcase, an_edit_does_not_inherit_the_age_of_its_service, 0, 2);
    tcase_add_loop_test(tcase, a_kept_port_goes_to_an_ingress_of_its_owner_or_of_an_administrator,
                        0, ARRAY_LENGTH(handovers));
    tcase_add_test(tcase, a_confined_service_gets_no_port_of_the_proxy);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
