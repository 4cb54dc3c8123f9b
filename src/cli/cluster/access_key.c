/* Implements `shoal access key`, which edits the API keys of Ingresses. They are the entries of an
 * ordinary Secret that belongs to no project, so no deployment or rollback writes it. */
#include <sodium.h>
#include <string.h>

#include "base/ascii.h"
#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/patch.h"

#define KEY_PREFIX       "sk-" /* As in OpenAI's keys, so that secret scanners notice a leak. */
#define KEY_RANDOM_BYTES 24

struct key_set {
    struct cli *cli;
    struct client *client;
    const char *namespace_name, *name;
    json_t *secret; /* NULL if it does not exist. */
};

static bool has_entry(const struct key_set *keys, const char *name)
{
    return json_object_get(field_at(keys->secret, "data"), name) != NULL;
}

/* Sends a merge patch, so that the other entries keep any changes made since they were read. Takes
 * ownership of `value`, which is null to remove the entry. */
static int write_entry(const struct key_set *keys, const char *name, json_t *value,
                       struct error *error)
{
    const bool exists = keys->secret != NULL;
    buf_auto_t path = BUF_INIT;
    json_auto_t *body =
        json_pack("{s:s, s:s, s:{s:s}, s:{s:o}}", "apiVersion", "v1", "kind", "Secret", "metadata",
                  "name", keys->name, json_is_null(value) ? "data" : "stringData", name, value);
    if (body == NULL)
        return error_set(error, ERROR_INVALID, "the name is not valid UTF-8");
    resource_path(&model_kind_secret, keys->namespace_name, exists ? keys->name : NULL, &path);
    const struct client_request request = {.method = exists ? "PATCH" : "POST",
                                           .path = buf_text(&path),
                                           .content_type =
                                               exists ? PATCH_MERGE : "application/json",
                                           .json = body};
    return client_call(keys->client, &request, NULL, error);
}

/* Reminds the user of the remaining step, which also reveals a mistyped name or namespace. */
static void note_if_unused(const struct key_set *keys)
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

static int add_key(const struct key_set *keys, const char *name, bool reads_key,
                   struct error *error)
{
    char key[MODEL_API_KEY_CHARS_MAX + sizeof("\r\n")] = KEY_PREFIX;
    uint8_t random[KEY_RANDOM_BYTES];
    if (has_entry(keys, name))
        return error_set(error, ERROR_EXISTS,
                         "%s already has a key named %s; revoke it first, or choose another name",
                         keys->name, name);
    ASSERT(sodium_init() >= 0);
    randombytes_buf(random, sizeof(random));
    hex_encode(random, sizeof(random), key + strlen(KEY_PREFIX));
    if (reads_key && fgets(key, sizeof(key), keys->cli->io.in) == NULL)
        key[0] = '\0';
    key[strcspn(key, "\r\n")] = '\0';
    if (!model_is_api_key(key))
        return error_set(error, ERROR_INVALID,
                         "the key must have 1 to %d ASCII characters, without spaces and colons",
                         MODEL_API_KEY_CHARS_MAX);
    if (write_entry(keys, name, json_string(key), error) < 0)
        return -1;
    fprintf(keys->cli->io.err, "Added the key %s to %s.\n", name, keys->name);
    note_if_unused(keys);
    if (!reads_key)
        cli_print(keys->cli, key);
    return 0;
}

static int revoke_key(const struct key_set *keys, const char *name, struct error *error)
{
    json_t *data = field_at(keys->secret, "data");
    if (!has_entry(keys, name))
        return error_set(error, ERROR_NOT_FOUND,
                         "%s has no key named %s; to list its keys, run: shoal access key %s",
                         keys->name, name, keys->name);
    if (write_entry(keys, name, json_null(), error) < 0)
        return -1;
    fprintf(keys->cli->io.out, "Revoked the key %s of %s.\n", name, keys->name);
    JSON_OBJECT_FOREACH (other, value, data)
        if (!string_equal(other, name) && json_equal(value, json_object_get(data, name)))
            fprintf(keys->cli->io.err, "Warning: the same key still works under the name %s\n",
                    other);
    return 0;
}

static int edit_keys(struct key_set *keys, const struct cli_arguments *arguments,
                     struct error *error)
{
    const char *added = cli_value(arguments, "add"), *revoked = cli_value(arguments, "revoke");
    if (resource_get(keys->client, &model_kind_secret, keys->namespace_name, keys->name,
                     &keys->secret, error) < 0 &&
        (added == NULL || error->code != ERROR_NOT_FOUND))
        return -1;
    *error = ERROR_INIT;
    if (added != NULL)
        return add_key(keys, added, cli_flag(arguments, "stdin", false), error);
    if (revoked != NULL)
        return revoke_key(keys, revoked, error);
    JSON_OBJECT_FOREACH (name, value, field_at(keys->secret, "data"))
        cli_print(keys->cli, name);
    return 0;
}

static int run_access_key(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    const bool adds = cli_value(arguments, "add") != NULL;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify the Secret that has the keys");
    if (adds && cli_value(arguments, "revoke") != NULL)
        return cli_usage_error(cli, arguments, "specify either --add or --revoke");
    if (!adds && cli_flag(arguments, "stdin", false))
        return cli_usage_error(cli, arguments, "--stdin requires --add");
    struct key_set keys = {.cli = cli, .name = cli_operand(arguments, 0)};
    if (cli_connect(cli, arguments, &keys.client, &error) < 0)
        return cli_fail(cli, &error);
    keys.namespace_name = resource_namespace(arguments);
    const int result = edit_keys(&keys, arguments, &error);
    json_decref(keys.secret);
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
    .synopsis = "SECRET",
    .summary = "List, add or revoke the API keys of a model endpoint",
    .description =
        "The keys are the entries of a Secret, which the first --add creates. To require one of\n"
        "them, set `keys: SECRET` in a Compose file's x-shoal.ingress. In an Ingress, set the\n"
        "ingress-nginx annotations `auth-type: bearer` and `auth-secret: SECRET`.",
    .examples = "shoal access key team --add alice\n"
                "shoal access key team --revoke alice",
    .options = key_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_access_key,
};
