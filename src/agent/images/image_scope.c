#include "image_scope.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/ascii.h"
#include "image/digest.h"
#include "image/namespace.h"
#include "image/stream.h"
#include "model/pipeline/pipeline.h"

#define DIRECTORY "private-images"

static bool is_files(const char *name)
{
    return string_has_prefix(name, MODEL_FILES_IMAGE);
}

static bool is_files_of(const char *name, const char *namespace_name)
{
    if (!is_files(name))
        return false;
    const char *owner = name + strlen(MODEL_FILES_IMAGE);
    size_t length = strcspn(owner, ":@");
    return length == strlen(namespace_name) && memcmp(owner, namespace_name, length) == 0;
}

static int deny(const char *namespace_name, struct error *error)
{
    return error_set(error, ERROR_DENIED,
                     "the image contains pipeline files that do not belong to namespace %s",
                     namespace_name);
}

static int deny_owned(const char *namespace_name, struct error *error)
{
    return error_set(error, ERROR_DENIED, "the image does not belong to namespace %s",
                     namespace_name);
}

int image_scope_check_name(const char *reference, const char *namespace_name, struct error *error)
{
    char owner[IMAGE_NAMESPACE_BYTES_MAX];
    if (image_namespace_of(reference, owner) && strcmp(owner, namespace_name) != 0)
        return deny_owned(namespace_name, error);
    return is_files(reference) && !is_files_of(reference, namespace_name)
               ? deny(namespace_name, error)
               : 0;
}

/* Fails if the image holds the pipeline files of other namespaces only. Namespaces that produced
 * identical files share one image, which has one name per namespace. */
int image_scope_check(const struct image *image, const char *namespace_name, struct error *error)
{
    bool files = false;
    char owner[IMAGE_NAMESPACE_BYTES_MAX];
    if (image_has_stream(image))
        return error_set(error, ERROR_DENIED, "the image contains the data of a source volume");
    /* If the owner has pushed the image to a registry, that registry decides who may pull it. */
    if (image_namespace_among(&image->references, owner) && strcmp(owner, namespace_name) != 0 &&
        !image->is_pulled)
        return deny_owned(namespace_name, error);
    for (size_t i = 0; i < image->references.count; i++) {
        if (is_files_of(image->references.items[i], namespace_name))
            return 0;
        files = files || is_files(image->references.items[i]);
    }
    return files ? deny(namespace_name, error) : 0;
}

int image_scope_check_privileged(const struct image *image, const char *namespace_name,
                                 const char *name, struct error *error)
{
    char owner[IMAGE_NAMESPACE_BYTES_MAX];
    if (!image_namespace_among(&image->references, owner) || strcmp(owner, namespace_name) != 0 ||
        strstr(name, digest_hex(image->manifest_digest)) != NULL)
        return 0;
    return error_set(
        error, ERROR_DENIED,
        "only an administrator may create this pod, but any user of namespace %s can replace "
        "its image \"%s\"; name the image by digest, or build or load it for the whole "
        "cluster and remove the namespace's with `shoal image rm`",
        namespace_name, name);
}

static void format_path(const char *data_dir, const char *id, char path[static PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" DIRECTORY "/%s", data_dir, id);
}

/* Looks in the file at `path` for the namespace that `secrets` belong to. Returns 1 if it is
 * listed, 0 if not, and -1 if the file does not exist. */
static int find_namespace(const char *path, const char *secrets)
{
    char line[MODEL_NAMESPACE_CHARS_MAX + 2];
    size_t length = strcspn(secrets, "/");
    bool found = false;
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return errno == ENOENT ? -1 : 0;
    while (!found && length > 0 && fgets(line, sizeof(line), file) != NULL)
        found = strncmp(line, secrets, length) == 0 && line[length] == '\n';
    (void)fclose(file);
    return found;
}

bool image_scope_is_granted(const char *data_dir, const struct image_known *image,
                            const char *secrets)
{
    char path[PATH_MAX];
    format_path(data_dir, image->id, path);
    return image->is_pulled ? find_namespace(path, secrets) != 0 : !image->is_namespaced;
}

static void drop_stale(const char *data_dir, struct image_store *store)
{
    char path[PATH_MAX];
    format_path(data_dir, "", path);
    DIR *directory = opendir(path);
    if (directory == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        struct image_reference reference;
        struct image_known known;
        struct error ignored = ERROR_INIT;
        if (image_digest_is_valid(entry->d_name) &&
            image_reference_parse(entry->d_name, &reference, &ignored) == 0 &&
            !image_store_has(store, &reference, &known))
            (void)unlinkat(dirfd(directory), entry->d_name, 0);
    }
    (void)closedir(directory);
}

/* Uses a single O_APPEND write, so that concurrent pulls do not interleave their lines. */
static int add_namespace(DIR *directory, const char *id, const char *secrets)
{
    int fd = openat(dirfd(directory), id, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0)
        return -1;
    bool written = dprintf(fd, "%.*s\n", (int)strcspn(secrets, "/"), secrets) > 0 &&
                   fsync(fd) == 0 && fsync(dirfd(directory)) == 0;
    int code = errno;
    (void)close(fd);
    errno = code;
    return written ? 0 : -1;
}

/* Adds the namespace of `secrets` to the image's file. Without secrets, the line is empty. */
static int record(const char *data_dir, const char *id, const char *secrets, struct error *error)
{
    char path[PATH_MAX], parent[PATH_MAX];
    format_path(data_dir, id, path);
    format_path(data_dir, "", parent);
    int found = find_namespace(path, secrets);
    if (found == 1 || (found == 0 && secrets[0] == '\0'))
        return 0;
    DIR *directory = mkdir(parent, 0700) == 0 || errno == EEXIST ? opendir(parent) : NULL;
    if (directory == NULL)
        return error_set_errno(error, errno, "%s", parent);
    int result =
        add_namespace(directory, id, secrets) < 0 ? error_set_errno(error, errno, "%s", path) : 0;
    (void)closedir(directory);
    return result;
}

int image_scope_prepare(const char *data_dir, struct image_store *store, const char *id,
                        struct error *error)
{
    drop_stale(data_dir, store);
    return record(data_dir, id, "", error);
}

int image_scope_grant(const char *data_dir, const struct image_known *image, const char *secrets,
                      struct error *error)
{
    char path[PATH_MAX];
    if (secrets[0] != '\0')
        return record(data_dir, image->id, secrets, error);
    format_path(data_dir, image->id, path);
    return unlink(path) < 0 && errno != ENOENT ? error_set_errno(error, errno, "%s", path) : 0;
}
