/* shoal access provider: shows, sets or removes the cluster's identity provider. */
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/cli/client/client.h"
#include "src/cli/login/plugin.h"
#include "src/cli/output/output.h"

#define PROVIDER_CA_BYTES_MAX ((size_t)64 << 10)
#define PROVIDER_POLL_MS      100

/* The options whose values are stored unchanged. */
static const struct {
    const char *option, *field;
} provider_fields[] = {
    {"client-id", "clientID"},
    {"username-claim", "usernameClaim"},
    {"username-prefix", "usernamePrefix"},
    {"groups-claim", "groupsClaim"},
    {"groups-prefix", "groupsPrefix"},
    {"scopes", "scopes"},
};

static int read_provider_options(const struct cli_arguments *arguments, json_t *settings,
                                 struct error *error)
{
    const char *ca_file = cli_value(arguments, "ca-file");
    buf_auto_t pem = BUF_INIT, bundle = BUF_INIT;
    json_auto_t *required = json_object();
    for (size_t i = 0; i < ARRAY_LENGTH(provider_fields); i++) {
        const char *value = cli_value(arguments, provider_fields[i].option);
        if (value != NULL &&
            json_object_set_new(settings, provider_fields[i].field, json_string(value)) < 0)
            return error_set(error, ERROR_INVALID, "--%s must be UTF-8", provider_fields[i].option);
    }
    for (size_t i = 0; i < cli_values_count(arguments, "required-claim"); i++) {
        const char *pair = cli_value_at(arguments, "required-claim", i),
                   *equals = strchr(pair, '=');
        if (equals == NULL || json_object_setn_new(required, pair, (size_t)(equals - pair),
                                                   json_string(equals + 1)) < 0)
            return error_set(error, ERROR_INVALID, "--required-claim must be NAME=VALUE");
        json_object_set(settings, "requiredClaims", required);
    }
    if (ca_file == NULL)
        return 0;
    if (file_read(AT_FDCWD, ca_file, 0, PROVIDER_CA_BYTES_MAX, &pem, error) < 0)
        return -1;
    if (pem.size_bytes == 0)
        return error_set(error, ERROR_INVALID, "%s is empty", ca_file);
    base64_encode(bytes_of_buf(&pem), &bundle);
    return json_object_set_new(settings, "caBundle", json_string(buf_text(&bundle)));
}

/* Waits until the node has tried to fetch the keys, which it does with a timeout. */
static int show_provider(struct cli *cli, struct client *client, struct error *error)
{
    for (;; client_sleep(client, PROVIDER_POLL_MS)) {
        json_auto_t *provider = NULL;
        if (client_get(client, LOGIN_PATH, &provider, error) < 0)
            return -1;
        json_t *settings = json_object_get(provider, "settings");
        if (field_true(provider, "fetching"))
            continue;
        if (json_object_get(provider, "keys") == NULL)
            return error_set(error, ERROR_DENIED,
                             "only cluster administrators can see the identity provider");
        json_object_del(settings, "caBundle");
        if (settings == NULL)
            cli_print(cli, "The cluster has no identity provider.");
        else if (output_document(cli, settings, true, error) < 0)
            return -1;
        if (field_text(provider, "error")[0] != '\0')
            return error_set(error, ERROR_UNAVAILABLE,
                             "the node cannot fetch the provider's keys: %.400s",
                             field_text(provider, "error"));
        return 0;
    }
}

static int run_provider(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_auto_t *settings = json_object();
    const bool removes = cli_flag(arguments, "remove", false);
    const size_t count = cli_operands_count(arguments);
    if (read_provider_options(arguments, settings, &error) < 0)
        return cli_fail(cli, &error);
    if (count > 0 ? count > 1 || removes || cli_value(arguments, "client-id") == NULL
                  : json_object_size(settings) > 0)
        return cli_usage_error(cli, arguments,
                               "to set the provider, specify its issuer URL and --client-id");
    int result = cli_connect(cli, arguments, &client, &error);
    if (result == 0 && removes)
        result = client_delete(client, LOGIN_PATH, &error);
    if (result == 0 && count > 0) {
        json_object_set_new(settings, "issuerURL", json_string(cli_operand(arguments, 0)));
        result = client_call_json(client, "PUT", LOGIN_PATH, json_incref(settings), NULL, &error);
    }
    return result < 0 || show_provider(cli, client, &error) < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static const struct cli_option provider_options[] = {
    {.name = "client-id",
     .value = "ID",
     .help = "The public client that tokens must be issued for"},
    {.name = "username-claim", .value = "NAME", .help = "Claim with the user name (default: sub)"},
    {.name = "username-prefix",
     .value = "PREFIX",
     .help = "Prefix of user names, or - for none (default: ISSUER#, or none for email)"},
    {.name = "groups-claim", .value = "NAME", .help = "Claim with the user's groups"},
    {.name = "groups-prefix", .value = "PREFIX", .help = "Prefix of group names"},
    {.name = "required-claim",
     .value = "NAME=VALUE",
     .help = "Claim that every token must have",
     .repeatable = true},
    {.name = "scopes",
     .value = "SCOPES",
     .help = "Scopes that a login requests besides openid, separated by spaces"},
    {.name = "ca-file",
     .value = "FILE",
     .help = "The provider's certificate authority (default: the host's roots)"},
    {.name = "remove", .help = "Stop accepting the provider's tokens"},
    {.name = NULL},
};

const struct cli_command command_access_provider = {
    .name = "access provider",
    .synopsis = "[ISSUER_URL]",
    .summary = "Show or set the OpenID Connect provider for single sign-on",
    .description =
        "With a URL, replaces all settings. The provider's users have only the permissions that\n"
        "RoleBindings and ClusterRoleBindings grant to their names and groups.",
    .examples =
        "shoal access provider https://id.example.com --client-id shoal --groups-claim groups\n"
        "shoal kubeconfig --oidc > sso.kubeconfig",
    .options = provider_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_provider,
};
