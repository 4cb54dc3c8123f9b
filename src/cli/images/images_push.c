/* shoal image push: reads an image from the agent and uploads it to a registry, from this host
 * and with this user's credentials. */
#include <errno.h>

#include "model/units/display.h"
#include "os/file.h"
#include "src/cli/images/images.h"

#define PASSWORD_BYTES_MAX 16384 /* Some registries take a JSON key file as the password. */

struct pushing {
    struct images_scope scope;
    const char *image;
    int fd; /* Receives the current blob. */
    uint64_t received_bytes;
    int errnum;
};

static bool on_blob(void *context, struct bytes data)
{
    struct pushing *pushing = context;
    if (fd_write_all(pushing->fd, data.data, data.size_bytes) < 0)
        pushing->errnum = errno;
    pushing->received_bytes += data.size_bytes;
    return pushing->errnum == 0;
}

static int write_blob(void *context, const char *digest, uint64_t size_bytes, int fd,
                      struct error *error)
{
    struct pushing *pushing = context;
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX];
    buf_auto_t path = BUF_INIT;
    fprintf(pushing->scope.cli->io.err, "Pushing %.19s (%s)\n", digest,
            model_amount_bytes(size_bytes, size));
    pushing->fd = fd;
    pushing->received_bytes = 0;
    images_blob_path(&pushing->scope, pushing->image, digest, size_bytes, &path);
    const struct client_request request = {
        .method = "GET", .path = buf_text(&path), .on_body = on_blob, .context = pushing};
    int result = client_call(pushing->scope.client, &request, NULL, error);
    if (result == 0 && pushing->errnum != 0)
        return error_set_errno(error, pushing->errnum, "cannot write to $TMPDIR");
    if (result == 0 && pushing->received_bytes != size_bytes)
        return error_set(error, ERROR_UNAVAILABLE, "the agent sent only part of %s", digest);
    return result;
}

/* Returns the credentials as an entry of Docker's config.json. */
static int read_login(struct cli *cli, const char *user, json_t **ret_login, struct error *error)
{
    char password[PASSWORD_BYTES_MAX];
    size_t size_bytes = fread(password, 1, sizeof(password), cli->io.in);
    bool fits = size_bytes < sizeof(password);
    while (size_bytes > 0 && (password[size_bytes - 1] == '\n' || password[size_bytes - 1] == '\r'))
        size_bytes--;
    *ret_login = fits && size_bytes > 0
                     ? json_pack("{s:s, s:s%}", "username", user, "password", password, size_bytes)
                     : NULL;
    return *ret_login != NULL ? 0 : error_set(error, ERROR_INVALID, "stdin has no valid password");
}

static const char *find_docker_config(const struct cli *cli, struct buf *path)
{
    const char *directory = cli->io.environment("DOCKER_CONFIG");
    const char *home = cli->io.environment("HOME");
    if (directory != NULL)
        buf_printf(path, "%s/config.json", directory);
    else if (home != NULL)
        buf_printf(path, "%s/.docker/config.json", home);
    return path->size_bytes > 0 ? buf_text(path) : NULL;
}

static int push(struct pushing *pushing, const char *destination, json_t *login,
                struct error *error)
{
    const struct cli *cli = pushing->scope.cli;
    const char *temporary_dir = cli->io.environment("TMPDIR");
    struct buf manifest = BUF_INIT, path = BUF_INIT, digest = BUF_INIT;
    if (images_get_manifest(&pushing->scope, pushing->image, &manifest, error) < 0)
        return -1;
    const struct cli_push options = {
        .reference = destination,
        .manifest = {manifest.data, manifest.size_bytes},
        .docker_config_file = find_docker_config(cli, &path),
        .login = login,
        .temporary_dir = temporary_dir != NULL ? temporary_dir : "/var/tmp",
        .context = pushing,
        .write_blob = write_blob,
    };
    int result = cli->program->image_push(&options, &digest, error);
    if (result == 0)
        fprintf(cli->io.out, "%s@%s\n", destination, buf_text(&digest));
    buf_fini(&manifest);
    buf_fini(&digest);
    buf_fini(&path);
    return result;
}

static int run_push(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    json_auto_t *login = NULL;
    const char *user = cli_value(arguments, "username");
    size_t count = cli_operands_count(arguments);
    if (count < 1 || count > 2)
        return cli_usage_error(cli, arguments, "specify an image and at most one destination");
    if ((user != NULL) != cli_flag(arguments, "password-stdin", false))
        return cli_usage_error(cli, arguments, "use --username and --password-stdin together");
    struct pushing pushing = {.image = cli_operand(arguments, 0)};
    int result = user != NULL ? read_login(cli, user, &login, &error) : 0;
    if (result == 0)
        result = images_scope_open(cli, arguments, "post", &pushing.scope, &error);
    if (result == 0)
        result = push(&pushing, cli_operand(arguments, count - 1), login, &error);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static const struct cli_option push_options[] = {
    IMAGES_OPTION_NAMESPACE,
    {.name = "username", .letter = 'u', .value = "NAME", .help = "User name for the registry"},
    {.name = "password-stdin", .help = "Read that user's password from stdin"},
    {.name = NULL},
};

const struct cli_command command_image_push = {
    .name = "image push",
    .synopsis = "IMAGE [DESTINATION]",
    .summary = "Push an image to a registry",
    .description =
        "Uploads the image from this host, under its own name or as DESTINATION, and prints\n"
        "its digest. Without --username, uses the credentials in /etc/shoal/registries.yaml\n"
        "or ~/.docker/config.json. Each layer passes through a file in $TMPDIR or /var/tmp.",
    .examples = "shoal image push web:1 registry.lan/shop/web:1\n"
                "shoal image push registry.lan/shop/web:1 -u ci --password-stdin <password.txt",
    .options = push_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_push,
};
