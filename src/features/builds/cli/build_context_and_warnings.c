#include "src/features/builds/cli/build_context_and_warnings.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json/dump.h"
#include "base/json/parse.h"
#include "base/memory.h"
#include "base/text.h"
#include "dockerfile/dockerfile.h"
#include "model/pod/build_pod.h"
#include "os/file.h"
#include "os/platform.h"
#include "os/thread.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/session.h"
#include "src/features/builds/cli/args_labels_secrets.h"
#include "src/features/builds/cli/context_files_to_send.h"
#include "tar/tarball.h"

#define IGNORE_BYTES_MAX ((size_t)1 << 20)

/* ---- The request */

static int add_text(json_t *message, const char *member, const char *path, const struct buf *text,
                    struct error *error)
{
    if (strlen(buf_text(text)) != text->size_bytes ||
        json_object_set_new(message, member, json_string(buf_text(text))) < 0)
        return error_set(error, ERROR_INVALID, "%s: not valid UTF-8", path);
    return 0;
}

/* Prefers FILE.dockerignore to the context's .dockerignore, as Docker does. */
static int add_ignore(struct build_context *context, const char *file, json_t *message,
                      struct error *error)
{
    buf_auto_t path = BUF_INIT, text = BUF_INIT;
    buf_printf(&path, "%s.dockerignore", file);
    if (access(buf_text(&path), F_OK) < 0) {
        buf_clear(&path);
        buf_printf(&path, "%s/.dockerignore", context->directory);
    }
    int result = file_read_optional(buf_text(&path), IGNORE_BYTES_MAX, &text, error);
    if (result == 0 && dockerfile_ignore_parse(buf_text(&text), text.size_bytes, &context->arena,
                                               &context->ignore, error) < 0)
        result = error_prefix(error, "%s", buf_text(&path));
    if (result == 0)
        result = add_text(message, "ignore", buf_text(&path), &text, error);
    return result;
}

static int add_files(struct build_context *context, const char *given_file, json_t *message,
                     struct error *error)
{
    buf_auto_t file = BUF_INIT, text = BUF_INIT;
    struct stat status;
    const char *directory = context->directory;
    if (stat(directory, &status) < 0 || !S_ISDIR(status.st_mode))
        return error_set_errno(error, access(directory, F_OK) < 0 ? errno : ENOTDIR, "%s",
                               directory);
    if (given_file == NULL && !string_equal(directory, "."))
        buf_printf(&file, "%s%s", directory, directory[strlen(directory) - 1] == '/' ? "" : "/");
    buf_append_text(&file, given_file != NULL ? given_file : "Dockerfile");
    bool added = file_read(AT_FDCWD, buf_text(&file), 0, DOCKERFILE_BYTES_MAX, &text, error) == 0 &&
                 add_text(message, "dockerfile", buf_text(&file), &text, error) == 0 &&
                 add_ignore(context, buf_text(&file), message, error) == 0;
    /* These appear only in messages, which do without a name that is not UTF-8. */
    json_object_set_new(message, "file", json_string(buf_text(&file)));
    json_object_set_new(message, "directory", json_string(directory));
    return added ? 0 : -1;
}

/* Passes on the client's proxy variables, unless they name a proxy on the client's own loopback
 * interface, which a pod cannot reach. */
static void add_proxies(const struct cli *cli, bool host_network, json_t *arguments)
{
    static const char *const names[] = {MODEL_BUILD_PROXY_VARIABLES};
    json_auto_t *proxies = json_object();
    bool is_reachable = false;
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        const char *value = cli->io.environment(names[i]);
        bool is_list = strcasecmp(names[i], "no_proxy") == 0;
        if (value == NULL || value[0] == '\0' ||
            (!is_list && !host_network &&
             (strstr(value, "localhost") != NULL || strstr(value, "127.0.0.") != NULL)))
            continue;
        is_reachable = is_reachable || !is_list;
        json_object_set_new(proxies, names[i], json_string(value));
    }
    if (is_reachable)
        json_object_update_missing(arguments, proxies);
}

static int add_options(const struct build_request *request, json_t *message, struct error *error)
{
    json_t *tags = json_array();
    json_object_set_new(message, "tags", tags);
    json_object_set_new(message, "noCache", json_boolean(request->no_cache));
    json_object_set_new(message, "pull", json_boolean(request->pulls));
    json_object_set_new(message, "quiet", json_boolean(request->quiet));
    bool is_valid = request->target == NULL ||
                    json_object_set_new(message, "target", json_string(request->target)) == 0;
    for (size_t i = 0; i < request->tags_count; i++)
        is_valid = is_valid && json_array_append_new(tags, json_string(request->tags[i])) == 0;
    return is_valid ? 0 : error_set(error, ERROR_INVALID, "a tag or the target is not valid UTF-8");
}

int build_context_read(struct build_context *context, const struct cli *cli,
                       const struct build_request *request, struct error *error)
{
    *context = (struct build_context){.directory = request->directory};
    arena_init(&context->arena, 0);
    json_auto_t *message = build_inputs_read(cli, request, error);
    if (message == NULL || add_files(context, request->file, message, error) < 0 ||
        add_options(request, message, error) < 0)
        return -1;
    add_proxies(cli, request->host_network, json_object_get(message, "arguments"));
    json_object_set_new(message, "selects", json_false());
    context->request = json_incref(message);
    if (json_dumpb(message, NULL, 0, JSON_COMPACT) > MODEL_BUILD_REQUEST_BYTES_MAX)
        return error_set(error, ERROR_LIMIT,
                         "the Dockerfile, the arguments and the secrets exceed %u MiB",
                         MODEL_BUILD_REQUEST_BYTES_MAX >> 20);
    return 0;
}

void build_context_fini(struct build_context *context)
{
    json_decref(context->request);
    arena_fini(&context->arena);
}

/* ---- The files. A thread packs them, so that the event loop stays free for the stream. */

#define DIGEST_BYTES_MAX 128

struct packing {
    const struct build_context *context;
    struct cli *cli;
    bool builder_asks;
    int to_builder_fd; /* The thread closes both. */
    FILE *from_builder;
    struct selection selection;
    struct buf unnamed_variables; /* The first such file that was sent, for a warning. */
    struct buf digest;
    bool failed;
    struct error error;
};

static void warn(void *user, const char *text)
{
    const struct packing *packing = user;
    fprintf(packing->cli->io.err, "shoal: build context: %s\n", text);
}

/* Recognizes the files that usually hold passwords, but not the templates for them. */
static bool is_variables_file(const char *path)
{
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    return string_equal(name, ".env") ||
           (string_has_prefix(name, ".env.") &&
            !STRING_IS_ONE_OF(strrchr(name, '.'), ".example", ".sample", ".template", ".dist"));
}

static bool is_left_out(void *user, const char *path, bool is_directory)
{
    struct packing *packing = user;
    if (!selection_has(&packing->selection, path, is_directory))
        return true;
    if (!is_directory && packing->unnamed_variables.size_bytes == 0 && is_variables_file(path) &&
        !selection_names(&packing->selection, path))
        buf_append_text(&packing->unnamed_variables, path);
    return false;
}

/* Reads up to a newline or the end of the stream, and keeps at most `size_bytes_max` of that. */
static void read_line(FILE *in, size_t size_bytes_max, struct buf *line)
{
    for (int c = 0; (c = getc(in)) != EOF && c != '\n';)
        if (line->size_bytes < size_bytes_max)
            buf_append_byte(line, (uint8_t)c);
}

/* Returns a new array, or NULL if the builder has failed, which the session then reports. */
static json_t *exchange_request(const struct packing *packing)
{
    buf_auto_t framed = BUF_INIT, line = BUF_INIT;
    MEM_AUTO char *text = json_dump_text(packing->context->request, JSON_COMPACT);
    buf_printf(&framed, "%0*zx%s", MODEL_BUILD_SIZE_CHARS, strlen(text), text);
    if (fd_write_all(packing->to_builder_fd, framed.data, framed.size_bytes) < 0)
        return NULL;
    if (packing->builder_asks)
        read_line(packing->from_builder, MODEL_BUILD_SOURCES_BYTES_MAX, &line);
    else
        buf_append_text(&line, MODEL_BUILD_ALL_SOURCES);
    return json_parse_buf(&line);
}

static int send_files(struct packing *packing, const json_t *sources, struct error *error)
{
    const struct build_context *context = packing->context;
    const struct tarball_notes notes = {packing, warn};
    int result =
        selection_init(&packing->selection, context->directory, &context->ignore, sources, error);
    if (result == 0)
        result = tarball_pack_all(packing->to_builder_fd, context->directory, is_left_out, &notes,
                                  error);
    selection_fini(&packing->selection);
    return result;
}

static void *pack(void *user)
{
    struct packing *packing = user;
    json_auto_t *sources = exchange_request(packing);
    packing->failed = sources != NULL && send_files(packing, sources, &packing->error) < 0 &&
                      packing->error.errnum != EPIPE;
    close(packing->to_builder_fd);
    read_line(packing->from_builder, DIGEST_BYTES_MAX, &packing->digest);
    (void)fclose(packing->from_builder);
    return NULL;
}

/* Docker copies such a file too, so leaving it out would build another image. */
static void warn_of_variables(const struct packing *packing)
{
    buf_auto_t text = BUF_INIT;
    if (packing->unnamed_variables.size_bytes == 0)
        return;
    const char *path = buf_text(&packing->unnamed_variables);
    buf_printf(&text,
               "the build was sent %s, so whoever can run the image may be able to read it; add it "
               "to .dockerignore, or COPY it by name if that is intended",
               path);
    output_warning(packing->cli, buf_text(&text));
}

int build_context_send(const struct build_context *context, struct cli *cli, struct client *client,
                       const char *path, bool builder_asks, struct buf *ret_digest,
                       struct error *error)
{
    int to_builder[2] = {-1, -1}, from_builder[2];
    pthread_t thread;
    if (pipe_open(to_builder) < 0 || pipe_open(from_builder) < 0) {
        error_set_errno(error, errno, "cannot create a pipe for the build context");
        fd_close(to_builder[0]);
        fd_close(to_builder[1]);
        return -1;
    }
    signal(SIGPIPE, SIG_IGN); /* The builder may fail before it has read everything. */
    json_object_set_new(context->request, "selects", json_boolean(builder_asks));
    struct packing packing = {.context = context,
                              .cli = cli,
                              .builder_asks = builder_asks,
                              .to_builder_fd = to_builder[1],
                              .from_builder = fdopen(from_builder[0], "r")};
    FILE *in = fdopen(to_builder[0], "r"), *out = fdopen(from_builder[1], "w");
    ASSERT(in != NULL && out != NULL && packing.from_builder != NULL &&
           thread_start(&thread, 0, pack, &packing, &ERROR_INIT) == 0);
    int result = session_call(cli, client, path, in, out, cli->io.out, error);
    (void)fclose(in);
    (void)fclose(out);
    pthread_join(thread, NULL);
    if (packing.failed)
        result = error_set(error, packing.error.code,
                           "%s: %s; list what the build does not need in .dockerignore",
                           context->directory, packing.error.message);
    warn_of_variables(&packing);
    buf_append_text(ret_digest, buf_text(&packing.digest));
    buf_fini(&packing.digest);
    buf_fini(&packing.unnamed_variables);
    return result;
}
