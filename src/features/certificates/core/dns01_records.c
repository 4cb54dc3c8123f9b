/* Decides who may use DNS-01, and adds and removes its TXT records. A record is listed in the order
 * before it is added, so that a successor can remove it. */
#include "src/features/certificates/core/dns01_records.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "service/ingress.h"

/* ---- Permissions */

/* Returns the longest of the domains that is the host or one of its ancestors, or NULL. */
static const struct kube_acme_domain *find_domain(const struct kube_acme_dns01 *dns01,
                                                  const char *host)
{
    const struct kube_acme_domain *domain = KUBE_FIND(dns01->domains, name, host);
    while (domain == NULL && (host = strchr(host, '.')) != NULL)
        domain = KUBE_FIND(dns01->domains, name, ++host);
    return domain;
}

static bool is_granted(const struct kube_acme_domain *domain, const char *namespace_name)
{
    return model_strings_contain(&domain->namespaces, namespace_name) ||
           model_strings_contain(&domain->namespaces, "*");
}

static int fail_without_grant(const struct kube_acme_domain *domain, const char *host,
                              struct error *error)
{
    return error_set(
        error, ERROR_DENIED,
        "%s needs the domain %s, which the ACMEIssuer does not grant to this namespace", host,
        domain->name);
}

/* Fails if a wildcard certificate would cover a host of another namespace, or a domain that is not
 * granted to this one. Its private key would let this namespace impersonate that host. */
static int check_wildcard(const struct services *services, const char *namespace_name,
                          const struct kube_acme_dns01 *dns01, const char *wildcard,
                          struct error *error)
{
    const char *foreign = services_foreign_host_under(services, wildcard, namespace_name);
    if (foreign != NULL)
        return error_set(error, ERROR_DENIED, "%s covers %s, which belongs to the namespace %s",
                         wildcard, foreign, services_host_owner(services, foreign));
    KUBE_FOREACH (domain, dns01->domains)
        if (ingress_wildcard_covers(wildcard, domain->name) && !is_granted(domain, namespace_name))
            return fail_without_grant(domain, wildcard, error);
    return 0;
}

/* A host in another namespace's domain does not fall back to HTTP-01, because the CA may remember
 * that the account has validated it, and would not validate it again. */
int records_authorize(const struct services *services, const char *namespace_name,
                      const struct kube_acme_dns01 *dns01, const json_t *hosts, json_t **ret_dns01,
                      struct error *error)
{
    json_auto_t *granted = json_array();
    JSON_ARRAY_FOREACH (item, hosts) {
        const char *host = json_text(item);
        const struct kube_acme_domain *domain = find_domain(dns01, host);
        if (domain == NULL && host[0] == '*')
            return error_set(error, ERROR_UNSUPPORTED,
                             "HTTP-01 cannot validate the wildcard %s; list the hosts instead, or "
                             "have an administrator add its domain to dns01 in the ACMEIssuer",
                             host);
        if (domain == NULL)
            continue;
        if (!is_granted(domain, namespace_name))
            return fail_without_grant(domain, host, error);
        if (host[0] == '*' && check_wildcard(services, namespace_name, dns01, host, error) < 0)
            return -1;
        json_array_append(granted, item);
    }
    if (json_array_size(granted) > 0)
        *ret_dns01 = json_pack("{s:O}", "hosts", granted);
    return 0;
}

/* ---- Changes */

static int change_record(const struct acme_step *step, const struct acme_transport *transport,
                         const struct kube_acme_challenge *record, struct error *error)
{
    const char *host = record->host;
    const bool adds = step->kind == ACME_STEP_PUBLISH;
    buf_auto_t name = BUF_INIT;
    buf_printf(&name, "_acme-challenge.%s", host + (host[0] == '*' ? strlen("*.") : 0));
    const struct acme_record change = {buf_text(&name), record->key_authorization, adds};
    if (step->provider == NULL)
        error_set(error, ERROR_NOT_FOUND, "the ACMEIssuer or its Secret is gone");
    else if (transport->change_record(transport->context, step->provider, &change, error) == 0)
        return 0;
    error->code = ERROR_UNAVAILABLE; /* A temporary error, so the order is kept. */
    return error_prefix(error, "cannot %s the TXT record %s", adds ? "add" : "remove",
                        buf_text(&name));
}

int records_publish(const struct acme_step *step, const struct acme_transport *transport,
                    struct error *error)
{
    KUBE_LOCAL_TREE(acme_order, order, step->object);
    json_t *records = json_array();
    int result = 0;
    KUBE_FOREACH (record, order->status->records) {
        json_t *next = slice_parse(record->json);
        if (result == 0 && string_equal(record->state, RECORD_WANTED) &&
            (result = change_record(step, transport, record, error)) == 0)
            json_object_set_new(next, "state", json_string(RECORD_PUBLISHED));
        json_array_append_new(records, next);
    }
    acme_patch(step->object, json_pack("{s:{s:o}}", "status", "records", records));
    return result;
}

void records_withdraw(const struct acme_step *step, const struct acme_transport *transport)
{
    KUBE_LOCAL_TREE(acme_order, order, step->object);
    json_t *status = json_pack("{s:n}", "records");
    struct error error = ERROR_INIT;
    KUBE_FOREACH (record, order->status->records)
        if (change_record(step, transport, record, &error) < 0)
            json_object_set_new(status, "warning", acme_message(&error));
    acme_patch(step->object, json_pack("{s:o}", "status", status));
}
