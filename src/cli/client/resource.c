#include "src/cli/client/resource.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/adoption.h"
#include "src/cli/client/catalog.h"
#include "src/cli/output/output.h"

/* ---- Parsing operands */

static int add(struct resources *resources, const struct model_kind_info *kind, const char *name,
               struct error *error)
{
    if (resources->count == RESOURCES_MAX)
        return error_set(error, ERROR_LIMIT, "too many objects: the limit is %d", RESOURCES_MAX);
    resources->items[resources->count++] = (struct resource){.kind = kind, .name = name};
    return 0;
}

int resource_find_kind(const char *typed, const struct model_kind_info **ret_kind,
                       struct error *error)
{
    const struct model_kind_info *kind = model_kind_find(typed);
    const char *nearest = model_kind_suggest(typed);
    const char *hint = cli_command_hint(typed);
    *ret_kind = kind;
    if (kind != NULL)
        return 0;
    if (hint != NULL)
        return error_set(error, ERROR_NOT_FOUND, "unknown resource type '%.100s': %s", typed, hint);
    if (nearest != NULL)
        return error_set(error, ERROR_NOT_FOUND, "unknown resource type '%.100s'; did you mean %s?",
                         typed, nearest);
    return error_set(
        error, ERROR_NOT_FOUND,
        "unknown resource type '%.100s'; use KIND NAME (`shoal api-resources` lists the kinds)",
        typed);
}

int resource_resolve_kind(struct cli *cli, const struct cli_arguments *arguments, const char *typed,
                          const struct model_kind_info **ret_kind, struct error *error)
{
    struct error ignored = ERROR_INIT; /* Without a cluster, a typing error is more likely. */
    if (cli != NULL && model_kind_find(typed) == NULL &&
        (catalog_find(cli, typed) != NULL || catalog_load(cli, arguments, &ignored) == 0) &&
        (*ret_kind = catalog_find(cli, typed)) != NULL)
        return 0;
    return resource_find_kind(typed, ret_kind, error);
}

static char *copy(struct resources *resources, const char *text)
{
    return resources->copies[resources->copies_count++] = mem_strdup(text);
}

/* Writes the category's kinds to `text` as a list such as "pods,deployments", and returns
 * `text`. */
static const char *kinds_of_category(const char *category, char text[static MODEL_KINDS_COUNT * 32])
{
    size_t used = 0;
    MODEL_KINDS_FOREACH (kind)
        if (kind->category != NULL && string_equal(kind->category, category))
            used += (size_t)snprintf(text + used, MODEL_KINDS_COUNT * 32 - used, "%s%s",
                                     used > 0 ? "," : "", kind->plural);
    return text;
}

/* Adds the objects that the operands after the first one name, or else the whole kind. */
static int add_names(const struct cli_arguments *arguments, struct resources *resources,
                     const struct model_kind_info *kind, struct error *error)
{
    if (cli_operands_count(arguments) == 1)
        return add(resources, kind, NULL, error);
    for (size_t i = 1; i < cli_operands_count(arguments); i++) {
        if (strchr(cli_operand(arguments, i), '/') != NULL)
            return error_set(error, ERROR_INVALID,
                             "use either KIND NAME... or KIND/NAME..., not both: '%.100s'",
                             cli_operand(arguments, i));
        if (add(resources, kind, cli_operand(arguments, i), error) < 0)
            return -1;
    }
    return 0;
}

/* Parses "pods,deployments" or "all". As in kubectl, each name applies to each kind. */
static int parse_kinds(const struct cli_arguments *arguments, struct resources *resources,
                       struct error *error)
{
    const struct model_kind_info *kinds[MODEL_KINDS_COUNT];
    size_t count = 0;
    const char *typed = cli_operand(arguments, 0);
    char all[MODEL_KINDS_COUNT * 32] = "";
    char *list =
        copy(resources, string_equal(typed, "all") ? kinds_of_category(typed, all) : typed);
    TOKENS_FOREACH (word, list, ",") {
        if (count == MODEL_KINDS_COUNT)
            return error_set(error, ERROR_INVALID, "too many kinds in '%.100s'", typed);
        if (resource_resolve_kind(resources->cli, arguments, word, &kinds[count++], error) < 0)
            return -1;
    }
    if (count == 0)
        return error_set(error, ERROR_INVALID, "unknown kind '%.100s'", typed);
    for (size_t i = 0; i < count; i++)
        if (add_names(arguments, resources, kinds[i], error) < 0)
            return -1;
    resources->many_kinds = count > 1;
    return 0;
}

static int parse_pairs(const struct cli_arguments *arguments, struct resources *resources,
                       struct error *error)
{
    for (size_t i = 0; i < cli_operands_count(arguments); i++) {
        const struct model_kind_info *kind = NULL;
        const char *typed = cli_operand(arguments, i);
        if (resources->copies_count == RESOURCES_MAX)
            return error_set(error, ERROR_LIMIT, "too many objects: the limit is %d",
                             RESOURCES_MAX);
        char *text = copy(resources, typed);
        char *slash = strchr(text, '/');
        if (slash == NULL || slash == text || slash[1] == '\0' || strchr(slash + 1, '/') != NULL)
            return error_set(error, ERROR_INVALID, "'%.100s' is not KIND/NAME", typed);
        *slash = '\0';
        if (resource_resolve_kind(resources->cli, arguments, text, &kind, error) < 0 ||
            add(resources, kind, slash + 1, error) < 0)
            return -1;
        resources->many_kinds = resources->many_kinds || kind != resources->items[0].kind;
    }
    return 0;
}

int resources_parse(const struct cli_arguments *arguments, struct resources *ret_resources,
                    struct error *error)
{
    return resources_resolve(NULL, arguments, ret_resources, error);
}

int resources_resolve(struct cli *cli, const struct cli_arguments *arguments,
                      struct resources *ret_resources, struct error *error)
{
    *ret_resources = (struct resources){.cli = cli};
    if (cli_operands_count(arguments) == 0)
        return error_set(error, ERROR_INVALID,
                         "specify a kind, such as pods, deployments, namespaces, nodes or all");
    for (size_t i = 0; i < cli_operands_count(arguments); i++)
        if (cli_operand(arguments, i)[0] == '\0')
            return error_set(error, ERROR_INVALID, "a resource kind or name must not be empty");
    if (strchr(cli_operand(arguments, 0), '/') != NULL)
        return parse_pairs(arguments, ret_resources, error);
    return parse_kinds(arguments, ret_resources, error);
}

void resources_fini(struct resources *resources)
{
    for (size_t i = 0; i < resources->copies_count; i++)
        mem_free(resources->copies[i]);
    resources->copies_count = 0;
}

const char *resource_namespace(const struct cli_arguments *arguments)
{
    const char *name = cli_value(arguments, "namespace");
    if (name == NULL)
        name = arguments->context_namespace;
    return name != NULL ? name : MODEL_NAMESPACE_DEFAULT;
}

/* ---- API paths */

void resource_path(const struct model_kind_info *kind, const char *namespace_name, const char *name,
                   struct buf *path)
{
    if (kind->group[0] == '\0')
        buf_printf(path, "/api/%s", kind->version);
    else
        buf_printf(path, "/apis/%s/%s", kind->group, kind->version);
    if (kind->namespaced)
        percent_append(path, "/namespaces/", namespace_name);
    buf_printf(path, "/%s", kind->plural);
    percent_append(path, "/", name);
}

void resource_default_to_background(const struct model_kind_info *kind, struct buf *path)
{
    const char *query = strchr(buf_text(path), '?');
    if (model_orphans_pods_by_default(kind) &&
        (query == NULL || strstr(query, "propagationPolicy=") == NULL))
        buf_printf(path, "%cpropagationPolicy=Background", query != NULL ? '&' : '?');
}

void resource_title(const struct model_kind_info *kind, const char *name, struct buf *title)
{
    buf_printf(title, "%s%s%s/", kind->singular, kind->group[0] != '\0' ? "." : "", kind->group);
    output_plain(title, name);
}

/* ---- Fetching */

static int by_name(const void *left, const void *right)
{
    const json_t *const *a = left;
    const json_t *const *b = right;
    int order = strcmp(field_text(*a, "metadata.namespace"), field_text(*b, "metadata.namespace"));
    if (order == 0) /* Natural order puts web-2 before web-10. */
        order =
            output_compare_names(field_text(*a, "metadata.name"), field_text(*b, "metadata.name"));
    if (order == 0)
        order = strcmp(field_text(*a, "metadata.uid"), field_text(*b, "metadata.uid"));
    return order;
}

static json_t *sorted(const json_t *items)
{
    size_t count = json_array_size(items);
    MEM_AUTO json_t **order = MEM_NEW_ARRAY(json_t *, count + 1);
    json_t *result = json_array();
    for (size_t i = 0; i < count; i++)
        order[i] = json_array_get(items, i);
    qsort(order, count, sizeof(json_t *), by_name);
    for (size_t i = 0; i < count; i++)
        json_array_append(result, order[i]);
    return result;
}

/* The items of a list do not name their type. */
static void add_types(const struct model_kind_info *kind, json_t *items)
{
    for (size_t i = 0; i < json_array_size(items); i++) {
        json_t *item = json_pack("{s:s, s:s}", "apiVersion", kind->api_version, "kind", kind->name);
        json_object_update(item, json_array_get(items, i));
        json_array_set_new(items, i, item);
    }
}

int resource_list(struct client *client, const struct model_kind_info *kind,
                  const char *namespace_name, json_t **ret_items, struct error *error)
{
    return resource_select(client, kind, namespace_name, "", ret_items, error);
}

void resource_query(struct buf *query, const char *name, const char *value)
{
    if (value == NULL)
        return;
    buf_printf(query, "%s=", name);
    percent_escape(query, value);
    buf_append_byte(query, '&');
}

int resource_select(struct client *client, const struct model_kind_info *kind,
                    const char *namespace_name, const char *selectors, json_t **ret_items,
                    struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *list = NULL;
    resource_path(kind, namespace_name, NULL, &path);
    if (selectors[0] != '\0')
        buf_printf(&path, "?%.*s", (int)strlen(selectors) - 1, selectors);
    int result = client_get(client, buf_text(&path), &list, error);
    add_types(kind, field_at(list, "items"));
    if (result == 0) /* Sort by name, except for kinds such as events, which stay in time order. */
        *ret_items =
            kind->unnamed ? json_incref(field_at(list, "items")) : sorted(field_at(list, "items"));
    return result;
}

int resource_get(struct client *client, const struct model_kind_info *kind,
                 const char *namespace_name, const char *name, json_t **ret_object,
                 struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(kind, namespace_name, name, &path);
    return client_get(client, buf_text(&path), ret_object, error);
}

int resource_get_without_secrets(struct client *client, const struct model_kind_info *kind,
                                 const char *namespace_name, const char *name, json_t **ret_object,
                                 struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(kind, namespace_name, name, &path);
    const struct client_request request = {
        .method = "GET", .path = buf_text(&path), .wants_metadata = kind->sealed};
    return client_call(client, &request, ret_object, error);
}
