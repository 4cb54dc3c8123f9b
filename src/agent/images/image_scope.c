/* Enforces the rules in image_scope.h. All namespaces share one image store, so a stored image is
 * not necessarily one that a pod may use. */
#include "src/agent/images/image_scope.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/text.h"
#include "image/digest.h"
#include "image/namespace.h"
#include "image/tree.h"
#include "os/file.h"
#include "src/features/pipelines/model/pipeline.h"

#define GRANTS_DIRECTORY  "private-images"
#define ORIGINS_DIRECTORY "image-origins"
/* A longer list of repositories starts over, after which each has to serve the image again. */
#define ORIGINS_BYTES_MAX (16 << 10)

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
    if (image_namespace_of(reference, owner) && !string_equal(owner, namespace_name))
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
    if (image_has_tree(image))
        return error_set(error, ERROR_DENIED, "the image contains the data of a source volume");
    /* If the owner has pushed the image to a registry, that registry decides who may pull it. */
    if (image_namespace_among(&image->references, owner) && !string_equal(owner, namespace_name) &&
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
    if (!image_namespace_among(&image->references, owner) || !string_equal(owner, namespace_name) ||
        strstr(name, digest_hex(image->manifest_digest)) != NULL)
        return 0;
    return error_set(
        error, ERROR_DENIED,
        "only an administrator may create this pod, but any user of namespace %s can replace "
        "its image \"%s\"; name the image by digest, or build or load it for the whole "
        "cluster and remove the namespace's with `shoal image rm`",
        namespace_name, name);
}

/* ---- Lists: a file for each image, with one entry per line */

struct scope_list {
    char directory[PATH_MAX - IMAGE_DIGEST_BYTES_MAX], path[PATH_MAX];
};

static struct scope_list list_of(const char *data_dir, const char *directory, const char *id)
{
    struct scope_list list;
    TEXT_FORMAT(list.directory, "%s/%s", data_dir, directory);
    TEXT_FORMAT(list.path, "%s/%s", list.directory, id);
    return list;
}

static struct bytes namespace_of_secrets(const char *secrets)
{
    return (struct bytes){(const uint8_t *)secrets, strcspn(secrets, "/")};
}

/* Returns 1 if the entry is listed, 0 if not or if it is empty, and -1 if the file does not exist.
 */
static int find_entry(const struct scope_list *list, struct bytes entry)
{
    char line[IMAGE_NAME_BYTES_MAX + 1];
    bool found = false;
    FILE *file = fopen(list->path, "re");
    if (file == NULL)
        return errno == ENOENT ? -1 : 0;
    while (!found && entry.size_bytes > 0 && fgets(line, sizeof(line), file) != NULL)
        found = strncmp(line, (const char *)entry.data, entry.size_bytes) == 0 &&
                line[entry.size_bytes] == '\n';
    (void)fclose(file);
    return found;
}

/* Uses a single O_APPEND write, so that concurrent pulls do not interleave their lines. An empty
 * entry only creates the file. */
static int add_entry(const struct scope_list *list, struct bytes entry, struct error *error)
{
    int found = find_entry(list, entry);
    if (found == 1 || (found == 0 && entry.size_bytes == 0))
        return 0;
    if (mkdir(list->directory, 0700) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "%s", list->directory);
    fd_auto_t directory_fd = open(list->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory_fd < 0)
        return error_set_errno(error, errno, "%s", list->directory);
    fd_auto_t fd = open(list->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0 || dprintf(fd, "%.*s\n", BYTES_ARGS(entry)) <= 0 || fsync(fd) < 0 ||
        fsync(directory_fd) < 0)
        return error_set_errno(error, errno, "%s", list->path);
    return 0;
}

static void drop_stale(const struct scope_list *list, struct image_store *store)
{
    DIR *directory = opendir(list->directory);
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
    closedir(directory);
}

/* ---- Grants and origins */

bool image_scope_is_granted(const char *data_dir, const struct image_known *image,
                            const char *secrets)
{
    const struct scope_list grants = list_of(data_dir, GRANTS_DIRECTORY, image->id);
    return image->is_pulled ? find_entry(&grants, namespace_of_secrets(secrets)) != 0
                            : !image->is_namespaced;
}

bool image_scope_is_usable(const char *data_dir, const struct image_known *image,
                           const struct image_reference *reference, const char *secrets)
{
    if (!image_scope_is_granted(data_dir, image, secrets))
        return false;
    if (!image->is_pulled || reference->name[0] == '\0' || reference->digest[0] == '\0')
        return true;
    const struct scope_list origins = list_of(data_dir, ORIGINS_DIRECTORY, image->id);
    return find_entry(&origins, bytes_of_string(reference->name)) == 1;
}

int image_scope_prepare(const char *data_dir, struct image_store *store, const char *id,
                        struct error *error)
{
    const struct scope_list lists[] = {list_of(data_dir, GRANTS_DIRECTORY, id),
                                       list_of(data_dir, ORIGINS_DIRECTORY, id)};
    for (size_t i = 0; i < 2; i++) {
        drop_stale(&lists[i], store);
        if (add_entry(&lists[i], bytes_of_string(""), error) < 0)
            return -1;
    }
    return 0;
}

int image_scope_grant(const char *data_dir, const struct image_known *image, const char *secrets,
                      struct error *error)
{
    const struct scope_list grants = list_of(data_dir, GRANTS_DIRECTORY, image->id);
    if (secrets[0] != '\0')
        return add_entry(&grants, namespace_of_secrets(secrets), error);
    return unlink(grants.path) < 0 && errno != ENOENT
               ? error_set_errno(error, errno, "%s", grants.path)
               : 0;
}

int image_scope_add_origin(const char *data_dir, const struct image_known *image,
                           const char *repository, struct error *error)
{
    const struct scope_list origins = list_of(data_dir, ORIGINS_DIRECTORY, image->id);
    struct stat status;
    if (stat(origins.path, &status) == 0 && status.st_size > ORIGINS_BYTES_MAX &&
        truncate(origins.path, 0) < 0)
        return error_set_errno(error, errno, "%s", origins.path);
    return add_entry(&origins, bytes_of_string(repository), error);
}
