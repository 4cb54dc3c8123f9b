#include "src/api/write/same_server_guess.h"

#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"

/* A container, and one of its mounts that can write to the PVC. */
struct instance {
    const struct kube_container *container;
    const struct kube_volume_mount *mount;
};

/* Returns true if one path is the other, or a directory above it. "" is above all paths. */
static bool paths_overlap(const char *a, const char *b)
{
    const char *outer = strlen(a) < strlen(b) ? a : b, *inner = outer == a ? b : a;
    const size_t length = strlen(outer);
    return length == 0 ||
           (strncmp(outer, inner, length) == 0 &&
            (outer[length - 1] == '/' || inner[length] == '/' || inner[length] == '\0'));
}

/* Returns "postgres" for "docker.io/library/postgres:16" and for "/usr/bin/postgres". */
static struct bytes short_name_of(const char *text)
{
    const char *slash = strrchr(text, '/'), *name = slash != NULL ? slash + 1 : text;
    return (struct bytes){(const uint8_t *)name, strcspn(name, ":@")};
}

static bool have_same_short_name(const char *a, const char *b)
{
    const struct bytes first = short_name_of(a), second = short_name_of(b);
    return first.size_bytes == second.size_bytes &&
           memcmp(first.data, second.data, first.size_bytes) == 0;
}

/* Returns a word of the container's command and arguments, or NULL after the last one. */
static const char *word_at(const struct kube_container *container, size_t index)
{
    if (index < container->command.count)
        return container->command.items[index];
    index -= container->command.count;
    return index < container->args.count ? container->args.items[index] : NULL;
}

static bool is_interpreter(const char *word)
{
    static const char *const names[] = {"sh",   "ash",  "bash", "python", "python3",
                                        "java", "node", "perl", "php",    "ruby"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (have_same_short_name(word, names[i]))
            return true;
    return false;
}

/* Returns true for the words that images run by default, such as mongod in the image mongo. */
static bool is_default_program(const char *word, const char *image)
{
    const struct bytes name = short_name_of(image);
    const char *program = (const char *)short_name_of(word).data;
    if (strncmp(program, (const char *)name.data, name.size_bytes) != 0)
        return strstr(program, "entrypoint") != NULL;
    const char *suffix = program + name.size_bytes;
    return !is_interpreter(word) && (suffix[0] == '\0' || STRING_IS_ONE_OF(suffix, "d", "-server"));
}

static size_t skip_default_program(const struct kube_container *container)
{
    size_t index = 0;
    while (word_at(container, index) != NULL &&
           is_default_program(word_at(container, index), container->image))
        index++;
    return index;
}

/* Compares the words before the first option, because options only tune a program. Those of an
 * interpreter name the script, so they count. */
static bool run_same_program(const struct kube_container *a, const struct kube_container *b)
{
    bool counts_options = false;
    for (size_t i = skip_default_program(a), k = skip_default_program(b);; i++, k++) {
        const char *first = word_at(a, i), *second = word_at(b, k);
        const bool first_ends = first == NULL || (first[0] == '-' && !counts_options);
        const bool second_ends = second == NULL || (second[0] == '-' && !counts_options);
        if (first_ends || second_ends)
            return first_ends && second_ends;
        if (!string_equal(first, second))
            return false;
        counts_options = counts_options || is_interpreter(first);
    }
}

static bool have_same_port(const struct kube_container *a, const struct kube_container *b)
{
    KUBE_FOREACH (first, a->ports)
        KUBE_FOREACH (second, b->ports)
            if (first->container_port == second->container_port)
                return true;
    return false;
}

/* The data directories of databases that two servers corrupt. */
static bool is_database_directory(const char *path)
{
    return paths_overlap(path, "/var/lib/postgresql") || paths_overlap(path, "/var/lib/mysql");
}

/* Images of one database go by many names, such as postgres and postgis, but keep its directory and
 * its port. /var/lib holds the private state of programs (FHS 3.0, 5.8). */
static bool is_second_instance(struct instance a, struct instance b, bool is_shared_on_purpose)
{
    const bool is_same_path = paths_overlap(a.mount->mount_path, b.mount->mount_path);
    const bool is_same_state = is_same_path &&
                               string_has_prefix(a.mount->mount_path, "/var/lib/") &&
                               string_has_prefix(b.mount->mount_path, "/var/lib/");
    const bool is_same_image = have_same_short_name(a.container->image, b.container->image);
    const bool is_same_server = is_same_path && have_same_port(a.container, b.container);
    if (!paths_overlap(a.mount->sub_path, b.mount->sub_path) ||
        (is_shared_on_purpose && !is_same_state))
        return false;
    const bool is_alike =
        is_same_image || is_same_server ||
        (is_same_state && (!is_shared_on_purpose || is_database_directory(a.mount->mount_path)));
    return (is_same_state && is_same_server) ||
           (is_alike && run_same_program(a.container, b.container));
}

/* Returns a new array. Skips the init containers that exit. */
static struct instance *list_instances(const struct model_pod *pod, const char *claim,
                                       size_t *ret_count)
{
    struct instance *instances = NULL;
    size_t count = 0, capacity = 0;
    for (size_t i = 0; i < pod->all_containers.count; i++) {
        const struct kube_container *container = pod->all_containers.items[i];
        if (i < pod->fields.init_containers.count &&
            container->restart_policy != KUBE_RESTART_POLICY_ALWAYS)
            continue;
        KUBE_FOREACH (mount, container->volume_mounts) {
            const struct model_volume *volume = model_pod_volume(pod, mount->name);
            if (volume->kind != MODEL_VOLUME_CLAIM || !string_equal(volume->claim, claim) ||
                volume->read_only || mount->read_only || mount->sub_path_expr[0] != '\0')
                continue;
            MEM_GROW(instances, count, capacity);
            instances[count++] = (struct instance){container, mount};
        }
    }
    *ret_count = count;
    return instances;
}

bool pods_run_second_instance(const struct model_pod *a, const struct model_pod *b,
                              const char *claim, bool is_shared_on_purpose)
{
    size_t first_count = 0, second_count = 0;
    MEM_AUTO struct instance *first = list_instances(a, claim, &first_count);
    MEM_AUTO struct instance *second = list_instances(b, claim, &second_count);
    for (size_t i = 0; i < first_count; i++)
        for (size_t k = 0; k < second_count; k++)
            if (is_second_instance(first[i], second[k], is_shared_on_purpose))
                return true;
    return false;
}
