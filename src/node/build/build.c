#include "build/build.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <unistd.h>

#include "base/memory.h"
#include "build_internal.h"
#include "dirtree/dirtree.h"
#include "os/file.h"

#define IGNORE_BYTES_MAX ((size_t)1 << 20)
#define ARENA_BYTES_MAX  (2 * DOCKERFILE_ARENA_BYTES_MAX + ((size_t)16 << 20))

int prefix_location(const struct build *build, const struct dockerfile_instruction *instruction,
                    struct error *error)
{
    size_t length = strcspn(instruction->source, " \t");
    (void)error_prefix(error, "%s:%u: %.*s", build->file, instruction->line, (int)length,
                       instruction->source);
    return -1;
}

/* ---- Work directory */

/* Empties the work directory, except for the lock, the cache mounts and containers left by a killed
 * build, which the runner stops. */
static int remove_leftovers(const struct build *build, struct error *error)
{
    int copy = openat(build->work_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = copy < 0 ? NULL : fdopendir(copy);
    const struct dirent *entry = NULL;
    int result = dir == NULL ? error_set_errno(error, errno, "%s", build->work_dir) : 0;
    while (result == 0 && (entry = readdir(dir)) != NULL)
        if (entry->d_name[0] != '.' && strcmp(entry->d_name, "lock") != 0 &&
            strcmp(entry->d_name, "run") != 0 && strcmp(entry->d_name, "cache") != 0 &&
            dirtree_remove(build->work_fd, entry->d_name) < 0)
            result = error_set_errno(error, errno, "%s/%s", build->work_dir, entry->d_name);
    if (dir != NULL)
        (void)closedir(dir);
    return result;
}

static int take_lock(struct build *build, struct error *error)
{
    build->lock_fd = openat(build->work_fd, "lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (build->lock_fd < 0)
        return error_set_errno(error, errno, "%s/lock", build->work_dir);
    if (flock(build->lock_fd, LOCK_EX | LOCK_NB) == 0)
        return 0;
    (void)fprintf(build->options->out, "waiting for another build on this node\n");
    (void)fflush(build->options->out);
    while (flock(build->lock_fd, LOCK_EX) < 0)
        if (errno != EINTR)
            return error_set_errno(error, errno, "%s/lock", build->work_dir);
    return 0;
}

static int open_work(struct build *build, struct error *error)
{
    static const char *const directories[] = {"empty", "root", "from"};
    if (mkdir(build->work_dir, 0700) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "%s", build->work_dir);
    build->work_fd = open(build->work_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (build->work_fd < 0)
        return error_set_errno(error, errno, "%s", build->work_dir);
    if (take_lock(build, error) < 0 || remove_leftovers(build, error) < 0)
        return -1;
    mounts_expire(build);
    for (size_t i = 0; i < sizeof(directories) / sizeof(directories[0]); i++)
        if (mkdirat(build->work_fd, directories[i], 0755) < 0)
            return error_set_errno(error, errno, "%s/%s", build->work_dir, directories[i]);
    return faccessat(build->work_fd, "run", F_OK, 0) == 0 ? runner_new(build, &build->runner, error)
                                                          : 0;
}

/* Enters a new mount namespace, so that mounts stay private and disappear with the process. */
static int hide_mounts(struct error *error)
{
    if (unshare(CLONE_NEWNS) < 0)
        return errno == EPERM ? error_set(error, ERROR_DENIED, "building an image requires root")
                              : error_set_errno(error, errno, "cannot create a mount namespace");
    if (mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0)
        return error_set_errno(error, errno, "cannot set mount propagation for the build");
    return 0;
}

/* ---- Inputs */

static int read_dockerfile(struct build *build, struct error *error)
{
    struct buf text = BUF_INIT;
    int result = file_read(AT_FDCWD, build->file, 0, DOCKERFILE_BYTES_MAX, &text, error);
    json_t *checked = json_stringn(buf_text(&text), text.size_bytes);
    if (result == 0 && checked == NULL)
        result = error_set(error, ERROR_INVALID, "%s: not valid UTF-8", build->file);
    json_decref(checked);
    if (result == 0 && dockerfile_parse(buf_text(&text), text.size_bytes, &build->arena,
                                        &build->dockerfile, error) < 0) {
        struct error copy = *error; /* Rewrite "line 3: ..." as "Dockerfile:3: ...". */
        result = error_set(error, copy.code, "%s:%s", build->file, copy.message + strlen("line "));
    }
    buf_fini(&text);
    return result;
}

/* Prefers FILE.dockerignore to the context's .dockerignore, as Docker does. */
static int read_ignore(struct build *build, struct error *error)
{
    char path[PATH_MAX];
    struct buf text = BUF_INIT;
    (void)snprintf(path, sizeof(path), "%s.dockerignore", build->file);
    if (access(path, F_OK) < 0)
        (void)snprintf(path, sizeof(path), "%s/.dockerignore", build->options->directory);
    int result = file_read_optional(path, IGNORE_BYTES_MAX, &text, error);
    if (result == 0 && dockerfile_ignore_parse(buf_text(&text), text.size_bytes, &build->arena,
                                               &build->ignore, error) < 0)
        result = error_prefix(error, "%s", path);
    buf_fini(&text);
    return result;
}

static int open_context(struct build *build, struct error *error)
{
    const char *directory = build->options->directory;
    build->context.fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (build->context.fd < 0)
        return error_set_errno(error, errno, "%s", directory);
    build->context.ignore = &build->ignore;
    return 0;
}

static int prepare(struct build *build, struct error *error)
{
    struct image_reference ignored;
    for (size_t i = 0; i < build->options->tags_count; i++)
        if (image_reference_parse(build->options->tags[i], &ignored, error) < 0)
            return -1;
    if (open_context(build, error) < 0 || read_dockerfile(build, error) < 0 ||
        read_ignore(build, error) < 0 || hide_mounts(error) < 0 || open_work(build, error) < 0 ||
        plan_build(build, error) < 0)
        return -1;
    if (!build->options->without_cache && cache_open(&build->cache, build->images_dir, error) < 0)
        return -1;
    return image_archive_open(&build->archive, build->work_fd, error);
}

/* ---- Outputs */

static int add_image(struct build *build, struct stage *stage, size_t tags_count,
                     char id[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    json_t *document = stage_document(stage);
    int result = image_archive_add_image(&build->archive, document, stage->tree.layers,
                                         build->options->tags, tags_count, id, error);
    json_decref(document);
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
    return remove_leftovers(build, error) < 0 || image_archive_finish(&build->archive, error) < 0
               ? -1
               : build->options->load(build->options->context, build->archive.fd, error);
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
    if (add_image(build, &build->stages[build->target], build->options->tags_count, id, error) <
            0 ||
        cache_other_stages(build, &kept_count, error) < 0 || send_archive(build, error) < 0)
        return -1;
    print_built(build, id);
    return 0;
}

static void build_fini(struct build *build)
{
    struct error ignored = ERROR_INIT;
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
    if (build->lock_fd >= 0 && remove_leftovers(build, &ignored) == 0)
        (void)dirtree_remove(build->work_fd, "run");
    fd_close(build->work_fd);
    fd_close(build->lock_fd);
    mem_free(build->images_dir);
    mem_free(build->work_dir);
    json_decref(build->globals);
    arena_fini(&build->plan);
    arena_fini(&build->arena);
}

static char *join(const char *directory, const char *name)
{
    struct buf path = BUF_INIT;
    buf_printf(&path, "%s%s%s", strcmp(directory, ".") == 0 ? "" : directory,
               strcmp(directory, ".") == 0 || directory[strlen(directory) - 1] == '/' ? "" : "/",
               name);
    char *text = mem_strdup(buf_text(&path));
    buf_fini(&path);
    return text;
}

int build_image(const struct build_options *options, struct error *error)
{
    char *file =
        options->file != NULL ? mem_strdup(options->file) : join(options->directory, "Dockerfile");
    struct build build = {
        .options = options,
        .file = file,
        .context = {.fd = -1},
        .images_dir = join(options->data_dir, "images"),
        .work_dir = join(options->data_dir, "build"),
        .work_fd = -1,
        .lock_fd = -1,
    };
    arena_init(&build.arena, ARENA_BYTES_MAX);
    arena_init(&build.plan, PLAN_BYTES_MAX);
    (void)umask(022); /* The modes in an image must not depend on the caller. */
    int result = prepare(&build, error);
    if (result == 0)
        result = build_all(&build, error);
    build_fini(&build);
    mem_free(file);
    return result;
}
