/* shoal image load and list. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/json/dump.h"
#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/local_image.h"
#include "model/units/display.h"
#include "model/units/timestamp.h"
#include "src/cli/images/images.h"
#include "src/cli/output/table.h"

#define PIECE_BYTES ((size_t)128 << 10)
/* Response timeout. It is long because the agent is silent while it unpacks an image. */
#define UNPACK_MS_MAX (10 * 60 * 1000)
#define PROGRESS_MS   100

/* ---- Load */

struct upload {
    struct cli *cli;
    const char *name;
    FILE *file;
    uint64_t size_bytes; /* Archive size; CLIENT_BODY_UNKNOWN for a pipe. */
    uint64_t sent_bytes;
    wall_ms_t shown_wall_ms;
    bool is_quiet;
};

static void show_progress(struct upload *upload)
{
    char sent[MODEL_AMOUNT_TEXT_BYTES_MAX];
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX];
    wall_ms_t now_wall_ms = upload->cli->io.now_wall_ms();
    if (now_wall_ms - upload->shown_wall_ms < PROGRESS_MS &&
        upload->sent_bytes < upload->size_bytes)
        return;
    upload->shown_wall_ms = now_wall_ms;
    (void)model_amount_bytes(upload->sent_bytes, sent);
    if (upload->size_bytes == CLIENT_BODY_UNKNOWN)
        output_progress(upload->cli, "%s: %s", upload->name, sent);
    else if (upload->sent_bytes < upload->size_bytes)
        output_progress(upload->cli, "%s: %s of %s, %llu%%", upload->name, sent,
                        model_amount_bytes(upload->size_bytes, size),
                        (unsigned long long)(upload->sent_bytes / (upload->size_bytes / 100 + 1)));
    else
        output_progress(upload->cli, "%s: unpacking", upload->name);
}

static int next_piece(void *context, struct buf *piece, struct error *error)
{
    struct upload *upload = context;
    uint8_t data[PIECE_BYTES];
    size_t wanted = sizeof(data);
    if (upload->size_bytes - upload->sent_bytes < wanted)
        /* Send only the announced size, even if the file grew. */
        wanted = (size_t)(upload->size_bytes - upload->sent_bytes);
    size_t size_bytes = wanted > 0 ? fread(data, 1, wanted, upload->file) : 0;
    if (ferror(upload->file) != 0)
        return error_set_errno(error, errno, "cannot read the image archive");
    if (size_bytes == 0 && upload->size_bytes != CLIENT_BODY_UNKNOWN &&
        upload->sent_bytes < upload->size_bytes)
        return error_set(error, ERROR_IO,
                         "the image archive was truncated while it was being read");
    buf_append(piece, data, size_bytes);
    upload->sent_bytes += size_bytes;
    show_progress(upload);
    return 0;
}

void images_note_local_name(const struct images_scope *scope, const char *name)
{
    static const char official[] = "docker.io/library/";
    buf_auto_t local = BUF_INIT, text = BUF_INIT;
    if (scope->namespace_name == NULL || model_image_is_local(name))
        return;
    model_image_append_local(&local,
                             name + (string_has_prefix(name, official) ? strlen(official) : 0));
    output_plain(&text, buf_text(&local));
    fprintf(scope->cli->io.err, "Note: to run this image in a pod, name it %s\n", buf_text(&text));
}

static void print_loaded(struct upload *upload, const struct images_scope *scope,
                         const struct client_response *response)
{
    json_auto_t *json = json_parse_buf(&response->body);
    const json_t *references = field_at(json, "references");
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < json_array_size(references); i++) {
        buf_append_text(&text, i > 0 ? ", " : "");
        output_plain(&text, json_text(json_array_get(references, i)));
    }
    fprintf(upload->cli->io.out, "%s: loaded %s on ", upload->name,
            text.size_bytes > 0 ? buf_text(&text) : "an untagged image");
    buf_clear(&text);
    output_plain(&text, field_text(json, "node"));
    fprintf(upload->cli->io.out, "%s\n", buf_text(&text));
    for (size_t i = 0; i < json_array_size(references); i++)
        images_note_local_name(scope, json_text(json_array_get(references, i)));
}

static int send_archive(struct upload *upload, const struct images_scope *scope,
                        struct error *error)
{
    buf_auto_t path = BUF_INIT;
    images_path(scope, &path);
    struct client_response response;
    const struct client_request request = {
        .method = "POST",
        .path = buf_text(&path),
        .content_type = "application/x-tar",
        .body_next = next_piece,
        .body_size_bytes = upload->size_bytes,
        .context = upload,
        .idle_timeout_ms = UNPACK_MS_MAX,
    };
    int result = client_fetch(scope->client, &request, &response, error);
    output_progress_end(upload->cli);
    if (result < 0)
        return -1;
    if (!upload->is_quiet)
        print_loaded(upload, scope, &response);
    client_response_fini(&response);
    return 0;
}

int images_load_stream(const struct images_scope *scope, const char *name, FILE *file,
                       struct error *error)
{
    struct upload upload = {.cli = scope->cli,
                            .name = name,
                            .file = file,
                            .size_bytes = CLIENT_BODY_UNKNOWN,
                            .is_quiet = true};
    return send_archive(&upload, scope, error);
}

static int load(const struct images_scope *scope, const char *path, struct error *error)
{
    struct cli *cli = scope->cli;
    struct stat info;
    bool standard = string_equal(path, "-");
    struct upload upload = {.cli = cli,
                            .name = standard ? "stdin" : path,
                            .file = standard ? cli->io.in : fopen(path, "rbe"),
                            .size_bytes = CLIENT_BODY_UNKNOWN};
    if (upload.file == NULL)
        return error_set_errno(error, errno, "%s", path);
    int result = 0;
    if (fstat(fileno(upload.file), &info) < 0)
        result = error_set_errno(error, errno, "%s", upload.name);
    else if (S_ISDIR(info.st_mode))
        result = error_set(
            error, ERROR_INVALID,
            "%s is a directory; send it as an archive: tar -C %s -cf - . | shoal image load -",
            path, path);
    else if (S_ISREG(info.st_mode) && !standard)
        upload.size_bytes = (uint64_t)info.st_size;
    if (result == 0 && send_archive(&upload, scope, error) < 0)
        result = error_prefix(error, "%s", upload.name);
    if (!standard)
        (void)fclose(upload.file);
    return result;
}

static int run_load(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct images_scope scope;
    if (cli_operands_count(arguments) == 0)
        return cli_usage_error(cli, arguments, "specify an archive, or - for stdin");
    if (images_scope_open(cli, arguments, "post", &scope, &error) < 0)
        return cli_fail(cli, &error);
    for (size_t i = 0; i < cli_operands_count(arguments); i++)
        if (load(&scope, cli_operand(arguments, i), &error) < 0)
            return cli_fail(cli, &error);
    return CLI_OK;
}

const struct cli_command command_image_load = {
    .name = "image load",
    .synopsis = "FILE...",
    .summary = "Load images from an archive",
    .description =
        "Accepts OCI layout and 'docker save' archives, compressed or not. Use - for stdin.\n"
        "The images are replicated to three nodes, and any node can run them.",
    .examples = "shoal image load web.tar\n"
                "docker save web:1 | shoal image load -\n"
                "shoal image load web.tar --context shoal/host2",
    .options = images_options_namespace,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .run = run_load,
};

/* ---- List */

static const struct cli_option list_options[] = {
    IMAGES_OPTION_NAMESPACE,
    {.name = "output", .letter = 'o', .value = "json", .help = "Output format"},
    {.name = "no-headers", .help = "Do not print headers"},
    {.name = NULL},
};

/* A node stores the image of a namespace as "PREFIX/NAMESPACE:DIGEST" (image/namespace.h). */
#define STORED_PREFIX "namespaces.shoal.dev/"

/* The names of other stored files end in a whole digest as their tag. The table would shorten only
 * a digest that follows an @. */
static void add_reference(struct table *table, const char *reference, size_t length)
{
    enum { DIGITS_COUNT = 64, HIDDEN_COUNT = 52 };
    if (length == 0)
        table_cell(table, TONE_NONE, "<none>");
    else if (length > DIGITS_COUNT && reference[length - DIGITS_COUNT - 1] == ':' &&
             strspn(reference + length - DIGITS_COUNT, "0123456789abcdef") == DIGITS_COUNT)
        table_cell(table, TONE_NONE, "%.*s...", (int)length - HIDDEN_COUNT, reference);
    else
        table_cell(table, TONE_NONE, "%.*s", (int)length, reference);
}

/* Returns the names by which users know one of a node's images, and appends its namespace, if any.
 * Only the namespace has those names. `lists` keeps the list of each namespace that was read. */
static const char *find_names(const struct images_scope *scope, const json_t *image, json_t *lists,
                              struct buf *owner)
{
    const char *references = field_text(image, "references");
    if (scope->namespace_name != NULL || !string_has_prefix(references, STORED_PREFIX))
        return references;
    const char *name = references + strlen(STORED_PREFIX);
    buf_append(owner, name, strcspn(name, ":"));
    const struct images_scope inner = {scope->cli, scope->client, buf_text(owner)};
    json_t *list = json_object_get(lists, inner.namespace_name);
    if (list == NULL) {
        if (images_list_scope(&inner, &list, &ERROR_INIT) < 0)
            return references;
        json_object_set_new_nocheck(lists, inner.namespace_name, list);
    }
    JSON_ARRAY_FOREACH (item, field_at(list, "items"))
        if (string_equal(field_text(item, "manifest"), field_text(image, "manifest")))
            return field_text(item, "references");
    return "";
}

static void add_image(const struct images_scope *scope, const json_t *image, json_t *lists,
                      struct table *table)
{
    const struct cli *cli = scope->cli;
    char age[TIMESTAMP_TEXT_BYTES_MAX];
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX];
    buf_auto_t owner = BUF_INIT;
    const char *references = find_names(scope, image, lists, &owner);
    const char *id = field_text(image, "id");
    int64_t size_bytes = field_number(image, "sizeBytes", 0);
    if (string_has_prefix(id, "sha256:"))
        id += 7;
    do { /* One row per reference. */
        size_t length = strcspn(references, " ");
        add_reference(table, references, length);
        table_cell(table, TONE_NONE, "%.12s", id);
        table_cell(table, TONE_NONE, "%s",
                   model_amount_bytes(size_bytes > 0 ? (uint64_t)size_bytes : 0, size));
        if (scope->namespace_name == NULL)
            table_cell(table, TONE_NONE, "%d", (int)field_number(image, "containers", 0));
        table_cell(table, TONE_NONE, "%s",
                   timestamp_format_age(field_text(image, "loadedAt"), cli->io.now_wall_ms(), age));
        if (scope->namespace_name == NULL)
            table_cell(table, TONE_NONE, "%s", owner.size_bytes > 0 ? buf_text(&owner) : "<all>");
        references += length;
        references += strspn(references, " ");
    } while (*references != '\0');
}

static void show_list(const struct images_scope *scope, const json_t *list, bool headers)
{
    struct cli *cli = scope->cli;
    const json_t *items = field_at(list, "items");
    table_auto_t table = TABLE_INIT;
    json_auto_t *lists = json_object();
    if (scope->namespace_name != NULL)
        TABLE_COLUMNS(&table, "REFERENCE", "DIGEST", "SIZE", "LOADED");
    else
        TABLE_COLUMNS(&table, "REFERENCE", "ID", "SIZE", "CONTAINERS", "LOADED", "NAMESPACE");
    JSON_ARRAY_FOREACH (item, items)
        add_image(scope, item, lists, &table);
    if (table_is_empty(&table))
        fprintf(cli->io.err, "No images found %s. To add one: shoal image load FILE\n",
                scope->namespace_name != NULL ? "in this namespace" : "on this node");
    else
        table_print(&table, cli, headers);
}

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct images_scope scope;
    json_t *list = NULL;
    if (images_scope_open(cli, arguments, "get", &scope, &error) < 0 ||
        images_list_scope(&scope, &list, &error) < 0)
        return cli_fail(cli, &error);
    char *text = cli_value(arguments, "output") != NULL
                     ? json_dump_text(list, JSON_INDENT(2) | JSON_SORT_KEYS)
                     : NULL;
    if (text != NULL)
        fprintf(cli->io.out, "%s\n", text);
    else
        show_list(&scope, list, !cli_flag(arguments, "no-headers", false));
    free(text);
    json_decref(list);
    return CLI_OK;
}

const struct cli_command command_image_list = {
    .name = "image list",
    .synopsis = "",
    .summary = "List the images on a node or in a namespace",
    .description = "Prints one row for each name of each image.",
    .examples = "shoal image list\n"
                "shoal image list --context shoal/host2",
    .options = list_options,
    .remote = true,
    .run = run_list,
};
