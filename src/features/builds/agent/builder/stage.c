/* Runs the steps of one stage, or takes their layers from the cache. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/features/builds/agent/builder/files.h"
#include "src/features/builds/agent/builder/run_mounts.h"

/* Creates an overlayfs upper directory with the owner and mode of the layer below. */
static int create_upper(struct build *build, const struct tree *tree, char upper[static PATH_MAX],
                        char work[static PATH_MAX], struct error *error)
{
    struct stat status = {.st_mode = 0755};
    unsigned int number = build->directories_count++;
    snprintf(work, PATH_MAX, "%s/%u.work", build->work_dir, number);
    snprintf(upper, PATH_MAX, "%s/%u", build->work_dir, number);
    if (tree->directories.count > 0)
        (void)stat(tree->directories.items[tree->directories.count - 1], &status);
    if (mkdir(work, 0700) < 0 || mkdir(upper, 0700) < 0 ||
        chown(upper, status.st_uid, status.st_gid) < 0 || chmod(upper, status.st_mode & 07777) < 0)
        return error_set_errno(error, errno, "%s", upper);
    return 0;
}

/* Runs a COPY or WORKDIR step. */
static int change_files(const struct stage *stage, const struct inputs *inputs, const char *upper,
                        const char *work, struct error *error)
{
    char root[PATH_MAX];
    TEXT_FORMAT(root, "%s/root", inputs->build->work_dir);
    if (mount_tree(inputs->build, &stage->tree.directories, upper, work, root, error) < 0)
        return -1;
    int root_fd = open(root, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int result = copy_step(inputs, &stage->tree, root_fd, error);
    fd_close(root_fd);
    unmount_tree(root);
    return result;
}

static int run(struct build *build, const struct stage *stage, const struct step *step,
               const char *upper, struct error *error)
{
    struct image_strings stubs = {.items = NULL};
    struct image_strings directories = {.items = NULL};
    char empty[PATH_MAX];
    TEXT_FORMAT(empty, "%s/empty", build->work_dir);
    if (build->runner == NULL && runner_new(build, &build->runner, error) < 0)
        return -1;
    if (stubs_find(build, step, &stage->tree, &stubs, error) < 0)
        return -1;
    if (stage->tree.directories.count == 0)
        image_strings_add(&directories, empty);
    for (size_t i = 0; i < stage->tree.directories.count; i++)
        image_strings_add(&directories, stage->tree.directories.items[i]);
    int result = rmdir(upper) < 0 ? error_set_errno(error, errno, "%s", upper)
                                  : runner_run(build->runner, step, &directories, upper, error);
    mounts_remove(build);
    if (result == 0)
        stubs_remove(&stubs, upper);
    image_strings_fini(&directories);
    image_strings_fini(&stubs);
    return result;
}

/* Fails if a layer directory no longer exists. This happens if the agent deletes a base image
 * during the build. */
static int check_directories(const struct tree *tree, struct error *error)
{
    for (size_t i = 0; i < tree->directories.count; i++)
        if (access(tree->directories.items[i], F_OK) < 0)
            return error_set(error, ERROR_CONFLICT,
                             "the base image was deleted during the build; try again");
    return 0;
}

static json_t *history_entry(const struct step *step, const char *key)
{
    char comment[IMAGE_DIGEST_BYTES_MAX + 16];
    char created[32];
    struct tm parts;
    time_t now = time(NULL);
    cache_comment(key, comment);
    strftime(created, sizeof(created), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&now, &parts));
    return json_pack("{s:s, s:s, s:s}", "created", created, "created_by", step->instruction->source,
                     "comment", comment);
}

static int do_step(struct build *build, struct stage *stage, const struct step *step,
                   const struct inputs *inputs, const char *key, struct error *error)
{
    char upper[PATH_MAX];
    char work[PATH_MAX];
    struct image_created_layer created;
    if (create_upper(build, &stage->tree, upper, work, error) < 0)
        return -1;
    int result = step->kind == STEP_RUN ? run(build, stage, step, upper, error)
                                        : change_files(stage, inputs, upper, work, error);
    if (result < 0 || check_directories(&stage->tree, error) < 0 ||
        image_archive_add_layer(&build->archive, upper, &created, error) < 0)
        return -1;
    json_auto_t *layer =
        json_pack("{s:s, s:s, s:I}", "mediaType", IMAGE_CREATED_LAYER_TYPE, "digest",
                  created.digest, "size", (json_int_t)created.size_bytes);
    tree_add_layer(&stage->tree, upper, layer, created.diff_id, history_entry(step, key));
    stage->tree.created_count++;
    return 0;
}

/* Reuses a cached layer if the agent's store still has it. */
static bool take_cached(const struct build *build, struct stage *stage, const char *key)
{
    char directory[PATH_MAX];
    const struct cached *cached =
        build->options->without_cache ? NULL : cache_find(&build->cache, key);
    if (cached == NULL)
        return false;
    TEXT_FORMAT(directory, "%s/layers/%s/fs", build->images_dir,
                cached->diff_id + strlen("sha256:"));
    if (access(directory, F_OK) < 0 ||
        build->options->use_layer(build->options->context, directory, &ERROR_INIT) < 0)
        return false;
    tree_add_layer(&stage->tree, directory, cached->layer, cached->diff_id,
                   json_incref(cached->history));
    return true;
}

/* Returns true if `path` exists in the stage, in which case WORKDIR adds no layer. */
static bool has_directory(const struct build *build, const struct stage *stage, const char *path)
{
    struct source root;
    struct error ignored = ERROR_INIT;
    if (source_open(build, &stage->tree, &root, &ignored) < 0)
        return false;
    bool found = S_ISDIR(path_type(root.fd, path));
    source_close(build, &root);
    return found;
}

static int finish_step(struct build *build, struct stage *stage, const struct step *step,
                       const struct inputs *inputs, struct error *error)
{
    char key[IMAGE_DIGEST_BYTES_MAX];
    char took[32];
    uint64_t before_ms = monotonic_ms();
    /* A download with a checksum is needed only if the layer is not cached. */
    if ((step->checksum == NULL && inputs_fetch(inputs, error) < 0) ||
        step_key(stage, inputs, key, error) < 0)
        return -1;
    if (take_cached(build, stage, key)) {
        print_step_result(build, "cached");
        return 0;
    }
    if ((step->checksum != NULL && inputs_fetch(inputs, error) < 0) ||
        do_step(build, stage, step, inputs, key, error) < 0)
        return -1;
    TEXT_FORMAT(took, "%.1f s", (double)(monotonic_ms() - before_ms) / 1000);
    print_step_result(build, took);
    return 0;
}

static int run_step(struct build *build, struct stage *stage, const struct step *step,
                    struct error *error)
{
    struct inputs inputs;
    print_step(build, step, stage);
    if (step->kind == STEP_CONFIG ||
        (step->kind == STEP_DIRECTORY && has_directory(build, stage, step->directory))) {
        tree_add_empty_step(&stage->tree, step);
        print_step_result(build, "");
        return 0;
    }
    int result = inputs_open(build, step, &inputs, error) < 0
                     ? -1
                     : finish_step(build, stage, step, &inputs, error);
    inputs_close(&inputs);
    return result;
}

int stage_run(struct build *build, struct stage *stage, struct error *error)
{
    stage_begin(build, stage);
    print_step(build, NULL, stage);
    print_step_result(build, "");
    for (size_t i = 0; i < stage->steps_count; i++) {
        if (build->runner != NULL && runner_is_interrupted(build->runner))
            return error_set(error, ERROR_DENIED, "interrupted");
        if (run_step(build, stage, &stage->steps[i], error) < 0) {
            print_step_result(build, "");
            return prefix_location(build, stage->steps[i].instruction, error);
        }
    }
    return 0;
}
