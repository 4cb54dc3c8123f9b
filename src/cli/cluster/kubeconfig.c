/* shoal kubeconfig: generates a kubeconfig for shoal, kubectl and Kubernetes client libraries, and
 * merges it into an existing file. */
#include "src/cli/cluster/kubeconfig.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/yaml_writer.h"
#include "os/file.h"
#include "src/cli/client/kubeconfig_file.h"
#include "src/cli/client/resource.h"
#include "src/cli/cluster/access.h"
#include "src/cli/output/output.h"

/* The credential used when --access is not given. */
#define ACCESS_DEFAULT  "admin"
#define SHARED_NAME     KUBECONFIG_SHARED_CONTEXT
#define PORT_DEFAULT    "6443"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_@"

#define OPTION_ACCESS                                                                              \
    {.name = "access",                                                                             \
     .value = "NAME",                                                                              \
     .help = "Credential to use (default: " ACCESS_DEFAULT ", created if missing)"}
#define OPTION_DNS_NAME                                                                            \
    {.name = "dns-name",                                                                           \
     .value = "NAME[:PORT]",                                                                       \
     .help = "DNS name for the context \"" SHARED_NAME "\" (default: shoal.internal:" PORT_DEFAULT \
             ")"}

#define OPTION_OIDC                                                                                \
    {.name = "oidc", .help = "Log in through the identity provider instead of using a token"}

/* Gets a new token for the credential, creating the default credential if necessary. */
static int get_token(struct client *client, const char *name, json_t **ret_access,
                     struct error *error)
{
    buf_auto_t path = BUF_INIT;
    percent_append(&path, ACCESS_PATH "/", name != NULL ? name : ACCESS_DEFAULT);
    buf_append_text(&path, "/token");
    int result = client_call_json(client, "POST", buf_text(&path), NULL, ret_access, error);
    if (result == 0 || name != NULL || error->code != ERROR_NOT_FOUND)
        return result;
    *error = ERROR_INIT;
    return client_call_json(client, "POST", ACCESS_PATH,
                            json_pack("{s:s, s:s}", "name", ACCESS_DEFAULT, "role", "admin"),
                            ret_access, error);
}

struct file {
    json_t *clusters, *contexts;
    const char *authority, *cluster_id, *user, *namespace_name;
};

/* Adds a server to the kubeconfig. Takes ownership of `server`. */
static void add_server(struct file *file, const char *name, json_t *server, const char *tls_name)
{
    json_t *cluster =
        json_pack("{s:o, s:s}", "server", server, "certificate-authority-data", file->authority);
    json_t *context = json_pack("{s:s, s:s}", "cluster", name, "user", file->user);
    kubeconfig_set_cluster_id(cluster, file->cluster_id);
    if (tls_name != NULL)
        json_object_set_new(cluster, "tls-server-name", json_string(tls_name));
    if (file->namespace_name[0] != '\0')
        json_object_set_new(context, "namespace", json_string(file->namespace_name));
    json_array_append_new(file->clusters,
                          json_pack("{s:s, s:o}", "name", name, "cluster", cluster));
    json_array_append_new(file->contexts,
                          json_pack("{s:s, s:o}", "name", name, "context", context));
}

/* Returns a new reference to the kubeconfig, and takes ownership of `user`. If `dns_name` is NULL,
 * the shared context uses the API's floating address, or else the name that all certificates
 * contain. */
static json_t *compose(const json_t *access, json_t *user, const json_t *servers,
                       const char *dns_name)
{
    const char *common = field_text(servers, "commonName");
    const char *current = SHARED_NAME;
    struct file file = {.clusters = json_array(),
                        .contexts = json_array(),
                        .authority = field_text(servers, "certificateAuthorityData"),
                        .cluster_id = field_text(servers, "clusterId"),
                        .user = field_text(access, "name"),
                        .namespace_name = field_text(access, "namespace")};
    JSON_ARRAY_FOREACH (server, field_at(servers, "items")) {
        const char *name = field_text(server, "name");
        add_server(&file, name, json_sprintf("https://%s", field_text(server, "address")), NULL);
        if (field_true(server, "self"))
            current = name;
    }
    const char *floating = json_string_value(json_array_get(field_at(servers, "floating"), 0));
    const char *shared = dns_name != NULL ? dns_name : floating != NULL ? floating : common;
    if (floating != NULL)
        current = SHARED_NAME;
    add_server(
        &file, SHARED_NAME,
        json_sprintf("https://%s%s", shared, strchr(shared, ':') != NULL ? "" : ":" PORT_DEFAULT),
        dns_name != NULL ? common : NULL);
    return json_pack("{s:s, s:s, s:o, s:o, s:s, s:[{s:s, s:o}]}", "apiVersion", "v1", "kind",
                     "Config", "clusters", file.clusters, "contexts", file.contexts,
                     "current-context", current, "users", "name", file.user, "user", user);
}

/* Composes a kubeconfig that has no secret, and that every user of the provider can use. */
static int compose_for_provider(struct client *client, const json_t *servers, const char *dns_name,
                                json_t **ret_config, struct error *error)
{
    json_auto_t *response = NULL, *access = json_pack("{s:s}", "name", "oidc");
    if (client_get(client, LOGIN_PATH, &response, error) < 0)
        return -1;
    const json_t *settings = json_object_get(response, "settings");
    const struct login_provider provider = {
        field_text(settings, "issuerURL"), field_text(settings, "clientID"),
        field_text(settings, "scopes"), field_text(settings, "caBundle")};
    if (settings == NULL)
        return error_set(
            error, ERROR_NOT_FOUND,
            "--oidc needs a cluster administrator, and a provider from `shoal access provider`");
    *ret_config = compose(access, login_plugin_write(&provider), servers, dns_name);
    return 0;
}

/* Asks the cluster for a new token, unless `is_for_provider` is set. `ret_config` receives a new
 * reference. */
static int generate(struct cli *cli, const struct cli_arguments *arguments, bool is_for_provider,
                    json_t **ret_config, struct error *error)
{
    struct client *client = NULL;
    json_auto_t *access = NULL, *servers = NULL;
    int result = cli_connect(cli, arguments, &client, error);
    if (result == 0)
        result = client_get(client, "/shoal/v1/servers", &servers, error);
    if (result == 0 && json_array_size(field_at(servers, "items")) == 0)
        result = error_set(error, ERROR_UNAVAILABLE,
                           "no node serves the Kubernetes API: all run with --api-port none");
    if (result == 0 && is_for_provider)
        return compose_for_provider(client, servers, cli_value(arguments, "dns-name"), ret_config,
                                    error);
    if (result == 0)
        result = get_token(client, cli_value(arguments, "access"), &access, error);
    if (result == 0) {
        *ret_config = compose(access, json_pack("{s:s}", "token", field_text(access, "token")),
                              servers, cli_value(arguments, "dns-name"));
        fprintf(cli->io.err,
                "Credential %s (%s) expires %s. To revoke it now: shoal access revoke %s\n",
                field_text(access, "name"), field_text(access, "role"),
                field_text(access, "expires"), field_text(access, "name"));
    }
    return result;
}

static int run_kubeconfig(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    json_auto_t *config = NULL;
    const bool is_for_provider = cli_flag(arguments, "oidc", false);
    if (is_for_provider && cli_value(arguments, "access") != NULL)
        return cli_usage_error(cli, arguments, "--oidc cannot be combined with --access");
    if (generate(cli, arguments, is_for_provider, &config, &error) < 0 ||
        output_document(cli, config, true, &error) < 0)
        return cli_fail(cli, &error);
    return CLI_OK;
}

static const struct cli_option options[] = {
    OPTION_ACCESS, OPTION_OIDC, OPTION_DNS_NAME, {.name = NULL}};

const struct cli_command command_kubeconfig = {
    .name = "kubeconfig",
    .synopsis = "",
    .summary = "Print a kubeconfig file for shoal and kubectl",
    .description =
        "The file has a new token and one context per node, named after the node. Any node serves\n"
        "the whole cluster. The context \"" SHARED_NAME
        "\" uses a DNS name with the addresses of several nodes,\n"
        "which clients try in turn. If the API has a floating address, that context uses it and "
        "is\n"
        "the current one.",
    .examples = "(umask 077; shoal kubeconfig > shoal.kubeconfig)\n"
                "export KUBECONFIG=$PWD/shoal.kubeconfig\n"
                "kubectl get pods; kubectl --context host2 get pods",
    .options = options,
    .remote = true,
    .run = run_kubeconfig,
};

/* ---- kubeconfig merge */

static int read_input(struct cli *cli, const char *file, json_t **ret_config, struct error *error)
{
    buf_auto_t text = {.limit_bytes = KUBECONFIG_BYTES_MAX};
    char piece[4096];
    int result = 0;
    if (!string_equal(file, "-"))
        result = file_read(AT_FDCWD, file, 0, KUBECONFIG_BYTES_MAX, &text, error);
    else
        for (size_t size_bytes;
             !text.overflowed && (size_bytes = fread(piece, 1, sizeof(piece), cli->io.in)) > 0;)
            buf_append(&text, piece, size_bytes);
    if (result == 0)
        result = kubeconfig_parse(&text, ret_config, error);
    return result;
}

bool kubeconfig_name_is_valid(const char *name)
{
    return name[0] != '\0' && name[strspn(name, NAME_CHARACTERS)] == '\0';
}

int kubeconfig_find_destination(struct cli *cli, const char *into, struct buf *path)
{
    char resolved[PATH_MAX];
    buf_auto_t paths = BUF_INIT;
    if (into != NULL) {
        buf_append_text(path, into);
    } else if (cli_default_kubeconfig(cli, &paths)) {
        const char *first = buf_text(&paths) + strspn(buf_text(&paths), ":");
        buf_append(path, first, strcspn(first, ":"));
    }
    if (path->size_bytes == 0)
        return -1;
    const char *slash = strrchr(buf_text(path), '/');
    if (realpath(buf_text(path), resolved) != NULL) {
        buf_clear(path);
        buf_append_text(path, resolved);
    } else if (slash != NULL) {
        TEXT_FORMAT(resolved, "%.*s", (int)(slash - buf_text(path)), buf_text(path));
        (void)mkdir(resolved, 0700);
    }
    return 0;
}

/* Writes the merged kubeconfig to `fd`. */
static int write_merged(const char *path, const struct kubeconfig_change *change, int fd,
                        struct error *error)
{
    buf_auto_t text = BUF_INIT;
    json_auto_t *config = NULL;
    int result = kubeconfig_read(path, &config, error);
    if (result == 0 && change->only_selects)
        json_object_set_new(config, "current-context", json_string(change->name));
    else if (result == 0 && change->is_temporary)
        result = kubeconfig_merge_temporary(config, change->added, change->name, error);
    else if (result == 0)
        result = kubeconfig_merge(config, change->added, change->name, change->replace, error);
    if (result == 0 && change->ssh_hosts != NULL)
        kubeconfig_set_ssh_hosts(config, change->name, change->ssh_hosts);
    if (result == 0)
        result = model_yaml_write(config, &text, error);
    if (result == 0 && (fd_write_all(fd, text.data, text.size_bytes) < 0 || fsync(fd) < 0))
        result = error_set_errno(error, errno, "cannot write %s", path);
    return result;
}

/* kubectl holds PATH.lock while it changes a file. Writing the new content to that file and
 * renaming it both replaces the kubeconfig atomically and releases the lock. */
int kubeconfig_merge_file(const char *path, const struct kubeconfig_change *change,
                          struct error *error)
{
    buf_auto_t lock = BUF_INIT;
    struct stat old;
    bool exists = stat(path, &old) == 0;
    if (exists && !S_ISREG(old.st_mode))
        return error_set(error, ERROR_INVALID, "%s is not a regular file", path);
    buf_printf(&lock, "%s.lock", path);
    fd_auto_t fd = open(buf_text(&lock), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int result = fd < 0 ? error_set_errno(error, errno, "cannot create %s", buf_text(&lock))
                        : write_merged(path, change, fd, error);
    /* Under sudo, the user would lose access to their own file. */
    if (result == 0 && exists && geteuid() == 0 && fchown(fd, old.st_uid, old.st_gid) < 0)
        result = error_set_errno(error, errno, "cannot keep the owner of %s", path);
    if (result == 0 && rename(buf_text(&lock), path) < 0)
        result = error_set_errno(error, errno, "cannot replace %s", path);
    if (result < 0 && fd >= 0)
        (void)unlink(buf_text(&lock));
    return result;
}

int cli_set_temporary_context(struct cli *cli, const char *path, const char *name,
                              const struct buf *text, struct error *error)
{
    buf_auto_t file = BUF_INIT;
    json_auto_t *added = NULL;
    if (text == NULL && access(path, F_OK) < 0)
        return 0;
    if (text != NULL && kubeconfig_parse(text, &added, error) < 0)
        return -1;
    if (added != NULL)
        json_object_set_new(added, "current-context", json_string(SHARED_NAME));
    (void)kubeconfig_find_destination(cli, path, &file);
    const struct kubeconfig_change change = {.name = name, .added = added, .is_temporary = true};
    return kubeconfig_merge_file(buf_text(&file), &change, error);
}

static int run_merge(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    json_auto_t *added = NULL;
    const char *name =
        cli_value(arguments, "name") != NULL ? cli_value(arguments, "name") : SHARED_NAME;
    bool has_file = cli_operands_count(arguments) > 0;
    if (cli_operands_count(arguments) > 1)
        return cli_usage_error(cli, arguments, "specify at most one file");
    if (has_file &&
        (cli_value(arguments, "access") != NULL || cli_value(arguments, "dns-name") != NULL))
        return cli_usage_error(cli, arguments, "--access and --dns-name do not apply to a file");
    if (has_file && cli_value(arguments, "kubeconfig") != NULL)
        return cli_usage_error(cli, arguments, "name the file to change with --into");
    if (!kubeconfig_name_is_valid(name))
        return cli_usage_error(cli, arguments, "--name may contain only letters, digits and .-_@");
    int result = kubeconfig_find_destination(cli, cli_value(arguments, "into"), &path);
    if (result < 0)
        error_set(&error, ERROR_INVALID, "$HOME is not set; name the file with --into");
    else
        result = has_file ? read_input(cli, cli_operand(arguments, 0), &added, &error)
                          : generate(cli, arguments, false, &added, &error);
    const struct kubeconfig_change change = {
        .name = name, .added = added, .replace = cli_flag(arguments, "replace", false)};
    if (result == 0)
        result = kubeconfig_merge_file(buf_text(&path), &change, &error);
    if (result == 0)
        fprintf(cli->io.out, "The current context of %s is now \"%s\".\n", buf_text(&path), name);
    return result == 0 ? CLI_OK : cli_fail(cli, &error);
}

static const struct cli_option merge_options[] = {
    {.name = "name", .value = "NAME", .help = "Name of the context (default: " SHARED_NAME ")"},
    {.name = "into",
     .value = "FILE",
     .help = "File to change (default: the first of $KUBECONFIG, or ~/.kube/config)"},
    {.name = "replace",
     .help = "Accept a new certificate authority, or replace another cluster of that name"},
    OPTION_ACCESS,
    OPTION_DNS_NAME,
    {.name = NULL},
};

const struct cli_command command_kubeconfig_merge = {
    .name = "kubeconfig merge",
    .synopsis = "[FILE]",
    .summary = "Add a cluster to your kubeconfig file",
    .description =
        "Reads the output of `shoal kubeconfig` from FILE, or from stdin if FILE is -. Without\n"
        "FILE, asks the cluster for a new token. Adds the context NAME, makes it the current\n"
        "one, and adds a context NAME/NODE for each node. Other entries are kept; comments are\n"
        "not.",
    .examples = "ssh host1 sudo shoal kubeconfig | shoal kubeconfig merge -\n"
                "shoal kubeconfig merge alice.kubeconfig --name staging",
    .options = merge_options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .run = run_merge,
};
