/* shoal edit: edits objects in the user's editor. */
#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/yaml_writer.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/project/context.h"

#define FILE_BYTES_MAX ((size_t)8 << 20)

struct edit {
    struct cli *cli;
    struct client *client;
    const struct resource *resource;
    const char *namespace_name;
    char file[64]; /* The temporary file. */
};

/* ---- The file */

static int write_file(const struct edit *edit, const char *last_error, const char *text,
                      struct error *error)
{
    FILE *file = fopen(edit->file, "w");
    if (file == NULL)
        return error_set_errno(error, errno, "cannot write %s", edit->file);
    fprintf(file,
            "# Edit the object below, then save and exit. An unchanged file cancels the edit.\n");
    if (last_error != NULL)
        fprintf(file, "# The edit was rejected: %.*s\n", (int)strcspn(last_error, "\n"),
                last_error);
    fprintf(file, "#\n%s", text);
    return fclose(file) == 0 ? 0 : error_set_errno(error, errno, "cannot write %s", edit->file);
}

/* Reads the file, skipping lines that start with '#'. */
static int read_without_comments(const struct edit *edit, struct buf *text, struct error *error)
{
    char *line = NULL;
    size_t capacity = 0;
    FILE *file = fopen(edit->file, "r");
    if (file == NULL)
        return error_set_errno(error, errno, "cannot read %s", edit->file);
    buf_init(text, FILE_BYTES_MAX);
    for (ssize_t length = 0; (length = getline(&line, &capacity, file)) > 0;)
        if (line[0] != '#')
            buf_append(text, line, (size_t)length);
    free(line);
    (void)fclose(file);
    return text->overflowed
               ? error_set(error, ERROR_LIMIT, "the edited file %s is too large", edit->file)
               : 0;
}

/* Runs the editor named by the environment, which may include arguments ("code --wait"). */
static int run_editor(const struct edit *edit, struct error *error)
{
    static const char *const names[] = {"SHOAL_EDITOR", "KUBE_EDITOR", "VISUAL", "EDITOR"};
    const char *editor = NULL;
    buf_auto_t command = BUF_INIT;
    int status = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(names) && editor == NULL; i++) {
        editor = edit->cli->io.environment(names[i]);
        editor = editor != NULL && editor[0] != '\0' ? editor : NULL;
    }
    buf_printf(&command, "%s \"$0\"", editor != NULL ? editor : "vi");
    pid_t pid = fork();
    if (pid == 0) {
        (void)execl("/bin/sh", "sh", "-c", buf_text(&command), edit->file, (char *)NULL);
        _exit(127);
    }
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    bool good = pid > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0;
    if (!good)
        error_set(error, ERROR_INVALID, "the editor '%.100s' failed%s",
                  editor != NULL ? editor : "vi",
                  editor != NULL ? "" : "; set $EDITOR to use another");
    return good ? 0 : -1;
}

/* ---- The object */

static int read_object(const struct edit *edit, struct buf *text, struct error *error)
{
    json_auto_t *object = NULL;
    if (resource_get(edit->client, edit->resource->kind, edit->namespace_name, edit->resource->name,
                     &object, error) < 0)
        return -1;
    json_object_del(object, "status");
    json_object_del(json_object_get(object, "metadata"), "managedFields");
    return model_yaml_write(object, text, error);
}

static int replace(const struct edit *edit, const struct buf *text, struct error *error)
{
    struct client_response response;
    buf_auto_t path = BUF_INIT;
    resource_path(edit->resource->kind, edit->namespace_name, edit->resource->name, &path);
    buf_append_text(&path, "?fieldManager=shoal-edit&fieldValidation=Strict");
    const struct client_request request = {
        .method = "PUT",
        .path = buf_text(&path),
        .content_type = "application/yaml",
        .body = {text->data, text->size_bytes},
    };
    int result = client_request(edit->client, &request, &response, error);
    if (result < 0)
        return -1;
    result = client_response_check(&response, error);
    for (size_t i = 0; i < response.warnings_count; i++)
        output_warning(edit->cli, response.warnings[i]);
    client_response_fini(&response);
    return result;
}

/* Reopens the editor with the error until the agent accepts the change or the file is unchanged. */
static int edit_until_accepted(struct edit *edit, struct buf *text, struct error *error)
{
    struct buf edited = BUF_INIT, title = BUF_INIT;
    char last_error[sizeof(error->message)] = "";
    int result = 0;
    bool again = true;
    resource_title(edit->resource->kind, edit->resource->name, &title);
    while (result == 0 && again) {
        result = write_file(edit, last_error[0] != '\0' ? last_error : NULL, buf_text(text), error);
        if (result == 0 && run_editor(edit, error) == 0)
            result = read_without_comments(edit, &edited, error);
        else
            result = -1;
        if (result < 0)
            break;
        if (string_equal(buf_text(&edited), buf_text(text)) || edited.size_bytes == 0) {
            again = false;
            if (last_error[0] != '\0')
                result = error_set(error, ERROR_INVALID, "%s: not changed: %s", buf_text(&title),
                                   last_error);
            else
                fprintf(edit->cli->io.err, "Edit canceled, no changes made.\n");
        } else if (replace(edit, &edited, error) == 0) {
            again = false;
            fprintf(edit->cli->io.out, "%s edited\n", buf_text(&title));
        } else {
            TEXT_COPY(last_error, error->message);
        }
        buf_clear(text);
        buf_append(text, edited.data, edited.size_bytes);
        buf_fini(&edited);
    }
    buf_fini(&edited);
    buf_fini(&title);
    return result;
}

static int edit_one(struct edit *edit, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    const char *directory = edit->cli->io.environment("TMPDIR");
    TEXT_FORMAT(edit->file, "%.40s/shoal-XXXXXX.yaml",
                directory != NULL && directory[0] == '/' && strlen(directory) <= 40 ? directory
                                                                                    : "/tmp");
    if (read_object(edit, &text, error) < 0)
        return -1;
    /* Mode 0600, since the object may be a Secret. */
    int fd = mkstemps(edit->file, (int)strlen(".yaml"));
    if (fd < 0)
        return error_set_errno(error, errno, "cannot create %s", edit->file);
    close(fd);
    int result = edit_until_accepted(edit, &text, error);
    (void)unlink(edit->file);
    return result;
}

static int run_edit(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct edit edit = {.cli = cli, .namespace_name = resource_namespace(arguments)};
    int code = CLI_OK;
    if (resources_resolve(cli, arguments, &resources, &error) < 0)
        code = error.code == ERROR_INVALID ? cli_usage_error(cli, arguments, "%s", error.message)
                                           : cli_fail(cli, &error);
    else if (resources.items[0].name == NULL)
        code = cli_usage_error(cli, arguments, "specify what to edit: KIND NAME, or KIND/NAME");
    else if (cli_connect(cli, arguments, &edit.client, &error) < 0)
        code = cli_fail(cli, &error);
    for (size_t i = 0; code == CLI_OK && i < resources.count; i++) {
        edit.resource = &resources.items[i];
        if (edit_one(&edit, &error) < 0)
            code = cli_fail(cli, &error);
    }
    resources_fini(&resources);
    return code;
}

const struct cli_command command_edit = {
    .name = "edit",
    .synopsis = "KIND NAME... | KIND/NAME...",
    .summary = "Edit a resource in your editor",
    .description =
        "Opens $SHOAL_EDITOR, $KUBE_EDITOR, $VISUAL, $EDITOR or vi. If the edit is rejected, the "
        "file\n"
        "reopens with the error. Concurrent changes by others are never overwritten. Applying a\n"
        "manifest later reverts the edit.",
    .examples = "shoal edit deployment web\n"
                "EDITOR='code --wait' shoal edit configmap/settings",
    .options = cli_options_namespace_yes,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_edit,
};
