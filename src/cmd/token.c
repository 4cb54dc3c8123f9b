/* shoal token: prints a join token. */
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/array.h"
#include "base/buf.h"
#include "seal/random.h"
#include "src/cmd/cmd_internal.h"
#include "transport/token_file.h"

#define TTL_DEFAULT_S (24 * 3600)
/* Maximum token lifetime. A longer-lived token would in effect be a key that is never rotated. */
#define TTL_MAX_S (366 * 24 * 3600)

static const struct cli_option options[] = {
    {.name = "data-dir",
     .value = "DIR",
     .help = "Data directory of the local agent (default: " AGENT_DATA_DIR_DEFAULT ")"},
    {.name = "ttl",
     .value = "DURATION",
     .help = "Lifetime of the token, such as 90s, 15m or 7d (default: 24h)"},
    {.name = NULL},
};

static int parse_ttl(const char *text, uint64_t *ret_ttl_s, struct error *error)
{
    static const struct {
        char unit;
        uint64_t seconds;
    } units[] = {{'s', 1}, {'m', 60}, {'h', 3600}, {'d', 86400}};
    char *close_stream = NULL;
    unsigned long long count =
        text[0] >= '0' && text[0] <= '9' ? strtoull(text, &close_stream, 10) : 0;
    for (size_t i = 0; close_stream != NULL && i < ARRAY_LENGTH(units); i++)
        if (close_stream[0] == units[i].unit && close_stream[1] == '\0' && count >= 1 &&
            count <= TTL_MAX_S / units[i].seconds) {
            *ret_ttl_s = count * units[i].seconds;
            return 0;
        }
    return error_set(
        error, ERROR_INVALID,
        "invalid --ttl '%.40s': expected a whole number followed by s, m, h or d, at most 366d",
        text);
}

static int read_key(const char *path, const char *data_dir, struct seal_cluster *ret_cluster,
                    struct error *error)
{
    if (access(path, R_OK) == 0)
        return net_key_file_read(path, ret_cluster, error);
    if (access(data_dir, X_OK) != 0 && access(data_dir, F_OK) == 0)
        return error_set(error, ERROR_DENIED, "reading the key in %s requires root: use sudo",
                         data_dir);
    return error_set(error, ERROR_NOT_FOUND,
                     "no agent has run here yet (%s does not exist): start `shoal agent` first, or "
                     "pass its --data-dir",
                     path);
}

static int run_token(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct seal_cluster cluster;
    char text[SEAL_TOKEN_TEXT_BYTES_MAX];
    buf_auto_t path = BUF_INIT;
    uint64_t ttl_s = TTL_DEFAULT_S;
    const char *data_dir = cli_value(arguments, "data-dir");
    const char *ttl = cli_value(arguments, "ttl");
    if (data_dir == NULL)
        data_dir = AGENT_DATA_DIR_DEFAULT;
    buf_printf(&path, "%s/key", data_dir);
    int result = seal_init(&error);
    if (result == 0 && ttl != NULL)
        result = parse_ttl(ttl, &ttl_s, &error);
    if (result == 0)
        result = read_key(buf_text(&path), data_dir, &cluster, &error);
    if (result < 0)
        return cli_fail(cli, &error);
    seal_token_format(&cluster, (uint64_t)time(NULL) + ttl_s, text);
    seal_cluster_fini(&cluster);
    cli_print(cli, text);
    return CLI_OK;
}

const struct cli_command command_token = {
    .name = "token",
    .synopsis = "",
    .summary = "Print a token for joining the cluster",
    .description =
        "The token lets a node join until it expires, according to each node's own clock. It "
        "is\n"
        "not a credential for the API, but a node that has joined is fully trusted. `shoal key\n"
        "rotate` invalidates it. Store it in a file that only root can read.",
    .examples =
        "umask 077; shoal token > token   # then: shoal agent --join ... --token-file token\n"
        "shoal token --ttl 15m            # for a node that joins right away",
    .options = options,
    .run = run_token,
};
