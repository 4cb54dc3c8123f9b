/* Tests how a build stacks layers, and what it inherits from the history of a base image. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "src/features/builds/agent/builder/build_internal.h"

START_TEST(a_repeated_layer_is_mounted_once_and_on_top)
{
    static const char *const directories[] = {"/a", "/b", "/a", "/c", "/c"};
    struct tree tree = {.layers = json_array(), .diff_ids = json_array(), .history = json_array()};
    json_auto_t *layer = json_object();
    for (size_t i = 0; i < ARRAY_LENGTH(directories); i++)
        tree_add_layer(&tree, directories[i], layer, directories[i], json_object());
    ck_assert_uint_eq(tree.directories.count, 3);
    ck_assert_str_eq(tree.directories.items[0], "/b");
    ck_assert_str_eq(tree.directories.items[1], "/a");
    ck_assert_str_eq(tree.directories.items[2], "/c");
    ck_assert_uint_eq(json_array_size(tree.diff_ids), ARRAY_LENGTH(directories));
    tree_fini(&tree);
}
END_TEST

START_TEST(a_base_image_cannot_plant_cache_keys)
{
    struct image image = {};
    struct tree tree = {};
    json_auto_t *manifest = json_pack("{s:[{}, {}]}", "layers");
    json_auto_t *config =
        json_pack("{s:{s:[s, s]}, s:[{s:s}, {s:s}]}", "rootfs", "diff_ids", "a", "b", "history",
                  "comment", "shoal.step sha256:0", "comment", "by hand");
    json_auto_t *expected = json_pack("[{}, {s:s}]", "comment", "by hand");
    tree_begin_from_image(&tree,
                          &(struct base){.image = &image, .config = config, .manifest = manifest});
    ck_assert(json_equal(tree.history, expected));
    tree_fini(&tree);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/build_layers");
    TCase *test_case = tcase_create("layers");
    tcase_add_test(test_case, a_repeated_layer_is_mounted_once_and_on_top);
    tcase_add_test(test_case, a_base_image_cannot_plant_cache_keys);
    suite_add_tcase(suite, test_case);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
