/* Mounts the input files of a pipeline step, and prepares the volume for its output. step_outputs.c
 * saves that output. */
#include "src/features/pipelines/agent/step_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/pulls.h"
#include "src/agent/podspec/pod_table.h"
#include "src/features/pipelines/model/pipeline.h"

int step_files_open(struct agent *agent, struct error *error)
{
    char path[PATH_MAX];
    TEXT_FORMAT(path, "%s/" STEP_FILES_DIRECTORY, agent->options->data_dir);
    return mkdir(path, 0700) < 0 && errno != EEXIST ? error_set_errno(error, errno, "%s", path) : 0;
}

/* Decodes the annotation that lists the pod's input and output files. The result is unset if there
 * is none, and NULL if it is invalid. Free it with `kube_free`. */
static const struct kube_step_files *read_wanted(const struct model_pod *spec, struct error *error)
{
    const char *text = model_pairs_get(&spec->annotations, MODEL_ANNOTATION_FILES);
    json_auto_t *json = text != NULL ? json_loads(text, 0, NULL) : NULL;
    const struct kube_step_files *wanted = kube_decode_tree(&kube_step_files_layout, json);
    bool is_valid = wanted->is_set && wanted->invalid_field == NULL &&
                    (!wanted->has_to || podrules_is_label(wanted->to)) &&
                    wanted->from.count <= MODEL_STEPS_MAX;
    KUBE_FOREACH (input, wanted->from)
        is_valid = is_valid && podrules_is_label(input.key) && image_digest_is_valid(input.value);
    if (text == NULL || is_valid)
        return wanted;
    kube_free(wanted);
    error_set(error, ERROR_INVALID,
              "annotation " MODEL_ANNOTATION_FILES
              " is invalid; pipelines set it, so remove it from the pod template");
    return NULL;
}

/* ---- Checking availability */

/* Returns true if the image with these files is stored locally. Only peers can provide it. */
static bool is_available(struct agent *agent, struct agent_pod *pod, const char *name,
                         struct pulls_wait *wait)
{
    struct image_reference reference;
    struct image_known known;
    struct error error = ERROR_INIT;
    struct fetch_request request = {.image = name, .secrets = ""};
    if (image_reference_parse(name, &reference, &error) < 0) {
        TEXT_FORMAT(wait->reason, "InvalidImageName");
        TEXT_COPY(wait->message, error.message);
        return false;
    }
    if (image_store_has(agent->image_store, &reference, &known))
        return true;
    if (loaded_find(agent, &reference, &request.loaded))
        return pulls_join(agent, pod, &request);
    TEXT_FORMAT(wait->reason, "ContainerCreating");
    TEXT_FORMAT(wait->message, "the files of an earlier step (%s) are not known on this node yet",
                name);
    return false;
}

bool step_files_are_available(struct agent *agent, struct agent_pod *pod,
                              const struct model_pod *spec, struct pulls_wait *wait)
{
    struct error error = ERROR_INIT;
    const struct kube_step_files *wanted = read_wanted(spec, &error);
    bool all = true;
    if (wanted == NULL) {
        TEXT_FORMAT(wait->reason, "CreateContainerConfigError");
        TEXT_COPY(wait->message, error.message);
        return false;
    }
    KUBE_FOREACH (input, wanted->from) {
        char name[MODEL_FILES_IMAGE_BYTES_MAX];
        model_files_image(spec->namespace_name, input.value, name);
        all = is_available(agent, pod, name, wait) && all;
    }
    kube_free(wanted);
    return all;
}

/* ---- Volumes */

/* Adds the volume and mounts it in all containers. The mount point is named after `step`, the
 * pipeline step that writes the files. */
static void add_volume(struct podspec *podspec, const struct model_volume *volume, const char *step)
{
    char path[sizeof(MODEL_FILES_PATH) + 1 + MODEL_NAME_CHARS_MAX];
    TEXT_FORMAT(path, MODEL_FILES_PATH "/%s", step);
    podspec_add_volume(podspec, volume, path, false);
}

/* Adds the image's only layer as a volume, mounted directly from the image store. `place` is the
 * pin index to use for the image. */
static int add_from(struct agent *agent, const struct agent_pod *pod, struct podspec *podspec,
                    size_t place, const char *step, const char *digest, struct error *error)
{
    char name[MODEL_FILES_IMAGE_BYTES_MAX], pin[PIN_NAME_BYTES], volume[32];
    struct image *image = NULL;
    model_files_image(podspec->spec.namespace_name, digest, name);
    if (place >= RUNTIME_CONTAINERS_MAX)
        return error_set(error, ERROR_LIMIT,
                         "a pod is limited to %d containers and input steps in total",
                         RUNTIME_CONTAINERS_MAX);
    if (image_store_find(agent->image_store, name, &image, error) < 0)
        return -1;
    pin_name(pod->uid, place, pin);
    TEXT_FORMAT(volume, STEP_FILES_VOLUME "-%zu", place);
    int result = image_store_pin(agent->image_store, pin, image->id, error);
    if (result == 0)
        add_volume(
            podspec,
            &(struct model_volume){.name = podspec_strdup(podspec, volume),
                                   .kind = MODEL_VOLUME_HOST_PATH,
                                   .host_path = podspec_strdup(podspec, image->lowerdirs.items[0]),
                                   .host_path_type = KUBE_HOST_PATH_TYPE_DIRECTORY,
                                   .read_only = true},
            step);
    image_free(image);
    return result;
}

/* Records, before the pod starts, that it will produce output files. */
static int expect_files(const struct agent *agent, const struct agent_pod *pod,
                        const char *namespace_name, struct error *error)
{
    char id[RUNTIME_POD_ID_CHARS + 1], path[PATH_MAX];
    pod_id_format(pod->uid, id);
    TEXT_FORMAT(path, "%s/" STEP_FILES_DIRECTORY "/%s", agent->options->data_dir, id);
    if (mkdir(path, 0700) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "%s", path);
    TEXT_FORMAT(path, "%s/" STEP_FILES_DIRECTORY "/%s/for", agent->options->data_dir, id);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ssize_t size_bytes = (ssize_t)strlen(namespace_name);
    bool written = fd >= 0 && write(fd, namespace_name, (size_t)size_bytes) == size_bytes;
    int result = written ? 0 : error_set_errno(error, errno, "%s", path);
    if (fd >= 0)
        close(fd);
    return result;
}

int step_files_add(struct agent *agent, const struct agent_pod *pod, struct podspec *podspec,
                   struct error *error)
{
    const struct kube_step_files *wanted = read_wanted(&podspec->spec, error);
    if (wanted == NULL)
        return -1;
    int result = 0;
    size_t place = podspec->images_count;
    KUBE_FOREACH (input, wanted->from)
        if (result == 0)
            result = add_from(agent, pod, podspec, place++, input.key, input.value, error);
    if (result == 0 && wanted->has_to)
        result = expect_files(agent, pod, podspec->spec.namespace_name, error);
    if (result == 0 && wanted->has_to)
        add_volume(podspec,
                   &(struct model_volume){.name = STEP_FILES_VOLUME,
                                          .size_limit_bytes = MODEL_FILES_BYTES_MAX},
                   wanted->to);
    kube_free(wanted);
    return result;
}
