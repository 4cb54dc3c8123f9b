#include "src/cli/confirm.h"

#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/text.h"
#include "model/object/harm.h"
#include "src/cli/arguments.h"
#include "src/cli/client/client.h"
#include "src/cli/output/output.h"

int confirm_ask(struct cli *cli, const char *question, const char *flag, struct error *error)
{
    char line[64] = "";
    (void)fflush(cli->io.out);
    if (!cli->io.in_terminal) {
        if (cli->target != NULL)
            cli_announce_cluster(cli);
        return error_set(error, ERROR_DENIED,
                         "not confirmed, because there is no terminal to ask on; add %s", flag);
    }
    if (cli->target != NULL)
        fprintf(cli->io.err, "Cluster %s: ", cli_cluster_name(cli));
    fprintf(cli->io.err, "%s [y/N] ", question);
    (void)fflush(cli->io.err);
    if (fgets(line, sizeof(line), cli->io.in) == NULL)
        fputc('\n', cli->io.err);
    line[strcspn(line, "\r\n")] = '\0';
    if (strcasecmp(line, "y") == 0 || strcasecmp(line, "yes") == 0)
        return 0;
    return error_set(error, ERROR_DENIED, "not confirmed");
}

static int ask_user(struct cli *cli, struct error *error)
{
    return confirm_ask(cli, "Continue?", "--yes to continue anyway", error);
}

int cli_confirm(struct cli *cli, const struct cli_arguments *arguments, struct error *error)
{
    return cli_flag(arguments, "yes", false) ? 0 : ask_user(cli, error);
}

static bool is_harm(const char *warning)
{
    static const char *const codes[] = {MODEL_HARMS};
    for (size_t i = 0; i < ARRAY_LENGTH(codes); i++)
        if (string_has_prefix(warning, codes[i]))
            return true;
    return false;
}

/* Asks about each warning only once, although a command may try a request before it sends it. */
static int ask_about_warnings(void *context, const struct client_response *response,
                              struct error *error)
{
    struct cli *cli = context;
    json_auto_t *shown = json_object();
    size_t harms_count = 0;
    output_progress_end(cli);
    for (size_t i = 0; i < response->warnings_count; i++)
        harms_count += is_harm(response->warnings[i]);
    for (size_t i = 0; i < response->warnings_count; i++) {
        const char *warning = response->warnings[i];
        /* The agent omits warnings if there are too many. */
        if ((is_harm(warning) || harms_count == 0) && !output_warning_is_settled(cli, warning)) {
            output_warning(cli, warning);
            json_object_set_new_nocheck(shown, warning, json_true());
        }
    }
    int result = json_object_size(shown) > 0 ? ask_user(cli, error) : 0;
    if (result == 0)
        json_object_update(cli->confirmed, shown);
    return result;
}

void confirm_requests(struct cli *cli, const struct cli_arguments *arguments)
{
    if (!arguments_accepts(arguments, "yes") || cli_flag(arguments, "yes", false) ||
        (arguments_accepts(arguments, "dry-run") && cli_flag(arguments, "dry-run", false)))
        return;
    if (cli->confirmed == NULL)
        cli->confirmed = json_object();
    client_on_harm(cli->client, ask_about_warnings, cli);
}

bool confirm_is_active(const struct cli *cli)
{
    return cli->confirmed != NULL;
}
