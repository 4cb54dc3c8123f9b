/* Tests the layers whose digest is known only at their end. */
#include <unistd.h>

#include "image/stream.h"
#include "image_fixture.h"

#define NAME      "sources.shoal.dev/shop.1.2:data"
#define HEX16     "0123456789abcdef"
#define TEMPORARY "sha256:" HEX16 HEX16 HEX16 HEX16

enum fault { FAULT_NONE, FAULT_DIES, FAULT_REJECTED, FAULT_ESCAPES, FAULTS_COUNT };

struct sender {
    struct image_store *store;
    struct buf tar;
    enum fault fault;
    char digest[IMAGE_DIGEST_BYTES_MAX];
};

static int send_layer(void *context, const struct image_sink *sink, struct error *error)
{
    struct sender *sender = context;
    struct stat status;
    int fd = -1;
    if (sink->write(sink->context, sender->tar.data, 512, error) < 0)
        return -1;
    /* Peers can read what has arrived, and garbage collection leaves it alone. */
    ck_assert_int_eq(image_store_gc(sender->store, NULL, error), 0);
    ck_assert_int_eq(image_store_blob(sender->store, TEMPORARY, &fd), IMAGE_BLOB_DOWNLOADING);
    ck_assert(fstat(fd, &status) == 0 && status.st_size == 512 && close(fd) == 0);
    if (sender->fault == FAULT_DIES)
        return error_set(error, ERROR_UNAVAILABLE, "died");
    return sink->write(sink->context, sender->tar.data + 512, sender->tar.size_bytes - 512, error);
}

static int verify(void *context, const char *digest, uint64_t size_bytes, struct error *error)
{
    const struct sender *sender = context;
    ck_assert_str_eq(digest, sender->digest);
    ck_assert_uint_eq(size_bytes, sender->tar.size_bytes);
    return sender->fault == FAULT_REJECTED ? error_set(error, ERROR_CORRUPT, "rejected") : 0;
}

static int receive(struct sender *sender)
{
    struct image_progress progress = {.total_bytes = 0};
    const char *path = sender->fault == FAULT_ESCAPES ? "../../x" : IMAGE_STREAM_DIRECTORY "/model";
    sender->tar = MAKE_TAR(DIRECTORY(IMAGE_STREAM_DIRECTORY), FILE_OF(path, "weights"));
    digest_of(sender->tar.data, sender->tar.size_bytes, sender->digest);
    const struct image_stream stream = {NAME, TEMPORARY, 1 << 20, sender, send_layer, verify};
    int result = image_store_receive(sender->store, &stream, &progress, &fixture_error);
    buf_fini(&sender->tar);
    return result;
}

START_TEST(a_stream_becomes_an_image)
{
    char path[4096];
    struct sender sender = {.store = fixture_store()};
    ck_assert_msg(receive(&sender) == 0, "%s", fixture_error.message);
    image_store_close(sender.store);
    struct image_store *store = fixture_store();
    struct image *image = must_find(store, NAME);
    snprintf(path, sizeof(path), "%s/" IMAGE_STREAM_DIRECTORY "/model", image->lowerdirs.items[0]);
    char *text = read_text(path);
    ck_assert_str_eq(text, "weights");
    ck_assert(image_has_stream(image) && image_blob_is_stream(store, sender.digest));
    ck_assert(!image_blob_is_stream(store, image->id));
    expect_objects(3, 1);
    free(text);
    image_free(image);
    image_store_close(store);
}
END_TEST

START_TEST(a_failure_leaves_nothing)
{
    static const char *const messages[] = {NULL, "died", "rejected", ".."};
    struct sender sender = {.store = fixture_store(), .fault = (enum fault)_i};
    ck_assert_int_eq(receive(&sender), -1);
    ck_assert_msg(strstr(fixture_error.message, messages[_i]), "%s", fixture_error.message);
    expect_objects(0, 0);
    image_store_close(sender.store);
}
END_TEST

/* Another image can list the layer's digest, as a registry's manifest may for any stored layer. */
START_TEST(the_layer_is_recognized_in_any_image)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct buf layers[] = {MAKE_TAR(DIRECTORY(IMAGE_STREAM_DIRECTORY)), MAKE_TAR(FILE_OF("a", ""))};
    oci_layout(&parcel, &(struct recipe){.layers = layers + _i,
                                         .layers_count = 2 - (size_t)_i,
                                         .full_name = "evil.example/copy:1"});
    must_load(store, parcel_tar(&parcel));
    struct image *image = must_find(store, "evil.example/copy:1");
    ck_assert(image_has_stream(image) == (_i == 0));
    image_free(image);
    parcel_fini(&parcel);
    buf_fini(&layers[0]);
    buf_fini(&layers[1]);
    image_store_close(store);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("stream");
    tcase_add_test(cases, a_stream_becomes_an_image);
    tcase_add_loop_test(cases, a_failure_leaves_nothing, FAULT_DIES, FAULTS_COUNT);
    tcase_add_loop_test(cases, the_layer_is_recognized_in_any_image, 0, 2);
    return fixture_run(cases, "node/image/stream");
}
