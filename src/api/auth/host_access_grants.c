/* What a namespace may do beyond the baseline level, while it stays confined (docs/adr/0310). */
#include <stdio.h>
#include <string.h>

#include "api/token.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "src/api/auth/rbac.h"
#include "src/api/auth/subjects.h"
#include "src/api/auth/trust.h"
#include "src/api/lookup/lookup.h"

/* For the grants that one message names. */
#define GRANTS_TEXT_BYTES_MAX 512
/* For MODEL_ANNOTATION_HOST_PORTS. */
#define GRANTED_PORTS_MAX 2048

/* Returns a new set of the ports in the annotation. */
static json_t *granted_ports(struct api *api, const char *namespace_name)
{
    const struct store_object *stored =
        lookup_get(api->host.core, &model_kind_namespace, "", namespace_name);
    json_auto_t *list =
        stored != NULL ? slice_parse(slice_annotation(stored->body, MODEL_ANNOTATION_HOST_PORTS))
                       : NULL;
    json_t *ports = json_object();
    const char *at = json_text(list);
    for (size_t i = 0; i < GRANTED_PORTS_MAX && *(at += strspn(at, ", ")) != '\0'; i++) {
        char port[8];
        const size_t length = strcspn(at, ", ");
        TEXT_FORMAT(port, "%.*s", (int)length, at);
        json_object_set_new(ports, port, json_true());
        at += length;
    }
    return ports;
}

struct grant_search {
    struct api *api;
    const char *namespace_name;
    struct buf *options; /* May be NULL. */
    json_t *new_ports;   /* If not NULL, any host port is allowed, and a missing one is added. */
    json_t *ports;       /* The result of `granted_ports`; NULL until needed. */
    uint64_t began_work_count;
};

/* The resource has no namespace, so only a ClusterRoleBinding can grant it. */
static bool roles_grant(const struct grant_search *search, const char *resource, const char *name)
{
    struct access_user any_account = {.role = ACCESS_NONE};
    const struct access_attrs attrs = {.verb = MODEL_GRANT_VERB,
                                       .group = MODEL_GRANT_GROUP,
                                       .resource = resource,
                                       .subresource = "",
                                       .namespace_name = "",
                                       .name = name};
    TEXT_FORMAT(any_account.name, TOKEN_ACCOUNT "%s:", search->namespace_name);
    return rbac_index_charge(search->api, 0) - search->began_work_count <= RBAC_WORK_MAX &&
           rbac_permits(search->api, &any_account, &attrs);
}

/* Returns `name` for use in a suggested command, or a placeholder if it has characters that a shell
 * could interpret. An administrator may paste that command into a shell. */
static const char *printable_grant(const char *name)
{
    static const char safe[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
    return name[strspn(name, safe)] == '\0' ? name : "VALUE";
}

static bool namespace_has_grant(void *context, const struct model_grantable *kind, const char *name)
{
    struct grant_search *search = context;
    const bool is_port = kind == &model_grantables[MODEL_GRANT_HOST_PORT];
    if (is_port && search->ports == NULL)
        search->ports = granted_ports(search->api, search->namespace_name);
    if ((is_port && json_object_get(search->ports, name) != NULL) ||
        roles_grant(search, kind->resource, name))
        return true;
    if (is_port && search->new_ports != NULL) {
        json_object_set_new(search->new_ports, name, json_true());
        return json_object_size(search->ports) + json_object_size(search->new_ports) <=
               GRANTED_PORTS_MAX;
    }
    if (search->options != NULL &&
        search->options->size_bytes + strlen(name) <= GRANTS_TEXT_BYTES_MAX)
        buf_printf(search->options, " --%s %s", kind->option, printable_grant(name));
    return false;
}

bool trust_has_host_port(struct api *api, const char *namespace_name, uint16_t port)
{
    char name[8];
    json_auto_t *ports = granted_ports(api, namespace_name);
    struct grant_search search = {api, namespace_name, .ports = ports,
                                  .began_work_count = rbac_index_charge(api, 0)};
    TEXT_FORMAT(name, "%u", port);
    return namespace_has_grant(&search, &model_grantables[MODEL_GRANT_HOST_PORT], name);
}

static enum model_excess search_excess(struct grant_search search, struct bytes body,
                                       struct buf *reason)
{
    rbac_index_refresh(search.api);
    search.began_work_count = rbac_index_charge(search.api, 0);
    const enum model_excess excess =
        model_excess_of(body, &(struct model_grants){namespace_has_grant, &search}, reason);
    json_decref(search.ports);
    return excess;
}

enum model_excess trust_excess(struct api *api, const char *namespace_name, struct bytes body,
                               struct buf *reason, struct buf *options)
{
    return search_excess((struct grant_search){api, namespace_name, .options = options}, body,
                         reason);
}

bool trust_lacks_only_ports(struct api *api, const char *namespace_name, struct bytes body,
                            json_t *ports)
{
    buf_auto_t ignored = BUF_INIT;
    return search_excess((struct grant_search){api, namespace_name, .new_ports = ports}, body,
                         &ignored) == MODEL_EXCESS_NONE;
}

void trust_annotate_ports(struct api *api, const char *namespace_name, json_t *ports, json_t *json)
{
    json_auto_t *all = granted_ports(api, namespace_name);
    buf_auto_t list = BUF_INIT;
    json_object_update(all, ports);
    JSON_OBJECT_FOREACH (port, unused, all)
        buf_printf(&list, "%s%s", list.size_bytes > 0 ? "," : "", port);
    model_annotate(json, MODEL_ANNOTATION_HOST_PORTS, json_string(buf_text(&list)));
}

/* ---- Messages */

static bool grant_anything(void *context, const struct model_grantable *kind, const char *name)
{
    return true;
}

bool trust_suggest_grant(struct api *api, const char *namespace_name, struct bytes body,
                         struct buf *command)
{
    buf_auto_t ignored = BUF_INIT, options = BUF_INIT;
    if (trust_excess(api, namespace_name, body, &ignored, &options) == MODEL_EXCESS_NONE ||
        model_excess_of(body, &(struct model_grants){.allows = grant_anything}, &ignored) !=
            MODEL_EXCESS_NONE)
        return false;
    buf_printf(command, "`shoal access grant %s%s`", namespace_name, buf_text(&options));
    return true;
}

static void list_grant(json_t *grants, const char *what, const char *name)
{
    char text[128];
    TEXT_FORMAT(text, "%s %s", what, name);
    json_object_set_new(grants, text, json_true());
}

static void list_rule_grants(json_t *grants, const json_t *rule, const char *resource)
{
    const json_t *names = json_object_get(rule, "resourceNames");
    if (string_has_prefix(resource, "nodes"))
        list_grant(grants, "reading", "nodes");
    for (const struct model_grantable *kind = model_grantables;
         kind < model_grantables + MODEL_GRANTS_COUNT; kind++) {
        if (!string_equal(resource, kind->resource) && !string_equal(resource, "*"))
            continue;
        if (json_array_size(names) == 0)
            list_grant(grants, "any", kind->option);
        JSON_ARRAY_FOREACH (name, names)
            list_grant(grants, kind->option, printable_grant(json_text(name)));
    }
}

void trust_warn_of_grants(struct api_request *request, const char *namespace_name)
{
    if (!access_is_owner(&request->user))
        return;
    json_auto_t *ports = granted_ports(request->api, namespace_name);
    json_auto_t *rules = json_array(), *grants = json_object();
    buf_auto_t text = BUF_INIT;
    size_t count = 0;
    rbac_index_add_grants(request->api, namespace_name, rules);
    rbac_index_add_grants(request->api, SUBJECT_ACCOUNTS, rules);
    JSON_ARRAY_FOREACH (rule, rules)
        JSON_ARRAY_FOREACH (resource, json_object_get(rule, "resources"))
            list_rule_grants(grants, rule, json_text(resource));
    JSON_OBJECT_FOREACH (port, unused, ports)
        list_grant(grants, model_grantables[MODEL_GRANT_HOST_PORT].option, printable_grant(port));
    buf_printf(&text, "whoever can write in namespace %s can use its grants", namespace_name);
    JSON_OBJECT_FOREACH (grant, unused, grants)
        if (text.size_bytes < GRANTS_TEXT_BYTES_MAX)
            buf_printf(&text, "%s %s", count++ == 0 ? ":" : ",", grant);
    if (count < json_object_size(grants))
        buf_printf(&text, " and %zu more", json_object_size(grants) - count);
    if (count > 0)
        respond_warning(request, buf_text(&text));
}
