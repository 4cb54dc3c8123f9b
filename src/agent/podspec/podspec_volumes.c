/* Translates a pod's volumes into the runtime's description of them. */
#include "base/json_text.h"
#include "csi/csi.h"
#include "image/tree.h"
#include "model/encoding/json_field.h"
#include "model/pod/seed_volumes.h"
#include "model/pod/volume_type.h"
#include "src/agent/pods/secret_dir.h"
#include "src/agent/podspec/podspec.h"
#include "volume/volume.h"

/* The inputs for translating one volume for the runtime. */
struct volume_context {
    struct podspec *podspec;
    const struct podspec_place *place;
    const struct model_volume *volume;
    const struct image *image; /* NULL unless it is an image or source volume of a new pod. */
};

static void build_empty_dir(const struct volume_context *context, struct runtime_volume *built)
{
    built->kind = context->volume->memory ? RUNTIME_VOLUME_MEMORY : RUNTIME_VOLUME_EMPTY_DIR;
    built->size_limit_bytes = context->volume->size_limit_bytes;
    if (context->volume->has_huge_pages) {
        built->kind = RUNTIME_VOLUME_HUGE_PAGES;
        built->page_bytes = context->volume->page_bytes;
    }
}

static void build_host_path(const struct volume_context *context, struct runtime_volume *built)
{
    static const enum runtime_host_path_kind kinds[] = {
        [KUBE_HOST_PATH_TYPE_UNSET] = RUNTIME_HOST_PATH_ANY,
        [KUBE_HOST_PATH_TYPE_DIRECTORY_OR_CREATE] = RUNTIME_HOST_PATH_DIRECTORY_OR_CREATE,
        [KUBE_HOST_PATH_TYPE_DIRECTORY] = RUNTIME_HOST_PATH_DIRECTORY,
        [KUBE_HOST_PATH_TYPE_FILE_OR_CREATE] = RUNTIME_HOST_PATH_FILE_OR_CREATE,
        [KUBE_HOST_PATH_TYPE_FILE] = RUNTIME_HOST_PATH_FILE,
        [KUBE_HOST_PATH_TYPE_SOCKET] = RUNTIME_HOST_PATH_SOCKET,
        [KUBE_HOST_PATH_TYPE_CHAR_DEVICE] = RUNTIME_HOST_PATH_CHAR_DEVICE,
        [KUBE_HOST_PATH_TYPE_BLOCK_DEVICE] = RUNTIME_HOST_PATH_BLOCK_DEVICE,
    };
    built->kind = RUNTIME_VOLUME_HOST_PATH;
    built->host_path = context->volume->host_path;
    built->host_path_kind = kinds[context->volume->host_path_type];
}

/* config_volumes.c writes the files, updates them and removes them. */
static void build_files(const struct volume_context *context, struct runtime_volume *built)
{
    const bool secret = context->volume->secret;
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/%s/%s/%s", secret ? context->place->run_dir : context->place->data_dir,
               secret ? SECRET_DIR_NAME : PODSPEC_CONFIGS_NAME, context->podspec->id, built->name);
    built->kind = RUNTIME_VOLUME_HOST_PATH;
    built->host_path =
        (const char *)arena_copy(&context->podspec->arena, path.data, path.size_bytes).data;
    built->host_path_kind = RUNTIME_HOST_PATH_DIRECTORY;
    built->has_node_ids = secret;
    built->is_generated = true;
}

bool podspec_remote(const struct podspec *podspec, const struct model_volume *volume,
                    struct runtime_remote *ret_remote)
{
    const json_t *data =
        volume->kind == MODEL_VOLUME_CLAIM ? json_object_get(podspec->claims, volume->claim) : NULL;
    if (volume->kind == MODEL_VOLUME_REMOTE)
        *ret_remote = (struct runtime_remote){.type = volume->type->name,
                                              .server = volume->server,
                                              .path = volume->path,
                                              .options = volume->read_only ? "ro" : "rw"};
    else if (json_is_object(data))
        *ret_remote = (struct runtime_remote){.type = field_text(data, "type"),
                                              .server = field_text(data, "server"),
                                              .path = field_text(data, "path"),
                                              .options = field_text(data, "options")};
    else
        return false;
    const json_t *address = json_object_get(podspec->servers, ret_remote->server);
    ret_remote->address = address != NULL ? json_text(address) : NULL;
    return true;
}

/* The driver has mounted the volume under `name` (pods/csi_volumes.h). */
static void build_external(struct podspec *podspec, const char *name, struct runtime_volume *built)
{
    buf_auto_t path = BUF_INIT;
    csi_target_path(CSI_KUBELET_DIR, podspec->facts.pod_uid, name, &path);
    built->kind = RUNTIME_VOLUME_HOST_PATH;
    built->host_path = (const char *)arena_copy(&podspec->arena, path.data, path.size_bytes).data;
    built->is_external = true;
}

static void build_csi(const struct volume_context *context, struct runtime_volume *built)
{
    build_external(context->podspec, context->volume->name, built);
}

/* Serves claims too, because a claim's PersistentVolume may be remote. */
static void build_persistent(const struct volume_context *context, struct runtime_volume *built)
{
    const json_t *external =
        json_object_get(context->podspec->external_claims, context->volume->claim);
    if (external != NULL) {
        build_external(context->podspec, json_text(external), built);
        return;
    }
    if (podspec_remote(context->podspec, context->volume, &built->remote)) {
        built->kind = RUNTIME_VOLUME_REMOTE;
        return;
    }
    built->kind = RUNTIME_VOLUME_HOST_PATH;
    built->host_path = json_text(json_object_get(context->podspec->claims, context->volume->claim));
    built->host_path_kind = RUNTIME_HOST_PATH_DIRECTORY;
    built->persistent = true;
}

/* An ephemeral container has no `image`, because it uses the running pod's volume. */
static void build_image(const struct volume_context *context, struct runtime_volume *built)
{
    const struct image *image = context->image;
    built->kind = RUNTIME_VOLUME_IMAGE;
    built->layers = image != NULL ? (const char *const *)image->lowerdirs.items : NULL;
    built->layers_count = image != NULL ? image->lowerdirs.count : 0;
}

/* The files are in one directory of the only layer of the copy's image. */
static void build_source(const struct volume_context *context, struct runtime_volume *built)
{
    buf_auto_t path = BUF_INIT;
    built->kind = RUNTIME_VOLUME_IMAGE;
    if (context->image == NULL)
        return;
    const char **layers = arena_alloc(&context->podspec->arena, 1, sizeof(*layers));
    buf_printf(&path, "%s/" IMAGE_TREE_DIRECTORY, context->image->lowerdirs.items[0]);
    layers[0] = (const char *)arena_copy(&context->podspec->arena, path.data, path.size_bytes).data;
    built->layers = layers;
    built->layers_count = 1;
}

/* Translates each kind of volume into one that the runtime has a driver for. */
static void (*const volume_builders[MODEL_VOLUME_KINDS_COUNT])(const struct volume_context *context,
                                                               struct runtime_volume *built) = {
    [MODEL_VOLUME_EMPTY_DIR] = build_empty_dir, [MODEL_VOLUME_HOST_PATH] = build_host_path,
    [MODEL_VOLUME_FILES] = build_files,         [MODEL_VOLUME_CLAIM] = build_persistent,
    [MODEL_VOLUME_REMOTE] = build_persistent,   [MODEL_VOLUME_IMAGE] = build_image,
    [MODEL_VOLUME_SOURCE] = build_source,       [MODEL_VOLUME_CSI] = build_csi,
};

/* The directory of a static PersistentVolume is a host path, which is never seeded. */
static bool can_be_seeded(const struct runtime_volume *volume, const char *data_dir)
{
    return volume->kind == RUNTIME_VOLUME_EMPTY_DIR ||
           (volume->persistent && volume_is_data_path(data_dir, volume->host_path));
}

int podspec_build_volumes(struct podspec *podspec, const struct podspec_place *place,
                          struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    const char *seeded = model_pairs_get(&spec->annotations, MODEL_ANNOTATION_SEED_VOLUMES);
    struct runtime_volume *volumes =
        arena_alloc(&podspec->arena, spec->volumes_count + 1, sizeof(*volumes));
    for (size_t i = 0; i < spec->volumes_count; i++) {
        const struct model_volume *volume = &spec->volumes[i];
        const struct volume_context context = {podspec, place, volume, podspec->volume_images[i]};
        if (volume->has_unknown_medium)
            return error_set(
                error, ERROR_INVALID,
                "volume %s: the medium of an emptyDir must be Memory, HugePages or empty",
                volume->name);
        if (volume->has_huge_pages && volume->page_bytes == 0)
            return error_set(error, ERROR_INVALID,
                             "volume %s: the medium must match exactly one size of huge pages that "
                             "the pod requests",
                             volume->name);
        volumes[i] = (struct runtime_volume){.name = volume->name};
        volume_builders[volume->kind](&context, &volumes[i]);
        volumes[i].is_seeded = model_seed_volumes_has(seeded, volume->name) &&
                               can_be_seeded(&volumes[i], place->data_dir);
    }
    podspec->pod.volumes = volumes;
    podspec->pod.volumes_count = spec->volumes_count;
    return 0;
}
