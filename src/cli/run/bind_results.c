#include "src/cli/run/bind_results.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "os/service_files.h"
#include "src/cli/client/resource.h"
#include "src/cli/objects/convert.h"
#include "src/cli/run/result_download.h"
#include "src/cli/run/suggested_commands.h"
#include "tar/members.h"

/* One mount. A single file is fetched into its directory. */
struct bind_fetch {
    const struct bind_results *binds;
    const json_t *mount;
    struct fetch fetch;
    struct buf directory, remote;
    const char *local;
};

/* Returns the `shoal cp` that finds the same project and service from the current directory. */
static const char *fetch_command(const struct bind_results *binds, const json_t *mount)
{
    const char *profile = field_at(mount, "profile") != NULL ? field_text(mount, "profile") : NULL;
    buf_auto_t line = BUF_INIT;
    buf_append_text(&line, advice_project_command(binds->cli, binds->arguments, "cp", profile,
                                                  binds->namespace_name));
    buf_printf(&line, " %s:", binds->service);
    advice_add_word(&line, advice_short_path(field_text(mount, "project")));
    return cli_keep(binds->cli, "%s", buf_text(&line));
}

static void bind_fetch_init(struct bind_fetch *bind, const struct bind_results *binds,
                            const json_t *mount)
{
    const char *source = field_text(mount, "source"), *sub_path = field_text(mount, "subPath");
    const bool is_file = field_true(mount, "isFile");
    *bind = (struct bind_fetch){
        .binds = binds, .mount = mount, .local = is_file ? strrchr(source, '/') + 1 : ""};
    buf_append(&bind->directory, source, strlen(source) - strlen(bind->local));
    buf_printf(&bind->remote, "%s%s", sub_path, sub_path[0] != '\0' && !is_file ? "/" : "");
    bind->fetch =
        (struct fetch){.cli = binds->cli,
                       .arguments = binds->arguments,
                       .command = fetch_command(binds, mount),
                       .source = {binds->client, binds->namespace_name, field_text(mount, "claim")},
                       .directory = buf_text(&bind->directory)};
}

static void bind_fetch_fini(struct bind_fetch *bind)
{
    buf_fini(&bind->directory);
    buf_fini(&bind->remote);
}

/* Returns the local path for one in the volume, or NULL if the mount does not show it. */
static const char *local_path_of(const struct bind_fetch *bind, const char *path)
{
    if (bind->local[0] != '\0')
        return string_equal(path, buf_text(&bind->remote)) ? bind->local : NULL;
    if (!string_has_prefix(path, buf_text(&bind->remote)))
        return NULL;
    path += bind->remote.size_bytes;
    JSON_ARRAY_FOREACH (hidden, field_at(bind->mount, "hidden"))
        if (string_has_prefix(path, json_text(hidden)) &&
            strcspn(path + json_string_length(hidden), "/") == 0)
            return NULL;
    return path;
}

/* ---- What the volume has */

/* Gets a new listing with the local paths of the mount's files. A volume that no pod has used yet
 * has none. */
static int list_mount(const struct bind_fetch *bind, json_t **ret_listing, struct error *error)
{
    json_auto_t *whole = NULL;
    struct error failure = ERROR_INIT;
    if (volume_read_listing(&bind->fetch.source, &whole, &failure) < 0 &&
        !volume_read_is_unused(&failure)) {
        *error = failure;
        return -1;
    }
    *ret_listing = json_pack("{s:[], s:b}", "items", "incomplete", field_true(whole, "incomplete"));
    JSON_ARRAY_FOREACH (item, field_at(whole, "items")) {
        const char *path = local_path_of(bind, field_text(item, "path"));
        if (path != NULL && json_object_set_new(item, "path", json_string(path)) == 0)
            json_append_to(*ret_listing, "items", json_incref(item));
    }
    return 0;
}

/* Fills `sent` with what the volume was sent, from whichever workstation. A pod can forge that,
 * but gains nothing: it may replace only a file whose contents it knows, as it may with any that
 * was sent. */
static void add_sent(const struct bind_fetch *bind, const json_t *sent_index, json_t *sent)
{
    JSON_OBJECT_FOREACH (remote, version, field_at(sent_index, "sent")) {
        const char *path = local_path_of(bind, remote);
        const json_t *checksum = json_array_get(version, 1);
        if (path != NULL && destination_path_is_plain(path) &&
            json_string_length(checksum) == TAR_CHECKSUM_BYTES - 1)
            json_object_set_new(sent, path,
                                json_pack("{s:I, s:s}", "size",
                                          json_integer_value(json_array_get(version, 0)),
                                          "checksum", json_text(checksum)));
    }
}

/* ---- What this computer has */

static void protect_env_files(const struct bind_fetch *bind, int dir_fd, json_t *sent)
{
    struct convert_storage storage;
    const struct compose_strings files =
        convert_options(bind->binds->cli, bind->binds->arguments, &storage).env_files;
    MEM_AUTO char *top = realpath(bind->fetch.directory, NULL);
    for (size_t i = 0; i < files.count && top != NULL; i++) {
        MEM_AUTO char *path = realpath(files.items[i], NULL);
        if (path != NULL && string_has_prefix(path, top) && path[strlen(top)] == '/')
            (void)results_record_sent(sent, dir_fd, path + strlen(top) + 1, true, &ERROR_INIT);
    }
}

/* As Docker does for a mount. Errors show when the directory is opened. */
static void create_local_directory(const char *directory)
{
    MEM_AUTO char *path = mem_strdup(directory);
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        (void)mkdir(path, 0777);
    }
    (void)mkdir(path, 0777);
}

/* ---- Mounts that are not fetched */

/* Returns true for a path such as "~/.ssh" or "../.config/tool". The files there configure the
 * user's other programs, although their own names are not hidden. */
static bool is_hidden_outside(const char *path)
{
    if (string_has_prefix(path, "./"))
        return false;
    for (const char *dot = path; (dot = strstr(dot, "/.")) != NULL; dot += 2)
        if (dot[2] != '.' || strcspn(dot + 3, "/") > 0)
            return true;
    return false;
}

/* A fetch leaves out the files that were sent. In a directory that it has created, or given its
 * first file, the next `shoal up` would take them for deleted. */
static bool would_lack_sent_files(const struct bind_fetch *bind, const json_t *sent_index)
{
    const char *sub_path = field_text(bind->mount, "subPath");
    MEM_AUTO char *local = mem_strdup(field_text(bind->mount, "source"));
    size_t length = strlen(sub_path); /* Of the volume's path for the outermost missing one. */
    if (access(bind->fetch.directory, F_OK) == 0 &&
        (field_true(bind->mount, "isFile") || !field_true(bind->mount, "isMissing")))
        return false;
    for (char *slash; length > 0 && (slash = strrchr(local, '/')) != NULL;) {
        *slash = '\0';
        if (access(local, F_OK) == 0)
            break;
        while (--length > 0 && sub_path[length] != '/')
            continue;
    }
    JSON_OBJECT_FOREACH (path, hash, field_at(sent_index, "files"))
        if (!string_equal(path, sub_path) && !service_files_is_placeholder(path) &&
            (length == 0 || (strncmp(path, sub_path, length) == 0 && path[length] == '/')))
            return true;
    return false;
}

/* The hint names the PVC, because the service may have no pod. */
static void print_skipped_mount(const struct bind_fetch *bind, const char *reason)
{
    fprintf(
        bind->binds->cli->io.err,
        "Not received: %s, because %s. To copy it, run: shoal cp -n %s pvc/%s:/%s DESTINATION\n",
        field_text(bind->mount, "path"), reason, bind->binds->namespace_name,
        field_text(bind->mount, "claim"), field_text(bind->mount, "subPath"));
}

/* ---- Fetching */

static int receive_mount(struct bind_fetch *bind, const json_t *listing, struct results *results,
                         struct error *error)
{
    const struct bind_results *binds = bind->binds;
    json_auto_t *pvc = NULL, *sent_index = NULL, *sent = json_object();
    if (is_hidden_outside(field_text(bind->mount, "path"))) {
        print_skipped_mount(bind, "it is hidden and outside the project");
        return 0;
    }
    if (!fetch_may_receive(&bind->fetch, results))
        return 0;
    if (resource_get(binds->client, &model_kind_persistentvolumeclaim, binds->namespace_name,
                     bind->fetch.source.pvc, &pvc, error) < 0 ||
        volume_read_index(&bind->fetch.source, &sent_index, error) < 0)
        return -1;
    if (would_lack_sent_files(bind, sent_index)) {
        print_skipped_mount(bind, "it lacks the files that were sent to the volume");
        results->is_incomplete = true;
        return 0;
    }
    add_sent(bind, sent_index, sent);
    create_local_directory(bind->fetch.directory);
    results->destination = fetch_open_destination(
        binds->cli, binds->arguments, bind->fetch.directory, &results->spare_bytes, error);
    if (results->destination == NULL)
        return -1;
    bind->fetch.owner_uid = field_text(pvc, "metadata.uid");
    protect_env_files(bind, destination_fd(results->destination), sent);
    results->sent = sent;
    const int result = fetch_listed(&bind->fetch, listing, results, error);
    if (destination_print_omissions(results->destination, binds->cli->io.err))
        fprintf(binds->cli->io.err, "To get such a file, name it: shoal cp %s:%s%s DESTINATION\n",
                binds->service, field_text(bind->mount, "target"),
                bind->local[0] == '\0' ? "/PATH" : "");
    destination_free(results->destination);
    return result;
}

static int fetch_mounts(const struct bind_results *binds, uint64_t size_bytes_max,
                        bool *ret_is_complete, struct error *error)
{
    *ret_is_complete = true;
    JSON_ARRAY_FOREACH (mount, binds->mounts) {
        json_auto_t *listing = NULL;
        struct bind_fetch bind;
        bind_fetch_init(&bind, binds, mount);
        struct results results = {.before = field_at(mount, "before"),
                                  .spare_bytes = size_bytes_max,
                                  .remote = buf_text(&bind.remote),
                                  .local = bind.local,
                                  .restores = true};
        int result = list_mount(&bind, &listing, error);
        if (result == 0 && results_are_listed(&results, listing))
            result = receive_mount(&bind, listing, &results, error);
        size_bytes_max = results.spare_bytes;
        *ret_is_complete &= results_are_complete(&results);
        results_fini(&results);
        bind_fetch_fini(&bind);
        if (result < 0)
            return error_prefix(error, "cannot fetch %s", field_text(mount, "source"));
    }
    return 0;
}

int bind_results_fetch(const struct bind_results *binds, bool *ret_is_complete, struct error *error)
{
    return fetch_mounts(binds, UINT64_MAX, ret_is_complete, error);
}

void bind_results_print_command(const struct bind_results *binds)
{
    if (json_array_size(binds->mounts) > 0)
        fprintf(binds->cli->io.err, "To fetch what is written to the bind mounts, run: %s\n",
                fetch_command(binds, json_array_get(binds->mounts, 0)));
}

int bind_results_begin(const struct bind_results *binds, struct error *error)
{
    JSON_ARRAY_FOREACH (mount, binds->mounts) {
        json_auto_t *listing = NULL, *before = json_object();
        struct bind_fetch bind;
        bind_fetch_init(&bind, binds, mount);
        const int result = list_mount(&bind, &listing, error);
        bind_fetch_fini(&bind);
        if (result < 0)
            return error_prefix(error, "cannot list the volume of %s", field_text(mount, "source"));
        JSON_ARRAY_FOREACH (item, field_at(listing, "items"))
            json_object_set(before, field_text(item, "path"), item);
        json_object_set(mount, "before", before);
    }
    return 0;
}

int bind_results_end(const struct bind_results *binds, int code)
{
    struct error error = ERROR_INIT;
    bool is_complete = false;
    const int result = fetch_mounts(binds, FETCH_AUTOMATIC_BYTES_MAX, &is_complete, &error);
    if (result < 0) {
        cli_fail(binds->cli, &error);
        bind_results_print_command(binds);
    } else if (!is_complete) {
        fputs("shoal: not all results have come back; the volume keeps them\n", binds->cli->io.err);
    }
    return code == CLI_OK && (result < 0 || !is_complete) ? FETCH_CODE_INCOMPLETE : code;
}
