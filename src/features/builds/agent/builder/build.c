/* Drives a build and manages the work directory. */
#include "src/features/builds/agent/builder/build.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "builder/builder.h"
#include "dirtree/dirtree.h"
#include "image/namespace.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/features/builds/agent/builder/build_internal.h"

#define IGNORE_BYTES_MAX ((size_t)1 << 20)
#define ARENA_BYTES_MAX  (2 * DOCKERFILE_ARENA_BYTES_MAX + ((size_t)16 << 20))

int prefix_location(const struct build *build, const struct dockerfile_instruction *instruction,
                    struct error *error)
{
    size_t length = strcspn(instruction->source, " \t");
    error_prefix(error, "%s:%u: %.*s", build->file, instruction->line, (int)length,
                 instruction->source);
    return -1;
}

/* ---- Work directory */

/* Empties the work directory, except for the cache mounts and the archive. */
static int remove_layers(const struct build *build, struct error *error)
{
    int copy = openat(build->work_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = copy < 0 ? NULL : fdopendir(copy);
    const struct dirent *entry = NULL;
    int result = dir == NULL ? error_set_errno(error, errno, "%s", build->work_dir) : 0;
    while (result == 0 && (entry = readdir(dir)) != NULL)
        if (entry->d_name[0] != '.' && !string_equal(entry->d_name, "cache") &&
            dirtree_remove(build->work_fd, entry->d_name) < 0)
            result = error_set_errno(error, errno, "%s/%s", build->work_dir, entry->d_name);
    if (dir != NULL)
        closedir(dir);
    return result;
}

static int open_work(struct build *build, struct error *error)
{
    static const char *const directories[] = {"empty", "root", "from"};
    build->work_fd = open(build->work_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (build->work_fd < 0)
        return error_set_errno(error, errno, "%s", build->work_dir);
    mounts_expire(build);
    for (size_t i = 0; i < ARRAY_LENGTH(directories); i++)
        if (mkdirat(build->work_fd, directories[i], 0755) < 0)
            return error_set_errno(error, errno, "%s/%s", build->work_dir, directories[i]);
    return 0;
}

/* Gives the archive's files names, because the pod's disk usage includes no file without one. */
static int open_archive(struct build *build, struct error *error)
{
    char path[FD_PATH_BYTES_MAX];
    struct image_archive *archive = &build->archive;
    if (image_archive_open(archive, build->work_fd, error) < 0)
        return -1;
    if (linkat(AT_FDCWD, fd_path(archive->fd, path), build->work_fd, BUILDER_ARCHIVE,
               AT_SYMLINK_FOLLOW) < 0 ||
        linkat(AT_FDCWD, fd_path(archive->layer_fd, path), build->work_fd, ".layer",
               AT_SYMLINK_FOLLOW) < 0)
        return error_set_errno(error, errno, "cannot create the image archive");
    return 0;
}

/* ---- Inputs */

static int read_dockerfile(struct build *build, struct error *error)
{
    const char *text = build->options->dockerfile;
    return dockerfile_parse(build->file, text, strlen(text), &build->arena, &build->dockerfile,
                            error);
}

static int read_ignore(struct build *build, struct error *error)
{
    const char *text = build->options->ignore;
    if (strlen(text) > IGNORE_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, ".dockerignore is too large");
    return dockerfile_ignore_parse(text, strlen(text), &build->arena, &build->ignore, error);
}

static int prepare(struct build *build, struct error *error)
{
    struct image_reference ignored;
    for (size_t i = 0; i < build->options->tags_count; i++)
        if (image_reference_parse(build->options->tags[i], &ignored, error) < 0)
            return -1;
    if (read_dockerfile(build, error) < 0 || read_ignore(build, error) < 0 ||
        open_work(build, error) < 0 || plan_build(build, error) < 0 ||
        context_receive(build, error) < 0)
        return -1;
    if (!build->options->without_cache &&
        cache_open(&build->cache, build->images_dir, build->options, error) < 0)
        return -1;
    return open_archive(build, error);
}

/* ---- Outputs */

static int add_image(struct build *build, struct stage *stage, size_t tags_count,
                     char id[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    json_auto_t *document = stage_document(stage);
    json_object_del(document, IMAGE_NAMESPACE_MEMBER); /* The base image may have one. */
    if (build->options->namespace_name[0] != '\0')
        json_object_set_new(document, IMAGE_NAMESPACE_MEMBER,
                            json_string(build->options->namespace_name));
    json_object_del(document, CACHE_OWNER_UID_MEMBER);
    if (build->options->namespace_uid[0] != '\0')
        json_object_set_new(document, CACHE_OWNER_UID_MEMBER,
                            json_string(build->options->namespace_uid));
    int result = image_archive_add_image(&build->archive, document, stage->tree.layers,
                                         build->options->tags, tags_count, id, error);
    for (long i = stage - build->stages; i >= 0; i = build->stages[i].parent)
        build->stages[i].is_kept = true;
    return result;
}

/* Adds intermediate and failed stages to the archive as unnamed images, so that they are cached. */
static int cache_other_stages(struct build *build, size_t *ret_count, struct error *error)
{
    char id[IMAGE_DIGEST_BYTES_MAX];
    for (size_t i = build->dockerfile.stages_count; i-- > 0;) {
        struct stage *stage = &build->stages[i];
        if (stage->is_kept || stage->tree.created_count == 0)
            continue;
        ++*ret_count;
        if (add_image(build, stage, 0, id, error) < 0)
            return -1;
    }
    return 0;
}

/* Sends the archive to the agent. Deletes the layer directories first, so that the agent's disk
 * sync does not have to flush them. */
static int send_archive(struct build *build, struct error *error)
{
    return remove_layers(build, error) < 0 || image_archive_finish(&build->archive, error) < 0
               ? -1
               : build->options->load(build->options->context, error);
}

static int build_all(struct build *build, struct error *error)
{
    char id[IMAGE_DIGEST_BYTES_MAX];
    size_t kept_count = 0;
    struct error ignored = ERROR_INIT;
    int result = 0;
    for (size_t i = 0; result == 0 && i <= build->target; i++)
        if (build->stages[i].is_needed)
            result = stage_run(build, &build->stages[i], error);
    runner_free(build->runner); /* Freeing the runner restores the default signal handling. */
    build->runner = NULL;
    if (result < 0) {
        if (cache_other_stages(build, &kept_count, &ignored) == 0 && kept_count > 0)
            (void)send_archive(build, &ignored);
        return -1;
    }
    print_saving(build);
    if (add_image(build, &build->stages[build->target], build->options->tags_count, id, error) <
            0 ||
        cache_other_stages(build, &kept_count, error) < 0 || send_archive(build, error) < 0)
        return -1;
    print_built(build, id);
    return 0;
}

static void build_fini(struct build *build)
{
    runner_free(build->runner);
    image_archive_close(&build->archive);
    cache_close(&build->cache);
    for (size_t i = 0; build->stages != NULL && i < build->dockerfile.stages_count; i++) {
        stage_free_plan(&build->stages[i]);
        tree_fini(&build->stages[i].tree);
    }
    for (size_t i = 0; i < build->bases_count; i++)
        base_free(build->bases[i]);
    mem_free(build->bases);
    mem_free(build->stages);
    fd_close(build->context.fd);
    fd_close(build->work_fd);
    mem_free(build->images_dir);
    mem_free(build->work_dir);
    json_decref(build->globals);
    arena_fini(&build->plan);
    arena_fini(&build->arena);
}

static char *join(const char *directory, const char *name)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/%s", directory, name);
    return mem_strdup(buf_text(&path));
}

int build_image(const struct build_options *options, struct error *error)
{
    struct build build = {
        .options = options,
        .file = options->file,
        .context = {.fd = -1},
        .images_dir = join(options->data_dir, "images"),
        .work_dir = join(options->data_dir, "build"),
        .work_fd = -1,
    };
    arena_init(&build.arena, ARENA_BYTES_MAX);
    arena_init(&build.plan, PLAN_BYTES_MAX);
    umask(022); /* The modes in an image must not depend on the caller. */
    int result = prepare(&build, error);
    if (result == 0)
        result = build_all(&build, error);
    build_fini(&build);
    return result;
}
