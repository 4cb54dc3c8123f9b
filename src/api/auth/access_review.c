/* Decides access reviews. */
#include <string.h>

#include "api/token.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/auth/authorize.h"
#include "src/api/request/routes.h"

static const struct model_kind_info *kind_of(const char *group, const char *plural)
{
    MODEL_KINDS_FOREACH (info)
        if (string_equal(info->group, group) && string_equal(info->plural, plural))
            return info;
    return NULL;
}

bool access_review_permits(struct api *api, const struct access_user *user, const json_t *spec)
{
    const json_t *resource = json_object_get(spec, "resourceAttributes");
    const json_t *other = json_object_get(spec, "nonResourceAttributes");
    struct access_attrs attrs = {.verb = field_text(resource, "verb"),
                                 .group = field_text(resource, "group"),
                                 .resource = field_text(resource, "resource"),
                                 .subresource = field_text(resource, "subresource"),
                                 .namespace_name = field_text(resource, "namespace"),
                                 .name = field_text(resource, "name")};
    const struct model_kind_info *kind = kind_of(attrs.group, attrs.resource);
    const struct subresource *subresource =
        kind != NULL ? subresource_find(api, kind, attrs.subresource) : NULL;
    if (subresource != NULL && subresource->rule == RULE_RESOURCE_CREATE)
        attrs.verb = "create";
    if (!json_is_object(resource)) {
        attrs.verb = field_text(other, "verb");
        attrs.path = field_text(other, "path");
        attrs.rule = route_rule_of(api, attrs.verb, attrs.path);
        /* kubectl sends a namespace even for cluster-scoped kinds; ignore it. */
    } else if (kind != NULL && !kind->namespaced) {
        attrs.namespace_name = kind->defines_namespace ? attrs.name : "";
    }
    return access_may(api, user, &attrs);
}

/* Finds a user of the identity provider. Returns false if the review is about someone else. */
static bool find_provider_user(const json_t *spec, struct access_user *ret_user)
{
    bool is_found = false;
    *ret_user = (struct access_user){.role = ACCESS_NONE};
    JSON_ARRAY_FOREACH (group, json_object_get(spec, "groups")) {
        is_found = is_found || string_equal(json_text(group), ACCESS_PROVIDER_GROUP);
        if (!string_has_prefix(json_text(group), "system:"))
            (void)access_add_group(ret_user, json_text(group));
    }
    strncat(ret_user->name, field_text(spec, "user"), sizeof(ret_user->name) - 1);
    return is_found;
}

void access_review_subject(struct api *api, const json_t *spec, struct access_user *ret_user)
{
    const char *confined_to = json_string_value(
        json_array_get(json_object_get(json_object_get(spec, "extra"), EXTRA_CONFINED), 0));
    if (confined_to == NULL && find_provider_user(spec, ret_user)) {
        access_promote(api, ret_user);
        return;
    }
    if (confined_to == NULL) {
        access_find_name(api, field_text(spec, "user"), ret_user);
        return;
    }
    *ret_user = (struct access_user){.role = ACCESS_NONE};
    strncat(ret_user->name, field_text(spec, "user"), sizeof(ret_user->name) - 1);
    strncat(ret_user->namespace_name, confined_to, sizeof(ret_user->namespace_name) - 1);
    access_promote(api, ret_user);
}

bool access_review_allows(struct api *api, const json_t *spec)
{
    struct access_user user;
    access_review_subject(api, spec, &user);
    return access_review_permits(api, &user, spec);
}

void access_add_extra(json_t *info, const char *name, const char *value)
{
    if (json_object_get(info, "extra") == NULL)
        json_object_set_new(info, "extra", json_object());
    json_object_set_new(json_object_get(info, "extra"), name, json_pack("[s]", value));
}

json_t *access_present_user(const struct access_user *user)
{
    json_t *groups = json_array();
    buf_auto_t name = BUF_INIT;
    bool is_account = string_has_prefix(user->name, TOKEN_ACCOUNT);
    if (is_account) {
        const char *owner = user->name + strlen(TOKEN_ACCOUNT);
        json_array_append_new(groups, json_string("system:serviceaccounts"));
        json_array_append_new(
            groups, json_sprintf("system:serviceaccounts:%.*s", (int)strcspn(owner, ":"), owner));
    }
    ACCESS_GROUPS_FOREACH (group, user)
        json_array_append_new(groups, json_string(group));
    json_array_append_new(groups, json_string("system:authenticated"));
    access_public_name(user, &name);
    json_t *info = json_pack("{s:s, s:o}", "username", buf_text(&name), "groups", groups);
    if (is_account && user->namespace_name[0] != '\0')
        access_add_extra(info, EXTRA_CONFINED, user->namespace_name);
    return info;
}
