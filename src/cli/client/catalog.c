#include "src/cli/client/catalog.h"

#include <string.h>
#include <strings.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/client.h"
#include "src/cli/output/output.h"

struct entry {
    struct entry *next;
    struct model_kind_info info;
    json_t *resource; /* As in discovery, plus its group and version. `info` points into it. */
    char key_type[MODEL_KEY_TYPE_CHARS_MAX + 1];
};

/* The preferred version of a group comes first. */
struct catalog {
    struct entry *first, **end;
    bool is_loaded;
};

static struct catalog *catalog_of(struct cli *cli)
{
    if (cli->catalog == NULL) {
        cli->catalog = MEM_NEW(struct catalog);
        cli->catalog->end = &cli->catalog->first;
    }
    return cli->catalog;
}

void catalog_free(struct catalog *catalog)
{
    for (struct entry *entry = catalog != NULL ? catalog->first : NULL, *next = NULL; entry != NULL;
         entry = next) {
        next = entry->next;
        json_decref(entry->resource);
        mem_free(entry);
    }
    mem_free(catalog);
}

/* Takes ownership of `resource`. */
static struct model_kind_info *add(struct cli *cli, const char *api_version, json_t *resource)
{
    struct catalog *catalog = catalog_of(cli);
    struct entry *entry = MEM_NEW(struct entry);
    struct model_kind_info *info = &entry->info;
    const size_t group_chars = strcspn(api_version, "/");
    json_object_set_new(resource, "apiVersion", json_string(api_version));
    json_object_set_new(resource, "group", json_stringn(api_version, group_chars));
    entry->resource = resource;
    *info = model_kind_custom;
    info->api_version = field_text(resource, "apiVersion");
    info->group = field_text(resource, "group");
    info->version = info->api_version + group_chars + (api_version[group_chars] == '/');
    info->name = field_text(resource, "kind");
    info->plural = field_text(resource, "name");
    info->singular = field_text(resource, "singularName");
    info->singular = info->singular[0] != '\0' ? info->singular : info->plural;
    info->namespaced = field_true(resource, "namespaced");
    info->key_type = model_key_type(info->group, info->name, entry->key_type);
    *catalog->end = entry;
    catalog->end = &entry->next;
    return info;
}

/* Skips the version if its extension server is unavailable. */
static int load_version(struct cli *cli, struct client *client, const char *api_version,
                        struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *list = NULL;
    struct model_kind_info *parent = NULL;
    buf_printf(&path, "/apis/%s", api_version);
    int result = client_get(client, buf_text(&path), &list, error);
    if (result < 0 && error->code == ERROR_UNAVAILABLE) {
        output_warning(cli, error->message);
        *error = (struct error)ERROR_INIT;
        result = 0;
    }
    JSON_ARRAY_FOREACH (resource, json_object_get(list, "resources")) {
        const char *subresource = strchr(field_text(resource, "name"), '/');
        if (subresource == NULL)
            parent = json_list_has(json_object_get(resource, "verbs"), "list")
                         ? add(cli, api_version, json_incref(resource))
                         : NULL;
        else if (parent != NULL && string_equal(subresource, "/scale"))
            parent->scalable = true;
    }
    return result;
}

int catalog_load(struct cli *cli, const struct cli_arguments *arguments, struct error *error)
{
    struct client *client = NULL;
    json_auto_t *list = NULL;
    if (catalog_of(cli)->is_loaded)
        return 0;
    if (cli_connect(cli, arguments, &client, error) < 0 ||
        client_get(client, "/apis", &list, error) < 0)
        return -1;
    int result = 0;
    JSON_ARRAY_FOREACH (group, json_object_get(list, "groups")) {
        const json_t *versions = json_object_get(group, "versions");
        for (size_t at = 0; at < json_array_size(versions) && result == 0 &&
                            model_group_is_custom(field_text(group, "name"));
             at++)
            result = load_version(cli, client,
                                  field_text(json_array_get(versions, at), "groupVersion"), error);
    }
    cli->catalog->is_loaded = result == 0;
    return result;
}

void catalog_add_definition(struct cli *cli, const json_t *definition)
{
    const json_t *versions = field_at(definition, "spec.versions"),
                 *names = field_at(definition, "spec.names");
    JSON_ARRAY_FOREACH (version, versions) {
        json_auto_t *api_version = json_sprintf("%s/%s", field_text(definition, "spec.group"),
                                                field_text(version, "name"));
        (void)add(cli, json_text(api_version),
                  json_pack("{s:s, s:O*, s:s, s:s, s:b}", "name", field_text(names, "plural"),
                            "shortNames", json_object_get(names, "shortNames"), "singularName",
                            field_text(names, "singular"), "kind", field_text(names, "kind"),
                            "namespaced",
                            string_equal(field_text(definition, "spec.scope"), "Namespaced")));
    }
}

const struct model_kind_info *catalog_add_stored(struct cli *cli, const json_t *object)
{
    const char *api_version = field_text(object, "apiVersion"), *kind = field_text(object, "kind");
    const char *definition = field_text(object, "shoal.definition");
    const struct model_kind_info *known = catalog_find_api(cli, api_version, kind);
    return known != NULL ? known
                         : add(cli, api_version,
                               json_pack("{s:s%, s:s, s:b}", "name", definition,
                                         strcspn(definition, "."), "kind", kind, "namespaced",
                                         field_at(object, "metadata.namespace") != NULL));
}

/* ---- Lookups */

static bool is_word(const char *typed, size_t length, const char *name)
{
    return strlen(name) == length && strncasecmp(typed, name, length) == 0;
}

static bool has_name(const struct entry *entry, const char *typed, size_t length)
{
    JSON_ARRAY_FOREACH (short_name, json_object_get(entry->resource, "shortNames"))
        if (is_word(typed, length, json_text(short_name)))
            return true;
    return is_word(typed, length, entry->info.plural) ||
           is_word(typed, length, entry->info.singular) || is_word(typed, length, entry->info.name);
}

/* Accepts "", ".GROUP" and ".VERSION.GROUP". */
static bool has_qualifier(const struct model_kind_info *info, const char *rest)
{
    if (rest[0] == '\0' || string_equal(rest + 1, info->group))
        return true;
    const size_t length = strcspn(++rest, ".");
    return is_word(rest, length, info->version) && rest[length] == '.' &&
           string_equal(rest + length + 1, info->group);
}

static const struct entry *first_of(const struct cli *cli)
{
    return cli->catalog != NULL ? cli->catalog->first : NULL;
}

const struct model_kind_info *catalog_find(const struct cli *cli, const char *typed)
{
    const size_t length = strcspn(typed, ".");
    for (const struct entry *entry = first_of(cli); entry != NULL; entry = entry->next)
        if (has_name(entry, typed, length) && has_qualifier(&entry->info, typed + length))
            return &entry->info;
    return NULL;
}

const struct model_kind_info *catalog_find_api(const struct cli *cli, const char *api_version,
                                               const char *kind)
{
    for (const struct entry *entry = first_of(cli); entry != NULL; entry = entry->next)
        if (string_equal(entry->info.api_version, api_version) &&
            string_equal(entry->info.name, kind))
            return &entry->info;
    return NULL;
}

static bool has_verb(const struct entry *entry, const char *verb)
{
    return json_list_has(json_object_get(entry->resource, "verbs"), verb);
}

const struct model_kind_info *catalog_next(const struct cli *cli,
                                           const struct model_kind_info *kind, const char *verb)
{
    bool has_passed = kind == NULL;
    for (const struct entry *entry = first_of(cli); entry != NULL; entry = entry->next) {
        const struct entry *first = first_of(cli);
        while (has_passed && first != entry &&
               (!string_equal(first->key_type, entry->key_type) || !has_verb(first, verb)))
            first = first->next;
        if (has_passed && first == entry && has_verb(entry, verb))
            return &entry->info;
        has_passed = has_passed || &entry->info == kind;
    }
    return NULL;
}
