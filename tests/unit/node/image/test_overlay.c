/* Mounts an image's lowerdirs with overlayfs, and checks the merged view. */
#include <errno.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/node/image/image_fixture.h"

static void mount_image(const struct image *image)
{
    struct buf options = BUF_INIT;
    buf_append_text(&options, "lowerdir=");
    for (size_t i = 0; i < image->lowerdirs.count; i++)
        buf_printf(&options, "%s%s", i == 0 ? "" : ":",
                   image->lowerdirs.items[i] + strlen(image->layers_dir) + 1);
    buf_printf(&options, ",upperdir=%s,workdir=%s", fixture_path("rw/up"), fixture_path("rw/work"));
    ck_assert_int_eq(mkdir(fixture_path("rw"), 0700), 0);
    ck_assert_int_eq(mount("tmpfs", fixture_path("rw"), "tmpfs", 0, NULL), 0);
    ck_assert_int_eq(mkdir(fixture_path("rw/up"), 0755), 0);
    ck_assert_int_eq(mkdir(fixture_path("rw/work"), 0755), 0);
    ck_assert_int_eq(mkdir(fixture_path("root"), 0755), 0);
    /* Use names relative to `layers_dir`, as the header recommends. */
    ck_assert_int_eq(chdir(image->layers_dir), 0);
    ck_assert_msg(mount("overlay", fixture_path("root"), "overlay", 0, buf_text(&options)) == 0,
                  "%s: %s", buf_text(&options), strerror(errno));
    ck_assert_int_eq(chdir("/"), 0);
    buf_fini(&options);
}

static void expect_text(const char *name, const char *wanted)
{
    char *text = read_text(fixture_path("root/%s", name));
    ck_assert_str_eq(text, wanted);
    free(text);
}

START_TEST(the_merged_view_matches_the_image)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    struct buf layers[4] = {
        MAKE_TAR(FILE_OF("etc/a", "1"), FILE_OF("etc/b", "1"), FILE_OF("opt/x", "1"),
                 FILE_OF("gone/y", "1"), FILE_OF("bin/su", "su"), FILE_OF("remade/old", "1")),
        MAKE_TAR(FILE_OF("etc/a", "2"), WHITEOUT("etc/.wh.b"), WHITEOUT("opt/.wh..wh..opq"),
                 FILE_OF("opt/z", "2"), WHITEOUT(".wh.gone"), WHITEOUT(".wh.remade"),
                 FILE_OF("remade/new", "2")),
        MAKE_TAR({'f', "bin/su", "su3", 04755, 0, 0, 0, NULL, NULL, 0}, SYMLINK("lib", "bin")),
        MAKE_TAR({'d', "./", NULL, 0751, 0, 0, 0, NULL, NULL, 0}, FILE_OF("top", "4")),
    };
    struct buf six[6] = {layers[0], layers[1], layers[2], layers[3], layers[2], layers[3]};
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = {.layers = six, .layers_count = 6, .ref_name = "web:1"};
    (void)oci_layout(&parcel, &recipe);
    must_load(store, parcel_tar(&parcel));
    struct image *image = must_find(store, "web:1");
    /* Of two identical layers only one is kept. The one after "./" inherits its mode. */
    ck_assert_uint_eq(image->lowerdirs.count, 5);
    mount_image(image);
    expect_text("etc/a", "2");
    ck_assert_int_ne(access(fixture_path("root/etc/b"), F_OK), 0);
    ck_assert_int_eq(count_entries(fixture_path("root/etc")), 1);
    expect_text("opt/z", "2");
    ck_assert_int_eq(count_entries(fixture_path("root/opt")), 1);
    ck_assert_int_ne(access(fixture_path("root/gone"), F_OK), 0);
    ck_assert_int_eq(count_entries(fixture_path("root/remade")), 1);
    expect_text("remade/new", "2");
    expect_text("lib/su", "su3");
    struct stat status;
    ck_assert_int_eq(stat(fixture_path("root/bin/su"), &status), 0);
    ck_assert_uint_eq(status.st_mode & 07777, 04755);
    ck_assert_int_eq(stat(fixture_path("root"), &status), 0);
    ck_assert_int_eq(umount2(fixture_path("root"), 0), 0);
    ck_assert_int_eq(umount2(fixture_path("rw"), 0), 0);
    image_free(image);
    image_store_close(store);
    parcel_fini(&parcel);
    for (size_t i = 0; i < ARRAY_LENGTH(layers); i++)
        buf_fini(&layers[i]);
}
END_TEST

static void expect_mode(const char *name, mode_t mode, uid_t uid)
{
    struct stat status;
    ck_assert_msg(lstat(fixture_path("root/%s", name), &status) == 0, "%s", name);
    ck_assert_msg(status.st_mode == mode, "%s: %o", name, status.st_mode);
    ck_assert_uint_eq(status.st_uid, uid);
}

/* Directories that upper layers do not list keep their attributes from lower layers. */
START_TEST(directories_inherit_attributes_from_lower_layers)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    struct buf layers[3] = {
        MAKE_TAR({'d', "./", NULL, 0711, 0, 5, 0, NULL, NULL, 0},
                 {'d', "tmp", NULL, 01777, 0, 0, 0, NULL, NULL, 0},
                 {'d', "home/app", NULL, 0750, 1000, 1000, 0, NULL, NULL, 0}, DIRECTORY("usr/lib"),
                 FILE_OF("usr/lib/old", "1"), SYMLINK("lib", "usr/lib"), SYMLINK("run", "/var/run"),
                 {'d', "gone", NULL, 0700, 7, 7, 0, NULL, NULL, 0}),
        MAKE_TAR(FILE_OF("tmp/x", "2"), FILE_OF("home/app/data/y", "2"), FILE_OF("lib/new", "2"),
                 FILE_OF("run/pid", "2"), WHITEOUT(".wh.gone"), FILE_OF("gone/back", "2"),
                 FILE_OF("plain/z", "2")),
        MAKE_TAR(FILE_OF("home/app/data/w", "3"), FILE_OF("lib/new", "3")),
    };
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = {.layers = layers, .layers_count = 3, .ref_name = "web:1"};
    (void)oci_layout(&parcel, &recipe);
    for (int load = 0; load < 2; load++) /* The second load finds all layers present. */
        must_load(store, parcel_tar(&parcel));
    struct image *image = must_find(store, "web:1");
    struct stat top; /* The runtime copies these attributes to the writable layer. */
    ck_assert_int_eq(stat(image->lowerdirs.items[0], &top), 0);
    ck_assert_uint_eq(top.st_mode, S_IFDIR | 0711);
    ck_assert_uint_eq(top.st_gid, 5);
    mount_image(image);
    expect_mode("tmp", S_IFDIR | 01777, 0);
    expect_mode("home/app", S_IFDIR | 0750, 1000);
    expect_mode("home/app/data", S_IFDIR | 0755, 0);
    expect_mode("lib", S_IFLNK | 0777, 0);
    expect_text("usr/lib/old", "1");
    expect_text("usr/lib/new", "3");
    expect_text("var/run/pid", "2");
    expect_text("home/app/data/w", "3");
    expect_mode("gone", S_IFDIR | 0755, 0);
    ck_assert_int_eq(umount2(fixture_path("root"), 0), 0);
    ck_assert_int_eq(umount2(fixture_path("rw"), 0), 0);
    image_free(image);
    image_store_close(store);
    parcel_fini(&parcel);
    for (size_t i = 0; i < ARRAY_LENGTH(layers); i++)
        buf_fini(&layers[i]);
}
END_TEST

START_TEST(sixty_layers_fit_into_a_mount)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    struct buf layers[56];
    struct parcel parcel = {.count = 0};
    for (size_t i = 0; i < ARRAY_LENGTH(layers); i++) {
        char name[16];
        TEXT_FORMAT(name, "f%zu", i);
        layers[i] = MAKE_TAR(FILE_OF(name, name));
    }
    struct image_store *store = fixture_store();
    struct recipe recipe = {
        .layers = layers, .layers_count = ARRAY_LENGTH(layers), .ref_name = "deep:1"};
    (void)oci_layout(&parcel, &recipe);
    must_load(store, parcel_tar(&parcel));
    struct image *image = must_find(store, "deep:1");
    mount_image(image);
    ck_assert_int_eq(count_entries(fixture_path("root")), (int)ARRAY_LENGTH(layers));
    ck_assert_int_eq(umount2(fixture_path("root"), 0), 0);
    ck_assert_int_eq(umount2(fixture_path("rw"), 0), 0);
    image_free(image);
    image_store_close(store);
    parcel_fini(&parcel);
    for (size_t i = 0; i < ARRAY_LENGTH(layers); i++)
        buf_fini(&layers[i]);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("overlay");
    tcase_add_test(cases, the_merged_view_matches_the_image);
    tcase_add_test(cases, directories_inherit_attributes_from_lower_layers);
    tcase_add_test(cases, sixty_layers_fit_into_a_mount);
    return fixture_run(cases, "node/image/overlay");
}
