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
#include "src/cli/project/binds/ignored.h"
#include "src/cli/project/binds/mounts.h"
#include "src/cli/project/revisions.h"
#include "src/cli/project/sharing/author.h"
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
    if (service->stage == UP_SKIPPED || claim[0] == '\0' || !field_true(entry, "hasFiles"))
        return NULL;
    return json_pack("{s:s, s:s, s:b, s:s, s:s}", "service", service->compose->name, "source",
                     field_text(entry, "source"), "isFile", field_true(entry, "isFile"), "claim",
                     claim, "subPath", field_text(mounts_at(workload, target), "subPath"));
}

static void add_mounts(const struct up_service *service, json_t *mounts)
{
    JSON_OBJECT_FOREACH (target, unused, service->compose->local_mounts) {
        json_auto_t *mount = describe_mount(service, target);
        if (field_find(mounts, "source", field_text(mount, "source")) == NULL)
            json_array_append(mounts, mount);
    }
}

void conflicts_list_mounts(const struct up *up, json_t *mounts)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (project_kind(up->services[i].compose->workload)->has_rollouts)
            add_mounts(&up->services[i], mounts);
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

/* A volume that cannot be read has an empty index. The command's other steps do not need it. */
static void comparison_init(struct comparison *comparison, const struct project *project,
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
    if (volume_read_index(&comparison->volume, &comparison->volume_index, &error) < 0 &&
        !volume_read_is_unused(&error))
        print_unchecked(comparison, &error);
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
};

static void list_path(struct path_list *list, const struct comparison *comparison, const char *path)
{
    if (++list->count <= NAMES_SHOWN_MAX)
        buf_printf(&list->text, "%s%s", list->count > 1 ? ", " : "", typed_path(comparison, path));
}

static void warn_of_paths(struct cli *cli, const char *verb, const char *sender,
                          struct path_list *list)
{
    if (list->count > NAMES_SHOWN_MAX)
        buf_printf(&list->text, " and %zu more", list->count - NAMES_SHOWN_MAX);
    if (list->count > 0)
        output_warning(cli, cli_keep(cli,
                                     "this %s files that Git ignores, and that were sent from "
                                     "%.200s: %s",
                                     verb, sender, buf_text(&list->text)));
    buf_fini(&list->text);
}

/* Two checkouts of one commit have the same tracked files, so a difference there is an update. Each
 * has its own ignored files. Returns true if one of the sender's would be replaced or deleted. */
static bool review_mount(const struct project *project, const json_t *mount, const char *sender)
{
    struct comparison comparison;
    struct path_list replaced = {}, deleted = {};
    comparison_init(&comparison, project, mount);
    JSON_OBJECT_FOREACH (remote, version, field_at(comparison.volume_index, "sent")) {
        const char *path = local_path_of(&comparison, remote);
        if (path == NULL || is_bytecode(path) || !is_ignored(&comparison, path))
            continue;
        json_auto_t *checksum = local_checksum(&comparison, path);
        if (!json_equal(checksum, json_array_get(version, 1)))
            list_path(checksum != NULL ? &replaced : &deleted, &comparison, path);
    }
    comparison_fini(&comparison);
    warn_of_paths(project->cli, "deletes", sender, &deleted);
    warn_of_paths(project->cli, "replaces", sender, &replaced);
    return replaced.count + deleted.count > 0;
}

static bool has_same_files(const json_t *workload, const json_t *other, const char *target)
{
    json_auto_t *copy = json_deep_copy(workload);
    return !mounts_take_files(copy, other, target);
}

/* Gets the user whose revision first had the live copy of `target`, or "". The name lives as long
 * as the command. */
static int find_copy_author(const struct project *project, const json_t *live, const char *target,
                            const char **ret_author, struct error *error)
{
    json_auto_t *revisions = NULL, *key = compose_snapshot_key(live);
    *ret_author = "";
    if (project_history_list(project, &revisions, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (revision, revisions) {
        json_auto_t *snapshot = project_history_snapshot(revision);
        const json_t *recorded = field_at(json_object_get(snapshot, json_text(key)), "object");
        if (mounts_at(recorded, target) != NULL && has_same_files(live, recorded, target)) {
            *ret_author = cli_keep(project->cli, "%s",
                                   project_annotation(revision, HISTORY_ANNOTATION_AUTHOR));
            break;
        }
    }
    return 0;
}

/* A copy outside a PVC has no index, so only the whole of it can be compared. Returns 1 if one that
 * consists of ignored files would replace another user's, and otherwise 0 or -1. A clone has such a
 * directory with only a placeholder, which like a missing one changes nothing. */
static int review_copy(struct up *up, const struct up_service *service, const char *target,
                       struct error *error)
{
    struct project *project = &up->project;
    const json_t *last = up_last_workload(up, service);
    json_t *manifest = service->compose->workload;
    const json_t *entry = json_object_get(service->compose->local_mounts, target);
    const char *path = field_text(entry, "path"), *author = NULL;
    const bool is_empty = json_is_false(field_at(entry, "hasFiles"));
    if (!field_true(entry, "isBind") || field_true(entry, "isMissing") ||
        field_at(mounts_volume_at(manifest, target), "persistentVolumeClaim") != NULL ||
        !mounts_correspond(last, manifest, target, path) ||
        has_same_files(last, manifest, target) ||
        !(is_empty || ignored_has_all(project->compose->directory, field_text(entry, "source"))))
        return 0;
    if (find_copy_author(project, last, target, &author, error) < 0 ||
        author_identify(project, error) < 0)
        return -1;
    if (author[0] == '\0' || string_equal(author, project->author))
        return 0;
    const bool keeps = is_empty && up_may_keep_files(service);
    if (keeps)
        (void)mounts_take_files(manifest, last, target);
    output_warning(
        project->cli,
        keeps ? cli_keep(project->cli,
                         "%s has no files here, so service %s keeps those that %.200s has sent",
                         path, service->compose->name, author)
              : cli_keep(project->cli,
                         "this replaces files that Git ignores, and that %.200s has sent: %s",
                         author, path));
    if (!keeps && !is_empty && up_may_keep_files(service))
        fputs("To keep the deployed files, move yours out of that directory.\n",
              project->cli->io.err);
    return !keeps;
}

int conflicts_review_ignored(struct up *up, struct error *error)
{
    json_auto_t *mounts = json_array();
    bool must_ask = false;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        JSON_OBJECT_FOREACH (target, unused, service->compose->local_mounts) {
            const int result = service->stage != UP_SKIPPED && !service->is_one_off
                                   ? review_copy(up, service, target, error)
                                   : 0;
            if (result < 0)
                return -1;
            must_ask |= result > 0;
        }
        add_mounts(service, mounts);
    }
    JSON_ARRAY_FOREACH (mount, mounts) {
        const json_t *sender =
            json_object_get(json_object_get(up->other_senders, field_text(mount, "claim")),
                            field_text(mount, "subPath"));
        if (json_string_length(sender) > 0)
            must_ask |= review_mount(&up->project, mount, json_text(sender));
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
        comparison_init(&comparison, project, mount);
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
