/* The downloader: lists a source, and then serves each lane on a thread. */
#include "source/download.h"

#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/percent.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "os/thread.h"
#include "src/node/source/source_internal.h"

static void add_authorization(const struct source *source, const struct http_url *url,
                              struct buf *headers)
{
    const char *value = field_text(source->secret, "AUTHORIZATION");
    if (value[0] != '\0')
        buf_printf(headers, "Authorization: %s\r\n", value);
}

static int list_files(struct source *source, struct error *error)
{
    const char *url = field_text(source->options->attributes, "url");
    const char *target = source->origin.target;
    buf_auto_t path = BUF_INIT;
    if (string_has_prefix(url, "s3://"))
        return source_list_s3(source, url + strlen("s3://"), error);
    if (string_has_prefix(url, "hf://"))
        return source_list_hub(source, url + strlen("hf://"), error);
    if (http_url_parse(url, &source->origin, error) < 0)
        return -1;
    source->authorize = add_authorization;
    buf_append_text(&source->base, url);
    (void)percent_unescape(&path, (struct bytes){(const uint8_t *)target, strcspn(target, "?")},
                           false);
    return source_add_only_file(source, buf_text(&path), error);
}

/* The credentials become header lines. A Secret made from a file often has a final newline. */
static int read_secret(struct source *source, struct error *error)
{
    static const char *const keys[] = {"AUTHORIZATION", "HF_TOKEN", "AWS_ACCESS_KEY_ID",
                                       "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"};
    const json_t *data = source->options->secret;
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++) {
        base64_decode(field_text(data, keys[i]), &text);
        const char *value = buf_text(&text);
        size_t length = 0;
        while (value[length] >= ' ' && value[length] <= '~')
            length++;
        if (length + strspn(value + length, "\r\n") != text.size_bytes)
            return error_set(error, ERROR_INVALID, "the Secret's %s has an invalid character",
                             keys[i]);
        json_object_set_new(source->secret, keys[i], json_stringn(value, length));
        buf_clear(&text);
    }
    base64_decode(json_text(json_object_get(data, "ca.crt")), &text);
    const struct http_tls_options tls = {.ca_pem = text.size_bytes > 0 ? buf_text(&text) : NULL};
    return http_tls_new(&tls, &source->tls, error);
}

static void send_error(const struct source_lane *lane, const struct error *error)
{
    const bool is_transient = error->code == ERROR_UNAVAILABLE || error->code == ERROR_TIMEOUT;
    (void)channel_send(lane->fd, is_transient ? CHANNEL_UNAVAILABLE : CHANNEL_FAILED,
                       bytes_of_string(error->message), &ERROR_INIT);
}

static void *serve_lane(void *context)
{
    struct source_lane *lane = context;
    struct channel_request request;
    struct error error = ERROR_INIT;
    while (read(lane->fd, &request, sizeof(request)) == sizeof(request) &&
           request.index < lane->source->count)
        if (source_send_file(lane, &lane->source->files[request.index], request.offset_bytes,
                             &error) < 0)
            send_error(lane, &error);
    return NULL;
}

static void serve_lanes(struct source *source)
{
    pthread_t threads[IMAGE_TREE_LANES];
    struct error error = ERROR_INIT;
    size_t count = 0;
    for (size_t i = 0; i < IMAGE_TREE_LANES; i++)
        if (thread_start(&threads[count], 0, serve_lane, &source->lanes[i], &error) == 0)
            count++;
        else
            send_error(&source->lanes[i], &error);
    for (size_t i = 0; i < count; i++)
        ASSERT(pthread_join(threads[i], NULL) == 0);
}

static void free_source(struct source *source)
{
    for (size_t i = 0; i < IMAGE_TREE_LANES; i++) {
        for (size_t j = 0; j < SOURCE_SERVERS_MAX; j++)
            http_end(source->lanes[i].servers[j].exchange);
        close(source->lanes[i].fd);
    }
    for (size_t i = 0; i < source->count; i++)
        mem_free(source->files[i].path);
    mem_free(source->files);
    http_tls_free(source->tls);
    buf_fini(&source->base);
    json_decref(source->includes);
    json_decref(source->excludes);
    json_decref(source->secret);
    mem_free(source);
}

int source_serve(const struct source_options *options, struct error *error)
{
    int fds[IMAGE_TREE_LANES];
    if (channel_accept(options->client_fd, fds, error) < 0)
        return -1;
    struct source *source = MEM_NEW(struct source);
    source->options = options;
    source->secret = json_object();
    source->includes = source_parse_patterns(field_text(options->attributes, "include"));
    source->excludes = source_parse_patterns(field_text(options->attributes, "exclude"));
    for (size_t i = 0; i < IMAGE_TREE_LANES; i++) {
        source->lanes[i].source = source;
        source->lanes[i].fd = fds[i];
    }
    if (read_secret(source, error) == 0 && list_files(source, error) == 0 &&
        source_send_listing(source, error) == 0)
        serve_lanes(source);
    else
        send_error(source->lanes, error);
    free_source(source);
    return 0;
}
