/* Checks that a pod's arguments and environment fit the limits of execve(2). It runs the same code
 * as the node, with the longest possible runtime values. */
#include <stdint.h>
#include <string.h>

#include "base/memory.h"
#include "check.h"
#include "spec/pod.h"
#include "spec/process.h"

#define IP_CHARS_MAX  45 /* INET6_ADDRSTRLEN without the NUL. */
#define UID_CHARS_MAX 36

static void report(struct spec_checker *checker, const struct spec_path *container,
                   const struct spec_process_fault *fault, const struct error *error)
{
    const struct spec_path *field = SPEC_PATH_KEY(container, fault->field);
    enum spec_reason reason =
        error->code == ERROR_LIMIT ? SPEC_REASON_TOO_LONG : SPEC_REASON_REQUIRED;
    spec_check_report(checker,
                      fault->index == SIZE_MAX ? field : SPEC_PATH_INDEX(field, fault->index),
                      reason, "%s", error->message);
}

/* Adds the size of the containers' processes to the checker's total, up to the first error. */
static void check_list(struct spec_checker *checker, const struct spec_pod *pod,
                       const struct spec_container *containers, size_t count,
                       const struct spec_pod_facts *facts, const struct spec_path *path)
{
    static const struct spec_process_image no_image = {.env = {.count = 0}};
    for (size_t i = 0; i < count && checker->process_bytes <= POD_PROCESSES_BYTES_MAX; i++) {
        struct arena arena;
        struct error error = ERROR_INIT;
        struct spec_process process;
        struct spec_process_fault fault;
        arena_init(&arena, SPEC_PROCESS_ARENA_BYTES);
        int built = spec_process_build(pod, &containers[i], &no_image, facts, &arena, &process,
                                       &fault, &error);
        /* Only a warning, like any missing program: the container fails when it starts. */
        if (built == 0 && process.argv_count > 0 && process.argv[0][0] == '\0' &&
            containers[i].command.count > 0)
            spec_check_warn(checker,
                            SPEC_PATH_INDEX(SPEC_PATH_KEY(SPEC_PATH_INDEX(path, i), "command"), 0),
                            "is empty, so the container cannot start");
        arena_fini(&arena);
        if (built < 0) {
            report(checker, SPEC_PATH_INDEX(path, i), &fault, &error);
            return;
        }
        checker->process_bytes += process.size_bytes;
    }
}

void spec_check_processes(struct spec_checker *checker, const struct spec_object *object)
{
    struct spec_path parts[SPEC_POD_KEYS_MAX + 2];
    const struct spec_kind_info *info = spec_kind_info(object->key.kind);
    const struct spec_path *pod_spec = spec_check_pod_path(info, parts);
    const struct bytes canonical = {.data = (const uint8_t *)object->canonical,
                                    .size_bytes = object->size_bytes};
    char longest[SPEC_NAME_CHARS_MAX + 1];
    memset(longest, 'x', sizeof(longest) - 1);
    longest[sizeof(longest) - 1] = '\0';
    const struct spec_pod_facts facts = {
        .pod_name = longest,
        .pod_uid = longest + SPEC_NAME_CHARS_MAX - UID_CHARS_MAX,
        .node_name = longest,
        .host_ip = longest + SPEC_NAME_CHARS_MAX - IP_CHARS_MAX,
        .pod_ip = longest + SPEC_NAME_CHARS_MAX - IP_CHARS_MAX,
        .cpu_milli = UINT64_MAX / 2,
        .memory_bytes = UINT64_MAX / 2,
        .ephemeral_bytes = UINT64_MAX / 2,
    };
    struct spec_pod pod;
    struct error error = ERROR_INIT;
    if (spec_pod_decode(canonical, &pod, &error) < 0) {
        spec_check_report(checker, pod_spec, SPEC_REASON_INVALID, "%s", error.message);
        return;
    }
    check_list(checker, &pod, pod.init_containers, pod.init_containers_count, &facts,
               SPEC_PATH_KEY(pod_spec, "initContainers"));
    check_list(checker, &pod, pod.containers, pod.containers_count, &facts,
               SPEC_PATH_KEY(pod_spec, "containers"));
    if (checker->process_bytes > POD_PROCESSES_BYTES_MAX)
        spec_check_report(checker, SPEC_PATH_KEY(pod_spec, "containers"), SPEC_REASON_TOO_LONG,
                          "arguments and environment variables of all containers exceed %zu bytes "
                          "after $(NAME) expansion",
                          POD_PROCESSES_BYTES_MAX);
    spec_pod_fini(&pod);
}
