/* Prepares the mounts of a RUN step. The runtime gets only host paths that are chosen here:
 * WORK/mounts/INDEX for secrets, scripts and copies of bind sources, and WORK/cache/DIGEST. */
#include "src/features/builds/agent/builder/run_mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/features/builds/agent/builder/files.h"

#define SCRATCH "mounts"
/* The next build deletes a cache that has been unused for this long. */
#define CACHE_UNUSED_S_MAX ((time_t)7 * 24 * 3600)

struct preparing {
    const struct build *build;
    const struct step_mount *mount;
    struct arena *arena;
    int scratch_fd;
    struct runtime_volume *volume; /* Its name is also that of its file in the scratch directory. */
    struct runtime_mount *attachment;
};

static const char *keep(struct arena *arena, const char *text)
{
    return (const char *)arena_copy(arena, text, strlen(text)).data;
}

static void use_path(const struct preparing *preparing, const char *directory, const char *name)
{
    char path[PATH_MAX];
    TEXT_FORMAT(path, "%s/%s/%s", preparing->build->work_dir, directory, name);
    preparing->volume->kind = RUNTIME_VOLUME_HOST_PATH;
    preparing->volume->host_path = keep(preparing->arena, path);
}

static int create_directory(int dir_fd, const char *name, uid_t uid, gid_t gid, mode_t mode,
                            struct error *error)
{
    return mkdirat(dir_fd, name, 0700) < 0 || fchownat(dir_fd, name, uid, gid, 0) < 0 ||
                   fchmodat(dir_fd, name, mode & 07777, 0) < 0
               ? error_set_errno(error, errno, "cannot create a directory")
               : 0;
}

/* ---- Bind mounts */

/* Copies the mount's source into the scratch directory. The copy lacks the ignored files, and takes
 * the writes to a writable mount. */
static int copy_source(const struct preparing *preparing, const struct source *source,
                       struct error *error)
{
    struct stat status;
    const char *path = preparing->mount->source;
    const char *name = preparing->volume->name;
    const struct copy_options options = {.root_fd = preparing->scratch_fd};
    int fd = root_open(source->fd, path, false);
    int result = fd < 0 || fstat(fd, &status) < 0 ? error_set_errno(error, errno, "%s", path) : 0;
    fd_close(fd);
    if (result == 0 && !source->has_owners) {
        status.st_uid = status.st_gid = 0;
        status.st_mode = string_equal(path, ".") ? S_IFDIR | 0755 : status.st_mode;
    }
    if (result == 0 && S_ISDIR(status.st_mode))
        result = create_directory(preparing->scratch_fd, name, status.st_uid, status.st_gid,
                                  status.st_mode, error);
    return result < 0 ? -1 : copy_files(source, path, name, &options, error);
}

/* Mounts layers without copying them. */
static int use_layers(const struct preparing *preparing, const struct source *source,
                      struct error *error)
{
    char path[PATH_MAX];
    const struct image_strings *directories = &preparing->mount->origin->directories;
    const char **layers = arena_alloc(preparing->arena, directories->count, sizeof(layers[0]));
    if (path_resolve(source->fd, preparing->mount->source, path, error) < 0)
        return -1;
    for (size_t i = 0; i < directories->count; i++)
        layers[i] = directories->items[directories->count - 1 - i];
    *preparing->volume = (struct runtime_volume){.name = preparing->volume->name,
                                                 .kind = RUNTIME_VOLUME_IMAGE,
                                                 .layers = layers,
                                                 .layers_count = directories->count};
    preparing->attachment->sub_path = path[0] != '\0' ? keep(preparing->arena, path + 1) : NULL;
    return 0;
}

static int prepare_source(const struct preparing *preparing, struct error *error)
{
    struct source source = {.fd = -1};
    const struct step_mount *mount = preparing->mount;
    const struct tree *tree = mount->origin;
    bool needs_copy = mount->type != MOUNT_BIND || !mount->is_read_only || tree == NULL ||
                      tree->directories.count == 0;
    use_path(preparing, SCRATCH, preparing->volume->name);
    int result = source_open(preparing->build, mount->origin, &source, error) < 0 ||
                         source_check(&source, mount->source, error) < 0
                     ? -1
                 : needs_copy ? copy_source(preparing, &source, error)
                              : use_layers(preparing, &source, error);
    source_close(preparing->build, &source);
    return result;
}

/* ---- Caches */

/* As in BuildKit, a cache with the same ID but another owner or initial contents is separate. */
static void cache_name(const struct step_mount *mount, char name[static IMAGE_DIGEST_BYTES_MAX])
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%u %u %o %s %zu %s%s", mount->uid, mount->gid, mount->mode,
               mount->origin != NULL ? mount->origin->chain : "", strlen(mount->source),
               mount->source, mount->id);
    digest_of(text.data, text.size_bytes, name);
    memmove(name, name + strlen("sha256:"), strlen(name) - strlen("sha256:") + 1);
}

/* A new cache is completed in the scratch directory, so a failure leaves no partial one. */
static int create_cache(const struct preparing *preparing, int caches_fd, const char *name,
                        struct error *error)
{
    const struct step_mount *mount = preparing->mount;
    const char *staged = preparing->volume->name;
    int result = mount->origin != NULL ? prepare_source(preparing, error)
                                       : create_directory(preparing->scratch_fd, staged, mount->uid,
                                                          mount->gid, mount->mode, error);
    if (result == 0 && renameat(preparing->scratch_fd, staged, caches_fd, name) < 0)
        return error_set_errno(error, errno, "cannot create the cache");
    return result;
}

static int prepare_cache(const struct preparing *preparing, struct error *error)
{
    char name[IMAGE_DIGEST_BYTES_MAX];
    cache_name(preparing->mount, name);
    (void)mkdirat(preparing->build->work_fd, "cache", 0700);
    fd_auto_t fd = openat(preparing->build->work_fd, "cache", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open the directory of caches");
    /* Setting the time marks the cache as recently used. */
    int result = utimensat(fd, name, NULL, AT_SYMLINK_NOFOLLOW) == 0
                     ? 0
                     : create_cache(preparing, fd, name, error);
    use_path(preparing, "cache", name);
    return result;
}

void mounts_expire(const struct build *build)
{
    struct image_strings names = {.items = NULL};
    struct error ignored = ERROR_INIT;
    int fd = openat(build->work_fd, "cache", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    (void)source_list(fd, &names, &ignored);
    for (size_t i = 0; i < names.count; i++) {
        struct stat status; /* Unlike the modification time, a step cannot set the change time. */
        if (fstatat(fd, names.items[i], &status, AT_SYMLINK_NOFOLLOW) == 0 &&
            status.st_ctime + CACHE_UNUSED_S_MAX < time(NULL))
            (void)dirtree_remove(fd, names.items[i]);
    }
    image_strings_fini(&names);
    close(fd);
}

/* ---- Secrets and scripts */

static int prepare_file(const struct preparing *preparing, const void *data, size_t size_bytes,
                        struct error *error)
{
    const struct step_mount *mount = preparing->mount;
    int fd = openat(preparing->scratch_fd, preparing->volume->name,
                    O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int result = fd < 0 || fd_write_all(fd, data, size_bytes) < 0 ||
                         fchown(fd, mount->uid, mount->gid) < 0 ||
                         fchmod(fd, mount->mode & 0777) < 0
                     ? error_set_errno(error, errno, "cannot create the file")
                     : 0;
    fd_close(fd);
    use_path(preparing, SCRATCH, preparing->volume->name);
    return result;
}

/* Returns 1 if there is no file to mount. */
static int prepare_secret(const struct preparing *preparing, struct error *error)
{
    const struct step_mount *mount = preparing->mount;
    buf_auto_t contents = BUF_INIT;
    bool is_given = secret_find(preparing->build, mount->id, &contents);
    int result = 1;
    if (!is_given && mount->is_required)
        result =
            error_set(error, ERROR_NOT_FOUND,
                      "the secret is required; pass it with --secret id=%s,src=FILE", mount->id);
    else if (is_given && mount->target != NULL)
        result = prepare_file(preparing, contents.data, contents.size_bytes, error);
    return result;
}

/* ---- All mounts of a step */

static int prepare(const struct preparing *preparing, struct error *error)
{
    const struct step_mount *mount = preparing->mount;
    switch (mount->type) {
    case MOUNT_BIND:
        return prepare_source(preparing, error);
    case MOUNT_CACHE:
        return prepare_cache(preparing, error);
    case MOUNT_SECRET:
        return prepare_secret(preparing, error);
    case MOUNT_SCRIPT:
        return prepare_file(preparing, mount->source, strlen(mount->source), error);
    case MOUNT_TMPFS:
        preparing->volume->kind = RUNTIME_VOLUME_MEMORY;
        preparing->volume->size_limit_bytes = mount->size_bytes;
        break;
    }
    return 0;
}

int mounts_create(const struct build *build, const struct step *step, struct mounts *mounts,
                  struct error *error)
{
    struct preparing preparing = {.build = build, .arena = &mounts->arena};
    *mounts = (struct mounts){.count = 0};
    arena_init(&mounts->arena, 0);
    mounts->volumes = arena_alloc(&mounts->arena, step->mounts_count + 1, sizeof(*mounts->volumes));
    mounts->mounts = arena_alloc(&mounts->arena, step->mounts_count + 1, sizeof(*mounts->mounts));
    preparing.scratch_fd = scratch_open(build, SCRATCH, error);
    int result = preparing.scratch_fd < 0 ? -1 : 0;
    for (size_t i = 0; result >= 0 && i < step->mounts_count; i++) {
        char name[32];
        const struct step_mount *mount = preparing.mount = &step->mounts[i];
        TEXT_FORMAT(name, "mount-%zu", i);
        preparing.volume = &mounts->volumes[mounts->count];
        preparing.attachment = &mounts->mounts[mounts->count];
        *preparing.volume = (struct runtime_volume){.name = keep(&mounts->arena, name)};
        *preparing.attachment = (struct runtime_mount){.volume = preparing.volume->name,
                                                       .target = mount->target,
                                                       .read_only = mount->is_read_only};
        result = prepare(&preparing, error);
        if (result < 0)
            error_prefix(error, "mount %s", mount->target != NULL ? mount->target : mount->id);
        mounts->count += result == 0;
    }
    fd_close(preparing.scratch_fd);
    return result < 0 ? -1 : 0;
}

void mounts_fini(struct mounts *mounts)
{
    arena_fini(&mounts->arena);
}

void mounts_remove(const struct build *build)
{
    scratch_remove(build, SCRATCH, -1);
}
