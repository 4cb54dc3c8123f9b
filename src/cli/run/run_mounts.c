/* Translates --volume and --mount to the volumes of a pod. A local path is uploaded: a writable
 * directory becomes the workspace, and anything else a read-only image volume. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "base/json/dump.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "model/pod/seed_volumes.h"
#include "src/cli/output/output.h"
#include "src/cli/run/run_internal.h"
#include "src/cli/run/workspace.h"

struct mount {
    const char *source; /* A local path or a PVC. "" for temporary files. */
    const char *target;
    bool is_local, is_read_only, is_memory;
};

/* Takes ownership of `settings`. Returns the entry of volumeMounts. */
static json_t *mount_volume(const struct run *run, const char *name, const struct mount *mount,
                            const char *type, json_t *settings)
{
    json_t *entry = json_pack("{s:s, s:s, s:o*}", "name", name, "mountPath", mount->target,
                              "readOnly", mount->is_read_only ? json_true() : NULL);
    json_append_to(field_at(run->pod, "spec"), "volumes",
                   json_pack("{s:s, s:o}", "name", name, type, settings));
    json_append_to(run_container(run), "volumeMounts", entry);
    return entry;
}

static bool is_mounted(const struct run *run, const char *target)
{
    return field_find(field_at(run_container(run), "volumeMounts"), "mountPath", target) != NULL;
}

/* As in Docker, an empty volume starts with the image's files. */
static void seed_from_image(const struct run *run, const char *name)
{
    const json_t *annotations = field_at(run->pod, "metadata.annotations");
    const char *list = json_text(json_object_get(annotations, MODEL_ANNOTATION_SEED_VOLUMES));
    run_annotate(run, MODEL_ANNOTATION_SEED_VOLUMES,
                 json_sprintf("%s%s%s", list, list[0] != '\0' ? "," : "", name));
}

/* Returns new settings for an image volume, whose reference the upload replaces. */
static json_t *plan_upload(const struct run *run, const char *path, bool is_workspace)
{
    json_t *image = json_pack("{s:s}", "reference", MODEL_WORKSPACE_IMAGE);
    json_array_append_new(run->uploads, json_pack("{s:s, s:O, s:b}", "path", path, "image", image,
                                                  "isWorkspace", is_workspace));
    return image;
}

/* `directory` is NULL if nothing is sent. A local volume is on one node, so each rank has its own.
 */
static void add_workspace(struct run *run, const char *directory, const char *target)
{
    run->has_workspace = true;
    buf_append_text(&run->directory, directory != NULL ? directory : ".");
    mount_volume(run, MODEL_WORKSPACE_VOLUME, &(struct mount){.target = target},
                 "persistentVolumeClaim",
                 json_pack("{s:o}", "claimName",
                           json_sprintf(MODEL_WORKSPACE_VOLUME "-%s-0", buf_text(&run->name))));
    if (run->nodes_count > 1)
        run_annotate(run, "shoal.dev/volume-per-index", json_string(MODEL_WORKSPACE_VOLUME));
    if (directory == NULL) {
        seed_from_image(run, MODEL_WORKSPACE_VOLUME);
        return;
    }
    json_auto_t *copies = json_pack("{s:s}", target, "files");
    MEM_AUTO char *text = json_dump_text(copies, JSON_COMPACT);
    run_annotate(run, MODEL_ANNOTATION_COPY_FILES, json_string(text));
    json_append_to(
        field_at(run->pod, "spec"), "volumes",
        json_pack("{s:s, s:o}", "name", "files", "image", plan_upload(run, directory, true)));
}

static int mount_local(struct run *run, const char *name, struct mount mount, struct error *error)
{
    struct stat status;
    if (!mount.is_read_only && !cli_flag(run->arguments, "dry-run", false))
        (void)mkdir(mount.source, 0777); /* As Docker does. */
    if (stat(mount.source, &status) < 0)
        return error_set_errno(error, errno, "%s", mount.source);
    if (!S_ISDIR(status.st_mode) && !S_ISREG(status.st_mode))
        return error_set(error, ERROR_INVALID,
                         "%s cannot be sent; for a path of a node, apply a Pod with a hostPath",
                         mount.source);
    if (workspace_check_directory(run->cli, mount.source, error) < 0)
        return -1;
    if (S_ISDIR(status.st_mode) && !mount.is_read_only) {
        if (run->has_workspace || run->is_service)
            return error_set(error, ERROR_INVALID,
                             "only a run's one workspace can be written; use -v %s:%s:ro",
                             mount.source, mount.target);
        add_workspace(run, mount.source, mount.target);
        return 0;
    }
    if (!mount.is_read_only)
        output_warning(run->cli, "a single file is mounted read-only");
    mount.is_read_only = true;
    json_t *entry = mount_volume(run, name, &mount, "image", plan_upload(run, mount.source, false));
    return S_ISREG(status.st_mode) ? json_object_set_new(entry, "subPath", json_string("file")) : 0;
}

static int add_mount(struct run *run, const struct mount *mount, struct error *error)
{
    char name[32];
    TEXT_FORMAT(name, "run-volume-%zu", json_array_size(field_at(run->pod, "spec.volumes")));
    json_auto_t *source = json_string(mount->source), *target = json_string(mount->target);
    if (source == NULL || json_text(target)[0] != '/')
        return error_set(error, ERROR_INVALID, "the path in the container must be absolute");
    if (mount->is_local)
        return mount_local(run, name, *mount, error);
    if (mount->source[0] == '\0') {
        mount_volume(run, name, mount, "emptyDir",
                     json_pack("{s:s*}", "medium", mount->is_memory ? "Memory" : NULL));
    } else {
        mount_volume(run, name, mount, "persistentVolumeClaim",
                     json_pack("{s:O}", "claimName", source));
        json_array_append(run->named, source);
    }
    if (!mount->is_memory && !mount->is_read_only)
        seed_from_image(run, name);
    return 0;
}

/* Takes [SOURCE:]TARGET[:OPTION,...]. The ignored options concern only Docker's host. */
static int add_short_mount(struct run *run, const char *text, struct error *error)
{
    static const char *const ignored[] = {"rw",        "z",          "Z", "cached",
                                          "delegated", "consistent", NULL};
    MEM_AUTO char *copy = mem_strdup(text);
    char *rest = copy;
    struct mount mount = {.source = strchr(text, ':') != NULL ? strsep(&rest, ":") : ""};
    mount.target = strsep(&rest, ":");
    mount.is_local = mount.source[0] == '.' || strchr(mount.source, '/') != NULL;
    for (const char *option; (option = strsep(&rest, ",")) != NULL;) {
        if (string_equal(option, "ro"))
            mount.is_read_only = true;
        else if (!string_in_list(option, ignored))
            return error_set(error, ERROR_INVALID, "expected SOURCE:PATH or SOURCE:PATH:ro");
    }
    return add_mount(run, &mount, error);
}

static int add_long_mount(struct run *run, const char *text, struct error *error)
{
    static const char *const targets[] = {"target", "dst", "destination", NULL};
    static const char *const types[] = {"bind", "volume", "tmpfs", NULL};
    MEM_AUTO char *copy = mem_strdup(text);
    struct mount mount = {.source = "", .target = ""};
    for (char *rest = copy, *value; (value = strsep(&rest, ",")) != NULL;) {
        const char *key = strsep(&value, "=");
        if (STRING_IS_ONE_OF(key, "readonly", "ro")) {
            mount.is_read_only = value == NULL || string_equal(value, "true") || value[0] == '1';
        } else if (value != NULL && string_equal(key, "type") && string_in_list(value, types)) {
            mount.is_local = string_equal(value, "bind");
            mount.is_memory = string_equal(value, "tmpfs");
        } else if (value != NULL && STRING_IS_ONE_OF(key, "source", "src")) {
            mount.source = value;
        } else if (value != NULL && string_in_list(key, targets)) {
            mount.target = value;
        } else {
            return error_set(error, ERROR_INVALID,
                             "expected type=bind|volume|tmpfs, source, target and readonly");
        }
    }
    return add_mount(run, &mount, error);
}

int run_add_mounts(struct run *run, struct error *error)
{
    const struct cli_arguments *arguments = run->arguments;
    const bool has_image = cli_value(arguments, "image") != NULL;
    const bool sends = has_image && !cli_flag(arguments, "no-upload", false);
    if (sends && add_short_mount(run, ".:" WORKSPACE_PATH, error) < 0)
        return error_prefix(error, "the current directory is not sent");
    for (size_t i = 0; i < cli_values_count(arguments, "volume"); i++)
        if (add_short_mount(run, cli_value_at(arguments, "volume", i), error) < 0)
            return error_prefix(error, "--volume %.100s", cli_value_at(arguments, "volume", i));
    for (size_t i = 0; i < cli_values_count(arguments, "mount"); i++)
        if (add_long_mount(run, cli_value_at(arguments, "mount", i), error) < 0)
            return error_prefix(error, "--mount %.100s", cli_value_at(arguments, "mount", i));
    if (!run->is_service && !run->has_workspace && !is_mounted(run, WORKSPACE_PATH))
        add_workspace(run, NULL, WORKSPACE_PATH);
    if (has_image && cli_value(arguments, "workdir") == NULL)
        json_object_set_new(run_container(run), "workingDir", json_string(WORKSPACE_PATH));
    /* The default of 64 MiB is too small for the data loaders of PyTorch. */
    if ((!run->is_service || cli_value(arguments, "shm-size") != NULL) &&
        !is_mounted(run, "/dev/shm"))
        mount_volume(run, "shm", &(struct mount){.target = "/dev/shm"}, "emptyDir",
                     json_pack("{s:s, s:o*}", "medium", "Memory", "sizeLimit",
                               run_quantity_of_size(cli_value(arguments, "shm-size"))));
    if (json_array_size(run->uploads) == 0 && cli_values_count(arguments, "include") > 0)
        return error_set(error, ERROR_INVALID, "--include needs a directory that is sent");
    return 0;
}
