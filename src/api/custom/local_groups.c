/* The API groups that this server serves itself, and their APIServices. */
#include <stdio.h>

#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "shoal/quarantine.h"
#include "src/api/changes/changes.h"
#include "src/api/custom/definitions.h"
#include "src/api/custom/local_groups.h"

const struct review_resource review_resources[] = {
    {"authentication.k8s.io", "SelfSubjectReview", "selfsubjectreview", false},
    {"authentication.k8s.io", "TokenReview", "tokenreview", false},
    {"authorization.k8s.io", "LocalSubjectAccessReview", "localsubjectaccessreview", true},
    {"authorization.k8s.io", "SelfSubjectAccessReview", "selfsubjectaccessreview", false},
    {"authorization.k8s.io", "SelfSubjectRulesReview", "selfsubjectrulesreview", false},
    {"authorization.k8s.io", "SubjectAccessReview", "subjectaccessreview", false},
};

void discovery_add_version(json_t *groups, const char *name, const char *version)
{
    buf_auto_t group_version = BUF_INIT;
    buf_printf(&group_version, "%s/%s", name, version);
    json_auto_t *item =
        json_pack("{s:s, s:s}", "groupVersion", buf_text(&group_version), "version", version);
    json_t *group = json_object_get(groups, name);
    if (group == NULL) {
        group = json_pack("{s:s, s:[], s:O}", "name", name, "versions", "preferredVersion", item);
        json_object_set_new(groups, name, group);
    }
    json_t *versions = json_object_get(group, "versions");
    bool known = false;
    JSON_ARRAY_FOREACH (entry, versions)
        known = known || json_equal(entry, item);
    if (!known)
        json_array_append(versions, item);
}

json_t *discovery_local_groups(struct api *api)
{
    json_t *groups = json_object();
    const struct model_kind_info *info = NULL;
    for (size_t i = 0; (info = kinds_served(api, i)) != NULL; i++) {
        if (info->group[0] != '\0')
            discovery_add_version(groups, info->group, info->version);
        if (info->legacy_version != NULL)
            discovery_add_version(groups,
                                  info->legacy_version->group != NULL ? info->legacy_version->group
                                                                      : info->group,
                                  info->legacy_version->version);
    }
    for (size_t i = 0; i < REVIEWS_COUNT; i++)
        discovery_add_version(groups, review_resources[i].group, "v1");
    discovery_add_version(groups, METRICS_GROUP, METRICS_VERSION);
    return groups;
}

json_t *apiservices_local_names(struct api *api)
{
    json_auto_t *groups = discovery_local_groups(api);
    json_t *names = json_pack("{s:b}", "v1.", 1);
    buf_auto_t name = BUF_INIT;
    json_object_del(groups, MODEL_RESOURCE_METRICS_GROUP);
    JSON_OBJECT_FOREACH (group_name, group, groups) {
        JSON_ARRAY_FOREACH (version, json_object_get(group, "versions")) {
            buf_clear(&name);
            buf_printf(&name, "%s.%s", field_text(version, "version"), group_name);
            json_object_set_new(names, buf_text(&name), json_true());
        }
    }
    return names;
}

bool apiservices_find_stored(struct api *api, const char *name, struct store_object *ret_object)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    return model_key_set(&key, MODEL_KIND_APISERVICE, "", name) &&
           core_raw_object(api->host.core, model_key_format(&key, text), ret_object);
}

static void note_missing(struct api *api, json_t *names, const json_t *from,
                         enum effect_change change)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object object;
    JSON_OBJECT_FOREACH (name, value, names) {
        if (json_object_get(from, name) == NULL && !apiservices_find_stored(api, name, &object) &&
            snprintf(key, sizeof(key), APISERVICES_PREFIX "%s", name) < (int)sizeof(key))
            change_note(api, key, change, (struct bytes){.data = NULL});
    }
}

void apiservices_note_definitions(struct api *api)
{
    json_auto_t *before = api->local_apiservices;
    if (before == NULL) /* No client has seen them. */
        return;
    api->local_apiservices = apiservices_local_names(api);
    note_missing(api, api->local_apiservices, before, EFFECT_APPEARED);
    note_missing(api, before, api->local_apiservices, EFFECT_VANISHED);
}
