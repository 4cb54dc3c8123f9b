/* Converts a service's `volumes`. Data that a container can write must outlive its pod, so a mount
 * that cannot guarantee this is rejected. */
#include <string.h>

#include "base/base64.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "convert.h"
#include "model/encoding/json_field.h"

#define CLAIM_SIZE     "1Gi" /* Placeholder: a PVC must specify a size, which is not enforced. */
#define HOST_DIRECTORY "/var/lib/compose"
/* Limits how far `extends` is followed, which also breaks cycles. */
#define INHERITANCE_DEPTH_MAX 8

/* One `volumes` entry, in short or long syntax. */
struct mount {
    char *source; /* The volume name or host path; "" for an anonymous volume. */
    char *target;
    const char *subpath;
    bool is_bind, read_only;
};

/* ---- Parsing */

/* Returns true if a list such as "z,ro" contains `wanted`. */
static bool has_option(const char *options, const char *wanted)
{
    size_t length = strlen(wanted);
    for (; *options != '\0'; options += strcspn(options, ","), options += *options == ',')
        if (strncmp(options, wanted, length) == 0 && strchr(",", options[length]) != NULL)
            return true;
    return false;
}

/* Parses "TARGET", "SOURCE:TARGET" or "SOURCE:TARGET:ro,z". */
static struct mount parse_short(const char *text)
{
    const char *rest = text, *options = "";
    struct mount mount = {.source = convert_split(text, ':', &rest)};
    if (mount.source == NULL)
        return (struct mount){.source = mem_strdup(""), .target = mem_strdup(text)};
    mount.target = convert_split(rest, ':', &options);
    mount.read_only = mount.target != NULL && has_option(options, "ro");
    if (mount.target == NULL)
        mount.target = mem_strdup(rest);
    mount.is_bind = mount.source[0] != '\0' && strchr("./~", mount.source[0]) != NULL;
    return mount;
}

/* Parses an entry in either syntax. Validation is left to `mount_entry`. */
static struct mount parse(json_t *entry)
{
    if (!json_is_object(entry))
        return parse_short(json_text(entry));
    return (struct mount){.source = mem_strdup(field_text(entry, "source")),
                          .target = mem_strdup(field_text(entry, "target")),
                          .subpath = field_text(entry, "volume.subpath"),
                          .is_bind = strcmp(field_text(entry, "type"), "bind") == 0,
                          .read_only = field_true(entry, "read_only") ||
                                       strcmp(field_text(entry, "read_only"), "true") == 0};
}

static void mount_fini(struct mount *mount)
{
    mem_free(mount->source);
    mem_free(mount->target);
}

/* ---- Bind mounts */

static bool is_within(const char *path, const char *directory)
{
    size_t length = strlen(directory);
    return strncmp(path, directory, length) == 0 && (path[length] == '/' || path[length] == '\0');
}

/* Returns true for system paths that every Linux host has. */
static bool is_system_path(const char *path)
{
    static const char *const directories[] = {"/dev", "/proc",    "/sys",
                                              "/run", "/var/run", "/etc/localtime"};
    for (size_t i = 0; i < sizeof(directories) / sizeof(directories[0]); i++)
        if (is_within(path, directories[i]))
            return true;
    return strcmp(path, "/") == 0;
}

static void mount_host(struct service *service, const char *source, const struct mount *mount,
                       const struct model_path *path)
{
    struct conversion *conversion = service->conversion;
    struct buf resolved = BUF_INIT;
    conversion->io->resolve(conversion->io->context, source, &resolved);
    mounts_add(service, mount->target, "hostPath", json_pack("{s:s}", "path", buf_text(&resolved)),
               mount->target, mount->subpath, mount->read_only);
    service->writes_data = service->writes_data || !mount->read_only;
    buf_fini(&resolved);
    if (!is_system_path(source))
        convert_note(
            conversion, path,
            "%s must exist on every node that runs the service, and is not shared between nodes. "
            "%s",
            source,
            service->is_built
                ? "Use a named volume for data; remove the mount if the image has these files"
                : "Use a named volume for data, and :ro for a few small files, which become a "
                  "ConfigMap");
}

/* Returns true if any service can write to the path or below it. */
static bool is_written(const struct conversion *conversion, const char *source)
{
    const struct composefile_io *io = conversion->io;
    struct buf wanted = BUF_INIT, other = BUF_INIT;
    const char *name = NULL;
    json_t *service = NULL;
    bool written = false;
    io->resolve(io->context, source, &wanted);
    json_object_foreach(json_object_get(conversion->file, "services"), name, service)
    {
        json_t *entries = json_object_get(service, "volumes");
        for (size_t i = 0; i < json_array_size(entries) && !written; i++) {
            struct mount mount = parse(json_array_get(entries, i));
            buf_clear(&other);
            if (mount.is_bind && !mount.read_only) {
                io->resolve(io->context, mount.source, &other);
                written = is_within(buf_text(&other), buf_text(&wanted));
            }
            mount_fini(&mount);
        }
    }
    buf_fini(&wanted);
    buf_fini(&other);
    return written;
}

/* Returns true if a file is probably written to: it is empty or binary, or its name or location
 * suggests data. A missing ":ro" proves nothing, because users often omit it for configuration
 * files. */
static bool looks_like_data(const struct mount *mount, json_t *files)
{
    static const char *const endings[] = {".db",  ".sqlite", ".sqlite3", ".log", ".csv",
                                          ".dat", ".jsonl",  ".aof",     ".rdb"};
    const char *ending = strrchr(mount->source, '.');
    struct buf content = BUF_INIT;
    base64_decode(json_text(json_object_iter_value(json_object_iter(files))), &content);
    bool data = content.size_bytes == 0 || memchr(content.data, '\0', content.size_bytes) != NULL ||
                strstr(mount->target, "/data/") != NULL || is_within(mount->target, "/var/lib");
    buf_fini(&content);
    for (size_t i = 0; i < sizeof(endings) / sizeof(endings[0]) && ending != NULL; i++)
        data = data || strcmp(ending, endings[i]) == 0;
    return data;
}

/* Converts a bind mount. Small files that are never written become a ConfigMap. */
static void mount_bind(struct service *service, const struct mount *mount,
                       const struct model_path *path)
{
    struct conversion *conversion = service->conversion;
    struct error error = ERROR_INIT; /* Ignored: unreadable or large files use a hostPath volume. */
    json_t *files = NULL;
    bool is_directory = false;
    if (strstr(mount->source, "docker.sock") != NULL) {
        convert_note(conversion, path, "ignored: nodes do not run Docker");
        return;
    }
    bool small = !is_system_path(mount->source) &&
                 conversion->io->read(conversion->io->context, mount->source, &is_directory, &files,
                                      &error) == 0;
    bool constant = small && (is_directory ? mount->read_only : !looks_like_data(mount, files));
    if (small && mount->read_only && (is_directory || !constant))
        constant = !is_written(conversion, mount->source);
    if (constant)
        mounts_files(service, mount->target, is_directory, files);
    else
        mount_host(service, mount->source, mount, path);
    if (constant && !mount->read_only)
        convert_note(conversion, path,
                     "%s becomes a ConfigMap, which is read-only. Add :ro, or use a named volume "
                     "if the service writes to it",
                     mount->source);
    json_decref(files);
}

/* ---- Named and anonymous volumes */

/* Adds a PVC. `origin` is the volume's name in the Compose file. */
static void add_claim(struct service *service, const char *name, const char *origin,
                      const struct model_path *path)
{
    struct conversion *conversion = service->conversion;
    const char *taken_by = json_string_value(json_object_get(conversion->claims, name));
    if (taken_by != NULL && strcmp(taken_by, origin) != 0)
        convert_error(conversion, path,
                      "'%.80s' and '%.80s' would both become the claim %s; rename one", taken_by,
                      origin, name);
    if (taken_by != NULL)
        return;
    (void)json_object_set_new(conversion->claims, name, json_string(origin));
    (void)json_array_append_new(
        conversion->data,
        convert_object(conversion, "v1", "PersistentVolumeClaim", name, NULL,
                       json_pack("{s:{s:[s], s:{s:{s:s}}}}", "spec", "accessModes", "ReadWriteOnce",
                                 "resources", "requests", "storage", CLAIM_SIZE)));
}

static void mount_storage(struct service *service, const char *origin, bool external,
                          const struct mount *mount, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    bool per_node = service->kind == SERVICE_DAEMON_SET;
    convert_name(origin, name);
    if (!per_node && !external)
        add_claim(service, name, origin, path);
    json_t *source =
        per_node
            ? json_pack("{s:o, s:s}", "path",
                        json_sprintf(HOST_DIRECTORY "/%s/%s", service->conversion->project, name),
                        "type", "DirectoryOrCreate")
            : json_pack("{s:s}", "claimName", name);
    mounts_add(service, name, per_node ? "hostPath" : "persistentVolumeClaim", source,
               mount->target, mount->subpath, mount->read_only);
    service->writes_data = service->writes_data || !mount->read_only;
}

/* Converts the options of Docker's "local" driver, which are mount(8) options that locate the
 * data. */
static void mount_device(struct service *service, json_t *options, const struct mount *mount,
                         const struct model_path *path)
{
    const char *type = field_text(options, "type"), *device = field_text(options, "device");
    const char *flags = field_text(options, "o"), *address = strstr(flags, "addr=");
    if (strncmp(type, "nfs", 3) == 0 && address != NULL) {
        address += strlen("addr=");
        mounts_add(service, mount->source, "nfs",
                   json_pack("{s:s#, s:s}", "server", address, (int)strcspn(address, ","), "path",
                             device + (device[0] == ':')),
                   mount->target, mount->subpath, mount->read_only);
        service->writes_data = service->writes_data || !mount->read_only;
    } else if (has_option(flags, "bind") || has_option(flags, "rbind")) {
        mount_host(service, device, mount, path);
    } else if (strcmp(type, "tmpfs") == 0) {
        mounts_memory(service, mount->target, NULL);
    } else {
        convert_error(service->conversion, path,
                      "the driver_opts of '%.80s' are not supported: use type nfs with addr=, or "
                      "mount it on the nodes and bind that directory",
                      mount->source);
    }
}

static void mount_named(struct service *service, const struct mount *mount,
                        const struct model_path *path)
{
    json_t *section = json_object_get(service->conversion->file, "volumes");
    json_t *declared = json_object_get(section, mount->source);
    const char *name = field_text(declared, "external.name"),
               *driver = field_text(declared, "driver");
    if (name[0] == '\0')
        name = field_text(declared, "name");
    if (driver[0] != '\0' && strcmp(driver, "local") != 0)
        convert_note(
            service->conversion, path,
            "the driver %.40s is ignored: '%.80s' becomes a new volume; copy its data there",
            driver, mount->source);
    if (declared == NULL)
        convert_error(service->conversion, path,
                      "'%.80s' is not declared in the top-level `volumes:` section", mount->source);
    else if (field_at(declared, "driver_opts.device") != NULL)
        mount_device(service, json_object_get(declared, "driver_opts"), mount, path);
    else
        mount_storage(service, name[0] != '\0' ? name : mount->source,
                      convert_is_external(declared), mount, path);
}

static bool has_replicas(const struct conversion *conversion, const char *name)
{
    json_t *source = convert_section(conversion, "services", name);
    json_t *count = field_at(source, "deploy.replicas");
    if (count == NULL)
        count = json_object_get(source, "scale");
    if (json_is_string(count))
        return strcmp(json_text(count), "0") != 0 && strcmp(json_text(count), "1") != 0;
    return json_integer_value(count) > 1;
}

/* Mounts an anonymous volume. As in Compose, each replica has its own, and the data survives when
 * the container is recreated. */
static void mount_anonymous(struct service *service, const char *owner, const struct mount *mount,
                            const struct model_path *path)
{
    struct buf origin = BUF_INIT;
    buf_printf(&origin, "%s%s", owner, mount->target);
    if (has_replicas(service->conversion, owner)) {
        mounts_add(service, mount->target, "emptyDir", json_object(), mount->target, NULL, false);
        convert_note(service->conversion, path,
                     "each replica has its own %s, which is deleted with its pod, as in Swarm; use "
                     "a named volume for data",
                     mount->target);
    } else {
        mount_storage(service, buf_text(&origin), false, mount, path);
    }
    buf_fini(&origin);
}

/* ---- Entries */

static bool is_mounted(const struct service *service, const char *target)
{
    return field_find(json_object_get(service->container, "volumeMounts"), "mountPath", target) !=
           NULL;
}

/* Converts one `volumes` entry. `owner` is the service that declares it. */
static void mount_entry(struct service *service, const char *owner, json_t *entry, bool read_only,
                        const struct model_path *path)
{
    struct conversion *conversion = service->conversion;
    if (!json_is_object(entry) && convert_text(conversion, entry, path) == NULL)
        return;
    const char *type = json_is_object(entry) ? field_text(entry, "type") : "volume";
    json_t *size = field_at(entry, "tmpfs.size");
    struct mount mount = parse(entry);
    mount.read_only = convert_bool(conversion, json_object_get(entry, "read_only"),
                                   MODEL_PATH_KEY(path, "read_only")) ||
                      mount.read_only || read_only;
    if (mount.target[0] == '\0')
        convert_error(conversion, path, "must have a `target`");
    else if (owner != service->name && is_mounted(service, mount.target))
        convert_note(conversion, path, "%s from %s is ignored: the service has its own mount there",
                     mount.target, owner);
    else if (strcmp(type, "tmpfs") == 0)
        mounts_memory(service, mount.target,
                      size != NULL
                          ? convert_size(conversion, size,
                                         MODEL_PATH_KEY(MODEL_PATH_KEY(path, "tmpfs"), "size"))
                          : NULL);
    else if (mount.is_bind)
        mount_bind(service, &mount, path);
    else if (strcmp(type, "volume") != 0)
        convert_error(conversion, MODEL_PATH_KEY(path, "type"),
                      "unsupported type '%.40s': must be volume, bind or tmpfs", type);
    else if (mount.source[0] == '\0')
        mount_anonymous(service, owner, &mount, path);
    else
        mount_named(service, &mount, path);
    mount_fini(&mount);
}

void volumes_read(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        mount_entry(service, service->name, json_array_get(value, i), false,
                    MODEL_PATH_INDEX(path, i));
}

/* Converts a volumes_from entry: "SERVICE" or "SERVICE:ro". */
static void inherit_from(struct service *service, const char *text, const struct model_path *path)
{
    const char *mode = "";
    char *cut = convert_split(text, ':', &mode);
    const char *name = cut != NULL ? cut : text;
    json_t *other = convert_section(service->conversion, "services", name);
    json_t *entries = json_object_get(other, "volumes");
    if (other == NULL || json_object_get(other, "volumes_from") != NULL ||
        json_array_size(entries) == 0)
        convert_error(service->conversion, path,
                      "the volumes of '%.80s' are not all listed under its `volumes`; list them "
                      "in both services",
                      text);
    for (size_t i = 0; i < json_array_size(entries); i++)
        mount_entry(service, name, json_array_get(entries, i),
                    cut != NULL && has_option(mode, "ro"), path);
    mem_free(cut);
}

void volumes_inherit(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        inherit_from(service, json_text(json_array_get(value, i)), MODEL_PATH_INDEX(path, i));
}

/* `extends` is not supported. Reports an error if ignoring it would drop a volume. */
void volumes_check_extends(struct service *service, json_t *value, const struct model_path *path)
{
    static const char advice[] =
        "run `docker compose config` to resolve `extends`, then convert the result";
    for (int depth = 0; value != NULL && depth < INHERITANCE_DEPTH_MAX; depth++) {
        const char *name = json_is_string(value) ? json_text(value) : field_text(value, "service");
        json_t *base = convert_section(service->conversion, "services", name);
        if (base == NULL || json_object_get(value, "file") != NULL ||
            json_object_get(base, "volumes") != NULL ||
            json_object_get(base, "volumes_from") != NULL)
            break;
        value = json_object_get(base, "extends");
    }
    if (value != NULL)
        convert_error(service->conversion, path, "inherited volumes would be lost: %s", advice);
    else
        convert_note(service->conversion, path, "ignored: %s", advice);
}
