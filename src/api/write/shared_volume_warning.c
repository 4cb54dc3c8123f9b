#include "shared_volume_warning.h"

#include <string.h>

#include "kinds/kinds.h"
#include "model/decode/pod.h"
#include "model/decode/workload.h"
#include "model/object/volume.h"

static bool is_written_by(const struct model_container *containers, size_t count, size_t volume)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < containers[i].mounts_count; k++)
            if (containers[i].mounts[k].volume == volume && !containers[i].mounts[k].read_only)
                return true;
    return false;
}

static bool is_written(const struct model_pod *pod, size_t volume)
{
    return !pod->volumes[volume].read_only &&
           (is_written_by(pod->containers, pod->containers_count, volume) ||
            is_written_by(pod->init_containers, pod->init_containers_count, volume));
}

/* Returns false for devices, sockets and system directories, which hold no pod data. */
static bool is_host_data(const struct model_volume *volume)
{
    static const char *const trees[] = {"/dev",     "/proc",    "/sys", "/run",
                                        "/var/run", "/var/log", "/etc"};
    for (size_t i = 0; i < sizeof(trees) / sizeof(trees[0]); i++) {
        size_t length = strlen(trees[i]);
        if (strncmp(volume->host_path, trees[i], length) == 0 &&
            (volume->host_path[length] == '/' || volume->host_path[length] == '\0'))
            return false;
    }
    return volume->host_path_type != MODEL_HOST_PATH_SOCKET &&
           volume->host_path_type != MODEL_HOST_PATH_CHAR_DEVICE;
}

/* Returns the PVC's access modes, or 0 if it does not exist yet. */
static model_access_modes_t modes_of(struct api *api, const char *namespace_name, const char *name)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object pvc;
    return model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, namespace_name, name) &&
                   core_object(api->host.core, model_key_format(&key, text), &pvc)
               ? model_claim_modes(pvc.body)
               : 0;
}

/* Describes the risk that a rolling update poses to the volume. Returns NULL if the volume is meant
 * to be shared: a PVC whose access mode says so, or a directory that several replicas use. */
static const char *danger_of(struct api *api, const struct model_workload *workload,
                             const struct model_volume *volume)
{
    static const char two_writers[] =
        "would run the old and the new pod at once on the writable volume";
    if (volume->kind == MODEL_VOLUME_CLAIM) {
        model_access_modes_t modes = modes_of(api, workload->namespace_name, volume->claim);
        if ((modes & MODEL_ACCESS_ONCE_POD) != 0)
            return "cannot finish, because the new pod waits for the old one to release the "
                   "ReadWriteOncePod volume";
        return (modes & MODEL_ACCESS_MANY) == 0 ? two_writers : NULL;
    }
    bool is_directory = volume->kind == MODEL_VOLUME_NFS ||
                        (volume->kind == MODEL_VOLUME_HOST_PATH && is_host_data(volume));
    return is_directory && workload->replicas <= 1 ? two_writers : NULL;
}

static bool surges(const struct model_workload *workload)
{
    uint32_t surge = 0, unavailable = 0;
    if (api_kind(model_kind_info(workload->kind))->no_surge_setting != NULL)
        model_strategy_resolve(&workload->strategy, workload->replicas > 0 ? workload->replicas : 1,
                               &surge, &unavailable);
    return surge > 0;
}

static void warn_of_first(struct api_connection *connection, const struct model_workload *workload,
                          const struct model_pod *pod)
{
    for (size_t i = 0; i < pod->volumes_count; i++) {
        const char *danger =
            is_written(pod, i) ? danger_of(connection->api, workload, &pod->volumes[i]) : NULL;
        if (danger == NULL)
            continue;
        struct buf text = BUF_INIT;
        buf_printf(&text, "a rolling update of %s %s \"%s\"; set %s, or mount it read-only",
                   workload->name, danger, pod->volumes[i].name,
                   api_kind(model_kind_info(workload->kind))->no_surge_setting);
        respond_warning(connection, buf_text(&text));
        buf_fini(&text);
        return;
    }
}

void writers_warn(struct api_connection *connection, struct bytes workload)
{
    struct model_workload spec = {.memory = NULL};
    struct model_pod pod = {.volumes = NULL};
    struct error ignored = ERROR_INIT;
    if (model_workload_decode(workload, &spec, &ignored) == 0 && surges(&spec) &&
        model_pod_decode(workload, &pod, &ignored) == 0)
        warn_of_first(connection, &spec, &pod);
    model_pod_fini(&pod);
    model_workload_fini(&spec);
}
