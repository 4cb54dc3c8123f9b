/* Converts bind mounts (docs/adr/0092). A path of the project is on the computer that runs the
 * command, which need not be a node. Its files are copied, into a PVC if a service may write there.
 * Only the Compose file and what is already deployed choose the storage, never the files. */
#include <errno.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/pod/seed_volumes.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

#define HOST_PATH_NOTE                                                                             \
    "some paths refer to the node that runs the service, where they must exist; they are not "     \
    "shared between nodes or backed up"
#define COPY_NOTE                                                                                  \
    "a writable path of the project is a volume on one node, from which `shoal cp SERVICE: .` "    \
    "fetches what the service writes; add :ro if it writes nothing"
#define NODE_SETTING "`x-shoal: {node: true}`"
#define SINGLE_NAME  "file" /* Of a single file, in its copy and in its PVC. */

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

/* ---- Names */

static bool is_missing(const char *path)
{
    struct stat info;
    return stat(path, &info) < 0 && errno == ENOENT;
}

static const char *path_below_home(const struct conversion *conversion, const char *path)
{
    const char *home = conversion->source->environment("HOME");
    return home != NULL && path_is_within(path, home) &&
                   !path_is_within(conversion->project->directory, home)
               ? path + strlen(home)
               : NULL;
}

/* Returns a new path such as "./a", "../b" or "~/c", which is the same on every computer. */
static json_t *portable_path(const struct conversion *conversion, const char *path)
{
    MEM_AUTO char *base = mem_strdup(conversion->project->directory);
    buf_auto_t text = BUF_INIT;
    if (!path_is_within(path, base) && path_below_home(conversion, path) != NULL)
        return json_sprintf("~%s", path_below_home(conversion, path));
    for (char *slash; !path_is_within(path, base) && (slash = strrchr(base, '/')) != NULL;) {
        *slash = '\0';
        buf_append_text(&text, text.size_bytes > 0 ? "/.." : "..");
    }
    return json_sprintf("%s%s", text.size_bytes > 0 ? buf_text(&text) : ".", path + strlen(base));
}

static void name_directory_claim(const struct conversion *conversion, const char *path,
                                 char ret_name[static NAME_BYTES_MAX])
{
    const char *top = conversion->project->directory, *rest = path_below_home(conversion, path);
    convert_name(ret_name, "%s-dir%s", conversion->project->name,
                 path_is_within(path, top) ? path + strlen(top)
                 : rest != NULL            ? rest
                                           : strrchr(path, '/'));
}

/* The hash tells "a.conf" from "a_conf", and the equal names of different directories. */
static void name_file_claim(const struct conversion *conversion, const char *path,
                            char ret_name[static NAME_BYTES_MAX])
{
    json_auto_t *portable = portable_path(conversion, path);
    convert_name(ret_name, "%s-file-%s-%06x", conversion->project->name,
                 strrchr(path, '/') + 1 + strspn(strrchr(path, '/') + 1, "."),
                 (unsigned)hash64_string(json_text(portable), 0) & 0xffffff);
}

/* ---- What is deployed */

/* Returns true or false if the path has a PVC of its own, which a workload mounts or not. */
static const json_t *deployed_claim(const struct conversion *conversion, const char *path,
                                    bool is_file)
{
    char name[NAME_BYTES_MAX];
    (is_file ? name_file_claim : name_directory_claim)(conversion, path, name);
    return json_object_get(field_at(conversion->source->deployed, "claims"), name);
}

/* A checkout may lack a file that Git ignores, whose data the service must still get. */
static bool is_single_file(const struct conversion *conversion, const char *path)
{
    return is_regular_file(path) ||
           (is_missing(path) && deployed_claim(conversion, path, true) != NULL);
}

static const json_t *deployed_host_path(const struct conversion *conversion, const char *path)
{
    return json_object_get(field_at(conversion->source->deployed, "mounted"), path);
}

static bool was_on_node(const struct conversion *conversion, const char *path)
{
    return has_key(field_at(conversion->source->deployed, "recorded"), path);
}

static const json_t *own_claim(const struct conversion *conversion, const char *path)
{
    return deployed_claim(conversion, path, is_single_file(conversion, path));
}

/* Without a setting, a path stays where the project has had it, because its data is there. */
static bool is_on_node(const struct conversion *conversion, const char *path)
{
    const json_t *setting = json_object_get(conversion->bind_settings, path);
    if (setting != NULL || !is_local(conversion, path))
        return !json_is_false(setting);
    return deployed_host_path(conversion, path) != NULL ||
           (was_on_node(conversion, path) && own_claim(conversion, path) == NULL);
}

/* ---- Paths of the project */

static bool may_hold_others(const struct conversion *conversion, const char *path)
{
    return !is_on_node(conversion, path) && !is_single_file(conversion, path);
}

/* Returns the outermost bound directory that contains `path` and is written to, or else `path`.
 * Their mounts share one PVC, so that each sees the files of the others. */
static const char *claim_root(const struct conversion *conversion, const char *path)
{
    const char *root = path;
    JSON_OBJECT_FOREACH (other, is_written, conversion->binds) {
        if (path_is_within(root, other) && !string_equal(other, root) &&
            (json_is_true(is_written) || is_missing(other)) &&
            !string_equal(other, conversion->project->directory) &&
            may_hold_others(conversion, other))
            root = other;
    }
    return root;
}

/* Returns true if some service can write to the path or below it. */
static bool is_written_below(json_t *binds, const char *path)
{
    JSON_OBJECT_FOREACH (other, is_written, binds) {
        if (json_is_true(is_written) && path_is_within(other, path))
            return true;
    }
    return false;
}

/* Returns the path whose PVC has `path`, as a new string. That is the nearest one that has a PVC
 * already, so that the data stays in sight when other mounts come and go. */
static json_t *find_holder(const struct conversion *conversion, const char *path)
{
    const char *top = conversion->project->directory;
    MEM_AUTO char *rest = mem_strdup(path);
    do {
        if (own_claim(conversion, rest) != NULL)
            return json_string(rest);
        *strrchr(rest, '/') = '\0';
    } while (rest[0] != '\0' && path_is_within(rest, top) && !string_equal(rest, top));
    return json_string(claim_root(conversion, path));
}

/* Gets the name of the PVC that has `from`, and returns the new subPath. */
static json_t *locate_in_claim(const struct conversion *conversion, const char *from,
                               const char *holder, char ret_name[static NAME_BYTES_MAX])
{
    const char *rest = from + strlen(holder);
    if (is_single_file(conversion, holder)) {
        name_file_claim(conversion, holder, ret_name);
        return json_string(SINGLE_NAME);
    }
    name_directory_claim(conversion, holder, ret_name);
    return json_string(rest + (rest[0] == '/'));
}

static void mount_claim(struct service *service, const char *from, struct mount mount,
                        const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    json_auto_t *holder = find_holder(service->conversion, from);
    json_auto_t *subpath = locate_in_claim(service->conversion, from, json_text(holder), name);
    json_auto_t *paths =
        json_pack("{s:o}", "/", portable_path(service->conversion, json_text(holder)));
    MEM_AUTO char *text = json_dump_text(paths, JSON_COMPACT);
    json_auto_t *annotations = json_pack("{s:s, s:s}", MODEL_ANNOTATION_COMPOSE_BIND, "true",
                                         COMPOSE_ANNOTATION_LOCAL_PATHS, text);
    mount.subpath = json_text(subpath);
    volumes_add_storage(
        service,
        (struct manifest){.name = name, .origin = json_text(holder), .annotations = annotations},
        NULL, &mount, path);
    if (service->kind != SERVICE_DAEMON_SET && !mount.read_only)
        source_note_as(service->source, COPY_NOTE, path,
                       "what is written to %s is kept in the volume %s; `shoal cp %s: .` fetches "
                       "it; add :ro if no service writes there",
                       mount.target, name, service->result->name);
}

/* No PVC serves all nodes. 0.4.0 gave such a service a directory of each node, which it keeps. */
static void mount_global(struct service *service, const char *from, const struct files *files,
                         const struct mount *mount, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    json_auto_t *holder = find_holder(service->conversion, from);
    name_directory_claim(service->conversion, json_text(holder), name);
    json_auto_t *earlier = volumes_node_directory(service->conversion, name);
    if (files->is_directory &&
        deployed_host_path(service->conversion, json_text(earlier)) != NULL) {
        mount_claim(service, from, *mount, path);
        return;
    }
    copies_mount(service, files, mount->target, mount->read_only, path);
    source_note(service->source, path,
                "each pod of a global service has its own copy of %s, which is deleted with the "
                "pod; use a named volume for data",
                from);
}

json_t *binds_add_local(struct service *service, const char *from, const char *target)
{
    json_t *entry = json_pack(
        "{s:s, s:o, s:b, s:b}", "source", from, "path", portable_path(service->conversion, from),
        "isFile", is_single_file(service->conversion, from), "isMissing", is_missing(from));
    put(service->result->local_mounts, target, entry);
    return entry;
}

/* A path that cannot be sent is no error yet, because the cluster may show that it is a node's. */
static void read_local(struct service *service, const char *from, const char *target,
                       struct files *ret_files, const struct model_path *path)
{
    struct error error = ERROR_INIT;
    json_t *entry = binds_add_local(service, from, target);
    put(entry, "isBind", json_true());
    if (is_missing(from)) {
        *ret_files = (struct files){.is_directory = true};
        return;
    }
    if (copies_read(from, ret_files, &error) < 0) {
        put(entry, "problem",
            json_sprintf(
                "%s cannot be sent: %s; if it is a path of the node, give the mount " NODE_SETTING,
                field_text(entry, "path"), error.message));
        source_note_as(service->source, COPY_NOTE, path, "%s", field_text(entry, "problem"));
    } else if (ret_files->special_count > 0) {
        source_note(service->source, path, "sockets, FIFOs and devices in %s are not sent", from);
    }
    put(entry, "hasFiles", json_boolean(ret_files->files_count > 0));
    if (!copies_are_empty(ret_files))
        copies_note_foreign(service, from, path);
}

/* Returns the other checkout that has last sent files to the subPath, "" if that is unknown, or
 * NULL if there is none. */
static const char *other_sender(const struct conversion *conversion, const char *claim,
                                const char *sub_path)
{
    const json_t *senders =
        json_object_get(field_at(conversion->source->deployed, "senders"), claim);
    const json_t *sender = json_object_get(senders, sub_path);
    return json_string_value(sender != NULL ? sender
                                            : json_object_get(senders, COMPOSE_ANY_SUB_PATH));
}

/* A checkout may lack a directory that Git ignores, or have it without any files. Neither means
 * that the user has deleted the files that another checkout has sent to the volume. */
static void deliver_to_claim(struct service *service, const char *from, const struct files *files,
                             const char *target, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    json_auto_t *holder = find_holder(service->conversion, from);
    json_auto_t *subpath = locate_in_claim(service->conversion, from, json_text(holder), name);
    const char *sender = other_sender(service->conversion, name, json_text(subpath));
    const bool is_known = sender != NULL && sender[0] != '\0';
    json_t *entry = json_object_get(service->result->local_mounts, target);
    if (is_missing(from))
        return;
    if (files->files_count > 0 && is_known)
        source_note(service->source, path,
                    "the files of %s replace those that were sent from %.200s",
                    field_text(entry, "path"), sender);
    if (files->files_count > 0 || sender == NULL) {
        copies_deliver(service, files, target, path);
        return;
    }
    put(entry, "isMissing", json_true());
    if (is_known)
        source_note(service->source, path,
                    "%s has no files here, so the service keeps those that were sent from %.200s",
                    field_text(entry, "path"), sender);
}

static void mount_local(struct service *service, const char *from, const struct mount *mount,
                        const struct model_path *path)
{
    const struct conversion *conversion = service->conversion;
    struct files files;
    read_local(service, from, mount->target, &files, path);
    /* A mount that gets `:ro` stays in its PVC, because the service may need what it has written.
     */
    if (!is_written_below(conversion->binds, from) && !json_is_true(own_claim(conversion, from)) &&
        string_equal(claim_root(conversion, from), from)) {
        copies_mount(service, &files, mount->target, true, path);
    } else if (service->kind == SERVICE_DAEMON_SET) {
        mount_global(service, from, &files, mount, path);
    } else {
        mount_claim(service, from, *mount, path);
        deliver_to_claim(service, from, &files, mount->target, path);
    }
    json_decref(files.items);
}

/* The type keeps a node that lacks the files from starting with an empty directory. */
static void mount_from_node(struct service *service, const char *from, bool may_create,
                            struct mount mount, const struct model_path *path)
{
    const struct conversion *conversion = service->conversion;
    const json_t *deployed = deployed_host_path(conversion, from);
    const bool is_asked = has_key(conversion->bind_settings, from) || !is_local(conversion, from);
    const char *type = may_create && (is_asked || is_missing(from)) ? NULL
                       : is_regular_file(from)                      ? "File"
                                                                    : "Directory";
    if (!is_asked && deployed != NULL) {
        type = field_text(deployed, "type")[0] != '\0' ? field_text(deployed, "type") : NULL;
        from = field_text(deployed, "path");
    }
    if (!is_asked)
        source_note(
            service->source, path,
            "%s stays a path of the node, as the project has had it; give the mount " NODE_SETTING
            " to record that, or `false` to send the local files instead",
            from);
    binds_mount_host(service, from, type, &mount, path);
}

/* The time zone is copied too, because a namespace may forbid hostPath volumes. */
static void mount_time_zone(struct service *service, const char *from, const char *target,
                            const struct model_path *path)
{
    struct files files;
    struct error error = ERROR_INIT;
    if (copies_read(from, &files, &error) == 0)
        copies_mount(service, &files, target, true, path);
    else
        source_note(service->source, path, "ignored: %s", error.message);
    json_decref(files.items);
}

void binds_mount(struct service *service, const json_t *entry, struct mount mount,
                 const struct model_path *path)
{
    static const char *const time_zone[] = {"/etc/localtime", "/etc/timezone", NULL};
    const struct conversion *conversion = service->conversion;
    json_auto_t *simple = path_simplify(field_text(entry, "source"));
    const char *from = json_text(simple);
    bool may_create =
        has_key(entry, "bind") && !json_is_false(field_at(entry, "bind.create_host_path"));
    if (strstr(from, "docker.sock") != NULL) {
        source_note(service->source, path,
                    "ignored: nodes do not run Docker, so whatever the service does through this "
                    "socket fails");
    } else if (string_in_list(from, time_zone)) {
        mount_time_zone(service, from, mount.target, path);
    } else if (is_on_node(conversion, from)) {
        mount.propagation = propagation_of(entry);
        mount_from_node(service, from, may_create, mount, path);
    } else if (is_missing(from) && !may_create) {
        source_error(service->source, path, "%s does not exist", from);
    } else if (!has_key(conversion->bind_settings, from) && was_on_node(conversion, from) &&
               json_is_false(own_claim(conversion, from))) {
        source_error(
            service->source, path,
            "the project has had %s both on a node and in a volume; give the mount " NODE_SETTING
            " or `false` to choose the one with your data",
            from);
    } else {
        mount_local(service, from, &mount, path);
    }
}

/* ---- Paths that several services see */

static void index_service(const json_t *service, json_t *binds, json_t *settings)
{
    JSON_ARRAY_FOREACH (entry, json_object_get(service, "volumes")) {
        if (!text_is(entry, "type", "bind"))
            continue;
        json_auto_t *path = path_simplify(field_text(entry, "source"));
        put(binds, json_text(path),
            json_boolean(!has_key(entry, "read_only") ||
                         json_is_true(json_object_get(binds, json_text(path)))));
        if (!json_is_true(json_object_get(settings, json_text(path))))
            put(settings, json_text(path), json_incref(field_at(entry, "x-shoal.node")));
    }
}

/* A path that a service of an inactive profile writes to counts too, so that its readers see what
 * `shoal run` puts there. It never displaces the PVC of an active service. */
void binds_index(struct conversion *conversion)
{
    json_auto_t *active = json_object(), *inactive = json_object();
    conversion->bind_settings = json_object();
    JSON_OBJECT_FOREACH (name, service, conversion->services)
        index_service(service, active, conversion->bind_settings);
    JSON_OBJECT_FOREACH (name, service, conversion->source->inactive_services)
        index_service(service, inactive, conversion->bind_settings);
    conversion->binds = json_copy(active);
    JSON_OBJECT_FOREACH (path, is_written, inactive)
        if (json_is_true(is_written) && !is_on_node(conversion, path) &&
            !string_equal(path, conversion->project->directory) && !is_written_below(active, path))
            put(conversion->binds, path, json_true());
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

/* Returns true if some checkout, which may be this one, may have sent files to the path. */
static bool may_have_sent_files(const struct conversion *conversion, const char *from)
{
    char name[NAME_BYTES_MAX];
    json_auto_t *holder = find_holder(conversion, from);
    json_auto_t *subpath = locate_in_claim(conversion, from, json_text(holder), name);
    const json_t *senders =
        json_object_get(field_at(conversion->source->deployed, "senders"), name);
    return json_object_get(senders, json_text(subpath)) != NULL ||
           json_object_get(senders, COMPOSE_ANY_SUB_PATH) != NULL;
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
            is_on_node(conversion, other))
            continue;
        mount_local(service, other,
                    &(struct mount){.target = json_text(target), .read_only = read_only}, path);
        /* The node creates mount points in a read-only volume only if it copies files there. An
         * empty copy would delete those that were sent. */
        if (is_missing(from) && !json_is_true(json_object_get(conversion->binds, from)) &&
            !may_have_sent_files(conversion, from))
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

/* `shoal restart` sends the paths that the service was deployed with, and no others. A Job would
 * run again if it got an annotation. */
void binds_annotate(struct service *service)
{
    json_auto_t *paths = json_object();
    JSON_OBJECT_FOREACH (target, entry, service->result->local_mounts)
        put(paths, target, json_incref(json_object_get(entry, "path")));
    MEM_AUTO char *text = json_dump_text(paths, JSON_COMPACT | JSON_SORT_KEYS);
    if (json_object_size(paths) > 0 && service->kind != SERVICE_JOB)
        put(service->annotations, COMPOSE_ANNOTATION_LOCAL_PATHS, json_string(text));
}

void binds_forget_notes(struct compose_source *source)
{
    json_object_del(source->notes, COPY_NOTE);
    json_object_del(source->notes, COPIES_UPLOAD_NOTE);
}
