/* shoal image save: exports an image in the 'docker save' archive format. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/images/images.h"
#include "tar/writer.h"

struct archive {
    FILE *file;
    struct tar_writer *writer;
    uint64_t left_bytes; /* Remaining in the current entry. */
    bool failed;
};

static int write_to_file(void *file, const void *data, size_t size_bytes)
{
    return fwrite(data, 1, size_bytes, file) == size_bytes ? 0 : -1;
}

static bool on_blob(void *context, struct bytes data)
{
    struct archive *archive = context;
    struct error ignored;
    archive->failed = archive->failed || data.size_bytes > archive->left_bytes ||
                      tar_writer_write(archive->writer, data.data, data.size_bytes, &ignored) < 0;
    if (!archive->failed)
        archive->left_bytes -= data.size_bytes;
    return !archive->failed;
}

/* Converts "sha256:<hex>" to "<hex><ending>". */
static void name_entry(const json_t *descriptor, const char *ending, char name[static 100])
{
    const char *digest = field_text(descriptor, "digest");
    snprintf(name, 100, "%.64s%s", strlen(digest) > 7 ? digest + 7 : "", ending);
}

static int save_blob(const struct images_scope *scope, const char *image, const json_t *descriptor,
                     const char *ending, struct archive *archive, struct error *error)
{
    char name[100];
    buf_auto_t path = BUF_INIT;
    int64_t size_bytes = field_number(descriptor, "size", -1);
    if (size_bytes < 0)
        return error_set(error, ERROR_INVALID,
                         "cannot save the image: its manifest lists a blob without a size");
    name_entry(descriptor, ending, name);
    const struct tar_member member = {
        .type = TAR_FILE, .path = name, .mode = 0644, .size_bytes = (uint64_t)size_bytes};
    if (tar_writer_begin(archive->writer, &member, error) < 0)
        return -1;
    archive->left_bytes = member.size_bytes;
    images_blob_path(scope, image, field_text(descriptor, "digest"), member.size_bytes, &path);
    const struct client_request request = {
        .method = "GET", .path = buf_text(&path), .on_body = on_blob, .context = archive};
    int result = client_call(scope->client, &request, NULL, error);
    if (result == 0 && (archive->failed || archive->left_bytes > 0))
        result = error_set(error, ERROR_IO, "cannot write all of %s to the archive", name);
    return result;
}

static char *list_text(const char *image, const json_t *manifest)
{
    char name[100];
    json_t *layers = json_array();
    const json_t *descriptors = field_at(manifest, "layers");
    const char *slash = strrchr(image, '/');
    bool tagged = strpbrk(slash != NULL ? slash : image, ":@") != NULL;
    buf_auto_t tag = BUF_INIT;
    buf_printf(&tag, "%s%s", image, tagged ? "" : ":latest");
    JSON_ARRAY_FOREACH (descriptor, descriptors) {
        name_entry(descriptor, ".tar", name);
        json_array_append_new(layers, json_string(name));
    }
    name_entry(field_at(manifest, "config"), ".json", name);
    json_auto_t *list =
        strchr(image, '@') != NULL
            ? json_pack("[{s:s, s:[], s:o}]", "Config", name, "RepoTags", "Layers", layers)
            : json_pack("[{s:s, s:[s], s:o}]", "Config", name, "RepoTags", buf_text(&tag), "Layers",
                        layers);
    return json_dump_text(list, JSON_COMPACT);
}

static int save(const struct images_scope *scope, const char *image, struct archive *archive,
                struct error *error)
{
    buf_auto_t document = BUF_INIT;
    int result = images_get_manifest(scope, image, &document, error);
    json_t *manifest = json_loads(buf_text(&document), 0, NULL);
    if (result < 0)
        return -1;
    result = save_blob(scope, image, field_at(manifest, "config"), ".json", archive, error);
    const json_t *layers = field_at(manifest, "layers");
    for (size_t i = 0; result == 0 && i < json_array_size(layers); i++)
        result = save_blob(scope, image, json_array_get(layers, i), ".tar", archive, error);
    char *text = list_text(image, manifest);
    if (result == 0)
        result = tar_writer_add_text(archive->writer, "manifest.json", text, error);
    if (result == 0)
        result = tar_writer_finish(archive->writer, error);
    free(text);
    json_decref(manifest);
    if (result == 0 && fflush(archive->file) != 0)
        result = error_set_errno(error, errno, "cannot write the archive");
    return result;
}

static int run_save(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct images_scope scope;
    const char *path = cli_value(arguments, "output");
    struct archive archive = {.file = cli->io.out};
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one image");
    if (path == NULL && isatty(fileno(cli->io.out)))
        return cli_usage_error(cli, arguments,
                               "cannot write an archive to a terminal; use -o FILE");
    if (images_scope_open(cli, arguments, "post", &scope, &error) < 0)
        return cli_fail(cli, &error);
    if (path != NULL && (archive.file = fopen(path, "wbe")) == NULL) {
        error_set_errno(&error, errno, "%s", path);
        return cli_fail(cli, &error);
    }
    archive.writer = tar_writer_new(write_to_file, archive.file);
    int result = save(&scope, cli_operand(arguments, 0), &archive, &error);
    tar_writer_free(archive.writer);
    if (path != NULL) {
        (void)fclose(archive.file);
        if (result < 0)
            (void)unlink(path); /* Do not leave a partial archive. */
    }
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static const struct cli_option save_options[] = {
    IMAGES_OPTION_NAMESPACE,
    {.name = "output",
     .letter = 'o',
     .value = "FILE",
     .help = "Write to this file instead of stdout"},
    {.name = NULL},
};

const struct cli_command command_image_save = {
    .name = "image save",
    .synopsis = "IMAGE",
    .summary = "Save an image to an archive",
    .description =
        "The archive can be read by 'shoal image load', 'docker load' and compatible tools.",
    .examples = "shoal image save web:1 -o web.tar",
    .options = save_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_save,
};
