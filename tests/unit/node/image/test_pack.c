/* Tests that an overlayfs upper directory survives packing into a layer and unpacking. */
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "image/pack.h"
#include "os/file.h"
#include "src/node/image/layer/layer.h"
#include "tests/unit/node/image/image_fixture.h"

/* A tar header's name field holds 100 bytes. */
#define TEN       "0123456789"
#define LONG_NAME TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN

static void make_file(const char *name, const char *text, mode_t mode)
{
    int fd = open(fixture_path("upper/%s", name), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(fd_write_all(fd, text, strlen(text)), 0);
    ck_assert_int_eq(fchmod(fd, mode), 0);
    close(fd);
}

static void make_upper(void)
{
    /* VFS_CAP_REVISION_2 with CAP_NET_BIND_SERVICE (capability.h). */
    static const uint8_t capability[20] = {1, 0, 0, 2, 0, 4};
    ck_assert_int_eq(mkdir(fixture_path("upper"), 0755), 0);
    ck_assert_int_eq(mkdir(fixture_path("upper/etc"), 0750), 0);
    make_file("etc/\xc3\xa4 b", "text", 0640);
    make_file("program", "#!", 04755);
    ck_assert_int_eq(chown(fixture_path("upper/program"), 12, 3000000), 0);
    ck_assert_int_eq(chmod(fixture_path("upper/program"), 04755), 0);
    ck_assert_int_eq(setxattr(fixture_path("upper/program"), "security.capability", capability,
                              sizeof(capability), 0),
                     0);
    char *target = mem_strdup(fixture_path("upper/program"));
    ck_assert_int_eq(link(target, fixture_path("upper/same")), 0);
    mem_free(target);
    ck_assert_int_eq(symlink("/etc/x", fixture_path("upper/link")), 0);
    make_file(LONG_NAME, "long", 0600);
    ck_assert_int_eq(symlink(LONG_NAME LONG_NAME, fixture_path("upper/far")), 0);
    ck_assert_int_eq(mknod(fixture_path("upper/gone"), S_IFCHR, makedev(0, 0)), 0);
    ck_assert_int_eq(mkdir(fixture_path("upper/new"), 01777), 0);
    ck_assert_int_eq(chmod(fixture_path("upper/new"), 01777), 0);
    ck_assert_int_eq(setxattr(fixture_path("upper/new"), "trusted.overlay.opaque", "y", 1, 0), 0);
}

static int make(int *ret_fd, struct image_created_layer *ret_layer)
{
    int dir_fd = open(fixture_path("upper"), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    *ret_fd = memfd_create("layer", MFD_CLOEXEC);
    int result = image_create_layer(dir_fd, *ret_fd, ret_layer, &fixture_error);
    close(dir_fd);
    return result;
}

static struct stat status_of(const char *name)
{
    struct stat status;
    ck_assert_msg(lstat(fixture_path("fs/%s", name), &status) == 0, "%s: %s", name,
                  strerror(errno));
    return status;
}

START_TEST(a_tree_round_trips)
{
    int fd = -1;
    char value[64];
    struct image_created_layer layer;
    make_upper();
    ck_assert_msg(make(&fd, &layer) == 0, "%s", fixture_error.message);
    ck_assert_int_eq(lseek(fd, 0, SEEK_END), (off_t)layer.size_bytes);
    ck_assert(image_is_archive(fd));
    ck_assert_int_eq(mkdir(fixture_path("fs"), 0755), 0);
    int dir_fd = open(fixture_path("fs"), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_msg(image_unpack_archive(fd, dir_fd, NULL, &fixture_error) == 0, "%s",
                  fixture_error.message);
    close(dir_fd);
    close(fd);
    ck_assert_uint_eq(status_of("etc").st_mode, S_IFDIR | 0750);
    ck_assert_int_eq(status_of("etc/\xc3\xa4 b").st_size, 4);
    struct stat program = status_of("program");
    ck_assert_uint_eq(program.st_mode, S_IFREG | 04755);
    ck_assert_uint_eq(program.st_uid, 12);
    ck_assert_uint_eq(program.st_gid, 3000000);
    ck_assert_uint_eq(program.st_ino, status_of("same").st_ino);
    ck_assert_int_eq(
        getxattr(fixture_path("fs/program"), "security.capability", value, sizeof(value)), 20);
    ck_assert_int_eq(readlink(fixture_path("fs/link"), value, sizeof(value)), 6);
    ck_assert_int_eq(status_of(LONG_NAME).st_size, 4);
    ck_assert_int_eq(status_of("far").st_size, 2 * strlen(LONG_NAME));
    ck_assert(S_ISCHR(status_of("gone").st_mode) && status_of("gone").st_rdev == makedev(0, 0));
    ck_assert_uint_eq(status_of("new").st_mode, S_IFDIR | 01777);
    ck_assert_int_eq(
        getxattr(fixture_path("fs/new"), "trusted.overlay.opaque", value, sizeof(value)), 1);
}
END_TEST

START_TEST(the_same_tree_is_the_same_layer)
{
    int fds[2];
    struct image_created_layer layers[2];
    char diff_id[IMAGE_DIGEST_BYTES_MAX];
    const struct image_limits limits = {
        .archive_bytes_max = 1 << 20, .unpacked_bytes_max = 1 << 20, .compression_ratio_max = 1000};
    make_upper();
    for (size_t i = 0; i < 2; i++)
        ck_assert_int_eq(make(&fds[i], &layers[i]), 0);
    ck_assert_str_eq(layers[0].diff_id, layers[1].diff_id);
    ck_assert_str_eq(layers[0].digest, layers[1].digest);
    ck_assert_int_eq(lseek(fds[0], 0, SEEK_SET), 0);
    ck_assert_int_eq(layer_diff_id(fds[0], &limits, NULL, diff_id, &fixture_error), 0);
    ck_assert_str_eq(diff_id, layers[0].diff_id);
    close(fds[0]);
    close(fds[1]);
}
END_TEST

START_TEST(overlayfs_redirects_are_rejected)
{
    int fd = -1;
    struct image_created_layer layer;
    make_upper();
    ck_assert_int_eq(setxattr(fixture_path("upper/new"), "trusted.overlay.redirect", "/old", 4, 0),
                     0);
    expect_error(make(&fd, &layer), ERROR_UNSUPPORTED, "/new: overlayfs has redirect_dir");
    close(fd);
}
END_TEST

START_TEST(an_attribute_name_is_never_altered)
{
    int fd = -1;
    struct image_created_layer layer;
    make_upper();
    ck_assert_int_eq(setxattr(fixture_path("upper/new"), "user.a b", "", 0, 0), 0);
    expect_error(make(&fd, &layer), ERROR_UNSUPPORTED, "/new: the name of an extended attribute");
    close(fd);
}
END_TEST

START_TEST(non_archives_are_rejected)
{
    int fd = memfd_create("text", MFD_CLOEXEC);
    ck_assert(!image_is_archive(fd));
    ck_assert_int_eq(fd_write_all(fd, "#!/bin/sh\necho\n", 15), 0);
    ck_assert(!image_is_archive(fd));
    close(fd);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("pack");
    tcase_add_test(cases, a_tree_round_trips);
    tcase_add_test(cases, the_same_tree_is_the_same_layer);
    tcase_add_test(cases, overlayfs_redirects_are_rejected);
    tcase_add_test(cases, an_attribute_name_is_never_altered);
    tcase_add_test(cases, non_archives_are_rejected);
    return fixture_run(cases, "node/image/pack");
}
