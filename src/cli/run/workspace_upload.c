/* Sends a directory to a workspace: selects the files, records them, and uploads them as an
 * image. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "dockerfile/ignore.h"
#include "model/object/workspace.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/client/resource.h"
#include "src/cli/download/file_kinds.h"
#include "src/cli/download/homes.h"
#include "src/cli/download/path_set.h"
#include "src/cli/images/upload.h"
#include "src/cli/output/output.h"
#include "src/cli/run/gitignore.h"
#include "src/cli/run/result_merge.h"
#include "src/cli/run/workspace.h"
#include "tar/members.h"

#define NAMES_SHOWN_MAX 20

struct names {
    struct buf text;
    size_t count;
};

struct selection {
    const char *root;
    struct path_set *env_files;
    struct gitignore *ignore;
    int dir_fd;
    json_t *sent;
    struct names ignored, dangling;
};

static bool is_within(const char *path, const char *directory)
{
    return string_has_prefix(path, directory) &&
           (string_equal(directory, "/") || strcspn(path + strlen(directory), "/") == 0);
}

/* These have the host's credentials, or files that root runs or obeys. Other subdirectories of
 * them, such as /etc/app, can be projects. */
static bool has_system_directory(const char *directory)
{
    static const char *const paths[] = {"/boot",          "/etc",      "/etc/cron.d",
                                        "/etc/shoal",     "/etc/ssh",  "/etc/systemd/system",
                                        "/run",           "/usr/bin",  "/usr/lib",
                                        "/usr/local/bin", "/usr/sbin", "/var/lib/shoal",
                                        "/var/lib",       "/var/spool"};
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++) {
        MEM_AUTO char *real = realpath(paths[i], NULL);
        if (real != NULL && is_within(real, directory))
            return true;
    }
    return false;
}

int workspace_check_directory(const struct cli *cli, const char *directory, struct error *error)
{
    json_auto_t *homes = homes_list(cli->io.environment("HOME"));
    MEM_AUTO char *real = realpath(directory, NULL);
    JSON_ARRAY_FOREACH (home, homes)
        if (real != NULL && is_within(json_text(home), real))
            return error_set(error, ERROR_INVALID,
                             "%s is or contains a home directory, which has private keys and "
                             "settings; use a project's directory",
                             real);
    if (real != NULL && has_system_directory(real))
        return error_set(error, ERROR_INVALID,
                         "%s is or contains a system directory, which has the host's credentials "
                         "or programs; use a project's directory",
                         real);
    return 0;
}

static void add_name(struct names *names, const char *path, bool is_directory)
{
    if (++names->count > NAMES_SHOWN_MAX)
        return;
    buf_append_text(&names->text, names->count > 1 ? ", " : "");
    output_plain(&names->text, path);
    buf_append_text(&names->text, is_directory ? "/" : "");
}

static void print_names(const struct cli *cli, const char *heading, struct names *names)
{
    if (names->count > NAMES_SHOWN_MAX)
        buf_printf(&names->text, " and %zu more", names->count - NAMES_SHOWN_MAX);
    if (names->count > 0)
        fprintf(cli->io.err, "%s: %s\n", heading, buf_text(&names->text));
    buf_fini(&names->text);
}

/* Also returns true for a link on the way to such a file. */
static bool is_env_file(const struct selection *selection, const char *path)
{
    buf_auto_t absolute = BUF_INIT;
    buf_printf(&absolute, "%s/%s", selection->root, path);
    return path_set_has(selection->env_files, buf_text(&absolute));
}

/* A file is recorded before it is sent. If it changes in between, the record has the older version,
 * so a result cannot replace the newer one. */
static int select_file(void *user, const char *path, bool is_directory, struct error *error)
{
    struct selection *selection = user;
    char to[PATH_MAX] = "";
    if (string_equal(path, MODEL_WORKSPACE_STATE) || strstr(path, FILE_PARTIAL_PREFIX) != NULL)
        return 1;
    const int verdict = gitignore_check(selection->ignore, path, is_directory, error);
    if (verdict == 1)
        add_name(&selection->ignored, path, is_directory);
    if (verdict != 0 || is_directory)
        return verdict;
    if (readlinkat(selection->dir_fd, path, to, sizeof(to) - 1) > 0 &&
        !tar_link_stays_inside(path, to))
        add_name(&selection->dangling, path, false);
    return selection->sent != NULL ? results_record_sent(selection->sent, selection->dir_fd, path,
                                                         is_env_file(selection, path), error)
                                   : 0;
}

/* A path is relative to the current directory, and may belong to another upload. */
static int add_includes(const struct cli_arguments *arguments, const char *root,
                        struct gitignore *ignore, struct error *error)
{
    MEM_AUTO char *here = realpath(".", NULL);
    for (size_t i = 0; i < cli_values_count(arguments, "include"); i++) {
        const char *given = cli_value_at(arguments, "include", i);
        buf_auto_t whole = BUF_INIT;
        if (here == NULL || lstat(given, &(struct stat){0}) < 0)
            return error_set_errno(error, errno, "--include %s", given);
        buf_printf(&whole, "%s/%s", given[0] == '/' ? "" : here, given);
        MEM_AUTO char *clean = MEM_NEW_ARRAY(char, whole.size_bytes + 2);
        clean[0] = '/';
        (void)dockerfile_clean_path(buf_text(&whole), whole.size_bytes, clean + 1);
        if (is_within(clean, root))
            gitignore_include(ignore, clean + strlen(root) + (clean[strlen(root)] == '/'));
    }
    return 0;
}

int workspace_upload(struct cli *cli, const struct cli_arguments *arguments, struct client *client,
                     const char *path, json_t *sent, struct buf *reference, struct error *error)
{
    buf_auto_t name = BUF_INIT;
    MEM_AUTO char *root = realpath(path, NULL);
    if (root == NULL)
        return error_set_errno(error, errno, "%s", path);
    /* Each directory has its own tag, so that it is compared with its own last upload. A Job names
     * the digest, and the image is collected once neither the tag nor an unfinished Job does. */
    const char *base = strrchr(root, '/');
    buf_printf(&name, MODEL_WORKSPACE_IMAGE "-%08x", (unsigned)hash64_string(base, 0));
    fd_auto_t dir_fd = directory_open_path(root);
    struct selection selection = {
        .root = root, .env_files = path_set_new(), .dir_fd = dir_fd, .sent = sent};
    for (size_t i = 0; i < cli_values_count(arguments, "env-file"); i++)
        path_set_add(selection.env_files, "", cli_value_at(arguments, "env-file", i));
    const struct images_scope scope = {cli, client, resource_namespace(arguments)};
    const struct upload_request request = {
        .path = path, .name = buf_text(&name), .filter = select_file, .user = &selection};
    selection.ignore = gitignore_new(root, error);
    const bool is_sent = selection.ignore != NULL &&
                         add_includes(arguments, root, selection.ignore, error) == 0 &&
                         images_upload(&scope, &request, reference, error) == 0;
    gitignore_free(selection.ignore);
    path_set_free(selection.env_files);
    print_names(cli, "Not sent, because Git ignores them (--include PATH sends one)",
                &selection.ignored);
    print_names(cli, "Warning: the targets of these links are outside, and were not sent",
                &selection.dangling);
    return is_sent ? 0 : -1;
}
