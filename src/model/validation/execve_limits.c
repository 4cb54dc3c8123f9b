/* Checks that a pod's arguments and environment fit the limits of execve(2). Builds them with the
 * node's own code, assuming the maximum length for values that are known only at run time. */
#include <stdint.h>
#include <string.h>

#include "model/pod/command_and_env.h"
#include "src/model/validation/checker.h"

#define IP_CHARS_MAX  45 /* INET6_ADDRSTRLEN without the NUL. */
#define UID_CHARS_MAX 36

static void report(struct model_checker *checker, const struct model_path *container,
                   const struct model_process_fault *fault, const struct error *error)
{
    const struct model_path *field = MODEL_PATH_KEY(container, fault->field);
    enum model_reason reason =
        error->code == ERROR_LIMIT ? MODEL_REASON_TOO_LONG : MODEL_REASON_REQUIRED;
    model_check_report(checker,
                       fault->index == SIZE_MAX ? field : MODEL_PATH_INDEX(field, fault->index),
                       reason, "%s", error->message);
}

/* Adds the size of each container's arguments and environment to the checker's total. Stops at the
 * first error. */
static void check_list(struct model_checker *checker, const struct model_pod *pod,
                       struct kube_container_list containers, const struct model_pod_facts *facts,
                       const struct model_path *path)
{
    static const struct model_process_image no_image = {.env = {.count = 0}};
    for (size_t i = 0; i < containers.count && checker->process_bytes <= POD_PROCESSES_BYTES_MAX;
         i++) {
        struct arena arena;
        struct error error = ERROR_INIT;
        struct model_process process;
        struct model_process_fault fault;
        arena_init(&arena, MODEL_PROCESS_ARENA_BYTES);
        int built = model_process_build(pod, containers.items[i], &no_image, facts, &arena,
                                        &process, &fault, &error);
        /* An empty program name causes only a warning. The container fails when it starts, as with
         * any missing program. */
        if (built == 0 && process.argv_count > 0 && process.argv[0][0] == '\0' &&
            containers.items[i]->command.count > 0)
            model_check_warn(
                checker, MODEL_PATH_INDEX(MODEL_PATH_KEY(MODEL_PATH_INDEX(path, i), "command"), 0),
                "is empty, so the container cannot start");
        arena_fini(&arena);
        if (built < 0) {
            report(checker, MODEL_PATH_INDEX(path, i), &fault, &error);
            return;
        }
        checker->process_bytes += process.size_bytes;
    }
}

void model_check_processes(struct model_checker *checker, const struct model_object *object)
{
    struct model_path parts[MODEL_POD_KEYS_MAX + 2];
    const struct model_kind_info *info = model_kind_info(object->key.kind);
    const struct model_path *pod_spec = model_check_pod_path(info, parts);
    const struct bytes canonical = {.data = (const uint8_t *)object->canonical,
                                    .size_bytes = object->size_bytes};
    char longest[MODEL_NAME_CHARS_MAX + 1];
    memset(longest, 'x', sizeof(longest) - 1);
    longest[sizeof(longest) - 1] = '\0';
    const struct model_pod_facts facts = {
        .pod_name = longest,
        .pod_uid = longest + MODEL_NAME_CHARS_MAX - UID_CHARS_MAX,
        .node_name = longest,
        .host_ip = longest + MODEL_NAME_CHARS_MAX - IP_CHARS_MAX,
        .pod_ip = longest + MODEL_NAME_CHARS_MAX - IP_CHARS_MAX,
        .cpu_milli = UINT64_MAX / 2,
        .memory_bytes = UINT64_MAX / 2,
        .ephemeral_bytes = UINT64_MAX / 2,
    };
    struct model_pod pod;
    struct error error = ERROR_INIT;
    if (model_pod_decode(canonical, &pod, &error) < 0) {
        model_check_report(checker, pod_spec, MODEL_REASON_INVALID, "%s", error.message);
        return;
    }
    check_list(checker, &pod, pod.fields.init_containers, &facts,
               MODEL_PATH_KEY(pod_spec, "initContainers"));
    check_list(checker, &pod, pod.fields.containers, &facts,
               MODEL_PATH_KEY(pod_spec, "containers"));
    if (checker->process_bytes > POD_PROCESSES_BYTES_MAX)
        model_check_report(checker, MODEL_PATH_KEY(pod_spec, "containers"), MODEL_REASON_TOO_LONG,
                           "arguments and environment variables of all containers exceed %zu bytes "
                           "after $(NAME) expansion",
                           POD_PROCESSES_BYTES_MAX);
    model_pod_fini(&pod);
}
