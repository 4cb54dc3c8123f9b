/* Copies small files into ConfigMaps and Secrets: bind mounts, `configs` and `secrets`. Larger
 * bind mounts become image volumes, which `shoal up` uploads. */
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
#include "model/pod/seed_volumes.h"
#include "os/file.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

#define COPIED_BYTES_MAX ((size_t)512 << 10) /* Half of the limit for an object. */
#define ENTRIES_MAX      200                 /* Files and directories. It also bounds the depth. */
#define MODE_PLAIN       0644
#define MODE_EXECUTABLE  0755
#define MODE_SHARED      0444 /* The default of configs and secrets. */

json_t *copies_encode(struct bytes data)
{
    buf_auto_t encoded = BUF_INIT;
    base64_encode(data, &encoded);
    return json_string(buf_text(&encoded));
}

/* ---- Reading */

/* The files of a database are consistent only with each other, so two versions cannot be merged. */
static bool looks_like_database(const char *name)
{
    static const char *const marks[] = {".db",        ".sqlite", ".sqlite3",   ".aof",
                                        ".rdb",       ".mdb",    "PG_VERSION", "ibdata1",
                                        "WiredTiger", "CURRENT", NULL};
    const char *ending = strrchr(name, '.');
    return string_in_list(ending != NULL ? ending : name, marks);
}

static bool looks_like_data(const char *name, const struct buf *content, bool is_alone)
{
    static const char *const endings[] = {".log", ".csv", ".dat", ".jsonl", NULL};
    const char *ending = strrchr(name, '.');
    bool is_opaque = content->size_bytes == 0 || strlen(buf_text(content)) < content->size_bytes;
    return looks_like_database(name) ||
           (is_alone && (is_opaque || (ending != NULL && string_in_list(ending, endings))));
}

static bool has_private_word(const char *text)
{
    static const char *const words[] = {"private key", "passw",   "secret", "token",
                                        "credential",  "api_key", "apikey", NULL};
    for (const char *const *word = words; *word != NULL; word++)
        if (strcasestr(text, *word) != NULL)
            return true;
    return false;
}

/* Users with the role `view` can read a ConfigMap, so doubtful files count as private. */
static bool looks_private(const char *path, const struct buf *content)
{
    static const char *const endings[] = {".key", ".p12", ".pfx", ".jks", NULL};
    const char *name = strrchr(path, '/') + 1, *ending = strrchr(name, '.');
    struct stat info;
    return stat(path, &info) < 0 || !(info.st_mode & S_IROTH) || strstr(name, ".env") != NULL ||
           (ending != NULL && string_in_list(ending, endings)) || has_private_word(name) ||
           has_private_word(buf_text(content));
}

/* Returns true if `path` is in `directory` after symbolic links are resolved. */
static bool really_is_within(const char *path, const char *directory)
{
    MEM_AUTO char *real_path = realpath(path, NULL), *real_directory = realpath(directory, NULL);
    return real_path != NULL && real_directory != NULL && path_is_within(real_path, real_directory);
}

bool copies_note_foreign(const struct service *service, const char *from,
                         const struct model_path *path)
{
    if (really_is_within(from, service->conversion->project->directory))
        return false;
    MEM_AUTO char *real_path = realpath(from, NULL);
    source_note(
        service->source, path,
        "%s is outside the project, and is copied to a Secret, or to an image if it is large",
        real_path != NULL ? real_path : from);
    return true;
}

static int read_file(const char *path, const char *relative, const struct stat *info,
                     struct files *files, struct error *error)
{
    buf_auto_t content = BUF_INIT;
    const char *name = strrchr(path, '/') + 1;
    if (file_read(AT_FDCWD, path, O_NONBLOCK, COPIED_BYTES_MAX, &content, error) < 0)
        return -1;
    bool is_executable = (info->st_mode & S_IXUSR) || string_has_prefix(buf_text(&content), "#!/");
    files->size_bytes += content.size_bytes;
    files->has_data = files->has_data || looks_like_data(name, &content, !files->is_directory);
    files->is_private = files->is_private || looks_private(path, &content);
    json_t *item = json_pack("{s:s, s:o, s:i}", "path", relative, "data",
                             copies_encode(bytes_of_buf(&content)), "mode",
                             is_executable ? MODE_EXECUTABLE : MODE_PLAIN);
    push(files->items, item);
    return item != NULL ? 0 : error_set(error, ERROR_LIMIT, "%s: the name is not UTF-8", path);
}

static int is_copied(const struct dirent *entry)
{
    static const char *const skipped[] = {".",        "..",    ".git", ".gitignore",
                                          ".gitkeep", ".keep", NULL};
    return !string_in_list(entry->d_name, skipped);
}

typedef int entry_reader(const char *path, const char *root, struct files *files,
                         struct error *error);

static int read_children(const char *path, const char *root, entry_reader *reader,
                         struct files *files, struct error *error)
{
    MEM_AUTO struct dirent **entries = NULL;
    files->is_directory = true;
    int count = scandir(path, &entries, is_copied, alphasort);
    int result = count < 0 ? error_set_errno(error, errno, "cannot read %s", path) : 0;
    for (int i = 0; i < count; i++) {
        buf_auto_t child = BUF_INIT;
        buf_printf(&child, "%s/%s", path, entries[i]->d_name);
        if (result == 0)
            result = reader(buf_text(&child), root, files, error);
        free(entries[i]);
    }
    return result;
}

/* Fails unless a ConfigMap can hold the entry. Docker would resolve a link that leaves the
 * directory in the container, and never read this computer's file. */
static int read_entry(const char *path, const char *root, struct files *files, struct error *error)
{
    struct stat info;
    if (stat(path, &info) < 0 || !really_is_within(path, root) ||
        ++files->entries_count > ENTRIES_MAX ||
        (S_ISREG(info.st_mode) && files->size_bytes + (size_t)info.st_size > COPIED_BYTES_MAX))
        return -1;
    if (S_ISREG(info.st_mode))
        return read_file(path, files->is_directory ? path + strlen(root) + 1 : "", &info, files,
                         error);
    return read_children(path, root, read_entry, files, error);
}

/* Fails unless the entry can be uploaded. */
static int survey_entry(const char *path, const char *root, struct files *files,
                        struct error *error)
{
    struct stat info;
    if (fstatat(AT_FDCWD, path, &info, path == root ? 0 : AT_SYMLINK_NOFOLLOW) < 0 ||
        (S_ISREG(info.st_mode) && access(path, R_OK) < 0))
        return error_set_errno(error, errno, "cannot read %s", path);
    files->size_bytes += (size_t)info.st_size;
    if (++files->entries_count > COMPOSE_UPLOAD_FILES_MAX ||
        files->size_bytes > (size_t)COMPOSE_UPLOAD_GIB_MAX << 30)
        return error_set(error, ERROR_LIMIT, "%s has more than %d files or %d GiB", root,
                         COMPOSE_UPLOAD_FILES_MAX, COMPOSE_UPLOAD_GIB_MAX);
    if (S_ISDIR(info.st_mode))
        return read_children(path, root, survey_entry, files, error);
    files->has_data =
        files->has_data || path == root || looks_like_database(strrchr(path, '/') + 1);
    return S_ISREG(info.st_mode) || S_ISLNK(info.st_mode)
               ? 0
               : error_set(error, ERROR_LIMIT, "%s is not a file or directory", path);
}

int copies_read(const char *path, struct files *ret_files, struct error *error)
{
    *ret_files = (struct files){.items = json_array()};
    if (read_entry(path, path, ret_files, &ERROR_INIT) == 0)
        return 0;
    json_decref(ret_files->items);
    *ret_files = (struct files){.items = NULL};
    if (survey_entry(path, path, ret_files, error) < 0)
        return -1;
    ret_files->upload = path;
    return 0;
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

/* Returns the items of a volume, and stores the files in `body`. */
static json_t *store_files(const struct files *files, const char *single_name, json_t *body)
{
    json_t *items = json_array(), *file = NULL;
    size_t index = 0;
    json_array_foreach(files->items, index, file)
    {
        const char *relative = files->is_directory ? field_text(file, "path") : single_name;
        /* Keys allow few characters, but paths allow all. */
        json_t *key = relative[strspn(relative, NAME_CHARS)] == '\0' && relative[0] != '.'
                          ? json_string(relative)
                          : json_sprintf(".%zu", index);
        store(body, files->is_private, json_text(key), json_object_get(file, "data"));
        push(items, json_pack("{s:o, s:s, s:O}", "key", key, "path", relative, "mode",
                              json_object_get(file, "mode")));
    }
    return items;
}

/* Returns the settings of an image volume, whose name is the same on every computer. */
static json_t *request_upload(struct service *service, const char *from, const char *target,
                              const struct model_path *path)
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
    put(project->uploads, json_text(image), json_string(from));
    source_note(service->source, path, "`shoal up` uploads %s as the image %s", from,
                json_text(image));
    return json_pack("{s:o, s:s}", "reference", image, "pullPolicy", "IfNotPresent");
}

static const char *volume_type_of(const struct files *files)
{
    return files->upload != NULL ? "image" : files->is_private ? "secret" : "configMap";
}

/* Emits the object with the files, and returns the settings of a volume for it. */
static json_t *emit_files(struct service *service, const struct files *files, const char *target,
                          const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    if (files->upload != NULL)
        return request_upload(service, files->upload, target, path);
    json_auto_t *origin = json_sprintf("%s%s", service->result->name, target);
    json_t *body = json_object(), *items = store_files(files, "file", body);
    convert_name(name, "%s", json_text(origin));
    json_t *settings =
        emit(service,
             (struct manifest){
                 .name = name, .app = service->name, .origin = json_text(origin), .body = body},
             files->is_private, path);
    put(settings, "items", items);
    return settings;
}

void copies_mount(struct service *service, const struct files *files, const char *target,
                  const struct model_path *path)
{
    volumes_add(service, target, volume_type_of(files), emit_files(service, files, target, path),
                &(struct mount){.target = target,
                                .subpath = files->is_directory ? NULL : "file",
                                .read_only = true});
}

void copies_deliver(struct service *service, const struct files *files, const char *target,
                    const struct model_path *path)
{
    char name[NAME_BYTES_MAX] = "";
    const json_t *listed = json_object_get(service->pod_annotations, MODEL_ANNOTATION_COPY_FILES);
    json_auto_t *sources = json_loads(listed != NULL ? json_text(listed) : "{}", 0, NULL);
    if (!copies_are_empty(files)) {
        json_auto_t *settings = emit_files(service, files, target, path);
        volumes_declare(service, target, volume_type_of(files), settings, name);
    }
    put(sources, target, json_string(name));
    MEM_AUTO char *text = json_dump_text(sources, JSON_COMPACT | JSON_SORT_KEYS);
    put(service->pod_annotations, MODEL_ANNOTATION_COPY_FILES, json_string(text));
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

static void mount_shared(struct service *service, const char *section, const json_t *reference)
{
    const char *key = field_text(reference, "source");
    const struct model_path *path = SECTION_PATH(section, key);
    char name[NAME_BYTES_MAX];
    const json_t *resource = convert_resource(service->conversion, section, key, name);
    struct manifest manifest = {.name = name, .origin = key, .annotations = json_object()};
    buf_auto_t content = BUF_INIT;
    bool is_declared_secret = string_equal(section, "secrets"), is_secret = is_declared_secret;
    if (!has_key(resource, "external") &&
        copies_content(service->source, resource, path, &content)) {
        json_auto_t *encoded = copies_encode(bytes_of_buf(&content));
        const char *file = field_text(resource, "file");
        bool is_foreign = file[0] != '\0' && copies_note_foreign(service, file, path);
        is_secret = is_secret || is_foreign ||
                    source_is_private(service->source, buf_text(&content)) ||
                    (file[0] != '\0' && looks_private(file, &content));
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
    json_decref(manifest.annotations);
}

/* Converts `configs` and `secrets`. */
void copies_shared(struct service *service, json_t *value, const struct model_path *path)
{
    JSON_ARRAY_FOREACH (item, value)
        mount_shared(service, path->key, item);
}
