#include "src/cli/client/kubeconfig_file.h"

#include <ctype.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/yaml_reader.h"
#include "os/file.h"

#define CA_DATA       "certificate-authority-data"
#define CA_FILE       "certificate-authority"
#define PEM_BEGIN     "-----BEGIN CERTIFICATE-----\n"
#define PEM_END       "-----END CERTIFICATE-----\n"
#define SSH_EXTENSION "shoal.dev/ssh"
#define ID_EXTENSION  "shoal.dev/cluster"
/* Marks a temporary cluster. Version 0.4.0 also stored the previous context in it. */
#define TEMPORARY_EXTENSION "shoal.dev/previous"

static const char *const lists[] = {"clusters", "contexts", "users"};
#define LISTS_COUNT ARRAY_LENGTH(lists)

/* Returns the part `part` of the first entry with this name, or NULL. */
static json_t *find(const json_t *config, const char *list, const char *name, const char *part)
{
    return json_object_get(field_find(json_object_get(config, list), "name", name), part);
}

/* ---- Reading */

int kubeconfig_parse(const struct buf *text, json_t **ret_config, struct error *error)
{
    struct model_documents documents;
    if (model_documents_parse(buf_text(text), text->size_bytes, &MODEL_LIMITS_DEFAULT, &documents,
                              error) < 0)
        return -1;
    json_t *config = documents.count > 0
                         ? json_incref(documents.items[0].json)
                         : json_pack("{s:s, s:s}", "apiVersion", "v1", "kind", "Config");
    const char *kind = field_text(config, "kind");
    bool is_valid = documents.count <= 1 && json_is_object(config) &&
                    (kind[0] == '\0' || string_equal(kind, "Config"));
    model_documents_fini(&documents);
    for (size_t i = 0; is_valid && i < LISTS_COUNT; i++) {
        const json_t *list = json_object_get(config, lists[i]);
        if (list == NULL || json_is_null(list))
            json_object_set_new(config, lists[i], json_array());
        else
            is_valid = json_is_array(list);
    }
    if (!is_valid) {
        json_decref(config);
        return error_set(error, ERROR_INVALID, "not a kubeconfig file");
    }
    *ret_config = config;
    return 0;
}

int kubeconfig_read(const char *path, json_t **ret_config, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    int result = file_read_optional(path, KUBECONFIG_BYTES_MAX, &text, error);
    if (result == 0 && kubeconfig_parse(&text, ret_config, error) < 0)
        result = error_prefix(error, "%s", path);
    return result;
}

static void resolve_path(json_t *object, const char *key, const char *file)
{
    const char *path = field_text(object, key), *slash = strrchr(file, '/');
    if (path[0] != '\0' && path[0] != '/' && slash != NULL)
        json_object_set_new(object, key, json_sprintf("%.*s/%s", (int)(slash - file), file, path));
}

static int append_file(json_t *config, const char *path, struct error *error)
{
    json_auto_t *added = NULL;
    if (kubeconfig_read(path, &added, error) < 0)
        return -1;
    for (size_t i = 0; i < LISTS_COUNT; i++)
        JSON_ARRAY_FOREACH (entry, json_object_get(added, lists[i])) {
            resolve_path(json_object_get(entry, "cluster"), CA_FILE, path);
            resolve_path(json_object_get(entry, "user"), "tokenFile", path);
            json_array_append(json_object_get(config, lists[i]), entry);
        }
    if (field_text(config, "current-context")[0] == '\0')
        json_object_set_new(config, "current-context",
                            json_string(field_text(added, "current-context")));
    return 0;
}

int kubeconfig_read_list(const char *paths, json_t **ret_config, struct error *error)
{
    json_t *config = json_pack("{s:[], s:[], s:[]}", "clusters", "contexts", "users");
    char *copy = mem_strdup(paths), *rest = NULL;
    int result = 0;
    for (char *path = strtok_r(copy, ":", &rest); path != NULL && result == 0;
         path = strtok_r(NULL, ":", &rest))
        result = append_file(config, path, error);
    mem_free(copy);
    if (result == 0)
        *ret_config = config;
    else
        json_decref(config);
    return result;
}

/* ---- Selecting a context */

static const char *optional_text(const json_t *json, const char *key)
{
    const char *text = field_text(json, key);
    return text[0] != '\0' ? text : NULL;
}

static int read_token(const json_t *user, struct kubeconfig_context *context, struct error *error)
{
    const char *file = optional_text(user, "tokenFile");
    buf_auto_t text = BUF_INIT;
    if (optional_text(user, "as") != NULL)
        return error_set(error, ERROR_UNSUPPORTED, "impersonation (\"as\") is not supported");
    if (login_plugin_read(user, &context->provider))
        return 0;
    if (file == NULL)
        buf_append_text(&text, field_text(user, "token"));
    int result =
        file != NULL ? file_read(AT_FDCWD, file, 0, KUBECONFIG_BYTES_MAX, &text, error) : 0;
    size_t size_bytes = 0;
    while (size_bytes < text.size_bytes && isgraph(text.data[size_bytes]))
        size_bytes++;
    buf_append(&context->token, text.data, size_bytes);
    if (result == 0 && size_bytes == 0)
        return error_set(error, ERROR_INVALID,
                         "its user has no token, so it is not a Shoal cluster; choose another "
                         "context with --context");
    return result;
}

static int read_authority(const json_t *cluster, struct buf *pem, struct error *error)
{
    const char *data = optional_text(cluster, CA_DATA), *file = optional_text(cluster, CA_FILE);
    if (data == NULL)
        return file != NULL ? file_read(AT_FDCWD, file, 0, KUBECONFIG_BYTES_MAX, pem, error) : 0;
    if (!base64_is_valid(data))
        return error_set(error, ERROR_INVALID, CA_DATA " is not valid base64");
    base64_decode(data, pem);
    return 0;
}

/* Appends the DER encoding of a cluster's CA, or nothing unless that is exactly one certificate. */
static void decode_authority(const json_t *cluster, struct buf *der)
{
    buf_auto_t pem = BUF_INIT, body = BUF_INIT;
    if (base64_is_valid(field_text(cluster, CA_DATA)))
        base64_decode(field_text(cluster, CA_DATA), &pem);
    const char *text = buf_text(&pem);
    if (strlen(text) == pem.size_bytes && string_has_prefix(text, PEM_BEGIN)) {
        for (text += strlen(PEM_BEGIN); *text != '\0' && *text != '-'; text++)
            if (*text != '\n')
                buf_append_byte(&body, (uint8_t)*text);
        if (string_equal(text, PEM_END) && base64_is_valid(buf_text(&body)))
            base64_decode(buf_text(&body), der);
    }
}

/* Returns the tbsCertificate (RFC 5280, section 4.1), or no bytes. In a Shoal CA, both it and the
 * certificate are sequences with a length of two bytes. */
static struct bytes find_signed_part(const struct buf *der)
{
    if (der->size_bytes < 8 || der->data[1] != 0x82 || der->data[5] != 0x82)
        return (struct bytes){.data = NULL};
    size_t size_bytes = (size_t)der->data[6] << 8 | der->data[7];
    return (struct bytes){der->data + 8, size_bytes <= der->size_bytes - 8 ? size_bytes : 0};
}

/* Ignores the signature, which differs between nodes and changes when an agent restarts. */
static bool has_same_authority(const json_t *a, const json_t *b)
{
    buf_auto_t a_der = BUF_INIT, b_der = BUF_INIT;
    if (string_equal(field_text(a, CA_DATA), field_text(b, CA_DATA)))
        return optional_text(a, CA_DATA) != NULL;
    decode_authority(a, &a_der);
    decode_authority(b, &b_der);
    struct bytes a_part = find_signed_part(&a_der), b_part = find_signed_part(&b_der);
    return a_part.size_bytes > 0 && a_part.size_bytes == b_part.size_bytes &&
           memcmp(a_part.data, b_part.data, a_part.size_bytes) == 0;
}

static void add_url(struct cli_server *server, const char *url)
{
    for (size_t i = 0; i < server->urls_count; i++)
        if (string_equal(server->urls[i], url))
            return;
    if (server->urls_count < CLI_SERVER_URLS_MAX)
        server->urls[server->urls_count++] = url;
}

static int select_cluster(const json_t *config, const json_t *cluster, const char *user,
                          struct kubeconfig_context *context, struct error *error)
{
    struct cli_server *server = &context->server;
    if (read_authority(cluster, &context->ca_pem, error) < 0)
        return -1;
    server->address = field_text(cluster, "server");
    server->ca_pem = context->ca_pem.size_bytes > 0 ? buf_text(&context->ca_pem) : NULL;
    server->tls_name = optional_text(cluster, "tls-server-name");
    server->skip_verify = field_true(cluster, "insecure-skip-tls-verify");
    add_url(server, server->address);
    JSON_ARRAY_FOREACH (entry, json_object_get(config, "contexts")) {
        const json_t *other =
            find(config, "clusters", field_text(entry, "context.cluster"), "cluster");
        const char *url = field_text(other, "server");
        if (!server->skip_verify && string_equal(field_text(entry, "context.user"), user) &&
            has_same_authority(cluster, other) && string_has_prefix(url, "https://"))
            add_url(server, url);
    }
    return 0;
}

/* Returns true if `entry` has the name that merging gives to a node of the cluster `name`. */
static bool is_named_below(const json_t *entry, const char *name)
{
    const char *other = field_text(entry, "name");
    return string_has_prefix(other, name) && other[strlen(name)] == '/';
}

/* Takes the name of a cluster entry, because users rename and copy contexts. */
static bool is_node(const json_t *config, const char *name)
{
    JSON_ARRAY_FOREACH (cluster, json_object_get(config, "clusters"))
        if (is_named_below(cluster, name))
            return false;
    return !string_equal(name, KUBECONFIG_SHARED_CONTEXT);
}

static const char *recorded_id(const json_t *cluster)
{
    return field_text(find(cluster, "extensions", ID_EXTENSION, "extension"), "id");
}

static bool is_temporary(const json_t *config, const char *name)
{
    return find(find(config, "clusters", name, "cluster"), "extensions", TEMPORARY_EXTENSION,
                "extension") != NULL;
}

int kubeconfig_select(const json_t *config, const char *name,
                      struct kubeconfig_context *ret_context, struct error *error)
{
    *ret_context = (struct kubeconfig_context){.namespace_name = NULL};
    if (name == NULL && (name = optional_text(config, "current-context")) == NULL)
        return error_set(error, ERROR_NOT_FOUND,
                         "there is no current context; `shoal context` lists your clusters, and "
                         "`shoal context use NAME` selects one");
    const json_t *context = find(config, "contexts", name, "context");
    const json_t *cluster = find(config, "clusters", field_text(context, "cluster"), "cluster");
    if (context == NULL || cluster == NULL)
        return error_set(error, ERROR_NOT_FOUND, "%scontext \"%.200s\" does not exist",
                         context != NULL ? "the cluster of " : "", name);
    const char *user = field_text(context, "user");
    ret_context->name = name;
    ret_context->cluster_id = recorded_id(cluster);
    /* A merge names the user after the cluster, also in the contexts of its nodes. */
    ret_context->is_temporary = is_temporary(config, user);
    ret_context->is_node = is_node(config, field_text(context, "cluster"));
    ret_context->namespace_name = optional_text(context, "namespace");
    if (read_token(find(config, "users", user, "user"), ret_context, error) < 0 ||
        select_cluster(config, cluster, user, ret_context, error) < 0)
        return error_prefix(error, "context \"%.200s\"", name);
    ret_context->server.token = buf_text(&ret_context->token);
    return 0;
}

void kubeconfig_context_fini(struct kubeconfig_context *context)
{
    buf_fini(&context->ca_pem);
    buf_fini(&context->token);
}

/* ---- Merging */

static void remove_entry(json_t *config, const char *list, const char *name)
{
    json_t *entries = json_object_get(config, list);
    for (size_t i = json_array_size(entries); i-- > 0;)
        if (string_equal(field_text(json_array_get(entries, i), "name"), name))
            json_array_remove(entries, i);
}

/* Returns true if a merge added this context for a node. Other tools put slashes in names too, so
 * the name does not prove that. */
static bool is_node_context(const json_t *entry, const char *name)
{
    return is_named_below(entry, name) && string_equal(field_text(entry, "context.user"), name) &&
           string_equal(field_text(entry, "context.cluster"), field_text(entry, "name"));
}

bool kubeconfig_is_node_context(const json_t *entry)
{
    return is_node_context(entry, field_text(entry, "context.user"));
}

/* Removes what an earlier merge added. */
static void remove_merged(json_t *config, const char *name)
{
    json_auto_t *contexts = json_copy(json_object_get(config, "contexts"));
    JSON_ARRAY_FOREACH (entry, contexts) {
        const char *node = field_text(entry, "name");
        if (is_node_context(entry, name)) {
            remove_entry(config, "clusters", node);
            remove_entry(config, "contexts", node);
        }
    }
    remove_entry(config, "users", name);
}

/* Copies only the listed fields, so that a file from elsewhere cannot make kubectl run a program or
 * read a local file. */
static json_t *copy_fields(const json_t *from, const char *const *keys)
{
    json_t *copy = json_object();
    for (; *keys != NULL; keys++)
        if (optional_text(from, *keys) != NULL)
            json_object_set(copy, *keys, json_object_get(from, *keys));
    return copy;
}

/* Takes ownership of `name`. */
static void add_context(json_t *config, json_t *name, const json_t *cluster, const char *user,
                        const char *namespace_name)
{
    static const char *const keys[] = {"server", CA_DATA, "tls-server-name", NULL};
    remove_entry(config, "clusters", json_text(name));
    remove_entry(config, "contexts", json_text(name));
    json_array_append_new(
        json_object_get(config, "clusters"),
        json_pack("{s:O, s:o}", "name", name, "cluster", copy_fields(cluster, keys)));
    json_array_append_new(json_object_get(config, "contexts"),
                          json_pack("{s:O, s:{s:O, s:s, s:s*}}", "name", name, "context", "cluster",
                                    name, "user", user, "namespace", namespace_name));
    json_decref(name);
}

static bool is_taken(const json_t *config, const char *name, const json_t *cluster)
{
    bool is_used = false;
    for (size_t i = 0; i < LISTS_COUNT; i++)
        is_used = is_used || field_find(json_object_get(config, lists[i]), "name", name) != NULL;
    return is_used && !has_same_authority(cluster, find(config, "clusters", name, "cluster"));
}

bool kubeconfig_is_merged(const json_t *config, const char *name)
{
    if (is_temporary(config, name))
        return false;
    JSON_ARRAY_FOREACH (context, json_object_get(config, "contexts"))
        if (is_node_context(context, name))
            return true;
    return false;
}

json_t *kubeconfig_ssh_hosts(const json_t *config, const char *name)
{
    return find(find(config, "clusters", name, "cluster"), "extensions", SSH_EXTENSION,
                "extension");
}

/* Takes ownership of `value`. */
static void set_extension(json_t *cluster, const char *name, json_t *value)
{
    if (!json_is_array(json_object_get(cluster, "extensions")))
        json_object_set_new(cluster, "extensions", json_array());
    remove_entry(cluster, "extensions", name);
    json_array_append_new(json_object_get(cluster, "extensions"),
                          json_pack("{s:s, s:o}", "name", name, "extension", value));
}

void kubeconfig_set_ssh_hosts(json_t *config, const char *name, json_t *hosts)
{
    set_extension(find(config, "clusters", name, "cluster"), SSH_EXTENSION, json_incref(hosts));
}

void kubeconfig_set_cluster_id(json_t *cluster, const char *id)
{
    if (id[0] != '\0')
        set_extension(cluster, ID_EXTENSION, json_pack("{s:s}", "id", id));
}

/* Anyone can write an ID into a file, so a new CA needs `replace` even if the ID is the same. */
static int check_replacement(const json_t *config, const char *name, const json_t *cluster,
                             bool replace, bool *ret_is_same_cluster, struct error *error)
{
    const char *id = recorded_id(find(config, "clusters", name, "cluster"));
    const bool has_same_id = id[0] != '\0' && string_equal(id, recorded_id(cluster));
    const bool is_new = is_taken(config, name, cluster);
    if (is_new && !replace && has_same_id)
        return error_set(error, ERROR_CONFLICT,
                         "the cluster \"%s\" has a new certificate authority; if its keys were "
                         "rotated, run `ssh HOST sudo shoal kubeconfig | shoal kubeconfig merge - "
                         "--name %s --replace`",
                         name, name);
    if (is_new && !replace)
        return error_set(error, ERROR_EXISTS,
                         "the name \"%s\" belongs to another cluster; choose another with --name, "
                         "or use --replace",
                         name);
    *ret_is_same_cluster = !is_new || has_same_id;
    return 0;
}

int kubeconfig_merge(json_t *config, const json_t *added, const char *name, bool replace,
                     struct error *error)
{
    const json_t *context =
        find(added, "contexts", field_text(added, "current-context"), "context");
    const json_t *cluster = find(added, "clusters", field_text(context, "cluster"), "cluster");
    const json_t *user = find(added, "users", field_text(context, "user"), "user");
    struct login_provider provider;
    const bool logs_in = login_plugin_read(user, &provider);
    if (optional_text(cluster, CA_DATA) == NULL ||
        (optional_text(user, "token") == NULL && !logs_in))
        return error_set(error, ERROR_INVALID, "the input is not the output of `shoal kubeconfig`");
    bool is_same_cluster = false;
    if (check_replacement(config, name, cluster, replace, &is_same_cluster, error) < 0)
        return -1;
    /* A namespace that the user chose survives a new token. */
    json_auto_t *previous = json_incref(find(config, "contexts", name, "context"));
    const char *namespace_name = optional_text(context, "namespace");
    if (namespace_name == NULL && is_same_cluster)
        namespace_name = optional_text(previous, "namespace");
    json_auto_t *hosts = is_same_cluster ? json_incref(kubeconfig_ssh_hosts(config, name)) : NULL;
    remove_merged(config, name);
    add_context(config, json_string(name), cluster, name, namespace_name);
    kubeconfig_set_cluster_id(find(config, "clusters", name, "cluster"), recorded_id(cluster));
    if (hosts != NULL)
        kubeconfig_set_ssh_hosts(config, name, hosts);
    JSON_ARRAY_FOREACH (entry, json_object_get(added, "clusters")) {
        const json_t *node = json_object_get(entry, "cluster");
        if (!string_equal(field_text(entry, "name"), KUBECONFIG_SHARED_CONTEXT) &&
            has_same_authority(cluster, node))
            add_context(config, json_sprintf("%s/%s", name, field_text(entry, "name")), node, name,
                        namespace_name);
    }
    json_array_append_new(json_object_get(config, "users"),
                          json_pack("{s:s, s:o}", "name", name, "user",
                                    logs_in
                                        ? login_plugin_write(&provider)
                                        : copy_fields(user, (const char *const[]){"token", NULL})));
    json_object_set_new(config, "current-context", json_string(name));
    return 0;
}

static void remove_temporary(json_t *config, const char *name)
{
    const char *current = field_text(config, "current-context");
    if (string_equal(field_text(find(config, "contexts", current, "context"), "user"), name))
        json_object_set_new(config, "current-context", json_string(""));
    remove_merged(config, name);
    remove_entry(config, "clusters", name);
    remove_entry(config, "contexts", name);
}

int kubeconfig_merge_temporary(json_t *config, const json_t *added, const char *name,
                               struct error *error)
{
    if (added == NULL) {
        remove_temporary(config, name);
        return 0;
    }
    if (kubeconfig_merge(config, added, name, true, error) < 0)
        return -1;
    set_extension(find(config, "clusters", name, "cluster"), TEMPORARY_EXTENSION, json_object());
    return 0;
}
