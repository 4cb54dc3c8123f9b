/* Converts bind mounts. An absolute path refers to the node. A path in the project refers to the
 * computer that runs the command, which need not be a node, so its files are copied, and what the
 * service writes there goes to a PVC. */
#include <errno.h>
#include <sys/stat.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

#define HOST_PATH_NOTE                                                                             \
    "some paths refer to the node that runs the service, where they must exist; they are not "     \
    "shared between nodes or backed up"
#define COPY_NOTE                                                                                  \
    "services get copies of the project's files: a directory becomes a volume, which keeps what "  \
    "is written to it even if the local file changes, and a single file is read-only"

static bool is_local(const struct conversion *conversion, const char *path)
{
    return has_key(conversion->source->local_paths, path) ||
           path_is_within(path, conversion->project->directory);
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

/* Returns true if a workload already mounts the path from its node, where it may have data. */
static bool stays_on_host(const struct conversion *conversion, const char *path)
{
    return has_key(conversion->source->existing_claims, path);
}

/* Returns true if a directory is missing or can be copied, so that a PVC stands in for it. */
static bool may_become_claim(const struct conversion *conversion, const char *path)
{
    struct files files;
    struct error ignored = ERROR_INIT;
    bool is_copied =
        copies_read(path, &files, &ignored) == 0 && files.is_directory && !files.has_data;
    json_decref(files.items);
    return (is_copied || is_missing(path)) && !stays_on_host(conversion, path);
}

/* Returns the outermost bound directory that contains `path` and is written to, or else `path`.
 * Their mounts share one PVC, so that each sees the files of the others. */
static const char *claim_root(const struct conversion *conversion, const char *path)
{
    const char *root = path;
    JSON_OBJECT_FOREACH (other, is_written, conversion->binds) {
        if (path_is_within(root, other) && !string_equal(other, root) &&
            is_local(conversion, other) && (json_is_true(is_written) || is_missing(other)) &&
            !string_equal(other, conversion->project->directory) &&
            may_become_claim(conversion, other))
            root = other;
    }
    return root;
}

/* Returns true if some service can write to the directory or below it. */
static bool is_written_below(json_t *binds, const char *path)
{
    JSON_OBJECT_FOREACH (other, is_written, binds) {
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

static void name_claim(const struct conversion *conversion, const char *root,
                       char ret_name[static NAME_BYTES_MAX])
{
    convert_name(ret_name, "%s-dir%s", conversion->project->name, portable_part(conversion, root));
}

/* Returns the directory whose PVC has `path`, as a new string. That is the nearest one that has a
 * PVC already, so that the data stays in sight when other mounts come and go. */
static json_t *find_holder(const struct conversion *conversion, const char *path)
{
    const char *top = conversion->project->directory, *root = claim_root(conversion, path);
    MEM_AUTO char *rest = mem_strdup(path);
    char name[NAME_BYTES_MAX];
    do {
        name_claim(conversion, rest, name);
        if (has_key(conversion->source->existing_claims, name))
            return json_string(rest);
        *strrchr(rest, '/') = '\0';
    } while (rest[0] != '\0' && path_is_within(rest, top) && !string_equal(rest, top));
    return json_string(root);
}

static void mount_claim(struct service *service, const char *from, struct mount mount,
                        const struct model_path *path)
{
    json_auto_t *holder = find_holder(service->conversion, from);
    const char *root = json_text(holder);
    char name[NAME_BYTES_MAX];
    name_claim(service->conversion, root, name);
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
    if (!copies_are_empty(&files))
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
    bool is_written = is_written_below(service->conversion->binds, from) ||
                      !string_equal(claim_root(service->conversion, from), from);
    bool is_empty = copies_are_empty(files);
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
    static const char *const inputs[] = {".sql", ".sh",   ".ico",         ".png",  ".jpg", ".gif",
                                         ".svg", ".gguf", ".safetensors", ".onnx", NULL};
    const char *ending = strrchr(from, '.');
    bool has_data = files->has_data || path_is_within(mount->target, "/var/lib") ||
                    strstr(mount->target, "/data/") != NULL;
    bool is_input = ending != NULL && string_in_list(ending, inputs) && files->size_bytes > 0;
    if (has_data && !is_input && is_written_below(service->conversion->binds, from)) {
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
    } else if (stays_on_host(service->conversion, from) && !is_missing(from)) {
        binds_mount_host(service, from, files.is_directory ? "Directory" : "File", mount, path);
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

/* ---- Directories that several services see */

static void index_service(const json_t *service, json_t *binds)
{
    JSON_ARRAY_FOREACH (entry, json_object_get(service, "volumes")) {
        if (!text_is(entry, "type", "bind"))
            continue;
        json_auto_t *path = path_simplify(field_text(entry, "source"));
        put(binds, json_text(path),
            json_boolean(!has_key(entry, "read_only") ||
                         json_is_true(json_object_get(binds, json_text(path)))));
    }
}

/* A directory that a service of an inactive profile writes to counts too, so that its readers see
 * what `shoal run` puts there. It never displaces the PVC of an active service. */
json_t *binds_index(const struct conversion *conversion)
{
    json_auto_t *active = json_object(), *inactive = json_object();
    JSON_OBJECT_FOREACH (name, service, conversion->services)
        index_service(service, active);
    JSON_OBJECT_FOREACH (name, service, conversion->source->inactive_services)
        index_service(service, inactive);
    json_t *binds = json_copy(active);
    JSON_OBJECT_FOREACH (path, is_written, inactive)
        if (json_is_true(is_written) && is_local(conversion, path) &&
            !string_equal(path, conversion->project->directory) &&
            !is_written_below(active, path) && may_become_claim(conversion, path))
            put(binds, path, json_true());
    return binds;
}

/* Returns true if the service mounts something at `target`, or between `outer` and it. */
static bool is_hidden(const struct service *service, const char *outer, const char *target)
{
    JSON_ARRAY_FOREACH (mount, json_object_get(service->container, "volumeMounts")) {
        json_auto_t *other = path_simplify(field_text(mount, "mountPath"));
        if (path_is_within(target, json_text(other)) && !path_is_within(outer, json_text(other)))
            return true;
    }
    return false;
}

/* `outer` is the container's mount of the directory `from`. */
static void mount_nested(struct service *service, const char *from, const json_t *outer)
{
    const struct conversion *conversion = service->conversion;
    const struct model_path *path = SERVICE_PATH(service->result->name);
    const bool read_only = field_true(outer, "readOnly");
    json_auto_t *own = find_holder(conversion, from);
    json_auto_t *base = path_simplify(field_text(outer, "mountPath"));
    /* The PVC of the whole project may have data of its own below any path. */
    if (!read_only && string_equal(from, conversion->project->directory))
        return;
    JSON_OBJECT_FOREACH (other, is_written, conversion->binds) {
        if (!json_is_true(is_written) || !path_is_within(other, from) || string_equal(other, from))
            continue;
        json_auto_t *holder = find_holder(conversion, other);
        json_auto_t *target = json_sprintf("%s%s", json_text(base), other + strlen(from));
        if (json_equal(holder, own) || is_hidden(service, json_text(base), json_text(target)) ||
            !may_become_claim(conversion, other))
            continue;
        mount_claim(service, other,
                    (struct mount){.target = json_text(target), .read_only = read_only}, path);
        /* The node creates mount points in a read-only volume only if it copies files there. */
        if (is_missing(from) && !json_is_true(json_object_get(conversion->binds, from)))
            copies_deliver(service, &(struct files){.is_directory = true},
                           field_text(outer, "mountPath"), path);
    }
}

void binds_mount_nested(struct service *service)
{
    JSON_OBJECT_FOREACH (target, item,
                         json_object_get(service->conversion->mounts, service->result->name)) {
        const json_t *mount =
            field_find(json_object_get(service->container, "volumeMounts"), "mountPath", target);
        const json_t *volume =
            field_find(json_object_get(service->pod, "volumes"), "name", field_text(mount, "name"));
        json_auto_t *from = path_simplify(field_text(item, "entry.source"));
        if (text_is(item, "entry.type", "bind") && has_key(volume, "persistentVolumeClaim"))
            mount_nested(service, json_text(from), mount);
    }
}

void binds_forget_notes(struct compose_source *source)
{
    json_object_del(source->notes, COPY_NOTE);
}
