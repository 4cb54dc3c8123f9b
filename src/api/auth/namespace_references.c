/* Lists the fields through which an object can refer to another namespace, and finds the namespaces
 * that must be trusted because the cluster relies on them. */
#include "src/api/auth/namespace_references.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/decode/gateway.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "src/api/api_internal.h"
#include "src/api/auth/oidc.h"

static void find_named(struct bytes value, struct buf *found)
{
    char name[MODEL_NAMESPACE_CHARS_MAX + 1];
    if (slice_text(slice_member(value, "namespace"), name, sizeof(name)))
        buf_append_text(found, name);
}

static void find_service(struct bytes value, struct buf *found)
{
    json_auto_t *service = slice_parse(value);
    const char *name = field_text(service, "name");
    if (json_is_object(service)) /* An invalid name must not hide the namespace. */
        buf_printf(found, "%.63s.%s.svc:%d",
                   name[0] != '\0' && strpbrk(name, ".:") == NULL ? name : "-",
                   field_text(service, "namespace"), (int)field_number(service, "port", 443));
}

static void find_in_url(struct bytes value, struct buf *found)
{
    json_auto_t *url = slice_parse(value);
    char host[256], port[6];
    TEXT_COPY(port, string_has_prefix(json_text(url), "http:") ? "80" : "443");
    if (sscanf(json_text(url), "%*[a-z]://%255[^:/]:%5[0-9]", host, port) >= 1)
        buf_printf(found, "%s:%s", host, port);
}

#define WHY_WEBHOOK       "its webhook receives the objects of other namespaces"
#define WHY_ISSUER        "its server handles the certificates of other namespaces"
#define WHY_DRIVER_SECRET "the namespace holds a volume's credentials for its driver"
#define WHY_SELECTS       "tenants cannot label namespaces"
#define WHY_UNFOLLOWED    "Shoal takes no instructions from the target"
#define WHY_AS_POD        "its template is checked like a Pod"
#define WHY_LOCAL         "it applies to its own namespace"
#define WHY_RESERVED      "tenants cannot write it"

const struct reference references[] = {
    /* The cluster relies on a server or an object in the namespace. */
    {&model_kind_mutatingwebhookconfiguration, "webhooks.clientConfig.service", REFERENCE_TRUST,
     WHY_WEBHOOK, find_service},
    {&model_kind_mutatingwebhookconfiguration, "webhooks.clientConfig.url", REFERENCE_TRUST,
     WHY_WEBHOOK, find_in_url},
    {&model_kind_validatingwebhookconfiguration, "webhooks.clientConfig.service", REFERENCE_TRUST,
     WHY_WEBHOOK, find_service},
    {&model_kind_validatingwebhookconfiguration, "webhooks.clientConfig.url", REFERENCE_TRUST,
     WHY_WEBHOOK, find_in_url},
    {&model_kind_customresourcedefinition, "spec.conversion.webhook.clientConfig.service",
     REFERENCE_TRUST, WHY_WEBHOOK, find_service},
    {&model_kind_customresourcedefinition, "spec.conversion.webhook.clientConfig.url",
     REFERENCE_TRUST, WHY_WEBHOOK, find_in_url},
    {&model_kind_apiservice, "spec.service", REFERENCE_TRUST,
     "its Service receives the API requests of all users", find_service},
    {&model_kind_validatingadmissionpolicybinding, "spec.paramRef", REFERENCE_TRUST,
     "its parameters decide what the cluster admits", find_named},
    {&model_kind_acmeissuer, "spec.server", REFERENCE_TRUST, WHY_ISSUER, find_in_url},
    {&model_kind_acmeissuer, "spec.dns01.httpreq.endpoint", REFERENCE_TRUST, WHY_ISSUER,
     find_in_url},
    {&model_kind_namespace, "", REFERENCE_TRUST,
     "kube-system runs the builds of the cluster (namespace_references.c)", NULL},
    {&model_kind_acmeissuer, "spec.dns01.secretName", REFERENCE_TRUST,
     "the Secret is in kube-system (namespace_references.c)", NULL},
    {&model_kind_ingress, "spec.rules.host", REFERENCE_TRUST,
     "the cluster calls that host (server_name_owners.c)", NULL},
    /* The namespace can act on the cluster. */
    {&model_kind_clusterrolebinding, "subjects", REFERENCE_TRUST,
     "accounts get rights everywhere (binding_subjects.c)", NULL},
    {&model_kind_rolebinding, "subjects", REFERENCE_TRUST,
     "accounts get rights in another namespace (binding_subjects.c)", NULL},
    {&model_kind_clusterrole, "", REFERENCE_TRUST,
     "widening it counts like its bindings (strategies/role_escalation.c)", NULL},
    {&model_kind_pod, "", REFERENCE_TRUST,
     "it exceeds the baseline level and the grants (trust_admission.c)", NULL},
    {&model_kind_csidriver, "", REFERENCE_TRUST,
     "the pods of a driver need host paths (trust_admission.c)", NULL},
    /* Grants. */
    {&model_kind_clusterrole, "rules", REFERENCE_GRANT,
     "a host port, a host path, a capability, or reading Nodes", NULL},
    {&model_kind_clusterrolebinding, "", REFERENCE_GRANT,
     "system:authenticated shares with everyone, with a warning", NULL},
    {&model_kind_rolebinding, "", REFERENCE_GRANT, "a tenant shares its own namespace", NULL},
    {&model_kind_namespace, "", REFERENCE_GRANT,
     "its metadata allows host ports or the metadata service", NULL},
    {&model_kind_persistentvolume, "spec.claimRef", REFERENCE_GRANT,
     "the namespace gets this volume", NULL},
    {&model_kind_persistentvolume, "spec.csi.controllerPublishSecretRef", REFERENCE_GRANT,
     WHY_DRIVER_SECRET, NULL},
    {&model_kind_persistentvolume, "spec.csi.nodeStageSecretRef", REFERENCE_GRANT,
     WHY_DRIVER_SECRET, NULL},
    {&model_kind_persistentvolume, "spec.csi.nodePublishSecretRef", REFERENCE_GRANT,
     WHY_DRIVER_SECRET, NULL},
    {&model_kind_persistentvolume, "spec.csi.controllerExpandSecretRef", REFERENCE_GRANT,
     WHY_DRIVER_SECRET, NULL},
    {&model_kind_persistentvolume, "spec.csi.nodeExpandSecretRef", REFERENCE_GRANT,
     WHY_DRIVER_SECRET, NULL},
    {&model_kind_storageclass, "parameters", REFERENCE_GRANT, WHY_DRIVER_SECRET, NULL},
    {&model_kind_volumeattachment, "spec.source", REFERENCE_GRANT, WHY_DRIVER_SECRET, NULL},
    {&model_kind_persistentvolume, "spec.nfs.server", REFERENCE_GRANT,
     "whoever runs the server holds the data of this volume", NULL},
    {&model_kind_acmeissuer, "spec.dns01.rfc2136.nameserver", REFERENCE_GRANT,
     "whoever runs the server controls its domains already", NULL},
    {&model_kind_addresspool, "spec.namespaces", REFERENCE_GRANT,
     "the namespace may use these addresses", NULL},
    {&model_kind_acmeissuer, "spec.dns01.domains.namespaces", REFERENCE_GRANT,
     "the namespace gets certificates for the domain", NULL},
    {&model_kind_networkpolicy, "spec.ingress.from.namespaceSelector", REFERENCE_GRANT,
     "the policy's owner accepts the traffic", NULL},
    {&model_kind_networkpolicy, "spec.egress.to.namespaceSelector", REFERENCE_GRANT,
     "the policy's owner allows the traffic", NULL},
    {&model_kind_ingress, "", REFERENCE_GRANT,
     "its owner may let a Service elsewhere authenticate its requests", NULL},
    {&model_kind_service, "", REFERENCE_GRANT,
     "its owner may point an ExternalName elsewhere; ports have owners", NULL},
    {&model_kind_custom, "", REFERENCE_GRANT,
     "Gateways and ReferenceGrants admit routes; other kinds are up to their operator", NULL},
    /* References that give the namespace nothing. */
    {&model_kind_mutatingwebhookconfiguration, "webhooks.namespaceSelector", REFERENCE_HARMLESS,
     WHY_SELECTS, NULL},
    {&model_kind_validatingwebhookconfiguration, "webhooks.namespaceSelector", REFERENCE_HARMLESS,
     WHY_SELECTS, NULL},
    {&model_kind_validatingadmissionpolicy, "spec.matchConstraints.namespaceSelector",
     REFERENCE_HARMLESS, WHY_SELECTS, NULL},
    {&model_kind_validatingadmissionpolicybinding, "spec.matchResources.namespaceSelector",
     REFERENCE_HARMLESS, WHY_SELECTS, NULL},
    {&model_kind_pod, "spec.affinity", REFERENCE_HARMLESS, "it affects only placement", NULL},
    {&model_kind_ingressclass, "spec.parameters", REFERENCE_HARMLESS, WHY_UNFOLLOWED, NULL},
    {&model_kind_serviceaccount, "secrets", REFERENCE_HARMLESS, WHY_UNFOLLOWED, NULL},
    {&model_kind_endpoints, "subsets.addresses.targetRef", REFERENCE_HARMLESS, WHY_UNFOLLOWED,
     NULL},
    {&model_kind_endpoints, "subsets.notReadyAddresses.targetRef", REFERENCE_HARMLESS,
     WHY_UNFOLLOWED, NULL},
    {&model_kind_endpointslice, "endpoints.targetRef", REFERENCE_HARMLESS, WHY_UNFOLLOWED, NULL},
    {&model_kind_event, "involvedObject", REFERENCE_HARMLESS, WHY_UNFOLLOWED, NULL},
    {&model_kind_event, "related", REFERENCE_HARMLESS, WHY_UNFOLLOWED, NULL},
    /* Kinds without such a reference. */
    {&model_kind_podtemplate, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_deployment, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_statefulset, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_daemonset, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_replicaset, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_replicationcontroller, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_job, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_cronjob, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_pipeline, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_pipelinerun, "", REFERENCE_HARMLESS, WHY_AS_POD, NULL},
    {&model_kind_configmap, "", REFERENCE_HARMLESS, WHY_LOCAL, NULL},
    {&model_kind_secret, "", REFERENCE_HARMLESS, WHY_LOCAL, NULL},
    {&model_kind_role, "", REFERENCE_HARMLESS, WHY_LOCAL, NULL},
    {&model_kind_lease, "", REFERENCE_HARMLESS, WHY_LOCAL, NULL},
    {&model_kind_horizontalpodautoscaler, "", REFERENCE_HARMLESS, WHY_LOCAL, NULL},
    {&model_kind_poddisruptionbudget, "", REFERENCE_HARMLESS, WHY_LOCAL, NULL},
    {&model_kind_persistentvolumeclaim, "", REFERENCE_HARMLESS, WHY_LOCAL, NULL},
    {&model_kind_controllerrevision, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_scaledecision, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_podadmission, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_jobprogress, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_cronjobprogress, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_pipelinerunprogress, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_canaryprogress, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_loadedimage, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_limitrange, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_resourcequota, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_acmeaccount, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_acmeorder, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_priorityclass, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_runtimeclass, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_certificatesigningrequest, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_csinode, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_csistoragecapacity, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_volumeattributesclass, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_volumebinding, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_volumereplication, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_volumereplica, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
    {&model_kind_node, "", REFERENCE_HARMLESS, WHY_RESERVED, NULL},
};
const size_t references_count = ARRAY_LENGTH(references);

/* The identity provider's settings are not an object of any kind, so the table has no row for
 * them. */
static const struct reference provider_reference = {
    NULL, "issuerURL", REFERENCE_TRUST, "its server can sign in as any user", find_in_url};

/* Follows `*path` to its end, or to the first list. */
static struct bytes follow_reference(struct bytes value, const char **path)
{
    char key[32];
    while (**path != '\0' && value.size_bytes > 0 && value.data[0] != '[') {
        const size_t length = strcspn(*path, ".");
        TEXT_FORMAT(key, "%.*s", (int)length, *path);
        *path += length + ((*path)[length] == '.');
        value = slice_from_member(value, key);
    }
    return value.size_bytes > 0 ? slice_first(value) : value;
}

/* Adds each target that `body` names at the row's path to the map `names`, with the value `text`.
 * The path may contain at most one list. */
static void add_referenced(const struct reference *row, struct bytes body, const char *text,
                           json_t *names)
{
    const char *path = row->path;
    const struct bytes value = follow_reference(body, &path);
    for (size_t at = bytes_have_prefix(value, "["); at + 1 < value.size_bytes;) {
        const struct bytes item =
            slice_first((struct bytes){value.data + at, value.size_bytes - at});
        const char *rest = path;
        buf_auto_t name = BUF_INIT;
        row->find(follow_reference(item, &rest), &name);
        if (name.size_bytes > 0)
            json_object_set_new(names, buf_text(&name), json_string(text));
        at += item.size_bytes + 1;
    }
}

/* Maps the targets of all stored objects to their keys. The result is cached. The namespaces that
 * serve the targets change more often, so callers resolve those each time. */
static json_t *stored_targets(struct api *api)
{
    if (api->referenced != NULL)
        return api->referenced;
    api->referenced = json_object();
    for (const struct reference *row = references; row < references + references_count; row++)
        if (row->find != NULL)
            CORE_OBJECTS_FOREACH (object, api->host.core, MODEL_KEY_PREFIX(row->kind, ""))
                add_referenced(row, object->body, object->key, api->referenced);
    const struct store_object *provider = core_get(api->host.core, OIDC_KEY);
    if (provider != NULL)
        add_referenced(&provider_reference, provider->body, OIDC_KEY, api->referenced);
    return api->referenced;
}

json_t *references_of(struct api *api, const struct model_key *key, struct bytes body)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const struct model_kind_info *kind = model_kind_info(key->kind);
    json_auto_t *targets = json_object();
    for (size_t i = 0; i < references_count; i++)
        if (references[i].kind == kind && references[i].find != NULL)
            add_referenced(&references[i], body, references[i].reason, targets);
    if ((kind == &model_kind_ingress ||
         model_gateway_kind_of(model_key_format(key, text)) < MODEL_GATEWAY_KINDS_COUNT) &&
        servers_are_claimed(stored_targets(api), body))
        json_object_set_new(targets, key->namespace_name,
                            json_string("the cluster relies on a server at one of its hosts"));
    return servers_resolve(api, targets);
}

json_t *references_of_provider(struct api *api, struct bytes settings)
{
    json_auto_t *targets = json_object();
    add_referenced(&provider_reference, settings, provider_reference.reason, targets);
    return servers_resolve(api, targets);
}

const char *references_find(struct api *api, const char *namespace_name)
{
    if (string_equal(namespace_name, REFERENCES_SYSTEM_NAMESPACE))
        return "namespaces//" REFERENCES_SYSTEM_NAMESPACE;
    json_auto_t *names = servers_resolve(api, stored_targets(api));
    /* The cached targets also hold a reference to `key`, so it outlives `names`. */
    const json_t *key = json_object_get(names, namespace_name);
    return key != NULL ? json_text(key) : NULL;
}

bool references_use_port(struct api *api, uint16_t port)
{
    return servers_use_port(core_services(api->host.core), stored_targets(api), port);
}

void references_on_change(struct api *api, struct bytes key)
{
    for (size_t i = 0; i < references_count && api->referenced != NULL; i++)
        if (references[i].find != NULL && (bytes_have_prefix(key, references[i].kind->plural) ||
                                           bytes_equal_string(key, OIDC_KEY))) {
            json_decref(api->referenced);
            api->referenced = NULL;
        }
}
