/* Lists everyone who is trusted with the nodes, for `shoal access list`. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/namespace.h"
#include "src/api/admin/admin.h"
#include "src/api/auth/trust.h"

struct trusted_listing {
    struct api *api;
    const json_t *credentials;
    json_t *items;
    const char *scope; /* "" for all namespaces. */
    bool excludes_tenants;
};

static void add_trusted(const struct trusted_listing *listing, const char *name, const char *reason,
                        bool is_tenant)
{
    json_array_append_new(listing->items,
                          json_pack("{s:s, s:s, s:s, s:b}", "name", name, "namespace",
                                    listing->scope, "reason", reason, "suspended",
                                    is_tenant && listing->excludes_tenants));
}

static void add_trusted_subject(void *context, struct rbac_subject subject, const char *binding)
{
    const struct trusted_listing *listing = context;
    add_trusted(listing, subject.name, binding,
                trust_is_tenant_subject(listing->api, listing->scope, subject) ||
                    trust_is_idle_account(listing->api, listing->scope, subject));
}

static void add_trusted_writers(struct trusted_listing *listing)
{
    enum access_role role;
    JSON_ARRAY_FOREACH (credential, listing->credentials)
        if (string_equal(field_text(credential, "namespace"), listing->scope) &&
            !field_true(credential, "expired") &&
            access_role_find(field_text(credential, "role"), &role) && role >= ACCESS_EDIT)
            add_trusted(listing, field_text(credential, "name"), "its credential", true);
    rbac_index_each_writer(listing->api, listing->scope, add_trusted_subject, listing);
}

static void add_trusted_namespace(struct trusted_listing *listing, const char *name)
{
    const char *privilege = trust_find_privilege(listing->api, name);
    const bool has_label = trust_of(listing->api, name).has_label;
    listing->scope = name;
    listing->excludes_tenants = trust_excludes_tenants(listing->api, name);
    if (!has_label && !listing->excludes_tenants)
        return;
    add_trusted(listing, "its pods",
                has_label           ? TRUST_LABEL
                : privilege != NULL ? privilege
                                    : MODEL_ANNOTATION_USED_BY,
                false);
    add_trusted_writers(listing);
}

json_t *trusted_list(struct api *api, const json_t *credentials)
{
    struct trusted_listing listing = {api, credentials, json_array(), "", false};
    add_trusted_writers(&listing);
    for (size_t i = 0; i < NAMESPACES_BUILTIN_COUNT; i++)
        add_trusted_namespace(&listing, namespaces_builtin[i]);
    CORE_OBJECTS_FOREACH (object, api->host.core, "namespaces/") {
        const char *name = model_key_name(object->key);
        if (!namespace_is_builtin(name))
            add_trusted_namespace(&listing, name);
    }
    return listing.items;
}
