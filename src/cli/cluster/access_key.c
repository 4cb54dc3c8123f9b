/* Implements `shoal access key`, which creates and deletes the Secrets of API keys
 * (model/object/api_key.h). They belong to no project, so no deployment or rollback writes them. */
#include <sodium.h>
#include <string.h>

#include "base/ascii.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_field.h"
#include "model/object/api_key.h"
#include "model/validation/name.h"
#include "src/cli/client/patch.h"

#define KEY_PREFIX       "sk-" /* As in OpenAI's keys, so that secret scanners notice a leak. */
#define KEY_RANDOM_BYTES 24

struct key_group {
    struct cli *cli;
    struct client *client;
    const char *namespace_name, *name;
    json_t *values; /* The keys by name. */
};

static int read_keys(struct key_group *keys, struct error *error)
{
    json_auto_t *secrets = NULL;
    buf_auto_t selector = BUF_INIT;
    resource_query(&selector, "fieldSelector", "type=" MODEL_API_KEY_SECRET_TYPE);
    if (resource_select(keys->client, &model_kind_secret, keys->namespace_name, buf_text(&selector),
                        &secrets, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (secret, secrets) {
        const char *name = model_api_key_name(keys->name, field_text(secret, "metadata.name"));
        buf_auto_t key = BUF_INIT;
        base64_decode(field_text(secret, "data." MODEL_API_KEY_ENTRY), &key);
        if (name != NULL && field_at(secret, "metadata.deletionTimestamp") == NULL)
            json_object_set_new(keys->values, name, json_string_nocheck(buf_text(&key)));
    }
    return 0;
}

static int check_new_key(const struct key_group *keys, const char *name, const char *key,
                         struct error *error)
{
    size_t size_bytes = strlen(name) + strlen(key) + MODEL_API_KEY_OVERHEAD_BYTES;
    if (!model_is_namespace_name(name))
        return error_set(error, ERROR_INVALID,
                         "the name of a key must have 1 to 63 lowercase letters, digits and inner "
                         "hyphens");
    if (!model_is_api_key(key))
        return error_set(error, ERROR_INVALID,
                         "the key must have 1 to %d ASCII characters, without spaces and colons",
                         MODEL_API_KEY_CHARS_MAX);
    if (json_object_get(keys->values, name) != NULL)
        return error_set(error, ERROR_EXISTS,
                         "%s already has a key named %s; revoke it first, or choose another name",
                         keys->name, name);
    JSON_OBJECT_FOREACH (other, value, keys->values)
        size_bytes += strlen(other) + json_string_length(value) + MODEL_API_KEY_OVERHEAD_BYTES;
    if (size_bytes > MODEL_API_KEYS_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, "%s has no room for another key; revoke one first",
                         keys->name);
    return 0;
}

/* The Secret is immutable, because replacing its value would not be final. */
static int create_secret(const struct key_group *keys, const char *name, const char *key,
                         struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *body =
        json_pack("{s:s, s:s, s:{s:s++}, s:s, s:b, s:{s:s}}", "apiVersion", "v1", "kind", "Secret",
                  "metadata", "name", keys->name, ".", name, "type", MODEL_API_KEY_SECRET_TYPE,
                  "immutable", true, "stringData", MODEL_API_KEY_ENTRY, key);
    resource_path(&model_kind_secret, keys->namespace_name, NULL, &path);
    const struct client_request request = {.method = "POST",
                                           .path = buf_text(&path),
                                           .content_type = "application/json",
                                           .json = body};
    return client_call(keys->client, &request, NULL, error);
}

/* Reminds the user of the remaining step, which also reveals a mistyped name or namespace. */
static void note_if_unused(const struct key_group *keys)
{
    json_auto_t *ingresses = NULL;
    if (resource_list(keys->client, &model_kind_ingress, keys->namespace_name, &ingresses,
                      &ERROR_INIT) < 0)
        return;
    JSON_ARRAY_FOREACH (ingress, ingresses) {
        const json_t *annotations = field_at(ingress, "metadata.annotations");
        const char *secret =
            json_text(json_object_get(annotations, MODEL_INGRESS_ANNOTATION "auth-secret"));
        if (string_equal(strchr(secret, '/') != NULL ? strchr(secret, '/') + 1 : secret,
                         keys->name))
            return;
    }
    fprintf(keys->cli->io.err,
            "No route in namespace %s uses these keys yet. Add `keys: %s` to its x-shoal.ingress, "
            "and run `shoal up`.\n",
            keys->namespace_name, keys->name);
}

static int add_key(const struct key_group *keys, const char *name, bool reads_key,
                   struct error *error)
{
    char key[MODEL_API_KEY_CHARS_MAX + sizeof("\r\n")] = KEY_PREFIX;
    uint8_t random[KEY_RANDOM_BYTES];
    ASSERT(sodium_init() >= 0);
    randombytes_buf(random, sizeof(random));
    hex_encode(random, sizeof(random), key + strlen(KEY_PREFIX));
    if (reads_key && fgets(key, sizeof(key), keys->cli->io.in) == NULL)
        key[0] = '\0';
    key[strcspn(key, "\r\n")] = '\0';
    if (check_new_key(keys, name, key, error) < 0 || create_secret(keys, name, key, error) < 0)
        return -1;
    fprintf(keys->cli->io.err, "Added the key %s to %s.\n", name, keys->name);
    note_if_unused(keys);
    if (!reads_key)
        cli_print(keys->cli, key);
    return 0;
}

static int revoke_key(const struct key_group *keys, const char *name, struct error *error)
{
    buf_auto_t secret = BUF_INIT, path = BUF_INIT;
    const json_t *key = json_object_get(keys->values, name);
    if (key == NULL)
        return error_set(error, ERROR_NOT_FOUND,
                         "%s has no key named %s; to list its keys, run: shoal access key %s",
                         keys->name, name, keys->name);
    buf_printf(&secret, "%s.%s", keys->name, name);
    resource_path(&model_kind_secret, keys->namespace_name, buf_text(&secret), &path);
    const struct client_request request = {.method = "DELETE", .path = buf_text(&path)};
    if (client_call(keys->client, &request, NULL, error) < 0)
        return -1;
    fprintf(keys->cli->io.out, "Revoked the key %s of %s.\n", name, keys->name);
    JSON_OBJECT_FOREACH (other, value, keys->values)
        if (!string_equal(other, name) && json_equal(value, key))
            fprintf(keys->cli->io.err, "Warning: the same key still works under the name %s\n",
                    other);
    return 0;
}

static int edit_keys(struct key_group *keys, const struct cli_arguments *arguments,
                     struct error *error)
{
    const char *added = cli_value(arguments, "add"), *revoked = cli_value(arguments, "revoke");
    if (read_keys(keys, error) < 0)
        return -1;
    if (added != NULL)
        return add_key(keys, added, cli_flag(arguments, "stdin", false), error);
    if (revoked != NULL)
        return revoke_key(keys, revoked, error);
    if (json_object_size(keys->values) == 0)
        fprintf(keys->cli->io.err, "%s has no keys in namespace %s.\n", keys->name,
                keys->namespace_name);
    JSON_OBJECT_FOREACH (name, value, keys->values)
        cli_print(keys->cli, name);
    return 0;
}

static int run_access_key(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    const bool adds = cli_value(arguments, "add") != NULL;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify the group of keys");
    if (adds && cli_value(arguments, "revoke") != NULL)
        return cli_usage_error(cli, arguments, "specify either --add or --revoke");
    if (!adds && cli_flag(arguments, "stdin", false))
        return cli_usage_error(cli, arguments, "--stdin requires --add");
    struct key_group keys = {.cli = cli, .name = cli_operand(arguments, 0)};
    if (!model_may_be_name(&model_kind_secret, keys.name))
        return cli_usage_error(cli, arguments, "the group needs a name such as team or web-shop");
    if (cli_connect(cli, arguments, &keys.client, &error) < 0)
        return cli_fail(cli, &error);
    keys.namespace_name = resource_namespace(arguments);
    keys.values = json_object();
    const int result = edit_keys(&keys, arguments, &error);
    json_decref(keys.values);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static const struct cli_option key_options[] = {
    {.name = "add", .value = "NAME", .help = "Create a key with this name, and print it"},
    {.name = "stdin", .help = "With --add, read an existing key from standard input"},
    {.name = "revoke", .value = "NAME", .help = "Remove the key with this name"},
    CLI_OPTION_NAMESPACE,
    {.name = NULL},
};

const struct cli_command command_access_key = {
    .name = "access key",
    .synopsis = "GROUP",
    .summary = "List, add or revoke the API keys of a model endpoint",
    .description =
        "Each key is stored in the Secret GROUP.NAME. To require a key of the group, set\n"
        "`keys: GROUP` in a Compose file's x-shoal.ingress. In an Ingress, set the\n"
        "ingress-nginx annotations `auth-type: bearer` and `auth-secret: GROUP`.",
    .examples = "shoal access key team --add alice\n"
                "shoal access key team --revoke alice",
    .options = key_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_access_key,
};
