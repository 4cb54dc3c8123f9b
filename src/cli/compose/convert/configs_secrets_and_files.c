/* Copies the files of bind mounts, `configs` and `secrets` to the cluster. A local file goes to a
 * Secret, because nothing says who may read it. What a Secret cannot hold becomes an image, which
 * `shoal up` uploads. */
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/stored_values.h"
#include "model/pod/seed_volumes.h"
#include "os/file.h"
#include "os/service_files.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"
#include "src/cli/compose/variable_origins.h"

#define COPIED_BYTES_MAX ((size_t)512 << 10) /* Half of the limit for an object. */
#define ENTRIES_MAX      200                 /* Files and directories. */
#define MODE_SHARED      0444                /* The default of configs and secrets. */

json_t *copies_encode(struct bytes data)
{
    buf_auto_t encoded = BUF_INIT;
    base64_encode(data, &encoded);
    return json_string(buf_text(&encoded));
}

/* ---- Reading */

/* Returns true if `path` is in `directory` after symbolic links are resolved. */
static bool really_is_within(const char *path, const char *directory)
{
    MEM_AUTO char *real_path = realpath(path, NULL), *real_directory = realpath(directory, NULL);
    return real_path != NULL && real_directory != NULL && path_is_within(real_path, real_directory);
}

void copies_note_foreign(const struct service *service, const char *from,
                         const struct model_path *path)
{
    MEM_AUTO char *real_path = realpath(from, NULL);
    if (!really_is_within(from, service->conversion->project->directory))
        source_note(
            service->source, path,
            "%s is outside the project, and is copied to a Secret, or to an image if it is large",
            real_path != NULL ? real_path : from);
}

static bool is_small(const struct files *files)
{
    return files->entries_count <= ENTRIES_MAX && files->size_bytes <= COPIED_BYTES_MAX;
}

static int read_file(const char *path, const char *relative, const struct stat *info,
                     struct files *files, struct error *error)
{
    buf_auto_t content = BUF_INIT;
    if (file_read(AT_FDCWD, path, O_NONBLOCK, COPIED_BYTES_MAX, &content, error) < 0)
        return -1;
    json_t *item =
        json_pack("{s:s, s:o, s:i}", "path", relative, "data",
                  copies_encode(bytes_of_buf(&content)), "mode", (int)(info->st_mode & 0777));
    if ((info->st_mode & S_IROTH) == 0 && (info->st_uid != 0 || info->st_gid != 0))
        put(item, "owner", json_pack("[I, I]", (json_int_t)info->st_uid, (json_int_t)info->st_gid));
    push(files->items, item);
    return item != NULL ? 0 : error_set(error, ERROR_INVALID, "a name is not UTF-8");
}

static int is_copied(const struct dirent *entry)
{
    return !STRING_IS_ONE_OF(entry->d_name, ".", "..", ".git", SERVICE_FILES_STATE);
}

/* Counts one entry, and reads it as long as a Secret can hold everything. A Secret has no links,
 * no empty directories, and no modes for directories. */
static int read_entry(const char *path, const char *root, const struct stat *info,
                      struct files *files, struct error *error)
{
    const bool is_root = path == root, is_file = S_ISREG(info->st_mode);
    if (!is_file && !S_ISDIR(info->st_mode) && !S_ISLNK(info->st_mode)) {
        files->special_count++;
        return is_root ? error_set(error, ERROR_INVALID, "it is not a file or a directory") : 0;
    }
    if (is_file && access(path, R_OK) < 0)
        return error_set_errno(error, errno, "cannot read %s", path);
    files->size_bytes += is_file ? (size_t)info->st_size : 0;
    files->files_count +=
        !S_ISDIR(info->st_mode) && (is_root || !service_files_is_placeholder(path));
    if (++files->entries_count > COMPOSE_UPLOAD_FILES_MAX ||
        files->size_bytes > (size_t)COMPOSE_UPLOAD_GIB_MAX << 30)
        return error_set(error, ERROR_LIMIT, "it has more than %d files or %d GiB",
                         COMPOSE_UPLOAD_FILES_MAX, COMPOSE_UPLOAD_GIB_MAX);
    const bool is_private =
        (is_file || (S_ISDIR(info->st_mode) && !is_root)) && (info->st_mode & S_IROTH) == 0;
    files->is_private = files->is_private || is_private;
    if (!is_small(files) || S_ISLNK(info->st_mode) || (is_private && !is_file) ||
        string_has_prefix(strrchr(path, '/'), "/.."))
        files->upload = root;
    return is_file && files->upload == NULL
               ? read_file(path, is_root ? "" : path + strlen(root) + 1, info, files, error)
               : 0;
}

/* The system's limit on the length of a path bounds the depth. */
static int read_tree(const char *path, const char *root, struct files *files, struct error *error)
{
    MEM_AUTO struct dirent **entries = NULL;
    struct stat info;
    if (fstatat(AT_FDCWD, path, &info, path == root ? 0 : AT_SYMLINK_NOFOLLOW) < 0)
        return error_set_errno(error, errno, "cannot read %s", path);
    int result = read_entry(path, root, &info, files, error);
    if (result < 0 || !S_ISDIR(info.st_mode))
        return result;
    const size_t before_count = files->entries_count;
    const int count = scandir(path, &entries, is_copied, alphasort);
    if (count < 0)
        return error_set_errno(error, errno, "cannot read %s", path);
    for (int i = 0; i < count; i++) {
        buf_auto_t child = BUF_INIT;
        buf_printf(&child, "%s/%s", path, entries[i]->d_name);
        if (result == 0)
            result = read_tree(buf_text(&child), root, files, error);
        free(entries[i]);
    }
    if (files->entries_count == before_count && path != root)
        files->upload = root;
    return result;
}

int copies_read(const char *path, struct files *ret_files, struct error *error)
{
    *ret_files = (struct files){.items = json_array(), .is_directory = !is_regular_file(path)};
    const int result = read_tree(path, path, ret_files, error);
    /* Such a copy must never pass for an empty directory, which would delete files. */
    if (result < 0)
        ret_files->upload = path;
    return result;
}

bool copies_are_empty(const struct files *files)
{
    return files->upload == NULL && json_array_size(files->items) == 0;
}

/* ---- Objects */

/* Stores a file in the body of a Secret or ConfigMap. A ConfigMap shows text as it is. */
static void store(json_t *body, bool is_secret, const char *key, json_t *encoded)
{
    buf_auto_t data = BUF_INIT;
    base64_decode(json_text(encoded), &data);
    bool may_be_text = !is_secret && strlen(buf_text(&data)) == data.size_bytes;
    json_t *text = may_be_text ? json_string(buf_text(&data)) : NULL;
    put(map_at(body, is_secret || text != NULL ? "data" : "binaryData"), key,
        text != NULL ? text : json_incref(encoded));
}

/* Emits the object, unless it has no body, and returns the settings of a volume for it. */
static json_t *emit(struct service *service, struct manifest manifest, bool is_secret,
                    const struct model_path *path)
{
    manifest.kind = is_secret ? "Secret" : "ConfigMap";
    if (manifest.body != NULL) {
        push(service->inputs, json_incref(manifest.body));
        (void)convert_emit(service->conversion, &manifest, path);
    }
    return json_pack("{s:s}", is_secret ? "secretName" : "name", manifest.name);
}

/* A Secret has no owners, so the node reads those of private files from one more item. */
static void store_owners(json_t *owners, json_t *items, json_t *body)
{
    MEM_AUTO char *text = json_dump_text(owners, JSON_COMPACT | JSON_SORT_KEYS);
    if (json_object_size(owners) == 0)
        return;
    put(map_at(body, "data"), SERVICE_FILES_STATE, copies_encode(bytes_of_string(text)));
    push(items, json_pack("{s:s, s:s}", "key", SERVICE_FILES_STATE, "path", SERVICE_FILES_STATE));
}

/* Returns the items of a volume, and stores the files in `body`. */
static json_t *store_files(const struct files *files, const char *single_name, json_t *body)
{
    json_t *items = json_array(), *file = NULL;
    json_auto_t *owners = json_object();
    size_t index = 0;
    json_array_foreach(files->items, index, file)
    {
        const char *relative = files->is_directory ? field_text(file, "path") : single_name;
        /* Keys allow few characters, but paths allow all. */
        json_t *key = relative[strspn(relative, NAME_CHARS)] == '\0' && relative[0] != '.'
                          ? json_string(relative)
                          : json_sprintf(".%zu", index);
        store(body, true, json_text(key), json_object_get(file, "data"));
        push(items, json_pack("{s:o, s:s, s:O}", "key", key, "path", relative, "mode",
                              json_object_get(file, "mode")));
        put(owners, relative, json_incref(json_object_get(file, "owner")));
    }
    store_owners(owners, items, body);
    return items;
}

/* Returns the settings of an image volume, whose name is the same on every computer. */
static json_t *request_upload(struct service *service, const char *from, bool keeps_modes,
                              const char *target, const struct model_path *path)
{
    const struct compose_project *project = service->conversion->project;
    char name[NAME_BYTES_MAX];
    json_auto_t *origin = path_is_within(from, project->directory)
                              ? json_string(from + strlen(project->directory))
                              : json_sprintf(":%s%s", service->name, target);
    convert_name(name, "%s%s", project->name, json_text(origin));
    json_t *image =
        json_sprintf("localhost/files/%s-%08x", name,
                     (unsigned)hash64(json_text(origin), json_string_length(origin), 0));
    put(project->uploads, json_text(image),
        json_pack("{s:s, s:b}", "path", from, "keepsModes", keeps_modes));
    source_note_as(service->source, COPIES_UPLOAD_NOTE, path,
                   "`shoal up` uploads %s as the image %s", from, json_text(image));
    return json_pack("{s:o, s:s}", "reference", image, "pullPolicy", "IfNotPresent");
}

static const char *volume_type_of(const struct files *files)
{
    return files->upload != NULL ? "image" : "secret";
}

/* Emits the object with the files, and returns the settings of a volume for it. */
static json_t *emit_files(struct service *service, const struct files *files, bool keeps_modes,
                          const char *target, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    if (files->upload != NULL)
        return request_upload(service, files->upload, keeps_modes, target, path);
    json_auto_t *origin = json_sprintf("%s%s", service->result->name, target);
    json_t *body = json_object(), *items = store_files(files, "file", body);
    convert_name(name, "%s", json_text(origin));
    json_t *settings =
        emit(service,
             (struct manifest){
                 .name = name, .app = service->name, .origin = json_text(origin), .body = body},
             true, path);
    put(settings, "items", items);
    return settings;
}

static void annotate_mount(struct service *service, const char *key, const char *target,
                           const char *value)
{
    const json_t *listed = json_object_get(service->pod_annotations, key);
    json_auto_t *entries = json_loads(listed != NULL ? json_text(listed) : "{}", 0, NULL);
    put(entries, target, json_string(value));
    MEM_AUTO char *text = json_dump_text(entries, JSON_COMPACT | JSON_SORT_KEYS);
    put(service->pod_annotations, key, json_string(text));
}

void copies_deliver(struct service *service, const struct files *files, const char *target,
                    const struct model_path *path)
{
    char name[NAME_BYTES_MAX] = "";
    if (!copies_are_empty(files)) {
        json_auto_t *settings = emit_files(service, files, true, target, path);
        volumes_declare(service, target, volume_type_of(files), settings, name);
    }
    annotate_mount(service, MODEL_ANNOTATION_COPY_FILES, target, name);
    if (!files->is_directory)
        annotate_mount(service, MODEL_ANNOTATION_COPY_TARGETS, target, "file");
}

/* The files of a Secret or an image belong to root. A private one is therefore copied once more,
 * for the container's user. That would cost too much for a large upload, which everyone may read.
 */
void copies_mount(struct service *service, const struct files *files, const char *target,
                  bool read_only, const struct model_path *path)
{
    struct mount mount = {
        .target = target, .subpath = files->is_directory ? NULL : "file", .read_only = read_only};
    if (copies_are_empty(files)) {
        volumes_add(service, target, "emptyDir", json_object(), &mount);
    } else if (read_only && !(files->is_private && is_small(files))) {
        volumes_add(service, target, volume_type_of(files),
                    emit_files(service, files, !files->is_private, target, path), &mount);
    } else {
        mount.subpath = files->is_directory ? "files" : "file";
        volumes_add(service, target, "emptyDir", json_object(), &mount);
        copies_deliver(service, files, target, path);
        if (files->is_directory)
            annotate_mount(service, MODEL_ANNOTATION_COPY_TARGETS, target, "directory");
    }
}

/* ---- Configs and secrets */

bool copies_content(struct compose_source *source, const json_t *resource,
                    const struct model_path *path, struct buf *content)
{
    struct error error = ERROR_INIT;
    size_t errors_before = source->errors_count;
    if (has_key(resource, "external"))
        source_error(source, path, "a build cannot use an external secret");
    else if (has_key(resource, "environment") && !has_key(resource, RESOURCE_VALUE))
        source_error(source, path, "variable %s must be set", field_text(resource, "environment"));
    else if (!has_key(resource, "file"))
        buf_append_text(
            content,
            field_text(resource, has_key(resource, "content") ? "content" : RESOURCE_VALUE));
    else if (file_read(AT_FDCWD, field_text(resource, "file"), 0, COPIED_BYTES_MAX, content,
                       &error) < 0)
        source_error(source, MODEL_PATH_KEY(path, "file"), "%s", error.message);
    return source->errors_count == errors_before && source_charge(source, content->size_bytes);
}

static bool is_missing_here(const json_t *resource)
{
    if (has_key(resource, "file"))
        return access(field_text(resource, "file"), F_OK) < 0 && errno == ENOENT;
    return has_key(resource, "environment") && !has_key(resource, RESOURCE_VALUE);
}

/* Appends the stored contents of a declared secret, preferably those that this service has. */
static bool keep_secret(struct service *service, const char *name, const char *key,
                        const char *label, struct buf *content)
{
    json_auto_t *id = json_sprintf(COMPOSE_VALUE_SECRET "%s", name);
    json_t *stored = service->source->stored;
    json_t *own = json_object_get(json_object_get(stored, service->name), json_text(id));
    json_t *value = own;
    JSON_OBJECT_FOREACH (other, values, stored)
        value = value != NULL ? value : json_object_get(values, json_text(id));
    const json_t *encoded = json_object_get(json_object_get(value, "value"), key);
    if (encoded == NULL)
        return service->source->awaits_stored;
    json_auto_t *origin = json_pack("{s:O, s:b}", "stored", value, "isBorrowed", value != own);
    environment_describe_secret(service, name, origin_entry(origin, label));
    base64_decode(json_text(encoded), content);
    return true;
}

/* Appends the contents of a config or secret whose object has the base name `name`. A config counts
 * as a secret value only if it has a variable. */
static bool read_shared(struct service *service, const json_t *resource, const char *name,
                        const struct model_path *path, struct buf *content)
{
    const bool is_secret = string_equal(path->parent->key, "secrets");
    const json_t *text = json_object_get(resource, "content");
    json_auto_t *label = json_sprintf("%s %s", is_secret ? "secret" : "config", path->key);
    if (is_secret && is_missing_here(resource) &&
        keep_secret(service, name, path->key, json_text(label), content))
        return true;
    if (is_secret || has_key(resource, "environment") || origin_of(service->source, text) != NULL) {
        json_t *entry = origin_describe(service->source, text, json_text(label));
        put(entry, "isFile", json_boolean(has_key(resource, "file")));
        environment_describe_secret(service, name, entry);
    }
    if (!copies_content(service->source, resource, path, content))
        return false;
    if (has_key(resource, "file"))
        copies_note_foreign(service, field_text(resource, "file"), path);
    return true;
}

static void mount_shared(struct service *service, const char *section, const json_t *reference)
{
    const char *key = field_text(reference, "source");
    const struct model_path *path = SECTION_PATH(section, key);
    char name[NAME_BYTES_MAX];
    const json_t *resource = convert_resource(service->conversion, section, key, name);
    struct manifest manifest = {.name = name, .origin = key, .annotations = json_object()};
    const char *file = field_text(resource, "file");
    buf_auto_t content = BUF_INIT;
    bool is_declared_secret = string_equal(section, "secrets"), is_secret = is_declared_secret;
    if (!has_key(resource, "external") && read_shared(service, resource, name, path, &content)) {
        json_auto_t *encoded = copies_encode(bytes_of_buf(&content));
        is_secret =
            is_secret || file[0] != '\0' || source_is_private(service->source, buf_text(&content));
        manifest.body = json_object();
        store(manifest.body, is_secret, key, encoded);
    }
    convert_labels(service->source, json_object_get(resource, "labels"), path,
                   manifest.annotations);
    json_t *settings = emit(service, manifest, is_secret, path);
    put(settings, "defaultMode",
        json_integer(has_key(reference, "mode") ? strtoll(field_text(reference, "mode"), NULL, 8)
                                                : MODE_SHARED));
    const char *wanted = has_key(reference, "target") ? field_text(reference, "target") : key;
    json_auto_t *target = json_sprintf("%s%s",
                                       wanted[0] == '/'     ? ""
                                       : is_declared_secret ? "/run/secrets/"
                                                            : "/",
                                       wanted);
    volumes_add(service, name, is_secret ? "secret" : "configMap", settings,
                &(struct mount){.target = json_text(target), .subpath = key, .read_only = true});
    if (file[0] != '\0' && !has_key(resource, "external"))
        (void)binds_add_local(service, file, json_text(target));
    json_decref(manifest.annotations);
}

/* Converts `configs` and `secrets`. */
void copies_shared(struct service *service, json_t *value, const struct model_path *path)
{
    JSON_ARRAY_FOREACH (item, value)
        mount_shared(service, path->key, item);
}
