#include "src/cli/images/upload.h"

#include <errno.h>
#include <signal.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "model/encoding/json_field.h"
#include "model/object/upload_part.h"
#include "model/units/display.h"
#include "os/platform.h"
#include "os/thread.h"
#include "src/cli/images/upload_chunks.h"
#include "src/cli/images/upload_layers.h"
#include "src/cli/output/output.h"

#define UPLOAD_TYPE "application/vnd.oci.image."
/* These limits keep the parts within the node's build cache. */
#define PART_BYTES_MIN   ((uint64_t)16 << 20)
#define PARTS_MAX        16
#define PARTS_BYTES_MAX  ((uint64_t)8 << 30)
#define DELTA_RANGES_MAX 16000 /* A node reads 65,536 JSON values. */
/* The bottom layer lists the chunks of the others, in a whiteout, which pods do not see. */
#define LISTING_LAYER        UPLOAD_LAYERS_MAX
#define LISTING_OFFSET_BYTES 512
#define LISTING_BYTES_MAX    ((size_t)16 << 20)

#define BUSY_MS_MAX   300000
#define BUSY_PAUSE_MS 250

/* One OCI archive. */
struct shipment {
    const struct images_scope *scope;
    const struct upload_files *files;
    struct buf *listings; /* For each layer, by its number. */
    struct stored_chunks stored;
    json_t *indexes; /* Maps the digests of layers to their numbers in `files`. */
    const char *name;
    const json_t *layers;   /* The descriptors of the image's layers. */
    const json_t *included; /* Those that the archive contains. May be NULL. */
    const char *delta;      /* If not NULL, it contains them as this "delta.json". */
    uint64_t new_bytes;     /* The size of the chunks that the delta adds. */
    int fd;
    struct error error;
};

/* ---- Digests */

struct measure {
    crypto_hash_sha256_state state;
    uint64_t size_bytes;
    struct buf *listing; /* May be NULL. */
};

static int measure_add(void *user, const void *data, size_t size_bytes)
{
    struct measure *measure = user;
    const struct chunk_id id = chunk_id_of(data, size_bytes);
    if (measure->listing != NULL && size_bytes > 0)
        buf_append(measure->listing, &id, sizeof(id));
    measure->size_bytes += size_bytes;
    return crypto_hash_sha256_update(&measure->state, data, size_bytes);
}

static json_t *measure_describe(struct measure *measure, const char *type)
{
    uint8_t hash[crypto_hash_sha256_BYTES];
    char hex[2 * sizeof(hash) + 1];
    crypto_hash_sha256_final(&measure->state, hash);
    return json_pack("{s:s, s:s+, s:I}", "mediaType", type, "digest",
                     "sha256:", sodium_bin2hex(hex, sizeof(hex), hash, sizeof(hash)), "size",
                     (json_int_t)measure->size_bytes);
}

static int pack_upload_layer(const struct shipment *shipment, size_t number, tar_sink_fn *sink,
                             void *user, struct error *error)
{
    if (number != LISTING_LAYER)
        return upload_files_pack(shipment->files, number, sink, user, error);
    buf_auto_t all = {.limit_bytes = LISTING_BYTES_MAX};
    for (size_t i = 0; i < LISTING_LAYER; i++)
        buf_append_bytes(&all, bytes_of_buf(&shipment->listings[i]));
    struct tar_writer *writer = tar_writer_new(sink, user);
    const struct tar_member member = {
        .type = TAR_FILE, .path = ".wh..git", .size_bytes = all.size_bytes};
    const bool is_written = tar_writer_begin(writer, &member, error) == 0 &&
                            tar_writer_write(writer, all.data, all.size_bytes, error) == 0 &&
                            tar_writer_finish(writer, error) == 0;
    tar_writer_free(writer);
    return is_written ? 0 : -1;
}

static int describe_layers(const struct shipment *shipment, json_t *layers, struct error *error)
{
    for (size_t i = 0; i <= LISTING_LAYER; i++) {
        struct measure measure = {.listing = &shipment->listings[i]};
        if (i != LISTING_LAYER && !shipment->files->has_layer[i])
            continue;
        buf_init(measure.listing, LISTING_BYTES_MAX);
        crypto_hash_sha256_init(&measure.state);
        if (pack_upload_layer(shipment, i, measure_add, &measure, error) < 0)
            return -1;
        json_t *layer = measure_describe(&measure, UPLOAD_TYPE "layer.v1.tar");
        json_object_set_new(shipment->indexes, field_text(layer, "digest"),
                            json_integer((json_int_t)i));
        json_array_insert_new(layers, i == LISTING_LAYER ? 0 : json_array_size(layers), layer);
    }
    return 0;
}

static size_t number_of_layer(const struct shipment *shipment, const json_t *layer)
{
    return (size_t)json_integer_value(
        json_object_get(shipment->indexes, field_text(layer, "digest")));
}

static json_t *blob_path_of(const json_t *descriptor)
{
    return json_sprintf("blobs/sha256/%s", field_text(descriptor, "digest") + strlen("sha256:"));
}

/* Takes ownership of `document`, adds it to `texts` by its path, and returns a new descriptor. */
static json_t *describe_document(json_t *document, const char *type, json_t *texts)
{
    struct measure measure = {.size_bytes = 0};
    MEM_AUTO char *text = json_dump_text(document, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(document);
    crypto_hash_sha256_init(&measure.state);
    (void)measure_add(&measure, text, strlen(text));
    json_t *descriptor = measure_describe(&measure, type);
    json_auto_t *path = blob_path_of(descriptor);
    json_object_set_new(texts, json_text(path), json_string(text));
    return descriptor;
}

/* The image has no architecture. It names its namespace, so that the node keeps its digest. */
static json_t *describe_shipment(const struct shipment *shipment, json_t *texts)
{
    json_t *ids = json_array();
    JSON_ARRAY_FOREACH (layer, shipment->layers)
        json_array_append(ids, json_object_get(layer, "digest"));
    json_t *config = describe_document(
        json_pack("{s:s, s:s, s:{s:s, s:o}}", "os", "linux", "dev.shoal.namespace",
                  shipment->scope->namespace_name, "rootfs", "type", "layers", "diff_ids", ids),
        UPLOAD_TYPE "config.v1+json", texts);
    return describe_document(json_pack("{s:i, s:s, s:o, s:O}", "schemaVersion", 2, "mediaType",
                                       UPLOAD_TYPE "manifest.v1+json", "config", config, "layers",
                                       shipment->layers),
                             UPLOAD_TYPE "manifest.v1+json", texts);
}

/* ---- One archive. A thread writes it, because the client pulls the body of a request. */

struct nested {
    const struct shipment *shipment;
    struct tar_writer *writer;
    struct bytes expected; /* The rest of the layer's listing. */
    bool has_changed;
};

static int write_nested(void *user, const void *data, size_t size_bytes)
{
    struct nested *nested = user;
    const struct chunk_id id = chunk_id_of(data, size_bytes);
    if (size_bytes == 0)
        return 0;
    nested->has_changed = nested->expected.size_bytes < sizeof(id) ||
                          memcmp(nested->expected.data, &id, sizeof(id)) != 0;
    const bool is_stored = nested->shipment->delta != NULL &&
                           stored_chunks_find(&nested->shipment->stored, &id) != NULL;
    if (nested->has_changed ||
        (!is_stored && tar_writer_write(nested->writer, data, size_bytes, &ERROR_INIT) < 0)) {
        errno = EIO;
        return -1;
    }
    nested->expected.data += sizeof(id);
    nested->expected.size_bytes -= sizeof(id);
    return 0;
}

static int ship_layer(const struct shipment *shipment, const json_t *layer,
                      struct tar_writer *writer, struct error *error)
{
    json_auto_t *path = blob_path_of(layer);
    const size_t number = number_of_layer(shipment, layer);
    struct nested nested = {shipment, writer, bytes_of_buf(&shipment->listings[number]), false};
    const struct tar_member member = {.type = TAR_FILE,
                                      .path = json_text(path),
                                      .size_bytes = (uint64_t)field_number(layer, "size", 0)};
    if (shipment->delta == NULL && tar_writer_begin(writer, &member, error) < 0)
        return -1;
    struct error cause = ERROR_INIT;
    if (pack_upload_layer(shipment, number, write_nested, &nested, &cause) < 0 &&
        !nested.has_changed)
        return error_set(error, cause.code, "%s", cause.message);
    return nested.expected.size_bytes == 0 && !nested.has_changed
               ? 0
               : error_set(error, ERROR_CONFLICT, "%.*s changed meanwhile; try again",
                           (int)strcspn(cause.message, ":"), cause.message);
}

static int write_shipment(const struct shipment *shipment, struct tar_writer *writer,
                          struct error *error)
{
    json_auto_t *texts = json_object(), *image = describe_shipment(shipment, texts);
    json_object_set_new(image, "annotations",
                        json_pack("{s:s}", "io.containerd.image.name", shipment->name));
    const struct tar_member data = {
        .type = TAR_FILE, .path = "delta", .size_bytes = shipment->new_bytes};
    if (shipment->delta != NULL &&
        (tar_writer_add_text(writer, "delta.json", shipment->delta, error) < 0 ||
         tar_writer_begin(writer, &data, error) < 0))
        return -1;
    JSON_ARRAY_FOREACH (layer, shipment->included)
        if (ship_layer(shipment, layer, writer, error) < 0)
            return -1;
    JSON_OBJECT_FOREACH (path, text, texts)
        if (tar_writer_add_text(writer, path, json_text(text), error) < 0)
            return -1;
    json_auto_t *index = json_pack("{s:i, s:[O]}", "schemaVersion", 2, "manifests", image);
    MEM_AUTO char *text = json_dump_text(index, JSON_COMPACT);
    return tar_writer_add_text(writer, "index.json", text, error) < 0
               ? -1
               : tar_writer_finish(writer, error);
}

static void *run_shipment(void *user)
{
    struct shipment *shipment = user;
    struct tar_writer *writer = tar_writer_new(tar_sink_fd, &shipment->fd);
    (void)write_shipment(shipment, writer, &shipment->error);
    tar_writer_free(writer);
    close(shipment->fd);
    return NULL;
}

static int ship_once(struct shipment shipment, const json_t *included, struct error *error)
{
    int fds[2];
    pthread_t thread;
    if (pipe_open(fds) < 0)
        return error_set_errno(error, errno, "cannot create a pipe");
    signal(SIGPIPE, SIG_IGN); /* The request may fail before it has read everything. */
    shipment.fd = fds[1];
    shipment.included = included;
    FILE *in = fdopen(fds[0], "r");
    ASSERT(in != NULL && thread_start(&thread, 0, run_shipment, &shipment, &ERROR_INIT) == 0);
    const int result = images_load_stream(shipment.scope, shipment.files->request->path, in, error);
    const bool was_read = feof(in) != 0;
    (void)fclose(in);
    pthread_join(thread, NULL);
    if (result < 0 && was_read && shipment.error.code != ERROR_NONE)
        *error = shipment.error;
    return result;
}

/* A node loads only a few archives at a time, and a sweep starts many runs at once. The client
 * cannot repeat a streamed request itself. */
static int ship(struct shipment shipment, const json_t *included, struct error *error)
{
    const struct images_scope *scope = shipment.scope;
    const uint64_t until_ms = client_now_ms(scope->client) + BUSY_MS_MAX;
    while (ship_once(shipment, included, error) < 0) {
        if (error->cause != CAUSE_UPLOADS_BUSY || client_now_ms(scope->client) >= until_ms)
            return -1;
        *error = ERROR_INIT;
        output_progress(scope->cli, "%s: waiting for other uploads", shipment.files->request->path);
        client_sleep(scope->client, BUSY_PAUSE_MS);
        output_progress_end(scope->cli);
    }
    return 0;
}

/* ---- The whole */

static uint64_t layers_bytes(const json_t *layers)
{
    uint64_t size_bytes = 0;
    JSON_ARRAY_FOREACH (layer, layers)
        size_bytes += (uint64_t)field_number(layer, "size", 0);
    return size_bytes;
}

/* Sends the layers as a delta if that saves a tenth of their size. */
static int ship_delta(struct shipment shipment, const json_t *layers, uint64_t *sent_bytes,
                      struct error *error)
{
    json_auto_t *blobs = json_array();
    size_t ranges_count = 0;
    JSON_ARRAY_FOREACH (layer, layers) {
        const struct buf *listing = &shipment.listings[number_of_layer(&shipment, layer)];
        json_t *ranges =
            stored_chunks_ranges(&shipment.stored, bytes_of_buf(listing), &shipment.new_bytes);
        ranges_count += json_array_size(ranges);
        json_array_append_new(blobs, ranges);
    }
    MEM_AUTO char *text = json_dump_text(blobs, JSON_COMPACT);
    const uint64_t delta_bytes = shipment.new_bytes + strlen(text);
    if (ranges_count <= DELTA_RANGES_MAX && delta_bytes < layers_bytes(layers) / 10 * 9)
        shipment.delta = text;
    *sent_bytes += shipment.delta != NULL ? delta_bytes : layers_bytes(layers);
    return ship(shipment, layers, error);
}

/* Clears the error if more data may help. A node rejects an archive as invalid if it omits data
 * that the node lacks, whereas a quota or a full disk has another code. This does not rely on a
 * cause, because uploads to a node of 0.4.0 would then fail. */
static bool needs_more_data(struct error *error)
{
    if (error->code != ERROR_INVALID)
        return false;
    *error = ERROR_INIT;
    return true;
}

/* Sends no layer, then the changes, and then all, in case the node has lost what it had. */
static int ship_if_missing(struct shipment shipment, const json_t *layers, uint64_t *sent_bytes,
                           struct error *error)
{
    int result = ship(shipment, NULL, error);
    if (result < 0 && needs_more_data(error))
        result = ship_delta(shipment, layers, sent_bytes, error);
    if (result == 0 || !needs_more_data(error))
        return result;
    *sent_bytes += layers_bytes(shipment.layers);
    return ship(shipment, shipment.layers, error);
}

/* The node keeps each complete part, so the next attempt resumes after it. */
static int ship_in_parts(struct shipment whole, const json_t *missing, uint64_t *sent_bytes,
                         struct error *error)
{
    const uint64_t part_bytes = max_u64(PART_BYTES_MIN, layers_bytes(missing) / PARTS_MAX);
    json_auto_t *rest = json_array();
    struct shipment part = whole;
    uint64_t total_bytes = 0;
    part.name = MODEL_UPLOAD_PART_IMAGE;
    part.layers = rest;
    JSON_ARRAY_FOREACH (layer, missing) {
        json_array_append(rest, layer);
        total_bytes += (uint64_t)field_number(layer, "size", 0);
        if (layers_bytes(rest) < part_bytes || total_bytes > PARTS_BYTES_MAX)
            continue;
        if (ship_if_missing(part, rest, sent_bytes, error) < 0)
            return -1;
        json_array_clear(rest);
    }
    return ship_if_missing(whole, rest, sent_bytes, error);
}

/* Returns the new manifest of the last upload, or NULL. Reading it brings that upload to the node
 * that responds. */
static json_t *read_last_upload(struct shipment *shipment)
{
    buf_auto_t text = BUF_INIT, path = BUF_INIT, tag = BUF_INIT;
    json_auto_t *list = NULL;
    struct client_response response;
    images_path(shipment->scope, &path);
    buf_printf(&tag, "%s:latest", shipment->name);
    (void)client_get(shipment->scope->client, buf_text(&path), &list, &ERROR_INIT);
    JSON_ARRAY_FOREACH (image, field_at(list, "items"))
        if (strstr(field_text(image, "references"), buf_text(&tag)) != NULL)
            (void)images_get_manifest(shipment->scope, buf_text(&tag), &text, &ERROR_INIT);
    json_t *last = json_loads(buf_text(&text), 0, NULL);
    const json_t *layers = field_at(last, "layers"), *bottom = json_array_get(layers, 0);
    const uint64_t size_bytes = (uint64_t)field_number(bottom, "size", 0);
    buf_clear(&path);
    images_blob_path(shipment->scope, buf_text(&tag), field_text(bottom, "digest"), size_bytes,
                     &path);
    const struct client_request request = {.method = "GET", .path = buf_text(&path)};
    if (bottom == NULL || size_bytes > LISTING_BYTES_MAX || json_equal(layers, shipment->layers) ||
        client_fetch(shipment->scope->client, &request, &response, &ERROR_INIT) < 0)
        return last;
    if (response.body.size_bytes > LISTING_OFFSET_BYTES)
        shipment->stored = stored_chunks_read(
            layers, (struct bytes){response.body.data + LISTING_OFFSET_BYTES,
                                   response.body.size_bytes - LISTING_OFFSET_BYTES});
    client_response_fini(&response);
    return last;
}

static int ship_changes(struct shipment *shipment, struct error *error)
{
    char sent[MODEL_AMOUNT_TEXT_BYTES_MAX], size[MODEL_AMOUNT_TEXT_BYTES_MAX];
    json_auto_t *last = read_last_upload(shipment), *missing = json_array();
    uint64_t sent_bytes = 0;
    JSON_ARRAY_FOREACH (layer, shipment->layers)
        if (field_find(field_at(last, "layers"), "digest", field_text(layer, "digest")) == NULL)
            json_array_append(missing, layer);
    if (ship_in_parts(*shipment, missing, &sent_bytes, error) < 0)
        return -1;
    if (sent_bytes > 0)
        fprintf(shipment->scope->cli->io.err, "Uploaded %s: sent %s of %s\n",
                shipment->files->request->path, model_amount_bytes(sent_bytes, sent),
                model_amount_bytes(layers_bytes(shipment->layers), size));
    return 0;
}

int images_upload(const struct images_scope *scope, const struct upload_request *request,
                  struct buf *reference, struct error *error)
{
    struct upload_files files = {.request = request};
    json_auto_t *layers = json_array(), *indexes = json_object(), *texts = json_object();
    struct buf listings[LISTING_LAYER + 1] = {{.data = NULL}};
    struct shipment shipment = {.scope = scope,
                                .listings = listings,
                                .files = &files,
                                .indexes = indexes,
                                .name = request->name,
                                .layers = layers};
    output_progress(scope->cli, "%s: looking for changes", request->path);
    int result =
        upload_files_list(&files, error) < 0 ? -1 : describe_layers(&shipment, layers, error);
    output_progress_end(scope->cli);
    if (result == 0 && !request->is_dry_run)
        result = ship_changes(&shipment, error);
    upload_files_fini(&files);
    mem_free(shipment.stored.items);
    for (size_t i = 0; i <= LISTING_LAYER; i++)
        buf_fini(&listings[i]);
    if (result < 0)
        return error_prefix(error, "cannot upload %s", request->path);
    json_auto_t *image = describe_shipment(&shipment, texts);
    buf_printf(reference, "%s@%s", request->name, field_text(image, "digest"));
    return 0;
}
