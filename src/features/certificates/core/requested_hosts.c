/* Finds the hosts and the issuer that an Ingress asks for, and checks that its namespace may have a
 * certificate for them. */
#include "src/features/certificates/core/requested_hosts.h"

#include <string.h>

#include "base/hash.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "service/ingress.h"
#include "src/features/certificates/core/dns01_records.h"
#include "store/quarantine.h"

#define DEFAULT_ISSUER "default"

/* ---- Hosts */

/* Inserts in order. Stops at one more host than is allowed. */
static void add_host(json_t *hosts, const char *host)
{
    size_t at = 0, count = json_array_size(hosts);
    if (host[0] == '\0' || count > ACME_HOSTS_MAX || json_list_has(hosts, host))
        return;
    while (at < count && strcmp(json_text(json_array_get(hosts, at)), host) < 0)
        at++;
    json_array_insert_new(hosts, at, json_string(host));
}

static bool has_wildcard_for(const json_t *hosts, const char *host)
{
    JSON_ARRAY_FOREACH (wildcard, hosts)
        if (ingress_wildcard_covers(json_text(wildcard), host))
            return true;
    return false;
}

/* Let's Encrypt rejects an order with a host that one of its wildcards covers. */
static void drop_covered_hosts(json_t *hosts)
{
    for (size_t i = json_array_size(hosts); i > 0; i--) {
        const char *host = json_text(json_array_get(hosts, i - 1));
        if (host[0] != '*' && has_wildcard_for(hosts, host))
            json_array_remove(hosts, i - 1);
    }
}

/* Collects the hosts of the TLS entries that name the Secret. Returns false if there is no such
 * entry. */
static bool collect_hosts(const struct model_ingress *ingress, const char *secret, json_t *hosts)
{
    bool is_named = false, uses_rules = false;
    for (size_t i = 0; i < ingress->certificates_count; i++) {
        const struct model_ingress_certificate *entry = &ingress->certificates[i];
        if (!string_equal(entry->secret, secret) ||
            !string_equal(entry->secret_namespace, ingress->namespace_name))
            continue;
        is_named = true;
        uses_rules = uses_rules || entry->hosts_count == 0;
        for (size_t j = 0; j < entry->hosts_count; j++)
            add_host(hosts, entry->hosts[j]);
    }
    for (size_t i = 0; i < ingress->hosts_count && uses_rules; i++)
        add_host(hosts, ingress->hosts[i].name);
    return is_named;
}

static int check_hosts(const struct services *services, const char *namespace_name,
                       const json_t *hosts, struct error *error)
{
    if (json_array_size(hosts) == 0 || json_array_size(hosts) > ACME_HOSTS_MAX)
        return error_set(error, ERROR_INVALID,
                         "spec.tls must list 1 to %d hosts for it, or a listener have a hostname",
                         ACME_HOSTS_MAX);
    JSON_ARRAY_FOREACH (item, hosts) {
        const char *host = json_text(item);
        const char *owner = services_host_owner(services, host);
        if (owner == NULL)
            return error_set(error, ERROR_INVALID, "%s has no rule; add one to the Ingress", host);
        if (!string_equal(owner, namespace_name))
            return error_set(error, ERROR_DENIED, "%s belongs to the namespace %s", host, owner);
    }
    return 0;
}

/* ---- The issuer */

/* Returns false if the issuer does not exist. A quarantined one exists, but sets the error. */
static bool read_issuer(const struct acme_node *node, const char *name, struct demand *demand)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (!model_key_set(&key, MODEL_KIND_ACMEISSUER, "", name))
        return false;
    if (store_quarantined_object(node->view->store, model_key_format(&key, text)) != NULL) {
        error_set(&demand->error, ERROR_UNAVAILABLE, "ACMEIssuer %s is quarantined", name);
        return true;
    }
    const struct store_object *object = store_object(node->view->store, text);
    if (object == NULL)
        return false;
    demand->issuer = KUBE_OF(acme_issuer, object)->spec;
    demand->server = demand->issuer->server;
    demand->issuer_owner = model_owner_reference(&key, object->uid);
    demand->revision = hash64_pair(demand->revision, object->version.hlc);
    return true;
}

/* Without an ACMEIssuer, only a request that cannot mean a private CA goes to Let's Encrypt. */
static void choose_issuer(const struct acme_node *node, struct demand *demand)
{
    const char *name = demand->request.issuer;
    if (read_issuer(node, name, demand) || read_issuer(node, DEFAULT_ISSUER, demand))
        return;
    if (name[0] != '\0' && !string_has_prefix(name, "letsencrypt")) {
        error_set(&demand->error, ERROR_NOT_FOUND,
                  "an administrator must create an ACMEIssuer with the name in the "
                  "Ingress's annotation, or one named " DEFAULT_ISSUER);
        return;
    }
    demand->server =
        strstr(name, "staging") != NULL ? MODEL_ACME_LETS_ENCRYPT_STAGING : MODEL_ACME_LETS_ENCRYPT;
}

/* ---- The Ingress */

static void check(const struct acme_node *node, const struct acme_subject *subject,
                  struct demand *demand)
{
    if (json_array_size(demand->hosts) <= ACME_HOSTS_MAX) /* A longer list was truncated. */
        drop_covered_hosts(demand->hosts);
    if (check_hosts(node->services, subject->namespace_name, demand->hosts, &demand->error) == 0)
        choose_issuer(node, demand);
    if (demand->error.code == ERROR_NONE)
        (void)records_authorize(node->services, subject->namespace_name, demand->issuer->dns01,
                                demand->hosts, &demand->dns01, &demand->error);
    KUBE_LOCAL_TREE(owner_reference, owner, demand->issuer_owner);
    json_object_set_new(demand->dns01, "issuer", json_string(owner->name));
    /* An issuer gets a new account when its server changes, or when it is created again. */
    const uint64_t seed = hash64(owner->uid, strlen(owner->uid), 0);
    (void)acme_hex(hash64(demand->server, strlen(demand->server), seed), demand->account);
}

void demand_read(const struct acme_node *node, const struct acme_subject *subject,
                 struct demand *ret_demand)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_ingress ingress;
    struct arena arena;
    struct demand *demand = ret_demand;
    *demand = (struct demand){
        .hosts = json_array(), .issuer = &kube_acme_issuer_spec_unset, .server = ""};
    const struct store_object *object =
        model_ingress_key(subject->namespace_name, subject->ingress, text)
            ? store_object(node->view->store, text)
            : NULL;
    arena_init(&arena, 0);
    if (object == NULL ||
        !services_ingress_routes(node->services, text, object->body, &arena, &ingress))
        return;
    demand->is_served = collect_hosts(&ingress, subject->secret, demand->hosts);
    model_ingress_fini(&ingress);
    arena_fini(&arena);
    demand->request = model_acme_request_of(&KUBE_METADATA(object)->annotations);
    demand->revision = object->version.hlc;
    demand->is_requested = demand->is_served && demand->request.issuer != NULL;
    if (demand->is_requested)
        check(node, subject, demand);
}

bool demand_is_valid(const struct demand *demand)
{
    return demand->is_requested && demand->error.code == ERROR_NONE;
}

bool demand_covers(const struct demand *demand, const char *host)
{
    return json_list_has(demand->hosts, host) || has_wildcard_for(demand->hosts, host);
}

void demand_fini(struct demand *demand)
{
    json_decref(demand->dns01);
    json_decref(demand->hosts);
    json_decref(demand->issuer_owner);
}
