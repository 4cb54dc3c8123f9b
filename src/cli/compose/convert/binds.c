/* Converts bind mounts. An absolute path refers to the node. A path in the project refers to the
 * computer that runs the command, which need not be a node, so its files are copied, and what the
 * service writes there goes to a PVC. */
#include <errno.h>
#include <sys/stat.h>

#include "base/json_foreach.h"
#include "convert/convert.h"
#include "load/load.h"

#define HOST_PATH_NOTE                                                                             \
    "some paths refer to the node that runs the service, where they must exist; they are not "     \
    "shared between nodes or backed up"
#define COPY_NOTE                                                                                  \
    "services get copies of the project's files: a directory becomes a volume, which keeps what "  \
    "is written to it, and a single file is read-only"

static bool is_local(const struct conversion *conversion, const char *path)
{
    return has_key(conversion->source->local_paths, path) ||
           path_is_within(path, conversion->project->directory);
}

json_t *binds_index(json_t *services)
{
    json_t *binds = json_object();
    JSON_OBJECT_FOREACH (name, service, services) {
        JSON_ARRAY_FOREACH (entry, json_object_get(service, "volumes")) {
            if (!text_is(entry, "type", "bind"))
                continue;
            json_auto_t *path = path_simplify(field_text(entry, "source"));
            put(binds, json_text(path),
                json_boolean(!has_key(entry, "read_only") ||
                             json_is_true(json_object_get(binds, json_text(path)))));
        }
    }
    return binds;
}

/* ---- Paths of the node */

bool binds_is_on_every_host(const char *path)
{
    static const char *const trees[] = {"/dev",
                                        "/proc",
                                        "/sys",
                                        "/lib/modules",
                                        "/usr/lib/modules",
                                        "/usr/share/zoneinfo",
                                        "/etc/ssl/certs",
                                        NULL};
    static const char *const roots[] = {"/", "/run", "/var/run", NULL};
    for (const char *const *tree = trees; *tree != NULL; tree++)
        if (path_is_within(path, *tree))
            return true;
    return string_in_list(path, roots);
}

void binds_mount_host(struct service *service, const char *from, const char *type,
                      const struct mount *mount, const struct model_path *path)
{
    volumes_add(service, mount->target, "hostPath",
                json_pack("{s:s, s:s*}", "path", from, "type", type), mount);
    service->writes_data = service->writes_data || !mount->read_only;
    if (!binds_is_on_every_host(from))
        source_note_as(service->source, HOST_PATH_NOTE, path,
                       "%s %s the node that runs the service, and is not shared between nodes or "
                       "backed up; use a named volume for data",
                       from, type != NULL ? "must exist on" : "is a path on");
}

static const char *propagation_of(const json_t *entry)
{
    const char *propagation = field_text(entry, "bind.propagation");
    if (strstr(propagation, "shared") != NULL)
        return "Bidirectional";
    return strstr(propagation, "slave") != NULL ? "HostToContainer" : NULL;
}

/* ---- Paths of the project */

static bool is_missing(const char *path)
{
    struct stat info;
    return stat(path, &info) < 0 && errno == ENOENT;
}

/* Returns true if a directory is missing or can be copied, so that a PVC stands in for it. */
static bool may_become_claim(const char *path)
{
    struct files files;
    struct error ignored = ERROR_INIT;
    bool is_copied =
        copies_read(path, &files, &ignored) == 0 && files.is_directory && !files.has_data;
    json_decref(files.items);
    return is_copied || is_missing(path);
}

/* Returns the outermost bound directory that contains `path` and is written to, or else `path`.
 * Their mounts share one PVC, so that each sees the files of the others. */
static const char *claim_root(const struct conversion *conversion, const char *path)
{
    const char *root = path;
    JSON_OBJECT_FOREACH (other, is_written, conversion->binds) {
        if (path_is_within(root, other) && strcmp(other, root) != 0 &&
            is_local(conversion, other) && (json_is_true(is_written) || is_missing(other)) &&
            strcmp(other, conversion->project->directory) != 0 && may_become_claim(other))
            root = other;
    }
    return root;
}

/* Returns true if some service can write to the directory or below it. */
static bool is_written_below(const struct conversion *conversion, const char *path)
{
    JSON_OBJECT_FOREACH (other, is_written, conversion->binds) {
        if (json_is_true(is_written) && path_is_within(other, path))
            return true;
    }
    return false;
}

/* Returns the end of a path, which does not change when the project moves to another computer. */
static const char *portable_part(const struct conversion *conversion, const char *path)
{
    const char *home = conversion->source->environment("HOME");
    if (path_is_within(path, conversion->project->directory))
        return path + strlen(conversion->project->directory);
    if (home != NULL && path_is_within(path, home) &&
        !path_is_within(conversion->project->directory, home))
        return path + strlen(home);
    return strrchr(path, '/');
}

static void mount_claim(struct service *service, const char *from, struct mount mount,
                        const struct model_path *path)
{
    const struct conversion *conversion = service->conversion;
    const char *root = claim_root(conversion, from);
    char name[NAME_BYTES_MAX];
    convert_name(name, "%s-dir%s", conversion->project->name, portable_part(conversion, root));
    mount.subpath = from + strlen(root) + (from[strlen(root)] == '/');
    json_auto_t *annotations = json_pack("{s:s}", COMPOSE_ANNOTATION_BIND, "true");
    volumes_add_storage(service,
                        (struct manifest){.name = name, .origin = root, .annotations = annotations},
                        NULL, &mount, path);
    source_note_as(service->source, COPY_NOTE, path,
                   "what is written to %s is kept in the volume %s; local files reach it only "
                   "through `shoal up`",
                   mount.target, name);
}

/* Returns the files, marked as private if they are outside the project. */
static struct files classify(const struct service *service, const char *from, struct files files,
                             const struct model_path *path)
{
    if (json_array_size(files.items) > 0)
        files.is_private = copies_note_foreign(service, from, path) || files.is_private;
    return files;
}

static void mount_copy(struct service *service, const char *from, const struct files *files,
                       const char *target, const struct model_path *path)
{
    const struct files classified = classify(service, from, *files, path);
    copies_mount(service, &classified, target, path);
}

static void mount_directory(struct service *service, const char *from, const struct files *files,
                            const struct mount *mount, const struct model_path *path)
{
    bool is_written = is_written_below(service->conversion, from) ||
                      strcmp(claim_root(service->conversion, from), from) != 0;
    bool is_empty = json_array_size(files->items) == 0;
    if (is_written && files->has_data) {
        binds_mount_host(service, from, "Directory", mount, path);
    } else if (is_written && service->kind == SERVICE_DAEMON_SET && !is_empty) {
        mount_copy(service, from, files, mount->target, path);
        source_note(service->source, path, "a global service gets a read-only copy of %s", from);
    } else if (is_written) {
        mount_claim(service, from, *mount, path);
        /* A checkout may lack the directory, which must not delete the files in the volume. */
        if (service->kind != SERVICE_DAEMON_SET && !is_missing(from)) {
            const struct files classified = classify(service, from, *files, path);
            copies_deliver(service, &classified, mount->target, path);
        }
    } else if (is_empty) {
        volumes_add(service, mount->target, "emptyDir", json_object(), mount);
    } else {
        mount_copy(service, from, files, mount->target, path);
    }
}

/* A missing ":ro" does not prove that a file is written to, because users often omit it. */
static void mount_file(struct service *service, const char *from, const struct files *files,
                       const struct mount *mount, const struct model_path *path)
{
    static const char *const inputs[] = {".sql", ".sh",  ".ico", ".png",
                                         ".jpg", ".gif", ".svg", NULL};
    const char *ending = strrchr(from, '.');
    bool has_data = files->has_data || path_is_within(mount->target, "/var/lib") ||
                    strstr(mount->target, "/data/") != NULL;
    bool is_input = ending != NULL && string_in_list(ending, inputs) && files->size_bytes > 0;
    if (has_data && !is_input && is_written_below(service->conversion, from)) {
        binds_mount_host(service, from, "File", mount, path);
        return;
    }
    mount_copy(service, from, files, mount->target, path);
    if (!mount->read_only)
        source_note_as(
            service->source, COPY_NOTE, path,
            "%s is copied, and is read-only; add :ro, or use a named volume if the service "
            "writes to it",
            from);
}

static void mount_local(struct service *service, const char *from, bool may_create,
                        const struct mount *mount, const struct model_path *path)
{
    struct files files;
    struct error error = ERROR_INIT;
    int result = copies_read(from, &files, &error);
    if (result < 0 && is_missing(from) && may_create) {
        files.is_directory = true;
        result = 0;
    }
    if (result < 0 && is_missing(from)) {
        source_error(service->source, path, "%s does not exist", from);
    } else if (result < 0) {
        source_note_as(service->source, HOST_PATH_NOTE, path, "not copied: %s%s", error.message,
                       has_key(service->model, "build")
                           ? "; remove the mount if the image has the files"
                           : "");
        /* The type keeps a node that lacks the files from starting with an empty directory. */
        binds_mount_host(service, from, is_regular_file(from) ? "File" : "Directory", mount, path);
    } else if (files.is_directory) {
        mount_directory(service, from, &files, mount, path);
    } else {
        mount_file(service, from, &files, mount, path);
    }
    json_decref(files.items);
}

/* The time zone is copied too, because a namespace may forbid hostPath volumes. */
static void mount_time_zone(struct service *service, const char *from, const char *target,
                            const struct model_path *path)
{
    struct files files;
    struct error error = ERROR_INIT;
    if (copies_read(from, &files, &error) == 0)
        copies_mount(service, &files, target, path);
    else
        source_note(service->source, path, "ignored: %s", error.message);
    json_decref(files.items);
}

void binds_mount(struct service *service, const json_t *entry, struct mount mount,
                 const struct model_path *path)
{
    static const char *const time_zone[] = {"/etc/localtime", "/etc/timezone", NULL};
    json_auto_t *simple = path_simplify(field_text(entry, "source"));
    const char *from = json_text(simple);
    bool may_create =
        has_key(entry, "bind") && !json_is_false(field_at(entry, "bind.create_host_path"));
    if (strstr(from, "docker.sock") != NULL) {
        source_note(service->source, path, "ignored: nodes do not run Docker");
    } else if (string_in_list(from, time_zone)) {
        mount_time_zone(service, from, mount.target, path);
    } else if (is_local(service->conversion, from)) {
        mount_local(service, from, may_create, &mount, path);
    } else {
        mount.propagation = propagation_of(entry);
        binds_mount_host(service, from,
                         may_create              ? NULL
                         : is_regular_file(from) ? "File"
                                                 : "Directory",
                         &mount, path);
    }
}
