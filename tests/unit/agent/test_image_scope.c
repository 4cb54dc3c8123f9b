/* Which namespaces may use an image that a node has stored. */
#include <check.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "src/agent/images/image_scope.h"

#define HEX16 "0123456789abcdef"
#define HEX64 HEX16 HEX16 HEX16 HEX16

static const struct {
    const char *names[2]; /* Names of the image. */
    bool allowed;         /* Whether the namespace "shop" may use it. */
} images[] = {
    {{"docker.io/library/nginx:1"}, true},
    {{"files.shoal.dev/shop:" HEX64}, true},
    {{"files.shoal.dev/shop2:" HEX64}, false},
    {{"files.shoal.dev/sho:" HEX64}, false},
    {{"files.shoal.dev/shop/x:" HEX64}, false},
    {{"files.shoal.dev/other:" HEX64, "files.shoal.dev/shop:" HEX64}, true},
    {{"evil.example/copy:1", "files.shoal.dev/other:" HEX64}, false},
    {{"namespaces.shoal.dev/shop:" HEX64}, true},
    {{"namespaces.shoal.dev/shop2:" HEX64}, false},
    {{"namespaces.shoal.dev/other/docker.io/library/web:latest"}, false},
};

START_TEST(pipeline_files_belong_to_their_namespace)
{
    struct error error = ERROR_INIT;
    struct image image = {.id = NULL};
    for (size_t i = 0; i < 2 && images[_i].names[i] != NULL; i++)
        image_strings_add(&image.references, images[_i].names[i]);
    ck_assert_int_eq(image_scope_check(&image, "shop", &error) == 0, images[_i].allowed);
    if (image.references.count == 1)
        ck_assert_int_eq(image_scope_check_name(images[_i].names[0], "shop", &error) == 0,
                         images[_i].allowed);
    image_strings_fini(&image.references);
}
END_TEST

START_TEST(a_private_image_is_limited_to_namespaces_that_pulled_it)
{
    char dir[] = "/tmp/shoal-imagescope-XXXXXX", path[200];
    struct image_known image = {.id = "sha256:" HEX64, .is_pulled = true};
    struct image_store *store = NULL;
    struct error error = ERROR_INIT;
    ck_assert_ptr_nonnull(mkdtemp(dir));
    TEXT_FORMAT(path, "%s/images", dir);
    ck_assert_int_eq(image_store_open(path, &store, &error), 0);
    ck_assert(image_scope_is_granted(dir, &image, ""));
    ck_assert_int_eq(image_scope_grant(dir, &image, "shop/a,shop/b", &error), 0);
    ck_assert_int_eq(image_scope_grant(dir, &image, "lab/a", &error), 0);
    ck_assert(image_scope_is_granted(dir, &image, "shop/c"));
    ck_assert(image_scope_is_granted(dir, &image, "lab/a"));
    ck_assert(!image_scope_is_granted(dir, &image, "sho/a"));
    ck_assert(!image_scope_is_granted(dir, &image, "shop2/a"));
    ck_assert(!image_scope_is_granted(dir, &image, ""));
    /* An administrator has loaded the same image. */
    ck_assert(image_scope_is_granted(dir, &(struct image_known){.id = "sha256:" HEX64}, ""));
    /* Only the objects of a namespace grant its images. */
    ck_assert(!image_scope_is_granted(dir, &(struct image_known){.is_namespaced = true}, "shop/a"));
    /* The registry serves the image to a pod that has no pull secrets. */
    ck_assert_int_eq(image_scope_grant(dir, &image, "", &error), 0);
    ck_assert(image_scope_is_granted(dir, &image, "shop2/a"));
    /* NAME@DIGEST works only for the repositories that have served the image. */
    const struct image_reference approved = {.name = "approved.example/app",
                                             .digest = "sha256:" HEX64};
    ck_assert(!image_scope_is_usable(dir, &image, &approved, ""));
    ck_assert_int_eq(image_scope_add_origin(dir, &image, "approved.example/app2", &error), 0);
    ck_assert(!image_scope_is_usable(dir, &image, &approved, ""));
    ck_assert_int_eq(image_scope_add_origin(dir, &image, approved.name, &error), 0);
    ck_assert(image_scope_is_usable(dir, &image, &approved, ""));
    /* The image is pulled anew, and no grant follows. */
    ck_assert_int_eq(image_scope_prepare(dir, store, image.id, &error), 0);
    ck_assert(!image_scope_is_granted(dir, &image, "") &&
              !image_scope_is_granted(dir, &image, "a/b"));
    /* The next pull removes the record of an image that is no longer in the store. */
    const struct image_known next = {.id = "sha256:" HEX16 HEX16 HEX16 "ffffffffffffffff"};
    ck_assert_int_eq(image_scope_grant(dir, &image, "shop/a", &error), 0);
    ck_assert_int_eq(image_scope_prepare(dir, store, next.id, &error), 0);
    ck_assert(image_scope_is_granted(dir, &image, ""));
    image_store_close(store);
    int tmp_fd = open("/tmp", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_eq(dirtree_remove(tmp_fd, dir + sizeof("/tmp")), 0);
    close(tmp_fd);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/image_scope");
    TCase *tcase = tcase_create("image_scope");
    tcase_add_loop_test(tcase, pipeline_files_belong_to_their_namespace, 0, ARRAY_LENGTH(images));
    tcase_add_test(tcase, a_private_image_is_limited_to_namespaces_that_pulled_it);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
