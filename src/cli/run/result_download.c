#include "src/cli/run/result_download.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "os/space.h"
#include "src/cli/arguments.h"
#include "src/cli/download/partial.h"
#include "src/cli/output/output.h"
#include "src/cli/run/suggested_commands.h"
#include "src/cli/run/workspace.h"

#define BATCH_BYTES_MAX ((size_t)64 << 10) /* Of the names in one request. */
#define PATHS_SHOWN_MAX 10

struct destination *fetch_open_destination(struct cli *cli, const struct cli_arguments *arguments,
                                           const char *directory, uint64_t *size_bytes_max,
                                           struct error *error)
{
    const struct destination_options options = {.environment = cli->io.environment,
                                                .kubeconfig = cli_value(arguments, "kubeconfig")};
    struct destination *destination = destination_open(directory, &options, error);
    struct space disk;
    if (destination != NULL && space_of_fd(destination_fd(destination), &disk) == 0 &&
        disk.total_bytes > 0)
        *size_bytes_max = min_u64(*size_bytes_max, space_available_bytes(&disk, SPACE_LAST));
    return destination;
}

/* ---- The option --overwrite */

/* Appends an absolute path without links. A file itself is not resolved, because a result replaces
 * a link and not its target. Neither it nor its directory need exist. */
static void resolve_typed_path(const char *typed, struct buf *path)
{
    struct stat status;
    const bool is_directory = lstat(typed, &status) == 0 && S_ISDIR(status.st_mode);
    MEM_AUTO char *real = is_directory ? realpath(typed, NULL) : NULL;
    size_t length = real != NULL ? strlen(typed) : (size_t)(path_last_name(typed) - typed);
    while (real == NULL) {
        MEM_AUTO char *parent = mem_strndup(typed, length);
        real = realpath(length > 0 ? parent : ".", NULL);
        if (real != NULL || length == 0)
            break;
        while (--length > 0 && typed[length - 1] != '/')
            continue;
    }
    buf_printf(path, "%s/%s", string_equal(string_or_empty(real), "/") ? "" : string_or_empty(real),
               typed + length);
}

/* Returns a new array for `results.overwrites`. */
static json_t *find_overwrites(const struct cli_arguments *arguments, const char *root)
{
    json_t *paths = json_array();
    const size_t count =
        arguments_accepts(arguments, "overwrite") ? cli_values_count(arguments, "overwrite") : 0;
    for (size_t i = 0; i < count; i++) {
        buf_auto_t absolute = BUF_INIT;
        resolve_typed_path(cli_value_at(arguments, "overwrite", i), &absolute);
        const char *path = buf_text(&absolute);
        const bool is_directory = path[absolute.size_bytes - 1] == '/';
        if (is_directory && string_has_prefix(root, path))
            json_array_append_new(paths, json_string(""));
        else if (string_has_prefix(path, root))
            json_array_append_new(paths,
                                  json_stringn(path + strlen(root),
                                               absolute.size_bytes - strlen(root) - is_directory));
    }
    return paths;
}

static void add_overwrite_option(struct buf *line, const char *root, const char *path,
                                 size_t length)
{
    buf_auto_t absolute = BUF_INIT;
    buf_printf(&absolute, "%s%.*s", root, (int)length, path);
    advice_add_option(line, "--overwrite", advice_short_path(buf_text(&absolute)));
}

/* Names each file, or else the innermost directory that has them all. */
static void add_overwrite_options(struct buf *line, const struct results *results)
{
    const char *root = destination_root(results->destination), *first = NULL;
    const bool names_each = json_object_size(results->conflicts) <= PATHS_SHOWN_MAX;
    size_t common_length = 0;
    JSON_OBJECT_FOREACH (path, unused, results->conflicts) {
        if (names_each)
            add_overwrite_option(line, root, path, strlen(path));
        if (first == NULL)
            common_length = strlen(first = path);
        while (common_length > 0 &&
               (first[common_length - 1] != '/' || strncmp(first, path, common_length) != 0))
            common_length--;
    }
    if (!names_each)
        add_overwrite_option(line, root, first, common_length);
}

/* ---- Receiving */

static int consume_results(void *user, int in_fd, struct error *error)
{
    return results_receive(user, in_fd, error);
}

static int request_wanted(const struct fetch *fetch, struct results *results, struct error *error)
{
    const struct volume_source *source = &fetch->source;
    json_auto_t *batch = json_object();
    size_t batch_bytes = 0, left = json_object_size(results->wanted);
    JSON_OBJECT_FOREACH (path, unless, results->wanted) {
        buf_auto_t remote = BUF_INIT;
        buf_printf(&remote, "%s%s", string_or_empty(results->remote),
                   path + strlen(string_or_empty(results->local)));
        json_object_set(batch, buf_text(&remote), unless);
        batch_bytes += remote.size_bytes + strlen(json_text(unless));
        if (--left > 0 && batch_bytes < BATCH_BYTES_MAX)
            continue;
        output_progress(fetch->cli, "%s: fetching results", source->pvc);
        const int result = volume_read_files(source, "", batch, consume_results, results, error);
        output_progress_end(fetch->cli);
        if (result < 0)
            return -1;
        json_object_clear(batch);
        batch_bytes = 0;
    }
    return 0;
}

static void print_received(FILE *err, const struct results *results)
{
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX];
    buf_auto_t text = BUF_INIT;
    const size_t count = json_array_size(results->received);
    for (size_t i = 0; i < count && i < PATHS_SHOWN_MAX; i++) {
        buf_append_text(&text, i > 0 ? ", " : "");
        output_plain(&text, json_text(json_array_get(results->received, i)));
    }
    if (count > PATHS_SHOWN_MAX)
        buf_printf(&text, " and %zu more", count - PATHS_SHOWN_MAX);
    if (count > 0)
        fprintf(err, "Received %s (%sB)\n", buf_text(&text),
                model_amount_bytes(results->received_bytes, size));
}

static void print_left(FILE *err, const struct results *results)
{
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX];
    size_t count = 0;
    JSON_OBJECT_FOREACH (path, reason, results->rejected) {
        buf_auto_t name = BUF_INIT;
        output_plain(&name, path);
        if (++count <= PATHS_SHOWN_MAX)
            fprintf(err, "Not received: %s: %s\n", buf_text(&name), json_text(reason));
    }
    if (count > PATHS_SHOWN_MAX)
        fprintf(err, "Not received: %zu more files\n", count - PATHS_SHOWN_MAX);
    if (results->deferred_count > 0)
        fprintf(err, "Not received because of their size: %zu file%s (%sB)\n",
                results->deferred_count, results->deferred_count > 1 ? "s" : "",
                model_amount_bytes(results->deferred_bytes, size));
}

/* A plain fetch would reject the same files again, so it is no remedy for those. */
static void print_advice(const struct fetch *fetch, const json_t *listing,
                         const struct results *results)
{
    FILE *err = fetch->cli->io.err;
    const struct volume_source *source = &fetch->source;
    const size_t conflicts_count = json_object_size(results->conflicts);
    buf_auto_t line = BUF_INIT, plain = BUF_INIT;
    buf_append_text(&line, fetch->command);
    if (conflicts_count > 0)
        add_overwrite_options(&line, results);
    output_plain(&plain, buf_text(&line));
    if (field_true(listing, "incomplete"))
        fputs("Not all files could be listed.\n", err);
    if (conflicts_count > 0)
        fprintf(err, "To replace your version%s, run: %s\n", conflicts_count > 1 ? "s" : "",
                buf_text(&plain));
    else if (results->deferred_count > 0)
        fprintf(err, "To fetch the rest, run: %s\n", buf_text(&plain));
    if (json_object_size(results->rejected) > 0 || field_true(listing, "incomplete"))
        fprintf(err, "To copy everything to another directory, run: %s pvc/%s:/ ../%s\n",
                advice_command(fetch->cli, fetch->arguments, "cp", source->namespace_name),
                source->pvc, source->pvc);
}

bool fetch_may_receive(const struct fetch *fetch, struct results *results)
{
    struct error refusal = ERROR_INIT;
    if (workspace_check_directory(fetch->cli, fetch->directory, &refusal) == 0)
        return true;
    fprintf(fetch->cli->io.err, "Not received: %s\n", refusal.message);
    results->is_incomplete = true;
    return false;
}

int fetch_listed(const struct fetch *fetch, const json_t *listing, struct results *results,
                 struct error *error)
{
    struct cli *cli = fetch->cli;
    const char *root = destination_root(results->destination),
               *cluster = cli_cluster_id(cli, error);
    if (cluster == NULL)
        return -1;
    json_auto_t *overwrites = find_overwrites(fetch->arguments, root);
    results->overwrites = overwrites;
    results->receipts = receipts_new(cli->io.environment, cluster, root);
    results->source = hash64_string(fetch->source.pvc, hash64_string(fetch->owner_uid, 0)) | 1;
    results_plan(results, listing);
    const int result = request_wanted(fetch, results, error);
    print_received(cli->io.err, results);
    print_left(cli->io.err, results);
    print_advice(fetch, listing, results);
    receipts_free(results->receipts);
    results->receipts = NULL;
    results->overwrites = NULL;
    local_records_prune(cli->io.environment, (int64_t)(cli->io.now_wall_ms() / 1000));
    return result;
}
