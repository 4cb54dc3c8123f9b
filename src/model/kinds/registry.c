/* Looks up kinds by their names, and builds and parses the keys of objects. */
#include "model/kind.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/text.h"
#include "base/utf8.h"
#include "model/validation/name.h"
#include "model/validation/suggest.h"
#include "src/model/validation/formats.h"

static const struct model_kind_info *const kinds[MODEL_KINDS_COUNT] = {
#define MODEL_KIND_ENTRY(constant, table) [MODEL_KIND_##constant] = &model_kind_##table,
    MODEL_KINDS(MODEL_KIND_ENTRY)
#undef MODEL_KIND_ENTRY
};

const struct model_kind_info *model_kind_info(enum model_kind kind)
{
    ASSERT((unsigned)kind < MODEL_KINDS_COUNT);
    return kinds[kind];
}

bool model_kind_is_workload(const struct model_kind_info *info)
{
    return info->pod_keys != NULL && !info->has_indirect_pods;
}

static bool equal_ignoring_case(const char *a, size_t a_count, const char *b)
{
    if (b == NULL || strlen(b) != a_count)
        return false;
    for (size_t i = 0; i < a_count; i++) {
        char c = a[i];
        if (c >= 'A' && c <= 'Z')
            c = (char)(c - 'A' + 'a');
        char d = b[i];
        if (d >= 'A' && d <= 'Z')
            d = (char)(d - 'A' + 'a');
        if (c != d)
            return false;
    }
    return true;
}

/* Returns true if `rest` matches the kind's group or version. `rest` is the part after the first
 * dot of a name that a user typed: "apps" or "v1.apps", or "v1" or "" for the core group. */
static bool qualifier_fits(const struct model_kind_info *info, const char *rest)
{
    if (equal_ignoring_case(rest, strlen(rest), info->group))
        return true;
    size_t version_count = strlen(info->version);
    if (strncmp(rest, info->version, version_count) != 0)
        return false;
    rest += version_count;
    return rest[0] == '\0'
               ? info->group[0] == '\0'
               : rest[0] == '.' && equal_ignoring_case(rest + 1, strlen(rest + 1), info->group);
}

const struct model_kind_info *model_kind_find(const char *typed)
{
    size_t word_count = strcspn(typed, ".");
    for (size_t i = 0; i < MODEL_NAMED_KINDS_COUNT; i++) {
        const struct model_kind_info *info = kinds[i];
        if (!equal_ignoring_case(typed, word_count, info->plural) &&
            !equal_ignoring_case(typed, word_count, info->singular) &&
            !equal_ignoring_case(typed, word_count, info->short_name) &&
            !equal_ignoring_case(typed, word_count, info->other_short_name))
            continue;
        if (typed[word_count] == '\0' ? !info->by_group_only
                                      : qualifier_fits(info, typed + word_count + 1))
            return info;
    }
    return NULL;
}

const struct model_kind_info *model_kind_find_api(const char *api_version, const char *kind)
{
    for (size_t i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (string_equal(kinds[i]->api_version, api_version) && string_equal(kinds[i]->name, kind))
            return kinds[i];
    return NULL;
}

const struct model_legacy_version *model_kind_legacy_version(const struct model_kind_info *info,
                                                             const char *group, const char *version)
{
    const struct model_legacy_version *legacy = info->legacy_version;
    bool matches = legacy != NULL && string_equal(legacy->version, version) &&
                   string_equal(legacy->group != NULL ? legacy->group : info->group, group);
    return matches ? legacy : NULL;
}

bool model_kind_has_version(const struct model_kind_info *info, const char *group,
                            const char *version)
{
    return (string_equal(info->group, group) && string_equal(info->version, version)) ||
           model_kind_legacy_version(info, group, version) != NULL;
}

const struct model_kind_info *model_kind_find_resource(const char *group, const char *version,
                                                       const char *plural)
{
    for (size_t i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (model_kind_has_version(kinds[i], group, version) &&
            string_equal(kinds[i]->plural, plural))
            return kinds[i];
    return NULL;
}

const char *model_kind_suggest(const char *typed)
{
    struct model_nearest nearest;
    model_nearest_init(&nearest, typed);
    for (size_t i = 0; i < MODEL_NAMED_KINDS_COUNT; i++) {
        if (kinds[i]->by_group_only)
            continue;
        model_nearest_offer(&nearest, kinds[i]->plural);
        model_nearest_offer(&nearest, kinds[i]->singular);
        if (kinds[i]->short_name != NULL)
            model_nearest_offer(&nearest, kinds[i]->short_name);
    }
    return nearest.best;
}

bool model_is_namespace_name(const char *text)
{
    return model_format_fits(MODEL_FORMAT_LABEL_NAME, text);
}

/* Checks only the characters, because generated names, such as pod names, may not be valid
 * subdomains. */
bool model_may_be_name(const struct model_kind_info *info, const char *text)
{
    if (info->name_is_segment || !info->writable)
        return model_format_fits(MODEL_FORMAT_PATH_SEGMENT, text);
    return text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-.")] == '\0';
}

/* Replaces the end of a long name with '%' and a hash. No valid name contains that character. */
static const char *abbreviate(const char *name, size_t chars_max, char *text)
{
    const size_t size_bytes = strlen(name), suffix_chars = 1 + 2 * 16;
    const struct bytes start = utf8_prefix(name, chars_max - suffix_chars);
    snprintf(text, chars_max + 1, "%.*s%%%016" PRIx64 "%016" PRIx64, (int)start.size_bytes, name,
             hash64(name, size_bytes, 0), hash64(name, size_bytes, 1));
    return text;
}

bool model_group_is_custom(const char *group)
{
    static const char *const others[] = {"authentication.k8s.io", "authorization.k8s.io",
                                         "metrics.k8s.io", NULL};
    if (strchr(group, '.') == NULL || string_in_list(group, others))
        return false;
    for (size_t i = 0; i < MODEL_NAMED_KINDS_COUNT; i++) {
        const struct model_legacy_version *legacy = kinds[i]->legacy_version;
        if (string_equal(kinds[i]->group, group) ||
            (legacy != NULL && legacy->group != NULL && string_equal(legacy->group, group)))
            return false;
    }
    return true;
}

const char *model_key_type(const char *group, const char *kind,
                           char text[static MODEL_KEY_TYPE_CHARS_MAX + 1])
{
    char whole[sizeof(MODEL_CUSTOM_PREFIX) + 2 * (MODEL_NAME_CHARS_MAX + 1)];
    if (snprintf(whole, sizeof(whole), MODEL_CUSTOM_PREFIX "%s.%s", kind, group) >
        MODEL_KEY_TYPE_CHARS_MAX)
        return abbreviate(whole, MODEL_KEY_TYPE_CHARS_MAX, text);
    return memcpy(text, whole, strlen(whole) + 1);
}

bool model_key_set(struct model_key *key, enum model_kind kind, const char *namespace_name,
                   const char *name)
{
    return model_key_of(key, model_kind_info(kind), namespace_name, name);
}

static bool set_custom(struct model_key *key, const char *type, const char *namespace_name,
                       const char *name)
{
    struct model_kind_info info = model_kind_custom;
    info.key_type = type;
    info.namespaced = namespace_name[0] != '\0';
    return model_key_of(key, &info, namespace_name, name);
}

bool model_key_of_custom(struct model_key *key, const char *api_version, const char *kind,
                         const char *namespace_name, const char *name)
{
    char group[MODEL_NAME_CHARS_MAX + 1], type[MODEL_KEY_TYPE_CHARS_MAX + 1];
    TEXT_FORMAT(group, "%.*s", (int)strcspn(api_version, "/"), api_version);
    return model_group_is_custom(group) && kind[0] != '\0' && strpbrk(kind, "./") == NULL &&
           set_custom(key, model_key_type(group, kind, type), namespace_name, name);
}

bool model_key_of(struct model_key *key, const struct model_kind_info *info,
                  const char *namespace_name, const char *name)
{
    char abbreviation[MODEL_NAME_CHARS_MAX + 1];
    if (namespace_name == NULL)
        namespace_name = "";
    if (info->name_is_segment && strlen(name) > MODEL_NAME_CHARS_MAX)
        name = abbreviate(name, MODEL_NAME_CHARS_MAX, abbreviation);
    size_t namespace_count = strlen(namespace_name), name_count = strlen(name);
    if (name_count == 0 || name_count > MODEL_NAME_CHARS_MAX ||
        namespace_count > MODEL_NAMESPACE_CHARS_MAX || info->namespaced != (namespace_count > 0) ||
        strchr(namespace_name, '/') != NULL || strchr(name, '/') != NULL ||
        info->is_custom != (info->key_type != NULL))
        return false;
    *key = (struct model_key){.kind = info->kind};
    if (info->is_custom)
        TEXT_COPY(key->type, info->key_type);
    memcpy(key->namespace_name, namespace_name, namespace_count);
    memcpy(key->name, name, name_count);
    return true;
}

const char *model_key_format(const struct model_key *key,
                             char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const struct model_kind_info *info = model_kind_info(key->kind);
    snprintf(text, MODEL_KEY_TEXT_BYTES_MAX, "%s%s%s/%s/%s",
             info->is_custom ? key->type : info->plural, info->group[0] != '\0' ? "." : "",
             info->group, key->namespace_name, key->name);
    return text;
}

const struct model_kind_info *model_key_kind(const char *text)
{
    if (string_has_prefix(text, MODEL_CUSTOM_PREFIX))
        return &model_kind_custom;
    size_t resource_chars = strcspn(text, "/.");
    size_t group_chars = text[resource_chars] == '.' ? strcspn(text + resource_chars + 1, "/") : 0;
    const char *group = text + resource_chars + (group_chars > 0);
    for (size_t i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (kinds[i]->plural[0] == text[0] && /* Avoids most of the calls. */
            strncmp(kinds[i]->plural, text, resource_chars) == 0 &&
            kinds[i]->plural[resource_chars] == '\0' &&
            strncmp(kinds[i]->group, group, group_chars) == 0 &&
            kinds[i]->group[group_chars] == '\0')
            return kinds[i];
    return NULL;
}

const char *model_key_prefix(const struct model_kind_info *info, const char *namespace_name,
                             char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const char *group = info->key_type != NULL ? "" : info->group;
    snprintf(text, MODEL_KEY_TEXT_BYTES_MAX, "%s%s%s/%s%s",
             info->key_type != NULL ? info->key_type : info->plural, group[0] != '\0' ? "." : "",
             group, string_or_empty(namespace_name), namespace_name != NULL ? "/" : "");
    return text;
}

bool model_key_parse(const char *text, struct model_key *ret_key)
{
    const struct model_kind_info *info = model_key_kind(text);
    const char *slash = strchr(text, '/');
    const char *slash2 = slash != NULL ? strchr(slash + 1, '/') : NULL;
    if (info == NULL || slash2 == NULL || slash2 - slash - 1 > MODEL_NAMESPACE_CHARS_MAX)
        return false;
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1] = "";
    memcpy(namespace_name, slash + 1, (size_t)(slash2 - slash - 1));
    if (!info->is_custom)
        return model_key_of(ret_key, info, namespace_name, slash2 + 1);
    char type[MODEL_KEY_TYPE_CHARS_MAX + 1];
    return snprintf(type, sizeof(type), "%.*s", (int)(slash - text), text) <=
               MODEL_KEY_TYPE_CHARS_MAX &&
           set_custom(ret_key, type, namespace_name, slash2 + 1);
}
