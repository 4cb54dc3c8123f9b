/* Tests running out of space at every possible point. Each load either succeeds or reports "no
 * space" and leaves the store unchanged. The disk is a tmpfs in a private mount namespace. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/text.h"
#include "image/source.h"
#include "tests/unit/node/image/image_fixture.h"

static void mount_disk(unsigned int kibibytes, unsigned int inodes)
{
    char options[64];
    (void)mkdir(fixture_path("store"), 0700);
    TEXT_FORMAT(options, "size=%uk,nr_inodes=%u", kibibytes, inodes);
    ck_assert_int_eq(mount("tmpfs", fixture_path("store"), "tmpfs", 0, options), 0);
}

static void unmount_disk(void)
{
    ck_assert_int_eq(umount2(fixture_path("store"), 0), 0);
}

static struct buf make_image(size_t file_bytes, const char *name)
{
    struct parcel parcel = {.count = 0};
    char *text = mem_alloc(file_bytes + 1, 1);
    memset(text, name[0], file_bytes);
    struct buf layer = MAKE_TAR(FILE_OF("a", "1"), FILE_OF("big", text), DIRECTORY("d/e/f"));
    struct recipe recipe = {.layers = &layer, .layers_count = 1, .ref_name = name};
    (void)oci_layout(&parcel, &recipe);
    struct buf tar = parcel_tar(&parcel);
    parcel_fini(&parcel);
    buf_fini(&layer);
    mem_free(text);
    return tar;
}

/* Loads the archive on a disk of the given size. Returns true if it fit. */
static bool try_disk(const struct buf *tar, unsigned int kibibytes, unsigned int inodes)
{
    struct image_store *store = NULL;
    struct image_load_result result;
    mount_disk(kibibytes, inodes);
    bool fitted = false;
    if (image_store_open(fixture_path("store"), &store, &fixture_error) < 0) {
        ck_assert_msg(fixture_error.code == ERROR_NO_SPACE, "%s", fixture_error.message);
    } else if (load_bytes(store, tar, NULL, &result) < 0) {
        expect_error(-1, ERROR_NO_SPACE, "No space left");
        expect_objects(0, 0);
        image_store_close(store);
        store = fixture_store(); /* The store must also reopen on that disk. */
        ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
    } else {
        image_load_result_fini(&result);
        image_free(must_find(store, "web:1"));
        expect_objects(3, 1);
        fitted = true;
    }
    image_store_close(store);
    unmount_disk();
    return fitted;
}

START_TEST(a_load_is_atomic_on_a_disk_of_any_size)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    struct buf tar = make_image(100000, "web:1");
    unsigned int fitted = 0;
    unsigned int full = 0;
    for (unsigned int kibibytes = 4; kibibytes < 400; kibibytes += 8)
        *(try_disk(&tar, kibibytes, 1000) ? &fitted : &full) += 1;
    ck_assert_uint_gt(full, 20);
    ck_assert_uint_gt(fitted, 10);
    fitted = full = 0;
    for (unsigned int inodes = 1; inodes < 50; inodes++)
        *(try_disk(&tar, 4096, inodes) ? &fitted : &full) += 1;
    ck_assert_uint_gt(full, 20);
    ck_assert_uint_gt(fitted, 10);
    buf_fini(&tar);
}
END_TEST

/* ---- pulls */

static struct parcel remote;

static const struct buf *find_remote(const char *digest)
{
    char name[96];
    blob_name(digest, name);
    return parcel_find(&remote, name);
}

static int get_manifest(void *context, const struct image_reference *reference, struct buf *text,
                        struct error *error)
{
    const struct made *made = context;
    const struct buf *manifest = find_remote(made->manifest);
    buf_append(text, manifest->data, manifest->size_bytes);
    return 0;
}

static int get_blob(void *context, const struct image_reference *reference, const char *digest,
                    uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                    struct error *error)
{
    const struct buf *blob = find_remote(digest);
    ck_assert_uint_eq(blob->size_bytes, size_bytes);
    return sink->write(sink->context, blob->data + offset_bytes, size_bytes - offset_bytes, error);
}

static bool try_pull(struct made *made, unsigned int kibibytes)
{
    const struct image_source source = {
        .context = made, .manifest = get_manifest, .blob = get_blob};
    struct image_progress progress = {.total_bytes = 0};
    char digest[IMAGE_DIGEST_BYTES_MAX];
    mount_disk(kibibytes, 1000);
    struct image_store *store = fixture_store();
    int result = image_store_pull(store, "web:1", &source, NULL, &progress, digest, &fixture_error);
    if (result == 0) {
        expect_objects(4, 2);
    } else {
        expect_error(-1, ERROR_NO_SPACE, "No space left");
        expect_objects(0, 0);
    }
    image_store_close(store);
    unmount_disk();
    return result == 0;
}

START_TEST(a_pull_is_atomic_on_a_disk_of_any_size)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    char *text = mem_alloc(60001, 1);
    memset(text, 'x', 60000);
    struct buf layers[] = {MAKE_TAR(FILE_OF("a", text)), MAKE_TAR(FILE_OF("b", text))};
    struct recipe recipe = {.layers = layers, .layers_count = 2};
    struct made made = oci_add(&remote, &recipe);
    unsigned int fitted = 0;
    unsigned int full = 0;
    for (unsigned int kibibytes = 32; kibibytes < 400; kibibytes += 16)
        *(try_pull(&made, kibibytes) ? &fitted : &full) += 1;
    ck_assert_uint_gt(full, 10);
    ck_assert_uint_gt(fitted, 3);
    buf_fini(&layers[0]);
    buf_fini(&layers[1]);
    mem_free(text);
    parcel_fini(&remote);
}
END_TEST

START_TEST(a_full_disk_keeps_existing_images)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    mount_disk(500, 1000);
    struct image_store *store = fixture_store();
    struct image_load_result result;
    struct image_load *load = NULL;
    must_load(store, make_image(50000, "web:1"));
    struct buf big = make_image(300000, "big:1");
    struct buf huge = make_image(900000, "huge:1");
    for (int attempt = 0; attempt < 3; attempt++) {
        expect_error(load_bytes(store, &big, NULL, &result), ERROR_NO_SPACE, "No space left");
        expect_objects(3, 1);
        image_free(must_find(store, "web:1"));
        int fd = -1;
        ck_assert_int_eq(image_load_begin(store, NULL, &load, &fd, &fixture_error), 0);
        while (send(fd, huge.data, huge.size_bytes, MSG_NOSIGNAL) > 0)
            ;
        /* The space is free again before the upload ends. */
        must_load(store, make_image(50000, "web:1"));
        close(fd);
        expect_error(image_load_finish(load, &result, &fixture_error), ERROR_NO_SPACE,
                     "No space left");
    }
    must_load(store, make_image(10000, "small:1")); /* The space is free again. */
    image_free(must_find(store, "small:1"));
    image_store_close(store);
    buf_fini(&huge);
    buf_fini(&big);
    unmount_disk();
}
END_TEST

/* The archive, or else its unpacked layer, fits only with the reserve of 1,000 KiB. */
START_TEST(a_load_leaves_the_reserve_free)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    buf_auto_t tar = make_image(_i == 0 ? 9400 << 10 : 4700 << 10, "web:1");
    struct image_load_result result;
    mount_disk(10000, 1000);
    struct image_store *store = fixture_store();
    expect_error(load_bytes(store, &tar, NULL, &result), ERROR_NO_SPACE,
                 _i == 0 ? "archive: the image would leave too little" : "--disk-reserve");
    expect_objects(0, 0);
    must_load(store, make_image(4300 << 10, "web:1"));
    image_store_close(store);
    unmount_disk();
}
END_TEST

static void fill_disk(void)
{
    static const char piece[512];
    int fd = open(fixture_path("store/ballast"), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_ge(fd, 0);
    while (write(fd, piece, sizeof(piece)) > 0)
        ;
    ck_assert_int_eq(errno, ENOSPC);
    close(fd);
}

START_TEST(images_are_removed_from_a_full_disk)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    mount_disk(600, 1000);
    struct image_store *store = fixture_store();
    must_load(store, make_image(50000, "a:1"));
    must_load(store, make_image(50000, "b:1"));
    for (int i = 1; i <= 2; i++) {
        uint64_t freed_bytes = 0;
        fill_disk(); /* Also fills the space that the first removal freed. */
        fixture_error.code = ERROR_NONE;
        ck_assert_msg(image_store_remove(store, i == 1 ? "a:1" : "b:1", &fixture_error) == 0, "%s",
                      fixture_error.message);
        ck_assert_int_eq(fixture_error.code, ERROR_NONE);
        ck_assert_int_eq(image_store_gc(store, &freed_bytes, &fixture_error), 0);
        ck_assert_uint_gt(freed_bytes, 50000);
    }
    expect_objects(0, 0);
    image_store_close(store);
    unmount_disk();
}
END_TEST

START_TEST(a_file_system_without_attributes_is_reported)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    (void)mkdir(fixture_path("store"), 0700);
    ck_assert_int_eq(mount("ramfs", fixture_path("store"), "ramfs", 0, NULL), 0);
    struct image_store *store = fixture_store();
    struct image_load_result result;
    must_load(store, make_image(1000, "web:1"));
    struct parcel parcel = {.count = 0};
    struct buf layer = MAKE_TAR(WHITEOUT("d/.wh..wh..opq"));
    struct recipe recipe = {.layers = &layer, .layers_count = 1, .ref_name = "opaque:1"};
    (void)oci_layout(&parcel, &recipe);
    struct buf tar = parcel_tar(&parcel);
    expect_error(load_bytes(store, &tar, NULL, &result), ERROR_UNSUPPORTED,
                 "does not support extended attributes");
    expect_objects(3, 1);
    parcel_fini(&parcel);
    buf_fini(&layer);
    buf_fini(&tar);
    image_store_close(store);
    unmount_disk();
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("full");
    tcase_add_test(cases, a_pull_is_atomic_on_a_disk_of_any_size);
    tcase_add_test(cases, a_load_is_atomic_on_a_disk_of_any_size);
    tcase_add_test(cases, a_full_disk_keeps_existing_images);
    tcase_add_loop_test(cases, a_load_leaves_the_reserve_free, 0, 2);
    tcase_add_test(cases, images_are_removed_from_a_full_disk);
    tcase_add_test(cases, a_file_system_without_attributes_is_reported);
    return fixture_run(cases, "node/image/full");
}
