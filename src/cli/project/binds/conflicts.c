#include "src/cli/project/binds/conflicts.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/download/partial.h"
#include "src/cli/output/output.h"
#include "src/cli/project/binds/copy_review.h"
#include "src/cli/project/binds/ignored.h"
#include "src/cli/project/binds/mounts.h"
#include "src/cli/run/result_merge.h"
#include "src/cli/run/suggested_commands.h"
#include "src/cli/volumes/volume_read.h"

#define CONFLICTS_SHOWN_MAX 5 /* Each takes a request to confirm, and three lines. */
#define NAMES_SHOWN_MAX     10

/* ---- Mounts */

/* Returns a new {"service", "source", "isFile", "claim", "subPath"}, or NULL unless the mount sends
 * local files to a PVC. */
static json_t *describe_mount(const struct up_service *service, const char *target)
{
    const json_t *workload = service->compose->workload;
    const json_t *entry = json_object_get(service->compose->local_mounts, target);
    const char *claim =
        field_text(mounts_volume_at(workload, target), "persistentVolumeClaim.claimName");
    if (service->stage == UP_SKIPPED || claim[0] == '\0' || field_true(entry, "isMissing"))
        return NULL;
    return json_pack("{s:s, s:s, s:b, s:s, s:s}", "service", service->compose->name, "source",
                     field_text(entry, "source"), "isFile", field_true(entry, "isFile"), "claim",
                     claim, "subPath", field_text(mounts_at(workload, target), "subPath"));
}

static void add_mounts(const struct up_service *service, bool with_empty, json_t *mounts)
{
    JSON_OBJECT_FOREACH (target, entry, service->compose->local_mounts) {
        json_auto_t *mount = describe_mount(service, target);
        if ((with_empty || field_true(entry, "hasFiles")) &&
            field_find(mounts, "source", field_text(mount, "source")) == NULL)
            json_array_append(mounts, mount);
    }
}

void conflicts_list_mounts(const struct up *up, json_t *mounts)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (project_kind(up->services[i].compose->workload)->has_rollouts)
            add_mounts(&up->services[i], false, mounts);
}

/* One mount, with its volume's index and its local files. For a single file, those are the files of
 * its directory. */
struct comparison {
    const struct project *project;
    const json_t *mount;
    struct volume_source volume;
    json_t *volume_index;
    struct buf root; /* The directory: absolute, without links, and with a final "/". */
    int root_fd;
    struct gitignore *ignore; /* Of the project. NULL until it is needed. */
};

static void print_unchecked(const struct comparison *comparison, const struct error *error)
{
    project_print_unchecked(comparison->project,
                            cli_keep(comparison->project->cli, "which files volume %s has: %s",
                                     comparison->volume.pvc, error->message));
}

/* Returns false if the volume cannot be read. It then has an empty index. */
static bool comparison_init(struct comparison *comparison, const struct project *project,
                            const json_t *mount)
{
    struct error error = ERROR_INIT;
    const char *source = field_text(mount, "source");
    MEM_AUTO char *directory =
        field_true(mount, "isFile") ? path_directory(source) : mem_strdup(source);
    MEM_AUTO char *real = realpath(directory, NULL);
    *comparison = (struct comparison){
        .project = project,
        .mount = mount,
        .volume = {project->client, project->namespace_name, field_text(mount, "claim")},
        .root_fd = directory_open_path(directory)};
    buf_printf(&comparison->root, "%s/", real != NULL ? real : directory);
    if (volume_read_index(&comparison->volume, &comparison->volume_index, &error) == 0 ||
        volume_read_is_unused(&error))
        return true;
    print_unchecked(comparison, &error);
    return false;
}

static void comparison_fini(struct comparison *comparison)
{
    json_decref(comparison->volume_index);
    buf_fini(&comparison->root);
    fd_close(comparison->root_fd);
    gitignore_free(comparison->ignore);
}

/* Returns the path below `root` for one in the index, or NULL if the mount does not have it. */
static const char *local_path_of(const struct comparison *comparison, const char *remote)
{
    const char *sub_path = field_text(comparison->mount, "subPath");
    const size_t length = strlen(sub_path);
    if (field_true(comparison->mount, "isFile"))
        return string_equal(remote, sub_path)
                   ? path_last_name(field_text(comparison->mount, "source"))
                   : NULL;
    if (!destination_path_is_plain(remote) ||
        (length > 0 && (!string_has_prefix(remote, sub_path) || remote[length] != '/')))
        return NULL;
    return remote + length + (length > 0);
}

/* Returns the path as the user would type it. It lives as long as the command. */
static const char *typed_path(const struct comparison *comparison, const char *path)
{
    return advice_short_path(
        cli_keep(comparison->project->cli, "%s%s", buf_text(&comparison->root), path));
}

/* Returns a new string, or NULL if there is no such local file. */
static json_t *local_checksum(const struct comparison *comparison, const char *path)
{
    json_auto_t *versions = json_object();
    (void)results_record_sent(versions, comparison->root_fd, path, false, &ERROR_INIT);
    return json_incref(field_at(json_object_get(versions, path), "checksum"));
}

static bool is_ignored(struct comparison *comparison, const char *path)
{
    buf_auto_t whole = BUF_INIT;
    buf_printf(&whole, "%s%s", buf_text(&comparison->root), path);
    return ignored_has_file(comparison->project->compose->directory, &comparison->ignore,
                            buf_text(&whole));
}

/* Python rewrites these wherever it runs, so no version of them is anybody's choice. */
static bool is_bytecode(const char *path)
{
    return string_has_prefix(path, "__pycache__/") || strstr(path, "/__pycache__/") != NULL;
}

static void print_plain(struct cli *cli, const struct buf *text)
{
    buf_auto_t plain = BUF_INIT;
    output_plain(&plain, buf_text(text));
    fprintf(cli->io.err, "%s\n", buf_text(&plain));
}

/* ---- Another checkout's files */

struct path_list {
    struct buf text;
    size_t count;
    const char *sender; /* Of the last path. */
};

static void list_path(struct path_list *list, const struct comparison *comparison, const char *path,
                      const char *sender)
{
    list->sender = sender;
    if (++list->count <= NAMES_SHOWN_MAX)
        buf_printf(&list->text, "%s%s", list->count > 1 ? ", " : "", typed_path(comparison, path));
}

static void warn_of_paths(struct cli *cli, const char *verb, struct path_list *list)
{
    if (list->count > NAMES_SHOWN_MAX)
        buf_printf(&list->text, " and %zu more", list->count - NAMES_SHOWN_MAX);
    if (list->count > 0)
        output_warning(cli, cli_keep(cli,
                                     "this %s files that Git ignores, and that were sent from "
                                     "%.200s: %s",
                                     verb, list->sender, buf_text(&list->text)));
    buf_fini(&list->text);
}

static bool is_at_or_below(const char *path, const char *top)
{
    return top[0] == '\0' ||
           (string_has_prefix(path, top) && strcspn(path + strlen(top), "/") == 0);
}

/* Returns the other checkout that has sent files to the innermost mount around `path`, or "". */
static const char *find_sender(json_t *senders, const char *path)
{
    const char *innermost = "";
    JSON_OBJECT_FOREACH (sub_path, unused, senders)
        if (is_at_or_below(path, sub_path) && strlen(sub_path) > strlen(innermost))
            innermost = sub_path;
    return json_text(json_object_get(senders, innermost));
}

static bool has_other_sender(json_t *senders, const char *top)
{
    bool has_any = find_sender(senders, top)[0] != '\0';
    JSON_OBJECT_FOREACH (sub_path, sender, senders)
        has_any |= is_at_or_below(sub_path, top) && json_string_length(sender) > 0;
    return has_any;
}

/* Returns a new array of the inner mounts that have no files here, which the node leaves alone. */
static json_t *list_spared(const struct comparison *comparison, json_t *senders)
{
    json_t *spared = json_array();
    JSON_OBJECT_FOREACH (sub_path, unused, senders) {
        const char *path = local_path_of(comparison, sub_path);
        bool is_known = false;
        JSON_OBJECT_FOREACH (key, version, field_at(comparison->volume_index, "versions"))
            is_known |= strchr(key, ':') != NULL && string_equal(strchr(key, ':') + 1, sub_path);
        if (!is_known || path == NULL || field_true(comparison->mount, "isFile"))
            continue;
        json_auto_t *source = json_sprintf("%s%s", buf_text(&comparison->root), path);
        const struct ignored_files files =
            ignored_survey(comparison->project->compose->directory, json_text(source));
        if (files.count == 0 && !files.has_others)
            json_array_append_new(spared, json_string(sub_path));
    }
    return spared;
}

/* Two checkouts of one commit have the same tracked files, so a difference there is an update. Each
 * has its own ignored files. Returns true if one of another's may be replaced or deleted. */
static bool review_mount(const struct project *project, const json_t *mount, json_t *senders)
{
    struct comparison comparison;
    struct path_list replaced = {}, deleted = {};
    const bool is_read = comparison_init(&comparison, project, mount);
    json_auto_t *spared = list_spared(&comparison, senders);
    JSON_OBJECT_FOREACH (remote, version, field_at(comparison.volume_index, "sent")) {
        const char *path = local_path_of(&comparison, remote);
        const char *sender = find_sender(senders, remote);
        bool is_safe = path == NULL || sender[0] == '\0' || is_bytecode(path);
        JSON_ARRAY_FOREACH (top, spared)
            is_safe |= is_at_or_below(remote, json_text(top));
        if (is_safe || !is_ignored(&comparison, path))
            continue;
        json_auto_t *checksum = local_checksum(&comparison, path);
        if (!json_equal(checksum, json_array_get(version, 1)))
            list_path(checksum != NULL ? &replaced : &deleted, &comparison, path, sender);
    }
    comparison_fini(&comparison);
    warn_of_paths(project->cli, "deletes", &deleted);
    warn_of_paths(project->cli, "replaces", &replaced);
    if (!is_read)
        output_warning(project->cli,
                       cli_keep(project->cli,
                                "this may replace files that another checkout has sent: %s",
                                advice_short_path(field_text(mount, "source"))));
    return !is_read || replaced.count + deleted.count > 0;
}

int conflicts_review_ignored(struct up *up, struct error *error)
{
    json_auto_t *mounts = json_array();
    bool must_ask = false;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        JSON_OBJECT_FOREACH (target, unused, service->compose->local_mounts) {
            const int result = service->stage != UP_SKIPPED && !service->is_one_off
                                   ? copy_review_ignored(up, service, target, error)
                                   : 0;
            if (result < 0)
                return -1;
            must_ask |= result > 0;
        }
        add_mounts(service, true, mounts);
    }
    JSON_ARRAY_FOREACH (mount, mounts) {
        json_t *senders = json_object_get(up->other_senders, field_text(mount, "claim"));
        if (has_other_sender(senders, field_text(mount, "subPath")))
            must_ask |= review_mount(&up->project, mount, senders);
    }
    if (!must_ask || up->project.is_dry_run)
        return 0;
    return cli_confirm(up->project.cli, up->arguments, error) < 0
               ? error_prefix(error, "nothing was changed")
               : 0;
}

/* ---- The services' files */

/* The node recognizes the databases that have a directory or a journal. */
static bool is_sqlite_database(const struct comparison *comparison, const char *path)
{
    static const char magic[] = "SQLite format 3";
    char head[sizeof(magic)];
    fd_auto_t fd = openat(comparison->root_fd, path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    return fd_read_full(fd, head, sizeof(head)) == sizeof(head) &&
           memcmp(head, magic, sizeof(head)) == 0;
}

/* Returns a new checksum if the user means to deploy this local file, and otherwise NULL. A copy
 * that came from a service only falls behind. A database, or a file that Git ignores, is state that
 * the program also writes when it runs here, unless a run has produced it. */
static json_t *find_intended(struct comparison *comparison, struct receipts *receipts,
                             const char *path)
{
    const struct receipt receipt = receipts_find(receipts, path);
    if (is_bytecode(path) || (receipt.run_created_s == 0 && is_ignored(comparison, path)))
        return NULL;
    json_auto_t *checksum = local_checksum(comparison, path);
    if (checksum == NULL)
        return NULL;
    const bool is_intended =
        string_equal(json_text(checksum), receipt.checksum)
            ? receipt.run_created_s != 0
            : !is_ignored(comparison, path) && !is_sqlite_database(comparison, path);
    return is_intended ? json_incref(checksum) : NULL;
}

static void print_conflict(const struct comparison *comparison,
                           const struct cli_arguments *arguments, const char *remote,
                           const char *path)
{
    struct cli *cli = comparison->project->cli;
    const char *service = field_text(comparison->mount, "service");
    const char *namespace_name = comparison->volume.namespace_name;
    const char *typed = typed_path(comparison, path);
    buf_auto_t fact = BUF_INIT, replace = BUF_INIT, fetch = BUF_INIT;
    buf_printf(&fact, "Not deployed: %s: service %s keeps the version that a service has written",
               typed, service);
    buf_printf(&replace, "  To deploy yours, run: %s %s",
               advice_project_command(cli, arguments, "restart", NULL, namespace_name), service);
    advice_add_option(&replace, "--overwrite", typed);
    buf_printf(&fetch, "  To give up yours, run: %s",
               advice_command(cli, arguments, "cp", namespace_name));
    advice_add_word(&fetch, cli_keep(cli, "pvc/%s:/%s", comparison->volume.pvc, remote));
    advice_add_word(&fetch, cli_keep(cli, "%s%s", typed[0] != '/' ? "./" : "", typed));
    (void)fflush(cli->io.out);
    print_plain(cli, &fact);
    print_plain(cli, &replace);
    print_plain(cli, &fetch);
}

/* The index is as old as the last change of the local files, and the service's version may have
 * become the user's since. Adds the absolute paths of the confirmed conflicts to `found`. */
static int confirm_conflicts(struct comparison *comparison, const struct cli_arguments *arguments,
                             json_t *found, struct error *error)
{
    struct cli *cli = comparison->project->cli;
    const char *root = buf_text(&comparison->root), *cluster = cli_cluster_id(cli, error);
    if (cluster == NULL)
        return -1;
    struct receipts *receipts = receipts_new(cli->io.environment, cluster, root);
    int result = 0;
    JSON_OBJECT_FOREACH (remote, unused, field_at(comparison->volume_index, "conflicts")) {
        const char *path = local_path_of(comparison, remote);
        json_auto_t *key = json_sprintf("%s%s", root, string_or_empty(path));
        if (result < 0 || path == NULL || json_object_size(found) == CONFLICTS_SHOWN_MAX ||
            json_object_get(found, json_text(key)) != NULL)
            continue;
        json_auto_t *checksum = find_intended(comparison, receipts, path);
        result = checksum != NULL
                     ? volume_read_differs(&comparison->volume, remote, json_text(checksum), error)
                     : 0;
        if (result > 0) {
            print_conflict(comparison, arguments, remote, path);
            json_object_set_new(found, json_text(key), json_true());
        }
    }
    receipts_free(receipts);
    return result < 0 ? -1 : 0;
}

int conflicts_check_arrival(const struct project *project, const struct cli_arguments *arguments,
                            const json_t *mounts, struct error *error)
{
    json_auto_t *found = json_object();
    JSON_ARRAY_FOREACH (mount, mounts) {
        struct comparison comparison;
        (void)comparison_init(&comparison, project, mount);
        const int result = json_object_size(field_at(comparison.volume_index, "conflicts")) > 0
                               ? confirm_conflicts(&comparison, arguments, found, error)
                               : 0;
        comparison_fini(&comparison);
        if (result < 0)
            return error_prefix(error, "the services run, but cannot be checked for your files");
    }
    if (json_object_size(found) == 0)
        return 0;
    return error_set(error, ERROR_CONFLICT, "the services run, but not with all of your files%s",
                     json_object_size(found) == CONFLICTS_SHOWN_MAX
                         ? "; there may be more, and --overwrite also takes a directory"
                         : "");
}
