#include "src/node/csi/records.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <sodium.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "csi/csi.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/node/csi/messages.h"

#define PODS_DIR          "pods"
#define POD_VOLUMES_DIR   "volumes/kubernetes.io~csi"
#define TARGET_NAME       "mount"
#define TARGET_DEPTH      4 /* Directories between PODS_DIR and TARGET_NAME. */
#define STAGING_DIR       "plugins/kubernetes.io/csi"
#define STAGING_NAME      "globalmount"
#define STAGING_DEPTH     4 /* Directories between "plugins" and STAGING_NAME. */
#define RECORD_FILE       "vol_data.json"
#define RECORD_BYTES_MAX  65536
#define CREATION_ATTEMPTS 8 /* Another thread may remove a parent while it is empty. */

/* ---- Names */

static void append_sha256(const char *text, struct buf *output)
{
    uint8_t digest[crypto_hash_sha256_BYTES];
    char hex[2 * sizeof(digest) + 1];
    crypto_hash_sha256(digest, (const uint8_t *)text, strlen(text));
    hex_encode(digest, sizeof(digest), hex);
    buf_append_text(output, hex);
}

json_t *csi_record_new(const json_t *request, const char *owner)
{
    buf_auto_t handle = BUF_INIT, seed = BUF_INIT;
    const bool is_inline = field_text(request, "claim")[0] == '\0';
    buf_printf(&seed, "%s%s", field_text(request, "podUID"), field_text(request, "name"));
    buf_append_text(&handle, is_inline ? "csi-" : field_text(request, "volumeHandle"));
    if (is_inline)
        append_sha256(buf_text(&seed), &handle);
    return json_pack(
        "{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}", CSI_RECORD_DRIVER,
        field_text(request, "driver"), CSI_RECORD_HANDLE, buf_text(&handle), CSI_RECORD_NAME,
        field_text(request, "name"), "volumeLifecycleMode", is_inline ? "Ephemeral" : "Persistent",
        CSI_RECORD_CLAIM, field_text(request, "claim"), CSI_RECORD_OWNER, owner, CSI_RECORD_POD,
        field_text(request, "podID"), CSI_RECORD_TENANT, field_text(request, "tenant"));
}

void csi_target_path(const char *dir, const char *pod_uid, const char *name, struct buf *path)
{
    buf_printf(path, "%s/" PODS_DIR "/%s/" POD_VOLUMES_DIR "/%s/" TARGET_NAME, dir, pod_uid, name);
}

bool csi_targets_share_name(const char *a, const char *b)
{
    const char *rest_a = strstr(a, POD_VOLUMES_DIR), *rest_b = strstr(b, POD_VOLUMES_DIR);
    return rest_a != NULL && rest_b != NULL && string_equal(rest_a, rest_b);
}

void csi_staging_path(const char *dir, const json_t *record, struct buf *path)
{
    buf_printf(path, "%s/" STAGING_DIR "/%s/", dir, field_text(record, CSI_RECORD_DRIVER));
    append_sha256(field_text(record, CSI_RECORD_HANDLE), path);
    buf_append_text(path, "/" STAGING_NAME);
}

static bool is_staging_path(const char *path)
{
    return string_equal(strrchr(path, '/') + 1, STAGING_NAME);
}

static char *directory_of(const char *path)
{
    return mem_strndup(path, (size_t)(strrchr(path, '/') - path));
}

/* ---- Writing and removing */

static int create_parents(const char *path)
{
    MEM_AUTO char *parent = mem_strdup(path);
    for (char *slash = parent; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        if (mkdir(parent, 0750) < 0 && errno != EEXIST)
            return -1;
    }
    return 0;
}

static int replace_record(const char *path, const char *text)
{
    MEM_AUTO char *parent = directory_of(path);
    fd_auto_t dir_fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    fd_auto_t fd = dir_fd < 0 ? -1
                              : openat(dir_fd, RECORD_FILE ".new",
                                       O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    return fd < 0 || fd_write_all(fd, text, strlen(text)) < 0 || fsync(fd) < 0 ||
                   renameat(dir_fd, RECORD_FILE ".new", dir_fd, RECORD_FILE) < 0
               ? -1
               : fsync(dir_fd);
}

int csi_record_write(const char *path, const char *text, struct error *error)
{
    int result = -1;
    for (int i = 0; result < 0 && i < CREATION_ATTEMPTS; i++)
        result = create_parents(path);
    if (result < 0 || replace_record(path, text) < 0 ||
        (is_staging_path(path) && mkdir(path, 0750) < 0 && errno != EEXIST))
        return error_set_errno(error, errno, "cannot prepare %s", path);
    return 0;
}

int csi_record_remove(const char *path, struct error *error)
{
    buf_auto_t record = BUF_INIT;
    MEM_AUTO char *parent = directory_of(path);
    buf_printf(&record, "%s/" RECORD_FILE, parent);
    /* Some drivers make the path a symbolic link. */
    if (remove(path) < 0 && errno != ENOENT && errno != ENOTEMPTY)
        return errno == EBUSY
                   ? error_set(error, ERROR_CONFLICT, "the driver has left %s mounted", path)
                   : error_set_errno(error, errno, "cannot remove %s", path);
    if (unlink(buf_text(&record)) < 0 && errno != ENOENT)
        return error_set_errno(error, errno, "cannot remove %s", buf_text(&record));
    for (int depth = is_staging_path(path) ? STAGING_DEPTH : TARGET_DEPTH;
         depth > 0 && rmdir(parent) == 0; depth--)
        *strrchr(parent, '/') = '\0';
    return 0;
}

/* ---- Listing */

/* Any other type may be on a block device, as "fuseblk" is. */
static bool is_network_type(const char *type)
{
    static const char *const types[] = {"nfs",  "nfs4",   "cifs",   "smb3",
                                        "ceph", "lustre", "beegfs", "fuse"};
    for (size_t i = 0; i < ARRAY_LENGTH(types); i++)
        if (string_equal(type, types[i]))
            return true;
    return string_has_prefix(type, "fuse.");
}

enum csi_mount_kind csi_mount_kind(const char *table, const char *path)
{
    char line[4096], parent[PATH_MAX];
    struct mntent entry;
    enum csi_mount_kind kind = CSI_MOUNT_NONE;
    MEM_AUTO char *dir = directory_of(path);
    FILE *mounts = realpath(dir, parent) != NULL ? setmntent(table, "re") : NULL;
    if (mounts == NULL)
        return kind;
    while (getmntent_r(mounts, &entry, line, sizeof(line)) != NULL) /* The last hides the others. */
        if (string_has_prefix(entry.mnt_dir, parent) &&
            string_equal(entry.mnt_dir + strlen(parent), path + strlen(dir)))
            kind = is_network_type(entry.mnt_type) ? CSI_MOUNT_NETWORK : CSI_MOUNT_OTHER;
    (void)endmntent(mounts);
    return kind == CSI_MOUNT_NONE && readlink(path, line, sizeof(line)) > 0 ? CSI_MOUNT_LINK : kind;
}

struct record_search {
    const char *owner;
    void (*visit)(void *context, const char *path, json_t *record);
    void *context;
};

/* Returns a new array with "DIR/ENTRY/REST" for each entry of `dir`. */
static json_t *paths_below(const char *dir, const char *rest)
{
    json_t *paths = json_array();
    DIR *listing = opendir(dir);
    if (listing == NULL)
        return paths;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (entry->d_name[0] != '.')
            json_array_append_new(paths, json_sprintf("%s/%s%s", dir, entry->d_name, rest));
    closedir(listing);
    return paths;
}

static void visit_record(const struct record_search *search, const char *dir, const char *leaf)
{
    buf_auto_t file = BUF_INIT, text = BUF_INIT, path = BUF_INIT;
    buf_printf(&file, "%s/" RECORD_FILE, dir);
    buf_printf(&path, "%s/%s", dir, leaf);
    (void)file_read(AT_FDCWD, buf_text(&file), O_NOFOLLOW | O_NONBLOCK, RECORD_BYTES_MAX, &text,
                    &ERROR_INIT);
    json_auto_t *record = json_loads(buf_text(&text), 0, NULL);
    if (string_equal(field_text(record, CSI_RECORD_OWNER), search->owner) &&
        csi_is_driver_name(field_text(record, CSI_RECORD_DRIVER)))
        search->visit(search->context, buf_text(&path), record);
}

/* Visits the records in the directories that match TOP, any name, `middle`, and any name. */
static void visit_tree(const struct record_search *search, const char *top, const char *middle,
                       const char *leaf)
{
    json_auto_t *groups = paths_below(top, middle);
    JSON_ARRAY_FOREACH (group, groups) {
        json_auto_t *dirs = paths_below(json_text(group), "");
        JSON_ARRAY_FOREACH (dir, dirs)
            visit_record(search, json_text(dir), leaf);
    }
}

void csi_records_each(const char *dir, const char *owner,
                      void (*visit)(void *context, const char *path, json_t *record), void *context)
{
    const struct record_search search = {owner, visit, context};
    buf_auto_t pods = BUF_INIT, staging = BUF_INIT;
    buf_printf(&pods, "%s/" PODS_DIR, dir);
    buf_printf(&staging, "%s/" STAGING_DIR, dir);
    visit_tree(&search, buf_text(&pods), "/" POD_VOLUMES_DIR, TARGET_NAME);
    visit_tree(&search, buf_text(&staging), "", STAGING_NAME);
}
