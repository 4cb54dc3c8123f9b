/* Runs COPY, ADD and WORKDIR: decides where each source goes, who owns it, and whether it is
 * unpacked. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/features/builds/agent/builder/files.h"

struct copying {
    struct build *build;
    const struct step *step;
    struct copy_options options;
};

/* ---- Owners */

/* As in BuildKit, a name that the image does not know leaves `ret_user` unchanged. */
static int find_account(struct build *build, const struct image *image, const char *text,
                        struct image_user *ret_user, struct error *error)
{
    if (image_resolve_user(image, text, ret_user, error) == 0)
        return 0;
    if (error->code != ERROR_NOT_FOUND)
        return -1;
    print_warning(build, "%s, and is ignored", error->message);
    *error = ERROR_INIT;
    return 0;
}

/* Resolves USER[:GROUP]. The group defaults to the user's primary group, or to the UID for a
 * numeric user. */
static int resolve_owner(struct build *build, const struct tree *tree, const char *text,
                         struct image_user *ret_owner, struct error *error)
{
    struct image image = {.lowerdirs = {.items = NULL}};
    MEM_AUTO char *user = mem_strndup(text, strcspn(text, ":"));
    const char *rest = text + strlen(user);
    for (size_t i = tree->directories.count; i > 0; i--)
        image_strings_add(&image.lowerdirs, tree->directories.items[i - 1]);
    int result = find_account(build, &image, user, ret_owner, error);
    if (user[strspn(user, "0123456789")] == '\0')
        ret_owner->gid = ret_owner->uid;
    struct image_user group = *ret_owner;
    if (result == 0 && rest[0] != '\0' && rest[1] != '\0')
        result = find_account(build, &image, rest, &group, error);
    ret_owner->gid = group.gid;
    image_strings_fini(&image.lowerdirs);
    return result;
}

/* ---- Archives */

/* Unpacks to a scratch directory, then copies over the files in the target. */
static int merge_archive(const struct copying *copying, int archive_fd, const char *target,
                         struct error *error)
{
    buf_auto_t implied = BUF_INIT;
    json_auto_t *set = json_object();
    const struct source unpacked = {.fd = scratch_open(copying->build, "archive", error),
                                    .has_owners = true};
    const struct copy_options options = {
        .root_fd = copying->options.root_fd, .owner = copying->options.owner, .implied = set};
    int result =
        unpacked.fd < 0 ? -1 : image_unpack_archive(archive_fd, unpacked.fd, &implied, error);
    for (size_t i = 0; i < implied.size_bytes; i += strlen(buf_text(&implied) + i) + 1)
        json_object_set_new_nocheck(set, buf_text(&implied) + i, json_true());
    if (result == 0)
        result = copy_files(&unpacked, ".", target, &options, error);
    scratch_remove(copying->build, "archive", unpacked.fd);
    return result;
}

static bool is_empty(int dir_fd)
{
    struct error ignored = ERROR_INIT;
    struct image_strings names = {.items = NULL};
    bool empty = source_list(dir_fd, &names, &ignored) == 0 && names.count == 0;
    image_strings_fini(&names);
    return empty;
}

/* An empty target, such as the root of a scratch image, needs no scratch directory. In both cases
 * the target keeps its owner and mode. */
static int add_archive(const struct copying *copying, int archive_fd, const char *target,
                       struct error *error)
{
    struct stat status;
    const struct copy_options *options = &copying->options;
    if (path_create_directories(options->root_fd, target, options->owner, error) < 0)
        return -1;
    fd_auto_t path_fd = root_open(options->root_fd, target[0] != '\0' ? target : "/", true);
    fd_auto_t fd = path_fd < 0 ? -1 : openat(path_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int result = 0;
    if (fd < 0 || fstat(fd, &status) < 0)
        result = error_set_errno(error, errno, "%s", target);
    else if (options->owner != NULL || !is_empty(fd))
        result = merge_archive(copying, archive_fd, target, error);
    else if (image_unpack_archive(archive_fd, fd, NULL, error) < 0)
        result = -1;
    else if (fchown(fd, status.st_uid, status.st_gid) < 0 || fchmod(fd, status.st_mode & 07777) < 0)
        result = error_set_errno(error, errno, "%s", target);
    return result;
}

/* Returns a descriptor of the match if it is an archive, or -1. */
static int open_archive(const struct input_match *match)
{
    char path[FD_PATH_BYTES_MAX];
    struct stat status;
    int path_fd = root_open(match->source->fd, match->path, false);
    int fd = path_fd >= 0 && fstat(path_fd, &status) == 0 && S_ISREG(status.st_mode)
                 ? open(fd_path(path_fd, path), O_RDONLY | O_CLOEXEC)
                 : -1;
    fd_close(path_fd);
    if (fd >= 0 && image_is_archive(fd))
        return fd;
    fd_close(fd);
    return -1;
}

/* ---- One source */

/* A file goes into the target if that is a directory or ends in '/', and otherwise replaces it. */
static int copy_one_file(const struct copying *copying, const struct input_match *match,
                         const char *target, struct error *error)
{
    char path[PATH_MAX];
    char parent[PATH_MAX];
    const struct copy_options *options = &copying->options;
    bool is_directory =
        path_base(copying->step->target)[0] == '\0' || S_ISDIR(path_type(options->root_fd, target));
    if (path_format(path, target, is_directory ? match->name : "", error) < 0)
        return -1;
    TEXT_FORMAT(parent, "%.*s", (int)(path_base(path) - path), path);
    return path_create_directories(options->root_fd, parent, options->owner, error) < 0
               ? -1
               : copy_files(match->source, match->path, path, options, error);
}

static int copy_match(void *context, const struct input_match *match, struct error *error)
{
    char target[PATH_MAX];
    const struct copying *copying = context;
    const struct copy_options *options = &copying->options;
    if (path_resolve(options->root_fd, copying->step->target, target, error) < 0)
        return -1;
    fd_auto_t archive_fd = match->may_unpack ? open_archive(match) : -1;
    if (archive_fd >= 0) {
        int result = add_archive(copying, archive_fd, target, error);
        return result < 0 ? error_prefix(error, "%s", match->name) : 0;
    }
    if (!S_ISDIR(path_type(match->source->fd, match->path)))
        return copy_one_file(copying, match, target, error);
    return path_create_directories(options->root_fd, target, options->owner, error) < 0
               ? -1
               : copy_files(match->source, match->path, target, options, error);
}

int copy_step(const struct inputs *inputs, const struct tree *tree, int root_fd,
              struct error *error)
{
    const struct step *step = inputs->step;
    struct image_user owner = {.uid = 0};
    struct copying copying = {
        .build = inputs->build, .step = step, .options = {.root_fd = root_fd, .mode = step->mode}};
    if (step->user[0] != '\0') {
        if (resolve_owner(inputs->build, tree, step->user, &owner, error) < 0)
            return -1;
        copying.options.owner = &owner;
    }
    return step->kind == STEP_DIRECTORY
               ? path_create_directories(root_fd, step->directory, copying.options.owner, error)
               : inputs_each(inputs, copy_match, &copying, error);
}
