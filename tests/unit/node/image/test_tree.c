/* Tests the storage of source volumes. tests/unit/node/source adds a real server. */
#include <unistd.h>

#include "base/text.h"
#include "image/tree.h"
#include "tests/unit/node/image/image_fixture.h"

#define NAME     "sources.shoal.dev/shop.1.2:data"
#define REVISION "sources.shoal.dev/shop.1.3:data"
#define FOREIGN  "sources.shoal.dev/shop.9.2:data"
#define HEX16    "0123456789abcdef"
#define TAG      "tag:" HEX16 HEX16 HEX16 HEX16

static struct image_store *trees;
static char id[IMAGE_DIGEST_BYTES_MAX], checksum_id[IMAGE_DIGEST_BYTES_MAX];
static size_t sent_bytes;

/* Sends the file "weights", or `data` instead, and fails if that is shorter. */
struct sender {
    const char *name, *data, *checksum;
    bool has_tag;
    uint64_t node;
};

static uint64_t locate(void *context, const struct image_tree_transfer *transfer)
{
    return ((struct sender *)context)->node;
}

static int send_file(void *context, struct image_tree_transfer *transfer, struct error *error)
{
    const struct sender *sender = context;
    const char *rest = (sender->data != NULL ? sender->data : "weights") + transfer->have_bytes;
    strcpy(id, transfer->id);
    strcpy(checksum_id, transfer->checksum_id);
    strcpy(transfer->checksum, sender->checksum != NULL ? sender->checksum : "");
    sent_bytes += strlen(rest);
    if (transfer->sink.write(transfer->sink.context, rest, strlen(rest), error) < 0)
        return -1;
    /* Peers can read what has arrived, and nothing removes it. */
    ck_assert_int_eq(image_store_remove(trees, sender->name, error), -1);
    ck_assert_int_eq(image_store_gc(trees, NULL, error), 0);
    ck_assert_int_eq(image_tree_open(trees, sender->name, id, NULL), IMAGE_BLOB_DOWNLOADING);
    return transfer->have_bytes < 7 ? error_set(error, ERROR_UNAVAILABLE, "died") : 0;
}

static int proceed(void *context, struct error *error)
{
    return 0;
}

static int receive_listed(struct sender sender, const char *listing, size_t size_bytes)
{
    struct image_progress progress = {.total_bytes = 0};
    const struct image_tree tree = {
        sender.name, {(const uint8_t *)listing, size_bytes}, &sender, locate, send_file, proceed};
    image_store_close(trees);
    trees = fixture_store();
    sent_bytes = 0;
    return image_tree_receive(trees, &tree, &progress, &fixture_error);
}

/* Returns the number of bytes that were sent, or -1. */
static int receive(struct sender sender)
{
    char checksum[IMAGE_DIGEST_BYTES_MAX] = TAG, listing[256];
    if (!sender.has_tag)
        digest_of("weights", 7, checksum);
    const int size = sprintf(listing, "%s 7 same%c%s 7 a/model", checksum, 0, checksum);
    return receive_listed(sender, listing, (size_t)size + 1) < 0 ? -1 : (int)sent_bytes;
}

static char model_path[4096];

static ino_t expect_model(const char *name)
{
    struct stat status;
    struct image *image = must_find(trees, name);
    TEXT_FORMAT(model_path, "%s/" IMAGE_TREE_DIRECTORY "/a/model", image->lowerdirs.items[0]);
    char *text = read_text(model_path);
    ck_assert_str_eq(text, "weights");
    ck_assert(image_has_tree(image));
    ck_assert(stat(model_path, &status) == 0 && (status.st_mode & 07777) == 0644);
    free(text);
    image_free(image);
    return status.st_ino;
}

static void prune_and_close(void)
{
    struct image_strings none = {.items = NULL};
    ck_assert_int_eq(image_store_prune(trees, &none, UINT64_MAX, NULL, NULL, &fixture_error), 0);
    image_tree_list_partial(trees, UINT64_MAX, &none);
    ck_assert_uint_eq(none.count, 0);
    ck_assert(id[0] == '\0' || image_tree_open(trees, NAME, id, NULL) == IMAGE_BLOB_NONE);
    ck_assert(checksum_id[0] == '\0' ||
              image_tree_open(trees, NAME, checksum_id, NULL) == IMAGE_BLOB_NONE);
    expect_objects(0, 0);
    image_store_close(trees);
    trees = NULL;
}

START_TEST(only_revisions_share_files)
{
    ck_assert_int_eq(receive((struct sender){FOREIGN, .has_tag = _i}), 7);
    ck_assert_int_eq(receive((struct sender){NAME, .has_tag = _i}), 7);
    ck_assert_int_eq(receive((struct sender){REVISION, .has_tag = _i}), 0);
    ck_assert_uint_eq(expect_model(NAME), expect_model(REVISION));
    ck_assert_int_eq(image_store_remove(trees, NAME, &fixture_error), 0);
    ck_assert_int_eq(image_store_gc(trees, NULL, &fixture_error), 0);
    ck_assert_int_eq(image_tree_open(trees, REVISION, id, NULL), IMAGE_BLOB_COMPLETE);
    ck_assert_int_eq(image_store_blob(trees, id, NULL), IMAGE_BLOB_NONE);
    prune_and_close();
}
END_TEST

START_TEST(a_damaged_file_is_not_shared)
{
    ck_assert_int_eq(receive((struct sender){NAME, .has_tag = _i}), 7);
    (void)expect_model(NAME);
    ck_assert(truncate(model_path, 3) == 0 && truncate(model_path, 7) == 0);
    ck_assert_int_eq(receive((struct sender){REVISION, .has_tag = _i}), 7);
    (void)expect_model(REVISION);
    prune_and_close();
}
END_TEST

START_TEST(a_file_resumes_if_its_first_bytes_are_right)
{
    static const struct {
        struct sender first;
        int sent_bytes;
    } rows[] = {{{NAME, .data = "wei"}, 4},
                {{NAME, .data = "wei", .has_tag = true}, 4},
                {{NAME, .data = "wei", .node = 1}, 4},
                {{NAME, .data = "xxx"}, 11},
                {{NAME, .data = "xxx", .has_tag = true, .node = 1}, 7}};
    ck_assert_int_eq(receive(rows[_i].first), -1);
    ck_assert_int_eq(receive((struct sender){NAME, .has_tag = rows[_i].first.has_tag}),
                     rows[_i].sent_bytes);
    (void)expect_model(NAME);
    prune_and_close();
}
END_TEST

START_TEST(a_peer_supplies_the_checksum_for_a_tag)
{
    char checksum[IMAGE_DIGEST_BYTES_MAX] = "";
    int fd = -1;
    ck_assert_int_eq(receive((struct sender){FOREIGN, .has_tag = true}), 7);
    ck_assert_int_eq(image_tree_open(trees, FOREIGN, checksum_id, &fd), IMAGE_BLOB_COMPLETE);
    ck_assert(read(fd, checksum, sizeof(checksum) - 1) > 0 && close(fd) == 0);
    ck_assert_int_eq(receive((struct sender){NAME, NULL, "", true, 1}), -1);
    ck_assert_int_eq(receive((struct sender){NAME, "heights", checksum, true, 1}), -1);
    ck_assert_int_eq(receive((struct sender){NAME, NULL, checksum, true, 1}), 7);
    prune_and_close();
}
END_TEST

START_TEST(a_failure_leaves_no_image)
{
    static const char *const data[] = {"wei", "heights", "weights!"};
    ck_assert_int_eq(receive((struct sender){NAME, .data = data[_i]}), -1);
    expect_objects(0, 0);
    prune_and_close();
}
END_TEST

START_TEST(an_invalid_listing_is_rejected)
{
    static const char *const listings[] = {
        TAG " 7 unterminated",        "", TAG, TAG " 7", TAG " -1 a", TAG " 7 ../a", "md5:0 7 a",
        TAG " 99999999999999999999 a"};
    ck_assert_int_eq(receive_listed((struct sender){.name = NAME}, listings[_i],
                                    strlen(listings[_i]) + (_i > 0)),
                     -1);
    ck_assert_uint_eq(sent_bytes, 0);
    prune_and_close();
}
END_TEST

/* Another image can list the layer's digest, as a registry's manifest may for any stored layer. */
START_TEST(the_layer_is_recognized_in_any_image)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct buf layers[] = {MAKE_TAR(DIRECTORY(IMAGE_TREE_DIRECTORY)), MAKE_TAR(FILE_OF("a", ""))};
    oci_layout(&parcel, &(struct recipe){.layers = layers + _i,
                                         .layers_count = 2 - (size_t)_i,
                                         .full_name = "evil.example/copy:1"});
    must_load(store, parcel_tar(&parcel));
    struct image *image = must_find(store, "evil.example/copy:1");
    ck_assert(image_has_tree(image) == (_i == 0));
    image_free(image);
    parcel_fini(&parcel);
    buf_fini(&layers[0]);
    buf_fini(&layers[1]);
    image_store_close(store);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("tree");
    tcase_add_loop_test(cases, only_revisions_share_files, 0, 2);
    tcase_add_loop_test(cases, a_damaged_file_is_not_shared, 0, 2);
    tcase_add_loop_test(cases, a_file_resumes_if_its_first_bytes_are_right, 0, 5);
    tcase_add_test(cases, a_peer_supplies_the_checksum_for_a_tag);
    tcase_add_loop_test(cases, a_failure_leaves_no_image, 0, 3);
    tcase_add_loop_test(cases, an_invalid_listing_is_rejected, 0, 8);
    tcase_add_loop_test(cases, the_layer_is_recognized_in_any_image, 0, 2);
    return fixture_run(cases, "node/image/tree");
}
