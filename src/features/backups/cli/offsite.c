#include "src/features/backups/cli/offsite.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "os/file.h"
#include "src/cli/client/resource.h"

#define FILE_BYTES_MAX ((size_t)32 << 10)

/* ---- Settings */

/* Trims white space, as restic does with a password file. */
static int read_file_option(const struct offsite *offsite, const char *option, json_t *settings,
                            const char *name, struct error *error)
{
    const char *path = cli_value(offsite->arguments, option);
    buf_auto_t contents = BUF_INIT;
    if (path == NULL)
        return 0;
    int result = file_read(AT_FDCWD, path, 0, FILE_BYTES_MAX, &contents, error);
    const char *text = buf_text(&contents) + strspn(buf_text(&contents), " \t\r\n");
    size_t length = strlen(text);
    while (length > 0 && strchr(" \t\r\n", text[length - 1]) != NULL)
        length--;
    if (result == 0 && (length == 0 || strlen(buf_text(&contents)) != contents.size_bytes ||
                        json_object_set_new(settings, name, json_stringn(text, length)) < 0))
        result = error_set(error, ERROR_INVALID, "%s must contain UTF-8 text", path);
    return result < 0 ? error_prefix(error, "--%s", option) : 0;
}

static void read_environment(const struct cli *cli, json_t *settings)
{
    static const char *const variables[][2] = {{"AWS_ACCESS_KEY_ID", "accessKeyId"},
                                               {"AWS_SECRET_ACCESS_KEY", "secretAccessKey"},
                                               {"AWS_SESSION_TOKEN", "sessionToken"},
                                               {"AWS_DEFAULT_REGION", "region"}};
    for (size_t i = 0; i < ARRAY_LENGTH(variables); i++) {
        const char *value = cli->io.environment(variables[i][0]);
        json_object_set_new(settings, variables[i][1], json_string(value != NULL ? value : ""));
    }
}

int offsite_read_settings(const struct offsite *offsite, const char *url, json_t *settings,
                          struct error *error)
{
    if (url != NULL) {
        size_t length = strlen(url);
        while (length > 1 && url[length - 1] == '/')
            length--;
        json_object_set_new(settings, "url", json_stringn(url, length));
    }
    if (url != NULL && string_has_prefix(url, "s3:"))
        read_environment(offsite->cli, settings);
    return read_file_option(offsite, "password-file", settings, "password", error) < 0
               ? -1
               : read_file_option(offsite, "cacert", settings, "ca", error);
}

int offsite_open(struct cli *cli, const struct cli_arguments *arguments,
                 struct offsite *ret_offsite, struct error *error)
{
    const char *url = cli_value(arguments, "storage");
    *ret_offsite = (struct offsite){.cli = cli, .arguments = arguments};
    if (url == NULL &&
        (cli_value(arguments, "password-file") != NULL || cli_value(arguments, "cacert") != NULL))
        return error_set(error, ERROR_INVALID, "--password-file and --cacert require --storage");
    if (url != NULL &&
        offsite_read_settings(ret_offsite, url, ret_offsite->storage = json_object(), error) < 0)
        return -1;
    return cli_connect(cli, arguments, &ret_offsite->client, error);
}

void offsite_close(struct offsite *offsite)
{
    json_decref(offsite->storage);
}

int offsite_claim_key(const struct cli_arguments *arguments, const char *operand,
                      char ret_key[static MODEL_KEY_TEXT_BYTES_MAX], struct error *error)
{
    struct model_key key;
    const char *name = string_has_prefix(operand, "pvc/") ? operand + strlen("pvc/") : operand;
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, resource_namespace(arguments), name))
        return error_set(error, ERROR_INVALID, "'%.100s' is not of the form pvc/NAME", operand);
    model_key_format(&key, ret_key);
    return 0;
}

/* ---- Operations */

struct output {
    struct buf line; /* The start of a line whose end has not arrived. */
    json_t *lines;
};

static bool on_body(void *context, struct bytes data)
{
    struct output *output = context;
    const uint8_t *end = NULL;
    while (data.size_bytes > 0 && (end = memchr(data.data, '\n', data.size_bytes)) != NULL) {
        size_t length = (size_t)(end - data.data);
        buf_append(&output->line, data.data, length);
        if (output->line.size_bytes > 0 &&
            json_array_append_new(output->lines, model_body_parse(bytes_of_buf(&output->line))) < 0)
            return false;
        buf_clear(&output->line);
        data = (struct bytes){end + 1, data.size_bytes - length - 1};
    }
    buf_append_bytes(&output->line, data);
    return true;
}

static int take_result(json_t *lines, struct error *error)
{
    size_t last = json_array_size(lines) - 1;
    const char *message = field_text(json_array_get(lines, last), "error");
    if (field_true(json_array_get(lines, last), "done"))
        return json_array_remove(lines, last);
    return error_set(error, ERROR_IO, "%s",
                     message[0] != '\0' ? message : "the agent's response is incomplete");
}

int offsite_operate(const struct offsite *offsite, const char *name, const char *node,
                    json_t *request, json_t **ret_lines, struct error *error)
{
    struct output output = {.lines = json_array()};
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, OFFSITE_PATH "/operations/%s%s", name, node != NULL ? "?node=" : "");
    if (node != NULL)
        percent_escape(&path, node);
    if (offsite->storage != NULL)
        json_object_set(request, "storage", offsite->storage);
    const struct client_request post = {.method = "POST",
                                        .path = buf_text(&path),
                                        .content_type = "application/json",
                                        .json = request,
                                        .on_body = on_body,
                                        .context = &output};
    int result = client_call(offsite->client, &post, NULL, error);
    if (result == 0)
        result = take_result(output.lines, error);
    if (result == 0)
        *ret_lines = json_incref(output.lines);
    json_decref(output.lines);
    json_decref(request);
    buf_fini(&output.line);
    return result;
}

/* The number of digits that `shoal backup list` shows. */
#define ID_CHARS_MIN 8

int offsite_find_volume(const struct offsite *offsite, const char *operand, const char *id,
                        json_t **ret_backup, struct error *error)
{
    const bool is_latest = string_equal(id, "latest");
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *backups = NULL;
    *ret_backup = NULL;
    if (offsite_claim_key(offsite->arguments, operand, key, error) < 0 ||
        offsite_operate(
            offsite, "list", NULL,
            json_pack("{s:s, s:o*}", "claim", key, "existing", is_latest ? json_true() : NULL),
            &backups, error) < 0)
        return -1;
    for (size_t i = 0; i < json_array_size(backups) && *ret_backup == NULL; i++) {
        json_t *backup = json_array_get(backups, i);
        if (is_latest
                ? field_true(backup, "selected")
                : strlen(id) >= ID_CHARS_MIN && string_has_prefix(field_text(backup, "id"), id))
            *ret_backup = json_incref(backup);
    }
    json_decref(backups);
    if (*ret_backup == NULL)
        return error_set(error, ERROR_NOT_FOUND,
                         "the PVC has no backup '%.64s'; see `shoal backup list pvc/%s -n %s`", id,
                         strrchr(key, '/') + 1, resource_namespace(offsite->arguments));
    json_object_set_new(*ret_backup, "source", json_string(key));
    return 0;
}

int offsite_extract(const struct offsite *offsite, const char *node, const char *claim_key,
                    const json_t *backup, json_t **ret_lines, struct error *error)
{
    return offsite_operate(offsite, "volume", node,
                           json_pack("{s:s, s:s, s:s, s:s}", "claim", claim_key, "source",
                                     field_text(backup, "source"), "cluster",
                                     field_text(backup, "cluster"), "snapshot",
                                     field_text(backup, "id")),
                           ret_lines, error);
}
