/* shoal login: logs in through the identity provider, for a person or as kubectl's plugin. */
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/client.h"
#include "src/cli/login/id_token.h"
#include "src/cli/output/output.h"

static const char *plugin_value(const struct cli_arguments *arguments, const char *name)
{
    return cli_value(arguments, name) != NULL ? cli_value(arguments, name) : "";
}

static int print_exec_credential(struct cli *cli, const struct cli_arguments *arguments,
                                 struct error *error)
{
    const struct login_provider provider = {
        plugin_value(arguments, "issuer-url"), plugin_value(arguments, "client-id"),
        plugin_value(arguments, "scopes"), plugin_value(arguments, "ca-data")};
    buf_auto_t token = BUF_INIT;
    if (id_token_get(cli, &provider, false, &token, error) < 0)
        return -1;
    json_auto_t *credential =
        json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", LOGIN_API_VERSION, "kind", "ExecCredential",
                  "status", "token", buf_text(&token));
    field_set_time(json_object_get(credential, "status"), "expirationTimestamp",
                   id_token_end(buf_text(&token)));
    return output_document(cli, credential, false, error);
}

/* Shows the user as the cluster sees it, which proves that it accepts the token. */
static int log_in_and_report(struct cli *cli, const struct cli_arguments *arguments,
                             struct error *error)
{
    struct client *client = NULL;
    json_auto_t *review = NULL;
    buf_auto_t line = BUF_INIT, plain = BUF_INIT;
    const char *separator = ", in the groups ";
    if (cli_log_in(cli, error) < 0 || cli_connect(cli, arguments, &client, error) < 0 ||
        client_call_json(client, "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews",
                         json_object(), &review, error) < 0)
        return -1;
    buf_printf(&line, "Logged in as %s", field_text(review, "status.userInfo.username"));
    JSON_ARRAY_FOREACH (group, field_at(review, "status.userInfo.groups")) {
        buf_printf(&line, "%s%s", separator, json_text(group));
        separator = ", ";
    }
    output_plain(&plain, buf_text(&line));
    cli_print(cli, buf_text(&plain));
    return 0;
}

static int run_login(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    const int result = plugin_value(arguments, "issuer-url")[0] != '\0'
                           ? print_exec_credential(cli, arguments, &error)
                           : log_in_and_report(cli, arguments, &error);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static const struct cli_option login_options[] = {
    {.name = "issuer-url",
     .value = "URL",
     .help = "For kubectl: print an ExecCredential from this provider"},
    {.name = "client-id", .value = "ID", .help = "For kubectl: the client at that provider"},
    {.name = "scopes", .value = "SCOPES", .help = "For kubectl: the scopes to request"},
    {.name = "ca-data",
     .value = "BASE64",
     .help = "For kubectl: the provider's certificate authority"},
    {.name = NULL},
};

const struct cli_command command_login = {
    .name = "login",
    .synopsis = "",
    .summary = "Log in through the cluster's identity provider",
    .description =
        "Needs a context from `shoal kubeconfig --oidc`. Prints a URL to open in a browser, and "
        "saves\n"
        "the tokens in ~/.kube/cache/shoal. Both shoal and kubectl then use and refresh them.",
    .examples = "shoal kubeconfig merge sso.kubeconfig; shoal login",
    .options = login_options,
    .remote = true,
    .run = run_login,
};
