/* Volumes, files of the project, configs and secrets. */
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/jsontext.h"
#include "base/memory.h"
#include "convert.h"
#include "spec/field.h"

#define CLAIM_SIZE     "1Gi" /* a claim needs one, and nothing is limited by it */
#define EXECUTABLE     0755
#define MACHINE_FOLDER "/var/lib/compose"

/* Somebody else makes it. Older files say {external: {name: ...}}. */
static bool is_external(json_t *declared)
{
    const json_t *external = json_object_get(declared, "external");
    return json_is_true(external) || json_is_object(external);
}

/* ---- a pod's volumes */

/* Takes `source`: what the volume is, under its field's name. One of this name is there: it is the
 * same. */
static void add_volume(struct service *service, const char *name, const char *field, json_t *source)
{
    if (field_find(json_object_get(service->pod, "volumes"), "name", name) == NULL)
        convert_push(service->pod, "volumes", json_pack("{s:s, s:O}", "name", name, field, source));
    json_decref(source);
}

static void add_mount(struct service *service, const char *volume, const char *target,
                      const char *subpath, bool read_only)
{
    json_t *mount = json_pack("{s:s, s:s}", "name", volume, "mountPath", target);
    if (subpath != NULL && subpath[0] != '\0')
        (void)json_object_set_new(mount, "subPath", json_string(subpath));
    if (read_only)
        (void)json_object_set_new(mount, "readOnly", json_true());
    convert_push(service->container, "volumeMounts", mount);
}

static void mount_memory(struct service *service, const char *target, json_t *size)
{
    char name[NAME_BYTES_MAX];
    json_t *source = json_pack("{s:s}", "medium", "Memory");
    if (size != NULL)
        (void)json_object_set_new(source, "sizeLimit", size);
    convert_name(target, name);
    add_volume(service, name, "emptyDir", source);
    add_mount(service, name, target, NULL, false);
}

/* ---- files that travel as ConfigMaps and Secrets */

/* Text stands there as it is, everything else in base64. */
static void add_file(json_t *body, const char *name, const char *encoded)
{
    struct buf data = BUF_INIT;
    base64_decode(encoded, &data);
    json_t *text = memchr(buf_text(&data), '\0', data.size_bytes) == NULL
                       ? json_stringn(buf_text(&data), data.size_bytes)
                       : NULL;
    const char *field = text != NULL ? "data" : "binaryData";
    json_t *map = json_object_get(body, field);
    if (map == NULL) {
        map = json_object();
        (void)json_object_set_new(body, field, map);
    }
    (void)json_object_set_new(map, name, text != NULL ? text : json_string(encoded));
    buf_fini(&data);
}

/* A script that is started by its name must be executable. */
static bool has_script(json_t *files)
{
    const char *name = NULL;
    json_t *encoded = NULL;
    json_object_foreach(files, name, encoded)
    {
        if (strncmp(json_text(encoded), "IyEv", 4) == 0) /* "#!/" */
            return true;
    }
    return false;
}

static void add_config_map(struct service *service, const char *name, json_t *files)
{
    json_t *body = json_object();
    const char *file = NULL;
    json_t *encoded = NULL;
    json_object_foreach(files, file, encoded)
    {
        add_file(body, file, json_text(encoded));
    }
    (void)json_array_append_new(
        service->conversion->data,
        convert_object(service->conversion, "v1", "ConfigMap", name, service->object_name, body));
}

/* Files that the project brings along, such as ./nginx.conf. */
static void mount_files(struct service *service, const char *target, bool folder, json_t *files)
{
    char name[NAME_BYTES_MAX], volume[NAME_BYTES_MAX];
    struct buf full = BUF_INIT;
    convert_name(target, volume);
    buf_printf(&full, "%s-%s", service->object_name, volume);
    convert_name(buf_text(&full), name);
    buf_fini(&full);
    add_config_map(service, name, files);
    json_t *source = json_pack("{s:s}", "name", name);
    if (has_script(files))
        (void)json_object_set_new(source, "defaultMode", json_integer(EXECUTABLE));
    add_volume(service, volume, "configMap", source);
    add_mount(service, volume, target,
              folder ? NULL : json_object_iter_key(json_object_iter(files)), true);
}

/* ---- files and folders of the machine */

static void mount_host(struct service *service, const char *source, const char *target,
                       bool read_only)
{
    char name[NAME_BYTES_MAX];
    struct buf path = BUF_INIT;
    service->conversion->world->resolve(service->conversion->world->context, source, &path);
    convert_name(target, name);
    add_volume(service, name, "hostPath", json_pack("{s:s}", "path", buf_text(&path)));
    add_mount(service, name, target, NULL, read_only);
    buf_fini(&path);
}

/* What each Linux has, and what is the machine's own. */
static bool is_everywhere(const char *path)
{
    static const char *const folders[] = {"/dev", "/proc",    "/sys",
                                          "/run", "/var/run", "/etc/localtime"};
    for (size_t i = 0; i < sizeof(folders) / sizeof(folders[0]); i++) {
        size_t length = strlen(folders[i]);
        if (strncmp(path, folders[i], length) == 0 && (path[length] == '/' || path[length] == '\0'))
            return true;
    }
    return strcmp(path, "/") == 0;
}

/* What is too much to travel along, or the machine's own. */
static void mount_place(struct service *service, const char *source, const char *target,
                        bool read_only, const struct spec_path *path)
{
    struct conversion *conversion = service->conversion;
    if (strstr(source, "docker.sock") != NULL) {
        convert_note(conversion, path, "left out: there is no Docker on the machines");
    } else if (service->is_built && source[0] == '.') {
        convert_note(conversion, path, "left out: the image has these files");
    } else {
        mount_host(service, source, target, read_only);
        if (!is_everywhere(source))
            convert_note(
                conversion, path,
                "%s must be on each machine that runs the service. A named volume suits data, "
                "and :ro a folder of few small files, which then travel along",
                source);
    }
}

/* Small files travel along. A folder does only if it is mounted read-only: else it may be for data.
 */
static void mount_bind(struct service *service, const char *source, const char *target,
                       bool read_only, const struct spec_path *path)
{
    const struct composefile_world *world = service->conversion->world;
    struct error error = ERROR_INIT; /* too large, or not there */
    json_t *files = NULL;
    bool folder = false;
    if (!is_everywhere(source) &&
        world->read(world->context, source, &folder, &files, &error) == 0 && (!folder || read_only))
        mount_files(service, target, folder, files);
    else
        mount_place(service, source, target, read_only, path);
    json_decref(files);
}

/* ---- named volumes */

static void add_claim(struct service *service, const char *name)
{
    json_t *data = service->conversion->data;
    for (size_t i = 0; i < json_array_size(data); i++) {
        json_t *object = json_array_get(data, i);
        if (strcmp(field_text(object, "kind"), "PersistentVolumeClaim") == 0 &&
            strcmp(field_text(object, "metadata.name"), name) == 0)
            return;
    }
    (void)json_array_append_new(
        data,
        convert_object(service->conversion, "v1", "PersistentVolumeClaim", name, NULL,
                       json_pack("{s:{s:[s], s:{s:{s:s}}}}", "spec", "accessModes", "ReadWriteOnce",
                                 "resources", "requests", "storage", CLAIM_SIZE)));
}

/* driver_opts: {type: nfs, o: "addr=10.0.0.1,rw", device: ":/exported"}; false: it is none. */
static bool add_nfs(struct service *service, const char *name, json_t *options)
{
    const char *device = field_text(options, "device");
    const char *address = strstr(field_text(options, "o"), "addr=");
    if (strncmp(field_text(options, "type"), "nfs", 3) != 0 || address == NULL)
        return false;
    address += strlen("addr=");
    add_volume(service, name, "nfs",
               json_pack("{s:s#, s:s}", "server", address, (int)strcspn(address, ","), "path",
                         device + (device[0] == ':')));
    return true;
}

static void mount_volume(struct service *service, const char *source, const char *target,
                         const char *subpath, bool read_only, const struct spec_path *path)
{
    json_t *section = json_object_get(service->conversion->file, "volumes");
    json_t *declared = json_object_get(section, source);
    const char *given = field_text(declared, "name");
    char name[NAME_BYTES_MAX];
    convert_name(given[0] != '\0' ? given : source, name);
    if (declared == NULL) {
        convert_refuse(service->conversion, path, "'%.80s' must stand under `volumes:` of the file",
                       source);
        return;
    }
    if (add_nfs(service, name, json_object_get(declared, "driver_opts"))) {
    } else if (service->kind == SERVICE_DAEMON_SET) {
        add_volume(
            service, name, "hostPath",
            json_pack("{s:o, s:s}", "path",
                      json_sprintf(MACHINE_FOLDER "/%s/%s", service->conversion->project, name),
                      "type", "DirectoryOrCreate"));
    } else {
        if (!is_external(declared))
            add_claim(service, name);
        add_volume(service, name, "persistentVolumeClaim", json_pack("{s:s}", "claimName", name));
    }
    add_mount(service, name, target, subpath, read_only);
}

/* ---- the section `volumes` of a service */

static bool is_path(const char *source)
{
    return source[0] == '.' || source[0] == '/' || source[0] == '~';
}

/* Of "z,ro". */
static bool has_option(const char *options, const char *wanted)
{
    size_t length = strlen(wanted);
    for (; *options != '\0'; options += strcspn(options, ","), options += *options == ',')
        if (strncmp(options, wanted, length) == 0 && strchr(",", options[length]) != NULL)
            return true;
    return false;
}

/* "SOURCE:TARGET:ro,z", "SOURCE:TARGET", "TARGET" */
static void read_short(struct service *service, const char *text, const struct spec_path *path)
{
    const char *rest = NULL, *options = NULL;
    char *source = convert_cut(text, ':', &rest);
    if (source == NULL) {
        char name[NAME_BYTES_MAX];
        convert_name(text, name);
        add_volume(service, name, "emptyDir", json_object());
        add_mount(service, name, text, NULL, false);
        return;
    }
    char *target = convert_cut(rest, ':', &options);
    const char *at = target != NULL ? target : rest;
    bool read_only = target != NULL && has_option(options, "ro");
    if (is_path(source))
        mount_bind(service, source, at, read_only, path);
    else
        mount_volume(service, source, at, NULL, read_only, path);
    mem_free(source);
    mem_free(target);
}

static void read_long(struct service *service, json_t *mount, const struct spec_path *path)
{
    const char *type = field_text(mount, "type");
    const char *source = field_text(mount, "source");
    const char *target = field_text(mount, "target");
    json_t *size = field_at(mount, "tmpfs.size");
    bool read_only = convert_truth(service->conversion, json_object_get(mount, "read_only"),
                                   SPEC_PATH_KEY(path, "read_only"));
    if (target[0] == '\0')
        convert_refuse(service->conversion, path, "needs a `target`");
    else if (strcmp(type, "tmpfs") == 0)
        mount_memory(service, target,
                     size != NULL
                         ? convert_size(service->conversion, size,
                                        SPEC_PATH_KEY(SPEC_PATH_KEY(path, "tmpfs"), "size"))
                         : NULL);
    else if (strcmp(type, "bind") == 0)
        mount_bind(service, source, target, read_only, path);
    else if (strcmp(type, "volume") != 0)
        convert_refuse(service->conversion, SPEC_PATH_KEY(path, "type"),
                       "'%.40s': there are volume, bind and tmpfs", type);
    else if (source[0] == '\0')
        read_short(service, target, path);
    else
        mount_volume(service, source, target, field_text(mount, "volume.subpath"), read_only, path);
}

void mounts_volumes(struct service *service, json_t *value, const struct spec_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_t *item = json_array_get(value, i);
        const struct spec_path *at = SPEC_PATH_INDEX(path, i);
        const char *text =
            json_is_object(item) ? NULL : convert_text(service->conversion, item, at);
        if (json_is_object(item))
            read_long(service, item, at);
        else if (text != NULL)
            read_short(service, text, at);
    }
}

/* "/run" or "/run:size=64m,mode=1777" */
void mounts_tmpfs(struct service *service, json_t *value, const struct spec_path *path)
{
    json_t *list = convert_list(service->conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *options = "";
        const char *text = json_text(json_array_get(list, i));
        char *target = convert_cut(text, ':', &options);
        const char *size = strstr(options, "size=");
        json_t *limit = size != NULL ? json_stringn(size + 5, strcspn(size + 5, ",")) : NULL;
        mount_memory(service, target != NULL ? target : text,
                     limit != NULL
                         ? convert_size(service->conversion, limit, SPEC_PATH_INDEX(path, i))
                         : NULL);
        json_decref(limit);
        mem_free(target);
    }
    json_decref(list);
}

void mounts_shared_memory(struct service *service, json_t *value, const struct spec_path *path)
{
    mount_memory(service, "/dev/shm", convert_size(service->conversion, value, path));
}

/* ---- configs and secrets */

struct shared_kind {
    const char *section, *kind, *volume, *name_field, *folder;
};
static const struct shared_kind configs = {"configs", "ConfigMap", "configMap", "name", "/"};
static const struct shared_kind secrets = {"secrets", "Secret", "secret", "secretName",
                                           "/run/secrets/"};

/* The content in base64 (new reference); NULL: refused. */
static json_t *read_content(struct conversion *conversion, json_t *declared,
                            const struct spec_path *path)
{
    const struct composefile_world *world = conversion->world;
    json_t *file = json_object_get(declared, "file");
    const char *variable = field_text(declared, "environment");
    const char *text = variable[0] != '\0'
                           ? world->variable(world->context, variable)
                           : json_string_value(json_object_get(declared, "content"));
    struct error error = ERROR_INIT;
    json_t *files = NULL, *content = NULL;
    bool folder = false;
    if (text != NULL) {
        struct buf encoded = BUF_INIT;
        base64_encode((struct bytes){(const uint8_t *)text, strlen(text)}, &encoded);
        content = json_string(buf_text(&encoded));
        buf_fini(&encoded);
    } else if (file == NULL) {
        convert_refuse(conversion, path, variable[0] != '\0' ? "%s is not set" : "needs a `file`%s",
                       variable);
    } else if (world->read(world->context, json_text(file), &folder, &files, &error) < 0) {
        convert_refuse(conversion, SPEC_PATH_KEY(path, "file"), "%s", error.message);
    } else {
        content = json_incref(json_object_iter_value(json_object_iter(files)));
    }
    json_decref(files);
    return content;
}

/* Once, whoever uses it. */
static void add_shared(struct service *service, const struct shared_kind *kind, const char *source,
                       const char *name, json_t *declared)
{
    struct conversion *conversion = service->conversion;
    for (size_t i = 0; i < json_array_size(conversion->data); i++) {
        json_t *object = json_array_get(conversion->data, i);
        if (strcmp(field_text(object, "kind"), kind->kind) == 0 &&
            strcmp(field_text(object, "metadata.name"), name) == 0)
            return;
    }
    json_t *content = read_content(
        conversion, declared, SPEC_PATH_KEY(SPEC_PATH_KEY(SPEC_PATH_ROOT, kind->section), source));
    if (content == NULL)
        return;
    json_t *body = json_object();
    if (kind == &secrets)
        (void)json_object_set_new(body, "data", json_pack("{s:O}", source, content));
    else
        add_file(body, source, json_text(content));
    (void)json_array_append_new(conversion->data,
                                convert_object(conversion, "v1", kind->kind, name, NULL, body));
    json_decref(content);
}

static void mount_shared(struct service *service, const struct shared_kind *kind, json_t *use,
                         const struct spec_path *path)
{
    const char *source = json_is_string(use) ? json_text(use) : field_text(use, "source");
    const char *wanted = field_text(use, "target");
    json_t *declared = convert_section(service->conversion, kind->section, source);
    json_t *mode = json_object_get(use, "mode");
    char name[NAME_BYTES_MAX];
    struct buf target = BUF_INIT;
    if (declared == NULL) {
        convert_refuse(service->conversion, path, "'%.80s' must stand under `%s:` of the file",
                       source, kind->section);
        return;
    }
    const char *given = field_text(declared, "name");
    convert_name(given[0] != '\0' ? given : source, name);
    if (!is_external(declared))
        add_shared(service, kind, source, name, declared);
    buf_printf(&target, "%s%s", wanted[0] == '/' ? "" : kind->folder,
               wanted[0] != '\0' ? wanted : source);
    json_t *volume = json_pack("{s:s}", kind->name_field, name);
    const char *octal =
        mode != NULL ? convert_text(service->conversion, mode, SPEC_PATH_KEY(path, "mode")) : NULL;
    if (octal != NULL)
        (void)json_object_set_new(volume, "defaultMode", json_integer(strtol(octal, NULL, 8)));
    add_volume(service, name, kind->volume, volume);
    add_mount(service, name, buf_text(&target), source, true);
    buf_fini(&target);
}

void mounts_configs(struct service *service, json_t *value, const struct spec_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        mount_shared(service, &configs, json_array_get(value, i), SPEC_PATH_INDEX(path, i));
}

void mounts_secrets(struct service *service, json_t *value, const struct spec_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        mount_shared(service, &secrets, json_array_get(value, i), SPEC_PATH_INDEX(path, i));
}
