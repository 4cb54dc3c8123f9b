/* Serves one build in the confined builder process: reads the client's request and context, and
 * turns the build's needs into requests to the agent. */
#include "builder/builder.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/build_pod.h"
#include "os/file.h"
#include "os/user_namespace.h"
#include "src/features/builds/agent/builder/build_internal.h"
#include "tar/tarball.h"

#define CONTEXT_DIR SANDBOX_DATA_DIR "/context"

/* ---- Requests to the agent */

static int resolve(void *context, const char *image, char ret_digest[static IMAGE_DIGEST_BYTES_MAX],
                   struct error *error)
{
    const json_t *request = context;
    struct image_reference ignored;
    if (image_reference_parse(image, &ignored, error) < 0)
        return -1;
    builder_send(BUILDER_FD_CONTROL,
                 json_pack("{s:s, s:b}", "resolve", image, "pull", field_true(request, "pull")));
    json_t *reply = builder_receive(BUILDER_FD_CONTROL, error);
    if (json_object_get(reply, "pulling") != NULL) {
        if (!json_is_true(json_object_get(request, "quiet")))
            (void)dprintf(STDOUT_FILENO, "pulling %s\n", image);
        json_decref(reply);
        reply = builder_receive(BUILDER_FD_CONTROL, error);
    }
    if (reply == NULL)
        return error_prefix(error, "%s", image);
    snprintf(ret_digest, IMAGE_DIGEST_BYTES_MAX, "%s", field_text(reply, "digest"));
    json_decref(reply);
    return 0;
}

/* Takes ownership of `message`. */
static int call_agent(json_t *message, struct error *error)
{
    builder_send(BUILDER_FD_CONTROL, message);
    json_auto_t *reply = builder_receive(BUILDER_FD_CONTROL, error);
    return reply != NULL ? 0 : -1;
}

static int use_layer(void *context, const char *directory, struct error *error)
{
    char hex[64 + 1];
    /* The directory of an image without layers has no digest. */
    if (!in_user_namespace() ||
        sscanf(directory, SANDBOX_DATA_DIR "/images/layers/%64[0-9a-f]", hex) != 1 ||
        strlen(hex) < sizeof(hex) - 1)
        return 0;
    return call_agent(json_pack("{s:s+}", "layer", "sha256:", hex), error);
}

static int load(void *context, struct error *error)
{
    return call_agent(json_pack("{s:b}", "load", 1), error);
}

/* ---- The client's input */

static bool has_only_strings(json_t *object)
{
    JSON_OBJECT_FOREACH (name, value, object)
        if (!json_is_string(value))
            return false;
    return json_is_object(object);
}

static json_t *read_request(struct error *error)
{
    char size[MODEL_BUILD_SIZE_CHARS + 1] = "";
    json_t *request = NULL;
    (void)fd_read_full(STDIN_FILENO, size, MODEL_BUILD_SIZE_CHARS);
    size_t size_bytes = strtoul(size, NULL, 16);
    if (size_bytes > 0 && size_bytes <= MODEL_BUILD_REQUEST_BYTES_MAX) {
        MEM_AUTO char *text = mem_alloc(size_bytes, 1);
        if (fd_read_full(STDIN_FILENO, text, size_bytes) == (ssize_t)size_bytes)
            request = json_loadb(text, size_bytes, 0, NULL);
    }
    if (has_only_strings(json_object_get(request, "arguments")) &&
        has_only_strings(json_object_get(request, "labels")) &&
        has_only_strings(json_object_get(request, "secrets")))
        return request;
    json_decref(request);
    error_set(error, ERROR_INVALID, "the build request is malformed or too large");
    return NULL;
}

static void warn(void *user, const char *text)
{
    (void)dprintf(STDOUT_FILENO, "\nbuild context: %s\n", text);
}

/* Sends the sources as one line, in pieces that fit in a message even when they are escaped. */
static int ask_for(const json_t *sources, struct error *error)
{
    constexpr size_t piece_bytes_max = BUILDER_MESSAGE_BYTES_MAX / 4;
    MEM_AUTO char *text = json_dump_text(sources, JSON_COMPACT | JSON_ENSURE_ASCII);
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "%s\n",
               strlen(text) < MODEL_BUILD_SOURCES_BYTES_MAX ? text : MODEL_BUILD_ALL_SOURCES);
    for (size_t at = 0; at < line.size_bytes; at += piece_bytes_max) {
        const char *piece = buf_text(&line) + at;
        if (call_agent(json_pack("{s:s%}", "sources", piece, strnlen(piece, piece_bytes_max)),
                       error) < 0)
            return -1;
    }
    return 0;
}

static int receive(void *context, const json_t *sources, struct error *error)
{
    const json_t *request = context;
    if (field_true(request, "selects") && ask_for(sources, error) < 0)
        return -1;
    const struct tarball_target target = {.path = CONTEXT_DIR, .all_mode_bits = true};
    if (tarball_unpack(STDIN_FILENO, &target, &(struct tarball_notes){.warn = warn}, error) < 0)
        return error_prefix(error, "cannot receive the build context");
    return 0;
}

/* Adds the agent's proxy variables unless the client has set any. The downloads of ADD use the
 * same values as RUN. */
static void choose_proxies(json_t *arguments, const json_t *setup)
{
    bool has_proxy = false;
    JSON_OBJECT_FOREACH (name, value, arguments)
        has_proxy = has_proxy || scope_is_proxy(name);
    if (!has_proxy)
        json_object_update(arguments, json_object_get(setup, "proxies"));
    JSON_OBJECT_FOREACH (name, value, arguments)
        if (scope_is_proxy(name))
            (void)setenv(name, json_text(value), 1);
}

/* ---- The build */

/* Returns the elements of a JSON array as strings. Free the result with mem_free(). */
static const char **strings_of(const json_t *array)
{
    const char **strings = MEM_NEW_ARRAY(const char *, json_array_size(array) + 1);
    for (size_t i = 0; i < json_array_size(array); i++)
        strings[i] = json_text(json_array_get(array, i));
    return strings;
}

static int build(const json_t *setup, json_t *request, const struct error *why_root,
                 struct error *error)
{
    const json_t *tags = json_object_get(request, "tags");
    const json_t *dropped = json_object_get(setup, "dropCapabilities");
    MEM_AUTO const char **tag_names = strings_of(tags), **dropped_names = strings_of(dropped);
    const char *target = field_text(request, "target");
    choose_proxies(json_object_get(request, "arguments"), setup);
    const struct build_options options = {
        .context_dir = CONTEXT_DIR,
        .dockerfile = field_text(request, "dockerfile"),
        .ignore = field_text(request, "ignore"),
        .directory = field_text(request, "directory"),
        .file = field_text(request, "file"),
        .target = target[0] != '\0' ? target : NULL,
        .tags = tag_names,
        .tags_count = json_array_size(tags),
        .arguments = json_object_get(request, "arguments"),
        .labels = json_object_get(request, "labels"),
        .secrets = json_object_get(request, "secrets"),
        .without_cache = json_is_true(json_object_get(request, "noCache")) ||
                         json_is_true(json_object_get(setup, "noCache")),
        .reads_cluster_cache = field_true(setup, "clusterCache"),
        .quiet = json_is_true(json_object_get(request, "quiet")),
        .namespace_name = field_text(setup, "namespace"),
        .namespace_uid = field_text(setup, "namespaceUid"),
        .confinement = {.must_not_be_root = json_is_true(json_object_get(setup, "nonRoot")),
                        .no_new_privs = json_is_true(json_object_get(setup, "noNewPrivileges")),
                        .caps_drop = dropped_names,
                        .caps_drop_count = json_array_size(dropped)},
        .data_dir = SANDBOX_DATA_DIR,
        .out = stdout,
        .context = request,
        .resolve = resolve,
        .receive = receive,
        .use_layer = use_layer,
        .load = load,
    };
    if (why_root->code != ERROR_NONE && !options.quiet)
        (void)dprintf(STDOUT_FILENO, "warning: the builder runs as the node's root: %s\n",
                      why_root->message);
    return build_image(&options, error);
}

int build_serve(const json_t *setup, const struct error *why_root, struct error *error)
{
    json_auto_t *request = NULL;
    if (call_agent(json_pack("{s:s}", "whyRoot", why_root->message), error) < 0 ||
        (request = read_request(error)) == NULL)
        return -1;
    return build(setup, request, why_root, error);
}
