#include "src/cli/run/fetch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "os/space.h"
#include "src/cli/output/output.h"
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

/* ---- Records */

static bool record_path(const struct fetch *fetch, struct buf *path)
{
    MEM_AUTO char *real = realpath(fetch->directory, NULL);
    buf_auto_t key = BUF_INIT;
    char name[32];
    if (real == NULL)
        return false;
    buf_printf(&key, "%s %s %s", fetch->owner_uid, fetch->source.pvc, real);
    TEXT_FORMAT(name, "%016" PRIx64 ".json", hash64(key.data, key.size_bytes, 0));
    return local_records_path(fetch->cli->io.environment, name, path);
}

json_t *fetch_load_record(const struct fetch *fetch)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *stored =
        record_path(fetch, &path) ? json_load_file(buf_text(&path), 0, NULL) : NULL;
    return json_is_object(stored) ? json_incref(stored) : NULL;
}

int fetch_save_record(const struct fetch *fetch, const json_t *record)
{
    buf_auto_t path = BUF_INIT;
    if (json_object_size(record) == 0)
        return 0;
    if (!record_path(fetch, &path))
        return -1;
    local_records_prune(fetch->cli->io.environment, (int64_t)(fetch->cli->io.now_wall_ms() / 1000));
    MEM_AUTO char *text = json_dump_text(record, JSON_COMPACT);
    return local_records_write(buf_text(&path), text);
}

void fetch_delete_record(const struct fetch *fetch)
{
    buf_auto_t path = BUF_INIT;
    if (record_path(fetch, &path))
        (void)unlink(buf_text(&path));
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

static void print_left(FILE *err, const struct volume_source *source, const struct results *results)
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
    if (count > 0)
        fprintf(err, "To get them elsewhere, run: shoal cp -n %s pvc/%s:/ ../%s\n",
                source->namespace_name, source->pvc, source->pvc);
    if (results->deferred_count > 0)
        fprintf(err, "Not received because of their size: %zu file%s (%sB)\n",
                results->deferred_count, results->deferred_count > 1 ? "s" : "",
                model_amount_bytes(results->deferred_bytes, size));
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
    FILE *err = fetch->cli->io.err;
    results_plan(results, listing);
    const int result = request_wanted(fetch, results, error);
    if (results->has_any)
        (void)fetch_save_record(fetch, results->record);
    print_received(err, results);
    print_left(err, &fetch->source, results);
    if (field_true(listing, "incomplete"))
        fprintf(err,
                "Not all files could be listed. To copy everything, run: shoal cp -n %s pvc/%s:/ "
                "../%s\n",
                fetch->source.namespace_name, fetch->source.pvc, fetch->source.pvc);
    return result;
}
