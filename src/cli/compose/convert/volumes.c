/* Converts a service's `volumes`. What a container writes to one must outlive its pod. */
#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/naming.h"
#include "model/object/volume_policy.h"
#include "model/pod/seed_volumes.h"
#include "model/units/quantity.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

#define CLAIM_SIZE     "1Gi" /* A PVC must specify a size, which is not enforced. */
#define HOST_DIRECTORY "/var/lib/compose"
#define MOUNTS_MAX     1000 /* Per service. Finding a name for each takes quadratic time. */
/* Marks an entry of `volumes` that stands for a VOLUME. No file can have such a key. */
#define FROM_IMAGE "from image"

/* ---- Pod volumes */

/* Names can collide, as with a volume "data" and a tmpfs at /data. */
void volumes_declare(struct service *service, const char *wanted, const char *type,
                     json_t *settings, char ret_name[static NAME_BYTES_MAX])
{
    json_t *volumes = list_at(service->pod, "volumes");
    convert_name(ret_name, "%s", wanted);
    for (size_t number = json_array_size(volumes);; number++) {
        const json_t *other = field_find(volumes, "name", ret_name);
        if (other == NULL && ret_name[0] != '\0')
            break;
        if (!string_equal(type, "emptyDir") && json_equal(json_object_get(other, type), settings))
            return;
        convert_name(ret_name, "%s-%zu", wanted, number);
    }
    push(volumes, json_pack("{s:s, s:O}", "name", ret_name, type, settings));
}

static void add_seed(struct service *service, const char *name)
{
    const char *listed =
        json_text(json_object_get(service->pod_annotations, MODEL_ANNOTATION_SEED_VOLUMES));
    json_auto_t *names = split_text(listed, ",");
    if (!json_list_has(names, name))
        put(service->pod_annotations, MODEL_ANNOTATION_SEED_VOLUMES,
            json_sprintf("%s%s%s", listed, listed[0] != '\0' ? "," : "", name));
}

void volumes_add(struct service *service, const char *name, const char *type, json_t *settings,
                 const struct mount *mount)
{
    char unique[NAME_BYTES_MAX];
    json_t *mounts = list_at(service->container, "volumeMounts");
    if (json_array_size(mounts) == MOUNTS_MAX) {
        source_error(service->source, SERVICE_PATH(service->result->name),
                     "a service can have at most %d mounts", MOUNTS_MAX);
        json_decref(settings);
        return;
    }
    volumes_declare(service, name, type, settings, unique);
    json_decref(settings);
    bool has_subpath = mount->subpath != NULL && mount->subpath[0] != '\0';
    push(mounts,
         json_pack("{s:s, s:s, s:s*, s:s*, s:o*}", "name", unique, "mountPath", mount->target,
                   "subPath", has_subpath ? mount->subpath : NULL, "mountPropagation",
                   mount->propagation, "readOnly", mount->read_only ? json_true() : NULL));
    if (mount->is_seeded && !has_subpath)
        add_seed(service, unique);
}

/* Returns a volume's size as a new quantity. Both "10Gi" and Compose's "10g" are valid. */
static json_t *claim_size(struct compose_source *source, json_t *size,
                          const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "x-shoal"), "size");
    uint64_t size_bytes = 0;
    if (size == NULL)
        return json_string(CLAIM_SIZE);
    if (model_quantity_parse_whole(json_text(size), &size_bytes) == MODEL_QUANTITY_OK &&
        size_bytes > 0)
        return json_incref(size);
    json_t *bytes = scalar_convert(source, SPEC_BYTES, size, at),
           *quantity = convert_quantity(bytes);
    if (bytes != NULL && quantity == NULL)
        source_error(source, at, "must be a positive size, such as 10Gi");
    json_decref(bytes);
    return quantity != NULL ? quantity : json_string(CLAIM_SIZE);
}

json_t *volumes_node_directory(const struct conversion *conversion, const char *name)
{
    return json_sprintf(HOST_DIRECTORY "/%s/%s", conversion->project->name, name);
}

void volumes_add_storage(struct service *service, struct manifest claim, json_t *size,
                         const struct mount *mount, const struct model_path *path)
{
    service->writes_data = service->writes_data || !mount->read_only;
    if (service->kind == SERVICE_DAEMON_SET) {
        struct mount unseeded = *mount;
        unseeded.is_seeded = false;
        source_note(service->source, path, "each node has its own copy, which starts empty");
        volumes_add(service, claim.name, "hostPath",
                    json_pack("{s:o, s:s}", "path",
                              volumes_node_directory(service->conversion, claim.name), "type",
                              "DirectoryOrCreate"),
                    &unseeded);
        return;
    }
    const char *name = claim.name;
    if (claim.origin != NULL) {
        claim.kind = "PersistentVolumeClaim";
        name = naming_object(service->conversion, claim.kind, claim.name);
        claim.body =
            json_pack("{s:{s:[s], s:{s:{s:o}}}}", "spec", "accessModes", "ReadWriteOnce",
                      "resources", "requests", "storage", claim_size(service->source, size, path));
        (void)convert_emit(service->conversion, &claim, path);
    }
    volumes_add(service, claim.name, "persistentVolumeClaim", json_pack("{s:s}", "claimName", name),
                mount);
}

/* ---- Tmpfs */

static void mount_memory(struct service *service, const json_t *size, const struct mount *mount)
{
    volumes_add(service, mount->target, "emptyDir",
                json_pack("{s:s, s:o*}", "medium", "Memory", "sizeLimit", convert_quantity(size)),
                &(struct mount){.target = mount->target, .read_only = mount->read_only});
}

/* Mounts a tmpfs with mount(8) options such as "size=64m,mode=1777". */
static void mount_tmpfs(struct service *service, const char *options, const struct mount *mount,
                        const struct model_path *path)
{
    static const char *const usual[] = {"", "rw", "exec", "mode=1777", "mode=777", NULL};
    json_auto_t *list = split_text(options, ","), *size = NULL;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *option = text_at(list, i), *equals = strchr(option, '=');
        if (equals != NULL && string_has_prefix(option, "size=") && size == NULL) {
            json_auto_t *text = json_string(equals + 1);
            size = scalar_convert(service->source, SPEC_BYTES, text, path);
        } else if (!string_in_list(option, usual)) {
            source_note(service->source, path, "the option '%.40s' is ignored", option);
        }
    }
    mount_memory(service, size, mount);
}

void volumes_tmpfs(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_auto_t *parts = split_text(text_at(value, i), ":");
        mount_tmpfs(service, text_at(parts, 1), &(struct mount){.target = text_at(parts, 0)},
                    MODEL_PATH_INDEX(path, i));
    }
}

void volumes_shared_memory(struct service *service, json_t *value, const struct model_path *path)
{
    mount_memory(service, value, &(struct mount){.target = "/dev/shm"});
}

/* ---- Named and anonymous volumes */

/* Converts the options of Docker's "local" driver, which are the arguments of mount(8). */
static void mount_device(struct service *service, const char *name, const json_t *options,
                         struct mount mount, const struct model_path *path)
{
    const char *type = field_text(options, "type"), *device = field_text(options, "device");
    const char *address = strstr(field_text(options, "o"), "addr=");
    json_auto_t *flags = split_text(field_text(options, "o"), ",");
    mount.is_seeded = false;
    mount.read_only = mount.read_only || json_list_has(flags, "ro");
    if (string_has_prefix(type, "nfs") && address != NULL) {
        address += strlen("addr=");
        volumes_add(service, name, "nfs",
                    json_pack("{s:s%, s:s}", "server", address, strcspn(address, ","), "path",
                              device + (device[0] == ':')),
                    &mount);
        service->writes_data = service->writes_data || !mount.read_only;
    } else if (json_list_has(flags, "bind") || json_list_has(flags, "rbind")) {
        binds_mount_host(service, device, "Directory", &mount, path);
    } else if (string_equal(type, "tmpfs")) {
        mount_tmpfs(service, field_text(options, "o"), &mount, path);
    } else {
        source_error(service->source, path,
                     "these driver_opts are not supported: use type nfs with addr=, or mount the "
                     "file system on the nodes and bind that directory");
    }
}

/* Returns the new annotations of the PVC of a named volume. */
static json_t *annotations_of(const struct service *service, const char *key, const json_t *volume,
                              const struct model_path *path)
{
    const json_t *extension = json_object_get(volume, "x-shoal");
    const char *given = convert_given_name(service->conversion, volume, key);
    json_t *annotations = json_object();
    convert_labels(service->source, json_object_get(volume, "labels"), path, annotations);
    if (given != NULL)
        put(annotations, COMPOSE_ANNOTATION_VOLUME_NAME, json_string(given));
    if (has_key(extension, "replicas"))
        put(annotations, MODEL_VOLUME_REPLICAS,
            json_sprintf("%lld", (long long)field_number(extension, "replicas", 0)));
    put(annotations, MODEL_VOLUME_REPLICATION_INTERVAL,
        json_incref(json_object_get(extension, "replication_interval")));
    put(annotations, MODEL_VOLUME_FAILOVER, json_incref(json_object_get(extension, "failover")));
    if (has_key(extension, "failover_seconds"))
        put(annotations, MODEL_VOLUME_FAILOVER_SECONDS,
            json_sprintf("%lld", (long long)field_number(extension, "failover_seconds", 0)));
    return annotations;
}

static void mount_named(struct service *service, const char *key, const struct mount *mount)
{
    const struct model_path *path = SECTION_PATH("volumes", key);
    char name[NAME_BYTES_MAX];
    const json_t *volume = convert_resource(service->conversion, "volumes", key, name);
    const json_t *extension = json_object_get(volume, "x-shoal");
    bool has_device = field_at(volume, "driver_opts.device") != NULL;
    bool is_source = text_is(volume, "driver", SOURCE_DRIVER);
    if (extension != NULL && (is_source || has_device || has_key(volume, "external") ||
                              service->kind == SERVICE_DAEMON_SET))
        source_error(service->source, MODEL_PATH_KEY(path, "x-shoal"),
                     "applies only to a volume that becomes a new PVC");
    if (is_source) {
        serving_mount_source(service, json_object_get(volume, "driver_opts"), *mount);
        return;
    }
    if (has_device) {
        mount_device(service, name, json_object_get(volume, "driver_opts"), *mount, path);
        return;
    }
    if (has_key(volume, "driver_opts") ||
        (has_key(volume, "driver") && !text_is(volume, "driver", "local")))
        source_note(service->source, path,
                    "the driver and its options are ignored: this becomes a new, local volume");
    json_auto_t *annotations = annotations_of(service, key, volume, path);
    const char *foreign = service->kind != SERVICE_DAEMON_SET
                              ? naming_foreign_claim(service->conversion, key, name)
                              : NULL;
    volumes_add_storage(service,
                        (struct manifest){.name = foreign != NULL ? foreign : name,
                                          .origin = foreign != NULL ? NULL : key,
                                          .annotations = annotations},
                        json_object_get(extension, "size"), mount, path);
}

/* As in Compose, each replica has its own, and the data survives when the container is replaced. */
static void mount_anonymous(struct service *service, const char *owner, bool is_from_image,
                            const struct mount *mount, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    if (replicas_of(json_object_get(service->conversion->services, owner)) > 1) {
        volumes_add(service, mount->target, "emptyDir", json_object(), mount);
        source_note(service->source, path,
                    "each replica has its own %s, which is deleted with its pod, as in Swarm; use "
                    "a named volume for data",
                    mount->target);
        return;
    }
    /* The user cannot rename the volume of an image, so its name avoids those such as "db-data". */
    json_auto_t *origin =
        json_sprintf("%s%s%s", owner, is_from_image ? " image" : "", mount->target);
    json_auto_t *annotations = json_object();
    if (is_from_image)
        put(annotations, COMPOSE_ANNOTATION_IMAGE_VOLUME,
            json_sprintf("%s:%s", owner, mount->target));
    convert_name(name, "%s", json_text(origin));
    if (string_equal(owner, service->result->name))
        push(service->result->anonymous_claims,
             json_string(naming_object(service->conversion, "PersistentVolumeClaim", name)));
    volumes_add_storage(
        service,
        (struct manifest){.name = name, .origin = json_text(origin), .annotations = annotations},
        NULL, mount, path);
}

/* ---- Entries */

/* Converts an entry of the `volumes` of the service `owner`. */
static void mount_entry(struct service *service, const char *owner, json_t *entry, bool read_only,
                        const struct model_path *path)
{
    const char *type = field_text(entry, "type"), *from = field_text(entry, "source");
    struct mount mount = {.target = field_text(entry, "target"),
                          .read_only = read_only || has_key(entry, "read_only")};
    if (STRING_IS_ONE_OF(type, "volume", "bind"))
        put(map_at(service->conversion->mounts, service->result->name), mount.target,
            json_pack("{s:s, s:O, s:b}", "owner", owner, "entry", entry, "read_only", read_only));
    if (string_equal(type, "volume")) {
        mount.subpath = field_text(entry, "volume.subpath");
        mount.is_seeded = !field_true(entry, "volume.nocopy");
        if (from[0] != '\0')
            mount_named(service, from, &mount);
        else
            mount_anonymous(service, owner, has_key(entry, FROM_IMAGE), &mount, path);
    } else if (string_equal(type, "bind")) {
        binds_mount(service, entry, mount, path);
    } else if (string_equal(type, "tmpfs")) {
        mount_memory(service, field_at(entry, "tmpfs.size"), &mount);
    } else if (string_equal(type, "image")) {
        mount.subpath = field_text(entry, "image.subpath");
        volumes_add(service, mount.target, "image", json_pack("{s:s}", "reference", from), &mount);
    } else {
        source_error(service->source, path, "the type %s is not supported", type);
    }
}

void volumes_mount(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value) && source_charge(service->source, 0); i++)
        mount_entry(service, service->result->name, json_array_get(value, i), false,
                    MODEL_PATH_INDEX(path, i));
}

/* Converts "SERVICE" and "SERVICE:ro". Those services were converted earlier, as dependencies. The
 * service's own mounts take precedence. */
void volumes_inherit(struct service *service, json_t *value, const struct model_path *path)
{
    json_t *all = service->conversion->mounts;
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_auto_t *parts = split_text(text_at(value, i), ":");
        if (string_has_prefix(text_at(value, i), "container:"))
            source_error(service->source, MODEL_PATH_INDEX(path, i),
                         "must be a service; list the container's volumes instead");
        JSON_OBJECT_FOREACH (target, item, json_object_get(all, text_at(parts, 0))) {
            if (!has_key(json_object_get(all, service->result->name), target))
                mount_entry(service, field_text(item, "owner"), json_object_get(item, "entry"),
                            field_true(item, "read_only") || string_equal(text_at(parts, 1), "ro"),
                            MODEL_PATH_INDEX(path, i));
        }
    }
}

/* ---- The VOLUMEs of the image */

/* Returns true for a path that never holds persistent data. A PVC for such a path would tie the
 * service to a node for no benefit. */
static bool is_transient(const char *path)
{
    static const char *const trees[] = {"/dev", "/proc", "/sys", NULL};
    static const char *const directories[] = {"/", "/tmp", "/run", "/run/lock", "/var/run", NULL};
    for (const char *const *tree = trees; *tree != NULL; tree++)
        if (path_is_within(path, *tree))
            return true;
    return string_in_list(path, directories);
}

/* Docker would hide a part of a volume that is mounted above the VOLUME. Here that volume keeps the
 * data, as it always has. */
bool volumes_lack(const json_t *pod, const char *path)
{
    json_auto_t *simple = path_simplify(path);
    const json_t *container = json_array_get(json_object_get(pod, "containers"), 0);
    if (path[0] != '/' || is_transient(json_text(simple)))
        return false;
    JSON_ARRAY_FOREACH (mount, json_object_get(container, "volumeMounts")) {
        json_auto_t *target = path_simplify(field_text(mount, "mountPath"));
        const json_t *volume =
            field_find(json_object_get(pod, "volumes"), "name", field_text(mount, "name"));
        const bool keeps_data = !field_true(mount, "readOnly") && !has_key(volume, "emptyDir");
        if (json_equal(target, simple) ||
            (keeps_data && path_is_within(json_text(simple), json_text(target))))
            return false;
    }
    return true;
}

/* A global service gets none, because only a hostPath could keep its data. */
void volumes_add_from_image(struct service *service)
{
    const char *name = service->result->name;
    JSON_ARRAY_FOREACH (path, json_object_get(service->conversion->image_volumes, name)) {
        json_auto_t *entry = json_pack("{s:s, s:o, s:b}", "type", "volume", "target",
                                       path_simplify(json_text(path)), FROM_IMAGE, true);
        if (service->kind != SERVICE_DAEMON_SET && volumes_lack(service->pod, json_text(path)))
            mount_entry(service, name, entry, false, SERVICE_PATH(name));
    }
}
